/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/unrest.h"

#include "broker/core/group/state/group.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

void unrest_release(struct unrest *u)
{
    share_release(&u->assigned);
    free((void *)(uintptr_t)u->given.data);
    *u = (struct unrest){0};
}

void unrest_departed(struct unrest *u, const struct member *m)
{
    unsigned departures = u->departures;
    uint8_t *given;

    if (m->joined_ms == 0 || m->heard_ms - m->joined_ms > UNREST_STAY_MS ||
        (m->assigned.count == 0 && m->given.len == 0))
        return;
    unrest_release(u);
    u->departures = departures + 1;
    u->assigned = share_copy(&m->assigned);
    given = must_alloc(m->given.len + 1);
    if (m->given.len > 0)
        memcpy(given, m->given.data, m->given.len);
    u->given = (struct bytes){given, m->given.len};
}

void unrest_committed(struct unrest *u)
{
    if (u->departures > 0)
        unrest_release(u);
}
