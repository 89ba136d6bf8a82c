/* SPDX-License-Identifier: Apache-2.0
 *
 * What moves a replica's log start. It follows broker 2, and has 8 records of epoch 5. */
#include "broker/core/records/replica_start.h"
#include "broker/core/replication/fetcher_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static const struct retention_limits unlimited = {-1, -1};
static struct partition *p;

static void setup(void)
{
    scene_open(1);
    p = scene.records[0].local;
    scene_fill(p, 5, 8);
    scene.records[0].start_epoch = 5;
}

static void advance_with_verdict(enum trim_verdict verdict)
{
    scene.media->mood.trims = verdict;
    scene.node.now.mono_ms += 1000;
    replica_start_advance(&scene.node, p);
}

static const struct {
    int32_t leader;
    bool is_in_sync, is_full;
    int64_t limit;
} roles[] = {{1, true, false, INT64_MAX}, {3, true, false, 4},
             {3, true, true, 4},          {3, false, false, 4},
             {3, false, true, INT64_MAX}, {-1, false, false, 4},
             {-1, false, true, INT64_MAX}};

START_TEST(a_followers_retention_stops_at_its_leaders_start)
{
    partition_told(p, 8);
    replica_start_note_peer(p, 4, unlimited);
    scene.records[0].in_sync_count = 2 + roles[_i].is_in_sync;
    scene_elect(roles[_i].leader);
    scene.media->mood.full = roles[_i].is_full;
    advance_with_verdict(TRIM_UNDECIDED);
    ck_assert_int_eq(p->log->expiry_limit, roles[_i].limit);
}
END_TEST

START_TEST(a_new_leader_completes_a_deletion_that_it_was_verifying)
{
    partition_told(p, 8);
    replica_start_note_peer(p, 6, (struct retention_limits){1000, -1});
    scene_elect(1);
    replica_start_note_peer(p, 0, unlimited);
    advance_with_verdict(TRIM_UNDECIDED);
    ck_assert_int_eq(log_start(p->log), 0);
    advance_with_verdict(_i ? TRIM_ALLOWED : TRIM_REFUSED);
    ck_assert_int_eq(log_start(p->log), _i ? 6 : 0);
    ck_assert_int_eq(p->refused_start, _i ? 0 : 6);
    ck_assert_int_eq(p->peer_limits.ms, _i ? 1000 : -1);
}
END_TEST

START_TEST(a_peers_start_does_not_apply_to_reused_offsets)
{
    partition_told(p, 8);
    replica_start_note_peer(p, 6, unlimited);
    advance_with_verdict(TRIM_UNDECIDED);
    p->recovering = true;
    if (_i)
        partition_truncate(p, 2);
    else
        partition_reset(p, scene.node.store, 2, NULL);
    scene_fill(p, 5, 8);
    partition_told(p, 8);
    advance_with_verdict(TRIM_ALLOWED);
    ck_assert_int_eq(log_start(p->log), 2);
}
END_TEST

/* An unclean election (_i == 1) removes the trim from the metadata. */
START_TEST(a_new_leader_trims_as_its_watermark_rises)
{
    partition_told(p, 2);
    scene.records[0].start = 5;
    scene_elect(1);
    ck_assert_int_eq(log_start(p->log), 2);
    scene.records[0].start = _i ? 0 : 5;
    scene_update(0);
    partition_raise(p, 8);
    ck_assert_int_eq(log_start(p->log), _i ? 2 : 5);
}
END_TEST

START_TEST(a_copy_never_shows_the_trimmed_part_of_its_first_batch)
{
    Leat__ReplicaFetchResult result = LEAT__REPLICA_FETCH_RESULT__INIT;

    scene.records[0].start = result.log_start = 21;
    result.high_watermark = 22;
    result.diverging_end = -1;
    partition_reset(p, scene.node.store, 21, NULL);
    following_take(p->following, &result, scene_batch(20, 5));
    ck_assert_int_eq(p->high_watermark, 20);
    scene_sync();
    ck_assert_int_eq(p->high_watermark, 22);
    ck_assert_int_eq(log_start(p->log), 21);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_loop_test(tc, a_followers_retention_stops_at_its_leaders_start, 0,
                        sizeof roles / sizeof roles[0]);
    tcase_add_loop_test(tc, a_new_leader_completes_a_deletion_that_it_was_verifying, 0,
                        2);
    tcase_add_loop_test(tc, a_peers_start_does_not_apply_to_reused_offsets, 0, 2);
    tcase_add_loop_test(tc, a_new_leader_trims_as_its_watermark_rises, 0, 2);
    tcase_add_test(tc, a_copy_never_shows_the_trimmed_part_of_its_first_batch);
}
