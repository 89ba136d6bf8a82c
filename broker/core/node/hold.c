/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/hold.h"

#include "proto/base/threshold.h"

THRESHOLD(HOLD_MOST_US, 4000, 50);
/* Back-off after a hold has timed out: the number of commits without a hold, and how
 * often consecutive timeouts double it. */
THRESHOLD(RESTS, 16, 1);
THRESHOLD(DOUBLED_MOST, 6, 1);

bool hold_on(struct commit_hold *h, int64_t patience_us, int64_t now_us)
{
    if (patience_us <= 0) {
        if (h->until_us > 0)
            h->in_vain = 0;
        h->until_us = 0;
        return false;
    }
    if (h->until_us == 0 && h->rests > 0) {
        h->rests--;
        return false;
    }
    if (h->until_us == 0)
        h->until_us =
            now_us +
            (patience_us < (int64_t)HOLD_MOST_US ? patience_us : (int64_t)HOLD_MOST_US);
    if (now_us < h->until_us)
        return true;
    h->until_us = 0;
    h->rests = RESTS << h->in_vain;
    if (h->in_vain < DOUBLED_MOST)
        h->in_vain++;
    return false;
}

int64_t hold_until_us(struct commit_hold *h, int64_t patience_us, int64_t gap_us,
                      int64_t now_us)
{
    if (gap_us != 0)
        h->gap_until_us = gap_us > 0 ? now_us + gap_us : 0;
    if (now_us < h->gap_until_us)
        return h->gap_until_us;
    h->gap_until_us = 0;
    return hold_on(h, patience_us, now_us) ? h->until_us : 0;
}
