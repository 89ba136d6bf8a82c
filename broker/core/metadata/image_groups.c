/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/image_groups.h"

#include "broker/core/metadata/image_topic.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

const struct group_config *image_group_config(const struct image *image,
                                              const char *group)
{
    const struct image_group *g = image->group_configs.count > 0
                                      ? map_get(&image->group_configs, bytes_of(group))
                                      : NULL;

    return g != NULL ? &g->config : NULL;
}

static void image_group_remove(struct image *image, struct image_group *g)
{
    CHECK(map_remove(&image->group_configs, bytes_of(g->name)) == g);
    free(g->name);
    free(g);
}

enum status image_apply_group_setting(struct image *image,
                                      const Leat__Metadata__GroupSetting *r)
{
    struct image_group *g = map_get(&image->group_configs, bytes_of(r->group));
    enum group_key key;

    if (!group_key_find(r->key, &key))
        return STATUS_UNSUPPORTED_VERSION;
    if (r->group[0] == '\0' || r->value < 0 || r->value > INT32_MAX)
        return STATUS_CORRUPT;
    if (g == NULL) {
        g = must_zalloc(sizeof *g);
        g->name = must_text(r->group);
        CHECK(map_put(&image->group_configs, bytes_of(g->name), g));
    }
    g->config.value[key] = r->value;
    g->config.set = r->unset ? g->config.set & ~(1u << key) : g->config.set | 1u << key;
    if (g->config.set == 0)
        image_group_remove(image, g);
    return STATUS_OK;
}

void image_emit_groups(struct image_emission *s, const struct image *image)
{
    Leat__Metadata__GroupSetting setting = LEAT__METADATA__GROUP_SETTING__INIT;
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    const struct image_group *g;

    r.kind_case = LEAT__METADATA__RECORD__KIND_GROUP_SETTING;
    r.group_setting = &setting;
    for (size_t i = 0; (g = map_next(&image->group_configs, &i)) != NULL;)
        for (unsigned key = 0; key < GROUP_KEY_COUNT; key++) {
            if (!group_config_has(&g->config, (enum group_key)key))
                continue;
            setting.group = g->name;
            setting.key = (char *)group_key_row((enum group_key)key)->name;
            setting.value = g->config.value[key];
            image_emit(s, &r);
        }
}

void image_release_groups(struct image *image)
{
    struct image_group *g;

    for (size_t i = 0; (g = map_next(&image->group_configs, &i)) != NULL;)
        image_group_remove(image, g);
    map_release(&image->group_configs);
}
