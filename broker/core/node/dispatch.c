/* SPDX-License-Identifier: Apache-2.0
 *
 * Which request is whose, and where it is handled: where it arrived, on shard 0, which
 * keeps the metadata and the groups, or on the broker that is the active controller. */
#include "broker/core/api/api.h"
#include "broker/core/api/change_audit.h"
#include "broker/core/node/inner.h"
#include "broker/core/node/requester.h"
#include "broker/core/shard/metrics.h"

#include "broker/core/cluster/controller.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/permit.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

/* One that the controller has not heard lately may have a successor already. What it
 * would write could not be committed, but what it remembers may be old. */
static void handle_group(struct node *n, struct request *r)
{
    if (!node_is_heard(n))
        request_refuse(r, STATUS_NOT_COORDINATOR, NULL);
    else
        coordinator_request(n->coordinator, r, node_stamp_time(n));
}

static void handle_controller(struct node *n, struct request *r)
{
    controller_request(n->controller, r, n->now);
}

static void handle_quorum(struct node *n, struct request *r)
{
    quorum_request(n->quorum, r, n->now);
}

enum where {
    HERE,       /* where it arrived */
    FIRST,      /* on shard 0, to which it travels as a whole */
    CONTROLLER, /* there, if this broker is the active controller; else it goes on to that
                 */
    ANYWHERE,   /* CONTROLLER, but served from shard 0's metadata when there is none */
};

struct route {
    void (*run)(struct node *n, struct request *r);
    enum where where;
};

static const struct route routes[METRIC_API_MAX] = {
    [RPC_HELLO] = {handle_hello, HERE},
    [RPC_METADATA] = {handle_metadata, HERE},
    [RPC_PRODUCE] = {handle_produce, HERE},
    [RPC_FETCH] = {handle_fetch, HERE},
    [RPC_LIST_OFFSETS] = {handle_list_offsets, HERE},
    [RPC_CREATE_TOPIC] = {handle_create_topic, CONTROLLER},
    [RPC_DELETE_TOPIC] = {handle_delete_topic, CONTROLLER},
    [RPC_ALTER_TOPIC] = {handle_alter_topic, CONTROLLER},
    [RPC_TRIM] = {handle_trim, CONTROLLER},
    [RPC_DESCRIBE_LOGS] = {handle_describe_logs, HERE},
    [RPC_DESCRIBE_CONFIG] = {handle_describe_config, FIRST},
    [RPC_ALTER_CONFIG] = {handle_alter_config, FIRST},
    [RPC_ALTER_CLUSTER_CONFIG] = {handle_alter_cluster_config, CONTROLLER},
    [RPC_INIT_PRODUCER] = {handle_init_producer, FIRST},
    [RPC_DESCRIBE_PRODUCERS] = {handle_describe_producers, HERE},
    [RPC_GROUP_JOIN] = {handle_group, FIRST},
    [RPC_GROUP_HEARTBEAT] = {handle_group, FIRST},
    [RPC_GROUP_LEAVE] = {handle_group, FIRST},
    [RPC_OFFSET_COMMIT] = {handle_group, FIRST},
    [RPC_OFFSET_FETCH] = {handle_group, FIRST},
    [RPC_GROUP_LIST] = {handle_group, FIRST},
    [RPC_GROUP_DESCRIBE] = {handle_group, FIRST},
    [RPC_GROUP_DELETE] = {handle_group, FIRST},
    [RPC_GROUP_RESET] = {handle_group, FIRST},
    [RPC_FIND_COORDINATOR] = {handle_find_coordinator, HERE},
    [RPC_CLASSIC_JOIN] = {handle_group, FIRST},
    [RPC_CLASSIC_SYNC] = {handle_group, FIRST},
    [RPC_CLASSIC_HEARTBEAT] = {handle_group, FIRST},
    [RPC_CLASSIC_LEAVE] = {handle_group, FIRST},
    [RPC_OFFSET_DELETE] = {handle_group, FIRST},
    [RPC_DESCRIBE_CLUSTER] = {handle_controller, ANYWHERE},
    [RPC_DESCRIBE_QUORUM] = {handle_quorum, ANYWHERE},
    [RPC_ALTER_QUORUM] = {handle_quorum, CONTROLLER},
    [RPC_ALTER_BROKER] = {handle_controller, CONTROLLER},
    [RPC_MOVE_PARTITIONS] = {handle_controller, CONTROLLER},
    [RPC_ELECT_LEADERS] = {handle_controller, CONTROLLER},
    [RPC_UPGRADE_CLUSTER] = {handle_controller, CONTROLLER},
    [RPC_DESCRIBE_USERS] = {handle_describe_users, HERE},
    [RPC_ALTER_USERS] = {handle_alter_users, CONTROLLER},
    [RPC_DESCRIBE_ACLS] = {handle_describe_acls, HERE},
    [RPC_ALTER_ACLS] = {handle_alter_acls, CONTROLLER},
    [RPC_CHECK_ACL] = {handle_check_acl, HERE},
    [RPC_DESCRIBE_QUOTAS] = {handle_describe_quotas, HERE},
    [RPC_ALTER_QUOTAS] = {handle_alter_quotas, CONTROLLER},
    [RPC_VOTE] = {handle_quorum, FIRST},
    [RPC_BEGIN_EPOCH] = {handle_quorum, FIRST},
    [RPC_END_EPOCH] = {handle_quorum, FIRST},
    [RPC_QUORUM_FETCH] = {handle_quorum, FIRST},
    [RPC_FETCH_SNAPSHOT] = {handle_fetch_snapshot, FIRST},
    [RPC_REGISTER_BROKER] = {handle_controller, FIRST},
    [RPC_BROKER_HEARTBEAT] = {handle_controller, FIRST},
    [RPC_REPLICA_FETCH] = {handle_replica_fetch, HERE},
    [RPC_REPLICA_ACK] = {handle_replica_ack, HERE},
    [RPC_ALTER_PARTITIONS] = {handle_controller, FIRST},
    [RPC_ALLOCATE_PRODUCER_IDS] = {handle_controller, FIRST},
};

/* The rules are incomplete until the metadata is, and so is the setting `acl`. */
static bool dispatch_lacks_rules(const struct node *n, const struct request *r)
{
    return !n->view.knows && !quorum_is_active(n->quorum) && r->who != NULL &&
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
                       "answers only super.users; its log and /metrics say why");
    else if (!(PLANT(36) && r->peer >= 0) &&
             (refusal = permit_confirm(r, &why)) != STATUS_OK)
        request_refuse(r, refusal, why != NULL ? "%s" : NULL, why);
    else
        routes[r->row->api].run(n, r);
}

static void run_on_controller(struct node *n, struct request *r)
{
    const struct route *route = &routes[r->row->api];
    struct endpoint at;

    /* An older controller would not authorize it. */
    if (quorum_is_active(n->quorum) || dispatch_lacks_rules(n, r) ||
        (r->row->api == RPC_DESCRIBE_CLUSTER &&
         REQUEST_AS(Leat__DescribeClusterRequest, r)->local) ||
        (route->where == ANYWHERE && (r->peer >= 0 || quorum_leader(n->quorum, &at) < 0 ||
                                      (n->view.knows && node_is_isolated(n)))))
        dispatch_confirm_and_run(n, r);
    else
        request_forward(n, r);
}

/* What may be asked of a broker that does not know the cluster yet. */
static bool is_for_operators(uint16_t api)
{
    return api == RPC_HELLO || api == RPC_DESCRIBE_CLUSTER ||
           api == RPC_DESCRIBE_QUORUM || api == RPC_DESCRIBE_CONFIG;
}

static void send_on(struct node *n, struct request *r, const struct route *route)
{
    change_audit_begin(r, n->image);
    if (route->where != HERE)
        requester_adopt(r);
    if (route->where == HERE)
        route->run(n, r);
    else
        request_travel(
            n, r, route->where == FIRST ? dispatch_confirm_and_run : run_on_controller);
}

void node_request(struct node *n, struct request *r, struct instant now)
{
    const struct route *route = &routes[r->row->api];
    const struct request *outer = request_at_work;
    const char *why;
    enum status refusal;

    request_at_work = r;
    n->now = now;
    r->node = n;
    r->away = false;
    CHECK(r->row->api < METRIC_API_MAX);
    if (route->run == NULL)
        request_refuse(r, STATUS_UNKNOWN_API, NULL);
    else if (r->row->api >= RPC_PEER_PROOF && r->peer < 0)
        request_refuse(r, STATUS_CLUSTER_AUTHORIZATION_FAILED, NULL);
    else if (n->stopping)
        request_refuse(r, STATUS_SHUTTING_DOWN, NULL);
    else if (!n->view.knows && r->peer < 0 && !is_for_operators(r->row->api)) {
        if (!node_wait_early(n, r))
            request_refuse(r, STATUS_NOT_READY, NULL);
    } else if (n->view.knows && (refusal = permit_request(r, &why)) != STATUS_OK)
        request_refuse(r, refusal, why != NULL ? "%s" : NULL, why);
    else
        send_on(n, r, route);
    request_at_work = outer;
}
