/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's requests, translated. A front end decodes one and hands it over; its handler
 * here (one file per family, table in handlers.def) asks the node what a native client
 * would ask, one native request or several, and makes Kafka's answer of theirs. So there
 * is one implementation of everything, and this folder decides nothing: it knows two
 * languages.
 *
 *     kafka_request:  Metadata v4 with auto-creation
 *       ask METADATA                 -> UNKNOWN_TOPIC_OR_PARTITION
 *       ask CREATE_TOPIC orders      -> done
 *       ask METADATA                 -> kafka_answer
 */
#pragma once

#include "broker/core/shard/permit.h"
#include "broker/core/shard/request.h"
#include "proto/kafka/codec.h"
#include "proto/kafka/messages.h"

struct kafka_call;
struct kafka_ask;
typedef void kafka_handler(struct kafka_call *c);
typedef void kafka_then(struct kafka_call *c, struct kafka_ask *a);

/* A native request on behalf of a Kafka request. Its memory lives until the call ends, so
 * the Kafka answer may point into it. */
struct kafka_ask {
    struct request request; /* status, message, answer, slices: when `then` runs */
    struct kafka_call *call;
    kafka_then *then;
    size_t index; /* the handler's own: which of its rows this is about */
    STAILQ_ENTRY(kafka_ask) link;
    STAILQ_ENTRY(kafka_ask) answered_link;
};

struct kafka_call {
    /* Set by the front end; the rest is zero. */
    struct request *carrier; /* arena, payload (the frame), client_id, host, arrived */
    const struct kafka_api *api;
    int16_t version;
    const void *body; /* an api->request; NULL: ApiVersions in a version unknown here */
    bool keeps_heartbeat_interval;      /* its client may use that as a timeout, too */
    void (*done)(struct kafka_call *c); /* back to the front end; once */

    /* The answer: an api->response; NULL if `silent` or `hang_up`. */
    void *answer;
    bool silent;         /* send nothing: Produce with acks=0 */
    const char *hang_up; /* why the connection is to be closed instead, or NULL */

    /* The node's own. */
    struct node *node;
    void *work;    /* the handler's state, in the call's memory */
    size_t weight; /* what a request of its length may decode into */
    bool running, finished;
    size_t away;                       /* asks whose `then` has not run */
    STAILQ_HEAD(, kafka_ask) asks;     /* all */
    STAILQ_HEAD(, kafka_ask) answered; /* `then` is to run */
};

/* Handle a call. `done` runs inside or later. */
void kafka_request(struct node *n, struct kafka_call *c, struct instant now);
/* Run what came home, then perhaps end. The call may be gone after this. */
void kafka_go_on(struct kafka_call *c);

/* A Fetch call waits for records no longer. It never ends inside this call. */
void kafka_fetch_end_wait(struct kafka_call *c);

/* Let go of what the asks hold; after the answer was sent. */
void kafka_release(struct kafka_call *c);

/* This broker handles the request: what ApiVersions offers. */
bool kafka_is_served(int16_t key);

/* ---- for handlers --------------------------------------------------------------------
 *
 * A handler ends in kafka_answer or kafka_hang_up, inside the call or later. Asks that
 * are still away then are waited for, but their `then` does not run any more. */

#define KAFKA_HANDLER(stem)  void kafka_handle_##stem(struct kafka_call *c)
#define KAFKA_ROW(key, stem) KAFKA_HANDLER(stem);
#include "broker/core/kafka/handlers.def"
#undef KAFKA_ROW

/* What is asked: KAFKA_BODY(fetch_request, c) is a const struct kafka_fetch_request *. */
#define KAFKA_BODY(stem, c) ((const struct kafka_##stem *)(c)->body)

/* Memory of the call, zeroed, never NULL: what a client may make us decode has a limit,
 * and translations are not much larger. */
void *kafka_alloc(struct kafka_call *c, size_t size);
char *kafka_format(struct kafka_call *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void *kafka_alloc_answer(struct kafka_call *c, const struct kafka_message *type,
                         size_t count);

/* What is answered: `count` structures with their defaults. */
#define KAFKA_ANSWER(stem, c, count) \
    ((struct kafka_##stem *)kafka_alloc_answer((c), &kafka_##stem##_type, (count)))

/* What is asked: a native message, */
#define KAFKA_NATIVE(Type, prefix, c)                   \
    ({                                                  \
        Type *native_ = kafka_alloc((c), sizeof(Type)); \
        prefix##__init(native_);                        \
        native_;                                        \
    })
/* and `count` of them with the array of pointers that protobuf-c wants. */
#define KAFKA_NATIVES(Type, prefix, c, count)                                          \
    ({                                                                                 \
        size_t count_ = (count);                                                       \
        Type **list_ = kafka_alloc((c), count_ * (sizeof(Type) + sizeof(Type *)) + 1); \
        for (size_t i_ = 0; i_ < count_; i_++) {                                       \
            list_[i_] = (Type *)(void *)(list_ + count_) + i_;                         \
            prefix##__init(list_[i_]);                                                 \
        }                                                                              \
        list_;                                                                         \
    })

/* Ask the node. `header` is a message of `api`; it must live as long as the call does.
 * `then` runs once, never inside this call, with several asks in the order in which they
 * are answered. */
struct kafka_ask *kafka_ask(struct kafka_call *c, enum rpc_api api,
                            const ProtobufCMessage *header, kafka_then *then);

/* The same for a handler that has judged by itself what the client may do (kafka_may):
 * the native request is the broker's own. */
struct kafka_ask *kafka_ask_freely(struct kafka_call *c, enum rpc_api api,
                                   const ProtobufCMessage *header, kafka_then *then);

/* May the client do to it what its request does? 0, or the code that refuses. To be asked
 * where Kafka's request needs something else than the native one (security/needs.def). */
int16_t kafka_may(struct kafka_call *c, enum acl_resource type, const char *name);
int16_t kafka_may_cluster(struct kafka_call *c);

/* Operations that the client may do to it, a bit for each; of a cluster that it must not
 * describe none. Who did not ask for them is told NOT_ASKED. */
int32_t kafka_operations(struct kafka_call *c, enum acl_resource type, const char *name);
enum { KAFKA_OPERATIONS_NOT_ASKED = INT32_MIN };

/* For requests of many rows, each a question of its own: `begin` runs once for each, as
 * many at a time as is sensible, and asks the node or settles the row at once. Whoever
 * hears an answer (`then`) ends with kafka_rows_go_on; after the last one `answer` is
 * sent. */
struct kafka_rows {
    size_t count, next;
    void (*begin)(struct kafka_call *c, size_t row);
    void *answer;
};
void kafka_rows_go_on(struct kafka_call *c, struct kafka_rows *rows);

/* What a request names, each once: where it stands first, and whether it comes again.
 * `count` becomes how many they are. */
struct kafka_named {
    size_t at;
    bool twice;
};
struct kafka_named *kafka_rows_named(struct kafka_call *c, const char *const *names,
                                     size_t *count);

/* The answer as the message that it is; only if a->request.status is OK. */
#define KAFKA_TOLD(type, a) ((const type *)(const void *)(a)->request.answer)

void kafka_answer(struct kafka_call *c, void *answer);
/* No answer is possible: close the connection, as Kafka does. `why` is for the log. */
void kafka_hang_up(struct kafka_call *c, const char *why);
/* For kafka_answer. While lease_must_redirect, hangs up and returns true if the answer
 * has no records and would make the client ask this broker again. */
bool kafka_redirect(struct kafka_call *c, const void *answer);

/* Kafka's number for a status: our own, from 1000 on, have a nearest relative there. */
int16_t kafka_error(int status);
/* What became of a change that `a` asked for, with its sentence or NULL. Where nobody can
 * make one at the moment clients are to look for the controller again. */
int16_t kafka_change_error(const struct kafka_ask *a, const char **message);
/* The same for Produce and Fetch, whose clients give up at errors that they do not know
 * there: Java's consumer at LEADER_NOT_AVAILABLE, old versions at STORAGE_FAILED. */
int16_t kafka_record_error(int status, bool knows_storage);

/* For a topic that was named by its id: UNKNOWN_TOPIC_OR_PARTITION becomes
 * UNKNOWN_TOPIC_ID unless a topic has that id. Other errors are returned unchanged. */
int16_t kafka_topic_id_error(const struct kafka_call *c, int16_t error, struct uuid id);

/* A topic id as a field of a native request, which borrows it. */
static inline ProtobufCBinaryData kafka_topic_id(const struct uuid *id)
{
    return (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)(uintptr_t)id->id};
}

/* The message of a refused native request; NULL if it succeeded. */
const char *kafka_refusal_message(const struct kafka_ask *a);

/* By what Metadata told: is the broker up, and which of a partition's replicas are not?
 */
bool kafka_is_up(const Leat__MetadataResponse *in, int32_t node_id);
int32_t *kafka_offline(struct kafka_call *c, const Leat__MetadataResponse *in,
                       const Leat__PartitionInfo *p, size_t *count);

/* Where Kafka says -1 for "unknown" and we say 0. */
static inline int32_t kafka_positive(int32_t n)
{
    return n > 0 ? n : 0;
}

/* This cluster's id as Kafka writes it: 22 characters of URL-safe base64. */
const char *kafka_cluster_id(struct kafka_call *c);
