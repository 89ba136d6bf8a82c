/* SPDX-License-Identifier: Apache-2.0
 *
 * The MQTT sessions and retained messages of a backup, between the cluster and the file.
 */
#pragma once

#include "tools/leat/backup/calls.h"
#include "tools/leat/backup/spool.h"
#include "tools/leat/output/output.h"

enum { MQTT_STATE_TEXT = 96 };

struct mqtt_counts {
    size_t sessions, retained;
};

/* Zeroed, it is empty. */
struct mqtt_state {
    struct spool sessions; /* each entry is an MqttSessionInfo */
    struct spool retained; /* an MqttRetainedExportResponse, with its topic */
};

void mqtt_state_release(struct mqtt_state *s);
/* Prints why a spool has failed, if one has, and returns the exit code. */
int mqtt_state_check(const struct mqtt_state *s, const struct output *o);
/* The call has failed because of a broker's release or the cluster's feature level. */
bool mqtt_call_is_unsupported(const struct backup_call *call);
/* "2 MQTT sessions and 1 retained message" */
const char *mqtt_counts_text(struct mqtt_counts counts, char out[static MQTT_STATE_TEXT]);
