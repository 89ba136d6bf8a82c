/* SPDX-License-Identifier: Apache-2.0
 *
 * Brokers that are dead, paused or behind a firewall. Broker 2 is the preferred leader.
 */
#include "broker/core/cluster/controller.h"
#include "broker/core/cluster/findings.h"
#include "broker/core/cluster/peer_watch.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/replication/fleet.h"

enum { SESSION_MS = 2000, POLL_MS = 500, BALANCE_MS = 30000, STEP_MS = 50 };

static struct fleet *f;

/* What calls to broker 2 end with. */
static struct firewall {
    enum status polls, others;
    int32_t only_from; /* 0: from all */
} firewall;

static enum status firewall_filter(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (callee != 2 || (firewall.only_from != 0 && caller != firewall.only_from))
        return STATUS_OK;
    return m->descriptor == &leat__peer_watch_request__descriptor ||
                   m->descriptor == &leat__peer_watch_response__descriptor
               ? firewall.polls
               : firewall.others;
}

static void cluster_begin(void)
{
    firewall = (struct firewall){0};
    f = fleet_new(4, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3, 1}, 3, "2");
    fleet_filter_calls(f, firewall_filter);
}

static void cluster_end(void)
{
    fleet_free(f);
}

static struct node *controller_node(void)
{
    return fake_wire_node(fleet_wire(f, 1), 0);
}

static const struct image_partition *partition_now(void)
{
    return image_topic(controller_node()->image, bytes_of("t"))->partitions;
}

static size_t unreachable_count(void)
{
    struct findings found = {0};
    size_t count;

    controller_find_unreachable(controller_node()->controller, &found);
    count = found.count;
    ck_assert(count == 0 || found.rows[0].node_id == 2);
    findings_release(&found);
    return count;
}

static void assert_metadata_stays_for(int64_t ms)
{
    const int64_t applied = controller_node()->image->applied;

    fleet_pass_in_steps(f, ms, STEP_MS);
    ck_assert_int_eq(controller_node()->image->applied, applied);
}

START_TEST(a_broker_whose_port_refuses_is_fenced_at_once)
{
    firewall.polls = STATUS_UNREACHABLE; /* the connection closes */
    fleet_refuse_when_stopped(f);
    fleet_stop(f, 2);
    fleet_pass_ms(f, 10);
    ck_assert_int_eq(partition_now()->leader, 3);
    ck_assert(!image_is_active(controller_node()->image, 2));
}
END_TEST

START_TEST(a_new_controller_hears_the_other_brokers_before_it_fences_a_dead_one)
{
    fleet_stop(f, 1);
    fleet_cut(f, 3, 1);
    fleet_start(f, 1);
    fleet_pass_ms(f, POLL_MS);
    firewall = (struct firewall){.polls = STATUS_REFUSED, .others = STATUS_REFUSED};
    fleet_stop(f, 2);
    fleet_pass_ms(f, 100);
    ck_assert(image_is_active(controller_node()->image, 2));
    fleet_heal(f);
    fleet_pass_ms(f, SESSION_MS - POLL_MS - 200);
    ck_assert(!image_is_active(controller_node()->image, 2));
}
END_TEST

static struct {
    struct request request;
    size_t brokers; /* 0: no answer yet */
    int32_t leader;
} metadata;

static void metadata_on_answer(struct request *r)
{
    const Leat__MetadataResponse *a = (const void *)r->answer;

    metadata.brokers = a->n_brokers;
    metadata.leader = a->topics[0]->partitions[0]->leader;
    arena_release(&r->arena);
}

static void metadata_ask_as_kafka_client(void)
{
    static Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;
    struct node *n = fake_wire_node(fleet_wire(f, 3), 0);

    q.all_topics = true;
    metadata.brokers = 0;
    metadata.request = (struct request){.row = rpc_api_row(RPC_METADATA),
                                        .header = &q.base,
                                        .peer = -1,
                                        .is_patient = true,
                                        .arrived = fake_wire_now(fleet_wire(f, 3)),
                                        .finished = metadata_on_answer};
    arena_init(&metadata.request.arena, 0);
    node_request(n, &metadata.request, metadata.request.arrived);
    fleet_pass_ms(f, 1);
}

/* The broker turns out to be dead, to answer again, or to be silent. */
START_TEST(metadata_waits_for_the_outcome_of_a_closed_connection)
{
    firewall.polls = STATUS_UNREACHABLE;
    if (_i != 1)
        fleet_stop(f, 2);
    while (fake_wire_node(fleet_wire(f, 3), 0)->view.failover.until_ms == 0)
        fleet_pass_ms(f, 1);
    metadata_ask_as_kafka_client();
    ck_assert_uint_eq(metadata.brokers, 0);
    firewall.polls = STATUS_OK;
    if (_i == 0)
        fleet_refuse_when_stopped(f);
    fleet_pass_ms(f, _i == 2 ? 500 : 20);
    ck_assert_uint_eq(metadata.brokers, 4);
    ck_assert_int_eq(metadata.leader, _i == 0 ? 3 : 2);
    fleet_pass_ms(f, 500);
    metadata_ask_as_kafka_client();
    ck_assert_uint_eq(metadata.brokers, _i == 0 ? 3 : 4);
}
END_TEST

START_TEST(a_broker_that_is_only_silent_has_its_whole_session)
{
    fleet_stop(f, 2);
    assert_metadata_stays_for(SESSION_MS - 400);
    fleet_pass_ms(f, 500);
    ck_assert_int_eq(partition_now()->leader, 3);
}
END_TEST

START_TEST(a_pause_shorter_than_a_session_changes_nothing)
{
    const int64_t applied = controller_node()->image->applied;

    fleet_pass_ms(f, (int64_t)_i * 100);
    for (int32_t id = 2; id <= 3; id++) {
        fleet_freeze(f, id, true);
        fleet_pass_ms(f, 1500);
        fleet_freeze(f, id, false);
        fleet_pass_ms(f, SESSION_MS);
    }
    ck_assert_int_eq(controller_node()->image->applied, applied);
}
END_TEST

START_TEST(a_leader_behind_a_firewall_hands_over_until_it_has_been_reachable_for_a_minute)
{
    const enum status status = _i ? STATUS_REFUSED : STATUS_UNREACHABLE;

    ck_assert_uint_eq(unreachable_count(), 0);
    firewall = (struct firewall){.polls = status, .others = status};
    fleet_pass_ms(f, SESSION_MS + 2 * POLL_MS);
    ck_assert_int_eq(partition_now()->leader, 3);
    ck_assert_uint_eq(partition_now()->in_sync_count, 3);
    ck_assert_uint_eq(unreachable_count(), 1);
    fleet_elect(f, "t", false);
    fleet_pass_in_steps(f, 3LL * BALANCE_MS, STEP_MS);
    ck_assert_int_eq(partition_now()->leader, 3);

    firewall = (struct firewall){0};
    assert_metadata_stays_for(2 * BALANCE_MS - POLL_MS);
    ck_assert_uint_eq(unreachable_count(), 0);
    fleet_pass_in_steps(f, BALANCE_MS + SESSION_MS, STEP_MS);
    ck_assert_int_eq(partition_now()->leader, 2);
}
END_TEST

START_TEST(a_refusing_firewall_fences_only_once)
{
    firewall = (struct firewall){.polls = STATUS_REFUSED, .others = STATUS_REFUSED};
    fleet_pass_ms(f, 2LL * SESSION_MS);
    ck_assert(image_is_active(controller_node()->image, 2));
    assert_metadata_stays_for(5LL * SESSION_MS);
}
END_TEST

START_TEST(a_replica_that_is_only_eligible_does_not_replace_a_live_leader)
{
    firewall.others = STATUS_UNREACHABLE;
    fleet_produce(f, 2, "t", 1);
    fleet_pass_in_steps(f, 5LL * SESSION_MS, STEP_MS);
    ck_assert_uint_eq(partition_now()->in_sync_count, 1);
    firewall.polls = STATUS_UNREACHABLE;
    assert_metadata_stays_for(5LL * SESSION_MS);
    ck_assert_uint_eq(unreachable_count(), 1);
}
END_TEST

START_TEST(a_leader_cannot_drop_followers_that_are_about_to_report_it)
{
    firewall.others = STATUS_UNREACHABLE;
    fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 1200 + (int64_t)_i * 200);
    firewall.polls = STATUS_UNREACHABLE;
    fleet_pass_ms(f, 2LL * SESSION_MS);
    ck_assert_int_eq(partition_now()->leader, 3);
    ck_assert_uint_eq(partition_now()->in_sync_count, 3);
}
END_TEST

START_TEST(only_the_reports_of_a_partitions_replicas_move_its_leader)
{
    firewall = (struct firewall){STATUS_UNREACHABLE, STATUS_UNREACHABLE, _i ? 3 : 4};
    fleet_pass_ms(f, 2LL * SESSION_MS);
    ck_assert_int_eq(partition_now()->leader, _i ? 3 : 2);
    ck_assert_uint_eq(unreachable_count(), 1);
}
END_TEST

START_TEST(a_restarted_broker_is_a_problem_until_reached_and_leads_a_minute_later)
{
    fleet_stop(f, 2);
    firewall.polls = STATUS_UNREACHABLE;
    fleet_start(f, 2);
    while (partition_now()->leader == 2 || !image_is_active(controller_node()->image, 2))
        fleet_pass_ms(f, 1);
    ck_assert_uint_eq(unreachable_count(), 1);
    firewall.polls = STATUS_OK;
    fleet_pass_ms(f, 10);
    ck_assert_uint_eq(unreachable_count(), 0);
    fleet_pass_in_steps(f, 2 * BALANCE_MS - POLL_MS, STEP_MS);
    ck_assert_int_eq(partition_now()->leader, 3);
    fleet_pass_in_steps(f, BALANCE_MS + POLL_MS, STEP_MS);
    ck_assert_int_eq(partition_now()->leader, 2);
}
END_TEST

static enum status fail_polls_of_broker_3(int32_t caller, int32_t callee,
                                          ProtobufCMessage *m)
{
    return caller == 3 && m->descriptor == &leat__peer_watch_request__descriptor
               ? STATUS_UNREACHABLE
               : STATUS_OK;
}

START_TEST(a_broker_that_was_cut_off_moves_no_leader_while_it_connects_again)
{
    fleet_filter_calls(f, fail_polls_of_broker_3);
    fleet_cut(f, 3, 1);
    fleet_pass_in_steps(f, 3LL * SESSION_MS, STEP_MS);
    fleet_heal(f);
    fleet_pass_ms(f, 2 * SESSION_MS - POLL_MS);
    ck_assert_uint_eq(partition_now()->in_sync_count, 3);
    ck_assert_int_eq(partition_now()->leader, 2);
}
END_TEST

static enum status cut_broker_2_from_3_and_4(int32_t caller, int32_t callee,
                                             ProtobufCMessage *m)
{
    return (caller == 2 && callee > 2) || (caller > 2 && callee == 2) ? STATUS_UNREACHABLE
                                                                      : STATUS_OK;
}

START_TEST(after_a_cut_in_both_directions_the_larger_side_leads)
{
    fleet_move(f, "t", (const int32_t[]){2, 3, 4}, 3);
    fleet_pass_ms(f, SESSION_MS + (int64_t)_i * 100);
    fleet_filter_calls(f, cut_broker_2_from_3_and_4);
    fleet_pass_in_steps(f, 6LL * SESSION_MS, 10);
    ck_assert_int_gt(partition_now()->leader, 2);
    ck_assert_uint_ge(partition_now()->in_sync_count, 2);
    assert_metadata_stays_for(5LL * SESSION_MS);
}
END_TEST

static void use_long_session(struct node_options *o)
{
    char why[160];

    ck_assert(!config_set((struct config *)(uintptr_t)o->config,
                          bytes_of("broker.session.timeout.ms"), "9s", CONFIG_FROM_FILE,
                          why));
}

START_TEST(with_a_long_session_the_followers_stay_in_sync_until_the_hand_over)
{
    cluster_end();
    fleet_adjust = use_long_session;
    cluster_begin();
    fleet_adjust = NULL;
    fleet_pass_in_steps(f, 20000, STEP_MS);
    firewall =
        (struct firewall){.polls = STATUS_UNREACHABLE, .others = STATUS_UNREACHABLE};
    fleet_produce(f, 2, "t", 1);
    assert_metadata_stays_for(8000);
    fleet_pass_in_steps(f, 2000, STEP_MS);
    ck_assert_int_eq(partition_now()->leader, 3);
}
END_TEST

static void poll_on_answer(struct request *r)
{
    arena_release(&r->arena);
}

START_TEST(a_poll_that_arrives_after_the_stop_is_refused)
{
    const Leat__PeerWatchRequest q = LEAT__PEER_WATCH_REQUEST__INIT;
    struct peer_watch *w = peer_watch_new(controller_node(), NULL);
    struct request r = {.row = rpc_api_row(RPC_PEER_WATCH),
                        .header = &q.base,
                        .node = controller_node(),
                        .peer = 2,
                        .finished = poll_on_answer};

    arena_init(&r.arena, 0);
    peer_watch_stop(w);
    peer_watch_serve(w, &r);
    fleet_pass_ms(f, 1);
    ck_assert_int_eq(r.status, STATUS_SHUTTING_DOWN);
    peer_watch_free(w);
}
END_TEST

START_TEST(an_older_release_is_reachable_and_polled_at_the_usual_rate)
{
    firewall.polls = STATUS_UNKNOWN_API;
    fleet_calls(f, RPC_PEER_WATCH);
    assert_metadata_stays_for(10LL * POLL_MS);
    ck_assert_uint_eq(unreachable_count(), 0);
    ck_assert_uint_le(fleet_calls(f, RPC_PEER_WATCH), 4ULL * 3 * 11);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_begin, cluster_end);
    tcase_add_test(tc, a_broker_whose_port_refuses_is_fenced_at_once);
    tcase_add_test(tc,
                   a_new_controller_hears_the_other_brokers_before_it_fences_a_dead_one);
    tcase_add_loop_test(tc, metadata_waits_for_the_outcome_of_a_closed_connection, 0, 3);
    tcase_add_test(tc, a_broker_that_is_only_silent_has_its_whole_session);
    tcase_add_loop_test(tc, a_pause_shorter_than_a_session_changes_nothing, 0, 5);
    tcase_add_loop_test(
        tc,
        a_leader_behind_a_firewall_hands_over_until_it_has_been_reachable_for_a_minute, 0,
        2);
    tcase_add_test(tc, a_refusing_firewall_fences_only_once);
    tcase_add_test(tc, a_replica_that_is_only_eligible_does_not_replace_a_live_leader);
    tcase_add_loop_test(tc, a_leader_cannot_drop_followers_that_are_about_to_report_it, 0,
                        3);
    tcase_add_loop_test(tc, only_the_reports_of_a_partitions_replicas_move_its_leader, 0,
                        2);
    tcase_add_test(
        tc, a_restarted_broker_is_a_problem_until_reached_and_leads_a_minute_later);
    tcase_add_test(tc, a_broker_that_was_cut_off_moves_no_leader_while_it_connects_again);
    tcase_add_loop_test(tc, after_a_cut_in_both_directions_the_larger_side_leads, 0, 5);
    tcase_add_test(tc,
                   with_a_long_session_the_followers_stay_in_sync_until_the_hand_over);
    tcase_add_test(tc, a_poll_that_arrives_after_the_stop_is_refused);
    tcase_add_test(tc, an_older_release_is_reachable_and_polled_at_the_usual_rate);
}
