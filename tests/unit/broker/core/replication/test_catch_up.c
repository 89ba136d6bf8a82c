/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker that comes back serves at once, and says for how long its replicas are not
 * what they were: until then nobody should stop another broker. */
#include "broker/core/shard/metrics.h"
#include "tests/unit/broker/core/replication/fleet.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static struct fleet *f;
static char why[160];

static void begin(void)
{
    f = fleet_new(4, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3, 4}, 3, "1");
}

static void end(void)
{
    fleet_free(f);
}

static bool has_caught_up(int32_t node_id)
{
    const struct node *n = fake_wire_node(fleet_wire(f, node_id), 0);

    return node_is_ready(n, why) && node_has_caught_up(n, why);
}

START_TEST(a_broker_that_came_back_says_what_it_lacks)
{
    ck_assert(has_caught_up(4));
    fleet_stop(f, 4);
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 4000);
    fleet_cut(f, 2, 4); /* the leader; the controller is another one */
    fleet_start(f, 4);
    fleet_pass_ms(f, 5000);
    ck_assert(node_is_ready(fake_wire_node(fleet_wire(f, 4), 0), why));
    ck_assert(!has_caught_up(4));
    ck_assert_ptr_nonnull(strstr(why, "1 replicas on this broker are not in sync"));
    ck_assert_ptr_nonnull(strstr(why, " t/0"));
    fleet_heal(f);
    fleet_pass_ms(f, 5000);
    ck_assert(has_caught_up(4));
    ck_assert_str_eq(why, "");
}
END_TEST

/* What happens to it later is no reason to hold back others who are being restarted. */
START_TEST(once_caught_up_it_stays_so)
{
    fleet_cut(f, 2, 4);
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 5000);
    ck_assert_ptr_null(strstr(fleet_tell(f, "t"), "4"));
    ck_assert(has_caught_up(4));
}
END_TEST

static uint64_t told(int32_t node_id, enum metric_id id)
{
    return metric_get(fake_wire_metrics(fleet_wire(f, node_id), 0), id);
}

/* Whoever the controller is, which counts elections: the leader counts its partition. */
START_TEST(each_broker_counts_what_is_missing)
{
    uint64_t elections = told(1, METRIC_ELECTIONS);

    ck_assert_uint_eq(told(2, METRIC_LEADERS_UNDER_REPLICATED), 0);
    fleet_cut(f, 2, 4);
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 5000);
    ck_assert_uint_eq(told(2, METRIC_LEADERS), 1);
    ck_assert_uint_eq(told(2, METRIC_LEADERS_UNDER_REPLICATED), 1);
    ck_assert_uint_eq(told(3, METRIC_LEADERS_UNDER_REPLICATED), 0);
    fleet_heal(f);
    fleet_pass_ms(f, 5000);
    ck_assert_uint_eq(told(2, METRIC_LEADERS_UNDER_REPLICATED), 0);
    ck_assert_uint_eq(told(1, METRIC_ELECTIONS), elections);
    fleet_stop(f, 2);
    fleet_pass_ms(f, 4000);
    ck_assert_uint_eq(told(1, METRIC_ELECTIONS), elections + 1);
    ck_assert_uint_eq(told(1, METRIC_UNCLEAN_ELECTIONS), 0);
}
END_TEST

static void tell_of_more(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    (void)payload;
    for (size_t i = 0; i < a->n_partitions; i++)
        a->partitions[i]->high_watermark += 100;
}

START_TEST(a_follower_counts_what_it_does_not_have_yet)
{
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 2000);
    ck_assert_uint_eq(told(3, METRIC_REPLICA_LAG), 0);
    fleet_forge_answers(f, 2, tell_of_more);
    fleet_pass_ms(f, 2000);
    ck_assert_uint_eq(told(3, METRIC_REPLICA_LAG), 100);
    ck_assert_uint_eq(told(2, METRIC_REPLICA_LAG), 0);
}
END_TEST

/* A replica that is new here was not missed. */
START_TEST(what_a_move_brings_is_not_waited_for)
{
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "1");
    fleet_cut(f, 2, 4);
    fleet_move(f, "t", (const int32_t[]){2, 3}, 2);
    fleet_pass_ms(f, 1000);
    fleet_move(f, "u", (const int32_t[]){2, 3, 4}, 3);
    fleet_stop(f, 4);
    fleet_pass_ms(f, 4000);
    fleet_start(f, 4);
    fleet_pass_ms(f, 5000);
    ck_assert_ptr_nonnull(fleet_partition(f, 4, "u"));
    ck_assert(has_caught_up(4));
}
END_TEST

static enum status withhold_metadata(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (caller == 2 && m->descriptor == &leat__quorum_fetch_request__descriptor)
        ((Leat__QuorumFetchRequest *)(void *)m)->high_watermark = INT32_MAX;
    if (caller == 2 && m->descriptor == &leat__quorum_fetch_response__descriptor)
        ((Leat__QuorumFetchResponse *)(void *)m)->high_watermark = 0;
    return STATUS_OK;
}

/* Broker 2 does not learn that it is behind, so it keeps its leaderships. */
static enum status hide_metadata(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (caller == 2 && m->descriptor == &leat__broker_heartbeat_response__descriptor)
        ((Leat__BrokerHeartbeatResponse *)(void *)m)->applied_offset = 0;
    return withhold_metadata(caller, callee, m);
}

START_TEST(a_leader_whose_metadata_stalls_hands_over_and_is_not_ready)
{
    const struct node *n = fake_wire_node(fleet_wire(f, 2), 0);

    fleet_filter_calls(f, withhold_metadata);
    ask_create(fleet_wire(f, 1), "u", 1);
    fleet_pass_ms(f, 3000);
    ck_assert(node_is_ready(n, why));
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 2"));
    fleet_pass_ms(f, 4000);
    ck_assert(!node_is_ready(n, why));
    ck_assert_ptr_nonnull(strstr(why, "metadata does not advance"));
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 3"));
    fleet_filter_calls(f, NULL);
    fleet_pass_ms(f, 2000);
    ck_assert(node_is_ready(n, why));
}
END_TEST

START_TEST(a_leader_shrinks_the_set_only_once_it_knows_that_a_move_has_ended)
{
    fleet_create(f, "u", (const int32_t[]){2}, 1, "1");
    fleet_cut(f, 2, 3);
    fleet_move(f, "u", (const int32_t[]){2, 3}, 2);
    fleet_pass_ms(f, 200);
    fleet_filter_calls(f, hide_metadata);
    fleet_heal(f);
    fleet_pass_ms(f, 5000);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "u"), "in-sync 2,3"));
    fleet_cut(f, 2, 3);
    ask_produce(
        fleet_wire(f, 2),
        &(struct ask_produce){.topic = "u",
                              .acks = 1,
                              .batches = &(struct ask_batch){.records = 1, .bytes = 8},
                              .count = 1});
    fleet_pass_ms(f, 15000);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "u"), "in-sync 2,3"));
    fleet_filter_calls(f, NULL);
    fleet_pass_ms(f, 10000);
    ck_assert_ptr_null(strstr(fleet_tell(f, "u"), "in-sync 2,3"));
}
END_TEST

static void send_idempotently(int32_t node_id, int32_t timeout_ms)
{
    const struct ask_batch batch = {.records = 3, .bytes = 8, .producer = 7};

    ask_produce(fleet_wire(f, node_id), &(struct ask_produce){.topic = "t",
                                                              .acks = -1,
                                                              .timeout_ms = timeout_ms,
                                                              .batches = &batch,
                                                              .count = 1});
    fleet_pass_ms(f, timeout_ms + 50);
}

static void wait_for_log(int32_t node_id, const char *log)
{
    for (int i = 0; i < 600 && strcmp(fleet_log(f, node_id, "t"), log) != 0; i++)
        fleet_pass_ms(f, 100);
    ck_assert_str_eq(fleet_log(f, node_id, "t"), log);
}

static void assert_broker_2_stores_the_retry(void)
{
    fleet_elect(f, "t", false);
    fleet_pass_ms(f, 600);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 2"));
    send_idempotently(2, 500);
    ck_assert_str_eq(fleet_log(f, 2, "t"), "3..6/6");
}

/* Broker 2 has a batch that was never committed, and its log ends where its leader's
 * begins. The producer's retry must not count as a duplicate of that batch. */
START_TEST(a_diverged_log_that_ends_at_the_leaders_start_is_replaced)
{
    fleet_cut(f, 2, 3);
    fleet_cut(f, 2, 4);
    send_idempotently(2, 500);
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..0/3");
    fleet_cut(f, 2, 1);
    fleet_pass_ms(f, 4000);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 3"));
    fleet_produce(f, 3, "t", 3);
    fleet_pass_ms(f, 600);
    ask_trim(fleet_wire(f, 3), "t", 0, 3);
    fleet_pass_ms(f, 600);
    fleet_heal(f);
    fleet_pass_ms(f, 4000);
    assert_broker_2_stores_the_retry();
}
END_TEST

static int32_t laggard;
static bool lags;
static unsigned deferred_fetches; /* which the laggard answered with "ask again" */

/* From its first change of the in-sync set on, the laggard gets no metadata. */
static enum status hold_metadata(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (lags && callee == laggard &&
        m->descriptor == &leat__replica_fetch_response__descriptor) {
        const Leat__ReplicaFetchResponse *answer = (const void *)m;

        for (size_t i = 0; i < answer->n_partitions; i++)
            deferred_fetches +=
                answer->partitions[i]->error == STATUS_UNKNOWN_LEADER_EPOCH;
    }
    lags |=
        caller == laggard && m->descriptor == &leat__alter_partitions_request__descriptor;
    return lags && caller == laggard &&
                   (m->descriptor == &leat__quorum_fetch_request__descriptor ||
                    m->descriptor == &leat__quorum_fetch_response__descriptor)
               ? STATUS_TIMED_OUT
               : STATUS_OK;
}

static void wait_for_deferred_fetch(void)
{
    deferred_fetches = 0;
    for (int i = 0; i < 10000 && deferred_fetches == 0; i++)
        fleet_pass_ms(f, 1);
    ck_assert_uint_gt(deferred_fetches, 0);
}

START_TEST(it_is_replaced_while_the_leaders_metadata_still_has_it_in_sync)
{
    ask_set(fleet_wire(f, 1), "replica.lag.time.max.ms", "1000");
    fleet_pass_ms(f, 200);
    fleet_move(f, "t", (const int32_t[]){3, 2, 4}, 3);
    fleet_pass_ms(f, 200);
    fleet_cut(f, 2, 3);
    fleet_cut(f, 2, 4);
    send_idempotently(2, 50);
    fleet_elect(f, "t", false);
    fleet_pass_ms(f, 100);
    laggard = 3;
    lags = false;
    fleet_filter_calls(f, hold_metadata);
    fleet_produce(f, 3, "t", 3);
    wait_for_log(3, "0..3/3");
    log_trim(fleet_partition(f, 3, "t")->log, 3); /* as retention does */
    fleet_heal(f);
    wait_for_deferred_fetch();
    fleet_filter_calls(f, NULL);
    fleet_pass_ms(f, 6000);
    fleet_move(f, "t", (const int32_t[]){2, 3, 4}, 3);
    fleet_pass_ms(f, 600);
    assert_broker_2_stores_the_retry();
}
END_TEST

START_TEST(an_eligible_replica_keeps_its_log_while_the_leaders_metadata_lags)
{
    fake_media_mood(fake_wire_media(fleet_wire(f, 2)))->trims = TRIM_REFUSED;
    fleet_create(f, "u", (const int32_t[]){2, 3, 4}, 3, "3");
    fleet_produce(f, 2, "u", 3);
    fleet_pass_ms(f, 600);
    log_trim(fleet_partition(f, 3, "u")->log, 3);
    for (int32_t id = 3; id <= 4; id++) {
        fleet_stop(f, id);
        fleet_pass_ms(f, 3000);
    }
    fleet_stop(f, 2);
    fleet_start(f, 2);
    fleet_pass_in_steps(f, 40000, 20);
    fleet_cut(f, 2, 3);
    fleet_cut(f, 2, 4);
    fleet_start(f, 3);
    fleet_start(f, 4);
    fleet_pass_ms(f, 3000);
    laggard = 2;
    lags = false;
    fleet_filter_calls(f, hold_metadata);
    fleet_heal(f);
    fleet_cut(f, 2, 3);
    for (int i = 0; i < 5000 && strstr(fleet_tell(f, "u"), "2,4") == NULL; i++)
        fleet_pass_ms(f, 1);
    ck_assert(lags);
    fleet_pass_ms(f, 20);
    fleet_heal(f);
    wait_for_deferred_fetch();
    ck_assert_str_eq(fleet_log(f, 3, "u"), "3..3/3");
    fleet_filter_calls(f, NULL);
    for (int i = 0; i < 6000; i++) {
        fleet_pass_ms(f, 1);
        ck_assert_str_eq(fleet_log(f, 3, "u"), "3..3/3");
    }
}
END_TEST

/* After a restart an emptied log no longer knows the epoch of its last record. */
START_TEST(an_emptied_log_of_a_lost_history_is_replaced)
{
    fleet_cut(f, 2, 3);
    fleet_cut(f, 2, 4);
    send_idempotently(2, 500);
    wait_for_log(2, "0..3/3");
    fleet_cut(f, 2, 1);
    fleet_pass_ms(f, 4000);
    fleet_elect(f, "t", true);
    fleet_pass_ms(f, 2000);
    fleet_produce(f, 3, "t", 3);
    fleet_pass_ms(f, 600);
    ask_trim(fleet_wire(f, 3), "t", 0, 3);
    fleet_pass_ms(f, 600);
    fleet_heal(f);
    fleet_cut(f, 2, 3);
    fleet_cut(f, 2, 4);
    wait_for_log(2, "3..3/3");
    fleet_stop(f, 2);
    fleet_start(f, 2);
    fleet_heal(f);
    fleet_pass_ms(f, 6000);
    assert_broker_2_stores_the_retry();
}
END_TEST

START_TEST(a_trim_within_a_batch_holds_after_a_move)
{
    fleet_create(f, "u", (const int32_t[]){2}, 1, "1");
    fleet_produce(f, 2, "u", 6);
    fleet_pass_ms(f, 100);
    ask_trim(fleet_wire(f, 2), "u", 0, 4);
    fleet_pass_ms(f, 100);
    ck_assert_str_eq(fleet_log(f, 2, "u"), "4..6/6");
    fleet_move(f, "u", (const int32_t[]){3}, 1);
    for (int ms = 0; ms < 5000 && strstr(fleet_tell(f, "u"), "leader 3") == NULL; ms++)
        fleet_pass_ms(f, 1);
    fleet_pass_ms(f, 10);
    ck_assert_int_eq(fleet_partition(f, 3, "u")->role, ROLE_LEADER);
    ck_assert_str_eq(fleet_log(f, 3, "u"), "4..6/6");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_broker_that_came_back_says_what_it_lacks);
    tcase_add_test(tc, once_caught_up_it_stays_so);
    tcase_add_test(tc, each_broker_counts_what_is_missing);
    tcase_add_test(tc, a_follower_counts_what_it_does_not_have_yet);
    tcase_add_test(tc, a_leader_whose_metadata_stalls_hands_over_and_is_not_ready);
    tcase_add_test(tc, what_a_move_brings_is_not_waited_for);
    tcase_add_test(tc, a_leader_shrinks_the_set_only_once_it_knows_that_a_move_has_ended);
    tcase_add_test(tc, a_diverged_log_that_ends_at_the_leaders_start_is_replaced);
    tcase_add_test(tc, it_is_replaced_while_the_leaders_metadata_still_has_it_in_sync);
    tcase_add_test(tc, an_eligible_replica_keeps_its_log_while_the_leaders_metadata_lags);
    tcase_add_test(tc, a_trim_within_a_batch_holds_after_a_move);
    tcase_add_test(tc, an_emptied_log_of_a_lost_history_is_replaced);
}
