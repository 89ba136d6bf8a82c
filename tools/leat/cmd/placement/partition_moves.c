/* SPDX-License-Identifier: Apache-2.0
 *
 * leat partition moves: what is on its way, how far it is, and how long it will take. For
 * the last of these it looks twice. */
#include "tools/leat/output/output.h"
#include "tools/leat/output/pace.h"
#include "tools/leat/cmd/placement/partition.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/watch.h"

#include <string.h>
#include <time.h>

enum { BETWEEN_MS = 1000 };

static int describe(struct invocation *i, leat_reply **reply)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_topics_describe(client, NULL, 0, true, true, reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

bool partition_is_moving(const leat_partition_row *row)
{
    return row->adding_count > 0 || row->removing_count > 0;
}

static bool any_is_moving(const leat_reply *reply)
{
    const leat_partition_row *row;

    for (size_t at = 0; (row = leat_reply_partition(reply, at)) != NULL; at++)
        if (partition_is_moving(row))
            return true;
    return false;
}

/* Records that the slowest new replica lacks; -1: nobody knows at the moment. */
static int64_t records_left(const leat_partition_row *row)
{
    int64_t copied = row->copied > row->log_start ? row->copied : row->log_start;

    return row->log_end < 0 || row->adding_count == 0 ? -1 : row->log_end - copied;
}

int64_t partition_move_bytes_left(const leat_partition_row *row)
{
    const int64_t left = records_left(row), all = row->log_end - row->log_start;

    return left <= 0 || all <= 0
               ? left
               : (int64_t)((double)row->bytes * (double)left / (double)all);
}

/* `at` is where the search begins; both replies usually have the same order. */
static int64_t left_before(const leat_reply *before, const leat_partition_row *now,
                           size_t at)
{
    const size_t count = leat_reply_len(before);

    for (size_t tried = 0; tried < count; tried++) {
        const leat_partition_row *row =
            leat_reply_partition(before, (at + tried) % count);

        if (row->partition == now->partition && strcmp(row->topic, now->topic) == 0)
            return records_left(row);
    }
    return -1;
}

static void known(struct table *t, int64_t value)
{
    if (value < 0)
        table_absent(t);
    else
        table_number(t, value);
}

static void add_row(struct table *t, const leat_reply *before,
                    const leat_partition_row *row, size_t at)
{
    int64_t left = records_left(row), had = left_before(before, row, at);

    table_text(t, row->topic);
    table_number(t, row->partition);
    table_list(t, row->replicas, row->replica_count);
    table_list(t, row->in_sync, row->in_sync_count);
    table_list(t, row->adding, row->adding_count);
    table_list(t, row->removing, row->removing_count);
    known(t, partition_move_bytes_left(row));
    known(t, left < 0 || had < 0 ? -1 : pace_left_ms(had, left, BETWEEN_MS));
}

static int look(struct invocation *i, bool *over)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},       {"partition", COLUMN_NUMBER},
        {"replicas", COLUMN_LIST},    {"in_sync", COLUMN_LIST},
        {"adding", COLUMN_LIST},      {"removing", COLUMN_LIST},
        {"bytes_left", COLUMN_BYTES}, {"time_left", COLUMN_MS},
    };
    const struct timespec between = {.tv_sec = BETWEEN_MS / 1000};
    const leat_partition_row *row;
    leat_reply *before, *now = NULL;
    struct table *t;
    int code = describe(i, &before);

    if (code == EXIT_DONE && any_is_moving(before)) {
        nanosleep(&between, NULL);
        code = describe(i, &now);
        if (code != EXIT_DONE)
            leat_reply_free(before);
    }
    if (code != EXIT_DONE)
        return code;
    t = table_new(i->output, columns, sizeof columns / sizeof *columns);
    for (size_t at = 0; now && (row = leat_reply_partition(now, at)) != NULL; at++)
        if (partition_is_moving(row))
            add_row(t, before, row, at);
    *over = table_rows(t) == 0;
    table_print(t, "nothing is being moved");
    leat_reply_free(before);
    leat_reply_free(now);
    return EXIT_DONE;
}

int run_partition_moves(struct invocation *i)
{
    return watch_until_over(i, look);
}
