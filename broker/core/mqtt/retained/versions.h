/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps an older message from replacing a newer one of its MQTT topic.
 *
 * Records of one partition are ordered by their offsets, and a record in its key's
 * present partition is the newest. Other records go by their timestamps.
 *
 * A will is dropped, by the coordinator's clock, if another session has published on its
 * MQTT topic since the will's connection ended, and
 *   1. has the same will: the device has returned with another client id; or
 *   2. both messages are retained. Wills and a bridge's copies do not count.
 * A birth, which is a message on its publisher's will topic, counts from that
 * connection's last input on.
 *
 * The table has the versions that are applied. This file adds those that are admitted or
 * read but not applied yet, recent removals, and recent births. Only a coordinator has
 * them. */
#pragma once

#include "broker/core/mqtt/sessions/table.h"

/* Of one topic. Zero is empty. */
struct mqtt_versions {
    struct map by_name;
};

void mqtt_versions_release(struct mqtt_versions *all);

/* An ADMIT request: sets `is_will_outdated` or `must_wait`, or else notes its messages. A
 * will and another client's message for the same name are not stored at the same time,
 * because the log could order them either way. */
void mqtt_versions_admit(struct mqtt_versions *all, const struct mqtt_retained_topic *t,
                         const Leat__MqttRetainedRequest *q, struct instant now,
                         Leat__MqttRetainedResponse *a);

/* The version of a retained record, which is no longer waited for. `*client_id` is the
 * beginning of its publisher's id, or NULL; it is valid until the next call. */
struct retained_version mqtt_versions_identify(struct mqtt_versions *all,
                                               const struct mqtt_retained_topic *t,
                                               int32_t partition, const struct batch *b,
                                               const struct record *r, struct instant now,
                                               const char **client_id);

/* Whether the name has a newer version than `v`. `home` is its key's present partition,
 * which decides nothing for what is restored: partitions are restored in any order. */
bool mqtt_versions_have_newer(const struct mqtt_versions *all,
                              const struct mqtt_retained_topic *t, struct bytes name,
                              const struct retained_version *v, int32_t home,
                              bool is_restored);

/* `change` replaces its name's version, and is applied as the change with that number. */
void mqtt_versions_put(struct mqtt_versions *all, const struct mqtt_retained *change,
                       uint64_t number, int64_t now_ms);

/* Forgets what the table has, now that the changes up to `applied` are there. */
void mqtt_versions_expire(struct mqtt_versions *all, uint64_t applied, int64_t now_ms);
/* Until then further names are not noted. */
bool mqtt_versions_are_many(const struct mqtt_versions *all);
