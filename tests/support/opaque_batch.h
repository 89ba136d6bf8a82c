/* SPDX-License-Identifier: Apache-2.0
 *
 * Record batches of any size for code that checks only headers and checksums. */
#pragma once

#include "proto/base/crc32c.h"
#include "proto/record/batch.h"

/* Makes the `size` bytes at `data` a batch for the one offset `offset`, in leader epoch
 * 1. The bytes behind the header stay as they are. */
static inline void opaque_batch_write(uint8_t *data, size_t size, int64_t offset)
{
    store_u32(data + BATCH_AT_LENGTH, (uint32_t)(size - BATCH_LENGTH_OVERHEAD));
    data[BATCH_AT_MAGIC] = BATCH_MAGIC;
    store_u16(data + BATCH_AT_ATTRIBUTES, 0);
    store_u32(data + BATCH_AT_LAST_OFFSET_DELTA, 0);
    store_u32(data + BATCH_AT_COUNT, 1);
    store_u32(data + BATCH_AT_CRC,
              crc32c(0, data + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES));
    batch_stamp(data, offset, 1);
}
