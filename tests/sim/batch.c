/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/batch.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { JOBS_MAX = 64, PER_PROCESS = 16, MARK_NAME = 64, ALL_MARKS = 256 };
enum { WAYS_TO_DIE = 6 };

/* What a child tells of its seeds, in one write. */
struct told {
    uint64_t seed;
    struct run_result result;
    unsigned mark_count;
    struct {
        char name[MARK_NAME];
        unsigned long hits;
    } marks[MARKS_MAX];
};

struct sum {
    uint64_t seeds, failed, wanted, events, messages, losses, acked;
    uint64_t leader_changes, unclean_elections;
    double hours;
    uint64_t faults[SWARM_COUNT - SWARM_kill];
    unsigned mark_count;
    struct {
        char name[MARK_NAME];
        unsigned long hits;
    } marks[ALL_MARKS];
};

struct job {
    pid_t pid;
    int pipe;
    struct told told; /* `len` bytes of it so far */
    size_t len;
};

static void add_words(struct run_options *o, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void add_words(struct run_options *o, const char *format, ...)
{
    const size_t len = strlen(o->again);
    va_list args;

    va_start(args, format);
    vsnprintf(o->again + len, sizeof o->again - len, format, args);
    va_end(args);
}

static void say_again(const struct batch_options *b, struct run_options *o)
{
    o->again[0] = '\0';
    add_words(o, "--seed %" PRIu64 "%s", o->seed, b->basic ? " --basic" : "");
    for (size_t i = 0; i < b->settings; i++)
        add_words(o, " --config %s", b->setting[i]);
    if (b->sweep > 0)
        add_words(o, " --config crash_op=%" PRId64 " --config crash_how=%" PRId64,
                  o->swarm.crash_op, o->swarm.crash_how);
#ifdef LEAT_PLANTS
    if (plant_chosen != 0)
        add_words(o, " --plant M%d", plant_chosen);
#endif
}

bool batch_prepare(const struct batch_options *b, uint64_t number, struct run_options *o)
{
    o->seed = b->sweep > 0 ? b->first : number;
    swarm_draw(&o->swarm, o->seed);
    if (!b->basic)
        swarm_vary(&o->swarm, o->seed);
    for (size_t i = 0; i < b->settings; i++)
        if (!swarm_set(&o->swarm, b->setting[i]))
            return false;
    faults_draw(&o->faults, &o->swarm, o->seed);
    if (b->sweep > 0 && number > 0) {
        o->swarm.crash_op = (int64_t)(1 + (number - 1) * b->sweep / WAYS_TO_DIE);
        o->swarm.crash_how = (int64_t)((number - 1) % WAYS_TO_DIE);
    }
    say_again(b, o);
    return true;
}

static bool is_wanted(const struct batch_options *b, const char *id)
{
    const size_t len = strlen(id);

    for (const char *at = b->wanted; at != NULL && (at = strstr(at, id)) != NULL; at++)
        if ((at == b->wanted || at[-1] == ',') && (at[len] == '\0' || at[len] == ','))
            return true;
    return false;
}

static void tell_marks(struct told *t)
{
#ifdef LEAT_PLANTS
    struct mark *const *row = __start_leat_marks;

    for (; row < __stop_leat_marks; row++) {
        CHECK(t->mark_count < MARKS_MAX);
        snprintf(t->marks[t->mark_count].name, MARK_NAME, "%s", (*row)->name);
        t->marks[t->mark_count++].hits = (*row)->hits;
        (*row)->hits = 0;
    }
#else
    (void)t;
#endif
}

/* A process that is stopped for a while may have written a part. */
static void tell(int out, const struct told *t)
{
    ssize_t n;

    for (size_t at = 0; at < sizeof *t; at += (size_t)n) {
        n = write(out, (const char *)t + at, sizeof *t - at);
        CHECK(n > 0);
    }
}

static _Noreturn void child(const struct batch_options *b, uint64_t first, uint64_t last,
                            int out)
{
    for (uint64_t seed = first; seed <= last; seed++) {
        struct run_options o = {.quiet = b->wanted != NULL};
        static struct told t;

        if (b->parts > 0 && seed % b->parts != b->part - 1)
            continue;
        memset(&t, 0, sizeof t);
        t.seed = seed;
        CHECK(batch_prepare(b, seed, &o));
        run_once(&o, &t.result);
        tell_marks(&t);
        tell(out, &t);
        if (t.result.violated &&
            (b->wanted != NULL ? is_wanted(b, t.result.id) : !b->keep_going))
            break;
    }
    _exit(0);
}

static struct job start(const struct batch_options *b, uint64_t first, uint64_t last)
{
    struct job j = {0};
    int ends[2];

    fflush(stdout);
    CHECK(pipe(ends) == 0);
    j.pid = fork();
    CHECK(j.pid >= 0);
    if (j.pid == 0)
        child(b, first, last, ends[1]);
    close(ends[1]);
    j.pipe = ends[0];
    return j;
}

static void add_mark(struct sum *s, const char *name, unsigned long hits)
{
    for (unsigned i = 0; i < s->mark_count; i++)
        if (strcmp(s->marks[i].name, name) == 0) {
            s->marks[i].hits += hits;
            return;
        }
    if (s->mark_count == ALL_MARKS)
        return;
    memcpy(s->marks[s->mark_count].name, name, MARK_NAME);
    s->marks[s->mark_count++].hits = hits;
}

static void add(struct sum *s, const struct told *t, const struct batch_options *b)
{
    struct run_options again = {0};

    s->seeds++;
    s->failed += t->result.violated;
    s->events += t->result.events;
    s->messages += t->result.messages;
    s->losses += t->result.losses;
    s->acked += t->result.acked;
    s->leader_changes += t->result.leader_changes;
    s->unclean_elections += t->result.unclean_elections;
    s->hours += (double)t->result.at / 3.6e12;
    for (size_t i = 0; i < SWARM_COUNT - SWARM_kill; i++)
        s->faults[i] += t->result.faults[i];
    for (unsigned i = 0; i < t->mark_count; i++)
        add_mark(s, t->marks[i].name, t->marks[i].hits);
    if (!t->result.violated)
        return;
    s->wanted += is_wanted(b, t->result.id);
    printf("seed %" PRIu64 ": %s %s\n", t->seed, t->result.id, t->result.text);
    CHECK(batch_prepare(b, t->seed, &again));
    printf("    replay: %s %s\n", program_invocation_name, again.again);
}

/* More of what the child says; false if that was all. */
static bool hear(struct job *j, struct sum *s, const struct batch_options *b)
{
    ssize_t n = read(j->pipe, (char *)&j->told + j->len, sizeof j->told - j->len);

    if (n <= 0)
        return false;
    j->len += (size_t)n;
    if (j->len == sizeof j->told) {
        add(s, &j->told, b);
        j->len = 0;
    }
    return true;
}

/* False if it died before it was done. */
static bool finish(struct job *j)
{
    int how;

    close(j->pipe);
    waitpid(j->pid, &how, 0);
    j->pid = 0;
    return WIFEXITED(how) && WEXITSTATUS(how) == 0;
}

static double seconds(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void print_marks(const struct sum *s)
{
    unsigned hit = 0;

    for (unsigned i = 0; i < s->mark_count; i++)
        hit += s->marks[i].hits > 0;
    if (s->mark_count == 0)
        printf("marks are counted when built with -Dplants=true\n");
    else
        printf("marks: %u of %u were hit\n", hit, s->mark_count);
    for (unsigned i = 0; i < s->mark_count; i++)
        printf("  %-60s %lu%s\n", s->marks[i].name, s->marks[i].hits,
               s->marks[i].hits == 0 ? " (never)" : "");
}

static void print_sum(const struct sum *s, double took)
{
    printf("%" PRIu64 " seeds, %" PRIu64 " with a violation, %.1f s\n"
           "simulated: %.2f hours, %" PRIu64 " events, %" PRIu64
           " messages; %.0f times real time\n"
           "records acknowledged and checked: %" PRIu64 "; leader changes: %" PRIu64
           ", unclean: %" PRIu64 "\nfaults: loss %" PRIu64,
           s->seeds, s->failed, took, s->hours, s->events, s->messages,
           s->hours * 3600 / (took > 0 ? took : 1), s->acked, s->leader_changes,
           s->unclean_elections, s->losses);
    for (size_t i = 0; i < SWARM_COUNT - SWARM_kill; i++)
        printf(", %s %" PRIu64, swarm_name(SWARM_kill + i), s->faults[i]);
    printf("\n");
    print_marks(s);
}

/* How many steps the sweep has: the life without a crash tells. */
static uint64_t sweep_steps(const struct batch_options *b)
{
    struct batch_options whole = *b;
    struct told t = {0};
    struct job j;

    whole.parts = 0;
    j = start(&whole, 0, 0);
    CHECK(read(j.pipe, &t, sizeof t) == sizeof t);
    close(j.pipe);
    waitpid(j.pid, NULL, 0);
    printf("sweep: %" PRIu64
           " disk operations of broker 1, each of %d ways at every %" PRIu64 "th\n",
           t.result.disk_ops, WAYS_TO_DIE, b->sweep);
    return (t.result.disk_ops * WAYS_TO_DIE + b->sweep - 1) / b->sweep;
}

/* The next process' share of the `left` seeds: smaller ones in the end, so that all are
 * done at the same time. */
static uint64_t portion(uint64_t left, unsigned jobs)
{
    const uint64_t part = left / (2 * (uint64_t)jobs);

    return part == 0 ? 1 : part < PER_PROCESS ? part : PER_PROCESS;
}

static bool run_all(const struct batch_options *b, struct sum *sum)
{
    static struct job jobs[JOBS_MAX];
    struct pollfd ready[JOBS_MAX];
    const unsigned count = b->jobs > 0 && b->jobs <= JOBS_MAX ? b->jobs : 1;
    uint64_t next = b->sweep > 0 ? 1 : b->first, shown = 0;
    const double began = seconds();
    bool lost = false, stop = false, busy;

    do {
        busy = false;
        for (unsigned i = 0; i < count; i++) {
            if (jobs[i].pid == 0 && !stop && next <= b->last) {
                const uint64_t upto = next + portion(b->last - next + 1, count) - 1;

                jobs[i] = start(b, next, upto);
                next = upto + 1;
            }
            ready[i] = (struct pollfd){jobs[i].pid > 0 ? jobs[i].pipe : -1, POLLIN, 0};
            busy |= jobs[i].pid > 0;
        }
        if (busy && poll(ready, count, -1) <= 0)
            continue;
        for (unsigned i = 0; busy && i < count; i++)
            if (ready[i].revents != 0 && !hear(&jobs[i], sum, b) && !finish(&jobs[i])) {
                printf("a process died with its seeds\n");
                lost = true;
            }
        stop |= b->wanted != NULL ? sum->wanted > 0 : sum->failed > 0 && !b->keep_going;
        stop |= lost && !b->keep_going;
        stop |= b->seconds > 0 && seconds() - began > b->seconds;
        if (sum->seeds >= shown + 100) {
            shown = sum->seeds;
            printf("... %" PRIu64 " seeds, %.1f s\n", sum->seeds, seconds() - began);
        }
    } while (busy);
    if (next <= b->last && b->seconds > 0 && !lost)
        printf("the time is over: %" PRIu64 " of %" PRIu64 " were not run\n",
               b->last - next + 1, b->last - (b->sweep > 0 ? 1 : b->first) + 1);
    return !lost;
}

bool batch_run(const struct batch_options *options)
{
    struct batch_options b = *options;
    struct run_options probe = {0};
    static struct sum sum;
    const double began = seconds();
    bool whole;

    if (!batch_prepare(&b, b.first, &probe))
        return false;
    if (b.sweep > 0)
        b.last = sweep_steps(&b);
    whole = run_all(&b, &sum);
    print_sum(&sum, seconds() - began);
    return b.wanted != NULL ? sum.wanted > 0 : sum.failed == 0 && whole;
}
