/* SPDX-License-Identifier: Apache-2.0
 *
 * What a subscriber may read, by the settings and both kinds of ACLs. */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/permit.h"

#include <string.h>

static struct request subscriber_request(const struct mqtt_client *c)
{
    return (struct request){.row = rpc_api_row(RPC_FETCH),
                            .node = c->node,
                            .who = &c->who,
                            .host = c->address,
                            .client_id = "mqtt",
                            .peer = -1};
}

bool mqtt_subscriber_may_read(const struct mqtt_client *c, struct bytes topic)
{
    const struct request r = subscriber_request(c);

    return !permit_is_enforced(&r) ||
           (permit_operations(&r, ACL_TOPIC, topic) >> ACL_READ & 1);
}

struct bytes mqtt_subscriber_topic_of(const struct mqtt_client *c, struct bytes name)
{
    return mqtt_rules_topic(config_text(c->node->o.config, CONFIG_MQTT_RULES), name);
}

bool mqtt_subscriber_may_receive(const struct mqtt_client *c, struct bytes name)
{
    return config_number(c->node->o.config, CONFIG_MQTT_SUBSCRIPTIONS) &&
           mqtt_client_may(c, false, name) &&
           mqtt_subscriber_may_read(c, mqtt_subscriber_topic_of(c, name));
}

struct mqtt_error mqtt_subscriber_deny(const struct mqtt_client *c, struct bytes topic)
{
    struct request r = subscriber_request(c);

    permit_ask(&r, &(struct permit_question){.needs = needs_of_leat(RPC_FETCH),
                                             .request = r.row->name,
                                             .type = ACL_TOPIC,
                                             .name = topic});
    return (struct mqtt_error){
        MQTT_NOT_AUTHORIZED,
        "the user may not read the topic that mqtt.rules names for the filter"};
}

struct mqtt_error mqtt_subscriber_check_filter(const struct mqtt_client *c,
                                               struct bytes filter)
{
    static const char shared[] = "$share/";

    if (!config_number(c->node->o.config, CONFIG_MQTT_SUBSCRIPTIONS))
        return (struct mqtt_error){
            MQTT_IMPLEMENTATION_SPECIFIC,
            "subscriptions need the broker's setting mqtt.subscriptions"};
    if (c->session.is_local)
        return (struct mqtt_error){MQTT_IMPLEMENTATION_SPECIFIC,
                                   "subscriptions are possible once " LEVEL_WAY};
    if (filter.len >= strlen(shared) && memcmp(filter.data, shared, strlen(shared)) == 0)
        return (struct mqtt_error){MQTT_SHARED_UNSUPPORTED,
                                   "shared subscriptions are not supported"};
    if (!mqtt_trie_accepts(filter))
        return (struct mqtt_error){MQTT_BAD_FILTER,
                                   "a filter may have 1,024 bytes and 64 levels"};
    if (!mqtt_client_may(c, false, filter))
        return (struct mqtt_error){MQTT_NOT_AUTHORIZED,
                                   c->session.is_secondary
                                       ? mqtt_id_is_reserved
                                       : "mqtt.acl does not allow the client to read all "
                                         "that the filter matches"};
    return (struct mqtt_error){0};
}
