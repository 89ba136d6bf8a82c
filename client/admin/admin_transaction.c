/* SPDX-License-Identifier: Apache-2.0 */
#include "client/admin/admin.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OLDER "the broker runs an older release, which does not support transactions"

enum { WHERE_BYTES = 96 };

/* ---- rows ---- */

static bool transaction_copy_pending(struct leat_reply *r, const Leat__TransactionInfo *t,
                                     leat_transaction_row *row)
{
    leat_partition *pending;
    size_t count = 0;

    for (size_t i = 0; i < t->n_topics; i++)
        count += t->topics[i]->n_partitions;
    row->pending = pending = arena_alloc(&r->arena, count * sizeof *pending + 1);
    for (size_t i = 0; pending != NULL && i < t->n_topics; i++) {
        const char *topic = reply_text(r, t->topics[i]->topic);

        if (topic == NULL)
            return false;
        for (size_t k = 0; k < t->topics[i]->n_partitions; k++)
            pending[row->pending_count++] = (leat_partition){
                .topic = topic, .partition = t->topics[i]->partitions[k]};
    }
    return pending != NULL;
}

static enum status transaction_add_row(struct leat_reply *r,
                                       const Leat__TransactionInfo *t)
{
    leat_transaction_row *row = reply_grow(r);

    if (row == NULL)
        return STATUS_NO_MEMORY;
    *row = (leat_transaction_row){.transactional_id = reply_text(r, t->transactional_id),
                                  .state = reply_text(r, t->state),
                                  .producer_id = t->producer_id,
                                  .producer_epoch = t->producer_epoch,
                                  .timeout_ms = t->timeout_ms,
                                  .started_ms = t->started_ms,
                                  .updated_ms = t->updated_ms,
                                  .coordinator = t->coordinator,
                                  .partition_count = t->partition_count};
    return row->transactional_id != NULL && row->state != NULL &&
                   transaction_copy_pending(r, t, row)
               ? STATUS_OK
               : STATUS_NO_MEMORY;
}

static int transaction_compare_rows(const void *left, const void *right)
{
    const leat_transaction_row *a = left, *b = right;

    return strcmp(a->transactional_id, b->transactional_id);
}

/* An id may have come in two pages. */
static void transactions_sort_unique(struct leat_reply *r)
{
    leat_transaction_row *rows = r->rows;
    size_t kept = 1;

    if (r->len == 0)
        return;
    qsort(rows, r->len, sizeof *rows, transaction_compare_rows);
    for (size_t i = 1; i < r->len; i++)
        if (transaction_compare_rows(&rows[kept - 1], &rows[i]) != 0)
            rows[kept++] = rows[i];
    r->len = kept;
}

/* ---- list; fill[0] is the request for the next page ---- */

static enum status transactions_take_page(struct admin *a,
                                          const ProtobufCMessage *message)
{
    const Leat__TransactionListResponse *m = (const void *)message;
    Leat__TransactionListRequest *next = a->fill[0];
    enum status st = STATUS_OK;

    if (next->cursor != 0 && m->cursor >= next->cursor)
        return STATUS_PROTOCOL; /* cursors fall, so that the list ends */
    for (size_t i = 0; i < m->n_transactions && !st; i++)
        st = transaction_add_row(a->reply, m->transactions[i]);
    next->cursor = m->cursor;
    next->partition += m->cursor == 0;
    return st;
}

static bool transactions_ask_next_page(struct admin *a)
{
    const Leat__TransactionListRequest *next = a->fill[0];

    if (next->partition == ADMIN_COORDINATORS) {
        transactions_sort_unique(a->reply);
        return false;
    }
    a->follows = false; /* a page that is not answered fails the list */
    a->out_of_memory =
        call_start(&a->call, RPC_TRANSACTION_LIST, &next->base, a->deadline_ms) != 0;
    return !a->out_of_memory;
}

int leat_transactions_list(leat_client *client, bool only_unfinished, leat_reply **reply,
                           int timeout_ms, leat_error *error)
{
    Leat__TransactionListRequest m = LEAT__TRANSACTION_LIST_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        m.only_unfinished = only_unfinished;
        a.out_of_memory = (a.reply = reply_new(REPLY_TRANSACTIONS)) == NULL;
        a.fill[0] = admin_alloc(&a, 1, sizeof m);
        if (a.fill[0] != NULL)
            memcpy(a.fill[0], &m, sizeof m);
        a.next = transactions_ask_next_page;
        a.call.repeat = true;
        a.older = OLDER;
        code = admin_ask(&a, RPC_TRANSACTION_LIST, &m.base, transactions_take_page,
                         timeout_ms, error, "list transactions");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- one transaction ---- */

/* Directs the call to the coordinator, and names the transaction in `where`. */
static int transaction_address(struct admin *a, const char *id, int64_t producer_id,
                               char where[static WHERE_BYTES], leat_error *error)
{
    if (id != NULL ? id[0] == '\0' : producer_id <= 0)
        return error_set(error, LEAT_E_INVALID_ARGUMENT,
                         "the transactional id is missing", "transaction");
    if (id != NULL)
        snprintf(where, WHERE_BYTES, "transaction %s", id);
    else
        snprintf(where, WHERE_BYTES, "transaction of producer %" PRId64, producer_id);
    a->call.target = CALL_COORDINATOR;
    a->call.group = id;
    a->older = OLDER;
    return LEAT_OK;
}

static enum status transaction_take_description(struct admin *a,
                                                const ProtobufCMessage *message)
{
    const Leat__TransactionDescribeResponse *m = (const void *)message;

    return m->transaction != NULL ? transaction_add_row(a->reply, m->transaction)
                                  : STATUS_PROTOCOL;
}

int leat_transaction_describe(leat_client *client, const char *transactional_id,
                              int64_t producer_id, leat_reply **reply, int timeout_ms,
                              leat_error *error)
{
    Leat__TransactionDescribeRequest m = LEAT__TRANSACTION_DESCRIBE_REQUEST__INIT;
    char where[WHERE_BYTES];
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code)
        code = transaction_address(&a, transactional_id, producer_id, where, error);
    if (!code) {
        if (transactional_id != NULL)
            m.transactional_id = (char *)transactional_id;
        else
            m.producer_id = producer_id;
        a.out_of_memory = (a.reply = reply_new(REPLY_TRANSACTIONS)) == NULL;
        a.call.repeat = true;
        code = admin_ask(&a, RPC_TRANSACTION_DESCRIBE, &m.base,
                         transaction_take_description, timeout_ms, error, where);
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* It is not repeated after a lost response: that could abort the next transaction. */
int leat_transaction_force_abort(leat_client *client, const char *transactional_id,
                                 int timeout_ms, leat_error *error)
{
    Leat__TransactionAbortRequest m = LEAT__TRANSACTION_ABORT_REQUEST__INIT;
    char where[WHERE_BYTES];
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code)
        code = transaction_address(&a, transactional_id, 0, where, error);
    if (!code) {
        m.transactional_id = (char *)transactional_id;
        code =
            admin_ask(&a, RPC_TRANSACTION_ABORT, &m.base, NULL, timeout_ms, error, where);
    }
    return admin_end(&a, code);
}
