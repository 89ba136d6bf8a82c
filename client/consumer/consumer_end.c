/* SPDX-License-Identifier: Apache-2.0
 *
 * Tells the program that it has reached the end of a partition. */
#include "client/consumer/consumer.h"

#include "proto/base/check.h"

static bool share_has_new_end(const leat_consumer *c, const struct share *s)
{
    return s->stage == SHARE_READING && !s->leaving && s->source.high_watermark >= 0 &&
           s->progress.at.offset >= s->source.high_watermark &&
           s->progress.at.offset != s->told_end && !consumer_works_on(c, s);
}

void share_note_end(leat_consumer *c, struct share *s)
{
    if (c->on_end == NULL || s->has_queued_end || !share_has_new_end(c, s))
        return;
    s->has_queued_end = true;
    TAILQ_INSERT_TAIL(&c->ends, s, end_link);
    notice_post(consumer_engine(c), &c->arrived);
}

static void share_tell_end(leat_consumer *c, struct share *s)
{
    struct topic *topic = s->source.topic;
    const leat_offset end = {.topic = topic->name,
                             .partition = s->source.partition,
                             .offset = s->progress.at.offset};
    leat_end_fn *fn = c->on_end;
    void *arg = c->on_end_arg;

    s->told_end = end.offset;
    topic_hold(topic);
    consumer_begin_callback(c);
    fn(c, &end, arg);
    consumer_end_callback(c);
    topic_release(topic);
}

bool consumer_arrived_notice(struct notice *n, int max, int *ran)
{
    leat_consumer *c = container_of(n, leat_consumer, arrived);
    struct engine *e = consumer_engine(c);
    struct share *s;

    engine_lock(e);
    s = consumer_is_in_batch(c) ? NULL : TAILQ_FIRST(&c->ends);
    if (s != NULL) {
        TAILQ_REMOVE(&c->ends, s, end_link);
        s->has_queued_end = false;
        if (c->on_end != NULL && !c->closing && !c->is_parting && share_has_new_end(c, s))
            share_tell_end(c, s);
    }
    if (s != NULL && !TAILQ_EMPTY(&c->ends))
        notice_post(e, n);
    ++*ran;
    engine_unlock(e);
    return true;
}

void leat_consumer_on_end(leat_consumer *c, leat_end_fn *fn, void *arg)
{
    if (consumer_enter(c, NULL))
        return;
    c->on_end = fn;
    c->on_end_arg = arg;
    consumer_exit(c);
}
