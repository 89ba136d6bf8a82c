/* SPDX-License-Identifier: Apache-2.0
 *
 * Sessions for operators. A backlog is the distance from a session's saved positions to
 * the ends of its topics, which are looked up first. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/mqtt/sessions/client_ids.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/reader/lag.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(SESSION_PAGE_BYTES, 256 * 1024, 256);

enum { LOOKUP_MS = 2000 };

struct listed_topic {
    struct uuid id;
    size_t first, count; /* in the lookup */
};

struct listing {
    struct mqtt_job job;
    struct request *request; /* or NULL */
    struct gateway_cleanup cleanup;
    struct map topics; /* by name */
    struct offset_lookup lookup;
};

static bool listing_wants(const struct listing *l, const struct mqtt_session *s)
{
    const Leat__MqttSessionsRequest *q =
        l->request != NULL ? REQUEST_AS(Leat__MqttSessionsRequest, l->request) : NULL;
    const char *id = mqtt_session_client_id(s->state);

    if (mqtt_session_is_over(l->job.owner, s))
        return false;
    if (q == NULL)
        return true;
    if (q->client_id[0] != '\0' ? strcmp(id, q->client_id) != 0
                                : strcmp(id, q->after) <= 0)
        return false;
    return q->lists_all_users || s == mqtt_session_find(l->job.owner, id, q->principal);
}

/* NULL if the session is not listed. */
static const Leat__MqttProgress *listing_progress(const struct listing *l,
                                                  const struct mqtt_session *s,
                                                  struct arena *arena)
{
    ProtobufCMessage *m;

    if (!listing_wants(l, s) || rpc_unpack(&leat__mqtt_progress__descriptor,
                                           mqtt_bytes(s->state->progress), arena, &m))
        return NULL;
    return (const Leat__MqttProgress *)m;
}

static int64_t listing_backlog(const struct listing *l, const Leat__MqttSession *state,
                               const Leat__MqttProgress *p)
{
    int64_t backlog = 0;

    for (size_t i = 0; i < p->n_positions && !(state->owner != NULL && p->is_caught_up);
         i++) {
        const Leat__MqttPosition *at = p->positions[i];
        const struct listed_topic *t = map_get(&l->topics, bytes_of(at->topic));

        for (size_t k = 0; t != NULL && k < t->count; k++) {
            const struct lookup_row *row = &l->lookup.rows[t->first + k];
            const bool has_offset =
                k < at->n_offsets && bytes_equal(mqtt_bytes(at->topic_id),
                                                 (struct bytes){t->id.id, UUID_BYTES});

            if (row->status)
                return -1;
            backlog += lag_of_partition(has_offset ? at->offsets[k] : -1, row->log_start,
                                        row->offset);
        }
    }
    return backlog;
}

/* A backup has no positions, and no state of a delivery. */
static bool listing_fill_for_backup(struct request *r, const Leat__MqttProgress *p,
                                    Leat__MqttSessionInfo *out)
{
    out->subscriptions =
        gateway_messages(&r->arena, &leat__mqtt_filter__descriptor, p->n_filters);
    out->topics =
        (char **)request_alloc(r, (p->n_positions + p->n_pending) * sizeof(char *) + 1);
    bool has_memory = out->topics != NULL;

    for (size_t i = 0; has_memory && i < p->n_filters; i++) {
        Leat__MqttFilter *f = out->subscriptions[out->n_subscriptions++];

        f->options = p->filters[i]->options;
        f->identifier = p->filters[i]->identifier;
        has_memory = answer_bytes(r, mqtt_bytes(p->filters[i]->filter), &f->filter);
    }
    for (size_t i = 0; has_memory && i < p->n_positions + p->n_pending; i++) {
        const char *topic = i < p->n_positions ? p->positions[i]->topic
                                               : p->pending[i - p->n_positions]->topic;

        has_memory = (out->topics[out->n_topics++] = answer_text(r, topic)) != NULL;
    }
    return has_memory;
}

static bool listing_fill(const struct listing *l, const Leat__MqttSession *state,
                         const Leat__MqttProgress *p, Leat__MqttSessionInfo *out)
{
    struct request *r = l->request;

    out->is_secondary = state->is_secondary;
    out->node_id = state->owner != NULL ? state->owner->node_id : -1;
    out->since_ms = state->since_ms;
    out->expiry_s = state->expiry_s;
    out->has_will = state->will != NULL;
    out->filter_count = (int32_t)p->n_filters;
    out->in_flight = (int32_t)p->n_outgoing;
    out->backlog = listing_backlog(l, state, p);
    out->filters = (char **)request_alloc(r, p->n_filters * sizeof(char *) + 1);
    while (out->filters != NULL &&
           REQUEST_AS(Leat__MqttSessionsRequest, r)->client_id[0] != '\0' &&
           out->n_filters < p->n_filters) {
        const ProtobufCBinaryData filter = p->filters[out->n_filters]->filter;

        if ((out->filters[out->n_filters++] =
                 arena_text(&r->arena, filter.data, filter.len)) == NULL)
            return false;
    }
    return out->filters != NULL &&
           (!REQUEST_AS(Leat__MqttSessionsRequest, r)->is_for_backup ||
            listing_fill_for_backup(r, p, out)) &&
           (out->client_id = answer_text(r, mqtt_session_client_id(state))) != NULL &&
           (out->principal = answer_text(r, state->client->principal)) != NULL &&
           (out->host = answer_text(r, state->client->host)) != NULL;
}

static int listing_compare(const void *a, const void *b)
{
    return strcmp(
        mqtt_session_client_id((*(const struct mqtt_session *const *)a)->state),
        mqtt_session_client_id((*(const struct mqtt_session *const *)b)->state));
}

/* Adds the wanted sessions of one client id, from `s` on. False without memory. */
static bool listing_add_client_id(const struct listing *l, const struct mqtt_session *s,
                                  Leat__MqttSessionsResponse *a, size_t *bytes)
{
    bool has_memory = true;

    for (; has_memory && s != NULL; s = s->next) {
        struct arena scratch = {0};
        const Leat__MqttProgress *p = listing_progress(l, s, &scratch);
        Leat__MqttSessionInfo *info =
            p != NULL
                ? ANSWER_NEW(Leat__MqttSessionInfo, leat__mqtt_session_info, l->request)
                : NULL;

        if (info != NULL && listing_fill(l, s->state, p, info)) {
            a->sessions[a->n_sessions++] = info;
            *bytes += rpc_packed_size(&info->base);
        } else {
            has_memory = p == NULL;
        }
        arena_release(&scratch);
    }
    return has_memory;
}

static Leat__MqttSessionsResponse *listing_make_answer(const struct listing *l,
                                                       const struct mqtt_table *table)
{
    const struct map *sessions = &table->sessions;
    struct request *r = l->request;
    const struct mqtt_session **sorted = (const struct mqtt_session **)request_alloc(
        r, sessions->count * sizeof(void *) + 1);
    Leat__MqttSessionsResponse *a =
        ANSWER_NEW(Leat__MqttSessionsResponse, leat__mqtt_sessions_response, r);
    const struct mqtt_session *s;
    size_t count = 0, bytes = 0;

    if (sorted == NULL || a == NULL ||
        (a->sessions = (Leat__MqttSessionInfo **)request_alloc(
             r, sessions->count * sizeof(void *) + 1)) == NULL)
        return NULL;
    for (size_t i = 0; (s = map_next(&table->client_ids, &i)) != NULL;) {
        while (s != NULL && !listing_wants(l, s))
            s = s->next;
        if (s != NULL)
            sorted[count++] = s;
    }
    a->is_for_backup = REQUEST_AS(Leat__MqttSessionsRequest, r)->is_for_backup &&
                       node_level(l->job.call.node) >= LEVEL_OF_MQTT_BACKUPS;
    qsort((void *)sorted, count, sizeof(void *), listing_compare);
    for (size_t i = 0; i < count && !(a->has_more = bytes >= SESSION_PAGE_BYTES); i++)
        if (!listing_add_client_id(l, sorted[i], a, &bytes))
            return NULL;
    return a;
}

static void listing_measure(const struct listing *l, struct mqtt_coordinator *mc)
{
    const struct mqtt_session *s;

    mc->backlog = 0;
    for (size_t i = 0;
         l->topics.count > 0 && (s = map_next(&mc->table->sessions, &i)) != NULL;) {
        struct arena scratch = {0};
        const Leat__MqttProgress *p = listing_progress(l, s, &scratch);
        const int64_t backlog = p != NULL ? listing_backlog(l, s->state, p) : 0;

        mc->backlog += backlog > 0 ? (uint64_t)backlog : 0;
        arena_release(&scratch);
    }
}

static void listing_on_looked_up(struct offset_lookup *lookup)
{
    struct listing *l = container_of(lookup, struct listing, lookup);
    struct mqtt_coordinator *mc = l->job.owner;
    struct request *r = l->request;
    Leat__MqttSessionsResponse *a = NULL;

    if (r != NULL) {
        arena_lift(&r->arena);
        a = listing_make_answer(l, mc->table);
    } else {
        listing_measure(l, mc);
    }
    l->request = NULL;
    gateway_finish(lookup->call);
    if (a != NULL)
        request_answer(r, &a->base);
    else if (r != NULL)
        request_refuse_memory(r);
}

static void listing_add_topic(struct listing *l, const char *name)
{
    struct gateway_call *c = &l->job.call;
    const struct topic *known = image_topic(c->node->image, bytes_of(name));
    struct listed_topic *t;

    if (known == NULL || map_get(&l->topics, bytes_of(name)) != NULL)
        return;
    t = gateway_alloc(c, sizeof *t);
    *t =
        (struct listed_topic){known->id, l->lookup.count, (size_t)known->partition_count};
    name = gateway_text(c, bytes_of(name));
    CHECK(map_put(&l->topics, bytes_of(name), t));
    l->lookup.rows =
        must_realloc(l->lookup.rows, (t->first + t->count) * sizeof *l->lookup.rows);
    for (int32_t i = 0; i < known->partition_count; i++)
        l->lookup.rows[l->lookup.count++] = (struct lookup_row){
            .topic = name, .partition = i, .timestamp_ms = LOOKUP_LATEST};
}

/* A list has 16 pages or more. If each waited for a missing leader, it would time out. */
static int64_t listing_deadline_ms(const struct listing *l)
{
    const bool is_page =
        l->request != NULL &&
        REQUEST_AS(Leat__MqttSessionsRequest, l->request)->client_id[0] == '\0';

    return l->job.call.node->now.mono_ms + (is_page ? 0 : LOOKUP_MS);
}

static void listing_begin(struct gateway_call *c)
{
    struct listing *l = container_of(c, struct listing, job.call);
    const struct mqtt_coordinator *mc = l->job.owner;
    const struct mqtt_session *s;

    l->lookup = (struct offset_lookup){.call = c,
                                       .read_committed = true,
                                       .deadline_ms = listing_deadline_ms(l),
                                       .then = listing_on_looked_up};
    for (size_t i = 0; (s = map_next(&mc->table->sessions, &i)) != NULL;) {
        struct arena scratch = {0};
        const Leat__MqttProgress *p = listing_progress(l, s, &scratch);

        for (size_t k = 0; p != NULL && k < p->n_positions; k++)
            listing_add_topic(l, p->positions[k]->topic);
        arena_release(&scratch);
    }
    offset_lookup_start(&l->lookup);
}

static void listing_release(struct gateway_cleanup *cleanup)
{
    struct listing *l = container_of(cleanup, struct listing, cleanup);

    map_release(&l->topics);
    free(l->lookup.rows);
    if (l->request != NULL)
        request_refuse(l->request, STATUS_NOT_COORDINATOR, NULL);
}

void mqtt_list_sessions(struct mqtt_coordinator *mc, struct request *r)
{
    struct listing *l =
        mqtt_job_new(mc->node, sizeof *l, mc, r == NULL ? &mc->measuring : NULL);

    l->request = r;
    l->cleanup.run = listing_release;
    l->job.call.cleanup = &l->cleanup;
    mqtt_job_begin(&l->job, listing_begin);
}
