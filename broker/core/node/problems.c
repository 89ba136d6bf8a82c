/* SPDX-License-Identifier: Apache-2.0
 *
 * This shard's problems: noticed, said in the log, counted, and told to shard 0, which
 * knows those of all shards and tells the controller. */
#include "broker/core/node/inner.h"

#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* So many go into one heartbeat. */
THRESHOLD(TOLD_MAX, 64, 1);

static const char *where(const struct problem *p)
{
    return p->place[0] != '\0' ? p->place : "this broker";
}

static void say_begun(struct node *n, const struct problem *p)
{
    const struct problem_row *row = &problem_rows[p->kind];

    node_log(n, LOG_LEVEL_WARN, row->name, "%s: %s%s%s%s; %s", where(p), row->sentence,
             p->detail[0] != '\0' ? " (" : "", p->detail, p->detail[0] != '\0' ? ")" : "",
             row->advice);
}

static void note_change(struct node *n, enum problem_kind kind, int change)
{
    _Atomic uint64_t *count = &n->o.metrics->problems[kind];

    metrics_add(count, (uint64_t)(int64_t)change);
    inner(n)->problems_changed = true;
}

/* The cluster's time while this broker's clock is wrong: others compute durations from
 * it. */
static int64_t problem_wall_ms(const struct node *n)
{
    const bool is_wrong = n->clock.has_reference &&
                          !clock_is_close(clock_offset(n->now), n->clock.reference_ms);

    return is_wrong ? n->now.mono_ms + n->clock.reference_ms : n->now.wall_ms;
}

/* The same time at each call, unless the clock has jumped since the problem began. */
static int64_t problem_since_ms(const struct node *n, const struct problem *p)
{
    const int64_t since_ms = problem_wall_ms(n) - (n->now.mono_ms - p->since_mono_ms);

    return clock_is_close(since_ms, p->since_ms) ? p->since_ms : since_ms;
}

static bool begin(struct node *n, struct problem *p, const char *place)
{
    snprintf(p->place, sizeof p->place, "%s", place);
    p->since_ms = problem_wall_ms(n);
    p->since_mono_ms = n->now.mono_ms;
    if (!problems_add(&inner(n)->problems, p))
        return false;
    note_change(n, p->kind, 1);
    return true;
}

static void end(struct node *n, enum problem_kind kind, const char *place)
{
    struct problem was;

    if (!problems_remove(&inner(n)->problems, kind, place, &was))
        return;
    note_change(n, kind, -1);
    if (!was.has_own_words)
        node_log(n, LOG_LEVEL_INFO, "problem_over", "%s: over after %" PRId64 " s: %s",
                 where(&was), (n->now.mono_ms - was.since_mono_ms) / 1000,
                 problem_rows[kind].sentence);
}

/* ---- of the whole broker -------------------------------------------------------------
 * Several shards may see the same: shard 0 counts them. */

struct sight {
    struct errand errand;
    bool there;
    struct problem problem;
};

static void count(struct node *n, struct errand *e)
{
    struct sight *sight = container_of(e, struct sight, errand);
    struct problem *p = &sight->problem;
    unsigned *shards = &inner(n)->broker_problems[p->kind];

    if (sight->there) {
        if ((*shards)++ == 0 && begin(n, p, ""))
            say_begun(n, p);
    } else if (--*shards == 0) {
        end(n, p->kind, "");
    }
    errand_return(n, e);
}

static void counted(struct node *n, struct errand *e)
{
    (void)n;
    free(container_of(e, struct sight, errand));
}

static void see(struct node *n, const struct problem *p, bool there)
{
    struct sight *sight;

    if (inner(n)->sees[p->kind] == there || n->stopping)
        return;
    inner(n)->sees[p->kind] = there;
    sight = must_alloc(sizeof *sight);
    *sight = (struct sight){{.run = count, .back = counted}, there, *p};
    errand_send(n, 0, &sight->errand);
}

/* ---- for all who notice --------------------------------------------------------------
 */

void problem_begin(struct node *n, enum problem_kind kind, const char *place,
                   const char *format, ...)
{
    struct problem p = {.kind = kind};
    va_list args;

    if (format != NULL) {
        va_start(args, format);
        vsnprintf(p.detail, sizeof p.detail, format, args);
        va_end(args);
    }
    if (place[0] == '\0')
        see(n, &p, true);
    else if (begin(n, &p, place))
        say_begun(n, &p);
}

void problem_note(struct node *n, enum problem_kind kind, const char *place,
                  const char *detail)
{
    struct problem p = {.kind = kind, .has_own_words = true};

    snprintf(p.detail, sizeof p.detail, "%s", detail);
    begin(n, &p, place);
}

void problem_end(struct node *n, enum problem_kind kind, const char *place)
{
    if (place[0] == '\0')
        see(n, &(struct problem){.kind = kind}, false);
    else
        end(n, kind, place);
}

void node_name_partition(char place[static PROBLEM_PLACE], const struct topic *topic,
                         int32_t number)
{
    snprintf(place, PROBLEM_PLACE, "%s/%d", topic->name, number);
}

/* ---- telling -------------------------------------------------------------------------
 */

struct news {
    struct errand errand;
    unsigned shard;
    struct problem_list problems;
};

static void hear(struct node *n, struct errand *e)
{
    struct news *news = container_of(e, struct news, errand);
    struct problem_list before = inner(n)->shard_problems[news->shard];

    inner(n)->shard_problems[news->shard] = news->problems;
    news->problems = before;
    errand_return(n, e);
}

static void heard(struct node *n, struct errand *e)
{
    struct news *news = container_of(e, struct news, errand);

    problem_list_release(&news->problems);
    free(news);
}

void node_problems_turn(struct node *n)
{
    struct news *news;

    if (!inner(n)->problems_changed || n->stopping)
        return;
    inner(n)->problems_changed = false;
    news = must_zalloc(sizeof *news);
    news->errand = (struct errand){.run = hear, .back = heard};
    news->shard = n->o.shard;
    news->problems = problems_list(&inner(n)->problems);
    errand_send(n, 0, &news->errand);
}

static Leat__Problem *tell(const struct node *n, const struct problem *p,
                           struct arena *arena)
{
    const struct problem_row *row = &problem_rows[p->kind];
    Leat__Problem *out = arena_alloc(arena, sizeof *out);

    if (out == NULL)
        return NULL;
    leat__problem__init(out);
    out->kind = arena_format(arena, "%s", row->name);
    out->place = arena_format(arena, "%s", p->place);
    out->since_ms = problem_since_ms(n, p);
    out->text = p->detail[0] != '\0'
                    ? arena_format(arena, "%s (%s)", row->sentence, p->detail)
                    : arena_format(arena, "%s", row->sentence);
    out->advice = arena_format(arena, "%s", row->advice);
    return out->kind && out->place && out->text && out->advice ? out : NULL;
}

Leat__Problems *node_tell_problems(void *node, struct arena *arena)
{
    const struct node *n = node;
    Leat__Problems *out = arena_alloc(arena, sizeof *out);

    if (out == NULL)
        return NULL;
    leat__problems__init(out);
    out->list = arena_alloc(arena, TOLD_MAX * sizeof *out->list);
    for (unsigned shard = 0; out->list != NULL && shard < n->o.shards; shard++) {
        const struct problem_list *p = &inner(n)->shard_problems[shard];

        out->unlisted += p->unlisted;
        for (size_t i = 0; i < p->count; i++) {
            if (out->n_list == TOLD_MAX)
                out->unlisted++;
            else if ((out->list[out->n_list++] = tell(n, &p->rows[i], arena)) == NULL)
                return NULL;
        }
    }
    return out->list != NULL ? out : NULL;
}

void node_release_problems(struct node *n)
{
    for (unsigned shard = 0; inner(n)->shard_problems != NULL && shard < n->o.shards;
         shard++)
        problem_list_release(&inner(n)->shard_problems[shard]);
    free(inner(n)->shard_problems);
    problems_release(&inner(n)->problems);
}
