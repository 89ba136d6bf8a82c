/* SPDX-License-Identifier: Apache-2.0
 *
 * /v1/stats: figures of topics, groups and brokers, written in slices. */
#include "broker/core/rest/stats_routes.h"

#include "broker/core/shard/lease.h"
#include "broker/core/shard/permit.h"
#include "proto/base/name.h"

#include <inttypes.h>

struct stats_response {
    struct stats stats;
    /* Writes the next item; false if there is none, and the document is complete. */
    bool (*write_next)(struct stats_response *r, struct writer *out);
    const struct stats_topic *topic;
    int32_t partition;
    const struct stats_group *group;
    const struct stats_group_topic *group_topic;
    const struct stats_offset *offset;
    bool has_uncommitted, writes_uncommitted;
    const char *end; /* after the offsets */
};

bool rest_stats_are_available(struct rest_call *c)
{
    const struct node *n = c->gateway.node;

    if (n->stopping || !lease_has_joined(n))
        rest_fail_status(c, n->stopping ? STATUS_SHUTTING_DOWN : STATUS_NOT_READY, NULL);
    return !n->stopping && lease_has_joined(n);
}

bool rest_stats_failed(const struct stats *s)
{
    static const struct rest_error busy = {
        503, "STATS_BUSY", "the broker has too many requests for statistics",
        "try again later, and ask less often or for one topic or group"};
    static const struct rest_error overdue = {
        503, "STATS_BUSY", "collecting the statistics took too long",
        "try again later, or ask for one topic or group"};

    if (s->failure == STATUS_SHUTTING_DOWN)
        rest_fail_status(rest_of(s->call), s->failure, NULL);
    else if (s->failure)
        rest_fail(rest_of(s->call), s->failure == STATUS_BUSY ? &busy : &overdue);
    return s->failure != STATUS_OK;
}

/* With the rights of the native request `api`. False: the call has failed. */
static bool stats_route_permit(struct rest_call *c, enum rpc_api api,
                               enum acl_resource type, const char *name)
{
    const struct permit_question q = {.needs = needs_of_leat(api),
                                      .request = "stats",
                                      .type = type,
                                      .name = bytes_of(name)};
    const enum status refusal = permit_ask(c->gateway.carrier, &q);

    if (refusal)
        rest_fail_status(c, refusal, NULL);
    return !refusal;
}

static struct stats_response *stats_response_new(struct rest_call *c, unsigned parts,
                                                 void (*then)(struct stats *s))
{
    struct stats_response *r = gateway_alloc(&c->gateway, sizeof *r);

    r->stats = (struct stats){.call = &c->gateway, .parts = parts, .then = then};
    return r;
}

static void stats_route_write_slice(struct gateway_call *g, struct gateway_step *step)
{
    enum { ITEM_BYTES = 64 };
    struct stats_response *r = step->ctx;
    struct rest_call *c = rest_of(g);
    const size_t until = c->out.len + (size_t)STATS_SLICE_ITEMS * ITEM_BYTES;

    while (c->out.len < until) {
        if (c->out.failed || !r->write_next(r, &c->out)) {
            rest_respond(c, 200);
            return;
        }
    }
    gateway_yield(g, stats_route_write_slice)->ctx = r;
}

static void stats_route_put_contacts(struct writer *out, const struct stats *s,
                                     const char *name, enum stats_contact contact)
{
    json_put_open(out, name, '[');
    for (size_t i = 0; i < s->broker_count; i++)
        if (s->brokers[i].contact == contact)
            json_put_number(out, NULL, s->brokers[i].id);
    json_put_close(out, ']');
}

static struct writer *stats_route_open(const struct stats *s)
{
    struct writer *out = &rest_of(s->call)->out;

    json_put_open(out, NULL, '{');
    json_put_number(out, "time_ms", s->call->node->now.wall_ms);
    stats_route_put_contacts(out, s, "unreachable", STATS_UNREACHABLE);
    stats_route_put_contacts(out, s, "unsupported", STATS_UNSUPPORTED);
    return out;
}

static void stats_route_put_traffic(struct writer *out, const struct traffic *t,
                                    bool is_known)
{
    json_put_optional(out, "produced_records",
                      is_known ? (int64_t)t->produced_records : -1);
    json_put_optional(out, "produced_bytes", is_known ? (int64_t)t->produced_bytes : -1);
    json_put_optional(out, "fetched_bytes", is_known ? (int64_t)t->fetched_bytes : -1);
}

/* ---- topics ---- */

static bool stats_route_next_log(struct stats_response *r, struct writer *out)
{
    const struct stats_partition *p = &r->topic->partitions[r->partition];

    if (r->partition == r->topic->partition_count) {
        write_text(out, "]}]}");
        return false;
    }
    json_put_open(out, NULL, '{');
    json_put_number(out, "partition", r->partition++);
    json_put_optional(out, "start_offset", p->start_offset);
    json_put_optional(out, "end_offset", p->end_offset);
    json_put_optional(out, "size_bytes", p->size_bytes);
    json_put_close(out, '}');
    return true;
}

static bool stats_route_next_topic(struct stats_response *r, struct writer *out)
{
    const struct stats_topic *t = r->topic;

    if (t == NULL) {
        write_text(out, "]}");
        return false;
    }
    json_put_open(out, NULL, '{');
    json_put_text(out, "name", t->name);
    json_put_number(out, "partitions", t->partition_count);
    json_put_number(out, "replication",
                    t->partition_count > 0 ? t->partitions[0].replicas : 0);
    json_put_number(out, "under_replicated", t->under_replicated);
    json_put_number(out, "offline", t->offline);
    json_put_optional(out, "records",
                      t->records_known == t->partition_count ? t->records : -1);
    json_put_optional(out, "size_bytes",
                      t->sizes_known == t->partition_count ? t->size_bytes : -1);
    /* Without a leader's counters the sums would grow more slowly than the traffic. */
    stats_route_put_traffic(out, &t->traffic,
                            t->traffic_brokers > 0 &&
                                t->sizes_known + t->offline == t->partition_count);
    if (r->stats.topic_filter.name != NULL) {
        json_put_open(out, "logs", '[');
        r->write_next = stats_route_next_log;
    } else {
        json_put_close(out, '}');
        r->topic = t->next;
    }
    return true;
}

static void stats_route_on_topics(struct stats *s)
{
    struct stats_response *r = container_of(s, struct stats_response, stats);

    if (rest_stats_failed(s))
        return;
    if (s->topic_filter.name != NULL && s->topics == NULL) {
        rest_fail_status(rest_of(s->call), STATUS_UNKNOWN_TOPIC_OR_PARTITION, NULL);
        return;
    }
    json_put_open(stats_route_open(s), "topics", '[');
    r->topic = s->topics;
    r->write_next = stats_route_next_topic;
    gateway_yield(s->call, stats_route_write_slice)->ctx = r;
}

void rest_topic_stats(struct rest_call *c)
{
    const struct bytes topic = rest_parameter(c, "topic");
    const char *name = (const char *)topic.data;
    struct stats_response *r;

    if (name != NULL && (!bytes_are_text(topic) || !topic_name_is_valid(name))) {
        rest_fail_status(c, STATUS_INVALID_TOPIC, NULL);
        return;
    }
    if (!rest_stats_are_available(c) ||
        (name != NULL && !stats_route_permit(c, RPC_METADATA, ACL_TOPIC, name)))
        return;
    r = stats_response_new(c, STATS_BROKERS | STATS_LOGS | STATS_TRAFFIC,
                           stats_route_on_topics);
    r->stats.topic_filter.name = name;
    r->stats.kind = name != NULL ? STATS_SMALL : STATS_LARGE;
    stats_collect(&r->stats);
}

/* ---- groups ---- */

static bool stats_route_next_group(struct stats_response *r, struct writer *out);

static void stats_route_put_offset(struct stats_response *r, struct writer *out,
                                   const struct stats_offset *o)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "topic", r->group_topic->key.topic->name);
    json_put_number(out, "partition", o->partition);
    if (o->offset >= 0)
        json_put_number(out, "offset", o->offset);
    json_put_optional(out, "end_offset", o->end_offset);
    json_put_optional(out, "lag", o->lag);
    if (o->offset >= 0 && (r->stats.parts & STATS_LAG_TIMES))
        json_put_optional(out, "lag_ms", o->lag_ms);
    json_put_close(out, '}');
}

/* Ends "offsets", and then writes "uncommitted" if there are any. */
static bool stats_route_next_offset(struct stats_response *r, struct writer *out)
{
    const struct stats_offset *o;

    if (r->group_topic == NULL && r->has_uncommitted && !r->writes_uncommitted) {
        json_put_close(out, ']');
        json_put_open(out, "uncommitted", '[');
        r->writes_uncommitted = true;
        r->group_topic = r->group->topics;
    }
    if (r->group_topic == NULL) {
        json_put_close(out, ']');
        write_text(out, r->end);
        return false;
    }
    o = r->offset != NULL ? r->offset : STAILQ_FIRST(&r->group_topic->offsets);
    r->has_uncommitted |= o->offset < 0;
    if ((o->offset < 0) == r->writes_uncommitted)
        stats_route_put_offset(r, out, o);
    r->offset = STAILQ_NEXT(o, link);
    if (r->offset == NULL)
        r->group_topic = r->group_topic->next;
    return true;
}

/* r->group may be NULL. `end` closes the document. */
static void stats_route_begin_offsets(struct stats_response *r, struct writer *out,
                                      const char *end)
{
    json_put_open(out, "offsets", '[');
    r->group_topic = r->group != NULL ? r->group->topics : NULL;
    r->end = end;
    r->write_next = stats_route_next_offset;
}

static bool stats_route_next_group_topic(struct stats_response *r, struct writer *out)
{
    if (r->group_topic != NULL) {
        json_put_text(out, NULL, r->group_topic->key.topic->name);
        r->group_topic = r->group_topic->next;
    } else if (r->stats.group_filter.name != NULL) {
        json_put_close(out, ']');
        stats_route_begin_offsets(r, out, "}]}");
    } else {
        write_text(out, "]}");
        r->group = r->group->next;
        r->write_next = stats_route_next_group;
    }
    return true;
}

static bool stats_route_next_group(struct stats_response *r, struct writer *out)
{
    const struct stats_group *g = r->group;

    if (g == NULL) {
        write_text(out, "]}");
        return false;
    }
    json_put_open(out, NULL, '{');
    json_put_text(out, "name", g->name);
    json_put_text(out, "state", g->state);
    json_put_number(out, "members", g->members);
    json_put_optional(out, "lag", stats_lag_records(&g->lag));
    json_put_optional(out, "lag_ms", stats_lag_ms(&g->lag));
    json_put_open(out, "topics", '[');
    r->group_topic = g->topics;
    r->write_next = stats_route_next_group_topic;
    return true;
}

static void stats_route_on_groups(struct stats *s)
{
    struct stats_response *r = container_of(s, struct stats_response, stats);
    struct rest_call *c = rest_of(s->call);

    if (rest_stats_failed(s))
        return;
    if (!s->has_groups) {
        json_put_text(stats_route_open(s), "groups", NULL);
        json_put_close(&c->out, '}');
        rest_respond(c, 200);
    } else if (s->group_filter.name != NULL && s->groups == NULL) {
        rest_fail_status(c, STATUS_GROUP_NOT_FOUND, NULL);
    } else {
        json_put_open(stats_route_open(s), "groups", '[');
        r->group = s->groups;
        r->write_next = stats_route_next_group;
        gateway_yield(s->call, stats_route_write_slice)->ctx = r;
    }
}

void rest_group_stats(struct rest_call *c)
{
    const struct bytes group = rest_parameter(c, "group");
    const char *name = (const char *)group.data;
    struct stats_response *r;

    if (name != NULL && (group.len == 0 || !bytes_are_text(group))) {
        rest_fail_status(c, STATUS_INVALID_GROUP, NULL);
        return;
    }
    if (!rest_stats_are_available(c) ||
        (name != NULL && !stats_route_permit(c, RPC_GROUP_DESCRIBE, ACL_GROUP, name)))
        return;
    r = stats_response_new(
        c, STATS_GROUPS | STATS_LAG_TIMES | (name != NULL ? STATS_OFFSETS : 0),
        stats_route_on_groups);
    r->stats.group_filter.name = name;
    r->stats.kind = name != NULL ? STATS_SMALL : STATS_LARGE;
    stats_collect(&r->stats);
}

static void stats_route_on_lag(struct stats *s)
{
    struct stats_response *r = container_of(s, struct stats_response, stats);
    struct rest_call *c = rest_of(s->call);
    int64_t lag;

    if (rest_stats_failed(s))
        return;
    if (!s->has_groups) {
        rest_fail_status(c, STATUS_COORDINATOR_NOT_AVAILABLE, NULL);
        return;
    }
    r->group = s->groups;
    lag = r->group != NULL ? stats_lag_records(&r->group->lag) : 0;
    stats_route_begin_offsets(r, &c->out,
                              lag >= 0
                                  ? gateway_format(s->call, ",\"lag\":%" PRId64 "}", lag)
                                  : ",\"lag\":null}");
    gateway_yield(s->call, stats_route_write_slice)->ctx = r;
}

void rest_respond_with_lag(struct rest_call *c, const char *group)
{
    struct stats_response *r = stats_response_new(
        c, STATS_GROUPS | STATS_OFFSETS | STATS_ONE_GROUP, stats_route_on_lag);

    r->stats.group_filter.name = group;
    if (rest_stats_are_available(c))
        stats_collect(&r->stats);
}

/* ---- brokers ---- */

static void stats_route_on_brokers(struct stats *s)
{
    struct writer *out;

    if (rest_stats_failed(s))
        return;
    out = stats_route_open(s);
    json_put_open(out, "brokers", '[');
    for (size_t i = 0; i < s->broker_count; i++) {
        const struct stats_broker *b = &s->brokers[i];
        const bool is_known = b->contact == STATS_ANSWERED;
        const bool has_disk = is_known && b->disk_bytes > 0;

        json_put_open(out, NULL, '{');
        json_put_number(out, "id", b->id);
        json_put_bool(out, "reachable", b->contact != STATS_UNREACHABLE);
        json_put_optional(out, "disk_bytes", has_disk ? (int64_t)b->disk_bytes : -1);
        json_put_optional(out, "free_bytes", has_disk ? (int64_t)b->free_bytes : -1);
        json_put_optional(out, "log_bytes", is_known ? (int64_t)b->log_bytes : -1);
        stats_route_put_traffic(out, &b->traffic, is_known);
        json_put_close(out, '}');
    }
    write_text(out, "]}");
    rest_respond(rest_of(s->call), 200);
}

void rest_broker_stats(struct rest_call *c)
{
    if (rest_stats_are_available(c) &&
        stats_route_permit(c, RPC_DESCRIBE_CLUSTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        stats_collect(
            &stats_response_new(c, STATS_BROKERS, stats_route_on_brokers)->stats);
}
