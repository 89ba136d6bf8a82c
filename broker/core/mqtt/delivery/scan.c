/* SPDX-License-Identifier: Apache-2.0
 *
 * Which tail reads where, and what its responses do to the cursors.
 *
 * The live tail begins where a scan has found the partition's end, and serves all groups
 * at or after its place. The sweep goes up from the lowest of the other groups, and takes
 * along those that it passes. The express tail serves the highest one if that has a much
 * smaller backlog, so a new subscriber does not wait for the sweep. */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/mqtt/delivery/served.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <inttypes.h>

enum { EXPRESS_RATIO = 4 };

static struct mqtt_topic *scan_topic_of(struct mqtt_tail *tail)
{
    return container_of(tail, struct mqtt_topic_tail, tail)->topic;
}

static const struct mqtt_tail_partition *scan_live(const struct mqtt_topic *t,
                                                   int32_t partition)
{
    return &t->tails[TAIL_LIVE].tail.partitions[partition];
}

bool mqtt_group_is_live(const struct mqtt_topic *t, int32_t partition,
                        const struct mqtt_group *g)
{
    const struct mqtt_tail_partition *live = scan_live(t, partition);

    return g != NULL && live->is_followed && !g->needs_check &&
           g->at.offset >= live->at.offset;
}

/* ---- responses ---- */

static void scan_on_begin(struct mqtt_tail *tail, int32_t partition)
{
    struct mqtt_cursors *all = &scan_topic_of(tail)->partitions[partition].cursors;

    CHECK(all->moving == NULL);
    mqtt_cursors_gather(all, &tail->partitions[partition].at);
}

static void scan_on_batch(struct mqtt_tail *tail, int32_t partition,
                          const struct batch *b)
{
    mqtt_cursors_gather_batch(&scan_topic_of(tail)->partitions[partition].cursors,
                              &tail->partitions[partition].at, b->base_offset,
                              batch_next_offset(b), b->leader_epoch);
}

static void scan_on_record(struct mqtt_tail *tail, int32_t partition,
                           const struct batch *b, const struct record *r)
{
    mqtt_match_record(scan_topic_of(tail), partition, b, r);
}

/* A restored topic may begin above 0. */
static void scan_report_expired(struct mqtt_interest *in, int32_t partition,
                                int64_t log_start)
{
    const int64_t position = mqtt_interest_position(in, partition);
    struct mqtt_topic *t = in->topic;
    struct node *n = t->shard->node;

    if (position >= log_start || (position == 0 && t->is_restored))
        return;
    metric_add(n->o.metrics, METRIC_MQTT_SKIPPED, (uint64_t)(log_start - position));
    node_log(n, LOG_LEVEL_WARN, "mqtt.expired",
             "the client %.256s may have missed messages: offsets %" PRId64 " to %" PRId64
             " of %s/%d were deleted before it had read them",
             in->client->id, position, log_start - 1, t->name, partition);
    mqtt_note_problem(n, PROBLEM_MQTT_MESSAGES_EXPIRED, t->name);
}

static void scan_pass_deleted(struct mqtt_cursors *all, int64_t log_start)
{
    mqtt_cursors_gather_below(all, log_start);
    for (uint32_t i = 0; all->moving != NULL && i < all->moving->count; i++)
        scan_report_expired(all->moving->members[i], all->partition, log_start);
    if (all->moving != NULL)
        mqtt_cursors_reset(all, read_place_at(log_start, 0));
}

/* Where that place is in the log that the response tells of. */
static struct read_place scan_rewind_place(const struct mqtt_tail *tail,
                                           const struct mqtt_advance *a,
                                           struct read_place at)
{
    if (a->verdict == READ_FAILED)
        return tail->partitions[a->result->partition].at;
    fetch_rewind(tail->node, tail->topic_id, a->result, false, &at);
    return at;
}

static void scan_go_back(struct mqtt_cursors *all, const struct mqtt_tail *tail,
                         const struct mqtt_advance *a)
{
    for (uint32_t i = 0; all->moving != NULL && i < all->moving->count; i++) {
        struct mqtt_interest *in = all->moving->members[i];
        struct mqtt_cursor *cursor = &in->cursors[all->partition];
        const struct read_place sent =
            scan_rewind_place(tail, a, mqtt_interest_sent(in, all->partition));

        MARK("an MQTT cursor goes back to a divergence");
        if (cursor->sent_below > sent.offset)
            cursor->sent_below = sent.offset;
        mqtt_subscriber_cut_starts(in, all->partition, sent.offset);
        mqtt_cursor_set_alarm(all, in, -1);
    }
    if (all->moving != NULL)
        mqtt_cursors_reset(all, scan_rewind_place(tail, a, all->moving->at));
}

/* If the log ends here, an offset beyond it that was known before the fetch is gone. But
 * a new leader may still commit it, so what was sent is kept if its epoch can tell. */
static void scan_answer_alarms(struct mqtt_cursors *all, bool is_at_end,
                               const struct mqtt_advance *a)
{
    struct mqtt_group *g = all->moving;
    struct heap waiting = {0};
    struct heap_node *first;

    while ((first = heap_first(&g->alarms)) != NULL &&
           (is_at_end || first->at_ms < g->at.offset)) {
        heap_remove(&g->alarms, first);
        CHECK(heap_set(&waiting, first, first->at_ms));
    }
    while ((first = heap_first(&waiting)) != NULL) {
        struct mqtt_interest *in = container_of(first, struct mqtt_alarm, at)->interest;
        struct mqtt_cursor *cursor = &in->cursors[all->partition];

        heap_remove(&waiting, first);
        if (is_at_end && a->began_ms >= in->located_ms) {
            cursor->is_barrier_gone = cursor->barrier > a->result->high_watermark;
            if (cursor->sent_below > g->at.offset && cursor->sent_epoch == 0)
                cursor->sent_below = g->at.offset;
        }
        mqtt_interest_set_alarm(in, all->partition, g->at.offset);
        mqtt_served_add(in->client);
    }
    heap_release(&waiting);
}

static void scan_refuse_too_large(struct mqtt_cursors *all)
{
    while (all->moving != NULL) {
        struct mqtt_interest *in = all->moving->members[0];

        in->client->outbox.is_too_large = true;
        mqtt_cursor_park(all, in);
    }
}

/* Other groups at or beyond the log's end have read another log, or a newer response. */
static void scan_on_live_advanced(struct mqtt_tail *live, struct mqtt_cursors *all,
                                  bool is_too_large)
{
    const struct mqtt_tail_partition *p = &live->partitions[all->partition];

    for (size_t i = mqtt_cursors_seek(all, p->at.offset); p->is_at_end && i < all->count;
         i++)
        all->groups[i]->needs_check = all->groups[i]->at.offset > p->at.offset ||
                                      all->groups[i]->at.epoch != p->at.epoch;
    if (is_too_large || mqtt_cursors_seek(all, p->at.offset) == all->count)
        mqtt_tail_stop(live, all->partition);
}

static void scan_on_advanced(struct mqtt_tail *tail, const struct mqtt_advance *a)
{
    const int32_t partition = a->result->partition;
    const struct mqtt_tail_partition *p = &tail->partitions[partition];
    struct mqtt_topic *t = scan_topic_of(tail);
    struct mqtt_cursors *all = &t->partitions[partition].cursors;

    switch (a->verdict) {
    case READ_BATCHES:
        t->partitions[partition].end = read_end_of(a->result, true);
        mqtt_cursors_gather(all, &p->at);
        break;
    case READ_DELETED: scan_pass_deleted(all, p->at.offset); break;
    case READ_DIVERGED:
    case READ_FAILED: scan_go_back(all, tail, a); break;
    }
    if (a->is_too_large)
        scan_refuse_too_large(all);
    if (all->moving != NULL) {
        all->moving->needs_check = false;
        scan_answer_alarms(all, p->is_at_end, a);
        if (p->is_at_end && !scan_live(t, partition)->is_followed)
            mqtt_tail_follow(&t->tails[TAIL_LIVE].tail, partition, all->moving->at, true);
    }
    mqtt_cursors_settle(all);
    if (tail->waits)
        scan_on_live_advanced(tail, all, a->is_too_large);
    else
        mqtt_tail_stop(tail, partition);
    if (all->count > 1 ||
        (all->count == 1 && !mqtt_group_is_live(t, partition, all->groups[0])))
        mqtt_scan_wake(t);
}

static void scan_on_fetched(struct mqtt_tail *tail)
{
    struct mqtt_topic *t = scan_topic_of(tail);

    if (tail == &t->tails[TAIL_SWEEP].tail)
        mqtt_served_defer(t->shard);
    else
        mqtt_served_send(t->shard);
    if (!tail->waits)
        mqtt_scan_wake(t);
}

/* ---- scheduling ---- */

/* The first group from `index` on, upwards or downwards, that needs a scan; or NULL. */
static const struct mqtt_group *scan_find_group(const struct mqtt_topic *t,
                                                int32_t partition, size_t index,
                                                size_t step)
{
    const struct mqtt_cursors *all = &t->partitions[partition].cursors;

    for (; index < all->count; index += step)
        if (all->groups[index]->passive_count < all->groups[index]->count &&
            !mqtt_group_is_live(t, partition, all->groups[index]))
            return all->groups[index];
    return NULL;
}

/* The sweep goes back for a group that has come late only while the offsets that it
 * repeats are fewer than those left. So many that come together cost one pass, and none
 * waits for more than three. */
static const struct mqtt_group *scan_choose_sweep(struct mqtt_topic *t, int32_t partition)
{
    struct mqtt_topic_partition *p = &t->partitions[partition];
    const struct mqtt_group *lowest = scan_find_group(t, partition, 0, 1);
    const struct mqtt_group *next =
        scan_find_group(t, partition, mqtt_cursors_seek(&p->cursors, p->swept), 1);

    if (next == NULL) {
        p->repeated = 0;
        next = lowest;
    } else if (p->repeated + (next->at.offset - lowest->at.offset) <=
               p->end - next->at.offset) {
        p->repeated += next->at.offset - lowest->at.offset;
        next = lowest;
    }
    p->swept = next != NULL ? next->at.offset : INT64_MAX;
    return next;
}

static const struct mqtt_group *scan_choose_express(const struct mqtt_topic *t,
                                                    int32_t partition)
{
    const struct mqtt_topic_partition *p = &t->partitions[partition];
    const struct mqtt_group *highest =
        scan_find_group(t, partition, p->cursors.count - 1, SIZE_MAX);

    return highest != NULL && highest->at.offset > p->swept &&
                   p->end - highest->at.offset <= (p->end - p->swept) / EXPRESS_RATIO
               ? highest
               : NULL;
}

static void scan_on_schedule(struct node *n, struct timer *timer)
{
    struct mqtt_topic *t = container_of(timer, struct mqtt_topic, schedule);
    bool is_sweeping = false;

    for (int32_t i = 0; i < t->count; i++) {
        for (int which = TAIL_SWEEP; which < TAILS; which++) {
            struct mqtt_tail *tail = &t->tails[which].tail;
            const struct mqtt_group *g;

            if (tail->partitions[i].fetch != NULL)
                continue;
            g = which == TAIL_SWEEP ? scan_choose_sweep(t, i) : scan_choose_express(t, i);
            if (g != NULL)
                mqtt_tail_follow(tail, i, g->at, false);
            else
                mqtt_tail_stop(tail, i);
        }
        is_sweeping |= t->tails[TAIL_SWEEP].tail.partitions[i].is_followed;
    }
    if (!is_sweeping)
        mqtt_served_end_lingering(t->shard);
}

void mqtt_scan_wake(struct mqtt_topic *t)
{
    struct node *n = t->shard->node;

    if (!heap_contains(&t->schedule.at))
        timer_set(n, &t->schedule, n->now.mono_ms);
}

void mqtt_scan_init(struct mqtt_topic *t)
{
    static const struct mqtt_tail_verbs verbs = {
        scan_on_begin, scan_on_batch, scan_on_advanced, scan_on_record, scan_on_fetched};

    for (int i = 0; i < TAILS; i++)
        t->tails[i] = (struct mqtt_topic_tail){t,
                                               {.node = t->shard->node,
                                                .topic = t->name,
                                                .verbs = &verbs,
                                                .waits = i == TAIL_LIVE}};
    t->schedule.fire = scan_on_schedule;
}

void mqtt_scan_release(struct mqtt_topic *t)
{
    for (int i = 0; i < TAILS; i++)
        mqtt_tail_release(&t->tails[i].tail);
    timer_stop(t->shard->node, &t->schedule);
}
