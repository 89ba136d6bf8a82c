/* SPDX-License-Identifier: Apache-2.0
 *
 * This broker in its cluster. Shard 0 keeps the metadata quorum, the controller (which
 * sleeps unless this broker leads the quorum) and the membership; what the other shards
 * must know of these travels to them whenever it changes. */
#include "broker/core/api/producer_ids.h"
#include "broker/core/cluster/controller.h"
#include "broker/core/cluster/member.h"
#include "broker/core/cluster/peer_watch.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/node/health.h"
#include "broker/core/node/inner.h"
#include "broker/core/shard/addresses.h"
#include "broker/core/quorum/contact.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/lease_confirm.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- the view ------------------------------------------------------------------------
 */

static bool views_differ(const struct cluster_view *a, const struct cluster_view *b)
{
    return a->controller != b->controller || a->broker_epoch != b->broker_epoch ||
           a->heard_until_ms != b->heard_until_ms ||
           a->controller_applied != b->controller_applied ||
           a->leads_until_ms != b->leads_until_ms ||
           a->settings_until_ms != b->settings_until_ms ||
           a->has_joined != b->has_joined || a->redirect_ms != b->redirect_ms ||
           a->failover.until_ms != b->failover.until_ms ||
           !endpoint_equal(&a->controller_at, &b->controller_at);
}

/* Once, when it has joined. A new cluster has its level only when it has its voters. */
static void tell_listeners(struct node *n)
{
    if (inner(n)->has_checked_listeners ||
        (n->o.bootstrap_count > 1 && n->image->voter_count == 0))
        return;
    inner(n)->has_checked_listeners = true;
    if (n->told.count > 1 && node_level(n) < LEVEL_OF_ADDRESSES)
        node_log(
            n, LOG_LEVEL_WARN, "listeners",
            "clients of a named listener get that listener's address for this broker "
            "only; the other brokers' addresses are available once " LEVEL_WAY);
}

/* The rules of shard/lease.h. */
static void view_fill_lease(const struct node *n, struct cluster_view *v)
{
    const struct member_link *m = inner(n)->member;
    const struct config *c = n->o.config;
    const bool is_stuck = node_yields_for_hung_disk(n) || quorum_has_conflict(n->quorum);
    const bool has_stalled = is_stuck || member_link_has_stalled_metadata(m);

    v->has_joined = (lease_has_joined(n) || member_link_is_active(m)) && !is_stuck;
    v->heard_until_ms = is_stuck ? INT64_MIN : member_link_heard_until(m);
    v->leads_until_ms = has_stalled ? INT64_MIN : member_link_leads_until(m);
    v->settings_until_ms = member_link_settings_until(m);
    if (has_stalled)
        v->redirect_ms = INT64_MIN;
    else if (v->has_joined && !member_link_is_alone(m) &&
             !quorum_has_contact(n->quorum, n->now,
                                 config_number(c, CONFIG_BROKER_SESSION)))
        v->redirect_ms =
            member_link_answered_until(m) + config_number(c, CONFIG_QUORUM_FETCH_TIMEOUT);
}

static void look(struct node *n)
{
    struct cluster_view view = {0};

    view.controller = quorum_leader(n->quorum, &view.controller_at);
    view.broker_epoch = member_link_epoch(inner(n)->member);
    view.registered_ms = n->view.registered_ms == 0 && view.broker_epoch >= 0
                             ? n->now.mono_ms
                             : n->view.registered_ms;
    view.controller_applied = member_link_controller_applied(inner(n)->member);
    view.failover = peer_watch_failover(inner(n)->peers);
    view_fill_lease(n, &view);
    if (view.has_joined)
        tell_listeners(n);
    if (!views_differ(&view, &n->view))
        return;
    n->view = view;
    node_look_behind(n);
    errand_copy_to_shards(n, &n->view, sizeof n->view);
}

/* ---- what the parts tell -------------------------------------------------------------
 */

static void on_log(void *ctx, int level, const char *event, const char *text)
{
    node_log(ctx, (enum log_level)level, event, "%s", text);
}

static void on_fatal(void *ctx, enum status status, const char *what)
{
    struct node *n = ctx;

    n->failed = true;
    n->o.on_failed(n->o.ctx, status, what);
}

static void node_on_metadata_conflict(void *ctx, const char *detail)
{
    member_link_unregister(inner(ctx)->member);
    problem_begin(ctx, PROBLEM_METADATA_CONFLICT, "", "%s", detail);
}

static void on_replaced(void *ctx, struct image *before)
{
    struct node *n = ctx;

    inner(n)->metadata_log = quorum_log(n->quorum);
    node_adopt_image(ctx, before);
    node_broadcast_image(ctx);
}

static void on_leader_changed(void *ctx)
{
    struct node *n = ctx;

    if (n->controller != NULL)
        inner(n)->leader_changed = true;
}

static void on_member_changed(void *ctx)
{
    (void)ctx; /* every turn looks */
}

static void node_on_clock_comparison(void *ctx, const struct clock_comparison *c,
                                     struct instant sent)
{
    clock_monitor_on_comparison(inner(ctx)->clock_monitor, c, sent);
}

static int32_t ask_controller(void *ctx, struct endpoint *at)
{
    const struct node *n = ctx;

    return quorum_accepted_leader(n->quorum, at);
}

static bool ask_only_voter(void *ctx)
{
    return quorum_is_alone(((struct node *)ctx)->quorum);
}

static void node_report_peers(void *ctx, Leat__BrokerHeartbeatRequest *q,
                              struct arena *arena)
{
    peer_watch_report(inner(ctx)->peers, q, arena);
}

static void node_on_peer_reached(struct node *n)
{
    member_link_faults_changed(inner(n)->member, n->now);
}

static void call(void *ctx, struct peer_call *c)
{
    node_call(ctx, c);
}

/* ---- life ----------------------------------------------------------------------------
 */

/* A controller is as sure of itself as its oldest news of a majority, and so are the
 * leases that it gives: they must not be spent on waiting. */
static int64_t fetch_wait_ms(const struct config *c)
{
    int64_t patience_ms = config_number(c, CONFIG_QUORUM_FETCH_TIMEOUT) / 3;
    int64_t lease_ms = config_number(c, CONFIG_BROKER_SESSION) / 5;

    return patience_ms < lease_ms ? patience_ms : lease_ms;
}

static enum status open_quorum(struct node *n, char why[static 256])
{
    const struct config *c = n->o.config;
    int64_t fetch_ms = config_number(c, CONFIG_QUORUM_FETCH_TIMEOUT);
    const struct quorum_options options = {
        .store = n->store,
        .disk = n->o.disk,
        .wire = n->o.wire,
        .image = n->image,
        .watcher = &inner(n)->watcher,
        .node_id = n->o.node_id,
        .directory = n->o.directory,
        .at = n->told.list[0].at,
        .level = LEVEL_NEWEST,
        .first_level = level_at_birth(&n->o.cluster_id),
        .bootstrap = n->o.bootstrap,
        .bootstrap_count = n->o.bootstrap_count,
        .first_records = n->o.first_records,
        .first_record_count = n->o.first_record_count,
        .times = {.fetch_timeout = fetch_ms,
                  .election_timeout = config_number(c, CONFIG_QUORUM_ELECTION_TIMEOUT),
                  .fetch_wait = fetch_wait_ms(c),
                  .request_timeout = fetch_ms},
        .journal_file_bytes = config_number(c, CONFIG_JOURNAL_FILE_BYTES),
        .memory = n->o.memory,
        .random = prng_split(&n->random, 2),
        .committed = node_note_record,
        .batch_committed = node_broadcast,
        .replaced = on_replaced,
        .leader_changed = on_leader_changed,
        .on_conflict = node_on_metadata_conflict,
        .fatal = on_fatal,
        .on_log = on_log,
        .ctx = n,
    };
    enum status st = quorum_open(&n->quorum, &options, n->now, why);

    if (st)
        return st;
    inner(n)->metadata_log = quorum_log(n->quorum);
    node_follow_settings(n);
    return STATUS_OK;
}

static void open_controller(struct node *n)
{
    const struct controller_options options = {
        .quorum = n->quorum,
        .image = n->image,
        .config = n->o.config,
        .metrics = n->o.metrics,
        .peers = inner(n)->peers,
        .node_id = n->o.node_id,
        .shards = n->o.shards,
        .random = prng_split(&n->random, 3),
        .on_log = on_log,
        .problems = node_tell_problems,
        .cluster_problems = node_describe_cluster_problems,
        .is_unreachable = node_is_peer_unreachable,
        .ctx = n,
    };

    n->controller = controller_new(&options);
}

static void open_member(struct node *n)
{
    const struct config *c = n->o.config;
    const struct member_options options = {
        .image = n->image,
        .node_id = n->o.node_id,
        .incarnation = n->o.incarnation,
        .directory = n->o.directory,
        .told = &n->told,
        .rack = n->o.rack,
        .doubtful = n->o.doubtful,
        .metadata_end = quorum_opened_end(n->quorum),
        .heartbeat_ms = config_number(c, CONFIG_BROKER_HEARTBEAT),
        .session_ms = config_number(c, CONFIG_BROKER_SESSION),
        .random = prng_split(&n->random, 4),
        .controller = ask_controller,
        .is_only_voter = ask_only_voter,
        .faults = node_add_faults,
        .is_stalled = node_is_stalled,
        .is_full = node_is_full,
        .report_peers = node_report_peers,
        .tails = node_add_tails,
        .deletion_settings = node_pack_deletion_settings,
        .problems = node_tell_problems,
        .call = call,
        .changed = on_member_changed,
        .on_clock_comparison = node_on_clock_comparison,
        .on_log = on_log,
        .ctx = n,
    };

    inner(n)->member = member_link_new(&options, n->now);
}

enum status node_cluster_open(struct node *n, char why[static 256])
{
    enum status st = open_quorum(n, why);

    if (st)
        return st;
    inner(n)->clock_monitor = clock_monitor_open(n);
    inner(n)->peers = peer_watch_new(n, node_on_peer_reached);
    open_controller(n);
    open_member(n);
    n->producer_ids = producer_ids_new(n);
    TAILQ_INIT(&inner(n)->forwards);
    return STATUS_OK;
}

void node_cluster_stop(struct node *n)
{
    lease_confirm_turn(n);
    member_link_stop(inner(n)->member);
    peer_watch_stop(inner(n)->peers);
    controller_stop(n->controller);
    quorum_stop(n->quorum, n->now);
}

void node_cluster_close(struct node *n)
{
    clock_monitor_close(inner(n)->clock_monitor);
    inner(n)->metadata_log = NULL;
    quorum_close(n->quorum); /* ends what the others have proposed */
    producer_ids_free(n->producer_ids);
    member_link_free(inner(n)->member);
    controller_free(n->controller);
    n->controller = NULL;
    peer_watch_free(inner(n)->peers);
}

/* What clients and other brokers are told has changed. No registration follows: that
 * would take this broker's leaderships. */
void node_follow_address(struct node *n)
{
    if (!addresses_settle(n))
        return;
    quorum_moved(n->quorum, &n->told.list[0].at);
    member_link_moved(inner(n)->member, n->now);
}

/* ---- turns ---------------------------------------------------------------------------
 */

/* The data directory gets the format of the feature level in force. */
static void follow_level(struct node *n)
{
    unsigned format = level_row(node_level(n))->format;

    if (format <= n->o.format || n->o.on_format == NULL)
        return;
    n->o.format = format;
    n->o.on_format(n->o.ctx, format);
}

void node_cluster_turn(struct node *n)
{
    /* Not before the controller, which may be here, has taken the partitions away. */
    if (inner(n)->leaving && member_link_may_stop(inner(n)->member))
        quorum_leave(n->quorum, n->now);
    quorum_turn(n->quorum, n->now);
    if (inner(n)->leader_changed) {
        inner(n)->leader_changed = false;
        controller_leader_changed(n->controller, n->now);
        member_link_controller_changed(inner(n)->member, n->now);
    }
    if (n->image->applied != inner(n)->looked) {
        inner(n)->looked = n->image->applied;
        follow_level(n);
        if (node_is_known(n))
            peer_watch_update(inner(n)->peers);
        member_link_look(inner(n)->member, n->now);
    }
    forwards_turn(n);
    clock_monitor_turn(inner(n)->clock_monitor, member_link_is_alone(inner(n)->member));
    look(n);
    lease_confirm_turn(n);
}

void node_cluster_tick(struct node *n)
{
    if (quorum_deadline(n->quorum) <= n->now.mono_ms)
        quorum_tick(n->quorum, n->now);
    if (controller_deadline(n->controller) <= n->now.mono_ms)
        controller_tick(n->controller, n->now);
    if (member_link_deadline(inner(n)->member) <= n->now.mono_ms)
        member_link_tick(inner(n)->member, n->now);
}

int64_t node_cluster_deadline(const struct node *n)
{
    int64_t quorum = quorum_deadline(n->quorum);
    int64_t controller = controller_deadline(n->controller);
    int64_t member = member_link_deadline(inner(n)->member);
    int64_t first = quorum < controller ? quorum : controller;

    if (inner(n)->leader_changed || n->image->applied != inner(n)->looked)
        return n->now.mono_ms;
    return first < member ? first : member;
}

/* ---- coming and going ----------------------------------------------------------------
 */

void node_leave(struct node *n, struct instant now)
{
    n->now = now;
    inner(n)->leaving = true;
    quorum_look_around(n->quorum, now);
    member_link_leave(inner(n)->member, now);
}

bool node_may_stop(const struct node *n)
{
    return !quorum_is_possible(n->quorum) ||
           (member_link_may_stop(inner(n)->member) && quorum_has_left(n->quorum));
}

void node_raise_format(struct node *n, unsigned format)
{
    store_raise_format(n->store, format);
}
