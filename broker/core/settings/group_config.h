/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings of one consumer group, by Kafka's names. Each overrides a setting of the
 * broker, and has that one's range. */
#pragma once

#include "broker/core/settings/config.h"

enum group_key {
    GROUP_KEY_ASSIGNMENT_INTERVAL,
    GROUP_KEY_HEARTBEAT,
    GROUP_KEY_SESSION,
    GROUP_KEY_COUNT
};

struct group_key_row {
    const char *name;
    enum config_key fallback;
};

struct group_config {
    unsigned set; /* a bit for each key */
    int64_t value[GROUP_KEY_COUNT];
};

const struct group_key_row *group_key_row(enum group_key key);
bool group_key_find(const char *name, enum group_key *out);

/* `own` may be NULL in both. */
bool group_config_has(const struct group_config *own, enum group_key key);
int64_t group_config_get(const struct group_config *own, const struct config *broker,
                         enum group_key key);
