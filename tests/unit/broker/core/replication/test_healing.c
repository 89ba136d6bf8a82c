/* SPDX-License-Identifier: Apache-2.0
 *
 * What a damaged replica concludes from the answers of the others. Broker 2 leads. */
#include "broker/core/shard/node_state.h"
#include "broker/core/metadata/image.h"
#include "proto/record/build.h"
#include "storage/segment/damage.h"
#include "tests/support/fake_quarantine.h"
#include "tests/support/fake_store.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <limits.h>
#include <string.h>

enum { A_MINUTE_MS = 61000, REPLACED_MS = 12000, RECORDS = 6 };
/* The longest pause between two attempts, and the time in which enough of them fail for a
 * copy.
 */
enum { RETRY_MS = 1500, CONFIRMED_MS = 2500 };

static struct fleet *f;

static void create_topic(const char *name)
{
    fleet_create(f, name, (const int32_t[]){2, 3}, 2, "1");
    for (int i = 0; i < RECORDS; i++)
        fleet_produce(f, 2, name, 1);
    fleet_pass_ms(f, 600);
}

static void begin(void)
{
    f = fleet_new(3, 1);
    create_topic("t");
}

static void end(void)
{
    fake_repair_accept(false);
    fake_repair_end(STATUS_AGAIN);
    fleet_free(f);
}

static void lose(int32_t node_id, const char *name, int64_t from, int64_t next)
{
    fake_media_lose(fake_wire_media(fleet_wire(f, node_id)),
                    fleet_partition(f, node_id, name)->topic_id.id, from, next);
}

static bool is_damaged(int32_t node_id)
{
    return fleet_partition(f, node_id, "t")->damaged_ms > 0;
}

static bool readers_pass(const char *name, int64_t offset)
{
    struct log_read read = {
        .from = offset, .upto = RECORDS, .max_bytes = 1, .first_whole = true};
    const bool passes =
        log_read_hot(fleet_partition(f, 2, name)->log, &read) && !read.status;

    log_read_release(&read);
    return passes;
}

START_TEST(a_leader_whose_uncommitted_records_are_damaged_hands_over)
{
    fleet_cut(f, 2, 3);
    for (int i = 0; i < 2; i++)
        fleet_produce(f, 2, "t", 1);
    fleet_heal(f);
    lose(2, "t", RECORDS + 1, RECORDS + 2);
    fleet_pass_ms(f, 100);
    ck_assert(fleet_partition(f, 2, "t")->healing.needs_copy);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 3 epoch 3 in-sync 2,3");
    ck_assert(!is_damaged(2));
}
END_TEST

START_TEST(a_range_that_the_disk_does_not_take_needs_a_copy)
{
    fake_repair_accept(true);
    lose(3, "t", 0, 2);
    for (int ms = 0; ms < CONFIRMED_MS; ms += 10) {
        fleet_pass_ms(f, 10);
        fake_repair_end(STATUS_IO);
    }
    fake_repair_accept(false);
    ck_assert(fleet_partition(f, 3, "t")->healing.needs_copy);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert(!is_damaged(3));
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..6/6");
}
END_TEST

static enum status refusal;
static unsigned fetches_to_refuse;

static enum status refuse_fetches(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (m->descriptor != &leat__fetch_request__descriptor || fetches_to_refuse == 0)
        return STATUS_OK;
    fetches_to_refuse--;
    return refusal;
}

static void refuse_next_fetches(enum status status, unsigned count)
{
    refusal = status;
    fetches_to_refuse = count;
    fleet_filter_calls(f, refuse_fetches);
}

/* Both replicas stay in sync, and the damaged one writes the range in place. */
static void expect_repair_in_place(int32_t node_id)
{
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 2 epoch 2 in-sync 2,3");
    ck_assert(!fleet_partition(f, node_id, "t")->healing.needs_copy);
    ck_assert(fake_repair_end(STATUS_OK));
}

static const struct {
    int32_t damaged;
    enum status status;
    unsigned count; /* 1: the middle is the first to be answered; 2: the end */
} refusals[] = {
    {3, STATUS_UNKNOWN_TOPIC_OR_PARTITION, 1},
    {2, STATUS_NOT_LEADER, 1},
    {3, STATUS_UNREACHABLE, 2},
    {2, STATUS_TIMED_OUT, 2},
    {3, STATUS_STORAGE_FAILED, 1},
};

START_TEST(a_replica_that_begins_to_answer_during_an_attempt_causes_no_copy)
{
    fake_repair_accept(true);
    refuse_next_fetches(refusals[_i].status, refusals[_i].count);
    lose(refusals[_i].damaged, "t", 1, 4);
    expect_repair_in_place(refusals[_i].damaged);
}
END_TEST

START_TEST(a_write_that_fails_once_causes_no_copy)
{
    fake_repair_accept(true);
    lose(3, "t", 1, 4);
    fleet_pass_ms(f, 100);
    ck_assert(fake_repair_end(STATUS_IO));
    expect_repair_in_place(3);
}
END_TEST

/* 0: a part of the range is repaired between the failures. 1: the leader does not answer
 * between them. */
START_TEST(only_consecutive_failures_lead_to_a_copy)
{
    fake_repair_accept(true);
    lose(3, "t", 1, 4);
    for (int i = 0; i < 10; i++) {
        fleet_pass_ms(f, 2 * RETRY_MS);
        refuse_next_fetches(STATUS_UNREACHABLE, _i == 1 ? 3 : 0);
        ck_assert(fake_repair_end(STATUS_IO));
        fleet_pass_ms(f, RETRY_MS);
        ck_assert(_i == 1 || fake_repair_end(STATUS_OK));
    }
    expect_repair_in_place(3);
}
END_TEST

/* The follower answers once, shortly before readers would pass the gap. */
START_TEST(readers_wait_again_when_a_replica_shows_the_range)
{
    refuse_next_fetches(STATUS_UNREACHABLE, UINT_MAX);
    lose(2, "t", 1, 4);
    fleet_pass_ms(f, A_MINUTE_MS - 5000);
    refuse_next_fetches(STATUS_UNREACHABLE, 1);
    while (fetches_to_refuse > 0)
        fleet_pass_ms(f, 100);
    refuse_next_fetches(STATUS_UNREACHABLE, UINT_MAX);
    fleet_pass_ms(f, A_MINUTE_MS / 2);
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 2 epoch 2 in-sync 2,3");
    ck_assert(!readers_pass("t", 1));
    fleet_pass_ms(f, A_MINUTE_MS / 2 + RETRY_MS);
    ck_assert(readers_pass("t", 1));
}
END_TEST

START_TEST(readers_wait_for_a_repair_that_may_work_later)
{
    int attempts = 0;

    fake_repair_accept(true);
    lose(2, "t", 1, 2);
    for (int second = 0; second < 90; second++) {
        fleet_pass_ms(f, 1000);
        attempts += fake_repair_end(_i == 0 ? STATUS_AGAIN : STATUS_NO_SPACE);
    }
    ck_assert_int_ge(attempts, 30);
    ck_assert(!readers_pass("t", 1));
    ck_assert_str_eq(fleet_tell(f, "t"), "leader 2 epoch 2 in-sync 2,3");
}
END_TEST

START_TEST(readers_wait_while_another_partition_is_being_repaired)
{
    create_topic("u");
    fake_repair_accept(true);
    lose(2, "u", 1, 2);
    fleet_pass_ms(f, 100);
    lose(2, "t", 1, 2);
    fleet_pass_ms(f, 2 * A_MINUTE_MS);
    ck_assert(!readers_pass("t", 1));
}
END_TEST

/* Each attempt takes longer than the pause before that partition's next one. */
START_TEST(slow_repairs_take_turns)
{
    const char *const names[] = {"t", "u", "v"};

    create_topic("u");
    create_topic("v");
    fake_repair_accept(true);
    for (int i = 0; i < 3; i++)
        lose(2, names[i], 1, 2);
    for (int attempt = 0; attempt < 3; attempt++) {
        fleet_pass_ms(f, 1000);
        ck_assert(fake_repair_end(STATUS_AGAIN));
    }
    for (int i = 0; i < 3; i++)
        ck_assert_int_gt(fleet_partition(f, 2, names[i])->healing.retry_ms, 0);
}
END_TEST

START_TEST(readers_wait_again_when_more_damage_is_found)
{
    lose(2, "t", 1, 2);
    lose(3, "t", 1, 3);
    fleet_pass_ms(f, A_MINUTE_MS + 1000);
    ck_assert(readers_pass("t", 1));
    lose(2, "t", 1, 3);
    ck_assert(!readers_pass("t", 2));
    fleet_pass_ms(f, A_MINUTE_MS + 1000);
    ck_assert(readers_pass("t", 2));
}
END_TEST

static Leat__FetchResult forged;
static unsigned forged_answers;

/* Once broker 3 is out of sync, its leader's answers begin with `forged`. */
static enum status forge_leader_answer(int32_t caller, int32_t callee,
                                       ProtobufCMessage *m)
{
    Leat__FetchResult *r;

    if (m->descriptor != &leat__fetch_response__descriptor ||
        fleet_partition(f, 3, "t")->unneeded_ms == 0)
        return STATUS_OK;
    r = ((Leat__FetchResponse *)(void *)m)->topics[0]->partitions[0];
    if (forged_answers++ == 0 || forged.error == STATUS_STORAGE_FAILED) {
        r->error = forged.error;
        r->log_start = forged.log_start;
    }
    return STATUS_OK;
}

static void lose_on_the_follower(enum status error, int64_t log_start)
{
    forged = (Leat__FetchResult){.error = (int32_t)error, .log_start = log_start};
    forged_answers = 0;
    fleet_filter_calls(f, forge_leader_answer);
    lose(3, "t", 1, 2);
    fleet_pass_ms(f, REPLACED_MS);
}

START_TEST(what_the_leader_has_trimmed_is_not_checked)
{
    lose_on_the_follower(STATUS_OFFSET_OUT_OF_RANGE, 4);
    ck_assert_uint_eq(forged_answers, 2);
    ck_assert(!is_damaged(3));
}
END_TEST

START_TEST(the_check_ends_where_the_leaders_log_does)
{
    lose_on_the_follower(STATUS_OFFSET_OUT_OF_RANGE, 0);
    ck_assert_uint_eq(forged_answers, 1);
    ck_assert(!is_damaged(3));
}
END_TEST

START_TEST(a_log_is_kept_while_the_leader_cannot_be_read)
{
    lose_on_the_follower(STATUS_STORAGE_FAILED, 0);
    fleet_pass_in_steps(f, 25 * A_MINUTE_MS, 100);
    ck_assert(is_damaged(3));
    ck_assert_ptr_nonnull(strstr(fake_wire_logged(fleet_wire(f, 3)), "replica_kept"));
    fleet_filter_calls(f, NULL);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert(!is_damaged(3));
}
END_TEST

static const struct {
    int64_t base_offset;
    int level;
    bool is_intact, needs_copy;
} answers[] = {
    {1, 2, true, true},  {1, 2, false, false}, {0, 3, true, false},
    {4, 2, true, false}, {4, 3, true, true},
};

/* Offsets 1 to 3 are damaged. Each question gets the same batch of one record. */
START_TEST(only_an_answer_that_shows_the_range_leads_to_a_copy)
{
    struct build b;
    struct bytes batch;
    uint8_t *bytes;

    build_init(&b);
    build_begin(&b);
    build_add(&b, 1, bytes_of("k"), bytes_of("v"), NULL, 0);
    ck_assert_int_eq(
        build_finish(&b, CODEC_NONE, (struct build_producer){-1, -1, -1}, &batch),
        STATUS_OK);
    bytes = (uint8_t *)(uintptr_t)batch.data;
    batch_stamp(bytes, answers[_i].base_offset, 2);
    bytes[batch.len - 2] ^= !answers[_i].is_intact;
    fake_wire_node(fleet_wire(f, 3), 0)->image->level = answers[_i].level;
    fleet_forge_records(f, batch);
    lose(3, "t", 1, 4);
    fleet_pass_ms(f, CONFIRMED_MS);
    ck_assert_int_eq(fleet_partition(f, 3, "t")->healing.needs_copy,
                     answers[_i].needs_copy);
    fleet_forge_records(f, (struct bytes){0});
    build_release(&b);
}
END_TEST

START_TEST(a_log_is_kept_if_the_leader_has_an_empty_batch_for_lost_records)
{
    static uint8_t fill[BATCH_HEADER];

    lose(3, "t", 1, 2);
    fleet_pass_ms(f, CONFIRMED_MS);
    ck_assert(fleet_partition(f, 3, "t")->healing.needs_copy);
    damage_fill(fill, 0, RECORDS, 2);
    fleet_forge_records(f, (struct bytes){fill, sizeof fill});
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert(is_damaged(3));
}
END_TEST

/* 0: intact and in sync. 1: damaged. 2: its broker is down during the move. */
START_TEST(a_moved_replica_goes_to_the_quarantine_unless_it_was_in_sync)
{
    const unsigned before = fake_quarantined;

    if (_i == 1)
        lose(3, "t", 1, 2);
    if (_i == 2)
        fleet_stop(f, 3);
    fleet_pass_ms(f, 100);
    fleet_move(f, "t", (const int32_t[]){2}, 1);
    fleet_pass_ms(f, 1000);
    if (_i == 2)
        fleet_start(f, 3);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert_ptr_null(fleet_partition(f, 3, "t"));
    ck_assert_uint_eq(fake_quarantined - before, _i > 0);
}
END_TEST

START_TEST(a_leader_keeps_its_log_if_the_other_replica_returns_without_the_range)
{
    lose(2, "t", 1, 2);
    for (int ms = 0; !fleet_partition(f, 2, "t")->healing.needs_copy; ms++) {
        ck_assert_int_lt(ms, CONFIRMED_MS);
        fleet_pass_ms(f, 1);
    }
    lose(2, "t", 1, 2); /* the wait before the controller is told begins again */
    fleet_cut(f, 3, 1);
    fleet_cut(f, 3, 2);
    fleet_pass_ms(f, 4000);
    lose(3, "t", 1, 2);
    fleet_heal(f);
    fleet_pass_ms(f, REPLACED_MS);
    ck_assert(is_damaged(2));
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 2"));
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "in-sync 2,3"));
}
END_TEST

START_TEST(a_consumer_hears_that_its_offset_was_trimmed_during_the_read)
{
    struct fake_wire *w = fleet_wire(f, 2);
    struct fake_media_mood *mood = fake_media_mood(fake_wire_media(w));
    const Leat__FetchResponse *a;

    mood->cold = mood->held = true;
    ask_fetch_from(w, "t", 0, 0);
    fake_wire_run(w);
    log_trim(fleet_partition(f, 2, "t")->log, 3);
    mood->held = false;
    fake_wire_run(w);
    a = (const void *)fake_wire_answer(w);
    ck_assert_int_eq(a->topics[0]->partitions[0]->error, STATUS_OFFSET_OUT_OF_RANGE);
}
END_TEST

START_TEST(a_consumer_hears_of_a_read_that_the_disk_fails)
{
    struct fake_wire *w = fleet_wire(f, 2);
    struct fake_media_mood *mood = fake_media_mood(fake_wire_media(w));
    const Leat__FetchResponse *a;

    mood->cold = mood->unreadable = true;
    ask_fetch_from(w, "t", 0, 0);
    fake_wire_run(w);
    a = (const void *)fake_wire_answer(w);
    ck_assert_int_eq(a->topics[0]->partitions[0]->error, STATUS_STORAGE_FAILED);
}
END_TEST

/* What broker 2 has answered after `ms`; a fetch waits for 500. */
static const char *fetch_after(int64_t offset, int64_t ms)
{
    fake_wire_said(fleet_wire(f, 2));
    ask_fetch_from(fleet_wire(f, 2), "u", 0, offset);
    fleet_pass_ms(f, ms);
    return fake_wire_said(fleet_wire(f, 2));
}

START_TEST(a_leader_that_restarts_alone_does_not_show_an_empty_partition)
{
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "2");
    fleet_produce(f, 2, "u", 3);
    fleet_pass_ms(f, 600);
    fleet_freeze(f, 3, true);
    fleet_produce(f, 2, "u", 2);
    fleet_pass_ms(f, 5000);
    ck_assert_ptr_null(strstr(fetch_after(3, 600), "error"));
    fleet_stop(f, 2);
    fleet_start(f, 2);
    fleet_pass_in_steps(f, 35000, 10); /* it waits 30 s for the other replica */
    ck_assert_str_eq(fleet_log(f, 2, "u"), "0..3/5");
    ck_assert_ptr_nonnull(strstr(fetch_after(0, 1), "[0..2]"));
    ck_assert_str_eq(fetch_after(3, 400), "");
    ck_assert_ptr_nonnull(strstr(fetch_after(3, 600), "error=OFFSET_NOT_AVAILABLE"));
    fleet_freeze(f, 3, false);
    fleet_pass_ms(f, 5000);
    ck_assert_ptr_nonnull(strstr(fetch_after(3, 1), "[3..4]"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_leader_whose_uncommitted_records_are_damaged_hands_over);
    tcase_add_test(tc, a_range_that_the_disk_does_not_take_needs_a_copy);
    tcase_add_loop_test(tc,
                        a_replica_that_begins_to_answer_during_an_attempt_causes_no_copy,
                        0, sizeof refusals / sizeof refusals[0]);
    tcase_add_test(tc, a_write_that_fails_once_causes_no_copy);
    tcase_add_loop_test(tc, only_consecutive_failures_lead_to_a_copy, 0, 2);
    tcase_add_test(tc, readers_wait_again_when_a_replica_shows_the_range);
    tcase_add_loop_test(tc, readers_wait_for_a_repair_that_may_work_later, 0, 2);
    tcase_add_test(tc, readers_wait_while_another_partition_is_being_repaired);
    tcase_add_loop_test(tc, a_moved_replica_goes_to_the_quarantine_unless_it_was_in_sync,
                        0, 3);
    tcase_add_test(tc, a_consumer_hears_of_a_read_that_the_disk_fails);
    tcase_add_test(tc, a_leader_that_restarts_alone_does_not_show_an_empty_partition);
    tcase_add_test(tc, slow_repairs_take_turns);
    tcase_add_test(tc, readers_wait_again_when_more_damage_is_found);
    tcase_add_test(tc, what_the_leader_has_trimmed_is_not_checked);
    tcase_add_test(tc, the_check_ends_where_the_leaders_log_does);
    tcase_add_test(tc, a_log_is_kept_while_the_leader_cannot_be_read);
    tcase_add_loop_test(tc, only_an_answer_that_shows_the_range_leads_to_a_copy, 0,
                        sizeof answers / sizeof answers[0]);
    tcase_add_test(tc, a_log_is_kept_if_the_leader_has_an_empty_batch_for_lost_records);
    tcase_add_test(tc,
                   a_leader_keeps_its_log_if_the_other_replica_returns_without_the_range);
    tcase_add_test(tc, a_consumer_hears_that_its_offset_was_trimmed_during_the_read);
}
