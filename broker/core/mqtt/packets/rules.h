/* SPDX-License-Identifier: Apache-2.0
 *
 * The settings mqtt.rules ("sensors/+/temp=temperatures, alerts/#=alerts") and mqtt.acl
 * ("write=devices/%u/#, backend:read=#"). Pure. */
#pragma once

#include "proto/base/bytes.h"

#define MQTT_DEFAULT_TOPIC "mqtt"

/* False with a sentence. */
bool mqtt_rules_check(const char *rules, char why[static 160]);

/* The topic of the first rule whose filter matches, or the default one. `rules` has been
 * checked; the result points into it. */
struct bytes mqtt_rules_topic(const char *rules, struct bytes mqtt_topic);

/* Begins with the rules. */
struct mqtt_rules_walk {
    const char *rest;
};

/* The topics to which the rules may send names that `filter` matches; some may repeat. */
bool mqtt_rules_next_topic(struct mqtt_rules_walk *walk, struct bytes filter,
                           struct bytes *topic);

struct mqtt_identity {
    struct bytes user; /* without "User:" */
    struct bytes client_id;
    bool is_secondary; /* another user has reserved the id: %c applies only beside %u */
};

/* False with a sentence. */
bool mqtt_acl_check(const char *acl, char why[static 160]);
/* Whether one rule of a checked `acl` covers the valid filter or name, or there is none.
 */
bool mqtt_acl_allows(const char *acl, const struct mqtt_identity *who, bool writes,
                     struct bytes filter);
