/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a broker's wall clock may be used to delete data. Pure: the controller
 * calls clock_compare, and each broker feeds the result into its `struct clock_check`.
 * The folder's README lists the rules.
 *
 * A clock is represented by its offset, wall time minus monotonic time. The offset only
 * changes when the clock is set, so a comparison stays valid until then. */
#pragma once

#include "proto/base/time.h"
#include "storage/segment/clock_steps.h"

enum {
    /* With too few brokers up for a majority, those that are up decide once comparisons
     * have shown the lack of a majority for this duration. */
    CLOCK_MAJORITY_WAIT_MS = 3600 * 1000,
    /* A dispute expires this long after the last broker that disagreed was heard. */
    CLOCK_DISPUTE_MS = 24 * 3600 * 1000,
};

/* One broker's clock against the others. */
struct clock_comparison {
    uint32_t brokers;   /* registered, except those known to report no time */
    uint32_t agreeing;  /* of them: heard within a session and close; itself included */
    uint32_t differing; /* heard within a session and not close */
    bool has_majority;  /* more than half of `brokers` agree on another time, */
    int64_t ahead_ms;   /* and this clock is so far ahead of it */
};

/* `offsets` holds the `count` clocks heard within a session, `own_ms` among them. */
struct clock_comparison clock_compare(int64_t own_ms, const int64_t *offsets,
                                      uint32_t count, uint32_t brokers);

/* What survives a restart. */
struct clock_history {
    int64_t behind_ms; /* the clock was last known to be so far behind; 0: it was not */
    struct clock_steps steps;
};

struct clock_check {
    struct clock_history history;
    int64_t offset_ms;    /* of this clock, at the last observation */
    int64_t reference_ms; /* offset of the best known time, if `has_reference` */
    bool has_reference;
    bool is_witnessed;    /* another broker's clock agreed with the reference */
    bool is_disputed;     /* half of the brokers disagreed, or any while unwitnessed */
    int64_t inherited_ms; /* `behind_ms` of the previous process, until it is a step */
    /* Monotonic times. */
    int64_t trusted_ms;  /* when the clock was last trusted, or the start */
    int64_t waiting_ms;  /* when the unbroken series of comparisons began */
    int64_t compared_ms; /* its latest; INT64_MIN: none since the start or a step */
    int64_t disputed_ms; /* when the dispute began */
    int64_t dissent_ms;  /* when other clocks last contradicted it; INT64_MIN: never */
    unsigned version;    /* counts changes of the history, reference and dispute */
};

static inline int64_t clock_offset(struct instant now)
{
    return now.wall_ms - now.mono_ms;
}

static inline bool clock_is_close(int64_t a_ms, int64_t b_ms)
{
    return a_ms - b_ms <= CLOCK_TOLERANCE_MS && b_ms - a_ms <= CLOCK_TOLERANCE_MS;
}

void clock_check_init(struct clock_check *k, const struct clock_history *history,
                      struct instant now);

/* Returns by how much the clock was set since the last call; 0 within the tolerance. */
int64_t clock_check_observe(struct clock_check *k, struct instant now);

/* Takes a comparison of the clock as observed at `now`. A majority's time replaces an
 * existing reference after a dispute of `settle_ms`, because one comparison may mix
 * readings from before and after a step. */
void clock_check_compare(struct clock_check *k, const struct clock_comparison *c,
                         struct instant now, int64_t settle_ms);

/* This broker is the whole cluster, so its clock as observed at `now` is the time. */
void clock_check_accept_alone(struct clock_check *k, struct instant now);

bool clock_check_is_trusted(const struct clock_check *k);
