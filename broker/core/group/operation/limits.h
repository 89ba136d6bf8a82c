/* SPDX-License-Identifier: Apache-2.0
 *
 * The limits of the coordinator's requests. They follow from what the cluster can hold,
 * so that one consumer can read all of it. A function named limits_admit_* returns false
 * after it has refused the request; an operation is gone then. */
#pragma once

#include "broker/core/group/operation/operation.h"

enum {
    /* A request may name so many, however low topics.max and partitions.max are. */
    LIMITS_TOPICS_MIN = 1000,
    LIMITS_PARTITIONS_MIN = 10000,
    /* The join metadata of one classic group, and its assignments: each is one batch of
     * the log. A small one fits every journal file and is always admitted. */
    LIMITS_CLASSIC_SMALL_BYTES = 3 * 1024 * 1024,
    LIMITS_CLASSIC_GROUP_BYTES = 32 * 1024 * 1024,
    LIMITS_CLASSIC_TOTAL_BYTES = 256 * 1024 * 1024, /* of all groups */
};

/* A request that writes more records than this does so in several batches, one after the
 * other. Other requests are served in between. */
extern uint32_t GROUP_BATCH_BYTES;

/* Topics that a member may subscribe to. */
size_t limits_topics_max(const struct coordinator *c);
/* Partitions that a request may name. `writer` is the group for which it writes a record
 * per partition, or NULL. Each record repeats that name, so a long one allows fewer. */
size_t limits_partitions_max(const struct coordinator *c, const char *writer);
bool limits_admit_partitions(const struct coordinator *c, struct request *r,
                             const char *writer, size_t count);

/* The operation is about to create its group. Unused groups do not count against
 * groups.max: at the limit, the oldest of them in its partition is removed to make room.
 */
bool limits_admit_group(struct operation *op);
/* `what` of the operation's classic group, "join metadata" or "assignments", would take
 * `bytes`. `refusal` is the status for too many. */
bool limits_admit_classic(struct operation *op, const char *what, size_t bytes,
                          enum status refusal);
bool limits_admit_timeouts(const struct coordinator *c, struct request *r,
                           int32_t session_ms, int32_t rebalance_ms);
/* `field` names the text in the refusal: "client id". */
bool limits_admit_text(struct request *r, const char *field, const char *text,
                       size_t bytes_max);

/* Raises the request's memory limit by the fixed part of so many rows of an answer. */
void limits_reserve_rows(struct request *r, size_t rows);
/* The answer did not fit the request's memory. TOO_MANY with `advice` if the limit was
 * the cause, because a retry would not help; else THROTTLED. */
void limits_refuse_answer(struct request *r, const char *advice);
