/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/group/lag.h"

#include "proto/base/memory.h"
#include "proto/reader/lag.h"
#include "tools/leat/output/screen.h"

#include <stdlib.h>
#include <string.h>

static int compare(const void *left, const void *right)
{
    const struct lag_row *a = left, *b = right;
    int order = strcmp(a->topic, b->topic);

    return order != 0 ? order
                      : (a->partition > b->partition) - (a->partition < b->partition);
}

static size_t count_assigned(const leat_reply *members)
{
    const leat_member_row *row;
    size_t count = 0;

    for (size_t at = 0; (row = leat_reply_member(members, at)) != NULL; at++)
        count += row->assigned_count;
    return count;
}

/* Sorts the rows, and makes one of all that name the same partition. */
static void lag_merge_rows(struct lag *lag)
{
    size_t kept = 0;

    qsort(lag->rows, lag->count, sizeof *lag->rows, compare);
    for (size_t n = 0; n < lag->count; n++) {
        const struct lag_row row = lag->rows[n];
        struct lag_row *last;

        if (kept == 0 || compare(&lag->rows[kept - 1], &row) != 0) {
            lag->rows[kept++] = row;
            continue;
        }
        last = &lag->rows[kept - 1];
        if (row.member != NULL)
            last->member = row.member;
        if (row.committed >= 0) {
            last->committed = row.committed;
            last->committed_ms = row.committed_ms;
        }
    }
    lag->count = kept;
}

static void gather(struct lag *lag)
{
    const leat_group_offset_row *offset;
    const leat_member_row *member;

    for (size_t at = 0; (offset = leat_reply_group_offset(lag->offsets, at)) != NULL;
         at++)
        lag->rows[lag->count++] = (struct lag_row){
            .topic = offset->topic,
            .partition = offset->partition,
            .committed = offset->offset,
            .committed_ms = offset->committed_ms,
        };
    for (size_t at = 0; (member = leat_reply_member(lag->members, at)) != NULL; at++)
        for (size_t n = 0; n < member->assigned_count; n++)
            lag->rows[lag->count++] =
                (struct lag_row){.topic = member->assigned[n].topic,
                                 .partition = member->assigned[n].partition,
                                 .committed = -1,
                                 .member = member->client_id};
    lag_merge_rows(lag);
}

/* The other partitions of the rows' topics: the group has all of their records to read.
 */
static int lag_add_uncommitted(struct invocation *i, struct lag *lag)
{
    const char **topics = must_alloc(lag->count * sizeof *topics);
    const leat_partition_row *row;
    size_t count = 0;
    leat_error error;
    int code;

    for (size_t n = 0; n < lag->count; n++)
        if (n == 0 || strcmp(lag->rows[n].topic, lag->rows[n - 1].topic) != 0)
            topics[count++] = lag->rows[n].topic;
    code = leat_topics_describe(session_client(i->session), topics, count, false, false,
                                &lag->partitions, session_timeout_ms(i->session), &error);
    free((void *)topics);
    if (code != LEAT_OK)
        return fail_error(i->output, &error);
    lag->rows = must_realloc(lag->rows, (lag->count + leat_reply_len(lag->partitions)) *
                                            sizeof *lag->rows);
    for (size_t at = 0; (row = leat_reply_partition(lag->partitions, at)) != NULL; at++)
        if (row->partition >= 0)
            lag->rows[lag->count++] = (struct lag_row){
                .topic = row->topic, .partition = row->partition, .committed = -1};
    lag_merge_rows(lag);
    return EXIT_DONE;
}

/* Where each row's partition ends (`edge` LATEST) or starts. */
static int list_offsets(struct invocation *i, const struct lag *lag, int64_t edge,
                        leat_offset *out)
{
    leat_error error;

    for (size_t n = 0; n < lag->count; n++)
        out[n] = (leat_offset){.topic = lag->rows[n].topic,
                               .partition = lag->rows[n].partition};
    if (leat_offsets_list(session_client(i->session), edge, out, lag->count,
                          session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

static int fill(struct invocation *i, struct lag *lag)
{
    leat_offset *ends = must_alloc(2 * lag->count * sizeof *ends),
                *starts = ends + lag->count;
    int code = list_offsets(i, lag, LEAT_OFFSET_LATEST, ends);

    if (code == EXIT_DONE)
        code = list_offsets(i, lag, LEAT_OFFSET_EARLIEST, starts);
    for (size_t n = 0; code == EXIT_DONE && n < lag->count; n++) {
        struct lag_row *row = &lag->rows[n];

        row->end = row->lag = -1;
        if (ends[n].code != LEAT_OK || starts[n].code != LEAT_OK) {
            lag->unknown++;
            continue;
        }
        row->end = ends[n].offset;
        row->lag = lag_of_partition(row->committed, starts[n].offset, row->end);
        lag->total += row->lag;
    }
    free(ends);
    return code;
}

int lag_read(struct invocation *i, const char *group, struct lag *out)
{
    leat_client *client = session_client(i->session);
    struct lag lag = {0};
    leat_error error;
    int code = EXIT_DONE;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_group_describe(client, group, &lag.members, session_timeout_ms(i->session),
                            &error) != LEAT_OK ||
        leat_group_offsets(client, group, &lag.offsets, session_timeout_ms(i->session),
                           &error) != LEAT_OK)
        code = fail_error(i->output, &error);
    if (code == EXIT_DONE) {
        lag.rows =
            must_zalloc((leat_reply_len(lag.offsets) + count_assigned(lag.members) + 1) *
                        sizeof *lag.rows);
        gather(&lag);
    }
    if (lag.count > 0 && (code = lag_add_uncommitted(i, &lag)) == EXIT_DONE)
        code = fill(i, &lag);
    if (code == EXIT_DONE && lag.unknown > 0)
        print_error(
            "leat: warning: group %s: the lag leaves out %zu %s whose end is unknown; "
            "see 'leat partition list --leaderless'",
            group, lag.unknown, plural(lag.unknown, "partition", "partitions"));
    if (code != EXIT_DONE)
        lag_release(&lag);
    else
        *out = lag;
    return code;
}

void lag_release(struct lag *lag)
{
    free(lag->rows);
    leat_reply_free(lag->offsets);
    leat_reply_free(lag->members);
    leat_reply_free(lag->partitions);
    *lag = (struct lag){0};
}
