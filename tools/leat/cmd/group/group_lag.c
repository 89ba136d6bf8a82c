/* SPDX-License-Identifier: Apache-2.0
 *
 * leat group lag: who is behind, by how much, and with --watch whether it gets better. */
#include "tools/leat/cmd/group/lag.h"
#include "tools/leat/output/pace.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/watch.h"

#include <stdlib.h>
#include <string.h>

/* What a topic's lag was in the last looks: one second says little. */
struct past {
    struct past *next;
    char *group, *topic;
    struct {
        int64_t ms, records;
    } looks[10];
    size_t count;
};

static struct past *past_of(const char *group, const char *topic)
{
    static struct past *all;
    struct past *p = all;

    while (p != NULL && (strcmp(p->group, group) != 0 || strcmp(p->topic, topic) != 0))
        p = p->next;
    if (p != NULL || (p = calloc(1, sizeof *p)) == NULL)
        return p;
    p->group = strdup(group);
    p->topic = strdup(topic);
    if (p->group == NULL || p->topic == NULL) {
        free(p->group);
        free(p->topic);
        free(p);
        return NULL;
    }
    p->next = all;
    return all = p;
}

/* Against the oldest look that is remembered. */
static void add_trend(struct table *t, const char *group, const char *topic,
                      int64_t records)
{
    enum {
        LOOKS = sizeof((struct past *)NULL)->looks / sizeof((struct past *)NULL)->looks[0]
    };
    struct past *p = past_of(group, topic);
    int64_t now = monotonic_ms();
    char text[96];

    if (p == NULL) {
        table_absent(t);
        return;
    }
    if (p->count == LOOKS)
        memmove(p->looks, p->looks + 1, --p->count * sizeof p->looks[0]);
    p->looks[p->count].ms = now;
    p->looks[p->count++].records = records;
    table_text(t, pace_text(p->looks[0].records, records, now - p->looks[0].ms, text));
}

/* One row per topic of the group. */
static void add_lag(struct table *t, const char *group, const struct lag *lag,
                    int64_t over, bool trend)
{
    for (size_t n = 0; n < lag->count;) {
        const char *topic = lag->rows[n].topic;
        int64_t records = 0, partitions = 0, unknown = 0;

        for (; n < lag->count && strcmp(lag->rows[n].topic, topic) == 0; n++) {
            partitions++;
            unknown += lag->rows[n].lag < 0;
            records += lag->rows[n].lag > 0 ? lag->rows[n].lag : 0;
        }
        if (records <= over && unknown == 0)
            continue;
        table_text(t, group);
        table_text(t, topic);
        table_number(t, partitions);
        if (records == 0 && unknown > 0)
            table_absent(t); /* a partition's end is not known */
        else
            table_number(t, records);
        if (trend)
            add_trend(t, group, topic, records);
    }
}

static int look_at_lag(struct invocation *i, bool *over)
{
    static const struct column columns[] = {
        {"group", COLUMN_TEXT},     {"topic", COLUMN_TEXT}, {"partitions", COLUMN_NUMBER},
        {"records", COLUMN_NUMBER}, {"trend", COLUMN_TEXT},
    };
    bool trend = flag_given(i, "watch") && i->output->format == OUTPUT_TEXT;
    const leat_group_row *row;
    leat_reply *reply = NULL;
    struct table *t;
    struct lag lag;
    int64_t least;
    int code = EXIT_DONE;

    *over = !flag_number(i, "over", -1, 0, INT64_MAX, &least);
    if (*over)
        return EXIT_USAGE;
    if (i->argument_count == 0 && (code = groups_ask(i, &reply)) != EXIT_DONE)
        return code;
    t = table_new(i->output, columns, trend ? 5 : 4);
    for (size_t at = 0; code == EXIT_DONE; at++) {
        const char *group = i->arguments[0];

        if (reply != NULL && (row = leat_reply_group(reply, at)) != NULL)
            group = row->group;
        else if (reply != NULL || at > 0)
            break;
        code = lag_read(i, group, &lag);
        if (code != EXIT_DONE)
            break;
        add_lag(t, group, &lag, least, trend);
        lag_release(&lag);
    }
    table_print(t, code == EXIT_DONE ? "no lag to show" : NULL);
    if (reply != NULL)
        leat_reply_free(reply);
    return code;
}

int run_group_lag(struct invocation *i)
{
    return watch(i, look_at_lag);
}
