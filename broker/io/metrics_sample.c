/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/metrics_sample.h"

#include "broker/core/settings/config.h"
#include "broker/io/gateway/http_access.h"
#include "broker/io/sys/clock.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdatomic.h>
#include <stdlib.h>

enum { AGE_MAX_MS = 4 * SAMPLER_PERIOD_MAX_MS };

struct sample_text {
    atomic_uint references;
    struct writer text;
    size_t unnamed_bytes;
    int64_t made_ms; /* mono */
};

static void sample_text_unref(struct sample_text *t)
{
    if (t == NULL || atomic_fetch_sub(&t->references, 1) > 1)
        return;
    writer_release(&t->text);
    free(t);
}

/* With `auto`, only if whoever can read the page could list them through the API. */
static bool metrics_sample_shows_names(const struct sampler *s)
{
    const struct http_api *api = container_of(s, struct metrics_sample, sampler)->api;
    const struct config *config = api->door.config;
    const int64_t wanted = config_number(config, CONFIG_METRICS_NAMES);

    if (wanted != METRICS_NAMES_AUTO)
        return wanted == METRICS_NAMES_ON;
    return config_number(config, CONFIG_HTTP_API) && api->door.login == 0 &&
           !api->needs_certificate &&
           config_number(config, CONFIG_ACL) != ACL_MODE_ENFORCE &&
           (!door_is_open(&api->door) || config_number(config, CONFIG_HTTP_ANONYMOUS));
}

/* The API also refuses single requests, for example because of their Host header. */
static bool metrics_sample_permits_names(const struct metrics_sample *m,
                                         const struct http_client *client,
                                         const struct http_head *head)
{
    const struct rest_error *refusal;

    /* `acl` may have changed since the sample was made. */
    if (!metrics_sample_shows_names(&m->sampler))
        return false;
    return config_number(m->api->door.config, CONFIG_METRICS_NAMES) == METRICS_NAMES_ON ||
           http_access_decide(m->api, client, head, &refusal) != HTTP_REFUSED;
}

static void metrics_sample_publish(struct sampler *s, struct writer text,
                                   size_t unnamed_bytes)
{
    struct metrics_sample *m = container_of(s, struct metrics_sample, sampler);
    struct sample_text *latest = must_alloc(sizeof *latest), *before;

    *latest = (struct sample_text){1, text, unnamed_bytes, clock_now().mono_ms};
    pthread_mutex_lock(&m->lock);
    before = m->latest;
    m->latest = latest;
    pthread_mutex_unlock(&m->lock);
    sample_text_unref(before);
}

struct metrics_sample *metrics_sample_new(const struct http_api *api)
{
    struct metrics_sample *m = must_zalloc(sizeof *m);

    m->sampler.shows_names = metrics_sample_shows_names;
    m->sampler.publish = metrics_sample_publish;
    m->api = api;
    pthread_mutex_init(&m->lock, NULL);
    return m;
}

void metrics_sample_free(struct metrics_sample *m)
{
    if (m == NULL)
        return;
    sample_text_unref(m->latest);
    pthread_mutex_destroy(&m->lock);
    free(m);
}

void metrics_sample_write(struct metrics_sample *m, const struct http_client *client,
                          const struct http_head *head, struct writer *out)
{
    struct sample_text *t;

    pthread_mutex_lock(&m->lock);
    t = m->latest;
    if (t != NULL)
        atomic_fetch_add(&t->references, 1);
    pthread_mutex_unlock(&m->lock);
    if (t != NULL && clock_now().mono_ms - t->made_ms <= AGE_MAX_MS)
        write_bytes(out, t->text.data,
                    metrics_sample_permits_names(m, client, head) ? t->text.len
                                                                  : t->unnamed_bytes);
    sample_text_unref(t);
}
