/* SPDX-License-Identifier: Apache-2.0
 *
 * The open transactions that read_committed readers wait for. */
#include "broker/core/rest/handler.h"

static void transactions_on_logs(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const Leat__LogTopic *topic =
        s->request.status ? NULL
                          : GATEWAY_ANSWER(Leat__DescribeLogsResponse, s)->topics[0];

    if (topic == NULL || topic->error) {
        rest_fail_status(c, topic != NULL ? (enum status)topic->error : s->request.status,
                         NULL);
        return;
    }
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "partitions", '[');
    for (size_t i = 0; i < topic->n_partitions; i++) {
        const Leat__LogInfo *log = topic->partitions[i];

        if (log->unstable == 0 || log->blocking_producer == 0)
            continue;
        json_put_open(&c->out, NULL, '{');
        json_put_number(&c->out, "partition", log->partition);
        json_put_number(&c->out, "stable_offset", log->high_watermark - log->unstable);
        json_put_number(&c->out, "end_offset", log->high_watermark);
        json_put_number(&c->out, "producer_id", log->blocking_producer);
        json_put_close(&c->out, '}');
    }
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

void rest_list_blocked_partitions(struct rest_call *c)
{
    Leat__DescribeLogsRequest header = LEAT__DESCRIBE_LOGS_REQUEST__INIT;
    char *name = answer_constant(c->names[0]);

    header.topics = &name;
    header.n_topics = 1;
    gateway_request(&c->gateway, RPC_DESCRIBE_LOGS, &header.base, transactions_on_logs);
}

static void transaction_on_described(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const Leat__TransactionInfo *t =
        s->request.status
            ? NULL
            : GATEWAY_ANSWER(Leat__TransactionDescribeResponse, s)->transaction;

    if (t == NULL) {
        rest_fail_status(c, s->request.status ? s->request.status : STATUS_UNKNOWN,
                         s->request.message);
        return;
    }
    json_put_open(&c->out, NULL, '{');
    json_put_text(&c->out, "transactional_id", t->transactional_id);
    json_put_text(&c->out, "state", t->state);
    json_put_optional(&c->out, "started_ms", t->started_ms);
    json_put_number(&c->out, "timeout_ms", t->timeout_ms);
    json_put_close(&c->out, '}');
    rest_respond(c, 200);
}

void rest_describe_transaction(struct rest_call *c)
{
    Leat__TransactionDescribeRequest header = LEAT__TRANSACTION_DESCRIBE_REQUEST__INIT;

    if (rest_parse_number(bytes_of(c->names[0]), 1, INT64_MAX, &header.producer_id))
        gateway_request(&c->gateway, RPC_TRANSACTION_DESCRIBE, &header.base,
                        transaction_on_described);
    else
        rest_fail_invalid(c, "a producer id is a number from 1 on");
}
