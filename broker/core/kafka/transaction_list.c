/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeTransactions, ListTransactions. Each transactional id is answered once. */
#include "broker/core/group/consumer/topic_pattern.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/kafka/transactions.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/threshold.h"

#include <string.h>

static const struct {
    const char *native, *kafka;
    bool is_finished;
} states[] = {
    {"empty", "Empty", true},
    {"ongoing", "Ongoing", false},
    {"committing", "PrepareCommit", false},
    {"aborting", "PrepareAbort", false},
    {"committed", "CompleteCommit", true},
    {"aborted", "CompleteAbort", true},
    {"", "Dead", true},
    {"", "PrepareEpochFence", false},
};

THRESHOLD(LIST_BYTES_MAX, 64 * 1024 * 1024, 1); /* memory of one request */

enum { STATES = sizeof states / sizeof *states };

/* The answer is this broker's own, so the state is known. */
static size_t kafka_transaction_state_index(const Leat__TransactionInfo *t)
{
    size_t i = 0;

    while (i < STATES && strcmp(states[i].native, t->state) != 0)
        i++;
    CHECK(i < STATES);
    return i;
}

/* ---- DescribeTransactions ---- */

static void describe_transactions_fill(struct kafka_call *c,
                                       const Leat__TransactionInfo *in,
                                       struct kafka_described_transaction *out)
{
    out->state = states[kafka_transaction_state_index(in)].kafka;
    out->timeout_ms = in->timeout_ms;
    out->started_ms = in->started_ms;
    out->producer_id = in->producer_id;
    out->producer_epoch = (int16_t)in->producer_epoch;
    out->n_topics = in->n_topics;
    out->topics = KAFKA_ANSWER(txn_topic, c, in->n_topics);
    for (size_t t = 0; t < in->n_topics; t++)
        out->topics[t] = (struct kafka_txn_topic){
            in->topics[t]->topic, in->topics[t]->n_partitions, in->topics[t]->partitions};
}

static void describe_transactions_on_answer(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_rows *rows = c->work;
    const struct kafka_describe_transactions_response *answer = rows->answer;
    struct kafka_described_transaction *out = &answer->transactions[a->index];

    out->error = kafka_group_error(a->request.status);
    if (!a->request.status)
        describe_transactions_fill(
            c, KAFKA_TOLD(Leat__TransactionDescribeResponse, a)->transaction, out);
    kafka_rows_go_on(c, rows);
}

static void describe_transactions_begin_row(struct kafka_call *c, size_t row)
{
    const struct kafka_rows *rows = c->work;
    const struct kafka_describe_transactions_response *answer = rows->answer;
    Leat__TransactionDescribeRequest *m = KAFKA_NATIVE(
        Leat__TransactionDescribeRequest, leat__transaction_describe_request, c);

    if (c->carrier->arena.used > LIST_BYTES_MAX) {
        answer->transactions[row].error = STATUS_POLICY_VIOLATION;
        return;
    }
    m->transactional_id = kafka_text(answer->transactions[row].transactional_id);
    kafka_ask(c, RPC_TRANSACTION_DESCRIBE, &m->base, describe_transactions_on_answer)
        ->index = row;
}

KAFKA_HANDLER(describe_transactions)
{
    const struct kafka_describe_transactions_request *q =
        KAFKA_BODY(describe_transactions_request, c);
    struct kafka_describe_transactions_response *out =
        KAFKA_ANSWER(describe_transactions_response, c, 1);
    struct kafka_rows *rows = c->work = kafka_alloc(c, sizeof *rows);
    size_t count = q->n_transactional_ids;
    const struct kafka_named *named;

    if (count > KAFKA_GROUP_ROWS_MAX) {
        kafka_hang_up(c, "the request names too many transactional ids");
        return;
    }
    named = kafka_rows_named(c, q->transactional_ids, &count);
    out->n_transactions = count;
    out->transactions = KAFKA_ANSWER(described_transaction, c, count);
    for (size_t i = 0; i < count; i++)
        out->transactions[i].transactional_id = q->transactional_ids[named[i].at];
    *rows = (struct kafka_rows){
        .count = count, .begin = describe_transactions_begin_row, .answer = out};
    kafka_rows_go_on(c, rows);
}

/* ---- ListTransactions ---- */

enum { PATTERN_STEPS_MAX = 10 * 1000 * 1000 }; /* for all ids of one request */

/* Clients ask every broker for the ids that it coordinates. */
struct transaction_listing {
    struct kafka_list_transactions_response *answer;
    Leat__TransactionListRequest page; /* the one to ask for next */
    bool wants_state[STATES];
    struct map wanted_producers;
    struct topic_pattern *pattern; /* or NULL */
    size_t pattern_steps;
    struct map found; /* Leat__TransactionInfo by id, which two pages may have */
};

static struct bytes list_transactions_key(const int64_t *producer_id)
{
    return (struct bytes){(const uint8_t *)producer_id, sizeof *producer_id};
}

static void list_transactions_finish(struct kafka_call *c)
{
    struct transaction_listing *l = c->work;
    struct kafka_list_transactions_response *out = l->answer;
    const Leat__TransactionInfo *t;

    out->transactions = KAFKA_ANSWER(listed_transaction, c, l->found.count);
    for (size_t i = 0; !out->error && (t = map_next(&l->found, &i)) != NULL;)
        out->transactions[out->n_transactions++] = (struct kafka_listed_transaction){
            t->transactional_id, t->producer_id,
            states[kafka_transaction_state_index(t)].kafka};
    if (l->pattern != NULL)
        topic_pattern_free(l->pattern);
    map_release(&l->found);
    map_release(&l->wanted_producers);
    kafka_answer(c, out);
}

static void list_transactions_filter(struct kafka_call *c, Leat__TransactionInfo *t)
{
    const struct kafka_list_transactions_request *q =
        KAFKA_BODY(list_transactions_request, c);
    struct transaction_listing *l = c->work;
    enum topic_pattern_result match = PATTERN_MATCH;

    if ((q->n_states > 0 && !l->wants_state[kafka_transaction_state_index(t)]) ||
        (q->n_producer_ids > 0 &&
         map_get(&l->wanted_producers, list_transactions_key(&t->producer_id)) == NULL) ||
        (q->duration_ms >= 0 && c->node->now.wall_ms - t->started_ms <= q->duration_ms))
        return;
    if (l->pattern != NULL)
        match = topic_pattern_match(l->pattern, t->transactional_id, &l->pattern_steps);
    if (match == PATTERN_TOO_COMPLEX || l->pattern_steps > PATTERN_STEPS_MAX)
        l->answer->error = STATUS_INVALID_REGULAR_EXPRESSION;
    else if (match == PATTERN_MATCH &&
             map_get(&l->found, bytes_of(t->transactional_id)) == NULL)
        CHECK(map_put(&l->found, bytes_of(t->transactional_id), t)); /* as must_alloc */
}

static void list_transactions_on_page(struct kafka_call *c, struct kafka_ask *a);

/* A partition without a leader is asked, too: its refusal keeps the client from taking an
 * incomplete list for a complete one. */
static void list_transactions_continue(struct kafka_call *c)
{
    struct transaction_listing *l = c->work;

    for (; !l->answer->error && l->page.partition < INTERNAL_PARTITIONS;
         l->page.partition++) {
        const struct image_broker *leader =
            internal_leader(&internal_groups, c->node->image, l->page.partition);

        if (l->page.cursor != 0 || leader == NULL ||
            leader->node_id == c->node->o.node_id) {
            kafka_ask(c, RPC_TRANSACTION_LIST, &l->page.base, list_transactions_on_page);
            return;
        }
    }
    list_transactions_finish(c);
}

static void list_transactions_on_page(struct kafka_call *c, struct kafka_ask *a)
{
    const Leat__TransactionListResponse *in =
        KAFKA_TOLD(Leat__TransactionListResponse, a);
    const enum status st = a->request.status;
    struct transaction_listing *l = c->work;

    if (st) { /* clients retry only this code here */
        l->answer->error =
            kafka_error(status_is_retriable(st) ? STATUS_COORDINATOR_LOADING : st);
        list_transactions_finish(c);
        return;
    }
    if (c->carrier->arena.used > LIST_BYTES_MAX)
        l->answer->error = STATUS_POLICY_VIOLATION;
    for (size_t i = 0; i < in->n_transactions && !l->answer->error; i++)
        list_transactions_filter(c, in->transactions[i]);
    l->page.cursor = in->cursor;
    if (in->cursor == 0)
        l->page.partition++;
    list_transactions_continue(c);
}

static void list_transactions_read_states(struct kafka_call *c)
{
    const struct kafka_list_transactions_request *q =
        KAFKA_BODY(list_transactions_request, c);
    struct transaction_listing *l = c->work;
    struct kafka_list_transactions_response *out = l->answer;

    out->unknown_states =
        (const char **)kafka_alloc(c, q->n_states * sizeof(const char *));
    l->page.only_unfinished = q->n_states > 0;
    for (size_t i = 0; i < q->n_states; i++) {
        size_t k = 0;

        while (k < STATES && strcmp(states[k].kafka, q->states[i]) != 0)
            k++;
        if (k < STATES && states[k].is_finished)
            l->page.only_unfinished = false;
        if (k < STATES)
            l->wants_state[k] = true;
        else
            out->unknown_states[out->n_unknown_states++] = q->states[i];
    }
}

KAFKA_HANDLER(list_transactions)
{
    const struct kafka_list_transactions_request *q =
        KAFKA_BODY(list_transactions_request, c);
    struct transaction_listing *l = c->work = kafka_alloc(c, sizeof *l);
    char why[160];

    if (q->n_producer_ids > KAFKA_GROUP_ROWS_MAX) {
        kafka_hang_up(c, "the request names too many producers");
        return;
    }
    l->answer = KAFKA_ANSWER(list_transactions_response, c, 1);
    leat__transaction_list_request__init(&l->page);
    map_init(&l->found);
    map_init(&l->wanted_producers);
    for (size_t i = 0; i < q->n_producer_ids; i++) {
        const struct bytes key = list_transactions_key(&q->producer_ids[i]);

        if (map_get(&l->wanted_producers, key) == NULL)
            CHECK(map_put(&l->wanted_producers, key, l)); /* as must_alloc */
    }
    list_transactions_read_states(c);
    if (q->pattern != NULL && q->pattern[0] != '\0') {
        l->pattern = topic_pattern_compile(q->pattern, why);
        if (l->pattern == NULL)
            l->answer->error = STATUS_INVALID_REGULAR_EXPRESSION;
    }
    list_transactions_continue(c);
}
