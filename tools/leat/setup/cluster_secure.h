/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat cluster format --secure` adds: an authority of the cluster's own with a
 * certificate for each broker, a first administrator with a random password, and for this
 * user's programs what they need to connect. */
#pragma once

#include "proto/base/bytes.h"
#include "tools/leat/cli/command.h"

#define ADMINISTRATOR "admin"

struct secure; /* what is remembered from one file to the next */

/* Write into the directory `out` what all brokers share. `home` is where the hosts have
 * these files, `servers` where clients find the brokers. NULL with a message. */
struct secure *secure_begin(struct invocation *i, const char *out, const char *home,
                            const char *servers);
/* The certificate of a broker, and its settings. */
bool secure_add_node(struct secure *s, long id, const char *host,
                     struct writer *settings);
/* The profile of leat, and files for Kafka's clients. `how` tells how to connect. Frees
 * in any case. */
bool secure_end(struct secure *s, struct writer *how);
void secure_free(struct secure *s); /* instead; NULL is fine */
