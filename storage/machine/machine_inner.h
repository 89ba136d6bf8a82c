/* SPDX-License-Identifier: Apache-2.0
 *
 * What machine.c (the log and its application) and machine_snapshot.c (snapshots, and all
 * that is removed because of them) share. */
#pragma once

#include "proto/record/build.h"
#include "storage/segment/deletion.h"
#include "storage/machine/machine.h"
#include "storage/machine/snapshot_scrub.h"

/* A batch that is in the log but not committed yet, as far as the machine was told. */
struct pending {
    TAILQ_ENTRY(pending) link;
    struct machine_entry *entry; /* NULL: nobody here proposed it */
    int64_t base, next;          /* its first offset, and the one after it */
    int32_t epoch;
    enum status status;
    size_t size;
    uint8_t bytes[];
};

TAILQ_HEAD(pendings, pending);

/* One job at a time changes the machine's snapshot files. */
enum machine_job {
    MACHINE_JOB_NONE = 1,
    MACHINE_JOB_WRITE,   /* its own snapshot */
    MACHINE_JOB_INSTALL, /* another replica's */
    MACHINE_JOB_SWEEP,
    MACHINE_JOB_SCRUB,
};

struct machine {
    struct machine_options options;
    struct store *store;
    struct disk *disk;
    struct log *log;
    int64_t applied;
    int32_t applied_epoch; /* of the newest applied record */
    struct pendings waiting;
    uint64_t waiting_bytes;
    struct build build;
    bool failed;
    bool is_applying;
    uint64_t bytes_since;          /* applied since the newest snapshot */
    struct snapshot_head snapshot; /* the newest */
    bool wants_snapshot;           /* machine_admit_growth needs a better estimate */
    bool has_files;                /* snapshots of this name may be on the disk */
    enum machine_job job;
    struct snapshot_head writing; /* the one being written or installed */
    struct writer content;        /* of its own that is being written */
    uint64_t bytes_written;       /* of `bytes_since`, what that one makes superfluous */
    void *trial;
    bool trial_failed;
    int64_t retry_ms;
    struct snapshot_write write;
    struct snapshot_sweep sweep;
    struct snapshot_scrub scrub;
    int64_t scrub_ms;                  /* the snapshot is not scrubbed before (mono) */
    bool is_snapshot_damaged;          /* the newest */
    enum deletion_reason sweep_reason; /* not NONE: it uses the quarantine */
    struct machine_install *install;   /* waits, or is under way */
    unsigned reading;                  /* pieces of snapshots */
    int64_t damaged_end; /* of what is damaged in the log; a snapshot must cover it */
    bool forgetting;     /* log and state are gone, snapshots are still there */
};

void machine_report(const struct machine *m, enum machine_severity severity,
                    const char *event, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Why a record could not be applied, as the end of a sentence about it. */
const char *machine_refusal_text(enum status status);
/* Stop for good, and tell the owner. */
void machine_fail(struct machine *m, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The log was replaced: entries that wait hear NOT_LEADER. */
void machine_drop_waiting(struct machine *m);
/* Remove temporary files, and snapshots that the newest one replaces. */
void machine_sweep(struct machine *m);
