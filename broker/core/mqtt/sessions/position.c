/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/sessions/position.h"

#include "proto/base/check.h"

void mqtt_position_alloc(Leat__MqttPosition *p, struct arena *arena, size_t count)
{
    p->n_offsets = p->n_epochs = p->n_older_epochs = p->n_older_ends = count;
    p->offsets = arena_alloc(arena, 2 * count * sizeof *p->offsets + 1);
    p->epochs = arena_alloc(arena, 2 * count * sizeof *p->epochs + 1);
    CHECK(p->offsets != NULL && p->epochs != NULL);
    p->older_ends = p->offsets + count;
    p->older_epochs = p->epochs + count;
}

void mqtt_position_set(Leat__MqttPosition *p, size_t partition, struct read_place at)
{
    CHECK(partition < p->n_offsets);
    p->offsets[partition] = at.offset;
    p->epochs[partition] = at.epoch;
    p->older_epochs[partition] = at.older_epoch;
    p->older_ends[partition] = at.older_end;
}

struct read_place mqtt_position_get(const Leat__MqttPosition *p, size_t partition)
{
    if (partition >= p->n_offsets)
        return read_place_at(0, 0);
    if (partition >= p->n_epochs || partition >= p->n_older_epochs ||
        partition >= p->n_older_ends)
        return read_place_at(p->offsets[partition], 0);
    return (struct read_place){.offset = p->offsets[partition],
                               .epoch = p->epochs[partition],
                               .older_epoch = p->older_epochs[partition],
                               .older_end = p->older_ends[partition]};
}
