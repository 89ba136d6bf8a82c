/* SPDX-License-Identifier: Apache-2.0
 *
 * What consumers could not read later is not stored, so batches are looked into when they
 * come. What was not compressed is as long as what was sent; the rest may unfold to much
 * more. Little of it is looked into at once; more, in slices, while others are served.
 * What one client sends goes on in its order.
 *
 * A group that needs slices, or has a large item, first reserves work memory for its
 * largest: a codec's window, or the one batch by which the store may exceed its share. */
#include "broker/core/records/produce.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/produce_restore.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/topic_config.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "storage/store/compaction/compact.h"

#include <string.h>

enum {
    /* What a batch may unfold to where nobody has to unfold it again. */
    RECORDS_MAX = 1024 * 1024 * 1024,
    DECODER_BYTES = 256 * 1024, /* besides the window */
};

static bool is_compressed(const struct produce_part *part)
{
    return part->batch_bytes >= BATCH_HEADER &&
           (load_u16(part->batch + BATCH_AT_ATTRIBUTES) & BATCH_CODEC_MASK) != CODEC_NONE;
}

static size_t produce_window(const struct produce_part *part)
{
    if (!is_compressed(part))
        return 0;
    return DECODER_BYTES +
           codec_window(load_u16(part->batch + BATCH_AT_ATTRIBUTES) & BATCH_CODEC_MASK,
                        (struct bytes){part->batch + BATCH_HEADER,
                                       part->batch_bytes - BATCH_HEADER});
}

/* Restored batches may have gaps, which only a survey accepts. */
static bool produce_needs_survey(const struct produce_part *part)
{
    return part->group->produce->is_restore || is_compressed(part);
}

/* What belongs to another leader, or is larger than the topic allows, is refused unseen.
 */
static bool is_refused(const struct node *n, const struct produce_part *part,
                       const struct topic *topic)
{
    const struct partition *p = node_partition(n, part->topic_id, part->partition);

    if (topic == NULL || p == NULL || partition_ready(p))
        return true;
    if (part->group->produce->is_restore)
        return !topic_is_restoring(topic);
    return (int64_t)part->batch_bytes >
           topic_batch_bytes_max(&topic->config, &n->o.config->topic_defaults);
}

static void set_verified(struct produce_part *part, enum status status)
{
    part->verified = status == STATUS_NO_MEMORY ? STATUS_THROTTLED : status;
    part->is_verified = true;
    if (status == STATUS_MESSAGE_TOO_LARGE)
        memory_note_refusal(part->group->node->o.memory, MEMORY_REQUESTS);
}

/* A window takes no more memory than what is decompressed into it. Compaction holds
 * several whole copies on each shard, without a reservation. */
static size_t produce_records_max(const struct node *n, const struct topic *topic,
                                  struct produce_part *part)
{
    const bool is_compacted =
        topic_value(topic, &n->o.config->topic_defaults, TOPIC_KEY_CLEANUP_POLICY) &
        CLEANUP_COMPACT;
    const size_t most = is_compacted ? COMPACT_RECORDS_MAX : RECORDS_MAX;
    const size_t window_max = part->group->look.window_max;
    size_t fits =
        window_max < most && window_max < produce_window(part) ? window_max : most;

    if (is_compacted && !part->group->produce->is_restore)
        fits = amount_min(fits, memory_account_plan(n->o.memory)->limit / 16);
    part->is_limited_by_memory = fits < most;
    return fits;
}

/* Are there records to unfold? */
static bool open_batch(const struct node *n, struct produce_part *part, struct survey *s)
{
    const struct topic *topic = image_topic_by_id(n->image, part->topic_id);
    const struct bytes data = {part->batch, part->batch_bytes};
    enum status st;

    if (is_refused(n, part, topic))
        return false;
    st = part->group->produce->is_restore
             ? restore_verify_header(data, &part->head)
             : batch_verify_records(data, &part->head, &part->records);
    if (!st)
        st = survey_begin(s, data, produce_records_max(n, topic, part));
    if (st)
        set_verified(part, st);
    return st == STATUS_OK;
}

/* False: paused. */
static bool look_into(const struct node *n, struct produce_part *part, struct survey *s,
                      int64_t *bytes)
{
    enum skim_step step;

    if (s->skim.batch.size == 0 && !open_batch(n, part, s))
        return true;
    step = survey_go_on(s, bytes);
    if (step == SKIM_PAUSE)
        return false;
    part->records = s->found;
    if (step == SKIM_END)
        set_verified(part, STATUS_OK);
    else if (s->skim.status == STATUS_NO_MEMORY ||
             (s->skim.status == STATUS_MESSAGE_TOO_LARGE && part->is_limited_by_memory))
        set_verified(part, s->skim.status); /* Kafka's producers split a large batch */
    else
        set_verified(part, STATUS_INVALID_RECORD);
    return true;
}

static void end_survey(struct survey *s)
{
    survey_end(s);
    s->skim.batch.size = 0;
}

enum status produce_verify(struct produce_part *part)
{
    if (part->is_verified)
        return part->verified;
    /* Nobody looked into it, as it was to be refused. That has changed since: it may come
     * again. */
    if (produce_needs_survey(part))
        return STATUS_NOT_LEADER;
    return batch_verify_records((struct bytes){part->batch, part->batch_bytes},
                                &part->head, &part->records);
}

/* ---- in slices -----------------------------------------------------------------------
 */

/* The first of a client's that is being looked into, or waits for that. */
static struct produce_group *first_of(const struct node *n, const char *client)
{
    struct produce_group *g;

    TAILQ_FOREACH (g, &n->records->looked_into, look.link)
        if (strcmp(g->produce->request->host, client) == 0)
            return g;
    return NULL;
}

/* False: there is more to look into than `*bytes`. */
static bool look_at_parts(const struct node *n, struct produce_group *g, int64_t *bytes)
{
    struct produce_look *look = &g->look;

    for (; look->at < g->count; look->at++) {
        struct produce_part *part = g->parts[look->at];

        if (!produce_needs_survey(part) || part->is_verified)
            continue;
        if (!look_into(n, part, &look->survey, bytes))
            return false;
        end_survey(&look->survey);
    }
    return true;
}

static void produce_on_memory(struct memory_wait *w)
{
    struct produce_group *g = container_of(w, struct produce_group, look.wait);

    MARK("a produce request waits for memory");
    for (size_t i = 0; w->bytes == 0 && i < g->count; i++)
        set_verified(g->parts[i], STATUS_REQUEST_TIMED_OUT);
    work_start(g->node, &g->look.work);
}

/* The request and its work memory count as one item, which may also use the account's
 * margin. Returns how much to reserve. A size that a setting demands may never fit. */
static size_t produce_limit_work(const struct node *n, struct produce_group *g)
{
    const struct memory_plan *plan = memory_account_plan(n->o.memory);
    const size_t most = memory_seen_item_max(node_memory(n));
    const size_t item =
        most > plan->configured_item ? most : amount_min(most, plan->limit / 2);
    const size_t margin = amount_max(plan->limit - plan->pool, plan->configured_item);

    g->look.window_max = amount_minus(item, amount_minus(g->produce->bytes, margin));
    for (struct produce_part **at = g->parts; at < g->parts + g->count; at++) {
        const struct topic *topic = image_topic_by_id(n->image, (*at)->topic_id);

        /* For each follower, a broker may send one copy and receive one. */
        if ((*at)->batch_bytes > margin && !is_refused(n, *at, topic) &&
            (*at)->batch_bytes >
                g->look.window_max /
                    (2 * topic->partitions[(*at)->partition].replica_count - 1))
            set_verified(*at, STATUS_MESSAGE_TOO_LARGE);
    }
    return amount_max(amount_minus(item, g->produce->bytes), plan->medium + 1);
}

static void produce_start_look(struct node *n, struct produce_group *g)
{
    struct memory_wait *w = &g->look.wait;

    w->least = amount_min(w->least, produce_limit_work(n, g));
    w->hold = &g->look.hold;
    w->hold->kind = MEMORY_WORK;
    w->ready = produce_on_memory;
    if (n->stopping || memory_reserve(node_memory(n), w, n->now.mono_ms))
        work_start(n, &g->look.work);
    else
        end_survey(&g->look.survey); /* it begins again */
}

static bool go_on(struct node *n, struct work *w, int64_t *bytes)
{
    struct produce_group *g = container_of(w, struct produce_group, look.work), *next;

    if (!n->stopping && !n->failed && !look_at_parts(n, g, bytes))
        return true;
    end_survey(&g->look.survey);
    TAILQ_REMOVE(&n->records->looked_into, g, look.link);
    if (g->room.bytes <= memory_account_plan(n->o.memory)->medium)
        memory_hold_set(node_memory(n), &g->look.hold, 0);
    next = first_of(n, g->produce->request->host);
    if (next != NULL)
        produce_start_look(n, next);
    if (produce_enter(n, g))
        produce_group_done(g);
    return false;
}

/* Most batches take less than a place in the queue is worth. */
static bool look_at_once(struct node *n, struct produce_group *g)
{
    const int64_t most = work_at_once(n);
    int64_t left = most;
    bool done = look_at_parts(n, g, &left);

    work_done(n, most - left);
    return done;
}

bool produce_look_first(struct node *n, struct produce_group *g)
{
    const bool waits = first_of(n, g->produce->request->host) != NULL;
    size_t *need = &g->look.wait.least;

    for (size_t i = 0; i < g->count; i++)
        *need = amount_max(
            *need, amount_max(g->parts[i]->batch_bytes, produce_window(g->parts[i])));
    g->look.window_max = SIZE_MAX;
    g->look.work.run = go_on;
    if (!waits && *need <= memory_account_plan(n->o.memory)->medium && look_at_once(n, g))
        return false;
    TAILQ_INSERT_TAIL(&n->records->looked_into, g, look.link);
    if (!waits)
        produce_start_look(n, g);
    return true;
}
