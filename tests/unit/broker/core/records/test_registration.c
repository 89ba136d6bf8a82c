/* SPDX-License-Identifier: Apache-2.0
 *
 * A leader's calls to the transaction coordinator, which is broker 2. */
#include "broker/core/records/registration.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static const int64_t producer_id = PRODUCER_TRANSACTIONAL;
static struct image_partition coordinators[NODE_COORDINATORS];
static struct topic groups;
static struct registration_check checks[3]; /* the last one names both partitions */
static struct partition *p;
static int completed;

static void on_check_done(struct node *n, struct registration_check *check)
{
    completed++;
}

static void setup(void)
{
    static struct participant both[2];

    scene_open(2);
    scene_elect(1);
    p = scene.records[0].local;
    coordinators[0] = (struct image_partition){.leader = 2, .leader_epoch = 3};
    groups =
        (struct topic){.partitions = coordinators, .partition_count = NODE_COORDINATORS};
    ck_assert(map_put(&scene.image.by_id, (struct bytes){groups_topic_id.id, UUID_BYTES},
                      &groups));
    for (int i = 0; i < 3; i++) {
        both[i % 2] = participant_of(scene.topic.id, i % 2);
        checks[i] =
            (struct registration_check){.producer = LEAT__TRANSACTION_PRODUCER__INIT,
                                        .partitions = {both, i == 2 ? 2 : 1},
                                        .done = on_check_done};
        checks[i].producer.transactional_id = "x";
        checks[i].producer.producer_id = producer_id;
    }
    completed = 0;
}

static void begin_checks(int count)
{
    for (int i = 0; i < count; i++)
        ck_assert(!registration_begin(&scene.node, &checks[i]));
    ck_assert_uint_eq(scene.call_count, 1);
}

static void confirm_transaction(int64_t number)
{
    Leat__TransactionCheckResponse a = LEAT__TRANSACTION_CHECK_RESPONSE__INIT;

    a.number = number;
    scene_answer(&a.base, (struct bytes){0});
}

START_TEST(queued_checks_ask_only_for_what_is_still_missing)
{
    const Leat__TransactionCheckRequest *second;

    begin_checks(3);
    confirm_transaction(4);
    ck_assert(completed == 2 && checks[1].status == STATUS_OK);
    second = scene_request(0);
    ck_assert_uint_eq(second->partitions.len, sizeof(struct participant));
    ck_assert_int_eq(second->coordinator_epoch, 3);
    confirm_transaction(4);
    ck_assert(completed == 3 && registration_begin(&scene.node, &checks[2]));
}
END_TEST

START_TEST(a_registration_holds_for_one_id_epoch_and_transaction)
{
    begin_checks(1);
    confirm_transaction(4);
    checks[1].producer.producer_epoch++;
    checks[2].producer.transactional_id = "y";
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(registration_number(p, &checks[i].producer), i == 0 ? 4 : 0);
    ck_assert(registration_is_newer(p, producer_id, 3));
    ck_assert(!registration_is_newer(p, producer_id, 4));
    ck_assert(!registration_begin(&scene.node, &checks[1]));
    confirm_transaction(5);
    ck_assert_int_eq(registration_number(p, &checks[1].producer), 5);
    registration_end(&scene.node, p, producer_id, 5);
    ck_assert_int_eq(registration_number(p, &checks[1].producer), 0);
}
END_TEST

START_TEST(a_probe_admits_nothing_and_holds_for_one_coordinator)
{
    checks->producer.transactional_id = "";
    begin_checks(1);
    confirm_transaction(4);
    ck_assert_int_eq(registration_number(p, &checks->producer), 0);
    ck_assert(registration_begin(&scene.node, checks));
    coordinators->leader_epoch++;
    begin_checks(1);
}
END_TEST

START_TEST(a_confirmation_is_void_after_a_marker_or_an_election)
{
    begin_checks(1);
    if (_i == 0)
        registration_end(&scene.node, p, producer_id, 4);
    else
        scene_elect(_i);
    registration_end(&scene.node, p, producer_id, 3);
    confirm_transaction(4);
    ck_assert_int_eq(registration_number(p, &checks->producer), 0);
    ck_assert_int_eq(registration_begin(&scene.node, checks), _i == 2);
}
END_TEST

START_TEST(a_refusal_ends_one_check_and_a_timeout_all)
{
    static const enum status errors[] = {
        STATUS_TIMED_OUT, STATUS_PRODUCER_FENCED, STATUS_INVALID_PRODUCER_ID_MAPPING,
        STATUS_INVALID_TRANSACTION_STATE, STATUS_TRANSACTION_ABORTABLE};

    begin_checks(3);
    scene_fail(errors[_i]);
    ck_assert_int_eq(checks->status, _i == 0   ? STATUS_AGAIN
                                     : _i == 1 ? STATUS_INVALID_PRODUCER_EPOCH
                                               : errors[_i]);
    ck_assert_int_eq(completed, _i == 0 ? 3 : 1);
    ck_assert_int_eq(checks[2].status, STATUS_AGAIN);
}
END_TEST

START_TEST(no_call_is_made_without_a_coordinator_or_during_a_stop)
{
    scene.node.stopping = _i == 0;
    coordinators->leader = _i == 1 ? -1 : 2;
    groups.partition_count = _i == 2 ? 1 : NODE_COORDINATORS;
    ck_assert(registration_begin(&scene.node, checks));
    ck_assert_int_eq(checks->status, STATUS_AGAIN);
}
END_TEST

START_TEST(impossible_ids_are_refused_without_a_call)
{
    static char id[TRANSACTIONAL_ID_MAX + 2];

    checks[1].producer.transactional_id = memset(id, 'x', TRANSACTIONAL_ID_MAX + 1);
    checks[2].producer.producer_id = 16;
    for (int i = 1; i < 3; i++) {
        ck_assert(registration_begin(&scene.node, &checks[i]));
        ck_assert_int_eq(checks[i].status, STATUS_INVALID_PRODUCER_ID_MAPPING);
    }
    checks->producer.transactional_id = id + 1;
    begin_checks(1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_test(tc, queued_checks_ask_only_for_what_is_still_missing);
    tcase_add_test(tc, a_registration_holds_for_one_id_epoch_and_transaction);
    tcase_add_test(tc, a_probe_admits_nothing_and_holds_for_one_coordinator);
    tcase_add_loop_test(tc, a_confirmation_is_void_after_a_marker_or_an_election, 0, 3);
    tcase_add_loop_test(tc, a_refusal_ends_one_check_and_a_timeout_all, 0, 5);
    tcase_add_loop_test(tc, no_call_is_made_without_a_coordinator_or_during_a_stop, 0, 3);
    tcase_add_test(tc, impossible_ids_are_refused_without_a_call);
}
