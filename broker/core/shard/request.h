/* SPDX-License-Identifier: Apache-2.0
 *
 * A request from the moment its frame was decoded until its answer leaves. The front end
 * makes it, hands it to node_request, and gets it back, exactly once, through
 * wire->answer; then it sends what stands under "the answer" and frees it. In between it
 * belongs to the node. Everything that a handler needs for its work comes out of `arena`
 * and vanishes with the request. */
#pragma once

#include "broker/core/security/acl_table.h"
#include "broker/core/shard/wire.h"
#include "proto/base/arena.h"
#include "proto/base/buf.h"
#include "proto/base/time.h"
#include "proto/rpc/codec.h"

#include <sys/queue.h>

struct node;

/* What quotas are about. */
struct request_use {
    uint64_t produced, fetched; /* bytes of records */
    uint32_t mutations;         /* partitions created or deleted */
};

struct request;

/* A handler that sends its request on as a part of its work, and gets it back. */
struct request_part {
    void (*done)(struct request *r, struct request_part *part); /* on the home shard */
};

struct request {
    /* Set by the front end. */
    const struct rpc_api_row *row;
    const ProtobufCMessage *header; /* a row->request, in `arena` */
    struct slice payload;        /* holds the receive buffer; released with the request */
    const struct bytes *batches; /* PRODUCE, when its batches do not lie in the payload
                                  * one after the other: where each of them is */
    struct arena arena;
    bool one_way;          /* wire->answer is called all the same; nothing is sent */
    const char *client_id; /* the connection's, valid as long as the request */
    const char *host;      /* "10.0.0.7:51312" */
    const char *listener;  /* by whose address it came; NULL: the one without a name */
    /* Who asks, valid as long as the request and the same for all of a connection's.
     * NULL: this broker itself or another one, who may do everything; a request that
     * another one forwards gets its client from the node (router.h). */
    const struct acl_client *who;
    bool is_encrypted; /* nobody on the way can read it */
    int32_t peer;    /* the broker at the other end, which has proved it; -1: a client */
    bool is_patient; /* of a Kafka client; may wait for a better answer (node/early.c) */
    bool is_direct;  /* about a group, and not to be forwarded to its coordinator */
    bool is_forwarded; /* by another broker, whose audit log has it */
    struct instant arrived;
    const atomic_bool *has_gone; /* or NULL: see request_is_abandoned */

    /* The answer. If `status` is not OK the frame says so, with `message` (may be NULL:
     * the status' own sentence), and the rest is ignored. */
    enum status status;
    const char *message;      /* in the arena, or static */
    ProtobufCMessage *answer; /* a row->response, in the arena */
    struct slice *slices;     /* payload of the answer; array in the arena, each with a
                               * reference that the front end releases */
    size_t slice_count;
    struct request_use used;
    uint64_t shards; /* a bit for each that stored or read records for it: where its
                      * connection would be well off */

    /* Where the answer goes instead of to the wire, if not NULL: the node's own requests
     * to itself (node_call), and parts of a request of Kafka's, which is the carrier. */
    void (*finished)(struct request *r);
    struct request *carrier; /* or NULL */

    /* The node's own. */
    struct node *node;                       /* where it is now */
    void *work;                              /* the handler's state, in the arena */
    int64_t started_us;                      /* node_metrics_time_us */
    uint64_t audit_id;                       /* 0: the audit log has no line about it */
    void (*audit_result)(struct request *r); /* runs before the answer leaves; or NULL */
    uint32_t denials;   /* counted at the carrier, if there is one; atomic */
    bool is_confirming; /* inside permit_confirm */
    struct acl_client forwarded_for;
    struct request_part *part; /* takes the next answer instead of the client; or NULL */
    TAILQ_ENTRY(request) link;
    bool away; /* at another shard, to which `errand` carried it */
    struct errand errand;
    void (*run)(struct node *n, struct request *r); /* there */
};

/* What this thread is working on, or NULL: told if it fails (broker/io/sys/fatal.h). The
 * model is the cheap one, for programs. */
extern _Thread_local const struct request *request_at_work
    __attribute__((tls_model("initial-exec")));

/* A zeroed piece of the request's arena, or NULL: then answer with THROTTLED. */
void *request_alloc(struct request *r, size_t size);

/* The request's header as the message that it is. */
#define REQUEST_AS(type, r) ((const type *)(const void *)(r)->header)

/* A message of an answer from the request's arena; NULL when that is at its limit. */
#define ANSWER_NEW(Type, prefix, r)                       \
    ({                                                    \
        Type *answer_ = request_alloc((r), sizeof(Type)); \
        if (answer_ != NULL)                              \
            prefix##__init(answer_);                      \
        answer_;                                          \
    })

/* `count` messages and the array of pointers to them that protobuf-c wants. */
#define ANSWER_ARRAY(Type, prefix, r, count)                                             \
    ({                                                                                   \
        size_t count_ = (count);                                                         \
        Type **list_ = request_alloc((r), count_ * (sizeof(Type) + sizeof(Type *)) + 1); \
        Type *each_ = list_ ? (Type *)(void *)(list_ + count_) : NULL;                   \
        for (size_t i_ = 0; list_ != NULL && i_ < count_; i_++) {                        \
            prefix##__init(&each_[i_]);                                                  \
            list_[i_] = &each_[i_];                                                      \
        }                                                                                \
        list_;                                                                           \
    })

/* What an answer says. It is packed later than it is made, perhaps on another shard, and
 * what it was made from may be gone by then: a topic deleted, a broker restarted, a group
 * forgotten. So an answer owns its words. Everything that it points at lies in the
 * request's arena, the question included, or is there for good. These copy into the
 * arena; NULL or false when that is at its limit. */
char *answer_text(struct request *r, const char *text);
bool answer_bytes(struct request *r, struct bytes from, ProtobufCBinaryData *to);
bool answer_id(struct request *r, const struct uuid *id, ProtobufCBinaryData *to);
bool answer_numbers(struct request *r, const int32_t *from, size_t count, int32_t **to);
/* A word that is there for good: a literal, or a name from one of our tables. */
static inline char *answer_constant(const char *text)
{
    return (char *)(uintptr_t)text;
}
/* Does the answer point at anything else? `where` names the first field that does. */
bool request_borrows(const struct request *r, char *where, size_t size);
void request_inspect(const struct request *r); /* abort if so */

/* Send it to its wire, by way of its home shard, with what stands under "the answer". */
void request_finish(struct request *r);

/* Finish: the request belongs to the wire after this. */
void request_answer(struct request *r, ProtobufCMessage *answer);
/* Finish with an error for the request as a whole. `format` (may be NULL) says more than
 * the status' own sentence: what, why, what to do next. */
void request_refuse(struct request *r, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* For when the arena gave nothing. */
void request_refuse_memory(struct request *r);

/* Whether its header has `validate_only` set. */
bool request_is_dry_run(const struct request *r);

/* Carry a whole request to shard 0 and let `run` handle it there; request_answer brings
 * it home. */
void request_travel(struct node *n, struct request *r,
                    void (*run)(struct node *n, struct request *r));

/* The same for any shard, from the request's home shard. */
void request_travel_to(struct node *n, unsigned shard, struct request *r,
                       void (*run)(struct node *n, struct request *r));

/* Add what was used for it; the request that came by the wire bears it. */
void request_used(struct request *r, struct request_use use);

/* So many batches (of a fetch: partitions with records) were stored or read for it on
 * that shard. */
void request_used_shard(struct request *r, unsigned shard, size_t batches);

/* The request that came by the wire, of which this is a part, or itself; NULL: the node
 * asks itself. */
struct request *request_carrier(struct request *r);

/* The client has closed its connection, so work that only serves the answer can be left
 * out. From any shard. */
bool request_is_abandoned(struct request *r);
