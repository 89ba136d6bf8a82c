/* SPDX-License-Identifier: Apache-2.0
 *
 * Somebody who speaks Kafka to a broker without sockets (fake_wire.h). Requests go
 * through the codec, there and back, so answers are what a client of that version sees:
 *
 *     Fetch#1: topics={name='t' partitions={high_watermark=2 records=[0..1]}}
 */
#pragma once

#include "proto/kafka/messages.h"
#include "tests/support/fake_wire.h"

struct kafka_client;

struct kafka_client *kafka_client_new(struct fake_wire *w);
/* All its requests have been answered. */
void kafka_client_free(struct kafka_client *k);

/* `body` is a request of that kind, filled by hand or fresh from KAFKA_ASK; it
 * is not needed after the call. */
void kafka_client_ask(struct kafka_client *k, enum kafka_key key, int16_t version,
                      const void *body);

/* A request to fill, with its parts' memory; all of it goes with the client. */
struct arena *kafka_client_arena(struct kafka_client *k);
#define KAFKA_ASK(k, stem, count) KAFKA_NEW(kafka_client_arena(k), stem, (count))

/* From now on nobody on the way can read what it asks. */
void kafka_client_encrypt(struct kafka_client *k);

/* The shard that its next requests arrive at; 0 at first. */
void kafka_client_use_shard(struct kafka_client *k, unsigned shard);

/* What was answered since the last call. */
const char *kafka_client_heard(struct kafka_client *k);
/* The newest answer, an api->response, until the next one; NULL if there was none. */
const void *kafka_client_answer(const struct kafka_client *k);
