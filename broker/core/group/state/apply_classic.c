/* SPDX-License-Identifier: Apache-2.0
 *
 * What records about classic members change. */
#include "broker/core/group/state/group_inner.h"

#include "broker/core/group/state/group_invariant.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

static struct bytes copy(struct groups *gs, ProtobufCBinaryData from)
{
    uint8_t *data = must_alloc(from.len + 1);

    if (from.len > 0)
        memcpy(data, from.data, from.len);
    gs->classic_bytes += from.len;
    return (struct bytes){data, from.len};
}

static void give(struct groups *gs, struct member *m, ProtobufCBinaryData what)
{
    gs->classic_bytes -= m->given.len;
    free((void *)m->given.data);
    m->given = copy(gs, what);
}

static void replace_text(char **text, const char *with)
{
    char *copy = must_text(with);

    free(*text);
    *text = copy;
}

void apply_protocols(struct groups *gs, struct member *m, const Leat__Group__Member *r)
{
    m->instance_id = must_text(r->instance_id);
    m->protocols.count = r->n_protocols;
    m->protocols.items = must_alloc((r->n_protocols + 1) * sizeof *m->protocols.items);
    for (size_t i = 0; i < r->n_protocols; i++)
        m->protocols.items[i] = (struct protocol){must_text(r->protocols[i]->name),
                                                  copy(gs, r->protocols[i]->metadata)};
}

bool apply_former(struct group *g, const Leat__Group__Member *r)
{
    struct member *m = group_member(g, r->former_id);

    if (m == NULL || group_member(g, r->member_id) != NULL)
        return false;
    CHECK(map_remove(&g->members, bytes_of(m->id)) == m);
    if (group_is_classic(g) && strcmp(g->generation.leader, m->id) == 0)
        replace_text(&g->generation.leader, r->member_id);
    replace_text(&m->id, r->member_id);
    CHECK(map_put(&g->members, bytes_of(m->id), m));
    return true;
}

void apply_departure(struct group *g, const struct member *m)
{
    if (group_is_classic(g) && strcmp(g->generation.leader, m->id) == 0)
        replace_text(&g->generation.leader, "");
}

enum status apply_generation(struct groups *gs, const Leat__Group__Generation *r)
{
    struct group *g = groups_find(gs, r->group);
    struct member *m;

    if (g == NULL || r->generation <= 0 || r->protocol_type[0] == '\0' ||
        (r->leader[0] != '\0' && group_member(g, r->leader) == NULL))
        return STATUS_CORRUPT;
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        if (m->protocols.count == 0)
            return STATUS_CORRUPT;
        give(gs, m, (ProtobufCBinaryData){0});
        m->epoch = m->previous_epoch = r->generation;
        m->converted_epoch = 0;
    }
    replace_text(&g->generation.type, r->protocol_type);
    replace_text(&g->generation.protocol, r->protocol);
    replace_text(&g->generation.leader, r->leader);
    g->generation.number = r->generation;
    g->generation.given = false;
    g->is_consumer = false;
    apply_rebalance(g, r->rebalance);
    group_advance(g, r->generation);
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

enum status apply_shares(struct groups *gs, const Leat__Group__Shares *r)
{
    struct group *g = groups_find(gs, r->group);

    if (g == NULL || !group_is_classic(g) || g->generation.number != r->generation)
        return STATUS_CORRUPT;
    for (size_t i = 0; i < r->n_shares; i++) {
        struct member *m = group_member(g, r->shares[i]->member_id);

        if (m == NULL)
            return STATUS_CORRUPT;
        give(gs, m, r->shares[i]->assignment);
    }
    g->generation.given = true;
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

enum status apply_convert(struct groups *gs, const Leat__Group__Convert *r)
{
    struct group *g = groups_find(gs, r->group);
    struct member *m;

    if (g == NULL)
        return STATUS_CORRUPT;
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        if (m->protocols.count == 0)
            continue;
        member_forget_protocols(gs, m);
        give(gs, m, (ProtobufCBinaryData){0});
        m->kind = MEMBER_CONVERTED;
    }
    group_forget_generation(g);
    g->is_consumer = g->stale = true;
    g->has_targets = false;
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}
