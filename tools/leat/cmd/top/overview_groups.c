/* SPDX-License-Identifier: Apache-2.0
 *
 * The groups of an overview. Lag is counted as in lag.h, but against the partitions that
 * the overview has read already, and with many groups requested at once. */
#include "tools/leat/cmd/top/overview.h"

#include "proto/base/memory.h"
#include "proto/reader/lag.h"
#include "tools/leat/output/pace.h"
#include "tools/leat/output/progress.h"

#include <stdlib.h>
#include <string.h>

enum { REQUESTS_AT_ONCE = 64, TREND_READINGS = 11 };

struct overview_commit {
    size_t partition; /* index in the overview's partitions */
    int64_t offset;   /* -1: assigned, or without a commit */
};

struct overview_group {
    struct overview_fetch *fetch; /* while it is being read, like the next three */
    unsigned pending;
    struct overview_commit *commits;
    size_t commit_count;

    int code;
    struct {
        int64_t ms, lag;
    } history[TREND_READINGS]; /* the oldest first */
    size_t history_count;
    char topics[160], trend[96];
};

struct overview_fetch {
    struct overview *overview;
    leat_client *client;
    int64_t deadline_ms;
    size_t pending;
};

/* ---- lag ---- */

static int overview_compare_commits(const void *left, const void *right)
{
    const struct overview_commit *a = left, *b = right;

    return (a->partition > b->partition) - (a->partition < b->partition);
}

/* The lag in one topic, starting at the group's commit `*next`, which is moved past the
 * topic. */
static int64_t overview_topic_lag(const struct overview *o,
                                  const struct overview_group *g, size_t *next)
{
    const char *topic = o->partitions[g->commits[*next].partition]->topic;
    struct overview_row sum = {0};
    bool is_known = true;

    for (size_t at = overview_seek_partition(o, topic, INT32_MIN);
         at < o->partition_count && strcmp(o->partitions[at]->topic, topic) == 0; at++) {
        const leat_partition_row *p = o->partitions[at];
        int64_t committed = -1;

        for (; *next < g->commit_count && g->commits[*next].partition == at; ++*next)
            if (g->commits[*next].offset > committed)
                committed = g->commits[*next].offset;
        if (p->log_start < 0)
            is_known = false;
        else
            overview_row_add(
                &sum, FIELD_LAG,
                lag_of_partition(committed, p->log_start, p->high_watermark));
    }
    return is_known ? sum.number[FIELD_LAG] : OVERVIEW_UNKNOWN;
}

/* A sum without some partitions would look like progress, so it is left unknown. */
static void overview_sum_lag(struct overview *o, struct overview_group *g)
{
    struct overview_row *row = &o->parts[PART_GROUPS].rows[g - o->groups];
    bool is_known = true;

    if (g->commit_count > 0)
        qsort(g->commits, g->commit_count, sizeof *g->commits, overview_compare_commits);
    row->number[FIELD_LAG] = 0;
    for (size_t next = 0; next < g->commit_count;) {
        const char *name = o->partitions[g->commits[next].partition]->topic;
        struct overview_row *topic = overview_find_row(&o->parts[PART_TOPICS], name);
        const int64_t lag = overview_topic_lag(o, g, &next);
        const size_t len = strlen(g->topics);

        snprintf(g->topics + len, sizeof g->topics - len, "%s%s", len > 0 ? "," : "",
                 name);
        if (lag > topic->number[FIELD_LAG])
            topic->number[FIELD_LAG] = lag;
        overview_row_add(row, FIELD_LAG, lag);
        is_known = is_known && lag != OVERVIEW_UNKNOWN;
    }
    if (strlen(g->topics) == sizeof g->topics - 1)
        memset(g->topics + sizeof g->topics - 4, '.', 3);
    row->text[FIELD_DETAIL] = g->topics;
    if (!is_known)
        row->number[FIELD_LAG] = OVERVIEW_UNKNOWN;
    overview_row_add(&o->total, FIELD_LAG, row->number[FIELD_LAG]);
}

/* Against the oldest of several readings, as consumers commit only every few seconds. */
static void overview_add_trend(struct overview_row *row, struct overview_group *g,
                               const struct overview_group *old, int64_t now_ms)
{
    const int64_t lag = row->number[FIELD_LAG];
    int64_t elapsed_ms;

    if (lag < 0 || lag > INT64_MAX / 2000)
        return;
    for (size_t at = old != NULL && old->history_count == TREND_READINGS;
         old != NULL && at < old->history_count; at++)
        g->history[g->history_count++] = old->history[at];
    g->history[g->history_count].ms = now_ms;
    g->history[g->history_count++].lag = lag;
    elapsed_ms = now_ms - g->history[0].ms;
    if (elapsed_ms <= 0)
        return;
    row->text[FIELD_TREND] = pace_text(g->history[0].lag, lag, elapsed_ms, g->trend);
    row->number[FIELD_LAG_PER_S] = (lag - g->history[0].lag) * 1000 / elapsed_ms;
}

/* ---- requests ---- */

/* There is room. Partitions that were not read are skipped. */
static void overview_add_commit(struct overview_group *g, const char *topic,
                                int32_t partition, int64_t offset)
{
    const struct overview *o = g->fetch->overview;
    const size_t at = overview_seek_partition(o, topic, partition);

    if (at < o->partition_count && o->partitions[at]->partition == partition &&
        strcmp(o->partitions[at]->topic, topic) == 0)
        g->commits[g->commit_count++] = (struct overview_commit){at, offset};
}

static void overview_reserve_commits(struct overview_group *g, size_t more)
{
    g->commits =
        must_realloc(g->commits, (g->commit_count + more + 1) * sizeof *g->commits);
}

/* Takes committed offsets as well as the members' assignments. */
static void overview_on_group_answer(int code, leat_reply *reply, const leat_error *error,
                                     void *arg)
{
    struct overview_group *g = arg;
    struct overview *o = g->fetch->overview;
    const leat_group_offset_row *offset;
    const leat_member_row *member;
    size_t count = leat_reply_len(reply);

    for (size_t at = 0; (member = leat_reply_member(reply, at)) != NULL; at++)
        count += member->assigned_count;
    overview_reserve_commits(g, count);
    for (size_t at = 0; (offset = leat_reply_group_offset(reply, at)) != NULL; at++)
        overview_add_commit(g, offset->topic, offset->partition, offset->offset);
    for (size_t at = 0; (member = leat_reply_member(reply, at)) != NULL; at++)
        for (size_t n = 0; n < member->assigned_count; n++)
            overview_add_commit(g, member->assigned[n].topic,
                                member->assigned[n].partition, -1);
    /* A group may be deleted after it was listed. */
    if (code != LEAT_OK && code != LEAT_E_GROUP_NOT_FOUND) {
        g->code = code;
        o->offsets_error = *error;
    }
    g->fetch->pending--;
    if (--g->pending > 0)
        return;
    if (g->code == LEAT_OK)
        overview_sum_lag(o, g);
    free(g->commits);
    g->commits = NULL;
    g->fetch = NULL;
}

static void overview_request_group(struct overview_fetch *f, struct overview_group *g,
                                   const struct overview_row *row)
{
    const unsigned count = row->number[FIELD_MEMBERS] > 0 ? 2 : 1;
    const int64_t left_ms = f->deadline_ms - monotonic_ms();
    leat_reply *unused;

    g->fetch = f;
    g->pending = count;
    f->pending += count;
    for (unsigned n = 0; n < count; n++) {
        leat_error error = {.code = LEAT_E_TIMED_OUT, .text = "the operation timed out"};

        if (left_ms <= 0 ||
            (n == 0 ? leat_group_offsets : leat_group_describe)(
                leat_async(f->client, overview_on_group_answer, g), row->text[FIELD_NAME],
                &unused, (int)left_ms, &error) != LEAT_OK)
            overview_on_group_answer(error.code, NULL, &error, g);
    }
}

/* Every request ends by its own time-out. */
static void overview_wait_for_groups(struct overview_fetch *f, size_t pending_max)
{
    while (f->pending > pending_max)
        leat_client_wait(f->client, 1000);
}

static const struct overview_group *overview_find_group(const struct overview *o,
                                                        const struct overview_row *like)
{
    const struct overview_row *row =
        o != NULL ? overview_find_row(&o->parts[PART_GROUPS], like->text[FIELD_NAME])
                  : NULL;

    return row != NULL ? &o->groups[row - o->parts[PART_GROUPS].rows] : NULL;
}

static void overview_list_groups(struct overview *o)
{
    struct overview_rows *part = &o->parts[PART_GROUPS];

    part->count = leat_reply_len(o->group_list);
    part->rows = must_alloc((part->count + 1) * sizeof *part->rows);
    o->groups = must_zalloc((part->count + 1) * sizeof *o->groups);
    for (size_t at = 0; at < part->count; at++) {
        const leat_group_row *listed = leat_reply_group(o->group_list, at);

        overview_row_init(&part->rows[at], listed->group);
        part->rows[at].text[FIELD_STATE] = listed->state;
        part->rows[at].number[FIELD_MEMBERS] = listed->members;
    }
    qsort(part->rows, part->count, sizeof *part->rows, overview_row_compare);
}

/* Sums cover what the user may see. Any other gap would look like progress. */
static void overview_drop_partial_lag(struct overview *o, size_t group)
{
    struct overview_rows *topics = &o->parts[PART_TOPICS];
    const int code = o->groups[group].code;

    if (code == LEAT_E_GROUP_AUTHORIZATION_FAILED ||
        o->parts[PART_GROUPS].rows[group].number[FIELD_LAG] != OVERVIEW_UNKNOWN)
        return;
    o->total.number[FIELD_LAG] = OVERVIEW_UNKNOWN;
    for (size_t at = 0; code != LEAT_OK && at < topics->count; at++)
        topics->rows[at].number[FIELD_LAG] = OVERVIEW_UNKNOWN;
}

void overview_read_groups(struct overview *o, leat_client *client,
                          const struct overview *before, int timeout_ms)
{
    struct overview_rows *part = &o->parts[PART_GROUPS];
    struct overview_fetch f = {o, client, monotonic_ms() + timeout_ms, 0};

    if (leat_groups_list(client, &o->group_list, timeout_ms, &part->error) != LEAT_OK)
        return;
    overview_list_groups(o);
    if (o->parts[PART_TOPICS].error.code != LEAT_OK)
        return;
    for (size_t at = 0; at < part->count; at++) {
        const struct overview_group *old = overview_find_group(before, &part->rows[at]);

        if (old != NULL && old->code == LEAT_E_GROUP_AUTHORIZATION_FAILED &&
            before->denials_from_ms == o->denials_from_ms) {
            o->groups[at].code = old->code;
            o->offsets_error = before->offsets_error;
            continue;
        }
        overview_wait_for_groups(&f, REQUESTS_AT_ONCE);
        overview_request_group(&f, &o->groups[at], &part->rows[at]);
    }
    overview_wait_for_groups(&f, 0);
    for (size_t at = 0; at < part->count; at++) {
        o->unread_groups += o->groups[at].code != LEAT_OK;
        overview_drop_partial_lag(o, at);
        overview_add_trend(&part->rows[at], &o->groups[at],
                           overview_find_group(before, &part->rows[at]), o->topics_ms);
    }
}
