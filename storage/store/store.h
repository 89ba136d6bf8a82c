/* SPDX-License-Identifier: Apache-2.0
 *
 * A store is one shard's logs and the journal that they share. It is opened after
 * recovery, lives on one thread, and is driven by that thread's loop: appends during the
 * turn, store_turn_end at its end, disk_poll when completions wait, store_tick now and
 * then.
 *
 * The life of appended bytes: journal buffer (hot tail) -> journal file (durable) ->
 * segment file, written behind in large pieces -> synced, checkpointed, journal file
 * recycled. The write-behind starts when a log has gathered enough, when journal space or
 * hot memory runs short, or when the bytes have waited long enough.
 *
 * A failed journal write or segment sync is fail-stop: on_failed is called once, nothing
 * is acknowledged any more, and the process must exit; the next start trusts only what it
 * re-reads. (Rebello et al., "Can applications recover from fsync failures?", 2020.) */
#pragma once

#include "storage/segment/cleanup.h"
#include "storage/segment/clock_steps.h"
#include "storage/segment/deletion.h"
#include "storage/store/log/log.h"

struct store;

/* What a compaction came to. */
struct store_compaction {
    enum status status; /* CORRUPT and the like: a batch in it cannot be read */
    uint64_t bytes_before, bytes_after; /* of the segments that it went through */
    int64_t clean_end;                  /* the log is clean up to here */
    int64_t took_ms;
    uint64_t records_removed;
    /* Not NULL: a new file failed its verification for this reason, noticed at that
     * offset, and replaced nothing. `status` is UNKNOWN then. */
    const char *unverified;
    int64_t unverified_offset;
};

struct store_options {
    unsigned shard;  /* journals lie in journal-<shard>/ */
    unsigned shards; /* of the broker, for producer_budget.h; 0: one */
    uint64_t journal_file_bytes;
    unsigned journal_files_max;
    uint64_t hot_bytes;
    /* Appends wait while batches take this much memory, and not all are in their segments
     * (store_fill). At least 3 * hot_bytes; 0: only the journal's size limits them. */
    uint64_t batch_bytes;
    uint64_t decompressed_bytes; /* of a batch that is compacted, at most; 0:
                                    COMPACT_RECORDS_MAX */
    uint64_t
        producer_bytes;   /* of all producer tables; 0: only their entries are limited */
    uint64_t index_bytes; /* of all segments' indexes in memory; 0: no limit */
    uint64_t reserve_bytes; /* produce is refused when the disk has less free than this */
    size_t compact_bytes;   /* memory for the keys of a log that is being compacted */
    int64_t quarantine_ms;  /* how long quarantine folders are kept (quarantine.h) */
    unsigned format;        /* of what is written; see store_raise_format */
    uint64_t journal_seed;  /* random; see journal_options.seed */
    /* Random and never shown: the key of the hash in compaction's key map. */
    uint64_t compact_secret[2];
    /* A batch with which so much of its log waits to be durable is written straight into
     * its segment (bulk.h), from format 2 on; 0: 128 KiB. */
    uint64_t bulk_bytes;
    /* Another shard opens this log, and this store never does. May be NULL. */
    bool (*is_foreign)(void *ctx, const struct log_id *id);
    /* `log`'s durable end moved to log_durable(log). Runs inside disk_poll, once per log
     * and group, in the order of first append. It may open, delete and append to logs. */
    void (*on_durable)(void *ctx, struct log *log);
    /* A log was compacted, or could not be. May be NULL. */
    void (*on_compacted)(void *ctx, struct log *log, const struct store_compaction *c);
    /* Records of `log` from `from` to before `next` are damaged in its files. Once for
     * each such place; inside disk_poll. The log must stay open meanwhile. May be NULL.
     */
    void (*on_damaged)(void *ctx, struct log *log, int64_t from, int64_t next);
    /* Opening a log removes a file. Runs inside store_log_open. May be NULL. */
    void (*on_cleanup)(void *ctx, const struct cleanup *c);
    /* Stored records are deleted (deletion.h). May be NULL. */
    void (*on_deletion)(void *ctx, const struct deletion_report *d);

    /* `count` entries of producer tables were evicted to keep the store at `max`; each
     * had been silent for at least `silent_ms`. Inside store_tick. May be NULL. */
    void (*on_producers_evicted)(void *ctx, size_t count, size_t max, int64_t silent_ms);
    /* The disk failed in a way that allows no further promise. */
    void (*on_failed)(void *ctx, enum status status, const char *what);
    void *ctx;
};

extern const struct store_options store_options_default;

/* ---- one shard -----------------------------------------------------------------------
 */

STATUS_MUST_CHECK enum status store_open(struct store **out, struct disk *d,
                                         const struct store_options *options);

/* Bring everything to the segments, sync, checkpoint, close all logs. After a clean close
 * the next recovery has nothing to replay. */
STATUS_MUST_CHECK enum status store_close(struct store *s);

/* Open the log of that identity, making it if there is none. NOT_FOUND without `create`.
 */
STATUS_MUST_CHECK enum status store_log_open(struct store *s, struct log_id id,
                                             const struct log_config *config, bool create,
                                             struct log **out);

/* Delete a log: its reads end, its files go in the background. `log` is gone on return.
 */
void store_log_delete(struct store *s, struct log *log);

/* Delete a log that does not open: it may be made anew at once. Its files go in the
 * background. */
void store_log_discard(struct store *s, struct log_id id);

/* Delete a log and begin it anew, empty, at `offset`: for a replica that is too far
 * behind its leader, or whose state came as a snapshot. `epoch` is that of the record
 * before `offset` (-1: unknown) and becomes the tail epoch, in memory. `producers` is
 * what is known of them there (NULL: there are none), and the log's from now on. The new
 * log is returned; `log` is gone. A crash leaves the old one, an empty one at 0, or the
 * new one. */
struct log *store_log_restart(struct store *s, struct log *log, int64_t offset,
                              int32_t epoch, struct producers *producers);

/* The identities of all logs in the data directory, whoever's shard they are. The caller
 * frees `ids`. */
STATUS_MUST_CHECK enum status store_list(struct disk *d, struct log_id **ids,
                                         size_t *count);

/* The logs that were in the data directory at store_open and that this store has neither
 * opened nor deleted, whoever's shard they are. Returns their number; the caller frees
 * `*ids`. */
size_t store_list_unopened(const struct store *s, struct log_id **ids);

/* Formats of what lies in a data directory. What is read may have any of them. What is
 * written has the store's, as a broker of the release before must be able to go on with
 * it until the cluster was upgraded: then, and once the directory's identity says so
 * durably, the owner raises it. It never goes down. */
enum { STORE_FORMAT_OLDEST = 1, STORE_FORMAT_NEWEST = 5 };
void store_raise_format(struct store *s, unsigned format);

/* Whether appends are welcome now; if not, why: THROTTLED (segments must catch up: wait)
 * or DISK_FULL. */
STATUS_MUST_CHECK enum status store_admit(const struct store *s);

/* Appends are not durable yet, or no more are taken until segments have caught up. */
bool store_awaits_disk(const struct store *s);

/* How much of the segments is read each second to see whether it is whole; 0: nothing.
 * While others move more than that, half as much is read. */
void store_scrub(struct store *s, int64_t bytes_per_second);
int64_t store_scrub_rate(const struct store *s);
/* For a start: blocks until every place where a read failed has been examined. Returns
 * the number of damaged ranges found so far; a read can pass those. */
uint64_t store_await_scrub(struct store *s);

/* How many bytes of appends the journal takes before segments must catch up: who asks
 * others for records asks for no more than that. */
uint64_t store_room(const struct store *s);

/* For those who share the journal among writers: what it takes besides a reserve, which
 * is for followers and for what a turn brings unasked; the newest group that anything was
 * put into, and the newest that segments have. */
struct store_fill {
    uint64_t free;
    journal_seq written, released;
    /* What store_options.batch_bytes has left for producers, for their small requests,
     * and for followers. One append may exceed it. */
    uint64_t memory, small_memory, follower_memory;
};
struct store_fill store_fill(const struct store *s);
/* Whether a leader may append the batch of a new single-use producer. They are refused
 * before producer_bytes would evict an entry whose producer may still retry. */
bool store_admit_single_use(struct store *s);

/* End of a loop turn: start the group commit and the write-behind. */
void store_turn_end(struct store *s);

/* Whether a commit now would soon be followed by a larger one (journal_patience_us), and
 * for how many microseconds at most it pays to wait for that; 0: for none. Who can wait
 * so shortly may hold the commit back, and must let it go then: turns that end meanwhile
 * commit nothing. */
int64_t store_patience_us(const struct store *s);
void store_hold(struct store *s, bool holds);
/* See journal_take_gap_us. The owner holds the commit back for so long. */
int64_t store_take_gap_us(struct store *s);

/* While producers wait for room in the journal, a checkpoint is due as soon as it
 * releases something. */
void store_note_room_awaited(struct store *s, bool is_awaited);

/* Half of `hot_bytes` waits to become durable, or records that are not in segments yet
 * keep clearly more memory than `hot_bytes`. The owner should take in less at a time. */
bool store_has_backlog(const struct store *s);

/* Before store_tick. While `is_suspect`, nothing is deleted by time: no segments,
 * tombstones or producer state, and nothing within min.compaction.lag.ms. Time that
 * `steps` skipped does not count as age. Until the first call the clock is trusted. */
void store_set_clock(struct store *s, bool is_suspect, const struct clock_steps *steps);

enum settings_state {
    SETTINGS_PARTIAL, /* some brokers' defaults are unknown: log_expired_by is unlimited
                       */
    SETTINGS_CURRENT,
    SETTINGS_STALE, /* a change may have been missed: nothing expires or is compacted */
};

/* Before store_tick: how far the logs' settings are known to be the cluster's. */
void store_set_settings_state(struct store *s, enum settings_state state);

/* Now and then (every second or so): roll by age, retention, write-behind of the idle,
 * free space. */
void store_tick(struct store *s, struct instant now);

struct store_stats {
    struct journal_stats journal;
    journal_seq durable; /* journal.writes counts a write as it begins, this as it ends */
    uint64_t logs, segments, log_bytes;
    uint64_t free_bytes, disk_bytes; /* of the file system, when it was last asked */
    uint64_t segment_bytes_written, segment_syncs, cold_reads, cold_read_bytes, hot_reads;
    uint64_t segments_deleted, scrubbed_bytes;
    int64_t scrub_pass_ms; /* end of the last full pass, or the first tick (mono) */
    uint64_t compactions, compaction_bytes_read, compaction_bytes_freed;
    uint64_t producer_bytes, key_map_bytes, segment_memory_bytes; /* memory */
};

void store_stats(const struct store *s, struct store_stats *out);
