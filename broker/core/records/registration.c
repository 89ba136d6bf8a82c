/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/registration.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records_inner.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/record/marker.h"
#include "storage/segment/transactions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { CHECK_TIMEOUT_MS = 5000 };

struct registration {
    int64_t producer_id, number;
    int32_t producer_epoch, coordinator_epoch;
    char transactional_id[]; /* by which requests were authorized; "" after a probe */
};

/* The checks of one producer id. The first one's call is in flight. */
struct registration_queue {
    struct peer_call call;
    struct node *node;
    int64_t producer_id;
    TAILQ_HEAD(, registration_check) checks;
    /* Of the call. */
    int32_t coordinator_epoch;
    int64_t ended; /* the highest number of a marker since */
    struct participant *asked;
    int32_t *leader_epochs;
    size_t count;
};

static struct bytes registration_key(const int64_t *producer_id)
{
    return (struct bytes){(const uint8_t *)producer_id, sizeof *producer_id};
}

static const struct registration *registration_find(const struct partition *p,
                                                    int64_t producer_id)
{
    return map_get(&p->registrations, registration_key(&producer_id));
}

int32_t registration_coordinator_number(int64_t producer_id)
{
    return (int32_t)((uint64_t)producer_id % NODE_COORDINATORS);
}

const struct image_partition *registration_coordinator(const struct image *image,
                                                       int64_t producer_id)
{
    const struct topic *topic = image_topic_by_id(image, groups_topic_id);

    return topic != NULL && topic->partition_count == NODE_COORDINATORS
               ? &topic->partitions[registration_coordinator_number(producer_id)]
               : NULL;
}

int64_t registration_number(const struct partition *p,
                            const Leat__TransactionProducer *producer)
{
    const struct registration *r = registration_find(p, producer->producer_id);

    return r != NULL && r->producer_epoch == producer->producer_epoch &&
                   r->transactional_id[0] != '\0' &&
                   strcmp(r->transactional_id, producer->transactional_id) == 0
               ? r->number
               : 0;
}

bool registration_is_current(const struct node *n, const struct partition *p,
                             int64_t producer_id)
{
    const struct registration *r = registration_find(p, producer_id);
    const struct image_partition *coordinator =
        registration_coordinator(n->image, producer_id);

    return r != NULL && coordinator != NULL &&
           r->coordinator_epoch == coordinator->leader_epoch;
}

bool registration_is_newer(const struct partition *p, int64_t producer_id, int64_t number)
{
    const struct registration *r = registration_find(p, producer_id);

    return r != NULL && r->number > number;
}

void registration_end(struct node *n, struct partition *p, int64_t producer_id,
                      int64_t number)
{
    struct registration_queue *q =
        map_get(&n->records->registration_queues, registration_key(&producer_id));

    if (q != NULL && q->ended < number && !PLANT(50))
        q->ended = number;
    strangers_forget_producer(&p->strangers, producer_id);
    if (!PLANT(51))
        free(map_remove(&p->registrations, registration_key(&producer_id)));
}

void registrations_release(struct partition *p)
{
    struct registration *r;

    for (size_t i = 0; (r = map_next(&p->registrations, &i)) != NULL;)
        free(r);
    map_release(&p->registrations);
    map_init(&p->registrations);
    strangers_forget_transactional(&p->strangers);
}

/* ---- after an unclean election ---- */

bool registration_may_lack_marker(const struct node *n, const struct partition *p,
                                  int32_t began_epoch)
{
    const struct topic *topic = image_topic_by_id(n->image, p->topic_id);

    return began_epoch > 0 && began_epoch < topic->partitions[p->number].unclean_epoch;
}

int32_t registration_began_epoch(const struct partition *p,
                                 const struct transaction_range *open)
{
    const int64_t start = log_start(p->log);

    return partition_epoch_before(p, (open->first > start ? open->first : start) + 1);
}

void registration_log_orphan(struct node *n, const struct partition *p,
                             int64_t producer_id)
{
    node_log(
        n, LOG_LEVEL_WARN, "transaction_orphaned",
        "%s/%d aborts a transaction of producer %" PRId64
        " whose outcome is not known, as after an unclean election; other partitions "
        "may have committed it",
        image_topic_by_id(n->image, p->topic_id)->name, (int)p->number, producer_id);
}

/* ---- asking the coordinator ---- */

/* NULL unless this shard leads it, and the check has something to ask about it. */
static struct partition *registration_lacking(const struct node *n,
                                              const struct registration_check *check,
                                              const struct participant *at)
{
    struct partition *p = node_partition(n, at->topic_id, participant_number(at));
    const Leat__TransactionProducer *producer = &check->producer;

    if (p == NULL || partition_ready(p))
        return NULL;
    if (producer->transactional_id[0] != '\0')
        return registration_number(p, producer) == 0 ? p : NULL;
    return registration_is_current(n, p, producer->producer_id) ? NULL : p;
}

static void registration_add(struct partition *p, const struct registration_queue *q,
                             int64_t number)
{
    const Leat__TransactionProducer *producer = &TAILQ_FIRST(&q->checks)->producer;
    const size_t size = strlen(producer->transactional_id) + 1;
    struct registration *r = must_alloc(sizeof *r + size);

    CHECK(p->role == ROLE_LEADER && number > 0);
    *r = (struct registration){q->producer_id, number, producer->producer_epoch,
                               q->coordinator_epoch};
    memcpy(r->transactional_id, producer->transactional_id, size);
    free(map_remove(&p->registrations, registration_key(&r->producer_id)));
    CHECK(map_put(&p->registrations, registration_key(&r->producer_id), r));
}

static enum status registration_refusal(enum status status)
{
    if (status == STATUS_PRODUCER_FENCED)
        return STATUS_INVALID_PRODUCER_EPOCH;
    return status == STATUS_INVALID_PRODUCER_ID_MAPPING ||
                   status == STATUS_INVALID_TRANSACTION_STATE ||
                   status == STATUS_TRANSACTION_ABORTABLE
               ? status
               : STATUS_AGAIN;
}

static enum status registration_take_answer(const struct registration_queue *q)
{
    if (q->call.status)
        return registration_refusal(q->call.status);
    Leat__TransactionCheckResponse *a = leat__transaction_check_response__unpack(
        NULL, q->call.answer.len, q->call.answer.data);
    const int64_t number = a != NULL ? a->number : 0;

    leat__transaction_check_response__free_unpacked(a, NULL);
    if (number <= q->ended)
        return STATUS_AGAIN;
    for (size_t i = 0; i < q->count; i++) {
        struct partition *p =
            registration_lacking(q->node, TAILQ_FIRST(&q->checks), &q->asked[i]);

        if (p != NULL && p->leader_epoch == q->leader_epochs[i])
            registration_add(p, q, number);
    }
    return STATUS_OK;
}

/* False: no call is needed or possible, and the check has its status. */
static bool registration_needs_call(const struct node *n,
                                    struct registration_check *check)
{
    const struct image_partition *coordinator;
    size_t i = 0;

    while (i < check->partitions.count &&
           registration_lacking(n, check, &check->partitions.items[i]) == NULL)
        i++;
    check->status = STATUS_OK;
    if (i == check->partitions.count)
        return false;
    coordinator = registration_coordinator(n->image, check->producer.producer_id);
    if (!producer_is_transactional(check->producer.producer_id) ||
        strlen(check->producer.transactional_id) > TRANSACTIONAL_ID_MAX)
        check->status = STATUS_INVALID_PRODUCER_ID_MAPPING;
    else if (n->stopping || coordinator == NULL ||
             image_broker(n->image, coordinator->leader) == NULL)
        check->status = STATUS_AGAIN;
    return check->status == STATUS_OK;
}

static void registration_on_answer(struct peer_call *call);

static void registration_call(struct registration_queue *q)
{
    struct registration_check *check = TAILQ_FIRST(&q->checks);
    const struct image_partition *coordinator =
        registration_coordinator(q->node->image, q->producer_id);
    Leat__TransactionCheckRequest request = LEAT__TRANSACTION_CHECK_REQUEST__INIT;

    q->asked = must_alloc(check->partitions.count * sizeof *q->asked);
    q->leader_epochs = must_alloc(check->partitions.count * sizeof *q->leader_epochs);
    q->count = 0;
    q->ended = 0;
    for (size_t i = 0; i < check->partitions.count; i++) {
        const struct partition *p =
            registration_lacking(q->node, check, &check->partitions.items[i]);

        if (p == NULL)
            continue;
        q->asked[q->count] = check->partitions.items[i];
        q->leader_epochs[q->count++] = p->leader_epoch;
    }
    request.producer = &check->producer;
    request.coordinator_epoch = q->coordinator_epoch = coordinator->leader_epoch;
    request.partitions =
        (ProtobufCBinaryData){q->count * sizeof *q->asked, (uint8_t *)q->asked};
    q->call =
        (struct peer_call){.to = coordinator->leader,
                           .at = image_broker(q->node->image, coordinator->leader)->at,
                           .api = RPC_TRANSACTION_CHECK,
                           .header = &request.base,
                           .timeout_ms = CHECK_TIMEOUT_MS,
                           .done = registration_on_answer};
    node_call_for_client(q->node, &q->call);
}

/* If the coordinator has no answer now, the checks behind the first do not ask again, so
 * none waits for more than one timeout. */
static void registration_on_answer(struct peer_call *call)
{
    struct registration_queue *q = container_of(call, struct registration_queue, call);
    struct registration_check *check = TAILQ_FIRST(&q->checks);
    const enum status st = check->status = registration_take_answer(q);

    free(q->asked);
    free(q->leader_epochs);
    do {
        TAILQ_REMOVE(&q->checks, check, link);
        check->done(q->node, check);
        check = TAILQ_FIRST(&q->checks);
    } while (check != NULL &&
             (st == STATUS_AGAIN || !registration_needs_call(q->node, check)));
    if (check != NULL)
        registration_call(q);
    else
        free(map_remove(&q->node->records->registration_queues,
                        registration_key(&q->producer_id)));
}

bool registration_begin(struct node *n, struct registration_check *check)
{
    struct map *queues = &n->records->registration_queues;
    struct registration_queue *q =
        map_get(queues, registration_key(&check->producer.producer_id));

    if (q != NULL) {
        check->status = STATUS_AGAIN;
        TAILQ_INSERT_TAIL(&q->checks, check, link);
        return false;
    }
    if (!registration_needs_call(n, check))
        return true;
    q = must_zalloc(sizeof *q);
    q->node = n;
    q->producer_id = check->producer.producer_id;
    TAILQ_INIT(&q->checks);
    TAILQ_INSERT_TAIL(&q->checks, check, link);
    CHECK(map_put(queues, registration_key(&q->producer_id), q));
    registration_call(q);
    return false;
}
