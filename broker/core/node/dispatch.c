/* SPDX-License-Identifier: Apache-2.0
 *
 * Which request is whose, and where it is handled: where it arrived, on shard 0, which
 * keeps the metadata, or on the broker that is the active controller. */
#include "broker/core/api/api.h"
#include "broker/core/api/change_audit.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/node/group_route.h"
#include "broker/core/node/inner.h"
#include "broker/core/node/relay.h"
#include "broker/core/node/transactions.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/lease_confirm.h"
#include "broker/core/shard/metrics.h"

#include "broker/core/cluster/controller.h"
#include "broker/core/cluster/peer_watch.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/permit.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

static void handle_controller(struct node *n, struct request *r)
{
    controller_request(n->controller, r, n->now);
}

static void handle_peer_watch(struct node *n, struct request *r)
{
    peer_watch_serve(inner(n)->peers, r);
}

static void handle_quorum(struct node *n, struct request *r)
{
    quorum_request(n->quorum, r, n->now);
}

enum where { HERE, FIRST, CONTROLLER, ANYWHERE }; /* see api.def */

struct dispatch_row {
    void (*run)(struct node *n, struct request *r);
    enum where where;
};

static const struct dispatch_row routes[METRIC_API_MAX] = {
#define API(name, number, stem, senders, route, handler, ...) \
    [RPC_##name] = {handler, route},
#include "proto/rpc/api.def"
#undef API
};

/* The rules are incomplete until the metadata is, and so is the setting `acl`. */
static bool dispatch_lacks_rules(const struct node *n, const struct request *r)
{
    return !lease_has_joined(n) && !quorum_is_active(n->quorum) && r->who != NULL &&
           !r->who->is_super && (permit_is_enforced(r) || inner(n)->log_may_enforce_acls);
}

/* Shard 0 has the newest metadata of this broker, and the controller that of all. */
static void dispatch_confirm_and_run(struct node *n, struct request *r)
{
    const char *why;
    enum status refusal;

    if (dispatch_lacks_rules(n, r) && !PLANT(37))
        request_refuse(r, STATUS_NOT_READY,
                       "the broker has not joined its cluster, so it knows no ACLs and "
                       "serves only super.users; its log and /metrics say why");
    else if (!(PLANT(36) && r->peer >= 0) &&
             (refusal = permit_confirm(r, &why)) != STATUS_OK)
        request_refuse(r, refusal, why != NULL ? "%s" : NULL, why);
    else
        routes[r->row->api].run(n, r);
}

static void run_on_controller(struct node *n, struct request *r)
{
    const struct dispatch_row *route = &routes[r->row->api];
    struct endpoint at;

    /* An older controller would not authorize it. */
    if (quorum_is_active(n->quorum) || dispatch_lacks_rules(n, r) ||
        (r->row->api == RPC_DESCRIBE_CLUSTER &&
         REQUEST_AS(Leat__DescribeClusterRequest, r)->local) ||
        (route->where == ANYWHERE && (r->peer >= 0 || quorum_leader(n->quorum, &at) < 0 ||
                                      (lease_has_joined(n) && lease_must_redirect(n)))))
        dispatch_confirm_and_run(n, r);
    else
        request_forward(n, r);
}

/* Their answers may need no write, and must not come from a former leader. */
static bool dispatch_needs_confirmed_lease(const struct request *r)
{
    const enum rpc_api api = (enum rpc_api)r->row->api;

    return api == RPC_LIST_OFFSETS || api == RPC_OFFSET_FETCH ||
           api == RPC_TRANSACTION_END || api == RPC_TRANSACTION_BARRIER ||
           api == RPC_MQTT_SEAL;
}

struct held_request {
    struct lease_wait wait;
    struct request *request;
};

static void dispatch_on_lease_confirmed(struct node *n, struct errand *e)
{
    struct request *r = container_of(e, struct held_request, wait.errand)->request;

    if (n->stopping)
        request_refuse(r, STATUS_SHUTTING_DOWN, NULL);
    else
        routes[r->row->api].run(n, r);
}

static void dispatch_confirm_lease(struct node *n, struct request *r)
{
    struct held_request *h = request_alloc(r, sizeof *h);

    if (h == NULL) {
        request_refuse_memory(r);
        return;
    }
    h->request = r;
    if (lease_confirm(n, &h->wait, dispatch_on_lease_confirmed))
        routes[r->row->api].run(n, r);
}

static void send_on(struct node *n, struct request *r, const struct dispatch_row *route)
{
    change_audit_begin(r);
    if (route->where != HERE)
        route_adopt_client(r);
    if (dispatch_needs_confirmed_lease(r) && lease_may_answer(n))
        dispatch_confirm_lease(n, r);
    else if (route->where == HERE)
        route->run(n, r);
    else
        request_travel(
            n, r, route->where == FIRST ? dispatch_confirm_and_run : run_on_controller);
}

void node_request(struct node *n, struct request *r, struct instant now)
{
    const struct dispatch_row *route = &routes[r->row->api];
    const struct request *outer = request_at_work;
    const char *why;
    enum status refusal;

    request_at_work = r;
    n->now = now;
    r->node = n;
    r->away = false;
    r->started_us = node_metrics_time_us(n);
    CHECK(r->row->api < METRIC_API_MAX);
    if (route->run == NULL)
        request_refuse(r, STATUS_UNKNOWN_API, NULL);
    else if (r->row->senders == RPC_FROM_BROKERS && r->peer < 0)
        request_refuse(r, STATUS_CLUSTER_AUTHORIZATION_FAILED, NULL);
    else if (n->stopping)
        request_refuse(r, STATUS_SHUTTING_DOWN, NULL);
    else if (request_is_early(n, r))
        node_wait_early(n, r);
    else if (!lease_has_joined(n) && r->peer < 0 && r->row->metadata != RPC_WAIT_NEVER)
        request_refuse(r, STATUS_NOT_READY, NULL);
    else if (lease_has_joined(n) && (refusal = permit_request(r, &why)) != STATUS_OK)
        request_refuse(r, refusal, why != NULL ? "%s" : NULL, why);
    else
        send_on(n, r, route);
    request_at_work = outer;
}
