/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_hands.h"

#include <stdlib.h>

struct hold {
    bool on;
    bool overtaken; /* another member has had it since */
    int64_t since_ms;
};

struct person {
    struct hold holds[PARTITIONS_MAX];
    int64_t stopped_ms; /* -1: it runs */
    int64_t heard_ms;   /* by the coordinator; -1: not yet */
    /* Until then it may not know yet that it is out. */
    int64_t unaware_until_ms;
};

/* A partition, as one group sees it. */
struct spot {
    int owner; /* who was told last; -1: nobody yet */
    int64_t since_ms;
    enum tally_row came;  /* how it came to the owner: as what repeats count */
    enum tally_row ended; /* how it will come to the next one */
    int64_t committed;
    int64_t committed_ms; /* that was known then */
};

struct hands {
    struct hands_plan plan;
    struct tally *tally;
    struct person *people;
    struct spot spots[GROUPS_MAX][PARTITIONS_MAX];
    int64_t heard_ms[GROUPS_MAX]; /* when the coordinator last answered */
};

struct hands *hands_new(const struct hands_plan *plan, struct tally *tally)
{
    struct hands *h = calloc(1, sizeof *h);

    if (h == NULL)
        return NULL;
    h->plan = *plan;
    h->tally = tally;
    h->people = calloc(plan->member_count, sizeof *h->people);
    if (h->people == NULL) {
        free(h);
        return NULL;
    }
    for (unsigned m = 0; m < plan->member_count; m++) {
        h->people[m].stopped_ms = h->people[m].heard_ms = -1;
        h->people[m].unaware_until_ms = -1;
    }
    for (unsigned g = 0; g < plan->group_count; g++) {
        h->heard_ms[g] = -1;
        for (int32_t p = 0; p < plan->partitions; p++)
            h->spots[g][p] = (struct spot){.owner = -1,
                                           .came = TALLY_AFTER_HANDOVER,
                                           .ended = TALLY_AFTER_HANDOVER,
                                           .committed = -1,
                                           .committed_ms = -1};
    }
    return h;
}

void hands_free(struct hands *h)
{
    free(h->people);
    free(h);
}

static struct spot *spot_of(struct hands *h, unsigned member, int32_t partition)
{
    return &h->spots[h->plan.members[member].group][partition];
}

/* ---- who may be out without knowing --------------------------------------------------
 */

/* Heartbeats are sent several times in a session, so half of one without a sign of life
 * is the least after which a member can be out. */
static bool is_long(const struct hands *h, int64_t ms)
{
    return ms >= h->plan.session_ms / 2;
}

static bool is_unaware(const struct hands *h, const struct person *p, int64_t ms)
{
    return (p->stopped_ms >= 0 && is_long(h, ms - p->stopped_ms)) ||
           (p->heard_ms >= 0 && is_long(h, ms - p->heard_ms)) ||
           ms <= p->unaware_until_ms;
}

void hands_heard(struct hands *h, unsigned member, int64_t ms)
{
    h->people[member].heard_ms = ms;
}

void hands_stop(struct hands *h, unsigned member, int64_t ms)
{
    h->people[member].stopped_ms = ms;
}

void hands_go_on(struct hands *h, unsigned member, int64_t ms)
{
    struct person *p = &h->people[member];

    if (p->stopped_ms >= 0 && is_long(h, ms - p->stopped_ms))
        p->unaware_until_ms = ms + h->plan.session_ms;
    p->stopped_ms = -1;
}

static void excuse(struct hands *h, unsigned group, int64_t ms)
{
    for (unsigned m = 0; m < h->plan.member_count; m++)
        if (h->plan.members[m].group == group)
            h->people[m].unaware_until_ms = ms + h->plan.session_ms;
}

void hands_all_go_on(struct hands *h, int64_t ms)
{
    for (unsigned g = 0; g < h->plan.group_count; g++)
        excuse(h, g, ms);
}

/* ---- partitions ----------------------------------------------------------------------
 */

/* `member` is told of what `other` has. */
static void overtake(struct hands *h, unsigned member, unsigned other, int32_t partition,
                     int64_t ms)
{
    struct hold *hold = &h->people[other].holds[partition];

    if (is_unaware(h, &h->people[other], ms))
        spot_of(h, member, partition)->ended = TALLY_AFTER_STOP;
    else if (!hold->overtaken)
        tally_note(h->tally, TALLY_TWO_HANDS, 1,
                   "partition %d was given to '%s' of group '%s' while '%s' had owned it "
                   "for %lld ms",
                   (int)partition, h->plan.members[member].name,
                   h->plan.groups[h->plan.members[member].group],
                   h->plan.members[other].name, (long long)(ms - hold->since_ms));
    hold->overtaken = true;
}

void hands_take(struct hands *h, unsigned member, int32_t partition, int64_t ms)
{
    struct spot *spot = spot_of(h, member, partition);

    for (unsigned m = 0; m < h->plan.member_count; m++)
        if (m != member && h->plan.members[m].group == h->plan.members[member].group &&
            h->people[m].holds[partition].on)
            overtake(h, member, m, partition, ms);
    h->people[member].holds[partition] = (struct hold){.on = true, .since_ms = ms};
    spot->owner = (int)member;
    spot->since_ms = ms;
    spot->came = spot->ended;
    spot->ended = TALLY_AFTER_HANDOVER;
}

static void end_hold(struct hands *h, unsigned member, int32_t partition,
                     enum tally_row how)
{
    struct hold *hold = &h->people[member].holds[partition];

    if (hold->on && spot_of(h, member, partition)->owner == (int)member)
        spot_of(h, member, partition)->ended = how;
    hold->on = false;
}

void hands_let_go(struct hands *h, unsigned member, int32_t partition, bool lost)
{
    end_hold(h, member, partition, lost ? TALLY_AFTER_LOSS : TALLY_AFTER_HANDOVER);
}

void hands_kill(struct hands *h, unsigned member)
{
    for (int32_t p = 0; p < h->plan.partitions; p++)
        end_hold(h, member, p, TALLY_AFTER_KILL);
    h->people[member].stopped_ms = h->people[member].heard_ms = -1;
    h->people[member].unaware_until_ms = -1;
}

void hands_repeated(struct hands *h, unsigned member, int32_t partition, uint64_t times)
{
    const struct spot *spot = spot_of(h, member, partition);

    /* Who is not the owner any more was away when it was taken. */
    tally_add(h->tally, spot->owner == (int)member ? spot->came : TALLY_AFTER_STOP,
              times);
}

/* ---- commits -------------------------------------------------------------------------
 */

static void raise(struct spot *spot, int64_t offset, int64_t ms)
{
    if (offset <= spot->committed)
        return;
    spot->committed = offset;
    spot->committed_ms = ms;
}

void hands_committed(struct hands *h, unsigned member, int32_t partition, int64_t offset,
                     int64_t asked_ms, int64_t ms)
{
    struct spot *spot = spot_of(h, member, partition);

    if (spot->owner >= 0 && spot->owner != (int)member && asked_ms > spot->since_ms)
        tally_note(h->tally, TALLY_LATE_COMMIT, 1,
                   "offset %lld of partition %d, committed by '%s' %lld ms after '%s' "
                   "was assigned it",
                   (long long)offset, (int)partition, h->plan.members[member].name,
                   (long long)(asked_ms - spot->since_ms),
                   h->plan.members[spot->owner].name);
    raise(spot, offset, ms);
}

/* While nobody could reach the coordinator, sessions may have run out. */
static void hear(struct hands *h, unsigned group, int64_t ms)
{
    if (h->heard_ms[group] >= 0 && is_long(h, ms - h->heard_ms[group]))
        excuse(h, group, ms);
    h->heard_ms[group] = ms;
}

void hands_looked(struct hands *h, unsigned group, int32_t partition, int64_t offset,
                  int64_t asked_ms, int64_t ms)
{
    struct spot *spot = &h->spots[group][partition];

    hear(h, group, ms);
    /* Within one millisecond nobody knows which came first. */
    if (asked_ms > spot->committed_ms && offset < spot->committed) {
        tally_note(h->tally, TALLY_BACKWARDS, 1,
                   "group '%s' has committed %lld in partition %d, and had %lld before",
                   h->plan.groups[group], (long long)offset, (int)partition,
                   (long long)spot->committed);
        spot->committed = offset;
        spot->committed_ms = ms;
    }
    raise(spot, offset, ms);
}
