/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/health.h"

#include "broker/core/cluster/controller.h"
#include "broker/core/cluster/findings.h"
#include "broker/core/cluster/member.h"
#include "broker/core/node/inner.h"
#include "broker/core/quorum/contact.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/rpc/optional_id.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    PROBE_TIMEOUT_MS = 900,
    CLIENT_REPORT_MS = 5 * 60 * 1000,
    /* Elections, registrations and new replicas take a moment without being a fault. */
    LOG_DELAY_MS = 900,
    LOG_DELAY_AT_START_MS = 4000,
};

enum { PROBE_NO_ANSWER = -2 };

/* Calls to one other broker, while there is no controller. */
struct probe {
    struct peer_call call;
    struct health *health;
    bool is_calling;
    enum status failure; /* of the last call */
    int32_t leader_id;   /* by its last answer; -1: none; or PROBE_NO_ANSWER */
    int64_t log_end;     /* of its metadata log; 0: empty or unknown */
};

struct client_report {
    int32_t node_id;
    int64_t broker_epoch;
};

struct health {
    struct node *node;
    int64_t opened_ms;
    bool lacks_controller; /* at the last tick */
    struct map probes;     /* struct probe, by call.to */

    struct findings partitions;
    int64_t partitions_offset; /* of the metadata from which they were found */

    struct client_report *reports;
    size_t report_count;
    int64_t reported_ms;
};

static void health_update(struct health *h);

struct health *health_new(struct node *n)
{
    struct health *h = must_zalloc(sizeof *h);

    h->node = n;
    h->opened_ms = n->now.mono_ms;
    h->partitions_offset = -1;
    return h;
}

void health_free(struct health *h)
{
    struct probe *p;

    for (size_t i = 0; (p = map_next(&h->probes, &i)) != NULL;) {
        CHECK(!p->is_calling);
        free(p);
    }
    map_release(&h->probes);
    findings_release(&h->partitions);
    free(h->reports);
    free(h);
}

static int64_t health_session_ms(const struct health *h)
{
    return config_number(h->node->o.config, CONFIG_BROKER_SESSION);
}

/* Longer than any pause between two fetches of a voter that works. */
static int64_t health_silence_limit_ms(const struct health *h)
{
    return health_session_ms(h) +
           config_number(h->node->o.config, CONFIG_QUORUM_FETCH_TIMEOUT);
}

static bool health_has_controller(const struct health *h)
{
    const struct node *n = h->node;
    struct endpoint at;

    return quorum_leader(n->quorum, &at) >= 0 &&
           (n->now.mono_ms < member_link_heard_until(inner(n)->member) ||
            quorum_has_contact(n->quorum, n->now, health_session_ms(h)));
}

/* ---- probes --------------------------------------------------------------------------
 */

static struct bytes probe_key(const int32_t *node_id)
{
    return (struct bytes){(const uint8_t *)node_id, sizeof *node_id};
}

static void probe_on_answer(struct peer_call *c)
{
    struct probe *p = container_of(c, struct probe, call);
    const struct probe was = *p;
    ProtobufCMessage *m;
    struct arena arena;

    CHECK(p->is_calling);
    p->is_calling = false;
    p->failure = c->status;
    p->leader_id = PROBE_NO_ANSWER;
    p->log_end = 0;
    arena_init(&arena, 0);
    if (c->status == STATUS_OK && rpc_unpack(&leat__describe_quorum_response__descriptor,
                                             c->answer, &arena, &m) == STATUS_OK) {
        const Leat__DescribeQuorumResponse *a = (const void *)m;

        p->leader_id = a->leader_id;
        p->log_end = a->log_end;
    }
    arena_release(&arena);
    if (((p->failure == STATUS_OK) != (was.failure == STATUS_OK) ||
         p->leader_id != was.leader_id) &&
        !p->health->node->stopping)
        health_update(p->health);
}

static void health_probe(struct health *h, int32_t node_id, const struct endpoint *at)
{
    const Leat__DescribeQuorumRequest request = LEAT__DESCRIBE_QUORUM_REQUEST__INIT;
    struct probe *p = map_get(&h->probes, probe_key(&node_id));

    if (node_id == h->node->o.node_id || (p != NULL && p->is_calling))
        return;
    if (p == NULL) {
        p = must_zalloc(sizeof *p);
        p->health = h;
        p->leader_id = PROBE_NO_ANSWER;
        p->call.to = node_id;
        CHECK(map_put(&h->probes, probe_key(&p->call.to), p));
    }
    p->is_calling = true;
    p->call = (struct peer_call){.to = node_id,
                                 .at = *at,
                                 .api = RPC_DESCRIBE_QUORUM,
                                 .header = &request.base,
                                 .timeout_ms = PROBE_TIMEOUT_MS,
                                 .done = probe_on_answer};
    node_call(h->node, &p->call);
}

static void health_probe_all(struct health *h)
{
    const struct image *image = h->node->image;
    size_t count;
    const struct voter *voters = quorum_committed_voters(h->node->quorum, &count);

    for (size_t i = 0; i < count; i++)
        health_probe(h, voters[i].node_id, &voters[i].at);
    for (size_t i = 0; i < image->broker_count; i++)
        if (image->brokers[i].state == BROKER_ACTIVE)
            health_probe(h, image->brokers[i].node_id, &image->brokers[i].at);
}

static void health_forget_probes(struct health *h)
{
    struct probe *p;

    for (size_t i = 0; (p = map_next(&h->probes, &i)) != NULL;)
        if (!p->is_calling)
            free(map_remove(&h->probes, probe_key(&p->call.to)));
}

static bool health_is_unreachable(const struct health *h, int32_t node_id)
{
    const struct probe *p = map_get(&h->probes, probe_key(&node_id));

    return p != NULL && p->failure != STATUS_OK && !health_has_controller(h);
}

/* The controller by the other voters' answers, or -1. A follower names its leader for a
 * moment after that has failed, so it is believed only where an election could follow. */
static int32_t health_controller_of_others(const struct health *h, bool has_majority)
{
    size_t count;
    const struct voter *voters = quorum_committed_voters(h->node->quorum, &count);

    for (size_t i = 0; i < count; i++) {
        const struct probe *p = map_get(&h->probes, probe_key(&voters[i].node_id));

        if (p != NULL && p->leader_id >= 0 && p->leader_id != h->node->o.node_id &&
            (has_majority || p->leader_id == voters[i].node_id))
            return p->leader_id;
    }
    return -1;
}

static void health_find_restored_voters(const struct health *h, struct findings *f)
{
    size_t count;
    const struct voter *voters = quorum_committed_voters(h->node->quorum, &count);

    for (size_t i = 0; i < count; i++) {
        const struct probe *p = map_get(&h->probes, probe_key(&voters[i].node_id));

        if (p != NULL && p->log_end > 0 &&
            p->log_end < quorum_voter_known_end(h->node->quorum, voters[i].node_id))
            findings_add_broker(f, PROBLEM_VOTER_RESTORED, voters[i].node_id,
                                "the metadata log ends at offset %" PRId64, p->log_end);
    }
}

/* Why this broker has no controller. */
static void health_find_quorum_cause(const struct health *h, struct findings *f)
{
    const int32_t self = h->node->o.node_id;
    size_t count, answering = 0;
    const struct voter *voters = quorum_committed_voters(h->node->quorum, &count);
    int32_t controller;

    for (size_t i = 0; i < count; i++)
        answering += !health_is_unreachable(h, voters[i].node_id);
    controller = health_controller_of_others(h, answering > count / 2);
    if (controller >= 0) {
        findings_add_broker(f, PROBLEM_CONTROLLER_LOST, self, "broker %d", controller);
    } else if (answering <= count / 2) {
        findings_add(f, PROBLEM_NO_CONTROLLER, -1, "metadata quorum",
                     "no majority: broker %d reaches %zu of %zu voters, %zu are needed",
                     self, answering, count, count / 2 + 1);
    } else {
        findings_add(f, PROBLEM_NO_CONTROLLER, -1, "metadata quorum",
                     "broker %d reaches %zu of %zu voters, but no controller is elected; "
                     "if this persists, see their own problems and logs",
                     self, answering, count);
        health_find_restored_voters(h, f);
    }
}

static void health_find_lost_quorum(const struct health *h, struct findings *f)
{
    const struct probe *p;
    char address[ENDPOINT_TEXT];

    health_find_quorum_cause(h, f);
    for (size_t i = 0; (p = map_next(&h->probes, &i)) != NULL;) {
        if (p->failure == STATUS_OK)
            continue;
        endpoint_format(&p->call.at, address);
        findings_add_broker(f, PROBLEM_BROKER_UNREACHABLE, p->call.to, "%.80s: %s",
                            address, status_text(p->failure));
    }
}

/* ---- reports of clients --------------------------------------------------------------
 */

static void health_set_client_report(struct health *h, const int32_t *unreachable,
                                     size_t count)
{
    const struct image *image = h->node->image;

    h->reports = must_realloc(h->reports, (image->broker_count + 1) * sizeof *h->reports);
    h->report_count = 0;
    h->reported_ms = h->node->now.mono_ms;
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];

        if (b->state == BROKER_ACTIVE && image_has(unreachable, count, b->node_id))
            h->reports[h->report_count++] = (struct client_report){b->node_id, b->epoch};
    }
}

static void health_find_reported(const struct health *h, struct findings *f)
{
    char address[ENDPOINT_TEXT];

    if (h->node->now.mono_ms - h->reported_ms >= CLIENT_REPORT_MS)
        return;
    for (size_t i = 0; i < h->report_count; i++) {
        const struct image_broker *b =
            image_broker(h->node->image, h->reports[i].node_id);

        if (b == NULL || b->state != BROKER_ACTIVE ||
            b->epoch != h->reports[i].broker_epoch)
            continue;
        endpoint_format(&b->at, address);
        findings_add_broker(f, PROBLEM_ADDRESS_UNREACHABLE, b->node_id, "%.100s%s",
                            address,
                            b->address_count > 0 ? ", or that of a named listener" : "");
    }
}

/* ---- the list ------------------------------------------------------------------------
 */

/* A broker may send heartbeats and still not replicate the metadata log. Only the
 * quorum's leader sees that. */
static void health_find_voters(const struct health *h, struct findings *f)
{
    const struct node *n = h->node;
    size_t count;
    const struct voter *voters = quorum_committed_voters(n->quorum, &count);

    findings_add_voters(f, n->image, voters, count);
    for (size_t i = 0; i < count; i++) {
        const struct image_broker *b = image_broker(n->image, voters[i].node_id);

        if (b != NULL && b->state == BROKER_ACTIVE &&
            quorum_counts_vote_of(n->quorum, b->node_id, b->directory) &&
            quorum_voter_silent_ms(n->quorum, b->node_id, n->now) >
                health_silence_limit_ms(h))
            findings_add_broker(
                f, PROBLEM_VOTER_DOWN, b->node_id,
                "the broker sends heartbeats, but does not fetch the metadata log");
    }
}

static void health_find_partitions(struct health *h, struct findings *f)
{
    const struct image *image = h->node->image;

    if (h->partitions_offset != image->applied) {
        h->partitions_offset = image->applied;
        h->partitions.count = 0;
        findings_add_partitions(&h->partitions, image);
    }
    for (size_t i = 0; i < h->partitions.count; i++) {
        const struct problem *p = &h->partitions.rows[i];

        findings_add(f, p->kind, optional_id_decode(p->node_id), p->place, "%s",
                     p->detail);
    }
}

static void health_update(struct health *h)
{
    struct node *n = h->node;
    const bool is_starting = n->now.mono_ms - h->opened_ms < LOG_DELAY_AT_START_MS;
    struct findings f = {0};

    if (!health_has_controller(h))
        health_find_lost_quorum(h, &f);
    /* Before that, the metadata may be of any age. */
    if (lease_has_joined(n) || quorum_is_active(n->quorum)) {
        findings_add_brokers(&f, n->image);
        controller_find_unreachable(n->controller, &f);
        health_find_voters(h, &f);
        health_find_reported(h, &f);
        health_find_partitions(h, &f);
    }
    problems_set_cluster(n, f.rows, f.count,
                         is_starting ? LOG_DELAY_AT_START_MS : LOG_DELAY_MS);
    findings_release(&f);
}

/* A cluster of several brokers has its voters in the log, also after a change of its
 * secret. A broker that runs alone writes none. */
static void health_check_directory(const struct health *h)
{
    struct node *n = h->node;
    char id[UUID_TEXT];

    if (!h->lacks_controller || !n->o.has_other_cluster_id || n->o.bootstrap_count < 2 ||
        quorum_has_written_voters(n->quorum) || quorum_opened_end(n->quorum) == 0) {
        problem_end(n, PROBLEM_DIRECTORY_RAN_ALONE, "");
        return;
    }
    uuid_format(n->o.cluster_id, id);
    problem_begin(n, PROBLEM_DIRECTORY_RAN_ALONE, "", "the directory's id is %s", id);
}

void health_tick(struct health *h)
{
    struct node *n = h->node;
    const bool lacked_controller = h->lacks_controller;

    if (n->stopping)
        return;
    h->lacks_controller = !health_has_controller(h);
    if (!h->lacks_controller)
        health_forget_probes(h);
    health_update(h);
    health_check_directory(h);
    if (h->lacks_controller && n->now.mono_ms > h->opened_ms)
        health_probe_all(h);
    if (lacked_controller && h->lacks_controller)
        controller_gauges_without_quorum(n->controller);
    else if (lacked_controller)
        controller_gauges(n->controller);
}

bool node_is_peer_unreachable(void *node, int32_t node_id)
{
    return health_is_unreachable(inner(node)->health, node_id);
}

Leat__Problems *node_describe_cluster_problems(void *node,
                                               const Leat__DescribeClusterRequest *q,
                                               struct arena *arena)
{
    struct health *h = inner(node)->health;

    if (q->has_probed)
        health_set_client_report(h, q->unreachable, q->n_unreachable);
    health_update(h);
    return problems_describe_cluster(node, arena);
}
