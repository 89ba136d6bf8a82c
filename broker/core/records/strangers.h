/* SPDX-License-Identifier: Apache-2.0
 *
 * Producers that a partition does not know (KIP-98): they have never written to it, were
 * silent for longer than producer.id.expiration.ms, or knew another topic of that name.
 * So any number may be their first one here.
 *
 * But a producer may have several batches on their way, and what comes first need not be
 * what was sent first: an earlier one may have been refused here, or gone to the leader
 * before this one. Were a later one taken, the earlier could never follow. So of each
 * stranger it is remembered what was refused, and it goes on when the earliest of that
 * comes again, as clients send again in order. A leader's own memory, for some minutes.
 */
#pragma once

#include "proto/record/batch.h"

enum {
    STRANGERS_MAX = 256,               /* remembered at a time, of one partition */
    STRANGERS_KEPT_MS = 5 * 60 * 1000, /* as long as clients try by default */
    STRANGERS_DOUBT_MS = 60 * 1000,    /* after a leader's first moment */
};

struct stranger {
    int64_t id;
    int16_t epoch;
    int32_t sequence; /* of the earliest batch that was refused */
    int64_t at_ms;
};

struct strangers {
    struct stranger *list; /* who was refused last comes last */
    size_t count;
};

void strangers_release(struct strangers *s);

/* May a stranger begin with `b`? AFTER_REFUSED if an earlier one has to come first, or
 * might: `is_doubtful` says that there may be some that this leader has not heard of. */
STATUS_MUST_CHECK enum status strangers_check(const struct strangers *s,
                                              const struct batch *b, bool is_doubtful,
                                              int64_t now_ms);

/* His batch was refused, whatever the reason; and: one was taken. */
void strangers_refused(struct strangers *s, const struct batch *b, int64_t now_ms);
void strangers_taken(struct strangers *s, const struct batch *b);

/* The producer's transaction has ended, so its refused batch will not be sent again. */
void strangers_forget_producer(struct strangers *s, int64_t producer_id);
/* Likewise for all transactional producers, whose markers go to another leader now. */
void strangers_forget_transactional(struct strangers *s);
