/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/committed_read.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/record/marker.h"
#include "tests/sim/oracle_transactions.h"

/* Whether the list has the batch's transaction. A marker removes that entry. */
static bool committed_read_match_aborted(Leat__FetchResult *result, const struct batch *b)
{
    bool is_listed = false;

    for (size_t i = 0; i < result->n_aborted_offsets &&
                       result->aborted_offsets[i] < batch_next_offset(b);
         i++) {
        if (result->aborted_producers[i] != b->producer_id)
            continue;
        is_listed = true;
        if (batch_is_marker(b) && !marker_is_commit(b))
            result->aborted_producers[i] = -1;
    }
    return is_listed;
}

static void committed_read_take(struct committed_read *r, Leat__FetchResult *result,
                                struct bytes data)
{
    struct oracle *o = r->client->town->oracle;
    struct batch b;

    oracle_consumed(o, r->at.topic_id, participant_number(&r->at), r->offset, data);
    for (; data.len > 0; data = (struct bytes){data.data + b.size, data.len - b.size}) {
        CHECK(!batch_parse(data, &b));
        const bool is_skipped = committed_read_match_aborted(result, &b);

        r->offset = batch_next_offset(&b);
        if (!batch_is_transactional(&b) || batch_is_marker(&b) || b.count == 0)
            continue;
        if (is_skipped)
            MARK("a reader skips an aborted batch");
        oracle_transaction_read(o, r->at, &b, is_skipped);
    }
}

static void committed_read_on_answer(struct ask *a)
{
    struct committed_read *r = container_of(a, struct committed_read, ask);
    enum status st = a->status;
    struct arena arena;

    if (!st) {
        const Leat__FetchResponse *answer = answer_unpack(a, &arena);
        Leat__FetchResult *result = answer->topics[0]->partitions[0];

        st = (enum status)result->error;
        if (!st)
            committed_read_take(r, result, a->payload);
        else if (st == STATUS_OFFSET_OUT_OF_RANGE && r->offset < result->log_start)
            r->offset = result->log_start;
        arena_release(&arena);
    }
    if (st)
        client_refresh(r->client);
    r->done(r);
}

void committed_read_start(struct committed_read *r, int topic, int32_t partition)
{
    struct client *c = r->client;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    Leat__FetchTopic t = LEAT__FETCH_TOPIC__INIT, *topics[] = {&t};
    Leat__FetchPartition p = LEAT__FETCH_PARTITION__INIT, *parts[] = {&p};
    int broker = client_leader(c, topic, partition);
    char name[8];

    if (broker < 0 || chance_one_in(&c->random, 2)) {
        broker = client_any(c);
        q.rack = "any"; /* followers serve only clients that name a rack */
    }
    topic_name(topic, name);
    r->at = participant_of(c->topics[topic].id, partition);
    q.read_committed = true;
    q.max_wait_ms = (int32_t)chance_log(&c->random, 1, 200);
    q.min_bytes = 1;
    q.max_bytes = 65536;
    q.topics = topics;
    q.n_topics = 1;
    t.name = name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, r->at.topic_id.id};
    t.partitions = parts;
    t.n_partitions = 1;
    p.partition = partition;
    p.offset = r->offset;
    p.max_bytes = (uint32_t)chance_log(&c->random, 64, q.max_bytes);
    r->ask.api = RPC_FETCH;
    r->ask.timeout_ms = q.max_wait_ms + 1000;
    r->ask.done = committed_read_on_answer;
    client_ask(c, broker, 1, &r->ask, &q.base, (struct bytes){0});
}
