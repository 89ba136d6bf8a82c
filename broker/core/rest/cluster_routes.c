/* SPDX-License-Identifier: Apache-2.0
 *
 * Brokers, problems, the client's session, and the description of the API itself. */
#include "broker/core/rest/document.h"

#include "broker/core/settings/levels.h"
#include "broker/core/shard/permit.h"
#include "proto/rpc/optional_id.h"

/* Generated from openapi.json. */
extern const uint8_t rest_openapi[];
extern const size_t rest_openapi_bytes;

void rest_get_openapi(struct rest_call *c)
{
    write_bytes(&c->out, rest_openapi, rest_openapi_bytes);
    rest_respond(c, 200);
}

/* ---- the session ---- */

static const char *session_choice(const struct rest_call *c, enum config_key key)
{
    return config_row(key)
        ->quantity.choices[config_number(c->gateway.node->o.config, key)];
}

static bool session_may(const struct rest_call *c, enum acl_operation on_cluster)
{
    return permit_operations(c->gateway.carrier, ACL_CLUSTER,
                             bytes_of(ACL_CLUSTER_NAME)) >>
               on_cluster &
           1;
}

static bool session_has_mqtt(const struct rest_call *c)
{
    const struct node *n = c->gateway.node;

    return config_text(n->o.config, CONFIG_MQTT_LISTEN)[0] != '\0' &&
           node_level(n) >= LEVEL_OF_MQTT_SESSIONS && session_may(c, ACL_DESCRIBE);
}

bool rest_require_administrator(struct rest_call *c, const char *request)
{
    const struct permit_question question = {.needs = needs_of_leat(RPC_ALTER_BROKER),
                                             .request = request,
                                             .type = ACL_CLUSTER,
                                             .name = bytes_of(ACL_CLUSTER_NAME)};

    if (session_may(c, ACL_ALTER) || !permit_ask(c->gateway.carrier, &question))
        return true;
    rest_fail_status(c, STATUS_CLUSTER_AUTHORIZATION_FAILED, NULL);
    return false;
}

static void session_put_operations(struct rest_call *c, enum acl_resource type,
                                   struct bytes name)
{
    const uint32_t allowed = permit_operations(c->gateway.carrier, type, name);

    json_put_open(&c->out, "operations", '[');
    for (enum acl_operation each = ACL_READ; each < ACL_OPERATION_COUNT; each++)
        if (allowed >> each & 1)
            json_put_text(&c->out, NULL, acl_operation_name(each));
    json_put_close(&c->out, ']');
}

void rest_describe_session(struct rest_call *c)
{
    const struct bytes topic = rest_parameter(c, "topic"),
                       group = rest_parameter(c, "group");
    struct writer *out = &c->out;

    if (topic.len > 0 && group.len > 0) {
        rest_fail_invalid(c, "give 'topic' or 'group', not both");
        return;
    }
    json_put_open(out, NULL, '{');
    json_put_bytes(out, "principal", c->gateway.who.principal);
    json_put_bool(out, "administrator", session_may(c, ACL_ALTER));
    json_put_bool(out, "mqtt", session_has_mqtt(c));
    if (topic.len + group.len > 0)
        session_put_operations(c, topic.len > 0 ? ACL_TOPIC : ACL_GROUP,
                               topic.len > 0 ? topic : group);
    json_put_text(out, "access", session_choice(c, CONFIG_HTTP_ACCESS));
    json_put_number(out, "broker", c->gateway.node->o.node_id);
    json_put_text(out, "version", LEAT_VERSION);
    json_put_close(out, '}');
    rest_respond(c, 200);
}

/* ---- brokers ---- */

static void cluster_on_brokers(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__DescribeClusterResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeClusterResponse, s);
    struct rest_call *c = rest_of(g);
    struct writer *out = &c->out;

    if (rest_step_failed(c, s))
        return;
    json_put_open(out, NULL, '{');
    json_put_optional(out, "controller", answer->controller_id);
    json_put_open(out, "brokers", '[');
    for (size_t i = 0; i < answer->n_brokers; i++) {
        const Leat__BrokerStatus *b = answer->brokers[i];

        json_put_open(out, NULL, '{');
        json_put_number(out, "id", b->node_id);
        json_put_text(out, "host", b->host);
        json_put_number(out, "port", b->port);
        json_put_text(out, "rack", b->rack);
        json_put_text(out, "state", b->state);
        json_put_bool(out, "draining", b->draining);
        json_put_bool(out, "voter", b->voter);
        json_put_number(out, "replicas", (int64_t)b->replicas);
        json_put_number(out, "leaders", (int64_t)b->leaders);
        json_put_number(out, "out_of_sync", (int64_t)b->out_of_sync);
        json_put_text(out, "version", b->software_version);
        json_put_close(out, '}');
    }
    write_text(out, "]}");
    rest_respond(c, 200);
}

void rest_list_brokers(struct rest_call *c)
{
    const Leat__DescribeClusterRequest header = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    gateway_request(&c->gateway, RPC_DESCRIBE_CLUSTER, &header.base, cluster_on_brokers);
}

bool rest_parse_broker(struct rest_call *c, int64_t *id)
{
    if (rest_parse_number(bytes_of(c->names[0]), 0, INT32_MAX, id))
        return true;
    rest_fail_invalid(c, "a broker's id is a number from 0 on, not '%.100s'",
                      c->names[0]);
    return false;
}

void rest_alter_broker(struct rest_call *c)
{
    Leat__AlterBrokerRequest header = LEAT__ALTER_BROKER_REQUEST__INIT;
    json_t *document;
    int is_draining;
    int64_t id;

    if (!rest_parse_broker(c, &id))
        return;
    document = document_load(c);
    if (document != NULL &&
        document_unpack(c, document, "{s:b}", "draining", &is_draining)) {
        header.node_id = (int32_t)id;
        header.action = is_draining ? LEAT__ALTER_BROKER_REQUEST__ACTION__DRAIN
                                    : LEAT__ALTER_BROKER_REQUEST__ACTION__UNDRAIN;
        gateway_request(&c->gateway, RPC_ALTER_BROKER, &header.base, rest_on_changed);
    }
    json_decref(document);
}

/* ---- problems ---- */

/* `broker` -1: each problem says which one it names. Returns how many are not listed. */
static uint64_t cluster_put_problems(struct writer *out, const Leat__Problems *problems,
                                     int32_t broker)
{
    for (size_t i = 0; problems != NULL && i < problems->n_list; i++) {
        const Leat__Problem *p = problems->list[i];

        json_put_open(out, NULL, '{');
        json_put_text(out, "kind", p->kind);
        json_put_text(out, "severity", p->severity);
        json_put_optional(out, "broker",
                          broker >= 0 ? broker : optional_id_decode(p->node_id));
        json_put_text(out, "place", p->place);
        json_put_number(out, "since_ms", p->since_ms);
        json_put_text(out, "message", p->text);
        json_put_text(out, "hint", p->advice);
        json_put_close(out, '}');
    }
    return problems != NULL ? problems->unlisted : 0;
}

static void cluster_on_problems(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__DescribeClusterResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeClusterResponse, s);
    struct rest_call *c = rest_of(g);
    uint64_t unlisted;

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "problems", '[');
    unlisted = cluster_put_problems(&c->out, answer->cluster_problems, -1);
    for (size_t i = 0; i < answer->n_brokers; i++)
        unlisted += cluster_put_problems(&c->out, answer->brokers[i]->problems,
                                         answer->brokers[i]->node_id);
    json_put_close(&c->out, ']');
    json_put_number(&c->out, "unlisted", (int64_t)unlisted);
    json_put_close(&c->out, '}');
    rest_respond(c, 200);
}

void rest_list_problems(struct rest_call *c)
{
    const Leat__DescribeClusterRequest header = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    gateway_request(&c->gateway, RPC_DESCRIBE_CLUSTER, &header.base, cluster_on_problems);
}
