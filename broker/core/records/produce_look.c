/* SPDX-License-Identifier: Apache-2.0
 *
 * What consumers could not read later is not stored, so batches are looked into when they
 * come. What was not compressed is as long as what was sent; the rest may unfold to much
 * more. Little of it is looked into at once; more, in slices, while others are served.
 * What one client sends goes on in its order. */
#include "broker/core/records/produce.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/produce_restore.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/topic_config.h"
#include "proto/base/check.h"
#include "storage/store/compact.h"
#include "proto/base/threshold.h"

#include <string.h>

enum {
    /* What a batch may unfold to where nobody has to unfold it again. */
    RECORDS_MAX = 1024 * 1024 * 1024,
};

/* So many clients' batches go on at a time: each may need a window of 128 MiB. */
THRESHOLD(LOOKS_MAX, 16, 1);

/* Their windows take at most a quarter of the memory limit, but one batch does not hold
 * up all others. */
static bool produce_may_look(const struct node *n)
{
    const uint64_t batch_max = memory_item_max(n->o.memory) / 8;
    const uint64_t window = batch_max < (128 << 20) ? batch_max : 128 << 20;
    const size_t looks = n->records->looks;

    return looks < LOOKS_MAX &&
           (looks < 2 || (looks + 1) * n->o.shards * window / 4 <= batch_max);
}

static bool is_compressed(const struct produce_part *part)
{
    return part->batch_bytes >= BATCH_HEADER &&
           (load_u16(part->batch + BATCH_AT_ATTRIBUTES) & BATCH_CODEC_MASK) != CODEC_NONE;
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
}

/* Compaction, Snappy and zstd can need memory for all that a batch decompresses to. A
 * backup may be from a higher limit, so a restore gets as much as can be spared. */
static size_t produce_records_max(const struct node *n, const struct topic *topic,
                                  struct produce_part *part)
{
    const bool is_compacted =
        topic_value(topic, &n->o.config->topic_defaults, TOPIC_KEY_CLEANUP_POLICY) &
        CLEANUP_COMPACT;
    const int codec = part->head.attributes & BATCH_CODEC_MASK;
    const size_t most = is_compacted ? COMPACT_RECORDS_MAX : RECORDS_MAX;
    const uint64_t batch_max = memory_item_max(n->o.memory) /
                               (part->group->produce->is_restore ? n->o.shards : 8);

    part->is_limited_by_memory =
        (is_compacted || codec == CODEC_SNAPPY || codec == CODEC_ZSTD) &&
        batch_max < most;
    return part->is_limited_by_memory ? batch_max : most;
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

        if (!produce_needs_survey(part))
            continue;
        if (!look_into(n, part, &look->survey, bytes))
            return false;
        end_survey(&look->survey);
    }
    return true;
}

/* Whoever waits, as far as there is room. */
static void start_looks(struct node *n)
{
    struct work *w;

    while (produce_may_look(n) && (w = TAILQ_FIRST(&n->records->looks_waiting)) != NULL) {
        TAILQ_REMOVE(&n->records->looks_waiting, w, link);
        n->records->looks++;
        work_start(n, w);
    }
}

static bool go_on(struct node *n, struct work *w, int64_t *bytes)
{
    struct produce_group *g = container_of(w, struct produce_group, look.work), *next;

    if (!n->stopping && !n->failed && !look_at_parts(n, g, bytes))
        return true;
    end_survey(&g->look.survey);
    TAILQ_REMOVE(&n->records->looked_into, g, look.link);
    n->records->looks--;
    next = first_of(n, g->produce->request->host);
    if (next != NULL)
        TAILQ_INSERT_TAIL(&n->records->looks_waiting, &next->look.work, link);
    start_looks(n);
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

    g->look.work.run = go_on;
    if (!waits && look_at_once(n, g))
        return false;
    TAILQ_INSERT_TAIL(&n->records->looked_into, g, look.link);
    if (!waits)
        TAILQ_INSERT_TAIL(&n->records->looks_waiting, &g->look.work, link);
    start_looks(n);
    return true;
}
