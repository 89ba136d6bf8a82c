/* SPDX-License-Identifier: Apache-2.0
 *
 * The linker redirects the calls that read a clock or wait (--wrap in meson.build). Each
 * wait becomes a `struct waiter`, and the last thread that begins one moves the clock. */
#include "tests/unit/client/virtual_clock.h"

#include "proto/base/check.h"
#include "tests/unit/client/loopback.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define WRAPPED(name) __typeof__(name) __real_##name, __wrap_##name
WRAPPED(clock_gettime);
WRAPPED(close);
WRAPPED(epoll_wait);
WRAPPED(poll);
WRAPPED(pthread_cond_broadcast);
WRAPPED(pthread_cond_timedwait);
WRAPPED(pthread_cond_wait);
WRAPPED(pthread_create);
WRAPPED(pthread_join);
WRAPPED(pthread_mutex_lock);
WRAPPED(pthread_mutex_unlock);
WRAPPED(timerfd_create);
WRAPPED(timerfd_settime);
WRAPPED(usleep);

#define NO_DEADLINE INT64_MAX

enum { THREADS_MAX = 64, FDS_MAX = 512, START_MS = 1000 * 1000 * 1000 };

/* A wait ends when `key` is signalled, one of `fds` is ready, or at the deadline. */
struct waiter {
    TAILQ_ENTRY(waiter) link;
    const void *key;
    struct pollfd *fds;
    nfds_t fd_count;
    int64_t deadline_ms;
    bool expires_last; /* of the waits with this deadline */
    bool is_woken;
    sem_t wake_semaphore; /* without `fds` */
    int wake_fd;          /* with them */
};

struct thread_slot {
    void *(*start)(void *); /* NULL: the slot is free */
    void *arg;
    pthread_t id;
};

static _Atomic int64_t monotonic_ms = START_MS;
static int64_t wall_offset_ms;
static atomic_int mutex_waiter_count;

static pthread_mutex_t state_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the rest */
static TAILQ_HEAD(, waiter) waiters = TAILQ_HEAD_INITIALIZER(waiters);
static struct thread_slot threads[THREADS_MAX];
static int running_count = 1;
static int64_t timer_due_ms[FDS_MAX]; /* by descriptor; 0: not armed */

static void clock_lock(void)
{
    CHECK(__real_pthread_mutex_lock(&state_lock) == 0);
}

static void clock_unlock(void)
{
    CHECK(__real_pthread_mutex_unlock(&state_lock) == 0);
}

static void clock_reset_in_child(void)
{
    TAILQ_INIT(&waiters);
    running_count = 1;
    clock_unlock();
}

__attribute__((constructor)) static void clock_init(void)
{
    wall_offset_ms = (int64_t)time(NULL) * 1000 - START_MS;
    CHECK(pthread_atfork(clock_lock, clock_unlock, clock_reset_in_child) == 0);
}

static int64_t timespec_to_ms(const struct timespec *t)
{
    return (int64_t)t->tv_sec * 1000 + t->tv_nsec / 1000000;
}

/* ---- waiting and advancing, with the lock held ---- */

static void waiter_wake(struct waiter *w)
{
    if (w->is_woken)
        return;
    w->is_woken = true;
    running_count++;
    if (w->fd_count > 0)
        CHECK(eventfd_write(w->wake_fd, 1) == 0);
    else
        CHECK(sem_post(&w->wake_semaphore) == 0);
}

static void waiters_signal(const void *key)
{
    struct waiter *w;

    TAILQ_FOREACH (w, &waiters, link)
        if (w->key == key)
            waiter_wake(w);
}

static bool waiters_wake_ready(void)
{
    struct waiter *w;

    TAILQ_FOREACH (w, &waiters, link)
        if (w->fd_count > 0 && __real_poll(w->fds, w->fd_count, 0) > 0)
            waiter_wake(w);
    return running_count > 0;
}

static void timer_expire(int fd)
{
    timer_due_ms[fd] = 0;
    CHECK(eventfd_write(fd, 1) == 0);
}

/* One at a time, so that equal deadlines expire in a fixed order: timers before waits. */
static void clock_expire_earliest(void)
{
    struct waiter *first = TAILQ_FIRST(&waiters), *w;
    int64_t due_ms;
    int timer = -1;

    CHECK(running_count == 0 && first != NULL);
    TAILQ_FOREACH (w, &waiters, link)
        if (w->deadline_ms < first->deadline_ms ||
            (w->deadline_ms == first->deadline_ms && first->expires_last &&
             !w->expires_last))
            first = w;
    due_ms = first->deadline_ms;
    for (int fd = 0; fd < FDS_MAX; fd++)
        if (timer_due_ms[fd] != 0 && timer_due_ms[fd] <= due_ms) {
            due_ms = timer_due_ms[fd];
            timer = fd;
        }
    CHECK(due_ms != NO_DEADLINE && "deadlock: all threads wait without a deadline");
    if (due_ms > monotonic_ms)
        monotonic_ms = due_ms;
    if (timer >= 0)
        timer_expire(timer);
    else
        waiter_wake(first);
}

/* The calling thread waits or ends. Another one runs afterwards, or this one is woken. */
static void clock_stop_running(void)
{
    CHECK(running_count > 0);
    running_count--;
    while (running_count == 0 && !waiters_wake_ready()) {
        if (loopback_is_delivering())
            sched_yield();
        else if (!waiters_wake_ready())
            clock_expire_earliest();
    }
}

static void waiter_sleep_in_poll(struct waiter *w)
{
    struct pollfd fds[FDS_MAX];

    w->wake_fd = eventfd(0, EFD_CLOEXEC);
    CHECK(w->wake_fd >= 0 && w->fd_count < FDS_MAX);
    for (nfds_t i = 0; i < w->fd_count; i++)
        fds[i] = w->fds[i];
    fds[w->fd_count] = (struct pollfd){.fd = w->wake_fd, .events = POLLIN};
    clock_stop_running();
    clock_unlock();
    while (__real_poll(fds, w->fd_count + 1, -1) < 0)
        CHECK(errno == EINTR);
    clock_lock();
    __real_close(w->wake_fd);
}

static void waiter_sleep_on_semaphore(struct waiter *w)
{
    CHECK(sem_init(&w->wake_semaphore, 0, 0) == 0);
    clock_stop_running();
    clock_unlock();
    while (sem_wait(&w->wake_semaphore) != 0)
        CHECK(errno == EINTR);
    clock_lock();
    sem_destroy(&w->wake_semaphore);
}

/* Releases the lock meanwhile. */
static void waiter_block(struct waiter *w)
{
    TAILQ_INSERT_TAIL(&waiters, w, link);
    if (w->fd_count > 0)
        waiter_sleep_in_poll(w);
    else
        waiter_sleep_on_semaphore(w);
    running_count += !w->is_woken;
    TAILQ_REMOVE(&waiters, w, link);
}

/* ---- time ---- */

void virtual_clock_advance(int ms)
{
    clock_lock();
    waiter_block(
        &(struct waiter){.deadline_ms = monotonic_ms + ms, .expires_last = true});
    clock_unlock();
}

void virtual_clock_settle(void)
{
    virtual_clock_advance(0);
}

int __wrap_usleep(useconds_t us)
{
    virtual_clock_advance((int)((us + 999) / 1000));
    return 0;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *t)
{
    const int64_t ms = monotonic_ms + (clock == CLOCK_REALTIME ? wall_offset_ms : 0);

    *t = (struct timespec){ms / 1000, ms % 1000 * 1000000};
    return 0;
}

/* ---- descriptors ---- */

int __wrap_timerfd_create(int clock, int flags)
{
    CHECK(clock == CLOCK_MONOTONIC);
    return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
}

int __wrap_timerfd_settime(int fd, int flags, const struct itimerspec *value,
                           struct itimerspec *old)
{
    const int64_t due_ms = timespec_to_ms(&value->it_value);
    eventfd_t expirations;

    CHECK(fd < FDS_MAX && old == NULL && (due_ms == 0 || flags == TFD_TIMER_ABSTIME));
    clock_lock();
    eventfd_read(fd, &expirations);
    timer_due_ms[fd] = due_ms;
    if (due_ms != 0 && due_ms <= monotonic_ms)
        timer_expire(fd);
    clock_unlock();
    return 0;
}

int __wrap_close(int fd)
{
    clock_lock();
    if (fd >= 0 && fd < FDS_MAX)
        timer_due_ms[fd] = 0;
    clock_unlock();
    return __real_close(fd);
}

int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    const int64_t deadline_ms = timeout_ms < 0 ? NO_DEADLINE : monotonic_ms + timeout_ms;
    int ready;

    while ((ready = __real_poll(fds, count, 0)) == 0 && monotonic_ms < deadline_ms) {
        clock_lock();
        waiter_block(
            &(struct waiter){.fds = fds, .fd_count = count, .deadline_ms = deadline_ms});
        clock_unlock();
    }
    return ready;
}

int __wrap_epoll_wait(int fd, struct epoll_event *events, int max, int timeout_ms)
{
    __wrap_poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms);
    return __real_epoll_wait(fd, events, max, 0);
}

/* ---- mutexes and condition variables ---- */

/* This is a wait too, because a slow mock broker sleeps with its lock held. */
int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex)
{
    if (pthread_mutex_trylock(mutex) == 0)
        return 0;
    clock_lock();
    mutex_waiter_count++;
    while (pthread_mutex_trylock(mutex) != 0)
        waiter_block(&(struct waiter){.key = mutex, .deadline_ms = NO_DEADLINE});
    mutex_waiter_count--;
    clock_unlock();
    return 0;
}

int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    const int failure = __real_pthread_mutex_unlock(mutex);

    if (mutex_waiter_count > 0) {
        clock_lock();
        waiters_signal(mutex);
        clock_unlock();
    }
    return failure;
}

static int condition_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex,
                                int64_t deadline_ms)
{
    clock_lock();
    CHECK(__real_pthread_mutex_unlock(mutex) == 0);
    waiters_signal(mutex);
    waiter_block(&(struct waiter){.key = condition, .deadline_ms = deadline_ms});
    clock_unlock();
    __wrap_pthread_mutex_lock(mutex);
    return monotonic_ms < deadline_ms ? 0 : ETIMEDOUT;
}

int __wrap_pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    return condition_wait_until(condition, mutex, NO_DEADLINE);
}

/* The two clocks are decades apart, so the value tells which one is meant. */
int __wrap_pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                                  const struct timespec *until)
{
    const int64_t ms = timespec_to_ms(until);

    if (ms == NO_DEADLINE || ms < wall_offset_ms)
        return condition_wait_until(condition, mutex, ms);
    return condition_wait_until(condition, mutex, ms - wall_offset_ms);
}

int __wrap_pthread_cond_broadcast(pthread_cond_t *condition)
{
    clock_lock();
    waiters_signal(condition);
    clock_unlock();
    return 0;
}

/* ---- threads ---- */

static void *thread_slot_run(void *arg)
{
    struct thread_slot *slot = arg;
    void *result = slot->start(slot->arg);

    clock_lock();
    slot->start = NULL;
    waiters_signal(slot);
    clock_stop_running();
    clock_unlock();
    return result;
}

int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *attributes,
                          void *(*start)(void *), void *arg)
{
    struct thread_slot *slot = threads;

    clock_lock();
    while (slot->start != NULL) {
        slot++;
        CHECK(slot < threads + THREADS_MAX);
    }
    *slot = (struct thread_slot){.start = start, .arg = arg};
    CHECK(__real_pthread_create(id, attributes, thread_slot_run, slot) == 0);
    slot->id = *id;
    running_count++;
    clock_unlock();
    return 0;
}

int __wrap_pthread_join(pthread_t id, void **result)
{
    clock_lock();
    for (struct thread_slot *slot = threads; slot < threads + THREADS_MAX; slot++)
        if (slot->start != NULL && pthread_equal(slot->id, id))
            waiter_block(&(struct waiter){.key = slot, .deadline_ms = NO_DEADLINE});
    clock_unlock();
    return __real_pthread_join(id, result);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
