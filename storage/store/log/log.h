/* SPDX-License-Identifier: Apache-2.0
 *
 * A log is one partition's records on this broker: an unbroken run of batches from
 * `start` to `end`, in segment files, with its newest part also in memory (the hot tail).
 * Only compaction leaves gaps, before log_sparse_end. The store opens and closes logs;
 * their shard appends and reads; nobody else touches them.
 *
 *     start        first offset that can be read
 *     flushed      everything before it is in segment files (and synced up to `stable`)
 *     durable      everything before it is on disk, in the journal or in segments
 *     end          next offset to be given
 *     start <= stable <= flushed <= durable <= end   (flushed never passes durable)
 *
 * Appending assigns offsets at once and never waits; `durable` follows when the journal's
 * group is on disk, and the store reports it. What is above `durable` may be lost in a
 * crash; nothing may be promised on it. */
#pragma once

#include "proto/base/buf.h"
#include "proto/base/time.h"
#include "proto/record/batch.h"
#include "storage/journal/journal.h"
#include "storage/segment/deletion.h"
#include "storage/segment/transactions.h"

struct epochs;
struct log;
struct producers;
struct producer_seen;

/* A topic's settings as far as storage cares. -1 in retention means no limit. */
struct log_config {
    int64_t segment_bytes;
    int64_t segment_ms;
    int64_t retention_bytes;
    int64_t retention_ms;
    bool is_bytes_agreed, is_ms_agreed; /* that value is the same on all brokers */
    int64_t index_interval_bytes;
    int64_t producer_expiration_ms; /* 0: never */
    /* As the first release did, which kept too much: the newest segment never expires,
     * and the records' times are believed, however far ahead they are. */
    bool is_lenient;
    /* Compaction (compact.h). */
    bool compacts;
    int64_t dirty_ppm_min;         /* clean when more millionths of the log are dirty, */
    int64_t compaction_lag_ms_max; /* or when its oldest dirty record is as old as this */
    int64_t compaction_lag_ms_min; /* younger records stay as they are */
    int64_t delete_retention_ms;   /* how long a deletion stays at least */
};

extern const struct log_config log_config_default;

struct log_id log_identity(const struct log *log);
int64_t log_start(const struct log *log);
int64_t log_durable(const struct log *log);
int64_t log_end(const struct log *log);
uint64_t log_bytes(const struct log *log); /* in all segments, hot tail included */
unsigned log_segment_count(const struct log *log);
/* Of them, what would expire at once if the log were not lenient. */
uint64_t log_overdue_bytes(const struct log *log, int64_t wall_ms);
int32_t log_last_epoch(const struct log *log);     /* the newest known, -1: none */
int64_t log_last_append_ms(const struct log *log); /* wall time; -1: none since open */

/* The log that was to begin anew (store_log_restart) has done so on disk, too: no crash
 * brings the one before it back. */
bool log_has_begun(const struct log *log);

void log_configure(struct log *log, const struct log_config *config);

/* The caller's pointer, for finding the partition that a log belongs to. */
void log_set_owner(struct log *log, void *owner);
void *log_owner(const struct log *log);

/* Append one verified batch of `b->size` bytes as the leader: stamp the next offset and
 * `leader_epoch` into the copy. Sets b->base_offset. The bytes are copied before return.
 * Rolls to a new segment when it is due. */
void log_append(struct log *log, struct batch *b, const uint8_t *data,
                int32_t leader_epoch, int64_t wall_ms);

/* Append one verified batch as a follower: it keeps the offsets and the leader epoch that
 * its leader gave it. b->base_offset is the log's end, or behind it and not behind
 * log_sparse_end; b->leader_epoch is not below log_tail_epoch: the caller has checked
 * both.
 */
void log_append_replica(struct log *log, const struct batch *b, const uint8_t *data,
                        int64_t wall_ms);

/* A leader of `epoch` begins at the log's end: the epoch is known from now on even if no
 * record of it ever comes (KAFKA-7415). In memory only; a restart forgets it unless
 * records came. */
void log_begin_epoch(struct log *log, int32_t epoch);

/* Make the log end at `offset`, a batch boundary: drop everything from there on, in
 * memory and on disk. Journalled, so a crash in the middle does not bring the old records
 * back. `offset` is not before log_sparse_end: what is missing there may have gone
 * because of a record that would be dropped now, so such a log can only begin anew. */
void log_truncate(struct log *log, int64_t offset);

/* Give up the records before `offset` (which is <= durable): readers are refused at once,
 * whole segments before it are deleted in the background. */
void log_trim(struct log *log, int64_t offset);

enum trim_verdict {
    TRIM_ALLOWED = 1,
    TRIM_UNDECIDED, /* ask again: a read is under way, or the time is close or unknown */
    TRIM_REFUSED,
};

/* -1: no limit. */
struct retention_limits {
    int64_t ms, bytes;
};

/* The values, of those that all brokers share, by which the start has last moved. The
 * settings may have been raised since. Not stored. */
struct retention_limits log_expired_by(const struct log *log);

/* Whether the log's own retention settings, or the leader's log_expired_by, allow
 * deleting the records before `offset`, which lies behind its start and need not be a
 * segment's end. May begin to read batch headers. After TRIM_ALLOWED the caller trims. */
enum trim_verdict log_verify_trim(struct log *log, int64_t offset,
                                  struct retention_limits leaders);

/* Retention and compaction touch nothing from `offset` on: it is not committed yet. Nor
 * do they touch transactions that are unfinished there. Nothing is held before the first
 * call. In memory only. */
void log_hold(struct log *log, int64_t offset);
/* The same for retention alone. */
void log_limit_expiry(struct log *log, int64_t offset);

/* The records before `offset` (<= durable) are committed. The mark only rises, except by
 * truncation. From format 2 on the next checkpoint keeps it, within seconds or at a clean
 * close; after a crash log_committed may be lower than it was, never higher. */
void log_mark_committed(struct log *log, int64_t offset);
int64_t log_committed(const struct log *log);

/* ---- compaction (compact.h) ----------------------------------------------------------
 */

/* Before it offsets may be missing, and with them records that have a newer one with the
 * same key, also before it. 0: none are. */
int64_t log_sparse_end(const struct log *log);
/* Before it deletions may be missing: records without a value. */
int64_t log_buried_end(const struct log *log);

/* No record of it has a tombstone before this offset (proto/record/compacted_copy.h). */
int64_t log_clean_end(const struct log *log);

/* As a follower, before it appends: the leader's log, of which this one is to be a copy,
 * has these three offsets. */
void log_accept_gaps(struct log *log, int64_t sparse_end, int64_t buried_end,
                     int64_t clean_end);

/* What replicas tell each other about tombstones and markers. */
struct horizon {
    /* Those before it may be removed: compaction passed them delete.retention.ms ago. */
    int64_t removable_end;
    /* Some before it wait for that, so the log is to be compacted up to here. */
    int64_t wanted_end;
};

/* The horizon that holds for two sets of replicas together. */
static inline struct horizon horizon_merge(struct horizon a, struct horizon b)
{
    return (struct horizon){a.removable_end < b.removable_end ? a.removable_end
                                                              : b.removable_end,
                            a.wanted_end > b.wanted_end ? a.wanted_end : b.wanted_end};
}

/* Of this replica alone; zeros if it is not compacted. */
struct horizon log_own_horizon(const struct log *log);
/* Of all replicas. Before the first call the log has no others. In memory only. */
void log_set_horizon(struct log *log, struct horizon all);
struct horizon log_horizon(const struct log *log);

/* ---- reading -------------------------------------------------------------------------
 */

/* The smaller of the two sizes of pooled read buffers. */
enum { LOG_READ_SMALL = 256 * 1024 };

/* A read that is being answered, embedded in whatever waits for it. Batches come back
 * whole and in order; the first one contains `from`. */
struct log_read;
typedef void log_read_done(struct log_read *read);

struct log_read {
    /* Set by the caller. */
    int64_t from;
    int64_t upto;     /* batches at or above this offset are not given (high watermark) */
    size_t max_bytes; /* stop before exceeding it, except for the first batch */
    bool first_whole; /* the first batch is given even if it is larger than max_bytes */
    /* For who makes no progress on batches that compaction has emptied: the answer begins
     * with the first one that has records. One without is given only if nothing else
     * follows, or nothing that is found with little work. */
    bool wants_records;
    /* Damage ends the read with CORRUPT even after log_pass_gaps. */
    bool stops_at_damage;
    /* For who does nothing with the answer but send it: its slices may lie in files
     * (disk_lend), and what is read stays in the system's cache for others. */
    bool lends;
    size_t enough_bytes; /* with `lends`: to wait for more than that is not worth it */
    /* Not 0: the answer lists aborted transactions. `upto` is lowered so that at most so
     * many of them end before it, and to the end of what one index covers. */
    size_t aborts_max;
    log_read_done *done;

    /* The answer: slices in order, each one or more whole batches, the first one with
     * `from` or, if that is missing, with the next that is not. Release with
     * log_read_release. OFFSET_OUT_OF_RANGE, STORAGE_FAILED, CORRUPT. */
    enum status status;
    struct slice *slices;
    size_t slice_count;
    size_t bytes;
    size_t oversized_bytes; /* of the first batch, if max_bytes excluded it; else 0 */
    struct transaction_ranges aborted; /* those that overlap [from, upto) */

    /* The log's own. */
    struct log *log;
    bool place_only; /* where a batch ends is asked, not what is in it */
    bool is_prefetch;
    bool is_rebuild;         /* for an aborted index, so it needs none */
    bool has_listed_aborted; /* `aborted` is valid */
    size_t slice_capacity;
    STAILQ_ENTRY(log_read) prefetch_link; /* also while it waits for an aborted index */
};

/* Read from the hot tail if `from` is there: true, and the answer is complete; `done`
 * will not run. False: nothing was touched, use log_read_cold. Reading at `upto` or at
 * the end is hot and gives nothing. */
bool log_read_hot(struct log *log, struct log_read *read);

/* With `lends`: read what lies in the system's cache and was looked at before. True: the
 * answer is complete, as above. False: nothing was touched, use log_read_cold. */
bool log_read_cached(struct log *log, struct log_read *read);

/* About how many bytes there are from `offset` on, never too few; `most` if there are
 * more. */
size_t log_bytes_from(const struct log *log, int64_t offset, size_t most);

/* Read from the segment files. `done` runs once, later. The log may be closed or
 * truncated meanwhile: the read then ends with NOT_FOUND or what it had. */
void log_read_cold(struct log *log, struct log_read *read);
void log_read_release(struct log_read *read);

/* ---- damage ---------------------------------------------------------------------------
 *
 * Files are checked whenever they are read from the disk, and slowly in the background;
 * what is not as it was written is told once (store_options.on_damaged). A read that
 * meets it ends with CORRUPT, as another replica may have the records. */

/* No other replica has them: from now on reads give an empty batch in their place, which
 * consumers and followers pass (damage.h). Records that cannot be read are not passed:
 * reads end there with STORAGE_FAILED until the disk gives them again. */
void log_pass_gaps(struct log *log, bool pass);

/* A reader reports that the batch at `offset` arrived damaged. Its segment is checked
 * again before more of it is sent, and the scrub reads that place at once. Any offset is
 * accepted; one that is in no segment file is ignored. */
void log_suspect(struct log *log, int64_t offset);

/* The first records from the log's start on that are missing; false if none are. */
bool log_first_gap(const struct log *log, int64_t *from, int64_t *next);
/* The same for those that are missing because of read errors. */
bool log_first_unreadable(const struct log *log, int64_t *from, int64_t *next);

/* When the log was opened, compacted segments were larger than its checkpoint says: files
 * were restored from an older copy. It is compacted again from its start. */
bool log_was_restored(const struct log *log);

/* For a copy that begins at `offset`: not batches, but what the log knew of its producers
 * there, as producers_read takes it. Gives nothing without memory. */
void log_read_producers(const struct log *log, int64_t offset, struct log_read *read);

/* The first batch that may hold a record at or after `timestamp_ms`: its base offset,
 * found through the time indexes. The caller reads on from there. `log_durable` if there
 * is none. */
int64_t log_offset_for_time(const struct log *log, int64_t timestamp_ms);

/* The largest timestamp of the batches before a place that lies at or shortly before
 * `offset`, -1 if none has one; from that place, `*from`, the caller reads on. Batches
 * that were given up by a trim may count. */
int64_t log_time_before(const struct log *log, int64_t offset, int64_t *from);

/* The same from one index entry, or from the previous segment at a segment's beginning.
 * Where timestamps ascend, the record at `offset` is not older. */
int64_t log_indexed_time(const struct log *log, int64_t offset, int64_t *from);

/* Reads batch headers from the files, from the index entry before `offset` to the first
 * batch with records at or after it. It reads a megabyte at most, unless entries were
 * evicted. Checksums are not verified, and damage only ends it early. */
struct log_header_read {
    int64_t offset;
    /* `header` is that of the first batch with records at or after `from`. */
    void (*visit)(struct log_header_read *read, int64_t from, const struct batch *header);
    /* Once, perhaps inside log_read_headers. */
    void (*done)(struct log_header_read *read);

    size_t bytes;        /* that were read */
    bool is_interrupted; /* the log was closed, truncated or rewritten meanwhile */
};

void log_read_headers(struct log *log, struct log_header_read *read);

/* ---- epochs --------------------------------------------------------------------------
 */

/* The epoch of the batch that ends at the log's end, -1 if it is unknown: what a
 * follower names as its last one. Epochs begun without records do not count. */
int32_t log_tail_epoch(const struct log *log);

/* For a leader epoch: the largest known epoch that is not above it, and the offset at
 * which the next epoch begins (log end if it is the last). -1, -1 if there is none.
 * (KIP-101, KIP-279.) */
void log_end_for_epoch(const struct log *log, int32_t epoch, int32_t *found_epoch,
                       int64_t *end_offset);
/* All epochs from the log's start on (epochs.h); valid until the log changes. */
const struct epochs *log_epochs(const struct log *log);

/* ---- producers -----------------------------------------------------------------------
 */

/* Each log remembers, per producer id, the last five batches that it got (KIP-98), as a
 * function of the batches in it: leader and followers keep the same. The memory survives
 * restarts (the checkpoint has it, and the journal the batches after that) and is cut
 * with the log. A producer that was silent for so long as the config says is forgotten.
 */

/* Whether a verified batch may follow what its producer sent before. OK also for batches
 * without a producer. DUPLICATE_SEQUENCE: it is stored already, from `*base` to before
 * `*next`; OUT_OF_ORDER_SEQUENCE, INVALID_PRODUCER_EPOCH, UNKNOWN_PRODUCER (nothing is
 * known of it, and its sequence does not begin at 0). Changes nothing. */
STATUS_MUST_CHECK enum status log_check_producer(const struct log *log,
                                                 const struct batch *b, int64_t *base,
                                                 int64_t *next);

/* As producers_have_passed. */
bool log_has_passed_batch(const struct log *log, const struct batch *b);

/* How many producers the log remembers; and who they are, as producers_list tells. */
size_t log_producer_count(const struct log *log);
size_t log_producers(const struct log *log, struct producer_seen *out, size_t max);

/* An empty log gives up its table to the one that takes its place (store_log_restart). */
struct producers *log_take_producers(struct log *log);

/* Its open transactions, and the ended ones that no segment's index has (transactions.h);
 * valid until the log changes. The log must not be truncated below their floor. */
const struct transactions *log_transactions(const struct log *log);
/* For a transactional batch that a read with `aborts_max`, or log_read_headers, is giving
 * right now. */
bool log_batch_is_aborted(struct log *log, const struct batch *b);
/* Whether a transaction may begin in it. AGAIN until the store has format 3. TOO_MANY,
 * below format 4: the store keeps as many aborted transactions as it can, and this log
 * more than most. */
STATUS_MUST_CHECK enum status log_admit_transaction(const struct log *log);

/* Reports a deletion (deletion.h); nothing if the range is empty. */
void log_report_deletion(const struct log *log, enum deletion_reason reason, int64_t from,
                         int64_t next);
