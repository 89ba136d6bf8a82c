/* SPDX-License-Identifier: Apache-2.0
 *
 * A listener as its connections know it: an entry of the setting `listen`, with what
 * holds for everybody who comes by it.
 *
 *     listen = 0.0.0.0:9092, EXTERNAL://0.0.0.0:9093
 *
 * The entry without a name is the one that brokers use. Doors are made when the broker
 * starts and live as long as it does; every shard reads them. */
#pragma once

#include "broker/core/settings/config.h"
#include "broker/core/settings/listeners.h"

#include <stddef.h>

struct protocol;

struct door {
    char name[LISTENER_NAME]; /* as it was written, "EXTERNAL"; "": the one without */
    struct endpoint at;
    const struct config *config;
    /* For the listeners of HTTP and MQTT, which speak only this; else NULL. */
    const struct protocol *protocol;
    int64_t tls, client_auth, login, plain_without_tls; /* with it: for door_number */
    const char *machine; /* with it: the broker's names, to check a Host header */
    const struct listeners *advertised;
};

enum { DOORS_MAX = LISTENERS_MAX + 1 };

/* The first is the one without a name; that of MQTT is the last. */
struct doors {
    struct door list[DOORS_MAX];
    int fds[DOORS_MAX]; /* bound; whoever listens on one takes it over */
    size_t count;
};

/* What a request says of where it came in (request.h): NULL by the door without a name.
 */
const char *door_listener(const struct door *d);

/* What holds for those who come by it. */
int64_t door_number(const struct door *d, enum config_key key);

/* The listener of HTTP or MQTT, whose settings are listener.`name`.KEY. Where these are
 * not set, it is as strict as the strictest other listener. */
struct door door_for_protocol(const struct config *config, const char *name,
                              const struct protocol *protocol);
/* Adds one and binds its address. INVALID_CONFIG with a sentence. */
STATUS_MUST_CHECK enum status doors_add(struct doors *d, const struct door *door,
                                        char why[static 256]);

/* Bind an address for each entry of `listen`. INVALID_CONFIG with a sentence. */
STATUS_MUST_CHECK enum status doors_open(struct doors *d, const struct config *config,
                                         char why[static 256]);
/* Other machines reach it, and whoever comes from there need not say who he is. */
bool door_is_open(const struct door *d);
/* A line in the log for each that is. */
void doors_warn(const struct doors *d);
/* Nobody has taken them over. */
void doors_close(struct doors *d);
/* Of the entries of `listen`. */
struct listeners doors_addresses(const struct doors *d);
