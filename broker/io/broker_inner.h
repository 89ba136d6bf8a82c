/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files of the main thread know of each other. */
#pragma once

#include "broker/io/broker.h"
#include "broker/io/server/budget.h"
#include "broker/io/datadir/data_dir.h"
#include "broker/io/gateway/http_api.h"
#include "broker/io/metrics_sample.h"
#include "broker/io/net/door.h"
#include "broker/io/peer/cluster_adoption.h"
#include "broker/io/auth/first_users.h"
#include "broker/io/auth/secret.h"

#include <event2/event.h>
#include <stdatomic.h>

enum { SHARDS_MAX = 64 };

enum stage { STARTING, SERVING, LEAVING, STOPPING, CLOSING };

struct broker {
    struct options *options;
    struct config *config;
    struct data_dir dir;
    struct secret secret;
    struct certificates *certificates; /* NULL: TLS is off */
    struct logins *logins;             /* NULL: nobody has to log in */
    struct first_users first_users;
    struct voter *bootstrap; /* the first controllers, as configured */
    size_t bootstrap_count;
    struct controllers_watch *controllers_watch;
    bool has_other_cluster_id; /* as in node_options */
    struct cluster_adoption adoption;
    struct uuid incarnation;
    char *temporary; /* --dev */
    struct event_base *base;
    struct event *news, *interrupt, *terminate, *hangup, *waiting, *left, *drained, *late,
        *format;
    struct http *http;
    struct http_pages pages;
    struct decoder *decoder;
    struct http_api api;
    struct metrics_sample *metrics_sample; /* NULL without http.listen */
    unsigned next_api_shard;
    struct reload *reload;
    struct endpoint http_address;
    struct doors doors;
    char machine[256];           /* its name, for who is told where it is */
    struct listeners advertised; /* what clients are told at first */
    int news_fd;
    struct shard *shards;
    unsigned count;
    atomic_uint total;
    struct budget budget;
    struct quotas *quotas;
    _Atomic enum stage stage; /* shards read it for the pages */
    bool told_ready;
    bool told_format; /* that it cannot be raised */
    int64_t started_us, started_ms;
    size_t settled; /* errands, when all shards last looked drained */
    int status;
};

/* Serve the pages of http.listen, if it is set; false: the log says why not. */
bool operators_open(struct broker *b);
/* The text of /metrics; from any thread. `ctx` is the broker. */
void broker_write_metrics(void *ctx, struct writer *out);
/* All shards serve, and this broker knows its cluster. */
bool broker_is_serving(const struct broker *b);
/* The same, and it has what others have: the next one may be restarted. `ctx` is the
 * broker. */
bool broker_is_ready(void *ctx, char why[static 160]);
