/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/start.h"

#include "tools/leat/cli/partition_flag.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/cli/when.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int gather(struct invocation *i, struct start *s)
{
    size_t rows = leat_reply_len(s->partitions);
    const leat_partition_row *row;
    const int code = partition_flag_check(i, s->partitions);

    if (code != EXIT_DONE)
        return code;
    s->from = calloc(rows + 1, sizeof *s->from);
    s->ends = calloc(rows + 1, sizeof *s->ends);
    s->progress = calloc(rows + 1, sizeof *s->progress);
    if (s->from == NULL || s->ends == NULL || s->progress == NULL)
        return fail(i->output, EXIT_REFUSED, "out of memory");
    for (size_t at = 0; (row = leat_reply_partition(s->partitions, at)) != NULL; at++) {
        if (!partition_flag_selects(i, row->partition))
            continue;
        s->from[s->count] =
            (leat_offset){.topic = row->topic, .partition = row->partition};
        s->ends[s->count] = s->from[s->count];
        s->count++;
    }
    return EXIT_DONE;
}

static int look_up(struct invocation *i, int64_t when, unsigned flags, leat_offset *rows,
                   size_t count)
{
    leat_error error;

    if (leat_offsets_list_with(session_client(i->session), when, flags, rows, count,
                               session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t n = 0; n < count; n++)
        if (rows[n].code != LEAT_OK)
            return fail(i->output, exit_code_of_partition(rows[n].code), "%s/%d: %s",
                        rows[n].topic, rows[n].partition, leat_code_text(rows[n].code));
    return EXIT_DONE;
}

/* +N counts from the start, -N back from the last record, a plain number is an offset. */
static int resolve_number(struct invocation *i, struct start *s, const char *where)
{
    int64_t n;
    int code;

    if (!parse_number(where, -INT64_MAX, INT64_MAX, &n))
        return fail(i->output, EXIT_USAGE,
                    "-O '%s': earliest, latest, OFFSET, +N, -N or @TIME", where);
    code = look_up(i, LEAT_OFFSET_EARLIEST, s->flags, s->from, s->count);
    for (size_t p = 0; code == EXIT_DONE && p < s->count; p++) {
        int64_t first = s->from[p].offset, last = s->ends[p].offset;
        int64_t at = where[0] == '+'   ? (n < last - first ? first + n : last)
                     : where[0] == '-' ? last + n
                                       : n;

        s->from[p].offset = at < first ? first : at > last ? last : at;
    }
    return code;
}

static int start_list_partitions(struct invocation *i, struct start *s)
{
    leat_error error;

    if (leat_topics_describe(session_client(i->session), i->arguments, i->argument_count,
                             true, false, &s->partitions, session_timeout_ms(i->session),
                             &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return gather(i, s);
}

int start_at_committed(struct invocation *i, struct start *s)
{
    int code;

    *s = (struct start){0};
    code = start_list_partitions(i, s);
    for (size_t n = 0; n < s->count; n++)
        s->from[n].offset = LEAT_OFFSET_COMMITTED;
    return code;
}

static bool start_is_number(const char *where)
{
    return strcmp(where, "earliest") != 0 && strcmp(where, "latest") != 0 &&
           when_in(where) == NULL;
}

static int start_resolve_offset(struct invocation *i, struct start *s, const char *where)
{
    int64_t when;

    if (strcmp(where, "earliest") == 0)
        return look_up(i, LEAT_OFFSET_EARLIEST, s->flags, s->from, s->count);
    if (strcmp(where, "latest") == 0)
        return look_up(i, LEAT_OFFSET_LATEST, s->flags, s->from, s->count);
    if (start_is_number(where))
        return resolve_number(i, s, where);
    if (!when_read(i->output, when_in(where), &when))
        return EXIT_USAGE;
    return look_up(i, when, s->flags, s->from, s->count);
}

/* Says where an open transaction keeps the end below the high watermark, which is looked
 * up first, into `from`. */
static int start_resolve_ends(struct invocation *i, struct start *s, unsigned flags)
{
    const bool compares =
        s->flags & LEAT_OFFSETS_COMMITTED && flag_given(i, "exit") && flags == 0;
    int code =
        compares ? look_up(i, LEAT_OFFSET_LATEST, 0, s->from, s->count) : EXIT_DONE;
    const leat_offset *example = NULL;
    size_t count = 0;

    if (code == EXIT_DONE)
        code = look_up(i, LEAT_OFFSET_LATEST, s->flags | flags, s->ends, s->count);
    for (size_t n = 0; code == EXIT_DONE && compares && n < s->count; n++) {
        if (s->ends[n].offset < s->from[n].offset) {
            example = &s->ends[n];
            count++;
        }
    }
    if (example != NULL)
        say(i->output,
            "leat: in %s/%d%s, -e stops at an open transaction, before the newest "
            "records",
            example->topic, example->partition, count > 1 ? " and other partitions" : "");
    return code;
}

int start_resolve(struct invocation *i, bool read_committed, struct start *s)
{
    const char *where = flag_text(i, "offset", "earliest");
    int code;

    *s = (struct start){.flags = read_committed ? LEAT_OFFSETS_COMMITTED : 0};
    code = start_list_partitions(i, s);
    /* A new leader serves its records before it knows their end. */
    if (code == EXIT_DONE && (flag_given(i, "exit") || start_is_number(where)))
        code = start_resolve_ends(i, s,
                                  where[0] == '-' ? LEAT_OFFSETS_AFTER_LAST_RECORD : 0);
    if (code == EXIT_DONE)
        code = start_resolve_offset(i, s, where);
    for (size_t n = 0; n < s->count; n++)
        s->progress[n] =
            (struct start_progress){.next = s->from[n].offset, .first_missing = -1};
    return code;
}

void start_release(struct start *s)
{
    free(s->from);
    free(s->ends);
    free(s->progress);
    if (s->partitions != NULL)
        leat_reply_free(s->partitions);
    *s = (struct start){0};
}

const char *start_as_reset(const struct invocation *i)
{
    static char text[32];
    const char *where = flag_text(i, "offset", "earliest");
    int64_t when;

    if (strcmp(where, "earliest") == 0 || strcmp(where, "latest") == 0)
        return where;
    if (when_in(where) == NULL) {
        fail(i->output, EXIT_USAGE,
             "with -g, -O sets where to begin when nothing is committed: earliest, "
             "latest or @TIME");
        return NULL;
    }
    if (!when_read(i->output, when_in(where), &when))
        return NULL;
    snprintf(text, sizeof text, "@%lld", (long long)when);
    return text;
}
