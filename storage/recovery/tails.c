/* SPDX-License-Identifier: Apache-2.0
 *
 * Where logs ended, for a broker that is in doubt (store.h). The checkpoint tells it of
 * most. Of a log that it does not know, because a damaged one was passed over, the files
 * do: to say that nothing is left of it would let a shorter log lead. */
#include "proto/base/memory.h"
#include "storage/store/flush/checkpoint.h"
#include "storage/segment/paths.h"
#include "storage/segment/scan.h"
#include "storage/store/store.h"
#include "storage/recovery/store_recover.h"

#include <stdlib.h>
#include <string.h>

struct tails {
    struct disk *disk;
    struct log_tail *list;
    size_t count, capacity;
};

static struct log_tail *add(struct tails *t, struct log_tail tail)
{
    if (t->count == t->capacity) {
        t->capacity = t->capacity ? t->capacity * 2 : 64;
        t->list = must_realloc(t->list, t->capacity * sizeof *t->list);
    }
    t->list[t->count] = tail;
    return &t->list[t->count++];
}

static bool note(void *ctx, uint64_t position, const struct batch *b)
{
    struct log_tail *tail = ctx;

    tail->epoch = b->leader_epoch;
    tail->end = batch_next_offset(b);
    return true;
}

static enum status read_segment(struct disk *d, struct log_tail *tail, int64_t base)
{
    char path[PATH_BYTES];
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    struct scan scan = {.disk = d,
                        .path = path,
                        .base = base,
                        .checksums = true,
                        .visit = note,
                        .ctx = tail};
    enum scan_end end;
    enum status st;

    path_segment(path, &tail->id, base);
    st = disk_call(d, &stat);
    scan.limit = stat.length;
    return st ? st : scan_run(&scan, &end);
}

/* The newest segment below `limit`; -1 if there is none. */
static int64_t newest(const char *names, int64_t limit)
{
    int64_t found = -1, base;
    bool is_index;

    for (; *names != '\0'; names += strlen(names) + 1)
        if (path_parse_segment(names, &base, &is_index) && !is_index && base < limit &&
            base > found)
            found = base;
    return found;
}

/* From the newest segment back to one that has a batch. */
static enum status read_log(struct disk *d, struct log_tail *tail)
{
    char path[PATH_BYTES];
    struct disk_op op = {.kind = DISK_LIST, .path = path};
    int64_t base = INT64_MAX;
    enum status st;

    path_log(path, &tail->id);
    st = disk_call(d, &op);
    if (st)
        return st;
    while (st == STATUS_OK && tail->epoch < 0 && (base = newest(op.names, base)) >= 0) {
        tail->end = tail->end > base ? tail->end : base;
        st = read_segment(d, tail, base);
    }
    free(op.names);
    return st;
}

static enum status read_unknown(struct tails *t, const struct map *known)
{
    struct disk_op op = {.kind = DISK_LIST, .path = PATH_LOGS};
    enum status st = disk_call(t->disk, &op);

    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    for (const char *name = op.names; *name != '\0' && !st; name += strlen(name) + 1) {
        struct log_id id;

        if (path_parse_log(name, &id) && map_get(known, log_id_key(&id)) == NULL)
            st = read_log(t->disk, add(t, (struct log_tail){.id = id, .epoch = -1}));
    }
    free(op.names);
    return st;
}

enum status store_tails(struct disk *d, struct log_tail **tails, size_t *count)
{
    struct tails t = {.disk = d};
    const struct checkpoint_log *l;
    struct map known;
    enum status st;

    map_init(&known);
    st = checkpoint_read(d, CHECKPOINT_COMMON, NULL, &known);
    for (size_t i = 0; (l = map_next(&known, &i)) != NULL;)
        add(&t, (struct log_tail){l->id, epochs_last(&l->epochs), l->state.next});
    if (st == STATUS_OK || st == STATUS_CORRUPT)
        st = read_unknown(&t, &known);
    checkpoint_free(&known);
    *tails = t.list;
    *count = t.count;
    return st;
}
