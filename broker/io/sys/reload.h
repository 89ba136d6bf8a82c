/* SPDX-License-Identifier: Apache-2.0
 *
 * Files that count while the broker runs: certificates, keys, the cluster's secret.
 * Whoever has read one at the start is told when to read it again: soon after it has
 * changed, or at once when an operator says so (SIGHUP). A change counts once the file
 * has stayed the same between two looks, so that nobody reads half of it.
 *
 * All of it happens on the main thread, where `again` may take its time: shards are given
 * the result, and keep what they had if the new file is bad. */
#pragma once

#include <event2/event.h>
#include <stddef.h>

struct reload;

typedef void reload_again(void *ctx);

/* Looks every `interval_ms`. */
struct reload *reload_new(struct event_base *base, int interval_ms);
void reload_free(struct reload *r); /* NULL is fine */

/* "" is no file, and nothing happens. Who has several files, such as a certificate and
 * its key, names each of them with the same `again` and `ctx`, and is called once for
 * all. */
void reload_watch(struct reload *r, const char *path, reload_again *again, void *ctx);

/* For a file that the broker writes: `again` is also called when it was removed. */
void reload_watch_output(struct reload *r, const char *path, reload_again *again,
                         void *ctx);

/* For what is not read from a file: `again` is called by reload_all only. */
void reload_watch_requests(struct reload *r, reload_again *again, void *ctx);
/* Reading the files of `ctx` failed for a reason that may pass, such as permissions or a
 * date. `retry` is called once, at the next look, unless `again` is called first. */
void reload_retry(struct reload *r, reload_again *retry, void *ctx);

/* Everybody reads again, whatever has changed. Returns how many files are watched. */
size_t reload_all(struct reload *r);
