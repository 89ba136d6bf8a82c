/* SPDX-License-Identifier: Apache-2.0
 *
 * A coordinator that stood still, because its process was stopped, its machine moved or
 * its loop held up, has heard nobody meanwhile; what members sent lies in its sockets. So
 * that time counts for nobody: whatever would have run out is put off by it. All but a
 * moment, so that one that is late in each of its turns puts out the silent, too. */
#include "broker/core/group/operation/lobby.h"

#include "proto/base/check.h"
#include "broker/core/group/coordinator_inner.h"

enum {
    LATE_MS = 1000,  /* for its own deadline, before it takes that for a standstill */
    MOMENT_MS = 100, /* of it counts all the same */
};

static void put_off(struct heap *heap, struct heap_node *node, int64_t by_ms)
{
    if (heap_contains(node))
        CHECK(heap_set(heap, node, node->at_ms + by_ms));
}

static void put_off_members(struct coordinator *c, const struct group *g, int64_t by_ms)
{
    struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        m->heard_ms += by_ms;
        put_off(&c->groups.sessions, &m->session, by_ms);
        put_off(&c->groups.releases, &m->release, by_ms);
    }
}

void coordinator_wake(struct coordinator *c, struct instant now)
{
    const int64_t still_ms = now.mono_ms - c->replica.now.mono_ms - MOMENT_MS;
    const bool late = now.mono_ms >= coordinator_deadline(c) + LATE_MS;
    const struct group *g;

    c->replica.now = now;
    if (!c->replica.ready || c->replica.stopped || !late || still_ms <= 0)
        return;
    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;)
        put_off_members(c, g, still_ms);
    lobbies_put_off(c, still_ms);
}
