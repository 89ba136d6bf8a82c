/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/marks.h"

#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

SHARED_THRESHOLD(MARKS_MAX, 16384, 2);
SHARED_THRESHOLD(MARKS_APART, 128 * 1024, 64);

void marks_release(struct marks *m)
{
    free(m->all);
    *m = (struct marks){0};
}

/* How many marks are not behind the place and the offset: both grow together. */
static uint32_t count_before(const struct marks *m, uint64_t position, uint64_t offset)
{
    uint32_t low = 0, high = m->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (m->all[middle].position <= position && m->all[middle].offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void marks_pass(struct marks *m, struct marked place, bool ends)
{
    const uint32_t at = count_before(m, place.position, place.offset);
    const uint64_t last = at > 0 ? m->all[at - 1].position : 0;

    if (m->count == MARKS_MAX || (at > 0 && last == place.position) ||
        (!ends && at > 0 && place.position - last < MARKS_APART))
        return;
    if (m->count == m->capacity) {
        m->capacity = m->capacity > 0 ? m->capacity * 2 : 16;
        m->all = must_realloc(m->all, m->capacity * sizeof *m->all);
    }
    memmove(m->all + at + 1, m->all + at, (m->count - at) * sizeof *m->all);
    m->all[at] = place;
    m->count++;
}

struct marked marks_before(const struct marks *m, uint64_t position, uint64_t offset)
{
    const uint32_t n = count_before(m, position, offset);

    return n > 0 ? m->all[n - 1] : (struct marked){0};
}

bool marks_find(const struct marks *m, uint64_t offset, uint64_t *position)
{
    const uint32_t n = count_before(m, UINT64_MAX, offset);

    if (n == 0 || m->all[n - 1].offset != offset)
        return false;
    *position = m->all[n - 1].position;
    return true;
}

void marks_cut(struct marks *m, uint64_t position)
{
    while (m->count > 0 && m->all[m->count - 1].position > position)
        m->count--;
}
