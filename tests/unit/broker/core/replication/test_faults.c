/* SPDX-License-Identifier: Apache-2.0
 *
 * A replica whose log does not open: the broker serves everything else, others lead, and
 * what is damaged is copied anew, but never the last that has everything. */
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/problems.h"
#include "tests/support/fake_store.h"
#include "tests/unit/broker/core/replication/fleet.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum {
    A_MINUTE_MS = 61000,
    HALF_A_MINUTE_MS = 30000,
    CATCH_UP_MS = 6000,
    REPLACED_MS = 12000, /* out of sync for certain, and copied */
};

static struct fleet *f;
static unsigned shards;
static struct uuid topic;

static void begin_with(unsigned count)
{
    shards = count;
    f = fleet_new(4, shards);
    fleet_create(f, "t", (const int32_t[]){2, 3, 4}, 3, "2");
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 600);
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 2 epoch 3 in-sync 2,3,4");
    topic = fleet_partition(f, 2, "t")->topic_id;
}

static void begin(void)
{
    begin_with(1);
}

static void begin_on_two_shards(void)
{
    begin_with(2);
}

static void end(void)
{
    fleet_free(f);
}

/* While its broker is down. */
static void damage(int32_t node_id, bool damaged)
{
    fake_media_damage(fake_wire_media(fleet_wire(f, node_id)), topic.id, damaged);
}

static void tear(int32_t node_id)
{
    fake_media_tear(fake_wire_media(fleet_wire(f, node_id)), topic.id);
}

/* As the metrics say; the list of problems says the same. */
static uint64_t offline(int32_t node_id)
{
    uint64_t count = 0, listed = 0;

    for (unsigned shard = 0; shard < shards; shard++) {
        const struct metrics *m = fake_wire_metrics(fleet_wire(f, node_id), shard);

        count += metric_get(m, METRIC_REPLICAS_OFFLINE);
        listed += m->problems[PROBLEM_LOG_DAMAGED] + m->problems[PROBLEM_LOG_OFFLINE];
    }
    ck_assert_uint_eq(listed, count);
    return count;
}

/* Others led already when it came back. */
START_TEST(a_damaged_replica_is_copied_anew)
{
    fleet_stop(f, 2);
    damage(2, true);
    fleet_pass_ms(f, CATCH_UP_MS);
    fleet_produce(f, 3, "t", 2);
    fleet_start(f, 2);
    fleet_pass_ms(f, CATCH_UP_MS);
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..5/5");
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 3 epoch 4 in-sync 2,3,4");
    ck_assert_uint_eq(offline(2), 0);
}
END_TEST

/* The whole cluster was down, and the damaged one is back first. */
START_TEST(who_comes_back_with_a_damaged_log_does_not_lead)
{
    for (int32_t id = 4; id > 1; id--)
        fleet_stop(f, id);
    fleet_pass_ms(f, CATCH_UP_MS);
    damage(2, true);
    fleet_start(f, 2);
    fleet_pass_ms(f, CATCH_UP_MS);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader -1"));
    ck_assert_uint_eq(offline(2), 1);
    fleet_start(f, 3);
    fleet_start(f, 4);
    fleet_pass_ms(f, CATCH_UP_MS);
    ck_assert_ptr_null(strstr(fleet_tell(f, "t"), "leader 2"));
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "in-sync 2,3,4"));
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..3/3");
    ck_assert_uint_eq(offline(2), 0);
}
END_TEST

/* The other one lacks some: it waits, and the one with everything leads again when it has
 * its files back. */
START_TEST(the_last_whole_replica_waits_for_its_files)
{
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "1");
    topic = fleet_partition(f, 2, "u")->topic_id;
    fleet_stop(f, 3);
    fleet_pass_ms(f, CATCH_UP_MS);
    fleet_produce(f, 2, "u", 5);
    fleet_pass_ms(f, 100);
    fleet_stop(f, 2);
    fleet_pass_ms(f, CATCH_UP_MS);
    damage(2, true);
    fleet_start(f, 2);
    fleet_start(f, 3);
    fleet_pass_ms(f, CATCH_UP_MS);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "u"), "leader -1"));
    ck_assert_uint_eq(offline(2), 1);
    damage(2, false);
    fleet_pass_ms(f, A_MINUTE_MS);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "u"), "leader 2"));
    ck_assert_str_eq(fleet_log(f, 2, "u"), "0..5/5");
    ck_assert_str_eq(fleet_log(f, 3, "u"), "0..5/5");
    ck_assert_uint_eq(offline(2), 0);
}
END_TEST

/* All lose power at once. The disk of the one that comes back last has damaged what it
 * had acknowledged a moment before, which looks like a write that was torn. */
START_TEST(a_damaged_tail_does_not_overwrite_the_whole_ones)
{
    static const int32_t order[] = {4, 2, 3};

    for (int32_t id = 4; id > 1; id--)
        fleet_stop(f, id);
    tear(2);
    for (int i = 0; i < 3; i++) {
        fleet_start(f, order[i]);
        fleet_pass_ms(f, 100);
    }
    fleet_pass_ms(f, CATCH_UP_MS);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "in-sync 2,3,4"));
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..3/3");
}
END_TEST

/* Another one may have more: it is waited for, but not for ever. */
START_TEST(the_doubtful_leads_when_nobody_else_comes)
{
    for (int32_t id = 4; id > 1; id--)
        fleet_stop(f, id);
    tear(2);
    fleet_start(f, 3);
    fleet_pass_ms(f, 100);
    fleet_stop(f, 3);
    fleet_start(f, 2);
    fleet_pass_ms(f, CATCH_UP_MS);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader -1"));
    fleet_pass_ms(f, HALF_A_MINUTE_MS);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 2"));
}
END_TEST

/* Whether a replica gives what lies behind the gap in its log. */
static bool readers_pass(int32_t node_id, const char *name)
{
    struct log_read read = {.from = 1, .upto = 3, .max_bytes = 1, .first_whole = true};
    bool passes = log_read_hot(fleet_partition(f, node_id, name)->log, &read) &&
                  read.status == STATUS_OK;

    log_read_release(&read);
    return passes;
}

static void lose(int32_t node_id)
{
    fake_media_lose(fake_wire_media(fleet_wire(f, node_id)), topic.id, 1, 2);
}

/* It hands its leadership over, and is copied from those who have everything. */
START_TEST(a_leader_that_lacks_records_is_copied_anew)
{
    lose(2);
    ck_assert(!readers_pass(2, "t"));
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 3 epoch 4 in-sync 2,3,4");
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..3/3");
    ck_assert(readers_pass(2, "t"));
}
END_TEST

/* A follower does the same. The epoch is a new one, for under the old one its leader
 * knows that it has everything. */
START_TEST(a_follower_that_lacks_records_is_copied_anew)
{
    lose(3);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 2 epoch 4 in-sync 2,3,4");
    ck_assert(readers_pass(3, "t"));
}
END_TEST

/* Who is the only one has lost the records: readers pass at once. Where another one may
 * come back with them, they wait for it, but not for ever. */
START_TEST(readers_pass_what_nobody_has)
{
    int64_t from, next;

    fleet_create(f, "alone", (const int32_t[]){2}, 1, "1");
    fleet_produce(f, 2, "alone", 3);
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "1");
    fleet_produce(f, 2, "u", 3);
    fleet_pass_ms(f, CATCH_UP_MS);
    topic = fleet_partition(f, 2, "alone")->topic_id;
    lose(2);
    ck_assert(readers_pass(2, "alone"));
    fleet_stop(f, 3);
    fleet_pass_ms(f, CATCH_UP_MS);
    topic = fleet_partition(f, 2, "u")->topic_id;
    lose(2);
    fleet_pass_ms(f, HALF_A_MINUTE_MS);
    ck_assert(!readers_pass(2, "u"));
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "u"), "leader 2"));
    fleet_pass_ms(f, HALF_A_MINUTE_MS + 1000);
    ck_assert(readers_pass(2, "u"));
    fleet_start(f, 3);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert(!log_first_gap(fleet_partition(f, 2, "u")->log, &from, &next));
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "u"), "in-sync 2,3"));
    ck_assert_str_eq(fleet_log(f, 2, "u"), "0..3/3");
}
END_TEST

static bool has_gap(int32_t node_id)
{
    int64_t from, next;

    return log_first_gap(fleet_partition(f, node_id, "t")->log, &from, &next);
}

/* A copy would restore nothing, so all stay in sync, and the loss stays a problem. */
START_TEST(nothing_is_given_up_for_records_that_no_replica_has)
{
    uint64_t missing = 0;

    for (int32_t id = 2; id <= 4; id++)
        lose(id);
    fleet_pass_ms(f, HALF_A_MINUTE_MS);
    ck_assert(!readers_pass(2, "t"));
    fleet_produce(f, 2, "t", 2);
    fleet_pass_ms(f, A_MINUTE_MS);
    ck_assert(readers_pass(2, "t"));
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 2 epoch 3 in-sync 2,3,4");
    for (int32_t id = 2; id <= 4; id++) {
        ck_assert(has_gap(id));
        ck_assert_str_eq(fleet_log(f, id, "t"), "0..5/5");
    }
    for (unsigned shard = 0; shard < shards; shard++)
        missing +=
            fake_wire_metrics(fleet_wire(f, 2), shard)->problems[PROBLEM_RECORDS_MISSING];
    ck_assert_uint_eq(missing, 1);
}
END_TEST

/* All lack the first of the leader's two damaged records. */
START_TEST(a_leader_gives_way_to_replicas_that_lack_less)
{
    fleet_produce(f, 2, "t", 1);
    fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 600);
    for (int32_t id = 2; id <= 4; id++)
        fake_media_lose(fake_wire_media(fleet_wire(f, id)), topic.id, 3, id == 2 ? 5 : 4);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 3 epoch 4 in-sync 3,4");
    ck_assert(!has_gap(2) && has_gap(3) && has_gap(4));
    fleet_pass_ms(f, A_MINUTE_MS);
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..5/5");
}
END_TEST

/* Retention has taken the first of the leader's two damaged records from the followers,
 * or both. */
START_TEST(a_leader_gives_way_to_replicas_that_begin_within_its_damage)
{
    const bool have_some = _i == 0;

    for (int i = 0; i < 3; i++)
        fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 600);
    fake_media_mood(fake_wire_media(fleet_wire(f, 2)))->trims = TRIM_REFUSED;
    for (int32_t id = 3; id <= 4; id++)
        log_trim(fleet_partition(f, id, "t")->log, have_some ? 4 : 5);
    fake_media_lose(fake_wire_media(fleet_wire(f, 2)), topic.id, 3, 5);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert_str_eq(fleet_tell(f, "t"), have_some ? "leader 3 epoch 4 in-sync 2,3,4"
                                                   : "leader 2 epoch 3 in-sync 2,3,4");
    ck_assert_str_eq(fleet_log(f, 2, "t"), have_some ? "4..6/6" : "0..6/6");
}
END_TEST

/* The fake store repairs nothing in place, so the leader stays damaged. The follower has
 * the only copy of that range, and keeps it. */
START_TEST(a_replica_is_not_given_up_at_once_for_a_damaged_leader)
{
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "1");
    for (int i = 0; i < 3; i++)
        fleet_produce(f, 2, "u", 1);
    fleet_pass_ms(f, 600);
    topic = fleet_partition(f, 2, "u")->topic_id;
    lose(3);
    fleet_pass_ms(f, 2500);
    ck_assert(fleet_partition(f, 3, "u")->healing.needs_copy);
    fake_media_lose(fake_wire_media(fleet_wire(f, 2)), topic.id, 2, 3);
    fleet_pass_ms(f, 2 * A_MINUTE_MS);
    ck_assert(fleet_partition(f, 2, "u")->damaged_ms > 0);
    ck_assert(fleet_partition(f, 3, "u")->damaged_ms > 0);
}
END_TEST

/* A topic that is deleted takes what is left of it along. */
START_TEST(a_damaged_log_goes_with_its_topic)
{
    size_t logs;

    for (int32_t id = 4; id > 1; id--)
        fleet_stop(f, id);
    damage(2, true);
    fleet_start(f, 2);
    fleet_pass_ms(f, CATCH_UP_MS);
    logs = fake_media_logs(fake_wire_media(fleet_wire(f, 2)));
    ask_delete(fleet_wire(f, 1), "t");
    fleet_pass_ms(f, 1000);
    ck_assert_uint_eq(fake_media_logs(fake_wire_media(fleet_wire(f, 2))), logs - 1);
    ck_assert_uint_eq(offline(2), 0);
}
END_TEST

START_TEST(a_follower_refuses_a_compressed_batch)
{
    const struct ask_batch batch = {.records = 2, .bytes = 200, .codec = CODEC_ZSTD};

    ask_produce(fleet_wire(f, 3),
                &(struct ask_produce){"t", .acks = -1, .batches = &batch, .count = 1});
    fleet_pass_ms(f, 10);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(fleet_wire(f, 3)), "error=NOT_LEADER"));
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}
END_TEST

/* Broker 3 follows, and broker 1 has no replica. */
START_TEST(only_a_leader_answers_that_its_disk_is_full)
{
    fake_wire_said(fleet_wire(f, 2));
    for (int32_t id = 1; id <= 3; id++) {
        fake_media_mood(fake_wire_media(fleet_wire(f, id)))->full = true;
        fleet_produce(f, id, "t", 1);
    }
    fleet_pass_ms(f, 10);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(fleet_wire(f, 1)), "error=NOT_LEADER"));
    ck_assert_ptr_nonnull(strstr(fake_wire_said(fleet_wire(f, 2)), "error=DISK_FULL"));
    ck_assert_ptr_nonnull(strstr(fake_wire_said(fleet_wire(f, 3)), "error=NOT_LEADER"));
    fleet_cut(f, 2, 1);
    fleet_cut(f, 2, 3);
    fleet_cut(f, 2, 4);
    fleet_pass_ms(f, 2500);
    fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 10);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(fleet_wire(f, 2)), "error=NOT_LEADER"));
}
END_TEST

static void add(TCase *c, void (*setup)(void))
{
    tcase_add_checked_fixture(c, setup, end);
    tcase_add_test(c, only_a_leader_answers_that_its_disk_is_full);
    tcase_add_test(c, a_damaged_replica_is_copied_anew);
    tcase_add_test(c, who_comes_back_with_a_damaged_log_does_not_lead);
    tcase_add_test(c, the_last_whole_replica_waits_for_its_files);
    tcase_add_test(c, a_damaged_tail_does_not_overwrite_the_whole_ones);
    tcase_add_test(c, the_doubtful_leads_when_nobody_else_comes);
    tcase_add_test(c, a_leader_that_lacks_records_is_copied_anew);
    tcase_add_test(c, a_follower_that_lacks_records_is_copied_anew);
    tcase_add_test(c, readers_pass_what_nobody_has);
    tcase_add_test(c, nothing_is_given_up_for_records_that_no_replica_has);
    tcase_add_test(c, a_replica_is_not_given_up_at_once_for_a_damaged_leader);
    tcase_add_test(c, a_leader_gives_way_to_replicas_that_lack_less);
    tcase_add_loop_test(c, a_leader_gives_way_to_replicas_that_begin_within_its_damage, 0,
                        2);
    tcase_add_test(c, a_damaged_log_goes_with_its_topic);
    tcase_add_test(c, a_follower_refuses_a_compressed_batch);
}

void add_tests(TCase *tc)
{
    add(tc, begin);
    add(another_case("two shards"), begin_on_two_shards);
}
