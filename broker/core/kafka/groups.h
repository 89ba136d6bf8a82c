/* SPDX-License-Identifier: Apache-2.0
 *
 * Words that the translators of requests about groups share. */
#pragma once

#include "broker/core/kafka/kafka.h"

/* Kafka's number for what the coordinator said. Clients look for another coordinator at
 * some, wait at others, and give up at what they do not expect here. */
int16_t kafka_group_error(int status);
/* The same for requests about a group that must exist. */
int16_t kafka_named_group_error(int status);

/* Where Kafka has null, we have nothing. */
static inline char *kafka_text(const char *text)
{
    return (char *)(text != NULL ? text : "");
}

static inline const char *kafka_or_null(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

static inline struct bytes kafka_bytes(ProtobufCBinaryData data)
{
    return (struct bytes){data.data != NULL ? data.data : (const uint8_t *)"", data.len};
}

static inline ProtobufCBinaryData kafka_data(struct bytes bytes)
{
    return (ProtobufCBinaryData){bytes.len, (uint8_t *)bytes.data};
}

enum { KAFKA_GROUP_ROWS_MAX = 10000 }; /* groups in one request, each an ask of its own */

/* The client id, within the length that a member's may have. */
char *kafka_client_name(struct kafka_call *c);
/* "/10.0.0.7" of "10.0.0.7:51312", "/::1" of "[::1]:51312" */
const char *kafka_client_host(struct kafka_call *c, const char *host);
/* Of a group that follows the consumer protocol. */
const char *kafka_consumer_state(const char *ours, bool is_assigning);
