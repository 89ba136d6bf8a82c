/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/reach.h"

#include "tools/leat/cli/command.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/output/screen.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    TELL_MS = 1000,
    LOOK_MS = 50,
    GRACE_MS =
        500, /* most commands end by themselves, and know better what they wanted */
};

void reach_init(struct reach *r, const struct output *o, int64_t timeout_ms)
{
    pthread_condattr_t clock;

    *r = (struct reach){.output = o, .timeout_ms = timeout_ms};
    pthread_mutex_init(&r->lock, NULL);
    pthread_condattr_init(&clock);
    pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
    pthread_cond_init(&r->ended, &clock);
    pthread_condattr_destroy(&clock);
}

bool reach_is_answered(const struct reach *r)
{
    leat_stats stats = {.size = sizeof stats};

    return r->client == NULL || leat_client_stats(r->client, &stats) != LEAT_OK ||
           stats.connects > 0;
}

static const char *cause(const struct reach *r)
{
    return r->cause[0] != '\0' ? r->cause : "no answer";
}

/* As people write it: 10s, not 10.0s. */
static const char *time_of(const struct reach *r, char out[static 32])
{
    if (r->timeout_ms % 1000 != 0 || r->timeout_ms >= 60000)
        return duration_text(r->timeout_ms, out);
    snprintf(out, 32, "%llds", (long long)r->timeout_ms / 1000);
    return out;
}

static void tell(const struct reach *r)
{
    char all[32];

    say(r->output, "leat: %s; trying for %s. Is leatd running? -b names other brokers",
        cause(r), time_of(r, all));
}

/* The command may wait for anything at all, so it is not asked. Nothing was done. */
static _Noreturn void give_up(const struct reach *r)
{
    char waited[32];
    int code = fail(r->output, EXIT_UNREACHABLE, "no broker has answered within %s: %s",
                    time_of(r, waited), cause(r));

    fflush(stdout);
    _exit(code);
}

/* False: the command has ended. */
static bool sleep_until(struct reach *r, int64_t ms)
{
    const struct timespec at = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

    while (!r->over && monotonic_ms() < ms)
        pthread_cond_timedwait(&r->ended, &r->lock, &at);
    return !r->over;
}

static void *watch_over(void *arg)
{
    struct reach *r = arg;
    int64_t began = monotonic_ms(), end = began + r->timeout_ms + GRACE_MS;
    bool told = r->timeout_ms <= TELL_MS; /* that is the error's, then */
    int64_t next = told ? end : began + TELL_MS;

    pthread_mutex_lock(&r->lock);
    while (sleep_until(r, next)) {
        bool late = monotonic_ms() >= end; /* before asking, which may take its time */
        bool answered;

        pthread_mutex_unlock(&r->lock); /* the library may be telling us something */
        answered = reach_is_answered(r);
        pthread_mutex_lock(&r->lock);
        if (answered || r->over)
            break;
        if (late)
            give_up(r);
        if (!told)
            tell(r);
        told = true;
        next = monotonic_ms() + LOOK_MS;
    }
    r->watching = false;
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

void reach_begin(struct reach *r, leat_client *client)
{
    sigset_t all, before;

    r->client = client;
    r->watching = true;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    if (pthread_create(&r->thread, NULL, watch_over, r) != 0) {
        r->watching = false;
        r->client = NULL;
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

void reach_end(struct reach *r)
{
    if (r->client == NULL)
        return;
    pthread_mutex_lock(&r->lock);
    r->over = true;
    pthread_cond_signal(&r->ended);
    pthread_mutex_unlock(&r->lock);
    pthread_join(r->thread, NULL);
    r->client = NULL;
}

void reach_hear(int level, const char *message, void *reach)
{
    enum { ERROR, WARNING };
    struct reach *r = reach;

    if (level > WARNING)
        return;
    pthread_mutex_lock(&r->lock);
    snprintf(r->cause, sizeof r->cause, "%s", message);
    /* Failed connections are reported by the watcher; skipped records never are. */
    if (strstr(message, "auto.offset.reset") != NULL ||
        (!r->watching && (level == ERROR || !r->output->quiet)))
        print_error("libleat: %s", message);
    pthread_mutex_unlock(&r->lock);
}
