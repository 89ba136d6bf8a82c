/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/node_state.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <stdarg.h>
#include <stdio.h>

void timer_set(struct node *n, struct timer *t, int64_t at_ms)
{
    CHECK(heap_set(&n->timers, &t->at, at_ms));
}

void timer_stop(struct node *n, struct timer *t)
{
    heap_remove(&n->timers, &t->at);
}

int32_t node_controller(const struct node *n, struct endpoint *at)
{
    *at = n->view.controller_at;
    return n->view.controller;
}

int64_t node_broker_epoch(const struct node *n)
{
    return n->view.broker_epoch;
}

bool node_image_is_behind(const struct node *n)
{
    return n->image->applied < n->view.controller_applied;
}

bool node_is_known(const struct node *n)
{
    const struct image_broker *self = image_broker(n->image, n->o.node_id);

    return self != NULL && uuid_equal(self->incarnation, n->o.incarnation);
}

/* The format is no lower bound for ever: `leat cluster recover` may have gone back to
 * metadata from before an upgrade. */
int node_level(const struct node *n)
{
    const int stored = level_of_format(n->o.format);

    if (n->image->level >= stored || node_is_known(n) || PLANT(56))
        return n->image->level;
    return stored;
}

bool node_level_is_known(const struct node *n)
{
    return node_level(n) == LEVEL_NEWEST || node_is_known(n) || PLANT(56);
}

struct instant node_stamp_time(const struct node *n)
{
    const int64_t reference_ms = n->now.mono_ms + n->clock.reference_ms;

    if (n->clock.has_reference && reference_ms - n->now.wall_ms > CLOCK_TOLERANCE_MS)
        return (struct instant){n->now.mono_ms, reference_ms};
    return n->now;
}

void node_log(struct node *n, enum log_level level, const char *event, const char *format,
              ...)
{
    char text[1024];
    va_list args;

    if (n->o.on_log == NULL)
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    n->o.on_log(n->o.ctx, (int)level, event, text);
}

int64_t node_metrics_time_us(const struct node *n)
{
    return n->o.metrics_clock_us != NULL ? n->o.metrics_clock_us()
                                         : n->now.mono_ms * 1000;
}
