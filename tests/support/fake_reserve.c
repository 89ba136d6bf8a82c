/* SPDX-License-Identifier: Apache-2.0
 *
 * The fake store's free space, as the test sets it. */
#include "storage/store/reserve.h"
#include "tests/support/fake_store_inner.h"

enum status store_admit(const struct store *s)
{
    return store_admit_above(s, FLOOR_PRODUCE);
}

enum status store_admit_above(const struct store *s, enum reserve_floor floor)
{
    const struct fake_media_mood *mood = &s->disk->media->mood;

    return mood->full || FLOOR_PRODUCE - mood->reserve_used < floor ? STATUS_DISK_FULL
                                                                    : STATUS_OK;
}

/* The fake has no segments. */
void log_roll_if_disk_full(struct log *log)
{
}
