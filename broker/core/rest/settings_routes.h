/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings in requests and responses, for topics and brokers. False: the call has failed.
 */
#pragma once

#include "broker/core/rest/document.h"

struct config_changes {
    Leat__ConfigEntry **set;
    char **unset;
    size_t set_count, unset_count;
};

/* The changes borrow from `config`, which may be NULL. */
bool settings_read_changes(struct rest_call *c, json_t *config,
                           struct config_changes *out);
/* Responds with the answer to DESCRIBE_CONFIG. */
void settings_on_described(struct gateway_call *g, struct gateway_step *s);
