/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/quota_demand.h"

#include "broker/core/kafka/kafka.h"
#include "broker/io/server/connection_inner.h"
#include "proto/base/check.h"

/* NULL: another protocol, or a bare message of a login. */
static struct kafka_call *quota_kafka_call(const struct call *call)
{
    struct kafka_call *k = call->request.work;

    return call->connection->protocol == &kafka_protocol && k->body != NULL ? k : NULL;
}

/* A sixth of the time-out is left for carrying the request out. */
static int64_t quota_patience_ms(int64_t timeout_ms)
{
    const int64_t ms = timeout_ms > 0 ? timeout_ms - timeout_ms / 6 : QUOTA_PATIENCE_MS;

    if (ms < QUOTA_PATIENCE_MIN_MS)
        return QUOTA_PATIENCE_MIN_MS;
    return ms < QUOTA_PATIENCE_MAX_MS ? ms : QUOTA_PATIENCE_MAX_MS;
}

static struct quota_demand quota_demand_produce(size_t bytes, int32_t timeout_ms,
                                                bool is_one_way)
{
    return (struct quota_demand){.key = QUOTA_PRODUCE,
                                 .bytes = bytes,
                                 .patience_ms = quota_patience_ms(timeout_ms),
                                 .is_one_way = is_one_way};
}

static struct quota_demand quota_demand_fetch(int64_t wait_ms)
{
    return (struct quota_demand){.key = QUOTA_FETCH,
                                 .patience_ms = wait_ms > QUOTA_FETCH_PATIENCE_MIN_MS
                                                    ? wait_ms
                                                    : QUOTA_FETCH_PATIENCE_MIN_MS};
}

static struct quota_demand quota_demand_mutation(int32_t timeout_ms, bool is_dry_run)
{
    return (struct quota_demand){.key = is_dry_run ? QUOTA_KEYS : QUOTA_MUTATIONS,
                                 .patience_ms = quota_patience_ms(timeout_ms),
                                 .is_dry_run = is_dry_run};
}

static struct quota_demand quota_demand_native_mutation(const struct request *r)
{
    const Leat__AlterTopicRequest *alter = REQUEST_AS(Leat__AlterTopicRequest, r);

    if (r->row->api == RPC_CREATE_TOPIC)
        return quota_demand_mutation(
            0, REQUEST_AS(Leat__CreateTopicRequest, r)->validate_only);
    if (r->row->api != RPC_ALTER_TOPIC)
        return quota_demand_mutation(0, false);
    return alter->partitions > 0 ? quota_demand_mutation(0, alter->validate_only)
                                 : (struct quota_demand){.key = QUOTA_KEYS};
}

static struct quota_demand quota_demand_native(const struct request *r, size_t bytes)
{
    switch (r->row->quota) {
    case RPC_QUOTA_PRODUCE:
        /* Plain records lie in the header, which `bytes` does not include. */
        return quota_demand_produce(bytes + rpc_packed_size(r->header),
                                    REQUEST_AS(Leat__ProduceRequest, r)->timeout_ms,
                                    r->one_way);
    case RPC_QUOTA_FETCH:
        return quota_demand_fetch(REQUEST_AS(Leat__FetchRequest, r)->max_wait_ms);
    case RPC_QUOTA_MUTATION: return quota_demand_native_mutation(r);
    case RPC_QUOTA_NONE: break;
    }
    return (struct quota_demand){.key = QUOTA_KEYS};
}

static struct quota_demand quota_demand_kafka(const struct kafka_call *k, size_t bytes)
{
    const int key = k->api->key;

    if (key == KAFKA_PRODUCE)
        return quota_demand_produce(bytes, KAFKA_BODY(produce_request, k)->timeout_ms,
                                    KAFKA_BODY(produce_request, k)->acks == 0);
    if (key == KAFKA_FETCH)
        return quota_demand_fetch(KAFKA_BODY(fetch_request, k)->max_wait_ms);
    if (key == KAFKA_CREATE_TOPICS)
        return quota_demand_mutation(KAFKA_BODY(create_topics_request, k)->timeout_ms,
                                     KAFKA_BODY(create_topics_request, k)->validate_only);
    if (key == KAFKA_CREATE_PARTITIONS)
        return quota_demand_mutation(
            KAFKA_BODY(create_partitions_request, k)->timeout_ms,
            KAFKA_BODY(create_partitions_request, k)->validate_only);
    if (key == KAFKA_DELETE_TOPICS)
        return quota_demand_mutation(KAFKA_BODY(delete_topics_request, k)->timeout_ms,
                                     false);
    return (struct quota_demand){.key = QUOTA_KEYS};
}

struct quota_demand quota_demand_of(const struct call *call, size_t message_bytes)
{
    const struct kafka_call *k = quota_kafka_call(call);

    if (call->connection->protocol->demand != NULL)
        return call->connection->protocol->demand(call);
    if (call->request.row != NULL)
        return quota_demand_native(&call->request, message_bytes);
    return k != NULL ? quota_demand_kafka(k, message_bytes)
                     : (struct quota_demand){.key = QUOTA_KEYS};
}

bool quota_demand_creates_topics(const struct call *call)
{
    const struct kafka_call *k = quota_kafka_call(call);

    return k != NULL && k->api->key == KAFKA_METADATA &&
           KAFKA_BODY(metadata_request, k)->allow_auto_topic_creation;
}

void quota_demand_forbid_creation(struct call *call)
{
    const struct kafka_call *k = quota_kafka_call(call);

    CHECK(quota_demand_creates_topics(call));
    ((struct kafka_metadata_request *)(uintptr_t)k->body)->allow_auto_topic_creation =
        false;
}

/* ---- refusals: each returns the response, or NULL without memory ---- */

static void *quota_refuse_creations(const struct kafka_call *k, const char *why)
{
    const struct kafka_create_topics_request *q = KAFKA_BODY(create_topics_request, k);
    struct arena *arena = &k->carrier->arena;
    struct kafka_create_topics_response *a = KAFKA_NEW(arena, create_topics_response, 1);
    struct kafka_create_topic_result *rows =
        KAFKA_NEW(arena, create_topic_result, q->n_topics);

    if (a == NULL || rows == NULL)
        return NULL;
    for (size_t i = 0; i < q->n_topics; i++) {
        rows[i].name = q->topics[i].name;
        rows[i].error = STATUS_THROTTLED;
        rows[i].error_message = why;
    }
    a->topics = rows;
    a->n_topics = q->n_topics;
    return a;
}

static void *quota_refuse_partitions(const struct kafka_call *k, const char *why)
{
    const struct kafka_create_partitions_request *q =
        KAFKA_BODY(create_partitions_request, k);
    struct arena *arena = &k->carrier->arena;
    struct kafka_create_partitions_response *a =
        KAFKA_NEW(arena, create_partitions_response, 1);
    struct kafka_create_partitions_topic_result *rows =
        KAFKA_NEW(arena, create_partitions_topic_result, q->n_topics);

    if (a == NULL || rows == NULL)
        return NULL;
    for (size_t i = 0; i < q->n_topics; i++) {
        rows[i].name = q->topics[i].name;
        rows[i].error = STATUS_THROTTLED;
        rows[i].error_message = why;
    }
    a->topics = rows;
    a->n_topics = q->n_topics;
    return a;
}

/* Old versions list names, new ones names or ids. */
static void *quota_refuse_deletions(const struct kafka_call *k, const char *why)
{
    const struct kafka_delete_topics_request *q = KAFKA_BODY(delete_topics_request, k);
    const size_t count = q->n_names + q->n_topics;
    struct arena *arena = &k->carrier->arena;
    struct kafka_delete_topics_response *a = KAFKA_NEW(arena, delete_topics_response, 1);
    struct kafka_delete_topic_result *rows = KAFKA_NEW(arena, delete_topic_result, count);

    if (a == NULL || rows == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        rows[i].name = i < q->n_names ? q->names[i] : q->topics[i - q->n_names].name;
        if (i >= q->n_names)
            rows[i].topic_id = q->topics[i - q->n_names].topic_id;
        rows[i].error = STATUS_THROTTLED;
        rows[i].error_message = why;
    }
    a->topics = rows;
    a->n_topics = count;
    return a;
}

void quota_demand_refuse(struct call *call, const char *why)
{
    struct kafka_call *k = quota_kafka_call(call);

    if (k == NULL) {
        call->request.status = STATUS_THROTTLED;
        call->request.message = why;
    } else if (k->api->key == KAFKA_CREATE_TOPICS) {
        k->answer = quota_refuse_creations(k, why);
    } else if (k->api->key == KAFKA_CREATE_PARTITIONS) {
        k->answer = quota_refuse_partitions(k, why);
    } else {
        CHECK(k->api->key == KAFKA_DELETE_TOPICS);
        k->answer = quota_refuse_deletions(k, why);
    }
    if (k != NULL && k->answer == NULL)
        k->hang_up = why;
    connection_put_answer(call->connection, call);
}
