/* SPDX-License-Identifier: Apache-2.0
 *
 * Collections, through the sampler, while the broker changes or hangs. */
#include "broker/core/stats/sampler.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/asks.h"

#include <string.h>

enum { SHARDS = 2, PARTITIONS = 40 };

static struct fake_wire *w;
static struct sampler sampler;
static struct writer latest;
static unsigned published;

static bool shows_names(const struct sampler *s)
{
    return true;
}

static void publish(struct sampler *s, struct writer text, size_t unnamed_bytes)
{
    writer_release(&latest);
    latest = text;
    write_u8(&latest, 0);
    published++;
}

static bool has(const char *text)
{
    return strstr((const char *)latest.data, text) != NULL;
}

static void setup(void)
{
    thresholds_set("broker/core/stats/stats.c", "STATS_SLICE_ITEMS", 2);
    w = fake_wire_new(SHARDS);
    ask_from(0);
    ask_create(w, "kept", 3);
    ask_create(w, "wide", PARTITIONS);
    fake_wire_run(w);
    for (int32_t i = 0; i < 3; i++)
        ask_produce_to(w, "kept", i, 2);
    fake_wire_run(w);
    published = 0;
    sampler = (struct sampler){.shows_names = shows_names, .publish = publish};
    sampler_start(&sampler, fake_wire_node(w, 0));
}

static void teardown(void)
{
    ck_assert(!sampler.is_running);
    fake_wire_free(w);
    writer_release(&latest);
    thresholds_draw(0);
}

START_TEST(a_topic_that_is_deleted_between_two_slices_is_left_out)
{
    while (sampler.stats.unfinished == NULL)
        fake_wire_step(w);
    ask_delete(w, "wide");
    fake_wire_run(w);
    ck_assert_uint_eq(published, 1);
    ck_assert(has("\nleat_topic_produced_records_total{topic=\"kept\"} 6\n"));
    ck_assert(!has("wide"));
}
END_TEST

START_TEST(a_shard_that_hangs_delays_a_sample_by_a_second_and_no_requests_pile_up)
{
    fake_wire_stall(w, 1, true);
    fake_wire_run(w);
    fake_wire_pass_ms(w, STATS_ANSWER_MS - 1);
    ck_assert_uint_eq(published, 0);
    fake_wire_pass_ms(w, 100);
    ck_assert_uint_eq(published, 1);
    ck_assert(!has("kept"));
    fake_wire_pass_ms(w, 2000);
    ck_assert(sampler.is_running && published == 1);
    fake_wire_stall(w, 1, false);
    fake_wire_run(w);
    fake_wire_pass_ms(w, 1);
    ck_assert(has("{topic=\"kept\"} 6\n") && has("{topic=\"wide\"} 0\n"));
}
END_TEST

START_TEST(large_clusters_are_sampled_less_often)
{
    ck_assert_int_eq(sampler_period_ms(4000), 1000);
    ck_assert_int_eq(sampler_period_ms(20000), 5000);
    ck_assert_int_eq(sampler_period_ms(1000000), SAMPLER_PERIOD_MAX_MS);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_topic_that_is_deleted_between_two_slices_is_left_out);
    tcase_add_test(
        tc, a_shard_that_hangs_delays_a_sample_by_a_second_and_no_requests_pile_up);
    tcase_add_test(tc, large_clusters_are_sampled_less_often);
}
