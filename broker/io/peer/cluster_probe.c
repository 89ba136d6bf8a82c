/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/peer/cluster_probe.h"

#include "broker/io/sys/clock.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

enum { PROBE_TIMEOUT_MS = 3000, PROBE_POLL_US = 2000 };

struct cluster_probe {
    size_t asked, proven;
    struct uuid *ids; /* `proven` of them */
};

static void cluster_probe_on_id(void *ctx, struct uuid id)
{
    struct cluster_probe *p = ctx;

    CHECK(p->proven < p->asked);
    p->ids[p->proven++] = id;
}

/* A call only makes its link connect; it is never sent. */
static void cluster_probe_on_call_ended(struct peer_call *call)
{
    CHECK(call->status != STATUS_OK);
}

static bool cluster_probe_find_majority(const struct cluster_probe *p, struct uuid *id)
{
    for (size_t i = 0; i < p->proven; i++) {
        size_t same = 0;

        for (size_t k = 0; k < p->proven; k++)
            same += uuid_equal(p->ids[i], p->ids[k]);
        if (2 * same > p->asked) {
            *id = p->ids[i];
            return true;
        }
    }
    return false;
}

static void cluster_probe_turn(struct peers *peers, struct event_base *base)
{
    event_base_loopexit(base, &(struct timeval){.tv_usec = PROBE_POLL_US});
    event_base_loop(base, EVLOOP_ONCE);
    peers_run(peers, clock_now());
    peers_flush(peers);
}

bool cluster_probe_id(struct peers_options o, const struct voter *controllers,
                      size_t count, struct uuid *id)
{
    const Leat__DescribeQuorumRequest request = LEAT__DESCRIBE_QUORUM_REQUEST__INIT;
    struct cluster_probe probe = {.ids = must_alloc((count + 1) * sizeof *probe.ids)};
    struct peer_call *calls = must_zalloc((count + 1) * sizeof *calls);
    struct peers *peers;
    bool is_found = false;

    o.base = event_base_new();
    CHECK(o.base != NULL);
    o.on_cluster_id = cluster_probe_on_id;
    o.ctx = &probe;
    peers = peers_new(&o);
    peers_run(peers, clock_now());
    for (size_t i = 0; i < count; i++) {
        if (controllers[i].node_id == o.node_id)
            continue;
        calls[i] = (struct peer_call){.to = controllers[i].node_id,
                                      .at = controllers[i].at,
                                      .api = RPC_DESCRIBE_QUORUM,
                                      .header = &request.base,
                                      .timeout_ms = PROBE_TIMEOUT_MS,
                                      .done = cluster_probe_on_call_ended};
        probe.asked++;
        peers_call(peers, &calls[i], clock_now());
    }
    while (!is_found && !peers_are_idle(peers)) {
        cluster_probe_turn(peers, o.base);
        is_found = cluster_probe_find_majority(&probe, id);
    }
    peers_stop(peers);
    peers_run(peers, clock_now());
    peers_free(peers);
    event_base_free(o.base);
    free(calls);
    free(probe.ids);
    return is_found;
}
