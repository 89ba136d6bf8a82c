/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/producers.h"

#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/segment/damage.h"
#include "storage/segment/single_use.h"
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
    struct transactions *transactions;
    struct map by_id;
    TAILQ_HEAD(by_age, producer) by_age; /* silent for longest first */
    /* One that has written a second batch is also in `by_id`, and that entry applies. */
    struct single_use single_use;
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

static struct producer producer_of_single_use(const struct single_use_batch *b)
{
    return (struct producer){.id = b->id,
                             .count = 1,
                             .last_sequence = sequence_after(0, b->offsets - 1),
                             .heard_ms = single_use_heard_ms(b),
                             .sent = {{0, b->base, b->base + b->offsets}}};
}

/* In either table; the result may lie in `room`. NULL if it is unknown. */
static const struct producer *producers_look_up(const struct producers *t, int64_t id,
                                                struct producer *room)
{
    const struct producer *p = find(t, id);
    const struct single_use_batch *b = p == NULL && t != NULL && id >= PRODUCER_SINGLE_USE
                                           ? single_use_find(&t->single_use, id)
                                           : NULL;

    if (b == NULL)
        return p;
    *room = producer_of_single_use(b);
    return room;
}

static struct producer *add(struct producers *t, const struct producer *from)
{
    struct producer *p = must_alloc(sizeof *p);

    *p = *from;
    CHECK(map_put(&t->by_id, key_of(&p->id), p));
    TAILQ_INSERT_TAIL(&t->by_age, p, link);
    return p;
}

static void forget(struct producers *t, struct producer *p)
{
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
    single_use_release(&t->single_use);
    transactions_free(t->transactions);
    free(t);
}

size_t producers_count(const struct producers *t)
{
    return t != NULL ? t->by_id.count + t->single_use.count : 0;
}

size_t producers_bytes(const struct producers *t)
{
    return t != NULL ? t->by_id.count * PRODUCER_BYTES +
                           t->single_use.count * PRODUCER_SINGLE_USE_BYTES
                     : 0;
}

struct transactions *producers_transactions(const struct producers *t)
{
    return t != NULL ? t->transactions : NULL;
}

static struct producer_seen producers_describe(const struct producers *t,
                                               const struct producer *p)
{
    const struct transaction_range *open = transactions_find_open(t->transactions, p->id);

    return (struct producer_seen){.id = p->id,
                                  .epoch = p->epoch,
                                  .last_sequence = p->last_sequence,
                                  .heard_ms = p->heard_ms,
                                  .transaction_start = open != NULL ? open->first : -1};
}

size_t producers_list(const struct producers *t, struct producer_seen *out, size_t max)
{
    const struct producer *p = t != NULL ? TAILQ_LAST(&t->by_age, by_age) : NULL;
    size_t count = 0, left = t != NULL ? t->single_use.count : 0;

    while (count < max && (p != NULL || left > 0)) {
        const struct producer single =
            left > 0 ? producer_of_single_use(single_use_at(&t->single_use, left - 1))
                     : (struct producer){0};

        if (left == 0 || (p != NULL && p->heard_ms >= single.heard_ms)) {
            out[count++] = producers_describe(t, p);
            p = TAILQ_PREV(p, by_age, link);
            continue;
        }
        left--;
        if (find(t, single.id) == NULL)
            out[count++] = producers_describe(t, &single);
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
    struct producer room;

    if (!is_sequenced(b))
        return STATUS_OK;
    p = producers_look_up(t, b->producer_id, &room);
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

bool producers_have_passed(const struct producers *t, const struct batch *b)
{
    struct producer room;
    const struct producer *p = producers_look_up(t, b->producer_id, &room);

    return p != NULL && p->epoch == b->producer_epoch &&
           (((uint32_t)p->last_sequence - (uint32_t)b->base_sequence) & INT32_MAX) <
               INT32_MAX / 2;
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

/* The earliest time at which it can have been heard; below 0: not known. */
static int64_t producers_single_use_ms(const struct producers *t, size_t n)
{
    return single_use_heard_ms(single_use_at(&t->single_use, n)) - 1000;
}

static bool producers_oldest_is_single_use(const struct producers *t)
{
    return t->single_use.count > 0 &&
           (TAILQ_EMPTY(&t->by_age) ||
            producers_single_use_ms(t, 0) <= TAILQ_FIRST(&t->by_age)->heard_ms);
}

int64_t producers_oldest_ms(const struct producers *t)
{
    return producers_oldest_is_single_use(t)
               ? single_use_heard_ms(single_use_at(&t->single_use, 0))
               : TAILQ_FIRST(&t->by_age)->heard_ms;
}

static void producers_evict_first_by_age(struct producers *t)
{
    struct producer *p = TAILQ_FIRST(&t->by_age);

    CHECK(p != NULL);
    if (transactions_find_open(t->transactions, p->id) == NULL) {
        forget(t, p);
        return;
    }
    p->heard_ms = TAILQ_LAST(&t->by_age, by_age)->heard_ms;
    if (t->single_use.count > 0) {
        const int64_t newest_ms = producers_single_use_ms(t, t->single_use.count - 1);

        p->heard_ms = newest_ms > p->heard_ms ? newest_ms : p->heard_ms;
    }
    TAILQ_REMOVE(&t->by_age, p, link);
    TAILQ_INSERT_TAIL(&t->by_age, p, link);
}

void producers_evict_oldest(struct producers *t)
{
    if (producers_oldest_is_single_use(t))
        single_use_evict_oldest(&t->single_use);
    else
        producers_evict_first_by_age(t);
}

/* Without a time, batches are being replayed at a start, and any number may come. */
static void producers_drop_surplus(struct producers *t, int64_t wall_ms)
{
    while (producers_count(t) > PRODUCERS_KEPT &&
           producers_count(t) > transactions_open_count(t->transactions)) {
        const int64_t heard_ms = producers_oldest_ms(t);

        if (wall_ms >= 0 && (heard_ms < 0 || wall_ms - heard_ms < PRODUCER_RETRY_MS))
            break;
        if (wall_ms < 0 && t->single_use.count > t->by_id.count)
            single_use_evict_oldest(&t->single_use);
        else
            producers_evict_oldest(t);
    }
}

/* `p` is the newest entry. */
static void producers_set_heard(struct producers *t, struct producer *p, int64_t wall_ms)
{
    const struct producer *before = TAILQ_PREV(p, by_age, link);

    p->heard_ms = wall_ms;
    t->is_unordered |= wall_ms < 0 || (before != NULL && before->heard_ms > wall_ms);
}

/* `known`: what producers_look_up has found. */
static void producers_record_sequence(struct producers *t, const struct producer *known,
                                      const struct batch *b, int64_t wall_ms)
{
    struct producer *p = find(t, b->producer_id);

    if (p == NULL)
        p = add(t, known != NULL ? known
                                 : &(struct producer){.id = b->producer_id,
                                                      .epoch = b->producer_epoch,
                                                      .older = b->base_sequence != 0});
    if (p->epoch != b->producer_epoch) {
        p->count = 0;
        p->older = false;
    }
    TAILQ_REMOVE(&t->by_age, p, link);
    TAILQ_INSERT_TAIL(&t->by_age, p, link);
    p->epoch = b->producer_epoch;
    producers_set_heard(t, p, wall_ms);
    remember(p, (struct sent){b->base_sequence, b->base_offset, batch_next_offset(b)});
}

void producers_record(struct producers **table, const struct batch *b, int64_t wall_ms)
{
    struct producers *t = *table;
    const struct producer *known;
    struct producer room;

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
    known = producers_look_up(t, b->producer_id, &room);
    if (known == NULL && b->producer_id >= PRODUCER_SINGLE_USE &&
        b->producer_epoch == 0 && b->base_sequence == 0 && !batch_is_transactional(b))
        single_use_add(&t->single_use, b->producer_id, b->base_offset,
                       (uint32_t)b->last_offset_delta + 1, wall_ms);
    else
        producers_record_sequence(t, known, b, wall_ms);
    producers_drop_surplus(t, wall_ms);
}

bool producers_remember(const struct producers *t, const struct batch *b)
{
    struct producer room;
    const struct producer *p =
        is_sequenced(b) ? producers_look_up(t, b->producer_id, &room) : NULL;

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
    single_use_cut(&t->single_use, offset);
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
    single_use_expire(&t->single_use, silent_ms, wall_ms);
    if (t->by_id.count > 0 &&
        (t->is_unordered || TAILQ_LAST(&t->by_age, by_age)->heard_ms > wall_ms))
        producers_order_times(t, silent_ms, wall_ms);
    for (size_t left = t->by_id.count;
         left > 0 && wall_ms - TAILQ_FIRST(&t->by_age)->heard_ms >= silent_ms; left--)
        producers_evict_first_by_age(t);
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
    size_t surplus;
    const struct producer *p;

    write_u8(w, t != NULL && t->late);
    write_u32(w, 0);
    if (t == NULL)
        return;
    surplus =
        producers_count(t) > PRODUCERS_KEPT ? producers_count(t) - PRODUCERS_KEPT : 0;
    for (size_t n = surplus; n < t->single_use.count; n++) {
        const struct producer single =
            producer_of_single_use(single_use_at(&t->single_use, n));

        if (single.sent[0].next > upto || find(t, single.id) != NULL || PLANT(39))
            continue;
        write_producer(w, &single);
        count++;
    }
    surplus -= surplus < t->single_use.count ? surplus : t->single_use.count;
    TAILQ_FOREACH (p, &t->by_age, link) {
        struct producer then;

        if (surplus > 0 && transactions_find_open(t->transactions, p->id) == NULL) {
            surplus--;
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

static bool read_producer(struct reader *r, int64_t upto, struct producer *p)
{
    int64_t before = 0;

    p->id = read_i64(r);
    p->epoch = read_i16(r);
    p->older = read_u8(r) != 0;
    p->heard_ms = read_i64(r);
    p->last_sequence = read_i32(r);
    p->count = read_u8(r);
    if (p->id < 0 || p->count > PRODUCER_BATCHES || p->last_sequence < 0)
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

/* The compact table can represent it, and stays in the order of the log. */
static bool producers_takes_as_single_use(const struct producers *t,
                                          const struct producer *p)
{
    const struct single_use *s = &t->single_use;
    const struct sent *only = p->sent;

    return p->id >= PRODUCER_SINGLE_USE && p->epoch == 0 && !p->older && p->count == 1 &&
           only->first == 0 && only->next - only->base == p->last_sequence + INT64_C(1) &&
           (s->count == 0 || single_use_at(s, s->count - 1)->base < only->base);
}

static bool producers_read_entry(struct reader *r, int64_t upto, struct producers *t)
{
    struct producer p = {0}, room;

    if (!read_producer(r, upto, &p) || producers_look_up(t, p.id, &room) != NULL)
        return false;
    if (producers_takes_as_single_use(t, &p))
        single_use_add(&t->single_use, p.id, p.sent[0].base,
                       (uint32_t)p.last_sequence + 1, p.heard_ms < 0 ? -1 : p.heard_ms);
    else
        producers_set_heard(t, add(t, &p), p.heard_ms);
    return true;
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
        if (!producers_read_entry(r, upto, t)) {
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
