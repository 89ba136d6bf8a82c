/* SPDX-License-Identifier: Apache-2.0
 *
 * This shard's problems: noticed, said in the log, counted, and told to shard 0, which
 * knows those of all shards and tells the controller. */
#include "broker/core/node/inner.h"

#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/rpc/optional_id.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* So many go into one heartbeat. */
THRESHOLD(TOLD_MAX, 64, 1);

/* A cut in the middle of a character would make messages and /metrics invalid. */
static void problem_copy_text(char *out, size_t size, const char *text)
{
    const size_t len =
        bytes_text_len((struct bytes){(const uint8_t *)text, strnlen(text, size - 1)});

    memmove(out, text, len);
    out[len] = '\0';
}

/* "place: sentence", or the sentence alone if it begins with the place. */
static void problem_headline(const struct problem *p,
                             char out[static PROBLEM_PLACE + PROBLEM_TEXT + 2])
{
    const char *place = p->place[0] != '\0' ? p->place : "this broker";
    char sentence[PROBLEM_TEXT];
    bool has_place;

    problem_expand(problem_rows[p->kind].sentence, p->node_id, sentence);
    has_place = p->node_id != 0 && strncmp(sentence, place, strlen(place)) == 0;
    snprintf(out, PROBLEM_PLACE + PROBLEM_TEXT + 2, "%s%s%s", has_place ? "" : place,
             has_place ? "" : ": ", sentence);
}

static void say_begun(struct node *n, const struct problem *p)
{
    const struct problem_row *row = &problem_rows[p->kind];
    char headline[PROBLEM_PLACE + PROBLEM_TEXT + 2], advice[PROBLEM_TEXT];

    problem_headline(p, headline);
    node_log(n, LOG_LEVEL_WARN, row->name, "%s%s%s%s; %s", headline,
             p->detail[0] != '\0' ? " (" : "", p->detail, p->detail[0] != '\0' ? ")" : "",
             problem_expand(row->advice, p->node_id, advice));
}

static void problem_log_end(struct node *n, const struct problem *p)
{
    char sentence[PROBLEM_TEXT];

    node_log(n, LOG_LEVEL_INFO, "problem_over", "%s: resolved after %" PRId64 " s: %s",
             p->place[0] != '\0' ? p->place : "this broker",
             (n->now.mono_ms - p->since_mono_ms) / 1000,
             problem_expand(problem_rows[p->kind].sentence, p->node_id, sentence));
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

static void problem_update_detail(struct node *n, struct problem *kept,
                                  const char *detail)
{
    if (kept == NULL || strcmp(kept->detail, detail) == 0)
        return;
    problem_copy_text(kept->detail, sizeof kept->detail, detail);
    inner(n)->problems_changed = true;
}

static bool begin(struct node *n, struct problem *p, const char *place)
{
    problem_copy_text(p->place, sizeof p->place, place);
    p->since_ms = problem_wall_ms(n);
    p->since_mono_ms = n->now.mono_ms;
    if (!problems_add(&inner(n)->problems, p)) {
        problem_update_detail(n, problems_find(&inner(n)->problems, p->kind, p->place),
                              p->detail);
        return false;
    }
    note_change(n, p->kind, 1);
    return true;
}

static void end(struct node *n, enum problem_kind kind, const char *place)
{
    char key[PROBLEM_PLACE];
    struct problem was;

    problem_copy_text(key, sizeof key, place);
    if (!problems_remove(&inner(n)->problems, kind, key, &was))
        return;
    note_change(n, kind, -1);
    if (!was.has_own_words)
        problem_log_end(n, &was);
}

/* ---- of the cluster ------------------------------------------------------------------
 */

static void problems_end_cluster(struct node *n, struct problems *over)
{
    const struct problem *p;

    for (size_t kind = 0; kind < PROBLEM_KINDS; kind++)
        for (size_t i = 0; (p = map_next(&over->by_kind[kind], &i)) != NULL;) {
            note_change(n, p->kind, -1);
            if (p->is_logged)
                problem_log_end(n, p);
        }
    problems_release(over);
}

void problems_set_cluster(struct node *n, const struct problem *rows, size_t count,
                          int64_t log_delay_ms)
{
    struct problems before = inner(n)->cluster_problems;

    CHECK(n->o.shard == 0);
    inner(n)->cluster_problems = (struct problems){0};
    for (size_t i = 0; i < count; i++) {
        struct problem p = rows[i], was = {.since_ms = problem_wall_ms(n),
                                           .since_mono_ms = n->now.mono_ms};

        if (problems_find(&inner(n)->cluster_problems, p.kind, p.place) != NULL)
            continue;
        if (!problems_remove(&before, p.kind, p.place, &was))
            note_change(n, p.kind, 1);
        inner(n)->problems_changed |= p.node_id != was.node_id;
        problem_copy_text(p.detail, sizeof p.detail, p.detail);
        p.since_ms = was.since_ms;
        p.since_mono_ms = was.since_mono_ms;
        p.is_logged = was.is_logged || n->now.mono_ms - p.since_mono_ms >= log_delay_ms;
        if (p.is_logged && !was.is_logged)
            say_begun(n, &p);
        CHECK(problems_add(&inner(n)->cluster_problems, &p));
    }
    problems_end_cluster(n, &before);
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

    if (there && n->o.shard == 0)
        problem_update_detail(n, problems_find(&inner(n)->problems, p->kind, ""),
                              p->detail);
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
        problem_copy_text(p.detail, sizeof p.detail, p.detail);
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

    problem_copy_text(p.detail, sizeof p.detail, detail);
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

/* For /metrics. The two lists take turns, so that neither displaces the other. */
static void problems_publish(struct node *n, const struct problem_list *own)
{
    struct problem_list cluster = problems_list(&inner(n)->cluster_problems);
    const struct problem_list *lists[] = {&cluster, own};
    struct problem_board_row rows[PROBLEM_BOARD_ROWS];
    size_t count = 0;

    for (size_t turn = 0;
         turn < 2 * (size_t)PROBLEM_BOARD_ROWS && count < PROBLEM_BOARD_ROWS; turn++) {
        const struct problem *p;

        if (turn / 2 >= lists[turn % 2]->count)
            continue;
        p = &lists[turn % 2]->rows[turn / 2];
        rows[count] = (struct problem_board_row){
            .since_ms = problem_since_ms(n, p),
            .kind = (int32_t)p->kind,
            .node_id =
                lists[turn % 2] == own ? optional_id_encode(n->o.node_id) : p->node_id};
        problem_copy_text(rows[count++].place, PROBLEM_PLACE, p->place);
    }
    problem_board_write(&n->o.metrics->problem_board, rows, count);
    problem_list_release(&cluster);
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
    problems_publish(n, &news->problems);
    errand_send(n, 0, &news->errand);
}

static Leat__Problem *tell(const struct node *n, const struct problem *p,
                           struct arena *arena)
{
    const struct problem_row *row = &problem_rows[p->kind];
    Leat__Problem *out = arena_alloc(arena, sizeof *out);
    char text[PROBLEM_TEXT];

    if (out == NULL)
        return NULL;
    leat__problem__init(out);
    out->kind = arena_format(arena, "%s", row->name);
    out->severity = arena_format(arena, "%s", problem_severity_name(row->severity));
    out->node_id = p->node_id;
    out->place = arena_format(arena, "%s", p->place);
    out->since_ms = problem_since_ms(n, p);
    problem_expand(row->sentence, p->node_id, text);
    out->text = p->detail[0] != '\0' ? arena_format(arena, "%s (%s)", text, p->detail)
                                     : arena_format(arena, "%s", text);
    out->advice =
        arena_format(arena, "%s", problem_expand(row->advice, p->node_id, text));
    return out->kind && out->severity && out->place && out->text && out->advice ? out
                                                                                : NULL;
}

/* Chooses up to TOLD_MAX rows. The first of each kind is chosen before all others, and
 * warnings last among those, so that a cut list still shows the worst severity. */
static size_t problems_choose(const struct problem_list *lists, size_t list_count,
                              const struct problem **chosen)
{
    enum { FIRST_SEVERE, FIRST_OF_KIND, REST };
    const struct problem *first[PROBLEM_KINDS] = {0};
    size_t count = 0;

    for (int pass = FIRST_SEVERE; pass <= REST; pass++)
        for (size_t l = 0; l < list_count; l++)
            for (size_t i = 0; i < lists[l].count && count < TOLD_MAX; i++) {
                const struct problem *p = &lists[l].rows[i];
                const bool is_warning =
                    problem_rows[p->kind].severity == SEVERITY_WARNING;

                if (first[p->kind] == NULL)
                    first[p->kind] = p;
                if (pass == (first[p->kind] != p ? REST
                             : is_warning        ? FIRST_OF_KIND
                                                 : FIRST_SEVERE))
                    chosen[count++] = p;
            }
    return count;
}

static Leat__Problems *problems_describe(const struct node *n,
                                         const struct problem_list *lists,
                                         size_t list_count, struct arena *arena)
{
    const struct problem **chosen = must_alloc(TOLD_MAX * sizeof(void *));
    const size_t count = problems_choose(lists, list_count, chosen);
    Leat__Problems *out = arena_alloc(arena, sizeof *out);
    Leat__Problem **list = arena_alloc(arena, (count + 1) * sizeof(void *));
    bool has_memory = out != NULL && list != NULL;

    for (size_t i = 0; has_memory && i < count; i++)
        has_memory = (list[i] = tell(n, chosen[i], arena)) != NULL;
    free((void *)chosen);
    if (!has_memory)
        return NULL;
    leat__problems__init(out);
    out->list = list;
    out->n_list = count;
    for (size_t l = 0; l < list_count; l++)
        out->unlisted += lists[l].count + lists[l].unlisted;
    out->unlisted -= count;
    return out;
}

Leat__Problems *node_tell_problems(void *node, struct arena *arena)
{
    const struct node *n = node;

    return problems_describe(n, inner(n)->shard_problems, n->o.shards, arena);
}

Leat__Problems *problems_describe_cluster(const struct node *n, struct arena *arena)
{
    struct problem_list list = problems_list(&inner(n)->cluster_problems);
    Leat__Problems *out = problems_describe(n, &list, 1, arena);

    problem_list_release(&list);
    return out;
}

void node_release_problems(struct node *n)
{
    for (unsigned shard = 0; inner(n)->shard_problems != NULL && shard < n->o.shards;
         shard++)
        problem_list_release(&inner(n)->shard_problems[shard]);
    free(inner(n)->shard_problems);
    problems_release(&inner(n)->problems);
    problems_release(&inner(n)->cluster_problems);
}
