/* SPDX-License-Identifier: Apache-2.0
 *
 * Places in a segment's file at which a batch is known to begin, because somebody who
 * read it came by and found it whole. Whoever reads on from one mark to another needs to
 * look at nothing in between, if all of that was found whole (damage.h).
 *
 * The index says such things, too, but it may come from a file, and is only a hint. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

extern uint32_t MARKS_MAX, MARKS_APART; /* thresholds */

struct marked {
    uint64_t offset; /* of the batch, from the segment's base */
    uint64_t position;
};

struct marks {
    struct marked *all; /* in order */
    uint32_t count, capacity;
};

void marks_release(struct marks *m);

/* Somebody passed this place: it is remembered if no other is near before it. With `ends`
 * in any case, as the same reader will go on there. Nothing is remembered when there are
 * too many. */
void marks_pass(struct marks *m, struct marked place, bool ends);

/* Whether a batch is known to begin with this offset, and where. */
bool marks_find(const struct marks *m, uint64_t offset, uint64_t *position);

/* The last mark that is not behind this place, nor behind this offset; {0, 0}: none. */
struct marked marks_before(const struct marks *m, uint64_t position, uint64_t offset);

/* The file ends at `position` now. */
void marks_cut(struct marks *m, uint64_t position);
