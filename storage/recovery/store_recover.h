/* SPDX-License-Identifier: Apache-2.0
 *
 * What is done to a data directory before any store is open on it. */
#pragma once

#include "storage/store/store.h"

struct store_recovery {
    uint64_t journals, groups, frames, bytes; /* what was replayed */
    uint64_t logs;
    unsigned torn; /* journals with a torn tail: normal after a crash */
    /* Records that were durable may be missing at the logs' ends, since this recovery or
     * an earlier one: a torn tail looks like a damaged one. Whoever knows better, because
     * everything was compared with other copies, removes STORE_DOUBT. */
    bool doubtful;
    /* A checkpoint was damaged. Lost: its copy did not serve either, so the files of logs
     * were read, and nobody knows any more what was trimmed of them. */
    bool checkpoint_damaged, checkpoint_lost;
};

#define STORE_DOUBT "doubt"

/* Bring a data directory into order: replay every journal into the segments, sync them,
 * write checkpoints, empty the journals. Bounded by the journals' size, not by the
 * data's. A clean directory costs a look. Afterwards any number of stores (another number
 * of shards than before, too) may be opened on it. CORRUPT with a sentence in `why` when
 * something that was durable is damaged: then nothing was changed. */
STATUS_MUST_CHECK enum status store_recover(struct disk *d, struct store_recovery *out,
                                            char why[static 256]);
/* The same, and `observer` is told of everything that is removed or cut. */
STATUS_MUST_CHECK enum status store_recover_observed(struct disk *d,
                                                     struct cleanup_observer observer,
                                                     struct store_recovery *out,
                                                     char why[static 256]);

/* Where a log ended when store_recover had brought the directory into order. */
struct log_tail {
    struct log_id id;
    int32_t epoch; /* of its newest record, -1: unknown */
    int64_t end;
};

/* Of all logs that recovery knows; before any store is open. The caller frees `tails`. */
STATUS_MUST_CHECK enum status store_tails(struct disk *d, struct log_tail **tails,
                                          size_t *count);
