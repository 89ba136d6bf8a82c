/* SPDX-License-Identifier: Apache-2.0
 *
 * An application that uses one topic over HTTP, with any broker for each request. It
 * publishes with an Idempotency-Key until it gets 200, and reads all partitions with one
 * cursor. Its records are not checked after a request to delete the topic, as HTTP names
 * no topic ids. */
#pragma once

#include "tests/sim/client.h"

struct http_client;

struct http_client *http_client_new(struct town *town, int number, uint64_t seed);
/* It has published and read everything. If not, `why` says what is missing. */
bool http_client_is_done(struct http_client *h, char why[static 200]);
