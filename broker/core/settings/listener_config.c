/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/listener_config.h"

#include "proto/base/memory.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static const enum config_key keys[] = {
#define LISTENER_KEY(id) CONFIG_##id,
#include "broker/core/settings/listener_keys.def"
#undef LISTENER_KEY
};

enum { KEYS = sizeof keys / sizeof keys[0] };

static const char prefix[] = "listener.";
static const char variable_prefix[] = "LEAT_LISTENER_";

/* ---- asking --------------------------------------------------------------------------
 */

static struct bytes listener_of(const struct listener_value *v)
{
    return (struct bytes){(const uint8_t *)v->name + sizeof prefix - 1, v->listener_len};
}

int64_t listener_number(const struct config *c, const char *listener, enum config_key key)
{
    for (size_t i = 0; i < c->own_count; i++)
        if (c->own[i].key == key && listener_is_called(listener, listener_of(&c->own[i])))
            return c->own[i].number;
    return config_number(c, key);
}

int64_t listener_number_anywhere(const struct config *c, enum config_key key)
{
    int64_t all = config_number(c, key);

    for (size_t i = 0; i < c->own_count; i++)
        if (c->own[i].key == key)
            all |= c->own[i].number;
    return all;
}

int64_t listener_number_strictest(const struct config *c, const char *listener,
                                  enum config_key key)
{
    int64_t strictest = config_number(c, key);

    for (size_t i = 0; i < c->own_count; i++) {
        const struct listener_value *v = &c->own[i];

        if (v->key != key)
            continue;
        if (listener_is_called(listener, listener_of(v)))
            return v->number;
        if (key == CONFIG_LOGIN)
            strictest |= v->number;
        else if (v->number > strictest)
            strictest = v->number;
    }
    return strictest;
}

enum status listener_config_check(const struct config *c, char why[static 160])
{
    struct listeners l;

    if (c->own_count == 0 || listeners_parse(config_text(c, CONFIG_LISTEN), &l, why))
        return STATUS_OK; /* who binds the addresses says what is wrong with them */
    for (size_t i = 0; i < c->own_count; i++)
        if (listeners_find(&l, listener_of(&c->own[i])) == NULL &&
            !listener_is_called(LISTENER_HTTP, listener_of(&c->own[i])) &&
            !listener_is_called(LISTENER_MQTT, listener_of(&c->own[i])))
            return listeners_refuse(&l, c->own[i].name, listener_of(&c->own[i]), why);
    return STATUS_OK;
}

/* ---- names ---------------------------------------------------------------------------
 */

bool listener_key_is(struct bytes name)
{
    return name.len >= sizeof prefix && memcmp(name.data, prefix, sizeof prefix - 1) == 0;
}

/* "external.client.auth": the listener's name has no dot. */
static struct bytes rest_of(struct bytes name, size_t *listener_len)
{
    const size_t skip = sizeof prefix - 1;
    const uint8_t *dot = memchr(name.data + skip, '.', name.len - skip);

    if (dot == NULL || dot == name.data + skip)
        return (struct bytes){0};
    *listener_len = (size_t)(dot - name.data) - skip;
    return (struct bytes){dot + 1, name.len - skip - *listener_len - 1};
}

static bool find(struct bytes rest, enum config_key *out)
{
    for (size_t i = 0; i < KEYS; i++) {
        if (!bytes_equal(rest, bytes_of(config_row(keys[i])->name)))
            continue;
        *out = keys[i];
        return true;
    }
    return false;
}

static enum status unknown(struct bytes name, struct bytes rest, char why[static 160])
{
    const char *nearest = config_row(keys[0])->name;
    unsigned best = UINT_MAX;
    enum config_key general;

    if (config_find(rest, &general)) {
        snprintf(why, 160, "%s applies to all listeners: there is no %.*s",
                 config_row(general)->name, (int)(name.len < 60 ? name.len : 60),
                 (const char *)name.data);
        return STATUS_INVALID_CONFIG;
    }
    for (size_t i = 0; i < KEYS; i++) {
        const unsigned distance =
            edit_distance(rest, bytes_of(config_row(keys[i])->name));

        if (distance >= best)
            continue;
        best = distance;
        nearest = config_row(keys[i])->name;
    }
    snprintf(why, 160, "unknown setting '%.*s'; did you mean 'listener.NAME.%s'?",
             (int)(name.len < 60 ? name.len : 60), (const char *)name.data, nearest);
    return STATUS_INVALID_CONFIG;
}

/* What a name ends with, as variables are written. */
static bool ends_with(struct bytes variable, const char *key)
{
    const size_t len = strlen(key);

    if (variable.len <= len + 1 || variable.data[variable.len - len - 1] != '_')
        return false;
    for (size_t i = 0; i < len; i++)
        if (variable.data[variable.len - len + i] !=
            (key[i] == '.' ? '_' : toupper((unsigned char)key[i])))
            return false;
    return true;
}

bool listener_key_of_variable(struct bytes variable, char out[static LISTENER_KEY_TEXT])
{
    const size_t skip = sizeof variable_prefix - 1;
    struct bytes rest;

    if (variable.len <= skip || variable.len >= LISTENER_KEY_TEXT ||
        memcmp(variable.data, variable_prefix, skip) != 0)
        return false;
    rest = (struct bytes){variable.data + skip, variable.len - skip};
    for (size_t i = 0; i < KEYS; i++) {
        const char *key = config_row(keys[i])->name;
        size_t len;

        if (!ends_with(rest, key))
            continue;
        len = (size_t)snprintf(out, LISTENER_KEY_TEXT, "%s%.*s.%s", prefix,
                               (int)(rest.len - strlen(key) - 1), (const char *)rest.data,
                               key);
        for (size_t at = 0; at < len; at++)
            out[at] = (char)tolower((unsigned char)out[at]);
        return true;
    }
    return false;
}

/* ---- values --------------------------------------------------------------------------
 */

static struct listener_value *value_of(struct config *c, const struct listener_value *v)
{
    char listener[LISTENER_KEY_TEXT];

    snprintf(listener, sizeof listener, "%.*s", (int)v->listener_len,
             v->name + sizeof prefix - 1);
    for (size_t i = 0; i < c->own_count; i++)
        if (c->own[i].key == v->key &&
            listener_is_called(listener, listener_of(&c->own[i])))
            return &c->own[i];
    c->own = must_realloc(c->own, (c->own_count + 1) * sizeof *c->own);
    c->own[c->own_count] = (struct listener_value){0};
    return &c->own[c->own_count++];
}

enum status listener_config_set(struct config *c, struct bytes name, const char *value,
                                enum config_origin origin, char why[static 160])
{
    struct listener_value v = {.origin = origin}, *to;
    const struct bytes rest = rest_of(name, &v.listener_len);
    char reason[160];
    enum status st;

    if (name.len >= sizeof v.name || !find(rest, &v.key))
        return unknown(name, rest, why);
    memcpy(v.name, name.data, name.len);
    if (origin >= CONFIG_FROM_CLUSTER) {
        snprintf(why, 160,
                 "%.80s cannot change while the broker runs: set it in the file and "
                 "restart",
                 v.name);
        return STATUS_INVALID_CONFIG;
    }
    st = quantity_parse(&config_row(v.key)->quantity, value, &v.number, reason);
    if (st) {
        snprintf(why, 160, "%.60s: %.90s", v.name, reason);
        return st;
    }
    to = value_of(c, &v);
    if (origin >= to->origin)
        *to = v;
    return STATUS_OK;
}

void listener_config_format(const struct listener_value *v, char *out, size_t size)
{
    quantity_format(&config_row(v->key)->quantity, v->number, out, size);
}
