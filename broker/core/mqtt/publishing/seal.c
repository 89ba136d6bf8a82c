/* SPDX-License-Identifier: Apache-2.0
 *
 * A partition's leader decides whether a batch of an MQTT connection is stored. If it is
 * not, the leader appends a batch without records under the next producer epoch, so that
 * it never will be. The answer waits until either is committed. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/mqtt/shard.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "storage/store/store.h"

enum { SEAL_WAIT_MS = MQTT_ASK_MS / 2 };

struct seal {
    struct request *request;
    Leat__MqttSealResponse answer;
    struct uuid topic_id;
    struct ack_waiter waiter;
    struct timer deadline;
};

static void seal_on_committed(struct ack_waiter *w, enum status status)
{
    struct seal *s = container_of(w, struct seal, waiter);

    timer_stop(s->request->node, &s->deadline);
    if (status)
        request_refuse(s->request, status, NULL);
    else
        request_answer(s->request, &s->answer.base);
}

static void seal_on_deadline(struct node *n, struct timer *t)
{
    struct seal *s = container_of(t, struct seal, deadline);

    partition_forget(s->waiter.partition, ACK_ALL, &s->waiter);
    request_refuse(s->request, STATUS_REQUEST_TIMED_OUT, NULL);
}

static void seal_append(struct node *n, struct partition *p,
                        const Leat__MqttSealRequest *q)
{
    const int64_t wall_ms = node_stamp_time(n).wall_ms;
    uint8_t data[BATCH_HEADER] = {[BATCH_AT_MAGIC] = BATCH_MAGIC};
    struct batch b;

    MARK("a QoS 2 message is sealed out");
    store_u32(data + BATCH_AT_LENGTH, BATCH_HEADER - BATCH_LENGTH_OVERHEAD);
    store_u64(data + BATCH_AT_BASE_TIMESTAMP, (uint64_t)wall_ms);
    store_u64(data + BATCH_AT_MAX_TIMESTAMP, (uint64_t)wall_ms);
    batch_stamp_producer(data, sizeof data, q->producer_id,
                         (int16_t)(q->producer_epoch + EPOCH_OF_SEAL), 0);
    CHECK(!batch_parse((struct bytes){data, sizeof data}, &b));
    log_append(p->log, &b, data, p->leader_epoch, wall_ms);
    partition_appended(p);
}

/* The connection sent later batches only after this one was stored. */
static void seal_on_shard(struct node *n, struct request *r)
{
    const Leat__MqttSealRequest *q = REQUEST_AS(Leat__MqttSealRequest, r);
    const struct batch probe = {.producer_id = q->producer_id,
                                .producer_epoch = (int16_t)q->producer_epoch,
                                .base_sequence = q->intent->sequence,
                                .last_offset_delta = (int32_t)q->intent->count - 1};
    struct seal *s = r->work;
    struct partition *p = node_partition(n, s->topic_id, q->intent->partition);
    int64_t base, next;
    enum status st;

    if (p == NULL || p->machine != NULL || n->stopping || n->failed ||
        !lease_may_answer_for(n, p->topic_id, p->number) || partition_ready(p) ||
        p->in_sync_count < p->min_in_sync || store_admit(n->store) ||
        topic_is_restoring(image_topic_by_id(n->image, s->topic_id))) {
        request_refuse(r, STATUS_NOT_LEADER, NULL);
        return;
    }
    st = log_check_producer(p->log, &probe, &base, &next);
    s->answer.is_stored =
        st == STATUS_DUPLICATE_SEQUENCE ||
        (st == STATUS_OUT_OF_ORDER_SEQUENCE && log_has_passed_batch(p->log, &probe));
    if (!s->answer.is_stored && st != STATUS_INVALID_PRODUCER_EPOCH)
        seal_append(n, p, q);
    s->waiter = (struct ack_waiter){.upto = log_end(p->log), .done = seal_on_committed};
    if (p->high_watermark == s->waiter.upto) {
        seal_on_committed(&s->waiter, STATUS_OK);
        return;
    }
    s->deadline.fire = seal_on_deadline;
    timer_set(n, &s->deadline, n->now.mono_ms + SEAL_WAIT_MS);
    partition_await(p, ACK_ALL, &s->waiter);
}

void handle_mqtt_seal(struct node *n, struct request *r)
{
    const Leat__MqttSealRequest *q = REQUEST_AS(Leat__MqttSealRequest, r);
    struct seal *s = r->work = request_alloc(r, sizeof *s);

    if (s == NULL) {
        request_refuse_memory(r);
    } else if (q->intent == NULL ||
               !uuid_from(mqtt_bytes(q->intent->topic_id), &s->topic_id) ||
               q->intent->partition < 0 || q->intent->count > MQTT_RECEIVE_MAX ||
               q->producer_id < 0 || (uint32_t)q->producer_epoch >= INT16_MAX) {
        request_refuse(r, STATUS_INVALID_REQUEST, "the request names no batch");
    } else {
        s->request = r;
        leat__mqtt_seal_response__init(&s->answer);
        request_travel_to(n,
                          node_shard_of(&s->topic_id, q->intent->partition, n->o.shards),
                          r, seal_on_shard);
    }
}
