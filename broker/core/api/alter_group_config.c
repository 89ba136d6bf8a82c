/* SPDX-License-Identifier: Apache-2.0
 *
 * The settings of one consumer group are metadata, so that they outlive the group and
 * every broker can describe them. */
#include "broker/core/api/topic_change.h"
#include "broker/core/group/state/group.h"
#include "broker/core/metadata/change_inner.h"
#include "broker/core/metadata/image_groups.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"

#include <inttypes.h>

struct group_config_change {
    struct topic_change change;
    Leat__AlterGroupConfigResponse answer;
};

static enum status group_config_refuse_key(struct change *c, const char *key)
{
    return change_refuse(c, STATUS_INVALID_CONFIG,
                         "a group has no setting '%.48s'; it has %s, %s and %s", key,
                         group_key_row(GROUP_KEY_SESSION)->name,
                         group_key_row(GROUP_KEY_HEARTBEAT)->name,
                         group_key_row(GROUP_KEY_ASSIGNMENT_INTERVAL)->name);
}

static enum status group_config_edit(struct change *c,
                                     const Leat__AlterGroupConfigRequest *q,
                                     struct group_config *config)
{
    enum group_key key;
    char why[160];

    for (size_t i = 0; i < q->n_unset; i++) {
        if (!group_key_find(q->unset[i], &key))
            return group_config_refuse_key(c, q->unset[i]);
        config->set &= ~(1u << key);
    }
    for (size_t i = 0; i < q->n_set; i++) {
        if (!group_key_find(q->set[i]->key, &key))
            return group_config_refuse_key(c, q->set[i]->key);
        if (quantity_parse(&config_row(group_key_row(key)->fallback)->quantity,
                           q->set[i]->value, &config->value[key], why))
            return change_refuse(c, STATUS_INVALID_CONFIG, "%s: %s", q->set[i]->key, why);
        config->set |= 1u << key;
    }
    return STATUS_OK;
}

static enum status group_config_check(struct change *c, const struct config *broker,
                                      const struct group_config *config)
{
    const int64_t session_ms = group_config_get(config, broker, GROUP_KEY_SESSION);
    const int64_t min_ms = config_number(broker, CONFIG_GROUP_SESSION_MIN);
    const int64_t max_ms = config_number(broker, CONFIG_GROUP_SESSION_MAX);

    if (group_config_has(config, GROUP_KEY_SESSION) &&
        (session_ms < min_ms || session_ms > max_ms))
        return change_refuse(c, STATUS_INVALID_CONFIG,
                             "consumer.session.timeout.ms must be between %" PRId64
                             " and %" PRId64 " (group.min.session.timeout.ms and "
                             "group.max.session.timeout.ms)",
                             min_ms, max_ms);
    if (group_config_has(config, GROUP_KEY_HEARTBEAT) &&
        config->value[GROUP_KEY_HEARTBEAT] >= session_ms)
        return change_refuse(c, STATUS_INVALID_CONFIG,
                             "consumer.heartbeat.interval.ms must be below the session "
                             "timeout, which is %" PRId64 " ms",
                             session_ms);
    return STATUS_OK;
}

static enum status group_config_decide(struct proposal *p, struct change *c)
{
    const struct request *r = container_of(p, struct topic_change, proposal)->request;
    const Leat__AlterGroupConfigRequest *q = REQUEST_AS(Leat__AlterGroupConfigRequest, r);
    const struct image *image = r->node->image;
    const struct config *broker = r->node->o.config;
    const struct group_config *before = image_group_config(image, q->group);
    struct group_config after =
        before && !q->replace ? *before : (struct group_config){0};
    enum status st;

    if (image->level < LEVEL_OF_CONSUMER_PROTOCOL)
        return change_refuse(c, STATUS_INVALID_CONFIG,
                             "a group can have settings of its own once " LEVEL_WAY);
    st = group_config_edit(c, q, &after);
    if (!st)
        st = group_config_check(c, broker, &after);
    if (!st && before == NULL && after.set != 0 &&
        (int64_t)image->group_configs.count >= config_number(broker, CONFIG_GROUPS_MAX))
        st = change_refuse(c, STATUS_TOO_MANY,
                           "groups.max groups have settings of their own already");
    for (unsigned i = 0; !st && !q->validate_only && i < GROUP_KEY_COUNT; i++) {
        const enum group_key key = (enum group_key)i;

        if (group_config_has(&after, key) || group_config_has(before, key))
            change_group_setting(c, q->group, group_key_row(key)->name,
                                 group_config_has(&after, key) ? &after.value[key]
                                                               : NULL);
    }
    return !st && c->failed ? STATUS_THROTTLED : st;
}

void handle_alter_group_config(struct node *n, struct request *r)
{
    const char *fault =
        group_name_fault(REQUEST_AS(Leat__AlterGroupConfigRequest, r)->group);
    struct group_config_change *s = request_alloc(r, sizeof *s);

    if (fault != NULL) {
        request_refuse(r, STATUS_INVALID_REQUEST, "the group name %s", fault);
    } else if (s == NULL) {
        request_refuse_memory(r);
    } else {
        leat__alter_group_config_response__init(&s->answer);
        s->change.metadata_offset = &s->answer.metadata_offset;
        topic_change_start(n, r, &s->change, NULL, &s->answer.base, group_config_decide);
    }
}
