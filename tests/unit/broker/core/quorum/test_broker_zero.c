/* SPDX-License-Identifier: Apache-2.0
 *
 * Broker 0 in the quorum: a vote for it is a vote, and the log names it only from
 * LEVEL_OF_BROKER_ZERO on. */
#include "tests/unit/broker/core/quorum/scripted.h"

#include "broker/core/quorum/contact.h"
#include "broker/core/quorum/records.h"
#include "broker/core/settings/levels.h"
#include "proto/rpc/optional_id.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum { EPOCH = 5 };

static struct scripted *s;

static void teardown(void)
{
    scripted_free(s);
}

static void restart(void)
{
    char why[256];

    scripted_stop(s);
    ck_assert_int_eq(scripted_start(s, why), STATUS_OK);
}

/* The configured voters become 1, 2 and 0. */
static void configure_zero(void)
{
    s->voters[2] = (struct voter){.node_id = 0, .at = scripted_voter(0).at};
    s->options.bootstrap_count = 3;
    restart();
}

static void begin_with_zero(void)
{
    s = scripted_new(3);
    configure_zero();
}

static const struct request *ask_vote(struct raft_key from)
{
    const struct raft_key to = {.node_id = s->options.node_id};
    Leat__QuorumNode candidate = node_of(&from), voter = node_of(&to);
    Leat__VoteRequest v = LEAT__VOTE_REQUEST__INIT;

    v.epoch = EPOCH;
    v.candidate = &candidate;
    v.voter = &voter;
    return scripted_ask(s, from.node_id, RPC_VOTE, &v.base);
}

static bool is_granted(int32_t candidate)
{
    const struct request *r = ask_vote(scripted_key(candidate));

    ck_assert_int_eq(r->status, STATUS_OK);
    return ANSWER_AS(Leat__VoteResponse, r->answer)->granted;
}

static void fetch_as(int32_t node_id)
{
    for (int i = 0; i < 4; i++) {
        scripted_ask(s, node_id, RPC_QUORUM_FETCH,
                     &scripted_fetch_request(s, node_id)->base);
        scripted_run_ms(s, 50);
    }
}

START_TEST(a_vote_for_broker_0_is_the_only_one_of_its_epoch)
{
    begin_with_zero();
    ck_assert(is_granted(0));
    if (_i == 1)
        restart();
    ck_assert(!is_granted(2));
    ck_assert(is_granted(0));
}
END_TEST

START_TEST(an_epoch_without_a_vote_has_none_for_broker_0_after_a_restart)
{
    begin_with_zero();
    scripted_follow(s, 2, EPOCH);
    restart();
    ck_assert_int_eq(quorum_epoch(s->quorum), EPOCH);
    ck_assert(is_granted(2));
    ck_assert(!is_granted(0));
}
END_TEST

START_TEST(broker_0_without_a_directory_is_no_candidate)
{
    begin_with_zero();
    ck_assert_int_eq(ask_vote((struct raft_key){0})->status, STATUS_INVALID_REQUEST);
}
END_TEST

START_TEST(broker_0_votes_before_its_directory_is_known)
{
    s = scripted_new(3);
    s->options.node_id = s->voters[0].node_id = 0;
    restart();
    ck_assert(is_granted(2));
}
END_TEST

START_TEST(broker_0_remembers_its_vote_for_itself)
{
    s = scripted_new(3);
    s->options.node_id = s->voters[0].node_id = 0;
    restart();
    scripted_follow(s, 2, EPOCH - 1);
    scripted_elect(s);
    ck_assert_int_eq(quorum_epoch(s->quorum), EPOCH);
    restart();
    ck_assert(!raft_key_is_none(&s->quorum->raft.state.voted));
    ck_assert_int_eq(s->quorum->raft.state.voted.node_id, 0);
}
END_TEST

/* Epoch, id and directory follow the magic, the checksum and the sequence number. */
START_TEST(the_vote_file_has_the_plain_id_and_the_directory)
{
    const struct raft_key key = scripted_key(_i == 0 ? 0 : 2);
    uint8_t *data;
    size_t len;

    begin_with_zero();
    ck_assert(is_granted(key.node_id));
    ck_assert(
        !disk_read_all(s->options.disk, VOTE_FILE, (size_t)2 * VOTE_SLOT, &data, &len));
    const uint8_t *slot = data + s->quorum->file.sequence % 2 * VOTE_SLOT;

    ck_assert_uint_eq(load_u32(slot + 16), EPOCH);
    ck_assert_uint_eq(load_u32(slot + 20), (uint32_t)key.node_id);
    ck_assert_mem_eq(slot + 24, key.directory.id, UUID_BYTES);
    free(data);
}
END_TEST

START_TEST(broker_0_is_followed_and_an_unknown_leader_is_not_taken_for_it)
{
    Leat__QuorumView empty = LEAT__QUORUM_VIEW__INIT;
    struct endpoint at;

    begin_with_zero();
    empty.epoch = EPOCH;
    view_hear(s->quorum, &empty);
    ck_assert_int_eq(quorum_leader(s->quorum, &at), -1);
    scripted_follow(s, 0, EPOCH);
    ck_assert_int_eq(quorum_leader(s->quorum, &at), 0);
    ck_assert_int_eq(at.port, scripted_voter(0).at.port);
}
END_TEST

START_TEST(a_cluster_with_broker_0_has_its_level_before_any_voter_has_fetched)
{
    begin_with_zero();
    scripted_elect(s);
    ck_assert_int_eq(quorum_log_level(s->quorum), LEVEL_OF_BROKER_ZERO);
    fetch_as(2);
    ck_assert_int_eq(quorum_who_lacks(s->quorum, LEVEL_OF_BROKER_ZERO), 0);
    fetch_as(0);
    ck_assert_uint_eq(s->image.voter_count, 3);
    ck_assert(quorum_counts_vote_of(s->quorum, 0, scripted_key(0).directory));
}
END_TEST

START_TEST(a_later_list_with_broker_0_neither_raises_the_level_nor_is_written)
{
    s = scripted_new(3);
    scripted_elect(s);
    scripted_replicate(s, 2);
    scripted_register(s, 2, 2);
    configure_zero();
    scripted_elect(s);
    fetch_as(2);
    fetch_as(0);
    ck_assert(quorum_is_active(s->quorum));
    ck_assert_int_eq(quorum_log_level(s->quorum), LEVEL_OLDEST);
    ck_assert(!quorum_has_written_voters(s->quorum));
}
END_TEST

START_TEST(broker_0_is_removed_from_the_voters_by_its_encoded_id)
{
    Leat__AlterQuorumRequest alter = LEAT__ALTER_QUORUM_REQUEST__INIT;
    struct scripted_request *r;

    begin_with_zero();
    scripted_elect(s);
    fetch_as(0);
    fetch_as(2);
    ck_assert_int_eq(scripted_ask(s, -1, RPC_ALTER_QUORUM, &alter.base)->status,
                     STATUS_INVALID_REQUEST);
    alter.remove = OPTIONAL_ID_ZERO;
    r = scripted_send(s, -1, RPC_ALTER_QUORUM, &alter.base);
    fetch_as(2);
    ck_assert_int_eq(scripted_finish(s, r)->status, STATUS_OK);
    ck_assert(!quorum_is_voter(s->quorum, 0));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, teardown);
    tcase_add_loop_test(tc, a_vote_for_broker_0_is_the_only_one_of_its_epoch, 0, 2);
    tcase_add_test(tc, an_epoch_without_a_vote_has_none_for_broker_0_after_a_restart);
    tcase_add_test(tc, broker_0_without_a_directory_is_no_candidate);
    tcase_add_test(tc, broker_0_votes_before_its_directory_is_known);
    tcase_add_test(tc, broker_0_remembers_its_vote_for_itself);
    tcase_add_loop_test(tc, the_vote_file_has_the_plain_id_and_the_directory, 0, 2);
    tcase_add_test(tc, broker_0_is_followed_and_an_unknown_leader_is_not_taken_for_it);
    tcase_add_test(tc,
                   a_cluster_with_broker_0_has_its_level_before_any_voter_has_fetched);
    tcase_add_test(tc,
                   a_later_list_with_broker_0_neither_raises_the_level_nor_is_written);
    tcase_add_test(tc, broker_0_is_removed_from_the_voters_by_its_encoded_id);
}
