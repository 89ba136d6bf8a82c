/* SPDX-License-Identifier: Apache-2.0
 *
 * The feature level (levels.h) as the quorum sees it: who is kept away from the log,
 * because it would stop at what it finds there, and what a new cluster begins with. */
#include "broker/core/quorum/quorum_inner.h"

#include "broker/core/quorum/records.h"
#include "broker/core/settings/levels.h"

#include <stdio.h>

enum { REFUSAL_LOG_INTERVAL_MS = 60000 };

void level_open(struct quorum *q)
{
    q->level = q->o.image->level;
    q->level_at = -1;
}

void level_appended(struct quorum *q, int64_t offset, struct bytes record)
{
    int level = level_unpack(record);

    if (level <= q->level)
        return;
    q->level = level;
    q->level_at = offset;
}

static void level_note_pending(void *q, int64_t offset, int32_t epoch,
                               struct bytes record)
{
    level_appended(q, offset, record);
}

void level_cut(struct quorum *q, int64_t end)
{
    if (q->level_at < end)
        return;
    level_open(q);
    machine_each_pending(q->machine, level_note_pending, q);
}

bool level_is_old(const struct quorum *q, int level)
{
    return level < q->level;
}

/* Releases below LEVEL_OF_CONFLICTS register without an accepted fetch, so the controller
 * reports them. Later ones never get that far. */
void level_log_refusal(struct quorum *q, int32_t node_id, int level)
{
    char text[160];

    if (level < LEVEL_OF_CONFLICTS || q->now.mono_ms < q->refusal_quiet_until_ms ||
        q->o.on_log == NULL)
        return;
    q->refusal_quiet_until_ms = q->now.mono_ms + REFUSAL_LOG_INTERVAL_MS;
    snprintf(text, sizeof text,
             "broker %d cannot join: it does not support the cluster's feature level %d; "
             "install a newer release there",
             node_id, q->level);
    q->o.on_log(q->o.ctx, LOG_LEVEL_WARN, "broker_refused", text);
}

int quorum_level_of(const struct quorum *q, int32_t node_id)
{
    const struct heard *h = heard_node(q, node_id);

    if (node_id == q->o.node_id)
        return q->o.level;
    return h != NULL ? h->level : 0;
}

int32_t quorum_who_lacks(const struct quorum *q, int level)
{
    const struct voter_set *newest = voters_newest(&q->voters);
    const struct image *image = q->o.image;

    for (size_t i = 0; i < image->broker_count; i++)
        if (quorum_level_of(q, image->brokers[i].node_id) < level)
            return image->brokers[i].node_id;
    for (size_t i = 0; i < newest->count; i++)
        if (quorum_level_of(q, newest->voters[i].node_id) < level)
            return newest->voters[i].node_id;
    return -1;
}

int quorum_log_level(const struct quorum *q)
{
    return q->level;
}

static void level_find_broker(void *has_broker, int64_t offset, int32_t epoch,
                              struct bytes record)
{
    struct broker_event event;

    *(bool *)has_broker |= broker_event_unpack(record, &event);
}

bool level_is_founded_with_zero(const struct quorum *q)
{
    bool has_broker = q->o.image->broker_count > 0;

    if (!voters_are_configured(&q->voters) || !quorum_is_voter(q, 0))
        return false;
    machine_each_pending(q->machine, level_find_broker, &has_broker);
    return !has_broker;
}

/* Nobody has made anything yet. */
static bool is_new(const struct quorum *q)
{
    return image_topic_count(q->o.image) == 0 && q->o.image->security.users.count == 0;
}

/* Where there are topics that were not made under this leader, somebody may have worked
 * with the release before: an operator shall say when there is no way back to it. A log
 * that names a level has begun, with or without topics: only an operator raises that. */
void level_begin(struct quorum *q)
{
    int level = q->o.first_level;
    struct writer record;

    if (q->level > LEVEL_OLDEST)
        return;
    while (level > q->level && quorum_who_lacks(q, level) >= 0)
        level--;
    if (level < LEVEL_OF_BROKER_ZERO && level_is_founded_with_zero(q))
        level = LEVEL_OF_BROKER_ZERO;
    if (level <= q->level || (!q->began && image_topic_count(q->o.image) > 0))
        return;
    record = writer_growing();
    level_pack(&record, level);
    append_own(q, &record);
    if (level >= LEVEL_SECURITY && q->o.first_record_count > 0 && is_new(q))
        append_all(q, q->o.first_records, q->o.first_record_count);
}
