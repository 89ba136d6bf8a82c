/* SPDX-License-Identifier: Apache-2.0
 *
 * transactor.c chooses a producer's next step; transactor_requests.c has the messages. */
#pragma once

#include "proto/record/build.h"
#include "tests/sim/committed_read.h"
#include "tests/sim/oracle_transactions.h"
#include "tests/sim/transactor.h"

enum { ROUND_PARTITIONS = 3, ROUND_BATCHES = 5 };

enum transactor_step {
    STEP_INIT = 1,
    STEP_FETCH_OFFSET,
    STEP_BEGIN,
    STEP_READ,
    STEP_BUILD,
    STEP_ADD_PARTITIONS, /* version 1 */
    STEP_PRODUCE,
    STEP_ADD_GROUP, /* version 1 */
    STEP_COMMIT_OFFSET,
    STEP_END,
};

struct transactor_batch {
    int32_t partition;
    struct build build;
    struct bytes data; /* in `build` */
    struct batch header;
    bool is_unacknowledged;
    struct transactor *owner;
    struct ask ask; /* in a pipelined round */
};

struct transactor_sequence {
    struct participant at;
    int32_t next;
};

struct transactor {
    struct client client;
    int id;
    bool is_rival, has_input, prefers_kafka;
    enum transactor_step step;
    unsigned failures; /* of this step */
    enum status last;
    struct ask ask;
    struct event timer;
    moment paused_until;
    enum { REST_NO, REST_WAITING, REST_COMMITTING, REST_DONE } rest;
    struct committed_read input;
    struct offset_source *member; /* or NULL */

    /* Until it restarts. */
    bool is_version_1;
    int32_t timeout_ms;
    struct producer_epoch producer; /* id 0: it has none yet */

    /* Of this epoch. */
    struct transactor_sequence *sequences;
    size_t sequence_count;
    unsigned late_ends;
    bool needs_epoch;

    /* A transaction has rounds, each with batches for some partitions of one topic. */
    struct sim_transaction *transaction;
    const Leat__OffsetCommitRequest *member_offsets; /* or NULL */
    int64_t rounds_left;
    bool is_pipelined; /* each batch has a request, and all are sent at once */
    enum status pipeline_error;
    int topic;
    struct uuid topic_id;
    struct transactor_batch batches[ROUND_BATCHES];
};

/* Builds a round for `p->topic`, which the client knows. */
void transactor_build_round(struct transactor *p);
/* NULL if all of the round are acknowledged. */
const struct transactor_batch *transactor_first_unacknowledged(
    const struct transactor *p);

/* Each sends the request of a step through `p->ask`, or the batches' asks. */
void transactor_send_init(struct transactor *p);
void transactor_send_offset_fetch(struct transactor *p);
void transactor_send_add(struct transactor *p);
void transactor_send_produce(struct transactor *p);
void transactor_send_offset_commit(struct transactor *p);
void transactor_send_end(struct transactor *p);
/* Applies the answer in `a`, and returns an error if it has any. */
enum status transactor_take_answer(struct transactor *p, const struct ask *a);
