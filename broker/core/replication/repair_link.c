/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/replication/repair_link.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/records.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/segment/damage.h"
#include "storage/store/repair/repair.h"

#include <inttypes.h>
#include <stdlib.h>

THRESHOLD(REPAIR_BYTES, 8 * 1024 * 1024, 1024);
THRESHOLD(ROUNDS_BEFORE_COPY, 3, 1);

enum { REPAIR_TIMEOUT_MS = 5000 };
enum { ANSWER_BYTES = 4096 };

struct repair_link {
    struct node *node;
    void (*ended)(struct node *n, struct partition *p, bool has_progressed);
    bool is_busy;
    struct uuid topic_id;
    int32_t number;
    int64_t offset;        /* that the call under way asks for */
    int64_t range_end;     /* the offset behind the range that it is about */
    int64_t after;         /* the range that is being repaired ends behind it */
    size_t question;       /* the next one about it: probes times replicas */
    bool is_probe;         /* the answer under way is not to be written */
    bool is_undecided;     /* in this round, a range could not be tried */
    bool is_elsewhere;     /* a copy of the log would restore that range */
    bool is_uncommitted;   /* a replica in sync ends before that range */
    bool is_any_elsewhere; /* `is_elsewhere` held for an earlier range of this round */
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
    if (p == NULL)
        return;
    if (has_progressed)
        p->healing.elsewhere_rounds = 0;
    l->ended(l->node, p, has_progressed);
}

static const struct image_partition *repair_link_record(const struct repair_link *l)
{
    return &image_topic_by_id(l->node->image, l->topic_id)->partitions[l->number];
}

static bool repair_link_begin(struct repair_link *l, const struct partition *p)
{
    CHECK(p->damaged_ms > 0 && p->machine == NULL);
    if (l->is_busy || l->node->stopping)
        return false;
    l->topic_id = p->topic_id;
    l->number = p->number;
    return true;
}

/* The broker's own rack is named, so that an older follower serves and an older leader
 * does not redirect. */
static void repair_link_fetch(struct repair_link *l, const struct image_broker *b,
                              int64_t offset, uint64_t bytes,
                              void (*done)(struct peer_call *c))
{
    Leat__FetchPartition part = LEAT__FETCH_PARTITION__INIT, *parts = &part;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;

    part.partition = l->number;
    part.offset = offset;
    part.max_bytes = q.max_bytes = bytes < REPAIR_BYTES ? (uint32_t)bytes : REPAIR_BYTES;
    topic.topic_id = (ProtobufCBinaryData){UUID_BYTES, l->topic_id.id};
    topic.partitions = &parts;
    topic.n_partitions = q.n_topics = 1;
    q.topics = &topics;
    q.rack = (char *)(uintptr_t)(b->rack[0] != '\0' ? b->rack : " ");
    l->is_busy = true;
    l->offset = offset;
    l->call = (struct peer_call){.to = b->node_id,
                                 .at = b->at,
                                 .api = RPC_FETCH,
                                 .header = &q.base,
                                 .timeout_ms = REPAIR_TIMEOUT_MS,
                                 .done = done};
    node_call(l->node, &l->call);
}

enum repair_answer {
    REPAIR_ANSWER_NONE,       /* unreachable, damaged there, or not able to tell */
    REPAIR_ANSWER_UNREADABLE, /* a read error there, which may pass */
    REPAIR_ANSWER_BATCHES,
    REPAIR_ANSWER_ENDS, /* its log ends at or before the offset */
    REPAIR_ANSWER_TRIMMED,
};

static enum repair_answer repair_link_read_answer(const struct repair_link *l,
                                                  int64_t *start)
{
    const Leat__FetchResponse *a = NULL;
    const Leat__FetchResult *r;
    enum repair_answer answer = REPAIR_ANSWER_NONE;
    ProtobufCMessage *m;
    struct arena arena;

    arena_init(&arena, ANSWER_BYTES);
    if (l->call.status == STATUS_OK &&
        !rpc_unpack(&leat__fetch_response__descriptor, l->call.answer, &arena, &m))
        a = (const void *)m;
    if (a != NULL && a->n_topics == 1 && a->topics[0]->n_partitions == 1) {
        r = a->topics[0]->partitions[0];
        *start = r->log_start;
        if (r->error == STATUS_OK && l->call.payload.len > 0)
            answer = REPAIR_ANSWER_BATCHES;
        else if (r->error == STATUS_OK && r->high_watermark <= l->offset)
            answer = REPAIR_ANSWER_ENDS;
        else if (r->is_unreadable)
            answer = REPAIR_ANSWER_UNREADABLE;
        else if (r->error == STATUS_OFFSET_OUT_OF_RANGE ||
                 r->error == STATUS_OFFSET_NOT_AVAILABLE)
            answer =
                l->offset < r->log_start ? REPAIR_ANSWER_TRIMMED : REPAIR_ANSWER_ENDS;
    }
    arena_release(&arena);
    return answer;
}

/* ---- repairing -----------------------------------------------------------------------
 */

static void repair_link_on_fetched(struct peer_call *c);

/* The others may be damaged within the range, too. What only they have behind that cannot
 * be written in place, but a copy brings it. So the middle and the end are asked for as
 * well. */
enum repair_probe { PROBE_START, PROBE_MIDDLE, PROBE_END, PROBES };

static int64_t repair_link_probe_offset(enum repair_probe probe, int64_t from,
                                        int64_t next)
{
    return probe == PROBE_START ? from
           : probe == PROBE_END ? next - 1
                                : from + (next - from) / 2;
}

/* One round does not show that a range cannot be written in place. Its answers come at
 * different times: a replica that is starting, or is being repaired, refuses the start of
 * the range and then serves the middle. The range may also change while an answer is
 * under way, and a write may fail only once. */
static void repair_link_conclude_round(const struct repair_link *l, struct healing *h)
{
    if (l->is_any_elsewhere) {
        h->elsewhere_ms = l->node->now.mono_ms;
        h->needs_copy |= ++h->elsewhere_rounds >= ROUNDS_BEFORE_COPY;
    } else {
        h->elsewhere_rounds = 0;
    }
    if (!l->is_undecided)
        h->searched_ms = l->node->now.mono_ms;
}

/* Sends the next question about this range, or the first one about the next range. False
 * when none is left. */
static bool repair_link_ask(struct repair_link *l, struct partition *p)
{
    const struct image_partition *ip = repair_link_record(l);
    struct repair_range range;
    enum status st;

    while ((st = repair_prepare(p->log, l->after, &range)) != STATUS_NOT_FOUND) {
        const int64_t from =
            range.from > log_start(p->log) ? range.from : log_start(p->log);

        while (st != STATUS_AGAIN && l->question < PROBES * ip->replica_count) {
            const enum repair_probe probe =
                (enum repair_probe)(l->question / ip->replica_count);
            const struct image_broker *b = image_broker(
                l->node->image, ip->replicas[l->question++ % ip->replica_count]);

            if (probe != PROBE_START &&
                (l->is_elsewhere ||
                 (st == STATUS_OK && repair_examine_again(p->log, range.from))))
                break;
            if (b == NULL || b->node_id == l->node->o.node_id ||
                b->state == BROKER_FENCED)
                continue;
            l->is_probe = probe != PROBE_START;
            l->range_end = range.next;
            repair_link_fetch(l, b, repair_link_probe_offset(probe, from, range.next),
                              l->is_probe ? 1 : range.bytes, repair_link_on_fetched);
            return true;
        }
        p->healing.needs_copy |= l->is_uncommitted;
        l->is_any_elsewhere |= l->is_elsewhere;
        l->is_undecided |= st == STATUS_AGAIN;
        l->is_elsewhere = l->is_uncommitted = false;
        l->after = range.next;
        l->question = 0;
    }
    repair_link_conclude_round(l, &p->healing);
    return false;
}

static bool repair_link_peer_is_in_sync(const struct repair_link *l)
{
    const struct image_partition *ip = repair_link_record(l);

    return image_has(ip->in_sync, ip->in_sync_count, l->call.to);
}

/* `is_elsewhere`: the replica that was asked shows that a copy of the log would help. */
static void repair_link_go_on(struct repair_link *l, bool is_elsewhere)
{
    struct partition *p = repair_link_partition(l);

    l->is_elsewhere |= p != NULL && is_elsewhere && repair_link_peer_is_in_sync(l);
    if (p == NULL || !repair_link_ask(l, p))
        repair_link_end(l, false);
}

static void repair_link_on_written(struct repair *r, enum status status)
{
    struct repair_link *l = container_of(r, struct repair_link, repair);
    const struct topic *topic = image_topic_by_id(l->node->image, l->topic_id);

    if (status != STATUS_OK) {
        if (status == STATUS_AGAIN || status == STATUS_NO_SPACE) /* it may work later */
            repair_link_end(l, false);
        else
            repair_link_go_on(l, true);
        return;
    }
    node_log(l->node, LOG_LEVEL_WARN, "replica_repaired",
             "%.100s/%d: offsets %" PRId64 " to %" PRId64
             " were damaged and are restored from broker %d; check the disk",
             topic != NULL ? topic->name : "?", l->number, r->from, r->next - 1,
             l->call.to);
    repair_link_end(l, true);
}

/* Whether the first batch of an answer shows that the other replica is intact at the
 * offset asked for. One behind the range does so if compaction has removed the range. */
static bool repair_link_shows_range(const struct repair_link *l, const struct batch *b,
                                    struct bytes data)
{
    return batch_checksum_ok(b, data) && batch_next_offset(b) > l->offset &&
           (b->base_offset < l->range_end ||
            (!l->is_probe && node_level(l->node) >= LEVEL_OF_REPAIR_FETCHES));
}

/* If a replica in sync ends before a leader's damaged range, that range was never
 * committed, and the other one should lead. No further round is waited for: that replica
 * cannot fetch past the range, and soon leaves the in-sync replicas. */
static bool repair_link_shows_uncommitted(const struct repair_link *l,
                                          const struct partition *p,
                                          enum repair_answer answer)
{
    return p->role == ROLE_LEADER && answer == REPAIR_ANSWER_ENDS && !l->is_probe &&
           l->offset >= p->high_watermark && repair_link_peer_is_in_sync(l);
}

/* A replica that was given an empty batch in place of the records does not have them. */
static void repair_link_on_fetched(struct peer_call *c)
{
    struct repair_link *l = container_of(c, struct repair_link, call);
    struct partition *p = repair_link_partition(l);
    const struct bytes data = {c->payload.data, c->payload.len};
    int64_t start;
    const enum repair_answer answer = repair_link_read_answer(l, &start);
    enum status st = STATUS_CORRUPT;
    struct batch b;

    l->is_undecided |= answer == REPAIR_ANSWER_UNREADABLE;
    if (p != NULL && repair_link_shows_uncommitted(l, p, answer))
        l->is_elsewhere = l->is_uncommitted = true;
    if (p == NULL || answer != REPAIR_ANSWER_BATCHES || batch_parse(data, &b) ||
        damage_is_fill(&b) || !repair_link_shows_range(l, &b, data)) {
        repair_link_go_on(l, false);
        return;
    }
    l->repair.done = repair_link_on_written;
    if (!l->is_probe)
        st = repair_start(&l->repair, p->log, l->offset, data);
    l->is_undecided |= st == STATUS_AGAIN;
    if (st != STATUS_OK)
        repair_link_go_on(l, st == STATUS_CORRUPT);
}

void repair_link_repair(struct repair_link *l, struct partition *p)
{
    if (!repair_link_begin(l, p))
        return;
    l->after = 0;
    l->question = 0;
    l->is_elsewhere = l->is_uncommitted = l->is_any_elsewhere = l->is_undecided = false;
    repair_link_ask(l, p);
}

/* ---- checking the leader -------------------------------------------------------------
 */

/* The offset after the intact batches at the head of `data`. */
static int64_t repair_link_intact_end(struct bytes data, int64_t end)
{
    struct batch b;

    while (!batch_parse(data, &b) && batch_checksum_ok(&b, data) && !damage_is_fill(&b)) {
        end = batch_next_offset(&b);
        data = (struct bytes){data.data + b.size, data.len - b.size};
    }
    return end;
}

static void repair_link_on_checked(struct peer_call *c)
{
    struct repair_link *l = container_of(c, struct repair_link, call);
    struct partition *p = repair_link_partition(l);
    int64_t upto = l->offset, start;

    switch (repair_link_read_answer(l, &start)) {
    case REPAIR_ANSWER_NONE:
    case REPAIR_ANSWER_UNREADABLE: break;
    case REPAIR_ANSWER_BATCHES:
        upto =
            repair_link_intact_end((struct bytes){c->payload.data, c->payload.len}, upto);
        break;
    case REPAIR_ANSWER_ENDS: upto = INT64_MAX; break;
    case REPAIR_ANSWER_TRIMMED: upto = start; break;
    }
    if (p != NULL && p->healing.checked_leader == c->to && upto > l->offset)
        p->healing.checked_upto = upto;
    repair_link_end(l, upto > l->offset);
}

void repair_link_check_leader(struct repair_link *l, struct partition *p)
{
    const struct image_broker *b =
        image_broker(l->node->image, p->healing.checked_leader);
    int64_t *upto = &p->healing.checked_upto;
    struct repair_range range;

    while (repair_prepare(p->log, *upto, &range) != STATUS_NOT_FOUND &&
           range.from <= *upto)
        *upto = range.next;
    if (*upto >= log_end(p->log))
        *upto = INT64_MAX;
    else if (b != NULL && repair_link_begin(l, p))
        repair_link_fetch(l, b, *upto, UINT64_MAX, repair_link_on_checked);
}
