/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/recovery/recover.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/journal/journal_format.h"
#include "storage/segment/paths.h"
#include "storage/recovery/store_recover.h"
#include "storage/store/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NAME_BYTES = 40 };

/* The shards' numbers of which there are journals or checkpoints. */
struct numbers {
    unsigned *list;
    size_t count;
};

struct inventory {
    struct numbers journals;
    struct numbers checkpoints;
    struct numbers copies; /* of them; more if an older broker ran in between */
};

static void add_number(struct numbers *n, unsigned number)
{
    n->list = must_realloc(n->list, (n->count + 1) * sizeof *n->list);
    n->list[n->count++] = number;
}

static enum status take_inventory(struct disk *d, struct inventory *out)
{
    struct disk_op list = {.kind = DISK_LIST, .path = "."};
    enum status st = disk_call(d, &list);
    unsigned number;

    *out = (struct inventory){0};
    if (st)
        return st;
    for (const char *name = list.names; *name != '\0'; name += strlen(name) + 1) {
        char copied[NAME_BYTES];
        size_t len = strlen(name), end = strlen(CHECKPOINT_COPY);

        if (len > end && len < NAME_BYTES &&
            strcmp(name + len - end, CHECKPOINT_COPY) == 0) {
            snprintf(copied, sizeof copied, "%.*s", (int)(len - end), name);
            if (path_parse_number(copied, CHECKPOINT_COMMON, &number))
                add_number(&out->copies, number);
        }
        if (path_parse_number(name, "journal", &number))
            add_number(&out->journals, number);
        if (path_parse_number(name, CHECKPOINT_COMMON, &number))
            add_number(&out->checkpoints, number);
    }
    free(list.names);
    return STATUS_OK;
}

static void journal_dir(char out[static NAME_BYTES], unsigned number)
{
    snprintf(out, NAME_BYTES, "journal-%u", number);
}

static enum status has_files(struct disk *d, const char *dir, bool *has)
{
    struct disk_op list = {.kind = DISK_LIST, .path = dir};
    enum status st = disk_call(d, &list);
    uint32_t number;

    *has = false;
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    for (const char *name = list.names; *name != '\0'; name += strlen(name) + 1)
        *has |= journal_name_parse(name, &number);
    free(list.names);
    return STATUS_OK;
}

/* A shard that has written a checkpoint has a journal, which may lie on a disk of its
 * own. Without it what was acknowledged last would be gone, and nobody would know. */
static enum status find_journals(struct disk *d, const struct inventory *v,
                                 char why[static 256])
{
    enum status st = STATUS_OK;
    char dir[NAME_BYTES];
    bool has = true;

    for (size_t i = 0; i < v->checkpoints.count && st == STATUS_OK && has; i++) {
        journal_dir(dir, v->checkpoints.list[i]);
        st = has_files(d, dir, &has);
    }
    if (st || has)
        return st;
    snprintf(why, 256, "%s holds no journal, but it had one before: is its disk mounted?",
             dir);
    return STATUS_CORRUPT;
}

static void checkpoint_path(char out[static NAME_BYTES], unsigned number)
{
    snprintf(out, NAME_BYTES, CHECKPOINT_COMMON "-%u", number);
}

static enum status read_one(struct recover *r, const char *path, unsigned shard,
                            enum checkpoint_age age)
{
    char dir[NAME_BYTES];
    uint64_t epoch;
    enum status st;

    journal_dir(dir, shard);
    st = checkpoint_epoch(r->disk, dir, &epoch);
    return st ? st
              : checkpoint_read_either(r->disk, path, epoch, age, &r->states, &r->notes);
}

/* One that is damaged together with its copy (STATUS_CORRUPT) is passed over: the logs it
 * spoke of are read instead. */
static enum status read_shards_checkpoints(struct recover *r, const struct inventory *v,
                                           bool *lost)
{
    enum status st = STATUS_OK;
    char path[NAME_BYTES];

    *lost = false;
    for (size_t i = 0; i < v->checkpoints.count && st == STATUS_OK; i++) {
        checkpoint_path(path, v->checkpoints.list[i]);
        st = read_one(r, path, v->checkpoints.list[i], CHECKPOINT_OF_SHARD);
        *lost |= st == STATUS_CORRUPT;
        if (st == STATUS_CORRUPT)
            st = STATUS_OK;
    }
    return st;
}

/* The shards' are newer than the common one. Where one of them is lost, what the common
 * one says of its logs is out of date, and nobody knows which they are: only what other
 * shards say can still be believed. */
static enum status read_checkpoints(struct recover *r, const struct inventory *v,
                                    struct store_recovery *out)
{
    enum status st = read_one(r, CHECKPOINT_COMMON, 0, CHECKPOINT_OF_COMMON);
    bool lost;

    out->checkpoint_lost = st == STATUS_CORRUPT;
    if (st == STATUS_OK || st == STATUS_CORRUPT)
        st = read_shards_checkpoints(r, v, &lost);
    if (st || !lost)
        return st;
    MARK("recovery without a damaged checkpoint");
    out->checkpoint_lost = true;
    checkpoint_free(&r->states);
    map_init(&r->states);
    return read_shards_checkpoints(r, v, &lost);
}

static enum status look_only(void *ctx, const struct journal_frame *f)
{
    return recover_frame_is_valid(f) ? STATUS_OK : STATUS_CORRUPT;
}

/* All journals are read once before the first of them is repeated: damage must be known
 * before anything is changed. */
static enum status look_at_journals(const struct recover *r, const struct inventory *v,
                                    struct store_recovery *out, char why[static 256])
{
    enum status st = STATUS_OK;
    char dir[NAME_BYTES];

    for (size_t i = 0; i < v->journals.count && st == STATUS_OK; i++) {
        struct journal_replay_result result;

        journal_dir(dir, v->journals.list[i]);
        st = journal_replay(r->disk, dir, look_only, NULL, &result, why);
        if (st == STATUS_CORRUPT && why[0] == '\0')
            snprintf(why, 256, "%s: group %llu of the replay holds an invalid frame", dir,
                     (unsigned long long)result.groups);
        if (st == STATUS_OK && result.torn)
            cleanup_report(&r->observer, &(struct cleanup){.reason = CLEANUP_TORN_JOURNAL,
                                                           .path = dir});
        out->journals++;
        out->groups += result.groups;
        out->frames += result.frames;
        out->bytes += result.bytes;
        out->torn += result.torn;
    }
    return st;
}

static enum status repeat(void *ctx, const struct journal_frame *f)
{
    return recover_frame(ctx, f);
}

static enum status repeat_journals(struct recover *r, const struct inventory *v,
                                   char why[static 256])
{
    enum status st = STATUS_OK;
    char dir[NAME_BYTES];

    for (size_t i = 0; i < v->journals.count && st == STATUS_OK; i++) {
        struct journal_replay_result result;

        journal_dir(dir, v->journals.list[i]);
        st = journal_replay(r->disk, dir, repeat, r, &result, why);
    }
    return st ? st : recover_finish(r);
}

/* The directory may have a newer format than its checkpoints, or none of them yet. Format
 * 1 has no place for transactions. */
static unsigned recover_checkpoint_format(const struct recover *r)
{
    const struct checkpoint_log *l;

    for (size_t i = 0; (l = map_next(&r->states, &i));)
        if (producers_transactions(l->producers) != NULL)
            return STORE_FORMAT_NEWEST;
    return r->notes.format;
}

/* The copy first, as it may stand in for what is written next. */
static enum status write_checkpoint(struct recover *r)
{
    struct writer w = writer_growing();
    struct checkpoint_log *l;
    uint64_t epoch;
    size_t len;
    enum status st = checkpoint_epoch(r->disk, "journal-0", &epoch);

    checkpoint_begin(&w, recover_checkpoint_format(r));
    for (size_t i = 0; (l = map_next(&r->states, &i));) {
        if (l->state.committed > l->state.next) /* the end was torn or damaged */
            l->state.committed = l->state.next;
        if (!l->unread)
            checkpoint_add(&w, &l->id, &l->state, &l->epochs, l->producers);
    }
    checkpoint_finish(&w);
    len = w.len;
    checkpoint_end_copy(&w, epoch);
    if (st == STATUS_OK)
        st = writer_status(&w);
    if (st == STATUS_OK)
        st = disk_replace(r->disk, ".", CHECKPOINT_COMMON CHECKPOINT_COPY, w.data, w.len);
    if (st == STATUS_OK)
        st = disk_replace(r->disk, ".", CHECKPOINT_COMMON, w.data, len);
    writer_release(&w);
    return st;
}

static enum status remove_all(struct disk *d, const struct numbers *n, const char *end)
{
    enum status st = STATUS_OK;
    char path[NAME_BYTES];

    for (size_t i = 0; i < n->count && st == STATUS_OK; i++) {
        struct disk_op op = {.kind = DISK_REMOVE, .path = path};

        snprintf(path, sizeof path, CHECKPOINT_COMMON "-%u%s", n->list[i], end);
        st = disk_call(d, &op);
    }
    return st;
}

/* From here on only the common checkpoint counts. The shards' are removed before the
 * journals are emptied: a crash in between finds journals that explain everything. */
static enum status clear_away(struct disk *d, const struct inventory *v)
{
    enum status st = remove_all(d, &v->copies, CHECKPOINT_COPY);
    char path[NAME_BYTES];

    if (st == STATUS_OK)
        st = remove_all(d, &v->checkpoints, "");
    if (st == STATUS_OK)
        st = disk_sync_dir(d, ".");
    for (size_t i = 0; i < v->journals.count && st == STATUS_OK; i++) {
        journal_dir(path, v->journals.list[i]);
        st = journal_retire(d, path);
    }
    return st;
}

enum status recover_doubt(struct disk *d)
{
    return disk_replace(d, ".", STORE_DOUBT, "", 0);
}

static enum status note_doubt(struct disk *d, struct store_recovery *out)
{
    struct disk_op stat = {.kind = DISK_STAT, .path = STORE_DOUBT};
    enum status st = disk_call(d, &stat);

    out->doubtful = st == STATUS_OK || out->torn > 0;
    if (st != STATUS_NOT_FOUND)
        return st;
    return out->torn > 0 ? recover_doubt(d) : STATUS_OK;
}

enum status store_recover(struct disk *d, struct store_recovery *out,
                          char why[static 256])
{
    return store_recover_observed(d, (struct cleanup_observer){0}, out, why);
}

enum status store_recover_observed(struct disk *d, struct cleanup_observer observer,
                                   struct store_recovery *out, char why[static 256])
{
    struct disk_op logs = {.kind = DISK_MAKE_DIR, .path = PATH_LOGS};
    struct inventory v;
    struct recover r;
    enum status st;

    *out = (struct store_recovery){0};
    why[0] = '\0';
    recover_init(&r, d);
    r.observer = observer;
    st = take_inventory(d, &v);
    if (st == STATUS_OK)
        st = find_journals(d, &v, why);
    if (st == STATUS_OK)
        st = read_checkpoints(&r, &v, out);
    out->checkpoint_damaged = r.notes.damaged;
    if (st == STATUS_UNSUPPORTED_VERSION)
        snprintf(why, 256, "a newer broker wrote this directory's checkpoint");
    if (st == STATUS_OK)
        st = look_at_journals(&r, &v, out, why);
    if (st == STATUS_OK)
        st = note_doubt(d, out);
    if (st == STATUS_OK &&
        (out->frames > 0 || v.checkpoints.count > 0 || out->checkpoint_damaged)) {
        st = disk_call(d, &logs);
        if (st == STATUS_OK || st == STATUS_EXISTS)
            st = repeat_journals(&r, &v, why);
        if (st == STATUS_OK)
            st = write_checkpoint(&r);
        if (st == STATUS_OK)
            st = clear_away(d, &v);
    }
    out->doubtful |= r.doubtful;
    out->logs = r.states.count;
    recover_release(&r);
    free(v.journals.list);
    free(v.checkpoints.list);
    free(v.copies.list);
    if (st != STATUS_OK && why[0] == '\0')
        snprintf(why, 256, "recovery of the data directory failed: %s", disk_why(d, st));
    return st;
}
