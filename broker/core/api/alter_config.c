/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/api.h"
#include "broker/core/settings/dynamic.h"
#include "broker/core/settings/levels.h"

#include "proto/base/check.h"
#include "proto/base/conf.h"

#include <stdio.h>
#include <string.h>

struct alteration {
    struct dynamic_change change;
    struct request *request;
    char why[200];
    Leat__AlterConfigResponse answer;
};

bool api_sets(Leat__ConfigEntry *const *set, size_t count, const char *key)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(set[i]->key, key) == 0)
            return true;
    return false;
}

/* What was changed while running and is not named any more goes back. */
static enum status unset_others(const Leat__AlterConfigRequest *q, struct config *config,
                                char why[static 160])
{
    enum status st = STATUS_OK;

    for (unsigned i = 0; i < CONFIG_COUNT && !st; i++) {
        const char *key = config_row((enum config_key)i)->name;

        if (config->values[i].origin == CONFIG_FROM_DYNAMIC &&
            !config_governs_acls(key) && !api_sets(q->set, q->n_set, key))
            st = config_unset_dynamic(config, bytes_of(key), why);
    }
    for (unsigned i = 0; i < TOPIC_KEY_COUNT && !st; i++) {
        const char *key = topic_key_row((enum topic_key)i)->name;

        if (config->topic_origins[i] == CONFIG_FROM_DYNAMIC &&
            !api_sets(q->set, q->n_set, key))
            st = config_unset_dynamic(config, bytes_of(key), why);
    }
    return st;
}

/* The first release does not start with a topic's key among a broker's own changes. */
static int level_of(const char *name)
{
    enum config_key key;
    enum topic_key topic_key;

    if (topic_key_find(bytes_of(name), &topic_key))
        return topic_key == TOPIC_KEY_RESTORE_STARTED_MS ? LEVEL_OF_RESTORE : 2;
    return config_find(bytes_of(name), &key) ? level_of_setting(key) : LEVEL_OLDEST;
}

/* What it says must make sense here, and fit into a line of a file. */
static enum status judge_text(struct alteration *s, const Leat__ConfigEntry *entry)
{
    const struct node *n = s->request->node;
    struct listeners told = n->o.listeners;
    struct writer line = writer_growing();
    const bool fits = conf_write_value(&line, bytes_of(entry->value));
    enum config_key key;

    writer_release(&line);
    if (!fits) {
        snprintf(s->why, sizeof s->why,
                 "%.40s: the value has line breaks, or quotes of both kinds", entry->key);
        return STATUS_INVALID_CONFIG;
    }
    if (config_find(bytes_of(entry->key), &key) && key == CONFIG_ADVERTISE)
        return listeners_advertise(&told, entry->value, n->o.machine, s->why);
    return STATUS_OK;
}

static enum status set(struct alteration *s, struct config *config,
                       const Leat__ConfigEntry *entry)
{
    enum status st = judge_text(s, entry);

    if (st)
        return st;
    if (node_level(s->request->node) < level_of(entry->key)) {
        snprintf(s->why, sizeof s->why,
                 "%.40s can be set on one broker while it runs once " LEVEL_WAY,
                 entry->key);
        return STATUS_INVALID_CONFIG;
    }
    return config_set(config, bytes_of(entry->key), entry->value, CONFIG_FROM_DYNAMIC,
                      s->why);
}

/* Before anything is tried: a change runs twice and has to succeed twice, so it takes no
 * memory. */
static void trim_values(struct request *r)
{
    const Leat__AlterConfigRequest *q = REQUEST_AS(Leat__AlterConfigRequest, r);

    for (size_t i = 0; i < q->n_set; i++)
        q->set[i]->value = (char *)(uintptr_t)setting_trim(&r->arena, q->set[i]->value);
}

static enum status apply(struct dynamic_change *c, struct config *config)
{
    struct alteration *s = container_of(c, struct alteration, change);
    const Leat__AlterConfigRequest *q = REQUEST_AS(Leat__AlterConfigRequest, s->request);
    enum status st = STATUS_OK;

    for (size_t i = 0; i < q->n_set && !st; i++)
        st = set(s, config, q->set[i]);
    for (size_t i = 0; i < q->n_unset && !st; i++)
        st = config_unset_dynamic(config, bytes_of(q->unset[i]), s->why);
    if (!st && q->replace)
        st = unset_others(q, config, s->why);
    return st;
}

static void on_done(struct dynamic_change *c, enum status status)
{
    struct alteration *s = container_of(c, struct alteration, change);

    if (status == STATUS_INVALID_CONFIG)
        request_refuse(s->request, status, "%s", s->why);
    else if (status == STATUS_TOO_MANY)
        request_refuse(s->request, STATUS_INVALID_CONFIG,
                       "the changed settings would take more than 1 MiB in dynamic.conf");
    else if (status == STATUS_NO_MEMORY)
        request_refuse_memory(s->request);
    else if (status)
        request_refuse(
            s->request, status == STATUS_SHUTTING_DOWN ? status : STATUS_STORAGE_FAILED,
            "the change could not be written to disk: %s", status_text(status));
    else {
        s->request->node->settings_changed(s->request->node);
        request_answer(s->request, &s->answer.base);
    }
}

/* On a copy, which is thrown away. */
static enum status rehearse(struct node *n, struct alteration *s)
{
    struct config copy;
    enum status st;

    config_init(&copy);
    config_copy(&copy, n->o.config);
    st = apply(&s->change, &copy);
    config_release(&copy);
    return st;
}

void handle_alter_config(struct node *n, struct request *r)
{
    struct alteration *s = request_alloc(r, sizeof *s);

    if (s == NULL) {
        request_refuse_memory(r);
        return;
    }
    leat__alter_config_response__init(&s->answer);
    s->request = r;
    trim_values(r);
    s->change.apply = apply;
    s->change.done = on_done;
    if (REQUEST_AS(Leat__AlterConfigRequest, r)->validate_only)
        on_done(&s->change, rehearse(n, s));
    else
        dynamic_submit(n->dynamic, &s->change);
}
