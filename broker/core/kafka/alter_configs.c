/* SPDX-License-Identifier: Apache-2.0
 *
 * AlterConfigs, which replaces all settings of a topic or of this broker, and
 * IncrementalAlterConfigs, which touches what it names. Each resource succeeds or fails
 * as a whole and by itself. */
#include "broker/core/kafka/settings.h"

#include "proto/base/name.h"

#include <stdio.h>
#include <string.h>

enum operation { OPERATION_SET, OPERATION_DELETE, OPERATION_APPEND, OPERATION_SUBTRACT };

/* Both requests as one: the older one's settings are all to be set. */
struct resource {
    int8_t type;
    const char *name;
    size_t count;
    const struct kafka_incremental_alter_config *configs;
};

struct alteration {
    struct kafka_rows rows;
    struct resource *resources;
    const bool *twice;
    bool replace, validate_only;
    struct kafka_alter_configs_result *results;
};

/* ---- the question --------------------------------------------------------------------
 */

/* The four lists of the native request. */
struct lists {
    size_t n[4];
    Leat__ConfigEntry **at[4];
};

/* "root" = "DEBUG" is log.level = DEBUG; NULL: there is no such logger. */
static const char *ours(struct kafka_call *c, const struct resource *r, const char *name,
                        const char **value)
{
    if (r->type == KAFKA_RESOURCE_LOGGER)
        return strcmp(name, KAFKA_LOGGER) == 0 ? config_row(CONFIG_LOG_LEVEL)->name
                                               : NULL;
    return r->type == KAFKA_RESOURCE_BROKER ? kafka_setting_ours(c, name, value) : name;
}

static bool any_twice(struct kafka_call *c, const struct resource *r)
{
    const char **names = kafka_alloc(c, r->count * sizeof *names);
    size_t count = r->count;

    for (size_t i = 0; i < count; i++)
        names[i] = r->configs[i].name;
    kafka_rows_named(c, names, &count);
    return count < r->count;
}

/* What nobody can have set is gone already. */
static bool is_needless(const struct resource *r,
                        const struct kafka_incremental_alter_config *config)
{
    enum topic_key key;

    return r->type == KAFKA_RESOURCE_TOPIC && config->operation == OPERATION_DELETE &&
           !topic_key_find(bytes_of(config->name), &key);
}

static enum status sort(struct kafka_call *c, const struct resource *r, struct lists *l,
                        const char **why)
{
    *why = "a setting is named twice";
    if (any_twice(c, r))
        return STATUS_INVALID_REQUEST;
    for (size_t i = 0; i < 4; i++)
        l->at[i] = KAFKA_NATIVES(Leat__ConfigEntry, leat__config_entry, c, r->count);
    for (size_t i = 0; i < r->count; i++) {
        const struct kafka_incremental_alter_config *config = &r->configs[i];
        const char *name = config->name, *value = config->value;
        Leat__ConfigEntry *to;

        *why = "the operation must be 0 to 3, and all but 1 (delete) need a value";
        if (config->operation < OPERATION_SET || config->operation > OPERATION_SUBTRACT ||
            (config->operation != OPERATION_DELETE && value == NULL))
            return STATUS_INVALID_REQUEST;
        if (is_needless(r, config))
            continue;
        *why = "there is one logger here, '" KAFKA_LOGGER "'";
        name = ours(c, r, name, &value);
        if (name == NULL)
            return STATUS_INVALID_CONFIG;
        to = l->at[config->operation][l->n[config->operation]++];
        to->key = (char *)(uintptr_t)name;
        if (value != NULL)
            to->value = (char *)(uintptr_t)value;
    }
    return STATUS_OK;
}

static char **keys_of(struct kafka_call *c, Leat__ConfigEntry *const *entries, size_t n)
{
    char **keys = kafka_alloc(c, n * sizeof *keys);

    for (size_t i = 0; i < n; i++)
        keys[i] = entries[i]->key;
    return keys;
}

static void on_altered(struct kafka_call *c, struct kafka_ask *a)
{
    struct alteration *work = c->work;
    struct kafka_alter_configs_result *out = &work->results[a->index];

    out->error = kafka_change_error(a, &out->error_message);
    kafka_rows_go_on(c, &work->rows);
}

static void alter_topic(struct kafka_call *c, size_t i, const struct lists *l)
{
    const struct alteration *work = c->work;
    Leat__AlterTopicRequest *q =
        KAFKA_NATIVE(Leat__AlterTopicRequest, leat__alter_topic_request, c);

    q->name = (char *)(uintptr_t)work->resources[i].name;
    q->set = l->at[OPERATION_SET];
    q->n_set = l->n[OPERATION_SET];
    q->unset = keys_of(c, l->at[OPERATION_DELETE], l->n[OPERATION_DELETE]);
    q->n_unset = l->n[OPERATION_DELETE];
    q->append = l->at[OPERATION_APPEND];
    q->n_append = l->n[OPERATION_APPEND];
    q->subtract = l->at[OPERATION_SUBTRACT];
    q->n_subtract = l->n[OPERATION_SUBTRACT];
    q->replace = work->replace;
    q->validate_only = work->validate_only;
    kafka_ask(c, RPC_ALTER_TOPIC, &q->base, on_altered)->index = i;
}

static void alter_broker(struct kafka_call *c, size_t i, const struct lists *l)
{
    const struct alteration *work = c->work;
    Leat__AlterConfigRequest *q =
        KAFKA_NATIVE(Leat__AlterConfigRequest, leat__alter_config_request, c);

    q->set = l->at[OPERATION_SET];
    q->n_set = l->n[OPERATION_SET];
    q->unset = keys_of(c, l->at[OPERATION_DELETE], l->n[OPERATION_DELETE]);
    q->n_unset = l->n[OPERATION_DELETE];
    q->replace = work->replace;
    q->validate_only = work->validate_only;
    kafka_ask(c, RPC_ALTER_CONFIG, &q->base, on_altered)->index = i;
}

/* All brokers at once. */
static void alter_cluster(struct kafka_call *c, size_t i, const struct lists *l)
{
    const struct alteration *work = c->work;
    Leat__AlterClusterConfigRequest *q = KAFKA_NATIVE(
        Leat__AlterClusterConfigRequest, leat__alter_cluster_config_request, c);

    q->set = l->at[OPERATION_SET];
    q->n_set = l->n[OPERATION_SET];
    q->unset = keys_of(c, l->at[OPERATION_DELETE], l->n[OPERATION_DELETE]);
    q->n_unset = l->n[OPERATION_DELETE];
    q->replace = work->replace;
    q->validate_only = work->validate_only;
    kafka_ask(c, RPC_ALTER_CLUSTER_CONFIG, &q->base, on_altered)->index = i;
}

static void alter_group(struct kafka_call *c, size_t i, const struct lists *l)
{
    const struct alteration *work = c->work;
    Leat__AlterGroupConfigRequest *q =
        KAFKA_NATIVE(Leat__AlterGroupConfigRequest, leat__alter_group_config_request, c);

    q->group = (char *)(uintptr_t)work->resources[i].name;
    q->set = l->at[OPERATION_SET];
    q->n_set = l->n[OPERATION_SET];
    q->unset = keys_of(c, l->at[OPERATION_DELETE], l->n[OPERATION_DELETE]);
    q->n_unset = l->n[OPERATION_DELETE];
    q->replace = work->replace;
    q->validate_only = work->validate_only;
    kafka_ask(c, RPC_ALTER_GROUP_CONFIG, &q->base, on_altered)->index = i;
}

static enum status check_name(struct kafka_call *c, const struct resource *r,
                              bool replaces, const char **why)
{
    switch (r->type) {
    case KAFKA_RESOURCE_TOPIC:
        *why = r->name[0] != '\0' ? status_text(STATUS_INVALID_TOPIC)
                                  : "the topic has no name";
        return topic_name_is_valid(r->name) ? STATUS_OK
               : r->name[0] != '\0'         ? STATUS_INVALID_TOPIC
                                            : STATUS_INVALID_REQUEST;
    case KAFKA_RESOURCE_BROKER:
        return r->name[0] != '\0' ? kafka_broker_named(c, r->name, why) : STATUS_OK;
    case KAFKA_RESOURCE_GROUP: return STATUS_OK;
    case KAFKA_RESOURCE_LOGGER:
        if (replaces) /* which would be the end of the broker's other settings */
            break;
        return kafka_broker_named(c, r->name, why);
    }
    *why = "only topics, groups, brokers and their loggers have settings that can be "
           "changed here";
    return STATUS_INVALID_REQUEST;
}

static enum status check(struct kafka_call *c, size_t i, struct lists *l,
                         const char **why)
{
    const struct alteration *work = c->work;
    const struct resource *r = &work->resources[i];
    enum status st;

    *why = "the resource is named twice";
    if (work->twice[i])
        return STATUS_INVALID_REQUEST;
    st = check_name(c, r, work->replace, why);
    if (!st)
        st = sort(c, r, l, why);
    *why = st ? *why : "no list setting of a broker or a group can be changed at runtime";
    return !st && r->type != KAFKA_RESOURCE_TOPIC &&
                   l->n[OPERATION_APPEND] + l->n[OPERATION_SUBTRACT] > 0
               ? STATUS_INVALID_CONFIG
               : st;
}

static void alter(struct kafka_call *c, size_t i)
{
    struct alteration *work = c->work;
    struct lists lists = {0};
    const char *why;
    enum status st = check(c, i, &lists, &why);

    if (st) {
        work->results[i].error = (int16_t)st;
        work->results[i].error_message = why;
    } else if (work->resources[i].type == KAFKA_RESOURCE_TOPIC) {
        alter_topic(c, i, &lists);
    } else if (work->resources[i].type == KAFKA_RESOURCE_GROUP) {
        alter_group(c, i, &lists);
    } else if (work->resources[i].name[0] == '\0') {
        alter_cluster(c, i, &lists);
    } else {
        alter_broker(c, i, &lists);
    }
}

/* ---- both requests -------------------------------------------------------------------
 */

/* Which of them are named like another one? */
static bool *find_twice(struct kafka_call *c, const struct alteration *work, size_t count)
{
    const char **names = kafka_alloc(c, count * sizeof *names);
    bool *twice = kafka_alloc(c, count * sizeof *twice);
    const struct kafka_named *named;
    size_t different = count, next = 0;

    for (size_t i = 0; i < count; i++)
        names[i] =
            kafka_format(c, "%d %s", work->resources[i].type, work->resources[i].name);
    named = kafka_rows_named(c, names, &different);
    for (size_t i = 0; i < count; i++)
        twice[i] = next == different || named[next].at != i || named[next++].twice;
    return twice;
}

static void start(struct kafka_call *c, struct alteration *work, size_t count,
                  void *answer)
{
    for (size_t i = 0; i < count; i++) {
        work->results[i].type = work->resources[i].type;
        work->results[i].name = work->resources[i].name;
    }
    work->twice = find_twice(c, work, count);
    work->rows = (struct kafka_rows){.count = count, .begin = alter, .answer = answer};
    c->work = work;
    kafka_rows_go_on(c, &work->rows);
}

KAFKA_HANDLER(incremental_alter_configs)
{
    const struct kafka_incremental_alter_configs_request *q =
        KAFKA_BODY(incremental_alter_configs_request, c);
    struct kafka_incremental_alter_configs_response *a =
        KAFKA_ANSWER(incremental_alter_configs_response, c, 1);
    struct alteration *work = kafka_alloc(c, sizeof *work);

    work->validate_only = q->validate_only;
    work->resources = kafka_alloc(c, q->n_resources * sizeof *work->resources);
    for (size_t i = 0; i < q->n_resources; i++)
        work->resources[i] =
            (struct resource){q->resources[i].type, q->resources[i].name,
                              q->resources[i].n_configs, q->resources[i].configs};
    work->results = a->resources = KAFKA_ANSWER(alter_configs_result, c, q->n_resources);
    a->n_resources = q->n_resources;
    start(c, work, q->n_resources, a);
}

static struct resource all_to_set(struct kafka_call *c,
                                  const struct kafka_alter_configs_resource *q)
{
    struct kafka_incremental_alter_config *configs =
        kafka_alloc(c, q->n_configs * sizeof *configs);

    for (size_t i = 0; i < q->n_configs; i++)
        configs[i] = (struct kafka_incremental_alter_config){
            q->configs[i].name, OPERATION_SET, q->configs[i].value};
    return (struct resource){q->type, q->name, q->n_configs, configs};
}

KAFKA_HANDLER(alter_configs)
{
    const struct kafka_alter_configs_request *q = KAFKA_BODY(alter_configs_request, c);
    struct kafka_alter_configs_response *a = KAFKA_ANSWER(alter_configs_response, c, 1);
    struct alteration *work = kafka_alloc(c, sizeof *work);

    work->replace = true;
    work->validate_only = q->validate_only;
    work->resources = kafka_alloc(c, q->n_resources * sizeof *work->resources);
    for (size_t i = 0; i < q->n_resources; i++)
        work->resources[i] = all_to_set(c, &q->resources[i]);
    work->results = a->resources = KAFKA_ANSWER(alter_configs_result, c, q->n_resources);
    a->n_resources = q->n_resources;
    start(c, work, q->n_resources, a);
}
