/* SPDX-License-Identifier: Apache-2.0
 *
 * What a broker removes on its own judgement is kept in `quarantine/`, one folder for
 * each removal, with ordinary segment or snapshot files in it:
 *
 *     quarantine/<wall ms>-<shard>-<serial>-<reason>-<topic id>-<partition>/
 *
 * The broker never reads these files. A folder is removed after
 * store_options.quarantine_ms, or earlier, oldest first, when the disk is nearly full.
 *
 * The outcome is reported through store_options.on_deletion. A failure of the quarantine
 * does not hold up the removal: a replica must be able to follow its leader on a full
 * disk. */
#pragma once

#include "storage/segment/deletion.h"
#include "storage/store/store.h"

#define QUARANTINE_DIR "quarantine"

/* Before log_truncate(log, from): copies the records from `from` to the log's end. False
 * until the copy is durable or has failed; call again. Records that cannot be read are
 * left out, and that is reported. */
bool quarantine_tail(struct log *log, int64_t from, enum deletion_reason reason);

/* Before log_trim(log, end), at a segment's end: gives the files before `end` a second
 * name in the quarantine. Returns the offset up to which that is durable or has failed;
 * call again for the rest. */
int64_t quarantine_segments(struct log *log, int64_t end, enum deletion_reason reason);

/* Before store_log_delete or store_log_restart: false until all of the log is durable in
 * its segment files, unless these cannot be written; call again. After true the caller
 * must delete or restart the log at once, and its directory goes to the quarantine, also
 * if the process crashes first. */
bool quarantine_log(struct log *log, enum deletion_reason reason);

/* The same without a wait: records that are not in segment files yet are not kept. */
void quarantine_log_files(struct log *log, enum deletion_reason reason);

/* As store_log_delete, for a log whose records other brokers have, unless their disks
 * have just been lost. The caller must not use the log again. It goes to the quarantine
 * after the next checkpoint, or when its id is opened again; a crash before that leaves
 * it in place. Such a copy (DELETION_SURPLUS) is kept for an hour at most, and only while
 * a third of the disk is free beyond the reserve. */
void quarantine_surplus_log(struct log *log);

/* As store_log_discard, but the files go to the quarantine. */
void quarantine_unopened_log(struct store *s, struct log_id id,
                             enum deletion_reason reason);

/* Moves a file that belongs to log `id`, such as a snapshot. `path` is copied, and has a
 * directory. `done` runs once, in a later disk_poll, before the store is closed. With OK
 * the old name is gone, durably; otherwise the file may still be there. */
typedef void quarantine_done(void *ctx, enum status status);
void quarantine_file(struct store *s, const char *path, struct log_id id,
                     enum deletion_reason reason, quarantine_done *done, void *ctx);
