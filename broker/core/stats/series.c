/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/stats/series.h"

#include <inttypes.h>
#include <string.h>

#define NO_SERIES INT64_MIN

enum { NAME_BYTES_PER_SERIES = 256 }; /* a longer group name counts as more series */

enum series_kind { KIND_COUNTER, KIND_GAUGE, KIND_UNTYPED, KIND_SECONDS };

enum series_scope {
    SCOPE_ONCE,
    SCOPE_BROKER,
    SCOPE_TOPIC,
    SCOPE_PARTITION,
    SCOPE_GROUP,
    SCOPE_GROUP_TOPIC,
    SCOPE_GROUP_PARTITION,
};

enum series_id {
#define SERIES(id, ...) ID_##id,
#include "broker/core/stats/series.def"
#undef SERIES
};

static const struct series_row {
    const char *name, *text;
    enum series_page page;
    enum series_kind kind;
    enum series_scope scope;
} rows[] = {
#define SERIES(id, page, name, kind, scope, value, text) \
    {name, text, SERIES_PAGE_##page, KIND_##kind, SCOPE_##scope},
#include "broker/core/stats/series.def"
#undef SERIES
};

enum { ROW_COUNT = sizeof rows / sizeof rows[0] };

/* ---- values ---- */

static int64_t series_known(int64_t value)
{
    return value >= 0 ? value : NO_SERIES;
}

static const struct stats_partition *series_partition(const struct series_place *at)
{
    return &at->topic->partitions[at->partition];
}

static bool series_is_committed(const struct series_place *at)
{
    return at->offset != NULL && at->offset->partition == at->partition;
}

/* Of the partitions that are known, so that an alert survives a missing leader. But 0
 * would say that there is no lag, which holds only if all are known. */
static int64_t series_records_of(const struct stats_lag *lag)
{
    return lag->records > 0 ? lag->records : series_known(stats_lag_records(lag));
}

static int64_t series_ms_of(const struct stats_lag *lag)
{
    return lag->ms > 0 ? lag->ms : series_known(stats_lag_ms(lag));
}

static int64_t series_total_lag(const struct series_writer *w,
                                int64_t (*value_of)(const struct stats_lag *lag))
{
    return w->stats->has_groups ? value_of(&w->lag) : NO_SERIES;
}

static bool series_has_local_logs(const struct series_writer *w)
{
    const struct stats *s = w->stats;
    const struct stats_broker *self = stats_find_broker(s, s->call->node->o.node_id);

    return !s->failure && self != NULL && !stats_has_failed(self);
}

static bool series_sample_is_complete(const struct series_writer *w)
{
    const struct stats *s = w->stats;

    if (!series_has_local_logs(w) || !s->has_coordinators)
        return false;
    /* Where a time is known, so is the number of records. */
    return !s->asks_for_groups || (s->has_groups && stats_lag_ms(&w->lag) >= 0 &&
                                   stats_lag_records(&w->lag) >= 0);
}

static int64_t series_live_brokers(const struct series_writer *w)
{
    int64_t count = 0;

    for (size_t i = 0; i < w->stats->broker_count; i++)
        count += !w->stats->brokers[i].is_fenced;
    return count;
}

static int64_t series_missing_brokers(const struct series_writer *w)
{
    int64_t count = 0;

    for (size_t i = 0; i < w->stats->broker_count; i++)
        count += w->stats->brokers[i].contact != STATS_ANSWERED;
    return count;
}

static int64_t series_value(const struct series_writer *w, const struct series_place *at)
{
    switch ((enum series_id)w->row) {
#define SERIES(id, page, name, kind, scope, value, text) \
    case ID_##id:                                        \
        return (value);
#include "broker/core/stats/series.def"
#undef SERIES
    }
    return NO_SERIES;
}

/* ---- places: each function moves to the first or the next one; false at the end ---- */

static bool series_next_broker(const struct stats *s, struct series_place *at)
{
    at->broker = at->has_begun ? at->broker + 1 : s->brokers;
    return at->broker < s->brokers + s->broker_count;
}

static bool series_next_topic(const struct stats *s, struct series_place *at)
{
    at->topic = at->has_begun ? at->topic->next : s->topics;
    at->partition = 0;
    return at->topic != NULL;
}

static bool series_next_group(const struct stats *s, struct series_place *at)
{
    at->group = at->has_begun ? at->group->next : s->groups;
    return at->group != NULL;
}

/* Stops at each group first, without a topic. */
static bool series_next_group_topic(const struct stats *s, struct series_place *at)
{
    if (at->has_begun)
        at->group_topic = at->group_topic ? at->group_topic->next : at->group->topics;
    at->topic = at->group_topic ? at->group_topic->key.topic : NULL;
    at->offset = at->group_topic ? STAILQ_FIRST(&at->group_topic->offsets) : NULL;
    at->partition = 0;
    return at->group_topic != NULL || series_next_group(s, at);
}

/* Has the place a series in this scope? */
static bool series_is_written(const struct series_place *at, enum series_scope scope)
{
    if (scope == SCOPE_GROUP_TOPIC || scope == SCOPE_GROUP_PARTITION)
        return at->group_topic != NULL && !at->group_topic->is_omitted;
    if (scope == SCOPE_GROUP)
        return !at->group->is_omitted;
    return at->topic == NULL ||
           (!at->topic->is_omitted && at->topic->partition_count > 0);
}

static bool series_next_partition(struct series_place *at, enum series_scope scope)
{
    if (!at->has_begun || !series_is_written(at, scope) ||
        at->partition + 1 >= at->topic->partition_count)
        return false;
    if (series_is_committed(at))
        at->offset = STAILQ_NEXT(at->offset, link);
    at->partition++;
    return true;
}

static bool series_next_place(struct series_writer *w, enum series_scope scope)
{
    struct series_place *at = &w->at;
    const struct stats *s = w->stats;
    bool has_next = false;

    switch (scope) {
    case SCOPE_ONCE: has_next = !at->has_begun; break;
    case SCOPE_BROKER: has_next = series_next_broker(s, at); break;
    case SCOPE_TOPIC: has_next = series_next_topic(s, at); break;
    case SCOPE_GROUP: has_next = series_next_group(s, at); break;
    case SCOPE_GROUP_TOPIC: has_next = series_next_group_topic(s, at); break;
    case SCOPE_PARTITION:
        has_next = series_next_partition(at, scope) || series_next_topic(s, at);
        break;
    case SCOPE_GROUP_PARTITION:
        has_next = series_next_partition(at, scope) || series_next_group_topic(s, at);
        break;
    }
    if (has_next)
        at->has_begun = true;
    else
        *at = (struct series_place){0};
    return has_next;
}

/* ---- the limit ---- */

static bool series_has_row(const struct series_writer *w, const struct series_row *row)
{
    const bool is_per_partition =
        row->scope == SCOPE_PARTITION || row->scope == SCOPE_GROUP_PARTITION;

    return row->page == w->page && (row->scope == SCOPE_ONCE || w->has_names) &&
           (!is_per_partition || w->has_partitions);
}

static int64_t series_count_rows(const struct series_writer *w, enum series_scope scope)
{
    int64_t count = 0;

    for (size_t i = 0; i < ROW_COUNT; i++)
        count += rows[i].scope == scope && series_has_row(w, &rows[i]);
    return count;
}

/* False: they are counted as omitted. */
static bool series_admit(struct series_writer *w, int64_t count, int64_t weight,
                         int64_t limit)
{
    const bool fits = count * weight <= limit - w->used;

    if (fits)
        w->used += count * weight;
    else
        w->omitted += count;
    return fits;
}

static void series_add_lag(struct stats_lag *sum, const struct stats_lag *lag)
{
    sum->records += lag->records;
    sum->ms = lag->ms > sum->ms ? lag->ms : sum->ms;
    sum->partitions += lag->partitions;
    sum->committed += lag->committed;
    sum->records_known += lag->records_known;
    sum->ms_known += lag->ms_known;
}

static void series_admit_group(struct series_writer *w)
{
    struct stats_group_topic *gt = w->at.group_topic;
    struct stats_group *g = w->at.group;
    const int64_t weight = 1 + (int64_t)(strlen(g->name) / NAME_BYTES_PER_SERIES);
    int64_t count;

    if (gt == NULL) {
        series_add_lag(&w->lag, &g->lag);
        count = series_count_rows(w, SCOPE_GROUP);
        g->is_omitted = !series_admit(w, count, weight, w->series_max / 2);
        return;
    }
    count = series_count_rows(w, SCOPE_GROUP_TOPIC) +
            series_count_rows(w, SCOPE_GROUP_PARTITION) * gt->key.topic->partition_count;
    gt->is_omitted = !series_admit(w, count, weight, w->series_max / 2);
}

static void series_admit_topic(struct series_writer *w)
{
    struct stats_topic *t = w->at.topic;
    const bool is_elsewhere = w->page == SERIES_PAGE_BROKER && t->traffic_brokers == 0;
    const int64_t count = series_count_rows(w, SCOPE_TOPIC) +
                          series_count_rows(w, SCOPE_PARTITION) * t->partition_count;

    t->is_omitted = is_elsewhere || !series_admit(w, count, 1, w->series_max);
}

/* ---- text ---- */

void series_write_label(struct writer *out, char before, const char *name,
                        const char *value)
{
    write_u8(out, (uint8_t)before);
    write_text(out, name);
    write_bytes(out, "=\"", 2);
    for (;;) {
        const size_t plain = strcspn(value, "\\\"\n");

        write_bytes(out, value, plain);
        value += plain;
        if (*value == '\0')
            break;
        write_u8(out, '\\');
        write_u8(out, *value == '\n' ? 'n' : (uint8_t)*value);
        value++;
    }
    write_u8(out, '"');
}

static void series_write_labels(const struct series_writer *w, enum series_scope scope,
                                struct writer *out)
{
    const char *group_label = w->page == SERIES_PAGE_KAFKA ? "consumergroup" : "group";
    const struct series_place *at = &w->at;

    if (at->broker != NULL) {
        series_write_label(out, '{', "address", at->broker->address);
        write_format(out, ",id=\"%d\"", at->broker->id);
    }
    if (at->group != NULL)
        series_write_label(out, '{', group_label, at->group->name);
    if (at->topic != NULL)
        series_write_label(out, at->group != NULL ? ',' : '{', "topic", at->topic->name);
    if (scope == SCOPE_PARTITION || scope == SCOPE_GROUP_PARTITION) {
        write_text(out, ",partition=\"");
        write_decimal(out, at->partition);
        write_u8(out, '"');
    }
    if (scope != SCOPE_ONCE)
        write_u8(out, '}');
}

static void series_write_one(const struct series_writer *w, struct writer *out)
{
    const struct series_row *row = &rows[w->row];
    const int64_t value =
        series_is_written(&w->at, row->scope) ? series_value(w, &w->at) : NO_SERIES;

    if (value == NO_SERIES)
        return;
    write_text(out, row->name);
    series_write_labels(w, row->scope, out);
    write_u8(out, ' ');
    if (row->kind == KIND_SECONDS)
        write_format(out, "%" PRId64 ".%03d", value / 1000, (int)(value % 1000));
    else
        write_decimal(out, value);
    write_u8(out, '\n');
}

static void series_write_next(struct series_writer *w, struct writer *out)
{
    static const char *const types[] = {[KIND_COUNTER] = "counter",
                                        [KIND_GAUGE] = "gauge",
                                        [KIND_UNTYPED] = "untyped",
                                        [KIND_SECONDS] = "gauge"};
    const struct series_row *row = &rows[w->row];

    if (series_has_row(w, row) && !w->at.has_begun)
        write_format(out, "# HELP %s %s\n# TYPE %s %s\n", row->name, row->text, row->name,
                     types[row->kind]);
    if (!series_has_row(w, row) || !series_next_place(w, row->scope)) {
        w->row++;
        return;
    }
    series_write_one(w, out);
    if (row->scope == SCOPE_ONCE)
        w->unnamed_bytes = out->len;
}

bool series_write_slice(struct series_writer *w, struct writer *out)
{
    const size_t until = out->len + (size_t)STATS_SLICE_ITEMS * NAME_BYTES_PER_SERIES;

    for (uint32_t i = 0; i < STATS_SLICE_ITEMS && out->len < until && w->row < ROW_COUNT;
         i++) {
        switch (w->stage) {
        case SERIES_NEW: w->stage = SERIES_GROUPS; break;
        case SERIES_GROUPS:
            if (series_next_place(w, SCOPE_GROUP_TOPIC))
                series_admit_group(w);
            else
                w->stage = SERIES_TOPICS;
            break;
        case SERIES_TOPICS:
            if (series_next_place(w, SCOPE_TOPIC))
                series_admit_topic(w);
            else
                w->stage = SERIES_TEXT;
            break;
        case SERIES_TEXT: series_write_next(w, out); break;
        }
    }
    return w->row < ROW_COUNT;
}
