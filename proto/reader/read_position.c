/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/reader/read_position.h"

#include <string.h>

struct read_position read_position_at(int64_t offset)
{
    return (struct read_position){
        .offset = offset, .known_from = offset, .origin = offset};
}

static void read_position_end_epoch(struct read_position *p)
{
    if (p->older_count == READ_EPOCHS_MAX) {
        p->known_from = p->older[0].end + 1;
        memmove(p->older, p->older + 1, --p->older_count * sizeof *p->older);
    }
    p->older[p->older_count++] = (struct read_epoch){p->offset, p->epoch};
}

void read_position_advance(struct read_position *p, int64_t next, int32_t epoch)
{
    if (next <= p->offset)
        return;
    if (epoch < 0)
        epoch = 0;
    if (epoch != p->epoch)
        read_position_end_epoch(p);
    p->epoch = epoch;
    p->offset = next;
}

int32_t read_position_epoch_at(const struct read_position *p, int64_t offset)
{
    if (offset < p->known_from)
        return 0;
    for (size_t i = 0; i < p->older_count; i++)
        if (offset <= p->older[i].end)
            return p->older[i].epoch;
    return p->epoch;
}

/* Drops the epochs after `epoch`. Returns where the newest one left ends; -1 if none is.
 */
static int64_t read_position_drop_epochs(struct read_position *p, int32_t epoch)
{
    int64_t end = p->offset;

    while (p->epoch <= 0 || p->epoch > epoch) {
        if (p->older_count == 0) {
            p->epoch = epoch > 0 ? epoch : 0;
            return -1;
        }
        p->older_count--;
        p->epoch = p->older[p->older_count].epoch;
        end = p->older[p->older_count].end;
    }
    return end;
}

bool read_position_rewind(struct read_position *p, int32_t epoch, int64_t end,
                          int64_t log_start)
{
    const struct read_epoch before = {p->offset, p->epoch};
    const int64_t ours = read_position_drop_epochs(p, epoch);
    int64_t to = ours >= 0 ? ours : p->origin;

    if (end < to)
        to = end;
    if (to < log_start || epoch <= 0)
        to = log_start > 0 ? log_start : 0;
    if (to > before.end)
        to = before.end;
    /* Nothing that was read is lost. Only an older epoch is worth another question. */
    if (to == before.end && p->epoch >= before.epoch)
        p->epoch = 0;
    p->offset = to;
    for (size_t i = 0; i < p->older_count; i++)
        if (p->older[i].end > to)
            p->older[i].end = to;
    if (p->known_from > to || ours < 0)
        p->known_from = to;
    if (p->origin > to)
        p->origin = to;
    return ours >= 0 || epoch <= 0;
}

struct read_place read_place_at(int64_t offset, int32_t epoch)
{
    return (struct read_place){.offset = offset, .epoch = epoch, .older_end = offset};
}

struct read_position read_place_load(const struct read_place *place)
{
    return (struct read_position){.offset = place->offset,
                                  .epoch = place->epoch,
                                  .older = {{place->older_end, place->older_epoch}},
                                  .older_count = place->older_epoch > 0,
                                  .origin =
                                      place->older_epoch > 0 ? 0 : place->older_end};
}

void read_place_store(struct read_place *place, const struct read_position *at)
{
    const struct read_epoch older =
        at->older_count > 0 ? at->older[at->older_count - 1] : (struct read_epoch){0};

    *place = (struct read_place){.offset = at->offset,
                                 .epoch = at->epoch,
                                 .older_epoch = older.epoch,
                                 .older_end = older.epoch > 0 ? older.end : at->origin};
}

void read_place_advance(struct read_place *place, int64_t next, int32_t epoch)
{
    struct read_position at;

    if (epoch == place->epoch) {
        place->offset = next > place->offset ? next : place->offset;
        return;
    }
    at = read_place_load(place);
    read_position_advance(&at, next, epoch);
    read_place_store(place, &at);
}
