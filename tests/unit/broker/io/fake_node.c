/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/io/fake_node.h"

#include "broker/core/kafka/fetch_sessions.h"
#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/change.h"
#include "broker/core/shard/problems.h"
#include "broker/io/server/connection.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct fake_node *fake_node(struct node *n)
{
    return (struct fake_node *)(void *)n;
}

struct node *fake_node_new(void)
{
    struct fake_node *f = must_zalloc(sizeof *f);

    TAILQ_INIT(&f->kept);
    image_init(&f->image);
    f->fetchable = buf_new(8 << 20);
    memset(f->fetchable->data, 'f', f->fetchable->capacity);
    return (struct node *)(void *)f;
}

void fake_node_free(struct node *n)
{
    struct fake_node *f = fake_node(n);

    CHECK(TAILQ_EMPTY(&f->kept));
    buf_unref(f->fetchable);
    image_release(&f->image);
    free(f);
}

const struct image *node_image(const struct node *n)
{
    return &((const struct fake_node *)(const void *)n)->image;
}

bool node_knows(const struct node *n)
{
    struct fake_node *f = fake_node((struct node *)(uintptr_t)n);

    if (f->early == 0)
        return true;
    f->early--;
    return false;
}

void fake_node_add_user(struct node *n, const char *user, const char *password)
{
    static const struct scram_salt salt = {SCRAM_ITERATIONS_MIN, 4, "salt"};
    struct scram_salted salted;
    struct scram_keys keys;
    struct arena arena;
    struct change change = change_of(&arena);

    arena_init(&arena, 1 << 16);
    for (enum scram_hash hash = SCRAM_SHA_256; hash <= SCRAM_SHA_512; hash++) {
        CHECK(!scram_salt_password(hash, bytes_of(password), &salt, &salted));
        CHECK(!scram_keys_make(hash, &salt, &salted, &keys));
        change_user_keys(&change, user, hash, &keys);
    }
    for (size_t i = 0; i < change.count; i++)
        CHECK(!image_apply(&fake_node(n)->image, fake_node(n)->image.applied,
                           change.records[i], NULL));
    arena_release(&arena);
}

static void fill(struct fake_node *f, struct request *r, size_t bytes)
{
    r->slices = arena_alloc(&r->arena, sizeof *r->slices);
    r->slices[0] = slice_of(f->fetchable, f->fetchable->data, bytes);
    r->slice_count = 1;
    r->used.fetched = bytes;
}

static void introduce(struct fake_node *f, Leat__HelloResponse *hello)
{
    static uint8_t cluster[UUID_BYTES] = {7};

    hello->cluster_id = (ProtobufCBinaryData){UUID_BYTES, cluster};
    hello->node_id = f->node_id;
}

static void answer(struct fake_node *f, struct request *r)
{
    ProtobufCMessage *a = arena_zalloc(&r->arena, r->row->response->sizeof_message);

    if (r->row->api == RPC_PRODUCE || r->row->api == RPC_FETCH)
        r->shards = f->shards;
    protobuf_c_message_init(r->row->response, a);
    r->answer = a;
    if (r->row->api == RPC_FETCH)
        fill(f, r, ((const Leat__FetchRequest *)(const void *)r->header)->max_bytes);
    if (r->row->api == RPC_REPLICA_FETCH)
        fill(f, r,
             ((const Leat__ReplicaFetchRequest *)(const void *)r->header)->max_bytes);
    if (r->row->api == RPC_HELLO)
        introduce(f, (Leat__HelloResponse *)(void *)a);
    connection_answer(r);
}

static void refuse(struct request *r, enum status status, const char *message)
{
    r->status = status;
    r->message = message;
    connection_answer(r);
}

/* ---- Kafka's requests ----------------------------------------------------------------
 */

bool kafka_is_served(int16_t key)
{
    return kafka_api(key) != NULL;
}

/* A fetch is answered with max_bytes for its only partition. */
static void fill_records(struct fake_node *f, struct kafka_call *c)
{
    const struct kafka_fetch_request *q = KAFKA_BODY(fetch_request, c);
    struct arena *arena = &c->carrier->arena;
    struct kafka_fetch_response *a = c->answer;
    struct kafka_ask *ask = arena_zalloc(arena, sizeof *ask);
    struct request *r = &ask->request;

    r->slices = arena_alloc(arena, sizeof *r->slices);
    r->slices[0] = slice_of(f->fetchable, f->fetchable->data, (size_t)q->max_bytes);
    r->slice_count = 1;
    STAILQ_INSERT_TAIL(&c->asks, ask, link);
    a->topics = KAFKA_NEW(arena, fetch_topic_result, 1);
    a->n_topics = 1;
    a->topics[0].name = "t";
    a->topics[0].partitions = KAFKA_NEW(arena, fetch_partition_result, 1);
    a->topics[0].n_partitions = 1;
    a->topics[0].partitions[0].records.slices = r->slices;
    a->topics[0].partitions[0].records.slice_count = 1;
}

static void answer_kafka(struct fake_node *f, struct kafka_call *c)
{
    if (c->api->key == KAFKA_PRODUCE || c->api->key == KAFKA_FETCH)
        c->carrier->shards = f->shards;
    c->answer = kafka_new(c->api->response, &c->carrier->arena, 1);
    if (c->api->key == KAFKA_FETCH)
        fill_records(f, c);
    if (c->api->key == KAFKA_PRODUCE && f->refuses)
        c->hang_up = "the test wants it";
    else if (c->api->key == KAFKA_PRODUCE)
        c->silent = KAFKA_BODY(produce_request, c)->acks == 0;
    c->done(c);
}

void kafka_request(struct node *n, struct kafka_call *c, struct instant now)
{
    struct fake_node *f = fake_node(n);

    f->asked++;
    f->payload_bytes += c->carrier->payload.len;
    f->who = *c->carrier->who;
    STAILQ_INIT(&c->asks);
    if (c->api->key == KAFKA_PRODUCE || c->api->key == KAFKA_OFFSET_COMMIT) {
        TAILQ_INSERT_TAIL(&f->kept, c->carrier, link);
        f->kept_count++;
    } else {
        answer_kafka(f, c);
    }
}

/* It has no fetch sessions. */
struct fetch_session *fetch_session_take(struct node *n, int32_t id)
{
    return NULL;
}

void fetch_session_put(struct node *n, struct fetch_session *s)
{
    CHECK(s == NULL);
}

/* Its fetches do not wait. */
void kafka_fetch_end_wait(struct kafka_call *c)
{
}

void kafka_release(struct kafka_call *c)
{
    struct kafka_ask *a;

    STAILQ_FOREACH (a, &c->asks, link)
        slice_release(&a->request.slices[0]);
}

void fake_node_let_go(struct node *n, size_t count)
{
    struct fake_node *f = fake_node(n);

    while (count-- > 0 && !TAILQ_EMPTY(&f->kept)) {
        struct request *r = TAILQ_FIRST(&f->kept);

        TAILQ_REMOVE(&f->kept, r, link);
        f->kept_count--;
        if (r->row != NULL)
            answer(f, r);
        else
            answer_kafka(f, r->work);
    }
}

void node_request(struct node *n, struct request *r, struct instant now)
{
    struct fake_node *f = fake_node(n);

    f->asked++;
    f->payload_bytes += r->payload.len;
    f->peer = r->peer;
    f->who = r->who != NULL ? *r->who : (struct acl_client){0};
    if (r->row->api == RPC_PRODUCE || r->row->api == RPC_QUORUM_FETCH) {
        TAILQ_INSERT_TAIL(&f->kept, r, link);
        f->kept_count++;
    } else if (r->row->api == RPC_DELETE_TOPIC) {
        refuse(r, STATUS_UNKNOWN_TOPIC_OR_PARTITION, "no topic is called so");
    } else if (r->row->api == RPC_BROKER_HEARTBEAT) {
        refuse(r, STATUS_STALE_BROKER_EPOCH, "you were somebody else before");
    } else {
        answer(f, r);
    }
}

void problem_begin(struct node *n, enum problem_kind kind, const char *place,
                   const char *format, ...)
{
    fake_node(n)->problems |= 1ULL << kind;
}

void problem_end(struct node *n, enum problem_kind kind, const char *place)
{
    fake_node(n)->problems &= ~(1ULL << kind);
}
