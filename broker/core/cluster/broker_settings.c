/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * The controller keeps each broker's deletion settings in the metadata
 * (metadata/image_deletion.h). */
#include "broker/core/cluster/controller_inner.h"

#include "broker/core/metadata/image_deletion.h"
#include "broker/core/settings/levels.h"

/* False if the heartbeat has none that are valid and new. */
static bool heartbeat_read_settings(const struct controller *c,
                                    const Leat__BrokerHeartbeatRequest *q,
                                    struct deletion_settings *out)
{
    const struct image_broker *b = image_broker(c->o.image, q->node_id);
    Leat__Metadata__DeletionSettings *record;
    bool is_valid;

    if (c->o.image->level < LEVEL_OF_DELETION_SETTINGS || q->deletion_settings.len == 0)
        return false;
    record = leat__metadata__deletion_settings__unpack(NULL, q->deletion_settings.len,
                                                       q->deletion_settings.data);
    is_valid = record != NULL && deletion_settings_unpack(record, out);
    leat__metadata__deletion_settings__free_unpacked(record, NULL);
    return is_valid && !image_has_deletion_settings(b, out);
}

bool heartbeat_has_new_settings(const struct controller *c,
                                const Leat__BrokerHeartbeatRequest *q)
{
    struct deletion_settings settings;

    return heartbeat_read_settings(c, q, &settings);
}

void heartbeat_record_settings(const struct controller *c, struct change *change,
                               const Leat__BrokerHeartbeatRequest *q)
{
    struct deletion_settings settings;

    if (heartbeat_read_settings(c, q, &settings))
        change_deletion_settings(change, q->node_id, &settings, false);
}

void registration_keep_settings(struct change *change, const struct image_broker *b)
{
    if (b->has_settings)
        change_deletion_settings(change, b->node_id, &b->settings, true);
}
