/* SPDX-License-Identifier: Apache-2.0
 *
 * The first member with the consumer protocol converts a classic group, in one batch of
 * records. Each classic member keeps its partitions and its generation, and is served by
 * classic/converted.c from then on. */
#include "broker/core/group/consumer/requests.h"
#include "broker/core/group/operation/classic_lists.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/group/state/consumer_protocol.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <string.h>

/* Assignors whose user data the members do not depend on. */
static bool convert_knows_assignor(const char *name)
{
    static const char *const known[] = {"range", "roundrobin", "sticky",
                                        "cooperative-sticky"};

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (strcmp(known[i], name) == 0)
            return true;
    return false;
}

static struct bytes convert_subscription(const struct member *m)
{
    const struct protocol *p =
        protocols_find(&m->protocols, m->group->generation.protocol);

    return p != NULL ? p->metadata : m->protocols.items[0].metadata;
}

/* NULL if it can be converted. */
static const char *convert_obstacle(const struct group *g, const struct lobby *l)
{
    const char *const other_type = "the members are not consumers";
    const struct operation *join;
    const struct member *m;

    for (size_t i = 0; l != NULL && (join = map_next(&l->joins, &i)) != NULL;)
        if (strcmp(REQUEST_AS(Leat__ClassicJoinRequest, join->request)->protocol_type,
                   CONSUMER_PROTOCOL) != 0)
            return other_type;
    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;) {
        if (strcmp(g->generation.type, CONSUMER_PROTOCOL) != 0)
            return other_type;
        if (!convert_knows_assignor(g->generation.protocol) &&
            (!g->generation.given || consumer_has_user_data(m->given)))
            return "the members use an assignor with custom user data";
    }
    return NULL;
}

/* Of `claimed`, which is released, what nobody has taken yet; that is taken now. */
static struct share convert_take(struct partition_set *taken, struct share claimed)
{
    size_t kept = 0;

    for (size_t i = 0; i < claimed.count; i++)
        if (!partition_set_has(taken, &claimed.items[i]))
            claimed.items[kept++] = claimed.items[i];
    claimed.count = kept;
    partition_set_add(taken, &claimed);
    return claimed;
}

/* A cooperative member may still work on what it owned when it joined. Before the leader
 * has decided, that is its assignment; afterwards it is to give up the difference. */
static void convert_partitions(struct operation *op, const struct group *g,
                               struct records *records)
{
    struct share *given = operation_alloc(op, g->members.count * sizeof *given);
    const struct share none = {0};
    struct partition_set taken = {0};
    const struct member *m;

    for (size_t i = 0, k = 0; (m = map_next(&g->members, &i)) != NULL; k++)
        given[k] = convert_take(&taken, classic_given_partitions(op->c, m->given));
    for (size_t i = 0, k = 0; (m = map_next(&g->members, &i)) != NULL; k++) {
        struct share owned = convert_take(
            &taken, classic_owned_partitions(op->c, convert_subscription(m)));

        if (!PLANT(45))
            decide_keep(m, g->generation.given ? &given[k] : &owned,
                        g->generation.given ? &owned : &none, records);
        share_release(&owned);
        share_release(&given[k]);
    }
    partition_set_release(&taken);
}

static bool convert_members(struct operation *op, const struct group *g,
                            struct records *records)
{
    const struct member *m;

    decide_group(g->name, "sticky", g->active_ms, records);
    records_convert(records, g->name);
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        struct join j = decide_update_of(m);
        struct topic_names topics;

        if (!classic_subscribed_topics(op, convert_subscription(m), &topics))
            return false;
        j.kind = MEMBER_CONVERTED;
        j.assignor = NULL;
        j.own_assignor = g->generation.protocol;
        j.topics = topics.items;
        j.topic_count = topics.count;
        decide_join(g, &j, op->c->replica.now.wall_ms, records);
    }
    convert_partitions(op, g, records);
    return true;
}

static void convert_on_applied(struct operation *op)
{
    lobby_dismiss(op->c, op->line->key);
    op->start(op);
}

void convert_group(struct operation *op)
{
    const struct group *g = operation_group(op);
    const char *obstacle = convert_obstacle(g, lobby_find(op->c, op->line->key));
    struct records records;

    CHECK(op->alone && (g == NULL || g->members.count == 0 || group_is_classic(g)));
    if (obstacle == NULL && (g == NULL || g->members.count == 0)) {
        convert_on_applied(op);
        return;
    }
    records_init(&records);
    if (obstacle == NULL && !convert_members(op, g, &records))
        obstacle = "a member's subscription cannot be read";
    if (obstacle != NULL) {
        records_release(&records);
        operation_refuse(op, STATUS_GROUP_NOT_FOUND,
                         "the group is a classic one, and cannot be converted to the "
                         "consumer protocol: %s; stop them first",
                         obstacle);
        return;
    }
    MARK("a classic group is converted");
    operation_propose_checked(op, &records, GROWTH_NONE, convert_on_applied);
}
