/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/log/log_walk.h"

#include "storage/disk/disk.h"

#include <string.h>

static struct bytes log_walk_rest(const struct log_walk *w, uint64_t position)
{
    return (struct bytes){w->data.data + position, w->data.len - position};
}

static bool log_walk_all_zero(struct bytes b)
{
    return b.len == 0 || (b.data[0] == 0 && memcmp(b.data, b.data + 1, b.len - 1) == 0);
}

/* The checksum does not cover the base offset, so any number may stand there. */
static bool log_walk_has_offsets(const struct batch *b)
{
    return b->base_offset >= 0 && b->last_offset_delta >= 0 &&
           b->base_offset < INT64_MAX - b->last_offset_delta;
}

/* Why no whole batch begins at `position`; NULL if one does. */
static const char *log_walk_parse(const struct log_walk *w, uint64_t position,
                                  struct batch *b)
{
    const struct bytes rest = log_walk_rest(w, position);
    const enum status st = batch_parse(rest, b);

    if (st == STATUS_UNSUPPORTED_FORMAT)
        return "no record batch of format 2";
    if (st)
        return "a batch that is cut off or malformed";
    if (!batch_checksum_ok(b, rest))
        return "a checksum that does not match";
    return log_walk_has_offsets(b) ? NULL : "a batch with an impossible offset";
}

/* The header is looked at first: most candidates then cost no checksum. */
static bool log_walk_is_candidate(const struct log_walk *w, uint64_t position,
                                  struct batch *b)
{
    return batch_parse(log_walk_rest(w, position), b) == STATUS_OK &&
           b->base_offset >= w->base && b->base_offset - w->base <= UINT32_MAX &&
           b->count >= 0 && b->count - 1 <= b->last_offset_delta &&
           log_walk_parse(w, position, b) == NULL;
}

/* The position of the first whole batch behind the damage at `w->position`, or the
 * file's length. */
static uint64_t log_walk_resume(const struct log_walk *w, struct batch *next)
{
    const uint8_t *const start = w->data.data;
    struct batch damaged;

    if (batch_parse(log_walk_rest(w, w->position), &damaged) == STATUS_OK &&
        log_walk_has_offsets(&damaged) &&
        log_walk_is_candidate(w, w->position + damaged.size, next) &&
        next->base_offset == batch_next_offset(&damaged))
        return w->position + damaged.size;
    for (uint64_t at = w->position + 1; at + BATCH_HEADER <= w->data.len; at++) {
        const uint8_t *magic = memchr(start + at + BATCH_AT_MAGIC, BATCH_MAGIC,
                                      w->data.len - at - BATCH_AT_MAGIC);

        if (magic == NULL)
            break;
        at = (uint64_t)(magic - start) - BATCH_AT_MAGIC;
        if (log_walk_is_candidate(w, at, next))
            return at;
    }
    return w->data.len;
}

struct log_walk log_walk_begin(struct bytes data, int64_t base)
{
    return (struct log_walk){.data = data, .base = base, .expected = base};
}

bool log_walk_next(struct log_walk *w, struct log_step *step)
{
    struct batch next = {0};

    if (w->position == w->data.len || log_walk_all_zero(log_walk_rest(w, w->position)))
        return false;
    *step = (struct log_step){
        .position = w->position, .expected = w->expected, .resumes = -1};
    step->fault = log_walk_parse(w, w->position, &step->batch);
    if (step->fault != NULL) {
        w->position = log_walk_resume(w, &next);
        if (w->position < w->data.len)
            step->resumes = next.base_offset;
        return true;
    }
    step->has_batch = true;
    if (step->batch.base_offset < w->expected)
        step->fault = "a batch whose offset goes backwards";
    w->position += step->batch.size;
    w->expected = batch_next_offset(&step->batch);
    return true;
}

bool log_walk_ends_unwritten(struct bytes data)
{
    const size_t tail = data.len % DISK_ALIGN;

    return data.len > tail && tail > 0 &&
           log_walk_all_zero((struct bytes){data.data + data.len - tail, tail});
}
