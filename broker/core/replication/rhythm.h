/* SPDX-License-Identifier: Apache-2.0
 *
 * When a follower asks for more. Usually at once: what is new then comes while its disk
 * writes, and what the disk has is acknowledged by itself. But a producer that waits for
 * each acknowledgement sends nothing before this one, so there is nothing to come yet:
 * then the next fetch leaves when the disk has written, and tells so, too. That is one
 * message instead of two, with its answer, for each record and follower.
 *
 * Who writes alone shows in the answers: they bring one small batch each. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct rhythm {
    int crowded; /* answers for which more than one producer is expected */
    int64_t
        until_ms; /* the next fetch waits for the disk, but not longer; 0: it does not */
};

extern uint32_t RHYTHM_SMALL; /* bytes */

/* An answer brought so many batches (or more), of so many bytes together. */
void rhythm_came(struct rhythm *r, int batches, size_t bytes, int64_t now_ms);
/* Something of it is on disk. */
void rhythm_durable(struct rhythm *r);
/* The next fetch waits. */
bool rhythm_waits(const struct rhythm *r, int64_t now_ms);
