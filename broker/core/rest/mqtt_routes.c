/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT sessions. A list asks the coordinators one after another, and keeps only the
 * sessions with the lowest client ids, as many as fit on one page. A page has all
 * sessions of a client id or none, since the id is its cursor. */
#include "broker/core/rest/handler.h"

#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/schema/where.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(SESSION_LIST_BYTES, 512 * 1024, 512);

enum { PAGE_ROWS_DEFAULT = 100, PAGE_ROWS_MAX = 1000 };

struct session_row {
    char *client_id;
    struct writer json;
};

struct session_page {
    struct gateway_cleanup cleanup;
    const char *after, *contains;
    int32_t partition; /* the one that is being asked */
    char *left_out;    /* the lowest client id that did not fit, or NULL */
    size_t limit, count, bytes;
    struct session_row *rows; /* sorted */
};

static void sessions_fail_missing(struct rest_call *c)
{
    rest_fail(c, &(struct rest_error){404, status_name(STATUS_RESOURCE_NOT_FOUND),
                                      "there is no MQTT session with this client id",
                                      "GET /v1/mqtt/sessions lists the sessions"});
}

/* As rest_step_failed. */
static bool sessions_step_failed(struct rest_call *c, const struct gateway_step *s)
{
    if (s->request.status == STATUS_RESOURCE_NOT_FOUND)
        sessions_fail_missing(c);
    else if (s->request.status == STATUS_UNSUPPORTED_VERSION)
        rest_fail_status(c, STATUS_FEATURE_UPDATE_FAILED, s->request.message);
    else
        return rest_step_failed(c, s);
    return true;
}

/* Leaves the object open. */
static void sessions_put(struct writer *out, const Leat__MqttSessionInfo *s)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "client_id", s->client_id);
    json_put_text(out, "principal", s->principal);
    json_put_text(out, "host", s->host);
    json_put_optional(out, "broker", s->node_id);
    json_put_number(out, "since_ms", s->since_ms);
    json_put_number(out, "expiry_ms", (int64_t)(uint32_t)s->expiry_s * 1000);
    json_put_bool(out, "has_will", s->has_will);
    json_put_number(out, "filter_count", s->filter_count);
    json_put_number(out, "in_flight", s->in_flight);
    json_put_optional(out, "backlog", s->backlog);
}

/* ---- the list ---- */

static bool page_is_beyond(const struct session_page *p, const char *client_id)
{
    return p->left_out != NULL && strcmp(client_id, p->left_out) >= 0;
}

/* The sessions of the first client id always stay. */
static bool page_must_drop_last(const struct session_page *p)
{
    const char *last = p->rows[p->count - 1].client_id;

    return strcmp(last, p->rows[0].client_id) != 0 &&
           (p->count > p->limit || p->bytes > SESSION_LIST_BYTES ||
            page_is_beyond(p, last));
}

static void page_add(struct session_page *p, const Leat__MqttSessionInfo *s)
{
    struct session_row row = {must_text(s->client_id), writer_growing()};
    size_t at = p->count++;

    if (p->count > p->limit + 1)
        p->rows = must_realloc(p->rows, p->count * sizeof *p->rows);
    sessions_put(&row.json, s);
    json_put_close(&row.json, '}');
    CHECK(!row.json.failed);
    for (; at > 0 && strcmp(p->rows[at - 1].client_id, row.client_id) > 0; at--)
        p->rows[at] = p->rows[at - 1];
    p->rows[at] = row;
    p->bytes += row.json.len;
    while (page_must_drop_last(p)) {
        struct session_row *last = &p->rows[--p->count];

        free(p->left_out);
        p->left_out = last->client_id;
        p->bytes -= last->json.len;
        writer_release(&last->json);
    }
}

static void page_release(struct gateway_cleanup *cleanup)
{
    struct session_page *p = container_of(cleanup, struct session_page, cleanup);

    for (size_t i = 0; i < p->count; i++) {
        free(p->rows[i].client_id);
        writer_release(&p->rows[i].json);
    }
    free(p->rows);
    free(p->left_out);
}

static void page_respond(struct rest_call *c, const struct session_page *p)
{
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "sessions", '[');
    for (size_t i = 0; i < p->count; i++)
        json_put_raw(&c->out, NULL,
                     (struct bytes){p->rows[i].json.data, p->rows[i].json.len});
    json_put_close(&c->out, ']');
    json_put_text(&c->out, "next",
                  p->left_out != NULL ? p->rows[p->count - 1].client_id : NULL);
    json_put_close(&c->out, '}');
    rest_respond(c, 200);
}

static gateway_then page_on_sessions;

static void page_ask(struct rest_call *c, const char *after)
{
    const struct session_page *p = c->work;
    Leat__MqttSessionsRequest header = LEAT__MQTT_SESSIONS_REQUEST__INIT;

    header.partition = p->partition;
    header.lists_all_users = true;
    header.after = answer_constant(after);
    gateway_request(&c->gateway, RPC_MQTT_SESSIONS, &header.base, page_on_sessions);
}

static bool page_matches(const struct session_page *p, const char *text)
{
    const struct bytes wanted = bytes_of(p->contains);

    return wanted.len == 0 ||
           (wanted.len <= WHERE_BYTES_MAX && where_finds_text(wanted, bytes_of(text)));
}

static void page_on_sessions(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__MqttSessionsResponse *a = GATEWAY_ANSWER(Leat__MqttSessionsResponse, s);
    struct rest_call *c = rest_of(g);
    struct session_page *p = c->work;
    size_t i = 0;

    if (sessions_step_failed(c, s))
        return;
    for (; i < a->n_sessions && !page_is_beyond(p, a->sessions[i]->client_id); i++)
        if (page_matches(p, a->sessions[i]->client_id) ||
            page_matches(p, a->sessions[i]->principal))
            page_add(p, a->sessions[i]);
    if (a->has_more && i > 0 && i == a->n_sessions)
        page_ask(c, a->sessions[i - 1]->client_id);
    else if (++p->partition < NODE_COORDINATORS)
        page_ask(c, p->after);
    else
        page_respond(c, p);
}

/* "" if the query does not have it. NULL: the call has failed. */
static const char *page_parameter(struct rest_call *c, const char *name)
{
    const struct bytes value = rest_parameter(c, name);

    if (value.len == 0)
        return "";
    if (bytes_are_text(value))
        return (const char *)value.data;
    rest_fail_invalid(c, "the query parameter '%s' is not UTF-8 text", name);
    return NULL;
}

void rest_list_mqtt_sessions(struct rest_call *c)
{
    int64_t limit = PAGE_ROWS_DEFAULT;
    struct session_page *p;

    if (!rest_number(c, "limit", 1, PAGE_ROWS_MAX, &limit))
        return;
    c->work = p = gateway_alloc(&c->gateway, sizeof *p);
    if ((p->after = page_parameter(c, "after")) == NULL ||
        (p->contains = page_parameter(c, "contains")) == NULL)
        return;
    p->limit = (size_t)limit;
    p->rows = must_alloc((p->limit + 1) * sizeof *p->rows);
    p->cleanup.run = page_release;
    c->gateway.cleanup = &p->cleanup;
    page_ask(c, p->after);
}

/* ---- one session ---- */

static void sessions_on_described(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__MqttSessionsResponse *a = GATEWAY_ANSWER(Leat__MqttSessionsResponse, s);
    struct rest_call *c = rest_of(g);

    if (sessions_step_failed(c, s))
        return;
    if (a->n_sessions == 0) {
        sessions_fail_missing(c);
        return;
    }
    sessions_put(&c->out, a->sessions[0]);
    json_put_open(&c->out, "filters", '[');
    for (size_t i = 0; i < a->sessions[0]->n_filters; i++)
        json_put_text(&c->out, NULL, a->sessions[0]->filters[i]);
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

void rest_describe_mqtt_session(struct rest_call *c)
{
    Leat__MqttSessionsRequest header = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    const char *principal = page_parameter(c, "principal");

    if (principal == NULL)
        return;
    header.principal = answer_constant(principal);
    header.client_id = answer_constant(c->names[0]);
    gateway_request(&c->gateway, RPC_MQTT_SESSIONS, &header.base, sessions_on_described);
}

static void sessions_on_deleted(struct gateway_call *g, struct gateway_step *s)
{
    if (!sessions_step_failed(rest_of(g), s))
        rest_on_changed(g, s);
}

void rest_delete_mqtt_session(struct rest_call *c)
{
    Leat__MqttSessionDeleteRequest header = LEAT__MQTT_SESSION_DELETE_REQUEST__INIT;
    const char *principal = page_parameter(c, "principal");

    if (principal == NULL)
        return;
    header.principal = answer_constant(principal);
    header.client_id = answer_constant(c->names[0]);
    gateway_request(&c->gateway, RPC_MQTT_SESSION_DELETE, &header.base,
                    sessions_on_deleted);
}
