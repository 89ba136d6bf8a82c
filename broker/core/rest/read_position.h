/* SPDX-License-Identifier: Apache-2.0
 *
 * A reader's position in one partition, with the leader epochs that show whether a log is
 * still the one that was read (KIP-320). It keeps two epochs, so that it fits into a
 * cursor. */
#pragma once

#include <stdint.h>

struct read_position {
    int64_t offset; /* the next one to read */
    int32_t epoch;  /* no record before `offset` has a newer one; 0: unknown */
    /* The epoch that was read before `epoch`, and its end. If there is none (0),
     * `older_end` is where the reader began, or 0 if that is unknown. */
    int32_t older_epoch;
    int64_t older_end;
    /* 1: `epoch` is that of a group's commit, and no leader has checked it yet. */
    int32_t unverified;
};

/* Records of `epoch` were read up to `next`. Does nothing if the position is there
 * already. */
void read_position_advance(struct read_position *p, int64_t next, int32_t epoch);

/* The leader reports a divergence: of the epochs up to p->epoch, its newest is `epoch`
 * (-1: none), which ends at `end`. Goes back to the first record that the reader may have
 * missed. The next fetch confirms the new position, or leads further back. */
void read_position_rewind(struct read_position *p, int32_t epoch, int64_t end,
                          int64_t log_start);
