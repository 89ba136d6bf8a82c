/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients that do not read, and socket buffers that exhaust the memory budget. */
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"
#include "broker/io/server/socket_budget.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/scene.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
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

/* Claims 1 MiB for a fetch while other readers hold `others` bytes, and gives it back.
 * The result has 0 bytes if the claim had to wait. */
static struct allowance claim_fetch(struct connection *c, size_t others)
{
    struct allowance allowance = {.least = 1 << 20};
    struct call call = {.connection = c, .allowance = &allowance, .claim.seat = &c->seat};
    struct seat readers = {0};

    intake_hold_output(&c->set->intake, &readers, others);
    connection_reserve_output(&call, allowance.least);
    intake_drop(&c->set->intake, &call.claim);
    intake_hold_output(&c->set->intake, &readers, 0);
    return allowance;
}

static struct connection *greet(struct scene *t)
{
    struct writer w = writer_growing();

    say_hello(&w);
    say_metadata(&w, 2);
    ck_assert(scene_send(t, w.data, w.len));
    writer_release(&w);
    return TAILQ_FIRST(&t->set.all);
}

static void on_allowance_ready(struct allowance *a)
{
    ck_assert_uint_eq(a->bytes, a->least);
}

START_TEST(a_reader_is_behind_only_while_its_socket_is_full)
{
    static uint8_t output[4 << 20];
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet(t);
    const size_t quarter = t->set.intake.limit / 4;
    struct allowance allowance = {.least = 1 << 20, .ready = on_allowance_ready};
    struct call call = {.connection = c, .allowance = &allowance, .claim.seat = &c->seat};
    struct seat readers = {0};

    output_bytes(&c->out, output, sizeof output);
    ck_assert_uint_eq(claim_fetch(c, quarter).bytes, 1 << 20);
    connection_touch(c);
    scene_settle(t);
    intake_hold_output(&t->set.intake, &readers, quarter);
    ck_assert(!connection_reserve_output(&call, allowance.least));
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_int_eq(call.claim.state, CLAIM_WAITS);
    scene_read(t);
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_int_eq(call.claim.state, CLAIM_GIVEN);
    intake_drop(&t->set.intake, &call.claim);
    intake_hold_output(&t->set.intake, &readers, 0);
    scene_stop(t);
}
END_TEST

START_TEST(a_large_claim_does_not_raise_a_readers_share)
{
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet(t);
    struct allowance crowded;

    intake_finished(&c->seat, 64 << 10);
    ck_assert_uint_eq(claim_fetch(c, 0).share, 256 << 10);
    crowded = claim_fetch(c, t->set.intake.limit / 4 + 1);
    ck_assert_uint_eq(crowded.bytes, 1 << 20);
    ck_assert_uint_eq(crowded.share, 0);
    scene_stop(t);
}
END_TEST

static void attach_budget(struct scene *t, struct budget *b, uint64_t limit,
                          unsigned shards)
{
    *b = (struct budget){.sockets = &t->total, .statm_fd = -1};
    memory_budget_init(&b->memory, memory_plan_make(limit, shards, 0), shards);
    t->set.o.budget = b;
    t->set.memory = &b->memory;
}

START_TEST(full_socket_buffers_stop_requests_for_a_limited_time)
{
    struct scene *t = scene_start("1MiB", "16MiB");
    struct budget budget;

    attach_budget(t, &budget, 128 << 20, 2);
    scene_pass(t, BUDGET_SAMPLE_MS);
    ck_assert(!t->set.intake.is_exhausted);
    memory_budget_report(&budget.memory, 1, MEMORY_SOCKETS, 113 << 20);
    scene_pass(t, OVERLOAD_STALL_MS); /* a long turn does not shorten that time */
    scene_pass(t, OVERLOAD_DRAIN_MS - BUDGET_SAMPLE_MS);
    ck_assert(t->set.intake.is_exhausted);
    scene_pass(t, BUDGET_SAMPLE_MS);
    ck_assert(t->set.is_exhausted && !t->set.intake.is_exhausted);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

START_TEST(an_exhausted_budget_trims_a_small_heap_more_often)
{
    static const struct {
        uint64_t limit_mib, used_mib;
        int64_t interval_ms;
    } cases[] = {{128, 112, 1000}, {128, 113, 128}, {512, 500, 512}, {4096, 4000, 1000}};
    const int64_t start_ms = 5000, due_ms = start_ms + cases[_i].interval_ms;
    const atomic_uint sockets = 0;
    struct budget budget = {.sockets = &sockets, .statm_fd = memfd_create("statm", 0)};

    dprintf(budget.statm_fd, "0 %ld 0",
            (long)(cases[_i].used_mib << 20) / sysconf(_SC_PAGESIZE));
    memory_budget_init(&budget.memory, memory_plan_make(cases[_i].limit_mib << 20, 1, 0),
                       1);
    budget_sample(&budget, start_ms - BUDGET_SAMPLE_MS);
    budget_sample(&budget, start_ms);
    budget_sample(&budget, due_ms - BUDGET_SAMPLE_MS);
    ck_assert_int_eq(atomic_load(&budget.trimmed_ms), start_ms);
    budget_sample(&budget, due_ms);
    ck_assert_int_eq(atomic_load(&budget.trimmed_ms), due_ms);
    budget_close(&budget);
}
END_TEST

START_TEST(a_small_budget_keeps_fewer_connections_for_their_refusal)
{
    static const struct {
        uint64_t limit_mib;
        unsigned shards, kept;
    } cases[] = {{32, 1, 128}, {128, 4, 32}, {256, 4, 64}, {1024, 4, 128}};
    const unsigned kept = cases[_i].kept, shards = cases[_i].shards;
    const uint64_t limit = cases[_i].limit_mib << 20;
    struct scene *t = scene_start("1MiB", "16MiB");
    struct budget budget;
    int peers[256];

    attach_budget(t, &budget, limit, shards);
    memory_budget_report(&budget.memory, 0, MEMORY_TLS, limit / 2);
    scene_pass(t, BUDGET_SAMPLE_MS);
    for (unsigned i = 0; i < 2 * kept; i++) {
        ck_assert_uint_eq(atomic_load(&t->total), 1 + i);
        peers[i] = scene_connect(t);
        scene_settle(t);
    }
    ck_assert_uint_eq(atomic_load(&t->total), 1 + kept);
    for (unsigned i = 0; i < 2 * kept; i++)
        close(peers[i]);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

START_TEST(mqtt_deliveries_leave_requests_and_fetches_their_minimum)
{
    struct scene *t = scene_start("1MiB", "16MiB");
    struct budget budget;
    struct seat seat = {0};
    struct claim fetch = {.seat = &seat, .is_fetch = true};

    attach_budget(t, &budget, 128 << 20, 2);
    fake_node(t->node)->delivery_bytes = 1 << 20;
    scene_pass(t, OVERLOAD_STALL_MS);
    ck_assert_uint_eq(t->set.intake.limit, 9 << 20);
    fake_node(t->node)->delivery_bytes = 12 << 20;
    scene_pass(t, BUDGET_SAMPLE_MS);
    ck_assert_uint_eq(t->set.intake.limit, budget.memory.plan.requests_min);
    ck_assert_uint_eq(memory_budget_part(&budget.memory, MEMORY_REQUESTS), 12 << 20);
    ck_assert(intake_claim(&t->set.intake, &fetch, 3 << 20, 3 << 20, t->now.mono_ms));
    intake_drop(&t->set.intake, &fetch);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

START_TEST(mqtt_deliveries_above_a_quarter_close_clients_that_do_not_read)
{
    struct scene *t = scene_start("1MiB", "16MiB");
    struct writer w = writer_growing();
    struct budget budget;

    attach_budget(t, &budget, 128 << 20, 2);
    fake_node(t->node)->delivery_bytes = 16 << 20;
    say_hello(&w);
    say_fetch(&w, 2, 1 << 19);
    ck_assert(scene_send(t, w.data, w.len));
    scene_pass(t, MEMORY_STALL_MS);
    scene_pass(t, MEMORY_STALL_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 1);
    fake_node(t->node)->delivery_bytes++;
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 0);
    writer_release(&w);
    scene_stop(t);
    budget_close(&budget);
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
    struct scene *t = scene_start("1MiB", "64MiB");
    struct budget budget;
    uint8_t piece[4000];

    attach_budget(t, &budget, UINT64_C(4) << 30, 1);
    send_burst(t, greet_over_tcp(t));
    for (int ms = 0; ms < 4 * CONNECTION_STALL_MS; ms += 1000) {
        ck_assert_int_gt(recv(t->peer, piece, cases[_i].bytes_per_s, MSG_WAITALL), 0);
        scene_pass(t, 1000);
        if (atomic_load(&t->total) == 0)
            break;
    }
    ck_assert_uint_eq(atomic_load(&t->total), cases[_i].connections);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

START_TEST(socket_buffers_above_a_quarter_throttle_writes_to_clients)
{
    static const struct {
        size_t unsent;
        unsigned connections;
        int32_t peer;
        size_t share; /* 0: not throttled */
    } cases[] = {{16 << 20, 256, -1, 0},
                 {(16 << 20) + 1, 256, -1, 32768},
                 {(16 << 20) + 1, 8192, -1, SOCKET_SHARE_MIN},
                 {(16 << 20) + 1, 256, 1, 0}};
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet_over_tcp(t);
    struct budget budget;
    uint8_t piece[65536];

    attach_budget(t, &budget, 128 << 20, 2);
    scene_pass(t, MEMORY_CHECK_MS);
    t->set.socket_unsent = cases[_i].unsent;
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
    budget_close(&budget);
}
END_TEST

START_TEST(a_throttled_connection_that_is_reset_is_closed)
{
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet_over_tcp(t);
    struct budget budget;

    attach_budget(t, &budget, 1 << 20, 1);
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
    budget_close(&budget);
}
END_TEST

START_TEST(a_pause_is_forgotten_after_its_output_has_become_negligible)
{
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet(t);
    struct budget budget;

    attach_budget(t, &budget, 128 << 20, 2);
    c->socket_unsent = SOCKET_SHARE_MIN;
    c->unread_rounds = MEMORY_STALL_MS / MEMORY_CHECK_MS;
    fake_node(t->node)->delivery_bytes = 32 << 20;
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 1);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

START_TEST(much_output_limits_each_connection_to_its_share)
{
    static const uint8_t share[32768];
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet(t);
    struct budget budget;

    attach_budget(t, &budget, 128 << 20, 2);
    atomic_store(&t->total, 256);
    fake_node(t->node)->delivery_bytes = 64 << 20;
    output_bytes(&c->out, share, sizeof share - 1);
    ck_assert(connection_admits_output(c));
    output_bytes(&c->out, share, 1);
    fake_node(t->node)->delivery_bytes = (2 << 20) - sizeof share;
    ck_assert(connection_admits_output(c));
    fake_node(t->node)->delivery_bytes++;
    ck_assert(!connection_admits_output(c));
    atomic_store(&t->total, 1);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

START_TEST(output_that_keeps_new_clients_out_closes_those_that_do_not_read)
{
    static const struct {
        uint64_t clients_mib, compaction_mib;
        unsigned connections;
    } cases[] = {{100, 0, 1}, {100, 260, 0}, {160, 0, 1}};
    struct scene *t = scene_start("1MiB", "64MiB");
    struct connection *c = greet(t);
    struct seat readers = {0};
    struct budget budget;

    attach_budget(t, &budget, 512 << 20, 2);
    send_burst(t, c);
    memory_budget_report(&budget.memory, 0, MEMORY_TLS, cases[_i].clients_mib << 20);
    memory_budget_report(&budget.memory, 0, MEMORY_COMPACTION,
                         cases[_i].compaction_mib << 20);
    intake_hold_output(&t->set.intake, &readers, (16 << 20) - c->out.bytes);
    scene_pass(t, MEMORY_STALL_MS);
    scene_pass(t, MEMORY_STALL_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 1);
    intake_hold_output(&t->set.intake, &readers, readers.output + 1);
    scene_pass(t, MEMORY_CHECK_MS);
    ck_assert_uint_eq(atomic_load(&t->total), cases[_i].connections);
    intake_hold_output(&t->set.intake, &readers, 0);
    scene_stop(t);
    budget_close(&budget);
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
    tcase_add_test(tc, a_pause_is_forgotten_after_its_output_has_become_negligible);
    tcase_add_test(tc, a_throttled_connection_that_is_reset_is_closed);
    tcase_add_test(tc, output_that_is_refilled_ends_the_turn_after_8_mib);
    tcase_add_loop_test(
        tc, output_that_keeps_new_clients_out_closes_those_that_do_not_read, 0, 3);
    tcase_add_test(tc, much_output_limits_each_connection_to_its_share);
    tcase_add_loop_test(tc, a_slow_reader_behind_a_large_socket_buffer_stays, 0, 2);
    tcase_add_loop_test(tc, socket_buffers_above_a_quarter_throttle_writes_to_clients, 0,
                        4);
    tcase_add_test(tc, mqtt_deliveries_above_a_quarter_close_clients_that_do_not_read);
    tcase_add_test(tc, mqtt_deliveries_leave_requests_and_fetches_their_minimum);
    tcase_add_loop_test(tc, a_small_budget_keeps_fewer_connections_for_their_refusal, 0,
                        4);
    tcase_add_loop_test(tc, an_exhausted_budget_trims_a_small_heap_more_often, 0, 4);
    tcase_add_test(tc, a_client_that_reads_nothing_is_closed);
    tcase_add_test(tc, a_client_that_reads_while_the_broker_is_paused_stays);
    tcase_add_test(tc, a_reader_is_behind_only_while_its_socket_is_full);
    tcase_add_test(tc, a_large_claim_does_not_raise_a_readers_share);
    tcase_add_test(tc, full_socket_buffers_stop_requests_for_a_limited_time);
}
