/* SPDX-License-Identifier: Apache-2.0
 *
 * ApiVersions: what this broker can be asked. Clients say little until they know. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"

#include <string.h>

/* [A-Za-z0-9] at both ends, '.' and '-' in between as well. */
static bool is_software_name(const char *text)
{
    static const char letters[] = "-.ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                                  "0123456789";
    size_t len = strlen(text);

    return len > 0 && strspn(text, letters) == len && strchr(letters + 2, text[0]) &&
           strchr(letters + 2, text[len - 1]);
}

/* Only Kafka's protocol has this error: the client returns to its bootstrap servers. */
enum { REBOOTSTRAP_REQUIRED = 129 };

/* A client may say which broker of which cluster it expects at this address (KIP-1242).
 */
static int16_t versions_check_ids(struct kafka_call *c,
                                  const struct kafka_api_versions_request *q)
{
    if ((q->cluster_id == NULL) != (q->node_id == -1))
        return STATUS_INVALID_REQUEST;
    if (q->cluster_id != NULL && (q->node_id != c->node->o.node_id ||
                                  strcmp(q->cluster_id, kafka_cluster_id(c)) != 0))
        return REBOOTSTRAP_REQUIRED;
    return STATUS_OK;
}

static int16_t judge(struct kafka_call *c)
{
    const struct kafka_api_versions_request *q = KAFKA_BODY(api_versions_request, c);

    if (q == NULL)
        return STATUS_UNSUPPORTED_VERSION;
    if (c->version >= 3 && (!is_software_name(q->client_software_name) ||
                            !is_software_name(q->client_software_version)))
        return STATUS_INVALID_REQUEST;
    return versions_check_ids(c, q);
}

/* The highest level that changes the requests or Kafka's features in the answer. */
enum { VERSIONS_LAST_LEVEL = LEVEL_OF_TRANSACTIONS };
enum { FEATURES_SINCE_VERSION = 3 };

/* The feature level from which a request is offered. */
static int versions_first_level(int key)
{
    switch (key) {
    case KAFKA_CONSUMER_GROUP_DESCRIBE: return LEVEL_OF_CONSUMER_PROTOCOL;
    case KAFKA_ADD_PARTITIONS_TO_TXN:
    case KAFKA_ADD_OFFSETS_TO_TXN:
    case KAFKA_END_TXN:
    case KAFKA_WRITE_TXN_MARKERS:
    case KAFKA_TXN_OFFSET_COMMIT:
    case KAFKA_DESCRIBE_TRANSACTIONS:
    case KAFKA_LIST_TRANSACTIONS: return LEVEL_OF_TRANSACTIONS;
    default: return 0;
    }
}

/* To somebody from the future we say only how to ask this question again (KIP-511). */
static bool is_told(const struct kafka_call *c, const struct kafka_api *api)
{
    if (node_level_is_known(c->node) &&
        node_level(c->node) < versions_first_level(api->key))
        return false;
    return kafka_is_served(api->key) && (c->body != NULL || api == c->api);
}

static void versions_add_feature(struct kafka_api_versions_response *a, const char *name,
                                 int16_t version)
{
    a->supported_features[a->n_supported_features++] =
        (struct kafka_supported_feature){name, version, version};
    a->finalized_features[a->n_finalized_features++] =
        (struct kafka_finalized_feature){name, version, version};
}

/* The cluster's feature level, as one of Kafka's features (KIP-584). */
static void tell_level(struct kafka_call *c, struct kafka_api_versions_response *a)
{
    const int16_t level = (int16_t)node_level(c->node);

    a->supported_features = KAFKA_ANSWER(supported_feature, c, 3);
    a->n_supported_features = 1;
    a->supported_features[0] =
        (struct kafka_supported_feature){LEVEL_NAME, LEVEL_OLDEST, LEVEL_NEWEST};
    a->finalized_features = KAFKA_ANSWER(finalized_feature, c, 3);
    a->n_finalized_features = 1;
    a->finalized_features[0] = (struct kafka_finalized_feature){LEVEL_NAME, level, level};
    a->finalized_features_epoch = level; /* both only rise */
    if (level >= LEVEL_OF_CONSUMER_PROTOCOL)
        versions_add_feature(a, "group.version", 1);
    if (level >= LEVEL_OF_TRANSACTIONS)
        versions_add_feature(a, "transaction.version", 2);
}

static void versions_answer(struct kafka_call *c)
{
    struct kafka_api_versions_response *a = KAFKA_ANSWER(api_versions_response, c, 1);
    const struct kafka_api *api;
    size_t count = 0;

    while (kafka_api_at(count) != NULL)
        count++;
    a->error = judge(c);
    if (a->error && a->error != STATUS_UNSUPPORTED_VERSION) {
        kafka_answer(c, a);
        return;
    }
    a->apis = KAFKA_ANSWER(api_version, c, count);
    for (size_t i = 0; (api = kafka_api_at(i)) != NULL; i++)
        if (is_told(c, api))
            a->apis[a->n_apis++] =
                (struct kafka_api_version){api->key, api->offer_min, api->max};
    tell_level(c, a);
    kafka_answer(c, a);
}

static void versions_on_metadata(struct kafka_call *c, struct kafka_ask *a)
{
    if (node_level_is_known(c->node))
        versions_answer(c);
    else
        kafka_hang_up(c, "this broker does not know its cluster's feature level yet, so "
                         "the client must ask another one");
}

/* Clients keep the answer for the connection, so one that could lack a feature is held.
 * A metadata request waits, for a limited time, until the broker has joined its cluster.
 * Other answers are not held: kafka-python gives up on the whole cluster after 2 s. */
KAFKA_HANDLER(api_versions)
{
    static const Leat__MetadataRequest no_topics = LEAT__METADATA_REQUEST__INIT;

    if (node_level_is_known(c->node) || node_level(c->node) >= VERSIONS_LAST_LEVEL ||
        c->version < FEATURES_SINCE_VERSION || c->body == NULL)
        versions_answer(c);
    else
        kafka_ask_freely(c, RPC_METADATA, &no_topics.base, versions_on_metadata);
}
