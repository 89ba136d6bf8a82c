/* SPDX-License-Identifier: Apache-2.0
 *
 * What the program wants to hear of connections: a bounded queue from whoever notices to
 * the program's dispatch.
 *
 * Everything here is called with the engine's lock held. */
#pragma once

#include "client/runtime/engine.h"
#include "client/include/leat/leat.h"

struct event;

struct events {
    struct engine *engine;
    void (*fn)(const leat_event *event, void *arg); /* NULL: nobody listens */
    void *arg;
    TAILQ_HEAD(, event) queue;
    size_t count;
    struct notice notice;
};

void events_init(struct events *v, struct engine *e);
void events_release(struct events *v);
void events_listen(struct events *v, void (*fn)(const leat_event *event, void *arg),
                   void *arg);

/* `text`: of the failure `status`, or "". Without memory it is not told. */
void events_add(struct events *v, enum leat_event_kind what, const char *host,
                uint16_t port, int32_t node_id, enum status status, const char *text);
