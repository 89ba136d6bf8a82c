/* SPDX-License-Identifier: Apache-2.0
 *
 * Answers of the controller or a leader that cannot be used. Broker 2 leads "t". */
#include "broker/core/node/inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

static struct fleet *f;

static void begin(void)
{
    f = fleet_new(3, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 600);
}

static void end(void)
{
    fleet_free(f);
    thresholds_draw(0);
}

static void pass(int64_t ms)
{
    fleet_pass_in_steps(f, ms, 10);
}

static void restart_follower(void)
{
    fleet_stop(f, 3);
    fleet_start(f, 3);
    pass(3000);
}

static int spoiled;

static enum status drop_results(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (m->descriptor == &leat__alter_partitions_response__descriptor && spoiled++ == 0)
        ((Leat__AlterPartitionsResponse *)(void *)m)->n_partitions = 0;
    return STATUS_OK;
}

START_TEST(a_leader_recovers_from_an_answer_without_its_partitions)
{
    begin();
    spoiled = 0;
    fleet_filter_calls(f, drop_results);
    restart_follower();
    ck_assert_int_gt(spoiled, 0);
    ASSERT_CONTAINS(fleet_tell(f, "t"), "in-sync 2,3");
    fleet_produce(f, 2, "t", 1);
    pass(600);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..4/4");
}
END_TEST

static struct uuid refused_topic;

/* The topic that broker 2 proposes first is refused for ever. */
static enum status refuse_first_topic(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    const Leat__AlterPartition *a;

    if (caller != 2 || m->descriptor != &leat__alter_partitions_request__descriptor)
        return STATUS_OK;
    a = ((Leat__AlterPartitionsRequest *)(void *)m)->partitions[0];
    if (spoiled++ == 0)
        memcpy(refused_topic.id, a->topic_id.data, UUID_BYTES);
    return memcmp(refused_topic.id, a->topic_id.data, UUID_BYTES) == 0 ? STATUS_THROTTLED
                                                                       : STATUS_OK;
}

START_TEST(proposals_that_keep_failing_do_not_hold_up_the_others)
{
    thresholds_set("broker/core/replication/isr_link.c", "AT_A_TIME", 1);
    begin();
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "1");
    spoiled = 0;
    fleet_filter_calls(f, refuse_first_topic);
    restart_follower();
    ASSERT_CONTAINS(
        fleet_tell(f, uuid_equal(fleet_partition(f, 2, "t")->topic_id, refused_topic)
                          ? "u"
                          : "t"),
        "in-sync 2,3");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_test(tc, a_leader_recovers_from_an_answer_without_its_partitions);
    tcase_add_test(tc, proposals_that_keep_failing_do_not_hold_up_the_others);
}
