/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller says about the next feature levels, and when it refuses one. */
#include "broker/core/cluster/controller_inner.h"
#include "broker/core/quorum/quorum_inner.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

#include <string.h>

static struct fake_wire *w;
static struct node *node;
static uint8_t directory[UUID_BYTES] = {9};

static const char *ask_as(int32_t peer, enum rpc_api api, const ProtobufCMessage *header)
{
    fake_wire_pose_as(w, peer);
    fake_wire_ask(w, 0, api, header, (struct bytes){0});
    fake_wire_run(w);
    return fake_wire_said(w);
}

static struct peer_call *unanswered_poll;

static void keep_poll(void *ctx, struct peer_call *c)
{
    ck_assert(unanswered_poll == NULL && c->api == RPC_PEER_WATCH);
    unanswered_poll = c;
}

static bool close_poll(void *ctx)
{
    struct peer_call *c = unanswered_poll;

    if (c == NULL)
        return false;
    unanswered_poll = NULL;
    c->status = STATUS_CLOSED;
    c->done(c);
    return true;
}

/* The cluster has level 2, and broker 2 of that level has registered. */
static void begin(void)
{
    Leat__RegisterBrokerRequest q = LEAT__REGISTER_BROKER_REQUEST__INIT;

    w = fake_wire_new_at(
        1, &(struct fake_wire_place){
               .node_id = 1, .rack = "", .call = keep_poll, .hang_up = close_poll});
    fake_wire_run(w);
    node = fake_wire_node(w, 0);
    node->image->level = node->quorum->level = 2;
    q.node_id = 2;
    q.incarnation = q.directory_id = (ProtobufCBinaryData){UUID_BYTES, directory};
    q.host = (char *)"two";
    q.port = 9092;
    q.software_version = (char *)"0.8.0";
    q.level = 2;
    ck_assert_ptr_nonnull(
        strstr(ask_as(2, RPC_REGISTER_BROKER, &q.base), "broker_epoch="));
}

static void end(void)
{
    fake_wire_free(w);
}

static void report_level(int32_t level)
{
    Leat__QuorumFetchRequest q = LEAT__QUORUM_FETCH_REQUEST__INIT;
    Leat__QuorumNode replica = LEAT__QUORUM_NODE__INIT;

    replica.node_id = 2;
    replica.directory_id = (ProtobufCBinaryData){UUID_BYTES, directory};
    q.replica = &replica;
    q.epoch = node->quorum->raft.state.epoch;
    q.last_epoch = -1;
    q.level = level;
    ask_as(2, RPC_QUORUM_FETCH, &q.base);
}

static void expect_words(const char *said, const char *words)
{
    ck_assert_msg(strstr(said, words) != NULL, "%s", said);
}

static const char *upgrade(bool validate_only)
{
    Leat__UpgradeClusterRequest q = LEAT__UPGRADE_CLUSTER_REQUEST__INIT;

    q.validate_only = validate_only;
    return ask_as(-1, RPC_UPGRADE_CLUSTER, &q.base);
}

static const char *describe(void)
{
    Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    return ask_as(-1, RPC_DESCRIBE_CLUSTER, &q.base);
}

START_TEST(level_waits_for_every_broker)
{
    expect_words(upgrade(false), "feature level 5 is not possible yet: broker 2 is down");
    report_level(2);
    expect_words(upgrade(false), "broker 2 (version 0.8.0) does not support it");
    expect_words(describe(), "missing='broker 2 (version 0.8.0)");
    report_level(4);
    expect_words(upgrade(false), "broker 2 (version 0.8.0) does not support it");
    report_level(5);
    expect_words(describe(), "level=3 brings='data directories get format 3");
    ck_assert_ptr_null(strstr(describe(), "missing="));
    expect_words(upgrade(true), "level=2");
    ck_assert_int_eq(node->image->level, 2);
    expect_words(upgrade(false), "level=5");
    ck_assert_int_eq(node->image->level, 5);
}
END_TEST

START_TEST(active_broker_that_has_not_reported_is_waited_for)
{
    Leat__BrokerHeartbeatRequest q = LEAT__BROKER_HEARTBEAT_REQUEST__INIT;

    q.node_id = 2;
    q.broker_epoch = image_broker(node->image, 2)->epoch;
    q.applied_offset = node->image->applied;
    ask_as(2, RPC_BROKER_HEARTBEAT, &q.base);
    ck_assert(image_is_active(node->image, 2));
    expect_words(
        upgrade(false),
        "THROTTLED, feature level 5 is not possible yet: broker 2 has not reported");
    ck_assert_int_eq(node->image->level, 2);
}
END_TEST

START_TEST(levels_are_described_completely_or_not_at_all)
{
    bool is_described = false;

    for (size_t limit = 16; !is_described; limit += 16) {
        Leat__DescribeClusterResponse out = LEAT__DESCRIBE_CLUSTER_RESPONSE__INIT;
        struct request r = {0};

        ck_assert_uint_lt(limit, 4096);
        arena_init(&r.arena, limit - 1);
        is_described = controller_tell_levels(node->controller, &r, &out);
        if (is_described) {
            ck_assert_uint_eq(out.n_levels, 3);
            expect_words(out.levels[0]->missing, "broker 2 is down");
        }
        arena_release(&r.arena);
    }
}
END_TEST

START_TEST(only_the_active_controller_describes_further_levels)
{
    Leat__DescribeClusterResponse out = LEAT__DESCRIBE_CLUSTER_RESPONSE__INIT;

    node->controller->active = false;
    ck_assert(controller_tell_levels(node->controller, &(struct request){0}, &out));
    node->controller->active = true;
    ck_assert_uint_eq(out.n_levels, 0);
}
END_TEST

START_TEST(refused_metadata_fetch_is_logged_once_a_minute)
{
    node->image->level = node->quorum->level = 4;
    for (int minute = 0; minute < 2; minute++) {
        report_level(3);
        expect_words(fake_wire_logged(w), "broker_refused: broker 2 cannot join");
        fake_wire_pass_ms(w, 59999);
        report_level(3);
        ck_assert_ptr_null(strstr(fake_wire_logged(w), "broker_refused"));
        fake_wire_pass_ms(w, 1);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, level_waits_for_every_broker);
    tcase_add_test(tc, active_broker_that_has_not_reported_is_waited_for);
    tcase_add_test(tc, refused_metadata_fetch_is_logged_once_a_minute);
    tcase_add_test(tc, levels_are_described_completely_or_not_at_all);
    tcase_add_test(tc, only_the_active_controller_describes_further_levels);
}
