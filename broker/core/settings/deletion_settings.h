/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * The settings that remove data (deletion_settings.def). Each broker has its own values,
 * but the cluster applies the one that keeps most (metadata/image_deletion.h). */
#pragma once

#include "broker/core/settings/config.h"

enum deletion_key {
#define DELETION_SETTING(kind, id, rule) DELETION_KEY_##id,
#include "broker/core/settings/deletion_settings.def"
#undef DELETION_SETTING
    DELETION_KEYS
};

/* One broker's. Cluster-wide settings rank between the two layers. */
struct deletion_settings {
    int64_t configured[DELETION_KEYS]; /* by its defaults, file, environment and flags */
    int64_t dynamic[DELETION_KEYS];    /* by its dynamic.conf; 0 where that has none */
    uint32_t dynamic_set;              /* a bit for each key */
};

const char *deletion_key_name(enum deletion_key key);
const struct quantity *deletion_key_quantity(enum deletion_key key);
/* False if that setting of topics removes no data. */
bool deletion_key_of_topic(enum topic_key topic_key, enum deletion_key *out);
/* A value that keeps at least as much as both. */
int64_t deletion_key_keep_more(enum deletion_key key, int64_t a, int64_t b);
/* This broker's own value, from whichever layer. On any shard. */
int64_t deletion_key_value(enum deletion_key key, const struct config *config);

/* These two run on shard 0. */
struct deletion_settings deletion_settings_of(const struct config *config);
/* Makes the dynamic layer of `config` that of `s`. */
STATUS_MUST_CHECK enum status deletion_settings_restore(const struct deletion_settings *s,
                                                        struct config *config);

bool deletion_settings_equal(const struct deletion_settings *a,
                             const struct deletion_settings *b);
