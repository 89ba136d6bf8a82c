/* SPDX-License-Identifier: Apache-2.0
 *
 * The setting `controllers` as the next start would read it. A broker with an empty disk
 * finds its cluster only through that list, and founds another if it names nobody else.
 * The main thread reads it again when the configuration file changes; shard 0 compares it
 * with the voters. */
#pragma once

struct controllers_watch;
struct node;
struct options;
struct reload;

/* `options` and the result must outlive `reload`. */
struct controllers_watch *controllers_watch_new(const struct options *options,
                                                struct reload *reload);
void controllers_watch_free(struct controllers_watch *w);

/* On shard 0: begins and ends the problem controllers_outdated. NULL is fine. */
void controllers_watch_update_problem(struct controllers_watch *w, struct node *n);
