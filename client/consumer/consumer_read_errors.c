/* SPDX-License-Identifier: Apache-2.0
 *
 * What the consumer does when a fetch brings no records for a reason: it reports the
 * error, resets the offset, or goes back to where the log is the one that was read. */
#include "client/consumer/consumer.h"

#include "proto/base/check.h"

#include <inttypes.h>
#include <stdio.h>

static leat_consumer *consumer_of_fetcher(struct fetcher *f)
{
    return container_of(f, leat_consumer, fetcher);
}

static struct share *share_of_source(struct source *source)
{
    return container_of(source, struct share, source);
}

/* ---- errors ---- */

void share_report(leat_consumer *c, const struct share *s, enum status why,
                  const char *text)
{
    char sentence[sizeof c->error.text];
    char offset[32] = "";

    if (c->failed)
        return;
    if (!*text)
        text = why == STATUS_MESSAGE_TOO_LARGE
                   ? "the batch there has more than 128 MiB, or a record of more than 1 "
                     "GiB; seek past it to continue"
                   : status_text(why);
    if (s->progress.at.offset >= 0)
        snprintf(offset, sizeof offset, ", offset %" PRId64, s->progress.at.offset);
    snprintf(sentence, sizeof sentence, "partition %d%s: %.190s",
             (int)s->source.partition, offset, text);
    consumer_report(c, why, sentence, "read", s->source.topic->name);
}

static void consumer_on_failed(struct fetcher *f, struct source *source, enum status why,
                               const char *text)
{
    share_report(consumer_of_fetcher(f), share_of_source(source), why, text);
}

static void consumer_on_blocked(struct fetcher *f)
{
    leat_consumer *c = consumer_of_fetcher(f);

    /* The program has records to go on with. */
    if (c->out || c->current)
        return;
    consumer_report(c, STATUS_QUEUE_FULL,
                    "batches that the program has not freed fill fetch.buffer.bytes; "
                    "nothing is fetched until it calls leat_batch_free",
                    "poll", "");
}

/* ---- offsets out of range ---- */

static void consumer_on_out_of_range(struct fetcher *f, struct source *source)
{
    leat_consumer *c = consumer_of_fetcher(f);
    struct share *s = share_of_source(source);
    const int64_t position = s->progress.at.offset;
    const bool is_deleted = position < source->log_start;

    /* Records that were fetched before their deletion are handed out first. */
    if (source->offset != position)
        return;
    if (c->reset_count++ == 0)
        snprintf(c->reset_warning, sizeof c->reset_warning,
                 "%s/%d: offset %" PRId64
                 " is %s the log; continuing from auto.offset.reset=%s",
                 source->topic->name, (int)source->partition, position,
                 is_deleted ? "before the start of" : "past the end of",
                 conf_text(c->conf, CONF_AUTO_OFFSET_RESET));
    share_reset(c, s);
    /* The log would grow past the group's offset, and a restart would then accept it. */
    if (!is_deleted && s->progress.committed >= position) {
        progress_void_committed(&s->progress);
        s->rewound_sequence = c->commit_sequence;
        s->keeps_start = true;
    }
}

void consumer_log_resets(leat_consumer *c)
{
    const size_t count = c->reset_count;
    char text[sizeof c->reset_warning];

    if (count == 0)
        return;
    snprintf(text, sizeof text, "%s", c->reset_warning);
    c->reset_count = 0;
    engine_unlock(consumer_engine(c));
    if (count == 1)
        conf_log(c->conf, LOG_WARNING, "%s", text);
    else
        conf_log(c->conf, LOG_WARNING, "%s; the same for %zu more partitions", text,
                 count - 1);
    engine_lock(consumer_engine(c));
}

/* ---- unclean elections ---- */

void consumer_report_losses(leat_consumer *c)
{
    struct share *s = TAILQ_FIRST(&c->losses);
    char text[sizeof c->error.text];

    if (c->failed || !s)
        return;
    snprintf(text, sizeof text,
             "partition %d: records from %" PRId64 " up to %" PRId64 " were lost in an "
             "unclean election%s; the consumer goes back to the first of them",
             (int)s->source.partition, s->lost_from, s->lost_to - 1,
             s->lost_is_bound ? ", or some of them" : "");
    TAILQ_REMOVE(&c->losses, s, lost_link);
    s->lost_to = 0;
    c->reported_code = 0; /* each of them counts */
    consumer_report(c, STATUS_OFFSET_OUT_OF_RANGE, text, "read", s->source.topic->name);
    c->error.retriable = true;
}

static void share_note_loss(leat_consumer *c, struct share *s, int64_t to, bool is_bound)
{
    const bool is_first = s->lost_to == 0;

    if (is_first)
        TAILQ_INSERT_TAIL(&c->losses, s, lost_link);
    if (is_first || s->progress.at.offset < s->lost_from) {
        s->lost_from = s->progress.at.offset;
        s->lost_is_bound = is_bound;
    }
    if (to > s->lost_to)
        s->lost_to = to;
    consumer_report_losses(c);
}

/* A position that was given as a number has no epoch until its first fetch. */
static void consumer_on_epoch_found(struct fetcher *f, struct source *source,
                                    int32_t epoch)
{
    struct progress *p = &share_of_source(source)->progress;

    if (p->at.offset != source->offset || p->at.older_count > 0)
        return;
    progress_set_epoch(p, epoch);
    source->last_epoch = epoch;
}

static void consumer_on_diverged(struct fetcher *f, struct source *source, int32_t epoch,
                                 int64_t end)
{
    leat_consumer *c = consumer_of_fetcher(f);
    struct share *s = share_of_source(source);
    struct progress *p = &s->progress;
    const int64_t position = p->at.offset;
    bool is_exact;

    /* If the question was about records that the program has not seen, it is asked again
     * about the last one that it has. */
    if (source->offset != position || source->last_epoch != p->at.epoch) {
        fetcher_seek(f, source, position, p->at.epoch);
        return;
    }
    is_exact = progress_rewind(p, epoch, end, source->log_start);
    fetcher_seek(f, source, p->at.offset, p->at.epoch);
    if (p->at.offset == position)
        return;
    s->rewound_sequence = c->commit_sequence;
    share_note_loss(c, s, position, !is_exact && p->at.offset != end);
}

static void consumer_on_no_records(struct fetcher *f, struct source *source)
{
    share_note_end(consumer_of_fetcher(f), share_of_source(source));
}

void consumer_watch_fetcher(leat_consumer *c)
{
    c->fetcher.failed = consumer_on_failed;
    c->fetcher.out_of_range = consumer_on_out_of_range;
    c->fetcher.diverged = consumer_on_diverged;
    c->fetcher.epoch_found = consumer_on_epoch_found;
    c->fetcher.no_records = consumer_on_no_records;
    c->fetcher.blocked = consumer_on_blocked;
}
