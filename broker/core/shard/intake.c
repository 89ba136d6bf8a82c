/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/intake.h"

#include "proto/base/check.h"

enum { KEPT_PART = 8, SHARE_PART = 4 };

void intake_init(struct intake *i, size_t limit, size_t frame_max)
{
    *i = (struct intake){.limit = limit, .frame_max = frame_max};
    TAILQ_INIT(&i->waiting);
    TAILQ_INIT(&i->given);
}

size_t intake_used(const struct intake *i)
{
    return i->small + i->large + i->begun + i->apart_bytes;
}

static size_t larger(size_t a, size_t b)
{
    return a > b ? a : b;
}

static size_t minus(size_t a, size_t b)
{
    return a > b ? a - b : 0;
}

/* ---- the books -----------------------------------------------------------------------
 */

static size_t sum(const struct seat *s)
{
    return s->holds + s->expects;
}

static size_t *account_of(struct intake *i, const struct seat *s)
{
    if (s == i->apart)
        return &i->apart_bytes;
    if (s->part == PART_STOPPED || sum(s) > SEAT_SMALL)
        return &i->large;
    return s->part == PART_FIRST ? &i->begun : &i->small;
}

static void take_out(struct intake *i, const struct seat *s)
{
    size_t *account = account_of(i, s);

    *account -= sum(s);
    i->begun_count -= account == &i->begun;
}

static void put_in(struct intake *i, const struct seat *s)
{
    size_t *account = account_of(i, s);

    *account += sum(s);
    i->begun_count += account == &i->begun;
}

static void book(struct intake *i, struct seat *s, size_t holds, size_t expects)
{
    const size_t before = sum(s);

    take_out(i, s);
    s->holds = holds;
    s->expects = expects;
    put_in(i, s);
    i->freed |= sum(s) < before;
}

static void book_part(struct intake *i, struct seat *s, enum part part)
{
    take_out(i, s);
    s->part = part;
    put_in(i, s);
}

static void set_apart(struct intake *i, const struct seat *s, bool apart)
{
    take_out(i, s);
    i->apart = apart ? s : NULL;
    put_in(i, s);
}

void intake_hold(struct intake *i, struct seat *s, size_t bytes)
{
    book(i, s, bytes, s->expects);
    if (bytes == 0)
        intake_taken(i, s);
}

void intake_taken(struct intake *i, const struct seat *s)
{
    if (i->apart != s || s->expects > 0)
        return;
    set_apart(i, s, false);
    i->freed = true;
}

void intake_finished(struct seat *s, size_t bytes)
{
    s->finished = larger(s->finished, bytes);
}

/* ---- who may come in -----------------------------------------------------------------
 */

/* Of beginnings, what is more than each may have in any case. */
static size_t begun(const struct intake *i)
{
    return minus(i->begun, i->begun_count * SEAT_FIRST);
}

/* What is kept for small requests cannot be used by others, so it counts as used. */
static size_t taken(const struct intake *i)
{
    return i->large + begun(i) + larger(i->small, i->limit / KEPT_PART);
}

static bool stays_small(const struct claim *c)
{
    return c->seat->part == PART_NONE && sum(c->seat) + c->bytes <= SEAT_SMALL;
}

/* All that a seat has moves along when it becomes a large one. */
static size_t taken_with(const struct intake *i, const struct claim *c)
{
    size_t has = sum(c->seat);

    if (has > SEAT_SMALL || c->seat->part == PART_STOPPED)
        has = 0;
    else if (c->seat->part == PART_FIRST && has > SEAT_FIRST)
        has = SEAT_FIRST;
    return taken(i) + c->bytes + has;
}

/* What begins small may go on as something large: that must find room, too. */
static size_t room_for_small(const struct intake *i)
{
    return larger(i->limit / KEPT_PART,
                  minus(i->limit, i->large + begun(i)) / KEPT_PART * (KEPT_PART - 1));
}

/* Answers may wait long for the disk, so they leave room for requests. */
static size_t intake_small_limit(const struct intake *i, const struct claim *c)
{
    const bool is_answer = !c->by_peer && c->bytes > SEAT_FIRST;

    return room_for_small(i) - (is_answer ? i->limit / KEPT_PART / KEPT_PART : 0);
}

static bool fits(const struct intake *i, const struct claim *c)
{
    const bool is_known = c->bytes / 2 <= c->seat->finished;

    if (c->seat->first)
        return true;
    if (stays_small(c))
        return i->small + c->bytes <= intake_small_limit(i, c);
    return taken_with(i, c) <= (is_known ? i->limit : i->limit / 4 * 3);
}

/* Past the limits. Whoever had room before may have it again as long as all that is in
 * memory stays within one message of the limit: the last one who was let in always fits,
 * then the one before him, and so on. So what has begun can end. */
static bool may_pass(const struct intake *i, const struct claim *c)
{
    if (i->beyond != NULL || (!c->begun && stays_small(c)))
        return false;
    return c->again ? taken_with(i, c) <= i->limit + i->frame_max : taken(i) <= i->limit;
}

/* What is small now may be the beginning of something large: room is left for others. */
static size_t share_of(const struct intake *i, const struct claim *c)
{
    const size_t full = i->large + begun(i) + i->small + i->limit / KEPT_PART;

    return c->seat->first ? c->bytes_max : minus(i->limit, full) / SHARE_PART;
}

static void give(struct intake *i, struct claim *c, int64_t now_ms)
{
    const size_t share = share_of(i, c);

    if (c->seat->part == PART_FIRST)
        book_part(i, c->seat, PART_NONE);
    c->bytes = larger(c->bytes, share < c->bytes_max ? share : c->bytes_max);
    c->state = CLAIM_GIVEN;
    c->since_ms = now_ms;
    book(i, c->seat, c->seat->holds, c->seat->expects + c->bytes);
    TAILQ_INSERT_TAIL(&i->given, c, link);
}

bool intake_claim(struct intake *i, struct claim *c, size_t least, size_t most,
                  int64_t now_ms)
{
    if (c->state != CLAIM_NONE)
        return c->state == CLAIM_GIVEN;
    c->bytes = least;
    c->bytes_max = most;
    if (fits(i, c)) {
        give(i, c, now_ms);
        return true;
    }
    if (c->by_peer && c->begun && c->seat->part == PART_NONE && !stays_small(c))
        book_part(i, c->seat, PART_FIRST);
    c->state = CLAIM_WAITS;
    c->since_ms = now_ms;
    TAILQ_INSERT_TAIL(&i->waiting, c, link);
    i->freed = true;
    return false;
}

bool intake_may_answer(const struct intake *i, const struct seat *s)
{
    return s->first || sum(s) <= SEAT_SMALL || taken(i) <= i->limit;
}

bool intake_has_plenty(const struct intake *i)
{
    return taken(i) <= i->limit / 2;
}

static void expect(struct intake *i, struct claim *c, size_t bytes)
{
    book(i, c->seat, c->seat->holds, c->seat->expects - c->bytes + bytes);
    c->bytes = bytes;
}

void intake_arrived(struct intake *i, struct claim *c, size_t left, int64_t now_ms)
{
    if (c->state != CLAIM_GIVEN || left >= c->bytes)
        return;
    c->since_ms = intake_pace(c->since_ms, c->bytes - left, CLAIM_BYTES_PER_MS, now_ms);
    expect(i, c, left);
}

static void take_away(struct intake *i, struct claim *c)
{
    expect(i, c, 0);
    TAILQ_REMOVE(&i->given, c, link);
    c->state = CLAIM_NONE;
    if (i->beyond == c)
        i->beyond = NULL;
    i->freed = true;
}

void intake_drop(struct intake *i, struct claim *c)
{
    if (c->state == CLAIM_GIVEN)
        take_away(i, c);
    else if (c->state == CLAIM_WAITS)
        TAILQ_REMOVE(&i->waiting, c, link);
    if (c->by_peer)
        book_part(i, c->seat, PART_NONE);
    c->state = CLAIM_NONE;
    c->again = false;
}

/* ---- those who wait ------------------------------------------------------------------
 */

static void look_for_stopped(struct intake *i, int64_t now_ms)
{
    struct claim *c = TAILQ_FIRST(&i->given), *next;

    if (now_ms - i->looked_ms < CLAIM_LOOK_MS)
        return;
    i->looked_ms = now_ms;
    for (; c != NULL; c = next) {
        next = TAILQ_NEXT(c, link);
        if (c->by_peer && now_ms - c->since_ms >= CLAIM_PATIENCE_MS) {
            const bool is_large = sum(c->seat) > SEAT_SMALL;

            take_away(i, c);
            c->again = true;
            if (is_large)
                book_part(i, c->seat, PART_STOPPED);
        }
    }
}

static struct claim *find_fitting(const struct intake *i)
{
    struct claim *c;

    TAILQ_FOREACH (c, &i->waiting, link)
        if (fits(i, c))
            return c;
    return NULL;
}

static struct claim *find_passing(const struct intake *i)
{
    struct claim *c;

    if (i->oldest_next)
        TAILQ_FOREACH (c, &i->waiting, link)
            if (may_pass(i, c))
                return c;
    TAILQ_FOREACH_REVERSE(c, &i->waiting, claim_list, link)
    if (may_pass(i, c))
        return c;
    return NULL;
}

/* An answer for which others may be waiting who hold the memory. */
static struct claim *find_late(const struct intake *i, int64_t now_ms)
{
    struct claim *c;

    if (i->apart != NULL)
        return NULL;
    TAILQ_FOREACH (c, &i->waiting, link) {
        if (now_ms - c->since_ms < CLAIM_LONG_MS)
            return NULL;
        if (!c->by_peer)
            return c;
    }
    return NULL;
}

struct claim *intake_next(struct intake *i, int64_t now_ms)
{
    struct claim *c;

    if (TAILQ_EMPTY(&i->waiting))
        return NULL;
    look_for_stopped(i, now_ms);
    c = i->freed ? find_fitting(i) : NULL;
    if (c == NULL) {
        c = find_late(i, now_ms);
        if (c != NULL)
            set_apart(i, c->seat, true);
    }
    if (c == NULL && i->freed) {
        c = find_passing(i);
        i->beyond = c != NULL ? c : i->beyond;
        i->oldest_next ^= c != NULL;
    }
    if (c == NULL) {
        i->freed = false;
        return NULL;
    }
    TAILQ_REMOVE(&i->waiting, c, link);
    give(i, c, now_ms);
    return c;
}

bool intake_is_short(const struct intake *i)
{
    return !TAILQ_EMPTY(&i->waiting);
}

bool intake_has_news(const struct intake *i)
{
    return i->freed && intake_is_short(i);
}

int64_t intake_pace(int64_t since_ms, size_t bytes, size_t per_ms, int64_t now_ms)
{
    const int64_t paid_ms = since_ms + (int64_t)(bytes / per_ms);

    return paid_ms < now_ms ? paid_ms : now_ms;
}
