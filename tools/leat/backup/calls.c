/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/calls.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PAUSE_MIN_MS = 10, PAUSE_MAX_MS = 1000, SIGNAL_CHECK_MS = 100 };

int64_t backup_wall_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

bool calls_init(struct calls *c, struct invocation *i)
{
    /* The library waits this long between metadata requests, as for each new topic. */
    session_prefer(i->session, "retry.backoff.ms", "20");
    *c = (struct calls){.invocation = i,
                        .client = session_client(i->session),
                        .timeout_ms = session_patience_ms(i->session)};
    return c->client != NULL;
}

void backup_call_free(struct backup_call *call)
{
    leat_raw_request_free(call->request);
    slice_release(&call->spec.payload);
    writer_release(&call->header);
    arena_release(&call->arena);
    free(call);
}

void calls_cancel(struct calls *c)
{
    while (c->count > 0)
        backup_call_free(c->active[--c->count]);
}

static void backup_call_release_payload(void *buf)
{
    buf_unref(buf);
}

static void backup_call_send(struct calls *c, struct backup_call *call, int64_t now_ms)
{
    const struct backup_call_spec *s = &call->spec;
    const int64_t left_ms = call->started_ms + s->timeout_ms - now_ms;
    leat_raw_spec raw = {
        .api = (uint16_t)s->api,
        .header = {call->header.data, call->header.len},
        .target = s->target,
        .node = s->node,
        .topic = s->topic,
        .partition = s->partition,
        .refresh = call->pause_ms > 0,
        .timeout_ms = left_ms > PAUSE_MAX_MS ? (int)left_ms : PAUSE_MAX_MS,
    };

    if (s->payload.buf != NULL) {
        raw.payload = (leat_bytes){s->payload.data, s->payload.len};
        raw.release = backup_call_release_payload;
        raw.release_arg = buf_ref(s->payload.buf);
    }
    call->request = leat_raw_request_start(c->client, &raw);
}

void calls_start(struct calls *c, const struct backup_call_spec *spec)
{
    struct backup_call *call = must_zalloc(sizeof *call);

    CHECK(c->count < CALLS_MAX);
    call->spec = *spec;
    call->spec.message = NULL;
    if (spec->payload.buf != NULL)
        buf_ref(spec->payload.buf);
    if (spec->timeout_ms == 0)
        call->spec.timeout_ms = c->timeout_ms;
    call->header = writer_growing();
    arena_init(&call->arena, 0);
    rpc_pack(spec->message, &call->header);
    call->started_ms = monotonic_ms();
    c->active[c->count++] = call;
    if (writer_status(&call->header) == STATUS_OK)
        backup_call_send(c, call, call->started_ms);
    if (call->request == NULL)
        call->status = STATUS_INVALID_ARGUMENT;
}

static enum status backup_call_read_result(struct backup_call *call,
                                           const leat_raw_result *result)
{
    const struct bytes header = {result->header.data, result->header.len};
    ProtobufCMessage *m;
    enum status st;

    snprintf(call->text, sizeof call->text, "%s", result->text);
    if (result->code != LEAT_OK)
        return (enum status)result->code;
    st = rpc_unpack(rpc_api_row((uint16_t)call->spec.api)->response, header, &call->arena,
                    &m);
    if (st)
        return st;
    call->response = m;
    call->payload = result->payload;
    call->payload_len = result->payload_len;
    call->frame_bytes_max = result->frame_bytes_max;
    call->node = result->node;
    return call->spec.check != NULL ? call->spec.check(call) : STATUS_OK;
}

static bool backup_call_may_retry(const struct calls *c, const struct backup_call *call,
                                  int64_t now_ms)
{
    const int64_t waited_ms = now_ms - call->started_ms;

    if (call->status == STATUS_UNKNOWN_TOPIC_OR_PARTITION ||
        call->status == STATUS_UNKNOWN_TOPIC_ID)
        return !call->spec.accepts_unknown_topic &&
               waited_ms < session_timeout_ms(c->invocation->session);
    return status_is_retriable(call->status) && waited_ms < call->spec.timeout_ms;
}

/* True when the call has finished. */
static bool backup_call_poll(struct calls *c, struct backup_call *call, int64_t now_ms)
{
    const leat_raw_result *result;

    if (call->request == NULL) {
        if (call->retry_ms > now_ms)
            return false;
        if (call->retry_ms > 0)
            backup_call_send(c, call, now_ms);
        return call->request == NULL;
    }
    result = leat_raw_request_result(call->request);
    if (result == NULL)
        return false;
    call->status = backup_call_read_result(call, result);
    /* Its time counts from the first failure: the caller may have been blocked on a pipe.
     */
    if (call->pause_ms == 0)
        call->started_ms = now_ms;
    if (!call->status || result->is_expired || !backup_call_may_retry(c, call, now_ms))
        return true;
    leat_raw_request_free(call->request);
    call->request = NULL;
    arena_release(&call->arena);
    arena_init(&call->arena, 0);
    call->pause_ms = call->pause_ms == 0                 ? PAUSE_MIN_MS
                     : 2 * call->pause_ms < PAUSE_MAX_MS ? 2 * call->pause_ms
                                                         : PAUSE_MAX_MS;
    call->retry_ms = now_ms + call->pause_ms;
    return false;
}

static struct backup_call *calls_remove(struct calls *c, size_t at)
{
    struct backup_call *call = c->active[at];

    c->count--;
    for (; at < c->count; at++)
        c->active[at] = c->active[at + 1];
    return call;
}

struct backup_call *calls_next(struct calls *c, bool waits)
{
    while (c->count > 0) {
        const int64_t now_ms = monotonic_ms();
        leat_raw_request *requests[CALLS_MAX];
        int64_t wait_ms = SIGNAL_CHECK_MS;

        if (session_interrupted() && !c->ignores_signals) {
            c->active[0]->status = STATUS_CLOSED;
            return calls_remove(c, 0);
        }
        for (size_t i = 0; i < c->count; i++) {
            struct backup_call *call = c->active[i];

            if (backup_call_poll(c, call, now_ms))
                return calls_remove(c, i);
            requests[i] = call->request;
            if (call->request == NULL && call->retry_ms - now_ms < wait_ms)
                wait_ms = call->retry_ms - now_ms;
        }
        if (!waits)
            break;
        leat_raw_request_wait(c->client, requests, c->count, (int)wait_ms);
    }
    return NULL;
}

struct backup_call *calls_ask(struct calls *c, const struct backup_call_spec *spec)
{
    CHECK(c->count == 0);
    calls_start(c, spec);
    return calls_next(c, true);
}

bool backup_call_shows_deleted_topic(const struct calls *c,
                                     const struct backup_call *call)
{
    return c->on_topic_deleted != NULL &&
           (call->status == STATUS_UNKNOWN_TOPIC_OR_PARTITION ||
            call->status == STATUS_UNKNOWN_TOPIC_ID);
}

int calls_fail(struct calls *c, struct backup_call *call, const char *what, ...)
{
    const struct output *o = c->invocation->output;
    char subject[600];
    va_list args;
    int code;

    CHECK(call->status != STATUS_OK);
    va_start(args, what);
    vsnprintf(subject, sizeof subject, what, args);
    va_end(args);
    if (call->status == STATUS_CLOSED)
        code = fail(o, EXIT_INTERRUPTED, "interrupted");
    else
        code = fail(o, exit_code_of_partition(call->status), "%s: %s", subject,
                    call->text[0] != '\0' ? call->text : status_text(call->status));
    backup_call_free(call);
    return code;
}

/* ---- questions ---- */

static enum status calls_check_topic_metadata(struct backup_call *call)
{
    const Leat__MetadataResponse *a = (const void *)call->response;

    return a->n_topics == 1 ? (enum status)a->topics[0]->error : STATUS_PROTOCOL;
}

struct backup_call *calls_ask_metadata(struct calls *c, const char *topic)
{
    Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;
    char *name = (char *)topic;

    q.topics = &name;
    q.n_topics = topic != NULL;
    return calls_ask(c, &(struct backup_call_spec){
                            .api = RPC_METADATA,
                            .message = &q.base,
                            .check = topic != NULL ? calls_check_topic_metadata : NULL});
}

struct backup_call *calls_ask_settings(struct calls *c, const char *topic, int32_t node)
{
    Leat__DescribeConfigRequest q = LEAT__DESCRIBE_CONFIG_REQUEST__INIT;

    q.resource = LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__TOPIC;
    q.name = (char *)topic;
    return calls_ask(
        c, &(struct backup_call_spec){.api = RPC_DESCRIBE_CONFIG,
                                      .message = &q.base,
                                      .target = node < 0 ? LEAT_RAW_ANY : LEAT_RAW_NODE,
                                      .node = node});
}

int64_t settings_restore_started_ms(const struct backup_call *settings)
{
    const Leat__DescribeConfigResponse *a = (const void *)settings->response;
    int64_t ms;

    for (size_t i = 0; i < a->n_entries; i++)
        if (strcmp(a->entries[i]->key, RESTORE_MARKER) == 0 &&
            strcmp(a->entries[i]->origin, "topic") == 0)
            return parse_number(a->entries[i]->value, 0, INT64_MAX, &ms) ? ms : INT64_MAX;
    return 0;
}

const Leat__ListOffsetsResult *backup_call_offsets_row(const struct backup_call *call)
{
    const Leat__ListOffsetsResponse *a = (const void *)call->response;

    return a->n_topics == 1 && a->topics[0]->n_partitions == 1
               ? a->topics[0]->partitions[0]
               : NULL;
}

static enum status calls_check_offsets(struct backup_call *call, struct backup_range *out)
{
    const Leat__ListOffsetsResult *row = backup_call_offsets_row(call);

    if (row == NULL)
        return STATUS_PROTOCOL;
    if (row->error)
        return (enum status)row->error;
    *out = (struct backup_range){row->log_start, row->high_watermark};
    return out->start >= 0 && out->start <= out->end ? STATUS_OK
                                                     : STATUS_OFFSET_NOT_AVAILABLE;
}

static enum status calls_store_offsets(struct backup_call *call)
{
    return calls_check_offsets(call, call->spec.owner);
}

/* A leader may not have applied a trim yet, so a difference is asked about again. */
static enum status calls_verify_offsets(struct backup_call *call)
{
    const struct backup_range *wanted = call->spec.owner;
    struct backup_range found;
    const enum status st = calls_check_offsets(call, &found);

    if (st || (found.start == wanted->start && found.end == wanted->end))
        return st;
    snprintf(call->text, sizeof call->text,
             "the partition has offsets %" PRId64 " to %" PRId64 " instead of %" PRId64
             " to %" PRId64,
             found.start, found.end, wanted->start, wanted->end);
    return STATUS_OFFSET_NOT_AVAILABLE;
}

int calls_await_offsets(struct calls *c, size_t left)
{
    while (c->count > left) {
        struct backup_call *call = calls_next(c, true);

        if (backup_call_shows_deleted_topic(c, call)) {
            c->last_deleted = call->spec.topic;
            c->on_topic_deleted(c, call->spec.topic);
        } else if (call->status) {
            return calls_fail(c, call, "offsets of %s/%d", call->spec.topic,
                              call->spec.partition);
        }
        backup_call_free(call);
    }
    return EXIT_DONE;
}

int calls_list_offsets(struct calls *c, const char *name, struct uuid *id,
                       struct backup_topic *topic, enum offsets_use use)
{
    Leat__ListOffsetsPartition row = LEAT__LIST_OFFSETS_PARTITION__INIT, *rows = &row;
    Leat__ListOffsetsTopic t = LEAT__LIST_OFFSETS_TOPIC__INIT, *topics = &t;
    Leat__ListOffsetsRequest q = LEAT__LIST_OFFSETS_REQUEST__INIT;
    int code = EXIT_DONE;

    row.timestamp_ms = -1;
    q.read_committed = use != OFFSETS_STORE_WATERMARK;
    t.name = (char *)name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, id->id};
    t.partitions = &rows;
    t.n_partitions = 1;
    q.topics = &topics;
    q.n_topics = 1;
    for (; row.partition < topic->partition_count; row.partition++) {
        code = calls_await_offsets(c, CALLS_MAX - 1);
        if (code != EXIT_DONE || c->last_deleted == name)
            break;
        calls_start(c, &(struct backup_call_spec){
                           .api = RPC_LIST_OFFSETS,
                           .message = &q.base,
                           .target = LEAT_RAW_LEADER,
                           .topic = name,
                           .partition = row.partition,
                           .check = use == OFFSETS_VERIFY ? calls_verify_offsets
                                                          : calls_store_offsets,
                           .owner = &topic->partitions[row.partition].range});
    }
    return code;
}
