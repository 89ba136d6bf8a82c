/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of a log, for the files of storage that move its bytes: log.c appends and
 * cuts, log_read.c reads, flush.c writes behind, log_load.c opens, log_expiry.c says
 * what is old.
 *
 * A log owns its segments, oldest first, at least one. `hot` is a ring of the newest
 * batches as slices of journal buffers; they are numbered from the log's first append on.
 *
 *     hot_first        oldest batch in memory; all before it are in segment files
 *     hot_flush        first batch that is not in a segment file (hot_part of its bytes
 *                      may be there already)
 *     hot_end          next number
 *     hot_from         offsets from here on are in memory, if anything is
 *
 * `flushing` is the segment that the write-behind works on: those before it are complete
 * in their files, those after it have no file yet. */
#pragma once

#include "storage/store/flush/checkpoint.h"
#include "storage/segment/deletion.h"
#include "storage/store/log/log.h"
#include "storage/segment/segment.h"

struct store;
struct flush;

struct hot {
    struct buf *buf;
    const uint8_t *data;
    int64_t base; /* offset of the batch */
    journal_seq seq;
    uint32_t len;
    bool kept; /* its memory is not the journal's */
};

/* Segment files must be cut to where the log ends now, once the journal's word for it is
 * durable; until then nothing may be written behind. */
struct cut {
    journal_seq seq;
    struct segment *keep; /* the segment that the log ended in */
    int64_t offset;
    uint64_t position; /* in `keep`; LOG_UNKNOWN: to be found by reading */
    struct segment **gone;
    uint32_t gone_count;
};

#define LOG_UNKNOWN UINT64_MAX

/* The tail that was last copied to the quarantine (quarantine_tail). */
struct log_quarantined {
    int64_t from, end;
    unsigned cuts; /* of the log at that time */
    bool is_copying;
    int64_t head_end; /* of the segments that were last linked (quarantine_segments) */
};

struct log {
    struct store *store;
    struct log_id id;
    struct log_config config;
    void *owner;
    unsigned refs;
    bool closed;
    bool recovered; /* the checkpoint of the last recovery speaks of it */

    int64_t start;
    int64_t flushed;
    int64_t durable;
    int64_t end;
    int64_t committed;  /* log_mark_committed */
    int64_t held_from;  /* retention and compaction stay before it */
    int64_t opened_end; /* its end when it was opened; 0 once retention has passed that */
    struct horizon horizon;        /* log_set_horizon */
    int64_t wanted_end;            /* of its own horizon (log_own_horizon) */
    struct trim_check *trim_check; /* or NULL (log_verify_trim) */
    int64_t expiry_limit;          /* log_limit_expiry */
    struct retention_limits expired_by;
    struct compacted compacted;
    int64_t last_append_ms;
    struct epochs epochs;
    struct producers *producers; /* NULL: none */
    int32_t tail_epoch; /* of the newest record; epochs may know a newer, empty one */
    bool tail_doubtful; /* a single batch says so, which may have turned */

    struct segment **segments;
    uint32_t segment_count;
    uint32_t segment_capacity;
    struct segment *flushing;

    struct hot *hot;
    uint32_t hot_mask; /* capacity - 1; hot NULL: no capacity */
    uint64_t hot_first;
    uint64_t hot_flush;
    uint64_t hot_end;
    uint64_t hot_part;
    int64_t hot_from;

    /* Bytes ever appended, durable, flushed: their differences drive the write-behind. */
    uint64_t bytes_appended;
    uint64_t bytes_durable;
    uint64_t bytes_flushed;

    journal_seq promised;    /* journal group of its newest append */
    uint64_t promise_number; /* of the store's promises, the one for that group */
    journal_seq begun;       /* the group that says where it begins; 0: before this run */
    uint64_t loose_bytes;    /* appended, and in no group yet (bulk.h) */
    uint64_t usual_piece;    /* bytes of loose batches that lately went at a time */
    unsigned vain_pieces; /* that the journal would have done sooner, less those that it
                             would not */
    uint64_t bulk_after;  /* so: none until so many bytes were appended */
    /* Batches from `hot_flush` on that the segment has, and their notes: not durable yet.
     */
    uint64_t placed, placed_bytes;
    journal_seq noted;  /* the newest group that notes what its segment has */
    journal_seq shield; /* one that no checkpoint under way lets go of, or did not */
    journal_seq barred; /* groups up to it must be forgotten before one may */
    unsigned settled;   /* how often the journal took its loose batches */
    unsigned cuts;      /* how often it was truncated: reads in flight compare */
    struct cut *cut;
    struct flush *flush; /* the job that works on it */
    uint64_t synced_by;  /* if not dirty: all of it is synced once `syncs_done` is this */
    struct log_quarantined quarantined;
    enum deletion_reason quarantine_reason; /* set: its deletion goes to the quarantine */
    bool is_surplus; /* it waits for its deletion: quarantine_surplus_log */
    bool has_dir;
    bool dir_unsynced; /* names in its directory came or went */
    bool dirty;        /* in the store's list */
    bool queued;       /* in the store's flush queue */
    bool in_cycle;     /* the checkpoint under way waits for it */
    bool compacting;   /* the store's compactor is at it: its directory keeps its name, */
    bool swapping;     /* and now its segment files keep theirs */
    bool is_repairing; /* a damaged range is being written: no file may be cut or go */
    int64_t repaired_from, repaired_next; /* the offsets that were repaired last */
    int64_t examined_from;                /* repair_examine_again */
    bool passes_gaps;                     /* log_pass_gaps */
    unsigned gap_changes;                 /* log_forget_lost_outcomes */
    bool was_restored;                    /* log_was_restored */
    bool is_flush_paused;                 /* until flush_resume */
    unsigned tail_failures;               /* consecutive failed reads of the last block */
    unsigned index_writes;                /* aborted indexes that are being written */
    int64_t compact_after_ms;     /* it failed: not again before this moment (mono) */
    uint64_t compact_needs_bytes; /* or sooner, with this much space; 0: not sooner */
    int64_t compact_resume; /* where the key map was full behind damage; 0: it was not */
    TAILQ_ENTRY(log) dirty_link;
    TAILQ_ENTRY(log) queue_link;
};

TAILQ_HEAD(log_list, log);

static inline struct segment *log_active(const struct log *log)
{
    return log->segments[log->segment_count - 1];
}

static inline struct hot *log_hot(const struct log *log, uint64_t number)
{
    return &log->hot[number & log->hot_mask];
}

/* The first batch that its segment has not got. */
static inline uint64_t log_to_write(const struct log *log)
{
    return log->hot_flush + log->placed;
}

/* The first offset in memory; `end` when there is none. The batch that comes there may
 * begin behind it, where offsets are missing. */
static inline int64_t log_hot_offset(const struct log *log)
{
    return log->hot_first < log->hot_end ? log->hot_from : log->end;
}

/* The offset after a batch in memory. */
static inline int64_t hot_next(const struct hot *h)
{
    return h->base + (int32_t)load_u32(h->data + BATCH_AT_LAST_OFFSET_DELTA) + 1;
}

struct log *log_new(struct store *store, const struct log_id *id,
                    const struct log_config *config);
struct log *log_ref(struct log *log);
void log_unref(struct log *log);

/* A new, empty log begins at `offset`, its only segment's base; the journal is told. */
void log_begin_at(struct log *log, int64_t offset, int32_t epoch,
                  struct producers *producers);

/* Its end has come: forget what is in memory, let go of the segments. Reads and flushes
 * under way notice `closed`. */
void log_shut(struct log *log);

/* Add a segment behind all others. */
struct segment *log_add_segment(struct log *log, int64_t base);
/* The number of the newest segment whose base is at or below `offset`. */
uint32_t log_find_segment(const struct log *log, int64_t offset);
/* The segment after `s`, which is not the active one. */
struct segment *log_segment_after(const struct log *log, const struct segment *s);

/* `fresh` has taken the place of `count` neighbours, which had all of its offsets. It
 * takes over the reference; what was in memory of them is forgotten. */
void log_replace_segments(struct log *log, struct segment **old, uint32_t count,
                          struct segment *fresh);
/* Bytes of the sealed segments that begin before `compacted.clean_end`. */
/* The start moves because of the present retention settings. */
void log_note_expiry(struct log *log);
uint64_t log_clean_bytes(const struct log *log);
/* Damaged records are back: drops what rebuilds of aborted indexes concluded without
 * them.
 */
void log_forget_lost_outcomes(struct log *log);
/* The log is led here. An unfinished copy gives up what it knew of later offsets. */
void log_end_copy(struct log *log);
/* The horizon wants records compacted that lie in the active segment. */
bool log_lags_horizon(const struct log *log);
/* For ten minutes, or until `needs_bytes` are free for it, unless that is 0. */
void log_defer_compaction(struct log *log, uint64_t needs_bytes);
bool log_may_retry_compaction(const struct log *log);
/* On a full disk no append will raise the dirty ratio, so a low one suffices. */
bool log_may_free_disk(const struct log *log, const struct compact_bytes *b);
/* Raise log_sparse_end and log_buried_end, in memory at once and with a frame in the
 * group that is returned. */
journal_seq log_announce_gaps(struct log *log, int64_t sparse_end, int64_t buried_end);

/* How many bytes a segment of it may have. */
uint64_t log_segment_limit(const struct log *log);

/* The group `upto` is durable; `end` and `bytes` are what this log had then. True if
 * `durable` moved. */
bool log_on_durable(struct log *log, int64_t end, uint64_t bytes);
/* Let go of hot batches of groups up to `upto`. */
void log_evict(struct log *log, journal_seq upto);

/* Begin a new segment if the active one is too old; drop segments that retention or the
 * start offset make superfluous. */
void log_keep_house(struct log *log, int64_t wall_ms);

/* log_transactions.c: drops the ranges that no reader and no truncation needs. */
void log_settle_transactions(struct log *log);
/* The table keeps too many aborted transactions that end in the active segment. */
bool log_has_many_aborts(const struct log *log);
/* Fills `read->aborted` if the read wants that. False if the index of the segment with
 * `read->from` must be loaded first. */
bool log_list_aborted(struct log *log, struct log_read *read);
/* The read knows that no aborted or open transaction overlaps these offsets of it. */
bool log_read_is_committed(const struct log_read *read, int64_t from, int64_t next);
/* `held_from`, or where an unfinished transaction begins before it. */
int64_t log_stable_end(const struct log *log);

/* log_expiry.c: trims what retention does not keep. */
void log_expire(struct log *log, int64_t wall_ms);
/* The wall time that a segment's age counts from, for retention and compaction; -1: not
 * known. */
int64_t log_segment_time(const struct log *log, const struct segment *s);
/* The same for some of its records, of which that is the largest timestamp. */
int64_t log_records_time(const struct log *log, const struct segment *s,
                         int64_t max_timestamp);
/* The wall clock is trusted, and was not set during the last `ms`. */
bool log_clock_is_steady(const struct log *log, int64_t wall_ms, int64_t ms);

/* A truncation has not reached the files yet. */
bool log_is_being_cut(const struct log *log);

/* Where it stands in its files, for a checkpoint. No cut may be pending. */
struct log_state log_file_state(const struct log *log);

/* Whether a batch of the log's files is the one that stands where the offset `next`
 * comes: its checksum covers neither its offset nor its leader epoch. */
bool log_batch_follows(const struct log *log, int64_t next, const struct batch *b);
/* Whether this stored batch stands for records that a leader has lost. */
bool log_batch_is_fill(const struct log *log, const struct batch *b);

/* log_cached.c: the file through which these bytes are to be read now, so that
 * others find them in the system's cache; DISK_NO_FILE if they are still to be written
 * to, or there is no cache. */
disk_file log_cached_file(struct log *log, struct segment *s, const struct log_read *r,
                          uint64_t from, uint64_t end);
/* These batches were read through that file and found whole. */
void log_cache_note_checked(struct log *log, struct segment *s, uint64_t from,
                            uint64_t upto);
/* Up to where nobody writes to the file's blocks any more: the last one is written again
 * as long as the segment grows. */
uint64_t log_cache_settled_end(const struct log *log, const struct segment *s);
/* These whole batches of the file, before the offset `next`, have just been read: a slice
 * that needs no memory for them; without a `buf` if that is not to be had. */
struct slice log_lend(struct log *log, struct segment *s, uint64_t from, uint64_t upto,
                      int64_t next);

/* log_read.c: an answer, empty at first. */
void log_read_begin(struct log *log, struct log_read *r);
void log_read_add(struct log_read *r, struct slice slice);

/* A cold read that begins in `segment`, whatever the log's start is. */
void log_read_segment(struct log *log, struct segment *segment, struct log_read *read);

/* Bring a new log to the state that `known` tells (NULL: nobody knows, so read the
 * files), and take its producers. Synchronous. CORRUPT, IO. */
STATUS_MUST_CHECK enum status log_load(struct log *log, struct disk *d,
                                       struct checkpoint_log *known);
