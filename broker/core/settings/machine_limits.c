/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/machine_limits.h"

#include "broker/core/settings/levels.h"
#include "proto/base/threshold.h"

#include <inttypes.h>
#include <stdio.h>

/* The releases take a larger batch in a segment for damage, and neither load nor fetch a
 * larger snapshot. */
THRESHOLD(BATCH_BYTES_MAX, 64 * 1024 * 1024, 1024 * 1024);
THRESHOLD(OLD_SNAPSHOT_BYTES_MAX, 1024 * 1024 * 1024, 16 * 1024 * 1024);

/* Brokers of the first release abort when they copy a batch that does not fit into a
 * journal file beside its two header blocks. */
static uint64_t machine_limits_batch_bytes(const struct machine_proposal *p)
{
    const int64_t fits = p->journal_file_bytes - 2 * DISK_ALIGN;

    return p->level == LEVEL_OLDEST && fits > 0 && fits < BATCH_BYTES_MAX
               ? (uint64_t)fits
               : BATCH_BYTES_MAX;
}

enum status machine_limits_admit(struct machine *m, const struct machine_proposal *p,
                                 char why[static 256])
{
    /* Room for changes that are never refused: assignments, elections. */
    const uint64_t reserve =
        OLD_SNAPSHOT_BYTES_MAX / (p->growth == GROWTH_STORED ? 32 : 64);
    enum status st;

    if (p->bytes > machine_limits_batch_bytes(p)) {
        snprintf(why, 256,
                 "the change of %s takes %" PRIu64
                 " bytes, but the limit for one change is %" PRIu64 "; split the request",
                 p->what, p->bytes, machine_limits_batch_bytes(p));
        return STATUS_TOO_MANY;
    }
    if (p->growth == GROWTH_NONE || p->level >= LEVEL_OF_LARGE_SNAPSHOTS)
        return STATUS_OK;
    st = machine_admit_growth(m, p->bytes, OLD_SNAPSHOT_BYTES_MAX, reserve);
    if (st)
        snprintf(why, 256,
                 "the stored %s would come too close to %" PRIu32
                 " MiB, the most that older "
                 "brokers can load; more is possible once " LEVEL_WAY,
                 p->what, OLD_SNAPSHOT_BYTES_MAX >> 20);
    return st;
}
