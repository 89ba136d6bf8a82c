/* SPDX-License-Identifier: Apache-2.0
 *
 * A client's export and import of a topic's retained messages. Each becomes MQTT_RETAINED
 * requests, which only brokers may send, to this same coordinator. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/permit.h"
#include "proto/base/check.h"

struct retained_backup {
    struct mqtt_job job;
    struct request *request; /* NULL once it is answered */
    struct gateway_cleanup cleanup;
};

static struct retained_backup *retained_backup_of(struct gateway_call *c)
{
    return container_of(c, struct retained_backup, job.call);
}

static void retained_backup_respond(struct request *r, ProtobufCMessage *answer)
{
    if (answer != NULL)
        request_answer(r, answer);
    else
        request_refuse_memory(r);
}

/* Ends the job, and returns its request; NULL if the step failed and that is refused. */
static struct request *retained_backup_finish(struct gateway_call *c,
                                              const struct gateway_step *s)
{
    struct request *r = retained_backup_of(c)->request;

    retained_backup_of(c)->request = NULL;
    gateway_finish(c);
    if (!s->request.status)
        return r;
    request_refuse(r, s->request.status, NULL);
    return NULL;
}

static void retained_backup_ask(struct gateway_call *c, Leat__MqttRetainedRequest *q,
                                gateway_then *then)
{
    q->topic = answer_constant(rpc_subject_name(retained_backup_of(c)->request->header));
    mqtt_ask_in(c,
                &(struct mqtt_question){.to = c->node->o.node_id,
                                        .api = RPC_MQTT_RETAINED,
                                        .header = &q->base},
                then);
}

/* ---- export ---- */

/* Other producers may retain a record whose key no filter matches. It is left out. */
static ProtobufCMessage *export_copy_page(struct request *r,
                                          const Leat__MqttRetainedResponse *page)
{
    Leat__MqttRetainedExportResponse *a = ANSWER_NEW(
        Leat__MqttRetainedExportResponse, leat__mqtt_retained_export_response, r);
    bool has_memory = a != NULL && answer_bytes(r, mqtt_bytes(page->next), &a->next);

    if (has_memory)
        a->messages = gateway_messages(&r->arena, &leat__mqtt_message__descriptor,
                                       page->n_messages);
    for (size_t i = 0; has_memory && i < page->n_messages; i++) {
        const Leat__MqttMessage *m = page->messages[i];
        Leat__MqttMessage *copy = a->messages[a->n_messages];

        copy->qos = m->qos;
        copy->expires_ms = m->expires_ms;
        copy->timestamp_ms = m->timestamp_ms;
        has_memory = answer_bytes(r, mqtt_bytes(m->name), &copy->name) &&
                     answer_bytes(r, mqtt_bytes(m->payload), &copy->payload) &&
                     answer_bytes(r, mqtt_bytes(m->properties), &copy->properties);
        a->n_messages += mqtt_name_is_valid(mqtt_bytes(m->name));
    }
    return has_memory ? &a->base : NULL;
}

static ProtobufCMessage *export_withhold_page(struct request *r)
{
    Leat__MqttRetainedExportResponse *a = ANSWER_NEW(
        Leat__MqttRetainedExportResponse, leat__mqtt_retained_export_response, r);

    if (a != NULL)
        a->needs_upgrade = true;
    return (ProtobufCMessage *)a;
}

static void export_on_read(struct gateway_call *c, struct gateway_step *s)
{
    const bool may_export = node_level(c->node) >= LEVEL_OF_MQTT_BACKUPS;
    struct request *r = retained_backup_finish(c, s);
    const Leat__MqttRetainedResponse *page;

    if (r == NULL)
        return;
    arena_lift(&r->arena);
    page = GATEWAY_ANSWER(Leat__MqttRetainedResponse, s);
    retained_backup_respond(r, may_export || page->n_messages == 0
                                   ? export_copy_page(r, page)
                                   : export_withhold_page(r));
}

static void export_read(struct gateway_call *c)
{
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;

    q.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__READ;
    q.after = REQUEST_AS(Leat__MqttRetainedExportRequest, retained_backup_of(c)->request)
                  ->after;
    retained_backup_ask(c, &q, export_on_read);
}

static void export_on_located(struct gateway_call *c, struct gateway_step *s)
{
    if (s->request.status)
        retained_backup_finish(c, s);
    else
        export_read(c);
}

/* The answer comes once the coordinator has applied all that was acknowledged. */
static void export_locate(struct gateway_call *c)
{
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;

    retained_backup_ask(c, &q, export_on_located);
}

/* ---- import ---- */

static void import_on_stored(struct gateway_call *c, struct gateway_step *s)
{
    struct request *r = retained_backup_finish(c, s);
    Leat__MqttRetainedImportResponse *a;

    if (r == NULL)
        return;
    a = ANSWER_NEW(Leat__MqttRetainedImportResponse, leat__mqtt_retained_import_response,
                   r);
    if (a != NULL)
        a->refused = (uint32_t)GATEWAY_ANSWER(Leat__MqttRetainedResponse, s)->n_refused;
    retained_backup_respond(r, (ProtobufCMessage *)a);
}

static void import_store(struct gateway_call *c)
{
    const Leat__MqttRetainedImportRequest *given =
        REQUEST_AS(Leat__MqttRetainedImportRequest, retained_backup_of(c)->request);
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;

    q.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__IMPORT;
    q.messages = given->messages;
    q.n_messages = given->n_messages;
    retained_backup_ask(c, &q, import_on_stored);
}

/* ---- both ---- */

static void retained_backup_release(struct gateway_cleanup *cleanup)
{
    const struct retained_backup *b =
        container_of(cleanup, struct retained_backup, cleanup);

    if (b->request != NULL)
        request_refuse(b->request, STATUS_NOT_COORDINATOR, NULL);
}

static void retained_backup_begin(struct mqtt_coordinator *mc, struct request *r,
                                  void (*handler)(struct gateway_call *c))
{
    struct retained_backup *b = mqtt_job_new(mc->node, sizeof *b, mc, NULL);

    b->request = r;
    b->cleanup.run = retained_backup_release;
    b->job.call.cleanup = &b->cleanup;
    mqtt_job_begin(&b->job, handler);
}

/* A request of MQTT_RETAINED makes the coordinator follow the topic from then on. An
 * export must not do that to every topic of a backup. */
void mqtt_retained_backup_request(struct mqtt_coordinator *mc, struct request *r)
{
    const struct bytes name = bytes_of(rpc_subject_name(r->header));
    struct topic *topic;
    const enum status st =
        name.len == 0 ? STATUS_INVALID_REQUEST
                      : permit_topic(r, mc->node->image, name,
                                     mqtt_bytes(*rpc_topic_id(r->header)), &topic);

    if (st)
        request_refuse(r, st, NULL);
    else if (r->row->api == RPC_MQTT_RETAINED_IMPORT)
        retained_backup_begin(mc, r, import_store);
    else if (map_get(&mc->followers, name) == NULL)
        retained_backup_respond(
            r, (ProtobufCMessage *)ANSWER_NEW(Leat__MqttRetainedExportResponse,
                                              leat__mqtt_retained_export_response, r));
    else if (REQUEST_AS(Leat__MqttRetainedExportRequest, r)->after.len == 0)
        retained_backup_begin(mc, r, export_locate);
    else
        retained_backup_begin(mc, r, export_read);
}
