/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a late will from replacing what the same device has since retained under another
 * client id. A record does not name its client, and its timestamp is from another
 * broker's clock. So the coordinator notes the client and the time when it admits a
 * message, and finds them again by the record's producer. A message of unknown origin
 * outdates no will. */
#pragma once

#include "broker/core/mqtt/sessions/table.h"

/* The connections with a will that have recently published retained messages to one
 * topic. Zero is empty. */
struct mqtt_admissions {
    struct map by_producer;
};

void mqtt_admissions_release(struct mqtt_admissions *all);
/* Notes an ADMIT request, and marks the messages of `t` that it will replace. */
void mqtt_admissions_add(struct mqtt_admissions *all, struct mqtt_retained_topic *t,
                         const Leat__MqttRetainedRequest *q, struct instant now);
/* Forgets those whose publish has ended by now (mono). */
void mqtt_admissions_expire(struct mqtt_admissions *all, int64_t now_ms);
struct mqtt_origin mqtt_admissions_origin(const struct mqtt_admissions *all,
                                          const struct batch *b);
/* Sets `is_will_outdated` and `has_pending_update` for the ADMIT request of a will. */
void mqtt_admissions_check_will(const struct mqtt_retained_topic *t,
                                const Leat__MqttRetainedRequest *q, struct instant now,
                                Leat__MqttRetainedResponse *a);
