/* SPDX-License-Identifier: Apache-2.0 */
#include "client/include/leat/raw_request.h"

#include "client/handle/client.h"
#include "proto/base/check.h"

#include <stdio.h>
#include <stdlib.h>

struct leat_raw_request {
    struct leat_client *client;
    struct call call;
    bool is_done; /* guarded by the engine's lock; what follows is constant once set */
    leat_raw_result result;
    struct writer header;
    struct slice payload;
    char text[256];
};

struct borrowed_payload {
    struct buf buf;
    void (*release)(void *arg);
    void *arg;
};

static void borrowed_payload_free(struct buf *buf)
{
    struct borrowed_payload *p = container_of(buf, struct borrowed_payload, buf);

    p->release(p->arg);
    free(p);
}

/* NULL without memory; the payload is released then. */
static struct buf *borrowed_payload_new(const leat_raw_spec *spec)
{
    struct borrowed_payload *p = malloc(sizeof *p);

    if (p == NULL) {
        spec->release(spec->release_arg);
        return NULL;
    }
    buf_init(&p->buf, (void *)spec->payload.data, spec->payload.len,
             borrowed_payload_free);
    p->release = spec->release;
    p->arg = spec->release_arg;
    return &p->buf;
}

static void raw_request_on_done(struct call *call, const struct answer *answer)
{
    struct leat_raw_request *r = container_of(call, struct leat_raw_request, call);

    snprintf(r->text, sizeof r->text, "%s", answer->text);
    r->result.text = r->text;
    r->result.code = answer->status;
    r->result.is_expired = answer->status && engine_now_ms() >= call->deadline_ms;
    if (!answer->status) {
        r->result.frame_bytes_max = call->asked->frame_bytes_max;
        r->result.node = call->asked->node_id;
        rpc_pack(answer->message, &r->header);
        r->result.code = writer_status(&r->header);
        r->result.header = (leat_bytes){r->header.data, r->header.len};
    }
    if (answer->payload.len > 0) {
        r->payload =
            slice_of(answer->payload.buf, answer->payload.data, answer->payload.len);
        r->result.payload = (uint8_t *)r->payload.data;
        r->result.payload_len = r->payload.len;
    }
    r->is_done = true;
}

/* With the lock held. */
static enum status raw_request_send(struct leat_raw_request *r, const leat_raw_spec *spec,
                                    const ProtobufCMessage *m, struct buf *payload)
{
    static const enum call_target targets[] = {
        [LEAT_RAW_ANY] = CALL_ANY,
        [LEAT_RAW_CONTROLLER] = CALL_CONTROLLER,
        [LEAT_RAW_COORDINATOR] = CALL_COORDINATOR,
        [LEAT_RAW_NODE] = CALL_NODE,
        [LEAT_RAW_LEADER] = CALL_LEADER,
    };
    const struct slice slice = {payload, spec->payload.data, spec->payload.len};
    enum status st = call_init(&r->call, &r->client->cluster, raw_request_on_done);

    if (st)
        return st;
    r->call.target = targets[spec->target];
    r->call.node = spec->node;
    r->call.topic = spec->topic;
    r->call.partition = spec->partition;
    r->call.repeat = true;
    r->call.payload = &slice;
    r->call.payload_count = payload != NULL;
    if (spec->refresh)
        cluster_refresh(&r->client->cluster);
    st = call_start(&r->call, (enum rpc_api)spec->api, m,
                    engine_deadline(spec->timeout_ms));
    r->call.payload = NULL;
    if (st)
        call_release(&r->call);
    return st;
}

leat_raw_request *leat_raw_request_start(leat_client *client, const leat_raw_spec *spec)
{
    const struct rpc_api_row *row = rpc_api_row(spec->api);
    struct buf *payload = spec->release != NULL ? borrowed_payload_new(spec) : NULL;
    struct leat_raw_request *r = calloc(1, sizeof *r);
    enum status st = STATUS_NO_MEMORY;
    ProtobufCMessage *m;
    struct arena arena;

    arena_init(&arena, 0);
    if (r != NULL && row != NULL && (payload != NULL || spec->release == NULL))
        st = rpc_unpack(row->request, (struct bytes){spec->header.data, spec->header.len},
                        &arena, &m);
    if (!st) {
        r->client = client;
        r->header = writer_growing();
        engine_lock(&client->engine);
        st = raw_request_send(r, spec, m, payload);
        engine_unlock(&client->engine);
    }
    arena_release(&arena);
    buf_unref(payload);
    if (!st)
        return r;
    free(r);
    return NULL;
}

struct raw_request_set {
    leat_raw_request *const *requests;
    size_t count;
};

static bool raw_request_set_has_result(void *arg)
{
    const struct raw_request_set *set = arg;

    for (size_t i = 0; i < set->count; i++)
        if (set->requests[i] != NULL && set->requests[i]->is_done)
            return true;
    return false;
}

void leat_raw_request_wait(leat_client *client, leat_raw_request *const *requests,
                           size_t count, int timeout_ms)
{
    struct raw_request_set set = {requests, count};

    engine_wait_for(&client->engine, raw_request_set_has_result, &set,
                    engine_deadline(timeout_ms));
}

const leat_raw_result *leat_raw_request_result(leat_raw_request *request)
{
    bool is_done;

    engine_lock(&request->client->engine);
    is_done = request->is_done;
    engine_unlock(&request->client->engine);
    return is_done ? &request->result : NULL;
}

void leat_raw_request_free(leat_raw_request *request)
{
    if (request == NULL)
        return;
    engine_lock(&request->client->engine);
    call_release(&request->call);
    engine_unlock(&request->client->engine);
    slice_release(&request->payload);
    writer_release(&request->header);
    free(request);
}
