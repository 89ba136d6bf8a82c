/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/image_deletion.h"

#include "broker/core/metadata/image_topic.h"
#include "proto/base/mark.h"

#include <string.h>

bool image_has_deletion_settings(const struct image_broker *b,
                                 const struct deletion_settings *s)
{
    return b->has_settings && !b->must_restore_settings &&
           deletion_settings_equal(&b->settings, s);
}

/* False if there is no such cluster-wide setting, or its value makes no sense here. */
static bool image_find_cluster_value(const struct image *image, enum deletion_key key,
                                     int64_t *value)
{
    char why[160];

    for (size_t i = 0; i < image->setting_count; i++)
        if (strcmp(image->settings[i].key, deletion_key_name(key)) == 0)
            return !quantity_parse(deletion_key_quantity(key), image->settings[i].value,
                                   value, why);
    return false;
}

int64_t image_broker_deletion_value(const struct image *image,
                                    const struct image_broker *b, enum deletion_key key)
{
    int64_t value;

    if (b->settings.dynamic_set >> key & 1)
        return b->settings.dynamic[key];
    return image_find_cluster_value(image, key, &value) ? value
                                                        : b->settings.configured[key];
}

int64_t image_deletion_value(const struct image *image, const struct config *config,
                             int32_t node_id, enum deletion_key key)
{
    int64_t value = deletion_key_value(key, config);

    for (size_t i = 0; i < image->broker_count && !PLANT(60); i++) {
        const struct image_broker *b = &image->brokers[i];

        if (b->has_settings && (b->node_id != node_id || b->must_restore_settings))
            value = deletion_key_keep_more(key, value,
                                           image_broker_deletion_value(image, b, key));
    }
    return value;
}

int64_t image_topic_value(const struct image *image, const struct config *config,
                          int32_t node_id, const struct topic *topic, enum topic_key key)
{
    enum deletion_key deletion;

    return topic != NULL && (topic->config.set >> key & 1) == 0 &&
                   deletion_key_of_topic(key, &deletion)
               ? image_deletion_value(image, config, node_id, deletion)
               : topic_value(topic, &config->topic_defaults, key);
}

static bool deletion_value_is_valid(enum deletion_key key, int64_t value)
{
    return value >= deletion_key_quantity(key)->min &&
           value <= deletion_key_quantity(key)->max;
}

/* A later release may list more keys. */
bool deletion_settings_unpack(const Leat__Metadata__DeletionSettings *record,
                              struct deletion_settings *out)
{
    *out = (struct deletion_settings){0};
    if (record->n_configured < DELETION_KEYS || record->n_dynamic < DELETION_KEYS)
        return false;
    for (enum deletion_key key = 0; key < DELETION_KEYS; key++) {
        const bool is_dynamic = record->dynamic_set >> key & 1;

        if (!deletion_value_is_valid(key, record->configured[key]) ||
            (is_dynamic && !deletion_value_is_valid(key, record->dynamic[key])))
            return false;
        out->configured[key] = record->configured[key];
        out->dynamic[key] = is_dynamic ? record->dynamic[key] : 0;
        out->dynamic_set |= (uint32_t)is_dynamic << key;
    }
    return true;
}

Leat__Metadata__DeletionSettings deletion_settings_record(
    const struct deletion_settings *s, int32_t node_id, bool must_restore)
{
    Leat__Metadata__DeletionSettings record = LEAT__METADATA__DELETION_SETTINGS__INIT;

    record.node_id = node_id;
    record.configured = (int64_t *)(uintptr_t)s->configured;
    record.dynamic = (int64_t *)(uintptr_t)s->dynamic;
    record.n_configured = record.n_dynamic = DELETION_KEYS;
    record.dynamic_set = s->dynamic_set;
    record.must_restore = must_restore;
    return record;
}

enum status image_apply_deletion_settings(struct image *image,
                                          const Leat__Metadata__DeletionSettings *r)
{
    struct image_broker *b = image_broker(image, r->node_id);

    if (b == NULL || !deletion_settings_unpack(r, &b->settings))
        return STATUS_CORRUPT;
    b->has_settings = true;
    b->must_restore_settings = r->must_restore;
    return STATUS_OK;
}

void image_emit_deletion_settings(struct image_emission *s, const struct image_broker *b)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__DeletionSettings settings =
        deletion_settings_record(&b->settings, b->node_id, b->must_restore_settings);

    r.kind_case = LEAT__METADATA__RECORD__KIND_DELETION_SETTINGS;
    r.deletion_settings = &settings;
    if (b->has_settings)
        image_emit(s, &r);
}
