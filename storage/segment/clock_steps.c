/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/clock_steps.h"

#include <string.h>

static void clock_steps_cancel(struct clock_steps *steps, int64_t ms)
{
    while (ms > 0 && steps->count > 0) {
        struct clock_step *last = &steps->list[steps->count - 1];

        last->by_ms -= ms;
        ms = -last->by_ms;
        if (last->by_ms <= CLOCK_TOLERANCE_MS)
            steps->count--;
    }
}

void clock_steps_note(struct clock_steps *steps, int64_t wall_ms, int64_t by_ms)
{
    if (by_ms <= 0) {
        clock_steps_cancel(steps, -by_ms);
        return;
    }
    if (steps->count == CLOCK_STEPS_MAX)
        memmove(steps->list, steps->list + 1, --steps->count * sizeof *steps->list);
    steps->list[steps->count++] = (struct clock_step){wall_ms - by_ms, by_ms};
}

bool clock_steps_limit(struct clock_steps *steps, int64_t wall_ms)
{
    bool changed = false;

    while (steps->count > 0 && clock_steps_end(steps) - wall_ms > CLOCK_TOLERANCE_MS) {
        struct clock_step *last = &steps->list[steps->count - 1];

        last->by_ms = wall_ms - last->from_ms;
        if (last->by_ms <= CLOCK_TOLERANCE_MS)
            steps->count--;
        changed = true;
    }
    return changed;
}

int64_t clock_steps_end(const struct clock_steps *steps)
{
    if (steps->count == 0)
        return 0;
    return steps->list[steps->count - 1].from_ms + steps->list[steps->count - 1].by_ms;
}

int64_t clock_steps_apply(const struct clock_steps *steps, int64_t time_ms,
                          int64_t written_ms)
{
    for (uint32_t i = 0; i < steps->count && time_ms >= 0; i++) {
        const int64_t end_ms = steps->list[i].from_ms + steps->list[i].by_ms;
        const int64_t limit_ms = end_ms > written_ms ? end_ms : written_ms;

        if (time_ms >= end_ms)
            continue;
        time_ms += steps->list[i].by_ms;
        if (time_ms > limit_ms)
            time_ms = limit_ms;
    }
    return time_ms;
}
