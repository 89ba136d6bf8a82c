/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/coordinator/internal_topic.h"

#include <stdio.h>

const struct internal_topic internal_groups = {&groups_topic_id, GROUPS_TOPIC, "groups"};

void internal_machine_name(const struct internal_topic *t, int32_t partition,
                           char out[static INTERNAL_MACHINE_NAME])
{
    if (partition == 0)
        snprintf(out, INTERNAL_MACHINE_NAME, "%s", t->machine);
    else
        snprintf(out, INTERNAL_MACHINE_NAME, "%s.%d", t->machine, (int)partition);
}
