/* SPDX-License-Identifier: Apache-2.0
 *
 * One fetch with read_committed, from a leader or a follower. The oracle checks which
 * batches a client would take and skip. */
#pragma once

#include "broker/core/records/participant.h"
#include "tests/sim/client.h"

struct committed_read {
    struct client *client;
    void (*done)(struct committed_read *r);
    int64_t offset; /* advances past what was read or trimmed; an error leaves it */
    struct participant at;
    struct ask ask;
};

/* `client`, `done` and `offset` are set, and the client knows the topic. */
void committed_read_start(struct committed_read *r, int topic, int32_t partition);
