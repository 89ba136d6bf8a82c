/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the files of a broker that joins a running cluster: a configuration with the
 * settings of a running broker, and its certificate if the cluster encrypts. */
#pragma once

#include "tools/leat/setup/cluster_format.h"
#include "tools/leat/output/output.h"

struct broker_template {
    const leat_reply *settings;       /* leat_config_describe of a running broker, */
    const leat_reply *topic_defaults; /* and of its LEAT_TOPIC_OPTIONS */
    const char *cluster_id;
    const char *controllers;
    const char *secret_path; /* on the brokers' hosts */
    const char *out;         /* existing directory for the files, absolute */
};

/* A setting of the running broker; "" if it has none of that name. */
const char *broker_template_get(const struct broker_template *t, const char *key);

/* Writes OUT/node-ID.conf, with the settings of -c in place of the template's, and with
 * --authority node-ID.crt and node-ID.key. A broker on a loopback address gets its data
 * directory in OUT, and an http.listen of its own. False with a message. */
bool broker_config_write(struct invocation *i, const struct broker_template *t,
                         const struct member *m);
