/* SPDX-License-Identifier: Apache-2.0
 *
 * leat topic trim. */
#include "proto/base/memory.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/partition_flag.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/cli/when.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

struct trim {
    struct invocation *i;
    leat_client *client;
    leat_offset *rows;               /* where each partition is to begin */
    const leat_partition_row **logs; /* what each holds */
    size_t count;
    char before[64]; /* for the plan */
};

static int trim_resolve_time(struct trim *t, const char *text)
{
    enum { FUTURE_S = 24 * 60 * 60 };
    char shown[32];
    leat_error error;
    int64_t ms;

    if (!when_read(t->i->output, text, &ms))
        return EXIT_USAGE;
    snprintf(t->before, sizeof t->before, "%s", time_text(ms, shown));
    if (ms / 1000 > time(NULL) + FUTURE_S)
        print_error("leat: '%s' is in the future (%s); a number counts seconds or "
                    "milliseconds, never microseconds",
                    text, shown);
    if (leat_offsets_list(t->client, ms, t->rows, t->count,
                          session_timeout_ms(t->i->session), &error) != LEAT_OK)
        return fail_error(t->i->output, &error);
    return EXIT_DONE;
}

static int trim_resolve_offsets(struct trim *t, const char *before)
{
    int64_t offset = LEAT_OFFSET_LATEST;

    if (strcmp(before, "latest") == 0)
        snprintf(t->before, sizeof t->before, "the end");
    else if (when_in(before) != NULL)
        return trim_resolve_time(t, when_in(before));
    else if (parse_number(before, 0, INT64_MAX, &offset))
        snprintf(t->before, sizeof t->before, "offset %lld", (long long)offset);
    else
        return fail(t->i->output, EXIT_USAGE, "--before '%s': an offset, @TIME or latest",
                    before);
    for (size_t n = 0; n < t->count; n++)
        t->rows[n].offset = offset;
    return EXIT_DONE;
}

/* Counts offsets, of which compaction and transaction markers leave some without a
 * record. */
static int trim_confirm(struct trim *t, bool *go)
{
    char deleted_text[32], held_text[32];
    uint64_t deleted = 0, held = 0;
    bool is_complete = true;

    for (size_t n = 0; n < t->count; n++) {
        const int64_t start = t->logs[n]->log_start, end = t->logs[n]->high_watermark;
        leat_offset *row = &t->rows[n];

        is_complete &= end >= 0;
        if (end < 0)
            continue;
        /* Records that arrive while the question is open are not part of the plan. */
        if (row->offset == LEAT_OFFSET_LATEST && !flag_given(t->i, "yes"))
            row->offset = end;
        held += (uint64_t)(end - start);
        if (row->offset == LEAT_OFFSET_LATEST)
            deleted += (uint64_t)(end - start);
        else if (row->offset > start)
            deleted += (uint64_t)((row->offset < end ? row->offset : end) - start);
    }
    return change_confirm(
        t->i, go, "delete the records before %s in %zu %s of %s: %s%s of %s%s", t->before,
        t->count, plural(t->count, "partition", "partitions"), t->i->arguments[0],
        deleted > 0 && deleted == held ? "all, " : "", count_text(deleted, deleted_text),
        count_text(held, held_text),
        is_complete ? "" : ", besides those of partitions without a leader");
}

static int trim_print_result(struct invocation *i, const leat_offset *rows, size_t count)
{
    static const struct column columns[] = {{"topic", COLUMN_TEXT},
                                            {"partition", COLUMN_NUMBER},
                                            {"start", COLUMN_NUMBER},
                                            {"error", COLUMN_TEXT}};
    struct table *t = table_new(i->output, columns, 4);
    int code = EXIT_DONE;

    for (size_t n = 0; n < count; n++) {
        table_text(t, rows[n].topic);
        table_number(t, rows[n].partition);
        if (rows[n].code == LEAT_OK) {
            table_number(t, rows[n].offset);
            table_absent(t);
        } else {
            table_absent(t);
            table_text(t, leat_code_text(rows[n].code));
            code = exit_code_of_partition(rows[n].code) == EXIT_UNREACHABLE
                       ? EXIT_UNREACHABLE
                       : EXIT_REFUSED;
        }
    }
    table_print(t, NULL);
    return code;
}

static int trim_select_partitions(struct trim *t, const leat_reply *reply)
{
    const leat_partition_row *row;

    t->rows = must_zalloc((leat_reply_len(reply) + 1) * sizeof *t->rows);
    t->logs = (const leat_partition_row **)must_zalloc((leat_reply_len(reply) + 1) *
                                                       sizeof(void *));
    for (size_t at = 0; (row = leat_reply_partition(reply, at)) != NULL; at++) {
        if (!partition_flag_selects(t->i, row->partition))
            continue;
        t->logs[t->count] = row;
        t->rows[t->count++] =
            (leat_offset){.topic = row->topic, .partition = row->partition};
    }
    return partition_flag_check(t->i, reply);
}

/* A partition in which the time was not found is trimmed before offset 0, which deletes
 * nothing, and keeps the error of that lookup. */
static int trim_apply(struct trim *t)
{
    leat_offset *results = must_alloc(t->count * sizeof *results);
    leat_error error;
    int code;

    memcpy(results, t->rows, t->count * sizeof *results);
    code = leat_topic_trim(t->client, results, t->count,
                           session_timeout_ms(t->i->session), &error);
    for (size_t n = 0; n < t->count; n++)
        if (t->rows[n].code != LEAT_OK)
            results[n].code = t->rows[n].code;
    code = code == LEAT_OK ? trim_print_result(t->i, results, t->count)
                           : fail_error(t->i->output, &error);
    free(results);
    return code;
}

int run_topic_trim(struct invocation *i)
{
    const int timeout_ms = session_timeout_ms(i->session);
    struct trim t = {.i = i};
    leat_reply *reply;
    leat_error error;
    bool go = false;
    int code;

    if (!flag_given(i, "before"))
        return fail(i->output, EXIT_USAGE, "give --before OFFSET, @TIME or latest");
    t.client = session_client(i->session);
    if (t.client == NULL)
        return EXIT_REFUSED;
    if (leat_topics_describe(t.client, i->arguments, 1, true, true, &reply, timeout_ms,
                             &error) != LEAT_OK)
        return fail_error(i->output, &error);
    code = trim_select_partitions(&t, reply);
    if (code == EXIT_DONE)
        code = trim_resolve_offsets(&t, flag_text(i, "before", NULL));
    if (code == EXIT_DONE)
        code = trim_confirm(&t, &go);
    if (go)
        code = trim_apply(&t);
    free((void *)t.logs);
    free(t.rows);
    leat_reply_free(reply);
    return code;
}
