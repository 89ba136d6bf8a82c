/* SPDX-License-Identifier: Apache-2.0
 *
 * Compacted topics: what may be missing, and what must be there. Batches are seen whole
 * once, when their leader has just appended them; from then on anything that is read at
 * an offset is what stood there, and what is missing has a newer record with its key, or
 * was a deletion, or was aborted. Transactional records count from their commit marker
 * on. */
#include "tests/sim/oracle_inner.h"

#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "proto/record/iterate.h"

#include <inttypes.h>
#include <string.h>

enum { LIMIT = 1 << 20 };

/* A batch's records, in short. */
struct content {
    int32_t count;
    struct short_record {
        uint32_t value; /* 0: none, it is a deletion */
        uint8_t key;
    } records[];
};

static struct short_record in_short(const struct record *r)
{
    return (struct short_record){
        r->value.data != NULL ? crc32c(1, r->value.data, r->value.len) | 1 : 0,
        r->key.len == 1 ? r->key.data[0] % SIM_KEYS : 0};
}

static uint64_t keys_pack(struct short_record r)
{
    return (uint64_t)(r.key + 1) << 32 | r.value;
}

uint64_t keys_digest(const struct record *r)
{
    return keys_pack(in_short(r));
}

uint64_t keys_digest_at(const struct entry *e, int64_t offset)
{
    return e->content != NULL ? keys_pack(e->content->records[offset - e->base]) : 0;
}

bool keys_is_obsolete(const struct sim_partition *p, const struct entry *e,
                      int64_t offset)
{
    const struct short_record *r = &e->content->records[offset - e->base];

    return r->value == 0 || p->newest[r->key].next > offset + 1;
}

bool oracle_entry_matches(const struct sim_partition *p, const struct entry *committed,
                          const struct entry *read)
{
    return entry_same(committed, read) ||
           (p->compacted && read->is_empty && read->next <= history_end(&p->committed));
}

void keys_note(struct entry *e, struct bytes batch)
{
    struct iterate it;
    struct content *c;
    struct record r;

    if (e->rest || entry_is_marker(e) || iterate_begin(&it, batch, LIMIT))
        return;
    c = must_alloc(sizeof *c + (size_t)it.batch.count * sizeof c->records[0]);
    for (c->count = 0; iterate_next(&it, &r) == STATUS_OK; c->count++)
        c->records[c->count] = in_short(&r);
    iterate_end(&it);
    e->content = c;
}

static void keys_apply(struct key_state newest[static SIM_KEYS], const struct entry *e)
{
    for (int32_t i = 0; e->content != NULL && i < e->content->count; i++)
        if (newest[e->content->records[i].key].next <= e->base + i)
            newest[e->content->records[i].key] =
                (struct key_state){e->base + i + 1, e->content->records[i].value};
}

void keys_committed(struct sim_partition *p, const struct entry *e)
{
    keys_apply(p->newest, e);
}

/* Compare one committed batch, from `from` on, with what is left of it: `*r` is the next
 * record that is. */
static void judge_batch(struct oracle *o, const struct sim_partition *p,
                        const struct entry *whole, int64_t from, struct iterate *it,
                        struct record *r, enum status *st)
{
    const bool is_aborted = whole->kind == ENTRY_TRANSACTIONAL &&
                            history_outcome(&p->committed, whole->base) == ENTRY_ABORT;

    for (int32_t i = 0; i < whole->content->count; i++) {
        const struct short_record *was = &whole->content->records[i];
        const int64_t offset = whole->base + i;

        if (*st == STATUS_OK && r->offset == offset) {
            const struct short_record is = in_short(r);

            if (is.key != was->key || is.value != was->value)
                oracle_violation(o, "S22", "%s: another record is read at %" PRId64,
                                 oracle_name(p), offset);
            *st = iterate_next(it, r);
        } else if (offset >= from && !is_aborted && !keys_is_obsolete(p, whole, offset)) {
            oracle_violation(o, "S22",
                             "%s: the record at %" PRId64
                             " is missing, and is the newest of key %d",
                             oracle_name(p), offset, (int)was->key);
        }
    }
}

void keys_judge(struct oracle *o, const struct sim_partition *p, int64_t from,
                struct bytes batch)
{
    struct iterate it;
    struct record r;
    enum status st = iterate_begin(&it, batch, LIMIT);
    const struct entry *e = history_at(&p->committed, it.batch.base_offset);
    const int64_t end = batch_next_offset(&it.batch);

    if (st)
        return;
    /* One that was never committed, and will be cut. */
    if (e != NULL && e->epoch != it.batch.leader_epoch) {
        iterate_end(&it);
        return;
    }
    e = history_from(&p->committed, from);
    st = iterate_next(&it, &r);
    for (; e != NULL && e->base < end; e = history_from(&p->committed, e->next))
        if (e->content != NULL)
            judge_batch(o, p, e, from, &it, &r, &st);
    iterate_end(&it);
}

void keys_read(struct replica *r, struct bytes batch)
{
    struct iterate it;
    struct record record;

    if (iterate_begin(&it, batch, LIMIT))
        return;
    while (iterate_next(&it, &record) == STATUS_OK) {
        const struct short_record s = in_short(&record);

        r->newest[s.key] = (struct key_state){record.offset + 1, s.value};
    }
    iterate_end(&it);
}

/* Whoever reads a replica's log from its beginning ends with the newest of each key, and
 * with nothing that was deleted. */
void keys_finish(struct oracle *o, const struct sim_partition *p, int32_t broker)
{
    const struct replica *r = &p->replicas[sim_number(broker)];
    struct key_state newest[SIM_KEYS];

    /* keys_read has not counted the batches that were read before their commit marker. */
    memcpy(newest, r->newest, sizeof newest);
    for (size_t i = 0; i < r->log.count; i++) {
        const struct entry *e = &r->log.entries[i];

        if (e->kind == ENTRY_TRANSACTIONAL &&
            history_outcome(&p->committed, e->base) == ENTRY_COMMIT)
            keys_apply(newest, e);
    }
    for (int k = 0; k < SIM_KEYS; k++) {
        const struct key_state *want = &p->newest[k], *has = &newest[k];

        if (want->next <= r->start || (want->value == 0 && has->value == 0))
            continue;
        if (want->next != has->next || want->value != has->value)
            oracle_violation(
                o, "S22",
                "%s: on broker %d key %d ends with the record before %" PRId64
                ", and not with the one before %" PRId64 "%s",
                oracle_name(p), (int)broker, k, has->next, want->next,
                want->value == 0 ? ", its deletion" : "");
    }
}
