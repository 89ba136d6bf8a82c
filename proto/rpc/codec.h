/* SPDX-License-Identifier: Apache-2.0
 *
 * The one door between protobuf bytes and our structures. Messages are unpacked into an
 * arena, so they vanish with their request, and a message may not decode into more than
 * the arena's limit. Texts must be UTF-8, as protobuf demands: one peer's broken name,
 * sent on to others in an answer, would make their libraries refuse all of it. Nor may
 * they hold a NUL, where they would end for us. */
#pragma once

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/rpc/leat.pb-c.h"

/* What can be asked; the numbers are the wire's and are never reused. The table behind
 * them is api.def. */
enum rpc_api {
#define API(name, number, ...) RPC_##name = (number),
#include "proto/rpc/api.def"
#undef API
};

/* The columns of api.def that are not the broker's alone. */
enum rpc_senders { RPC_FROM_CLIENTS, RPC_FROM_BROKERS };
enum rpc_wait { RPC_WAIT_NEVER, RPC_WAIT_JOINED, RPC_WAIT_APPLIED };
enum rpc_quota { RPC_QUOTA_NONE, RPC_QUOTA_PRODUCE, RPC_QUOTA_FETCH, RPC_QUOTA_MUTATION };
enum rpc_effect { RPC_READS, RPC_CHANGES };
enum rpc_subject {
    RPC_ON_NOTHING,
    RPC_ON_ROWS,    /* several things, which its handler authorizes one by one */
    RPC_ON_BROKERS, /* what is between brokers; refused to every client */
    RPC_ON_CLUSTER,
    RPC_ON_SETTINGS,    /* of a broker, the cluster or a topic */
    RPC_ON_NEW_TOPIC,   /* rpc_subject_name */
    RPC_ON_TOPIC,       /* that, or rpc_topic_id, with which it is forwarded */
    RPC_ON_GROUP,       /* rpc_subject_name; topics are the handler's to authorize */
    RPC_ON_MEMBERSHIP,  /* that, and the topics of a subscription */
    RPC_ON_TRANSACTION, /* a transactional id if it names one, and perhaps a group */
};

struct rpc_api_row {
    uint16_t api;
    const char *name; /* "produce" */
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response;
    enum rpc_senders senders;
    enum rpc_wait metadata;
    enum rpc_quota quota;
    enum rpc_subject subject;
    enum rpc_effect effect;
};

/* NULL for numbers that are not in the table. */
const struct rpc_api_row *rpc_api_row(uint16_t api);
/* Rows in table order; NULL past the end. */
const struct rpc_api_row *rpc_api_at(size_t index);

bool rpc_changes_cluster(enum rpc_api api, const ProtobufCMessage *request);

/* The first field of a request, for the subjects that name it. */
const char *rpc_subject_name(const ProtobufCMessage *request);
/* The field `topic_id` of a request that has one. As strchr, it drops the const. */
ProtobufCBinaryData *rpc_topic_id(const ProtobufCMessage *request);

/* Unpack `in` as a message of `type` into `arena`. INVALID_REQUEST if it is not one, or
 * if it would need more than the arena may hold; NO_MEMORY. */
STATUS_MUST_CHECK enum status rpc_unpack(const ProtobufCMessageDescriptor *type,
                                         struct bytes in, struct arena *arena,
                                         ProtobufCMessage **out);

/* What the other side will demand of a message: that all of its texts are UTF-8. */
bool rpc_texts_are_valid(const ProtobufCMessage *m);

size_t rpc_packed_size(const ProtobufCMessage *m);
/* Append the packed message; the writer remembers when memory ran out. */
void rpc_pack(const ProtobufCMessage *m, struct writer *out);
