/* SPDX-License-Identifier: Apache-2.0
 *
 * How busy a shard is, so that connections go only where there is time for them
 * (moves.h), and leave a shard that has none left. Looked at once a second; processor
 * time counts. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

enum {
    EFFORT_FULL = 90,  /* percent: some connections should leave, */
    EFFORT_MUCH = 75,  /* none should come, */
    EFFORT_LITTLE = 50 /* and here there is room for those that leave */
};

struct effort {
    _Atomic int64_t looked_ms; /* when it was measured, */
    _Atomic unsigned percent;  /* and what it was */
    int64_t used_us;           /* the shard's own: until then */
};

/* On the shard's own thread: it has used so much processor time so far, ever. */
void effort_note(struct effort *e, int64_t used_us, int64_t now_ms);

/* From anywhere. Who has not looked for seconds sleeps. */
unsigned effort_of(const struct effort *e, int64_t now_ms);
