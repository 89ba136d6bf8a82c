/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/effort.h"

enum { US = 1000, OLD_MS = 3000, ALL = 100 };

void effort_note(struct effort *e, int64_t used_us, int64_t now_ms)
{
    const int64_t passed_us = (now_ms - atomic_load(&e->looked_ms)) * US;
    const int64_t worked_us = used_us - e->used_us;

    if (passed_us <= 0)
        return;
    e->used_us = used_us;
    atomic_store(&e->percent, worked_us <= 0 ? 0
                              : worked_us > passed_us
                                  ? ALL
                                  : (unsigned)(worked_us * ALL / passed_us));
    atomic_store(&e->looked_ms, now_ms);
}

unsigned effort_of(const struct effort *e, int64_t now_ms)
{
    return now_ms - atomic_load(&e->looked_ms) < OLD_MS ? atomic_load(&e->percent) : 0;
}
