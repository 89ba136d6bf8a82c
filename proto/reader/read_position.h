/* SPDX-License-Identifier: Apache-2.0
 *
 * A reader's position in one partition, with the leader epochs that show whether a log is
 * still the one that was read (KIP-320). Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { READ_EPOCHS_MAX = 6 };

/* Up to `end`, the log that was read has `epoch` or older ones; epoch 0: unknown. */
struct read_epoch {
    int64_t end;
    int32_t epoch;
};

struct read_position {
    int64_t offset; /* the next one to read */
    int32_t epoch;  /* no record before `offset` has a newer one; 0: unknown */
    /* The epochs before `epoch`, oldest first, for offsets from `known_from` on. */
    struct read_epoch older[READ_EPOCHS_MAX];
    size_t older_count;
    int64_t known_from;
    int64_t origin; /* the reader wants no record that was written before this one */
};

/* Of a reader that begins there. */
struct read_position read_position_at(int64_t offset);

/* Records of `epoch` were read up to `next`. Does nothing if the position is there
 * already. */
void read_position_advance(struct read_position *p, int64_t next, int32_t epoch);

/* The epoch of the record before `offset`, which is at most p->offset; 0: unknown. */
int32_t read_position_epoch_at(const struct read_position *p, int64_t offset);

/* The leader reports a divergence: of the epochs up to p->epoch, its newest is `epoch`
 * (0 or less: none), which ends at `end`. Goes back to where the two logs may be the
 * same. The next fetch confirms that, or leads further back. False if the epochs that
 * were read do not reach back far enough to compare: the position is then the first
 * record that the reader may have missed. */
bool read_position_rewind(struct read_position *p, int32_t epoch, int64_t end,
                          int64_t log_start);

/* What HTTP cursors and MQTT sessions store of a read_position. */
struct read_place {
    int64_t offset;
    int32_t epoch;
    /* The epoch that was read before `epoch`, and its end. If there is none (0),
     * `older_end` is the origin. */
    int32_t older_epoch;
    int64_t older_end;
    /* 1: `epoch` is that of a group's commit, and no leader has checked it yet. */
    int32_t unverified;
};

/* Of a reader that begins there. `epoch` is that of the record before, or 0. */
struct read_place read_place_at(int64_t offset, int32_t epoch);
struct read_position read_place_load(const struct read_place *place);
/* Clears `unverified`. */
void read_place_store(struct read_place *place, const struct read_position *at);
/* As read_position_advance. */
void read_place_advance(struct read_place *place, int64_t next, int32_t epoch);
