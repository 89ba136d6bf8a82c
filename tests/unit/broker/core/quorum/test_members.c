/* SPDX-License-Identifier: Apache-2.0
 *
 * The set of voters: refused changes, what the leader knows of other brokers, the first
 * records of a cluster, and a voter that has lost its vote file. */
#include "tests/unit/broker/core/quorum/scripted.h"

#include "broker/core/quorum/contact.h"
#include "broker/core/quorum/records.h"
#include "tests/support/suite.h"

#include <string.h>

static struct scripted *s;

static void teardown(void)
{
    scripted_free(s);
}

static void lead_voters(int32_t count)
{
    s = scripted_new((unsigned)count);
    scripted_elect(s);
    scripted_replicate(s, count);
}

static struct scripted_request *alter_send(int32_t add, int32_t remove)
{
    Leat__AlterQuorumRequest alter = LEAT__ALTER_QUORUM_REQUEST__INIT;

    alter.add = add;
    alter.remove = remove;
    return scripted_send(s, -1, RPC_ALTER_QUORUM, &alter.base);
}

static void expect_refusal(int32_t add, int32_t remove, enum status status,
                           const char *text)
{
    const int64_t end = log_end(quorum_log(s->quorum));
    const struct request *r = scripted_finish(s, alter_send(add, remove));

    ck_assert_int_eq(r->status, status);
    ck_assert_msg(strstr(r->message, text) != NULL, "%s", r->message);
    ck_assert_int_eq(log_end(quorum_log(s->quorum)), end);
}

static void fetch_as(int32_t node_id, int level)
{
    Leat__QuorumFetchRequest *f = scripted_fetch_request(s, node_id);

    f->level = level;
    ck_assert_int_eq(scripted_ask(s, node_id, RPC_QUORUM_FETCH, &f->base)->status,
                     STATUS_OK);
}

START_TEST(the_last_voter_cannot_be_removed)
{
    lead_voters(1);
    expect_refusal(0, 1, STATUS_INVALID_REQUEST, "is the last voter");
}
END_TEST

START_TEST(a_full_set_takes_no_further_voter)
{
    lead_voters(RAFT_VOTERS_MAX);
    scripted_register(s, RAFT_VOTERS_MAX + 1, RAFT_VOTERS_MAX + 1);
    expect_refusal(RAFT_VOTERS_MAX + 1, 0, STATUS_TOO_MANY, "31 voters at most");
}
END_TEST

START_TEST(a_broker_becomes_a_voter_only_after_it_has_fetched)
{
    struct scripted_request *added;

    lead_voters(3);
    scripted_register(s, 4, 3);
    expect_refusal(4, 0, STATUS_INELIGIBLE_REPLICA, "has not caught up");
    fetch_as(4, 1);
    added = alter_send(4, 0);
    scripted_replicate(s, 4);
    ck_assert_int_eq(scripted_finish(s, added)->status, STATUS_OK);
    ck_assert(quorum_is_voter(s->quorum, 4));
}
END_TEST

START_TEST(a_change_is_refused_while_the_newest_set_is_uncommitted)
{
    Leat__QuorumFetchRequest *moved;

    lead_voters(3);
    moved = scripted_fetch_request(s, 2);
    moved->port = 7000;
    scripted_ask(s, 2, RPC_QUORUM_FETCH, &moved->base);
    scripted_run_ms(s, 1);
    expect_refusal(0, 3, STATUS_THROTTLED, "another change of the voters is in progress");
}
END_TEST

START_TEST(until_all_controllers_were_heard_the_set_is_described_but_not_changed)
{
    Leat__DescribeQuorumRequest d = LEAT__DESCRIBE_QUORUM_REQUEST__INIT;
    const Leat__DescribeQuorumResponse *a;

    s = scripted_new(3);
    scripted_elect(s);
    scripted_replicate(s, 2);
    expect_refusal(0, 3, STATUS_THROTTLED, "have not connected yet");
    a = ANSWER_AS(Leat__DescribeQuorumResponse,
                  scripted_ask(s, -1, RPC_DESCRIBE_QUORUM, &d.base)->answer);
    ck_assert_uint_eq(a->n_members, 3);
    for (int32_t id = 1; id <= 2; id++) {
        const struct raft_key key = scripted_key(id);

        ck_assert_mem_eq(a->members[id - 1]->directory_id.data, key.directory.id,
                         UUID_BYTES);
        ck_assert_int_eq(a->members[id - 1]->log_end, a->log_end);
    }
    ck_assert_uint_eq(a->members[2]->directory_id.len, 0);
    ck_assert_int_eq(a->members[2]->log_end, -1);
}
END_TEST

START_TEST(a_full_table_of_fetchers_drops_the_longest_silent)
{
    enum { LAST = 1 + 1024 };

    lead_voters(1);
    for (int32_t id = 2; id <= LAST; id++)
        fetch_as(id, 2);
    scripted_run_ms(s, 1);
    for (int32_t id = 2; id <= LAST + 1; id++)
        if (id != 500)
            fetch_as(id, 2);
    for (int32_t id = 2; id <= LAST + 1; id++)
        ck_assert_int_eq(quorum_level_of(s->quorum, id), id == 500 ? 0 : 2);
}
END_TEST

START_TEST(a_registered_observer_holds_the_level_back_until_it_reports_it)
{
    lead_voters(3);
    scripted_register(s, 4, 3);
    ck_assert_int_eq(quorum_who_lacks(s->quorum, 2), 4);
    fetch_as(4, 1);
    ck_assert_int_eq(quorum_who_lacks(s->quorum, 2), 4);
    fetch_as(4, 2);
    ck_assert_int_eq(quorum_who_lacks(s->quorum, 2), -1);
}
END_TEST

/* Loop index 0: the cluster begins at level 1, whose brokers would not know the records.
 */
START_TEST(a_new_cluster_begins_with_the_first_records_once)
{
    const struct bytes record = bytes_of("\x4a\x02\x08\x2a"); /* next producer id: 42 */
    char why[256];
    int64_t end = 0;

    s = scripted_new(3);
    s->options.first_level = 1 + _i;
    s->options.first_records = &record;
    s->options.first_record_count = 1;
    for (int start = 0; start < 2; start++) {
        end = log_end(quorum_log(s->quorum));
        scripted_stop(s);
        ck_assert_int_eq(scripted_start(s, why), STATUS_OK);
        scripted_elect(s);
        scripted_replicate(s, 3);
        ck_assert_int_eq(s->image.next_producer_id, _i == 0 ? 0 : 42);
    }
    ck_assert_int_eq(log_end(quorum_log(s->quorum)), end + 1); /* the leader change */
}
END_TEST

static void remove_vote_file(void)
{
    struct disk_op op = {.kind = DISK_REMOVE, .path = VOTE_FILE};

    scripted_stop(s);
    ck_assert_int_eq(disk_call(s->options.disk, &op), STATUS_OK);
}

/* A service manager restarts a broker that refuses to start. */
START_TEST(a_voter_without_its_vote_file_refuses_every_start)
{
    char why[256];

    lead_voters(3);
    remove_vote_file();
    for (int start = 0; start < 2; start++) {
        ck_assert_int_eq(scripted_start(s, why), STATUS_CORRUPT);
        ck_assert_ptr_nonnull(strstr(why, "quorum-state is missing"));
    }
}
END_TEST

/* Loop index 0: a broker without `controllers`. */
START_TEST(the_only_voter_starts_without_its_vote_file_in_a_later_epoch)
{
    char why[256];

    lead_voters(_i);
    remove_vote_file();
    ck_assert_int_eq(scripted_start(s, why), STATUS_OK);
    ck_assert(scripted_logged(s, "quorum-state is missing"));
    scripted_elect(s);
    ck_assert(quorum_is_active(s->quorum));
    ck_assert_int_eq(quorum_epoch(s->quorum), 2);
}
END_TEST

START_TEST(a_change_names_exactly_one_broker_and_needs_controllers)
{
    lead_voters(0);
    expect_refusal(2, 1, STATUS_INVALID_REQUEST, "name one broker");
    expect_refusal(0, 0, STATUS_INVALID_REQUEST, "name one broker");
    expect_refusal(2, 0, STATUS_THROTTLED, "controllers = 1@host:9001");
}
END_TEST

START_TEST(a_member_that_leaves_withdraws_its_candidacy)
{
    s = scripted_new(3);
    scripted_await(s, RPC_VOTE);
    quorum_leave(s->quorum, s->now);
    quorum_leave(s->quorum, s->now);
    ck_assert_int_eq(s->quorum->raft.role, RAFT_UNATTACHED);
    scripted_run_ms(s, 2L * SCRIPTED_FETCH_TIMEOUT_MS);
    ck_assert_int_eq(s->quorum->raft.role, RAFT_UNATTACHED);
    ck_assert(quorum_has_left(s->quorum));
}
END_TEST

/* The candidate's set names another directory for this broker. */
START_TEST(a_replaced_disk_does_not_vote_for_the_old_one)
{
    const struct raft_key other = scripted_key(2), old = {1, scripted_key(9).directory};
    Leat__QuorumNode candidate = node_of(&other), voter = node_of(&old);
    Leat__VoteRequest vote = LEAT__VOTE_REQUEST__INIT;

    s = scripted_new(3);
    vote.epoch = 5;
    vote.candidate = &candidate;
    vote.voter = &voter;
    ck_assert_int_eq(scripted_ask(s, 2, RPC_VOTE, &vote.base)->status,
                     STATUS_INVALID_REQUEST);
    ck_assert_int_eq(quorum_epoch(s->quorum), 0);
}
END_TEST

START_TEST(a_vote_file_that_cannot_be_read_stops_the_start)
{
    char why[256];

    s = scripted_new(3);
    scripted_follow(s, 2, 7);
    scripted_stop(s);
    s->reads_fail = true;
    ck_assert_int_eq(scripted_start(s, why), STATUS_IO);
    ck_assert_msg(strstr(why, "quorum-state cannot be opened") != NULL, "%s", why);
    s->reads_fail = false;
    ck_assert_int_eq(scripted_start(s, why), STATUS_OK);
    ck_assert_int_eq(quorum_epoch(s->quorum), 7);
}
END_TEST

START_TEST(only_another_voter_can_be_silent)
{
    lead_voters(3);
    scripted_run_ms(s, 100);
    ck_assert_int_ge(quorum_voter_silent_ms(s->quorum, 2, s->now), 100);
    ck_assert_int_eq(quorum_voter_silent_ms(s->quorum, 1, s->now), 0);
    ck_assert_int_eq(quorum_voter_silent_ms(s->quorum, 4, s->now), 0);
}
END_TEST

START_TEST(a_voter_keeps_its_directory_until_the_new_one_has_caught_up)
{
    const struct raft_key old = scripted_key(3), new = {3, scripted_key(9).directory};
    Leat__QuorumNode replica = node_of(&new);
    Leat__QuorumFetchRequest *fetch;

    lead_voters(3);
    scripted_register(s, 3, 3);
    s->image.brokers[0].state = BROKER_ACTIVE;
    s->image.brokers[0].directory = new.directory;
    scripted_replicate(s, 2);
    ck_assert(quorum_counts_vote_of(s->quorum, 3, old.directory));
    fetch = scripted_fetch_request(s, 3);
    fetch->replica = &replica;
    scripted_ask(s, 3, RPC_QUORUM_FETCH, &fetch->base);
    scripted_replicate(s, 2);
    ck_assert(!quorum_counts_vote_of(s->quorum, 3, old.directory));
    ck_assert(quorum_counts_vote_of(s->quorum, 3, new.directory));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, teardown);
    tcase_add_loop_test(tc, a_new_cluster_begins_with_the_first_records_once, 0, 2);
    tcase_add_loop_test(tc, the_only_voter_starts_without_its_vote_file_in_a_later_epoch,
                        0, 2);
    tcase_add_test(tc, the_last_voter_cannot_be_removed);
    tcase_add_test(tc, a_full_set_takes_no_further_voter);
    tcase_add_test(tc, a_broker_becomes_a_voter_only_after_it_has_fetched);
    tcase_add_test(tc, a_change_is_refused_while_the_newest_set_is_uncommitted);
    tcase_add_test(tc,
                   until_all_controllers_were_heard_the_set_is_described_but_not_changed);
    tcase_add_test(tc, a_full_table_of_fetchers_drops_the_longest_silent);
    tcase_add_test(tc, a_registered_observer_holds_the_level_back_until_it_reports_it);
    tcase_add_test(tc, a_voter_without_its_vote_file_refuses_every_start);
    tcase_add_test(tc, a_change_names_exactly_one_broker_and_needs_controllers);
    tcase_add_test(tc, a_member_that_leaves_withdraws_its_candidacy);
    tcase_add_test(tc, a_replaced_disk_does_not_vote_for_the_old_one);
    tcase_add_test(tc, a_vote_file_that_cannot_be_read_stops_the_start);
    tcase_add_test(tc, only_another_voter_can_be_silent);
    tcase_add_test(tc, a_voter_keeps_its_directory_until_the_new_one_has_caught_up);
}
