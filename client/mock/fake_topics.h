/* SPDX-License-Identifier: Apache-2.0
 *
 * What the fake broker keeps, and its answers. Private to it; the lock is held. */
#pragma once

#include "client/mock/fake_broker.h"

#include <sys/queue.h>

struct fake_batch {
    uint8_t *data;
    size_t len;
    int64_t base;
    int32_t count;
};

/* What a partition remembers of a producer that numbers its batches. */
struct fake_numbers {
    SLIST_ENTRY(fake_numbers) link;
    int64_t producer_id;
    int16_t epoch;
    int32_t next;
    struct {
        int32_t sequence;
        int64_t base;
    } newest[5];
    size_t stored;
};

struct fake_partition {
    SLIST_HEAD(, fake_numbers) numbers;
    struct fake_batch *batches;
    size_t len;
    int64_t start;
    int64_t end;
    int32_t elections; /* unclean ones */
};

struct fake_topic {
    SLIST_ENTRY(fake_topic) link;
    char *name;
    uint8_t id[16];
    int32_t partitions;
    struct fake_partition *p;
};

struct fake_commit {
    SLIST_ENTRY(fake_commit) link;
    char *group;
    char *topic;
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch;
    char *metadata;
};

struct fake_topics {
    SLIST_HEAD(, fake_topic) topics;
    SLIST_HEAD(, fake_commit) commits;
    uint16_t port;
    bool leaderless;
    int32_t hello_node_id; /* 0: the one in METADATA */
    uint32_t frame_bytes_max;
    int64_t producers; /* ids that were given out */
    void (*made)(const char *name, int32_t partitions, void *arg);
    void *made_arg;
};

void fake_topics_release(struct fake_topics *t);
struct fake_partition *fake_topics_find(struct fake_topics *t, const char *name,
                                        int32_t partition);
void fake_topics_add(struct fake_topics *t, const char *name, int32_t partitions);
void fake_topics_remake(struct fake_topics *t, const char *name);
/* What is behind `offset`, the end of a batch, is lost, and another leader epoch begins.
 */
void fake_partition_elect(struct fake_partition *p, int64_t offset);
int64_t fake_partition_append(struct fake_partition *p, struct bytes batch);
struct fake_commit *fake_commit_find(struct fake_topics *t, const char *group,
                                     const char *topic, int32_t partition);

/* `code` other than 0: every partition answers with it. False: nobody knows this request.
 */
bool fake_topics_answer(struct fake_topics *t, struct fake_request *r, int code);

/* Whether a fetch has anything to say now: records, or an error. */
bool fake_fetch_ready(struct fake_topics *t, const Leat__FetchRequest *f);
