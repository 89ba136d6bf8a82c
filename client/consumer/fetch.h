/* SPDX-License-Identifier: Apache-2.0
 *
 * One FETCH request of the fetcher. Private to fetcher.c and fetcher_answer.c; entered
 * with the engine's lock held. */
#pragma once

#include "client/consumer/fetcher.h"
#include "client/net/request_space.h"

/* Sources that lost their interest leave a hole. */
struct fetch {
    TAILQ_ENTRY(fetch) link;
    struct fetcher *fetcher;
    int32_t node_id;
    struct request *request; /* NULL: being put together, or being answered */
    int64_t due_ms;          /* the broker's time to wait for records ends */
    int64_t silent_ms;       /* from then on the broker is silent */
    size_t max_bytes;        /* asked for */
    size_t reserved;         /* expected at most */
    struct request_space space;
    bool is_full;   /* no further source fits into the request */
    bool is_single; /* for one source with an oversized batch */
    size_t live;    /* sources without the holes */
    size_t count;
    size_t capacity;
    struct source **sources;
};

void fetch_free(struct fetch *x);
/* The request's `done`; frees it. */
void fetch_done(void *owner, const struct answer *answer);
/* Every source that is left in it has failed; frees it. */
void fetch_fail(struct fetch *x, enum status why, const char *text);

void fetcher_pump_later(struct fetcher *f);

/* Frees a request that is under way when its last source leaves. */
void source_leave_fetch(struct source *s);
/* It is not asked for during a pause that grows with its failures. */
void source_pause(struct fetcher *f, struct source *s);
/* A fetch from `node_id` has brought no records, for a reason. If that is no leader:
 * true, and the leader is asked instead, who alone can tell what it means. */
bool source_leave_replica(struct fetcher *f, struct source *s, int32_t node_id);
