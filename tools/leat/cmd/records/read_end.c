/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/read_end.h"

#include "tools/leat/backup/compaction_gap.h"
#include "tools/leat/cmd/records/partition_fetch.h"
#include "tools/leat/output/screen.h"

#include <inttypes.h>
#include <string.h>

/* A reader that is slower than compaction would find gaps forever. */
enum { END_MOVES_MAX = 3 };

/* Also true if the settings cannot be read. */
static bool read_end_may_be_compacted(struct invocation *i, const char *topic)
{
    const leat_config_row *row;
    bool is_compacted = false;
    leat_reply *reply;

    if (leat_config_describe(session_client(i->session), LEAT_TOPIC, topic, &reply,
                             session_timeout_ms(i->session), NULL) != LEAT_OK)
        return true;
    for (size_t at = 0; (row = leat_reply_config(reply, at)) != NULL; at++)
        if (strcmp(row->key, "cleanup.policy") == 0)
            is_compacted = strstr(row->value, "compact") != NULL;
    leat_reply_free(reply);
    return is_compacted;
}

struct gap_search {
    leat_offset at;
    int64_t end;
    bool is_found;
};

static void read_end_search_batches(void *ctx, const Leat__FetchResult *result,
                                    struct partition_reader *reader)
{
    struct gap_search *g = ctx;
    struct read_batch b;

    while (!g->is_found && reader->offset < g->end && !partition_reader_next(reader, &b))
        g->is_found = compaction_gap_at(&b);
    /* No batch: a transaction is open there, and compaction stops before it. */
    g->at.offset = reader->offset > g->at.offset ? reader->offset : g->end;
}

/* Markers and aborted records are missing for a consumer too, but not in the log. */
static bool read_end_finds_gap(struct invocation *i, const leat_offset *end, int64_t from)
{
    struct gap_search g = {.at = *end, .end = end->offset};

    for (g.at.offset = from; !g.is_found && g.at.offset < g.end;)
        if (session_interrupted() ||
            !partition_fetch(i, &g.at, read_end_search_batches, &g))
            return true;
    return g.is_found;
}

/* The present end of the partition; -1 if the leader does not respond. */
static int64_t read_end_look_up(struct invocation *i, const struct start *s, size_t n)
{
    leat_offset now = s->ends[n];
    const int code =
        leat_offsets_list_with(session_client(i->session), LEAT_OFFSET_LATEST, s->flags,
                               &now, 1, session_timeout_ms(i->session), NULL);

    return code == LEAT_OK && now.code == LEAT_OK ? now.offset : -1;
}

/* For a partition that was read to its end, and in which offsets had no record. */
static void read_end_renew(struct invocation *i, struct start *s, size_t n)
{
    leat_offset *end = &s->ends[n];
    int64_t now;

    if (!read_end_may_be_compacted(i, end->topic))
        return;
    now = read_end_look_up(i, s, n);
    if ((now >= 0 && now <= end->offset) ||
        !read_end_finds_gap(i, end, s->progress[n].first_missing))
        return;
    if (now >= 0 && s->progress[n].end_moves++ < END_MOVES_MAX)
        end->offset = now;
    else
        print_error("leat: %s/%d: the output may lack keys, as compaction has removed "
                    "records and %s; 'leat backup' makes a complete copy",
                    end->topic, end->partition,
                    now >= 0 ? "keeps ahead of this reader"
                             : "the leader does not respond");
}

/* There is no record for the reader between the last one and `offset`. */
static void read_end_skip_to(struct invocation *i, struct start *s, size_t n,
                             int64_t offset)
{
    struct start_progress *p = &s->progress[n];

    if (p->first_missing < 0 && p->next < offset && p->next < s->ends[n].offset)
        p->first_missing = p->next;
    p->next = offset;
    if (p->first_missing >= 0 && offset >= s->ends[n].offset) {
        read_end_renew(i, s, n);
        p->first_missing = -1;
    }
}

/* An unclean election can shorten a partition, so that its former end is never reached.
 */
static void read_end_follow_truncation(struct invocation *i, struct start *s, size_t n)
{
    leat_offset *end = &s->ends[n];
    const int64_t now = read_end_look_up(i, s, n);

    if (now < 0 || now >= end->offset)
        return;
    print_error("leat: %s/%d has lost records during the read: it ends at offset %" PRId64
                " instead of %" PRId64,
                end->topic, end->partition, now, end->offset);
    end->offset = now;
}

bool read_end_admit(struct invocation *i, struct start *s, const leat_record *record)
{
    for (size_t n = 0; n < s->count; n++) {
        if (s->ends[n].partition != record->partition ||
            strcmp(s->ends[n].topic, record->topic) != 0)
            continue;
        read_end_skip_to(i, s, n, record->offset);
        s->progress[n].next++;
        return record->offset < s->ends[n].offset;
    }
    return true;
}

bool read_end_is_reached(struct invocation *i, struct start *s, leat_consumer *consumer)
{
    int64_t position, lag;

    for (size_t n = 0; n < s->count; n++) {
        if (s->from[n].offset >= s->ends[n].offset)
            continue;
        if (leat_consumer_position(consumer, s->from[n].topic, s->from[n].partition,
                                   &position) != LEAT_OK)
            return false;
        read_end_skip_to(i, s, n, position);
        if (position < s->ends[n].offset &&
            leat_consumer_lag(consumer, s->from[n].topic, s->from[n].partition, &lag) ==
                LEAT_OK &&
            lag == 0)
            read_end_follow_truncation(i, s, n);
        if (position < s->ends[n].offset)
            return false;
    }
    return true;
}

static bool read_end_is_replaced(const leat_partition_row *was, const leat_reply *now)
{
    const leat_partition_row *row;

    for (size_t at = 0; (row = leat_reply_partition(now, at)) != NULL; at++)
        if (row->partition == 0 && strcmp(row->topic, was->topic) == 0)
            return strcmp(row->topic_id, was->topic_id) != 0;
    return false;
}

int read_end_check_topics(struct invocation *i, const struct start *s)
{
    const leat_partition_row *row;
    int code = EXIT_DONE;
    leat_reply *now;

    if (leat_topics_describe(session_client(i->session), i->arguments, i->argument_count,
                             true, false, &now, session_timeout_ms(i->session),
                             NULL) != LEAT_OK)
        return EXIT_DONE;
    for (size_t at = 0;
         code == EXIT_DONE && (row = leat_reply_partition(s->partitions, at)) != NULL;
         at++)
        if (row->partition == 0 && read_end_is_replaced(row, now))
            code = fail(i->output, EXIT_REFUSED,
                        "topic %s was deleted and created again during the read; the "
                        "output may have records of both",
                        row->topic);
    leat_reply_free(now);
    return code;
}
