/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/migration.h"

#include "broker/core/settings/choices.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/threshold.h"

#include <stdio.h>
#include <string.h>

#define MIGRATION_LINE "" /* no group has this name */

enum { EXPORT_TIMEOUT_MS = 10000, RETRY_MIN_MS = 5, RETRY_MAX_MS = 500 };

THRESHOLD(PAGE_BYTES, 1024 * 1024, 1); /* a page ends with the record that reaches it */
THRESHOLD(PIECE_BYTES, 2 * 1024 * 1024, 256); /* of a page in one response */

/* One attempt to copy an export: the work of its operation. */
struct import {
    struct operation *op;
    struct peer_call call;
    uint64_t position;
    uint8_t *page; /* one that comes in pieces, in the operation's memory */
    size_t received, page_bytes;
    int32_t source_epoch; /* of the first page */
    bool is_complete;     /* Imported is among the records that were proposed last */
};

bool migration_is_complete(const struct coordinator *c)
{
    if (c->replica.partition > 0)
        return c->groups.split.is_imported || (PLANT(44) && c->groups.by_name.count > 0);
    return c->groups.split.is_frozen ==
           (internal_partition_count(&internal_groups, c->o.image) > 1);
}

static void migration_record(struct records *records, Leat__Group__Split__Step kind,
                             int32_t partition, int64_t served_ms)
{
    Leat__Group__Split step = LEAT__GROUP__SPLIT__INIT;

    step.step = kind;
    step.partition = partition;
    step.served_ms = served_ms;
    records_split(records, &step);
}

/* ---- partition 0 ---- */

static void migration_start_freeze(struct operation *op)
{
    struct records records;

    /* migration_advance has waited for what an earlier leadership proposed. */
    CHECK(!op->c->groups.split.is_frozen);
    records_init(&records);
    migration_record(&records, LEAT__GROUP__SPLIT__STEP__FROZEN, 0,
                     groups_served_ms(&op->c->groups));
    operation_propose(op, &records, operation_finish);
}

static void migration_warn_of_lost_split(struct coordinator *c)
{
    if (c->migration.has_warned)
        return;
    c->migration.has_warned = true;
    c->o.on_log(
        c->o.ctx, LOG_LEVEL_ERROR, "groups_need_upgrade",
        "the groups were being moved to 16 partitions, but the cluster was "
        "recovered from older metadata; no group is served until the lost brokers "
        "are replaced or removed, and `leat cluster upgrade` has run");
}

static void migration_start_export(struct operation *op)
{
    struct request *r = op->request;
    const Leat__GroupExportRequest *q = REQUEST_AS(Leat__GroupExportRequest, r);
    const struct split *split = &op->c->groups.split;
    Leat__GroupExportResponse *a;
    struct bytes page, piece;

    if (!split->is_frozen) {
        operation_refuse(op, STATUS_COORDINATOR_LOADING, NULL);
        return;
    }
    if (q->partition <= 0 || q->partition >= INTERNAL_PARTITIONS ||
        !split_export_page(split, q->partition, q->position, PAGE_BYTES, &page) ||
        q->received > page.len) {
        operation_refuse(op, STATUS_INVALID_REQUEST, "the export has no such page");
        return;
    }
    arena_lift(&r->arena); /* the page is the limit */
    a = ANSWER_NEW(Leat__GroupExportResponse, leat__group_export_response, r);
    piece = page;
    if (q->received > 0)
        piece = (struct bytes){page.data + q->received, page.len - q->received};
    if (piece.len > PIECE_BYTES)
        piece.len = PIECE_BYTES;
    if (a == NULL || !answer_bytes(r, piece, &a->records)) {
        operation_answer(op, NULL);
        return;
    }
    a->is_last = q->position + page.len == split->exports[q->partition].len;
    a->remaining = (uint32_t)(page.len - q->received - piece.len);
    a->leader_epoch = op->c->replica.leader_epoch;
    a->served_ms = split->frozen_served_ms;
    operation_answer(op, &a->base);
}

/* It waits behind a freeze that is under way. */
void request_group_export(struct coordinator *c, struct request *r)
{
    CHECK(c->replica.partition == 0 && c->replica.leader_epoch >= 0);
    operation_begin(c, MIGRATION_LINE, r, false, NULL, migration_start_export);
}

void migration_release(struct coordinator *c, int32_t partition)
{
    struct records records;

    CHECK(c->replica.ready && partition > 0 && partition < INTERNAL_PARTITIONS);
    if (c->groups.split.exports[partition].len == 0)
        return;
    MARK("an export of groups is released");
    records_init(&records);
    migration_record(&records, LEAT__GROUP__SPLIT__STEP__RELEASED, partition, 0);
    operation_propose_only(c, &records);
}

/* ---- the other partitions ---- */

static void import_retry_later(struct operation *op)
{
    struct migration *m = &op->c->migration;

    m->pause_ms = m->pause_ms == 0 ? RETRY_MIN_MS : 2 * m->pause_ms;
    if (m->pause_ms > RETRY_MAX_MS)
        m->pause_ms = RETRY_MAX_MS;
    m->retry_ms = op->c->replica.now.mono_ms + m->pause_ms;
    operation_finish(op);
}

static void import_log_completion(const struct coordinator *c)
{
    char text[160];

    if (c->groups.by_name.count == 0)
        return;
    MARK("groups are imported");
    snprintf(text, sizeof text,
             GROUPS_TOPIC "/%d has taken over %zu groups with %zu committed offsets "
                          "from " GROUPS_TOPIC "/0",
             (int)c->replica.partition, c->groups.by_name.count, c->groups.offset_count);
    c->o.on_log(c->o.ctx, LOG_LEVEL_INFO, "groups_migrated", text);
}

static void import_ask_page(struct operation *op);

static void import_on_applied(struct operation *op)
{
    const struct import *import = op->work;

    if (!import->is_complete) {
        import_ask_page(op);
        return;
    }
    import_log_completion(op->c);
    operation_finish(op);
}

/* False: the piece does not continue this attempt. */
static bool import_add_piece(struct import *import, const Leat__GroupExportResponse *a)
{
    if (import->position == 0 && import->received == 0)
        import->source_epoch = a->leader_epoch;
    if (import->received == 0) {
        import->page_bytes = a->records.len + a->remaining;
        import->page = a->remaining > 0 ? operation_alloc(import->op, import->page_bytes)
                                        : a->records.data;
    }
    if (a->leader_epoch != import->source_epoch ||
        import->received + a->records.len + a->remaining != import->page_bytes ||
        (a->records.len == 0 && (a->remaining > 0 || !a->is_last)))
        return false;
    if (import->page != a->records.data)
        memcpy(import->page + import->received, a->records.data, a->records.len);
    import->received += a->records.len;
    return true;
}

/* False: the page is malformed. */
static bool import_page_records(struct import *import, const Leat__GroupExportResponse *a,
                                struct records *records)
{
    struct reader in = reader_of(import->page, import->page_bytes);

    if (import->position == 0)
        migration_record(records, LEAT__GROUP__SPLIT__STEP__IMPORT_BEGIN, 0, 0);
    while (reader_left(&in) > 0 && !reader_status(&in))
        records_packed(records, read_bytes(&in, read_u32(&in)));
    if (a->is_last)
        migration_record(records, LEAT__GROUP__SPLIT__STEP__IMPORTED, 0, a->served_ms);
    import->position += import->page_bytes;
    import->received = 0;
    import->is_complete = a->is_last;
    return !reader_status(&in);
}

static void import_on_page(struct peer_call *call)
{
    struct import *import = container_of(call, struct import, call);
    struct operation *op = import->op;
    struct records records;
    ProtobufCMessage *answer;

    if (op->is_over) {
        operation_finish(op);
        return;
    }
    op->c->replica.now = op->c->o.now(op->c->o.ctx);
    records_init(&records);
    const bool is_added = !call->status &&
                          !rpc_unpack(&leat__group_export_response__descriptor,
                                      call->answer, &records.arena, &answer) &&
                          import_add_piece(import, (const void *)answer);

    if (is_added && import->received < import->page_bytes) {
        records_release(&records);
        import_ask_page(op);
    } else if (is_added && import_page_records(import, (const void *)answer, &records)) {
        operation_propose(op, &records, import_on_applied);
    } else {
        records_release(&records);
        import_retry_later(op);
    }
}

static void import_ask_page(struct operation *op)
{
    struct import *import = op->work;
    Leat__GroupExportRequest q = LEAT__GROUP_EXPORT_REQUEST__INIT;

    q.partition = op->c->replica.partition;
    q.position = import->position;
    q.received = (uint32_t)import->received;
    import->call = (struct peer_call){.api = RPC_GROUP_EXPORT,
                                      .header = &q.base,
                                      .timeout_ms = EXPORT_TIMEOUT_MS,
                                      .done = import_on_page};
    if (!coordinator_call_first(op->c, &import->call))
        import_retry_later(op);
}

static void import_start(struct operation *op)
{
    struct import *import;

    CHECK(!op->c->groups.split.is_imported); /* see migration_start_freeze */
    import = op->work = operation_alloc(op, sizeof *import);
    import->op = op;
    import_ask_page(op);
}

/* ---- both ---- */

void migration_advance(struct coordinator *c)
{
    CHECK(c->replica.leader_epoch >= 0 && !c->replica.ready);
    if (c->groups.split.is_frozen) {
        migration_warn_of_lost_split(c);
        return;
    }
    if (map_get(&c->replica.lines, bytes_of(MIGRATION_LINE)) != NULL ||
        c->replica.now.mono_ms < c->migration.retry_ms)
        return;
    c->migration.retry_ms = 0;
    operation_begin(c, MIGRATION_LINE, NULL, true, NULL,
                    c->replica.partition == 0 ? migration_start_freeze : import_start);
}

void migration_end(struct coordinator *c)
{
    c->migration = (struct migration){0};
}
