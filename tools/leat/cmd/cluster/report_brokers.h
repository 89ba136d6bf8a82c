/* SPDX-License-Identifier: Apache-2.0
 *
 * What only each broker can tell for `leat cluster report`: its settings, metrics and
 * log. Every known address is asked directly, so that a broker without a controller, or
 * one that never joined, is included. */
#pragma once

#include "tools/leat/cmd/top/overview.h"

struct report_broker {
    char address[SURVEY_ADDRESS_MAX];
    int32_t node_id;                    /* -1: not known */
    leat_reply *settings, *diagnostics; /* NULL: see the error */
    leat_error settings_error, diagnostics_error;
};

struct report_brokers {
    struct report_broker *list; /* by id, each broker once */
    size_t count;
};

/* Asks the cluster's brokers and the session's addresses in parallel, each for at most
 * twice the session's time-out. report_brokers_release must follow. */
void report_brokers_read(struct report_brokers *out, struct session *session,
                         const struct overview *o, uint32_t log_lines);
void report_brokers_release(struct report_brokers *brokers);
