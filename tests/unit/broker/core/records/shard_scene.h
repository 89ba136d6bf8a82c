/* SPDX-License-Identifier: Apache-2.0
 *
 * One shard of broker 1 on the fake store, without a cluster. The test edits the
 * metadata, sets the time and answers each call to another broker, so it can assert exact
 * requests and deadlines. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/records/records_inner.h"
#include "broker/core/replication/fetcher.h"
#include "broker/core/replication/isr_link.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "storage/segment/deletion.h"
#include "tests/support/fake_store_inner.h"
#include "tests/unit/broker/core/asks.h"

enum { SCENE_PARTITIONS_MAX = 160, SCENE_CALLS_MAX = 32, SCENE_BATCH_BYTES = 95 };

struct shard_scene {
    struct node node; /* broker epoch 7; the controller is broker 3 */
    struct config config;
    struct metrics metrics;
    struct wire wire;
    struct image image;
    struct image_broker brokers[3]; /* 1 to 3: racks "r1"..., ports 9001..., epoch 7 */
    struct topic topic;             /* "t" */
    struct image_partition records[SCENE_PARTITIONS_MAX];
    struct fake_media *media;
    struct fetchers *fetchers; /* the test runs the turns of these two */
    struct isr_link *isr_link;

    struct peer_call *calls[SCENE_CALLS_MAX]; /* unanswered, oldest first */
    size_t call_count;
    const char *event;                /* the last one logged, or "" */
    int conflicts;                    /* partitions that have one */
    int64_t held;                     /* by the last log_hold */
    int64_t deleted_from, deleted_to; /* by the last log_report_deletion */
    enum deletion_reason deleted_for;
    unsigned quarantined_tails;
    bool is_journal_full;
    uint64_t journal_room;
};

extern struct shard_scene scene;

/* Empty partitions on brokers 2, 3 and 1, all in sync. Broker 2 leads in leader epoch 5
 * and partition epoch 10. The monotonic time is 100,000 ms. */
void scene_open(int32_t partitions);
/* Fails the unanswered calls first. */
void scene_close(void);

/* Applies `scene.records[number]` to its partition. */
void scene_update(int32_t number);
/* Raises both epochs of every partition. */
void scene_elect(int32_t leader);
void scene_remove_partition(int32_t number);
/* The image no longer finds the topic; its partitions stay. */
void scene_hide_topic(void);

/* A batch of two records, whose times are 1000 plus their offsets. Valid until the next
 * call. */
struct bytes scene_batch(int64_t offset, int32_t epoch);
/* Appends such batches until the log ends at `end`, and makes them durable. */
void scene_fill(struct partition *p, int32_t epoch, int64_t end);
/* Completes writes and reads. */
void scene_sync(void);
/* Advances the time, then runs timers, messages and sliced work. */
void scene_pass_ms(int64_t ms);
/* The time until the next timer; -1 if none is set. */
int64_t scene_timer_ms(void);

/* The message of `scene.calls[index]`, valid until scene_close. */
const void *scene_request(size_t index);
/* Valid until the next call. */
const char *scene_text(const void *message);
/* Each ends the oldest call. */
void scene_answer(const ProtobufCMessage *answer, struct bytes payload);
void scene_fail(enum status status);
