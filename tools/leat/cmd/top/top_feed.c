/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/top/top_feed.h"

#include "proto/base/memory.h"
#include "tools/leat/output/progress.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum { STEP_TIMEOUT_MS = 3000, STOP_WAIT_MS = 200, REFUSED_LOGIN_PAUSE_MS = 30000 };

struct top_feed {
    leat_client *client;
    int interval_ms, timeout_ms;
    int news_fd, stop_fd;
    pthread_t thread;

    pthread_mutex_t lock; /* for the rest, which only the thread changes */
    struct overview *overview;
    struct overview *fallback; /* the one before it, if that was more complete */
    leat_error error;
    int64_t read_ms, fallback_ms;
    int64_t attempt_ms; /* when it began; 0: there is none */
};

static bool top_feed_lacks_more(const struct overview *o, const struct overview *before)
{
    for (size_t n = 0; n < PART_COUNT; n++)
        if (o->parts[n].error.code != before->parts[n].error.code)
            return before->parts[n].error.code == LEAT_OK;
    return o->silent_partitions > before->silent_partitions ||
           o->unread_groups > before->unread_groups;
}

/* Takes `fresh`. An outage that begins during a reading leaves that one incomplete and
 * the next one empty; the screen then returns to the reading before them. */
static void top_feed_store(struct top_feed *f, struct overview *fresh, int64_t now_ms)
{
    struct overview *fallback = f->fallback;

    f->fallback = NULL;
    f->error = overview_is_empty(fresh) ? fresh->health_error : (leat_error){0};
    if (f->error.code != LEAT_OK) {
        overview_free(fresh);
        if (fallback != NULL) {
            overview_free(f->overview);
            f->overview = fallback;
            f->read_ms = f->fallback_ms;
        }
        return;
    }
    overview_free(fallback);
    if (f->overview != NULL && top_feed_lacks_more(fresh, f->overview)) {
        f->fallback = f->overview;
        f->fallback_ms = f->read_ms;
    } else {
        overview_free(f->overview);
    }
    f->overview = fresh;
    f->read_ms = now_ms;
}

/* Returns how long to pause. */
static int64_t top_feed_read(struct top_feed *f)
{
    const int64_t began_ms = monotonic_ms();
    struct overview *fresh;
    int64_t took_ms;

    pthread_mutex_lock(&f->lock);
    f->attempt_ms = began_ms;
    pthread_mutex_unlock(&f->lock);
    fresh = overview_read(f->client, f->overview, f->timeout_ms);
    took_ms = monotonic_ms() - began_ms;

    pthread_mutex_lock(&f->lock);
    f->attempt_ms = 0;
    top_feed_store(f, fresh, began_ms + took_ms);
    pthread_mutex_unlock(&f->lock);
    eventfd_write(f->news_fd, 1);
    if (f->error.code == LEAT_E_SASL_AUTHENTICATION_FAILED)
        return REFUSED_LOGIN_PAUSE_MS;
    /* Brokers that are slow to answer still get a pause. */
    return took_ms < f->interval_ms / 2 ? f->interval_ms - took_ms : f->interval_ms / 2;
}

static void *top_feed_run(void *arg)
{
    struct top_feed *f = arg;
    struct pollfd stop = {.fd = f->stop_fd, .events = POLLIN};

    while (poll(&stop, 1, (int)top_feed_read(f)) != 1)
        continue;
    return NULL;
}

static void top_feed_free(struct top_feed *f)
{
    if (f->client != NULL)
        leat_client_close(f->client, 0);
    overview_free(f->overview);
    overview_free(f->fallback);
    close(f->stop_fd);
    close(f->news_fd);
    pthread_mutex_destroy(&f->lock);
    free(f);
}

static bool top_feed_spawn(struct top_feed *f)
{
    sigset_t all, before;
    bool has_thread;

    sigfillset(&all);
    sigdelset(&all, SIGSEGV); /* a crash must restore the terminal, too */
    sigdelset(&all, SIGBUS);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    has_thread = pthread_create(&f->thread, NULL, top_feed_run, f) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return has_thread;
}

struct top_feed *top_feed_start(struct invocation *i, int interval_ms)
{
    struct top_feed *f = must_zalloc(sizeof *f);

    pthread_mutex_init(&f->lock, NULL);
    f->interval_ms = interval_ms;
    f->timeout_ms = session_timeout_or(i->session, STEP_TIMEOUT_MS);
    f->read_ms = monotonic_ms();
    f->news_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    f->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    f->client = session_open_silent_client(i->session, NULL);
    if (f->client != NULL && f->news_fd >= 0 && f->stop_fd >= 0 && top_feed_spawn(f))
        return f;
    if (f->client != NULL)
        fail(i->output, EXIT_REFUSED, "out of threads or file descriptors");
    top_feed_free(f);
    return NULL;
}

bool top_feed_stop(struct top_feed *f)
{
    struct timespec limit;

    eventfd_write(f->stop_fd, 1);
    clock_gettime(CLOCK_REALTIME, &limit);
    limit.tv_nsec += STOP_WAIT_MS * 1000000L;
    limit.tv_sec += limit.tv_nsec / 1000000000L;
    limit.tv_nsec %= 1000000000L;
    if (pthread_timedjoin_np(f->thread, NULL, &limit) != 0)
        return false;
    top_feed_free(f);
    return true;
}

int top_feed_fd(const struct top_feed *f)
{
    return f->news_fd;
}

struct top_feed_state top_feed_lock(struct top_feed *f)
{
    eventfd_t count;
    int64_t now_ms;

    eventfd_read(f->news_fd, &count);
    pthread_mutex_lock(&f->lock);
    now_ms = monotonic_ms();
    return (struct top_feed_state){
        .overview = f->overview,
        .failure = f->error.code != LEAT_OK ? f->error.text : NULL,
        .age_ms = now_ms - f->read_ms,
        .busy_ms = f->attempt_ms > 0 ? now_ms - f->attempt_ms : 0,
    };
}

void top_feed_unlock(struct top_feed *f)
{
    pthread_mutex_unlock(&f->lock);
}
