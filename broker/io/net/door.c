/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/door.h"

#include "broker/core/settings/listener_config.h"
#include "broker/io/net/listener.h"
#include "broker/io/sys/log_sink.h"
#include "proto/base/check.h"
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
    if (d->protocol == NULL)
        return listener_number(d->config, d->name, key);
    return key == CONFIG_TLS           ? d->tls
           : key == CONFIG_CLIENT_AUTH ? d->client_auth
           : key == CONFIG_LOGIN       ? d->login
                                       : d->plain_without_tls;
}

struct door door_for_protocol(const struct config *config, const char *name,
                              const struct protocol *protocol)
{
    return (struct door){
        .config = config,
        .protocol = protocol,
        .tls = listener_number_strictest(config, name, CONFIG_TLS),
        .client_auth = listener_number_strictest(config, name, CONFIG_CLIENT_AUTH),
        .login = listener_number_strictest(config, name, CONFIG_LOGIN),
        .plain_without_tls = listener_number(config, name, CONFIG_LOGIN_PLAIN_OPEN)};
}

enum status doors_add(struct doors *d, const struct door *door, char why[static 256])
{
    CHECK(d->count < DOORS_MAX);
    d->list[d->count] = *door;
    d->fds[d->count] = address_bind(&d->list[d->count].at, why);
    if (d->fds[d->count] < 0)
        return STATUS_INVALID_CONFIG;
    d->count++;
    return STATUS_OK;
}

static enum status open_one(struct doors *d, const struct listener_at *entry,
                            const struct config *config, char why[static 256])
{
    struct door door = {.at = entry->at, .config = config};

    memcpy(door.name, entry->name, sizeof door.name);
    return doors_add(d, &door, why);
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
            door->protocol != NULL
                ? "other machines can publish by MQTT without authentication; the "
                  "setting "
                  "'login' turns authentication on"
                : "other machines can connect without authentication, and can read and "
                  "change everything; the setting 'login' turns authentication on",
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
    struct listeners l = {0};

    for (size_t i = 0; i < d->count && d->list[i].protocol == NULL; i++, l.count++) {
        l.list[i].at = d->list[i].at;
        memcpy(l.list[i].name, d->list[i].name, sizeof l.list[i].name);
    }
    return l;
}
