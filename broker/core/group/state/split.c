/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/split.h"

#include "broker/core/group/state/group_inner.h"
#include "broker/core/group/state/group_invariant.h"
#include "broker/core/group/state/records.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

THRESHOLD(EXPORTED_BYTES, 1024 * 1024, 16); /* of an export in one record of a snapshot */

void split_release(struct split *s)
{
    for (size_t i = 0; i < INTERNAL_PARTITIONS; i++)
        writer_release(&s->exports[i]);
    *s = (struct split){0};
}

size_t split_export_bytes(const struct split *s)
{
    size_t bytes = 0;

    for (size_t i = 0; i < INTERNAL_PARTITIONS; i++)
        bytes += s->exports[i].len;
    return bytes;
}

bool split_export_page(const struct split *s, int32_t partition, uint64_t position,
                       size_t bytes, struct bytes *page)
{
    const struct writer *export = &s->exports[partition];
    struct reader in;

    *page = (struct bytes){0};
    if (position >= export->len)
        return position == export->len;
    page->data = export->data + position;
    in = reader_of(page->data, export->len - position);
    while (reader_left(&in) > 0 && page->len < bytes && !reader_status(&in))
        page->len += sizeof(uint32_t) + read_bytes(&in, read_u32(&in)).len;
    return !reader_status(&in);
}

static void split_append(struct writer *export, struct bytes data)
{
    if (export->len == 0)
        *export = writer_growing();
    write_bytes(export, data.data, data.len);
    CHECK(!writer_status(export)); /* as must_alloc */
}

static void split_export_record(void *export, struct bytes record)
{
    uint8_t length[sizeof(uint32_t)];

    store_u32(length, (uint32_t)record.len);
    split_append(export, (struct bytes){length, sizeof length});
    split_append(export, record);
}

static void split_freeze(struct groups *gs, int64_t served_ms)
{
    struct group *g;

    for (size_t i = 0; (g = map_next(&gs->by_name, &i)) != NULL;) {
        const int32_t partition = internal_partition_after_split(g->name);

        if (partition == 0)
            continue;
        CHECK_INVARIANT(group_invariant, gs, g);
        group_snapshot(g, split_export_record, &gs->split.exports[partition]);
        map_remove(&gs->by_name, bytes_of(g->name));
        group_free(gs, g);
    }
    gs->split.is_frozen = true;
    gs->split.frozen_served_ms = served_ms;
}

static void split_forget_groups(struct groups *gs)
{
    struct group *g;

    for (size_t i = 0; (g = map_next(&gs->by_name, &i)) != NULL;) {
        CHECK_INVARIANT(group_invariant, gs, g);
        map_remove(&gs->by_name, bytes_of(g->name));
        group_free(gs, g);
    }
}

enum status split_apply(struct groups *gs, const Leat__Group__Record *r)
{
    const Leat__Group__Split *step = r->split;
    struct split *s = &gs->split;
    const bool is_done = s->is_frozen || s->is_imported;
    const bool names_export =
        s->is_frozen && step->partition > 0 && step->partition < INTERNAL_PARTITIONS;

    switch ((int)step->step) {
    case LEAT__GROUP__SPLIT__STEP__FROZEN:
        if (is_done)
            return STATUS_CORRUPT;
        split_freeze(gs, step->served_ms);
        return STATUS_OK;
    case LEAT__GROUP__SPLIT__STEP__EXPORTED:
        if (!names_export || step->records.len == 0)
            return STATUS_CORRUPT;
        split_append(&s->exports[step->partition],
                     (struct bytes){step->records.data, step->records.len});
        return STATUS_OK;
    case LEAT__GROUP__SPLIT__STEP__RELEASED:
        if (!names_export)
            return STATUS_CORRUPT;
        writer_release(&s->exports[step->partition]);
        return STATUS_OK;
    case LEAT__GROUP__SPLIT__STEP__IMPORT_BEGIN:
        if (is_done)
            return STATUS_CORRUPT;
        split_forget_groups(gs);
        return STATUS_OK;
    case LEAT__GROUP__SPLIT__STEP__IMPORTED:
        if (is_done)
            return STATUS_CORRUPT;
        s->is_imported = true;
        gs->served_ms = step->served_ms;
        return STATUS_OK;
    }
    return STATUS_UNSUPPORTED_VERSION;
}

static void split_emit(Leat__Group__Split *step,
                       void (*emit)(void *to, struct bytes record), void *to)
{
    struct records records;

    records_init(&records);
    records_split(&records, step);
    emit(to, records.items[0]);
    records_release(&records);
}

void split_snapshot(const struct groups *gs, void (*emit)(void *to, struct bytes record),
                    void *to)
{
    const struct split *s = &gs->split;
    Leat__Group__Split step = LEAT__GROUP__SPLIT__INIT;

    if (!s->is_frozen && !s->is_imported)
        return;
    step.step = s->is_frozen ? LEAT__GROUP__SPLIT__STEP__FROZEN
                             : LEAT__GROUP__SPLIT__STEP__IMPORTED;
    step.served_ms = s->frozen_served_ms;
    split_emit(&step, emit, to);
    step.step = LEAT__GROUP__SPLIT__STEP__EXPORTED;
    for (step.partition = 1; step.partition < INTERNAL_PARTITIONS; step.partition++) {
        const struct writer *export = &s->exports[step.partition];

        for (size_t at = 0; at < export->len; at += step.records.len) {
            step.records.data = export->data + at;
            step.records.len =
                export->len - at < EXPORTED_BYTES ? export->len - at : EXPORTED_BYTES;
            split_emit(&step, emit, to);
        }
    }
}
