/* SPDX-License-Identifier: Apache-2.0
 *
 * One run of `leat restore`. Topics are created with restore.started.ms, which keeps
 * clients out and outlasts this process, and lose it only after the whole file was read
 * and every partition was verified. Each step returns an exit code and prints its own
 * error. */
#pragma once

#include "tools/leat/backup/calls.h"
#include "tools/leat/backup/mqtt_state.h"
#include "tools/leat/backup/security.h"
#include "tools/leat/output/progress.h"

#include <sys/queue.h>

enum target_state {
    TARGET_SKIPPED = 1, /* not selected, or deleted during the backup */
    TARGET_PLANNED,
    TARGET_CREATING,   /* it may exist */
    TARGET_CREATED,    /* `id` is known */
    TARGET_COMPLETING, /* clients may be using it: it is never deleted */
    TARGET_COMPLETE,
};

/* Batches, and then empty batches up to `fill_to`, that wait to be sent. */
struct restore_chunk {
    STAILQ_ENTRY(restore_chunk) link;
    struct slice batches;
    int64_t fill_to;
    size_t charged_bytes;
};

struct target_partition {
    STAILQ_HEAD(, restore_chunk) chunks;
    int64_t next;      /* the offset after what was sent */
    size_t sent_count; /* batches in the request under way; 0: there is none */
    struct target_topic *topic;
};

struct target_topic {
    struct backup_topic *source;
    enum target_state state;
    char *name;
    struct uuid id;
    int32_t replication;
    struct target_partition *partitions;
};

struct restore {
    struct invocation *invocation;
    const char *path; /* for messages */
    struct backup_reader reader;
    struct calls calls;
    struct target_topic *topics; /* one for each of the reader's */
    size_t topic_count;
    char started_ms[24];
    int32_t brokers; /* of the target */
    size_t request_bytes_max;
    size_t buffered_bytes;
    struct progress progress;
    struct security_items security;
    struct mqtt_state mqtt; /* what is selected of it */
    struct mqtt_counts mqtt_counts;
    struct map mqtt_topics;     /* the selected ones, by their names in the backup */
    size_t unselected_sessions; /* because of --prefix */
    uint64_t records, bytes;    /* acknowledged or under way */
};

/* restore.c: the next frame; those of users, ACLs, quotas and MQTT go to `security` and
 * `mqtt` instead. False with the error printed and `*code` set. */
bool restore_read(struct restore *r, struct backup_frame *f, int *code);

/* restore_topics.c. Learn `brokers` and `request_bytes_max`. */
int restore_describe_target(struct restore *r);
/* Check that all selected topics can be created, and change nothing. */
int restore_plan(struct restore *r);
int restore_create(struct restore *r);
/* Removes a topic that was deleted during the backup. No call is under way. */
int restore_discard(struct restore *r, struct target_topic *t);
/* Trim, verify, apply the final settings and let clients in. */
int restore_complete(struct restore *r);
/* After a failure: delete the incomplete topics, and name each one that remains. */
void restore_roll_back(struct restore *r);

/* restore_records.c: write the committed offsets and the batches, from the frame `f` to
 * the end of the file, and wait until all are acknowledged. */
int restore_copy_records(struct restore *r, struct backup_frame *f);

/* restore_mqtt.c. Takes a frame of MQTT state; false if that is not valid. */
bool restore_add_mqtt(struct restore *r, const struct backup_frame *f);
/* Once the selected topics are complete, or with --only-mqtt. Each request is idempotent.
 * What the cluster refuses is a warning, and with --only-mqtt a failure. */
int restore_write_mqtt(struct restore *r);

/* restore_settings.c. */
struct restore_settings {
    Leat__ConfigEntry entries[BACKUP_SETTINGS_MAX + 4], *set[BACKUP_SETTINGS_MAX + 4];
    size_t set_count;
    char *unset[4];
    size_t unset_count;
    char min_in_sync[16];
    char retention[32]; /* not empty: retention.ms was raised to this */
};

/* What the topic is created with. `started_ms` NULL: its own settings as they are;
 * otherwise with the marker, and without retention and compaction. */
void restore_settings_initial(struct restore_settings *s, const struct target_topic *t,
                              const char *started_ms);
/* What completes the topic, given the target's view of it. `now_ms` below 0: retention.ms
 * is not raised. Borrows from `t`. */
void restore_settings_final(struct restore_settings *s, const struct target_topic *t,
                            const Leat__DescribeConfigResponse *target, int64_t now_ms);
