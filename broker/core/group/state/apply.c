/* SPDX-License-Identifier: Apache-2.0
 *
 * What each record of the group log changes. */
#include "broker/core/group/state/group_inner.h"

#include "broker/core/group/state/group_invariant.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "broker/core/group/state/pending.h"

#include <stdlib.h>
#include <string.h>

void apply_rebalance(struct group *g, const Leat__Group__Rebalance *r)
{
    if (r == NULL)
        return;
    free(g->rebalance_reason);
    g->rebalance_reason = must_text(r->reason);
    g->rebalance_ms = r->at_ms;
}

static enum status apply_group(struct groups *gs, const Leat__Group__Group *r)
{
    struct group *g = groups_find(gs, r->name);

    if (r->name[0] == '\0' || (g == NULL && gs->split.is_frozen &&
                               internal_partition_after_split(r->name) != 0))
        return STATUS_CORRUPT;
    if (g == NULL)
        g = group_new(gs, r->name);
    g->stale |= r->rebalance == NULL; /* a reason alone changes no target */
    apply_rebalance(g, r->rebalance);
    free(g->assignor);
    g->assignor = must_text(r->assignor);
    if (r->epoch > g->epoch)
        g->epoch = r->epoch;
    if (r->active_ms > g->active_ms)
        g->active_ms = r->active_ms;
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

static enum status apply_remove_group(struct groups *gs, const char *name)
{
    struct group *g = map_remove(&gs->by_name, bytes_of(name));

    if (g == NULL)
        return STATUS_CORRUPT;
    CHECK_INVARIANT(group_invariant, gs, g);
    group_free(gs, g);
    return STATUS_OK;
}

void group_advance(struct group *g, int32_t epoch)
{
    if (epoch > g->epoch)
        g->epoch = epoch;
    g->stale = true;
}

static void take_wishes(struct groups *gs, struct member *m, const Leat__Group__Member *r)
{
    member_forget_wishes(gs, m);
    m->client_id = must_text(r->client_id);
    m->host = must_text(r->host);
    m->topic_count = r->n_topics;
    m->topics = must_alloc((r->n_topics + 1) * sizeof *m->topics);
    for (size_t i = 0; i < r->n_topics; i++)
        m->topics[i] = must_text(r->topics[i]);
    m->session_ms = r->session_timeout_ms;
    m->rebalance_ms = r->rebalance_timeout_ms;
    m->kind = (enum member_kind)r->kind;
    m->pattern = must_text(r->pattern);
    m->named = topic_names_copy((struct topic_names){r->named, r->n_named});
    m->rack = must_text(r->rack);
    m->assignor = must_text(r->assignor);
    m->is_away = r->is_away;
    apply_protocols(gs, m, r);
    gs->member_bytes -= m->bytes;
    m->bytes = GROUP_BYTES + leat__group__member__get_packed_size(r) - strlen(r->group) +
               (r->n_topics + r->n_named + r->n_protocols) * GROUP_ITEM_BYTES;
    for (size_t i = 0; i < r->n_protocols; i++)
        m->bytes -= r->protocols[i]->metadata.len;
    gs->member_bytes += m->bytes;
}

/* Members of the two kinds do not mix. */
static bool fits_in(const struct group *g, const Leat__Group__Member *r)
{
    const struct member *other = map_next(&g->members, &(size_t){0});

    return other == NULL || (other->protocols.count > 0) == (r->n_protocols > 0);
}

/* Who joins under a name that was there before may count its commits from 1 again. What
 * it sent until then is of an older epoch, and refused for that. */
static void number_anew(struct member *m)
{
    struct committed *o;

    m->sequence = 0;
    for (size_t i = 0; (o = map_next(&m->group->offsets, &i)) != NULL;)
        if (o->sequence != 0 && strcmp(o->committer, m->id) == 0)
            o->sequence = 0;
}

static void member_follow_ownership(struct member *m)
{
    if (m->kind == MEMBER_CONSUMER)
        partition_epochs_follow(&m->owned_since, &m->assigned, &m->revoking, m->epoch);
}

/* Who joins again is not its former self. A classic member is in the group's generation,
 * until the next one begins. */
static void member_begin_anew(struct member *m, int32_t epoch)
{
    if (m->protocols.count == 0) /* classic members do not number their commits */
        number_anew(m);
    m->epoch = group_is_classic(m->group) ? m->group->generation.number : epoch;
    m->previous_epoch = m->epoch;
    m->has_reported = true; /* it joins without partitions */
    share_replace(&m->reported, (struct share){0});
    partition_epochs_release(&m->owned_since);
    member_follow_ownership(m);
}

static enum status apply_member(struct groups *gs, const Leat__Group__Member *r)
{
    struct group *g = groups_find(gs, r->group);
    struct member *m = g != NULL && r->is_update ? group_member(g, r->member_id) : NULL;

    if ((unsigned)r->kind > MEMBER_CONVERTED)
        return STATUS_UNSUPPORTED_VERSION;
    if (g == NULL || r->member_id[0] == '\0' || r->epoch <= 0 || !fits_in(g, r) ||
        (r->n_protocols > 0 && (int)r->kind != MEMBER_PLAIN) ||
        (r->is_update && (m == NULL || (int)m->kind != (int)r->kind)))
        return STATUS_CORRUPT;
    if (r->former_id[0] != '\0' && !apply_former(g, r))
        return STATUS_CORRUPT;
    if (r->n_protocols == 0)
        group_forget_generation(g);
    g->is_consumer =
        (int)r->kind != MEMBER_PLAIN || (g->is_consumer && g->members.count > 0);
    m = group_member(g, r->member_id);
    if (m == NULL)
        m = group_add_member(gs, g, r->member_id);
    take_wishes(gs, m, r);
    if (!r->is_update) {
        member_begin_anew(m, r->epoch);
        m->has_lost_topic = r->has_lost_topic;
    }
    /* Until the targets are computed it gets nothing of topics that it may have left. */
    share_replace(&m->target, share_both(&m->target, &m->assigned));
    apply_rebalance(g, r->rebalance);
    g->has_new_reason |= r->rebalance != NULL;
    group_advance(g, r->epoch);
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

static enum status apply_remove_member(struct groups *gs,
                                       const Leat__Group__RemoveMember *r)
{
    struct group *g = groups_find(gs, r->group);
    struct member *m = g != NULL ? map_remove(&g->members, bytes_of(r->member_id)) : NULL;

    if (m == NULL)
        return STATUS_CORRUPT;
    apply_departure(g, m);
    unrest_departed(&g->unrest, m);
    member_free(gs, m);
    apply_rebalance(g, r->rebalance);
    g->has_new_reason = true;
    if (r->at_ms > g->active_ms)
        g->active_ms = r->at_ms;
    group_advance(g, r->epoch);
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

static bool share_from(Leat__Group__Partitions *const *list, size_t n, struct share *out)
{
    struct topic_partition *items;
    size_t count = 0, at = 0;

    for (size_t i = 0; i < n; i++)
        count += list[i]->n_partitions;
    items = must_alloc((count + 1) * sizeof *items);
    for (size_t i = 0; i < n; i++) {
        struct bytes id = {list[i]->topic_id.data, list[i]->topic_id.len};
        struct uuid topic;

        if (!uuid_from(id, &topic)) {
            free(items);
            return false;
        }
        for (size_t j = 0; j < list[i]->n_partitions; j++)
            items[at++] = (struct topic_partition){topic, list[i]->partitions[j]};
    }
    *out = share_of(items, count);
    free(items);
    return true;
}

static bool any_held(const struct member *m, const struct share *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (group_holds(m->group, m, &s->items[i]))
            return true;
    return false;
}

/* What it is about to give up it has not lost yet. */
static void note_gained(struct member *m, const struct share *assigned)
{
    struct share had = share_either(&m->assigned, &m->revoking);

    share_replace(&m->gained, share_without(assigned, &had));
    share_release(&had);
}

static enum status apply_assignment(struct groups *gs, const Leat__Group__Assignment *r)
{
    struct group *g = groups_find(gs, r->group);
    struct member *m = g != NULL ? group_member(g, r->member_id) : NULL;
    struct share assigned = {0}, revoking = {0};
    bool stale;

    if (m == NULL || m->protocols.count > 0 || r->epoch < m->epoch ||
        !share_from(r->assigned, r->n_assigned, &assigned) ||
        !share_from(r->revoking, r->n_revoking, &revoking) ||
        !share_disjoint(&assigned, &revoking) || any_held(m, &assigned) ||
        any_held(m, &revoking)) {
        share_release(&assigned);
        share_release(&revoking);
        return STATUS_CORRUPT;
    }
    /* Snapshots of the first release tell everything under the newest epoch: then all of
     * it may have come with that. */
    if (r->epoch > m->epoch || !share_equal(&assigned, &m->assigned))
        note_gained(m, &assigned);
    partition_set_remove(&g->held, &m->assigned);
    partition_set_remove(&g->held, &m->revoking);
    partition_set_add(&g->held, &assigned);
    partition_set_add(&g->held, &revoking);
    gs->member_bytes -= m->share_bytes;
    m->share_bytes = (assigned.count + revoking.count) * GROUP_ITEM_BYTES;
    gs->member_bytes += m->share_bytes;
    share_replace(&m->assigned, assigned);
    share_replace(&m->revoking, revoking);
    m->epoch = r->epoch;
    m->previous_epoch = r->previous_epoch;
    member_follow_ownership(m);
    if (r->n_epochs > 0 && r->n_epochs == m->owned_since.partitions.count)
        memcpy(m->owned_since.epochs, r->epochs, r->n_epochs * sizeof *r->epochs);
    /* Coming nearer to a target does not change it. */
    stale = g->stale;
    group_advance(g, r->epoch);
    g->stale = stale;
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

static bool key_from(ProtobufCBinaryData topic, int32_t partition,
                     struct topic_partition *out)
{
    out->partition = partition;
    return partition >= 0 &&
           uuid_from((struct bytes){topic.data, topic.len}, &out->topic);
}

static void take_metadata(struct committed *o, ProtobufCBinaryData said)
{
    uint8_t *copy = must_alloc(said.len + 1);

    if (said.len > 0)
        memcpy(copy, said.data, said.len);
    free((void *)o->metadata.data);
    o->metadata = (struct bytes){copy, said.len};
}

void apply_offset_value(struct groups *gs, struct group *g,
                        const struct topic_partition *at, const Leat__Group__Offset *r)
{
    struct committed *o = (struct committed *)group_offset(g, at);

    if (o == NULL)
        o = offset_new(gs, g, at);
    free(o->committer);
    o->offset = r->offset;
    o->leader_epoch = r->leader_epoch;
    take_metadata(o, r->metadata);
    o->committer = must_text(r->committer);
    gs->stored_bytes -= o->bytes;
    o->bytes = (uint32_t)(GROUP_OFFSET_BYTES + r->metadata.len + strlen(r->committer));
    gs->stored_bytes += o->bytes;
    o->committed_ms = r->committed_ms;
    o->left_ms = 0;
    o->sequence = r->sequence;
    unrest_committed(&g->unrest);
    if (r->committed_ms > g->active_ms)
        g->active_ms = r->committed_ms;
}

static enum status apply_offset(struct groups *gs, const Leat__Group__Record *record)
{
    const bool is_pending = record->kind_case == LEAT__GROUP__RECORD__KIND_PENDING_OFFSET;
    const Leat__Group__Offset *r =
        is_pending ? record->pending_offset->offset : record->offset;
    struct group *g = r != NULL ? groups_find(gs, r->group) : NULL;
    struct topic_partition at;

    if (g == NULL || r->offset < 0 || !key_from(r->topic_id, r->partition, &at))
        return STATUS_CORRUPT;
    if (is_pending) {
        pending_add(gs, g, &at, record);
    } else {
        apply_offset_value(gs, g, &at, r);
        pending_drop_partition(gs, g, &at);
    }
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

/* That there is none is no contradiction: the removal of its topic may have come first.
 */
static enum status apply_remove_offset(struct groups *gs,
                                       const Leat__Group__RemoveOffset *r)
{
    struct group *g = groups_find(gs, r->group);
    struct topic_partition at;
    struct committed *o;

    if (g == NULL || !key_from(r->topic_id, r->partition, &at))
        return STATUS_CORRUPT;
    CHECK_INVARIANT(group_invariant, gs, g);
    pending_drop_partition(gs, g, &at);
    o = offset_remove(gs, g, &at);
    if (o != NULL)
        offset_free(gs, o);
    DEBUG_INVARIANT(group_invariant, gs, g);
    return STATUS_OK;
}

static void group_drop_held(struct group *g, struct share *s, struct uuid topic)
{
    const struct share dropped = share_of_topic(s, topic);

    partition_set_remove(&g->held, &dropped);
    share_drop_topic(s, topic);
}

static void group_drop_topic(struct groups *gs, struct group *g, struct uuid topic)
{
    struct member *m;

    CHECK_INVARIANT(group_invariant, gs, g);
    offsets_remove_topic(gs, g, topic);
    pending_drop_topic(gs, g, &topic);
    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        const size_t owned = m->assigned.count + m->revoking.count;

        /* It revokes them in its next step. If it got a new topic of the same name in
         * that step, its client would see no change and keep its positions. */
        if (m->kind == MEMBER_CONSUMER)
            continue;
        m->has_lost_topic |=
            m->kind == MEMBER_CONVERTED && share_of_topic(&m->assigned, topic).count > 0;
        group_drop_held(g, &m->assigned, topic);
        group_drop_held(g, &m->revoking, topic);
        share_drop_topic(&m->gained, topic);
        if (m->assigned.count + m->revoking.count < owned)
            member_follow_ownership(m);
        if (m->revoking.count == 0 && !m->must_rejoin)
            heap_remove(&gs->releases, &m->release);
    }
    g->stale = true;
    g->has_targets = false;
    DEBUG_INVARIANT(group_invariant, gs, g);
}

static enum status apply_remove_topic(struct groups *gs, ProtobufCBinaryData id)
{
    struct group *g;
    struct uuid topic;

    if (!uuid_from((struct bytes){id.data, id.len}, &topic))
        return STATUS_CORRUPT;
    for (size_t i = 0; (g = map_next(&gs->by_name, &i)) != NULL;)
        group_drop_topic(gs, g, topic);
    return STATUS_OK;
}

static enum status apply_leader_epoch(struct groups *gs,
                                      const Leat__Group__LeaderEpoch *r)
{
    if (gs->epochs.count > 0 && r->offset < gs->epochs.list[gs->epochs.count - 1].offset)
        return STATUS_CORRUPT;
    epochs_note(&gs->epochs, r->epoch, r->offset);
    return STATUS_OK;
}

static enum status apply(struct groups *gs, const Leat__Group__Record *r)
{
    switch (r->kind_case) {
    case LEAT__GROUP__RECORD__KIND_GROUP: return apply_group(gs, r->group);
    case LEAT__GROUP__RECORD__KIND_REMOVE_GROUP:
        return apply_remove_group(gs, r->remove_group->name);
    case LEAT__GROUP__RECORD__KIND_MEMBER: return apply_member(gs, r->member);
    case LEAT__GROUP__RECORD__KIND_REMOVE_MEMBER:
        return apply_remove_member(gs, r->remove_member);
    case LEAT__GROUP__RECORD__KIND_OFFSET:
    case LEAT__GROUP__RECORD__KIND_PENDING_OFFSET: return apply_offset(gs, r);
    case LEAT__GROUP__RECORD__KIND_RESOLVE_OFFSETS:
        pending_resolve(gs, r->resolve_offsets);
        return STATUS_OK;
    case LEAT__GROUP__RECORD__KIND_TRANSACTION:
    case LEAT__GROUP__RECORD__KIND_REMOVE_TRANSACTION:
        return transaction_table_apply(&gs->transactions, r);
    case LEAT__GROUP__RECORD__KIND_MQTT:
        return mqtt_table_apply(&gs->mqtt, mqtt_bytes(r->mqtt));
    case LEAT__GROUP__RECORD__KIND_REMOVE_OFFSET:
        return apply_remove_offset(gs, r->remove_offset);
    case LEAT__GROUP__RECORD__KIND_ASSIGNMENT: return apply_assignment(gs, r->assignment);
    case LEAT__GROUP__RECORD__KIND_REMOVE_TOPIC:
        return apply_remove_topic(gs, r->remove_topic->topic_id);
    case LEAT__GROUP__RECORD__KIND_GENERATION: return apply_generation(gs, r->generation);
    case LEAT__GROUP__RECORD__KIND_SHARES: return apply_shares(gs, r->shares);
    case LEAT__GROUP__RECORD__KIND_LEADER_EPOCH:
        return apply_leader_epoch(gs, r->leader_epoch);
    case LEAT__GROUP__RECORD__KIND_SPLIT: return split_apply(gs, r);
    case LEAT__GROUP__RECORD__KIND_SERVED:
        gs->served_ms = r->served->at_ms;
        return STATUS_OK;
    case LEAT__GROUP__RECORD__KIND_CONVERT: return apply_convert(gs, r->convert);
    case LEAT__GROUP__RECORD__KIND__NOT_SET:
    case _LEAT__GROUP__RECORD__KIND__CASE_IS_INT_SIZE: break;
    }
    return r->base.n_unknown_fields > 0 ? STATUS_UNSUPPORTED_VERSION
                                        : STATUS_INVALID_RECORD;
}

enum status groups_apply(struct groups *gs, struct bytes record)
{
    Leat__Group__Record *r = leat__group__record__unpack(NULL, record.len, record.data);
    enum status st;

    if (r == NULL)
        return STATUS_INVALID_RECORD;
    st = apply(gs, r);
    leat__group__record__free_unpacked(r, NULL);
    return st;
}
