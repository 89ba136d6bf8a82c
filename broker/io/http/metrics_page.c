/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/http/metrics_page.h"

#include "broker/core/stats/series.h"
#include "proto/rpc/codec.h"
#include "proto/rpc/optional_id.h"

#include <stdio.h>
#include <string.h>

enum metric_kind { KIND_COUNTER, KIND_GAUGE, KIND_MAXIMUM };

struct metric_row {
    const char *name;
    enum metric_kind kind;
    const char *text;
};

static const struct metric_row rows[METRIC_COUNT] = {
#define METRIC(id, name, kind, text) {name, KIND_##kind, text},
#include "broker/core/shard/metrics.def"
#undef METRIC
};

static void head(struct writer *w, const char *name, enum metric_kind kind,
                 const char *text)
{
    write_format(w, "# HELP %s %s\n# TYPE %s %s\n", name, text, name,
                 kind == KIND_COUNTER ? "counter" : "gauge");
}

static uint64_t sum(const struct metrics_view *view, enum metric_id id)
{
    uint64_t total = 0;

    for (unsigned i = 0; i < view->shard_count; i++) {
        const uint64_t value = metric_get(view->shards[i], id);

        if (rows[id].kind != KIND_MAXIMUM)
            total += value;
        else if (total < value)
            total = value;
    }
    return total;
}

static void table(const struct metrics_view *view, struct writer *w)
{
    for (unsigned i = 0; i < METRIC_COUNT; i++) {
        head(w, rows[i].name, rows[i].kind, rows[i].text);
        write_format(w, "%s %llu\n", rows[i].name,
                     (unsigned long long)sum(view, (enum metric_id)i));
    }
}

/* What is counted per kind of request. */
struct per_api {
    const char *name;
    const char *text;
    size_t offset; /* of the array in struct metrics */
    bool micros;
};

static const struct per_api per_api[] = {
    {"leat_requests_total", "requests answered, by kind",
     offsetof(struct metrics, requests), false},
    {"leat_request_errors_total", "requests answered with an error, by kind",
     offsetof(struct metrics, errors), false},
    {"leat_request_seconds_total",
     "time between the arrival of requests and their responses, by kind; fetches that "
     "wait for records included",
     offsetof(struct metrics, micros), true},
};

static uint64_t api_sum(const struct metrics_view *view, size_t offset, unsigned api)
{
    uint64_t total = 0;

    for (unsigned i = 0; i < view->shard_count; i++) {
        const _Atomic uint64_t *array =
            (const void *)((const char *)view->shards[i] + offset);

        total += atomic_load_explicit(&array[api], memory_order_relaxed);
    }
    return total;
}

static void write_micros(struct writer *w, uint64_t micros)
{
    write_format(w, "%llu.%06llu\n", (unsigned long long)(micros / 1000000),
                 (unsigned long long)(micros % 1000000));
}

static void requests(const struct metrics_view *view, struct writer *w)
{
    for (size_t m = 0; m < sizeof per_api / sizeof per_api[0]; m++) {
        const struct rpc_api_row *row;

        head(w, per_api[m].name, KIND_COUNTER, per_api[m].text);
        for (size_t i = 0; (row = rpc_api_at(i)) != NULL; i++) {
            uint64_t value = api_sum(view, per_api[m].offset, row->api);

            write_format(w, "%s{api=\"%s\"} ", per_api[m].name, row->name);
            if (per_api[m].micros)
                write_micros(w, value);
            else
                write_format(w, "%llu\n", (unsigned long long)value);
        }
    }
}

static const struct histogram_row {
    const char *name, *api, *text;
} histogram_rows[HISTOGRAM_COUNT] = {
#define HISTOGRAM(id, name, api, text) {name, api, text},
#include "broker/core/shard/histograms.def"
#undef HISTOGRAM
};

/* Up to the value. `bound` is NULL unless it is a bucket. */
static void metrics_page_begin_sample(struct writer *w, const struct histogram_row *row,
                                      const char *suffix, const char *bound)
{
    const bool has_api = row->api[0] != '\0';

    write_format(w, "%s_%s", row->name, suffix);
    if (has_api)
        series_write_label(w, '{', "api", row->api);
    if (bound != NULL)
        series_write_label(w, has_api ? ',' : '{', "le", bound);
    write_text(w, has_api || bound != NULL ? "} " : " ");
}

static void metrics_page_write_histogram(const struct metrics_view *view,
                                         enum histogram_id id, struct writer *w)
{
    const struct histogram_row *row = &histogram_rows[id];
    uint64_t count = 0, sum_us = 0;

    if (id == 0 || strcmp(row->name, histogram_rows[id - 1].name) != 0)
        write_format(w, "# HELP %s %s\n# TYPE %s histogram\n", row->name, row->text,
                     row->name);
    for (unsigned bucket = 0; bucket < LATENCY_BUCKETS; bucket++) {
        char bound[24] = "+Inf";

        for (unsigned i = 0; i < view->shard_count; i++)
            count += atomic_load_explicit(
                &view->shards[i]->histograms[id].buckets[bucket], memory_order_relaxed);
        if (bucket + 1 < LATENCY_BUCKETS)
            snprintf(bound, sizeof bound, "%g", (double)latency_bound_us(bucket) / 1e6);
        metrics_page_begin_sample(w, row, "bucket", bound);
        write_format(w, "%llu\n", (unsigned long long)count);
    }
    for (unsigned i = 0; i < view->shard_count; i++)
        sum_us += atomic_load_explicit(&view->shards[i]->histograms[id].sum_us,
                                       memory_order_relaxed);
    metrics_page_begin_sample(w, row, "sum", NULL);
    write_micros(w, sum_us);
    metrics_page_begin_sample(w, row, "count", NULL);
    write_format(w, "%llu\n", (unsigned long long)count);
}

static void problems(const struct metrics_view *view, struct writer *w)
{
    head(w, "leat_problems", KIND_GAUGE,
         "problems on this broker and of the cluster as it sees it, by kind");
    for (unsigned kind = 0; kind < PROBLEM_KINDS; kind++) {
        uint64_t total = 0;

        for (unsigned i = 0; i < view->shard_count; i++)
            total += atomic_load_explicit(&view->shards[i]->problems[kind],
                                          memory_order_relaxed);
        write_format(w, "leat_problems{kind=\"%s\"} %llu\n", problem_rows[kind].name,
                     (unsigned long long)total);
    }
}

static void metrics_page_write_problem(struct writer *w,
                                       const struct problem_board_row *p, unsigned shard)
{
    const struct problem_row *row = &problem_rows[p->kind];
    char advice[PROBLEM_TEXT];

    write_format(w, "leat_problem_since_seconds{kind=\"%s\"", row->name);
    series_write_label(w, ',', "severity", problem_severity_name(row->severity));
    series_write_label(w, ',', "place", p->place);
    series_write_label(w, ',', "advice", problem_expand(row->advice, p->node_id, advice));
    write_format(w, ",node_id=\"%d\"", optional_id_decode(p->node_id));
    /* Two shards may have a problem at the same place; series must differ. */
    write_format(w, ",shard=\"%u\"} %lld\n", shard, (long long)(p->since_ms / 1000));
}

static void metrics_page_write_problem_list(const struct metrics_view *view,
                                            struct writer *w)
{
    struct problem_board_row rows_of_shard[PROBLEM_BOARD_ROWS];

    head(w, "leat_problem_since_seconds", KIND_GAUGE,
         "when a problem began, in seconds since 1970; at most 64 for each shard");
    for (unsigned shard = 0; shard < view->shard_count; shard++) {
        const size_t count =
            problem_board_read(&view->shards[shard]->problem_board, rows_of_shard);

        for (size_t i = 0; i < count; i++)
            metrics_page_write_problem(w, &rows_of_shard[i], shard);
    }
}

static void number(struct writer *w, const char *name, enum metric_kind kind,
                   const char *text, uint64_t value)
{
    head(w, name, kind, text);
    write_format(w, "%s %llu\n", name, (unsigned long long)value);
}

static void process(const struct metrics_view *view, struct writer *w)
{
    const struct process *p = &view->process;

    head(w, "process_cpu_seconds_total", KIND_COUNTER,
         "processor time used by leatd, in seconds");
    write_text(w, "process_cpu_seconds_total ");
    write_micros(w, p->cpu_us);
    head(w, "process_start_time_seconds", KIND_GAUGE,
         "start time of leatd, in seconds since 1970");
    write_format(w, "process_start_time_seconds %lld.%03d\n",
                 (long long)(p->started_ms / 1000), (int)(p->started_ms % 1000));
    number(w, "process_resident_memory_bytes", KIND_GAUGE,
           "resident memory of leatd, in bytes", p->resident_bytes);
    number(w, "process_open_fds", KIND_GAUGE, "open file descriptors of leatd",
           p->open_files);
    number(w, "process_max_fds", KIND_GAUGE, "limit of open file descriptors of leatd",
           p->open_files_max);
}

static void metrics_page_write_memory(struct memory_account *b, struct writer *w)
{
    head(w, "leat_memory_bytes", KIND_GAUGE, "memory that each part of the budget takes");
    for (enum memory_part part = 0; part < MEMORY_PARTS;) {
        const char *label = memory_part_row(part)->label;
        unsigned long long bytes = 0;

        while (part < MEMORY_PARTS && strcmp(memory_part_row(part)->label, label) == 0)
            bytes += memory_used(b, part++);
        write_format(w, "leat_memory_bytes{part=\"%s\"} %llu\n", label, bytes);
    }
    number(w, "leat_memory_limit_bytes", KIND_GAUGE, "memory that the broker may use",
           memory_account_plan(b)->limit);
    number(w, "leat_memory_request_max_bytes", KIND_GAUGE,
           "largest request that the memory limit allows", memory_item_max(b));
}

void metrics_page(const struct metrics_view *view, struct writer *w)
{
    head(w, "leat_build_info", KIND_GAUGE,
         "version, disk back end and number of shards of this broker");
    write_format(w, "leat_build_info{version=\"%s\",disk=\"%s\",shards=\"%u\"} 1\n",
                 LEAT_VERSION, view->disk, view->shard_count);
    number(w, "leat_ready", KIND_GAUGE, "1 once the broker serves requests, else 0",
           view->ready);
    if (view->certificate_days != NULL) {
        head(w, "leat_tls_certificate_days_left", KIND_GAUGE,
             "days until the broker's certificate expires; only where 'tls' is on");
        write_format(w, "leat_tls_certificate_days_left %lld\n",
                     (long long)*view->certificate_days);
    }
    table(view, w);
    requests(view, w);
    for (enum histogram_id id = 0; id < HISTOGRAM_COUNT; id++)
        metrics_page_write_histogram(view, id, w);
    problems(view, w);
    metrics_page_write_problem_list(view, w);
    number(w, "leat_log_lines_dropped_total", KIND_COUNTER,
           "log lines that were dropped because stderr was not read",
           view->log_lines_dropped);
    number(w, "leat_audit_lines_dropped_total", KIND_COUNTER,
           "lines of the audit log that could not be written", view->audit_lines_dropped);
    if (view->memory != NULL)
        metrics_page_write_memory(view->memory, w);
    process(view, w);
}
