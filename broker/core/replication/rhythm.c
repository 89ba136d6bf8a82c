/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/replication/rhythm.h"

#include "proto/base/threshold.h"

enum { WAIT_MOST_MS = 10 };
THRESHOLD(CROWD_LASTS, 16, 1); /* answers */
SHARED_THRESHOLD(RHYTHM_SMALL, 16 * 1024, 64);

void rhythm_came(struct rhythm *r, int batches, size_t bytes, int64_t now_ms)
{
    if (batches > 1)
        r->crowded = (int)CROWD_LASTS;
    else if (batches == 1 && r->crowded > 0)
        r->crowded--;
    else if (batches == 1 && bytes <= RHYTHM_SMALL)
        r->until_ms = now_ms + WAIT_MOST_MS;
}

void rhythm_durable(struct rhythm *r)
{
    r->until_ms = 0;
}

bool rhythm_waits(const struct rhythm *r, int64_t now_ms)
{
    return r->until_ms > now_ms;
}
