/* SPDX-License-Identifier: Apache-2.0
 *
 * Who this broker is on encrypted connections, and whom it trusts: its certificate, the
 * key and the authorities that the settings ssl.... name. They are read when the broker
 * starts, and again when their files have changed; what is read then is checked as at the
 * start, and if it is not good, the old ones go on, the log says why, and they are read
 * again at every look until they are good. Connections keep those with which they began.
 *
 * The main thread reads and looks; each shard takes what is newest for its own new
 * connections, without a lock. */
#pragma once

#include "proto/tls/context.h"
#include "proto/tls/principal.h"

struct certificates;
struct config;
struct node;
struct reload;

/* For so many threads: the shards, and the main one after them. OK with `*out` NULL: the
 * settings ask for none. INVALID_CONFIG with a sentence in `why`. */
STATUS_MUST_CHECK enum status certificates_new(struct certificates **out,
                                               const struct config *config,
                                               unsigned threads, int64_t wall_ms,
                                               char why[static TLS_WHY]);
/* All shards have ended. NULL is fine. */
void certificates_free(struct certificates *c);

/* On the main thread: read them again; what is wrong with them is in the log. */
void certificates_renew(struct certificates *c, int64_t wall_ms);
/* Do so whenever their files change. NULL is fine. */
void certificates_watch(struct certificates *c, struct reload *reload);

/* On that thread: for its next connection. Borrowed until the next call. */
struct tls_context *certificates_of(struct certificates *c, unsigned thread,
                                    enum tls_side side);

/* From any thread: grows with each renewal. A context that certificates_of returns after
 * this call is at least that new. */
unsigned certificates_generation(const struct certificates *c);

/* Whom the subject of a client's certificate makes it (principal.h); from any thread. */
const struct principal_rules *certificates_rules(const struct certificates *c);

/* From any thread: whole days until the first certificate of our own expires. */
int64_t certificates_days_left(const struct certificates *c, int64_t wall_ms);

/* On the node's thread, now and then: updates the problems of certificate_problems.h.
 * NULL is fine. */
void certificates_mind(struct certificates *c, struct node *n, int64_t wall_ms);
