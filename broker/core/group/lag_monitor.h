/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds lagging groups on the coordinator. For each group it samples the
 * ends of partitions with a committed offset, as read_committed consumers see them and
 * without trailing markers. A group that has not committed up to a sample after
 * group.lag.warning.ms lags, until it reaches a sample in time. This depends neither on
 * the rate of records nor on their timestamps.
 *
 * A consumer that starts at the end may commit nothing until a record arrives. So in the
 * other partitions of its assigned topics, only records count whose timestamps are from
 * after the monitor first saw it with these topics. A group without any offset may not
 * want to commit, and is left out.
 *
 * A tick asks about a bounded number of partitions. A sample of a large group covers a
 * part of its partitions: those that lagged, and then others in turn.
 *
 * Each coordinator has one, on its shard. Free it after the wire has ended all calls. */
#pragma once

struct coordinator;
struct lag_monitor;
struct node;

/* Runs inside lag_monitor_tick, also without a change. `detail` says how far the group
 * lags; NULL: it does not. */
typedef void lag_report_cb(struct node *n, const char *group, const char *detail);

struct lag_monitor *lag_monitor_new(struct node *n, const struct coordinator *c,
                                    lag_report_cb *report);
void lag_monitor_free(struct lag_monitor *m);
/* Once a second. */
void lag_monitor_tick(struct lag_monitor *m);
