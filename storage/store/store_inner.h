/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of a store, for the files of storage that share its work. What waits for the
 * journal is a ring of promises: one entry for each log and group, read by three cursors:
 * durable (tell the owner), flushed (hot batches may go) and evicted (they are gone). */
#pragma once

#include "storage/store/producers/aborted_index.h"
#include "storage/store/flush/checkpoint_copy.h"
#include "storage/store/compaction/compactor.h"
#include "storage/store/log/log_inner.h"
#include "storage/segment/piece.h"
#include "storage/store/deletion/quarantine_inner.h"
#include "storage/store/repair/scrub.h"
#include "storage/store/reserve.h"

enum { FLUSH_JOBS = 16 }; /* many small logs wait for the disk together, not in turn */

struct promise {
    struct log *log; /* with a reference */
    journal_seq seq;
    int64_t end;
    uint64_t bytes;
};

/* A directory or file to be removed in the background once `after` is durable. */
struct removal {
    TAILQ_ENTRY(removal) link;
    journal_seq after;
    struct log *log; /* whose directory is renamed, or whose segment goes; or NULL */
    struct log_id id;
    bool directory;
    char path[QUARANTINE_PATH];
};
TAILQ_HEAD(removal_list, removal);

struct reaper {
    struct removal_list renames; /* deleted logs, in order */
    struct removal_list queue;   /* files and directories to be removed */
    bool renaming;
    bool lacks_space; /* for a new name; it tries again at the next tick */
    bool removing;
    uint64_t serial;
    struct disk_op rename_op;
    char rename_path[PATH_BYTES];
    char rename_path2[PATH_BYTES];
    struct disk_op op;
    char *names; /* of the directory that is being emptied */
    const char *name;
    char path[QUARANTINE_PATH + 256 + 1];
};

struct sync;

enum cycle_step {
    CYCLE_IDLE,
    CYCLE_FLUSH, /* logs bring what is durable to their files */
    CYCLE_SYNC,  /* files and directories are synced */
    CYCLE_WRITE, /* the checkpoint is replaced */
};

struct cycle {
    enum cycle_step step;
    journal_seq target; /* groups up to it are released at the end */
    journal_seq notes;  /* must be durable before the checkpoint is written (bulk.h) */
    unsigned logs_left; /* that must be flushed */
    unsigned syncs;     /* in flight */
    struct segment_list unsynced;
    struct writer content; /* the checkpoint, and the end that its copy has */
    size_t content_bytes;  /* without that */
    bool copies;           /* the copy is written, which comes first */
    int64_t begun_ms;
    TAILQ_HEAD(, sync) syncs_left; /* directories */
    struct disk_op op;
    struct iovec iov;
    disk_file file;
    char path[40];
    char copy[48];
    char tmp[48];
};

struct flush {
    struct store *store;
    struct log *log; /* NULL: the job is free */
    struct segment *segment;
    struct buf *staging; /* NULL: it needs none yet */
    struct segment_wait wait;
    struct disk_op op;
    struct iovec iov;
    char path[PATH_BYTES];
    struct cut *cut;
    uint32_t gone;
    bool gone_index;
    bool creates;       /* the segment's file did not exist */
    bool is_loose;      /* the piece holds loose batches (bulk.h) */
    unsigned settled;   /* as the log's when it was filled */
    journal_seq awaits; /* at rest until this group is durable; 0: not so */
    unsigned cuts;
    unsigned pieces;
    struct piece piece; /* the one under way, */
    uint64_t at;        /* and where it belongs: aligned */
    uint64_t hot_flush;
    uint64_t hot_part;
    struct log_read find;
    struct writer index;
    disk_file index_file;
};

struct store {
    struct disk *disk;
    struct store_options options;
    char journal_dir[32];
    struct journal *journal;
    uint64_t journal_epoch;
    struct files files;
    uint64_t loaded_index_bytes; /* since store_limit_indexes */
    struct map logs;             /* open ones, by id */
    struct map known;            /* struct checkpoint_log of those that are not open */
    /* Deleted in this run, but the checkpoint of the last recovery speaks of them: the
     * shard's own must say so until the next. Of all others nothing is left once the
     * journal has let go of them. */
    struct log_id *deleted;
    size_t deleted_count;

    struct promise *promises;
    uint64_t promise_mask;
    uint64_t promise_first; /* oldest that is not evicted */
    uint64_t promise_due;   /* oldest that is not durable */
    uint64_t promise_end;
    journal_seq durable;

    struct log_list dirty;
    size_t dirty_count;
    struct log_list queue;
    struct flush jobs[FLUSH_JOBS];
    struct hot_pool *small_stagings; /* what they gather pieces in */
    struct hot_pool *large_stagings;
    struct hot_pool *bulk_stagings;
    struct hot_pool *loose_memory; /* what loose batches lie in, and later readers find */
    struct hot_buffer *loose_filling;
    uint64_t loose_bytes;    /* of all logs */
    uint64_t loose_expected; /* the last piece, and what waited when it arrived */
    int64_t piece_us;        /* how long it took */
    uint64_t kept_bytes;     /* of batches in `loose_memory`, loose or not */
    uint64_t bulk_bytes;     /* written like that since the last cycle began */
    uint64_t syncs_begun;    /* cycles that came to their syncs, */
    uint64_t syncs_done;     /* and the newest of these whose end they saw */
    struct segment_list unsynced;
    struct cycle cycle;
    struct reaper reaper;
    struct quarantine quarantine;
    struct compactor compactor;
    struct scrub scrub;
    struct aborted_indexes aborted_indexes;
    struct hot_pool *small_pieces; /* that files are read into */
    struct hot_pool *large_pieces;
    unsigned prefetches; /* under way (prefetch.h) */
    /* Logs write all batches of groups up to it, however few (backlog.h). */
    journal_seq backlog_target;
    journal_seq released;      /* groups up to it are in segments and checkpoint */
    journal_seq flushed;       /* the same, as far as they hold records: in segments */
    journal_seq last_seq;      /* newest group that anything was put into, */
    journal_seq last_records;  /* and that records were */
    journal_seq last_deletion; /* the newest that says that a log is gone */
    bool wants_names; /* the next cycle is to bring names of files to the disk, soon */
    bool wants_cycle; /* the same for a log that waits for quarantine_log */
    bool has_new_commits; /* log_mark_committed, since the last checkpoint */
    bool logs_dir_made;
    bool logs_dir_unsynced;
    bool failed;
    size_t aborted_transactions; /* in the tables of all logs, at the last tick */
    bool no_space; /* a write met a full disk; tried again at the next tick */
    bool is_room_awaited;
    bool holds; /* the owner waits for more before the next commit */
    bool closing;
    bool has_paused_flush; /* flush_resume */
    size_t under_way;      /* operations besides those of `files` */
    size_t house_at;       /* the log that the next tick's house-keeping begins with */
    struct instant now;
    int64_t clock_set_ms;  /* then the wall clock was last found to have been set */
    bool is_clock_suspect; /* store_set_clock */
    enum settings_state settings_state;
    struct clock_steps clock_steps;
    disk_file root; /* the data directory, for syncing names in it */
    struct disk_op space_op;
    bool space_asked;
    uint64_t free_bytes;   /* when the disk was last asked */
    uint64_t disk_bytes;   /* free or not */
    uint64_t space_owed;   /* bytes that were not in segments then, or have come since */
    uint64_t owed_limit;   /* above this `space_owed` it is asked before the next tick */
    uint64_t preallocated; /* bytes by which segment files have grown ahead since */
    struct store_stats stats;
    uint64_t promise_flushed; /* oldest that is not in segment files */
};

/* Stop for good; the owner hears of it once. */
void store_fail(struct store *s, enum status status, const char *what);
void store_report_deletion(const struct store *s, const struct deletion_report *d);

void store_submit(struct store *s, struct disk_op *op);
/* At the head of each `done`. */
void store_done(struct store *s);
/* What will be free when segments have taken all that was promised. */
uint64_t store_space_left(const struct store *s);

/* Put a frame into the journal. */
journal_seq store_journal(struct store *s, const struct journal_frame *frame,
                          struct slice *hot);
/* `log` has a newest batch in group `seq` now. */
void store_promise(struct store *s, struct log *log, journal_seq seq);
/* The same, if it has batches behind `end` that are still loose: `bytes` are up to it. */
void store_promise_upto(struct store *s, struct log *log, journal_seq seq, int64_t end,
                        uint64_t bytes);
/* All before `end` is on disk: its owner may acknowledge it. */
void store_keep(struct log *log, int64_t end, uint64_t bytes);
/* `log` was cut to `end`: what it was promised above is void. */
void store_promise_cut(struct store *s, struct log *log, int64_t end, uint64_t bytes);

/* A log's batches have come to its file. */
void store_flushed(struct store *s);

/* `log` has something that a checkpoint must learn. */
void store_mark_dirty(struct store *s, struct log *log);
void store_mark_clean(struct store *s, struct log *log);
void store_mark_unsynced(struct store *s, struct segment *segment);

/* store_logs.c: takes a log out of all lists; it is freed with its last reference. */
void store_forget_log(struct store *s, struct log *log);

/* log_read.c */
void pieces_open(struct store *s);
void pieces_trim(struct store *s);
void pieces_close(struct store *s);

/* flush.c: queue a log for the write-behind; start jobs. */
void flush_queue(struct log *log);
void flush_unqueue(struct log *log);
bool flush_is_wanted(const struct log *log);
void flush_run(struct store *s);
bool flush_is_idle(const struct store *s);
/* Queues the logs whose last block could not be read. */
void flush_resume(struct store *s);
/* Another group is durable, and with it notes (bulk.h) of what the log's segment has;
 * jobs may have waited for one. */
void flush_noted(struct log *log);
void flush_shielded(struct store *s);
/* No further group will be. */
void flush_forsake(struct store *s);
void flush_open(struct store *s);
void flush_trim(struct store *s);
void flush_close(struct store *s);

/* cycle.c: flush, sync, write the checkpoint, release the journal. */
bool cycle_is_due(const struct store *s);
void cycle_begin(struct store *s);
/* The newest group that must be durable before the cycle goes on; 0: it waits for none.
 */
journal_seq cycle_awaits(const struct store *s);
/* A job has left `log`, or it is gone. */
void cycle_log_flushed(struct log *log);
/* Forget what was planned; nothing may be under way. */
void cycle_release(struct store *s);
/* Something that the cycle may wait for has happened. */
void cycle_advance(struct store *s);

/* reaper.c: files and directories on their way out. */
void reaper_init(struct reaper *r);
void reaper_release(struct reaper *r);
void reaper_add_segment(struct log *log, struct segment *segment, journal_seq after);
void reaper_add_aborted_index(struct log *log, const struct segment *segment,
                              journal_seq after);
void reaper_add_log(struct store *s, struct log *log, journal_seq after);
void reaper_add_directory(struct store *s, const char *path);
/* A directory that a deleted log was renamed to: it is removed, or goes to the
 * quarantine if its name says so. */
void reaper_add_deleted(struct store *s, const char *path);
void reaper_run(struct store *s);
/* Whether a deleted log of this id still holds the directory's name. */
bool reaper_holds(const struct store *s, const struct log_id *id);

/* Above store_options.index_bytes, all indexes in memory become equally sparse; their
 * files keep every entry until a truncation rewrites them. `loading`: a log that is not
 * in `logs` yet, or NULL. */
void store_limit_indexes(struct store *s, const struct log *loading);
