/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/restore.h"

#include "proto/base/check.h"
#include "tools/leat/output/screen.h"

#include <stdlib.h>
#include <string.h>

struct mqtt_restore {
    struct restore *restore;
    struct arena arena;
    Leat__MqttPosition **ends; /* by the index of the topic; NULL until it is needed */
    struct mqtt_counts restored, refused;
    size_t existing_sessions;
    enum status refusal; /* the last one */
    char why[256];
};

/* ---- reading ---- */

/* NULL unless it is restored. */
static struct target_topic *mqtt_selected_topic(const struct restore *r, const char *name)
{
    struct target_topic *t = map_get(&r->mqtt_topics, bytes_of(name));

    return t != NULL && !t->source->is_deleted ? t : NULL;
}

/* A restore of named topics has the sessions that read one of them. */
static bool mqtt_session_is_selected(const struct restore *r,
                                     const Leat__MqttSessionInfo *s)
{
    bool is_selected =
        r->invocation->argument_count == 0 && !flag_given(r->invocation, "no-topics");

    for (size_t i = 0; !is_selected && i < s->n_topics; i++)
        is_selected = mqtt_selected_topic(r, s->topics[i]) != NULL;
    return is_selected;
}

/* mqtt.rules, not a session, names the topics that it reads. So a copy of a topic under
 * another name gets no sessions. */
static void mqtt_select_frame(struct restore *r, const struct backup_frame *f,
                              const ProtobufCMessage *m)
{
    const struct spool_entry entry = {.topic = f->topic,
                                      .len = f->mqtt_message.len,
                                      .data = (uint8_t *)f->mqtt_message.data};

    if (f->kind == BACKUP_MQTT_RETAINED) {
        if (r->topics[f->topic].state == TARGET_SKIPPED)
            return;
        spool_add(&r->mqtt.retained, entry);
        r->mqtt_counts.retained +=
            ((const Leat__MqttRetainedExportResponse *)(const void *)m)->n_messages;
    } else if (!mqtt_session_is_selected(r, (const void *)m)) {
        return;
    } else if (flag_text(r->invocation, "prefix", "")[0] != '\0') {
        r->unselected_sessions++;
    } else {
        spool_add(&r->mqtt.sessions, entry);
        r->mqtt_counts.sessions++;
    }
}

bool restore_add_mqtt(struct restore *r, const struct backup_frame *f)
{
    struct arena scratch = {0};
    ProtobufCMessage *m;
    const bool is_valid = !rpc_unpack(
        f->kind == BACKUP_MQTT_SESSION ? &leat__mqtt_session_info__descriptor
                                       : &leat__mqtt_retained_export_response__descriptor,
        f->mqtt_message, &scratch, &m);

    if (is_valid && !flag_given(r->invocation, "no-mqtt"))
        mqtt_select_frame(r, f, m);
    arena_release(&scratch);
    return is_valid;
}

/* ---- where a restored session begins ---- */

static void *mqtt_alloc(struct arena *arena, size_t count, size_t size)
{
    void *memory = arena_zalloc(arena, count * size + 1);

    CHECK(memory != NULL);
    return memory;
}

/* Of a topic that an earlier run has restored, and that may have been written to since.
 */
static int mqtt_describe_topic(struct mqtt_restore *w, struct target_topic *t,
                               struct backup_topic *out)
{
    struct calls *c = &w->restore->calls;
    struct backup_call *call = calls_ask_settings(c, t->name, -1);
    const Leat__MetadataResponse *a;
    int code;

    if (!call->status && settings_restore_started_ms(call) != 0) {
        backup_call_free(call);
        return fail(c->invocation->output, EXIT_REFUSED,
                    "%s is incomplete: delete it and restore it again", t->name);
    }
    if (!call->status) {
        backup_call_free(call);
        call = calls_ask_metadata(c, t->name);
    }
    a = (const void *)call->response;
    if (!call->status && !uuid_from((struct bytes){a->topics[0]->topic_id.data,
                                                   a->topics[0]->topic_id.len},
                                    &t->id))
        call->status = STATUS_PROTOCOL;
    if (call->status)
        return calls_fail(c, call, "topic %s", t->name);
    out->partition_count = (int32_t)a->topics[0]->n_partitions;
    out->partitions =
        mqtt_alloc(&w->arena, a->topics[0]->n_partitions, sizeof *out->partitions);
    backup_call_free(call);
    code = calls_list_offsets(c, t->name, &t->id, out, OFFSETS_STORE_WATERMARK);
    return code == EXIT_DONE ? calls_await_offsets(c, 0) : code;
}

/* ---- requests ---- */

static const char *mqtt_explain_refusal(const struct backup_call *call)
{
    if (mqtt_call_is_unsupported(call) && call->status != STATUS_UNSUPPORTED_VERSION)
        return "a broker's release is too old";
    return call->text[0] != '\0' ? call->text : status_text(call->status);
}

/* `count` is that of the call's sessions or messages. Frees the call. */
static int mqtt_take_result(struct mqtt_restore *w, struct backup_call *call,
                            size_t count)
{
    const Leat__MqttSessionRestoreResponse *session = (const void *)call->response;
    const Leat__MqttRetainedImportResponse *retained = (const void *)call->response;
    const bool is_session = call->spec.api == RPC_MQTT_SESSION_RESTORE;

    if (call->status == STATUS_CLOSED || status_is_retriable(call->status))
        return calls_fail(&w->restore->calls, call, "restore %s",
                          is_session ? "MQTT sessions" : "retained MQTT messages");
    if (call->status) {
        *(is_session ? &w->refused.sessions : &w->refused.retained) += count;
        (void)snprintf(w->why, sizeof w->why, "%s", mqtt_explain_refusal(call));
        w->refusal = call->status;
    } else if (is_session) {
        *(session->exists ? &w->existing_sessions : &w->restored.sessions) += 1;
    } else {
        const size_t refused = retained->refused < count ? retained->refused : count;

        w->restored.retained += count - refused;
        w->refused.retained += refused;
        if (refused > 0 && !w->refusal) {
            w->refusal = STATUS_TOO_MANY;
            (void)snprintf(
                w->why, sizeof w->why,
                "a message was cleared since, or exceeds mqtt.retained.bytes.max "
                "or memory.limit");
        }
    }
    backup_call_free(call);
    return EXIT_DONE;
}

/* Until only `left` requests for sessions are under way. */
static int mqtt_await_sessions(struct mqtt_restore *w, size_t left)
{
    int code = EXIT_DONE;

    while (code == EXIT_DONE && w->restore->calls.count > left)
        code = mqtt_take_result(w, calls_next(&w->restore->calls, true), 1);
    return code;
}

/* Fills the topic's entry in `ends`, and its id. */
static int mqtt_find_end(struct mqtt_restore *w, struct target_topic *t)
{
    Leat__MqttPosition **at = &w->ends[t - w->restore->topics];
    struct backup_topic found = *t->source;
    int code = EXIT_DONE;

    if (*at != NULL)
        return EXIT_DONE;
    if (t->state != TARGET_COMPLETE) {
        code = mqtt_await_sessions(w, 0);
        if (code == EXIT_DONE)
            code = mqtt_describe_topic(w, t, &found);
    }
    if (code != EXIT_DONE)
        return code;
    *at = mqtt_alloc(&w->arena, 1, sizeof **at);
    leat__mqtt_position__init(*at);
    (*at)->topic = t->name;
    (*at)->topic_id = (ProtobufCBinaryData){UUID_BYTES, t->id.id};
    (*at)->n_offsets = (size_t)found.partition_count;
    (*at)->offsets = mqtt_alloc(&w->arena, (*at)->n_offsets, sizeof(int64_t));
    for (size_t i = 0; i < (*at)->n_offsets; i++)
        (*at)->offsets[i] = found.partitions[i].range.end;
    return EXIT_DONE;
}

/* restore_add_mqtt has validated it. */
static void *mqtt_unpack_entry(const ProtobufCMessageDescriptor *type,
                               struct spool_entry e, struct arena *arena)
{
    ProtobufCMessage *m;

    CHECK(!rpc_unpack(type, (struct bytes){e.data, e.len}, arena, &m));
    return m;
}

static int mqtt_send_session(struct mqtt_restore *w, struct spool_entry e)
{
    Leat__MqttSessionRestoreRequest q = LEAT__MQTT_SESSION_RESTORE_REQUEST__INIT;
    struct restore *r = w->restore;
    struct arena scratch = {0};
    int code = mqtt_await_sessions(w, CALLS_MAX - 1);

    q.session = mqtt_unpack_entry(&leat__mqtt_session_info__descriptor, e, &scratch);
    q.client_id = q.session->client_id;
    q.positions =
        (Leat__MqttPosition **)mqtt_alloc(&scratch, q.session->n_topics, sizeof(void *));
    for (size_t i = 0; code == EXIT_DONE && i < q.session->n_topics; i++) {
        struct target_topic *t = mqtt_selected_topic(r, q.session->topics[i]);

        if (t == NULL)
            continue;
        code = mqtt_find_end(w, t);
        q.positions[q.n_positions++] = w->ends[t - r->topics];
    }
    if (code == EXIT_DONE)
        calls_start(&r->calls, &(struct backup_call_spec){.api = RPC_MQTT_SESSION_RESTORE,
                                                          .message = &q.base});
    arena_release(&scratch);
    return code;
}

static int mqtt_send_retained(struct mqtt_restore *w, struct spool_entry e)
{
    Leat__MqttRetainedImportRequest q = LEAT__MQTT_RETAINED_IMPORT_REQUEST__INIT;
    struct target_topic *t = &w->restore->topics[e.topic];
    struct arena scratch = {0};
    const Leat__MqttRetainedExportResponse *page =
        mqtt_unpack_entry(&leat__mqtt_retained_export_response__descriptor, e, &scratch);
    int code = mqtt_find_end(w, t);

    q.topic = t->name;
    q.topic_id = (ProtobufCBinaryData){UUID_BYTES, t->id.id};
    q.messages = page->messages;
    q.n_messages = page->n_messages;
    if (code == EXIT_DONE)
        code = mqtt_take_result(
            w,
            calls_ask(&w->restore->calls,
                      &(struct backup_call_spec){.api = RPC_MQTT_RETAINED_IMPORT,
                                                 .message = &q.base}),
            q.n_messages);
    arena_release(&scratch);
    return code;
}

static int mqtt_report(const struct mqtt_restore *w)
{
    const struct output *o = w->restore->invocation->output;
    char text[MQTT_STATE_TEXT];

    say(o, "restored %s", mqtt_counts_text(w->restored, text));
    if (w->existing_sessions > 0)
        say(o, "%zu MQTT %s unchanged", w->existing_sessions,
            plural(w->existing_sessions, "session exists, and stays",
                   "sessions exist, and stay"));
    if (!w->refusal)
        return EXIT_DONE;
    mqtt_counts_text(w->refused, text);
    if (flag_given(w->restore->invocation, "only-mqtt"))
        return fail(o, exit_code_of_partition(w->refusal), "%s are not restored: %s",
                    text, w->why);
    print_error("leat: %s are not restored: %s; --only-mqtt tries them again", text,
                w->why);
    return EXIT_DONE;
}

int restore_write_mqtt(struct restore *r)
{
    struct mqtt_restore w = {.restore = r};
    struct spool_entry e;
    int code = EXIT_DONE;

    w.ends = (Leat__MqttPosition **)mqtt_alloc(&w.arena, r->topic_count, sizeof(void *));
    while (code == EXIT_DONE && spool_next(&r->mqtt.sessions, &e))
        code = mqtt_send_session(&w, e);
    if (code == EXIT_DONE)
        code = mqtt_await_sessions(&w, 0);
    while (code == EXIT_DONE && spool_next(&r->mqtt.retained, &e))
        code = mqtt_send_retained(&w, e);
    if (code == EXIT_DONE)
        code = mqtt_state_check(&r->mqtt, r->invocation->output);
    if (code == EXIT_DONE)
        code = mqtt_report(&w);
    calls_cancel(&r->calls); /* they may point into the arena */
    arena_release(&w.arena);
    return code;
}
