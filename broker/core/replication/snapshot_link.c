/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/replication/snapshot_link.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/partition_invariant.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/machine/machine.h"

#include <stdlib.h>

enum { ASK_MS = 5000, ANSWER_BYTES = 4096 };

THRESHOLD(PIECE, 256 * 1024, 64);

struct snapshot_link {
    struct node *node;
    bool busy;
    bool forgetting;
    bool has_begun; /* to forget: the log is gone */
    struct machine *forgets;
    struct uuid topic_id;
    int32_t number;
    struct peer_call call;
    int64_t offset; /* of the snapshot; 0: not known yet */
    struct writer content;
    struct machine_install install;
};

static struct snapshot_link *snapshot_link_of(struct node *n, const struct partition *p)
{
    struct snapshot_link **s = &n->snapshot_links[p->number];

    CHECK(p->machine != NULL && p->number < NODE_COORDINATORS);
    if (*s == NULL) {
        *s = must_zalloc(sizeof **s);
        (*s)->node = n;
    }
    return *s;
}

void snapshot_links_free(struct node *n)
{
    for (size_t i = 0; i < NODE_COORDINATORS; i++) {
        struct snapshot_link *s = n->snapshot_links[i];

        CHECK(s == NULL || !s->busy || s->forgetting);
        free(s);
    }
}

bool snapshot_link_is_busy(const struct node *n, const struct partition *p)
{
    const struct snapshot_link *s =
        p->machine != NULL ? n->snapshot_links[p->number] : NULL;

    return s != NULL && s->busy;
}

static void end(struct snapshot_link *s)
{
    writer_release(&s->content);
    s->busy = false;
}

static void snapshot_link_go_on_forgetting(struct snapshot_link *s)
{
    struct node *n = s->node;
    struct partition *p;
    bool over, begun;

    if (!s->forgetting || n->stopping)
        return;
    p = node_partition(n, s->topic_id, s->number);
    if (!s->has_begun && (p == NULL || p->role != ROLE_FOLLOWER)) {
        s->busy = s->forgetting = false; /* it may lead by now, with what it has */
        return;
    }
    if (!s->has_begun)
        CHECK_INVARIANT(partition_invariant, p);
    over = machine_forget(s->forgets, &begun);
    s->has_begun |= begun;
    if (begun)
        partition_renewed(p, machine_log(s->forgets), 0);
    if (over)
        s->busy = s->forgetting = false;
}

void snapshot_links_turn(struct node *n)
{
    for (size_t i = 0; i < NODE_COORDINATORS; i++)
        if (n->snapshot_links[i] != NULL)
            snapshot_link_go_on_forgetting(n->snapshot_links[i]);
}

void snapshot_link_forget(struct node *n, struct partition *p)
{
    struct snapshot_link *s = snapshot_link_of(n, p);

    if (s->busy)
        return;
    s->busy = s->forgetting = true;
    s->has_begun = false;
    s->forgets = p->machine;
    s->topic_id = p->topic_id;
    s->number = p->number;
    snapshot_link_go_on_forgetting(s);
}

static struct partition *target(const struct snapshot_link *s)
{
    struct partition *p = node_partition(s->node, s->topic_id, s->number);

    return p != NULL && p->machine != NULL && p->role == ROLE_FOLLOWER ? p : NULL;
}

static void on_installed(struct machine_install *i, enum status status)
{
    struct snapshot_link *s = container_of(i, struct snapshot_link, install);
    struct partition *p = node_partition(s->node, s->topic_id, s->number);

    if (status)
        node_log(s->node, LOG_LEVEL_ERROR, "snapshot_refused",
                 "a snapshot from broker %d cannot be used: %s", s->call.to,
                 status_text(status));
    else if (p != NULL)
        partition_renewed(p, machine_log(p->machine), i->offset);
    end(s);
}

static void ask(struct snapshot_link *s);

static enum status take(struct snapshot_link *s, const struct peer_call *c, bool *whole)
{
    const Leat__FetchSnapshotResponse *a;
    ProtobufCMessage *m;
    struct arena arena;
    enum status st;

    if (c->status)
        return c->status;
    arena_init(&arena, ANSWER_BYTES);
    st = rpc_unpack(&leat__fetch_snapshot_response__descriptor, c->answer, &arena, &m);
    a = (const void *)m;
    if (!st && (a->offset <= 0 || c->payload.len == 0 ||
                s->content.len + c->payload.len > a->size ||
                (s->offset != 0 && s->offset != a->offset)))
        st = STATUS_CORRUPT;
    if (!st) {
        s->offset = a->offset;
        write_bytes(&s->content, c->payload.data, c->payload.len);
        st = writer_status(&s->content);
        *whole = s->content.len == a->size;
    }
    arena_release(&arena);
    return st;
}

static void on_piece(struct peer_call *c)
{
    struct snapshot_link *s = container_of(c, struct snapshot_link, call);
    struct partition *p = target(s);
    bool whole = false;

    if (take(s, c, &whole) || p == NULL || s->node->stopping) {
        end(s); /* the fetcher comes back */
    } else if (whole) {
        CHECK_INVARIANT(partition_invariant, p);
        s->install.data = (struct bytes){s->content.data, s->content.len};
        s->install.done = on_installed;
        machine_install(p->machine, &s->install);
    } else {
        ask(s);
    }
}

static void ask(struct snapshot_link *s)
{
    Leat__FetchSnapshotRequest q = LEAT__FETCH_SNAPSHOT_REQUEST__INIT;

    q.topic_id = (ProtobufCBinaryData){UUID_BYTES, s->topic_id.id};
    q.partition = s->number;
    q.offset = s->offset;
    q.position = s->content.len;
    q.max_bytes = PIECE;
    s->call.header = &q.base;
    node_call(s->node, &s->call);
}

void snapshot_link_start(struct node *n, struct partition *p, int32_t from)
{
    struct snapshot_link *s = snapshot_link_of(n, p);
    const struct image_broker *b = image_broker(n->image, from);

    if (s->busy || b == NULL || n->stopping)
        return;
    s->busy = true;
    s->topic_id = p->topic_id;
    s->number = p->number;
    s->offset = 0;
    s->content = writer_growing();
    s->call = (struct peer_call){.to = b->node_id,
                                 .at = b->at,
                                 .api = RPC_FETCH_SNAPSHOT,
                                 .timeout_ms = ASK_MS,
                                 .done = on_piece};
    ask(s);
}
