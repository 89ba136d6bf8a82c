/* SPDX-License-Identifier: Apache-2.0
 *
 * What a follower sends to its leader, and when. */
#include "broker/core/replication/fetcher_inner.h"
#include "proto/base/pace.h"
#include "proto/record/marker.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static struct partition *p;

static void setup(void)
{
    scene_open(1);
    p = scene.records[0].local;
}

static void reopen_with(int32_t partitions)
{
    scene_close();
    scene_open(partitions);
    p = scene.records[0].local;
}

/* Returns the number of calls in flight afterwards. */
static size_t turn_after(int64_t ms)
{
    scene_pass_ms(ms);
    fetchers_turn(scene.fetchers, scene.node.now);
    return scene.call_count;
}

static const Leat__ReplicaFetchRequest *sent_fetch(size_t index)
{
    ck_assert_uint_lt(index, scene.call_count);
    ck_assert_int_eq(scene.calls[index]->api, RPC_REPLICA_FETCH);
    return scene_request(index);
}

/* The records are for the first partition of the oldest fetch. */
static void answer_fetch(struct bytes records)
{
    Leat__ReplicaFetchResponse a = LEAT__REPLICA_FETCH_RESPONSE__INIT;
    Leat__ReplicaFetchResult idle = LEAT__REPLICA_FETCH_RESULT__INIT, first;
    Leat__ReplicaFetchResult *list[SCENE_PARTITIONS_MAX];

    idle.diverging_end = -1;
    first = idle;
    first.batch_bytes = (uint32_t)records.len;
    a.partitions = list;
    a.n_partitions = sent_fetch(0)->n_partitions;
    for (size_t i = 0; i < a.n_partitions; i++)
        list[i] = i == 0 ? &first : &idle;
    scene_answer(&a.base, records);
}

static void answer_all_empty(void)
{
    while (scene.call_count > 0)
        answer_fetch((struct bytes){0});
}

START_TEST(a_fetch_describes_the_log_and_waits_only_once_it_is_validated)
{
    scene_fill(p, 4, 6);
    partition_told(p, 2);
    log_trim(p->log, 2);
    p->log->durable = 4;
    ck_assert_uint_eq(turn_after(0), 1);
    ck_assert_int_eq(scene.calls[0]->to, 2);
    ck_assert_str_eq(
        scene_text(sent_fetch(0)),
        "node_id=1 broker_epoch=7 max_bytes=262144 partitions={topic_id=<16> "
        "leader_epoch=5 offset=6 last_epoch=4 durable=4 log_start=2 max_bytes=4194304}");
    ck_assert_int_eq(p->asked_epoch, 5);
    ck_assert_int_eq(scene_timer_ms(), -1);
    answer_all_empty();
    ck_assert_uint_eq(turn_after(120), 1);
    ck_assert_int_eq(sent_fetch(0)->max_wait_ms, 380);
    ck_assert_int_eq(scene.calls[0]->timeout_ms, 2380);
}
END_TEST

START_TEST(only_an_empty_log_from_an_earlier_epoch_doubts_its_producers)
{
    if (_i > 0)
        partition_reset(p, scene.node.store, 8, NULL);
    if (_i == 2)
        scene_elect(2);
    turn_after(0);
    ck_assert_int_eq(sent_fetch(0)->partitions[0]->doubts_producers, _i == 2);
}
END_TEST

START_TEST(a_bad_batch_is_reported_in_one_fetch)
{
    turn_after(0);
    answer_fetch(scene_batch(1, 5));
    ck_assert_uint_eq(turn_after(10), 0);
    ck_assert_int_ge(scene_timer_ms(), 490);
    turn_after(scene_timer_ms());
    ck_assert(sent_fetch(0)->partitions[0]->got_bad_batch);
    answer_all_empty();
    turn_after(0);
    ck_assert(!sent_fetch(0)->partitions[0]->got_bad_batch);
}
END_TEST

START_TEST(the_backoff_doubles_up_to_a_limit_and_a_success_resets_it)
{
    static const int64_t most_ms[] = {50, 100, 200, 400, 800, 1600, 1600, 1600};

    turn_after(0);
    for (size_t i = 0; i < 16; i++) {
        if (i == 8) {
            answer_all_empty();
            turn_after(0);
        }
        scene_fail(STATUS_UNREACHABLE);
        ck_assert_uint_eq(turn_after(0), 0);
        ck_assert_int_ge(scene_timer_ms(), most_ms[i % 8] / 2);
        ck_assert_int_le(scene_timer_ms(), most_ms[i % 8]);
        ck_assert_uint_eq(turn_after(scene_timer_ms() - 1), 0);
        ck_assert_uint_eq(turn_after(1), 1);
    }
}
END_TEST

START_TEST(the_timer_is_set_for_the_earliest_retry)
{
    reopen_with(3);
    scene.records[2].leader = _i ? 3 : 2;
    scene.records[2].leader_epoch++;
    scene_update(2);
    for (int64_t i = 0; i < 3; i++) {
        struct following *g = scene.records[i].local->following;

        g->retry_ms = scene.node.now.mono_ms + 100 * (i + 1);
        g->stuck = i == 0;
    }
    ck_assert_uint_eq(turn_after(0), 0);
    ck_assert_int_eq(scene_timer_ms(), 200);
    ck_assert_uint_eq(turn_after(200), 1);
    ck_assert_uint_eq(sent_fetch(0)->n_partitions, 1);
    ck_assert_int_eq(sent_fetch(0)->partitions[0]->partition, 1);
    ck_assert_int_eq(scene_timer_ms(), 100);
}
END_TEST

START_TEST(a_single_small_batch_is_acknowledged_by_the_next_fetch)
{
    turn_after(0);
    answer_fetch(scene_batch(0, 5));
    ck_assert_uint_eq(turn_after(0), 0);
    ck_assert_int_eq(scene_timer_ms(), 10);
    scene_sync();
    ck_assert_uint_eq(turn_after(0), 1);
    ck_assert_int_eq(sent_fetch(0)->partitions[0]->durable, 2);
    ck_assert_int_eq(scene_timer_ms(), -1);
    fetchers_durable(scene.fetchers, p);
    ck_assert_uint_eq(turn_after(0), 1);
}
END_TEST

START_TEST(several_batches_are_acknowledged_beside_the_next_fetch)
{
    struct writer two = writer_growing();

    write_bytes(&two, scene_batch(0, 5).data, SCENE_BATCH_BYTES);
    write_bytes(&two, scene_batch(2, 5).data, SCENE_BATCH_BYTES);
    turn_after(0);
    answer_fetch((struct bytes){two.data, two.len});
    writer_release(&two);
    ck_assert_uint_eq(turn_after(0), 1);
    scene_sync();
    ck_assert_uint_eq(turn_after(0), 2);
    ck_assert_str_eq(
        scene_text(scene_request(1)),
        "node_id=1 broker_epoch=7 partitions={topic_id=<16> leader_epoch=5 durable=4}");
    fetchers_durable(scene.fetchers, p);
    ck_assert(!((struct following *)p->following)->ack_due);

    /* One acknowledgement is in flight at a time. */
    answer_fetch(scene_batch(4, 5));
    ck_assert_uint_eq(turn_after(0), 2);
    scene_sync();
    ck_assert_uint_eq(turn_after(0), 2);
    scene_fail(STATUS_TIMED_OUT);
    ck_assert_uint_eq(turn_after(0), 2);
    ck_assert_int_eq(scene.calls[1]->api, RPC_REPLICA_ACK);
}
END_TEST

START_TEST(a_log_that_is_not_validated_is_not_acknowledged)
{
    turn_after(0);
    scene_fill(p, 4, 2);
    ck_assert_uint_eq(turn_after(0), 1);
}
END_TEST

START_TEST(an_answer_for_another_end_or_epoch_is_ignored)
{
    scene_fill(p, 4, _i ? 2 : 0);
    turn_after(0);
    if (_i)
        scene_elect(2);
    scene_fill(p, 4, 2);
    answer_fetch(scene_batch(2, 5));
    ck_assert_int_eq(log_end(p->log), 2);
    ck_assert_uint_eq(turn_after(10), 1);
}
END_TEST

START_TEST(an_answer_that_does_not_match_its_request_or_payload_is_a_failure)
{
    Leat__ReplicaFetchResponse a = LEAT__REPLICA_FETCH_RESPONSE__INIT;
    Leat__ReplicaFetchResult r = LEAT__REPLICA_FETCH_RESULT__INIT, *list[] = {&r, &r};

    r.diverging_end = -1;
    r.batch_bytes = (uint32_t)(SCENE_BATCH_BYTES + _i - 1);
    a.partitions = list;
    a.n_partitions = _i == 1 ? 2 : 1;
    turn_after(0);
    scene_answer(&a.base, scene_batch(0, 5));
    ck_assert_int_eq(log_end(p->log), 0);
    ck_assert_uint_eq(turn_after(10), 0);
    ck_assert_uint_eq(turn_after(40), 1);
}
END_TEST

START_TEST(fetching_is_retried_without_room_registration_or_address)
{
    scene.is_journal_full = _i == 0;
    scene.node.view.broker_epoch = _i == 1 ? -1 : 7;
    scene.image.broker_count = _i == 2 ? 1 : 3;
    ck_assert_uint_eq(turn_after(0), 0);
    ck_assert_int_eq(scene_timer_ms(), BACKOFF_LEAST_MS);
    scene.is_journal_full = false;
    scene.node.view.broker_epoch = 0;
    scene.image.broker_count = 3;
    ck_assert_uint_eq(turn_after(BACKOFF_LEAST_MS), 1);
}
END_TEST

START_TEST(fetching_ends_with_a_stop_a_needed_copy_or_the_leader)
{
    if (_i == 0)
        fetchers_stop(scene.fetchers);
    p->healing.needs_copy = _i == 1;
    if (_i == 2)
        scene_elect(-1);
    scene_update(0);
    ck_assert_uint_eq(turn_after(0), 0);
    ck_assert_int_eq(scene_timer_ms(), -1);
    ck_assert_int_eq(TAILQ_EMPTY(&scene.fetchers->list), _i > 0);
}
END_TEST

START_TEST(new_metadata_ends_only_the_pause_of_a_replica_that_is_being_added)
{
    ((struct following *)p->following)->retry_ms = scene.node.now.mono_ms + 100;
    scene.records[0].in_sync_count = 2;
    scene.records[0].adding = &scene.records[0].replicas[2];
    scene.records[0].adding_count = (size_t)_i;
    scene_update(0);
    ck_assert_uint_eq(turn_after(0), (size_t)_i);
}
END_TEST

START_TEST(the_size_of_a_fetch_follows_journal_disk_and_link)
{
    scene.journal_room = UINT64_C(1000) * FLIGHTS;
    turn_after(0);
    ck_assert_uint_eq(sent_fetch(0)->max_bytes, 1000);
    answer_all_empty();
    scene.journal_room = UINT64_MAX;
    scene.media->mood.full = true;
    turn_after(0);
    ck_assert_uint_eq(sent_fetch(0)->max_bytes, 1);
    answer_all_empty();
    ck_assert_uint_eq(turn_after(0), 1);
    scene.calls[0]->moving_ms = 5000;
    answer_fetch(scene_batch(0, 5));
    ck_assert_int_eq(log_end(p->log), 0);
    scene.media->mood.full = false;
    turn_after(BACKOFF_MOST_MS);
    ck_assert_uint_eq(sent_fetch(0)->max_bytes,
                      pace_piece(PACE_PIECE_FIRST, SCENE_BATCH_BYTES, 5000));
}
END_TEST

START_TEST(many_idle_partitions_are_divided_and_wait_until_different_times)
{
    reopen_with(160);
    turn_after(0);
    answer_all_empty();
    ck_assert_uint_eq(turn_after(0), 2);
    ck_assert_uint_eq(sent_fetch(0)->n_partitions, 160 / 8 + 64);
    ck_assert_uint_eq(sent_fetch(1)->n_partitions, 76);
    ck_assert_uint_eq(sent_fetch(1)->max_bytes, sent_fetch(0)->max_bytes / 2);
    ck_assert_int_eq(sent_fetch(0)->max_wait_ms, 500);
    ck_assert_int_eq(sent_fetch(1)->max_wait_ms, 500 - 500 / FLIGHTS);
}
END_TEST

START_TEST(a_busy_partition_among_many_is_fetched_alone_for_a_while)
{
    reopen_with(64 + _i);
    turn_after(0);
    answer_fetch(scene_batch(0, 5));
    ck_assert_uint_eq(turn_after(BUSY_MS - 1), _i ? 2 : 1);
    ck_assert_uint_eq(sent_fetch(0)->n_partitions, _i ? 1 : 64);
    ck_assert_int_eq(sent_fetch((size_t)_i)->max_wait_ms, 1);
    answer_all_empty();
    ck_assert_uint_eq(turn_after(1), 1);
}
END_TEST

START_TEST(fetches_and_acknowledgements_fit_into_a_frame)
{
    const Leat__ReplicaAckRequest *ack;

    reopen_with(3);
    scene.config.values[CONFIG_FRAME_BYTES_MAX].number = 256;
    turn_after(0);
    answer_all_empty();
    ck_assert_uint_eq(turn_after(0), 2);
    ck_assert_uint_eq(sent_fetch(0)->n_partitions, 2);
    for (int i = 0; i < 3; i++)
        scene_fill(scene.records[i].local, 5, 2);
    ck_assert_uint_eq(turn_after(0), 3);
    ack = scene_request(2);
    ck_assert_uint_eq(ack->n_partitions, 2);
    ck_assert_int_eq(ack->partitions[1]->partition, 1);
    scene_remove_partition(2);
    ck_assert(TAILQ_EMPTY(&TAILQ_FIRST(&scene.fetchers->list)->due));
}
END_TEST

/* _i sixteenths of the reserve are used, here and in the next two tests. */
START_TEST(records_may_use_a_quarter_of_the_reserve)
{
    scene_fill(p, 5, 2);
    scene.media->mood.reserve_used = (unsigned)_i;
    turn_after(0);
    ck_assert_int_eq(sent_fetch(0)->partitions[0]->max_bytes > MARKER_BYTES, _i <= 4);
    answer_fetch(scene_batch(2, 5));
    ck_assert_int_eq(log_end(p->log), _i <= 4 ? 4 : 2);
}
END_TEST

START_TEST(records_that_the_stable_end_waits_for_may_use_half_of_the_reserve)
{
    scene_fill(p, 5, 2);
    p->min_in_sync = p->in_sync_count + 1;
    scene.media->mood.reserve_used = (unsigned)_i;
    turn_after(0);
    answer_fetch(scene_batch(2, 5));
    ck_assert_int_eq(log_end(p->log), _i <= 8 ? 4 : 2);
    scene_sync();
    partition_told(p, log_end(p->log));
    turn_after(BACKOFF_MOST_MS);
    ck_assert_uint_eq(sent_fetch(0)->partitions[0]->max_bytes, MARKER_BYTES);
}
END_TEST

START_TEST(markers_may_use_all_but_a_sixteenth_of_the_reserve)
{
    uint8_t data[2 * MARKER_BYTES];

    for (int64_t i = 0; i < 2; i++) {
        marker_build((struct marker){PRODUCER_TRANSACTIONAL, 0, true}, 1000,
                     data + i * MARKER_BYTES);
        batch_stamp(data + i * MARKER_BYTES, i, 5);
    }
    scene.media->mood.reserve_used = (unsigned)_i;
    turn_after(0);
    answer_fetch((struct bytes){data, sizeof data});
    ck_assert_int_eq(log_end(p->log), _i <= 15 ? 2 : 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_test(tc, a_fetch_describes_the_log_and_waits_only_once_it_is_validated);
    tcase_add_loop_test(tc, only_an_empty_log_from_an_earlier_epoch_doubts_its_producers,
                        0, 3);
    tcase_add_test(tc, a_bad_batch_is_reported_in_one_fetch);
    tcase_add_test(tc, the_backoff_doubles_up_to_a_limit_and_a_success_resets_it);
    tcase_add_loop_test(tc, the_timer_is_set_for_the_earliest_retry, 0, 2);
    tcase_add_test(tc, a_single_small_batch_is_acknowledged_by_the_next_fetch);
    tcase_add_test(tc, several_batches_are_acknowledged_beside_the_next_fetch);
    tcase_add_test(tc, a_log_that_is_not_validated_is_not_acknowledged);
    tcase_add_loop_test(tc, an_answer_for_another_end_or_epoch_is_ignored, 0, 2);
    tcase_add_loop_test(
        tc, an_answer_that_does_not_match_its_request_or_payload_is_a_failure, 0, 3);
    tcase_add_loop_test(tc, fetching_is_retried_without_room_registration_or_address, 0,
                        3);
    tcase_add_loop_test(tc, fetching_ends_with_a_stop_a_needed_copy_or_the_leader, 0, 3);
    tcase_add_loop_test(
        tc, new_metadata_ends_only_the_pause_of_a_replica_that_is_being_added, 0, 2);
    tcase_add_test(tc, the_size_of_a_fetch_follows_journal_disk_and_link);
    tcase_add_test(tc, many_idle_partitions_are_divided_and_wait_until_different_times);
    tcase_add_loop_test(tc, a_busy_partition_among_many_is_fetched_alone_for_a_while, 0,
                        2);
    tcase_add_test(tc, fetches_and_acknowledgements_fit_into_a_frame);
    tcase_add_loop_test(tc, records_may_use_a_quarter_of_the_reserve, 4, 6);
    tcase_add_loop_test(
        tc, records_that_the_stable_end_waits_for_may_use_half_of_the_reserve, 8, 10);
    tcase_add_loop_test(tc, markers_may_use_all_but_a_sixteenth_of_the_reserve, 15, 17);
}
