/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/rot.h"

#include "broker/core/quorum/quorum_inner.h"
#include "proto/base/memory.h"
#include "storage/store/flush/checkpoint.h"
#include "storage/journal/journal_format.h"
#include "storage/segment/paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SPOT_PATH = 2 * PATH_BYTES, TRIES = 64 };

/* A run of bytes of which one may turn. */
struct spot {
    char path[SPOT_PATH];
    uint64_t at, length;
    journal_seq sequence; /* of a group; 0: this is none */
};

struct spots {
    struct spot *all;
    size_t count;
};

static void spot_add(struct spots *s, const struct spot *spot)
{
    s->all = must_realloc(s->all, (s->count + 1) * sizeof *s->all);
    s->all[s->count++] = *spot;
}

/* The names in a directory, each with its NUL, an empty one at the end; NULL if there is
 * no such directory. The caller frees them. */
static char *names_in(struct sim_broker *b, const char *path)
{
    struct disk_op list = {.kind = DISK_LIST, .path = path};

    if (b->life != BROKER_DOWN) /* a poll would run the broker's completions */
        return simdisk_peek_names(b->disk, path);
    return disk_call(simdisk_disk(b->disk), &list) ? NULL : list.names;
}

/* ---- journals -----------------------------------------------------------------------
 */

/* What is found in one journal, in the order in which it lies there; files of older
 * epochs do not count. */
struct groups {
    struct spots spots;
    uint64_t epoch;
    journal_seq durable, released;
};

static void take_groups(struct groups *g, const char *path, const uint8_t *data,
                        uint64_t length)
{
    struct journal_file_header file;
    struct journal_group_header h;

    if (length < JOURNAL_HEADER || !journal_file_header_read(data, &file) ||
        file.epoch < g->epoch)
        return;
    if (file.epoch > g->epoch)
        g->spots.count = 0, g->durable = g->released = 0;
    g->epoch = file.epoch;
    if (g->released < file.released)
        g->released = file.released;
    for (uint64_t at = JOURNAL_HEADER; at + JOURNAL_GROUP_HEADER <= length;
         at += DISK_ALIGN) {
        struct spot spot = {.at = at};

        if (!journal_group_header_read(data + at, length - at, &h) ||
            h.generation != file.generation || !journal_group_checks(data + at, &h))
            continue;
        if (g->durable < h.durable)
            g->durable = h.durable;
        snprintf(spot.path, sizeof spot.path, "%s", path);
        spot.length = h.length;
        spot.sequence = h.sequence;
        spot_add(&g->spots, &spot);
    }
}

static struct groups all_groups(struct sim_broker *b, unsigned shard)
{
    struct groups g = {0};
    char dir[24], *names;

    snprintf(dir, sizeof dir, "journal-%u", shard);
    names = names_in(b, dir);
    for (const char *n = names; n != NULL && *n != '\0'; n += strlen(n) + 1) {
        char path[SPOT_PATH];
        uint32_t number;
        uint64_t length;
        const uint8_t *data;

        snprintf(path, sizeof path, "%s/%s", dir, n);
        data = simdisk_peek(b->disk, path, &length);
        if (journal_name_parse(n, &number) && data != NULL)
            take_groups(&g, path, data, length);
    }
    free(names);
    return g;
}

static void find_groups(struct sim_broker *b, unsigned shard, struct spots *out)
{
    struct groups g = all_groups(b, shard);

    for (size_t i = 0; i < g.spots.count; i++)
        if (g.spots.all[i].sequence >= g.released && g.spots.all[i].sequence <= g.durable)
            spot_add(out, &g.spots.all[i]);
    free(g.spots.all);
}

/* ---- other files ---------------------------------------------------------------------
 */

static void find_file(struct sim_broker *b, const char *path, struct spots *out)
{
    struct spot spot = {0};

    snprintf(spot.path, sizeof spot.path, "%s", path);
    if (simdisk_peek(b->disk, spot.path, &spot.length) != NULL && spot.length > 0)
        spot_add(out, &spot);
}

static void find_checkpoints(struct sim_broker *b, struct spots *out)
{
    char *names = names_in(b, ".");

    for (const char *n = names; n != NULL && *n != '\0'; n += strlen(n) + 1)
        if (strncmp(n, CHECKPOINT_COMMON, strlen(CHECKPOINT_COMMON)) == 0)
            find_file(b, n, out);
    free(names);
}

static void find_files_of(struct sim_broker *b, const struct log_id *id, bool indexes,
                          struct spots *out)
{
    char dir[PATH_BYTES], *names;

    path_log(dir, id);
    names = names_in(b, dir);
    for (const char *n = names; n != NULL && *n != '\0'; n += strlen(n) + 1) {
        char path[SPOT_PATH];
        int64_t base;
        bool is_index;

        snprintf(path, sizeof path, "%s/%s", dir, n);
        if (path_parse_segment(n, &base, &is_index) && is_index == indexes)
            find_file(b, path, out);
    }
    free(names);
}

/* Segments, or their indexes. */
static void find_log_files(struct sim_broker *b, bool indexes, struct spots *out)
{
    char *names = names_in(b, PATH_LOGS);

    for (const char *n = names; n != NULL && *n != '\0'; n += strlen(n) + 1) {
        struct log_id id;

        if (path_parse_log(n, &id))
            find_files_of(b, &id, indexes, out);
    }
    free(names);
}

/* ---- turning ------------------------------------------------------------------------
 */

/* Preferably where something was written: files are made longer than what is in them. */
static uint64_t place_in(struct sim_broker *b, const struct spot *spot)
{
    uint64_t length, at = spot->at;
    const uint8_t *data = simdisk_peek(b->disk, spot->path, &length);

    for (int i = 0; i < TRIES; i++) {
        at = spot->at + prng_below(&b->random, spot->length);
        if (data[at] != 0)
            break;
    }
    return at;
}

bool rot_disk(struct sim_broker *b, int64_t what)
{
    struct spots spots = {0};
    const struct spot *spot;
    uint64_t at;

    switch (what % 8) {
    case 0:
    case 1:
    case 2: find_groups(b, (unsigned)(what / 8 % b->swarm->shards), &spots); break;
    case 3: find_log_files(b, true, &spots); break;
    case 4: find_checkpoints(b, &spots); break;
    default: find_log_files(b, false, &spots);
    }
    if (spots.count == 0)
        return false;
    spot = &spots.all[prng_below(&b->random, spots.count)];
    at = place_in(b, spot);
    simdisk_flip(b->disk, spot->path, at, (uint8_t)(1u << (what / 16 % 8)));
    b->rotten = b->was_damaged = true;
    note(b->world, b->number + 1, "rots", what % 8, (int64_t)spot->sequence, (int64_t)at);
    if (b->world->loud)
        printf("%*s%s, byte %llu\n", 33, "", spot->path, (unsigned long long)at);
    free(spots.all);
    return true;
}

bool rot_segment(struct sim_broker *b, int64_t what)
{
    return rot_disk(b, what | 7);
}

/* Narrows the spot of a whole segment file to the batch that begins at `offset`. */
static bool rot_find_batch(struct sim_broker *b, struct spot *spot, int64_t offset)
{
    uint64_t length;
    const uint8_t *data = simdisk_peek(b->disk, spot->path, &length);
    struct batch batch;

    for (spot->at = 0; spot->at < length; spot->at += batch.size) {
        if (batch_parse((struct bytes){data + spot->at, length - spot->at}, &batch))
            return false;
        spot->length = batch.size;
        if (batch.base_offset == offset)
            return true;
    }
    return false;
}

bool rot_batch(struct sim_broker *b, const struct log_id *id, int64_t offset)
{
    struct spots files = {0};
    bool found = false;

    find_files_of(b, id, false, &files);
    for (size_t i = 0; i < files.count && !found; i++) {
        struct spot *spot = &files.all[i];

        found = rot_find_batch(b, spot, offset);
        if (!found)
            continue;
        spot->at += prng_below(&b->random, spot->length);
        simdisk_flip(b->disk, spot->path, spot->at, 1);
        b->was_damaged = true;
        note(b->world, b->number + 1, "batch rots", id->partition, offset,
             (int64_t)spot->at);
    }
    free(files.all);
    return found;
}

static bool rot_tail_is_ruined(struct sim_broker *b, const struct log_id *id)
{
    struct spots files = {0};
    const char *newest = "";
    bool is_ruined;

    find_files_of(b, id, false, &files);
    for (size_t i = 0; i < files.count; i++)
        if (strcmp(files.all[i].path, newest) > 0)
            newest = files.all[i].path;
    is_ruined = files.count > 0 && simdisk_is_ruined(b->disk, newest);
    free(files.all);
    return is_ruined;
}

void rot_each_ruined_tail(struct sim_broker *b,
                          void (*lost)(void *ctx, const struct log_id *id), void *ctx)
{
    char *names = simdisk_peek_names(b->disk, PATH_LOGS);
    struct log_id id;

    for (const char *n = names; n != NULL && *n != '\0'; n += strlen(n) + 1)
        if (path_parse_log(n, &id) && !log_id_equal(&id, &metadata_log_id) &&
            rot_tail_is_ruined(b, &id))
            lost(ctx, &id);
    free(names);
}

/* ---- the newest group ---------------------------------------------------------------
 */

static bool is_records(const struct journal_frame *f)
{
    return f->kind == JOURNAL_APPEND || (f->kind == JOURNAL_PLACED && f->payload.len > 0);
}

/* Its frames, if all of them are records of partitions. */
static bool holds_records(const uint8_t *group, uint64_t length,
                          void (*each)(void *ctx, const struct log_id *id), void *ctx)
{
    struct bytes left = {group + JOURNAL_GROUP_HEADER, length - JOURNAL_GROUP_HEADER};
    struct journal_frame f;

    while (left.len > 0) {
        if (journal_frame_read(&left, &f) || !is_records(&f) ||
            memcmp(f.log.topic, metadata_log_id.topic, sizeof f.log.topic) == 0)
            return false;
        if (each != NULL)
            each(ctx, &f.log);
    }
    return true;
}

bool rot_newest(struct sim_broker *b, unsigned shard,
                void (*lost)(void *ctx, const struct log_id *id), void *ctx)
{
    struct groups g = all_groups(b, shard);
    const struct spot *newest = NULL;
    const uint8_t *data;
    uint64_t length;
    bool torn = false;

    for (size_t i = 0; i < g.spots.count; i++)
        if (newest == NULL || g.spots.all[i].sequence > newest->sequence)
            newest = &g.spots.all[i];
    if (newest != NULL) {
        data = simdisk_peek(b->disk, newest->path, &length) + newest->at;
        torn = holds_records(data, newest->length, NULL, NULL) &&
               holds_records(data, newest->length, lost, ctx) &&
               simdisk_flip(
                   b->disk, newest->path,
                   newest->at + JOURNAL_GROUP_HEADER +
                       prng_below(&b->random, newest->length - JOURNAL_GROUP_HEADER),
                   1);
        b->was_damaged |= torn;
        note(b->world, b->number + 1, "tears", torn, (int64_t)newest->sequence, 0);
    }
    free(g.spots.all);
    return torn;
}
