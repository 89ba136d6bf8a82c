/* SPDX-License-Identifier: Apache-2.0
 *
 * The lease of broker 3, which leads topic t and coordinates `group`. */
#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/node/inner.h"
#include "broker/core/shard/lease.h"
#include "proto/rpc/metadata.pb-c.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <stdio.h>
#include <string.h>

static struct fleet *f;
static struct fake_wire *w;
static char group[16], remote_group[16];

static struct node *node_of(int32_t id)
{
    return fake_wire_node(fleet_wire(f, id), 0);
}

static const char *said_after(int64_t ms)
{
    fleet_pass_in_steps(f, ms, ms > 20 ? 10 : 1);
    return fake_wire_said(w);
}

static void begin(void)
{
    const Leat__ElectLeadersRequest preferred = LEAT__ELECT_LEADERS_REQUEST__INIT;

    f = fleet_new(3, 2);
    w = fleet_wire(f, 3);
    fleet_create(f, "t", (const int32_t[]){3, 2, 1}, 3, "2");
    fake_wire_ask(fleet_wire(f, 1), 0, RPC_ELECT_LEADERS, &preferred.base,
                  (struct bytes){0});
    fleet_produce(f, 3, "t", 2);
    said_after(1500);
    for (int32_t i = 0; i < INTERNAL_PARTITIONS; i++)
        snprintf(internal_leader(&internal_groups, node_of(3)->image, i)->node_id == 3
                     ? group
                     : remote_group,
                 sizeof group, "%s", group_in_partition(i, 0));
}

static void end(void)
{
    fleet_free(f);
}

static void cut_off(void)
{
    fleet_cut(f, 3, 1);
    fleet_cut(f, 3, 2);
}

static void commit_for(char *name)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition p = LEAT__OFFSET_PARTITION__INIT, *rows[] = {&p};

    q.group = name;
    q.member_epoch = -1;
    q.topics = topics;
    q.n_topics = t.n_partitions = 1;
    t.name = "t";
    t.partitions = rows;
    fake_wire_ask(w, 1, RPC_OFFSET_COMMIT, &q.base, (struct bytes){0});
}

enum { PRODUCE, FETCH, COMMIT, FORWARDED_COMMIT, PRODUCER_ID, CREATE, WAITS };

/* Returns the error that sends its client elsewhere. */
static const char *start_wait(int kind)
{
    const Leat__InitProducerRequest init = LEAT__INIT_PRODUCER_REQUEST__INIT;
    const struct ask_batch batch = {.records = 1, .bytes = 1};

    if (kind == PRODUCE)
        ask_produce(w, &(struct ask_produce){.topic = "t",
                                             .acks = -1,
                                             .timeout_ms = 30000,
                                             .batches = &batch,
                                             .count = 1});
    else if (kind == FETCH)
        ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                         .offsets = {2},
                                         .count = 1,
                                         .min_bytes = 1,
                                         .max_bytes = 1000,
                                         .max_wait_ms = 30000});
    else if (kind == PRODUCER_ID)
        fake_wire_ask(w, 1, RPC_INIT_PRODUCER, &init.base, (struct bytes){0});
    else if (kind == CREATE)
        ask_create(w, "u", 1);
    else
        commit_for(kind == COMMIT ? group : remote_group);
    if (kind == CREATE)
        return "REQUEST_TIMED_OUT";
    return kind <= FETCH        ? "NOT_LEADER"
           : kind < PRODUCER_ID ? "NOT_COORDINATOR"
                                : "NOT_CONTROLLER";
}

START_TEST(every_wait_outlasts_an_election_and_ends_within_three_seconds)
{
    cut_off();
    const char *error = start_wait(_i);

    ck_assert_str_eq(said_after(2000), "");
    ASSERT_CONTAINS(said_after(700), error);
}
END_TEST

START_TEST(the_wait_of_a_fetch_can_be_ended_early)
{
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    Leat__FetchTopic t = LEAT__FETCH_TOPIC__INIT, *topics[] = {&t};
    Leat__FetchPartition p = LEAT__FETCH_PARTITION__INIT, *rows[] = {&p};
    struct call c = {.api = RPC_FETCH, .header = &q};

    q.topics = topics;
    q.n_topics = t.n_partitions = q.min_bytes = q.max_bytes = 1;
    q.max_wait_ms = 30000;
    t.name = "t";
    t.partitions = rows;
    p.offset = 2;
    call_send(&c, w);
    said_after(5);
    ck_assert(!c.is_finished);
    fetch_end_wait(&c.request);
    said_after(5);
    call_release(&c);
}
END_TEST

static void note_call_ended(struct peer_call *c)
{
    c->done = NULL;
}

START_TEST(another_broker_waits_only_until_it_is_fenced)
{
    const Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;
    struct peer_call c = {.to = 3,
                          .api = RPC_METADATA,
                          .header = &q.base,
                          .timeout_ms = 30000,
                          .done = note_call_ended};

    cut_off();
    node_call_for_client(node_of(2), &c);
    ask_create(fleet_wire(f, 1), "u", 1);
    said_after(1500);
    ck_assert(c.done != NULL);
    said_after(700);
    ck_assert(c.done == NULL && c.status == STATUS_TIMED_OUT);
}
END_TEST

/* Its heartbeats still arrive, so it keeps its leader epochs. */
static enum status lose_controller_answers(int32_t caller, int32_t callee,
                                           ProtobufCMessage *m)
{
    return caller == 3 &&
                   (m->descriptor == &leat__broker_heartbeat_response__descriptor ||
                    m->descriptor == &leat__quorum_fetch_request__descriptor)
               ? STATUS_UNREACHABLE
               : STATUS_OK;
}

START_TEST(without_a_controller_records_are_read_and_groups_resume_afterwards)
{
    fleet_filter_calls(f, lose_controller_answers);
    said_after(2700);
    ck_assert(lease_must_redirect(node_of(3)));
    ask_metadata(w);
    ASSERT_CONTAINS(said_after(5), "controller_id=-1");
    ask_list(w, "t", 0, -2);
    ASSERT_CONTAINS(said_after(5), "high_watermark=2");
    ask_fetch_from(w, "t", 0, 0);
    ASSERT_CONTAINS(said_after(5), "batch_bytes");
    fleet_filter_calls(f, NULL);
    said_after(3000);
    commit_for(group);
    ASSERT_CONTAINS(said_after(10), "topics={name='t' partitions={}}");
}
END_TEST

static int64_t told_leadership_offset, true_leadership_offset;

/* As if broker 3 lacked 1,000 records of the metadata. */
static enum status report_more_metadata(int32_t caller, int32_t callee,
                                        ProtobufCMessage *m)
{
    if (m->descriptor == &leat__describe_quorum_response__descriptor)
        ((Leat__DescribeQuorumResponse *)(void *)m)->log_end += 1000;
    if (caller == 3 && m->descriptor == &leat__broker_heartbeat_response__descriptor) {
        Leat__BrokerHeartbeatResponse *a = (void *)m;

        true_leadership_offset = a->leadership_offset;
        a->applied_offset += 1000;
        a->leadership_offset = told_leadership_offset;
    }
    return STATUS_OK;
}

static void fall_behind(int64_t leadership_offset)
{
    told_leadership_offset = leadership_offset;
    fleet_filter_calls(f, report_more_metadata);
}

START_TEST(only_a_lost_leadership_moves_its_offset)
{
    const int64_t before = node_of(1)->image->applied;

    fall_behind(1);
    ask_create(fleet_wire(f, 1), "u", 3);
    said_after(400);
    ck_assert(true_leadership_offset > 0 && true_leadership_offset <= before);
    fleet_move(f, "t", (const int32_t[]){2, 1}, 2);
    said_after(400);
    ck_assert_int_gt(true_leadership_offset, before);
}
END_TEST

/* With `_i`, the controller is of a release that names no offset. */
START_TEST(a_missed_hand_over_stops_renewals_but_does_not_end_the_lease)
{
    fall_behind(_i ? 0 : node_of(3)->image->applied + 1000);
    said_after(700);
    ck_assert(lease_may_answer(node_of(3)));
    ask_fetch_from(w, "t", 0, 3);
    ASSERT_CONTAINS(said_after(1200), "NOT_LEADER");
    said_after(1200);
    ck_assert(!lease_may_answer(node_of(3)) && !lease_must_redirect(node_of(3)));
    fleet_filter_calls(f, NULL);
    said_after(400);
    ck_assert(lease_may_answer(node_of(3)));
}
END_TEST

static void apply_without_offset(void *to, struct bytes record)
{
    ck_assert(!image_apply(to, -1, record, NULL));
}

START_TEST(after_a_snapshot_every_broker_may_have_lost_a_leadership)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__BrokerState state = LEAT__METADATA__BROKER_STATE__INIT;
    struct image image;
    uint8_t packed[32];

    image_init(&image);
    image_snapshot(node_of(1)->image, apply_without_offset, &image);
    ck_assert_int_eq(image_broker(&image, 3)->leadership_applied, 0);
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER_STATE;
    r.broker_state = &state;
    state.node_id = 2;
    for (int64_t offset = 1000; offset < 1002; offset++) {
        ck_assert(!image_apply(
            &image, offset,
            (struct bytes){packed, protobuf_c_message_pack(&r.base, packed)}, NULL));
        ck_assert_int_eq(image_broker(&image, 3)->leadership_applied, 1001);
    }
    image_release(&image);
}
END_TEST

/* ---- confirmation ---- */

static const struct {
    const char *answer, *refusal;
} reads[] = {{"OFFSET_OUT_OF_RANGE", "NOT_LEADER"},
             {"offset=2", "NOT_LEADER"},
             {"offset_fetch", "NOT_COORDINATOR"}};

static void start_read(int kind)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    q.group = group;
    if (kind == 0)
        ask_fetch_from(w, "t", 0, 3);
    else if (kind == 1)
        ask_list(w, "t", 0, -1);
    else
        fake_wire_ask(w, 1, RPC_OFFSET_FETCH, &q.base, (struct bytes){0});
}

START_TEST(a_lease_alone_allows_no_answer_that_moves_a_reader)
{
    start_read(_i);
    const char *answer = said_after(5);

    ASSERT_CONTAINS(answer, reads[_i].answer);
    ck_assert_ptr_null(strstr(answer, "NOT_"));
    cut_off();
    start_read(_i);
    ck_assert_str_eq(said_after(1000), "");
    ck_assert(lease_may_answer(node_of(3)));
    ASSERT_CONTAINS(said_after(900), reads[_i].refusal);
}
END_TEST

START_TEST(a_heartbeat_confirms_a_broker_that_lacks_only_other_metadata)
{
    fall_behind(1);
    said_after(2500);
    ck_assert(node_image_is_behind(node_of(3)));
    start_read(_i);
    ASSERT_CONTAINS(said_after(400), reads[_i].answer);
}
END_TEST

START_TEST(the_end_of_a_transaction_and_a_barrier_are_confirmed_too)
{
    Leat__TransactionBarrierRequest barrier = LEAT__TRANSACTION_BARRIER_REQUEST__INIT;
    Leat__TransactionEndRequest q = LEAT__TRANSACTION_END_REQUEST__INIT;
    Leat__TransactionProducer producer = LEAT__TRANSACTION_PRODUCER__INIT;

    barrier.partition = internal_partition_after_split(group);
    producer.transactional_id = group;
    q.producer = &producer;
    cut_off();
    fake_wire_ask(w, 1, _i ? RPC_TRANSACTION_END : RPC_TRANSACTION_BARRIER,
                  _i ? &q.base : &barrier.base, (struct bytes){0});
    ck_assert_str_eq(said_after(1000), "");
    ASSERT_CONTAINS(said_after(900), "NOT_COORDINATOR");
}
END_TEST

static void run_briefly(void)
{
    said_after(5);
}

START_TEST(a_confirmation_without_memory_is_refused)
{
    const Leat__ListOffsetsRequest q = LEAT__LIST_OFFSETS_REQUEST__INIT;

    call_with_least_memory((struct call){.api = RPC_LIST_OFFSETS, .header = &q}, w,
                           run_briefly);
}
END_TEST

START_TEST(a_stop_ends_the_wait_for_a_confirmation)
{
    cut_off();
    start_read(_i);
    ck_assert_str_eq(said_after(5), "");
    start_read(_i);
    fleet_stop(f, 3);
    ASSERT_CONTAINS(fake_wire_said(w), "SHUTTING_DOWN");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, every_wait_outlasts_an_election_and_ends_within_three_seconds,
                        0, WAITS);
    tcase_add_test(tc,
                   without_a_controller_records_are_read_and_groups_resume_afterwards);
    tcase_add_loop_test(tc, a_missed_hand_over_stops_renewals_but_does_not_end_the_lease,
                        0, 2);
    tcase_add_test(tc, only_a_lost_leadership_moves_its_offset);
    tcase_add_test(tc, another_broker_waits_only_until_it_is_fenced);
    tcase_add_test(tc, the_wait_of_a_fetch_can_be_ended_early);
    tcase_add_test(tc, after_a_snapshot_every_broker_may_have_lost_a_leadership);
    tcase_add_loop_test(tc, a_lease_alone_allows_no_answer_that_moves_a_reader, 0, 3);
    tcase_add_loop_test(tc, a_heartbeat_confirms_a_broker_that_lacks_only_other_metadata,
                        0, 2);
    tcase_add_loop_test(tc, the_end_of_a_transaction_and_a_barrier_are_confirmed_too, 0,
                        2);
    tcase_add_test(tc, a_confirmation_without_memory_is_refused);
    tcase_add_loop_test(tc, a_stop_ends_the_wait_for_a_confirmation, 0, 2);
}
