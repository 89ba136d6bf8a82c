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

/* To somebody from the future we say only how to ask this question again (KIP-511). */
static bool is_told(const struct kafka_call *c, const struct kafka_api *api)
{
    if (api->key == KAFKA_CONSUMER_GROUP_DESCRIBE &&
        node_level(c->node) < LEVEL_OF_CONSUMER_PROTOCOL)
        return false;
    return kafka_is_served(api->key) && (c->body != NULL || api == c->api);
}

/* The cluster's feature level, as one of Kafka's features (KIP-584). */
static void tell_level(struct kafka_call *c, struct kafka_api_versions_response *a)
{
    const int16_t level = (int16_t)node_level(c->node);

    a->supported_features = KAFKA_ANSWER(supported_feature, c, 2);
    a->n_supported_features = 1;
    a->supported_features[0] =
        (struct kafka_supported_feature){LEVEL_NAME, LEVEL_OLDEST, LEVEL_NEWEST};
    a->finalized_features = KAFKA_ANSWER(finalized_feature, c, 2);
    a->n_finalized_features = 1;
    a->finalized_features[0] = (struct kafka_finalized_feature){LEVEL_NAME, level, level};
    a->finalized_features_epoch = level; /* both only rise */
    if (level < LEVEL_OF_CONSUMER_PROTOCOL)
        return;
    a->supported_features[a->n_supported_features++] =
        (struct kafka_supported_feature){"group.version", 1, 1};
    a->finalized_features[a->n_finalized_features++] =
        (struct kafka_finalized_feature){"group.version", 1, 1};
}

KAFKA_HANDLER(api_versions)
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
