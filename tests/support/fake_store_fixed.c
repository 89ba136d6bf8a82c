/* SPDX-License-Identifier: Apache-2.0
 *
 * The functions of the fake store that need none of its state. */
#include "storage/store/store.h"

bool store_has_backlog(const struct store *s)
{
    return false;
}

int64_t store_patience_us(const struct store *s)
{
    return 0;
}

void store_hold(struct store *s, bool holds)
{
}

void store_tick(struct store *s, struct instant now)
{
}

void store_set_clock(struct store *s, bool is_suspect, const struct clock_steps *steps)
{
}

void store_scrub(struct store *s, int64_t bytes_per_second)
{
}

uint64_t store_await_scrub(struct store *s)
{
    return 0;
}

void store_raise_format(struct store *s, unsigned format)
{
}

/* Tests hold this disk for as long as they like. */
bool store_awaits_disk(const struct store *s)
{
    return false;
}
