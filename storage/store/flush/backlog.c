/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/flush/backlog.h"

#include "proto/base/amount.h"
#include "proto/base/mark.h"
#include "proto/base/threshold.h"

THRESHOLD(BACKLOG_PERCENT, 125, 15); /* of hot_bytes */
/* Each log with something to write costs a write, however small: the limit grows with
 * their number. */
THRESHOLD(BACKLOG_LOG_BYTES, 32 * 1024, 1);

static uint64_t backlog_memory(const struct store *s)
{
    return journal_hot_bytes(s->journal) + s->kept_bytes;
}

void backlog_memory_left(const struct store *s, struct store_fill *fill)
{
    const uint64_t eighth = s->options.batch_bytes / 8, used = backlog_memory(s);
    /* Nothing more is freed once all is in its segments. */
    const uint64_t least = s->options.batch_bytes == 0
                               ? UINT64_MAX
                               : s->flushed >= s->last_seq && s->loose_bytes == 0;

    fill->memory = amount_max(amount_minus(8 * eighth, used), least);
    fill->small_memory = amount_max(amount_minus(9 * eighth, used), least);
    fill->follower_memory = amount_max(amount_minus(10 * eighth, used), least);
}

bool backlog_allows_flush(const struct store *s, unsigned jobs, uint64_t usual_bytes)
{
    uint64_t staged = 0;

    for (unsigned i = 0; i < jobs; i++)
        staged += s->jobs[i].staging != NULL ? s->jobs[i].staging->capacity : usual_bytes;
    return s->options.batch_bytes == 0 || staged <= s->options.batch_bytes / 4;
}

static bool backlog_keeps_memory(const struct store *s)
{
    const uint64_t limit = s->options.hot_bytes * BACKLOG_PERCENT / 100 +
                           (uint64_t)s->dirty_count * BACKLOG_LOG_BYTES;

    return s->kept_bytes > limit || journal_hot_bytes(s->journal) > limit ||
           (s->options.batch_bytes > 0 &&
            backlog_memory(s) > s->options.batch_bytes / 4 * 3);
}

bool store_has_backlog(const struct store *s)
{
    return s->loose_bytes + journal_waiting_bytes(s->journal) >
               s->options.hot_bytes / 2 ||
           backlog_keeps_memory(s);
}

void backlog_queue_logs(struct store *s)
{
    struct log *log;

    if (!backlog_keeps_memory(s))
        return;
    store_flushed(s);
    if (s->flushed < s->backlog_target || s->flushed == s->durable)
        return;
    MARK("logs written early to free memory");
    s->backlog_target = s->durable;
    TAILQ_FOREACH (log, &s->dirty, dirty_link)
        if (flush_is_wanted(log))
            flush_queue(log);
}
