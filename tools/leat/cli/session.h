/* SPDX-License-Identifier: Apache-2.0
 *
 * Where this run of the tool talks to: brokers, time-out and client settings, each from
 * the first of: flag, -X key=value, environment, profile, built-in. The client is opened
 * when the first command needs it. */
#pragma once

#include "tools/leat/cli/command.h"
#include "tools/leat/output/output.h"

struct session;

/* Resolve the settings. EXIT_USAGE with a message printed when one of them is wrong. */
int session_open(struct session **out, struct invocation *i);
void session_close(struct session *s);

/* What this command would rather have, unless somebody has said otherwise. Before the
 * first session_client. */
void session_prefer(struct session *s, const char *key, const char *value);

/* The client, opened at first use; NULL with the error printed. From now on a broker has
 * to answer in time (reach.h). */
leat_client *session_client(struct session *s);
/* The same for those who have nothing to ask yet: the first record may come tomorrow. */
leat_client *session_idle_client(struct session *s);
/* Another client, which the caller closes. It logs nothing, and does not end the command
 * if no broker answers. `brokers` NULL: the session's. NULL with the error printed. */
leat_client *session_open_silent_client(struct session *s, const char *brokers);
/* A configuration for a producer or consumer: the session's, to be set further and freed
 * by the caller; NULL with the error printed. */
leat_conf *session_conf(struct session *s);
/* Whether -X gave `key` another value than `value`. */
bool session_set_differs(const struct session *s, const char *key, const char *value);
/* leat_conf_set for a value that a flag decides; warns once if -X gave another one. */
int session_override(struct session *s, leat_conf *conf, const char *key,
                     const char *value, leat_error *error);
int session_timeout_ms(const struct session *s);
/* The time-out if the user has set one, else `fallback_ms`. */
int session_timeout_or(const struct session *s, int fallback_ms);
/* How long to wait for brokers that were there before and may come back: as long as
 * somebody has set with --timeout, else two minutes. */
int session_patience_ms(const struct session *s);
/* For commands that do the same for one thing after the other: false, having said what is
 * not tried any more, if the last one failed after all of its time. */
bool session_goes_on(const struct invocation *i, unsigned next, int code,
                     int64_t began_ms);
/* For work that brokers do bit by bit, with how much is done by now. False, having said
 * so, once nothing was added for as long as somebody has set with --timeout; without a
 * word from anybody the library's own limits hold. */
bool session_has_patience(struct session *s, uint64_t done);
const char *session_brokers(const struct session *s);
enum { SESSION_CLUSTER_BYTES = 400 };
/* For people: "the cluster at a:9092 (from LEAT_BROKERS)". */
const char *session_cluster(const struct session *s,
                            char out[static SESSION_CLUSTER_BYTES]);
/* The value of a setting from any origin, or NULL. */
const char *session_setting(const struct session *s, const char *key);
/* Each setting with its value and where it came from: `leat profile show --origin`. */
void session_each(const struct session *s,
                  void (*each)(void *to, const char *key, const char *value,
                               const char *origin),
                  void *to);

/* SIGINT and SIGTERM set this; long commands look at it and wind up. A second signal ends
 * the process at once. */
bool session_interrupted(void);
/* Called (from the signal handler) when it happens: for waking a consumer. */
void session_on_interrupt(void (*wake)(void));
