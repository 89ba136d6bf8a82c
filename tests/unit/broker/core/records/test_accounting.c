/* SPDX-License-Identifier: Apache-2.0
 *
 * The metrics, memory, timers and limits of whole requests to a leader of two partitions.
 */
#include "broker/core/records/leader.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

#include <string.h>

static struct partition *p;
static struct request request;
static bool is_answered, has_memory;
static struct allowance *allowance; /* the last one asked for */

static void on_wire_answer(struct wire *wire, struct request *r)
{
    is_answered = true;
}

static bool on_wire_allow(struct wire *wire, struct allowance *a)
{
    allowance = a;
    return has_memory;
}

static void setup(void)
{
    scene_open(2);
    p = scene.records[1].local;
    scene_fill(p, 5, 4);
    partition_told(p, 4);
    scene_elect(1);
    scene.wire.answer = on_wire_answer;
    scene.wire.allow = on_wire_allow;
    request = (struct request){.node = &scene.node,
                               .client_id = "test",
                               .host = "h",
                               .peer = -1,
                               .arrived = scene.node.now};
    arena_init(&request.arena, 0);
    is_answered = false;
    has_memory = true;
}

static uint64_t metric_now(enum metric_id metric)
{
    return metric_get(&scene.metrics, metric);
}

/* An answered request leaves nothing behind. */
static void teardown(void)
{
    ck_assert(is_answered);
    ck_assert_int_eq(scene_timer_ms(), -1);
    ck_assert_uint_eq(metric_now(METRIC_PRODUCES_WAITING), 0);
    for (size_t i = 0; i < request.slice_count; i++)
        slice_release(&request.slices[i]);
    arena_release(&request.arena);
    scene_close();
}

static void send_produce(int32_t acks)
{
    static Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;
    static Leat__ProduceTopic topic = LEAT__PRODUCE_TOPIC__INIT, *topics = &topic;
    static Leat__ProducePartition part = LEAT__PRODUCE_PARTITION__INIT, *parts = &part;

    part.partition = 1;
    part.batch_bytes = SCENE_BATCH_BYTES;
    topic.name = "t";
    topic.partitions = &parts;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    q.acks = acks;
    request.row = rpc_api_row(RPC_PRODUCE);
    request.header = &q.base;
    request.payload =
        (struct slice){.data = scene_batch(0, 0).data, .len = SCENE_BATCH_BYTES};
    handle_produce(&scene.node, &request);
}

static const Leat__ProduceResult *produce_result(void)
{
    const Leat__ProduceResponse *a = (const void *)request.answer;

    ck_assert(is_answered);
    return a->topics[0]->partitions[0];
}

static void send_consumer_fetch(uint32_t min_bytes)
{
    static Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    static Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    static Leat__FetchPartition part = LEAT__FETCH_PARTITION__INIT, *parts = &part;

    part.partition = 1;
    part.max_bytes = q.max_bytes = UINT32_MAX;
    topic.name = "t";
    topic.partitions = &parts;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    q.min_bytes = min_bytes;
    q.max_wait_ms = INT32_MAX;
    request.row = rpc_api_row(RPC_FETCH);
    request.header = &q.base;
    handle_fetch(&scene.node, &request);
}

START_TEST(a_stored_batch_is_counted_and_only_replication_is_timed)
{
    struct metrics expected = {0};

    send_produce(_i ? -1 : 1);
    ck_assert_uint_eq(metric_now(METRIC_PRODUCES_WAITING), 1);
    ck_assert_int_eq(scene_timer_ms(), 30000);
    scene_pass_ms(7);
    scene_sync();
    partition_raise(p, 6);
    ck_assert_int_eq(produce_result()->base_offset, 4);
    ck_assert_uint_eq(metric_now(METRIC_BATCHES_IN), 1);
    ck_assert_uint_eq(metric_now(METRIC_RECORDS_IN), 2);
    ck_assert_uint_eq(metric_now(METRIC_RECORD_BYTES_IN), SCENE_BATCH_BYTES);
    ck_assert_uint_eq(metric_now(METRIC_BATCHES_REFUSED), 0);
    ck_assert_uint_eq(request.used.produced, SCENE_BATCH_BYTES);
    if (_i)
        metric_observe(&expected, HISTOGRAM_REPLICATION, 7000);
    ck_assert_mem_eq(&scene.metrics.histograms[HISTOGRAM_REPLICATION],
                     &expected.histograms[HISTOGRAM_REPLICATION],
                     sizeof *expected.histograms);
}
END_TEST

START_TEST(a_full_journal_delays_a_batch_and_is_reported_until_it_is_stored)
{
    scene.is_journal_full = scene.media->mood.crowded = true;
    send_produce(0);
    ck_assert_uint_eq(metric_now(METRIC_PRODUCES_WAITING), 1);
    ck_assert(records_were_crowded(&scene.node));
    scene.is_journal_full = scene.media->mood.crowded = false;
    records_turn(&scene.node);
    ck_assert_int_eq(log_end(p->log), 6);
    ck_assert(records_were_crowded(&scene.node));
    ck_assert(!records_were_crowded(&scene.node));
}
END_TEST

START_TEST(only_a_leader_with_a_lease_reports_its_full_disk)
{
    scene.media->mood.full = true;
    if (_i == 1)
        scene.node.view.leads_until_ms = 0;
    if (_i == 2)
        scene_elect(2);
    if (_i == 3)
        scene_remove_partition(1);
    send_produce(-1);
    ck_assert_int_eq(produce_result()->error,
                     _i == 0 ? STATUS_DISK_FULL : STATUS_NOT_LEADER);
    ck_assert_int_eq(produce_result()->log_start, _i < 2 ? 0 : -1);
    ck_assert_uint_eq(metric_now(METRIC_BATCHES_REFUSED), 1);
}
END_TEST

START_TEST(fetched_bytes_are_bounded_and_counted)
{
    const uint32_t all = 2 * SCENE_BATCH_BYTES;

    send_consumer_fetch(all);
    ck_assert_uint_eq(allowance->most,
                      (size_t)config_number(&scene.config, CONFIG_CONNECTION_BYTES));
    ck_assert_uint_eq(allowance->least, all);
    ck_assert_uint_eq(metric_now(METRIC_FETCHED_BYTES), all);
    ck_assert_uint_eq(scene.topic.traffic.fetched_bytes, all);
    ck_assert_uint_eq(request.used.fetched, all);
}
END_TEST

START_TEST(a_waiting_fetch_holds_no_memory_and_ends_with_a_stop)
{
    has_memory = _i;
    send_consumer_fetch(2 * SCENE_BATCH_BYTES + 1);
    ck_assert_int_eq(scene_timer_ms(), 3600000);
    scene.node.stopping = true;
    if (has_memory)
        ck_assert_uint_eq(allowance->most, 0);
    else
        allowance->ready(allowance);
    records_stop(&scene.node);
    ck_assert_int_eq(request.status, STATUS_SHUTTING_DOWN);
}
END_TEST

START_TEST(a_replica_gets_what_it_asks_for_without_a_quota)
{
    Leat__ReplicaFetchRequest q = LEAT__REPLICA_FETCH_REQUEST__INIT;
    Leat__ReplicaFetchPartition part = LEAT__REPLICA_FETCH_PARTITION__INIT,
                                *parts = &part;

    log_accept_gaps(p->log, 4, 2, 0);
    part.topic_id = (ProtobufCBinaryData){UUID_BYTES, scene.topic.id.id};
    part.partition = 1;
    part.leader_epoch = 6;
    part.max_bytes = (uint32_t)(2 * SCENE_BATCH_BYTES - _i);
    q.max_bytes = 1000;
    q.node_id = request.peer = 2;
    q.partitions = &parts;
    q.n_partitions = 1;
    request.row = rpc_api_row(RPC_REPLICA_FETCH);
    request.header = &q.base;
    handle_replica_fetch(&scene.node, &request);
    ck_assert_uint_eq(request.slice_count, _i ? 1 : 2);
    ck_assert_uint_eq(request.used.fetched, 0);
    ck_assert_ptr_nonnull(
        strstr(scene_text(request.answer), "sparse_end=4 buried_end=2"));
}
END_TEST

START_TEST(an_acknowledgement_counts_in_its_leader_and_broker_epoch)
{
    Leat__ReplicaAckRequest q = LEAT__REPLICA_ACK_REQUEST__INIT;
    Leat__ReplicaAckPartition part = LEAT__REPLICA_ACK_PARTITION__INIT, *parts = &part;

    scene_fill(p, 6, 6);
    ck_assert(leader_on_fetch(p->leader, &(struct leader_fetch){2, 7, 6, 4, 6, {0}},
                              scene.node.now));
    ck_assert(leader_on_fetch(p->leader, &(struct leader_fetch){3, 7, 6, 6, 6, {0}},
                              scene.node.now));
    part.topic_id = (ProtobufCBinaryData){UUID_BYTES, scene.topic.id.id};
    part.partition = 1;
    part.leader_epoch = _i == 1 ? 5 : 6;
    part.durable = 6;
    q.broker_epoch = _i == 2 ? 6 : 7;
    q.node_id = request.peer = 2;
    q.partitions = &parts;
    q.n_partitions = 1;
    request.row = rpc_api_row(RPC_REPLICA_ACK);
    request.header = &q.base;
    handle_replica_ack(&scene.node, &request);
    scene_pass_ms(0);
    ck_assert_int_eq(p->high_watermark, _i == 0 ? 6 : 4);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, a_stored_batch_is_counted_and_only_replication_is_timed, 0,
                        2);
    tcase_add_test(tc, a_full_journal_delays_a_batch_and_is_reported_until_it_is_stored);
    tcase_add_loop_test(tc, only_a_leader_with_a_lease_reports_its_full_disk, 0, 4);
    tcase_add_test(tc, fetched_bytes_are_bounded_and_counted);
    tcase_add_loop_test(tc, a_waiting_fetch_holds_no_memory_and_ends_with_a_stop, 0, 2);
    tcase_add_loop_test(tc, a_replica_gets_what_it_asks_for_without_a_quota, 0, 2);
    tcase_add_loop_test(tc, an_acknowledgement_counts_in_its_leader_and_broker_epoch, 0,
                        3);
}
