/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/damage.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/segment/paths.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(SPANS_USED, DAMAGE_SPANS, 1);

int64_t damage_batch_size(struct bytes data)
{
    int64_t size = batch_size(data);

    return size > DAMAGE_BATCH_MAX ? -1 : size;
}

int64_t damage_batch_size_in_log(const struct log_id *id, struct bytes data)
{
    return log_id_is_internal(id) ? batch_size(data) : damage_batch_size(data);
}

int64_t damage_batch_size_in_file(const char *path, struct bytes data)
{
    return path_is_internal(path) ? batch_size(data) : damage_batch_size(data);
}

void damage_release(struct damage *d)
{
    free(d->gaps);
    *d = (struct damage){0};
}

/* ---- whole ---------------------------------------------------------------------------
 */

bool damage_is_checked(const struct damage *d, uint64_t from, uint64_t upto)
{
    for (unsigned i = 0; i < d->whole_count; i++)
        if (d->whole[i].from <= from && upto <= d->whole[i].upto)
            return true;
    return false;
}

uint64_t damage_checked_end(const struct damage *d, uint64_t from)
{
    for (unsigned i = 0; i < d->whole_count; i++)
        if (d->whole[i].from <= from && from < d->whole[i].upto)
            return d->whole[i].upto;
    return from;
}

/* Take the spans that touch this one into it. */
static struct span join(struct damage *d, struct span s)
{
    for (unsigned i = 0; i < d->whole_count;) {
        const struct span other = d->whole[i];

        if (other.upto < s.from || other.from > s.upto) {
            i++;
            continue;
        }
        s.from = other.from < s.from ? other.from : s.from;
        s.upto = other.upto > s.upto ? other.upto : s.upto;
        d->whole[i] = d->whole[--d->whole_count];
    }
    return s;
}

bool damage_has_free_span(const struct damage *d)
{
    return d->whole_count < SPANS_USED;
}

/* Without room the shortest is forgotten: it is the least work to check again. */
void damage_note_whole(struct damage *d, uint64_t from, uint64_t upto)
{
    const struct span s = join(d, (struct span){from, upto});
    unsigned shortest = 0;

    if (d->whole_count < SPANS_USED) {
        d->whole[d->whole_count++] = s;
        return;
    }
    for (unsigned i = 1; i < SPANS_USED; i++)
        if (d->whole[i].upto - d->whole[i].from <
            d->whole[shortest].upto - d->whole[shortest].from)
            shortest = i;
    d->whole[shortest] = s;
}

void damage_forget_checked(struct damage *d)
{
    d->whole_count = 0;
}

void damage_note_read(struct damage *d, uint64_t from, uint64_t upto)
{
    if (from <= d->refused.from && d->refused.upto <= upto)
        d->refused_ms = 0;
}

/* ---- gaps ----------------------------------------------------------------------------
 */

void damage_remove_gap(struct damage *d, struct gap *gap)
{
    d->gap_count--;
    memmove(gap, gap + 1, (size_t)(d->gaps + d->gap_count - gap) * sizeof *gap);
}

bool damage_note_batch(struct damage *d, uint64_t position, const struct batch *b)
{
    bool continues = false;

    for (uint32_t i = d->gap_count; i-- > 0;) {
        struct gap *g = &d->gaps[i];

        if (g->position != position || g->end < position + b->size ||
            g->next < batch_next_offset(b) ||
            (g->from != b->base_offset && !g->is_unreadable))
            continue;
        g->position += b->size;
        g->from = batch_next_offset(b);
        if (g->position == g->end && (g->from == g->next || g->is_unreadable))
            damage_remove_gap(d, g);
        else
            continues = true;
    }
    return continues;
}

/* Returns whether one of the removed gaps was the same as `gap`. */
static bool damage_remove_unreadable(struct damage *d, const struct gap *gap)
{
    bool is_known = false;

    for (uint32_t i = d->gap_count; i-- > 0;) {
        struct gap *g = &d->gaps[i];

        if (!g->is_unreadable || g->position < gap->position || g->position >= gap->end)
            continue;
        is_known |= gap->is_unreadable && g->from == gap->from && g->next == gap->next;
        damage_remove_gap(d, g);
    }
    return is_known;
}

bool damage_note_gap(struct damage *d, const struct gap *gap)
{
    const bool is_known = damage_remove_unreadable(d, gap);
    uint32_t at = d->gap_count;

    while (at > 0 && d->gaps[at - 1].position >= gap->position) {
        struct gap *known = &d->gaps[--at];

        if (known->position != gap->position || known->from != gap->from)
            continue;
        if (gap->next <= known->next)
            return false;
        *known = *gap;
        return true;
    }
    d->gaps = must_realloc(d->gaps, (d->gap_count + 1) * sizeof *d->gaps);
    memmove(d->gaps + at + 1, d->gaps + at, (d->gap_count - at) * sizeof *d->gaps);
    d->gaps[at] = *gap;
    d->gap_count++;
    return !is_known;
}

const struct gap *damage_next(const struct damage *d, uint64_t position, int64_t offset)
{
    for (uint32_t i = 0; i < d->gap_count; i++) {
        const struct gap *g = &d->gaps[i];

        if (g->end > position || (g->position >= position && g->next > offset))
            return g;
    }
    return NULL;
}

/* A gap stays if all of its bytes do, and hides no more than what is before `next`. */
void damage_cut(struct damage *d, uint64_t position, int64_t next)
{
    struct gap *last;

    while (d->gap_count > 0) {
        last = &d->gaps[d->gap_count - 1];
        if (last->end <= position && last->from < next) {
            last->next = last->next < next ? last->next : next;
            break;
        }
        d->gap_count--;
    }
    for (unsigned i = 0; i < d->whole_count;) {
        struct span *s = &d->whole[i];

        if (s->upto > position)
            s->upto = position;
        if (s->from >= s->upto)
            *s = d->whole[--d->whole_count];
        else
            i++;
    }
}

static void damage_sign_fill(uint8_t fill[static BATCH_HEADER])
{
    store_u32(fill + BATCH_AT_CRC,
              crc32c(0, fill + BATCH_AT_ATTRIBUTES, BATCH_HEADER - BATCH_AT_ATTRIBUTES));
}

int64_t damage_fill(uint8_t out[static BATCH_HEADER], int64_t from, int64_t next,
                    int32_t epoch)
{
    CHECK(next > from);
    if (next - from > INT32_MAX)
        next = from + INT32_MAX;
    memset(out, 0, BATCH_HEADER);
    store_u32(out + BATCH_AT_LENGTH, BATCH_HEADER - BATCH_LENGTH_OVERHEAD);
    out[BATCH_AT_MAGIC] = BATCH_MAGIC;
    store_u16(out + BATCH_AT_ATTRIBUTES, DAMAGE_FILL_MARK);
    store_u32(out + BATCH_AT_LAST_OFFSET_DELTA, (uint32_t)(next - from - 1));
    store_u64(out + BATCH_AT_BASE_TIMESTAMP, (uint64_t)-1);
    store_u64(out + BATCH_AT_MAX_TIMESTAMP, (uint64_t)-1);
    store_u64(out + BATCH_AT_PRODUCER_ID, (uint64_t)-1);
    store_u16(out + BATCH_AT_PRODUCER_EPOCH, (uint16_t)-1);
    store_u32(out + BATCH_AT_BASE_SEQUENCE, (uint32_t)-1);
    damage_sign_fill(out);
    batch_stamp(out, from, epoch);
    return next;
}

bool damage_is_fill(const struct batch *b)
{
    return b->count == 0 && b->base_timestamp == -1 && b->max_timestamp == -1 &&
           b->producer_id == -1;
}

bool damage_is_marked_fill(const struct batch *b)
{
    return damage_is_fill(b) && (b->attributes & DAMAGE_FILL_MARK) != 0;
}

/* A batch without a producer has no other use for its producer epoch. */
void damage_set_fill_committed(uint8_t fill[static BATCH_HEADER])
{
    store_u16(fill + BATCH_AT_PRODUCER_EPOCH, 0);
    damage_sign_fill(fill);
}

bool damage_is_fill_committed(const struct batch *fill)
{
    return fill->producer_epoch == 0;
}
