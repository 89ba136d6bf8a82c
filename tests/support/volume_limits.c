/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/volume_limits.h"

enum { OPERATION_BYTES = 256 * 1024, BURST_US = 100000 };

/* When `cost_us` more is within the limit. */
static double volume_pay(double *paid_us, double cost_us, double now_us)
{
    if (*paid_us < now_us - (double)BURST_US)
        *paid_us = now_us - (double)BURST_US;
    *paid_us += cost_us;
    return *paid_us;
}

uint64_t volume_due_us(struct volume_limits *v, uint64_t transfers, uint64_t bytes,
                       uint64_t now_us)
{
    const uint64_t least = (bytes + OPERATION_BYTES - 1) / OPERATION_BYTES,
                   operations = transfers > least ? transfers : least;
    const double now = (double)now_us,
                 by_operations =
                     volume_pay(&v->operations_paid_us,
                                (double)operations * 1e6 / v->operations, now),
                 by_bytes =
                     volume_pay(&v->bytes_paid_us, (double)bytes * 1e6 / v->bytes, now);
    double turn = by_operations > by_bytes ? by_operations : by_bytes;

    if (v->refill_us > 0)
        turn = (double)(uint64_t)(turn / v->refill_us) * v->refill_us;
    return (uint64_t)((turn > now ? turn : now) + v->latency_us);
}
