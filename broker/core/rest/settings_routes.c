/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/settings_routes.h"

#include "broker/core/metadata/image.h"

void settings_on_described(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__DescribeConfigResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeConfigResponse, s);
    struct rest_call *c = rest_of(g);
    struct writer *out = &c->out;

    if (rest_step_failed(c, s))
        return;
    json_put_open(out, NULL, '{');
    json_put_open(out, "settings", '[');
    for (size_t i = 0; i < answer->n_entries; i++) {
        const Leat__ConfigInfo *entry = answer->entries[i];

        json_put_open(out, NULL, '{');
        json_put_text(out, "name", entry->key);
        json_put_text(out, "value", entry->value);
        json_put_text(out, "default", entry->default_value);
        json_put_text(out, "origin", entry->origin);
        json_put_text(out, "type", entry->type);
        json_put_text(out, "range", entry->range);
        json_put_text(out, "description", entry->text);
        json_put_bool(out, "dynamic", entry->dynamic);
        json_put_close(out, '}');
    }
    write_text(out, "]}");
    rest_respond(c, 200);
}

bool settings_read_changes(struct rest_call *c, json_t *config,
                           struct config_changes *out)
{
    struct gateway_call *g = &c->gateway;
    const char *key;
    json_t *value;

    *out = (struct config_changes){
        .set = gateway_messages(&g->carrier->arena, &leat__config_entry__descriptor,
                                json_object_size(config)),
        .unset = (char **)gateway_alloc(g, json_object_size(config) * sizeof(char *))};
    if (config != NULL && !json_is_object(config)) {
        rest_fail_invalid(c, "'config' must be an object");
        return false;
    }
    json_object_foreach(config, key, value)
    {
        const char *text =
            json_is_integer(value) ? gateway_format(g, "%lld", json_integer_value(value))
            : json_is_boolean(value) ? (json_is_true(value) ? "true" : "false")
                                     : json_string_value(value);

        if (json_is_null(value)) {
            out->unset[out->unset_count++] = answer_constant(key);
        } else if (text != NULL) {
            out->set[out->set_count]->key = answer_constant(key);
            out->set[out->set_count++]->value = answer_constant(text);
        } else {
            rest_fail_invalid(c,
                              "the setting '%.100s' must be a string, an integer, a "
                              "boolean or null",
                              key);
            return false;
        }
    }
    return true;
}

static void settings_ask_broker(struct rest_call *c, enum rpc_api api,
                                const ProtobufCMessage *header, gateway_then *then)
{
    int64_t id;

    if (!rest_parse_broker(c, &id))
        return;
    if (image_broker(c->gateway.node->image, (int32_t)id) == NULL)
        rest_fail_status(c, STATUS_BROKER_UNKNOWN, NULL);
    else
        gateway_send(&c->gateway,
                     &(struct gateway_message){.to = (int32_t)id,
                                               .api = api,
                                               .header = header,
                                               .timeout_ms = GATEWAY_TIMEOUT_MS},
                     then);
}

void rest_describe_broker_settings(struct rest_call *c)
{
    const Leat__DescribeConfigRequest header = LEAT__DESCRIBE_CONFIG_REQUEST__INIT;

    settings_ask_broker(c, RPC_DESCRIBE_CONFIG, &header.base, settings_on_described);
}

void rest_alter_broker_settings(struct rest_call *c)
{
    Leat__AlterClusterConfigRequest all = LEAT__ALTER_CLUSTER_CONFIG_REQUEST__INIT;
    Leat__AlterConfigRequest one = LEAT__ALTER_CONFIG_REQUEST__INIT;
    json_t *document = document_load(c), *config;
    struct config_changes changes;
    int is_for_all = false;

    if (document != NULL &&
        document_unpack(c, document, "{s:o, s?b}", "config", &config, "all",
                        &is_for_all) &&
        settings_read_changes(c, config, &changes)) {
        all.set = one.set = changes.set;
        all.n_set = one.n_set = changes.set_count;
        all.unset = one.unset = changes.unset;
        all.n_unset = one.n_unset = changes.unset_count;
        if (is_for_all)
            gateway_request(&c->gateway, RPC_ALTER_CLUSTER_CONFIG, &all.base,
                            rest_on_changed);
        else
            settings_ask_broker(c, RPC_ALTER_CONFIG, &one.base, rest_on_changed);
    }
    json_decref(document);
}
