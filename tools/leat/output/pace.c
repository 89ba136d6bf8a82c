/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/pace.h"

#include "tools/leat/output/output.h"

#include <stdio.h>

int64_t pace_left_ms(int64_t before, int64_t now, int64_t elapsed_ms)
{
    double ms;

    if (now <= 0)
        return 0;
    if (now >= before)
        return -1;
    ms = (double)now / (double)(before - now) * (double)elapsed_ms;
    return ms < 1e15 ? (int64_t)ms : -1;
}

const char *pace_text(int64_t before, int64_t now, int64_t elapsed_ms,
                      char out[static 96])
{
    int64_t change = now > before ? now - before : before - now;
    int64_t rate = elapsed_ms > 0 ? (change * 1000 + elapsed_ms / 2) / elapsed_ms : 0;
    char speed[32], left[32];

    count_text((uint64_t)(rate > 0 ? rate : 1), speed);
    if (elapsed_ms <= 0)
        snprintf(out, 96, "...");
    else if (change == 0)
        snprintf(out, 96, "steady");
    else if (now > before)
        snprintf(out, 96, "rising %s/s", speed);
    else if (now == 0)
        snprintf(out, 96, "caught up");
    else
        snprintf(out, 96, "falling %s/s, %s left", speed,
                 duration_text(pace_left_ms(before, now, elapsed_ms), left));
    return out;
}
