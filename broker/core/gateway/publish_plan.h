/* SPDX-License-Identifier: Apache-2.0
 *
 * Which records of a publish form which batch, and the bytes of such a batch. */
#pragma once

#include "broker/core/gateway/publish.h"

struct topic;

/* The most bytes of batches in a request that other brokers accept. */
size_t publish_payload_bytes_max(const struct node *n);

/* Chooses partitions and sets `order` and `batches`. False with `status` and `message`
 * if `checks_all_first` refuses a record. */
bool publish_plan(struct publish *p, const struct topic *topic);

/* Writes the batch to `to`, which has room for `bytes_max`; returns its size. */
size_t publish_encode(const struct publish *p, const struct publish_batch *b,
                      uint8_t *to);

/* After the last round, with a producer: refused batches give their numbers back. */
void publish_return_sequences(const struct publish *p);
