/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/oracle_records.h"

#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "tests/sim/oracle_inner.h"

#include <inttypes.h>

static bool entry_has_record(const struct entry *e, const struct record *r)
{
    return e != NULL && !e->is_empty && e->base <= r->offset && r->offset < e->next &&
           keys_digest_at(e, r->offset) == keys_digest(r);
}

/* Whether the record is in a batch that an unclean election may have lost, or that has
 * become safe since the oracle last saw a watermark. */
static bool record_is_outside_history(const struct sim_partition *p,
                                      const struct record *r)
{
    for (size_t i = 0; i < p->seen.capacity; i++) {
        const struct entry *e = &p->seen.slots[i];

        if (entry_has_record(e, r) &&
            (may_be_lost(p, e->base, e->epoch) ||
             (e->base >= history_end(&p->committed) && oracle_entry_is_safe(p, e))))
            return true;
    }
    return false;
}

/* The record's batch, or NULL if it is rightly absent from the committed history. */
static const struct entry *record_expect_committed(struct oracle *o,
                                                   const struct sim_partition *p,
                                                   const struct record *r, const char *id)
{
    const struct entry *e = history_at(&p->committed, r->offset);

    if (entry_has_record(e, r))
        return e;
    if (!(e == NULL && oracle_is_reading(p)) && !record_is_outside_history(p, r))
        oracle_violation(o, id,
                         "%s: an HTTP client's record at %" PRId64 " is not committed",
                         oracle_name(p), r->offset);
    return NULL;
}

void oracle_record_published(struct oracle *o, struct uuid topic, int32_t partition,
                             const struct record *r)
{
    const struct entry *e =
        record_expect_committed(o, oracle_partition(o, topic, partition), r, "H1");

    if (e == NULL || e->base != r->offset)
        return;
    MARK("a batch is published over HTTP");
    oracle_acked(o, topic, partition, e->base,
                 &(struct batch){.count = (int32_t)(e->next - e->base), .crc = e->crc},
                 true);
}

/* A reader starts in a partition at its earliest record, and is not told of older ones.
 */
static bool view_may_lack(const struct oracle *o, const struct sim_partition *p,
                          const struct record_view *v, const struct entry *e,
                          int64_t offset)
{
    if (entry_is_marker(e) || (p->compacted && keys_is_obsolete(p, e, offset)))
        return true;
    if (offset < oracle_deleted_before(o, p) &&
        (offset < v->skipped_to || v->capacity == 0))
        return true;
    return (v->read_committed || p->compacted) && e->kind == ENTRY_TRANSACTIONAL &&
           history_outcome(&p->committed, offset) == ENTRY_ABORT;
}

/* Advances `v->complete`; false if it stops before `end`. */
static bool view_is_complete(const struct oracle *o, const struct sim_partition *p,
                             struct record_view *v, int64_t end)
{
    for (; v->loss_count < p->loss_count; v->loss_count++)
        if (v->complete > p->losses[v->loss_count].from)
            v->complete = p->losses[v->loss_count].from;
    for (; v->complete < end; v->complete++) {
        const struct entry *e = history_at(&p->committed, v->complete);
        const uint64_t digest = v->complete < v->capacity ? v->digests[v->complete] : 0;

        if (e != NULL && !e->is_empty && digest != keys_digest_at(e, v->complete) &&
            !view_may_lack(o, p, v, e, v->complete))
            return false;
    }
    return true;
}

static void view_add(struct record_view *v, const struct record *r)
{
    if (v->capacity == 0)
        v->skipped_to = v->skipped_to > r->offset ? v->skipped_to : r->offset;
    if (r->offset >= v->capacity) {
        const int64_t capacity = 2 * (r->offset + 1);

        v->digests = must_realloc(v->digests, (size_t)capacity * sizeof *v->digests);
        while (v->capacity < capacity)
            v->digests[v->capacity++] = 0;
    }
    v->digests[r->offset] = keys_digest(r);
    v->next = r->offset + 1;
}

void oracle_record_received(struct oracle *o, struct record_view *v,
                            const struct record *r)
{
    const struct sim_partition *p = oracle_partition(o, v->topic, v->partition);
    const struct entry *e = record_expect_committed(o, p, r, "H2");

    MARK("a record is read over HTTP");
    if (r->offset < v->next)
        oracle_violation(o, "H2", "%s: a cursor at %" PRId64 " returns %" PRId64 " again",
                         oracle_name(p), v->next, r->offset);
    if (e != NULL && e->kind == ENTRY_TRANSACTIONAL && v->read_committed)
        oracle_transaction_read(
            o, participant_of(v->topic, v->partition),
            &(struct batch){.base_offset = e->base, .leader_epoch = e->epoch}, false);
    /* A producer may have stored it at the same offset of a history that is lost. */
    if (e != NULL && !view_is_complete(o, p, v, r->offset) && !oracle_is_reading(p) &&
        !record_is_outside_history(p, r))
        oracle_violation(o, "H2",
                         "%s: a cursor returns %" PRId64 ", and has skipped %" PRId64,
                         oracle_name(p), r->offset, v->complete);
    view_add(v, r);
}

void oracle_records_rewound(struct oracle *o, struct record_view *v, int64_t offset)
{
    const struct sim_partition *p = oracle_partition(o, v->topic, v->partition);

    MARK("an HTTP reader is told of a rewind");
    if (p->loss_count == 0)
        oracle_violation(
            o, "H2", "%s: a cursor goes back to %" PRId64 " without an unclean election",
            oracle_name(p), offset);
    if (v->next > offset)
        v->next = offset;
}

int64_t oracle_record_awaited(struct oracle *o, struct record_view *v)
{
    const struct sim_partition *p = oracle_partition(o, v->topic, v->partition);

    return view_is_complete(o, p, v, history_end(&p->committed)) ? -1 : v->complete;
}
