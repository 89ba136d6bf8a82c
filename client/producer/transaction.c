/* SPDX-License-Identifier: Apache-2.0 */
#include "client/producer/transaction.h"

#include "client/consumer/transaction_offsets.h"
#include "client/net/security.h"
#include "client/producer/producer.h"
#include "proto/base/check.h"

#include <stdio.h>

/* ---- errors ---- */

static const char *transaction_stage_text(const struct producer_transaction *t)
{
    switch (t->stage) {
    case TRANSACTION_DISABLED: return "the producer has no transactional.id";
    case TRANSACTION_UNINITIALIZED:
        return "a producer with a transactional.id must call "
               "leat_producer_init_transactions first";
    case TRANSACTION_IDLE: return "no transaction is open; call leat_producer_begin";
    case TRANSACTION_OPEN: return "a transaction is open; commit or abort it first";
    case TRANSACTION_FLUSHING:
    case TRANSACTION_COMMIT_SENT:
        return "a commit is unfinished; call leat_producer_commit again";
    case TRANSACTION_ABORT_BEGUN:
        return "an abort is unfinished; call leat_producer_abort again";
    case TRANSACTION_MUST_ABORT:
    case TRANSACTION_FATAL: break;
    }
    return t->cause_text;
}

int producer_transaction_refuse(const leat_producer *p, const char *where,
                                leat_error *error)
{
    const struct producer_transaction *t = &p->transaction;
    const int code = t->stage == TRANSACTION_FATAL        ? t->cause
                     : t->stage == TRANSACTION_MUST_ABORT ? LEAT_E_TRANSACTION_ABORTABLE
                                                          : LEAT_E_BAD_STATE;

    error_set(error, code, transaction_stage_text(t), "%s", where);
    if (error)
        error->fatal = t->stage == TRANSACTION_FATAL;
    return code;
}

static int transaction_unfinished(const leat_producer *p, int code, const char *text,
                                  const char *where, leat_error *error)
{
    if (p->closing)
        return error_set(error, LEAT_E_CLOSED, NULL, "%s", where);
    error_set(error, code, text, "%s", where);
    if (error) {
        error->retriable = true;
        error->fatal = false;
    }
    return code;
}

static bool transaction_is_open(const struct producer_transaction *t)
{
    return t->stage == TRANSACTION_OPEN || t->stage == TRANSACTION_FLUSHING;
}

void producer_transaction_fail(leat_producer *p, int code, const char *subject,
                               const char *text)
{
    struct producer_transaction *t = &p->transaction;

    if (!transaction_is_open(t))
        return;
    if (code == STATUS_INVALID_PRODUCER_EPOCH)
        text = "a timeout, an operator or a newer producer has ended the transaction";
    t->stage = TRANSACTION_MUST_ABORT;
    t->cause = code;
    snprintf(t->cause_text, sizeof t->cause_text, "abort the transaction: %.60s: %.170s",
             subject, *text ? text : status_text(code));
    if (!p->stopped)
        task_queue(&p->client->engine, &p->task);
    engine_changed(&p->client->engine);
}

/* The coordinator has refused the request for good. */
static void transaction_take_refusal(struct producer_transaction *t)
{
    const enum status st = t->result.status;
    const bool is_aborted =
        t->stage == TRANSACTION_COMMIT_SENT && st == STATUS_INVALID_TRANSACTION_STATE;
    const char *text = t->result.text;

    if (is_aborted)
        text = "abort the transaction: it has exceeded transaction.timeout.ms, or an "
               "operator has ended it";
    else if (st == STATUS_PRODUCER_FENCED)
        text = "a newer producer has this transactional.id";
    else if (st == STATUS_UNKNOWN_API)
        text = "the broker is too old for transactions: update all brokers, then run "
               "'leat cluster upgrade'";
    t->stage = is_aborted ? TRANSACTION_MUST_ABORT : TRANSACTION_FATAL;
    t->cause = st == STATUS_UNKNOWN_API ? LEAT_E_TRANSACTIONS_NOT_ALLOWED : (int)st;
    snprintf(t->cause_text, sizeof t->cause_text, "%s", text);
}

/* ---- requests to the coordinator ---- */

static void transaction_on_answer(struct call *call, const struct answer *answer)
{
    struct producer_transaction *t =
        container_of(call, struct producer_transaction, call);
    const int code = (int)answer->status;

    t->result.status = answer->status;
    t->result.is_final =
        (code >= 0 && !status_is_retriable(code)) || security_has_refused(code);
    snprintf(t->result.text, sizeof t->result.text, "%s", code ? answer->text : "");
    if (code)
        return;
    if (t->stage == TRANSACTION_UNINITIALIZED) {
        const Leat__TransactionInitResponse *m = (const void *)answer->message;

        t->result.producer_id = m->producer_id;
        t->result.producer_epoch = m->producer_epoch;
    } else {
        const Leat__TransactionEndResponse *m = (const void *)answer->message;

        t->result.producer_id = m->producer_id;
        t->result.producer_epoch = m->producer_epoch;
    }
    if (t->result.producer_id < 0 || (uint32_t)t->result.producer_epoch > INT16_MAX)
        t->result.status = STATUS_PROTOCOL;
}

static void transaction_start_call(leat_producer *p, int64_t deadline_ms)
{
    struct producer_transaction *t = &p->transaction;
    const int64_t least_ms = engine_now_ms() + conf_number(p->conf, CONF_REQUEST_TIMEOUT);
    Leat__TransactionInitRequest init = LEAT__TRANSACTION_INIT_REQUEST__INIT;
    Leat__TransactionEndRequest end = LEAT__TRANSACTION_END_REQUEST__INIT;
    const bool is_init = t->stage == TRANSACTION_UNINITIALIZED;

    if (t->result.is_final || call_is_active(&t->call))
        return;
    init.transactional_id = t->producer.transactional_id;
    init.timeout_ms = (int32_t)conf_number(p->conf, CONF_TRANSACTION_TIMEOUT);
    end.producer = &t->producer;
    end.commit = t->stage == TRANSACTION_COMMIT_SENT;
    t->call.target = CALL_COORDINATOR;
    t->call.group = t->producer.transactional_id;
    t->call.repeat = true;
    t->result.text[0] = '\0';
    t->result.status =
        call_start(&t->call, is_init ? RPC_TRANSACTION_INIT : RPC_TRANSACTION_END,
                   is_init ? &init.base : &end.base,
                   deadline_ms > least_ms ? deadline_ms : least_ms);
}

static bool transaction_call_is_over(void *producer)
{
    return !call_is_active(&((const leat_producer *)producer)->transaction.call);
}

static bool transaction_wait(leat_producer *p, bool (*done)(void *), int64_t deadline_ms)
{
    struct engine *e = &p->client->engine;

    engine_unlock(e);
    engine_wait_for(e, done, p, deadline_ms);
    engine_lock(e);
    return done(p);
}

static int transaction_become_idle(struct producer_transaction *t, leat_error *error)
{
    transaction_outcome_end(t->outcome, t->stage == TRANSACTION_COMMIT_SENT);
    t->outcome = NULL;
    t->stage = TRANSACTION_IDLE;
    t->has_writes = false;
    return error_clear(error);
}

/* Sends the request of the present stage, or goes on waiting for it. */
static int transaction_ask_coordinator(leat_producer *p, int64_t deadline_ms,
                                       const char *where, leat_error *error)
{
    struct producer_transaction *t = &p->transaction;

    transaction_start_call(p, deadline_ms);
    if (!transaction_wait(p, transaction_call_is_over, deadline_ms))
        return transaction_unfinished(p, LEAT_E_TIMED_OUT, call_cause(&t->call), where,
                                      error);
    if (!t->result.is_final)
        return transaction_unfinished(p, (int)t->result.status, t->result.text, where,
                                      error);
    t->result.is_final = false;
    if (t->result.status) {
        transaction_take_refusal(t);
        return producer_transaction_refuse(p, where, error);
    }
    t->producer.producer_id = t->result.producer_id;
    t->producer.producer_epoch = t->result.producer_epoch;
    return transaction_become_idle(t, error);
}

/* ---- the end of a transaction ---- */

/* Every record has its outcome. Delivery callbacks cannot run beside another callback. */
static bool transaction_is_drained(void *producer)
{
    leat_producer *p = producer;
    const struct lanes *topic;

    if (!p->client->engine.dispatching)
        return p->accumulator.records == 0;
    producer_unstage_in_callback(p);
    for (size_t i = 0; (topic = map_next(&p->topics, &i));)
        if (topic->moving || !TAILQ_EMPTY(&topic->stage))
            return false;
    return TAILQ_EMPTY(&p->accumulator.active);
}

static int transaction_end(leat_producer *p, int64_t deadline_ms, const char *where,
                           leat_error *error)
{
    struct producer_transaction *t = &p->transaction;
    bool is_drained;

    producer_flush_from_now(p);
    is_drained = transaction_wait(p, transaction_is_drained, deadline_ms);
    if (t->stage == TRANSACTION_MUST_ABORT && !p->closing)
        return producer_transaction_refuse(p, where, error);
    if (!is_drained || p->closing)
        return transaction_unfinished(p, LEAT_E_TIMED_OUT,
                                      "records of the transaction are still pending",
                                      where, error);
    if (!t->has_writes)
        return transaction_become_idle(t, error);
    if (t->stage == TRANSACTION_FLUSHING)
        t->stage = TRANSACTION_COMMIT_SENT;
    return transaction_ask_coordinator(p, deadline_ms, where, error);
}

static bool transaction_may_abort(const struct producer_transaction *t)
{
    return transaction_is_open(t) || t->stage == TRANSACTION_MUST_ABORT ||
           t->stage == TRANSACTION_ABORT_BEGUN;
}

void producer_transaction_close(leat_producer *p, int64_t deadline_ms)
{
    struct producer_transaction *t = &p->transaction;

    if (!t->has_writes || p->accumulator.records > 0)
        return;
    if (transaction_may_abort(t)) {
        t->stage = TRANSACTION_ABORT_BEGUN;
        transaction_start_call(p, 0);
    }
    transaction_wait(p, transaction_call_is_over, deadline_ms);
}

enum status producer_transaction_init(leat_producer *p)
{
    struct producer_transaction *t = &p->transaction;

    leat__transaction_producer__init(&t->producer);
    t->producer.transactional_id = (char *)conf_text(p->conf, CONF_TRANSACTIONAL_ID);
    if (t->producer.transactional_id[0] != '\0') {
        t->stage = TRANSACTION_UNINITIALIZED;
        p->accumulator.attributes = BATCH_TRANSACTIONAL;
    }
    return call_init(&t->call, &p->client->cluster, transaction_on_answer);
}

void producer_transaction_release(leat_producer *p)
{
    transaction_outcome_end(p->transaction.outcome, false);
    p->transaction.outcome = NULL;
    call_release(&p->transaction.call);
}

/* ---- the API ---- */

/* Takes the lock unless it fails. */
static int transaction_enter(leat_producer *p, const char *where, leat_error *error)
{
    int code = client_check(p->client, error);

    if (code)
        return code;
    producer_enter(p);
    if (p->closing)
        code = error_set(error, LEAT_E_CLOSED, NULL, "%s", where);
    else if (p->transaction.is_busy)
        code = error_set(
            error, LEAT_E_BAD_STATE,
            "another transaction function of this producer has not returned yet", "%s",
            where);
    if (code)
        producer_leave(p);
    else
        p->transaction.is_busy = true;
    return code;
}

static int transaction_leave(leat_producer *p, int code)
{
    p->transaction.is_busy = false;
    producer_leave(p);
    return code;
}

int leat_producer_init_transactions(leat_producer *p, int timeout_ms, leat_error *error)
{
    const char *where = "init transactions";
    int code = transaction_enter(p, where, error);

    if (code)
        return code;
    if (p->transaction.stage == TRANSACTION_UNINITIALIZED)
        code = transaction_ask_coordinator(p, engine_deadline(timeout_ms), where, error);
    else if (p->transaction.stage == TRANSACTION_IDLE)
        code = error_clear(error);
    else
        code = producer_transaction_refuse(p, where, error);
    return transaction_leave(p, code);
}

int leat_producer_begin(leat_producer *p, leat_error *error)
{
    const char *where = "begin transaction";
    const int code = transaction_enter(p, where, error);

    if (code)
        return code;
    if (p->transaction.stage != TRANSACTION_IDLE)
        return transaction_leave(p, producer_transaction_refuse(p, where, error));
    p->transaction.stage = TRANSACTION_OPEN;
    p->transaction.cause = LEAT_OK;
    p->untold = 0; /* those failures belong to an aborted transaction */
    return transaction_leave(p, error_clear(error));
}

int leat_producer_send_offsets(leat_producer *p, leat_consumer *consumer,
                               const leat_offset *offsets, size_t count, int timeout_ms,
                               leat_error *error)
{
    const char *where = "send offsets";
    struct producer_transaction *t = &p->transaction;
    struct transaction_offsets request = {.producer = &t->producer,
                                          .offsets = offsets,
                                          .count = count,
                                          .deadline_ms = engine_deadline(timeout_ms)};
    leat_error failure;
    int code = transaction_enter(p, where, error);

    if (code)
        return code;
    if (t->stage == TRANSACTION_OPEN) {
        request.outcome = t->outcome;
        t->outcome = NULL; /* a close by another thread must not release it */
        request.sequence = ++t->offsets_sequence;
        producer_flush_from_now(p); /* a commit usually follows */
        engine_unlock(&p->client->engine);
        code = consumer_send_transaction_offsets(consumer, &request, &failure);
        engine_lock(&p->client->engine);
        if (p->stopped)
            transaction_outcome_end(request.outcome, false);
        else
            t->outcome = request.outcome;
        t->has_writes |= request.was_sent;
    }
    if (code)
        producer_transaction_fail(p, code, "offsets", failure.text);
    if (p->closing)
        return transaction_leave(p, error_set(error, LEAT_E_CLOSED, NULL, "%s", where));
    return transaction_leave(p, t->stage == TRANSACTION_OPEN
                                    ? error_clear(error)
                                    : producer_transaction_refuse(p, where, error));
}

int leat_producer_commit(leat_producer *p, int timeout_ms, leat_error *error)
{
    const char *where = "commit transaction";
    struct producer_transaction *t = &p->transaction;
    const int code = transaction_enter(p, where, error);

    if (code)
        return code;
    if (transaction_is_open(t))
        t->stage = TRANSACTION_FLUSHING;
    else if (t->stage != TRANSACTION_COMMIT_SENT)
        return transaction_leave(p, producer_transaction_refuse(p, where, error));
    return transaction_leave(
        p, transaction_end(p, engine_deadline(timeout_ms), where, error));
}

int leat_producer_abort(leat_producer *p, int timeout_ms, leat_error *error)
{
    const char *where = "abort transaction";
    const int code = transaction_enter(p, where, error);

    if (code)
        return code;
    if (!transaction_may_abort(&p->transaction))
        return transaction_leave(p, producer_transaction_refuse(p, where, error));
    p->transaction.stage = TRANSACTION_ABORT_BEGUN;
    return transaction_leave(
        p, transaction_end(p, engine_deadline(timeout_ms), where, error));
}

int leat_producer_abort_cause(leat_producer *p)
{
    int code = client_check(p->client, NULL);

    if (code)
        return code;
    producer_enter(p);
    code = p->transaction.cause;
    producer_leave(p);
    return code;
}
