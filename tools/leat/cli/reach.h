/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether anybody is there. A command that waits for its first broker is watched from
 * beside: after a second people are told what keeps it, and when --timeout is over it
 * ends with EXIT_UNREACHABLE, wherever it stands and whatever it reads from stdin. Once a
 * broker has answered nobody watches any more: then each command has its own limits. */
#pragma once

#include "tools/leat/output/output.h"

#include <pthread.h>

struct reach {
    const struct output *output;
    leat_client *client;
    int64_t timeout_ms;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool watching, over;
    char cause[256]; /* what the library said last */
};

void reach_init(struct reach *r, const struct output *o, int64_t timeout_ms);
/* From the client's opening on; before it is closed reach_end. */
void reach_begin(struct reach *r, leat_client *client);
void reach_end(struct reach *r);

bool reach_is_answered(const struct reach *r);

/* For leat_conf_log, with the reach as its argument: what the library says is kept as the
 * cause while nobody has answered, and shown afterwards. */
void reach_hear(int level, const char *message, void *reach);
