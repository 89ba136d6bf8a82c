/* SPDX-License-Identifier: Apache-2.0
 *
 * A store's scrub reads segment files to find out what of them is damaged (damage.h). It
 * has two reasons. Somebody met damage while reading: then it looks at once how far that
 * goes. Or nobody did: then it goes through all segment files, slowly, again and again,
 * so that damage is found while another replica is whole and not on the day when it is
 * needed. It reads at half its rate while others use the disk. A gap that reads well
 * again is forgotten.
 *
 * It walks from batch to batch. Where none follows that is whole, the next place to look
 * is where the damaged batch's own header says that it ends, but never beyond the next
 * place that the index knows: what is read is not searched for something that looks like
 * a batch, as records may hold that too. */
#pragma once

#include "storage/store/log/log_inner.h"

enum { SUSPECTS_MAX = 16 };

struct suspect {
    struct log *log; /* both with a reference */
    struct segment *segment;
    int64_t offset;
};

struct scrub {
    uint64_t gaps_found;
    struct suspect suspects[SUSPECTS_MAX]; /* the first is being looked at, if `urgent` */
    unsigned suspect_count;

    /* What is under way. */
    struct log *log; /* with a reference; NULL: nothing */
    struct segment *segment;
    struct index saved_index; /* its file, once damage is met after index_evict */
    bool urgent;
    bool reading;
    bool is_outdated; /* a repair has changed the segment since this began */
    unsigned cuts;
    uint64_t position, limit; /* of the next batch; of the good bytes */
    int64_t next, end;        /* the offsets there */
    bool in_gap;
    bool is_in_old_gap; /* the next batch lies in a gap of an earlier examination */
    struct gap gap;
    bool has_jumped; /* offsets are missing before the last batch, so its own is unproven
                      */
    struct gap jump; /* where that batch begins, and the first missing offset */
    size_t need;     /* bytes of the next batch, if that is known */
    bool careful;    /* something cannot be read: in pieces that the index knows */
    struct buf *piece;
    uint64_t at;
    struct segment_wait wait;
    struct disk_op op;
    struct iovec iov;

    /* In the background. */
    int64_t rate; /* bytes a second; 0: not at all */
    int64_t left; /* until the next tick */
    uint64_t used_by_others;
    size_t log_at;
    struct log *walked;   /* with a reference */
    int64_t walked_upto;  /* segments with a lower base offset are done */
    int64_t walked_end;   /* the log's end at first: a pass must end although logs grow */
    bool includes_active; /* this pass reads the segments that still grow */
    int64_t active_due_ms;
};

/* Somebody read `segment` and did not find the batch that must stand at `offset`. */
void scrub_suspect(struct log *log, struct segment *segment, int64_t offset);
/* Call often. Every few seconds one unreadable gap of the segment is read again. */
void scrub_retry_unreadable(struct log *log, struct segment *segment);
/* The scrub waits while the log that it looks at is being repaired. This ends the wait.
 * `changed`: the segment that the repair has changed, or NULL. */
void scrub_after_repair(struct store *s, const struct segment *changed);
/* Once a second. */
void scrub_tick(struct store *s);
/* The store closes, and nothing is under way. */
void scrub_release(struct store *s);
