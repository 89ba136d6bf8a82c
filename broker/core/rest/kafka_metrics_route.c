/* SPDX-License-Identifier: Apache-2.0
 *
 * /metrics/kafka: the whole cluster under kafka_exporter's names. The text is sent slice
 * by slice, as fast as the client takes it. */
#include "broker/core/rest/stats_routes.h"

#include "broker/core/settings/config.h"
#include "broker/core/stats/series.h"
#include "proto/base/threshold.h"

THRESHOLD(UNSENT_BYTES_MAX, 256 * 1024, 1);

enum { UNSENT_WAIT_MS = 2, SEND_MS = 30000, STALL_MS = 3000 };

_Static_assert((int)STALL_MS < (int)STATS_WAIT_MS,
               "a stalled reader makes no other fail");

struct kafka_page {
    struct stats stats;
    struct series_writer series;
    size_t unsent_bytes;
    int64_t deadline_ms, progress_ms;
};

/* A failed writer ends the response without its last chunk, so that the client does not
 * take a part of the page for the whole. */
static void kafka_page_send_slice(struct gateway_call *g, struct gateway_step *step)
{
    struct kafka_page *page = step->ctx;
    struct rest_call *c = rest_of(g);
    const int64_t now_ms = g->node->now.mono_ms;
    const size_t unsent_before = page->unsent_bytes;

    if (page->unsent_bytes <= UNSENT_BYTES_MAX &&
        !series_write_slice(&page->series, &c->out)) {
        gateway_finish(g);
        return;
    }
    page->unsent_bytes = c->flush(c);
    c->out.len = 0;
    if (unsent_before <= UNSENT_BYTES_MAX || page->unsent_bytes < unsent_before)
        page->progress_ms = now_ms;
    if (page->unsent_bytes == SIZE_MAX || g->node->stopping ||
        now_ms >= page->deadline_ms ||
        (now_ms - page->progress_ms >= STALL_MS && stats_has_waiters(&page->stats))) {
        c->out.failed = true;
        gateway_finish(g);
    } else if (page->unsent_bytes > UNSENT_BYTES_MAX) {
        gateway_delay(g, UNSENT_WAIT_MS, kafka_page_send_slice)->ctx = page;
    } else {
        gateway_yield(g, kafka_page_send_slice)->ctx = page;
    }
}

static void kafka_page_on_collected(struct stats *s)
{
    struct kafka_page *page = container_of(s, struct kafka_page, stats);
    struct rest_call *c = rest_of(s->call);

    if (rest_stats_failed(s))
        return;
    c->status = 200;
    c->content_type = "text/plain; version=0.0.4; charset=utf-8";
    page->deadline_ms = s->call->node->now.mono_ms + SEND_MS;
    gateway_yield(s->call, kafka_page_send_slice)->ctx = page;
}

void rest_get_kafka_metrics(struct rest_call *c)
{
    const struct bytes partitions = rest_parameter(c, "partitions");
    const struct bytes topics = rest_parameter(c, "topic_prefix");
    const struct bytes groups = rest_parameter(c, "group_prefix");
    const bool has_partitions = !bytes_equal(partitions, bytes_of("false"));
    struct kafka_page *page;

    if (partitions.data != NULL && has_partitions &&
        !bytes_equal(partitions, bytes_of("true"))) {
        rest_fail_invalid(c, "'partitions' must be true or false");
        return;
    }
    if (!bytes_are_text(topics) || !bytes_are_text(groups)) {
        rest_fail_invalid(c, "a prefix must be UTF-8 text");
        return;
    }
    if (!rest_stats_are_available(c))
        return;
    page = gateway_alloc(&c->gateway, sizeof *page);
    page->stats =
        (struct stats){.call = &c->gateway,
                       .parts = STATS_BROKERS | STATS_GROUPS | STATS_COMMITTED_ONLY |
                                (has_partitions ? STATS_LOGS | STATS_OFFSETS : 0),
                       .kind = STATS_STREAMED,
                       .topic_filter = {.prefix = (const char *)topics.data},
                       .group_filter = {.prefix = (const char *)groups.data},
                       .then = kafka_page_on_collected};
    page->series =
        (struct series_writer){.stats = &page->stats,
                               .page = SERIES_PAGE_KAFKA,
                               .has_names = true,
                               .has_partitions = has_partitions,
                               .series_max = config_number(c->gateway.node->o.config,
                                                           CONFIG_METRICS_KAFKA_SERIES)};
    stats_collect(&page->stats);
}
