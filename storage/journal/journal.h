/* SPDX-License-Identifier: Apache-2.0
 *
 * The journal makes everything that a shard was told durable, in the order in which it
 * was told, with one small write: records for all partitions, truncations, deletions. It
 * is a ring of files whose blocks were written before and are used again.
 *
 * Who writes: the logs of the shard, through journal_append, which copies the bytes once
 * into an aligned buffer. These buffers are reference-counted and stay: they are the hot
 * tail from which consumers are served, so an appended batch is read where it was
 * written. When it becomes durable: journal_commit (called at the end of each turn of the
 * loop) writes all that has gathered as one group, O_DIRECT with RWF_DSYNC, if that pays
 * (journal_pace.h). Writes may overtake each other, groups never. A group fills
 * whole blocks of its own: a torn write damages only itself. When it ends: a file is
 * used again once all frames in it were *released*: written to segments and synced there,
 * which journal_release learns from the store.
 *
 * Every group carries the file's generation and salt (neither old groups nor old records
 * in a recycled file can be taken for new), a sequence number, the checksum of the group
 * before it (the chain) and its own. So recovery can tell a torn tail (nothing valid of
 * this journal after it, which is cut) from damage to what was durable (a later valid
 * group: reported, never cut).
 *
 * FORMAT.md gives every byte. */
#pragma once

#include "proto/base/latency.h"
#include "proto/base/buf.h"
#include "storage/disk/disk.h"

struct journal;

/* One hot buffer, and the most that one group takes, unless a single frame is larger. */
enum { JOURNAL_BUFFER = 1024 * 1024 };

enum frame_kind {
    JOURNAL_APPEND = 1,   /* payload: one record batch as it goes into the segment */
    JOURNAL_TRUNCATE = 2, /* the log ends at `offset` now, at `position` of `segment` */
    JOURNAL_START = 3,    /* the log starts at `offset` now (retention, trim). With a
                           * payload: it has just begun there, and knows these producers */
    JOURNAL_DELETE = 4,   /* the log is gone */
    JOURNAL_COMPACT =
        5,              /* before `offset` records may be missing from now on, before
                         * `segment` deletions; `position`: copied_clean_end (compact.h) */
    JOURNAL_PLACED = 6, /* `segment` has all before `offset`, up to `position` (bulk.h).
                         * Payload: headers of the batches that only it has */
};

/* Which log: topic id and partition, the same 20 bytes everywhere on disk. */
struct log_id {
    uint8_t topic[16];
    int32_t partition;
};

struct journal_frame {
    enum frame_kind kind;
    struct log_id log;
    int64_t offset;    /* JOURNAL_APPEND: the batch's base offset */
    int64_t segment;   /* base offset of the segment that it belongs to */
    uint64_t position; /* in that segment */
    struct bytes payload;
};

/* A place in the journal: grows by one with every group. */
typedef uint64_t journal_seq;

struct journal_options {
    const char *dir; /* relative to the disk's root; made if missing */
    /* Size of one file once the journal has grown; rounded up to a multiple of
     * JOURNAL_BUFFER. A larger frame gets a larger file. */
    uint64_t file_bytes;
    unsigned files_max; /* more than this many are made for journal_insist only; >= 3 */
    uint64_t hot_bytes; /* budget of retained buffers, the hot tail's size */
    uint64_t seed;  /* of generations and salts; clients must not be able to guess it */
    bool is_salted; /* format 3; see journal_use_salts */
    /* Groups up to and including `durable` are on disk: the acknowledgement. Runs inside
     * disk_poll. `status` other than OK means the disk failed: nothing of the group may
     * be acknowledged, now or later, and the process must stop. */
    void (*on_durable)(void *ctx, journal_seq durable, enum status status);
    /* The oldest hot buffer is about to be forgotten: drop all slices into it. The
     * journal calls this only for buffers of flushed groups; everything in groups <=
     * `upto` goes. */
    void (*on_evict)(void *ctx, journal_seq upto);
    void *ctx;
};

/* Begin an empty journal in a directory that recovery has finished with; the files that
 * are there are used again, under new generations. Synchronous. */
STATUS_MUST_CHECK enum status journal_open(struct journal **out, struct disk *d,
                                           const struct journal_options *options);

/* Every file header that is written from now on has a salt. Releases before format 3
 * cannot read such a file. */
void journal_use_salts(struct journal *j);

/* Wait for writes in flight and close. What was not committed is lost. */
void journal_close(struct journal *j);

/* Add a frame to the group that is gathering. The payload is copied; `hot` (may be NULL)
 * becomes a slice of the copy, with its own reference. Returns the group's sequence
 * number: the frame is durable once on_durable reports it. The payload must
 * not exceed JOURNAL_PAYLOAD_MAX. Never fails: who appends
 * checks journal_has_room first, once per turn; the room left is enough for what one turn
 * may bring. */
journal_seq journal_append(struct journal *j, const struct journal_frame *frame,
                           struct slice *hot);

/* How many bytes it takes before segments must catch up. */
uint64_t journal_room(const struct journal *j);
/* False when so much is unreleased that appending should wait until segments catch up. */
bool journal_has_room(const struct journal *j);

/* Start writing what has gathered, if that pays. Call once per turn. */
void journal_commit(struct journal *j);

/* Nothing is being written, something waits, and much more is likely to come at once:
 * from those whom the last write has answered. One write for all is sooner done than two.
 */
bool journal_expects_more(const struct journal *j);
/* If so, for how many microseconds at most it pays to wait for that; else 0. */
int64_t journal_patience_us(const struct journal *j);
/* Once after a small write has arrived: how long the next one should wait
 * (journal_pace.h); then 0. -1 when waiting is of no use: much has gathered, or as many
 * appends as waited for the last write. So producers that wait for each answer are not
 * delayed, unless they send fewer batches than before. */
int64_t journal_take_gap_us(struct journal *j);

/* How long a write takes that carries little and waits for no other; 0: there was none
 * yet. */
int64_t journal_small_us(const struct journal *j);
/* Whether the next writes queue behind large ones of the owner's. If so, their being slow
 * says nothing about the disk. */
void journal_share_disk(struct journal *j, bool shares);

/* Not OK: the disk failed while the next file was made ready. The process must stop. */
STATUS_MUST_CHECK enum status journal_broken(const struct journal *j);

/* Whether groups wait because no file has room for them: a release must come first. */
bool journal_is_stuck(const struct journal *j);

/* It is stuck, and the release hangs on group `upto`: if that waits itself, the journal
 * takes a file more than it should have. */
void journal_insist(struct journal *j, journal_seq upto);

/* Appended, and in no write yet. */
uint64_t journal_waiting_bytes(const struct journal *j);
/* Memory of the retained buffers. */
uint64_t journal_hot_bytes(const struct journal *j);

journal_seq journal_durable(const struct journal *j);   /* the newest durable group */
journal_seq journal_gathering(const struct journal *j); /* the group that appends join */

/* All durable groups before `oldest` were written to segments: hot buffers wholly before
 * it may go, as far as there are too many. */
void journal_flushed(struct journal *j, journal_seq oldest);

/* The same, and they are safe there: files wholly before it may be used again. The store
 * calls it after its segments were synced and its checkpoint written. */
void journal_release(struct journal *j, journal_seq oldest);

/* Groups before this one are repeated by no recovery, whenever the power goes: what they
 * spoke of may be changed behind the journal's back. */
journal_seq journal_forgotten(const struct journal *j);
/* Soon no recovery shall repeat what was released until now: otherwise that is so only
 * once the journal goes on in another file. Call it now and then until it is so. */
void journal_forget(struct journal *j);

/* Now and then: give back memory that was not needed lately, ask a disk that was full for
 * another file once more. */
void journal_trim(struct journal *j);

/* The group up to which segments must be brought so that the next file can be recycled
 * and the hot budget kept, or `hot_least` if that is more; 0 when there is no hurry.
 * Drives the write-behind. */
journal_seq journal_pressure(const struct journal *j, uint64_t hot_least);

struct journal_stats {
    uint64_t groups, frames, bytes_payload, bytes_written;
    uint64_t writes;   /* durable writes: one may carry several groups */
    uint64_t write_us; /* how long they took, all together */
    uint64_t write_buckets[LATENCY_BUCKETS]; /* and how many took how long */
    bool writing;                            /* one is under way */
    uint64_t hot_bytes, files;
};

void journal_stats(const struct journal *j, struct journal_stats *out);

/* Make the journal in `dir` count as empty, durably: recovery has brought everything to
 * the segments. A missing directory is fine. */
STATUS_MUST_CHECK enum status journal_retire(struct disk *d, const char *dir);

/* ---- recovery ------------------------------------------------------------------------
 */

struct journal_replay_result {
    uint64_t groups, frames, bytes;
    bool torn; /* the newest writes were cut. Normal after a crash; but if they had been
                * whole and were damaged later, records are missing that were promised */
};

/* Read the journal in `dir` from its oldest group to its end and hand each frame to
 * `frame`, in order. A missing directory is an empty journal. CORRUPT, with a sentence in
 * `why`, when durable groups are damaged or missing, UNSUPPORTED_VERSION when a later
 * version of Leat wrote them; then nothing must be cut and the data directory must not be
 * opened. A status from `frame` stops the replay and is returned. */
STATUS_MUST_CHECK enum status journal_replay(
    struct disk *d, const char *dir,
    enum status (*frame)(void *ctx, const struct journal_frame *frame), void *ctx,
    struct journal_replay_result *out, char why[static 256]);
