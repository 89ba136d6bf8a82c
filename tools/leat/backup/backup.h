/* SPDX-License-Identifier: Apache-2.0
 *
 * One run of `leat backup`. Each step returns an exit code and prints its own error. */
#pragma once

#include "tools/leat/backup/calls.h"
#include "tools/leat/backup/mqtt_state.h"
#include "tools/leat/backup/security.h"
#include "tools/leat/backup/tombstone_guard.h"
#include "tools/leat/backup/transaction_outcomes.h"
#include "tools/leat/output/progress.h"

enum { COORDINATORS = 16 }; /* partitions of __groups */

struct source_partition {
    int32_t unclean_epoch; /* of its last unclean election; 0: none known */
    int64_t moved_start;   /* its start, if that was raised during the backup; or 0 */
    int64_t skipped_end;   /* after the last marker or batch that was left out; or 0 */
    struct backup_range copied;
    int32_t last_epoch;        /* of the batch before `copied.end`; 0: unknown */
    bool has_open_transaction; /* `copied` ends before one */
    bool has_loss;             /* damaged records were left out */
    bool has_absent_replica;   /* one is not in sync, and may have what is damaged here */
    struct tombstone_guard guard;
    int64_t first_cut;                    /* transaction_cut.h */
    struct transaction_outcomes outcomes; /* from `copied.end` on */
};

struct source_topic {
    struct backup_topic topic;      /* its ranges end at the first last stable offsets */
    struct backup_topic watermarks; /* ranges only: the high watermarks listed last */
    struct source_partition *partitions;
    struct uuid id;
    uint32_t index;
    size_t batch_bytes_max;         /* its max.message.bytes */
    int64_t tombstone_retention_ms; /* INT64_MAX: it is not compacted */
    bool is_deleted;                /* since the backup began */
    bool was_copied;                /* before that, so it can be restored */
};

/* Committed offsets of one group in one topic. */
struct source_commits {
    struct source_commits *next;
    const char *group;
    uint32_t topic;
    size_t count;
    struct backup_commit commits[];
};

struct backup {
    struct invocation *invocation;
    struct calls calls;
    struct arena arena; /* topics and commits */
    struct backup_header header;
    struct source_topic *topics;
    size_t topic_count;
    struct map by_name;
    struct map deleted_ids; /* of the topics that a broker did not know */
    struct source_commits *commits, **commits_tail;
    size_t group_count;
    struct backup_writer writer;
    bool is_regular_file;
    struct progress progress;
    uint64_t records;
    bool has_transactions; /* a partition has a transactional batch */
    bool is_catching_up;   /* all that existed at the start is written */
    bool has_new_commits;  /* they were read again after the first were written */
    struct security_items security;
    struct mqtt_state mqtt;
    struct mqtt_counts mqtt_counts;
};

/* backup_mqtt.c: after backup_describe, fetches sessions and retained messages, and sets
 * `header.has_mqtt`. What the cluster does not return is left out with a warning; below
 * feature level 5 that is all of it. */
int backup_fetch_mqtt(struct backup *b);
/* After the ends of the partitions. */
int backup_write_mqtt_state(struct backup *b);

/* backup_describe.c: topics, settings, committed offsets, and after these the ends of the
 * partitions, so that no consumer's progress is ahead of the records in the backup. */
int backup_describe(struct backup *b);
/* Replaces `commits`. backup_check_commits must follow. */
int backup_read_commits(struct backup *b);
/* After a cut: fails if a topic has grown, and warns of new topics. */
int backup_check_new_partitions(struct backup *b);
/* Fails if a topic that was taken for deleted exists: a broker's metadata was behind. */
int backup_confirm_deletions(struct backup *b);
/* Fails if records were left out that a replica may still have, unless the user accepts
 * that. */
int backup_check_losses(struct backup *b);
/* From now on a deletion in the source takes nothing out of the backup. */
void backup_begin_catching_up(struct backup *b);
/* Fills the topics' `watermarks`. */
int backup_list_watermarks(struct backup *b);

/* backup_commits.c: raise each commit to its partition's start. One that is past the end
 * of its leader epoch is lowered after a known unclean election, and otherwise gets a
 * warning: the epoch means nothing in a restored topic. */
int backup_check_commits(struct backup *b);
/* Before the records, so that a restore finds groups with members early. */
void backup_write_first_commits(struct backup *b);
/* After the records: write the commits that differ from the first ones. A commit is
 * raised if a moved start has overtaken it, or if no records follow it. */
void backup_write_last_commits(struct backup *b);

/* backup_records.c. Its functions stop with EXIT_DONE if the writer fails: the caller
 * reports that.
 *
 * Writes the committed batches from `copied.end` to the listed high watermarks, or to an
 * open transaction before them. */
int backup_copy_stable(struct backup *b);

/* Receives all batches from `copied.end` to the listed high watermarks, in order for each
 * partition. `is_intact` is cleared instead if some of them were deleted or compacted. */
struct tail_reader {
    void (*take)(struct tail_reader *reader, struct source_topic *t, int32_t number,
                 uint8_t *data, size_t len);
    bool is_intact;
};

int backup_read_tails(struct backup *b, struct tail_reader *reader);

/* The batches that follow `copied.end`, while some are selected for the backup. */
struct batch_selection {
    struct source_topic *topic;
    int32_t number;
    uint8_t *data;
    size_t at;   /* of the next batch */
    size_t kept; /* bytes of the selected batches, which are moved to the front */
};

/* `batch` is the next one. */
void backup_select_batch(struct backup *b, struct batch_selection *s,
                         const struct batch *batch, bool is_included);
/* Writes the end of each partition, or that its topic was deleted. */
int backup_end_partitions(struct backup *b);

/* backup_cut.c: after backup_copy_stable, completes the transactions of which the backup
 * has a part or the offsets. Warns if the source cannot do that. */
int backup_complete_transactions(struct backup *b);
