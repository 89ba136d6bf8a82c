/* SPDX-License-Identifier: Apache-2.0
 *
 * How a producer sees to it that each batch is stored once (KIP-98): the cluster gives it
 * an id, and each lane numbers its records. A batch keeps its number through all retries,
 * so a broker that has it already says so. What can not be kept is the sequence once a
 * parcel was given up: then the lane goes on under the next epoch, which shuts out
 * whatever of the one before is still on its way. A parcel that may be stored already is
 * never sent under another number (Redpanda 3039, KAFKA-14034). */
#include "client/producer/producer.h"

#include "client/net/security.h"
#include "proto/base/check.h"

enum { ID_WAIT_MS = 10000, ID_PAUSE_MS = 100 };

bool producer_is_out_of_step(int code)
{
    return code == STATUS_OUT_OF_ORDER_SEQUENCE || code == STATUS_UNKNOWN_PRODUCER ||
           code == STATUS_INVALID_PRODUCER_EPOCH;
}

bool producer_leaves_doubt(int code)
{
    return code == STATUS_UNKNOWN || code == STATUS_NOT_LEADER ||
           code == STATUS_REQUEST_TIMED_OUT || code == STATUS_STORAGE_FAILED ||
           code == STATUS_SHUTTING_DOWN || code == STATUS_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Who may not write anywhere gets no id, however often it is asked for. */
static bool is_refused(enum status status)
{
    return security_has_refused((int)status) ||
           ((int)status > 0 && !status_is_retriable((int)status));
}

static void fail_what_waits(struct leat_producer *p, enum status status, const char *text)
{
    struct lane *lane = TAILQ_FIRST(&p->accumulator.active);

    while (lane != NULL) {
        struct lane *next = TAILQ_NEXT(lane, link);

        while (lane->active && !lane->sending)
            producer_fail_first(p, lane, (int)status, text);
        lane = next;
    }
}

void producer_on_id(struct call *call, const struct answer *answer)
{
    struct leat_producer *p = container_of(call, struct leat_producer, id_call);
    const Leat__InitProducerResponse *m = (const void *)answer->message;

    if (answer->status == STATUS_UNKNOWN_API)
        p->idempotent = false; /* an older broker: at least once, then */
    else if (answer->status)
        p->id_retry_ms = engine_now_ms() + ID_PAUSE_MS;
    else
        p->id = m->producer_id;
    if (p->idempotent && is_refused(answer->status))
        fail_what_waits(p, answer->status, answer->text);
    p->epoch_first = 0;
    task_queue(&p->client->engine, &p->task);
}

bool producer_has_id(struct leat_producer *p, int64_t now_ms)
{
    Leat__InitProducerRequest q = LEAT__INIT_PRODUCER_REQUEST__INIT;

    if (!p->idempotent || p->id >= 0 || producer_has_transactions(p))
        return true;
    if (call_is_active(&p->id_call) || now_ms < p->id_retry_ms ||
        TAILQ_EMPTY(&p->accumulator.active))
        return false;
    p->id_call.target = CALL_ANY;
    p->id_call.repeat = true;
    if (call_start(&p->id_call, RPC_INIT_PRODUCER, &q.base, now_ms + ID_WAIT_MS))
        p->id_retry_ms = now_ms + ID_PAUSE_MS;
    return false;
}

/* The next epoch, or the first of a new id when there is none left. */
static void begin_anew(struct leat_producer *p, struct lane *lane)
{
    while (lane->active && lane_first(lane)->maybe_sent)
        producer_fail_first(p, lane, LEAT_E_MAYBE_PERSISTED, lane_first(lane)->text);
    if (lane->producer_id == p->id && lane->producer_epoch == INT16_MAX)
        p->id = -1;
    else if (lane->producer_id == p->id)
        lane_number(lane, p->id, (int16_t)(lane->producer_epoch + 1));
    else
        lane_number(lane, p->id, (int16_t)p->epoch_first);
}

void producer_retire_epochs(struct leat_producer *p, const struct lanes *t)
{
    for (int32_t i = 0; i < t->count; i++)
        if (t->at[i]->producer_id == p->id && t->at[i]->producer_epoch >= p->epoch_first)
            p->epoch_first = t->at[i]->producer_epoch + 1;
    if (p->epoch_first > INT16_MAX)
        p->id = -1;
}

static bool lane_is_in_transaction(const struct lane *lane,
                                   const Leat__TransactionProducer *current)
{
    return lane->producer_id == current->producer_id &&
           lane->producer_epoch == current->producer_epoch;
}

bool producer_transaction_uses(const struct leat_producer *p, const struct lanes *t)
{
    for (int32_t i = 0; producer_has_transactions(p) && i < t->count; i++)
        if (lane_is_in_transaction(t->at[i], &p->transaction.producer))
            return true;
    return false;
}

bool producer_must_renumber(const struct leat_producer *p, const struct lane *lane)
{
    if (producer_has_transactions(p))
        return !lane_is_in_transaction(lane, &p->transaction.producer);
    return p->idempotent && (p->id < 0 || lane->renumber || lane->producer_id != p->id);
}

/* Only the coordinator raises a transaction's epoch; a gap in the sequence ends it. */
void producer_renumber(struct leat_producer *p, struct lane *lane)
{
    const Leat__TransactionProducer *current = &p->transaction.producer;

    if (!producer_must_renumber(p, lane))
        return;
    if (producer_has_transactions(p))
        lane_number(lane, current->producer_id, (int16_t)current->producer_epoch);
    else if (p->id >= 0)
        begin_anew(p, lane);
}
