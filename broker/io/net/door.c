/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/door.h"

#include "broker/core/settings/listener_config.h"
#include "broker/io/net/listener.h"
#include "broker/io/sys/log_sink.h"
#include "proto/tls/context.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

const char *door_listener(const struct door *d)
{
    return d->name[0] != '\0' ? d->name : NULL;
}

int64_t door_number(const struct door *d, enum config_key key)
{
    return listener_number(d->config, d->name, key);
}

static enum status open_one(struct doors *d, const struct listener_at *entry,
                            const struct config *config, char why[static 256])
{
    struct door *door = &d->list[d->count];

    *door = (struct door){.at = entry->at, .config = config};
    memcpy(door->name, entry->name, sizeof door->name);
    d->fds[d->count] = address_bind(&door->at, why);
    if (d->fds[d->count] < 0)
        return STATUS_INVALID_CONFIG;
    d->count++;
    return STATUS_OK;
}

enum status doors_open(struct doors *d, const struct config *config, char why[static 256])
{
    struct listeners l;
    char reason[160];
    enum status st = listeners_parse(config_text(config, CONFIG_LISTEN), &l, reason);

    d->count = 0;
    if (st) {
        snprintf(why, 256, "%s", reason);
        return st;
    }
    for (size_t i = 0; !st && i < l.count; i++)
        st = open_one(d, &l.list[i], config, why);
    if (st)
        doors_close(d);
    return st;
}

static bool is_local(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0 ||
           strcmp(host, "localhost") == 0;
}

bool door_is_open(const struct door *d)
{
    const bool wants_certificate =
        door_number(d, CONFIG_TLS) == ENCRYPTION_REQUIRED &&
        door_number(d, CONFIG_CLIENT_AUTH) == TLS_CLIENT_AUTH_REQUIRED;

    return !is_local(d->at.host) && door_number(d, CONFIG_LOGIN) == 0 &&
           !wants_certificate;
}

void doors_warn(const struct doors *d)
{
    for (size_t i = 0; i < d->count; i++) {
        const struct door *door = &d->list[i];
        char at[ENDPOINT_TEXT];

        if (!door_is_open(door))
            continue;
        endpoint_format(&door->at, at);
        SAY(WARN, "broker.open",
            "other machines can connect without authentication, and can read and change "
            "everything; the setting 'login' turns authentication on",
            TEXT("address", at));
    }
}

void doors_close(struct doors *d)
{
    while (d->count > 0)
        close(d->fds[--d->count]);
}

struct listeners doors_addresses(const struct doors *d)
{
    struct listeners l = {.count = d->count};

    for (size_t i = 0; i < d->count; i++) {
        l.list[i].at = d->list[i].at;
        memcpy(l.list[i].name, d->list[i].name, sizeof l.list[i].name);
    }
    return l;
}
