/* SPDX-License-Identifier: Apache-2.0
 *
 * What is wrong with the broker's certificates, or soon will be, as problems of
 * problems.def. Settings are read at each call, since `advertise` can change. */
#pragma once

#include "broker/core/settings/endpoint.h"
#include "proto/tls/report.h"

struct config;
struct node;

enum { CERTIFICATES_SOON_DAYS = 30 };

struct certificate_state {
    struct tls_context *server; /* one reference */
    struct tls_report report;
    int64_t expires_s;
    char machine[ENDPOINT_HOST]; /* the host name, which is advertised by default */
    char renewal_error[TLS_WHY]; /* "": the last renewal succeeded */
};

/* Takes a reference of `server`. */
void certificate_state_init(struct certificate_state *s, struct tls_context *server,
                            int64_t wall_ms);
void certificate_state_release(struct certificate_state *s); /* a zeroed one is fine */

/* Whether clients that accept the certificate of `now` would reject that of `next`; then
 * `why` has the reason. */
bool certificate_renewal_breaks_clients(const struct certificate_state *now,
                                        const struct certificate_state *next,
                                        const struct config *config, int64_t wall_ms,
                                        char why[static TLS_WHY]);

/* On the node's thread: begins and ends the problems. */
void certificate_problems_update(const struct certificate_state *s,
                                 const struct config *config, struct node *n,
                                 int64_t wall_ms);
