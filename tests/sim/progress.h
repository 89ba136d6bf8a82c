/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks of progress and cost. Storage repairs its own hints and retries its own work, so
 * a fault there may lose nothing and show only as work that is never done, work that is
 * done again, or a false warning (L6, S24, S25). */
#pragma once

#include "tests/sim/oracle.h"

struct progress;

/* Looks at the brokers once a second from now on. Lives as long as the world. */
struct progress *progress_new(struct world *w, struct oracle *o,
                              struct sim_broker *brokers, const struct swarm *s);

/* The broker is about to open its disk. */
void progress_starting(struct progress *p, struct sim_broker *b);
void progress_logged(struct progress *p, const struct sim_broker *b, int level,
                     const char *event, const char *text);

/* Some log was due for compaction at the last look. */
bool progress_awaits_compaction(const struct progress *p);
