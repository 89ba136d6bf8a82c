/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT topic names and filters. Pure. */
#pragma once

#include "proto/base/bytes.h"

/* Takes a level off the front; `rest->data` is NULL after the last one. */
struct bytes mqtt_next_level(struct bytes *rest);
bool mqtt_level_is(struct bytes level, uint8_t wildcard);

/* Text that is not empty, without wildcards. */
bool mqtt_name_is_valid(struct bytes name);
bool mqtt_filter_is_valid(struct bytes filter);

/* The following take valid ones. */

/* Whether `filter` matches all that `other` does; a name is a filter too. */
bool mqtt_filter_covers(struct bytes filter, struct bytes other);
/* Whether some name matches both. */
bool mqtt_filters_intersect(struct bytes a, struct bytes b);
/* All names that it matches begin with this. */
struct bytes mqtt_filter_prefix(struct bytes filter);
