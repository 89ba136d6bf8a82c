/* SPDX-License-Identifier: Apache-2.0
 *
 * What operators ask the broker as a whole, by way of http.listen. */
#include "broker/io/broker_inner.h"

#include "broker/io/net/certificates.h"
#include "broker/io/sys/clock.h"
#include "broker/io/http/http.h"
#include "broker/io/net/listener.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/http/metrics_page.h"
#include "broker/io/sys/process.h"
#include "broker/io/shard.h"

#include <unistd.h>

enum { HEALTHY_MS = 5000 };

static const char *const stage_reasons[] = {
    [STARTING] = "starting: replaying the journals",
    [SERVING] = "serving, but not ready yet",
    [LEAVING] = "stopping: handing leadership over to other brokers",
    [STOPPING] = "stopping",
    [CLOSING] = "stopping",
};

/* For whoever restarts brokers one after the other: serving, and whole again. */
bool broker_is_ready(void *ctx, char why[static 160])
{
    const struct broker *b = ctx;
    struct shard *first = &b->shards[0];

    snprintf(why, 160, "%s", stage_reasons[b->stage]);
    if (b->stage != SERVING)
        return false;
    pthread_mutex_lock(&first->why_lock);
    if (first->not_ready[0] != '\0')
        snprintf(why, 160, "%s", first->not_ready);
    pthread_mutex_unlock(&first->why_lock);
    return atomic_load(&first->is_ready) && atomic_load(&first->has_caught_up);
}

bool broker_is_serving(const struct broker *b)
{
    return b->stage == SERVING && atomic_load(&b->shards[0].is_ready);
}

void broker_write_metrics(void *ctx, struct writer *out)
{
    struct broker *b = ctx;
    const struct metrics *shards[SHARDS_MAX];
    struct metrics_view view = {
        .shards = shards,
        .shard_count = b->count,
        .process = {.started_ms = b->started_ms},
        .disk = b->stage == STARTING ? "" : b->shards[0].disk_kind,
        .ready = broker_is_serving(b),
        .memory = b->budget.memory,
        .log_lines_dropped = sink_dropped(),
        .audit_lines_dropped = sink_audit_dropped(),
    };
    int64_t days_left;

    for (unsigned i = 0; i < b->count; i++)
        shards[i] = &b->shards[i].metrics;
    if (b->certificates != NULL) {
        days_left = certificates_days_left(b->certificates, clock_now().wall_ms);
        view.certificate_days = &days_left;
    }
    process_look(&view.process);
    budget_sample(&b->budget, clock_now().mono_ms);
    metrics_page(&view, out);
}

static void operators_write_metrics_page(void *ctx, const struct http_client *client,
                                         const struct http_head *head, struct writer *out)
{
    const struct broker *b = ctx;

    broker_write_metrics(ctx, out);
    metrics_sample_write(b->metrics_sample, client, head, out);
}

static bool is_healthy(void *ctx, char why[static 160])
{
    const struct broker *b = ctx;
    int64_t now_ms = clock_now().mono_ms;

    for (unsigned i = 0; i < b->count; i++) {
        int64_t turned_ms = atomic_load(&b->shards[i].turned_ms);

        if (shard_state(&b->shards[i]) == SHARD_SERVING && turned_ms > 0 &&
            now_ms - turned_ms > HEALTHY_MS) {
            snprintf(why, 160,
                     "shard %u has been stuck for %lld ms: check the disk and the CPU "
                     "load; if this persists, restart the broker",
                     i, (long long)(now_ms - turned_ms));
            return false;
        }
    }
    return true;
}

/* A shard that is stuck does not update its readiness. */
static bool operators_probe_ready(void *ctx, char why[static 160])
{
    return broker_is_ready(ctx, why) && is_healthy(ctx, why);
}

static struct tls *operators_start_tls(void *ctx)
{
    struct broker *b = ctx;
    struct tls *tls = NULL;

    if (!tls_new(&tls, certificates_of(b->certificates, b->count, TLS_SERVER), NULL, NULL,
                 clock_now().wall_ms) &&
        tls_ask_client(tls, (enum tls_client_auth)b->api.door.client_auth))
        return tls;
    tls_free(tls);
    return NULL;
}

static const char *operators_hand_over(void *ctx, const struct handover *h)
{
    struct broker *b = ctx;

    if (b->stage != SERVING && b->stage != LEAVING)
        return stage_reasons[b->stage];
    budget_sample(&b->budget, clock_now().mono_ms);
    if (!budget_admit_connection(&b->budget))
        return MEMORY_REFUSAL;
    if (atomic_fetch_add(&b->total, 1) >=
        listener_clients_max(b->config, b->secret.len > 0)) {
        atomic_fetch_sub(&b->total, 1);
        return "connections.max is reached";
    }
    shard_hand_over(&b->shards[b->next_api_shard++ % b->count], h, &b->api.door);
    return NULL;
}

bool operators_open(struct broker *b)
{
    const int64_t wanted = config_number(b->config, CONFIG_HTTP_TLS);
    const bool can_encrypt = b->certificates != NULL && wanted != ENCRYPTION_OFF;
    const struct http_options options = {
        .memory = b->budget.memory,
        .pages = &b->pages,
        .encrypt = can_encrypt ? operators_start_tls : NULL,
        .hand_over =
            config_number(b->config, CONFIG_HTTP_API) ? operators_hand_over : NULL,
        .ctx = b,
    };
    const char *text = config_text(b->config, CONFIG_HTTP_LISTEN);
    char why[256];
    int fd;

    if (text[0] == '\0')
        return true;
    if (endpoint_parse(text, &b->http_address)) {
        SAY(ERROR, "broker.start", "http.listen must be HOST:PORT", TEXT("value", text));
        return false;
    }
    fd = address_bind(&b->http_address, why);
    if (fd < 0) {
        SAY(ERROR, "broker.start", why, TEXT("setting", "http.listen"));
        return false;
    }
    b->pages =
        (struct http_pages){.metrics = operators_write_metrics_page,
                            .healthy = is_healthy,
                            .ready = operators_probe_ready,
                            .encrypted_only = wanted == ENCRYPTION_REQUIRED,
                            .has_console = options.hand_over != NULL &&
                                           config_number(b->config, CONFIG_HTTP_CONSOLE),
                            .ctx = b};
    http_api_init(&b->api, b->config, &b->pages, can_encrypt, b->machine, &b->advertised);
    b->api.door.at = b->http_address;
    b->api.decoder = b->decoder;
    b->metrics_sample = metrics_sample_new(&b->api);
    if (options.hand_over != NULL && config_number(b->config, CONFIG_HTTP_ANONYMOUS) &&
        door_is_open(&b->api.door) && !b->api.needs_certificate)
        SAY(WARN, "broker.open",
            "http.allow.anonymous lets other machines read and change everything; the "
            "setting 'login' turns authentication on",
            TEXT("address", text));
    b->http = http_new(b->base, fd, &options);
    if (b->http != NULL)
        return true;
    SAY(ERROR, "broker.start", "cannot listen on the address of http.listen",
        TEXT("value", text));
    close(fd);
    return false;
}
