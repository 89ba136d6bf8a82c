/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/compaction/compact.h"

bool compact_age(const struct log_config *config, struct compacted *c, int64_t wall_ms)
{
    const int64_t before = c->aged_end;

    if (c->graves_end == 0)
        c->aged_end = c->clean_end;
    else if (c->graves_end > c->aged_end &&
             wall_ms - c->graves_ms >= config->delete_retention_ms)
        c->aged_end = c->graves_end;
    if (c->graves_end == 0 || c->graves_end > c->aged_end ||
        c->graves_end >= c->clean_end)
        return c->aged_end != before;
    c->graves_end = c->clean_end;
    c->graves_ms = wall_ms;
    return true;
}

int64_t compact_buries(const struct compacted *c, int64_t removable_end)
{
    const int64_t end = c->aged_end < removable_end ? c->aged_end : removable_end;

    return c->graves_end != 0 && c->tombstones_from < end ? end : 0;
}

bool compact_is_due(const struct log_config *config, const struct compact_bytes *b,
                    int64_t wall_ms)
{
    const bool has_limit = config->compaction_lag_ms_max < INT64_MAX;

    if (b->dirty == 0)
        return false;
    if (has_limit && (b->dirty_since_ms < 0 ||
                      wall_ms - b->dirty_since_ms >= config->compaction_lag_ms_max))
        return true;
    return (double)b->dirty * 1e6 >
           (double)(b->clean + b->dirty) * (double)config->dirty_ppm_min;
}

bool compact_keeps(const struct compact_rule *rule, const struct record *r,
                   int64_t newest)
{
    if (r->offset >= rule->upto)
        return true;
    if (r->key.data == NULL || newest > r->offset)
        return false;
    return r->value.data != NULL || r->offset >= rule->buries;
}

bool compact_needs(const struct batch *b, const struct epochs *epochs,
                   const struct producers *producers, int64_t file_end)
{
    return batch_next_offset(b) == file_end || epochs_begin_at(epochs, b->base_offset) ||
           producers_remember(producers, b);
}

size_t compact_group(const struct compact_segment *s, size_t count, uint64_t bytes_max)
{
    uint64_t bytes = s[0].bytes;
    size_t n = 1;

    for (; n < count; n++) {
        bytes += s[n].bytes;
        if (bytes > bytes_max || s[n].end - s[0].base > INT32_MAX)
            break;
    }
    return n;
}

void compact_finished(struct compacted *c, int64_t clean_end, int64_t tombstones_from,
                      int64_t wall_ms)
{
    c->clean_end = clean_end;
    c->tombstones_from = tombstones_from;
    if (c->graves_end > c->aged_end && c->graves_end <= tombstones_from)
        c->aged_end = c->graves_end; /* no tombstone is left that waits for it */
    /* Damage that was found since can move `clean_end` back. */
    if (c->aged_end > clean_end)
        c->aged_end = clean_end;
    if (tombstones_from == INT64_MAX) {
        c->graves_end = 0;
    } else if (c->graves_end <= c->aged_end || c->graves_end > clean_end) {
        c->graves_end = clean_end;
        c->graves_ms = wall_ms;
    }
}
