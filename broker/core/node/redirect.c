/* SPDX-License-Identifier: Apache-2.0
 *
 * While lease_must_redirect, this file ends every wait of a client on this shard. The
 * errors make each protocol's clients use another broker:
 *
 *   native  metadata names no controller, so libleat asks another broker
 *   Kafka   retriable errors, then the connection is closed (kafka/redirect.c)
 *   HTTP    retries (route_may_retry), then 503; streams end
 *   MQTT    new clients are refused, then connected ones closed
 *
 * The broker cannot tell its own isolation from the loss of the quorum. So it still
 * serves metadata, committed records and diagnostics, also through brokers that answer
 * within REDIRECT_CALL_MS. The other brokers stop waiting for it once it is fenced. */
#include "broker/core/node/inner.h"
#include "broker/core/shard/lease.h"
#include "proto/base/mark.h"

enum { REDIRECT_EVERY_MS = 250, REDIRECT_CALL_MS = 1000 };

static void redirect_on_timer(struct node *n, struct timer *t)
{
    const struct topic *topic;

    if (n->stopping || !lease_must_redirect(n) || PLANT(90))
        return;
    MARK("a broker redirects its clients");
    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        for (int32_t k = 0; k < topic->partition_count; k++)
            if (topic->partitions[k].local != NULL &&
                !lease_may_answer_for(n, topic->id, k))
                partition_abandon_waits(topic->partitions[k].local);
    produces_refuse_waiting(n, STATUS_NOT_LEADER);
    node_suspend_groups(n);
    inner(n)->redirect.has_suspended_groups = true;
    node_abandon_client_calls(n, n->now.mono_ms - REDIRECT_CALL_MS);
    timer_set(n, t, n->now.mono_ms + REDIRECT_EVERY_MS);
}

void node_redirect_turn(struct node *n)
{
    struct redirect *r = &inner(n)->redirect;

    if (r->applied != n->image->applied)
        node_abandon_client_calls(n, INT64_MIN);
    r->applied = n->image->applied;
    if (n->stopping || r->from_ms == n->view.redirect_ms)
        return;
    r->from_ms = n->view.redirect_ms;
    r->timer.fire = redirect_on_timer;
    timer_set(n, &r->timer, r->from_ms > n->now.mono_ms ? r->from_ms : n->now.mono_ms);
    if (r->has_suspended_groups && !lease_must_redirect(n)) {
        r->has_suspended_groups = false;
        node_follow_groups(n);
    }
}
