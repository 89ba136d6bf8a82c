/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings as Kafka writes them: quantities are plain numbers, and much of what a broker
 * says goes by names of Kafka's own (kafka_keys.def), beside ours. */
#pragma once

#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"

enum kafka_resource {
    KAFKA_RESOURCE_TOPIC = 2,
    KAFKA_RESOURCE_BROKER = 4,
    KAFKA_RESOURCE_LOGGER = 8, /* of a broker; there is one, "root" */
    KAFKA_RESOURCE_METRICS = 16,
    KAFKA_RESOURCE_GROUP = 32,
};

#define KAFKA_LOGGER "root"

/* Where a value comes from, in Kafka's numbers. */
enum kafka_source {
    KAFKA_SOURCE_TOPIC = 1,
    KAFKA_SOURCE_DYNAMIC = 2, /* changed on this broker while it ran */
    KAFKA_SOURCE_CLUSTER = 3, /* changed for all brokers */
    KAFKA_SOURCE_FILE = 4,    /* or environment, or flag */
    KAFKA_SOURCE_DEFAULT = 5,
    KAFKA_SOURCE_LOGGER = 6,
    KAFKA_SOURCE_GROUP = 8,
};

struct kafka_setting {
    const char *name;
    const char *value;
    const char *text; /* a sentence */
    const struct quantity *quantity;
    enum kafka_source source;
    bool read_only;
    bool converted; /* the same as another one, in larger units */
    /* What would hold without it: the name in the broker's file, the value there. */
    const char *below_name, *below_value;
    enum kafka_source below_source;
};

/* A topic's setting as it is in force; without a topic what the broker has for all. */
struct kafka_setting kafka_topic_setting(struct kafka_call *c, const struct topic *topic,
                                         enum topic_key key);

/* What the broker has for itself: first by our names, then by Kafka's. */
size_t kafka_broker_setting_count(void);
struct kafka_setting kafka_broker_setting(struct kafka_call *c, size_t index);

/* A broker's settings are its own: INVALID_REQUEST if `name` is not this broker's id. The
 * empty name means all brokers; that is not for here. */
STATUS_MUST_CHECK enum status kafka_broker_named(struct kafka_call *c, const char *name,
                                                 const char **why);

/* A change that names a setting as Kafka does, in our words: "log.retention.hours" = "2"
 * is "retention.ms" = "7200000". A name that means nothing here stays as it is, and so
 * does a value that is no number where one is needed: the node refuses them. */
const char *kafka_setting_ours(struct kafka_call *c, const char *name,
                               const char **value);

/* Kafka's number for the type: boolean, string, int, long, double, list. */
int8_t kafka_setting_type(const struct quantity *q);
