/* SPDX-License-Identifier: Apache-2.0
 *
 * What the makers of changes have in common: refusing with a sentence, and the settings
 * of one topic while a request works on them. */
#pragma once

#include "broker/core/metadata/change.h"

enum status change_refuse(struct change *c, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

struct settings {
    const struct topic *topic; /* as it is; NULL: it is only being created */
    const struct change_rules *rules;
    int level;                   /* in force: nobody may meet a value that is above it */
    int32_t cluster_min_in_sync; /* min_in_sync_of_cluster */
    struct uuid id;
    struct topic_config config; /* as the request leaves it */
    uint64_t touched;           /* keys that it has named: once is enough */
};

struct settings settings_of(const struct image *image, const struct topic *topic,
                            const struct change_rules *rules, struct uuid id);
STATUS_MUST_CHECK enum status settings_set(struct change *c, struct settings *s,
                                           size_t count, Leat__ConfigEntry *const *set);
STATUS_MUST_CHECK enum status settings_unset(struct change *c, struct settings *s,
                                             size_t count, char *const *keys);
/* Put items into lists (those that are not there yet), or take them out. */
STATUS_MUST_CHECK enum status settings_edit(struct change *c, struct settings *s,
                                            size_t count, Leat__ConfigEntry *const *items,
                                            bool put);
/* Everything that was not named goes back to its default. */
STATUS_MUST_CHECK enum status settings_replace(struct change *c, struct settings *s);
/* Do they make sense together, on a topic of so many replicas? */
STATUS_MUST_CHECK enum status settings_finish(struct change *c, const struct settings *s,
                                              int32_t replication);
