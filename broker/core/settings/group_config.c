/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/group_config.h"

#include <string.h>

static const struct group_key_row group_key_rows[GROUP_KEY_COUNT] = {
    [GROUP_KEY_ASSIGNMENT_INTERVAL] = {"consumer.assignment.interval.ms",
                                       CONFIG_GROUP_ASSIGNMENT_INTERVAL},
    [GROUP_KEY_HEARTBEAT] = {"consumer.heartbeat.interval.ms", CONFIG_GROUP_HEARTBEAT},
    [GROUP_KEY_SESSION] = {"consumer.session.timeout.ms", CONFIG_GROUP_SESSION_DEFAULT},
};

const struct group_key_row *group_key_row(enum group_key key)
{
    return &group_key_rows[key];
}

bool group_key_find(const char *name, enum group_key *out)
{
    for (unsigned key = 0; key < GROUP_KEY_COUNT; key++)
        if (strcmp(group_key_rows[key].name, name) == 0) {
            *out = (enum group_key)key;
            return true;
        }
    return false;
}

bool group_config_has(const struct group_config *own, enum group_key key)
{
    return own != NULL && (own->set >> key & 1);
}

int64_t group_config_get(const struct group_config *own, const struct config *broker,
                         enum group_key key)
{
    return group_config_has(own, key)
               ? own->value[key]
               : config_number(broker, group_key_rows[key].fallback);
}
