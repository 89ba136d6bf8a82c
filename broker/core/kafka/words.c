/* SPDX-License-Identifier: Apache-2.0
 *
 * What we and Kafka have different words for. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/base64.h"

#include <string.h>

/* Chosen by what clients do next: Java's and librdkafka's retry 56 and 6 after a look at
 * the metadata and know that nothing was stored, whatever they asked. */
static const struct relative {
    enum status ours;
    enum status kafkas;
} relatives[] = {
    {STATUS_UNKNOWN_API, STATUS_UNSUPPORTED_VERSION},
    {STATUS_FRAME_TOO_LARGE, STATUS_MESSAGE_TOO_LARGE},
    {STATUS_SHUTTING_DOWN, STATUS_NOT_LEADER},
    {STATUS_TOO_MANY, STATUS_INVALID_REQUEST},
    {STATUS_DISK_FULL, STATUS_STORAGE_FAILED},
    {STATUS_AFTER_REFUSED, STATUS_STORAGE_FAILED},
    {STATUS_NOT_READY, STATUS_LEADER_NOT_AVAILABLE},
};

int16_t kafka_error(int status)
{
    for (size_t i = 0; i < sizeof relatives / sizeof relatives[0]; i++)
        if (relatives[i].ours == (enum status)status)
            return (int16_t)relatives[i].kafkas;
    return status < STATUS_UNKNOWN || status >= STATUS_UNKNOWN_API ? STATUS_UNKNOWN
                                                                   : (int16_t)status;
}

int16_t kafka_topic_id_error(const struct kafka_call *c, int16_t error, struct uuid id)
{
    if (error == STATUS_UNKNOWN_TOPIC_OR_PARTITION &&
        image_topic_by_id(c->node->image, id) == NULL)
        return STATUS_UNKNOWN_TOPIC_ID;
    return error;
}

const char *kafka_refusal_message(const struct kafka_ask *a)
{
    if (a->request.status == STATUS_OK)
        return NULL;
    return a->request.message ? a->request.message : status_text(a->request.status);
}

int16_t kafka_change_error(const struct kafka_ask *a, const char **message)
{
    const enum status st = a->request.status;

    if (st)
        *message = kafka_refusal_message(a);
    if (st == STATUS_SHUTTING_DOWN || st == STATUS_NOT_READY)
        return STATUS_NOT_CONTROLLER;
    return st == STATUS_TOO_MANY ? STATUS_POLICY_VIOLATION : kafka_error(st);
}

int16_t kafka_record_error(int status, bool knows_storage)
{
    int16_t error =
        status == STATUS_THROTTLED ? STATUS_STORAGE_FAILED : kafka_error(status);

    return error == STATUS_LEADER_NOT_AVAILABLE ||
                   (error == STATUS_STORAGE_FAILED && !knows_storage)
               ? STATUS_NOT_LEADER
               : error;
}

const char *kafka_cluster_id(struct kafka_call *c)
{
    enum { DIGITS = (UUID_BYTES * 8 + 5) / 6 };
    char *text = kafka_alloc(c, DIGITS + 1);
    struct writer w = writer_fixed(text, DIGITS);

    base64_write(&w, BASE64_URL, (struct bytes){c->node->o.cluster_id.id, UUID_BYTES});
    return text;
}
