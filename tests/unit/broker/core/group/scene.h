/* SPDX-License-Identifier: Apache-2.0
 *
 * A coordinator by itself, for tests that tell stories: topics exist because the test
 * says so, what was proposed becomes durable when the test says so, partitions hold what
 * the test says, and the log outlives a crash up to where it was durable. Answers come as
 * text: a status' name, or what matters of the message. */
#pragma once

#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/records/offsets.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"

enum { SCENE_CALLS = 1024, SCENE_TEXT = 1024 };

/* One request and, later, its answer. */
struct call {
    struct request r;
    bool answered;
    char text[SCENE_TEXT];
    char why[256]; /* the sentence of a refusal */
};

/* The group log: each entry one proposal. Outlives the coordinator. */
struct scene_log {
    struct writer *entries;
    size_t count, durable;
    int32_t epochs; /* given out so far */
    bool is_full;   /* its snapshot may not grow */
};

/* All entries become one, which holds a snapshot; they are durable. */
void scene_log_fold(struct machine *m);
/* The only entry that is not durable is removed, and ends with `status`. */
void scene_log_discard(struct machine *m, enum status status);

struct scene {
    struct image image;
    struct config config;
    struct metrics metrics;
    struct scene_log log;
    struct coordinator *c;
    int32_t partition;           /* of __groups */
    struct peer_call *peer_call; /* to partition 0; waits for scene_answer_call */
    struct writer peer_header;   /* of that call, packed */
    struct instant now;
    struct call *calls[SCENE_CALLS];
    size_t call_count;
    struct offset_query *asked; /* waits for scene_answer_query */
    int64_t log_start, high_watermark, by_time;
    bool is_kafka;     /* requests come as parts of a Kafka request */
    char logged[300];  /* the newest line, as "event: text" */
    char unstable[64]; /* what was last said: a group, and how many have left it */
};

void scene_open(struct scene *s);
/* The coordinator of another partition, with a copy of the metadata of `first`. */
void scene_open_partition(struct scene *s, const struct scene *first, int32_t partition);
void scene_close(struct scene *s);
/* The process dies and comes back: what was not durable never was. */
void scene_crash(struct scene *s);
/* The same, after a snapshot has taken the place of the log. */
void scene_begin_from_snapshot(struct scene *s);

void scene_topic(struct scene *s, const char *name, int32_t partitions);
void scene_remove_topic(struct scene *s, const char *name);
/* The metadata gets feature level 3 and 16 partitions of __groups, led by broker 1. */
void scene_split_metadata(struct scene *s);
/* The `index`th of the names "g0", "g1", ... that belong to this partition afterwards. */
void scene_name_group(char out[static 16], int32_t partition, int index);

/* Ends the coordinator's call; `answer` is NULL unless `status` is OK. */
void scene_answer_call(struct scene *s, enum status status, const void *answer);
/* Sends that call to `first`, and returns it with the answer, which is not passed on. */
struct call *scene_deliver_call(const struct scene *s, struct scene *first);

/* Everything proposed becomes durable, and what follows from it, until nothing waits. */
void scene_durable(struct scene *s);
/* The oldest proposal alone becomes durable, if there is one. */
void scene_durable_one(struct scene *s);
/* Time passes, with a tick whenever the coordinator asks for one, and everything becomes
 * durable. */
void scene_pass_ms(struct scene *s, int64_t ms);
/* The whole process stands still for so long. */
void scene_stand_still_ms(struct scene *s, int64_t ms);
/* The partitions answer the question that a reset asked. */
void scene_answer_query(struct scene *s);

/* Send a request. The header is packed and unpacked, as on its way from a client. */
struct call *scene_send(struct scene *s, uint16_t api, const void *header);

/* An honest member of a group, subscribed to one topic: it works on what it was told, and
 * says so. */
struct worker {
    const char *name;     /* its client id; set by the test */
    const char *instance; /* or NULL; the same */
    const char *assignor; /* or NULL; the same */
    int32_t patience_ms;  /* its rebalance time-out, or 0; the same */
    const char *group;
    const char *topic;
    char id[80];
    int32_t epoch;
    struct uuid topic_id; /* that its commits name; set by the test, or zero */
    int64_t sequence;     /* of its commits; the same */
    int32_t owned[32];
    size_t owned_count;
};

/* Send, and hear the answer when it has come: for tests that do other things meanwhile.
 */
struct call *scene_send_join(struct scene *s, struct worker *w, const char *group,
                             const char *topic);
struct call *scene_send_beat(struct scene *s, struct worker *w);
void scene_hear(struct worker *w, const struct call *call);

const char *scene_join(struct scene *s, struct worker *m, const char *group,
                       const char *topic);
/* "orders 0 1" or a status' name. */
const char *scene_beat(struct scene *s, struct worker *m);
/* Both are members of group "g", and have half each of "orders", which has four
 * partitions. */
void scene_share(struct scene *s, struct worker *a, struct worker *b);
const char *scene_leave(struct scene *s, const struct worker *m);

/* One partition; the answer is the row's status, or the request's. NULL: from outside.
 * The first form does not wait until it is durable. */
struct call *scene_send_commit(struct scene *s, const struct worker *m, const char *group,
                               const char *topic, int32_t partition, int64_t offset);
const char *scene_commit(struct scene *s, const struct worker *m, const char *group,
                         const char *topic, int32_t partition, int64_t offset);
/* "orders/0=5 orders/1=7": everything that is committed. */
const char *scene_committed(struct scene *s, const char *group);
/* "stable sticky: m1 [orders 0] -> [orders 0]; ..." with the members' client ids. */
const char *scene_describe(struct scene *s, const char *group);
const char *scene_delete(struct scene *s, const char *group);
