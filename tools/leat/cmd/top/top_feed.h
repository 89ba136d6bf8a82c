/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads overviews on a thread with a client of its own, so that the screen of `leat top`
 * answers keys while brokers do not. It retries until it is stopped, and prints nothing
 * once it has started. */
#pragma once

#include "tools/leat/cmd/top/overview.h"

struct top_feed;

struct top_feed_state {
    const struct overview *overview; /* the one to show, never empty; NULL: none yet */
    const char *failure;             /* of the last attempt; NULL if it succeeded */
    int64_t age_ms;                  /* of the overview, or of the feed without one */
    int64_t busy_ms;                 /* how long the current attempt has taken */
};

/* May ask for a password. NULL with the error printed. */
struct top_feed *top_feed_start(struct invocation *i, int interval_ms);
/* Frees the feed. False if its thread still waits for a broker: nothing is freed, and
 * the process must end with _exit. */
bool top_feed_stop(struct top_feed *f);

/* Readable from the end of an attempt until the next top_feed_lock. */
int top_feed_fd(const struct top_feed *f);
/* The state is valid until top_feed_unlock. */
struct top_feed_state top_feed_lock(struct top_feed *f);
void top_feed_unlock(struct top_feed *f);
