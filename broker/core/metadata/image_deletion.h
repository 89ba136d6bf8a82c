/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * The value in force of each setting that removes data. From LEVEL_OF_DELETION_SETTINGS
 * on every broker's values are metadata, and the one that keeps most applies on all
 * brokers. A broker counts until it is removed from the cluster, also while it is down.
 */
#pragma once

#include "broker/core/metadata/image.h"
#include "proto/rpc/metadata.pb-c.h"

/* The metadata has exactly these settings of `b`, and it need not restore any. */
bool image_has_deletion_settings(const struct image_broker *b,
                                 const struct deletion_settings *s);

/* What `b`, which has settings, would apply by itself. */
int64_t image_broker_deletion_value(const struct image *image,
                                    const struct image_broker *b, enum deletion_key key);

/* The value in force. `config` is that of the broker that asks, `node_id`; it is newer
 * than what the metadata says of that broker. */
int64_t image_deletion_value(const struct image *image, const struct config *config,
                             int32_t node_id, enum deletion_key key);
/* The same for any numeric setting of a topic, whose own value comes first. */
int64_t image_topic_value(const struct image *image, const struct config *config,
                          int32_t node_id, const struct topic *topic, enum topic_key key);

/* False if the record's values are missing or out of range. */
bool deletion_settings_unpack(const Leat__Metadata__DeletionSettings *record,
                              struct deletion_settings *out);
/* The record points into `s`. */
Leat__Metadata__DeletionSettings deletion_settings_record(
    const struct deletion_settings *s, int32_t node_id, bool must_restore);
