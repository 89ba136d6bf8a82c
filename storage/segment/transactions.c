/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/transactions.h"

#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/segment/damage.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

/* The numbers are stored. */
enum range_kind { RANGE_ABORTED, RANGE_COMMITTED, RANGE_OPEN, RANGE_END };

struct open_range {
    struct transaction_range range;
    TAILQ_ENTRY(open_range) link;
};

/* Ordered by marker. Those before `begin` are dropped. */
struct range_list {
    struct transaction_range *items;
    size_t begin, end, capacity;
};

struct transactions {
    struct map by_producer;                   /* struct open_range */
    TAILQ_HEAD(open_ranges, open_range) open; /* by first offset */
    struct range_list ended[RANGE_OPEN];
    struct range_list unknown; /* several may end at one offset */
    int64_t floor, dropped_end;
};

static struct bytes transactions_key(const int64_t *producer_id)
{
    return (struct bytes){(const uint8_t *)producer_id, sizeof *producer_id};
}

static void range_list_add(struct range_list *l, struct transaction_range range)
{
    if (l->end == l->capacity) {
        l->capacity += l->capacity / 2 + 4;
        l->items = must_realloc(l->items, l->capacity * sizeof *l->items);
    }
    l->items[l->end++] = range;
}

/* The index of the first range whose marker is not before `offset`. */
static size_t range_list_find(const struct range_list *l, int64_t offset)
{
    size_t low = l->begin, high = l->end;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (l->items[middle].marker < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct transactions *transactions_new(void)
{
    struct transactions *t = must_zalloc(sizeof *t);

    map_init(&t->by_producer);
    TAILQ_INIT(&t->open);
    return t;
}

static void transactions_add_open(struct transactions *t, struct transaction_range range)
{
    struct open_range *o = must_zalloc(sizeof *o);
    struct open_range *before = TAILQ_LAST(&t->open, open_ranges);

    o->range = range;
    o->range.marker = -1;
    CHECK(map_put(&t->by_producer, transactions_key(&o->range.producer_id), o));
    while (before != NULL && before->range.first > range.first)
        before = TAILQ_PREV(before, open_ranges, link);
    if (before != NULL)
        TAILQ_INSERT_AFTER(&t->open, before, o, link);
    else
        TAILQ_INSERT_HEAD(&t->open, o, link);
}

static void transactions_remove_open(struct transactions *t, int64_t producer_id)
{
    struct open_range *o = map_remove(&t->by_producer, transactions_key(&producer_id));

    TAILQ_REMOVE(&t->open, o, link);
    free(o);
}

void transactions_free(struct transactions *t)
{
    struct open_range *o;

    if (t == NULL)
        return;
    for (size_t i = 0; (o = map_next(&t->by_producer, &i)) != NULL;)
        free(o);
    map_release(&t->by_producer);
    free(t->ended[RANGE_ABORTED].items);
    free(t->ended[RANGE_COMMITTED].items);
    free(t->unknown.items);
    free(t);
}

/* ---- changes ---- */

void transactions_record(struct transactions **table, const struct batch *b)
{
    const struct transaction_range *open = transactions_find_open(*table, b->producer_id);

    CHECK(batch_is_transactional(b));
    if (*table == NULL)
        *table = transactions_new();
    if (open != NULL && batch_is_marker(b)) {
        struct transaction_range range = *open;

        range.marker = b->base_offset;
        range.oldest = TAILQ_FIRST(&(*table)->open)->range.first;
        range_list_add(
            &(*table)->ended[marker_is_commit(b) ? RANGE_COMMITTED : RANGE_ABORTED],
            range);
        transactions_remove_open(*table, b->producer_id);
    } else if (open == NULL && !batch_is_marker(b) && b->count > 0) {
        /* A batch that compaction has emptied may outlive its marker. */
        transactions_add_open(
            *table, (struct transaction_range){.producer_id = b->producer_id,
                                               .producer_epoch = b->producer_epoch,
                                               .first = b->base_offset});
    }
}

static void transactions_raise_floor(struct transactions *t, int64_t offset)
{
    if (t->floor < offset)
        t->floor = offset;
}

/* Recovery and the rebuilding of an index find a range again. */
static void transactions_add_unknown(struct transactions *t,
                                     struct transaction_range range)
{
    struct range_list *l = &t->unknown;
    const size_t at = range_list_find(l, range.marker);

    for (size_t i = at; i < l->end && l->items[i].marker == range.marker; i++)
        if (l->items[i].producer_id == range.producer_id) {
            if (l->items[i].first > range.first)
                l->items[i].first = range.first;
            l->items[i].is_provisional &= range.is_provisional;
            return;
        }
    range_list_add(l, range);
    memmove(l->items + at + 1, l->items + at, (l->end - 1 - at) * sizeof range);
    l->items[at] = range;
}

void transactions_end_unknown(struct transactions *t, int64_t producer_id, int64_t offset)
{
    struct transaction_range range = *transactions_find_open(t, producer_id);

    MARK("a transaction's outcome is unknown");
    range.marker = offset;
    transactions_add_unknown(t, range);
    transactions_remove_open(t, producer_id);
}

void transactions_record_loss(struct transactions *t, const struct batch *fill)
{
    const struct transaction_range *open;

    while ((open = transactions_next_open(t, NULL)) != NULL) {
        transactions_raise_floor(t, fill->base_offset + 1);
        if (damage_is_fill_committed(fill))
            transactions_remove_open(t, open->producer_id);
        else
            transactions_end_unknown(t, open->producer_id, fill->base_offset);
    }
}

void transactions_merge_unknown(struct transactions *t, const struct transactions *from)
{
    for (size_t i = from->unknown.begin; i < from->unknown.end; i++) {
        struct transaction_range range = from->unknown.items[i];

        range.is_provisional = true;
        transactions_add_unknown(t, range);
    }
}

void transactions_drop_provisional(struct transactions *t)
{
    size_t kept;

    if (t == NULL)
        return;
    kept = t->unknown.begin;
    for (size_t i = kept; i < t->unknown.end; i++)
        if (!t->unknown.items[i].is_provisional)
            t->unknown.items[kept++] = t->unknown.items[i];
    t->unknown.end = kept;
}

void transactions_truncate(struct transactions *t, int64_t offset)
{
    const struct open_range *last;

    if (t == NULL)
        return;
    while ((last = TAILQ_LAST(&t->open, open_ranges)) != NULL &&
           last->range.first >= offset)
        transactions_remove_open(t, last->range.producer_id);
    for (struct range_list *l = t->ended; l < t->ended + RANGE_OPEN; l++) {
        const size_t kept = range_list_find(l, offset);

        for (size_t i = kept; i < l->end; i++)
            if (l->items[i].first < offset && !PLANT(52) &&
                transactions_find_open(t, l->items[i].producer_id) == NULL)
                transactions_add_open(t, l->items[i]);
        l->end = kept;
    }
}

static void transactions_drop_before(struct transactions *t, struct range_list *l,
                                     int64_t offset)
{
    const size_t begin = range_list_find(l, offset), left = l->end - begin;

    if (begin == l->begin)
        return;
    transactions_raise_floor(t, l->items[begin - 1].marker + 1);
    l->begin = begin;
    if (begin < left)
        return;
    memmove(l->items, l->items + begin, left * sizeof *l->items);
    *l = (struct range_list){must_realloc(l->items, (left + 1) * sizeof *l->items), 0,
                             left, left + 1};
}

void transactions_settle(struct transactions *t, int64_t committed_end,
                         int64_t aborted_end)
{
    if (t == NULL)
        return;
    transactions_drop_before(t, &t->ended[RANGE_COMMITTED], committed_end);
    transactions_drop_before(t, &t->ended[RANGE_ABORTED], aborted_end);
    if (t->dropped_end < aborted_end)
        t->dropped_end = aborted_end;
    transactions_raise_floor(t, aborted_end);
}

void transactions_drop_unknown(struct transactions *t, int64_t offset)
{
    if (t != NULL)
        transactions_drop_before(t, &t->unknown, offset);
}

static void range_list_add_overlapping(struct range_list *to, const struct range_list *l,
                                       size_t begin, int64_t upto)
{
    for (size_t i = begin; i < l->end && l->items[i].oldest < upto; i++)
        if (l->items[i].first < upto)
            range_list_add(to, l->items[i]);
}

struct transactions *transactions_copy_aborted(const struct transactions *t, int64_t from,
                                               int64_t upto)
{
    struct transactions *copy = transactions_new();

    if (t != NULL)
        range_list_add_overlapping(&copy->ended[RANGE_ABORTED], &t->ended[RANGE_ABORTED],
                                   range_list_find(&t->ended[RANGE_ABORTED], from), upto);
    return copy;
}

/* ---- questions ---- */

int64_t transactions_floor(const struct transactions *t)
{
    return t != NULL ? t->floor : 0;
}

/* A transaction that spans the high watermark is open now, or was at the next marker. */
int64_t transactions_stable_end(const struct transactions *t, int64_t high_watermark)
{
    int64_t end = high_watermark;

    if (t == NULL)
        return end;
    if (!TAILQ_EMPTY(&t->open) && TAILQ_FIRST(&t->open)->range.first < end)
        end = TAILQ_FIRST(&t->open)->range.first;
    for (const struct range_list *l = t->ended; l < t->ended + RANGE_OPEN; l++) {
        const size_t next = range_list_find(l, high_watermark);

        if (next < l->end && l->items[next].oldest < end && !PLANT(49))
            end = l->items[next].oldest;
    }
    return end;
}

size_t transactions_open_count(const struct transactions *t)
{
    return t != NULL ? t->by_producer.count : 0;
}

size_t transactions_aborted_count(const struct transactions *t, int64_t from)
{
    return t != NULL ? t->ended[RANGE_ABORTED].end -
                           range_list_find(&t->ended[RANGE_ABORTED], from)
                     : 0;
}

int64_t transactions_dropped_end(const struct transactions *t)
{
    return t != NULL ? t->dropped_end : 0;
}

const struct transaction_range *transactions_first_unknown(const struct transactions *t)
{
    return t != NULL && t->unknown.begin < t->unknown.end
               ? &t->unknown.items[t->unknown.begin]
               : NULL;
}

bool transactions_overlap_unknown(const struct transactions *t, int64_t from,
                                  int64_t upto)
{
    if (t == NULL)
        return false;
    for (size_t i = range_list_find(&t->unknown, from); i < t->unknown.end; i++)
        if (t->unknown.items[i].first < upto)
            return true;
    return false;
}

const struct transaction_range *transactions_find_open(const struct transactions *t,
                                                       int64_t producer_id)
{
    const struct open_range *o =
        t != NULL ? map_get(&t->by_producer, transactions_key(&producer_id)) : NULL;

    return o != NULL ? &o->range : NULL;
}

const struct transaction_range *transactions_next_open(
    const struct transactions *t, const struct transaction_range *after)
{
    const struct open_range *o;

    if (t == NULL)
        return NULL;
    o = after != NULL ? TAILQ_NEXT((const struct open_range *)after, link)
                      : TAILQ_FIRST(&t->open);
    return o != NULL ? &o->range : NULL;
}

static int transactions_compare_first(const void *left, const void *right)
{
    const struct transaction_range *a = left, *b = right;

    return (a->first > b->first) - (a->first < b->first);
}

struct transaction_ranges transactions_list_aborted(const struct transactions *t,
                                                    const struct transactions *unknown,
                                                    int64_t from, int64_t *upto,
                                                    size_t markers_max)
{
    struct range_list found = {0};

    CHECK(markers_max > 0);
    if (t == NULL)
        return (struct transaction_ranges){0};
    const struct range_list *l = &t->ended[RANGE_ABORTED];
    const size_t begin = range_list_find(l, PLANT(48) ? 0 : from);

    if (l->end - begin >= markers_max &&
        l->items[begin + markers_max - 1].marker < *upto && !PLANT(48))
        *upto = l->items[begin + markers_max - 1].marker + 1;
    const struct range_list *u = &unknown->unknown;
    const size_t first_unknown = range_list_find(u, from + 1);

    if (first_unknown < u->end && u->items[first_unknown].marker < *upto)
        *upto = u->items[first_unknown].marker;
    range_list_add_overlapping(&found, l, begin, *upto);
    for (size_t i = first_unknown; i < u->end; i++)
        if (u->items[i].first < *upto)
            range_list_add(&found, u->items[i]);
    if (found.end > 1)
        qsort(found.items, found.end, sizeof *found.items, transactions_compare_first);
    return (struct transaction_ranges){found.items, found.end};
}

/* ---- in a checkpoint or an index file ---- */

static void transactions_write_range(struct writer *w,
                                     const struct transaction_range *range,
                                     enum range_kind kind, int64_t upto)
{
    if (range->first >= upto)
        return;
    if (range->marker >= upto)
        kind = RANGE_OPEN;
    write_u8(w, (uint8_t)kind);
    write_i64(w, range->producer_id);
    write_i16(w, range->producer_epoch);
    write_varlong(w, range->first);
    if (kind == RANGE_OPEN)
        return;
    write_varlong(w, range->marker - range->first);
    write_varlong(w, range->first - range->oldest);
}

void transactions_write(struct writer *w, const struct transactions *t, int64_t upto)
{
    const struct open_range *o;

    write_i64(w, t->floor < upto ? t->floor : upto);
    for (enum range_kind kind = RANGE_ABORTED; kind < RANGE_OPEN; kind++)
        for (size_t i = t->ended[kind].begin; i < t->ended[kind].end; i++)
            transactions_write_range(w, &t->ended[kind].items[i], kind, upto);
    TAILQ_FOREACH (o, &t->open, link)
        transactions_write_range(w, &o->range, RANGE_OPEN, upto);
    write_u8(w, RANGE_END);
    write_i64(w, t->dropped_end);
    for (size_t i = t->unknown.begin; i < t->unknown.end; i++) {
        if (t->unknown.items[i].is_provisional)
            continue;
        write_i64(w, t->unknown.items[i].producer_id);
        write_i64(w, t->unknown.items[i].first);
        write_i64(w, t->unknown.items[i].marker);
    }
    write_i64(w, -1);
}

static bool transactions_read_range(struct reader *r, struct transactions *t,
                                    enum range_kind kind, int64_t upto)
{
    struct transaction_range range = {.producer_id = read_i64(r)};

    range.producer_epoch = read_i16(r);
    range.first = read_varlong(r);
    if (!producer_is_transactional(range.producer_id) || range.first < 0 ||
        range.first >= upto)
        return false;
    if (kind == RANGE_OPEN) {
        if (transactions_find_open(t, range.producer_id) != NULL)
            return false;
        transactions_add_open(t, range);
        return true;
    }
    struct range_list *l = &t->ended[kind];
    const int64_t length = read_varlong(r);
    const int64_t older = read_varlong(r);

    if (length <= 0 || length >= upto - range.first || older < 0 || older > range.first ||
        (l->end > 0 && l->items[l->end - 1].marker >= range.first + length))
        return false;
    range.marker = range.first + length;
    range.oldest = range.first - older;
    range_list_add(l, range);
    return true;
}

/* The part that 0.17.0 neither writes nor reads. */
static void transactions_read_extension(struct reader *r, struct transactions *t)
{
    struct transaction_range range = {0};

    t->dropped_end = read_i64(r);
    while ((range.producer_id = read_i64(r)) >= 0 && !r->failed) {
        range.first = range.oldest = read_i64(r);
        range.marker = read_i64(r);
        transactions_add_unknown(t, range);
    }
}

struct transactions *transactions_read(struct reader *r, int64_t upto)
{
    struct transactions *t = transactions_new();
    uint8_t kind;

    t->floor = read_i64(r);
    do
        kind = read_u8(r);
    while (kind < RANGE_END && transactions_read_range(r, t, kind, upto));
    if (kind == RANGE_END && reader_left(r) > 0)
        transactions_read_extension(r, t);
    if (kind == RANGE_END && !r->failed)
        return t;
    transactions_free(t);
    return NULL;
}
