/* SPDX-License-Identifier: Apache-2.0
 *
 * Connections in the memory account: reservations, stalled clients and socket buffers. */
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"
#include "broker/io/server/socket_budget.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/scene.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

START_TEST(a_client_that_reads_nothing_is_closed)
{
    struct scene *t = scene_start("1MiB", "64MiB");
    struct writer w = writer_growing();

    say_hello(&w);
    say_fetch(&w, 2, 4 << 20);
    ck_assert(scene_send(t, w.data, w.len));
    scene_pass(t, MEMORY_CHECK_MS); /* what has entered the socket is progress */
    scene_pass(t, CONNECTION_STALL_MS - 1);
    ck_assert_uint_eq(atomic_load(&t->total), 1);
    scene_pass(t, 1);
    ck_assert_uint_eq(atomic_load(&t->total), 0);
    writer_release(&w);
    scene_stop(t);
}
END_TEST

START_TEST(a_client_that_reads_while_the_broker_is_paused_stays)
{
    struct scene *t = scene_start("1MiB", "64MiB");
    struct writer w = writer_growing();
    uint8_t piece[65536];

    say_hello(&w);
    say_fetch(&w, 2, 4 << 20);
    ck_assert(scene_send(t, w.data, w.len));
    while (recv(t->peer, piece, sizeof piece, 0) > 0)
        continue;
    t->now.mono_ms += CONNECTION_STALL_MS;
    connections_sweep(&t->set, t->now);
    scene_read(t);
    ck_assert(!t->closed);
    writer_release(&w);
    scene_stop(t);
}
END_TEST

static struct connection *greet(struct scene *t)
{
    struct writer w = writer_growing();

    say_hello(&w);
    say_metadata(&w, 2);
    ck_assert(scene_send(t, w.data, w.len));
    writer_release(&w);
    return TAILQ_LAST(&t->set.all, connection_list);
}

/* A new client sends the first `sent` bytes of a produce request. */
static struct connection *begin_produce(struct scene *t, size_t bytes, size_t sent)
{
    struct writer w = writer_growing();
    struct connection *c;

    scene_connect(t);
    c = greet(t);
    say_produce(&w, 3, bytes);
    scene_send(t, w.data, sent);
    writer_release(&w);
    return c;
}

START_TEST(a_request_reserves_its_size_after_a_prefix)
{
    struct scene *t = scene_start_limited("32MiB", "256MiB", 64 << 20, 1);

    begin_produce(t, 20 << 20, 30000);
    ck_assert_uint_lt(scene_memory(t), 1 << 20);
    begin_produce(t, 20 << 20, 3 << 20);
    ck_assert_uint_eq(scene_memory(t) >> 20, 20);
    scene_stop(t);
}
END_TEST

START_TEST(a_stalled_sender_is_closed_only_while_another_waits)
{
    struct scene *t = scene_start_limited("32MiB", "256MiB", 64 << 20, 1);
    struct connection *waiter;

    begin_produce(t, 20 << 20, 3 << 20);
    scene_pass(t, MEMORY_STALL_MS - 1 + _i);
    waiter = begin_produce(t, 20 << 20, 3 << 20);
    ck_assert_ptr_nonnull(waiter->input_wait);
    ck_assert_uint_eq(atomic_load(&t->total), 3);
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_int_eq(waiter->reserves_whole, _i);
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert(waiter->reserves_whole);
    scene_pass(t, MEMORY_STALL_MS);
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 2);
    scene_stop(t);
}
END_TEST

START_TEST(an_expired_wait_closes_only_a_huge_request)
{
    struct scene *t = scene_start_limited("32MiB", "256MiB", 64 << 20, 1);
    struct memory_hold others = {0};
    struct connection *medium;

    greet(t);
    memory_hold_set(t->set.memory, &others, 40 << 20);
    begin_produce(t, 20 << 20, 500000);
    medium = begin_produce(t, 1 << 20, 500000);
    scene_pass(t, MEMORY_WAIT_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 2);
    ck_assert_int_eq(memory_oldest_wait_ms(t->set.account), t->now.mono_ms);
    memory_hold_set(t->set.memory, &others, 0);
    scene_settle(t);
    ck_assert(medium->reserves_whole);
    scene_stop(t);
}
END_TEST

START_TEST(the_prefixes_of_waiting_requests_leave_room_for_the_first)
{
    struct scene *t = scene_start_limited("32MiB", "256MiB", 64 << 20, 1);
    struct connection *senders[20];

    for (size_t i = 0; i < 20; i++)
        senders[i] = begin_produce(t, 32 << 20, 900000);
    ck_assert(senders[0]->reserves_whole);
    connection_abort(senders[0], NULL);
    scene_settle(t);
    ck_assert(senders[1]->reserves_whole);
    scene_stop(t);
}
END_TEST

START_TEST(near_the_limit_only_the_oldest_waiting_senders_stay)
{
    struct scene *t = scene_start_limited("32MiB", "256MiB", 32 << 20, 1);
    struct memory_hold others = {0};
    struct connection *senders[30];
    size_t sockets = 0;

    memory_hold_set(t->set.memory, &others, 20 << 20);
    for (size_t i = 0; i < 30; i++)
        senders[i] = begin_produce(t, 1 << 20, 50000);
    for (size_t above = 0; above < 2; above++) {
        for (size_t i = 0; i < 30; i++)
            senders[i]->has_socket_input = true; /* measured only for TCP */
        memory_charge(t->set.account, MEMORY_SOCKETS, &sockets,
                      (30 << 20) - t->budget.process - t->set.socket_bytes + above);
        t->set.now.mono_ms += MEMORY_CHECK_MS;
        connections_reclaim_memory(&t->set);
        ck_assert_uint_eq(atomic_load(&t->total), above ? 21 : 31);
    }
    ck_assert_ptr_eq(TAILQ_LAST(&t->set.all, connection_list), senders[19]);
    memory_hold_set(t->set.memory, &others, 0);
    scene_stop(t);
}
END_TEST

static void on_granted(struct memory_wait *w)
{
    ck_assert_uint_eq(w->bytes, w->least);
}

START_TEST(only_the_longest_stalled_readers_are_closed_for_a_waiter)
{
    struct scene *t = scene_start("16MiB", "8MiB");
    struct memory_hold hold = {.kind = MEMORY_OUTPUT};
    struct memory_wait wait = {&hold, 1 << 20, .ready = on_granted};
    struct connection *older = greet(t), *newer;

    scene_connect(t);
    newer = greet(t);
    for (unsigned i = 0; i < 2; i++) {
        struct connection *c = i == 0 ? newer : older;

        memset(output_reserve(&c->out, 4 << 20), 0, 4 << 20);
        connection_touch(c);
        scene_settle(t);
        scene_pass(t, 2 * MEMORY_STALL_MS);
    }
    ck_assert_uint_eq(atomic_load(&t->total), 2);
    ck_assert_uint_eq(scene_memory(t), 8 << 20); /* also what was sent of them */
    ck_assert(!memory_reserve(t->set.memory, &wait, t->now.mono_ms));
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 1);
    ck_assert_ptr_eq(TAILQ_FIRST(&t->set.all), older);
    ck_assert_uint_eq(hold.bytes, 1 << 20);
    memory_hold_set(t->set.memory, &hold, 0);
    scene_stop(t);
}
END_TEST

static void on_allowance_ready(struct allowance *a)
{
    ck_assert_uint_eq(a->bytes, a->least);
}

START_TEST(a_read_that_waits_fills_no_lane)
{
    struct scene *t = scene_start("16MiB", "8MiB");
    struct connection *c = greet(t);
    struct call *call = connection_call(c);
    struct memory_hold others = {.kind = MEMORY_OUTPUT};
    struct allowance a = {&call->request, 1000, 50000, .ready = on_allowance_ready};

    connection_keep(c, call, 100);
    ck_assert(connection_allow(&t->set, &a));
    ck_assert(c->output.bytes == 50000 && c->input.bytes == call->cost);
    ck_assert(memory_try_reserve(t->set.memory, &others, 8 << 20));
    a.least = a.most = 2 << 20;
    ck_assert(!connection_allow(&t->set, &a));
    ck_assert(c->output.bytes + c->input.bytes == 0 && c->unqueued.bytes == call->cost);
    memory_hold_set(t->set.memory, &others, 0);
    scene_settle(t);
    ck_assert_uint_eq(c->output.bytes, 2 << 20);
    a.most = 0;
    ck_assert(connection_allow(&t->set, &a));
    ck_assert_uint_eq(c->output.bytes + c->input.bytes, 0);
    connection_end_call(c, call);
    scene_stop(t);
}
END_TEST

START_TEST(a_small_heap_is_trimmed_more_often)
{
    static const struct {
        uint64_t limit_mib;
        int64_t interval_ms;
    } cases[] = {{128, 128}, {4096, 1000}};
    const int64_t start_ms = 5000, due_ms = start_ms + cases[_i].interval_ms;
    const uint64_t limit = cases[_i].limit_mib << 20;
    const atomic_uint sockets = 0;
    struct budget budget = {.memory =
                                memory_account_new(memory_plan_make(limit, 1, 0), NULL),
                            .sockets = &sockets,
                            .statm_fd = memfd_create("statm", 0)};

    dprintf(budget.statm_fd, "0 %ld 0", (long)limit / 16 / sysconf(_SC_PAGESIZE) + 1);
    budget_sample(&budget, start_ms);
    budget_sample(&budget, due_ms - BUDGET_SAMPLE_MS);
    ck_assert_int_eq(atomic_load(&budget.trimmed_ms), start_ms);
    budget_sample(&budget, due_ms);
    ck_assert_int_eq(atomic_load(&budget.trimmed_ms), due_ms);
    budget_close(&budget);
}
END_TEST

START_TEST(only_the_newest_connections_are_kept_for_their_refusal)
{
    enum { KEPT = 33 };
    struct scene *t = scene_start_limited("1MiB", "16MiB", 128 << 20, 4);
    size_t others = 0;

    memory_charge(t->set.account, MEMORY_CONNECTIONS, &others, 48 << 20);
    for (unsigned i = 0; i < 2 * KEPT; i++) {
        ck_assert_uint_eq(atomic_load(&t->total), 1 + i);
        scene_connect(t);
        scene_settle(t);
    }
    ck_assert_uint_eq(atomic_load(&t->total), 1 + KEPT);
    ck_assert(memory_take_refusal(t->set.account, MEMORY_CONNECTIONS));
    memory_charge(t->set.account, MEMORY_CONNECTIONS, &others, 0);
    scene_stop(t);
}
END_TEST

/* Replaces the scene's client by one over TCP, with Ethernet's segments and a small
 * window. */
static struct connection *greet_over_tcp(struct scene *t)
{
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    const int one = 1, segment = 1400, window = 8192, buffer = 2 << 20;
    int pair[2] = {-1, socket(AF_INET, SOCK_STREAM, 0)};
    socklen_t size = sizeof at;
    struct connection *c;

    ck_assert(!bind(listener, (struct sockaddr *)&at, size) && !listen(listener, 1) &&
              !getsockname(listener, (struct sockaddr *)&at, &size));
    ck_assert(!setsockopt(pair[1], IPPROTO_TCP, TCP_MAXSEG, &segment, sizeof segment) &&
              !setsockopt(pair[1], SOL_SOCKET, SO_RCVBUF, &window, sizeof window) &&
              !connect(pair[1], (struct sockaddr *)&at, size));
    pair[0] = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    ck_assert(!setsockopt(pair[0], IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) &&
              !setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &buffer, sizeof buffer));
    close(listener);
    close(scene_connect_pair(t, pair));
    c = greet(t);
    while (c->state != CONNECTION_OPEN)
        scene_settle(t);
    return c;
}

static void send_burst(struct scene *t, struct connection *c)
{
    static uint8_t burst[8 << 20];

    output_bytes(&c->out, burst, sizeof burst);
    connection_touch(c);
    scene_settle(t);
}

START_TEST(a_slow_reader_behind_a_large_socket_buffer_stays)
{
    static const struct {
        size_t bytes_per_s;
        unsigned connections;
    } cases[] = {{4000, 1}, {1000, 0}};
    struct scene *t = scene_start_limited("1MiB", "64MiB", UINT64_C(4) << 30, 1);
    uint8_t piece[4000];

    send_burst(t, greet_over_tcp(t));
    for (int ms = 0; ms < 4 * CONNECTION_STALL_MS; ms += 1000) {
        ck_assert_int_gt(recv(t->peer, piece, cases[_i].bytes_per_s, MSG_WAITALL), 0);
        scene_pass(t, 1000);
        if (atomic_load(&t->total) == 0)
            break;
    }
    ck_assert_uint_eq(atomic_load(&t->total), cases[_i].connections);
    scene_stop(t);
}
END_TEST

START_TEST(socket_buffers_above_their_part_throttle_writes_to_clients)
{
    static const struct {
        size_t excess;
        unsigned connections;
        int32_t peer;
        size_t share; /* 0: not throttled */
    } cases[] = {{0, 256, -1, 0},
                 {1, 256, -1, 32768},
                 {1, 8192, -1, SOCKET_SHARE_MIN},
                 {1, 256, 1, 0}};
    struct scene *t = scene_start_limited("1MiB", "64MiB", 128 << 20, 2);
    struct connection *c = greet_over_tcp(t);
    uint8_t piece[65536];

    scene_pass(t, MEMORY_CHECK_MS);
    t->set.socket_unsent = memory_free(t->set.memory) / 2 / 2 + cases[_i].excess;
    atomic_store(&t->total, cases[_i].connections);
    c->peer = cases[_i].peer;
    send_burst(t, c);
    if (cases[_i].share > 0) {
        const size_t before = socket_budget_waiting_bytes(c);
        const bool is_writable = poll(&(struct pollfd){c->fd, POLLOUT, 0}, 1, 0) > 0;

        ck_assert_uint_le(before, cases[_i].share);
        ck_assert(!is_writable || socket_budget_waiting_bytes(c) < cases[_i].share / 2);
    } else {
        ck_assert_uint_gt(socket_budget_waiting_bytes(c), 128 << 10);
    }
    while (c->out.bytes > (7 << 20) + (1 << 19)) {
        ck_assert_int_ne(recv(t->peer, piece, sizeof piece, MSG_DONTWAIT), 0);
        scene_settle(t);
    }
    t->set.socket_unsent = 0;
    while (socket_budget_waiting_bytes(c) <= 128 << 10) { /* the throttle ends */
        ck_assert_uint_gt(c->out.bytes, 0);
        ck_assert_int_ne(recv(t->peer, piece, sizeof piece, MSG_DONTWAIT), 0);
        scene_settle(t);
    }
    atomic_store(&t->total, 1);
    scene_stop(t);
}
END_TEST

START_TEST(a_throttled_connection_that_is_reset_is_closed)
{
    struct scene *t = scene_start_limited("1MiB", "64MiB", 1 << 20, 1);
    struct connection *c = greet_over_tcp(t);

    t->set.measured_ms = t->now.mono_ms;
    t->set.socket_unsent = 1 << 20;
    send_burst(t, c);
    ck_assert(c->has_lowered_mark && c->is_paused);
    close(t->peer);
    t->peer = -1;
    ck_assert_int_eq(poll(&(struct pollfd){.fd = c->fd}, 1, -1), 1);
    scene_settle(t);
    ck_assert_uint_eq(atomic_load(&t->total), 0);
    scene_stop(t);
}
END_TEST

START_TEST(a_pause_is_forgotten_after_its_output_has_become_negligible)
{
    struct scene *t = scene_start_limited("1MiB", "64MiB", 128 << 20, 2);
    struct connection *c = greet(t);

    c->socket_unsent = SOCKET_SHARE_MIN;
    c->unread_rounds = MEMORY_STALL_MS / MEMORY_CHECK_MS + 1;
    t->set.reclaimed_ms = t->now.mono_ms;
    memory_hold_set(t->set.memory, &c->output, 64 << 20);
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 1);
    scene_stop(t);
}
END_TEST

START_TEST(unreserved_output_stays_within_the_share)
{
    static const uint8_t share[32768];
    struct scene *t = scene_start_limited("1MiB", "64MiB", 128 << 20, 1);
    struct connection *c = greet(t);
    struct memory_hold others = {.kind = MEMORY_OUTPUT};

    atomic_store(&t->total, 256);
    memory_hold_set(t->set.memory, &others, 5 << 20);
    output_bytes(&c->out, share, sizeof share - 1);
    ck_assert(connection_admits_output(c));
    output_bytes(&c->out, share, 1);
    ck_assert(!connection_admits_output(c));
    memory_hold_set(t->set.memory, &others, 0);
    ck_assert(connection_admits_output(c));
    atomic_store(&t->total, 1);
    scene_stop(t);
}
END_TEST

static int refilled_peer;
static unsigned refills;

static void read_and_refill(struct connection *c)
{
    uint8_t piece[8192] = {0};

    ck_assert_int_gt(recv(refilled_peer, piece, sizeof piece, 0), 0);
    ck_assert_uint_le(++refills, 1024);
    output_bytes(&c->out, piece, sizeof piece);
    connection_touch(c);
}

START_TEST(output_that_is_refilled_ends_the_turn_after_8_mib)
{
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet(t);
    struct protocol refilling = *c->protocol;

    refilling.sent = read_and_refill;
    c->protocol = &refilling;
    c->protocol_state = t;
    refilled_peer = t->peer;
    read_and_refill(c);
    refills = 0;
    connections_flush(&t->set);
    ck_assert_uint_eq(refills, 1024);
    ck_assert(connections_are_runnable(&t->set));
    c->protocol_state = NULL;
    scene_stop(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_client_that_reads_nothing_is_closed);
    tcase_add_test(tc, a_client_that_reads_while_the_broker_is_paused_stays);
    tcase_add_test(tc, a_request_reserves_its_size_after_a_prefix);
    tcase_add_loop_test(tc, a_stalled_sender_is_closed_only_while_another_waits, 0, 2);
    tcase_add_test(tc, an_expired_wait_closes_only_a_huge_request);
    tcase_add_test(tc, the_prefixes_of_waiting_requests_leave_room_for_the_first);
    tcase_add_test(tc, near_the_limit_only_the_oldest_waiting_senders_stay);
    tcase_add_test(tc, only_the_longest_stalled_readers_are_closed_for_a_waiter);
    tcase_add_test(tc, a_read_that_waits_fills_no_lane);
    tcase_add_loop_test(tc, a_small_heap_is_trimmed_more_often, 0, 2);
    tcase_add_test(tc, only_the_newest_connections_are_kept_for_their_refusal);
    tcase_add_loop_test(tc, a_slow_reader_behind_a_large_socket_buffer_stays, 0, 2);
    tcase_add_loop_test(tc, socket_buffers_above_their_part_throttle_writes_to_clients, 0,
                        4);
    tcase_add_test(tc, a_throttled_connection_that_is_reset_is_closed);
    tcase_add_test(tc, a_pause_is_forgotten_after_its_output_has_become_negligible);
    tcase_add_test(tc, unreserved_output_stays_within_the_share);
    tcase_add_test(tc, output_that_is_refilled_ends_the_turn_after_8_mib);
}
