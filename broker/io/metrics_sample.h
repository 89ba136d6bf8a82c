/* SPDX-License-Identifier: Apache-2.0
 *
 * The latest text about topics and groups for /metrics. Shard 0 makes it
 * (core/stats/sampler.h), and any thread reads it. The lock is held only to exchange a
 * pointer. */
#pragma once

#include "broker/core/stats/sampler.h"

#include <pthread.h>

struct http_api;
struct http_client;
struct http_head;
struct sample_text;

struct metrics_sample {
    struct sampler sampler; /* for shard 0 to start */
    /* private */
    const struct http_api *api;
    pthread_mutex_t lock;
    struct sample_text *latest;
};

/* `api` outlives it. Free it after the shards have ended; NULL is fine. */
struct metrics_sample *metrics_sample_new(const struct http_api *api);
void metrics_sample_free(struct metrics_sample *m);

/* Appends nothing before the first sample, or if the latest is older than a minute.
 * The request decides whether the text has names. */
void metrics_sample_write(struct metrics_sample *m, const struct http_client *client,
                          const struct http_head *head, struct writer *out);
