/* SPDX-License-Identifier: Apache-2.0
 *
 * Collections, through the sampler, while the broker changes or hangs. */
#include "broker/core/stats/sampler.h"
#include "proto/base/check.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/asks.h"

#include <stdio.h>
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

/* Commits offset 0 in the first `count` partitions. */
static void commit(const char *group, const char *name, int32_t count)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic topic = LEAT__OFFSET_TOPIC__INIT, *topics = &topic;
    Leat__OffsetPartition rows[PARTITIONS], *list[PARTITIONS];

    for (int32_t i = 0; i < count; i++) {
        leat__offset_partition__init(&rows[i]);
        rows[i].partition = i;
        list[i] = &rows[i];
    }
    q.group = (char *)(uintptr_t)group;
    q.member_epoch = -1;
    q.topics = &topics;
    q.n_topics = 1;
    topic.name = (char *)(uintptr_t)name;
    topic.partitions = list;
    topic.n_partitions = (size_t)count;
    fake_wire_ask(w, 0, RPC_OFFSET_COMMIT, &q.base, (struct bytes){0});
    fake_wire_run(w);
}

/* A client's collection of groups. It keeps its result until client_finish. */
static struct client {
    struct request carrier;
    struct gateway_call call;
    struct stats stats;
    struct gateway_step *hold;
    bool is_done;
} clients[300];
static size_t client_count;

static void client_on_released(struct gateway_call *c, struct gateway_step *step)
{
    gateway_finish(c);
}

static void client_on_collected(struct stats *s)
{
    container_of(s, struct client, stats)->hold =
        gateway_wait(s->call, client_on_released);
}

static void client_collect(struct gateway_call *c)
{
    stats_collect(&container_of(c, struct client, call)->stats);
}

static void client_respond(struct gateway_call *c)
{
    container_of(c, struct client, call)->hold = NULL;
}

static void client_on_done(struct gateway_call *c)
{
    arena_release(&c->carrier->arena);
    container_of(c, struct client, call)->is_done = true;
}

static struct client *client_begin(enum stats_kind kind)
{
    struct client *c = &clients[client_count++];

    *c =
        (struct client){.carrier = {.who = &sampler.who, .client_id = "test", .peer = -1},
                        .call = {.carrier = &c->carrier,
                                 .respond = client_respond,
                                 .done = client_on_done},
                        .stats = {.call = &c->call,
                                  .parts = STATS_GROUPS,
                                  .kind = kind,
                                  .then = client_on_collected}};
    gateway_begin(fake_wire_node(w, 0), &c->call, fake_wire_now(w), client_collect);
    return c;
}

static bool client_has_result(const struct client *c)
{
    return c->hold != NULL && !c->stats.failure && c->stats.has_groups;
}

static void client_finish(struct client *c)
{
    if (c->hold != NULL)
        gateway_wake(c->hold);
    fake_wire_run(w);
}

static void clients_finish(void)
{
    for (size_t i = 0; i < client_count; i++) {
        client_finish(&clients[i]);
        ck_assert(clients[i].is_done);
    }
    client_count = 0;
}

START_TEST(few_collections_of_a_kind_run_and_the_others_wait_for_a_limited_time)
{
    const enum stats_kind kind = (enum stats_kind)_i;
    const size_t running = kind == STATS_SMALL ? 16 : 2, waiting = 256;

    for (size_t i = 0; i <= running + waiting; i++)
        client_begin(kind);
    for (unsigned other = STATS_UNLIMITED; other <= STATS_STREAMED; other++)
        if (other != kind)
            client_begin((enum stats_kind)other);
    fake_wire_run(w);
    for (size_t i = 0; i < client_count; i++) {
        ck_assert(client_has_result(&clients[i]) ==
                  (i < running || i > running + waiting));
        ck_assert_int_eq(clients[i].stats.failure,
                         i == running + waiting ? STATUS_BUSY : STATUS_OK);
    }
    fake_wire_pass_ms(w, STATS_WAIT_MS - 1);
    client_finish(&clients[0]);
    ck_assert(client_has_result(&clients[running]) && clients[running + 1].hold == NULL);
    fake_wire_pass_ms(w, 1);
    ck_assert(client_has_result(&clients[running]));
    for (size_t i = running + 1; i < running + waiting; i++)
        ck_assert(clients[i].hold != NULL && clients[i].stats.failure == STATUS_BUSY);
    clients_finish();
    for (size_t i = 0; i < running; i++)
        client_begin(kind);
    fake_wire_run(w);
    ck_assert(client_has_result(&clients[running - 1]));
    clients_finish();
}
END_TEST

/* More offsets than two rounds take. */
static void commit_many(void)
{
    char name[16];

    ask_produce_to(w, "wide", PARTITIONS - 1, 5);
    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "g%d", i);
        commit(name, "wide", PARTITIONS);
    }
}

START_TEST(sums_of_lag_take_no_memory_for_each_offset)
{
    const struct client *c;
    size_t most = 0, groups = 0;

    commit_many();
    c = client_begin(STATS_LARGE);
    while (c->hold == NULL) {
        const size_t bytes = c->stats.result_memory.used + c->stats.round_memory.used;

        most = bytes > most ? bytes : most;
        fake_wire_step(w);
    }
    for (const struct stats_group *g = c->stats.groups; g != NULL; g = g->next, groups++)
        ck_assert(stats_lag_records(&g->lag) == 5 && g->lag.partitions == PARTITIONS);
    ck_assert_uint_eq(groups, 300);
    ck_assert_uint_lt(most, 700000);
    ck_assert_uint_lt(c->stats.result_memory.used, 100000);
    clients_finish();
}
END_TEST

START_TEST(groups_are_listed_wholly_or_not_at_all_if_a_shard_answers_late)
{
    const struct client *c;
    size_t groups = 0;
    struct instant now;

    commit_many();
    fake_wire_stall(w, 1, true);
    c = client_begin(STATS_LARGE);
    fake_wire_run(w);
    now = fake_wire_now(w);
    now.mono_ms += STATS_ANSWER_MS;
    fake_wire_clock(w, now);
    for (int steps = 0; steps < _i; steps++)
        fake_wire_step(w);
    fake_wire_stall(w, 1, false);
    fake_wire_run(w);
    ck_assert(c->hold != NULL && !c->stats.failure);
    for (const struct stats_group *g = c->stats.groups; g != NULL; g = g->next)
        groups++;
    ck_assert_uint_eq(groups, c->stats.has_groups ? 300 : 0);
    clients_finish();
}
END_TEST

START_TEST(a_collection_that_takes_too_long_blames_no_broker)
{
    struct instant now;
    struct client *c;

    fake_wire_run(w);
    now = fake_wire_now(w);
    c = client_begin(STATS_LARGE);
    while (c->stats.brokers == NULL)
        fake_wire_step(w);
    now.mono_ms += STATS_TOTAL_MS;
    fake_wire_clock(w, now);
    fake_wire_run(w);
    ck_assert_int_eq(c->stats.failure, STATUS_TIMED_OUT);
    ck_assert(!stats_has_failed(&c->stats.brokers[0]));
    clients_finish();
}
END_TEST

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

START_TEST(lag_that_is_unknown_is_absent_and_the_sample_says_so)
{
    fake_wire_run(w);
    ck_assert(has("\nleat_groups_lag_records 0\n") && has("\nleat_sample_complete 1\n"));
    commit("g", "kept", 3);
    fake_wire_pass_ms(w, 1000);
    ck_assert(has("\nleat_groups_lag_records 6\n") && has("\nleat_sample_complete 1\n"));
    fake_wire_stall(w, 1, true);
    fake_wire_pass_ms(w, 1000);
    fake_wire_pass_ms(w, STATS_ANSWER_MS + 100);
    ck_assert(has("\nleat_sample_complete 0\n"));
    ck_assert(!has("\nleat_groups_lag_") && !has("\nleat_group_lag_"));
    fake_wire_stall(w, 1, false);
    fake_wire_run(w);
    fake_wire_pass_ms(w, 1);
    ck_assert(has("\nleat_groups_lag_records 6\n") && has("\nleat_sample_complete 1\n"));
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
    tcase_add_loop_test(
        tc, few_collections_of_a_kind_run_and_the_others_wait_for_a_limited_time,
        STATS_SMALL, STATS_STREAMED + 1);
    tcase_add_test(tc, sums_of_lag_take_no_memory_for_each_offset);
    tcase_add_loop_test(
        tc, groups_are_listed_wholly_or_not_at_all_if_a_shard_answers_late, 0, 8);
    tcase_add_test(tc, a_collection_that_takes_too_long_blames_no_broker);
    tcase_add_test(tc, a_topic_that_is_deleted_between_two_slices_is_left_out);
    tcase_add_test(
        tc, a_shard_that_hangs_delays_a_sample_by_a_second_and_no_requests_pile_up);
    tcase_add_test(tc, lag_that_is_unknown_is_absent_and_the_sample_says_so);
    tcase_add_test(tc, large_clusters_are_sampled_less_often);
}
