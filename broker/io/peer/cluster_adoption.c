/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/peer/cluster_adoption.h"

bool cluster_adoption_count(struct cluster_adoption *a, int32_t node_id, struct uuid id)
{
    size_t others = 0, same = 0;

    for (size_t i = 0; i < a->count; i++) {
        if (a->controllers[i].node_id == a->self)
            continue;
        if (a->controllers[i].node_id == node_id)
            a->proven[i] = id;
        others++;
        same += uuid_equal(a->proven[i], id);
    }
    if (2 * same <= others || uuid_is_zero(id) || atomic_load(&a->is_decided))
        return false;
    a->id = id;
    atomic_store(&a->is_decided, true);
    return true;
}
