/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes a data directory: copies to the quarantine first, then the new metadata or the
 * removal of the old. Each step is durable before the next begins. */
#include "broker/core/recovery/recovery_inner.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/quorum/vote_file.h"
#include "proto/base/check.h"
#include "storage/segment/paths.h"
#include "storage/store/deletion/quarantine.h"
#include "storage/machine/snapshot.h"
#include "storage/recovery/store_recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct rewrite_path {
    char text[512];
};

static struct rewrite_path rewrite_path_in(const char *dir, const char *name)
{
    struct rewrite_path path;

    snprintf(path.text, sizeof path.text, "%.240s/%.255s", dir, name);
    return path;
}

/* ---- the quarantine ---- */

/* A log's folder. Its name does not begin with a time, so it never expires. */
static struct rewrite_path rewrite_folder(const char *prefix, const struct log_id *id)
{
    struct rewrite_path folder;
    char log[PATH_BYTES];

    path_log(log, id);
    snprintf(folder.text, sizeof folder.text, "%s-%s", prefix, log + sizeof PATH_LOGS);
    return folder;
}

static enum status rewrite_make_dir(struct disk *d, const char *path)
{
    return disk_call(d, &(struct disk_op){.kind = DISK_MAKE_DIR, .path = path});
}

/* Chooses a prefix that no earlier run has used, by creating the metadata's folder. */
static enum status rewrite_claim_prefix(const struct recovery_directory *dir,
                                        char prefix[static RECOVERY_PREFIX])
{
    enum status st = rewrite_make_dir(dir->disk, QUARANTINE_DIR);
    unsigned serial = 0;

    if (st == STATUS_OK || st == STATUS_EXISTS)
        st = disk_sync_dir(dir->disk, ".");
    if (st)
        return st;
    do {
        snprintf(prefix, RECOVERY_PREFIX, QUARANTINE_DIR "/recover-%" PRId64 "-%u",
                 dir->wall_ms, ++serial);
        st = rewrite_make_dir(dir->disk,
                              rewrite_folder(prefix, &recovery_metadata.id).text);
    } while (st == STATUS_EXISTS);
    return st;
}

static enum status rewrite_copy_file(struct disk *d, const char *path, const char *folder,
                                     const char *name)
{
    uint8_t *data;
    size_t len;
    enum status st = disk_read_all(d, path, SIZE_MAX, &data, &len);

    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    st = disk_replace(d, folder, rewrite_path_in(folder, name).text, data, len);
    free(data);
    return st;
}

/* Copies the files of `from` whose names begin with `start`. */
static enum status rewrite_copy_files(struct disk *d, const char *from, const char *start,
                                      const char *folder)
{
    struct disk_op list = {.kind = DISK_LIST, .path = from};
    enum status st = disk_call(d, &list);

    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    for (const char *name = list.names; *name != '\0' && !st; name += strlen(name) + 1)
        if (strncmp(name, start, strlen(start)) == 0 && strstr(name, ".tmp") == NULL)
            st = rewrite_copy_file(d, rewrite_path_in(from, name).text, folder, name);
    free(list.names);
    return st;
}

static enum status rewrite_copy_machine(struct disk *d, const char *prefix,
                                        const struct recovery_machine *m)
{
    const struct rewrite_path folder = rewrite_folder(prefix, &m->id);
    enum status st = rewrite_make_dir(d, folder.text);
    char log[PATH_BYTES], snapshots[INTERNAL_MACHINE_NAME + 1];

    snprintf(snapshots, sizeof snapshots, "%s-", m->name);
    path_log(log, &m->id);
    if (st == STATUS_OK || st == STATUS_EXISTS)
        st = disk_sync_dir(d, QUARANTINE_DIR);
    if (!st)
        st = rewrite_copy_files(d, log, "", folder.text);
    return st ? st : rewrite_copy_files(d, SNAPSHOT_DIR, snapshots, folder.text);
}

/* Replays the journal, so that segment files are complete, and copies the metadata. */
static enum status rewrite_begin(const struct recovery_directory *dir,
                                 char prefix[static RECOVERY_PREFIX],
                                 char why[static 256])
{
    struct store_recovery replayed;
    enum status st = store_recover(dir->disk, &replayed, why);

    if (!st)
        st = rewrite_claim_prefix(dir, prefix);
    if (!st)
        st = rewrite_copy_machine(dir->disk, prefix, &recovery_metadata);
    if (!st)
        st = rewrite_copy_file(dir->disk, VOTE_FILE,
                               rewrite_folder(prefix, &recovery_metadata.id).text,
                               VOTE_FILE);
    return st;
}

/* Replaces a vote file that is missing or damaged, which would keep the broker from
 * starting. */
static enum status rewrite_repair_vote(struct disk *d)
{
    struct vote_file file;
    struct raft_state state;
    enum status st = vote_file_open(&file, d, &state, true);

    if (st == STATUS_CORRUPT && !(st = disk_remove(d, VOTE_FILE)))
        st = vote_file_open(&file, d, &state, true);
    if (!st)
        vote_file_close(&file);
    return st;
}

static enum status rewrite_finish(const struct recovery_directory *dir, enum status st,
                                  char why[static 256])
{
    if (st && why[0] == '\0')
        snprintf(why, 256, "the directory cannot be rewritten: %s; repeat the command",
                 disk_why(dir->disk, st));
    return st;
}

/* ---- rebuilding ---- */

struct rewrite_snapshot {
    struct snapshot_write write;
    struct image trial;
    enum status status;
    bool is_done;
};

static enum status rewrite_verify_record(struct snapshot_write *w,
                                         const struct bytes *record)
{
    struct rewrite_snapshot *s = container_of(w, struct rewrite_snapshot, write);

    return record != NULL ? image_apply(&s->trial, -1, *record, NULL) : STATUS_OK;
}

static void rewrite_on_snapshot_written(struct snapshot_write *w, enum status status)
{
    struct rewrite_snapshot *s = container_of(w, struct rewrite_snapshot, write);

    s->status = status;
    s->is_done = true;
}

/* The file's rename commits the recovery: a start takes the newest snapshot, and replaces
 * a log that ends before it. */
static enum status rewrite_write_snapshot(struct disk *d, struct bytes content)
{
    struct rewrite_snapshot s = {
        .write = {.verify = rewrite_verify_record, .done = rewrite_on_snapshot_written}};
    enum status st = rewrite_make_dir(d, SNAPSHOT_DIR);

    if (st == STATUS_OK || st == STATUS_EXISTS)
        st = disk_sync_dir(d, ".");
    if (st)
        return st;
    image_init(&s.trial);
    snapshot_write(&s.write, d, recovery_metadata.name, content);
    while (!s.is_done)
        disk_poll(d, true);
    image_release(&s.trial);
    return s.status;
}

static enum status rewrite_move_log(struct disk *d, const char *prefix,
                                    const struct log_id *id)
{
    const struct rewrite_path folder = rewrite_folder(prefix, id);
    char log[PATH_BYTES];
    enum status st;

    path_log(log, id);
    st = disk_call(
        d, &(struct disk_op){.kind = DISK_RENAME, .path = log, .path2 = folder.text});
    return st == STATUS_NOT_FOUND ? STATUS_OK : st;
}

/* The store learns of the removal only once the files are durably elsewhere. */
static enum status rewrite_move_unknown_logs(const struct recovery *r, const char *prefix)
{
    struct disk *d = r->dir.disk;
    struct store *store;
    enum status st = STATUS_OK;
    size_t moved = 0;

    for (size_t i = 0; i < r->tail_count && !st; i++) {
        if (r->tails[i].end == 0 || !recovery_is_unknown_log(r, &r->tails[i].id))
            continue;
        st = rewrite_move_log(d, prefix, &r->tails[i].id);
        moved++;
    }
    if (st || moved == 0)
        return st;
    st = disk_sync_dir(d, QUARANTINE_DIR);
    if (!st)
        st = disk_sync_dir(d, PATH_LOGS);
    if (!st)
        st = recovery_open_store(&r->dir, &store);
    if (st)
        return st;
    for (size_t i = 0; i < r->tail_count; i++)
        if (r->tails[i].end > 0 && recovery_is_unknown_log(r, &r->tails[i].id))
            store_log_discard(store, r->tails[i].id);
    return store_close(store);
}

enum status recovery_rebuild(const struct recovery *r,
                             struct recovery_survivors survivors,
                             char prefix[static RECOVERY_PREFIX], char why[static 256])
{
    struct writer snapshot;
    enum status st = recovery_make_snapshot(r, survivors, &snapshot);

    snprintf(why, 256, "%s",
             st == STATUS_TOO_MANY ? "an epoch or id is too high for another recovery"
                                   : "");
    if (!st)
        st = rewrite_begin(&r->dir, prefix, why);
    if (!st)
        st = rewrite_write_snapshot(r->dir.disk,
                                    (struct bytes){snapshot.data, snapshot.len});
    if (!st)
        st = rewrite_repair_vote(r->dir.disk);
    if (!st)
        st = rewrite_move_unknown_logs(r, prefix);
    writer_release(&snapshot);
    return rewrite_finish(&r->dir, st, why);
}

/* ---- joining ---- */

struct rewrite_sweep {
    struct snapshot_sweep sweep;
    enum status status;
    bool is_done;
};

/* The file has a copy in the quarantine. */
static void rewrite_on_snapshot_removed(struct snapshot_sweep *s,
                                        const struct snapshot_file *file,
                                        const char *path)
{
}

static void rewrite_on_swept(struct snapshot_sweep *sweep, enum status status)
{
    struct rewrite_sweep *s = container_of(sweep, struct rewrite_sweep, sweep);

    s->status = status == STATUS_NOT_FOUND ? STATUS_OK : status;
    s->is_done = true;
}

static enum status rewrite_remove_snapshots(struct disk *d, const char *name)
{
    struct rewrite_sweep s = {.sweep = {.name = name,
                                        .before = INT64_MAX,
                                        .removed = rewrite_on_snapshot_removed,
                                        .done = rewrite_on_swept}};

    snapshot_sweep(&s.sweep, d);
    while (!s.is_done)
        disk_poll(d, true);
    return s.status;
}

/* The logs go first: a snapshot opens without a log, but a trimmed log does not open
 * without a snapshot. */
static enum status rewrite_remove_machines(const struct recovery_directory *dir,
                                           const struct recovery_machine *machines,
                                           size_t count, char why[static 256])
{
    struct store_recovery replayed;
    struct store *store;
    enum status st = recovery_open_store(dir, &store);

    if (st)
        return st;
    for (size_t i = 0; i < count; i++)
        store_log_discard(store, machines[i].id);
    st = store_close(store);
    if (!st) /* a store opens only after a recovery */
        st = store_recover(dir->disk, &replayed, why);
    for (size_t i = 0; !st && i < count; i++)
        st = rewrite_remove_snapshots(dir->disk, machines[i].name);
    return st;
}

static enum status rewrite_drop_groups(const struct recovery_directory *dir,
                                       const char *prefix, char why[static 256])
{
    char names[INTERNAL_PARTITIONS][INTERNAL_MACHINE_NAME];
    struct recovery_machine machines[INTERNAL_PARTITIONS];
    enum status st = STATUS_OK;

    for (int32_t i = 0; !st && i < INTERNAL_PARTITIONS; i++) {
        machines[i] = (struct recovery_machine){.id.partition = i, .name = names[i]};
        memcpy(machines[i].id.topic, internal_groups.id->id, sizeof machines[i].id.topic);
        internal_machine_name(&internal_groups, i, names[i]);
        st = rewrite_copy_machine(dir->disk, prefix, &machines[i]);
    }
    return st ? st : rewrite_remove_machines(dir, machines, INTERNAL_PARTITIONS, why);
}

/* The metadata goes last: while it is there, the broker refuses the other history. */
enum status recovery_join(const struct recovery_directory *dir, bool drops_groups,
                          char prefix[static RECOVERY_PREFIX], char why[static 256])
{
    enum status st = rewrite_begin(dir, prefix, why);

    if (!st && drops_groups)
        st = rewrite_drop_groups(dir, prefix, why);
    if (!st)
        st = rewrite_remove_machines(dir, &recovery_metadata, 1, why);
    if (!st)
        st = rewrite_repair_vote(dir->disk);
    return rewrite_finish(dir, st, why);
}
