/* SPDX-License-Identifier: Apache-2.0
 *
 * The backup file (FORMAT.md), written and read as a stream. The reader validates
 * everything, so its callers may rely on the order of frames, on indexes and on offsets.
 */
#pragma once

#include "proto/base/arena.h"
#include "proto/base/buf.h"
#include "proto/base/map.h"
#include "proto/base/uuid.h"

#include <stdio.h>

enum {
    BACKUP_VERSION = 1,
    BACKUP_VERSION_SECURITY = 2,      /* the same, and may have users, ACLs and quotas */
    BACKUP_VERSION_MQTT = 3,          /* as 1, and may have MQTT state */
    BACKUP_VERSION_SECURITY_MQTT = 4, /* may have both */
    BACKUP_FRAME_MAX = 66 * 1024 * 1024, /* the largest batch of a log fits */
    BACKUP_PARTITIONS_MAX = 1000000,     /* of all topics, as partitions.max */
    BACKUP_SETTINGS_MAX = 256,
    BACKUP_COMMITS_MAX = 64, /* in one frame; one request takes them for any group */
};

/* A restore writes one empty batch, and begins one segment, per 2^31 missing offsets. */
#define BACKUP_OFFSET_MAX (INT64_C(1) << 44)

enum backup_kind {
    BACKUP_HEADER = 1,
    BACKUP_TOPIC = 2,
    BACKUP_COMMITS = 3,
    BACKUP_BATCHES = 4,
    BACKUP_PARTITION_END = 5,
    BACKUP_END = 6,
    BACKUP_TOPIC_DELETED = 7,
    BACKUP_SECURITY = 8,
    BACKUP_MQTT_SESSION = 9,
    BACKUP_MQTT_RETAINED = 10,
};

struct backup_header {
    int64_t created_ms;
    struct uuid cluster_id;
    int32_t brokers;
    bool has_security, has_mqtt; /* stored as the version */
};

struct backup_setting {
    const char *key, *value;
    bool is_own; /* set on the topic, not a default of its cluster */
};

struct backup_range {
    int64_t start, end;
};

struct backup_partition {
    /* When the backup began; after the partition's last frame, what is restored. */
    struct backup_range range;
    int64_t next; /* the offset after its last batch so far */
    bool is_complete;
};

struct backup_topic {
    const char *name;
    int32_t replication;
    struct backup_setting *settings;
    size_t setting_count;
    struct backup_partition *partitions;
    int32_t partition_count;
    uint64_t records, bytes; /* in its batches so far */
    int64_t oldest_ms;       /* lowest largest timestamp of a batch; -1: none has one */
    bool is_deleted;         /* during the backup; known after its last frame */
};

struct backup_commit {
    int32_t partition;
    int64_t offset;
    struct bytes metadata;
    int32_t source_epoch; /* not stored: the leader epoch of the commit; 0 or -1: none */
};

/* NULL if the topic has no such setting. */
const struct backup_setting *backup_topic_setting(const struct backup_topic *t,
                                                  const char *key);

/* ---- writing ---- */

/* Zero but for `file`. After a failed write all later ones do nothing. */
struct backup_writer {
    FILE *file;
    uint32_t crc;
    uint64_t bytes;
    int error; /* errno of the first failure */
};

void backup_write_header(struct backup_writer *w, const struct backup_header *h);
void backup_write_topic(struct backup_writer *w, const struct backup_topic *t);
void backup_write_commits(struct backup_writer *w, const char *group, uint32_t topic,
                          const struct backup_commit *commits, size_t count);
void backup_write_batches(struct backup_writer *w, uint32_t topic, int32_t partition,
                          struct bytes batches);
void backup_write_partition_end(struct backup_writer *w, uint32_t topic,
                                int32_t partition, struct backup_range range);
void backup_write_topic_deleted(struct backup_writer *w, uint32_t topic);
void backup_write_security(struct backup_writer *w, uint8_t type, struct bytes message);
/* `topic` is ignored for a session. */
void backup_write_mqtt(struct backup_writer *w, enum backup_kind kind, uint32_t topic,
                       struct bytes message);
void backup_write_end(struct backup_writer *w);

/* ---- reading ---- */

/* Valid until the next read. */
struct backup_frame {
    enum backup_kind kind;
    uint32_t topic; /* index into the reader's topics */
    int32_t partition;
    struct slice batches; /* borrowed; the caller may take a reference and change them */
    const char *group;
    struct backup_commit commits[BACKUP_COMMITS_MAX];
    size_t commit_count;
    uint8_t security_type; /* security.h validates these two */
    struct bytes security_message;
    struct bytes mqtt_message; /* not empty; the caller unpacks it */
};

struct backup_reader {
    FILE *file;
    struct backup_header header;
    struct backup_topic *topics; /* does not move after the last topic frame */
    size_t topic_count;
    uint64_t bytes; /* of the file that were read and found valid */
    char why[160];  /* after a failure: a sentence without a subject, "is truncated..." */

    /* Private. */
    enum backup_kind last; /* 0 before the first frame */
    uint32_t crc;
    size_t partition_count, complete_count;
    struct buf *body;
    char *group;
    struct map names;
    struct arena arena;
};

void backup_reader_init(struct backup_reader *r, FILE *file);
void backup_reader_release(struct backup_reader *r);
/* False, with r->why, if the file is not valid or cannot be read. Not to be called after
 * that, nor after BACKUP_END, which is returned only at the end of the file. */
bool backup_read(struct backup_reader *r, struct backup_frame *f);
