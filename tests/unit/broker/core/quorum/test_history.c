/* SPDX-License-Identifier: Apache-2.0
 *
 * Voters whose volumes were emptied or restored from older copies. */
#include "tests/unit/broker/core/quorum/scripted.h"

#include "tests/support/suite.h"

static struct scripted *s;
static const struct bytes no_bytes;

static void history_end(void)
{
    scripted_free(s);
}

static void history_lead(void)
{
    s = scripted_new(3);
    scripted_elect(s);
    scripted_replicate(s, 3);
}

static bool history_is_refused(const Leat__QuorumFetchRequest *f)
{
    const struct request *r = scripted_ask(s, 2, RPC_QUORUM_FETCH, &f->base);

    return ANSWER_AS(Leat__QuorumFetchResponse, r->answer)->has_conflict;
}

START_TEST(a_leader_refuses_a_log_of_another_history)
{
    Leat__QuorumFetchRequest *f;

    history_lead();
    f = scripted_fetch_request(s, 2);
    history_describe(s->quorum, f);
    ck_assert(!history_is_refused(f));
    switch (_i) {
    case 0: f->founding_token += 2; break;
    case 1: f->last_token += 2; break;
    case 2: f->committed_token += 2; break;
    default: f->committed_end++; break;
    }
    ck_assert(history_is_refused(f));
    ck_assert(scripted_logged(s, "leat cluster recover"));
}
END_TEST

START_TEST(a_broker_in_conflict_keeps_its_log_and_takes_no_further_part)
{
    Leat__QuorumFetchResponse a = LEAT__QUORUM_FETCH_RESPONSE__INIT;
    struct endpoint at;
    int64_t end;

    history_lead();
    while (scripted_asked(s, RPC_QUORUM_FETCH) != NULL) /* from its search for a leader */
        scripted_reply(s, RPC_QUORUM_FETCH, &a.base, no_bytes);
    end = log_end(quorum_log(s->quorum));
    scripted_follow(s, 2, 9);
    ck_assert_int_eq(quorum_accepted_leader(s->quorum, &at), -1);
    a.has_conflict = true;
    scripted_reply(s, RPC_QUORUM_FETCH, &a.base, no_bytes);
    scripted_run_ms(s, 5000);
    ck_assert_uint_eq(s->conflicts, 1);
    ck_assert_int_eq(quorum_leader(s->quorum, &at), -1);
    ck_assert_ptr_null(scripted_asked(s, RPC_QUORUM_FETCH));
    ck_assert_int_eq(
        scripted_ask(s, 2, RPC_QUORUM_FETCH, &scripted_fetch_request(s, 2)->base)->status,
        STATUS_NOT_CONTROLLER);
    ck_assert_int_eq(log_end(quorum_log(s->quorum)), end);
}
END_TEST

START_TEST(a_restored_voters_vote_counts_only_with_all_others)
{
    Leat__VoteResponse granted = LEAT__VOTE_RESPONSE__INIT;

    s = scripted_new(3);
    granted.granted = granted.is_stale = true;
    scripted_reply(s, RPC_VOTE, &granted.base, no_bytes);
    ck_assert_int_eq(s->quorum->raft.role, RAFT_PROSPECTIVE);
    scripted_reply(s, RPC_VOTE, &granted.base, no_bytes);
    ck_assert_int_eq(s->quorum->raft.role, RAFT_CANDIDATE);
}
END_TEST

static void history_answer_probes(int64_t log_end)
{
    Leat__DescribeQuorumResponse a = LEAT__DESCRIBE_QUORUM_RESPONSE__INIT;

    a.leader_id = -1;
    a.log_end = a.high_watermark = log_end;
    for (int i = 0; i < 2; i++)
        scripted_reply(s, RPC_DESCRIBE_QUORUM, &a.base, no_bytes);
}

START_TEST(an_empty_voter_stands_only_when_no_other_holds_a_cluster)
{
    s = scripted_new(3);
    s->keeps_probes = true;
    scripted_run_ms(s, 2000);
    ck_assert_ptr_null(scripted_asked(s, RPC_VOTE));
    history_answer_probes(7);
    scripted_run_ms(s, 2000);
    ck_assert_ptr_null(scripted_asked(s, RPC_VOTE));
    ck_assert(scripted_logged(s, "no new cluster is created"));
    history_answer_probes(0); /* they were emptied too */
    scripted_await(s, RPC_VOTE);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, history_end);
    tcase_add_loop_test(tc, a_leader_refuses_a_log_of_another_history, 0, 4);
    tcase_add_test(tc, a_broker_in_conflict_keeps_its_log_and_takes_no_further_part);
    tcase_add_test(tc, a_restored_voters_vote_counts_only_with_all_others);
    tcase_add_test(tc, an_empty_voter_stands_only_when_no_other_holds_a_cluster);
}
