/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether this broker's knowledge of its cluster is current: four questions, for any
 * shard. node/cluster.c computes their inputs on shard 0.
 *
 * An answered heartbeat renews the lease, counted from when it was sent. The answer names
 * two metadata offsets: where this broker last lost a leadership, and where a setting
 * last changed. The renewal counts for answering once the first is applied, and for
 * deleting once the second is. The lease only bounds how stale an answer can be;
 * guarantees rest on replication and on lease_confirm.h. */
#pragma once

#include "broker/core/shard/node_state.h"

enum { LEASE_PERCENT = 90 }; /* of broker.session.timeout.ms */

/* 1. It has been active since its start, so its metadata and ACLs were complete then.
 * That outlasts the quorum, but not a hung disk or a metadata conflict. */
bool lease_has_joined(const struct node *n);

/* 2. It may answer as a leader or coordinator: the lease holds, and its metadata has not
 * stalled. Without that, committed records are served only while it must redirect. */
bool lease_may_answer(const struct node *n);
/* The same for one existing partition. No other broker takes over from an only replica,
 * so that needs only the heartbeats. */
bool lease_may_answer_for(const struct node *n, struct uuid topic_id, int32_t partition);

/* 3. Retention and compaction may run. A full disk may keep it from storing metadata, so
 * only the settings must be current. */
bool lease_may_delete(const struct node *n);

/* 4. Clients must use another broker (node/redirect.c), because its metadata does not
 * advance. Either it cannot be stored, or the broker has joined, reaches no controller,
 * and its lease ended quorum.fetch.timeout.ms ago, which leaves time for an election. */
bool lease_must_redirect(const struct node *n);

/* After a short outage of the whole network there is no better broker, and a closed
 * connection does harm: kcat exits, names must resolve again, and an MQTT subscriber
 * without a persistent session misses messages. So connections that carry records are
 * closed only this much later (ms), unless the metadata cannot be stored. */
enum lease_grace {
    GRACE_NONE = 0,
    GRACE_CLIENT = 5000,
    GRACE_CLEAN_SUBSCRIBER = 30000,
};
bool lease_must_redirect_after(const struct node *n, enum lease_grace grace);
