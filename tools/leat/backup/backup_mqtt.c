/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/backup.h"

#include "proto/base/check.h"
#include "tools/leat/output/screen.h"

#include <string.h>

struct mqtt_fetch {
    struct backup *backup;
    enum status stopped; /* not OK: no further request is sent */
};

static void fetch_spool_message(struct spool *spool, uint32_t topic,
                                const ProtobufCMessage *m)
{
    struct writer packed = writer_growing();

    rpc_pack(m, &packed);
    CHECK(!writer_status(&packed)); /* as must_alloc */
    spool_add(spool, (struct spool_entry){
                         .topic = topic, .len = packed.len, .data = packed.data});
    writer_release(&packed);
}

/* Frees the call. After a timeout, each further request might wait as long. */
static void fetch_leave_out(struct mqtt_fetch *f, struct backup_call *call,
                            const char *what, const char *topic)
{
    CHECK(call->status != STATUS_OK);
    if (call->status == STATUS_CLOSED || status_is_retriable(call->status))
        f->stopped = call->status;
    if (call->status != STATUS_CLOSED && !mqtt_call_is_unsupported(call))
        print_error("leat: the backup lacks any %s%s%s: %s", what, topic,
                    f->stopped ? ", and further MQTT state" : "",
                    call->status == STATUS_CLUSTER_AUTHORIZATION_FAILED
                        ? "that needs describe on the cluster; --no-mqtt leaves them out"
                    : call->text[0] != '\0' ? call->text
                                            : status_text(call->status));
    backup_call_free(call);
}

/* The cluster has MQTT state, and its feature level still allows a rollback to a release
 * that could not read the file with it. */
static void fetch_stop_below_level(struct mqtt_fetch *f)
{
    f->stopped = STATUS_UNSUPPORTED_VERSION;
    print_error("leat: the backup lacks MQTT sessions and retained messages: the cluster "
                "is below feature level 5 ('leat cluster upgrade')");
}

/* ---- sessions ---- */

/* A backup of named topics has the sessions that read one of them. */
static bool fetch_wants_session(const struct backup *b, const Leat__MqttSessionInfo *s)
{
    bool is_wanted = b->invocation->argument_count == 0;

    for (size_t i = 0; !is_wanted && i < s->n_topics; i++)
        is_wanted = map_get(&b->by_name, bytes_of(s->topics[i])) != NULL;
    return is_wanted;
}

/* The client ids must rise, so that the list ends. `owner` is the request. */
static enum status fetch_check_sessions(struct backup_call *call)
{
    const Leat__MqttSessionsResponse *a = (const void *)call->response;
    const Leat__MqttSessionsRequest *q = call->spec.owner;

    if (a->n_sessions == 0)
        return a->has_more ? STATUS_PROTOCOL : STATUS_OK;
    return strcmp(a->sessions[a->n_sessions - 1]->client_id, q->after) > 0
               ? STATUS_OK
               : STATUS_PROTOCOL;
}

static void fetch_take_sessions(struct mqtt_fetch *f, const Leat__MqttSessionsResponse *a)
{
    struct backup *b = f->backup;

    for (size_t i = 0; i < a->n_sessions && !f->stopped; i++) {
        const Leat__MqttSessionInfo *s = a->sessions[i];

        if (s->expiry_s == 0)
            continue;
        if (!a->is_for_backup) {
            fetch_stop_below_level(f);
        } else if (fetch_wants_session(b, s)) {
            fetch_spool_message(&b->mqtt.sessions, 0, &s->base);
            b->mqtt_counts.sessions++;
        }
    }
}

static void fetch_sessions(struct mqtt_fetch *f)
{
    Leat__MqttSessionsRequest q = LEAT__MQTT_SESSIONS_REQUEST__INIT;
    struct backup *b = f->backup;

    q.lists_all_users = q.is_for_backup = true;
    while (q.partition < COORDINATORS && !f->stopped) {
        struct backup_call *call =
            calls_ask(&b->calls, &(struct backup_call_spec){.api = RPC_MQTT_SESSIONS,
                                                            .message = &q.base,
                                                            .check = fetch_check_sessions,
                                                            .owner = &q});
        const Leat__MqttSessionsResponse *a = (const void *)call->response;

        if (mqtt_call_is_unsupported(call))
            f->stopped = call->status; /* below feature level 4 there is no MQTT state */
        if (call->status) {
            fetch_leave_out(f, call, "MQTT sessions", "");
            return;
        }
        CHECK(a != NULL);
        fetch_take_sessions(f, a);
        q.partition += !a->has_more;
        q.after =
            arena_format(&b->arena, "%s",
                         a->has_more ? a->sessions[a->n_sessions - 1]->client_id : "");
        CHECK(q.after != NULL);
        backup_call_free(call);
    }
}

/* ---- retained messages ---- */

/* The names must rise, so that the list ends. `owner` is the request. */
static enum status fetch_check_retained(struct backup_call *call)
{
    const Leat__MqttRetainedExportResponse *a = (const void *)call->response;
    const Leat__MqttRetainedExportRequest *q = call->spec.owner;

    return a->next.len == 0 ||
                   bytes_compare((struct bytes){a->next.data, a->next.len},
                                 (struct bytes){q->after.data, q->after.len}) > 0
               ? STATUS_OK
               : STATUS_PROTOCOL;
}

static void fetch_retained(struct mqtt_fetch *f, struct source_topic *t)
{
    Leat__MqttRetainedExportRequest q = LEAT__MQTT_RETAINED_EXPORT_REQUEST__INIT;
    struct backup *b = f->backup;

    q.topic = (char *)t->topic.name;
    q.topic_id = (ProtobufCBinaryData){UUID_BYTES, t->id.id};
    do {
        struct backup_call *call = calls_ask(
            &b->calls, &(struct backup_call_spec){.api = RPC_MQTT_RETAINED_EXPORT,
                                                  .message = &q.base,
                                                  .check = fetch_check_retained,
                                                  .owner = &q});
        Leat__MqttRetainedExportResponse page;

        if (call->status == STATUS_UNKNOWN_TOPIC_OR_PARTITION) {
            backup_call_free(call); /* reading its records reports the deletion */
            return;
        }
        if (call->status) {
            fetch_leave_out(f, call, "retained MQTT messages of ", t->topic.name);
            return;
        }
        page = *(const Leat__MqttRetainedExportResponse *)(const void *)call->response;
        q.after = (ProtobufCBinaryData){page.next.len,
                                        arena_alloc(&b->arena, page.next.len + 1)};
        CHECK(q.after.data != NULL);
        if (q.after.len > 0)
            memcpy(q.after.data, page.next.data, q.after.len);
        page.next.len = 0;
        if (page.needs_upgrade)
            fetch_stop_below_level(f);
        if (page.n_messages > 0)
            fetch_spool_message(&b->mqtt.retained, t->index, &page.base);
        b->mqtt_counts.retained += page.n_messages;
        backup_call_free(call);
    } while (q.after.len > 0 && !f->stopped);
}

/* ---- both ---- */

int backup_fetch_mqtt(struct backup *b)
{
    struct mqtt_fetch f = {.backup = b};

    fetch_sessions(&f);
    for (size_t i = 0; i < b->topic_count && !f.stopped; i++)
        if (!b->topics[i].is_deleted)
            fetch_retained(&f, &b->topics[i]);
    if (f.stopped == STATUS_CLOSED)
        return fail(b->invocation->output, EXIT_INTERRUPTED, "interrupted");
    b->header.has_mqtt = b->mqtt_counts.sessions + b->mqtt_counts.retained > 0;
    return mqtt_state_check(&b->mqtt, b->invocation->output);
}

int backup_write_mqtt_state(struct backup *b)
{
    struct spool_entry e;

    while (spool_next(&b->mqtt.sessions, &e))
        backup_write_mqtt(&b->writer, BACKUP_MQTT_SESSION, 0,
                          (struct bytes){e.data, e.len});
    while (spool_next(&b->mqtt.retained, &e))
        if (!b->topics[e.topic].is_deleted || b->topics[e.topic].was_copied)
            backup_write_mqtt(&b->writer, BACKUP_MQTT_RETAINED, e.topic,
                              (struct bytes){e.data, e.len});
    return mqtt_state_check(&b->mqtt, b->invocation->output);
}
