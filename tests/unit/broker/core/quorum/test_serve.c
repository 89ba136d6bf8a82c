/* SPDX-License-Identifier: Apache-2.0
 *
 * The quorum's answers to requests: fetches and snapshots at a leader, invalid requests,
 * and requests that run out of memory. */
#include "tests/unit/broker/core/quorum/scripted.h"

#include "tests/support/suite.h"
#include "tests/support/thresholds.h"

static struct scripted *s;

static void setup(void)
{
    s = scripted_new(3);
    scripted_elect(s);
    scripted_replicate(s, 3);
}

static void teardown(void)
{
    scripted_free(s);
    thresholds_draw(0);
}

static const Leat__QuorumFetchResponse *fetch_answer(struct scripted_request *sent)
{
    const struct request *r = scripted_finish(s, sent);

    ck_assert_int_eq(r->status, STATUS_OK);
    return ANSWER_AS(Leat__QuorumFetchResponse, r->answer);
}

static struct scripted_request *fetch_send(const Leat__QuorumFetchRequest *f)
{
    return scripted_send(s, f->replica->node_id, RPC_QUORUM_FETCH, &f->base);
}

static struct scripted_request *fetch_send_waiting(int32_t from, int level)
{
    Leat__QuorumFetchRequest *f = scripted_fetch_request(s, from);

    f->max_wait_ms = 200;
    f->level = level;
    return fetch_send(f);
}

static struct scripted_request *fetch_send_at(int64_t offset, int32_t last_epoch)
{
    Leat__QuorumFetchRequest *f = scripted_fetch_request(s, 3);

    f->offset = offset;
    f->last_epoch = last_epoch;
    return fetch_send(f);
}

/* The leader restarts and leads in the next epoch. Its earlier records are in files. */
static void restart_leader(void)
{
    char why[256];

    scripted_stop(s);
    ck_assert_int_eq(scripted_start(s, why), STATUS_OK);
    scripted_elect(s);
    scripted_replicate(s, 3);
}

/* Takes a snapshot of all that is committed and trims the log before `offset`. */
static void trim_log(int64_t offset)
{
    quorum_renew_log(s->quorum, offset);
    for (int i = 0; i < 100 && log_start(quorum_log(s->quorum)) < offset; i++)
        scripted_replicate(s, 3);
    ck_assert_int_eq(log_start(quorum_log(s->quorum)), offset);
}

static struct scripted_request *snapshot_send(int64_t offset, int level)
{
    Leat__FetchSnapshotRequest f = LEAT__FETCH_SNAPSHOT_REQUEST__INIT;

    f.offset = offset;
    f.max_bytes = 16;
    f.level = level;
    return scripted_send(s, 2, RPC_FETCH_SNAPSHOT, &f.base);
}

/* ---- fetches ---------------------------------------------------------------------- */

START_TEST(a_failed_read_is_reported_and_the_next_one_succeeds)
{
    struct scripted_request *r;

    restart_leader();
    simdisk_fail(s->sim, DISK_READ, 1000, STATUS_IO);
    r = fetch_send_at(0, -1);
    ck_assert_int_eq(fetch_answer(r)->error, STATUS_STORAGE_FAILED);
    ck_assert_uint_eq(r->request.slice_count, 0);
    simdisk_fail(s->sim, DISK_READ, 0, STATUS_OK);
    r = fetch_send_at(0, -1);
    ck_assert_int_eq(fetch_answer(r)->error, STATUS_OK);
    ck_assert_uint_gt(r->request.slice_count, 0);
}
END_TEST

START_TEST(a_read_that_outlasts_the_leadership_returns_no_records)
{
    struct scripted_request *r;

    restart_leader();
    r = fetch_send_at(0, -1);
    ck_assert(!r->done);
    if (_i == 0)
        scripted_follow(s, 2, 9);
    else
        scripted_stop(s);
    ck_assert_int_eq(fetch_answer(r)->error, STATUS_NOT_LEADER);
    ck_assert_uint_eq(r->request.slice_count, 0);
}
END_TEST

START_TEST(a_broker_of_an_older_level_gets_neither_the_new_level_nor_a_snapshot)
{
    struct scripted_request *old = fetch_send_waiting(4, 1),
                            *new = fetch_send_waiting(5, 2);
    const struct bytes record = scripted_level_record(s, 2);

    append_all(s->quorum, &record, 1);
    ck_assert_int_eq(fetch_answer(old)->error, STATUS_UNSUPPORTED_VERSION);
    ck_assert_uint_eq(old->request.slice_count, 0);
    ck_assert_int_eq(fetch_answer(new)->error, STATUS_OK);
    ck_assert_uint_eq(new->request.slice_count, 1);
    trim_log(1);
    ck_assert_int_eq(scripted_finish(s, snapshot_send(0, 1))->status,
                     STATUS_UNSUPPORTED_VERSION);
    ck_assert_int_eq(scripted_finish(s, snapshot_send(0, 2))->status, STATUS_OK);
}
END_TEST

START_TEST(fetches_beyond_the_limit_are_answered_at_once)
{
    scripted_stop(s);
    thresholds_set("broker/core/quorum/serve.c", "PARKED_MAX", 8);
    ck_assert_int_eq(scripted_start(s, (char[256]){0}), STATUS_OK);
    scripted_elect(s);
    scripted_replicate(s, 3);
    for (int32_t id = 2; id < 10; id++)
        ck_assert(!fetch_send_waiting(id, 1)->done);
    ck_assert(fetch_send_waiting(10, 1)->done);
}
END_TEST

/* The first fetch of an emptied directory has epoch 0. */
START_TEST(a_refused_fetch_does_not_count_as_told_of_a_commit)
{
    const int64_t offset = log_end(quorum_log(s->quorum));
    const struct bytes record = scripted_level_record(s, 2);
    struct uuid emptied = {{7}};
    Leat__QuorumFetchRequest *f;

    fetch_answer(fetch_send(scripted_fetch_request(s, 4)));
    append_all(s->quorum, &record, 1);
    scripted_replicate(s, 3);
    f = scripted_fetch_request(s, 4);
    f->replica->directory_id.data = emptied.id;
    f->epoch = 0;
    ck_assert_int_eq(fetch_answer(fetch_send(f))->high_watermark, -1);
    f->epoch = quorum_epoch(s->quorum);
    ck_assert_int_gt(fetch_answer(fetch_send(f))->high_watermark, offset);
    ck_assert(quorum_was_unseen(s->quorum, 4, emptied, offset));
    ck_assert(!quorum_was_unseen(s->quorum, 4, emptied, offset - 1));
}
END_TEST

START_TEST(an_invalid_address_does_not_replace_a_voters_address)
{
    const int64_t end = log_end(quorum_log(s->quorum));
    Leat__QuorumFetchRequest *f = scripted_fetch_request(s, 2);

    f->port = 70000;
    ck_assert_int_eq(fetch_answer(fetch_send(f))->error, STATUS_OK);
    scripted_run_ms(s, 10);
    ck_assert_int_eq(log_end(quorum_log(s->quorum)), end);
    f->port = 7000;
    ck_assert_int_eq(fetch_answer(fetch_send(f))->error, STATUS_OK);
    scripted_run_ms(s, 10);
    ck_assert_uint_eq(raft_peer(&s->quorum->raft, 2)->voter.at.port, 7000);
}
END_TEST

/* The snapshot ends with epoch 1, the log begins there with epoch 2. A former leader may
 * have applied all of the snapshot, so it must truncate rather than install it. */
START_TEST(a_tail_behind_the_snapshot_is_truncated_to_it)
{
    const int64_t end = log_end(quorum_log(s->quorum));
    const Leat__QuorumFetchResponse *a;

    trim_log(end);
    restart_leader();
    a = fetch_answer(fetch_send_at(end + 1, 1));
    ck_assert_int_eq(a->snapshot_offset, 0);
    ck_assert_int_eq(a->diverging_epoch, 1);
    ck_assert_int_eq(a->diverging_end, end);
    a = fetch_answer(fetch_send_at(end, 1));
    ck_assert_int_eq(a->snapshot_offset, 0);
    ck_assert_int_eq(a->diverging_end, -1);
}
END_TEST

/* ---- snapshots -------------------------------------------------------------------- */

START_TEST(a_replaced_snapshot_and_an_unreadable_one_are_told_apart)
{
    const int64_t end = log_end(quorum_log(s->quorum));

    trim_log(end);
    ck_assert_int_eq(scripted_finish(s, snapshot_send(end - 1, 1))->status,
                     STATUS_OFFSET_OUT_OF_RANGE);
    simdisk_fail(s->sim, DISK_READ, 1, STATUS_IO);
    ck_assert_int_eq(scripted_finish(s, snapshot_send(end, 1))->status,
                     STATUS_STORAGE_FAILED);
    ck_assert_uint_eq(scripted_finish(s, snapshot_send(end, 1))->slices[0].len, 16);
}
END_TEST

START_TEST(a_voter_that_downloads_a_snapshot_keeps_the_leader_in_office)
{
    trim_log(1);
    for (int i = 0; i < 6; i++) {
        ck_assert_int_eq(scripted_finish(s, snapshot_send(0, 1))->status, STATUS_OK);
        scripted_run_ms(s, SCRIPTED_FETCH_TIMEOUT_MS / 2);
    }
    ck_assert(quorum_is_active(s->quorum));
    scripted_run_ms(s, 2L * SCRIPTED_FETCH_TIMEOUT_MS);
    ck_assert(!quorum_is_active(s->quorum));
}
END_TEST

/* ---- invalid requests ------------------------------------------------------------- */

START_TEST(invalid_requests_do_not_raise_the_epoch)
{
    Leat__QuorumFetchRequest *f = scripted_fetch_request(s, 2);
    Leat__BeginEpochRequest b = LEAT__BEGIN_EPOCH_REQUEST__INIT;
    Leat__HelloRequest hello = LEAT__HELLO_REQUEST__INIT;

    f->epoch = b.epoch = 9;
    b.leader = f->replica; /* without an address */
    ck_assert_int_eq(scripted_ask(s, 2, RPC_BEGIN_EPOCH, &b.base)->status,
                     STATUS_INVALID_REQUEST);
    f->replica = NULL;
    ck_assert_int_eq(scripted_ask(s, 2, RPC_QUORUM_FETCH, &f->base)->status,
                     STATUS_INVALID_REQUEST);
    ck_assert_int_eq(scripted_ask(s, 2, RPC_HELLO, &hello.base)->status,
                     STATUS_UNKNOWN_API);
    ck_assert_int_eq(quorum_epoch(s->quorum), 1);
    ck_assert(quorum_is_active(s->quorum));
}
END_TEST

/* ---- memory ----------------------------------------------------------------------- */

static struct scripted_request *send_in_next_epoch(enum rpc_api api)
{
    const struct raft_key self = scripted_key(1);
    Leat__QuorumNode voter = node_of(&self);
    const Leat__QuorumFetchRequest *f = scripted_fetch_request(s, 2);
    Leat__VoteRequest vote = LEAT__VOTE_REQUEST__INIT;
    Leat__BeginEpochRequest begin = LEAT__BEGIN_EPOCH_REQUEST__INIT;
    Leat__EndEpochRequest end = LEAT__END_EPOCH_REQUEST__INIT;

    vote.epoch = vote.last_epoch = begin.epoch = end.epoch = f->epoch + 1;
    vote.candidate = begin.leader = f->replica;
    vote.voter = &voter;
    begin.host = f->host;
    begin.port = f->port;
    return scripted_send(s, 2, api,
                         api == RPC_VOTE          ? &vote.base
                         : api == RPC_BEGIN_EPOCH ? &begin.base
                                                  : &end.base);
}

/* At every memory limit the request is refused, or answered once the epoch is on disk. */
START_TEST(a_lack_of_memory_never_lets_an_answer_precede_the_vote_file)
{
    const enum rpc_api apis[] = {RPC_VOTE, RPC_BEGIN_EPOCH, RPC_END_EPOCH};
    unsigned refused = 0;

    for (s->arena_limit = 0; s->arena_limit < 512; s->arena_limit += 16) {
        struct scripted_request *r = send_in_next_epoch(apis[_i]);
        const bool at_once = r->done;

        ck_assert_int_eq(scripted_finish(s, r)->status,
                         at_once ? STATUS_THROTTLED : STATUS_OK);
        ck_assert(at_once || raft_is_saved(&s->quorum->raft));
        refused += at_once;
    }
    ck_assert(refused > 0 && refused < 512 / 16);
}
END_TEST

/* The successors and the leader's address are hints, so an answer may lack them. */
START_TEST(a_resigned_leader_refuses_fetches_at_every_memory_limit)
{
    const struct request *r = NULL;

    quorum_leave(s->quorum, s->now);
    for (s->arena_limit = 0; s->arena_limit < sizeof(struct parked) + 256;
         s->arena_limit += 16) {
        r = scripted_finish(s, fetch_send_waiting(2, 1));
        if (r->status != STATUS_THROTTLED)
            ck_assert_int_eq(ANSWER_AS(Leat__QuorumFetchResponse, r->answer)->error,
                             STATUS_NOT_LEADER);
    }
    ck_assert_uint_eq(ANSWER_AS(Leat__QuorumFetchResponse, r->answer)->n_successors, 2);
}
END_TEST

START_TEST(a_description_is_whole_or_refused_at_every_memory_limit)
{
    Leat__DescribeQuorumRequest d = LEAT__DESCRIBE_QUORUM_REQUEST__INIT;
    const Leat__DescribeQuorumResponse *a;
    const struct request *r;

    for (s->arena_limit = 0;
         (r = scripted_ask(s, -1, RPC_DESCRIBE_QUORUM, &d.base))->status;
         s->arena_limit += 16)
        ck_assert_int_eq(r->status, STATUS_THROTTLED);
    a = ANSWER_AS(Leat__DescribeQuorumResponse, r->answer);
    ck_assert_uint_eq(a->n_members, 3);
    ck_assert_str_eq(a->members[2]->host, "host");
    ck_assert_uint_eq(a->members[2]->directory_id.len, UUID_BYTES);
}
END_TEST

START_TEST(without_memory_no_voter_is_removed_and_no_snapshot_is_read)
{
    Leat__AlterQuorumRequest alter = LEAT__ALTER_QUORUM_REQUEST__INIT;

    trim_log(1);
    alter.remove = 3;
    s->arena_limit = 0;
    ck_assert_int_eq(scripted_ask(s, -1, RPC_ALTER_QUORUM, &alter.base)->status,
                     STATUS_THROTTLED);
    ck_assert(quorum_is_voter(s->quorum, 3));
    ck_assert_int_eq(scripted_finish(s, snapshot_send(0, 1))->status, STATUS_THROTTLED);
}
END_TEST

START_TEST(a_sole_voter_that_stops_refuses_the_fetches_that_wait)
{
    struct scripted_request *waiting;

    scripted_free(s);
    s = scripted_new(1);
    scripted_elect(s);
    waiting = fetch_send_waiting(2, 1);
    ck_assert(!waiting->done);
    quorum_stop(s->quorum, s->now);
    ck_assert(waiting->done);
    ck_assert_int_eq(waiting->request.status, STATUS_SHUTTING_DOWN);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, a_read_that_outlasts_the_leadership_returns_no_records, 0, 2);
    tcase_add_loop_test(tc, a_lack_of_memory_never_lets_an_answer_precede_the_vote_file,
                        0, 3);
    tcase_add_test(tc, a_failed_read_is_reported_and_the_next_one_succeeds);
    tcase_add_test(tc,
                   a_broker_of_an_older_level_gets_neither_the_new_level_nor_a_snapshot);
    tcase_add_test(tc, fetches_beyond_the_limit_are_answered_at_once);
    tcase_add_test(tc, a_refused_fetch_does_not_count_as_told_of_a_commit);
    tcase_add_test(tc, an_invalid_address_does_not_replace_a_voters_address);
    tcase_add_test(tc, a_tail_behind_the_snapshot_is_truncated_to_it);
    tcase_add_test(tc, a_replaced_snapshot_and_an_unreadable_one_are_told_apart);
    tcase_add_test(tc, a_voter_that_downloads_a_snapshot_keeps_the_leader_in_office);
    tcase_add_test(tc, invalid_requests_do_not_raise_the_epoch);
    tcase_add_test(tc, a_resigned_leader_refuses_fetches_at_every_memory_limit);
    tcase_add_test(tc, a_description_is_whole_or_refused_at_every_memory_limit);
    tcase_add_test(tc, without_memory_no_voter_is_removed_and_no_snapshot_is_read);
    tcase_add_test(tc, a_sole_voter_that_stops_refuses_the_fetches_that_wait);
}
