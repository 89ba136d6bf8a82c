/* SPDX-License-Identifier: Apache-2.0
 *
 * ListConfigResources: what has settings. Groups are listed if something is set for them;
 * clients' metrics have no settings. */
#include "broker/core/kafka/settings.h"

#include "broker/core/metadata/image_groups.h"
#include "broker/core/shard/node_state.h"

static bool wants(const struct kafka_call *c, int8_t type)
{
    const struct kafka_list_config_resources_request *q =
        KAFKA_BODY(list_config_resources_request, c);

    for (size_t i = 0; i < q->n_types; i++)
        if (q->types[i] == type)
            return true;
    return q->n_types == 0 && c->version > 0; /* the oldest asks for metrics only */
}

static int16_t judge(struct kafka_call *c)
{
    const struct kafka_list_config_resources_request *q =
        KAFKA_BODY(list_config_resources_request, c);

    for (size_t i = 0; i < q->n_types; i++)
        switch (q->types[i]) {
        case KAFKA_RESOURCE_TOPIC:
        case KAFKA_RESOURCE_BROKER:
        case KAFKA_RESOURCE_LOGGER:
        case KAFKA_RESOURCE_METRICS:
        case KAFKA_RESOURCE_GROUP: break;
        default: return STATUS_UNSUPPORTED_VERSION;
        }
    return kafka_may_cluster(c);
}

static void on_listed(struct kafka_call *c, struct kafka_ask *a)
{
    static const int8_t of_brokers[] = {KAFKA_RESOURCE_BROKER, KAFKA_RESOURCE_LOGGER};
    struct kafka_list_config_resources_response *out =
        KAFKA_ANSWER(list_config_resources_response, c, 1);
    const struct map *groups = &c->node->image->group_configs;
    const struct image_group *g;
    const Leat__MetadataResponse *in;

    out->error = kafka_error(a->request.status);
    if (out->error) {
        kafka_answer(c, out);
        return;
    }
    in = KAFKA_TOLD(Leat__MetadataResponse, a);
    out->resources = KAFKA_ANSWER(listed_config_resource, c,
                                  in->n_topics + 2 * in->n_brokers + groups->count);
    for (size_t i = 0; i < in->n_topics && wants(c, KAFKA_RESOURCE_TOPIC); i++)
        out->resources[out->n_resources++] = (struct kafka_listed_config_resource){
            in->topics[i]->name, KAFKA_RESOURCE_TOPIC};
    for (size_t t = 0; t < sizeof of_brokers; t++)
        for (size_t i = 0; i < in->n_brokers && wants(c, of_brokers[t]); i++)
            out->resources[out->n_resources++] = (struct kafka_listed_config_resource){
                kafka_format(c, "%d", in->brokers[i]->node_id), of_brokers[t]};
    for (size_t i = 0;
         wants(c, KAFKA_RESOURCE_GROUP) && (g = map_next(groups, &i)) != NULL;)
        out->resources[out->n_resources++] = (struct kafka_listed_config_resource){
            kafka_format(c, "%s", g->name), KAFKA_RESOURCE_GROUP};
    kafka_answer(c, out);
}

KAFKA_HANDLER(list_config_resources)
{
    const int16_t error = judge(c);
    struct kafka_list_config_resources_response *refusal;
    Leat__MetadataRequest *q;

    if (error) {
        refusal = KAFKA_ANSWER(list_config_resources_response, c, 1);
        refusal->error = error;
        kafka_answer(c, refusal);
        return;
    }
    q = KAFKA_NATIVE(Leat__MetadataRequest, leat__metadata_request, c);
    q->all_topics = wants(c, KAFKA_RESOURCE_TOPIC);
    kafka_ask_freely(c, RPC_METADATA, &q->base, on_listed);
}
