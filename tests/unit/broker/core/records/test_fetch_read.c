/* SPDX-License-Identifier: Apache-2.0
 *
 * One round of a fetch from three partitions of four batches each: budgets, throttling
 * and waiting. */
#include "broker/core/records/fetch.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

#define BATCHES(count) ((size_t)(count)*SCENE_BATCH_BYTES)

static struct request request;
static struct fetch *fetch;
static struct fetch_group *group;
static struct fetch_part *parts;
static unsigned completions;

static void on_group_read(struct fetch_group *g)
{
    completions++;
}

static void setup(void)
{
    scene_open(3);
    request = (struct request){.peer = -1};
    arena_init(&request.arena, 0);
    fetch = fetch_new(&scene.node, &request, 10000);
    ck_assert(fetch_plan_begin(&scene.node, fetch, 3));
    for (int32_t i = 0; i < 3; i++) {
        scene_fill(scene.records[i].local, 5, 8);
        partition_told(scene.records[i].local, 8);
        fetch_plan_add(&scene.node, fetch, &scene.topic, i)->bytes_max = 1000;
    }
    scene_elect(1);
    fetch_plan_end(fetch);
    fetch->allowance = (struct allowance){.request = &request, .bytes = 10000};
    fetch->rack = "";
    parts = fetch->parts;
    group = fetch->groups;
    group->done = on_group_read;
    completions = 0;
}

static void teardown(void)
{
    fetch_read_release(group);
    arena_release(&request.arena);
    scene_close();
}

/* The number of batches read from each partition, as digits. */
static const char *read_round(size_t budget)
{
    static char digits[4];

    fetch_read_release(group);
    group->budget = budget;
    if (!fetch_read(&scene.node, group))
        scene_sync();
    for (int i = 0; i < 3; i++)
        digits[i] = (char)('0' + parts[i].read.bytes / SCENE_BATCH_BYTES);
    return digits;
}

START_TEST(the_budget_passes_from_part_to_part)
{
    group->first = 1;
    ck_assert_str_eq(read_round(0), "000");
    ck_assert(group->cut && group->lead == &parts[1] && parts[1].need == BATCHES(1));
    ck_assert_str_eq(read_round(BATCHES(4)), "040");
    ck_assert(group->cut);
    ck_assert_str_eq(read_round(BATCHES(11)), "344");
    ck_assert(group->cut);
    ck_assert_str_eq(read_round(BATCHES(12)), "444");
    ck_assert(!group->cut && group->found == BATCHES(12));
    parts[0].bytes_max = BATCHES(1) + 1;
    ck_assert_str_eq(read_round(BATCHES(9) + 1), "144");
    ck_assert(!group->cut);
}
END_TEST

START_TEST(a_cold_part_gets_its_whole_share_or_nothing)
{
    scene.media->mood.cold = true;
    ck_assert_str_eq(read_round(BATCHES(2)), "000");
    ck_assert_uint_eq(parts[0].need, BATCHES(4));
    fetch->allowance.bytes = BATCHES(2);
    ck_assert_str_eq(read_round(BATCHES(2)), "200");
    fetch->allowance.bytes = 10000;
    ck_assert_str_eq(read_round(BATCHES(12) - 1), "440");
    ck_assert(group->cut);
    ck_assert_str_eq(read_round(BATCHES(12)), "444");
    ck_assert(!group->cut);
    parts[2].bytes_max = BATCHES(1);
    ck_assert_str_eq(read_round(BATCHES(9)), "441");
    ck_assert_uint_eq(completions, 4);
}
END_TEST

START_TEST(a_cold_read_lends_files_only_to_a_connection_that_can_send_them)
{
    scene.media->mood.cold = true;
    scene.wire.sends_files = _i != 1;
    fetch->allowance.request = _i == 2 ? NULL : &request;
    fetch->bytes_min = _i == 0 ? 1 : BATCHES(3);
    parts[2].offset = 8;
    ck_assert_str_eq(read_round(10000), "440");
    ck_assert_int_eq(parts[0].read.lends, _i == 0);
    ck_assert_uint_eq(parts[0].read.enough_bytes, _i == 0 ? BATCHES(2) : BATCHES(3));
    ck_assert_uint_eq(group->pending, _i == 0 ? 0 : BATCHES(6));
}
END_TEST

START_TEST(a_read_from_the_page_cache_does_not_wait_for_the_disk)
{
    scene.media->mood.cold = scene.media->mood.cached = scene.wire.sends_files = true;
    ck_assert_str_eq(read_round(10000), "444");
    ck_assert_uint_eq(completions, 0);
}
END_TEST

START_TEST(an_error_or_a_divergence_ends_the_wait_and_is_not_read)
{
    parts[1].offset = 2;
    parts[1].leader_epoch = _i == 0 ? 5 : 0;
    parts[1].last_epoch = _i == 1 ? 7 : 0;
    ck_assert_str_eq(read_round(10000), "404");
    ck_assert(group->failed);
    parts[1].leader_epoch = parts[1].last_epoch = 0;
    ck_assert_str_eq(read_round(10000), "434");
    ck_assert(!group->failed);
}
END_TEST

START_TEST(only_a_consumer_of_leaders_skips_partitions_that_did_not_change)
{
    struct partition *changed = scene.records[1].local;

    read_round(10000);
    fetch->replica = _i == 1;
    fetch->rack = _i == 2 ? "r1" : "";
    fetch_park(fetch);
    ck_assert_uint_eq(metric_get(&scene.metrics, METRIC_FETCHES_PARKED), 1);
    ck_assert(!records_are_ready(&scene.node));
    scene_fill(changed, 6, 10);
    partition_appended(changed);
    ck_assert_int_eq(records_are_ready(&scene.node), fetch->replica);
    partition_raise(changed, 10);
    ck_assert(records_are_ready(&scene.node));
    fetch_unpark(fetch);
    ck_assert_uint_eq(metric_get(&scene.metrics, METRIC_FETCHES_PARKED), 0);
    ck_assert_int_eq(parts[0].is_same, _i == 0);
    ck_assert(!parts[1].is_same);
    read_round(10000);
    ck_assert(!parts[0].is_same);
}
END_TEST

START_TEST(a_partition_that_was_removed_after_the_round_wakes_the_fetch)
{
    read_round(10000);
    scene_remove_partition(1);
    fetch_park(fetch);
    ck_assert(records_are_ready(&scene.node));
    fetch_unpark(fetch);
    ck_assert_str_eq(read_round(10000), "404");
    ck_assert_int_eq(parts[1].status, STATUS_NOT_LEADER);
}
END_TEST

/* Adds brokers 2 and 3 at 500 bytes a second each. */
static void begin_move(int32_t number)
{
    struct image_partition *record = &scene.records[number];

    record->adding = record->replicas;
    record->adding_count = 2;
    record->in_sync = &record->replicas[2];
    record->in_sync_count = 1;
    record->move_rate = 500;
    scene.image.tally.moving++;
    parts[number].high_watermark = 8;
}

static const struct fetch_part *admit_after(int64_t ms)
{
    scene_pass_ms(ms);
    parts->bytes_max = 10000;
    send_throttle_admit(&scene.node, 2, parts);
    return parts;
}

START_TEST(a_move_gets_bounded_credit_and_waits_for_what_it_overdraws)
{
    begin_move(0);
    ck_assert_uint_eq(admit_after(0)->bytes_max, 601);
    parts->read.bytes = 1000;
    send_throttle_charge(&scene.node, parts);
    scene.records[0].move_rate =
        _i ? 1000 : 250; /* only a higher rate changes the debt */
    ck_assert(admit_after(0)->is_throttled);
    ck_assert(admit_after(_i ? 199 : 399)->is_throttled);
    ck_assert_uint_eq(parts->bytes_max, 10000);
    ck_assert(!admit_after(1)->is_throttled);
    ck_assert_uint_eq(parts->bytes_max, 1);
    scene.records[0].move_rate = 1000000;
    ck_assert_uint_eq(admit_after(1000)->bytes_max, 10000);
}
END_TEST

START_TEST(a_move_pays_once_for_a_round_that_reads_again)
{
    int64_t paid_us;

    begin_move(0);
    admit_after(0);
    read_round(10000);
    paid_us = scene.node.records->send_throttle.paid_us;
    fetch->lead = &parts[1];
    ck_assert_str_eq(read_round(10000), "444");
    ck_assert_int_eq(scene.node.records->send_throttle.paid_us, paid_us);
    read_round(0);
    ck_assert_uint_eq(admit_after(0)->bytes_max, 601);
}
END_TEST

START_TEST(only_committed_records_for_an_added_replica_are_throttled)
{
    begin_move(0);
    parts->status = _i == 0 ? STATUS_NOT_LEADER : STATUS_OK;
    parts->diverges = _i == 1;
    parts->offset = _i == 2 ? 8 : 0;
    scene.records[0].adding += _i == 3;
    scene.records[0].in_sync -= _i == 4 ? 2 : 0;
    scene.records[0].move_rate = _i == 5 ? 0 : 500;
    parts->send_rate = parts->is_throttled = true;
    ck_assert_int_eq(admit_after(0)->send_rate, 0);
    ck_assert(!parts->is_throttled);
}
END_TEST

START_TEST(the_lower_rate_is_divided_among_the_shards_that_send)
{
    int64_t *setting = &scene.config.values[CONFIG_LEADER_THROTTLE].number;

    scene.node.o.shards = 4;
    begin_move(0);
    *setting = 0;
    ck_assert_int_eq(admit_after(0)->send_rate, 1000);
    *setting = 900;
    begin_move(1);
    begin_move(2);
    scene.records[2].leader = 3;
    ck_assert_int_eq(admit_after(999)->send_rate, 900);
    ck_assert_int_eq(admit_after(1)->send_rate, 450);
    *setting = 1;
    ck_assert_int_eq(admit_after(0)->send_rate, 1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, the_budget_passes_from_part_to_part);
    tcase_add_test(tc, a_read_from_the_page_cache_does_not_wait_for_the_disk);
    tcase_add_test(tc, a_cold_part_gets_its_whole_share_or_nothing);
    tcase_add_loop_test(
        tc, a_cold_read_lends_files_only_to_a_connection_that_can_send_them, 0, 3);
    tcase_add_loop_test(tc, an_error_or_a_divergence_ends_the_wait_and_is_not_read, 0, 2);
    tcase_add_loop_test(
        tc, only_a_consumer_of_leaders_skips_partitions_that_did_not_change, 0, 3);
    tcase_add_test(tc, a_partition_that_was_removed_after_the_round_wakes_the_fetch);
    tcase_add_loop_test(tc, a_move_gets_bounded_credit_and_waits_for_what_it_overdraws, 0,
                        2);
    tcase_add_loop_test(tc, only_committed_records_for_an_added_replica_are_throttled, 0,
                        6);
    tcase_add_test(tc, a_move_pays_once_for_a_round_that_reads_again);
    tcase_add_test(tc, the_lower_rate_is_divided_among_the_shards_that_send);
}
