/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Shard 0 reports this broker's deletion settings (metadata/image_deletion.h). After its
 * directory was replaced, it first takes the dynamic ones back from the metadata. */
#include "broker/core/metadata/image_deletion.h"
#include "broker/core/node/inner.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"

static const struct image_broker *node_own_record(const struct node *n)
{
    return node_is_known(n) ? image_broker(n->image, n->o.node_id) : NULL;
}

/* False if there is nothing to report yet. */
static bool node_has_new_settings(const struct node *n, struct deletion_settings *out)
{
    const struct image_broker *b = node_own_record(n);

    *out = deletion_settings_of(n->o.config);
    return b != NULL && node_level(n) >= LEVEL_OF_DELETION_SETTINGS &&
           (!b->must_restore_settings || inner(n)->settings_restore.is_done) &&
           !image_has_deletion_settings(b, out);
}

struct bytes node_pack_deletion_settings(void *node, struct arena *arena)
{
    const struct node *n = node;
    Leat__Metadata__DeletionSettings record;
    struct deletion_settings own;
    uint8_t *packed;

    if (!node_has_new_settings(n, &own))
        return (struct bytes){0};
    record = deletion_settings_record(&own, n->o.node_id, false);
    packed =
        arena_alloc(arena, leat__metadata__deletion_settings__get_packed_size(&record));
    CHECK(packed != NULL);
    return (struct bytes){packed,
                          leat__metadata__deletion_settings__pack(&record, packed)};
}

static enum status settings_restore_apply(struct dynamic_change *c, struct config *config)
{
    return deletion_settings_restore(
        &container_of(c, struct settings_restore, change)->settings, config);
}

/* After a failure the next tick tries again. */
static void settings_restore_on_done(struct dynamic_change *c, enum status status)
{
    struct settings_restore *r = container_of(c, struct settings_restore, change);
    struct node *n = r->node;

    r->node = NULL;
    r->is_done = status == STATUS_OK;
    if (!r->is_done || n->stopping)
        return;
    node_log(n, LOG_LEVEL_WARN, "settings_restored",
             "the data directory was replaced, so this broker's dynamic settings that "
             "remove data, such as retention.ms, were restored from the metadata");
    n->settings_changed(n);
}

void node_report_deletion_settings(struct node *n)
{
    struct settings_restore *r = &inner(n)->settings_restore;
    const struct image_broker *b = node_own_record(n);
    struct deletion_settings own;

    CHECK(n->o.shard == 0);
    /* News of faults makes the member send a heartbeat at once. */
    inner(n)->faults_changed |= node_has_new_settings(n, &own);
    if (b == NULL || !b->must_restore_settings || r->is_done || r->node != NULL ||
        n->stopping)
        return;
    r->is_done = own.dynamic_set == 0 && b->settings.dynamic_set == 0;
    if (r->is_done)
        return;
    r->node = n;
    r->settings = b->settings;
    r->change = (struct dynamic_change){.apply = settings_restore_apply,
                                        .done = settings_restore_on_done};
    dynamic_submit(n->dynamic, &r->change);
}
