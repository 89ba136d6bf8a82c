/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/group/fold.h"

#include <check.h>

/* ---- there and back ------------------------------------------------------------------
 */

static void emit(void *to, struct bytes record)
{
    write_u32(to, (uint32_t)record.len);
    write_bytes(to, record.data, record.len);
}

struct writer fold_snapshot(const struct groups *gs)
{
    struct writer w = writer_growing();

    groups_snapshot(gs, emit, &w);
    ck_assert_int_eq(writer_status(&w), STATUS_OK);
    return w;
}

void fold_apply(struct groups *to, struct bytes records)
{
    struct reader r = reader_of(records.data, records.len);

    while (reader_left(&r) > 0)
        ck_assert_int_eq(groups_apply(to, read_bytes(&r, read_u32(&r))), STATUS_OK);
}

/* ---- the same ------------------------------------------------------------------------
 */

static void check_wishes(const struct member *a, const struct member *b)
{
    ck_assert_str_eq(a->id, b->id);
    ck_assert_str_eq(a->client_id, b->client_id);
    ck_assert_str_eq(a->host, b->host);
    ck_assert_str_eq(a->instance_id, b->instance_id);
    ck_assert_int_eq(a->session_ms, b->session_ms);
    ck_assert_int_eq(a->rebalance_ms, b->rebalance_ms);
    ck_assert_uint_eq(a->topic_count, b->topic_count);
    for (size_t i = 0; i < a->topic_count; i++)
        ck_assert_str_eq(a->topics[i], b->topics[i]);
    ck_assert(protocols_equal(&a->protocols, &b->protocols));
}

static void check_consumer(const struct member *a, const struct member *b)
{
    ck_assert_int_eq(a->kind, b->kind);
    ck_assert_str_eq(a->pattern, b->pattern);
    ck_assert(topic_names_equal(a->named, b->named));
    ck_assert_str_eq(a->rack, b->rack);
    ck_assert_str_eq(a->assignor, b->assignor);
    ck_assert_int_eq(a->is_away, b->is_away);
    ck_assert(share_equal(&a->owned_since.partitions, &b->owned_since.partitions));
    for (size_t i = 0; i < a->owned_since.partitions.count; i++)
        ck_assert_int_eq(a->owned_since.epochs[i], b->owned_since.epochs[i]);
}

static void check_member(const struct member *a, const struct member *b)
{
    check_wishes(a, b);
    check_consumer(a, b);
    ck_assert_int_eq(a->epoch, b->epoch);
    ck_assert_int_eq(a->previous_epoch, b->previous_epoch);
    ck_assert(share_equal(&a->assigned, &b->assigned));
    ck_assert(share_equal(&a->revoking, &b->revoking));
    ck_assert(share_equal(&a->gained, &b->gained));
    ck_assert(bytes_equal(a->given, b->given));
}

static void check_offset(const struct committed *a, const struct committed *b)
{
    ck_assert_int_eq(topic_partition_compare(&a->at, &b->at), 0);
    ck_assert_int_eq(a->offset, b->offset);
    ck_assert_int_eq(a->leader_epoch, b->leader_epoch);
    ck_assert(bytes_equal(a->metadata, b->metadata));
    ck_assert_str_eq(a->committer, b->committer);
    ck_assert_int_eq(a->committed_ms, b->committed_ms);
    ck_assert_int_eq(a->sequence, b->sequence);
}

static void check_generation(const struct generation *a, const struct generation *b)
{
    ck_assert_int_eq(a->type != NULL, b->type != NULL);
    ck_assert_int_eq(a->number, b->number);
    ck_assert_int_eq(a->given, b->given);
    if (a->type == NULL)
        return;
    ck_assert_str_eq(a->type, b->type);
    ck_assert_str_eq(a->protocol, b->protocol);
    ck_assert_str_eq(a->leader, b->leader);
}

bool fold_holds(const struct group *g, const struct member *except,
                const struct topic_partition *at)
{
    const struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;)
        if (m != except && (share_has(&m->assigned, at) || share_has(&m->revoking, at)))
            return true;
    return false;
}

void fold_check_group(const struct group *a, const struct group *b)
{
    const struct member *m;
    const struct committed *o;

    ck_assert_str_eq(a->name, b->name);
    ck_assert_str_eq(a->assignor, b->assignor);
    ck_assert_int_eq(a->epoch, b->epoch);
    ck_assert_int_eq(a->active_ms, b->active_ms);
    ck_assert_int_eq(a->is_consumer, b->is_consumer);
    ck_assert_pstr_eq(a->rebalance_reason, b->rebalance_reason);
    ck_assert_int_eq(a->rebalance_ms, b->rebalance_ms);
    ck_assert_uint_eq(a->held.blocks.count, b->held.blocks.count);
    ck_assert_uint_eq(a->offsets_by_topic.count, b->offsets_by_topic.count);
    ck_assert_int_eq(a->is_unused, a->members.count + a->offsets.count == 0);
    check_generation(&a->generation, &b->generation);
    ck_assert_uint_eq(a->members.count, b->members.count);
    for (size_t i = 0, j = 0; (m = map_next(&a->members, &i)) != NULL;)
        check_member(m, map_next(&b->members, &j));
    ck_assert_uint_eq(a->offsets.count, b->offsets.count);
    for (size_t i = 0, j = 0; (o = map_next(&a->offsets, &i)) != NULL;)
        check_offset(o, map_next(&b->offsets, &j));
}

static void check_split(const struct split *a, const struct split *b)
{
    ck_assert_int_eq(a->is_frozen, b->is_frozen);
    ck_assert_int_eq(a->is_imported, b->is_imported);
    ck_assert_int_eq(a->frozen_served_ms, b->frozen_served_ms);
    for (size_t i = 0; i < INTERNAL_PARTITIONS; i++)
        ck_assert(bytes_equal((struct bytes){a->exports[i].data, a->exports[i].len},
                              (struct bytes){b->exports[i].data, b->exports[i].len}));
}

void fold_check_same(const struct groups *a, const struct groups *b)
{
    const struct group *g;

    ck_assert_uint_eq(a->by_name.count, b->by_name.count);
    ck_assert_uint_eq(a->member_count, b->member_count);
    ck_assert_uint_eq(a->offset_count, b->offset_count);
    ck_assert_uint_eq(a->unused_count, b->unused_count);
    ck_assert_uint_eq(a->classic_bytes, b->classic_bytes);
    ck_assert_int_eq(a->served_ms, b->served_ms);
    check_split(&a->split, &b->split);
    for (size_t i = 0, j = 0; (g = map_next(&a->by_name, &i)) != NULL;)
        fold_check_group(g, map_next(&b->by_name, &j));
}

void fold_check_snapshot(const struct groups *gs)
{
    struct writer snapshot = fold_snapshot(gs);
    struct groups copy;

    groups_init(&copy);
    fold_apply(&copy, (struct bytes){snapshot.data, snapshot.len});
    fold_check_same(gs, &copy);
    groups_release(&copy);
    ck_assert_uint_eq(copy.classic_bytes, 0);
    writer_release(&snapshot);
}
