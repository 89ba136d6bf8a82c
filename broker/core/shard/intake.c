/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/intake.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"

enum { KEPT_PART = 8, SHARE_PART = 4 };

void intake_init(struct intake *i, size_t limit, size_t frame_max)
{
    *i = (struct intake){.limit = limit, .limit_max = limit, .frame_max = frame_max};
    TAILQ_INIT(&i->waiting);
    TAILQ_INIT(&i->given);
}

void intake_set_limit(struct intake *i, size_t limit, bool is_exhausted)
{
    if (limit > i->limit_max)
        limit = i->limit_max;
    i->freed |= limit > i->limit || (i->is_exhausted && !is_exhausted);
    i->limit = limit;
    i->is_exhausted = is_exhausted;
}

void intake_pause_fetches(struct intake *i, bool pauses)
{
    i->freed |= i->pauses_fetches && !pauses;
    i->pauses_fetches = pauses;
}

size_t intake_used(const struct intake *i)
{
    return i->small + i->large + i->begun + i->apart_bytes;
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
    i->stopped -= s->part == PART_STOPPED ? s->holds : 0;
}

static void put_in(struct intake *i, const struct seat *s)
{
    size_t *account = account_of(i, s);

    *account += sum(s);
    i->begun_count += account == &i->begun;
    i->stopped += s->part == PART_STOPPED ? s->holds : 0;
}

static void book(struct intake *i, struct seat *s, size_t holds, size_t expects)
{
    const size_t before = sum(s);

    take_out(i, s);
    s->holds = holds;
    s->expects = expects;
    put_in(i, s);
    i->freed |= sum(s) < before;
    if (i->overdrawn == s && sum(s) <= i->large_request) {
        i->overdrawn = NULL;
        atomic_store(i->overdraft, false);
    }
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

void intake_hold_output(struct intake *i, struct seat *s, size_t bytes)
{
    i->freed |= bytes < s->output;
    i->fetched = i->fetched - s->output + bytes;
    s->output = bytes;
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
    s->finished = amount_max(s->finished, bytes);
}

/* ---- who may come in -----------------------------------------------------------------
 */

/* Of beginnings, what is more than each may have in any case. */
static size_t begun(const struct intake *i)
{
    return amount_minus(i->begun, i->begun_count * SEAT_FIRST);
}

/* What is kept for small requests cannot be used by others, so it counts as used. */
static size_t taken(const struct intake *i)
{
    return i->large + begun(i) + amount_max(i->small, i->limit / KEPT_PART);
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
    return amount_max(i->limit / KEPT_PART, amount_minus(i->limit, i->large + begun(i)) /
                                                KEPT_PART * (KEPT_PART - 1));
}

/* Answers may wait long for the disk, so they leave room for requests. */
static size_t intake_small_limit(const struct intake *i, const struct claim *c)
{
    const bool is_answer = !c->by_peer && c->bytes > SEAT_FIRST;

    /* A crowd of new clients must not keep a known sender from beginning a message. */
    if (c->by_peer && c->bytes <= SEAT_FIRST && c->seat->finished > SEAT_SMALL &&
        i->reserve > 0)
        return i->limit;
    return room_for_small(i) - (is_answer ? i->limit / KEPT_PART / KEPT_PART : 0);
}

static bool intake_needs_overdraft(const struct intake *i, const struct claim *c)
{
    return i->overdraft != NULL && !c->seat->first && !c->is_fetch &&
           c->bytes + (c->again ? c->seat->holds : 0) > i->large_request;
}

/* The rules that hold even for a claim that passes the limit. A shard that has just had
 * the overdraft lets the others take it first. */
static bool intake_permits(const struct intake *i, const struct claim *c)
{
    if (c->is_fetch && i->pauses_fetches)
        return false;
    if (i->is_exhausted)
        return c->seat->is_broker ||
               (stays_small(c) && !c->is_fetch && i->small < i->reserve / 2);
    if (i->overdrawn == c->seat)
        return !c->by_peer || c->again || c->bytes <= SEAT_SMALL;
    return !intake_needs_overdraft(i, c) ||
           (i->looked_ms >= i->overdraft_after_ms && c->bytes <= i->overdraft_max &&
            !atomic_load(i->overdraft));
}

static bool intake_is_known(const struct claim *c)
{
    return c->bytes / 2 <= c->seat->finished;
}

static bool intake_has_room_for_fetch(const struct intake *i, const struct claim *c)
{
    const size_t eighths = c->is_behind ? 2 : intake_is_known(c) ? 4 : 3;

    return !c->is_fetch || i->fetched == 0 ||
           i->fetched + c->bytes <= i->limit / 8 * eighths;
}

static bool intake_fits_reserve(const struct intake *i, const struct claim *c)
{
    /* What stopped senders hold is freed only once they are read to the end. */
    const size_t others = i->fetched + (i->overdrawn != NULL ? sum(i->overdrawn) : 0) +
                          (c->again ? i->stopped : 0);

    if (c->is_fetch)
        return i->reserve > 0 && intake_is_known(c);
    return c->by_peer && amount_minus(i->large, others) + c->bytes <= i->reserve;
}

static bool fits(const struct intake *i, const struct claim *c)
{
    if (!intake_permits(i, c))
        return false;
    if (c->seat->first)
        return true;
    if (stays_small(c))
        return i->small + c->bytes <= intake_small_limit(i, c) &&
               (!c->is_behind || intake_has_room_for_fetch(i, c));
    return intake_has_room_for_fetch(i, c) &&
           (taken_with(i, c) <= (intake_is_known(c) ? i->limit : i->limit / 4 * 3) ||
            intake_fits_reserve(i, c));
}

/* Past the limits. Whoever had room before may have it again as long as all that is in
 * memory stays within one message of the limit: the last one who was let in always fits,
 * then the one before him, and so on. So what has begun can end. */
static bool may_pass(const struct intake *i, const struct claim *c)
{
    if (i->beyond != NULL || (!c->begun && stays_small(c)) || !intake_permits(i, c) ||
        !intake_has_room_for_fetch(i, c))
        return false;
    if (!c->again)
        return taken(i) <= i->limit;
    /* Under a budget the limit may have fallen. Then they go on slowly, as the disk frees
     * what they complete. */
    if (i->overdraft != NULL && taken_with(i, c) > i->limit + i->large_request &&
        i->looked_ms - i->passed_ms <
            (amount_minus(taken(i), i->stopped + i->fetched) > i->limit ? CLAIM_LONG_MS
                                                                        : CLAIM_PASS_MS))
        return false;
    return taken_with(i, c) <= i->limit_max + i->frame_max;
}

/* What is small now may be the beginning of something large: room is left for others. */
static size_t share_of(const struct intake *i, const struct claim *c)
{
    const size_t full = i->large + begun(i) + i->small + i->limit / KEPT_PART;
    const size_t used = c->is_fetch ? amount_max(full, i->limit / 2 + i->fetched) : full;

    if (c->is_fetch && i->fetched > i->limit / (c->is_behind ? 8 : 4))
        return 0;
    return c->seat->first ? c->bytes_max : amount_minus(i->limit, used) / SHARE_PART;
}

/* False if another shard has just taken it. */
static bool intake_take_overdraft(struct intake *i, const struct claim *c)
{
    if (!intake_needs_overdraft(i, c) || i->overdrawn == c->seat)
        return true;
    if (atomic_exchange(i->overdraft, true))
        return false;
    i->overdrawn = c->seat;
    return true;
}

static void give(struct intake *i, struct claim *c, int64_t now_ms)
{
    const size_t share = share_of(i, c);

    if (c->seat->part == PART_FIRST)
        book_part(i, c->seat, PART_NONE);
    c->bytes_max = share < c->bytes_max ? share : c->bytes_max;
    c->bytes = amount_max(c->bytes, c->bytes_max);
    c->state = CLAIM_GIVEN;
    c->since_ms = now_ms;
    book(i, c->seat, c->seat->holds, c->seat->expects + c->bytes);
    i->fetched += c->is_fetch ? c->bytes : 0;
    TAILQ_INSERT_TAIL(&i->given, c, link);
}

bool intake_claim(struct intake *i, struct claim *c, size_t least, size_t most,
                  int64_t now_ms)
{
    if (c->state != CLAIM_NONE)
        return c->state == CLAIM_GIVEN;
    c->bytes = least;
    c->bytes_max = most;
    if (fits(i, c) && intake_take_overdraft(i, c)) {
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

bool intake_has_many_readers(const struct intake *i)
{
    return i->fetched > i->limit / 8;
}

void intake_caught_up(struct intake *i, struct claim *c)
{
    CHECK(c->state == CLAIM_WAITS && c->is_behind);
    c->is_behind = false;
    i->freed = true;
}

bool intake_has_plenty(const struct intake *i)
{
    return taken(i) <= i->limit / 2;
}

static void expect(struct intake *i, struct claim *c, size_t bytes)
{
    book(i, c->seat, c->seat->holds, c->seat->expects - c->bytes + bytes);
    i->fetched -= c->is_fetch ? c->bytes - bytes : 0;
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

/* Stopping a sender and resuming it each copy what it has sent. That time must not count
 * as its next pause. */
static int64_t intake_patience_ms(const struct claim *c)
{
    return CLAIM_PATIENCE_MS + (int64_t)(c->seat->holds >> 20) * CLAIM_COPY_MS;
}

static void look_for_stopped(struct intake *i, int64_t now_ms)
{
    struct claim *c = TAILQ_FIRST(&i->given), *next;

    if (now_ms - i->looked_ms < CLAIM_LOOK_MS)
        return;
    i->looked_ms = now_ms;
    i->freed |= i->overdraft != NULL; /* another shard may have returned it */
    for (; c != NULL; c = next) {
        next = TAILQ_NEXT(c, link);
        if (c->by_peer && now_ms - c->since_ms >= intake_patience_ms(c)) {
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
        if (!c->by_peer && intake_permits(i, c))
            return c;
    }
    return NULL;
}

static struct claim *intake_expire_fetch(struct intake *i, int64_t now_ms)
{
    const bool fills_small =
        i->reserve > 0 && (i->small > i->limit / 2 || i->small > room_for_small(i) / 2);
    struct claim *c;

    if (!fills_small && !i->is_exhausted)
        return NULL;
    TAILQ_FOREACH (c, &i->waiting, link) {
        if (now_ms - c->since_ms < (fills_small ? CLAIM_FETCH_MS : CLAIM_LONG_MS))
            break;
        if (c->is_fetch) {
            intake_drop(i, c);
            c->bytes = 0;
            return c;
        }
    }
    return NULL;
}

struct claim *intake_next(struct intake *i, int64_t now_ms)
{
    struct claim *fitting, *late = NULL, *c;

    if (TAILQ_EMPTY(&i->waiting))
        return NULL;
    look_for_stopped(i, now_ms);
    if (i->overdrawn != NULL)
        i->overdraft_after_ms = now_ms + INT64_C(2) * CLAIM_LOOK_MS;
    c = fitting = i->freed ? find_fitting(i) : NULL;
    if (c == NULL)
        c = late = find_late(i, now_ms);
    if (c == NULL && i->freed)
        c = find_passing(i);
    if (c == NULL || !intake_take_overdraft(i, c)) {
        i->freed = false;
        return intake_expire_fetch(i, now_ms);
    }
    if (c == late) {
        set_apart(i, c->seat, true);
    } else if (c != fitting) {
        i->beyond = c;
        i->passed_ms = now_ms;
        i->oldest_next = !i->oldest_next;
    }
    TAILQ_REMOVE(&i->waiting, c, link);
    give(i, c, now_ms);
    return c;
}

bool intake_is_short(const struct intake *i)
{
    return !TAILQ_EMPTY(&i->waiting);
}

bool intake_wants_overdraft(const struct intake *i)
{
    const struct claim *c;

    TAILQ_FOREACH (c, &i->waiting, link)
        if (c->seat != i->overdrawn && intake_needs_overdraft(i, c))
            return true;
    return false;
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
