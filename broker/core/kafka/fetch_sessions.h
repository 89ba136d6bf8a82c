/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetch sessions (KIP-227): a consumer names its partitions once, then only what has
 * changed, and hears only of partitions with something new. So one of thousands of
 * partitions sends and reads little while few of them get records.
 *
 *     fetch, epoch 0, t/0..t/4999      -> session 17, all of them
 *     fetch of 17, epoch 1             -> t/42 has records
 *     fetch of 17, epoch 2, t/42 at 8  -> nothing, after max_wait_ms
 *
 * A session remembers what is asked for and what was told last. Each shard has its own,
 * and one moves with its connection. A client that comes back by another connection may
 * be told that its session is unknown, and begins anew. They have a bounded part of
 * memory. When that is used up, those that rested for long make room; if there are none a
 * client gets no session, and goes on naming everything. */
#pragma once

#include "broker/core/kafka/kafka.h"
#include "proto/base/map.h"

struct fetch_sessions;

enum { KAFKA_FETCH_BY_ID = 13 }; /* from this version on topics are named by their ids */

/* A partition of a session. */
struct fetch_asked {
    struct kafka_fetch_partition question;
    int64_t high_watermark; /* that the client was told last; -1: an error */
    int64_t last_stable_offset;
    int64_t log_start;
    struct uuid topic_id;
    size_t key_length;
    char key[]; /* number, id and name; the name ends with a NUL */
};

struct fetch_session {
    int32_t id;
    int32_t epoch; /* that the next request must have */
    bool by_id;    /* topics are named by their ids */
    bool is_away;  /* a fetch is under way, which points at what is here */
    bool is_over;  /* its client has ended it meanwhile */
    int64_t used_ms;
    size_t bytes;
    struct map asked; /* struct fetch_asked, in the order in which they came */
    TAILQ_ENTRY(fetch_session) link;
};

/* A shard's; made when they are first needed, and gone with the node. */
struct fetch_sessions *fetch_sessions_of(struct node *n);

/* Begin one after a full request was answered: with what it asked for and was told. NULL
 * if there is nothing to remember, or no room for it. */
struct fetch_session *fetch_session_begin(struct fetch_sessions *all,
                                          struct kafka_call *c,
                                          const struct kafka_fetch_response *told);

/* Go on with the session that a request names: 0, or Kafka's error for it. `*out` is the
 * session, with the changes applied, and is away until fetch_session_rest; NULL if it has
 * come to an end because nothing is left in it. */
int16_t fetch_session_continue(struct fetch_sessions *all, struct kafka_call *c,
                               struct fetch_session **out);
void fetch_session_rest(struct fetch_sessions *all, struct fetch_session *s);

/* For another shard: the caller owns it, and must pass it to fetch_session_put. NULL if
 * it is unknown or in use. */
struct fetch_session *fetch_session_take(struct node *n, int32_t id);
/* It is freed if there is no room for it. */
void fetch_session_put(struct node *n, struct fetch_session *s);

/* The client does not need it any more, if it is there. */
void fetch_session_end(struct fetch_sessions *all, int32_t id);

/* All that it asks for, as one request would; in the call's memory. `asked` becomes the
 * partitions in the same order. */
const struct kafka_fetch_request *fetch_session_question(const struct fetch_session *s,
                                                         struct kafka_call *c,
                                                         struct fetch_asked ***asked);

/* Has the client to be told this? Then it counts as told. */
bool fetch_asked_tell(struct fetch_asked *a,
                      const struct kafka_fetch_partition_result *r);
