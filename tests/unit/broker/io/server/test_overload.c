/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients that do not read, and socket buffers that exhaust the memory budget. */
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/overload.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/scene.h"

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
    connection_claim_answer(&call, allowance.least);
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
    ck_assert(!connection_claim_answer(&call, allowance.least));
    scene_pass(t, OVERLOAD_SHED_MS);
    ck_assert_int_eq(call.claim.state, CLAIM_WAITS);
    scene_read(t);
    scene_pass(t, OVERLOAD_SHED_MS);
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
    scene_pass(t, OVERLOAD_SLOW_READER_MS);
    scene_pass(t, OVERLOAD_SLOW_READER_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 1);
    fake_node(t->node)->delivery_bytes++;
    scene_pass(t, OVERLOAD_SHED_MS);
    ck_assert_uint_eq(atomic_load(&t->total), 0);
    writer_release(&w);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

void add_tests(TCase *tc)
{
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
