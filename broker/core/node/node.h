/* SPDX-License-Identifier: Apache-2.0
 *
 * A node is the broker as one shard sees it: the partitions that the shard owns, an image
 * of the cluster's metadata, and, on shard 0, the metadata quorum's log and the groups.
 * It is single-threaded and knows neither clocks nor sockets: requests, errands,
 * completions and time come in through these calls, answers and errands leave through the
 * wire.
 *
 * A turn of the shell's loop: requests and completions in any number, then node_turn_end
 * once (which starts the group commit), then sleep until node_deadline at the latest. */
#pragma once

#include "broker/core/node/hold.h"
#include "broker/core/shard/options.h"
#include "broker/core/shard/request.h"

struct image;
struct store;

/* Open the shard's store and, on shard 0, the metadata and the groups. store_recover has
 * run. `source` is shard 0's image, for the others to begin with; NULL on shard 0.
 * Synchronous, at start. */
STATUS_MUST_CHECK enum status node_open(struct node **out, const struct node_options *o,
                                        const struct image *source, struct instant now,
                                        char why[static 256]);

/* Shard 0: ask the controller to take this broker's leaderships away before it stops;
 * node_may_stop is true once it has, or if nobody could take them. */
void node_leave(struct node *n, struct instant now);
bool node_may_stop(const struct node *n);

/* Shard 0: this broker is registered, active and knows its metadata; if not, `why` says
 * what is missing and what to do. */
bool node_is_ready(const struct node *n, char why[static 160]);

/* Any shard: it has known the cluster's metadata since the start, users among them. */
bool node_knows(const struct node *n);

/* Shard 0: each replica here was in sync, or had no leader, at one moment since the
 * broker became ready. Stays true. `why` is for while it is ready. */
bool node_has_caught_up(const struct node *n, char why[static 160]);

/* Shard 0: the data directory has seen no election and holds no metadata or topic. */
bool node_is_unused(const struct node *n);

/* Shard 0: that one has not answered for a session. Never shard 0 itself. */
bool node_shard_hangs(const struct node *n, unsigned shard);

/* Answer what is parked with SHUTTING_DOWN; no more requests may come. */
void node_stop(struct node *n, struct instant now);
/* Flush, checkpoint, close. All errands must have come home. */
STATUS_MUST_CHECK enum status node_close(struct node *n);

/* From now on this shard writes the format; see on_format. */
void node_raise_format(struct node *n, unsigned format);

const struct image *node_image(const struct node *n);
struct store *node_store(const struct node *n);

/* A request arrived; its answer may leave inside this call or much later. */
void node_request(struct node *n, struct request *r, struct instant now);

/* Connections went away while requests are parked: nothing to tell the node, it answers
 * them all the same and the wire drops the answers. */

/* The time is now: before completions that reach the node by other ways than these. */
void node_clock(struct node *n, struct instant now);

/* End of the loop turn: run what became possible, start the group commit. */
void node_turn_end(struct node *n, struct instant now);

/* Before it, optionally: holds the commit back if that pays (hold.h). Returns the time by
 * which another turn must end, on the clock of `now_us`; 0: nothing is held back. */
int64_t node_hold(struct node *n, struct commit_hold *h, int64_t now_us);

/* See store_has_backlog. */
bool node_has_backlog(const struct node *n);

/* Time has passed: deadlines of parked requests, sessions, retention. */
void node_tick(struct node *n, struct instant now);
/* The next moment (mono_ms) at which node_tick has something to do. */
int64_t node_deadline(const struct node *n);
