/* SPDX-License-Identifier: Apache-2.0
 *
 * One look at a cluster's health, for status, problems, check and wait. The controller's
 * list of problems is completed by asking every broker directly, in parallel: a broker
 * that cannot register has no other way to report, and only a client can tell whether an
 * advertised address is reachable for it. */
#pragma once

#include "tools/leat/cli/session.h"

struct survey_probe;

enum { SURVEY_ADDRESS_MAX = 300, SURVEY_VERDICT_MAX = 200 };

struct survey {
    leat_reply *brokers; /* leat_broker_row */
    leat_cluster_health health;
    leat_problem_row *problems; /* the most severe first */
    size_t problem_count;
    uint64_t unlisted;
    int failure; /* libleat's code */

    /* Private: what the rows point into. */
    leat_reply *listed;
    struct survey_probe *probes;
    size_t probe_count;
};

/* Asks the controller, or any broker while there is none. Prints nothing. On LEAT_OK
 * survey_release must follow. */
int survey_open(struct survey *s, leat_client *client, int timeout_ms, leat_error *error);
/* Once, after survey_open: asks each broker directly, for two seconds at most, and tells
 * the controller if the set of unreachable addresses has changed. If survey_open found no
 * controller and another broker has one, that broker's view replaces the first. */
void survey_probe_brokers(struct survey *s, struct session *session, int timeout_ms);
void survey_release(struct survey *s);

/* Both steps. An exit code; it prints its own errors. After a failure only `failure` is
 * set. */
int survey_take(struct survey *s, struct invocation *i);

/* That broker answered survey_probe_brokers. */
bool survey_has_reached(const struct survey *s, int32_t node_id);
bool problem_is_warning(const leat_problem_row *row);
/* There is a controller, and every partition has a leader. */
bool survey_is_serving(const struct survey *s);
/* It also survives the next failure that its replication promises to survive. */
bool survey_is_healthy(const struct survey *s);
/* As if there were no problem of that kind. */
bool survey_is_healthy_but_for(const struct survey *s, const char *kind);
/* "healthy", "degraded" or "unhealthy". */
const char *survey_state(const struct survey *s);
/* "3 topics, 18 partitions, 0 without a leader, 0 under-replicated". */
const char *survey_counts(const struct survey *s, char out[static SURVEY_VERDICT_MAX]);
/* As bootstrap.servers takes it. */
void survey_format_address(char out[static SURVEY_ADDRESS_MAX], const char *host,
                           uint16_t port);
/* Takes the first address of such a list, and moves `*list` past it. False at its end. */
bool survey_next_address(const char **list, char out[static SURVEY_ADDRESS_MAX]);

/* problems.c: "place: what is wrong" in `out`; and one indented line for each problem. */
const char *problem_headline(const leat_problem_row *row, char *out, size_t size);
void problems_print(const struct survey *s);
/* cluster.c: the line that begins with "healthy", "degraded" or "unhealthy". */
void survey_print_verdict(const struct survey *s);
