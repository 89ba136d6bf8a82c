/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/api.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/group/state/group.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/addresses.h"

void handle_find_coordinator(struct node *n, struct request *r)
{
    const Leat__FindCoordinatorRequest *q = REQUEST_AS(Leat__FindCoordinatorRequest, r);
    const struct image_broker *broker =
        internal_leader(&internal_groups, n->image,
                        internal_partition_of(&internal_groups, n->image, q->group));
    Leat__FindCoordinatorResponse *a =
        ANSWER_NEW(Leat__FindCoordinatorResponse, leat__find_coordinator_response, r);
    const struct endpoint *at;

    if (!group_name_is_valid(q->group)) {
        request_refuse(r, STATUS_INVALID_GROUP, NULL);
        return;
    }
    if (broker == NULL) {
        request_refuse(r, STATUS_COORDINATOR_NOT_AVAILABLE, NULL);
        return;
    }
    if (a == NULL) {
        request_refuse_memory(r);
        return;
    }
    a->node_id = broker->node_id;
    at = address_of(n, broker, r->listener);
    a->host = answer_text(r, at->host);
    a->port = at->port;
    if (a->host == NULL)
        request_refuse_memory(r);
    else
        request_answer(r, &a->base);
}
