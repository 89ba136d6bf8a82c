/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/open_batch.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/record/compress.h"

enum { DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024 };

/* The wait has made room. The fetch needs MEMORY_WORK, too, so the grant is not kept. */
static void gateway_on_batch_memory(struct memory_wait *w)
{
    memory_hold_set(node_memory(container_of(w, struct node, batch_wait)), w->hold, 0);
}

/* A medium batch fits the account's margin. Beyond that the limit doubles, up to half
 * of the maximum: the codec's window, or later a record's copy, can be as large. */
enum status gateway_open_batch(struct node *n, struct iterate *it, struct bytes data)
{
    struct memory_shard *memory = node_memory(n);
    const size_t most =
        amount_min(memory_seen_item_max(memory) / 2, DECOMPRESSED_BYTES_MAX);
    enum status status = iterate_begin(it, data, MEMORY_MEDIUM_BYTES);

    if (status == STATUS_MESSAGE_TOO_LARGE && it->batch.crc != n->batch_crc) {
        n->batch_crc = it->batch.crc;
        n->batch_exceeds = 0;
    }
    while (status == STATUS_MESSAGE_TOO_LARGE && n->batch_exceeds < most) {
        const size_t limit =
            amount_min(2 * amount_max(n->batch_exceeds, MEMORY_MEDIUM_BYTES), most);
        const size_t window = codec_window(
            it->batch.attributes & BATCH_CODEC_MASK,
            (struct bytes){data.data + BATCH_HEADER, data.len - BATCH_HEADER});

        if (memory_is_waiting(&n->batch_wait))
            return STATUS_NO_MEMORY;
        n->batch_hold.kind = MEMORY_WORK;
        n->batch_wait =
            (struct memory_wait){&n->batch_hold, limit + amount_min(window, limit),
                                 .ready = gateway_on_batch_memory};
        if (!memory_reserve(memory, &n->batch_wait, n->now.mono_ms)) {
            MARK("a compressed batch waits for memory");
            return STATUS_NO_MEMORY;
        }
        if ((status = iterate_begin(it, data, limit)) == STATUS_MESSAGE_TOO_LARGE)
            n->batch_exceeds = limit;
        memory_hold_set(memory, &n->batch_hold, status ? 0 : reader_left(&it->reader));
    }
    if (status != STATUS_MESSAGE_TOO_LARGE || most == DECOMPRESSED_BYTES_MAX)
        return status;
    memory_note_refusal(n->o.memory, MEMORY_REQUESTS);
    return STATUS_RECORD_LIST_TOO_LARGE;
}

void gateway_close_batch(struct node *n, struct iterate *it)
{
    iterate_end(it);
    memory_hold_set(node_memory(n), &n->batch_hold, 0);
}
