/* SPDX-License-Identifier: Apache-2.0
 *
 * The metrics page keeps Prometheus' rules: every name is valid, told once, introduced by
 * HELP and TYPE, and counters end in _total. */
#include "broker/io/http/metrics_page.h"
#include "tests/support/suite.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static char *render(const struct metrics *a, const struct metrics *b)
{
    static const int64_t days = 29;
    const struct metrics *shards[] = {a, b};
    const struct metrics_view view = {
        .shards = shards,
        .shard_count = 2,
        .process = {.started_ms = 1700000000042, .cpu_us = 1500000},
        .disk = "io_uring",
        .ready = true,
        .certificate_days = &days,
    };
    struct writer w = writer_growing();

    metrics_page(&view, &w);
    write_u8(&w, '\0');
    ck_assert(!w.failed);
    return (char *)w.data;
}

/* Shards are added up. */
START_TEST(shards_are_summed)
{
    static struct metrics a, b;
    char *page;

    metric_set(&a, METRIC_CONNECTIONS, 3);
    metric_set(&b, METRIC_CONNECTIONS, 4);
    metrics_add(&a.requests[3], 10);
    metrics_add(&b.requests[3], 5);
    metrics_add(&b.micros[3], 2500001);
    page = render(&a, &b);
    ck_assert_ptr_nonnull(strstr(page, "\nleat_connections 7\n"));
    ck_assert_ptr_nonnull(strstr(page, "\nleat_requests_total{api=\"produce\"} 15\n"));
    ck_assert_ptr_nonnull(
        strstr(page, "\nleat_request_seconds_total{api=\"produce\"} 2.500001\n"));
    ck_assert_ptr_nonnull(strstr(page, "\nprocess_start_time_seconds 1700000000.042\n"));
    ck_assert_ptr_nonnull(strstr(page, "\nprocess_cpu_seconds_total 1.500000\n"));
    ck_assert_ptr_nonnull(strstr(page, "\nleat_tls_certificate_days_left 29\n"));
    free(page);
}
END_TEST

static bool is_name(const char *name, size_t len)
{
    if (len == 0 || !(isalpha((unsigned char)name[0]) || name[0] == '_'))
        return false;
    for (size_t i = 0; i < len; i++)
        if (!isalnum((unsigned char)name[i]) && name[i] != '_')
            return false;
    return true;
}

struct family {
    char name[96];
    bool counter, histogram;
};

/* HELP, then TYPE, of a family that was not seen before. */
static void begin_family(struct family *f, const char *help, const char *type,
                         const char *page)
{
    char again[128], kind[16];

    ck_assert_int_eq(sscanf(help, "# HELP %95s ", f->name), 1);
    ck_assert_uint_gt(strlen(help), strlen(f->name) + 8);
    ck_assert_int_eq(sscanf(type, "# TYPE %127s %15s", again, kind), 2);
    ck_assert_str_eq(f->name, again);
    f->counter = !strcmp(kind, "counter");
    f->histogram = !strcmp(kind, "histogram");
    ck_assert(f->counter || f->histogram || !strcmp(kind, "gauge"));
    snprintf(again, sizeof again, "# HELP %s ", f->name);
    ck_assert_ptr_null(strstr(strstr(page, again) + 1, again));
}

static size_t histogram_suffix_length(const char *suffix)
{
    const size_t len = strcspn(suffix, "{ ");

    ck_assert(!strncmp(suffix, "_bucket{", 8) ||
              (len == 4 && !strncmp(suffix, "_sum", 4)) ||
              (len == 6 && !strncmp(suffix, "_count", 6)));
    return len;
}

START_TEST(histograms_are_cumulative_and_summed_over_shards)
{
    static struct metrics a, b;
    static const char *const lines[] = {
        "\nleat_request_duration_seconds_bucket{api=\"produce\",le=\"0.0001\"} 1\n",
        "\nleat_request_duration_seconds_bucket{api=\"produce\",le=\"0.0005\"} 1\n",
        "\nleat_request_duration_seconds_bucket{api=\"produce\",le=\"0.001\"} 2\n",
        "\nleat_request_duration_seconds_bucket{api=\"produce\",le=\"0.0025\"} 3\n",
        "\nleat_request_duration_seconds_bucket{api=\"produce\",le=\"10\"} 3\n",
        "\nleat_request_duration_seconds_bucket{api=\"produce\",le=\"+Inf\"} 4\n",
        "\nleat_request_duration_seconds_sum{api=\"produce\"} 11.002001\n",
        "\nleat_request_duration_seconds_count{api=\"produce\"} 4\n",
        "\nleat_replication_duration_seconds_bucket{le=\"+Inf\"} 0\n",
        "\nleat_replication_duration_seconds_count 0\n"};
    char *page;

    metric_observe(&a, HISTOGRAM_PRODUCE, -1);
    metric_observe(&a, HISTOGRAM_PRODUCE, 1000);
    metric_observe(&b, HISTOGRAM_PRODUCE, 1001);
    metric_observe(&b, HISTOGRAM_PRODUCE, 11000000);
    page = render(&a, &b);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
        ck_assert_msg(strstr(page, lines[i]) != NULL, "%s", lines[i]);
    free(page);
}
END_TEST

START_TEST(page_is_well_formed)
{
    static struct metrics none;
    char *page = render(&none, &none), *copy = strdup(page), *rest = copy, *line;
    struct family f = {0};
    unsigned samples = 0;

    while ((line = strsep(&rest, "\n")) != NULL && rest != NULL) {
        size_t len = strcspn(line, "{ ");

        if (line[0] == '#') {
            begin_family(&f, line, strsep(&rest, "\n"), page);
            continue;
        }
        ck_assert(is_name(line, len));
        if (f.histogram)
            len -= histogram_suffix_length(line + strlen(f.name));
        ck_assert(strlen(f.name) == len && !memcmp(f.name, line, len));
        ck_assert(f.counter == (len > 6 && !memcmp(line + len - 6, "_total", 6)));
        ck_assert(isdigit((unsigned char)strrchr(line, ' ')[1]));
        samples++;
    }
    ck_assert_uint_ge(samples, METRIC_COUNT);
    ck_assert_uint_le(samples, 550); /* docs/reference/limits.md */
    free(copy);
    free(page);
}
END_TEST

START_TEST(a_problem_has_its_place_escaped_and_its_advice_filled_in)
{
    static struct metrics a, b;
    const struct problem_board_row row = {.since_ms = 1700000000999,
                                          .kind = PROBLEM_BROKER_UNUSED,
                                          .node_id = 12,
                                          .place = "a\"b\\c\n"};
    char *page;

    problem_board_write(&b.problem_board, &row, 1);
    page = render(&a, &b);
    ck_assert_ptr_nonnull(
        strstr(page, "\nleat_problem_since_seconds{kind=\"broker_unused\",severity="
                     "\"warning\",place=\"a\\\"b\\\\c\\n\",advice="));
    ck_assert_ptr_nonnull(strstr(
        page, "'leat broker remove 12'\",node_id=\"12\",shard=\"1\"} 1700000000\n"));
    free(page);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_problem_has_its_place_escaped_and_its_advice_filled_in);
    tcase_add_test(tc, shards_are_summed);
    tcase_add_test(tc, histograms_are_cumulative_and_summed_over_shards);
    tcase_add_test(tc, page_is_well_formed);
}
