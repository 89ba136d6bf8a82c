/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/client/virtual_clock.h"

#include "client/runtime/engine.h"
#include "tests/support/suite.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum { HOUR_MS = 3600 * 1000 };

/* For the virtual clock, a thread in nanosleep is running. */
static void *write_after_real_delay(void *fd)
{
    nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL);
    eventfd_write(*(int *)fd, 1);
    return NULL;
}

START_TEST(no_timeout_expires_while_a_thread_runs)
{
    int fd = eventfd(0, 0);
    const int64_t began_ms = engine_now_ms();
    pthread_t thread;

    ck_assert_int_eq(pthread_create(&thread, NULL, write_after_real_delay, &fd), 0);
    ck_assert_int_eq(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 1), 1);
    pthread_join(thread, NULL);
    ck_assert_int_eq(engine_now_ms(), began_ms);
    close(fd);
}
END_TEST

static int64_t fired_ms;

static void note_firing(struct engine_timer *timer)
{
    fired_ms = engine_now_ms();
}

START_TEST(timers_and_waits_of_the_engine_end_exactly_at_their_deadlines)
{
    const int64_t due_ms = engine_deadline(HOUR_MS);
    struct engine_timer timer;
    struct engine e;

    ck_assert_int_eq(engine_open(&e, _i), STATUS_OK);
    engine_lock(&e);
    ck_assert_int_eq(timer_init(&e, &timer, note_firing), STATUS_OK);
    timer_set_at(&e, &timer, due_ms);
    engine_unlock(&e);
    ck_assert_int_eq(engine_wait(&e, due_ms + HOUR_MS), 0);
    ck_assert_int_eq(fired_ms, due_ms);
    ck_assert(engine_stop(&e, engine_deadline(1), NULL));
    ck_assert_int_eq(engine_now_ms(), due_ms + HOUR_MS);
    engine_release(&e);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, no_timeout_expires_while_a_thread_runs);
    tcase_add_loop_test(tc, timers_and_waits_of_the_engine_end_exactly_at_their_deadlines,
                        0, 2);
}
