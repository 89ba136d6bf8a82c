/* SPDX-License-Identifier: Apache-2.0
 *
 * What recovery may take for granted: for every log, up to where its segment files are
 * written and synced. Each shard replaces its own `checkpoint-<shard>` as a whole before
 * it lets go of journal space; recovery folds them and the journals into one
 * `checkpoint`. A shard's word is newer than the common one, and it also names the logs
 * that it deleted.
 *
 * This page is the content; cycle.c brings it to disk while the store runs, twice
 * (checkpoint_copy.h). There are two formats (store_raise_format): the second consists of
 * sections, so that what is new can be added, and passed over by who does not know it. */
#pragma once

#include "proto/base/map.h"
#include "storage/store/compaction/compact.h"
#include "storage/disk/disk.h"

#define CHECKPOINT_COMMON "checkpoint"

struct store_options;

/* Where a log stands in its files. */
struct log_state {
    int64_t first;     /* base of its oldest segment */
    int64_t start;     /* first readable offset */
    int64_t last;      /* base of the segment that is being written */
    uint64_t position; /* its good bytes */
    int64_t next;      /* the offset that follows them */
    int64_t committed; /* log_committed; it may lie behind `next`, in the journal */
    struct compacted compacted;
    uint64_t clean_bytes; /* log_clean_bytes; 0: not known */
};

struct checkpoint_log {
    struct log_id id;
    bool unread; /* nobody knows its state: its files tell */
    struct log_state state;
    struct epochs epochs;
    struct producers *producers; /* NULL: none */
};

/* Encoding: begin, any number of logs, finish. */
void checkpoint_begin(struct writer *w, unsigned format);
/* Epochs and producers' batches at or after `state->next` are left out: not on disk yet.
 */
void checkpoint_add(struct writer *w, const struct log_id *id,
                    const struct log_state *state, const struct epochs *epochs,
                    const struct producers *producers);
void checkpoint_add_deleted(struct writer *w, const struct log_id *id);
void checkpoint_finish(struct writer *w);

/* Fold a checkpoint into `logs`, a map from id to struct checkpoint_log: later ones win,
 * deletions remove. CORRUPT, and nothing is changed, if the bytes are not a whole
 * checkpoint; UNSUPPORTED_VERSION if it says more than may be passed over. */
STATUS_MUST_CHECK enum status checkpoint_decode(struct bytes data, struct map *logs);
/* In which format it is written. */
unsigned checkpoint_format(struct bytes data);

/* The same with what is in a file; a missing one says nothing. For the start. Logs
 * that are foreign to `owner`, which may be NULL, come without their producers. */
STATUS_MUST_CHECK enum status checkpoint_read(struct disk *d, const char *path,
                                              const struct store_options *owner,
                                              struct map *logs);

/* The entry for `id`, made if there is none. */
struct checkpoint_log *checkpoint_get(struct map *logs, const struct log_id *id);
void checkpoint_forget(struct map *logs, const struct log_id *id);
void checkpoint_free(struct map *logs);
