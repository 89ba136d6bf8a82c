/* SPDX-License-Identifier: Apache-2.0
 *
 * Log + snapshot = a state machine that survives. The metadata and the groups are kept
 * this way: every change is a record in an ordinary log, the state is the fold over the
 * records, and from time to time the state is written down as a snapshot so that the log
 * before it may go. Snapshots are made of the same records, so there is one way to build
 * the state.
 *
 * The machine appends and applies; *when* a record counts as committed is decided above
 * it, by a majority of voters or by the replicas in sync. Order is strict: records are
 * applied in log order, each exactly once, never before they are committed. Until then
 * the machine keeps them in memory, as well as those that it found in the log when it was
 * opened: what of them was committed is told it later.
 *
 * Every replica keeps its machine up to date and writes its own snapshots; the log before
 * the newest one goes, but for a tail that spares a follower the snapshot. Nothing goes
 * before the new snapshot was read back and applied to a scratch state.
 *
 * A committed record that cannot be applied stops the machine: it applies nothing more
 * and writes no snapshot, so the log keeps the record for a release that can apply it. */
#pragma once

#include "storage/machine/snapshot.h"
#include "storage/store/store.h"

struct machine;
struct machine_entry;

/* The values are those of the broker's log levels. */
enum machine_severity { MACHINE_INFO = 1, MACHINE_WARN, MACHINE_ERROR };

struct machine_verbs {
    /* A committed record (or one of a snapshot, then `offset` is -1).
     * UNSUPPORTED_VERSION: a newer release wrote it. CORRUPT: it contradicts the state.
     */
    enum status (*apply)(void *ctx, int64_t offset, struct bytes record);
    /* That was the last record of its batch; NULL if nobody needs to know. */
    void (*applied)(void *ctx);
    /* Forget the whole state: a snapshot from elsewhere comes instead. */
    void (*reset)(void *ctx);
    /* Hand the whole state over as records, each through `emit`. */
    void (*snapshot)(void *ctx, void (*emit)(void *to, struct bytes record), void *to);
    /* A snapshot's records are applied to a scratch state before it replaces anything.
     * `is_own`: `snapshot` has just made it, of the present state. `trial_check` follows
     * the last record and says whether anything is missing. */
    void *(*trial_new)(void *ctx, bool is_own);
    enum status (*trial_apply)(void *trial, struct bytes record);
    enum status (*trial_check)(const void *trial);
    void (*trial_free)(void *trial);
    /* The machine has stopped, for the reason in `why`. Once, never in machine_open. */
    void (*failed)(void *ctx, enum status status, const char *why);
    /* A line for the broker's log: what was removed and why, or what went wrong. */
    void (*report)(void *ctx, enum machine_severity severity, const char *event,
                   const char *text);
};

struct machine_options {
    struct log_id id;
    const char *name; /* "metadata", "groups": the snapshot's file name */
    const struct machine_verbs *verbs;
    void *ctx;
    uint64_t snapshot_bytes; /* write a snapshot after this many bytes of log */
    /* A record of the log that contradicts the state does not stop the machine: it and
     * the rest of its batch are skipped and reported, and the proposal hears CORRUPT. */
    bool skips_contradictions;
    /* After an unclean election another replica's snapshot may lack what was committed
     * here: what it replaces goes to the quarantine, the log if it is in its files. */
    bool may_diverge;
};

/* Open the log, apply the newest whole snapshot, and read the batches after it, to be
 * applied once they are committed. Synchronous, at start. CORRUPT if neither makes sense,
 * UNSUPPORTED_VERSION if a newer release wrote the snapshot; `why` has the cause. */
STATUS_MUST_CHECK enum status machine_open(struct machine **out, struct store *s,
                                           struct disk *d,
                                           const struct machine_options *options,
                                           char why[static 256]);
/* Entries that still wait are forgotten: their owners close, too, and whether the records
 * will be there at the next start nobody knows. */
void machine_close(struct machine *m);

struct log *machine_log(const struct machine *m);
int64_t machine_applied(const struct machine *m); /* next offset to be applied */
/* Of the record before the log's end, -1 if there is none. */
int32_t machine_tail_epoch(const struct machine *m);

/* A proposal that waits to be applied, embedded in whatever waits for it. */
typedef void machine_done(struct machine_entry *entry, enum status status);

struct machine_entry {
    machine_done *done; /* runs once, inside machine_commit, after its records' apply */
    TAILQ_ENTRY(machine_entry) link;
    int64_t last_offset;
};

/* Upper bound of the size of the batch that machine_propose makes of these records. */
static inline uint64_t machine_batch_bytes(const struct bytes *records, size_t count)
{
    enum { RECORD_OVERHEAD = 19 }; /* three varints and four single bytes */
    uint64_t bytes = BATCH_HEADER;

    for (size_t i = 0; i < count; i++)
        bytes += records[i].len + RECORD_OVERHEAD;
    return bytes;
}

/* Whether a snapshot would stay `reserve` bytes below `limit` if the state grew by
 * `bytes`. The size is estimated as that of the newest snapshot and all log behind it. OK
 * also if that snapshot is above `limit` already. TOO_MANY if it would not. AGAIN if only
 * the estimate is too large. Both make a snapshot due, which renews the estimate. */
STATUS_MUST_CHECK enum status machine_admit_growth(struct machine *m, uint64_t bytes,
                                                   uint64_t limit, uint64_t reserve);

/* As the leader, append `count` records as one batch: all of them will be applied, or
 * none; if the log is cut before, `done` hears NOT_LEADER. */
void machine_propose(struct machine *m, const struct bytes *records, size_t count,
                     int32_t leader_epoch, struct instant now,
                     struct machine_entry *entry);

/* As a follower, append a verified batch that follows the log's end. */
void machine_append_replica(struct machine *m, const struct batch *b, const uint8_t *data,
                            struct instant now);
/* Somebody else appended this batch to the log (a partition's fetcher): keep it. */
void machine_note(struct machine *m, const struct batch *b, const uint8_t *data);

/* Cut the log at `offset`, which is not below what was applied. Entries from there on
 * hear NOT_LEADER. */
void machine_truncate(struct machine *m, int64_t offset);
/* The same, but somebody else cut the log already. */
void machine_note_truncated(struct machine *m, int64_t offset);

/* Everything before `offset` is committed now: apply it, then run the entries' `done`. */
void machine_commit(struct machine *m, int64_t offset);

/* Replay every batch that is not applied yet, without applying it (for what counts before
 * it is committed, such as voters). */
void machine_each_pending(const struct machine *m,
                          void (*each)(void *to, int64_t offset, int32_t epoch,
                                       struct bytes record),
                          void *to);

/* So much was written since the last snapshot that machine_tick has something to do. */
bool machine_is_large(const struct machine *m);
/* The log is damaged before `offset`. What it held was applied, so a snapshot takes the
 * place of that part; replicas that lack it get the snapshot. */
void machine_renew_log(struct machine *m, int64_t offset);
/* Write a snapshot if one is due and trim the log up to it, or scrub the newest: a
 * damaged one makes another due. Asynchronous inside. */
void machine_tick(struct machine *m, struct instant now);

/* ---- snapshots on their way between replicas -----------------------------------------
 */

/* The newest snapshot: the offset at which it ends (0: none) and the epoch before it. */
int64_t machine_snapshot_offset(const struct machine *m);
int32_t machine_snapshot_epoch(const struct machine *m);

/* Read a piece of the newest snapshot file. `done` runs once, perhaps inside the call. */
struct machine_read {
    int64_t offset; /* in: which one, 0: the newest; out */
    uint64_t position;
    size_t max_bytes;
    void (*done)(struct machine_read *r);

    enum status status; /* NOT_FOUND: there is another one by now */
    int32_t epoch;
    uint64_t size;
    struct slice data; /* released by the owner */
    struct machine *machine;
    struct disk_op op;
    struct iovec iov;
    char path[SNAPSHOT_PATH];
    disk_file file;
};

void machine_read_snapshot(struct machine *m, struct machine_read *r);

/* Replace everything by another replica's snapshot, whose file content is `data`: verify
 * it, write it, let the log begin anew at its offset, forget the state (`reset` of the
 * verbs), apply it. `done` runs once, perhaps inside the call; unless it hears OK,
 * nothing was changed. UNSUPPORTED_VERSION also stops the machine. A crash in between
 * leaves the old state or the new one. Nothing else may be asked of the machine
 * meanwhile. */
struct machine_install {
    void (*done)(struct machine_install *i, enum status status);
    struct bytes data; /* stays the owner's */
    int64_t offset;
    int32_t epoch;
};

void machine_install(struct machine *m, struct machine_install *i);

/* After an unclean election: log and snapshots go to the quarantine, and log and state
 * begin anew at offset 0. Entries hear NOT_LEADER. False until that is so on disk: call
 * again. `*begun`: this call has taken the log, machine_log is another one; nothing may
 * be appended to it before true. A crash in between leaves the old state, perhaps without
 * the log behind its snapshot. */
bool machine_forget(struct machine *m, bool *begun);
