/* SPDX-License-Identifier: Apache-2.0 */
#include "client/admin/admin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OLDER "the broker runs an older release, which does not keep MQTT sessions"
#define WHERE "MQTT session"

static enum status mqtt_add_row(struct leat_reply *r, const Leat__MqttSessionInfo *s)
{
    leat_mqtt_session_row *row = reply_grow(r);
    const char **filters =
        (const char **)arena_alloc(&r->arena, s->n_filters * sizeof *filters + 1);

    if (row == NULL || filters == NULL)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < s->n_filters; i++)
        if ((filters[i] = reply_text(r, s->filters[i])) == NULL)
            return STATUS_NO_MEMORY;
    *row = (leat_mqtt_session_row){
        .client_id = reply_text(r, s->client_id),
        .principal = reply_text(r, s->principal),
        .host = reply_text(r, s->host),
        .node = s->node_id,
        .has_will = s->has_will,
        .since_ms = s->since_ms,
        .expiry_ms = (int64_t)(uint32_t)s->expiry_s * 1000,
        .in_flight = s->in_flight,
        .backlog = s->backlog,
        .filter_count = s->n_filters > 0 ? s->n_filters : (uint32_t)s->filter_count,
        .filters = s->n_filters > 0 ? filters : NULL};
    return row->client_id != NULL && row->principal != NULL && row->host != NULL
               ? STATUS_OK
               : STATUS_NO_MEMORY;
}

/* ---- list; fill[0] is the request for the next page ---- */

static int mqtt_compare_rows(const void *left, const void *right)
{
    const leat_mqtt_session_row *a = left, *b = right;
    const int order = strcmp(a->client_id, b->client_id);

    return order != 0 ? order : strcmp(a->principal, b->principal);
}

static enum status mqtt_take_page(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__MqttSessionsResponse *m = (const void *)message;
    Leat__MqttSessionsRequest *next = a->fill[0];
    struct leat_reply *r = a->reply;

    if (m->has_more && m->n_sessions == 0)
        return STATUS_PROTOCOL;
    for (size_t i = 0; i < m->n_sessions; i++) {
        const int order = strcmp(m->sessions[i]->client_id, next->after);

        if (order < 0 || (order == 0 && i == 0))
            return STATUS_PROTOCOL; /* ids rise, so that the list ends */
        if (mqtt_add_row(r, m->sessions[i]))
            return STATUS_NO_MEMORY;
        next->after = (char *)leat_reply_mqtt_session(r, r->len - 1)->client_id;
    }
    if (!m->has_more) {
        next->partition++;
        next->after = (char *)protobuf_c_empty_string;
    }
    return STATUS_OK;
}

static bool mqtt_ask_next_page(struct admin *a)
{
    const Leat__MqttSessionsRequest *next = a->fill[0];

    if (next->partition == ADMIN_COORDINATORS) {
        if (a->reply->len > 0)
            qsort(a->reply->rows, a->reply->len, sizeof(leat_mqtt_session_row),
                  mqtt_compare_rows);
        return false;
    }
    a->follows = false; /* a page that is not answered fails the list */
    a->out_of_memory =
        call_start(&a->call, RPC_MQTT_SESSIONS, &next->base, a->deadline_ms) != 0;
    return !a->out_of_memory;
}

int leat_mqtt_sessions_list(leat_client *client, leat_reply **reply, int timeout_ms,
                            leat_error *error)
{
    Leat__MqttSessionsRequest m = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        m.lists_all_users = true;
        a.out_of_memory = (a.reply = reply_new(REPLY_MQTT_SESSIONS)) == NULL;
        a.fill[0] = admin_alloc(&a, 1, sizeof m);
        if (a.fill[0] != NULL)
            memcpy(a.fill[0], &m, sizeof m);
        a.next = mqtt_ask_next_page;
        a.call.repeat = true;
        a.older = OLDER;
        code = admin_ask(&a, RPC_MQTT_SESSIONS, &m.base, mqtt_take_page, timeout_ms,
                         error, "list MQTT sessions");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- one session ---- */

/* Begins a call to the coordinator of the client id. */
static int mqtt_begin(struct admin *a, leat_client *client, const char *client_id,
                      leat_error *error)
{
    const int code = admin_begin(a, client, error);

    if (code)
        return code;
    if (client_id == NULL || client_id[0] == '\0')
        return error_set(error, LEAT_E_INVALID_ARGUMENT, "the client id is missing",
                         WHERE);
    a->call.target = CALL_COORDINATOR;
    a->call.group = client_id;
    a->older = OLDER;
    return LEAT_OK;
}

/* fill[0] is the principal, or NULL. Release 0.18 ignores that of the request. */
static enum status mqtt_take_description(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__MqttSessionsResponse *m = (const void *)message;

    if (m->n_sessions == 0 ||
        (a->fill[0] != NULL && strcmp(m->sessions[0]->principal, a->fill[0]) != 0)) {
        snprintf(a->text, sizeof a->text,
                 "there is no MQTT session with this client id%s",
                 a->fill[0] != NULL ? " and user" : "");
        return STATUS_RESOURCE_NOT_FOUND;
    }
    if (m->sessions[0]->n_filters != (size_t)m->sessions[0]->filter_count)
        return STATUS_PROTOCOL;
    return mqtt_add_row(a->reply, m->sessions[0]);
}

int leat_mqtt_user_session_describe(leat_client *client, const char *client_id,
                                    const char *principal, leat_reply **reply,
                                    int timeout_ms, leat_error *error)
{
    Leat__MqttSessionsRequest m = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    struct admin a;
    int code = mqtt_begin(&a, client, client_id, error);

    if (!code) {
        m.client_id = (char *)client_id;
        if (principal != NULL)
            a.fill[0] = m.principal = (char *)principal;
        a.out_of_memory = (a.reply = reply_new(REPLY_MQTT_SESSIONS)) == NULL;
        a.call.repeat = true;
        code = admin_ask(&a, RPC_MQTT_SESSIONS, &m.base, mqtt_take_description,
                         timeout_ms, error, WHERE);
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

int leat_mqtt_session_describe(leat_client *client, const char *client_id,
                               leat_reply **reply, int timeout_ms, leat_error *error)
{
    return leat_mqtt_user_session_describe(client, client_id, NULL, reply, timeout_ms,
                                           error);
}

/* It is not repeated after a lost response: that could delete the client's next session.
 */
int leat_mqtt_user_session_delete(leat_client *client, const char *client_id,
                                  const char *principal, int timeout_ms,
                                  leat_error *error)
{
    Leat__MqttSessionDeleteRequest m = LEAT__MQTT_SESSION_DELETE_REQUEST__INIT;
    struct admin a;
    int code = mqtt_begin(&a, client, client_id, error);

    if (!code) {
        m.client_id = (char *)client_id;
        if (principal != NULL)
            m.principal = (char *)principal;
        code = admin_ask(&a, RPC_MQTT_SESSION_DELETE, &m.base, NULL, timeout_ms, error,
                         WHERE);
    }
    return admin_end(&a, code);
}

int leat_mqtt_session_delete(leat_client *client, const char *client_id, int timeout_ms,
                             leat_error *error)
{
    return leat_mqtt_user_session_delete(client, client_id, NULL, timeout_ms, error);
}
