/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/group_route.h"

#include "broker/core/group/coordinator.h"
#include "broker/core/mqtt/sessions/coordinator.h"
#include "broker/core/node/inner.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/permit.h"
#include "broker/core/shard/router.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "broker/core/settings/levels.h"

#include <stdlib.h>

enum { UNPACKED_FACTOR = 64 }; /* memory of an answer, to its packed size */

/* Lives until its call has ended, which may be later than its request. */
struct group_forward {
    struct route route;
    struct request *request; /* NULL: it has been answered */
    int32_t partition;
    LIST_ENTRY(group_forward) link; /* while it has a request */
};

/* ---- to another broker ---- */

static void group_forward_on_answer(struct route *route)
{
    struct group_forward *f = container_of(route, struct group_forward, route);
    struct request *r = f->request;

    if (r != NULL) {
        LIST_REMOVE(f, link);
        if (r->arena.limit > 0) /* the coordinator has applied the limits */
            r->arena.limit +=
                UNPACKED_FACTOR * (route->call.answer.len + sizeof(Leat__RelayResponse));
        if ((r->status = route_result(route, &r->arena, &r->answer, &r->message)))
            request_finish(r);
        else
            request_answer(r, r->answer);
    }
    free(f);
}

static void group_forward_start(struct node *n, struct request *r, int32_t partition,
                                int32_t to)
{
    struct group_forward *f;

    if (rpc_packed_size(r->header) > RELAY_HEADER_MAX) {
        request_refuse(r, STATUS_FRAME_TOO_LARGE,
                       "the request is too large to be forwarded to the group's "
                       "coordinator (broker %d)",
                       to);
        return;
    }
    MARK("a group's request is forwarded");
    f = must_zalloc(sizeof *f);
    f->request = r;
    f->partition = partition;
    f->route = (struct route){.role = ROUTE_COORDINATOR,
                              .to = to,
                              .api = (enum rpc_api)r->row->api,
                              .header = r->header,
                              .client = r,
                              .is_direct = true,
                              .done = group_forward_on_answer};
    LIST_INSERT_HEAD(&inner(n)->group_forwards, f, link);
    route_send(n, &f->route);
}

void group_forwards_abandon(struct node *n, int32_t partition)
{
    const struct image_broker *leader =
        internal_leader(&internal_groups, n->image, partition);
    struct group_forward *f, *next;

    for (f = LIST_FIRST(&inner(n)->group_forwards); f != NULL; f = next) {
        struct request *r = f->request;

        next = LIST_NEXT(f, link);
        if (f->partition != partition || (leader && leader->node_id == f->route.to))
            continue;
        LIST_REMOVE(f, link);
        f->request = NULL;
        request_refuse(r, STATUS_NOT_COORDINATOR, NULL);
    }
}

/* ---- on this broker ---- */

/* The partition is looked up again: this shard's metadata may be newer or older. A broker
 * that the controller has not heard lately may have a successor already, and what it
 * remembers may be old; an export, however, never changes. */
static void group_route_on_shard(struct node *n, struct request *r)
{
    const int32_t partition = coordinator_partition_for(n->image, r);
    struct coordinator *c = partition >= 0 ? n->coordinators[partition] : NULL;
    const char *why;
    enum status refusal;

    if (c == NULL || (r->row->api != RPC_GROUP_EXPORT &&
                      (!lease_may_answer(n) || !lease_has_joined(n))))
        request_refuse(r, STATUS_NOT_COORDINATOR, NULL);
    else if ((refusal = permit_confirm(r, &why)) != STATUS_OK)
        request_refuse(r, refusal, why != NULL ? "%s" : NULL, why);
    else
        coordinator_request(c, r, node_stamp_time(n));
}

/* A request that waits for other members would fill the connection that all share. A
 * producer's first init cannot be recognized as a repetition: if the network has delayed
 * it, it would fence the producer that the client has got from the new coordinator. */
static bool group_route_must_be_direct(const struct request *r)
{
    if (r->row->api == RPC_TRANSACTION_INIT)
        return !REQUEST_AS(Leat__TransactionInitRequest, r)->has_producer;
    return r->row->api == RPC_CLASSIC_JOIN || r->row->api == RPC_CLASSIC_SYNC;
}

void handle_group(struct node *n, struct request *r)
{
    const int32_t partition = coordinator_partition_for(n->image, r);
    const struct image_broker *leader =
        internal_leader(&internal_groups, n->image, partition);
    /* Before the split, other brokers may run a release that cannot be forwarded to. */
    const bool may_forward = !r->is_direct && r->peer < 0 &&
                             !group_route_must_be_direct(r) &&
                             internal_partition_count(&internal_groups, n->image) > 1;

    if (node_level(n) < LEVEL_OF_TRANSACTIONS && node_level_is_known(n) &&
        coordinator_is_transactional(r))
        request_refuse(r, STATUS_TRANSACTIONS_NOT_ALLOWED,
                       "transactions are possible once " LEVEL_WAY);
    else if (node_level(n) < LEVEL_OF_MQTT_SESSIONS &&
             mqtt_partition_for(r, &(int32_t){0}))
        request_refuse(
            r, node_level_is_known(n) ? STATUS_UNSUPPORTED_VERSION : STATUS_NOT_READY,
            "MQTT sessions are possible once " LEVEL_WAY);
    else if (partition == COORDINATOR_SEVERAL)
        group_gather(n, r);
    /* With stalled metadata it is behind, but still reaches the coordinators. */
    else if (partition == COORDINATOR_NONE ||
             (may_forward && lease_must_redirect(n) && !node_image_is_behind(n)))
        request_refuse(r, STATUS_NOT_COORDINATOR, NULL);
    else if (may_forward && leader != NULL && leader->node_id != n->o.node_id)
        group_forward_start(n, r, partition, leader->node_id);
    else
        request_travel_to(n, node_shard_of(&groups_topic_id, partition, n->o.shards), r,
                          group_route_on_shard);
}
