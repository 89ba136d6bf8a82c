/* SPDX-License-Identifier: Apache-2.0
 *
 * Which transactional id a request is about, and which handler takes it. */
#include "broker/core/records/registration.h"
#include "broker/core/transaction/coordinator_inner.h"

#include <string.h>

struct transaction_route {
    const char *id;      /* NULL: no request about one transactional id */
    int64_t producer_id; /* names it if `id` is empty, unless it is 0 */
    operation_step *start;
};

static struct transaction_route transaction_route_producer(
    const Leat__TransactionProducer *p, operation_step *start)
{
    if (p == NULL)
        return (struct transaction_route){"", 0, start};
    return (struct transaction_route){
        p->transactional_id, start == transaction_start_check ? p->producer_id : 0,
        start};
}

#define FIELD(Type, field) (REQUEST_AS(Leat__Transaction##Type##Request, r)->field)

static struct transaction_route transaction_route_of(const struct request *r)
{
    switch ((int)r->row->api) {
    case RPC_TRANSACTION_INIT:
        return (struct transaction_route){FIELD(Init, transactional_id), 0,
                                          transaction_start_init};
    case RPC_TRANSACTION_ADD:
        return transaction_route_producer(FIELD(Add, producer), transaction_start_add);
    case RPC_TRANSACTION_END:
        return transaction_route_producer(FIELD(End, producer), transaction_start_end);
    case RPC_TRANSACTION_CHECK:
        return transaction_route_producer(FIELD(Check, producer),
                                          transaction_start_check);
    case RPC_TRANSACTION_ABORT:
        return (struct transaction_route){FIELD(Abort, transactional_id),
                                          FIELD(Abort, producer_id),
                                          transaction_start_abort};
    case RPC_TRANSACTION_DESCRIBE:
        return (struct transaction_route){FIELD(Describe, transactional_id),
                                          FIELD(Describe, producer_id), NULL};
    default: return (struct transaction_route){0};
    }
}

static int32_t transaction_named_partition(int32_t number)
{
    return (uint32_t)number < INTERNAL_PARTITIONS ? number : -1;
}

bool transaction_partition_for(const struct request *r, int32_t *partition)
{
    const struct transaction_route route = transaction_route_of(r);

    if (r->row->api == RPC_TRANSACTION_LIST)
        *partition = transaction_named_partition(FIELD(List, partition));
    else if (r->row->api == RPC_TRANSACTION_BARRIER)
        *partition = transaction_named_partition(FIELD(Barrier, partition));
    else if (route.id == NULL)
        return false;
    else if (route.producer_id != 0 &&
             (route.id[0] == '\0' || r->row->api == RPC_TRANSACTION_CHECK))
        *partition = registration_coordinator_number(route.producer_id);
    else
        *partition = internal_partition_after_split(route.id);
    return true;
}

void transaction_request(struct transaction_coordinator *tc, struct request *r)
{
    const struct transaction_route route = transaction_route_of(r);
    const bool is_check = r->row->api == RPC_TRANSACTION_CHECK;

    if (r->row->api == RPC_TRANSACTION_BARRIER) {
        transaction_barrier(tc, r);
        return;
    }
    if (route.id == NULL) {
        transaction_list(tc, r);
        return;
    }
    const bool has_id = route.id[0] != '\0';
    const struct transaction *t =
        has_id ? transaction_find(tc->table, route.id)
               : transaction_of_producer(tc->table, route.producer_id);

    if (has_id ? strlen(route.id) > TRANSACTIONAL_ID_MAX : route.producer_id == 0)
        request_refuse(r, STATUS_INVALID_REQUEST, "a transactional id has 1 to %d bytes",
                       TRANSACTIONAL_ID_MAX);
    else if (is_check && FIELD(Check, coordinator_epoch) != tc->replica->leader_epoch)
        request_refuse(r, STATUS_NOT_COORDINATOR, NULL);
    else if (route.start == NULL)
        transaction_describe(r, t);
    else if (has_id || t != NULL)
        transaction_enqueue(tc, has_id ? route.id : t->id, r, route.start);
    else
        request_refuse(r,
                       is_check ? STATUS_INVALID_PRODUCER_ID_MAPPING
                                : STATUS_TRANSACTIONAL_ID_NOT_FOUND,
                       NULL);
}
