/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT_SESSION_RESTORE. A restored session has only filters and positions: no will, no
 * open exchanges, and no retained messages that are still to be sent. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/mqtt/client_inner.h"
#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/mqtt/sessions/client_ids.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"

#include <string.h>

enum { SUBSCRIPTION_IDENTIFIER_MAX = (1 << 28) - 1 };

/* What SUBSCRIBE would have accepted. */
static bool restore_filters_are_valid(const Leat__MqttSessionInfo *session)
{
    size_t bytes = 0, levels = 0;
    struct map seen = {0};
    bool is_valid = true;

    for (size_t i = 0; is_valid && i < session->n_subscriptions; i++) {
        Leat__MqttFilter *f = session->subscriptions[i];
        const struct bytes filter = mqtt_bytes(f->filter);

        is_valid = mqtt_filter_is_valid(filter) && mqtt_trie_accepts(filter) &&
                   f->options <= UINT8_MAX &&
                   mqtt_options_are_valid((uint8_t)f->options, MQTT_5) &&
                   f->identifier <= SUBSCRIPTION_IDENTIFIER_MAX &&
                   map_get(&seen, filter) == NULL;
        if (is_valid) {
            CHECK(map_put(&seen, filter, f));
            bytes += filter.len;
            levels += mqtt_trie_levels(filter);
            is_valid = mqtt_filters_fit_session(i + 1, bytes, levels);
        }
    }
    map_release(&seen);
    return is_valid;
}

static enum status restore_check_position(const struct image *image,
                                          const Leat__MqttPosition *at)
{
    struct topic *topic;

    if (at->topic[0] == '\0' || at->topic_id.len == 0)
        return STATUS_INVALID_REQUEST;
    if (image_find(image, bytes_of(at->topic), mqtt_bytes(at->topic_id), &topic))
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    for (size_t i = 0; i < at->n_offsets; i++)
        if (at->offsets[i] < 0 || i >= (size_t)topic->partition_count)
            return STATUS_INVALID_REQUEST;
    return STATUS_OK;
}

static enum status restore_check_request(const struct image *image,
                                         const Leat__MqttSessionRestoreRequest *q)
{
    enum status st = STATUS_OK;

    if (q->client_id[0] == '\0' || strlen(q->client_id) > UINT16_MAX ||
        q->session == NULL || q->session->principal[0] == '\0' ||
        q->session->expiry_s <= 0 || q->session->expiry_s > UINT32_MAX ||
        !restore_filters_are_valid(q->session))
        return STATUS_INVALID_REQUEST;
    for (size_t i = 0; !st && i < q->n_positions; i++)
        st = restore_check_position(image, q->positions[i]);
    return st;
}

static void restore_pack_progress(struct operation *op,
                                  const Leat__MqttSessionRestoreRequest *q,
                                  struct writer *out)
{
    Leat__MqttProgress p = LEAT__MQTT_PROGRESS__INIT;

    p.filters = gateway_messages(&op->arena, &leat__mqtt_filter__descriptor,
                                 q->session->n_subscriptions);
    for (; p.n_filters < q->session->n_subscriptions; p.n_filters++) {
        const Leat__MqttFilter *given = q->session->subscriptions[p.n_filters];

        p.filters[p.n_filters]->filter = given->filter;
        p.filters[p.n_filters]->options = given->options;
        p.filters[p.n_filters]->identifier = given->identifier;
    }
    p.positions = q->positions;
    p.n_positions = q->n_positions;
    p.saved_ms = op->replica->now.wall_ms;
    p.metadata_offset = op->replica->mqtt->node->image->applied;
    rpc_pack(&p.base, out);
    CHECK(!out->failed);
}

static void restore_create_session(struct operation *op,
                                   const Leat__MqttSessionRestoreRequest *q)
{
    const struct mqtt_coordinator *mc = op->replica->mqtt;
    const int64_t most_s =
        config_number(mc->node->o.config, CONFIG_MQTT_SESSION_EXPIRY_MAX) / 1000;
    Leat__MqttSession next = LEAT__MQTT_SESSION__INIT;
    Leat__Requester client = LEAT__REQUESTER__INIT;
    struct writer progress = writer_growing();

    restore_pack_progress(op, q, &progress);
    client.principal = q->session->principal;
    client.host = q->session->host;
    next.client = &client;
    next.expiry_s =
        (uint32_t)(q->session->expiry_s < most_s ? q->session->expiry_s : most_s);
    next.is_secondary = q->session->is_secondary ||
                        mqtt_client_id_is_reserved(mc, q->client_id, client.principal);
    next.progress = (ProtobufCBinaryData){progress.len, progress.data};
    mqtt_create_offline_session(op, &next);
    writer_release(&progress);
}

void mqtt_start_restore(struct operation *op)
{
    const Leat__MqttSessionRestoreRequest *q =
        REQUEST_AS(Leat__MqttSessionRestoreRequest, op->request);
    const struct mqtt_coordinator *mc = op->replica->mqtt;
    const enum status st = restore_check_request(mc->node->image, q);
    const struct mqtt_session *s;
    Leat__MqttSessionRestoreResponse *a;

    if (st) {
        operation_refuse(op, st, NULL);
        return;
    }
    s = mqtt_select_session(op, q->session->principal);
    if (s == NULL || mqtt_session_is_vacant(mc, s)) {
        restore_create_session(op, q);
        return;
    }
    a = ANSWER_NEW(Leat__MqttSessionRestoreResponse, leat__mqtt_session_restore_response,
                   op->request);
    if (a != NULL)
        a->exists = true;
    operation_answer(op, (ProtobufCMessage *)a);
}
