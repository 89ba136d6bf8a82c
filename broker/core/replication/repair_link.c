/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/replication/repair_link.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/repair.h"

#include <inttypes.h>
#include <stdlib.h>

THRESHOLD(REPAIR_BYTES, 8 * 1024 * 1024, 1024);

enum { REPAIR_TIMEOUT_MS = 2000 };

struct repair_link {
    struct node *node;
    void (*ended)(struct node *n, struct partition *p, bool has_progressed);
    bool is_busy;
    struct uuid topic_id;
    int32_t number;
    size_t source; /* the next of the partition's in-sync replicas to ask */
    struct peer_call call;
    struct repair repair;
};

struct repair_link *repair_link_new(struct node *n,
                                    void (*ended)(struct node *n, struct partition *p,
                                                  bool has_progressed))
{
    struct repair_link *l = must_zalloc(sizeof *l);

    l->node = n;
    l->ended = ended;
    return l;
}

void repair_link_free(struct repair_link *l)
{
    CHECK(!l->is_busy);
    free(l);
}

static struct partition *repair_link_partition(const struct repair_link *l)
{
    struct partition *p =
        l->node->stopping ? NULL : node_partition(l->node, l->topic_id, l->number);

    return p != NULL && p->damaged_ms > 0 ? p : NULL;
}

static void repair_link_end(struct repair_link *l, bool has_progressed)
{
    struct partition *p = repair_link_partition(l);

    l->is_busy = false;
    if (p != NULL)
        l->ended(l->node, p, has_progressed);
}

static void repair_link_on_written(struct repair *r, enum status status)
{
    struct repair_link *l = container_of(r, struct repair_link, repair);
    const struct topic *topic = image_topic_by_id(l->node->image, l->topic_id);

    if (status == STATUS_OK && topic != NULL)
        node_log(l->node, LOG_LEVEL_WARN, "replica_repaired",
                 "%.100s/%d: offsets %" PRId64 " to %" PRId64
                 " were damaged and are restored from broker %d; check the disk",
                 topic->name, l->number, r->from, r->next - 1, l->call.to);
    repair_link_end(l, status == STATUS_OK);
}

static void repair_link_on_fetched(struct peer_call *c);

/* Asks the next in-sync replica for the first damaged range; false if none is left. The
 * replica's own rack is named, so that it serves and does not redirect. */
static bool repair_link_ask(struct repair_link *l, struct partition *p)
{
    struct node *n = l->node;
    const struct image_partition *ip =
        &image_topic_by_id(n->image, p->topic_id)->partitions[p->number];
    Leat__FetchPartition part = LEAT__FETCH_PARTITION__INIT, *parts = &part;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    const struct image_broker *b = NULL;
    uint64_t bytes;

    for (; b == NULL && l->source < ip->in_sync_count; l->source++)
        if (ip->in_sync[l->source] != n->o.node_id)
            b = image_broker(n->image, ip->in_sync[l->source]);
    if (b == NULL || repair_prepare(p->log, &part.offset, &bytes))
        return false;
    part.partition = p->number;
    part.max_bytes = q.max_bytes = bytes < REPAIR_BYTES ? (uint32_t)bytes : REPAIR_BYTES;
    topic.topic_id = (ProtobufCBinaryData){UUID_BYTES, p->topic_id.id};
    topic.partitions = &parts;
    topic.n_partitions = q.n_topics = 1;
    q.topics = &topics;
    q.rack = (char *)(uintptr_t)(b->rack[0] != '\0' ? b->rack : " ");
    l->call = (struct peer_call){.to = b->node_id,
                                 .at = b->at,
                                 .api = RPC_FETCH,
                                 .header = &q.base,
                                 .timeout_ms = REPAIR_TIMEOUT_MS,
                                 .done = repair_link_on_fetched};
    node_call(n, &l->call);
    return true;
}

/* The answer's header adds nothing: after an error there is no payload, and the store
 * checks what there is. */
static void repair_link_on_fetched(struct peer_call *c)
{
    struct repair_link *l = container_of(c, struct repair_link, call);
    struct partition *p = repair_link_partition(l);

    l->repair.done = repair_link_on_written;
    if (p != NULL && c->status == STATUS_OK &&
        repair_start(&l->repair, p->log,
                     (struct bytes){c->payload.data, c->payload.len}) == STATUS_OK)
        return;
    if (p == NULL || !repair_link_ask(l, p))
        repair_link_end(l, false);
}

bool repair_link_try(struct repair_link *l, struct partition *p)
{
    uint64_t bytes;
    int64_t from;
    const enum status st = repair_prepare(p->log, &from, &bytes);

    CHECK(p->damaged_ms > 0 && p->machine == NULL);
    if (st == STATUS_OK && !l->is_busy && !l->node->stopping) {
        l->topic_id = p->topic_id;
        l->number = p->number;
        l->source = 0;
        l->is_busy = repair_link_ask(l, p);
    }
    return st == STATUS_OK || st == STATUS_AGAIN;
}
