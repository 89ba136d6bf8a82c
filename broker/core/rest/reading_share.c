/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/reading_share.h"

#include "broker/core/gateway/shared_fetch.h"
#include "broker/core/metadata/image.h"
#include "broker/core/rest/cursor.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/permit.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct reading_outcome {
    uint64_t fetched;
    size_t batch_bytes;
    struct reading_partition partitions[];
};

int64_t reading_metadata_version(const struct reading *r)
{
    return r->call->gateway.node->image->applied + 1;
}

bool reading_may_share(const struct reading *r)
{
    const struct gateway_call *g = &r->call->gateway;

    return r->shares_fetches && lease_may_answer(g->node) &&
           permit_operations(g->carrier, ACL_TOPIC, bytes_of(r->call->names[0])) &
               1U << ACL_READ;
}

static void reading_share_put_position(struct writer *key, int32_t partition,
                                       const struct read_place *at)
{
    const int64_t numbers[] = {partition,       at->offset,    at->epoch,
                               at->older_epoch, at->older_end, at->unverified};

    write_bytes(key, numbers, sizeof numbers);
}

void reading_share_put_key(const struct reading *r, struct writer *key)
{
    write_u8(key, r->embeds_json);
    write_u8(key, reading_stores_epochs(r));
    write_bytes(key, &r->count, sizeof r->count);
    for (const struct reading_partition *p = r->partitions; p < r->partitions + r->count;
         p++) {
        reading_share_put_position(key, p->partition, &p->at);
        write_bytes(key, &p->skipped, sizeof p->skipped);
        write_bytes(key, &p->rewound, sizeof p->rewound);
    }
    for (size_t i = 0; i < r->unknown_count; i++)
        reading_share_put_position(key, r->unknown[i].partition, &r->unknown[i].at);
}

static void reading_share_take_bytes(struct reading *r,
                                     const struct shared_output *output)
{
    CHECK(r->call->shared.len == 0 && r->call->out.len == 0);
    r->call->shared = slice_of(output->bytes.buf, output->bytes.data, output->bytes.len);
}

bool reading_share_reuse(struct reading *r, const struct gateway_step *s,
                         struct bytes key)
{
    const struct shared_output *output = shared_fetch_find_output(s, key);
    const struct reading_outcome *outcome;

    if (output == NULL)
        return false;
    outcome = (const void *)output->state.data;
    for (size_t i = 0; i < r->count; i++) {
        const struct reading_partition *after = &outcome->partitions[i];
        struct reading_partition *p = &r->partitions[i];

        if (p->at.offset != after->at.offset || p->at.epoch != after->at.epoch)
            p->advanced_at = ++r->advances;
        p->at = after->at;
        p->skipped = after->skipped;
        p->rewound = after->rewound;
        p->has_more = after->has_more;
    }
    r->batch_bytes = outcome->batch_bytes;
    r->call->gateway.carrier->used.fetched += outcome->fetched;
    reading_share_take_bytes(r, output);
    return true;
}

void reading_share_offer(struct reading *r, const struct gateway_step *s,
                         struct bytes key, uint64_t fetched)
{
    const size_t size = sizeof(struct reading_outcome) + r->count * sizeof *r->partitions;
    struct reading_outcome *outcome;

    if (!shared_fetch_wants_output(s) || r->call->out.len == 0 || r->call->out.failed)
        return;
    outcome = must_alloc(size);
    *outcome = (struct reading_outcome){fetched, r->batch_bytes};
    memcpy(outcome->partitions, r->partitions, r->count * sizeof *r->partitions);
    reading_share_take_bytes(
        r, shared_fetch_keep_output(
               s, key, (struct bytes){(const uint8_t *)outcome, size}, &r->call->out));
    free(outcome);
}
