/* SPDX-License-Identifier: Apache-2.0
 *
 * What may be proposed to the metadata log and the group log, so that every broker that
 * the feature level admits can read it. docs/reference/limits.md lists all such limits.
 */
#pragma once

#include "storage/machine/machine.h"

enum { LEVEL_OF_LARGE_SNAPSHOTS = 3 };

/* How a proposal changes the size of the state. */
enum machine_growth {
    GROWTH_NONE = 1,
    GROWTH_STORED,  /* it adds what is kept: offsets, topics, rules */
    GROWTH_MEMBERS, /* it adds members of groups, who may still join when the rest is
                     * refused */
};

struct machine_proposal {
    const char *what; /* "consumer groups", "metadata" */
    uint64_t bytes;   /* machine_batch_bytes */
    enum machine_growth growth;
    int level;
    int64_t journal_file_bytes;
};

/* TOO_MANY, or AGAIN until the next snapshot (machine_admit_growth), with a sentence in
 * `why`. */
STATUS_MUST_CHECK enum status machine_limits_admit(struct machine *m,
                                                   const struct machine_proposal *p,
                                                   char why[static 256]);
