/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/transaction/decide.h"

#include "proto/base/check.h"
#include "proto/base/threshold.h"

/* Of one producer id. The next epoch is left for its last markers. */
THRESHOLD(PRODUCER_EPOCHS, INT16_MAX, 3);

static void transaction_raise_epoch(struct transaction_state *s,
                                    struct fresh_producer fresh)
{
    s->previous = s->producer;
    if (s->producer.id == 0 || s->unclean_epoch != fresh.unclean_epoch ||
        s->producer.epoch >= (int32_t)PRODUCER_EPOCHS - 1)
        s->producer = (struct producer_epoch){fresh.id, 0};
    else
        s->producer.epoch++;
    s->unclean_epoch = fresh.unclean_epoch;
}

static bool transaction_is_previous(const struct transaction_state *s,
                                    struct producer_epoch sender)
{
    return sender.id != 0 && producer_epoch_equal(s->previous, sender);
}

static enum status transaction_check_sender(const struct transaction_state *s,
                                            struct producer_epoch sender)
{
    if (sender.id == 0 || (sender.id != s->producer.id && sender.id != s->previous.id &&
                           sender.id != s->writer.id))
        return STATUS_INVALID_PRODUCER_ID_MAPPING;
    return producer_epoch_equal(s->producer, sender) ? STATUS_OK : STATUS_PRODUCER_FENCED;
}

void transaction_decide_abort(struct transaction_state *s, struct fresh_producer fresh)
{
    CHECK(s->phase == TRANSACTION_ONGOING);
    s->phase = TRANSACTION_ABORTING;
    transaction_raise_epoch(s, fresh);
}

enum status transaction_decide_init(struct transaction_state *s,
                                    const struct producer_epoch *sender,
                                    int32_t timeout_ms, struct fresh_producer fresh)
{
    const bool is_known = s->producer.id != 0;
    const bool is_repeated = sender != NULL && transaction_is_previous(s, *sender);

    if (sender != NULL && is_known && !is_repeated &&
        !producer_epoch_equal(s->producer, *sender))
        return STATUS_PRODUCER_FENCED;
    if (transaction_is_decided(s))
        return STATUS_CONCURRENT_TRANSACTIONS;
    if (is_repeated)
        return STATUS_EXISTS;
    if (s->phase == TRANSACTION_ONGOING) {
        transaction_decide_abort(s, fresh);
    } else {
        s->phase = TRANSACTION_EMPTY;
        transaction_raise_epoch(s, fresh);
    }
    s->timeout_ms = timeout_ms;
    s->previous = sender != NULL ? *sender : (struct producer_epoch){0};
    return STATUS_OK;
}

/* A refusal other than CONCURRENT_TRANSACTIONS also says that no marker is outstanding,
 * which probes rely on. */
enum status transaction_decide_write(struct transaction_state *s,
                                     struct producer_epoch sender, int64_t wall_ms)
{
    const enum status st = transaction_is_decided(s)
                               ? STATUS_CONCURRENT_TRANSACTIONS
                               : transaction_check_sender(s, sender);

    if (st || s->phase == TRANSACTION_ONGOING)
        return st ? st : STATUS_EXISTS;
    s->phase = TRANSACTION_ONGOING;
    s->number++;
    s->writer = s->producer;
    s->previous = (struct producer_epoch){0};
    s->started_ms = wall_ms;
    return STATUS_OK;
}

/* The outcome is durable from the decision on, so a repetition need not wait for markers.
 */
static enum status transaction_decide_repeated_end(const struct transaction_state *s,
                                                   bool is_commit)
{
    const bool is_same =
        is_commit
            ? s->phase == TRANSACTION_COMMITTING || s->phase == TRANSACTION_COMMITTED
            : s->phase == TRANSACTION_ABORTING || s->phase == TRANSACTION_ABORTED;

    return is_same ? STATUS_EXISTS : STATUS_INVALID_TRANSACTION_STATE;
}

enum status transaction_decide_end(struct transaction_state *s,
                                   struct transaction_end end,
                                   struct fresh_producer fresh)
{
    const enum status st = transaction_check_sender(s, end.sender);

    if (!end.is_version_1 && transaction_is_previous(s, end.sender) &&
        s->phase != TRANSACTION_EMPTY)
        return transaction_decide_repeated_end(s, end.is_commit);
    if (st)
        return st;
    if (s->phase == TRANSACTION_ONGOING)
        s->phase = end.is_commit ? TRANSACTION_COMMITTING : TRANSACTION_ABORTING;
    else if (end.is_version_1)
        return transaction_decide_repeated_end(s, end.is_commit);
    else if (transaction_is_decided(s))
        return STATUS_CONCURRENT_TRANSACTIONS;
    else if (end.is_commit)
        return STATUS_INVALID_TRANSACTION_STATE;
    else
        s->phase = TRANSACTION_ABORTED; /* batches may still be in flight */
    if (!end.is_version_1)
        transaction_raise_epoch(s, fresh);
    return STATUS_OK;
}
