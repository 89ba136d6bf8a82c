/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/log_queue.h"

#include "broker/io/sys/clock.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { SECOND_US = 1000 * 1000, WAIT_BUDGET_US = 50 * 1000 };

struct log_queue {
    pthread_mutex_t lock;
    pthread_cond_t filled, drained;
    int fd;
    void (*on_drained)(void);
    char *ring;
    size_t capacity, begin, used; /* `used` includes what is being written */
    bool is_blocked;              /* a wait timed out, and no write has ended since */
    _Atomic uint64_t failed;
    int64_t budget_second, budget_us;
};

/* Whole lines of at most PIPE_BUF bytes: a pipe does not mix them with other writers'. */
static size_t log_queue_peek(const struct log_queue *q, char out[static PIPE_BUF])
{
    size_t len = q->used < PIPE_BUF ? q->used : PIPE_BUF;

    for (size_t i = 0; i < len; i++)
        out[i] = q->ring[(q->begin + i) % q->capacity];
    while (len > 0 && out[len - 1] != '\n')
        len--;
    CHECK(len > 0);
    return len;
}

/* Returns how many lines an error has cost. */
static size_t log_queue_write_all(int fd, const char *text, size_t len)
{
    size_t done = 0, lost = 0;

    while (done < len) {
        const ssize_t n = write(fd, text + done, len - done);

        if (n > 0)
            done += (size_t)n;
        else if (n < 0 && errno == EAGAIN)
            poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        else if (n == 0 || errno != EINTR)
            break;
    }
    for (; done < len; done++)
        lost += text[done] == '\n';
    return lost;
}

static void *log_queue_run(void *arg)
{
    struct log_queue *q = arg;
    char text[PIPE_BUF];

    for (;;) {
        size_t len;
        bool is_empty;

        pthread_mutex_lock(&q->lock);
        while (q->used == 0)
            pthread_cond_wait(&q->filled, &q->lock);
        len = log_queue_peek(q, text);
        pthread_mutex_unlock(&q->lock);

        atomic_fetch_add(&q->failed, log_queue_write_all(q->fd, text, len));

        pthread_mutex_lock(&q->lock);
        q->used -= len;
        is_empty = q->used == 0;
        /* Starting over leaves most of the ring untouched, and so not resident. */
        q->begin = is_empty ? 0 : (q->begin + len) % q->capacity;
        q->is_blocked = false;
        pthread_mutex_unlock(&q->lock);
        if (is_empty) {
            q->on_drained();
            pthread_cond_broadcast(&q->drained);
        }
    }
    return NULL;
}

struct log_queue *log_queue_new(int fd, size_t capacity_bytes, void (*on_drained)(void))
{
    struct log_queue *q = must_zalloc(sizeof *q);
    pthread_condattr_t monotonic;
    sigset_t all, before;
    pthread_t thread;
    int error;

    q->fd = fd;
    q->on_drained = on_drained;
    q->capacity = capacity_bytes;
    /* Mapped, so that only pages that lines have used take memory. */
    q->ring = mmap(NULL, capacity_bytes, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(q->ring != MAP_FAILED);
    q->budget_second = -1;
    pthread_mutex_init(&q->lock, NULL);
    pthread_cond_init(&q->filled, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&q->drained, &monotonic);
    pthread_condattr_destroy(&monotonic);

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = pthread_create(&thread, NULL, log_queue_run, q);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error != 0) {
        munmap(q->ring, capacity_bytes);
        free(q);
        return NULL;
    }
    pthread_detach(thread);
    return q;
}

uint64_t log_queue_failed(struct log_queue *q)
{
    return atomic_load(&q->failed);
}

bool log_queue_push(struct log_queue *q, const char *line, size_t len, size_t limit_bytes)
{
    bool has_room;

    CHECK(len > 0 && len <= PIPE_BUF && line[len - 1] == '\n');
    CHECK(limit_bytes <= q->capacity);
    pthread_mutex_lock(&q->lock);
    has_room = q->used + len <= limit_bytes;
    for (size_t i = 0; has_room && i < len; i++)
        q->ring[(q->begin + q->used++) % q->capacity] = line[i];
    pthread_cond_signal(&q->filled);
    pthread_mutex_unlock(&q->lock);
    return has_room;
}

/* With the lock held. */
static void log_queue_wait_until(struct log_queue *q, int64_t end_us)
{
    const struct timespec end = {end_us / SECOND_US, end_us % SECOND_US * 1000};

    while (q->used > 0 && pthread_cond_timedwait(&q->drained, &q->lock, &end) == 0)
        continue;
    q->is_blocked = q->used > 0;
}

void log_queue_wait_briefly(struct log_queue *q)
{
    const int64_t began_us = clock_mono_us();

    pthread_mutex_lock(&q->lock);
    if (began_us / SECOND_US > q->budget_second) {
        q->budget_second = began_us / SECOND_US;
        q->budget_us = WAIT_BUDGET_US;
    }
    if (!q->is_blocked && q->budget_us > 0) {
        log_queue_wait_until(q, began_us + q->budget_us);
        q->budget_us -= clock_mono_us() - began_us;
    }
    pthread_mutex_unlock(&q->lock);
}

void log_queue_flush(struct log_queue *q)
{
    pthread_mutex_lock(&q->lock);
    log_queue_wait_until(q, clock_mono_us() + SECOND_US);
    pthread_mutex_unlock(&q->lock);
}
