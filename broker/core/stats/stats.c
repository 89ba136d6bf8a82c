/* SPDX-License-Identifier: Apache-2.0
 *
 * The order of a collection's stages, and its requests to brokers. */
#include "broker/core/stats/stats_inner.h"

#include "broker/core/shard/permit.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

SHARED_THRESHOLD(STATS_SLICE_ITEMS, 512, 1);
THRESHOLD(RESERVE_FROM_BYTES, 256 * 1024, 1);

enum {
    WATCH_MS = 50,
    PARTITION_BYTES = 512, /* of the result and of the text that is made of it */
};

int64_t stats_lag_records(const struct stats_lag *lag)
{
    return lag->records_known == lag->partitions ? lag->records : -1;
}

int64_t stats_lag_ms(const struct stats_lag *lag)
{
    return lag->ms_known == lag->committed ? lag->ms : -1;
}

void *stats_alloc(struct arena *memory, size_t size)
{
    void *p = arena_zalloc(memory, size > 0 ? size : 1);

    CHECK(p != NULL);
    return p;
}

const char *stats_text(struct stats *s, const char *text)
{
    const size_t size = strlen(text) + 1;

    return memcpy(stats_alloc(&s->result_memory, size), text, size);
}

bool stats_shows(const struct stats *s, enum acl_resource type, const char *name)
{
    const struct stats_filter *f =
        type == ACL_TOPIC ? &s->topic_filter : &s->group_filter;
    const struct request *r = s->call->carrier;

    if (f->prefix != NULL && strncmp(name, f->prefix, strlen(f->prefix)) != 0)
        return false;
    return !permit_is_enforced(r) ||
           acl_check(permit_rules(r->node), r->who, ACL_DESCRIBE, type, bytes_of(name))
               .is_allowed;
}

/* ---- brokers ---- */

static int stats_compare_broker(const void *id, const void *broker)
{
    const int32_t a = *(const int32_t *)id, b = ((const struct stats_broker *)broker)->id;

    return (a > b) - (a < b);
}

struct stats_broker *stats_find_broker(const struct stats *s, int32_t id)
{
    return bsearch(&id, s->brokers, s->broker_count, sizeof *s->brokers,
                   stats_compare_broker);
}

static void stats_copy_brokers(struct stats *s)
{
    const struct image *image = s->call->node->image;

    s->broker_count = image->broker_count;
    s->brokers = gateway_alloc(s->call, s->broker_count * sizeof *s->brokers);
    for (size_t i = 0; i < s->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        const bool is_ipv6 = strchr(b->at.host, ':') != NULL;

        s->brokers[i] = (struct stats_broker){
            .id = b->node_id,
            .address = gateway_format(s->call, "%s%s%s:%d", is_ipv6 ? "[" : "",
                                      b->at.host, is_ipv6 ? "]" : "", b->at.port),
            .is_fenced = b->state == BROKER_FENCED,
            .stats = s};
        STAILQ_INIT(&s->brokers[i].questions);
    }
}

void stats_add_question(struct stats_broker *b, struct stats_question q)
{
    struct stats_question *copy;

    if (b == NULL)
        return;
    copy = stats_alloc(&b->stats->round_memory, sizeof *copy);
    *copy = q;
    STAILQ_INSERT_TAIL(&b->questions, copy, link);
}

/* ---- requests ---- */

bool stats_has_failed(const struct stats_broker *b)
{
    return b->contact == STATS_UNREACHABLE || b->contact == STATS_UNSUPPORTED;
}

static int64_t stats_answer_ms(const struct stats *s)
{
    return (s->parts & STATS_ONE_GROUP) && s->stage == STATS_LISTING_GROUPS
               ? GATEWAY_TIMEOUT_MS
               : STATS_ANSWER_MS;
}

bool stats_send(struct stats_broker *b, enum rpc_api api, const ProtobufCMessage *header,
                gateway_then *then)
{
    struct gateway_call *c = b->stats->call;
    const struct node *n = c->node;
    const struct gateway_message m = {.to = b->id,
                                      .api = api,
                                      .header = header,
                                      .timeout_ms = stats_answer_ms(b->stats)};
    struct gateway_step *step;

    CHECK(b->asked == NULL);
    /* A coordinator goes on listing groups although another of its shards hangs. */
    if (api == RPC_LOG_STATS && stats_has_failed(b))
        return false;
    if (n->stopping || n->now.mono_ms >= b->stats->deadline_ms) {
        b->stats->failure = n->stopping ? STATUS_SHUTTING_DOWN : STATUS_TIMED_OUT;
        return false;
    }
    if (b->is_fenced && b->id != n->o.node_id) {
        b->contact = STATS_UNREACHABLE;
        return false;
    }
    step = gateway_ask_broker(c, &m, then);
    step->ctx = b;
    b->asked = step;
    b->asked_ms = n->now.mono_ms;
    return true;
}

bool stats_receive(struct stats_broker *b, const struct gateway_step *step)
{
    const enum status status = step->request.status;
    const bool is_no_coordinator =
        status == STATUS_NOT_COORDINATOR || status == STATUS_COORDINATOR_LOADING;

    if (step != b->asked)
        return false;
    b->asked = NULL;
    if (stats_has_failed(b))
        return true;
    b->contact = !status || is_no_coordinator   ? STATS_ANSWERED
                 : status == STATUS_UNKNOWN_API ? STATS_UNSUPPORTED
                                                : STATS_UNREACHABLE;
    return true;
}

/* A request has a timeout of its own, but not if it goes to this broker, one of whose
 * shards may hang. */
static void stats_watch(struct gateway_call *c, struct gateway_step *step)
{
    struct stats *s = step->ctx;

    for (size_t i = 0; i < s->broker_count && s->stage != STATS_DONE; i++) {
        struct stats_broker *b = &s->brokers[i];

        if (b->asked == NULL || c->node->now.mono_ms - b->asked_ms < stats_answer_ms(s))
            continue;
        b->asked = NULL;
        b->contact = STATS_UNREACHABLE;
        if (s->stage == STATS_LISTING_GROUPS)
            stats_groups_give_up(s);
        else
            stats_logs_give_up(s);
    }
    if (s->stage != STATS_DONE)
        gateway_delay(c, WATCH_MS, stats_watch)->ctx = s;
}

/* ---- stages ---- */

static void stats_end(struct stats *s)
{
    map_release(&s->topics_by_id);
    map_release(&s->topics_by_name);
    map_release(&s->groups_by_name);
    map_release(&s->group_topics);
    s->then(s);
}

/* Questions to a broker that has failed are still queued. */
static void stats_end_round(struct stats *s)
{
    for (size_t i = 0; i < s->broker_count; i++)
        STAILQ_INIT(&s->brokers[i].questions);
    arena_release(&s->round_memory);
    s->round_offsets = 0;
}

static enum stats_stage stats_next_stage(const struct stats *s)
{
    if (s->failure)
        return STATS_DONE;
    if (s->stage == STATS_ASKING_LOGS && s->has_group_cursor)
        return STATS_LISTING_GROUPS;
    return s->stage + 1;
}

static void stats_start_stage(struct gateway_call *c, struct gateway_step *step)
{
    struct stats *s = step->ctx;

    if (s->stage == STATS_ASKING_LOGS)
        stats_end_round(s);
    s->stage = stats_next_stage(s);
    switch (s->stage) {
    case STATS_READING_TOPICS:
        s->deadline_ms = c->node->now.mono_ms + STATS_TOTAL_MS;
        stats_copy_brokers(s);
        gateway_delay(c, WATCH_MS, stats_watch)->ctx = s;
        stats_read_topics(s);
        return;
    case STATS_LISTING_GROUPS: stats_list_groups(s); return;
    case STATS_ASKING_LOGS: stats_ask_logs(s); return;
    case STATS_DONE: stats_end(s); return;
    case STATS_IDLE: break;
    }
    CHECK(false);
}

void stats_advance(struct stats *s)
{
    CHECK(s->stage != STATS_DONE);
    gateway_yield(s->call, stats_start_stage)->ctx = s;
}

static void stats_on_reserved(struct gateway_call *c, struct gateway_step *step)
{
    stats_advance(step->ctx);
}

bool stats_reserve(struct stats *s, size_t partitions, gateway_then *then)
{
    const size_t bytes = partitions * PARTITION_BYTES;

    if (s->has_reserved || bytes < RESERVE_FROM_BYTES || s->failure ||
        s->call->node->stopping)
        return false;
    s->has_reserved = true;
    gateway_reserve(s->call, bytes, then)->ctx = s;
    return true;
}

void stats_begin(struct stats *s)
{
    const bool is_large = s->kind == STATS_LARGE || s->kind == STATS_STREAMED;

    if (!is_large || !stats_reserve(s, (size_t)s->call->node->image->partition_count,
                                    stats_on_reserved))
        stats_advance(s);
}

static void stats_release(struct gateway_cleanup *cleanup)
{
    struct stats *s = container_of(cleanup, struct stats, cleanup);

    CHECK(s->stage == STATS_DONE);
    arena_release(&s->round_memory);
    arena_release(&s->result_memory);
    if (s->is_admitted)
        stats_queue_leave(s);
}

void stats_collect(struct stats *s)
{
    CHECK(s->stage == STATS_IDLE && s->call->cleanup == NULL);
    s->cleanup.run = stats_release;
    s->call->cleanup = &s->cleanup;
    if (s->kind == STATS_UNLIMITED)
        stats_begin(s);
    else
        stats_queue_enter(s);
}
