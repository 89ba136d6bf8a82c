/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/hold.h"

enum {
    HOLD_MOST_US = 200,
    RESTS = 16, /* after the first time in vain; each time in a row twice as many, */
    DOUBLED_MOST = 6, /* but not for ever: producers come and go */
};

bool hold_on(struct hold *h, int64_t patience_us, int64_t now_us)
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
        h->until_us = now_us + (patience_us < HOLD_MOST_US ? patience_us : HOLD_MOST_US);
    if (now_us < h->until_us)
        return true;
    h->until_us = 0;
    h->rests = (unsigned)RESTS << h->in_vain;
    if (h->in_vain < DOUBLED_MOST)
        h->in_vain++;
    return false;
}
