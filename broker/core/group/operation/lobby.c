/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/lobby.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum { GATHER_AGAIN_MIN_MS = 1000 };

struct lobby *lobby_find(const struct coordinator *c, const char *group)
{
    return map_get(&c->lobbies, bytes_of(group));
}

struct lobby *lobby_of(struct coordinator *c, const char *group)
{
    struct lobby *l = lobby_find(c, group);

    if (l != NULL)
        return l;
    l = must_zalloc(sizeof *l);
    l->group = must_text(group);
    l->sync_until_ms = INT64_MAX;
    map_init(&l->joins);
    map_init(&l->syncs);
    map_init(&l->expected);
    CHECK(map_put(&c->lobbies, bytes_of(l->group), l));
    return l;
}

static void lobby_free(struct coordinator *c, struct lobby *l)
{
    struct newcomer *n;

    CHECK(map_remove(&c->lobbies, bytes_of(l->group)) == l);
    heap_remove(&c->alarms, &l->alarm);
    memory_charge(c->o.memory, MEMORY_MEMBERS, &l->charged, 0);
    for (size_t i = 0; (n = map_next(&l->expected, &i)) != NULL;)
        free(n);
    map_release(&l->joins);
    map_release(&l->syncs);
    map_release(&l->expected);
    free(l->reason);
    free(l->group);
    free(l);
}

/* ---- who waits -------------------------------------------------------------------- */

void lobby_expect(struct coordinator *c, struct lobby *l, const char *id,
                  int64_t until_ms)
{
    struct newcomer *n = must_alloc(sizeof *n + strlen(id) + 1);

    n->id = (char *)(n + 1);
    memcpy(n->id, id, strlen(id) + 1);
    n->until_ms = until_ms;
    CHECK(map_put(&l->expected, bytes_of(n->id), n));
    memory_charge(c->o.memory, MEMORY_MEMBERS, &l->charged,
                  GROUP_BYTES + strlen(l->group) +
                      l->expected.count * (GROUP_ITEM_BYTES + strlen(id)));
    lobby_look(c, l);
}

bool lobby_unexpect(struct lobby *l, const char *id)
{
    struct newcomer *n = map_remove(&l->expected, bytes_of(id));

    free(n);
    return n != NULL;
}

struct operation *lobby_take(struct map *queue, const char *id)
{
    return map_remove(queue, bytes_of(id));
}

struct operation *lobby_take_first(struct map *queue)
{
    struct operation *op = map_next(queue, &(size_t){0});

    return op != NULL ? map_remove(queue, bytes_of(op->member_id)) : NULL;
}

/* A request that comes again has lost its connection, and the former one nobody who
 * hears. */
static void park(struct map *queue, struct operation *op)
{
    struct operation *former = lobby_take(queue, op->member_id);

    if (former != NULL)
        operation_refuse(former, STATUS_REBALANCE_IN_PROGRESS, NULL);
    CHECK(map_put(queue, bytes_of(op->member_id), op));
    operation_park(op);
}

bool lobby_holds(const struct coordinator *c, const struct member *m)
{
    const struct lobby *l = lobby_find(c, m->group->name);

    return l != NULL && (map_get(&l->joins, bytes_of(m->id)) != NULL ||
                         map_get(&l->syncs, bytes_of(m->id)) != NULL);
}

bool lobby_is_attended(const struct coordinator *c, const char *group)
{
    const struct group *g = groups_find(&c->groups, group);
    const struct lobby *l = lobby_find(c, group);

    return (g != NULL && g->members.count > 0) ||
           (l != NULL && l->joins.count + l->expected.count > 0);
}

bool lobby_knows(const struct lobby *l, const char *id)
{
    return l != NULL && (map_get(&l->joins, bytes_of(id)) != NULL ||
                         map_get(&l->expected, bytes_of(id)) != NULL);
}

void lobby_refuse(struct lobby *l, const char *id, enum status why)
{
    struct operation *join = lobby_take(&l->joins, id);
    struct operation *sync = lobby_take(&l->syncs, id);

    if (join != NULL)
        operation_refuse(join, why, NULL);
    if (sync != NULL)
        operation_refuse(sync, why, NULL);
}

/* ---- everybody shall join --------------------------------------------------------- */

/* As long as the slowest may take. */
static int64_t patience_ms(const struct coordinator *c, const struct lobby *l)
{
    const struct group *g = groups_find(&c->groups, l->group);
    const struct operation *op;
    const struct member *m;
    int32_t most = 0;

    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;)
        if (m->rebalance_ms > most)
            most = m->rebalance_ms;
    for (size_t i = 0; (op = map_next(&l->joins, &i)) != NULL;) {
        const Leat__ClassicJoinRequest *q = (const void *)op->request->header;

        if (q->rebalance_timeout_ms > most)
            most = q->rebalance_timeout_ms;
    }
    return most;
}

void lobby_gather(struct coordinator *c, struct lobby *l)
{
    const struct group *g = groups_find(&c->groups, l->group);
    int64_t now_ms = c->replica.now.mono_ms;
    struct operation *op;

    if (l->gathering)
        return;
    l->gathering = true;
    l->first = g == NULL || g->members.count == 0;
    l->until_ms = l->latest_ms = now_ms + patience_ms(c, l);
    if (l->first)
        l->until_ms = now_ms;
    l->sync_until_ms = INT64_MAX;
    c->rebalances++;
    metric_add(c->o.metrics, METRIC_REBALANCES, 1);
    while ((op = lobby_take_first(&l->syncs)) != NULL)
        operation_refuse(op, STATUS_REBALANCE_IN_PROGRESS, NULL);
}

void lobby_gather_again(struct coordinator *c, struct lobby *l)
{
    /* With rebalance timeouts of 0 the new round would end at once, again and again. */
    const int64_t earliest_ms = c->replica.now.mono_ms + GATHER_AGAIN_MIN_MS;

    CHECK(l->gathering && l->joins.count == 0);
    l->gathering = false;
    lobby_gather(c, l);
    if (l->until_ms < earliest_ms)
        l->until_ms = l->latest_ms = earliest_ms;
}

void lobby_join(struct coordinator *c, struct lobby *l, struct operation *op)
{
    int64_t delay_ms = config_number(c->o.config, CONFIG_GROUP_INITIAL_DELAY);

    if (!l->gathering) {
        const Leat__ClassicJoinRequest *q = (const void *)op->request->header;
        const struct joiner *j = op->work;

        free(l->reason);
        l->reason = must_text(
            decide_describe_reason(&op->arena, op->member_id, q->client_id, j->cause));
    }
    park(&l->joins, op);
    lobby_gather(c, l);
    if (l->first) {
        l->until_ms = c->replica.now.mono_ms + delay_ms;
        if (l->until_ms > l->latest_ms)
            l->until_ms = l->latest_ms;
    }
    lobby_look(c, l);
}

void lobby_sync(struct coordinator *c, struct lobby *l, struct operation *op)
{
    park(&l->syncs, op);
    lobby_look(c, l);
}

void lobby_lose(struct coordinator *c, const char *group, const char *id)
{
    const struct group *g = groups_find(&c->groups, group);
    struct lobby *l = lobby_of(c, group);

    lobby_refuse(l, id, STATUS_UNKNOWN_MEMBER);
    if (classic_phase(g, false) == PHASE_JOINING && !g->is_consumer)
        lobby_gather(c, l);
    else if (classic_phase(g, false) == PHASE_EMPTY)
        l->sync_until_ms = INT64_MAX; /* lobbies count against groups.max */
    lobby_look(c, l);
}

void lobby_dismiss(struct coordinator *c, const char *group)
{
    struct lobby *l = lobby_find(c, group);
    const struct newcomer *n;
    struct operation *op;

    if (l == NULL)
        return;
    while ((op = lobby_take_first(&l->joins)) != NULL ||
           (op = lobby_take_first(&l->syncs)) != NULL)
        operation_refuse(op, STATUS_REBALANCE_IN_PROGRESS, NULL);
    for (size_t i = 0; (n = map_next(&l->expected, &i)) != NULL;)
        lobby_unexpect(l, n->id);
    l->gathering = l->first = false;
    l->sync_until_ms = INT64_MAX;
    lobby_look(c, l);
}

/* ---- what is due ------------------------------------------------------------------ */

struct gathering lobby_count(const struct coordinator *c, const struct lobby *l)
{
    const struct group *g = groups_find(&c->groups, l->group);
    struct gathering all = {.first = l->first,
                            .came = l->joins.count,
                            .expected = l->expected.count,
                            .until_ms = l->until_ms};
    const struct member *m;

    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;)
        if (map_get(&l->joins, bytes_of(m->id)) == NULL) {
            all.missing++;
            all.patient += m->instance_id[0] != '\0';
        }
    return all;
}

static int64_t next_ms(const struct lobby *l)
{
    const struct newcomer *n;
    const struct operation *op;
    int64_t at_ms = l->gathering ? l->until_ms : l->sync_until_ms;

    for (size_t i = 0; (n = map_next(&l->expected, &i)) != NULL;)
        if (n->until_ms < at_ms)
            at_ms = n->until_ms;
    for (size_t i = 0; (op = map_next(&l->joins, &i)) != NULL;) {
        const struct joiner *j = op->work;

        if (j->until_ms < at_ms)
            at_ms = j->until_ms;
    }
    return at_ms;
}

void lobby_call(struct coordinator *c, struct lobby *l)
{
    if (l->called)
        return;
    l->called = true;
    operation_begin(c, l->group, NULL, true, NULL, c->visit_lobby);
}

void lobby_look(struct coordinator *c, struct lobby *l)
{
    int64_t at_ms = next_ms(l);
    struct gathering all;

    if (l->called)
        return;
    if (l->gathering) {
        all = lobby_count(c, l);
        if (classic_gathered(&all, c->replica.now.mono_ms) != GATHERED_NOT_YET) {
            lobby_call(c, l);
            return;
        }
    }
    if (at_ms < INT64_MAX)
        CHECK(heap_set(&c->alarms, &l->alarm, at_ms));
    else if (l->joins.count == 0 && l->syncs.count == 0)
        lobby_free(c, l);
    else
        heap_remove(&c->alarms, &l->alarm);
}

/* ---- leading ---------------------------------------------------------------------- */

/* An instance may be away, and then need not ask; if it is here, its session tells. */
static void expect_syncs(const struct group *g)
{
    struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        m->synced = m->instance_id[0] != '\0';
}

/* Those who were to join or to ask for their share under another leader have their full
 * time again. */
void lobbies_begin(struct coordinator *c)
{
    const struct group *g;

    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;) {
        enum phase phase = group_is_classic(g) ? classic_phase(g, false) : PHASE_EMPTY;
        struct lobby *l;

        if (phase != PHASE_JOINING && phase != PHASE_SYNCING)
            continue;
        l = lobby_of(c, g->name);
        expect_syncs(g);
        if (phase == PHASE_JOINING)
            lobby_gather(c, l);
        else
            l->sync_until_ms = c->replica.now.mono_ms + patience_ms(c, l);
        lobby_look(c, l);
    }
}

static void put_off(int64_t *at_ms, int64_t by_ms)
{
    if (*at_ms < INT64_MAX)
        *at_ms += by_ms;
}

void lobbies_put_off(struct coordinator *c, int64_t by_ms)
{
    const struct operation *op;
    struct newcomer *n;
    struct lobby *l;

    for (size_t i = 0; (l = map_next(&c->lobbies, &i)) != NULL;) {
        put_off(&l->until_ms, by_ms);
        put_off(&l->latest_ms, by_ms);
        put_off(&l->sync_until_ms, by_ms);
        for (size_t k = 0; (n = map_next(&l->expected, &k)) != NULL;)
            put_off(&n->until_ms, by_ms);
        for (size_t k = 0; (op = map_next(&l->joins, &k)) != NULL;)
            put_off(&((struct joiner *)op->work)->until_ms, by_ms);
        if (heap_contains(&l->alarm))
            CHECK(heap_set(&c->alarms, &l->alarm, l->alarm.at_ms + by_ms));
    }
}

void lobbies_end(struct coordinator *c, enum status why)
{
    struct operation *op;
    struct lobby *l;

    for (size_t i = 0; (l = map_next(&c->lobbies, &i)) != NULL;) {
        while ((op = lobby_take_first(&l->joins)) != NULL)
            operation_refuse(op, why, NULL);
        while ((op = lobby_take_first(&l->syncs)) != NULL)
            operation_refuse(op, why, NULL);
        lobby_free(c, l);
    }
}

void lobbies_release(struct coordinator *c)
{
    CHECK(c->lobbies.count == 0); /* lobbies_end has run */
    map_release(&c->lobbies);
    heap_release(&c->alarms);
}
