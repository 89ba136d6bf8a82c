/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/node_state.h"

#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/invariant.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

_Thread_local const struct request *request_at_work
    __attribute__((tls_model("initial-exec")));

void *request_alloc(struct request *r, size_t size)
{
    return arena_zalloc(&r->arena, size);
}

/* Partitions that it made or took away. */
static uint32_t mutations(const struct request *r)
{
    const void *a = r->answer;
    int32_t count = 0;

    switch ((int)r->row->api) {
    case RPC_CREATE_TOPIC:
        count = ((const Leat__CreateTopicResponse *)a)->partitions;
        break;
    case RPC_DELETE_TOPIC:
        count = ((const Leat__DeleteTopicResponse *)a)->partitions;
        break;
    case RPC_ALTER_TOPIC:
        count = ((const Leat__AlterTopicResponse *)a)->partitions -
                ((const Leat__AlterTopicResponse *)a)->partitions_before;
        break;
    default: CHECK(false);
    }
    return count > 0 ? (uint32_t)count : 0;
}

static enum histogram_id request_histogram(const struct request *r)
{
    switch ((int)r->row->api) {
    case RPC_PRODUCE: return HISTOGRAM_PRODUCE;
    case RPC_FETCH: return HISTOGRAM_FETCH;
    case RPC_METADATA: return HISTOGRAM_METADATA;
    case RPC_OFFSET_COMMIT: return HISTOGRAM_OFFSET_COMMIT;
    default: return HISTOGRAM_OTHER_REQUEST;
    }
}

static void count(struct request *r)
{
    struct metrics *m = r->node->o.metrics;
    unsigned api = r->row->api % METRIC_API_MAX;
    int64_t took_ms = r->node->now.mono_ms - r->arrived.mono_ms;

    metrics_add(&m->requests[api], 1);
    metrics_add(&m->micros[api], took_ms > 0 ? (uint64_t)took_ms * 1000 : 0);
    if (r->peer < 0 && r->started_us != 0)
        metric_observe(m, request_histogram(r),
                       node_metrics_time_us(r->node) - r->started_us);
    if (r->status)
        metrics_add(&m->errors[api], 1);
    else if (r->row->quota == RPC_QUOTA_MUTATION)
        request_used(r, (struct request_use){.mutations = mutations(r)});
}

void request_finish(struct request *r)
{
    request_at_work = NULL; /* it may be freed in here */
    if (r->away) {
        errand_return(r->node, &r->errand);
        return;
    }
    if (r->part != NULL) {
        struct request_part *part = r->part;

        r->part = NULL;
        part->done(r, part);
        return;
    }
    count(r);
    if (r->audit_result != NULL)
        r->audit_result(r);
    if (r->finished != NULL)
        r->finished(r);
    else
        r->node->o.wire->answer(r->node->o.wire, r);
}

void request_answer(struct request *r, ProtobufCMessage *answer)
{
    r->status = STATUS_OK;
    r->answer = answer;
    if (full_checks_enabled)
        request_inspect(r);
    request_finish(r);
}

void request_refuse(struct request *r, enum status status, const char *format, ...)
{
    CHECK(status != STATUS_OK);
    r->status = status;
    r->message = NULL;
    while (r->slice_count > 0)
        slice_release(&r->slices[--r->slice_count]);
    if (format != NULL) {
        char text[256];
        va_list args;
        int len;

        va_start(args, format);
        len = vsnprintf(text, sizeof text, format, args);
        va_end(args);
        CHECK(len >= 0);
        r->message = arena_format(&r->arena, "%s", text);
    }
    request_finish(r);
}

void request_refuse_memory(struct request *r)
{
    request_refuse(r, STATUS_THROTTLED,
                   "the request exceeds the memory limit for one request");
}

void request_used(struct request *r, struct request_use use)
{
    struct request *carrier = request_carrier(r);

    if (carrier == NULL)
        return;
    carrier->used.produced += use.produced;
    carrier->used.fetched += use.fetched;
    carrier->used.mutations += use.mutations;
}

void request_used_shard(struct request *r, unsigned shard, size_t batches)
{
    struct metrics *m = r->node->o.metrics;
    struct request *carrier = request_carrier(r);

    if (batches == 0 || carrier == NULL)
        return;
    carrier->shards |= UINT64_C(1) << shard;
    metric_add(m, METRIC_BATCHES_SERVED, batches);
    if (shard != r->node->o.shard)
        metric_add(m, METRIC_BATCHES_CROSSED, batches);
}

struct request *request_carrier(struct request *r)
{
    if (r->carrier != NULL)
        return r->carrier;
    return r->finished == NULL ? r : NULL;
}

bool request_is_abandoned(struct request *r)
{
    const struct request *carrier = request_carrier(r);

    return carrier != NULL && carrier->has_gone != NULL &&
           atomic_load_explicit(carrier->has_gone, memory_order_relaxed);
}

bool request_is_dry_run(const struct request *r)
{
    const ProtobufCMessage *m = r->header;
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(m->descriptor, "validate_only");
    protobuf_c_boolean value = false;

    if (f != NULL)
        memcpy(&value, (const char *)m + f->offset, sizeof value);
    return value;
}
