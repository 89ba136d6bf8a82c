/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/stats/sampler.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"

enum { PERIOD_MIN_MS = 1000, NOT_READY_MS = 100, ITEMS_PER_MS = 4 };

int64_t sampler_period_ms(size_t items)
{
    const int64_t ms = (int64_t)(items / ITEMS_PER_MS);

    if (ms < PERIOD_MIN_MS)
        return PERIOD_MIN_MS;
    return ms < SAMPLER_PERIOD_MAX_MS ? ms : SAMPLER_PERIOD_MAX_MS;
}

static void sampler_write_slice(struct gateway_call *c, struct gateway_step *step)
{
    struct sampler *s = container_of(c, struct sampler, call);

    if (series_write_slice(&s->series, &s->text))
        gateway_yield(c, sampler_write_slice);
    else
        gateway_finish(c);
}

static void sampler_on_collected(struct stats *stats)
{
    gateway_yield(stats->call, sampler_write_slice);
}

static void sampler_collect(struct gateway_call *c)
{
    struct sampler *s = container_of(c, struct sampler, call);
    const bool has_names = s->shows_names(s);

    s->stats = (struct stats){.call = c,
                              .parts = STATS_LOCAL | STATS_GROUPS | STATS_LAG_TIMES |
                                       (has_names ? STATS_LOGS | STATS_TRAFFIC : 0),
                              .then = sampler_on_collected};
    s->series = (struct series_writer){
        .stats = &s->stats,
        .page = SERIES_PAGE_BROKER,
        .has_names = has_names,
        .series_max = config_number(c->node->o.config, CONFIG_METRICS_SERIES),
        .time_ms = c->node->now.wall_ms};
    s->text = writer_growing();
    stats_collect(&s->stats);
}

static void sampler_on_written(struct gateway_call *c)
{
    struct sampler *s = container_of(c, struct sampler, call);

    if (s->text.failed)
        writer_release(&s->text);
    else
        s->publish(s, s->text, s->series.unnamed_bytes);
}

/* While another shard hangs, a request stays under way and no further one is added. */
static void sampler_on_done(struct gateway_call *c)
{
    struct sampler *s = container_of(c, struct sampler, call);
    struct node *n = c->node;
    const size_t items = (size_t)n->image->partition_count + s->series.lag.partitions;

    arena_release(&s->carrier.arena);
    s->is_running = false;
    timer_set(n, &s->timer, s->began_ms + sampler_period_ms(items));
}

static void sampler_on_timer(struct node *n, struct timer *t)
{
    struct sampler *s = container_of(t, struct sampler, timer);

    CHECK(!s->is_running);
    if (n->stopping)
        return;
    if (!lease_has_joined(n)) {
        timer_set(n, t, n->now.mono_ms + NOT_READY_MS);
        return;
    }
    s->is_running = true;
    s->began_ms = n->now.mono_ms;
    s->carrier = (struct request){.who = &s->who, .client_id = "self", .peer = -1};
    s->call = (struct gateway_call){
        .carrier = &s->carrier, .respond = sampler_on_written, .done = sampler_on_done};
    gateway_begin(n, &s->call, n->now, sampler_collect);
}

void sampler_start(struct sampler *s, struct node *n)
{
    s->who = acl_client("User:broker", origin_of_host("127.0.0.1:0"), "User:broker");
    CHECK(s->who.is_super);
    s->timer.fire = sampler_on_timer;
    timer_set(n, &s->timer, n->now.mono_ms);
}
