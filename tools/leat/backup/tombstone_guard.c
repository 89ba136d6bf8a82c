/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/tombstone_guard.h"

#include "proto/record/compacted_copy.h"

static bool guard_misses_tombstones(const struct tombstone_guard *g,
                                    const struct guard_response *r, int64_t retention_ms)
{
    const struct guard_source *s = &r->source;

    if (s->clean_end == 0 && s->buried_end == 0)
        return r->has_gaps && r->now_ms - g->first_ms > retention_ms;
    if (s->node == g->source.node && s->clean_end == g->source.clean_end &&
        s->buried_end == g->source.buried_end)
        return false;
    return compacted_copy_misses_tombstones(g->clean_end, r->offset, s->buried_end);
}

bool guard_admit(struct tombstone_guard *g, const struct guard_response *r,
                 int64_t retention_ms)
{
    if (!g->has_records)
        *g = (struct tombstone_guard){.clean_end = INT64_MAX, .first_ms = r->asked_ms};
    else if (guard_misses_tombstones(g, r, retention_ms))
        return false;
    g->has_records |= r->has_batches;
    g->clean_end = compacted_copy_clean_end(g->clean_end, r->offset, r->source.clean_end);
    g->source = r->source;
    return true;
}
