/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings of all brokers at once are metadata: each broker follows them as it follows
 * topics, also one that was away. */
#include "broker/core/api/topic_change.h"
#include "broker/core/metadata/change_inner.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"

#include "proto/base/check.h"

#include <string.h>

struct setting_change {
    struct topic_change change;
    Leat__AlterClusterConfigResponse answer;
};

/* It was taken, so it makes sense. */
static int level_of(const char *key, const char *value)
{
    struct topic_config topic = {0};
    enum config_key config_key;
    enum topic_key topic_key;
    char why[160];

    if (config_find(bytes_of(key), &config_key))
        return level_of_setting(config_key);
    CHECK(topic_key_find(bytes_of(key), &topic_key));
    CHECK(!topic_config_set(&topic, bytes_of(key), value, why));
    return level_of_topic_setting(topic_key, topic.value[topic_key]);
}

static const struct quantity *quantity_of(const char *key)
{
    enum config_key config_key;
    enum topic_key topic_key;

    if (config_find(bytes_of(key), &config_key))
        return &config_row(config_key)->quantity;
    CHECK(topic_key_find(bytes_of(key), &topic_key));
    return &topic_key_row(topic_key)->quantity;
}

/* Older brokers would pass over what they do not know, and go on with something else. */
static enum status set(struct change *c, struct config *config, int level,
                       const char *key, const char *value)
{
    char why[160];
    enum status st;

    value = setting_trim(c->arena, value);
    st = config_set(config, bytes_of(key), value, CONFIG_FROM_CLUSTER, why);
    if (st)
        return change_refuse(c, st, "%s", why);
    if (level_of(key, value) > level)
        return change_refuse(c, STATUS_INVALID_CONFIG,
                             "%.48s can be '%.32s' on all brokers once " LEVEL_WAY, key,
                             value);
    value = quantity_portable(c->arena, quantity_of(key), value);
    c->failed |= value == NULL;
    change_cluster_setting(c, key, value);
    return STATUS_OK;
}

static enum status unset(struct change *c, const struct image *image, const char *key)
{
    enum config_key config_key;
    enum topic_key topic_key;

    if (!config_find(bytes_of(key), &config_key) &&
        !topic_key_find(bytes_of(key), &topic_key))
        return change_refuse(c, STATUS_INVALID_CONFIG, "unknown setting '%.48s'", key);
    for (size_t i = 0; i < image->setting_count; i++)
        if (strcmp(image->settings[i].key, key) == 0)
            change_cluster_setting(c, key, NULL);
    return STATUS_OK;
}

/* `config` is a copy that is thrown away. */
static enum status alter(struct change *c, struct config *config,
                         const struct image *image,
                         const Leat__AlterClusterConfigRequest *q)
{
    enum status st = STATUS_OK;

    for (size_t i = 0; i < q->n_set && !st; i++)
        st = set(c, config, image->level, q->set[i]->key, q->set[i]->value);
    for (size_t i = 0; i < q->n_unset && !st; i++)
        st = unset(c, image, q->unset[i]);
    for (size_t i = 0; i < image->setting_count && q->replace; i++)
        if (!config_governs_acls(image->settings[i].key) &&
            !api_sets(q->set, q->n_set, image->settings[i].key))
            change_cluster_setting(c, image->settings[i].key, NULL);
    return st;
}

static enum status decide(struct proposal *p, struct change *c)
{
    const struct setting_change *s =
        container_of(p, struct setting_change, change.proposal);
    struct request *r = s->change.request;
    const Leat__AlterClusterConfigRequest *q =
        REQUEST_AS(Leat__AlterClusterConfigRequest, r);
    struct config copy;
    enum status st;

    config_init(&copy);
    config_copy(&copy, r->node->o.config);
    st = alter(c, &copy, r->node->image, q);
    config_release(&copy);
    if (!st && c->failed)
        st = change_refuse(c, STATUS_THROTTLED, "too many settings for one request");
    if (q->validate_only)
        c->count = 0;
    return st;
}

void handle_alter_cluster_config(struct node *n, struct request *r)
{
    struct setting_change *s = request_alloc(r, sizeof *s);

    if (s == NULL) {
        request_refuse_memory(r);
        return;
    }
    leat__alter_cluster_config_response__init(&s->answer);
    s->change.metadata_offset = &s->answer.metadata_offset;
    topic_change_start(n, r, &s->change, NULL, &s->answer.base, decide);
}
