/* SPDX-License-Identifier: Apache-2.0
 *
 * The latest forward steps of the wall clock. Retention does not count the time that a
 * step skipped, so records written before it do not become older by it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum {
    CLOCK_STEPS_MAX = 16,
    /* Smaller differences between clocks, and smaller steps, are ignored. */
    CLOCK_TOLERANCE_MS = 60 * 1000,
};

/* Wall times and their differences are smaller than this, so sums cannot overflow. */
#define CLOCK_RANGE_MS (INT64_C(1) << 53)

struct clock_steps {
    struct clock_step {
        int64_t from_ms;     /* wall time just before the step */
        int64_t by_ms;       /* positive */
    } list[CLOCK_STEPS_MAX]; /* oldest first */
    uint32_t count;
};

/* The clock was set by `by_ms` and now reads `wall_ms`. A backward step cancels as much
 * of the latest forward steps. A full list drops its oldest step. */
void clock_steps_note(struct clock_steps *steps, int64_t wall_ms, int64_t by_ms);

/* `wall_ms` is known to be right. Cancels what steps reach beyond it: the clock was set
 * back while the broker was stopped. Returns whether anything changed. */
bool clock_steps_limit(struct clock_steps *steps, int64_t wall_ms);

/* The wall time just after the latest step; 0 if there is none. */
int64_t clock_steps_end(const struct clock_steps *steps);

/* A wall time plus each step that ended after it. A time that a step skipped comes from
 * another clock (a producer's, a file server's), which may be the right one: it moves as
 * well, but not beyond both the step's end and `written_ms`, when it is known to have
 * been written (0: unknown). A negative time (unknown) stays. */
int64_t clock_steps_apply(const struct clock_steps *steps, int64_t time_ms,
                          int64_t written_ms);
