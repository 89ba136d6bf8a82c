/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients that do not read, and socket buffers that exhaust the memory budget. */
#include "broker/io/server/overload.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/scene.h"

#include <sys/socket.h>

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

START_TEST(full_socket_buffers_stop_requests_for_a_limited_time)
{
    struct scene *t = scene_start("1MiB", "16MiB");
    struct budget budget = {.sockets = &t->total, .statm_fd = -1};

    memory_budget_init(&budget.memory, memory_plan_make(128 << 20, 2, 0), 2);
    t->set.o.budget = &budget;
    t->set.memory = &budget.memory;
    scene_pass(t, BUDGET_SAMPLE_MS);
    ck_assert(!t->set.intake.is_exhausted);
    memory_budget_report(&budget.memory, 1, MEMORY_SOCKETS, 113 << 20);
    scene_pass(t, OVERLOAD_DRAIN_MS - BUDGET_SAMPLE_MS);
    ck_assert(t->set.intake.is_exhausted);
    scene_pass(t, BUDGET_SAMPLE_MS);
    ck_assert(t->set.is_exhausted && !t->set.intake.is_exhausted);
    scene_stop(t);
    budget_close(&budget);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_client_that_reads_nothing_is_closed);
    tcase_add_test(tc, a_client_that_reads_while_the_broker_is_paused_stays);
    tcase_add_test(tc, full_socket_buffers_stop_requests_for_a_limited_time);
}
