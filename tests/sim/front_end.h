/* SPDX-License-Identifier: Apache-2.0
 *
 * The broker's side of Kafka's protocol and of HTTP: stands in for broker/io, and passes
 * frames to the real broker/core/kafka and broker/core/rest. */
#pragma once

#include "proto/kafka/codec.h"
#include "tests/sim/net.h"

/* A request is its key and version, 16 bits each, and its body. A response is a body. */
net_front_end front_end_kafka;

/* A request is its path, query and Idempotency-Key, each with a NUL, and its body; with a
 * body it is a POST. A response is its status in 16 bits, and its body. */
net_front_end front_end_http;

/* Encodes a message without reading its records, which may lie in files. The array is in
 * `arena`, and the caller releases each of its `*count` slices. */
struct slice *front_end_encode_kafka(const struct kafka_message *type, int16_t version,
                                     const void *message, struct arena *arena,
                                     size_t *count);
