/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/producers.h"

#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/segment/damage.h"
#include "storage/segment/transactions.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

THRESHOLD(PRODUCERS_KEPT, PRODUCERS_MAX, 64);

/* Sequences count records and wrap to 0 after INT32_MAX (KAFKA-7692). */
struct sent {
    int32_t first; /* sequence of the first record */
    int64_t base;
    int64_t next;
};

struct producer {
    int64_t id;
    int16_t epoch;
    bool older;            /* of this epoch, batches came before those in `sent` */
    uint8_t count;         /* of `sent`, oldest first */
    int32_t last_sequence; /* of its newest batch */
    int64_t heard_ms;      /* wall time of the newest batch; -1: not known */
    struct sent sent[PRODUCER_BATCHES];
    TAILQ_ENTRY(producer) link;
};

struct producers {
    bool late;         /* it does not know the log from its beginning */
    bool is_unordered; /* `heard_ms` may be unknown, or fall along `by_age` */
    size_t single_use; /* of its entries */
    struct transactions *transactions;
    struct map by_id;
    TAILQ_HEAD(by_age, producer) by_age; /* silent for longest first */
};

static struct bytes key_of(const int64_t *id)
{
    return (struct bytes){(const uint8_t *)id, sizeof *id};
}

static int32_t sequence_after(int32_t sequence, int64_t records)
{
    return (int32_t)(((int64_t)sequence + records) & INT32_MAX);
}

static int32_t sequence_before(int32_t sequence)
{
    return sequence == 0 ? INT32_MAX : sequence - 1;
}

static int32_t last_of(const struct sent *s)
{
    return sequence_after(s->first, s->next - s->base - 1);
}

static struct producers *table_new(void)
{
    struct producers *t = must_zalloc(sizeof *t);

    map_init(&t->by_id);
    TAILQ_INIT(&t->by_age);
    return t;
}

static struct producer *find(const struct producers *t, int64_t id)
{
    return t != NULL ? map_get(&t->by_id, key_of(&id)) : NULL;
}

static struct producer *add(struct producers *t, int64_t id)
{
    struct producer *p = must_zalloc(sizeof *p);

    p->id = id;
    t->single_use += id >= PRODUCER_SINGLE_USE;
    CHECK(map_put(&t->by_id, key_of(&p->id), p));
    TAILQ_INSERT_TAIL(&t->by_age, p, link);
    return p;
}

static void forget(struct producers *t, struct producer *p)
{
    t->single_use -= p->id >= PRODUCER_SINGLE_USE;
    map_remove(&t->by_id, key_of(&p->id));
    TAILQ_REMOVE(&t->by_age, p, link);
    free(p);
}

void producers_free(struct producers *t)
{
    if (t == NULL)
        return;
    while (!TAILQ_EMPTY(&t->by_age))
        forget(t, TAILQ_FIRST(&t->by_age));
    map_release(&t->by_id);
    transactions_free(t->transactions);
    free(t);
}

size_t producers_count(const struct producers *t)
{
    return t != NULL ? t->by_id.count : 0;
}

struct transactions *producers_transactions(const struct producers *t)
{
    return t != NULL ? t->transactions : NULL;
}

size_t producers_list(const struct producers *t, struct producer_seen *out, size_t max)
{
    size_t count = 0;
    const struct producer *p;

    if (t == NULL)
        return 0;
    TAILQ_FOREACH_REVERSE(p, &t->by_age, by_age, link)
    {
        const struct transaction_range *open =
            transactions_find_open(t->transactions, p->id);

        if (count == max)
            break;
        out[count++] = (struct producer_seen){
            .id = p->id,
            .epoch = p->epoch,
            .last_sequence = p->last_sequence,
            .heard_ms = p->heard_ms,
            .transaction_start = open != NULL ? open->first : -1,
        };
    }
    return count;
}

static bool is_sequenced(const struct batch *b)
{
    return b->producer_id >= 0 && b->base_sequence >= 0;
}

void producers_begin_late(struct producers **t)
{
    if (*t == NULL)
        *t = table_new();
    (*t)->late = true;
}

enum status producers_check(const struct producers *t, const struct batch *b,
                            int64_t *base, int64_t *next)
{
    const struct producer *p;

    if (!is_sequenced(b))
        return STATUS_OK;
    p = find(t, b->producer_id);
    if (p == NULL)
        return b->base_sequence == 0 ? STATUS_OK : STATUS_UNKNOWN_PRODUCER;
    if (b->producer_epoch < p->epoch)
        return STATUS_INVALID_PRODUCER_EPOCH;
    if (b->producer_epoch > p->epoch)
        return b->base_sequence == 0 ? STATUS_OK : STATUS_OUT_OF_ORDER_SEQUENCE;
    for (unsigned i = 0; i < p->count; i++) {
        const struct sent *s = &p->sent[i];

        if (s->first != b->base_sequence || s->next - s->base != b->last_offset_delta + 1)
            continue;
        *base = s->base;
        *next = s->next;
        return STATUS_DUPLICATE_SEQUENCE;
    }
    return b->base_sequence == sequence_after(p->last_sequence, 1)
               ? STATUS_OK
               : STATUS_OUT_OF_ORDER_SEQUENCE;
}

static void remember(struct producer *p, struct sent s)
{
    if (p->count == PRODUCER_BATCHES) {
        memmove(p->sent, p->sent + 1, (PRODUCER_BATCHES - 1) * sizeof *p->sent);
        p->count--;
        p->older = true;
    }
    p->sent[p->count++] = s;
    p->last_sequence = last_of(&s);
}

int64_t producers_oldest_ms(const struct producers *t)
{
    return TAILQ_FIRST(&t->by_age)->heard_ms;
}

void producers_evict_oldest(struct producers *t)
{
    struct producer *p = TAILQ_FIRST(&t->by_age);

    CHECK(p != NULL);
    if (transactions_find_open(t->transactions, p->id) == NULL) {
        forget(t, p);
        return;
    }
    p->heard_ms = TAILQ_LAST(&t->by_age, by_age)->heard_ms;
    TAILQ_REMOVE(&t->by_age, p, link);
    TAILQ_INSERT_TAIL(&t->by_age, p, link);
}

/* Without a time, batches are being replayed at a start, and any number may come. */
static void producers_drop_surplus(struct producers *t, int64_t wall_ms)
{
    while (t->by_id.count > PRODUCERS_KEPT &&
           t->by_id.count > transactions_open_count(t->transactions)) {
        struct producer *oldest = TAILQ_FIRST(&t->by_age);
        const int64_t heard_ms = oldest->heard_ms;

        if (wall_ms >= 0 && (heard_ms < 0 || wall_ms - heard_ms < PRODUCER_RETRY_MS))
            break;
        if (wall_ms < 0 && oldest->id < PRODUCER_SINGLE_USE &&
            t->single_use > t->by_id.count / 2) {
            TAILQ_REMOVE(&t->by_age, oldest, link);
            TAILQ_INSERT_TAIL(&t->by_age, oldest, link);
            t->is_unordered = true;
        } else {
            producers_evict_oldest(t);
        }
    }
}

/* `p` is the newest entry. */
static void producers_set_heard(struct producers *t, struct producer *p, int64_t wall_ms)
{
    const struct producer *before = TAILQ_PREV(p, by_age, link);

    p->heard_ms = wall_ms;
    t->is_unordered |= wall_ms < 0 || (before != NULL && before->heard_ms > wall_ms);
}

void producers_record(struct producers **table, const struct batch *b, int64_t wall_ms)
{
    struct producers *t = *table;
    struct producer *p;

    if (t != NULL && b->count == 0 && damage_is_marked_fill(b))
        transactions_record_loss(t->transactions, b);
    if (!is_sequenced(b) && !batch_is_marker(b))
        return;
    if (t == NULL)
        t = *table = table_new();
    if (batch_is_transactional(b))
        transactions_record(&t->transactions, b);
    if (batch_is_marker(b))
        return; /* the coordinator fences: broker/core/records/registration.h */
    p = find(t, b->producer_id);
    if (p == NULL) {
        p = add(t, b->producer_id);
        p->older = b->base_sequence != 0;
    } else {
        if (p->epoch != b->producer_epoch) {
            p->count = 0;
            p->older = false;
        }
        TAILQ_REMOVE(&t->by_age, p, link);
        TAILQ_INSERT_TAIL(&t->by_age, p, link);
    }
    p->epoch = b->producer_epoch;
    producers_set_heard(t, p, wall_ms);
    remember(p, (struct sent){b->base_sequence, b->base_offset, batch_next_offset(b)});
    producers_drop_surplus(t, wall_ms);
}

bool producers_remember(const struct producers *t, const struct batch *b)
{
    const struct producer *p = is_sequenced(b) ? find(t, b->producer_id) : NULL;

    for (unsigned i = 0; p != NULL && i < p->count; i++)
        if (p->sent[i].base == b->base_offset)
            return true;
    return false;
}

/* False if nothing of the producer is left. A producer waits for its oldest batches
 * before it sends more, so those that have left the table are not sent again. */
static bool cut_producer(struct producer *p, int64_t offset)
{
    int32_t oldest = -1;

    while (p->count > 0 && p->sent[p->count - 1].next > offset)
        oldest = p->sent[--p->count].first;
    if (oldest < 0)
        return true;
    p->last_sequence =
        p->count > 0 ? last_of(&p->sent[p->count - 1]) : sequence_before(oldest);
    return p->count > 0 || p->older;
}

void producers_cut(struct producers *t, int64_t offset)
{
    struct producer *p, *next;

    if (t == NULL)
        return;
    transactions_truncate(t->transactions, offset);
    for (p = TAILQ_FIRST(&t->by_age); p != NULL; p = next) {
        next = TAILQ_NEXT(p, link);
        if (!cut_producer(p, offset))
            forget(t, p);
    }
}

/* Unknown times and times ahead of the clock become now. An entry is then taken for as
 * recent as the one before it, so it may be kept a little longer, never shorter. */
static void producers_order_times(struct producers *t, int64_t silent_ms, int64_t wall_ms)
{
    struct producer *p, *next;
    int64_t latest_ms = 0;

    for (p = TAILQ_FIRST(&t->by_age); p != NULL; p = next) {
        next = TAILQ_NEXT(p, link);
        if (p->heard_ms < 0 || p->heard_ms > wall_ms)
            p->heard_ms = wall_ms;
        if (wall_ms - p->heard_ms >= silent_ms &&
            transactions_find_open(t->transactions, p->id) == NULL) {
            forget(t, p);
            continue;
        }
        if (p->heard_ms < latest_ms)
            p->heard_ms = latest_ms;
        latest_ms = p->heard_ms;
    }
    t->is_unordered = false;
}

void producers_expire(struct producers *t, int64_t silent_ms, int64_t wall_ms)
{
    if (producers_count(t) == 0)
        return;
    if (t->is_unordered || TAILQ_LAST(&t->by_age, by_age)->heard_ms > wall_ms)
        producers_order_times(t, silent_ms, wall_ms);
    for (size_t left = t->by_id.count;
         left > 0 && wall_ms - producers_oldest_ms(t) >= silent_ms; left--)
        producers_evict_oldest(t);
    producers_drop_surplus(t, wall_ms);
}

/* ---- as bytes -----------------------------------------------------------------------
 */

static void write_producer(struct writer *w, const struct producer *p)
{
    int64_t before = 0;

    write_i64(w, p->id);
    write_i16(w, p->epoch);
    write_u8(w, p->older);
    write_i64(w, p->heard_ms);
    write_i32(w, p->last_sequence);
    write_u8(w, p->count);
    for (unsigned i = 0; i < p->count; i++) {
        const struct sent *s = &p->sent[i];

        write_i32(w, s->first);
        write_varlong(w, s->base - before);
        write_varlong(w, s->next - s->base);
        before = s->next;
    }
}

void producers_write(struct writer *w, const struct producers *t, int64_t upto)
{
    size_t at = w->len + 1;
    uint32_t count = 0;
    size_t surplus,
        skipped[2]; /* the oldest entries of other producers, and of single use */
    const struct producer *p;

    write_u8(w, t != NULL && t->late);
    write_u32(w, 0);
    if (t == NULL)
        return;
    surplus = t->by_id.count > PRODUCERS_KEPT ? t->by_id.count - PRODUCERS_KEPT : 0;
    skipped[1] = surplus < t->single_use ? surplus : t->single_use;
    skipped[0] = surplus - skipped[1];
    TAILQ_FOREACH (p, &t->by_age, link) {
        size_t *to_skip = &skipped[p->id >= PRODUCER_SINGLE_USE];
        struct producer then;

        if (*to_skip > 0 && transactions_find_open(t->transactions, p->id) == NULL) {
            --*to_skip;
            continue;
        }
        then = *p;
        if (!cut_producer(&then, upto) || count == PRODUCERS_MAX)
            continue;
        write_producer(w, &then);
        count++;
    }
    if (!w->failed)
        store_u32(w->data + at, count);
}

struct slice producers_pack(const struct producers *t, int64_t upto)
{
    struct writer w = writer_growing();
    struct slice packed = {0};
    struct buf *b;

    producers_write(&w, t, upto);
    b = writer_status(&w) == STATUS_OK ? buf_new(w.len) : NULL;
    if (b != NULL) {
        memcpy(b->data, w.data, w.len);
        packed = slice_of(b, b->data, w.len);
        buf_unref(b);
    }
    writer_release(&w);
    return packed;
}

static bool read_producer(struct reader *r, int64_t upto, struct producers *t)
{
    int64_t id = read_i64(r), before = 0;
    struct producer *p;

    if (r->failed || id < 0 || find(t, id) != NULL)
        return false;
    p = add(t, id);
    p->epoch = read_i16(r);
    p->older = read_u8(r) != 0;
    producers_set_heard(t, p, read_i64(r));
    p->last_sequence = read_i32(r);
    p->count = read_u8(r);
    if (p->count > PRODUCER_BATCHES || p->last_sequence < 0)
        return false;
    for (unsigned i = 0; i < p->count; i++) {
        struct sent *s = &p->sent[i];
        int64_t gap, records;

        s->first = read_i32(r);
        gap = read_varlong(r);
        records = read_varlong(r);
        if (s->first < 0 || gap < 0 || gap > upto - before || records <= 0 ||
            records > upto - before - gap)
            return false;
        s->base = before + gap;
        before = s->next = s->base + records;
    }
    return !r->failed;
}

bool producers_read(struct reader *r, int64_t upto, struct producers **out)
{
    bool late = read_u8(r) != 0;
    uint32_t count = read_u32(r);
    struct producers *t;

    *out = NULL;
    if (r->failed || count > PRODUCERS_MAX || (count == 0 && !late))
        return !r->failed && count == 0;
    t = table_new();
    t->late = late;
    for (uint32_t i = 0; i < count; i++)
        if (!read_producer(r, upto, t)) {
            producers_free(t);
            return false;
        }
    *out = t;
    return true;
}

bool producers_read_transactions(struct reader *r, int64_t upto, struct producers **t)
{
    if (*t == NULL)
        *t = table_new();
    if ((*t)->transactions != NULL)
        return false;
    (*t)->transactions = transactions_read(r, upto);
    return (*t)->transactions != NULL;
}
