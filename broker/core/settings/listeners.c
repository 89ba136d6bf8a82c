/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/listeners.h"

#include "broker/core/settings/units.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

enum { ENTRY_MAX = LISTENER_NAME + ENDPOINT_TEXT };

static const char separator[] = "://";

/* ---- names ---------------------------------------------------------------------------
 */

static int fold(char c)
{
    return c == '-' ? '_' : tolower((unsigned char)c);
}

bool listener_is_called(const char *name, struct bytes other)
{
    if (strlen(name) != other.len)
        return false;
    for (size_t i = 0; i < other.len; i++)
        if (fold(name[i]) != fold((char)other.data[i]))
            return false;
    return true;
}

bool listeners_equal(const struct listeners *a, const struct listeners *b)
{
    for (size_t i = 0; a->count == b->count && i < a->count; i++)
        if (strcmp(a->list[i].name, b->list[i].name) != 0 ||
            !endpoint_equal(&a->list[i].at, &b->list[i].at))
            return false;
    return a->count == b->count;
}

const struct listener_at *listeners_find(const struct listeners *l, struct bytes name)
{
    for (size_t i = 0; i < l->count; i++)
        if (listener_is_called(l->list[i].name, name))
            return &l->list[i];
    return NULL;
}

/* Whatever their case. */
static unsigned distance_of(const char *name, struct bytes other)
{
    char a[LISTENER_NAME], b[LISTENER_NAME];
    const size_t len = strlen(name);
    const size_t other_len = other.len < sizeof b ? other.len : sizeof b;

    for (size_t i = 0; i < len; i++)
        a[i] = (char)fold(name[i]);
    for (size_t i = 0; i < other_len; i++)
        b[i] = (char)fold((char)other.data[i]);
    return edit_distance((struct bytes){(const uint8_t *)a, len},
                         (struct bytes){(const uint8_t *)b, other_len});
}

static bool is_name(const char *text, size_t len)
{
    if (len == 0 || len >= LISTENER_NAME)
        return false;
    for (size_t i = 0; i < len; i++)
        if (!isalnum((unsigned char)text[i]) && text[i] != '_' && text[i] != '-')
            return false;
    return true;
}

/* ---- the list ------------------------------------------------------------------------
 */

static enum status refuse(const char *setting, const char *entry, const char *what,
                          char why[static 160])
{
    snprintf(why, 160, "%.20s: '%.50s' %.80s", setting, entry, what);
    return STATUS_INVALID_CONFIG;
}

static enum status add(struct listeners *l, const char *setting, const char *entry,
                       char why[static 160])
{
    const char *end = strstr(entry, separator);
    const char *at = end != NULL ? end + strlen(separator) : entry;
    const size_t len = end != NULL ? (size_t)(end - entry) : 0;
    struct listener_at one = {0};

    if (l->count == LISTENERS_MAX)
        return refuse(setting, entry, "exceeds the limit of 16 listeners", why);
    if (end != NULL && !is_name(entry, len))
        return refuse(
            setting, entry,
            "has a name with characters other than letters, digits, '_' and '-'", why);
    if (endpoint_parse(at, &one.at))
        return refuse(setting, entry, "is not of the form HOST:PORT or NAME://HOST:PORT",
                      why);
    memcpy(one.name, entry, len);
    if (listeners_find(l, bytes_of(one.name)) != NULL)
        return refuse(setting, entry,
                      len > 0
                          ? "has the same name as another listener"
                          : "is a second listener without a name: use NAME://HOST:PORT",
                      why);
    l->list[l->count++] = one;
    return STATUS_OK;
}

/* False: there is none without a name. */
static bool put_first(struct listeners *l)
{
    for (size_t i = 0; i < l->count; i++) {
        const struct listener_at one = l->list[i];

        if (one.name[0] != '\0')
            continue;
        memmove(&l->list[1], &l->list[0], i * sizeof one);
        l->list[0] = one;
        return true;
    }
    return false;
}

/* Commas, white space or both stand between them. */
static enum status parse(const char *setting, const char *text, struct listeners *l,
                         char why[static 160])
{
    static const char between[] = ", \t";
    enum status st = STATUS_OK;

    for (text += strspn(text, between); !st && *text != '\0';
         text += strspn(text, between)) {
        const size_t len = strcspn(text, between);
        char entry[ENTRY_MAX] = "";

        memcpy(entry, text, len < sizeof entry ? len : sizeof entry - 1);
        st = len < sizeof entry ? add(l, setting, entry, why)
                                : refuse(setting, entry, "is too long", why);
        text += len;
    }
    return st;
}

enum status listeners_parse(const char *listen, struct listeners *out,
                            char why[static 160])
{
    struct listeners l = {0};
    enum status st = parse("listen", listen, &l, why);

    if (!st && !put_first(&l))
        return refuse("listen", "HOST:PORT",
                      "is missing: brokers use the address without a name", why);
    if (!st)
        *out = l;
    return st;
}

enum status listeners_refuse(const struct listeners *l, const char *setting,
                             struct bytes name, char why[static 160])
{
    const char *nearest = NULL;
    unsigned best = UINT_MAX;

    for (size_t i = 0; i < l->count; i++) {
        const unsigned distance = distance_of(l->list[i].name, name);

        if (l->list[i].name[0] == '\0' || distance >= best)
            continue;
        best = distance;
        nearest = l->list[i].name;
    }
    const size_t used =
        (size_t)snprintf(why, 160, "%.50s: 'listen' has no listener %.*s", setting,
                         (int)(name.len < 40 ? name.len : 40), (const char *)name.data);

    if (nearest != NULL)
        snprintf(why + used, 160 - used, "; did you mean %s?", nearest);
    else
        snprintf(why + used, 160 - used, ": give it one (NAME://HOST:PORT)");
    return STATUS_INVALID_CONFIG;
}

enum status listeners_advertise(struct listeners *l, const char *advertise,
                                const char *machine, char why[static 160])
{
    struct listeners told = {0}, changed = *l;
    enum status st = parse("advertise", advertise, &told, why);

    for (size_t i = 0; !st && i < told.count; i++) {
        const struct listener_at *one = &told.list[i];
        const struct listener_at *ours = listeners_find(l, bytes_of(one->name));

        if (ours == NULL)
            st = listeners_refuse(l, "advertise", bytes_of(one->name), why);
        else if (one->at.port == 0)
            st = refuse("advertise", one->at.host,
                        "has port 0, which clients cannot connect to", why);
        else
            changed.list[ours - l->list].at = one->at;
    }
    for (size_t i = 0; i < changed.count; i++) {
        struct endpoint *at = &changed.list[i].at;

        if (endpoint_is_every(at))
            snprintf(at->host, sizeof at->host, "%s", machine);
    }
    if (!st)
        *l = changed;
    return st;
}
