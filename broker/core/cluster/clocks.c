/* SPDX-License-Identifier: Apache-2.0
 *
 * The controller compares the wall clocks that heartbeats report. It measures them
 * against its monotonic clock, so its own wall clock counts like any other broker's. */
#include "broker/core/cluster/clock_check.h"
#include "broker/core/cluster/controller_inner.h"
#include "proto/base/memory.h"

#include <stdlib.h>

void session_hear_clock(struct session *s, int64_t wall_ms, struct instant now)
{
    s->reports_time = wall_ms > 0 && wall_ms < CLOCK_RANGE_MS;
    s->clock_offset_ms = s->reports_time ? wall_ms - now.mono_ms : 0;
}

bool controller_compare_clocks(const struct controller *c, const struct session *own,
                               Leat__ClockComparison *out)
{
    uint32_t count = 0, brokers = (uint32_t)c->o.image->broker_count;
    struct clock_comparison result;
    int64_t *offsets;

    if (!own->told || !own->reports_time)
        return false;
    offsets = must_alloc(c->session_count * sizeof *offsets);
    for (size_t i = 0; i < c->session_count; i++) {
        const struct session *s = &c->sessions[i];

        if (!s->told || image_broker(c->o.image, s->node_id) == NULL)
            continue;
        if (!s->reports_time)
            brokers--;
        else if (s == own || c->now.mono_ms - s->heard_ms < controller_session_ms(c))
            offsets[count++] = s->clock_offset_ms;
    }
    result = clock_compare(own->clock_offset_ms, offsets, count, brokers);
    free(offsets);
    leat__clock_comparison__init(out);
    out->brokers = result.brokers;
    out->agreeing = result.agreeing;
    out->differing = result.differing;
    out->has_majority = result.has_majority;
    out->ahead_ms = result.ahead_ms;
    return true;
}
