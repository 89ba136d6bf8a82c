/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes changes of brokers' settings. Those that turn ACLs on or off need the right
 * to change ACLs, too. */
#include "broker/core/shard/permit.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/administrators.h"
#include "broker/core/shard/audit.h"
#include "broker/core/shard/node_state.h"

static bool permit_settings_is_key(const char *name, enum config_key key)
{
    enum config_key found;

    return config_find(bytes_of(name), &found) && found == key;
}

/* Whether the change names the key. `*value` is the key's value afterwards. */
static bool permit_settings_find(struct request *r, const struct settings_change *c,
                                 enum config_key key, int64_t *value)
{
    const struct config *config = r->node->o.config;
    bool is_named = false;
    char why[160];
    int64_t parsed;

    *value = config_number(config, key);
    for (size_t i = 0; i < c->set_count; i++) {
        if (!permit_settings_is_key(c->set[i]->key, key))
            continue;
        is_named = true;
        if (!quantity_parse(&config_row(key)->quantity,
                            setting_trim(&r->arena, c->set[i]->value), &parsed, why))
            *value = parsed;
    }
    for (size_t i = 0; i < c->unset_count; i++) {
        if (!permit_settings_is_key(c->unset[i], key))
            continue;
        is_named = true;
        *value = config_fallback_number(config, key, c->origin);
    }
    return is_named;
}

static enum status permit_settings_ask(struct request *r, enum acl_operation operation)
{
    return permit_ask(r, &(struct permit_question){.needs = needs_of_leat(r->row->api),
                                                   .request = r->row->name,
                                                   .part = operation,
                                                   .type = ACL_CLUSTER,
                                                   .name = bytes_of(ACL_CLUSTER_NAME)});
}

/* Under enforcement, with this value of allow.everyone.if.no.acl.found. */
static bool permit_settings_would(struct request *r, enum acl_operation operation,
                                  bool is_open)
{
    struct acl_table *rules = permit_rules(r->node);

    rules->open = is_open;
    return acl_check(rules, r->who, operation, ACL_CLUSTER, bytes_of(ACL_CLUSTER_NAME))
        .is_allowed;
}

enum status permit_settings(struct request *r, const struct settings_change *c,
                            const char **why)
{
    int64_t mode, is_open;
    const bool names_mode = permit_settings_find(r, c, CONFIG_ACL, &mode);
    const bool names_open = permit_settings_find(r, c, CONFIG_ACL_OPEN, &is_open);
    enum status st = permit_settings_ask(r, ACL_ALTER_CONFIGS);
    bool needs_alter;

    if (st || !(names_mode || names_open))
        return st;
    /* Without an administrator, nobody could ever turn enforcement off. */
    needs_alter = administrators_exist(r->node, NULL);
    st = needs_alter ? permit_settings_ask(r, ACL_ALTER) : STATUS_OK;
    if (st || mode != ACL_MODE_ENFORCE ||
        (permit_settings_would(r, ACL_ALTER_CONFIGS, is_open != 0) &&
         (!needs_alter || permit_settings_would(r, ACL_ALTER, is_open != 0))))
        return st;
    *why = "with acl = enforce you could not change settings any more: join super.users, "
           "or add an ACL first (leat acl add USER all cluster)";
    audit_write(r, LOG_LEVEL_WARN, "denied", NULL,
                "may not enforce ACLs that would lock this user out (%s)", r->row->name);
    return STATUS_POLICY_VIOLATION;
}
