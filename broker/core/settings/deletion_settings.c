/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/deletion_settings.h"

#include <string.h>

enum keep_rule {
    KEEP_LIMIT = 1,   /* the larger one; -1 is no limit */
    KEEP_COMMON_BITS, /* each bit allows a way of deleting */
};

static const struct deletion_key_row {
    enum topic_key topic_key;   /* TOPIC_KEY_COUNT: it is not one, */
    enum config_key config_key; /* but this */
    enum keep_rule rule;
} rows[DELETION_KEYS] = {
#define KEYS_TOPIC(id)                   TOPIC_KEY_##id, CONFIG_COUNT
#define KEYS_CONFIG(id)                  TOPIC_KEY_COUNT, CONFIG_##id
#define DELETION_SETTING(kind, id, rule) {KEYS_##kind(id), KEEP_##rule},
#include "broker/core/settings/deletion_settings.def"
#undef DELETION_SETTING
#undef KEYS_CONFIG
#undef KEYS_TOPIC
};

static bool deletion_key_is_of_topics(enum deletion_key key)
{
    return rows[key].topic_key != TOPIC_KEY_COUNT;
}

const char *deletion_key_name(enum deletion_key key)
{
    return deletion_key_is_of_topics(key) ? topic_key_row(rows[key].topic_key)->name
                                          : config_row(rows[key].config_key)->name;
}

const struct quantity *deletion_key_quantity(enum deletion_key key)
{
    return deletion_key_is_of_topics(key) ? &topic_key_row(rows[key].topic_key)->quantity
                                          : &config_row(rows[key].config_key)->quantity;
}

bool deletion_key_of_topic(enum topic_key topic_key, enum deletion_key *out)
{
    for (*out = 0; *out < DELETION_KEYS; (*out)++)
        if (rows[*out].topic_key == topic_key)
            return true;
    return false;
}

int64_t deletion_key_keep_more(enum deletion_key key, int64_t a, int64_t b)
{
    if (rows[key].rule == KEEP_COMMON_BITS)
        return a & b;
    return a < 0 || (b >= 0 && a > b) ? a : b;
}

int64_t deletion_key_value(enum deletion_key key, const struct config *config)
{
    static const struct topic_config unset;

    return deletion_key_is_of_topics(key)
               ? topic_config_get(&unset, &config->topic_defaults, rows[key].topic_key)
               : config_number(config, rows[key].config_key);
}

struct deletion_settings deletion_settings_of(const struct config *config)
{
    struct deletion_settings s = {0};

    for (enum deletion_key key = 0; key < DELETION_KEYS; key++) {
        const struct deletion_key_row *row = &rows[key];
        const bool is_of_topics = deletion_key_is_of_topics(key);

        s.configured[key] = is_of_topics
                                ? config->topics_started.config.value[row->topic_key]
                                : config->started[row->config_key].number;
        if ((is_of_topics
                 ? config->topic_origins[row->topic_key]
                 : config->values[row->config_key].origin) != CONFIG_FROM_DYNAMIC)
            continue;
        s.dynamic[key] = deletion_key_value(key, config);
        s.dynamic_set |= UINT32_C(1) << key;
    }
    return s;
}

enum status deletion_settings_restore(const struct deletion_settings *s,
                                      struct config *config)
{
    enum status st = STATUS_OK;

    for (enum deletion_key key = 0; key < DELETION_KEYS && !st; key++) {
        const struct bytes name = bytes_of(deletion_key_name(key));
        char value[96], why[160];

        if ((s->dynamic_set >> key & 1) == 0) {
            st = config_unset_dynamic(config, name, why);
            continue;
        }
        quantity_format(deletion_key_quantity(key), s->dynamic[key], value, sizeof value);
        st = config_set(config, name, value, CONFIG_FROM_DYNAMIC, why);
    }
    return st;
}

bool deletion_settings_equal(const struct deletion_settings *a,
                             const struct deletion_settings *b)
{
    return a->dynamic_set == b->dynamic_set &&
           memcmp(a->configured, b->configured, sizeof a->configured) == 0 &&
           memcmp(a->dynamic, b->dynamic, sizeof a->dynamic) == 0;
}
