/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/transactor_inner.h"

#include "broker/core/group/coordinator.h"
#include "broker/core/records/strangers.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { VALUE_MAX = 400, REQUEST_TIMEOUT_MS = 1500 };

/* ---- batches ---- */

static int32_t *transactor_next_sequence(struct transactor *p, struct participant at)
{
    for (size_t i = 0; i < p->sequence_count; i++)
        if (memcmp(&p->sequences[i].at, &at, sizeof at) == 0)
            return &p->sequences[i].next;
    p->sequences =
        must_realloc(p->sequences, (p->sequence_count + 1) * sizeof *p->sequences);
    p->sequences[p->sequence_count] = (struct transactor_sequence){at, 0};
    return &p->sequences[p->sequence_count++].next;
}

static void transactor_build_batch(struct transactor *p, struct transactor_batch *b)
{
    struct client *c = &p->client;
    const struct participant at = participant_of(p->topic_id, b->partition);
    int32_t *sequence = transactor_next_sequence(p, at);
    uint8_t value[VALUE_MAX] = {0};

    build_begin(&b->build);
    for (int64_t left = chance_range(&c->random, 1, 3); left > 0; left--) {
        const uint8_t key = (uint8_t)prng_below(&c->random, SIM_KEYS);
        const size_t len = (size_t)chance_log(&c->random, 8, VALUE_MAX);

        store_u64(value, prng_next(&c->random));
        build_add(&b->build, 1700000000000 + c->town->world->now / MILLISECOND,
                  (struct bytes){&key, 1},
                  chance_one_in(&c->random, 6) ? (struct bytes){0}
                                               : (struct bytes){value, len},
                  NULL, 0);
    }
    CHECK(!build_finish(&b->build, CODEC_NONE, (struct build_producer){0}, &b->data));
    store_u16(b->build.out.data + BATCH_AT_ATTRIBUTES, BATCH_TRANSACTIONAL);
    batch_stamp_producer(b->build.out.data, b->data.len, p->producer.id,
                         (int16_t)p->producer.epoch, *sequence);
    CHECK(!batch_parse(b->data, &b->header));
    *sequence += b->header.count;
    oracle_transaction_add_batch(c->town->oracle, p->transaction, at, &b->header);
}

void transactor_build_round(struct transactor *p)
{
    struct client *c = &p->client;
    const int32_t partitions = c->topics[p->topic].count;
    const int64_t first = chance_range(&c->random, 0, partitions - 1);
    int64_t count = chance_range(&c->random, 1, ROUND_PARTITIONS);
    const int64_t spread = count < partitions ? count : partitions;

    p->is_pipelined = c->town->swarm->pipeline && chance_one_in(&c->random, 2);
    count = p->is_pipelined ? chance_range(&c->random, 2, ROUND_BATCHES) : spread;
    p->topic_id = c->topics[p->topic].id;
    for (int i = 0; i < ROUND_BATCHES; i++) {
        struct transactor_batch *b = &p->batches[i];

        b->partition = (int32_t)((first + i % spread) % partitions);
        b->is_unacknowledged = i < count;
        if (b->is_unacknowledged)
            transactor_build_batch(p, b);
    }
}

const struct transactor_batch *transactor_first_unacknowledged(const struct transactor *p)
{
    for (int i = 0; i < ROUND_BATCHES; i++)
        if (p->batches[i].is_unacknowledged)
            return &p->batches[i];
    return NULL;
}

/* ---- requests ---- */

static void transactor_ask(struct transactor *p, struct ask *a, int broker,
                           enum rpc_api api, const ProtobufCMessage *q,
                           struct bytes payload)
{
    struct client *c = &p->client;

    a->api = api;
    a->timeout_ms = REQUEST_TIMEOUT_MS;
    client_ask(c, broker >= 0 ? broker : client_any(c), api == RPC_PRODUCE ? 1 : 2, a, q,
               payload);
}

/* Some requests go to any broker, which forwards them or is a deposed coordinator. */
static void transactor_ask_coordinator(struct transactor *p, const char *name,
                                       enum rpc_api api, const ProtobufCMessage *q)
{
    const struct image *image = oracle_image(p->client.town->oracle);
    const struct image_broker *leader =
        image != NULL && !chance_one_in(&p->client.random, 3)
            ? internal_leader(&internal_groups, image,
                              internal_partition_after_split(name))
            : NULL;

    transactor_ask(p, &p->ask, leader != NULL ? sim_number(leader->node_id) : -1, api, q,
                   (struct bytes){0});
}

static Leat__TransactionProducer transactor_identity(const struct transactor *p)
{
    Leat__TransactionProducer producer = LEAT__TRANSACTION_PRODUCER__INIT;

    producer.transactional_id = sim_transactional_id(p->id);
    producer.producer_id = p->producer.id;
    producer.producer_epoch = p->producer.epoch;
    producer.is_version_1 = p->is_version_1;
    return producer;
}

void transactor_send_init(struct transactor *p)
{
    Leat__TransactionInitRequest q = LEAT__TRANSACTION_INIT_REQUEST__INIT;

    q.transactional_id = sim_transactional_id(p->id);
    q.timeout_ms = p->timeout_ms;
    q.has_producer = p->producer.id != 0;
    q.producer_id = p->producer.id;
    q.producer_epoch = p->producer.epoch;
    transactor_ask_coordinator(p, q.transactional_id, RPC_TRANSACTION_INIT, &q.base);
}

void transactor_send_offset_fetch(struct transactor *p)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;
    Leat__TopicPartitions t = LEAT__TOPIC_PARTITIONS__INIT, *topics[] = {&t};
    int32_t partition = 0;

    q.group = sim_transactional_group(p->id);
    q.require_stable = true;
    q.topics = topics;
    q.n_topics = 1;
    t.topic = "t0";
    t.partitions = &partition;
    t.n_partitions = 1;
    transactor_ask_coordinator(p, q.group, RPC_OFFSET_FETCH, &q.base);
}

void transactor_send_add(struct transactor *p)
{
    Leat__TransactionAddRequest q = LEAT__TRANSACTION_ADD_REQUEST__INIT;
    Leat__TopicPartitions t = LEAT__TOPIC_PARTITIONS__INIT, *topics[] = {&t};
    Leat__TransactionProducer producer = transactor_identity(p);
    int32_t partitions[ROUND_BATCHES];
    char name[8];

    topic_name(p->topic, name);
    t.topic = name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, p->topic_id.id};
    t.partitions = partitions;
    for (int i = 0; i < ROUND_BATCHES; i++)
        if (p->batches[i].is_unacknowledged &&
            !image_has(partitions, t.n_partitions, p->batches[i].partition))
            partitions[t.n_partitions++] = p->batches[i].partition;
    q.producer = &producer;
    q.topics = topics;
    if (p->step == STEP_ADD_GROUP)
        q.group =
            p->member != NULL ? p->member_offsets->group : sim_transactional_group(p->id);
    else
        q.n_topics = 1;
    transactor_ask_coordinator(p, producer.transactional_id, RPC_TRANSACTION_ADD,
                               &q.base);
}

/* In a pipelined round only `first`; else all unacknowledged batches of its leader. */
static void transactor_send_batches(struct transactor *p, struct ask *a,
                                    const struct transactor_batch *first)
{
    Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;
    Leat__ProduceTopic t = LEAT__PRODUCE_TOPIC__INIT, *topics[] = {&t};
    Leat__ProducePartition rows[ROUND_BATCHES], *parts[ROUND_BATCHES];
    const int leader = client_leader(&p->client, p->topic, first->partition);
    struct writer payload = writer_growing();
    char name[8];

    for (int i = 0; i < ROUND_BATCHES; i++) {
        const struct transactor_batch *b = &p->batches[i];

        if (!b->is_unacknowledged || (p->is_pipelined && b != first) ||
            client_leader(&p->client, p->topic, b->partition) != leader)
            continue;
        leat__produce_partition__init(&rows[i]);
        rows[i].partition = b->partition;
        rows[i].batch_bytes = (uint32_t)b->data.len;
        parts[t.n_partitions++] = &rows[i];
        write_bytes(&payload, b->data.data, b->data.len);
    }
    topic_name(p->topic, name);
    t.name = name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, p->topic_id.id};
    t.partitions = parts;
    q.acks = -1;
    q.timeout_ms = REQUEST_TIMEOUT_MS - 300;
    q.transactional_id = sim_transactional_id(p->id);
    q.is_version_1 = p->is_version_1;
    q.topics = topics;
    q.n_topics = 1;
    transactor_ask(p, a, leader, RPC_PRODUCE, &q.base,
                   (struct bytes){payload.data, payload.len});
    writer_release(&payload);
}

/* A retry waits for the earlier batches of its partition, as in real clients. In version
 * 1 only a new leader notices that a producer's first batch was overtaken (strangers.h).
 */
static bool transactor_must_hold_back(const struct transactor *p,
                                      const struct transactor_batch *b)
{
    const bool leaders_are_new =
        p->client.town->world->now < STRANGERS_DOUBT_MS / 2 * MILLISECOND;

    for (const struct transactor_batch *earlier = p->batches; earlier < b; earlier++)
        if (earlier->is_unacknowledged && earlier->partition == b->partition)
            return p->failures > 0 ||
                   (p->is_version_1 && earlier->header.base_sequence == 0 &&
                    !leaders_are_new);
    return false;
}

void transactor_send_produce(struct transactor *p)
{
    if (!p->is_pipelined) {
        transactor_send_batches(p, &p->ask, transactor_first_unacknowledged(p));
        return;
    }
    p->pipeline_error = STATUS_OK;
    for (struct transactor_batch *b = p->batches; b < p->batches + ROUND_BATCHES; b++)
        if (b->is_unacknowledged && !transactor_must_hold_back(p, b))
            transactor_send_batches(p, &b->ask, b);
}

static void transactor_send_offsets(struct transactor *p, Leat__OffsetCommitRequest q)
{
    Leat__TransactionProducer producer = transactor_identity(p);

    q.transaction = &producer;
    transactor_ask_coordinator(p, q.group, RPC_OFFSET_COMMIT, &q.base);
}

/* The offset's metadata names the transaction. */
static void transactor_send_input_offset(struct transactor *p)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition row = LEAT__OFFSET_PARTITION__INIT, *rows[] = {&row};
    char serial[24];

    snprintf(serial, sizeof serial, "%" PRId64, p->transaction->serial);
    row.metadata = serial;
    row.offset = p->transaction->input_to;
    row.leader_epoch = -1;
    t.name = "t0";
    t.partitions = rows;
    t.n_partitions = 1;
    q.group = sim_transactional_group(p->id);
    q.member_epoch = -1;
    q.topics = topics;
    q.n_topics = 1;
    transactor_send_offsets(p, q);
}

void transactor_send_offset_commit(struct transactor *p)
{
    if (p->member != NULL)
        transactor_send_offsets(p, *p->member_offsets);
    else
        transactor_send_input_offset(p);
}

void transactor_send_end(struct transactor *p)
{
    Leat__TransactionEndRequest q = LEAT__TRANSACTION_END_REQUEST__INIT;
    Leat__TransactionProducer producer = transactor_identity(p);

    q.producer = &producer;
    q.commit = p->transaction->requested == OUTCOME_COMMIT;
    transactor_ask_coordinator(p, producer.transactional_id, RPC_TRANSACTION_END,
                               &q.base);
}

/* ---- answers ---- */

static void transactor_take_epoch(struct transactor *p, int64_t id, int32_t epoch)
{
    if (p->producer.id == id && p->producer.epoch == epoch)
        return;
    if (p->producer.id != 0 && p->producer.id != id)
        MARK("a transactional producer gets another producer id");
    p->producer = (struct producer_epoch){id, epoch};
    p->sequence_count = 0;
    p->late_ends = 0;
    p->needs_epoch = false;
}

static enum status transactor_take_produced(struct transactor *p, const struct ask *ask,
                                            const Leat__ProduceResponse *a)
{
    enum status st = STATUS_OK;

    for (size_t i = 0; i < a->topics[0]->n_partitions; i++) {
        const Leat__ProduceResult *row = a->topics[0]->partitions[i];

        if (row->error)
            st = (enum status)row->error;
        for (struct transactor_batch *b = p->batches; b < p->batches + ROUND_BATCHES;
             b++) {
            if (row->error || !b->is_unacknowledged || b->partition != row->partition ||
                (p->is_pipelined && ask != &b->ask))
                continue;
            b->is_unacknowledged = false;
            oracle_acked(p->client.town->oracle, p->topic_id, b->partition,
                         row->base_offset, &b->header, true);
        }
    }
    return st;
}

static enum status transactor_take_offset(struct transactor *p,
                                          const Leat__OffsetFetchResponse *a)
{
    const Leat__OffsetFetchResult *row = a->topics[0]->partitions[0];

    p->input.offset = row->offset > 0 ? row->offset : 0;
    if (!row->error && row->offset >= 0)
        oracle_transaction_offset_fetched(p->client.town->oracle, p->id,
                                          strtoll(row->metadata, NULL, 10));
    return (enum status)row->error;
}

static enum status transactor_commit_error(const Leat__OffsetCommitResponse *a)
{
    for (size_t t = 0; t < a->n_topics; t++)
        for (size_t i = 0; i < a->topics[t]->n_partitions; i++)
            if (a->topics[t]->partitions[i]->error)
                return (enum status)a->topics[t]->partitions[i]->error;
    return STATUS_OK;
}

static enum status transactor_take_message(struct transactor *p, const struct ask *a,
                                           const void *message)
{
    const Leat__TransactionInitResponse *init = message;
    const Leat__TransactionAddResponse *add = message;
    const Leat__TransactionEndResponse *end = message;

    switch (p->step) {
    case STEP_INIT:
        transactor_take_epoch(p, init->producer_id, init->producer_epoch);
        break;
    case STEP_END: transactor_take_epoch(p, end->producer_id, end->producer_epoch); break;
    case STEP_FETCH_OFFSET: return transactor_take_offset(p, message);
    case STEP_PRODUCE: return transactor_take_produced(p, a, message);
    case STEP_ADD_PARTITIONS:
        return add->n_topics > 0 ? (enum status)add->topics[0]->partitions[0]->error
                                 : STATUS_OK;
    case STEP_COMMIT_OFFSET: return transactor_commit_error(message);
    case STEP_ADD_GROUP:
    case STEP_BEGIN:
    case STEP_READ:
    case STEP_BUILD: break;
    }
    return STATUS_OK;
}

enum status transactor_take_answer(struct transactor *p, const struct ask *a)
{
    enum status st = a->status;
    struct arena arena;

    if (st)
        return st;
    st = transactor_take_message(p, a, answer_unpack(a, &arena));
    arena_release(&arena);
    return st;
}
