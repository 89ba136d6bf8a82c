/* SPDX-License-Identifier: Apache-2.0
 *
 * One run of `leat backup`. Each step returns an exit code and prints its own error. */
#pragma once

#include "tools/leat/backup/calls.h"
#include "tools/leat/output/progress.h"

struct source_partition {
    int32_t unclean_epoch; /* of its last unclean election; 0: none known */
    int64_t moved_start;   /* its start, if that was raised during the backup; or 0 */
    int64_t skipped_end;   /* after the last marker or aborted batch; or 0 */
};

struct source_topic {
    struct backup_topic topic;
    struct source_partition *partitions;
    struct uuid id;
    uint32_t index;
    size_t batch_bytes_max; /* its max.message.bytes */
    bool is_deleted;        /* since the backup began */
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
    struct source_commits *commits, **commits_tail;
    size_t group_count;
    struct backup_writer writer;
    bool is_regular_file;
    struct progress progress;
    uint64_t records;
};

/* backup_describe.c: topics, settings, committed offsets, and after these the ends of the
 * partitions, so that no consumer's progress is ahead of the records in the backup. */
int backup_describe(struct backup *b);

/* backup_commits.c: raise each commit to its partition's start. One that is past the end
 * of its leader epoch is lowered after a known unclean election, and otherwise gets a
 * warning: the epoch means nothing in a restored topic. */
int backup_check_commits(struct backup *b);
/* After the records: write the commits again that a moved start has overtaken, or
 * that only markers and aborted records follow. */
void backup_raise_commits(struct backup *b);

/* backup_records.c: write the batches and the end of each partition. Stops with EXIT_DONE
 * if the writer fails: the caller reports that. */
int backup_copy_records(struct backup *b);
