/* SPDX-License-Identifier: Apache-2.0
 *
 * What a follower does with each kind of answer. Its log has epoch 1 up to offset 4 and
 * epoch 3 up to offset 8. */
#include "broker/core/replication/fetcher_inner.h"
#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static struct partition *p;
static struct following *g;
static Leat__ReplicaFetchResult result;

static void setup(void)
{
    scene_open(1);
    p = scene.records[0].local;
    g = p->following;
    scene_fill(p, 1, 4);
    scene_fill(p, 3, 8);
    g->acked = 8;
    leat__replica_fetch_result__init(&result);
    result.diverging_end = -1;
}

static void leave_in_sync(void)
{
    scene.records[0].in_sync_count = 2;
}

static void take_empty(void)
{
    following_take(g, &result, (struct bytes){0});
}

static void take_divergence(int32_t epoch, int64_t end)
{
    result.diverging_epoch = epoch;
    result.diverging_end = end;
    take_empty();
}

static void take_out_of_range(int64_t start)
{
    struct slice producers = producers_pack(NULL, start);

    result.error = STATUS_OFFSET_OUT_OF_RANGE;
    result.log_start = start;
    following_take(g, &result, (struct bytes){producers.data, producers.len});
    slice_release(&producers);
}

static bool pauses_up_to(int64_t most_ms)
{
    const int64_t ms = g->retry_ms - scene.node.now.mono_ms;

    return ms >= most_ms / 2 && ms <= most_ms;
}

static bool has_deleted(enum deletion_reason reason, int64_t from, int64_t to)
{
    return scene.deleted_for == reason && scene.deleted_from == from &&
           scene.deleted_to == to;
}

START_TEST(the_truncation_point_is_the_end_of_the_common_epoch)
{
    ck_assert_int_eq(fetcher_cut(p->log, 0, 6), 0);
    ck_assert_int_eq(fetcher_cut(p->log, 1, 2), 2);
    ck_assert_int_eq(fetcher_cut(p->log, 1, 6), 4);
    ck_assert_int_eq(fetcher_cut(p->log, 2, 2), 4);
}
END_TEST

START_TEST(errors_are_retried_with_a_growing_pause)
{
    result.error = STATUS_OFFSET_OUT_OF_RANGE; /* without the producer table */
    for (int64_t ms = 2; ms <= 1024; ms *= 2) {
        take_empty();
        ck_assert(pauses_up_to(ms < 128 ? ms : 128));
    }
    ck_assert(!g->validated);
}
END_TEST

START_TEST(a_tail_is_quarantined_unless_it_is_known_to_be_uncommitted)
{
    partition_told(p, _i == 1 ? 0 : 4);
    if (_i == 2)
        leave_in_sync();
    p->recovering = _i == 3;
    take_divergence(1, 4);
    ck_assert_int_eq(log_end(p->log), 4);
    ck_assert_uint_eq(scene.quarantined_tails, _i > 0);
    ck_assert(has_deleted(_i == 3 ? DELETION_UNCLEAN_ELECTION : DELETION_DIVERGED, 4, 8));
    ck_assert_int_eq(g->acked, -1);
}
END_TEST

START_TEST(nothing_is_deleted_while_the_quarantine_is_busy)
{
    leave_in_sync();
    fake_quarantine_is_busy = true;
    if (_i)
        take_divergence(1, 4);
    else
        take_out_of_range(20);
    ck_assert_int_eq(log_end(p->log), 8);
    ck_assert(pauses_up_to(2));
}
END_TEST

START_TEST(committed_records_go_only_for_a_later_unclean_election)
{
    const bool is_accepted = _i >= 2;

    partition_told(p, 4);
    scene.records[0].unclean_epoch = _i;
    take_divergence(1, 2);
    ck_assert_int_eq(log_end(p->log), is_accepted ? 2 : 8);
    ck_assert_int_eq(scene.held, is_accepted ? 2 : 4);
    ck_assert_int_eq(p->told_watermark, scene.held);
    ck_assert_int_eq(scene.conflicts, !is_accepted);
    ck_assert_str_eq(scene.event, is_accepted ? "" : "replica_stuck");
    take_divergence(0, -1);
    ck_assert_int_eq(scene.conflicts, 0);
    ck_assert(!p->recovering);
}
END_TEST

START_TEST(records_committed_since_an_unclean_election_stay)
{
    scene.image.level = LEVEL_OF_CONFLICTS - 1 + _i;
    scene.records[0].unclean_epoch = 3;
    partition_told(p, 6);
    take_divergence(1, 4);
    ck_assert(g->stuck);
    ck_assert_int_eq(log_end(p->log), 8);
    ck_assert_int_eq(scene.conflicts, _i);
}
END_TEST

START_TEST(a_divergence_at_the_end_stops_replication)
{
    take_divergence(3, 8);
    ck_assert(g->stuck);
    ck_assert_int_eq(scene.conflicts, 0);
}
END_TEST

START_TEST(a_truncation_into_compacted_records_restarts_the_log)
{
    leave_in_sync();
    log_accept_gaps(p->log, 4 + _i, 0, 0);
    result.log_start = 2;
    take_divergence(1, 4);
    ck_assert_int_eq(log_end(p->log), _i ? 0 : 4);
}
END_TEST

START_TEST(a_log_restarts_only_outside_the_in_sync_replicas)
{
    take_out_of_range(20);
    ck_assert_int_eq(log_end(p->log), 8);
    ck_assert(pauses_up_to(BACKOFF_MOST_MS));
    leave_in_sync();
    p->start_due = 30;
    take_out_of_range(20);
    ck_assert(has_deleted(DELETION_OUT_OF_RANGE, 0, 8));
    ck_assert_int_eq(log_start(p->log), 20);
    ck_assert_int_eq(scene.held, 20);
    ck_assert_int_eq(p->start_due, 0);
    ck_assert_int_eq(g->retry_ms, 0);
    ck_assert_int_eq(g->acked, -1);
}
END_TEST

START_TEST(committed_records_after_the_leaders_start_conflict_unless_compacted)
{
    leave_in_sync();
    partition_told(p, 6);
    result.sparse_end = _i == 1 ? 6 : 5;
    take_out_of_range(_i == 2 ? 6 : 4);
    ck_assert_int_eq(scene.conflicts, _i == 0);
    ck_assert_int_eq(log_end(p->log) == 8, _i == 0);
}
END_TEST

/* The leader has removed tombstones up to 9, or 8. An earlier one was as clean as this.
 */
static const struct {
    bool is_validated;
    int64_t known_buried_end, known_clean_end, buried_end, copied_clean_end;
    bool restarts;
} sources[] = {{false, 9, 0, 9, 0, true},  {true, 9, 0, 9, 0, false},
               {false, 0, 0, 8, 0, false}, {false, 0, 0, 9, 9, false},
               {false, 9, 0, 9, 8, true},  {true, 8, 0, 9, 0, true},
               {true, 9, 5, 9, 0, true}};

START_TEST(a_log_that_has_missed_tombstones_restarts)
{
    leave_in_sync();
    g->validated = sources[_i].is_validated;
    g->buried_end = p->log->buried_end = sources[_i].known_buried_end;
    g->clean_end = sources[_i].known_clean_end;
    p->log->clean_end = sources[_i].copied_clean_end;
    result.buried_end = sources[_i].buried_end;
    take_empty();
    ck_assert_int_eq(log_end(p->log), sources[_i].restarts ? 0 : 8);
    ck_assert_int_eq(has_deleted(DELETION_MISSED_TOMBSTONES, 0, 8), sources[_i].restarts);
}
END_TEST

/* Refused, undecided, refused while it is behind, refused but recorded in the metadata.
 */
START_TEST(the_leaders_start_is_verified_before_anything_goes)
{
    scene.media->mood.trims = _i == 1 ? TRIM_UNDECIDED : TRIM_REFUSED;
    scene.records[0].start = _i == 3 ? 6 : 4;
    scene.records[0].start_epoch = 3;
    result.log_start = 6;
    result.high_watermark = _i == 2 ? 20 : 8;
    take_empty();
    ck_assert_int_eq(log_start(p->log), _i == 3 ? 6 : 4);
    ck_assert_int_eq(p->refused_start, _i == 0 ? 6 : 0);
    ck_assert_int_eq(p->peer_start, 6);
    scene.media->mood.trims = TRIM_ALLOWED;
    take_empty();
    ck_assert_int_eq(log_start(p->log), _i == 3 ? 6 : 4);
    scene.node.now.mono_ms += 1000;
    take_empty();
    ck_assert_int_eq(log_start(p->log), 6);
}
END_TEST

static const struct {
    int64_t offset, sparse_end;
    int32_t epoch;
    bool is_taken;
} batches[] = {{8, 0, 3, true},  {8, 0, 5, true},   {8, 0, 2, false},
               {8, 0, 6, false}, {7, 0, 3, false},  {6, 12, 3, false},
               {9, 0, 3, false}, {12, 12, 3, true}, {13, 12, 3, false}};

START_TEST(a_batch_must_continue_the_offsets_and_epochs)
{
    result.sparse_end = batches[_i].sparse_end;
    following_take(g, &result, scene_batch(batches[_i].offset, batches[_i].epoch));
    ck_assert_int_eq(log_end(p->log), batches[_i].is_taken ? batches[_i].offset + 2 : 8);
    ck_assert_str_eq(scene.event, batches[_i].is_taken ? "" : "replica_bad_batch");
}
END_TEST

START_TEST(an_empty_log_takes_a_batch_that_spans_its_start)
{
    partition_reset(p, scene.node.store, 21, NULL);
    result.sparse_end = result.buried_end = 30;
    following_take(g, &result, scene_batch(19, 5));
    ck_assert_int_eq(log_start(p->log), 21);
    g->acked = 21;
    following_take(g, &result, scene_batch(20, 5));
    ck_assert_int_eq(log_start(p->log), 20);
    ck_assert_int_eq(log_sparse_end(p->log), 30);
    ck_assert(g->ack_due);
}
END_TEST

START_TEST(the_leaders_start_trims_only_committed_records)
{
    result.log_start = 6;
    result.high_watermark = 4;
    result.sparse_end = 8;
    take_empty();
    ck_assert(has_deleted(DELETION_LEADER_START, 0, 4));
    result.high_watermark = 8;
    take_empty();
    take_empty();
    ck_assert(has_deleted(DELETION_LEADER_START, 4, 6));
    ck_assert_int_eq(log_sparse_end(p->log), 0);
}
END_TEST

START_TEST(a_full_follower_learns_what_is_committed_and_deletes_nothing)
{
    static const int64_t committed[] = {6, 4, 2};

    log_mark_committed(p->log, 4);
    scene.records[0].unclean_epoch = 5;
    result.high_watermark = 6;
    result.diverging_epoch = _i == 1 ? 3 : 1;
    result.diverging_end = _i == 0 ? -1 : _i == 1 ? 6 : 2;
    following_take_without_room(g, &result);
    ck_assert_int_eq(p->high_watermark, committed[_i]);
    ck_assert_int_eq(log_end(p->log), 8);
    ck_assert(pauses_up_to(BACKOFF_MOST_MS));
}
END_TEST

START_TEST(only_an_added_replica_that_lags_is_throttled)
{
    struct image_partition *record = &scene.records[0];

    record->adding = &record->replicas[2];
    record->adding_count = _i != 2;
    record->in_sync_count = _i == 3 ? 3 : 2;
    record->move_rate = _i == 1 ? 0 : SCENE_BATCH_BYTES;
    if (_i == 1)
        scene.config.values[CONFIG_FOLLOWER_RATE].number = SCENE_BATCH_BYTES;
    result.high_watermark = _i == 4 ? 10 : 11;
    following_take(g, &result, scene_batch(8, 5));
    ck_assert_int_eq(g->retry_ms, _i < 2 ? scene.node.now.mono_ms + 1000 : 0);
}
END_TEST

START_TEST(the_shards_that_share_a_rate_are_counted_once_a_second)
{
    struct throttle t = {0};

    scene_close();
    scene_open(3);
    ck_assert_int_eq(throttle_sharers(&t, &scene.image, 1, 4, 0), 1);
    scene.image.tally.moving = 2;
    for (int i = 0; i < 2; i++) {
        scene.records[i].adding = &scene.records[i].replicas[2];
        scene.records[i].adding_count = 1;
        scene.records[i].in_sync_count = 2;
    }
    ck_assert_int_eq(throttle_sharers(&t, &scene.image, 1, 4, 999), 1);
    ck_assert_int_eq(throttle_sharers(&t, &scene.image, 1, 4, 1000), 2);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_test(tc, the_truncation_point_is_the_end_of_the_common_epoch);
    tcase_add_test(tc, errors_are_retried_with_a_growing_pause);
    tcase_add_loop_test(tc, a_tail_is_quarantined_unless_it_is_known_to_be_uncommitted, 0,
                        4);
    tcase_add_loop_test(tc, nothing_is_deleted_while_the_quarantine_is_busy, 0, 2);
    tcase_add_loop_test(tc, committed_records_go_only_for_a_later_unclean_election, 0, 5);
    tcase_add_loop_test(tc, records_committed_since_an_unclean_election_stay, 0, 2);
    tcase_add_test(tc, a_divergence_at_the_end_stops_replication);
    tcase_add_loop_test(tc, a_truncation_into_compacted_records_restarts_the_log, 0, 2);
    tcase_add_test(tc, a_log_restarts_only_outside_the_in_sync_replicas);
    tcase_add_loop_test(
        tc, committed_records_after_the_leaders_start_conflict_unless_compacted, 0, 3);
    tcase_add_loop_test(tc, a_log_that_has_missed_tombstones_restarts, 0,
                        sizeof sources / sizeof *sources);
    tcase_add_loop_test(tc, the_leaders_start_is_verified_before_anything_goes, 0, 4);
    tcase_add_loop_test(tc, a_batch_must_continue_the_offsets_and_epochs, 0,
                        sizeof batches / sizeof *batches);
    tcase_add_test(tc, an_empty_log_takes_a_batch_that_spans_its_start);
    tcase_add_test(tc, the_leaders_start_trims_only_committed_records);
    tcase_add_loop_test(tc, a_full_follower_learns_what_is_committed_and_deletes_nothing,
                        0, 3);
    tcase_add_loop_test(tc, only_an_added_replica_that_lags_is_throttled, 0, 5);
    tcase_add_test(tc, the_shards_that_share_a_rate_are_counted_once_a_second);
}
