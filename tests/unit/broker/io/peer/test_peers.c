/* SPDX-License-Identifier: Apache-2.0
 *
 * Two brokers on one thread: the calls of one, over TCP, to the real front end of the
 * other, or to a stranger who says what the test tells it to. Time is the test's. */
#include "broker/io/peer/link.h"
#include "proto/base/check.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/pair.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- what works ----------------------------------------------------------------------
 */

/* A call is answered, and the other side knows who has asked. */
START_TEST(calls_are_answered)
{
    struct asked *a = ask_vote();

    assert_end(a, STATUS_OK);
    ck_assert_int_eq(fake_node(pair->node)->peer, CALLER);
    ck_assert_str_eq(a->message, "");
}
END_TEST

/* A first contact knows an address only. */
START_TEST(whoever_is_there_may_be_asked)
{
    Leat__VoteRequest q = LEAT__VOTE_REQUEST__INIT;

    assert_end(ask_at(-1, pair->at.host, pair->at.port, RPC_VOTE, &q.base), STATUS_OK);
}
END_TEST

/* Records of any amount arrive as they are, and stay as long as somebody holds them. */
START_TEST(records_arrive_whole)
{
    static const uint32_t sizes[] = {1, 1000, 70000, 262144, 1100000, 7 << 20};
    struct asked *a[6];

    for (unsigned i = 0; i < 6; i++)
        a[i] = ask_records(sizes[i]);
    for (unsigned i = 0; i < 6; i++) {
        assert_end(a[i], STATUS_OK);
        ck_assert_uint_eq(a[i]->kept.len, sizes[i]);
    }
    for (unsigned i = 0; i < 6; i++)
        for (size_t at = 0; at < a[i]->kept.len; at++)
            if (a[i]->kept.data[at] != 'f')
                ck_abort_msg("byte %zu of %u is another", at, sizes[i]);
}
END_TEST

/* A large answer leaves its memory to the next one, if that comes soon. */
START_TEST(large_answers_share_memory)
{
    const struct link *l;

    pair->forgetful = true;
    assert_end(ask_records(7 << 20), STATUS_OK);
    l = TAILQ_FIRST(&pair->peers->links);
    ck_assert_ptr_nonnull(l->in);
    ck_assert_uint_ge(l->in->capacity, 7 << 20);
    pair_pass(5000);
    ck_assert_ptr_null(l->in);
}
END_TEST

START_TEST(an_answer_above_the_stores_share_waits_for_memory)
{
    struct memory_account *account =
        memory_account_new(memory_plan_make(32 << 20, 1, 0), NULL);
    struct memory_hold other_link = {.kind = MEMORY_REPLICATION};
    struct asked *a;

    pair->peers->o.memory = account;
    pair->forgetful = true;
    memory_sample(account, 32 << 20);
    ck_assert(memory_try_reserve(memory_account_shard(account, 0), &other_link, 7 << 20));
    assert_end(ask_records(2 << 20), STATUS_OK);
    a = ask_records(7 << 20);
    while (a->ends == 0 && memory_oldest_wait_ms(account) == INT64_MAX)
        pair_turn();
    ck_assert_uint_eq(a->ends, 0);
    if (_i)
        peers_stop(pair->peers);
    memory_hold_set(memory_account_shard(account, 0), &other_link, 0);
    memory_run(memory_account_shard(account, 0), pair->peers->now.mono_ms);
    assert_end(a, _i ? STATUS_CLOSED : STATUS_OK);
    ck_assert_uint_eq(memory_used(account, MEMORY_REQUESTS), 0);
    pair->peers->o.memory = NULL;
    memory_account_free(account);
}
END_TEST

/* A refusal comes with its sentence. */
START_TEST(refusals_are_told)
{
    Leat__BrokerHeartbeatRequest q = LEAT__BROKER_HEARTBEAT_REQUEST__INIT;
    struct asked *a = ask(RPC_BROKER_HEARTBEAT, &q.base);

    assert_end(a, STATUS_STALE_BROKER_EPOCH);
    ck_assert_str_eq(a->message, "you were somebody else before");
    assert_end(ask_vote(), STATUS_OK);
    ck_assert_uint_eq(pair->accepted, 1);
}
END_TEST

/* Many calls share one connection; those that move much have one of their own. */
START_TEST(calls_share_a_lane)
{
    struct asked *last;

    for (unsigned i = 0; i < 200; i++)
        last = ask_vote();
    assert_end(last, STATUS_OK);
    ck_assert_uint_eq(pair->accepted, 1);
    assert_end(ask_records(1000), STATUS_OK);
    assert_end(ask_records(1000), STATUS_OK);
    ck_assert_uint_eq(pair->accepted, 2);
}
END_TEST

/* What waits at the other side holds nobody up. */
START_TEST(polls_hold_nobody_up)
{
    struct asked *poll = ask_poll();

    pair_settle();
    ck_assert_uint_eq(fake_node(pair->node)->kept_count, 1);
    assert_end(ask_vote(), STATUS_OK);
    ck_assert_uint_eq(poll->ends, 0);
    fake_node_let_go(pair->node, 1);
    assert_end(poll, STATUS_OK);
}
END_TEST

/* A name is looked up, and all its addresses are tried: "localhost" may have two, of
 * which the listener has one. */
START_TEST(names_are_looked_up)
{
    Leat__VoteRequest q = LEAT__VOTE_REQUEST__INIT;

    assert_end(ask_at(LISTENER, "localhost", pair->at.port, RPC_VOTE, &q.base),
               STATUS_OK);
}
END_TEST

/* ---- what fails ----------------------------------------------------------------------
 */

/* A name that nobody knows costs its calls, and no more than their time. */
START_TEST(unknown_names_are_unreachable)
{
    Leat__VoteRequest q = LEAT__VOTE_REQUEST__INIT;
    struct asked *a = ask_at(LISTENER, "no-such-broker.invalid", 9092, RPC_VOTE, &q.base);

    pair_turn();
    pair->now.mono_ms += 1000;
    assert_end(a, STATUS_UNREACHABLE);
    pair_pass(LINK_MAKING_MS);
}
END_TEST

/* An answer that does not come in time is not waited for, and not mistaken for another's
 * when it comes. */
START_TEST(late_answers_are_dropped)
{
    struct asked *poll = ask_poll(), *vote;

    pair_settle();
    pair->now.mono_ms += 500;
    assert_end(ask_vote(), STATUS_OK);
    pair->now.mono_ms += 500;
    assert_end(poll, STATUS_TIMED_OUT);
    vote = ask_vote();
    fake_node_let_go(pair->node, 1);
    assert_end(vote, STATUS_OK);
    ck_assert_uint_eq(pair->accepted, 1);
}
END_TEST

static const struct link *bulk_link(void)
{
    const struct link *l;

    TAILQ_FOREACH (l, &pair->peers->links, link)
        if (l->lane == LANE_BULK)
            break;
    ck_assert_ptr_nonnull(l);
    return l;
}

/* Ask for much, of which a little comes every `pause_ms`. */
static struct asked *ask_over_thin_link(int64_t pause_ms)
{
    struct asked *a;

    pair->thin = true;
    assert_end(ask_records(1), STATUS_OK);
    a = ask_records(7 << 20);
    for (unsigned i = 0; a->ends == 0 && i < PASSES_MAX; i++) {
        pair_turn();
        if (a->ends == 0 && bulk_link()->heard_ms == pair->now.mono_ms)
            pair->now.mono_ms += pause_ms;
        else
            usleep(100);
    }
    return a;
}

/* A thin link makes an answer slower, and stops nothing: its time is over when nothing
 * comes. */
START_TEST(answers_that_come_on_are_waited_for)
{
    const int64_t began_ms = pair->now.mono_ms;
    struct asked *a = ask_over_thin_link(100);

    assert_end(a, STATUS_OK);
    ck_assert_uint_eq(a->kept.len, 7 << 20);
    ck_assert_int_gt(pair->now.mono_ms - began_ms, 2 * a->call.timeout_ms);
    ck_assert_int_gt(a->call.moving_ms, a->call.timeout_ms);
    ck_assert_int_le(a->call.moving_ms, pair->now.mono_ms - began_ms);
}
END_TEST

/* Who trickles is let go, for behind him nobody hears anything. */
START_TEST(trickling_peers_are_called_anew)
{
    assert_end(ask_over_thin_link(900 * 1000), STATUS_TIMED_OUT);
    pair_pass(LINK_BACKOFF_MOST_MS);
    assert_end(ask_records(1), STATUS_OK);
    ck_assert_uint_eq(pair->accepted, 2);
}
END_TEST

/* After a cut nothing comes any more, not even an error. Who has been silent for long is
 * called anew instead of being waited for. */
START_TEST(silent_peers_are_called_anew)
{
    struct asked *first, *second;

    assert_end(ask_vote(), STATUS_OK);
    pair->deaf = true;
    first = ask_vote();
    pair_pass(1000);
    ck_assert_int_eq(first->call.status, STATUS_TIMED_OUT);
    second = ask_vote();
    pair_pass(1000);
    ck_assert_int_eq(second->call.status, STATUS_TIMED_OUT);
    pair->deaf = false;
    pair_pass(LINK_BACKOFF_MOST_MS);
    assert_end(ask_vote(), STATUS_OK);
    ck_assert_uint_eq(pair->accepted, 2);
}
END_TEST

/* A peer that takes nothing is not written to for ever. */
START_TEST(what_is_unsent_is_bounded)
{
    Leat__VoteRequest q = LEAT__VOTE_REQUEST__INIT;
    uint8_t *large = calloc(1, 1 << 20);
    unsigned refused = 0;

    assert_end(ask_vote(), STATUS_OK);
    pair->deaf = true;
    q.bootstrap = (ProtobufCBinaryData){1 << 20, large};
    for (unsigned i = 0; i < 40; i++)
        ask(RPC_VOTE, &q.base);
    pair_settle();
    for (unsigned i = 1; i < pair->count; i++)
        refused +=
            pair->asked[i].ends == 1 && pair->asked[i].call.status == STATUS_UNREACHABLE;
    ck_assert_uint_ge(refused, 20);
    ck_assert_uint_lt(refused, 40);
    free(large);
}
END_TEST

/* When a connection breaks all its calls end; then there is a pause, then a new one. */
START_TEST(broken_connections_end_their_calls)
{
    struct asked *poll = ask_poll(), *other = ask_poll(), *early;

    pair_settle();
    connections_drop(&pair->set);
    assert_end(poll, STATUS_UNREACHABLE);
    assert_end(other, STATUS_UNREACHABLE);
    early = ask_vote();
    assert_end(early, STATUS_UNREACHABLE);
    ck_assert_uint_eq(pair->accepted, 1);
    pair_pass(LINK_BACKOFF_LEAST_MS);
    assert_end(ask_vote(), STATUS_OK);
    ck_assert_uint_eq(pair->accepted, 2);
}
END_TEST

START_TEST(a_link_that_has_answered_reconnects_at_once)
{
    assert_end(ask_vote(), STATUS_OK);
    for (unsigned i = 0; i < 2 * LINK_QUICK_RETRIES; i++) {
        struct asked *poll = ask_poll();

        connections_drop(&pair->set);
        assert_end(poll, STATUS_UNREACHABLE);
        assert_end(ask_vote(), STATUS_OK);
    }
}
END_TEST

/* Nobody listens there: the kernel says so at once. The pauses grow, up to a second. */
START_TEST(nobody_listens)
{
    listener_free(pair->listener);
    pair->listener = NULL;
    for (unsigned i = 0; i < 8; i++) {
        assert_end(ask_vote(), STATUS_REFUSED);
        assert_end(ask_vote(), STATUS_REFUSED); /* without another attempt */
        pair_pass(LINK_BACKOFF_MOST_MS);
    }
    pair_listen();
    pair_pass(LINK_BACKOFF_MOST_MS);
    assert_end(ask_vote(), STATUS_OK);
}
END_TEST

/* It is somebody, but not one of us: nothing is asked, and nothing told. */
START_TEST(another_secret_is_no_peer)
{
    pair->their_secret = secret_of("a secret of others");
    assert_end(ask_vote(), STATUS_UNREACHABLE);
    ck_assert_uint_eq(fake_node(pair->node)->asked, 1);
}
END_TEST

START_TEST(another_node_is_no_peer)
{
    Leat__VoteRequest q = LEAT__VOTE_REQUEST__INIT;

    assert_end(ask_at(3, pair->at.host, pair->at.port, RPC_VOTE, &q.base),
               STATUS_UNREACHABLE);
    ck_assert_uint_eq(fake_node(pair->node)->asked, 1);
}
END_TEST

START_TEST(another_cluster_is_no_peer)
{
    peers_free(pair->peers);
    pair->peers = peers_new(&(struct peers_options){.base = pair->base,
                                                    .config = &pair->config,
                                                    .secret = &pair->secret,
                                                    .cluster_id = {{8}},
                                                    .node_id = CALLER});
    assert_end(ask_vote(), STATUS_UNREACHABLE);
    ck_assert_uint_eq(fake_node(pair->node)->asked, 1);
}
END_TEST

START_TEST(who_has_no_secret_is_no_peer)
{
    pair->their_secret.len = 0;
    assert_end(ask_vote(), STATUS_UNREACHABLE);
    pair->secret.len = 0;
    assert_end(ask_vote(), STATUS_UNREACHABLE);
    ck_assert_uint_eq(fake_node(pair->node)->asked, 0);
}
END_TEST

/* ---- strangers -----------------------------------------------------------------------
 */

/* Somebody else listens where the broker was said to be, and says `text`. */
static void let_stranger_say(const void *text, size_t len)
{
    for (unsigned i = 0; pair->stranger < 0 && i < PASSES_MAX; i++) {
        pair_turn();
        pair->stranger = accept(pair->stranger_fd, NULL, NULL);
        if (pair->stranger < 0)
            usleep(100);
    }
    ck_assert_int_ge(pair->stranger, 0);
    ck_assert_int_eq(send(pair->stranger, text, len, MSG_NOSIGNAL), (ssize_t)len);
}

static void put_stranger(void)
{
    listener_free(pair->listener);
    pair->listener = NULL;
    pair->stranger_fd = pair_bind();
    ck_assert_int_eq(listen(pair->stranger_fd, 8), 0);
    evutil_make_socket_nonblocking(pair->stranger_fd);
}

#define GREETING "LEAT\0\1\r\n"
static const struct {
    const char *text;
    size_t len;
} nonsense[] = {
    {"HTTP/1.1 400 Bad Request\r\n\r\n", 28},
    {"LEAT\0\2\r\n", 8},
    /* A head that claims 512 MiB, one that is a request, one that contradicts itself, an
     * answer to nothing, a HELLO that is no message, a refusal. */
    {GREETING "\x20\0\0\0\0\1\0\1\0\0\0\0\0\0\0\0", 24},
    {GREETING "\0\0\0\x0c\0\1\0\0\0\0\0\0\0\0\0\0", 24},
    {GREETING "\0\0\0\x0c\0\1\0\1\0\0\0\0\0\0\0\x63", 24},
    {GREETING "\0\0\0\x0c\0\x3c\0\1\0\0\0\0\0\0\0\0", 24},
    {GREETING "\0\0\0\x0d\0\1\0\1\0\0\0\0\0\0\0\1\xff", 25},
    {GREETING "\0\0\0\x0c\0\1\0\3\0\0\0\0\0\0\0\0", 24},
    {GREETING "\0\0\0\x0c\0\1\0\1\0\0\0\0\0\0\0\0", 24},
};

/* Nothing that a stranger says gets it a call, or us into trouble. */
START_TEST(strangers_get_nothing)
{
    uint8_t heard[512];
    struct asked *a;
    ssize_t n;

    put_stranger();
    a = ask_vote();
    let_stranger_say(nonsense[_i].text, nonsense[_i].len);
    assert_end(a, STATUS_UNREACHABLE);
    n = recv(pair->stranger, heard, sizeof heard, 0);
    ck_assert_int_ge(n, FRAME_PREFACE + FRAME_HEAD);
    ck_assert_uint_eq(load_u16(heard + FRAME_PREFACE + 4), RPC_HELLO);
    ck_assert_int_eq(n, FRAME_PREFACE + 4 + load_u32(heard + FRAME_PREFACE));
    ck_assert_int_le(recv(pair->stranger, heard, sizeof heard, 0), 0);
}
END_TEST

/* Nor does one that says nothing. */
START_TEST(silence_is_no_greeting)
{
    struct asked *a, *late;

    put_stranger();
    a = ask_vote();
    pair_settle();
    pair_pass(1000);
    assert_end(a, STATUS_UNREACHABLE);
    late = ask_vote();
    late->call.timeout_ms = 0;
    pair_pass(LINK_MAKING_MS - 1000);
    assert_end(late, STATUS_UNREACHABLE);
    assert_end(ask_vote(), STATUS_UNREACHABLE);
}
END_TEST

/* ---- the end -------------------------------------------------------------------------
 */

/* What nobody uses is closed, and made again when it is needed. */
START_TEST(idle_links_are_closed)
{
    assert_end(ask_vote(), STATUS_OK);
    ck_assert_int_eq(peers_deadline(pair->peers), pair->now.mono_ms + LINK_IDLE_MS);
    pair_pass(LINK_IDLE_MS - 1);
    ck_assert_uint_eq(atomic_load(&pair->total), 1);
    pair_pass(1);
    ck_assert_uint_eq(atomic_load(&pair->total), 0);
    ck_assert_int_eq(peers_deadline(pair->peers), INT64_MAX);
    assert_end(ask_vote(), STATUS_OK);
}
END_TEST

/* Stopping ends what is under way, wherever it is, and everything that comes later. */
START_TEST(stop_ends_all_calls)
{
    Leat__VoteRequest q = LEAT__VOTE_REQUEST__INIT;
    struct asked *open = ask_poll(), *early, *named;

    pair_settle();
    early = ask_records(1000);
    named = ask_at(LISTENER, "no-such-broker.invalid", 9092, RPC_VOTE, &q.base);
    peers_stop(pair->peers);
    ck_assert(!peers_are_idle(pair->peers));
    assert_end(open, STATUS_CLOSED);
    assert_end(early, STATUS_CLOSED);
    assert_end(named, STATUS_CLOSED);
    assert_end(ask_vote(), STATUS_CLOSED);
    ck_assert(peers_are_idle(pair->peers));
}
END_TEST

static void add_failures(TCase *c)
{
    tcase_add_checked_fixture(c, pair_begin, pair_end);
    tcase_add_test(c, unknown_names_are_unreachable);
    tcase_add_test(c, late_answers_are_dropped);
    tcase_add_test(c, answers_that_come_on_are_waited_for);
    tcase_add_test(c, trickling_peers_are_called_anew);
    tcase_add_test(c, silent_peers_are_called_anew);
    tcase_add_test(c, what_is_unsent_is_bounded);
    tcase_add_test(c, broken_connections_end_their_calls);
    tcase_add_test(c, a_link_that_has_answered_reconnects_at_once);
    tcase_add_test(c, nobody_listens);
    tcase_add_test(c, another_secret_is_no_peer);
    tcase_add_test(c, another_node_is_no_peer);
    tcase_add_test(c, another_cluster_is_no_peer);
    tcase_add_test(c, who_has_no_secret_is_no_peer);
    tcase_add_loop_test(c, strangers_get_nothing, 0,
                        sizeof nonsense / sizeof nonsense[0]);
    tcase_add_test(c, silence_is_no_greeting);
}

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, pair_begin, pair_end);
    tcase_add_test(tc, calls_are_answered);
    tcase_add_test(tc, whoever_is_there_may_be_asked);
    tcase_add_test(tc, records_arrive_whole);
    tcase_add_test(tc, large_answers_share_memory);
    tcase_add_loop_test(tc, an_answer_above_the_stores_share_waits_for_memory, 0, 2);
    tcase_add_test(tc, refusals_are_told);
    tcase_add_test(tc, calls_share_a_lane);
    tcase_add_test(tc, polls_hold_nobody_up);
    tcase_add_test(tc, names_are_looked_up);
    tcase_add_test(tc, idle_links_are_closed);
    tcase_add_test(tc, stop_ends_all_calls);
    add_failures(another_case("failures"));
}
