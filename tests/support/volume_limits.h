/* SPDX-License-Identifier: Apache-2.0
 *
 * When a cloud volume completes an operation, for the benchmarks and the simulator. Reads
 * and writes share the limits, and count one operation for each 256 KiB. A volume that
 * was idle allows a burst of 100 ms. */
#pragma once

#include <stdint.h>

struct volume_limits {
    double latency_us;
    double operations, bytes; /* per second */
    /* Not 0: what exceeds a limit waits for the next multiple of this, as with a quota
     * that is refilled periodically. */
    double refill_us;
    double operations_paid_us, bytes_paid_us; /* begin with 0 */
};

/* Charges `transfers` that move `bytes` in total. Returns when they complete; that is
 * never before an earlier result. */
uint64_t volume_due_us(struct volume_limits *v, uint64_t transfers, uint64_t bytes,
                       uint64_t now_us);
