/* SPDX-License-Identifier: Apache-2.0
 *
 * What a consumer reads: subscription and assignment, and questions about and moves
 * within single partitions. */
#include "client/consumer/consumer.h"

#include "proto/base/check.h"
#include "proto/base/name.h"

#include <stdlib.h>
#include <string.h>

/* ---- subscription and assignment ---- */

/* The callback may commit, which dispatches; no other one of ours runs meanwhile. */
static void consumer_revoke_all(leat_consumer *c)
{
    if (!c->on_rebalance || c->topic_count == 0 || c->calling)
        return;
    c->is_parting = true;
    consumer_leave_all(c);
    (void)!consumer_tell(c, c->lost ? LEAT_LOST : LEAT_REVOKED);
    c->is_parting = false;
}

/* The end of whatever was read before: what is done goes to the group, the membership
 * ends, the shares go. */
static void start_anew(leat_consumer *c, bool as_member)
{
    struct commit *commit = NULL;
    bool member;

    consumer_revoke_all(c);
    member = c->membership.state == MEMBER_IN && !c->lost;
    if (consumer_commits_by_itself(c) && (member || c->topic_count == 0) &&
        !commit_new(c, NULL, 0, true, false, &commit) && commit)
        commit_start(commit,
                     engine_now_ms() + conf_number(c->conf, CONF_REQUEST_TIMEOUT));
    if (c->membership.state != MEMBER_OUT)
        membership_leave(&c->membership, !as_member);
    lookup_cancel_all(c);
    consumer_remove_all(c);
    consumer_drop_current(c);
    consumer_forget_topics(c);
    c->lost = false;
    c->waits_since_ms = 0;
    c->step = REBALANCE_NONE;
}

/* The subscription's own topics, then those that match its patterns; NULL past the end.
 */
static const char *wish_at(const leat_consumer *c, size_t *at)
{
    while (*at < c->topic_count) {
        const char *topic = c->topics[(*at)++];

        if (!is_pattern(topic))
            return topic;
    }
    return *at - c->topic_count < c->patterns.name_count
               ? c->patterns.names[(*at)++ - c->topic_count]
               : NULL;
}

/* All of them in one piece of memory, the texts behind the pointers. */
static const char **wishes_new(const leat_consumer *c, size_t *count)
{
    const size_t most = c->topic_count + c->patterns.name_count;
    size_t bytes = (most + 1) * sizeof(char *), at = 0;
    const char **wishes;
    const char *topic;
    char *text;

    while ((topic = wish_at(c, &at)))
        bytes += strlen(topic) + 1;
    wishes = malloc(bytes);
    if (!wishes)
        return NULL;
    text = (char *)(wishes + most + 1);
    *count = at = 0;
    while ((topic = wish_at(c, &at))) {
        const size_t len = strlen(topic) + 1;

        wishes[(*count)++] = memcpy(text, topic, len);
        text += len;
    }
    return wishes;
}

void consumer_join(leat_consumer *c)
{
    if (!c->wishes)
        return; /* patterns: nobody knows yet what they mean */
    if (c->membership.state == MEMBER_IN || c->membership.state == MEMBER_JOINING)
        membership_wish(&c->membership, c->wishes, c->wish_count);
    else
        membership_join(&c->membership, c->wishes, c->wish_count);
}

/* What the subscription means now. */
static enum status wish(leat_consumer *c)
{
    const char **before = c->wishes;
    size_t count;
    const char **wishes = consumer_known_add(c) ? NULL : wishes_new(c, &count);

    if (!wishes)
        return STATUS_NO_MEMORY;
    c->wishes = wishes;
    c->wish_count = count;
    if (!c->lost && !c->closing)
        consumer_join(c);
    free(before);
    return STATUS_OK;
}

enum status consumer_matched(struct patterns *p)
{
    return wish(container_of(p, leat_consumer, patterns));
}

/* One topic of a subscription, or a pattern. */
static int subscribe_one(leat_consumer *c, const char *topic, leat_error *error)
{
    enum status st = STATUS_OK;

    c->topics[c->topic_count] = strdup(topic);
    if (!c->topics[c->topic_count])
        return error_set(error, LEAT_E_NO_MEMORY, NULL, "subscribe");
    c->topic_count++;
    if (is_pattern(topic))
        st = patterns_add(&c->patterns, topic);
    else if (!cluster_topic(&c->client->cluster, topic))
        st = STATUS_NO_MEMORY;
    return st ? error_set(error, (int)st, NULL, "subscribe %.60s", topic) : LEAT_OK;
}

static int subscribe_all(leat_consumer *c, const char *const *topics, size_t count,
                         leat_error *error)
{
    int code = LEAT_OK;

    c->topics = calloc(count, sizeof *c->topics);
    if (!c->topics)
        return error_set(error, LEAT_E_NO_MEMORY, NULL, "subscribe");
    for (size_t i = 0; i < count && !code; i++)
        code = subscribe_one(c, topics[i], error);
    if (code)
        consumer_forget_topics(c);
    return code;
}

static int check_topics(const leat_consumer *c, const char *const *topics, size_t count,
                        leat_error *error)
{
    char why[128];

    if (!c->grouped)
        return error_set(error, LEAT_E_INVALID_ARGUMENT,
                         "a subscription needs a group.id", "subscribe");
    if (count == 0)
        return error_set(error, LEAT_E_INVALID_ARGUMENT, "no topics", "subscribe");
    for (size_t i = 0; i < count; i++)
        if (!topics[i] || (!is_pattern(topics[i]) && !topic_name_is_valid(topics[i])))
            return error_set(error, LEAT_E_INVALID_TOPIC, NULL, "subscribe");
    for (size_t i = 0; i < count; i++) {
        const enum status st =
            is_pattern(topics[i]) ? pattern_check(topics[i], why, sizeof why) : STATUS_OK;

        if (st)
            return error_set(error, (int)st, why, "subscribe %.60s", topics[i]);
    }
    return LEAT_OK;
}

int leat_consumer_subscribe(leat_consumer *c, const char *const *topics, size_t count,
                            leat_error *error)
{
    int code = consumer_enter(c, error);

    if (code)
        return code;
    code = check_topics(c, topics, count, error);
    if (!code) {
        start_anew(c, true);
        code = subscribe_all(c, topics, count, error);
    }
    if (!code && c->patterns.count == 0 && wish(c)) {
        consumer_forget_topics(c);
        code = error_set(error, LEAT_E_NO_MEMORY, NULL, "subscribe");
    }
    if (!code) {
        patterns_look(&c->patterns);
        task_queue(consumer_engine(c), &c->lookup_task);
        error_clear(error);
    }
    consumer_exit(c);
    return code;
}

static int assign_one(leat_consumer *c, const leat_offset *o, leat_error *error)
{
    struct share *s;

    if (consumer_share(c, o->topic, o->partition))
        return error_set(error, LEAT_E_INVALID_ARGUMENT, "a partition is named twice",
                         "assign %s/%d", o->topic, (int)o->partition);
    s = consumer_add(c, o->topic, o->partition);
    if (!s)
        return error_set(error, LEAT_E_NO_MEMORY, NULL, "assign %s", o->topic);
    share_begin(c, s, o->offset);
    return LEAT_OK;
}

static bool offset_is_plausible(int64_t offset)
{
    return offset >= 0 || offset == LEAT_OFFSET_EARLIEST ||
           offset == LEAT_OFFSET_LATEST || offset == LEAT_OFFSET_COMMITTED;
}

int leat_consumer_assign(leat_consumer *c, const leat_offset *partitions, size_t count,
                         leat_error *error)
{
    int code = consumer_enter(c, error);

    if (code)
        return code;
    for (size_t i = 0; i < count && !code; i++)
        if (!partitions[i].topic || !topic_name_is_valid(partitions[i].topic) ||
            partitions[i].partition < 0 || !offset_is_plausible(partitions[i].offset))
            code = error_set(error, LEAT_E_INVALID_ARGUMENT, NULL, "assign");
    if (!code)
        start_anew(c, false);
    for (size_t i = 0; i < count && !code; i++)
        code = assign_one(c, &partitions[i], error);
    if (!code)
        error_clear(error);
    else
        consumer_remove_all(c);
    consumer_exit(c);
    return code;
}

/* ---- single partitions ---- */

int leat_consumer_seek(leat_consumer *c, const char *topic, int32_t partition,
                       int64_t offset, leat_error *error)
{
    struct share *s;
    int code = consumer_enter(c, error);

    if (code)
        return code;
    s = consumer_share(c, topic, partition);
    if (!offset_is_plausible(offset))
        code = error_set(error, LEAT_E_INVALID_ARGUMENT, NULL, "seek");
    else if (!s || s->leaving)
        code = error_set(error, LEAT_E_NOT_ASSIGNED, NULL, "seek %s/%d",
                         topic ? topic : "", (int)partition);
    else
        share_begin(c, s, offset);
    if (!code)
        error_clear(error);
    consumer_exit(c);
    return code;
}

int leat_consumer_pause(leat_consumer *c, const char *topic, int32_t partition,
                        bool paused)
{
    struct share *s;
    int code = consumer_enter(c, NULL);

    if (code)
        return code;
    s = consumer_share(c, topic, partition);
    if (!s || s->leaving) {
        code = LEAT_E_NOT_ASSIGNED;
    } else if (s->source.paused != paused) {
        s->source.paused = paused;
        if (s->stage == SHARE_READING)
            fetcher_seek(&c->fetcher, &s->source, s->progress.at.offset,
                         s->progress.at.epoch);
    }
    consumer_exit(c);
    return code;
}

int leat_consumer_position(leat_consumer *c, const char *topic, int32_t partition,
                           int64_t *offset)
{
    const struct share *s;
    int code = consumer_enter(c, NULL);

    if (code)
        return code;
    s = consumer_share(c, topic, partition);
    if (!s)
        code = LEAT_E_NOT_ASSIGNED;
    else if (s->progress.at.offset < 0)
        code = s->stage == SHARE_NO_OFFSET ? LEAT_E_NO_OFFSET : LEAT_E_AGAIN;
    else
        *offset = s->progress.at.offset;
    consumer_exit(c);
    return code;
}

int leat_consumer_lag(leat_consumer *c, const char *topic, int32_t partition,
                      int64_t *lag)
{
    const struct share *s;
    int code = consumer_enter(c, NULL);

    if (code)
        return code;
    s = consumer_share(c, topic, partition);
    if (!s)
        code = LEAT_E_NOT_ASSIGNED;
    else if (s->progress.at.offset < 0 || s->source.high_watermark < 0)
        code = LEAT_E_AGAIN;
    else
        *lag = s->source.high_watermark > s->progress.at.offset
                   ? s->source.high_watermark - s->progress.at.offset
                   : 0;
    consumer_exit(c);
    return code;
}

size_t leat_consumer_assignment(leat_consumer *c, leat_offset *out, size_t max)
{
    struct share *s;
    size_t n = 0;

    if (consumer_enter(c, NULL))
        return 0;
    for (size_t i = 0; (s = map_next(&c->shares, &i)); n++)
        if (n < max)
            out[n] = (leat_offset){
                .topic = s->source.topic->name,
                .partition = s->source.partition,
                .offset = s->progress.at.offset >= 0 ? s->progress.at.offset
                                                     : LEAT_OFFSET_COMMITTED,
            };
    consumer_exit(c);
    return n;
}
