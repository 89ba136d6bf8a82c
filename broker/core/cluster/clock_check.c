/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/cluster/clock_check.h"

#include "proto/base/check.h"

/* The reference and `behind_ms` follow in steps of this size, so that the jitter of
 * readings causes no messages between shards and no writes. */
enum { JITTER_MS = 5000 };
/* A change of the controller does not break a series of comparisons. */
enum { SERIES_GAP_MS = 30 * 1000 };

static uint32_t clock_count_close(int64_t offset_ms, const int64_t *offsets,
                                  uint32_t count)
{
    uint32_t close = 0;

    for (uint32_t i = 0; i < count; i++)
        close += clock_is_close(offset_ms, offsets[i]);
    return close;
}

struct clock_comparison clock_compare(int64_t own_ms, const int64_t *offsets,
                                      uint32_t count, uint32_t brokers)
{
    const uint32_t agreeing = clock_count_close(own_ms, offsets, count);
    struct clock_comparison c = {brokers, agreeing, count - agreeing, false, 0};

    CHECK(agreeing > 0 && count <= brokers);
    for (uint32_t i = 0; i < count && agreeing <= brokers / 2 && !c.has_majority; i++) {
        c.has_majority = clock_count_close(offsets[i], offsets, count) > brokers / 2;
        c.ahead_ms = c.has_majority ? own_ms - offsets[i] : 0;
    }
    return c;
}

void clock_check_init(struct clock_check *k, const struct clock_history *history,
                      struct instant now)
{
    *k = (struct clock_check){.history = *history,
                              .offset_ms = clock_offset(now),
                              .inherited_ms = history->behind_ms,
                              .trusted_ms = now.mono_ms,
                              .compared_ms = INT64_MIN,
                              .dissent_ms = INT64_MIN};
}

static bool clock_check_fits_reference(const struct clock_check *k)
{
    return k->has_reference && clock_is_close(k->offset_ms, k->reference_ms);
}

bool clock_check_is_trusted(const struct clock_check *k)
{
    return !k->is_disputed && clock_check_fits_reference(k);
}

static void clock_check_follow(struct clock_check *k, int64_t *value_ms, int64_t to_ms)
{
    if (*value_ms - to_ms > JITTER_MS || to_ms - *value_ms > JITTER_MS) {
        *value_ms = to_ms;
        k->version++;
    }
}

static void clock_check_set_reference(struct clock_check *k, int64_t offset_ms)
{
    if (k->has_reference) {
        clock_check_follow(k, &k->reference_ms, offset_ms);
        return;
    }
    k->has_reference = true;
    k->reference_ms = offset_ms;
    k->version++;
}

static void clock_check_set_disputed(struct clock_check *k, bool is_disputed)
{
    k->version += k->is_disputed != is_disputed;
    k->is_disputed = is_disputed;
}

static void clock_check_update(struct clock_check *k, struct instant now)
{
    int64_t behind_ms = k->inherited_ms;

    if (k->has_reference && !clock_check_fits_reference(k) &&
        k->reference_ms - k->offset_ms > behind_ms)
        behind_ms = k->reference_ms - k->offset_ms;
    clock_check_follow(k, &k->history.behind_ms, behind_ms);
    if (clock_check_is_trusted(k))
        k->trusted_ms = now.mono_ms;
}

int64_t clock_check_observe(struct clock_check *k, struct instant now)
{
    int64_t step_ms = clock_offset(now) - k->offset_ms;

    k->offset_ms = clock_offset(now);
    if (clock_is_close(step_ms, 0)) {
        step_ms = 0;
    } else {
        clock_steps_note(&k->history.steps, now.wall_ms, step_ms);
        k->compared_ms = INT64_MIN;
        k->version++;
    }
    if (step_ms > 0)
        k->inherited_ms -= step_ms < k->inherited_ms ? step_ms : k->inherited_ms;
    clock_check_update(k, now);
    return step_ms;
}

/* The clock is right from now on. If it was behind when the previous process ended, it
 * was set forward in between. */
static void clock_check_accept(struct clock_check *k, bool is_witnessed,
                               struct instant now)
{
    k->is_witnessed = is_witnessed || (k->is_witnessed && clock_check_fits_reference(k));
    clock_check_set_reference(k, k->offset_ms);
    clock_check_set_disputed(k, false);
    k->dissent_ms = INT64_MIN;
    k->version += clock_steps_limit(&k->history.steps, now.wall_ms);
    if (k->inherited_ms > CLOCK_TOLERANCE_MS) {
        clock_steps_note(&k->history.steps, now.wall_ms, k->inherited_ms);
        k->version++;
    }
    k->inherited_ms = 0;
}

static void clock_check_dispute(struct clock_check *k, const struct clock_comparison *c,
                                struct instant now, int64_t settle_ms)
{
    if (!k->is_disputed)
        k->disputed_ms = now.mono_ms;
    clock_check_set_disputed(k, true);
    if (c->has_majority &&
        (!k->has_reference || now.mono_ms - k->disputed_ms >= settle_ms)) {
        clock_check_set_reference(k, k->offset_ms - c->ahead_ms);
        k->is_witnessed = true;
    }
}

/* Most brokers that were heard agree, but they are no majority, or no other broker
 * reports a time. */
static bool clock_check_needs_no_majority(const struct clock_check *k,
                                          const struct clock_comparison *c,
                                          struct instant now)
{
    if (clock_check_fits_reference(k) && (k->is_witnessed || !k->is_disputed))
        return true;
    if (k->dissent_ms != INT64_MIN && now.mono_ms - k->dissent_ms < CLOCK_DISPUTE_MS)
        return false;
    return c->brokers == 1 || now.mono_ms - k->waiting_ms >= CLOCK_MAJORITY_WAIT_MS;
}

void clock_check_compare(struct clock_check *k, const struct clock_comparison *c,
                         struct instant now, int64_t settle_ms)
{
    CHECK(c->agreeing > 0 && k->offset_ms == clock_offset(now));
    /* Time without a controller says nothing about which brokers were down. */
    if (clock_check_is_trusted(k) || k->compared_ms == INT64_MIN ||
        now.mono_ms - k->compared_ms > settle_ms + SERIES_GAP_MS)
        k->waiting_ms = now.mono_ms;
    k->compared_ms = now.mono_ms;
    if (c->brokers > 1 && c->agreeing > c->brokers / 2) {
        clock_check_accept(k, true, now);
    } else if (c->differing >= c->agreeing) {
        k->dissent_ms = now.mono_ms;
        if (!k->is_witnessed || c->differing >= c->brokers - c->brokers / 2)
            clock_check_dispute(k, c, now, settle_ms);
    } else if (clock_check_needs_no_majority(k, c, now)) {
        clock_check_accept(k, c->agreeing > 1, now);
    }
    clock_check_update(k, now);
}

void clock_check_accept_alone(struct clock_check *k, struct instant now)
{
    CHECK(k->offset_ms == clock_offset(now));
    clock_check_accept(k, false, now);
    clock_check_update(k, now);
}
