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

struct door {
    char name[LISTENER_NAME]; /* as it was written, "EXTERNAL"; "": the one without */
    struct endpoint at;
    const struct config *config;
};

/* The first is the one without a name. */
struct doors {
    struct door list[LISTENERS_MAX];
    int fds[LISTENERS_MAX]; /* bound; whoever listens on one takes it over */
    size_t count;
};

/* What a request says of where it came in (request.h): NULL by the door without a name.
 */
const char *door_listener(const struct door *d);

/* What holds for those who come by it. */
int64_t door_number(const struct door *d, enum config_key key);

/* Bind an address for each entry of `listen`. INVALID_CONFIG with a sentence. */
STATUS_MUST_CHECK enum status doors_open(struct doors *d, const struct config *config,
                                         char why[static 256]);
/* Other machines reach it, and whoever comes from there need not say who he is. */
bool door_is_open(const struct door *d);
/* A line in the log for each that is. */
void doors_warn(const struct doors *d);
/* Nobody has taken them over. */
void doors_close(struct doors *d);
struct listeners doors_addresses(const struct doors *d);
