/* SPDX-License-Identifier: Apache-2.0
 *
 * Which topics a living group reads, and what becomes of offsets in others: somebody has
 * read them, and all of them have left. These expire offsets.retention.ms after their
 * commit. A program may only be away for a while, and nobody commits where nothing is
 * written; so the topic must have been left for a good part of that time, too, as this
 * coordinator has seen it. */
#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/state/group_invariant.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"
#include "broker/core/group/offsets/requests.h"
#include "broker/core/group/state/pending.h"

#include <string.h>

enum { AWAY_PART = 7 }; /* a day of the usual week */

THRESHOLD(LOOK_AT_OFFSETS, 20000, 1); /* at a time, and then to the end of the group */

/* ---- what is wanted ------------------------------------------------------------------
 */

static void want(struct map *topics, struct bytes name, void *any)
{
    if (map_get(topics, name) == NULL)
        CHECK(map_put(topics, name, any));
}

static void want_subscribed(struct map *topics, const struct protocols *p, void *any)
{
    struct consumer_list l = {0};
    struct consumer_topic t;

    if (p->count > 0)
        l = consumer_subscription(p->items[0].metadata);
    while (consumer_next(&l, &t))
        want(topics, t.name, any);
}

struct map group_wants(const struct group *g, const struct lobby *l)
{
    struct map topics;
    struct member *m;
    struct operation *join;

    map_init(&topics);
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        for (size_t k = 0; k < m->topic_count; k++)
            want(&topics, bytes_of(m->topics[k]), m);
        want_subscribed(&topics, &m->protocols, m);
    }
    for (size_t i = 0; l != NULL && (join = map_next(&l->joins, &i)) != NULL;)
        want_subscribed(&topics, &((struct joiner *)join->work)->protocols, join);
    return topics;
}

/* Does the list of topics make sense to its end? */
static bool is_legible(const struct protocols *p)
{
    struct consumer_list l;
    struct consumer_topic t;

    if (p->count == 0) /* our own members name them */
        return true;
    l = consumer_subscription(p->items[0].metadata);
    while (consumer_next(&l, &t))
        continue;
    return reader_status(&l.in) == STATUS_OK;
}

bool group_is_opaque(const struct group *g, const struct lobby *l)
{
    const char *type =
        g->members.count > 0 && group_is_classic(g) ? g->generation.type : NULL;
    const struct operation *join;
    const struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        if (!is_legible(&m->protocols))
            return true;
    for (size_t i = 0; l != NULL && (join = map_next(&l->joins, &i)) != NULL;) {
        if (!is_legible(&((const struct joiner *)join->work)->protocols))
            return true;
        type = ((const Leat__ClassicJoinRequest *)join->request->header)->protocol_type;
    }
    return type != NULL && strcmp(type, CONSUMER_PROTOCOL) != 0;
}

/* ---- what has been left --------------------------------------------------------------
 */

/* While classic members meet, some of them may not have said yet what they want. */
static bool is_settled(const struct coordinator *c, const struct group *g)
{
    const struct lobby *l = lobby_find(c, g->name);

    return g->members.count > 0 && g->offsets.count > 0 && !group_is_opaque(g, l) &&
           (!group_is_classic(g) || classic_phase(g, lobby_gathers(l)) == PHASE_STABLE);
}

static bool is_left(const struct coordinator *c, const struct map *wants,
                    const struct committed *o)
{
    const struct topic *t = image_topic_by_id(c->o.image, o->at.topic);

    return t != NULL && map_get(wants, bytes_of(t->name)) == NULL;
}

static bool is_old(const struct coordinator *c, const struct committed *o)
{
    return c->replica.now.wall_ms - o->committed_ms > idle_retention_ms(c);
}

static bool is_over(const struct coordinator *c, const struct committed *o)
{
    return idle_clock_is_trusted(c) && is_old(c, o) && o->left_ms > 0 &&
           c->replica.now.mono_ms - o->left_ms > idle_retention_ms(c) / AWAY_PART;
}

/* What another leader saw meanwhile is not known. */
static void note(const struct coordinator *c, const struct map *wants,
                 struct committed *o)
{
    if (!is_left(c, wants, o))
        o->left_ms = 0;
    else if (o->left_ms == 0 || o->left_ms < c->leading_ms)
        o->left_ms = c->replica.now.mono_ms;
}

static void expire(struct operation *op)
{
    const struct group *g = operation_group(op);
    struct records records;
    struct committed *o;
    struct map wants;

    CHECK(g != NULL && is_settled(op->c, g)); /* it began in an empty queue */
    CHECK_INVARIANT(group_invariant, &op->c->groups, g);
    records_init(&records);
    wants = group_wants(g, lobby_find(op->c, g->name));
    for (size_t i = 0; records.arena.used < GROUP_BATCH_BYTES &&
                       (o = map_next(&g->offsets, &i)) != NULL;) {
        note(op->c, &wants, o);
        if (is_over(op->c, o) && !pending_exists(g, &o->at))
            records_remove_offset(&records, g->name, o->at.topic, o->at.partition);
    }
    map_release(&wants);
    if (records.count > 0) {
        idle_log_expiry(op->c, g->name, records.count,
                        "the offsets are older than offsets.retention.ms, and no member "
                        "subscribes to their topics");
        operation_propose(op, &records, operation_finish);
        return;
    }
    records_release(&records);
    operation_finish(op);
}

static void look_at(struct coordinator *c, const struct group *g)
{
    bool any = false;
    struct committed *o;
    struct map wants;

    if (!is_settled(c, g))
        return;
    wants = group_wants(g, lobby_find(c, g->name));
    for (size_t i = 0; (o = map_next(&g->offsets, &i)) != NULL;) {
        note(c, &wants, o);
        any |= is_over(c, o);
    }
    map_release(&wants);
    if (any && map_get(&c->replica.lines, bytes_of(g->name)) == NULL)
        operation_begin(c, g->name, NULL, true, NULL, expire);
}

void wanted_sweep(struct coordinator *c)
{
    const struct group *g = NULL;

    if (c->o.image->level == LEVEL_OLDEST)
        return; /* it kept them, and what deletes waits for an operator's word */
    for (size_t seen = 0; seen < LOOK_AT_OFFSETS; seen += g->offsets.count + 1) {
        g = map_next(&c->groups.by_name, &c->wanted_next);
        if (g == NULL)
            break;
        look_at(c, g);
    }
    if (g == NULL)
        c->wanted_next = 0;
}

uint64_t coordinator_overdue_bytes(const struct coordinator *c)
{
    const struct group *g;
    struct records records;
    uint64_t bytes = 0;

    for (size_t i = 0;
         c->replica.ready && (g = map_next(&c->groups.by_name, &i)) != NULL;) {
        const struct committed *o;
        struct map wants;

        if (!is_settled(c, g))
            continue;
        records_init(&records);
        wants = group_wants(g, lobby_find(c, g->name));
        for (size_t k = 0; (o = map_next(&g->offsets, &k)) != NULL;)
            if (is_old(c, o) && is_left(c, &wants, o))
                record_committed(&records, g, o);
        for (size_t k = 0; k < records.count; k++)
            bytes += records.items[k].len;
        map_release(&wants);
        records_release(&records);
    }
    return bytes;
}
