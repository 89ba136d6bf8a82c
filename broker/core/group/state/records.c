/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/records.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

void records_init(struct records *r)
{
    *r = (struct records){0};
    arena_init(&r->arena, 0);
}

void records_release(struct records *r)
{
    free(r->items);
    arena_release(&r->arena);
}

/* A control structure: without memory for it the broker stops, as with must_alloc. */
static void *take(struct records *r, size_t size)
{
    void *p = arena_zalloc(&r->arena, size);

    CHECK(p != NULL);
    return p;
}

void records_packed(struct records *r, struct bytes record)
{
    if (r->count == r->capacity) {
        r->capacity = r->capacity > 0 ? r->capacity * 2 : 4;
        r->items = must_realloc(r->items, r->capacity * sizeof *r->items);
    }
    r->items[r->count++] = record;
}

static void add(struct records *r, const Leat__Group__Record *record)
{
    size_t size = leat__group__record__get_packed_size(record);
    uint8_t *data = take(r, size);

    CHECK(leat__group__record__pack(record, data) == size);
    records_packed(r, (struct bytes){data, size});
}

static ProtobufCBinaryData uuid_data(struct records *r, struct uuid id)
{
    struct uuid *copy = take(r, sizeof *copy);

    *copy = id;
    return (ProtobufCBinaryData){UUID_BYTES, copy->id};
}

void records_group(struct records *r, Leat__Group__Group *group)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    record.kind_case = LEAT__GROUP__RECORD__KIND_GROUP;
    record.group = group;
    add(r, &record);
}

void records_remove_group(struct records *r, const char *name)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    Leat__Group__RemoveGroup remove = LEAT__GROUP__REMOVE_GROUP__INIT;

    remove.name = (char *)name;
    record.kind_case = LEAT__GROUP__RECORD__KIND_REMOVE_GROUP;
    record.remove_group = &remove;
    add(r, &record);
}

void records_member(struct records *r, Leat__Group__Member *member)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    record.kind_case = LEAT__GROUP__RECORD__KIND_MEMBER;
    record.member = member;
    add(r, &record);
}

void records_protocols(struct records *r, Leat__Group__Member *member,
                       const struct protocols *protocols)
{
    member->protocols = take(r, (protocols->count + 1) * sizeof *member->protocols);
    for (size_t i = 0; i < protocols->count; i++) {
        const struct protocol *from = &protocols->items[i];
        Leat__Group__Protocol *p = take(r, sizeof *p);

        leat__group__protocol__init(p);
        p->name = from->name;
        p->metadata = records_bytes(from->metadata);
        member->protocols[member->n_protocols++] = p;
    }
}

void records_generation(struct records *r, Leat__Group__Generation *generation)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    record.kind_case = LEAT__GROUP__RECORD__KIND_GENERATION;
    record.generation = generation;
    add(r, &record);
}

void records_shares(struct records *r, const char *group, int32_t generation,
                    const struct given *items, size_t count)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    Leat__Group__Shares shares = LEAT__GROUP__SHARES__INIT;

    shares.group = (char *)group;
    shares.generation = generation;
    shares.shares = take(r, (count + 1) * sizeof *shares.shares);
    for (size_t i = 0; i < count; i++) {
        Leat__Group__Share *share = take(r, sizeof *share);

        leat__group__share__init(share);
        share->member_id = items[i].member_id;
        share->assignment = records_bytes(items[i].what);
        shares.shares[shares.n_shares++] = share;
    }
    record.kind_case = LEAT__GROUP__RECORD__KIND_SHARES;
    record.shares = &shares;
    add(r, &record);
}

void records_remove_member(struct records *r, Leat__Group__RemoveMember *remove)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    record.kind_case = LEAT__GROUP__RECORD__KIND_REMOVE_MEMBER;
    record.remove_member = remove;
    add(r, &record);
}

/* One message per topic; the share is sorted, so a topic's partitions stand together. */
static Leat__Group__Partitions **by_topic(struct records *r, const struct share *s,
                                          size_t *n)
{
    Leat__Group__Partitions **list = take(r, (s->count + 1) * sizeof *list);

    *n = 0;
    for (size_t i = 0; i < s->count;) {
        Leat__Group__Partitions *p = take(r, sizeof *p);
        size_t end = i;

        while (end < s->count && uuid_equal(s->items[end].topic, s->items[i].topic))
            end++;
        leat__group__partitions__init(p);
        p->topic_id = (ProtobufCBinaryData){UUID_BYTES, s->items[i].topic.id};
        p->partitions = take(r, (end - i) * sizeof *p->partitions);
        for (; i < end; i++)
            p->partitions[p->n_partitions++] = s->items[i].partition;
        list[(*n)++] = p;
    }
    return list;
}

void records_assignment(struct records *r, Leat__Group__Assignment *assignment,
                        const struct share *assigned, const struct share *revoking)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    assignment->assigned = by_topic(r, assigned, &assignment->n_assigned);
    assignment->revoking = by_topic(r, revoking, &assignment->n_revoking);
    record.kind_case = LEAT__GROUP__RECORD__KIND_ASSIGNMENT;
    record.assignment = assignment;
    add(r, &record);
}

void records_offset(struct records *r, Leat__Group__Offset *offset, struct uuid topic)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    offset->topic_id = uuid_data(r, topic);
    record.kind_case = LEAT__GROUP__RECORD__KIND_OFFSET;
    record.offset = offset;
    add(r, &record);
}

void records_pending_offset(struct records *r, Leat__Group__PendingOffset *pending,
                            struct uuid topic)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    pending->offset->topic_id = uuid_data(r, topic);
    record.kind_case = LEAT__GROUP__RECORD__KIND_PENDING_OFFSET;
    record.pending_offset = pending;
    add(r, &record);
}

void records_resolve_offsets(struct records *r, Leat__Group__ResolveOffsets *resolve)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    record.kind_case = LEAT__GROUP__RECORD__KIND_RESOLVE_OFFSETS;
    record.resolve_offsets = resolve;
    add(r, &record);
}

void records_remove_offset(struct records *r, const char *group, struct uuid topic,
                           int32_t partition)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    Leat__Group__RemoveOffset remove = LEAT__GROUP__REMOVE_OFFSET__INIT;

    remove.group = (char *)group;
    remove.topic_id = uuid_data(r, topic);
    remove.partition = partition;
    record.kind_case = LEAT__GROUP__RECORD__KIND_REMOVE_OFFSET;
    record.remove_offset = &remove;
    add(r, &record);
}

void records_remove_topic(struct records *r, struct uuid topic)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    Leat__Group__RemoveTopic remove = LEAT__GROUP__REMOVE_TOPIC__INIT;

    remove.topic_id = uuid_data(r, topic);
    record.kind_case = LEAT__GROUP__RECORD__KIND_REMOVE_TOPIC;
    record.remove_topic = &remove;
    add(r, &record);
}

void records_split(struct records *r, Leat__Group__Split *step)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;

    record.kind_case = LEAT__GROUP__RECORD__KIND_SPLIT;
    record.split = step;
    add(r, &record);
}

void records_served(struct records *r, int64_t at_ms)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    Leat__Group__Served served = LEAT__GROUP__SERVED__INIT;

    served.at_ms = at_ms;
    record.kind_case = LEAT__GROUP__RECORD__KIND_SERVED;
    record.served = &served;
    add(r, &record);
}

void records_convert(struct records *r, const char *group)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    Leat__Group__Convert convert = LEAT__GROUP__CONVERT__INIT;

    convert.group = (char *)group;
    record.kind_case = LEAT__GROUP__RECORD__KIND_CONVERT;
    record.convert = &convert;
    add(r, &record);
}

Leat__Group__Rebalance *records_rebalance(struct records *r, const char *reason,
                                          int64_t at_ms)
{
    Leat__Group__Rebalance *rebalance = take(r, sizeof *rebalance);

    leat__group__rebalance__init(rebalance);
    rebalance->reason = (char *)reason;
    rebalance->at_ms = at_ms;
    return rebalance;
}
