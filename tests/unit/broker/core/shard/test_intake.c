/* SPDX-License-Identifier: Apache-2.0
 *
 * A crowd sends messages of all sizes to one shard, more than it has memory for. Some
 * pause half way, some for good. Whatever the order: what is sent whole is read whole,
 * and memory stays within its limit and one message. */
#include "broker/core/shard/intake.h"
#include "proto/base/prng.h"
#include "tests/support/suite.h"

#include <stdlib.h>

enum {
    PIECE = 64 * 1024,    /* what one read brings at most */
    SOCKET = 200000,      /* what the kernel takes of a message that nobody reads */
    FOR_GOOD = INT32_MAX, /* ms */
    MB = 1000000,
};

struct sender {
    struct seat seat;
    struct claim claim;
    size_t size, sent, read;
    size_t pause_at; /* so many bytes are sent, then nothing */
    int64_t until_ms;
    int64_t begun_ms, waited_ms; /* since the first byte; of that, in line */
    int64_t node_ms;             /* it will be answered */
    int64_t longest_ms;          /* from the first byte to the answer */
    unsigned messages;           /* still to send */
    bool gone;
};

struct crowd {
    struct intake intake;
    struct prng random;
    struct sender *senders;
    size_t count;
    int64_t now_ms;
    size_t most; /* bytes in use at any time */
};

static void crowd_init(struct crowd *w, uint64_t seed, size_t limit, size_t frame_max,
                       size_t count)
{
    *w = (struct crowd){.count = count, .now_ms = 1000000};
    prng_init(&w->random, seed);
    intake_init(&w->intake, limit, frame_max);
    w->senders = calloc(count, sizeof *w->senders);
    for (size_t i = 0; i < count; i++)
        w->senders[i].claim =
            (struct claim){.seat = &w->senders[i].seat, .by_peer = true};
}

static void say(struct sender *s, size_t size, unsigned messages)
{
    s->size = size;
    s->messages = messages;
    s->pause_at = SIZE_MAX;
}

static void send_some(struct crowd *w, struct sender *s)
{
    size_t upto = s->read + SOCKET;

    if (w->now_ms >= s->until_ms)
        s->pause_at = SIZE_MAX;
    if (upto > s->size)
        upto = s->size;
    if (upto > s->pause_at)
        upto = s->pause_at;
    if (upto > s->sent)
        s->sent = upto;
}

static void leave(struct crowd *w, struct sender *s)
{
    intake_drop(&w->intake, &s->claim);
    intake_hold(&w->intake, &s->seat, 0);
    s->gone = true;
}

static void answered(struct crowd *w, struct sender *s)
{
    intake_hold(&w->intake, &s->seat, 0);
    if (w->now_ms - s->begun_ms > s->longest_ms)
        s->longest_ms = w->now_ms - s->begun_ms;
    s->sent = s->read = 0;
    s->begun_ms = s->waited_ms = 0;
    s->messages--;
}

static void read_some(struct crowd *w, struct sender *s)
{
    const size_t rest = s->size - s->read, there = s->sent - s->read;
    const size_t least = s->read == 0 ? SEAT_FIRST : rest;
    size_t n = there < PIECE ? there : PIECE;

    s->claim.begun = s->read > 0;
    if (n == 0 || !intake_claim(&w->intake, &s->claim, least, s->read == 0 ? PIECE : rest,
                                w->now_ms))
        return;
    if (n > s->claim.bytes)
        n = s->claim.bytes;
    s->read += n;
    intake_hold(&w->intake, &s->seat, s->read);
    intake_arrived(&w->intake, &s->claim, s->claim.bytes - n, w->now_ms);
    if (s->read == n || s->read == s->size)
        intake_drop(&w->intake, &s->claim);
    if (s->read == s->size) {
        intake_finished(&s->seat, s->size);
        s->node_ms = w->now_ms + (int64_t)prng_below(&w->random, 5);
    }
}

static void step(struct crowd *w, struct sender *s)
{
    if (s->gone || s->messages == 0)
        return;
    if (s->begun_ms == 0)
        s->begun_ms = w->now_ms;
    if (s->read == s->size) {
        if (w->now_ms >= s->node_ms)
            answered(w, s);
        return;
    }
    send_some(w, s);
    read_some(w, s);
    /* What waits in line is not the sender's fault. */
    s->waited_ms += s->claim.state == CLAIM_WAITS;
    if (s->read < s->size &&
        w->now_ms - s->begun_ms - s->waited_ms >= 30000 + (int64_t)s->size / 64)
        leave(w, s);
}

static void pass(struct crowd *w, int64_t ms)
{
    for (; ms > 0; ms--, w->now_ms++) {
        size_t first = prng_below(&w->random, (uint32_t)w->count);

        while (intake_next(&w->intake, w->now_ms) != NULL)
            ;
        for (size_t i = 0; i < w->count; i++)
            step(w, &w->senders[(first + i) % w->count]);
        if (intake_used(&w->intake) > w->most)
            w->most = intake_used(&w->intake);
    }
}

static size_t unfinished(const struct crowd *w)
{
    size_t n = 0;

    for (size_t i = 0; i < w->count; i++)
        n += w->senders[i].messages > 0 && !w->senders[i].gone;
    return n;
}

static void crowd_end(struct crowd *w)
{
    ck_assert_uint_eq(unfinished(w), 0);
    ck_assert_uint_eq(intake_used(&w->intake), 0);
    ck_assert(!intake_is_short(&w->intake));
    free(w->senders);
}

/* Any order of arrivals, any sizes, any pauses. */
START_TEST(whole_messages_are_read_whole)
{
    const size_t frame_max = 16 << 20;
    const size_t limit = (size_t)MB << (_i % 7);
    struct crowd w;

    crowd_init(&w, (uint64_t)_i, limit, frame_max, 1 + (size_t)_i * 7 % 60);
    for (size_t i = 0; i < w.count; i++) {
        struct sender *s = &w.senders[i];

        say(s, (size_t)1 << (5 + prng_below(&w.random, 19)),
            1 + (unsigned)prng_below(&w.random, 4));
        s->size += prng_below(&w.random, (uint32_t)s->size);
        if (prng_below(&w.random, 2) == 0)
            continue;
        s->pause_at = prng_below(&w.random, (uint32_t)s->size);
        s->until_ms = w.now_ms + (int64_t)prng_below(&w.random, 20000);
        if (prng_below(&w.random, 4) == 0)
            s->until_ms = FOR_GOOD;
    }
    for (unsigned s = 0; s < 1200 && unfinished(&w) > 0; s++)
        pass(&w, 1000);
    for (size_t i = 0; i < w.count; i++)
        ck_assert(!w.senders[i].gone || w.senders[i].until_ms == FOR_GOOD);
    ck_assert_uint_le(w.most, limit + frame_max + w.count * SEAT_FIRST);
    crowd_end(&w);
}
END_TEST

/* A sender who stops half way does not keep the one place past the limits. */
START_TEST(nobody_keeps_the_place)
{
    struct crowd w;

    crowd_init(&w, 1, 8 * MB, 16 * MB, 20);
    for (size_t i = 0; i < w.count; i++) {
        say(&w.senders[i], 10 * MB, 1);
        w.senders[i].pause_at = 300000;
        w.senders[i].until_ms = i < 18 ? FOR_GOOD : 0;
    }
    pass(&w, 15000);
    ck_assert_uint_eq(unfinished(&w), 18);
    pass(&w, 300000);
    crowd_end(&w);
}
END_TEST

/* 450 messages of 1 MB stop after 700 kB, for longer than anybody would wait. Small
 * requests beside them do not notice, nor does a producer of large ones who is known,
 * where there is memory for all that has come; else it may wait, as a new one does. */
START_TEST(others_do_not_notice_who_stops_half_way)
{
    const size_t limit = (size_t)(_i == 0 ? 256 : _i == 1 ? 64 : 8) << 20;
    struct crowd w;

    crowd_init(&w, 1, limit, 16 << 20, 454);
    say(&w.senders[450], MB, 3);
    pass(&w, 1000);
    ck_assert_uint_eq(unfinished(&w), 0);
    for (size_t i = 0; i < 450; i++) {
        say(&w.senders[i], MB, 1);
        w.senders[i].pause_at = 700000;
        w.senders[i].until_ms = w.now_ms + 12000;
    }
    say(&w.senders[450], MB, _i == 0 ? 300 : 1);
    say(&w.senders[451], 100, 1000);
    say(&w.senders[452], 50000, 1000);
    pass(&w, 5000);
    say(&w.senders[453], MB, 1);
    pass(&w, 7000);
    for (size_t i = _i == 0 ? 450 : 451; i < 453; i++) {
        ck_assert_uint_eq(w.senders[i].messages, 0);
        ck_assert_int_le(w.senders[i].longest_ms, 50);
    }
    if (_i == 0)
        ck_assert_int_le(w.senders[453].longest_ms, 300);
    /* And once they go on, all of them are through at once. */
    pass(&w, 10000);
    ck_assert_uint_le(w.most, limit + (16 << 20) + w.count * SEAT_FIRST);
    crowd_end(&w);
}
END_TEST

/* A message larger than all the memory is one at a time. */
START_TEST(any_size_is_possible)
{
    struct crowd w;

    crowd_init(&w, 1, MB, 16 * MB, 20);
    for (size_t i = 0; i < w.count; i++)
        say(&w.senders[i], 15 * MB, 1);
    pass(&w, 20000);
    ck_assert_uint_le(w.most, 17 * MB);
    crowd_end(&w);
}
END_TEST

/* Readers who take nothing: each may have a part of what is left, so something always is.
 */
START_TEST(greedy_readers_leave_something)
{
    struct intake in;
    struct seat seats[12] = {0};
    struct claim claims[12] = {0}, mine = {0};
    struct seat me = {0};

    intake_init(&in, 256 << 20, 16 << 20);
    for (size_t i = 0; i < 12; i++) {
        intake_finished(&seats[i], 32 << 20);
        claims[i].seat = &seats[i];
        ck_assert(intake_claim(&in, &claims[i], MB, 32 << 20, 1));
        intake_hold(&in, &seats[i], claims[i].bytes);
        intake_drop(&in, &claims[i]);
    }
    mine.seat = &me;
    intake_finished(&me, MB);
    ck_assert(intake_claim(&in, &mine, MB, 32 << 20, 1));
    ck_assert_uint_ge(mine.bytes, MB);
    ck_assert_uint_le(intake_used(&in), 256 << 20);
}
END_TEST

/* Twelve large messages stop after 90 kB each while readers hold the rest of the memory:
 * what is kept for small requests stays theirs. */
START_TEST(what_stops_half_way_is_not_small)
{
    struct intake in;
    struct seat seats[12] = {0}, reader = {0}, me = {0};
    struct claim claims[12] = {0}, more = {.seat = &reader}, mine = {.seat = &me};

    intake_init(&in, 8 * MB, MB);
    for (size_t i = 0; i < 12; i++) {
        claims[i] = (struct claim){.seat = &seats[i], .by_peer = true};
        ck_assert(intake_claim(&in, &claims[i], 400000, 400000, 1));
        intake_hold(&in, &seats[i], 90000);
        intake_arrived(&in, &claims[i], 400000 - 90000, 1);
    }
    intake_hold(&in, &reader, 7 * MB);
    ck_assert(!intake_claim(&in, &more, MB, MB, 1));
    ck_assert_ptr_null(intake_next(&in, 1000));
    ck_assert(intake_claim(&in, &mine, 64 * 1024, 64 * 1024, 1000));
    for (size_t i = 0; i < 12; i++) {
        intake_drop(&in, &claims[i]);
        intake_hold(&in, &seats[i], 0);
    }
    intake_drop(&in, &more);
    intake_hold(&in, &reader, 0);
    intake_drop(&in, &mine);
    ck_assert_uint_eq(intake_used(&in), 0);
}
END_TEST

/* Requests fill the memory, and each waits behind an answer that does: in time all get
 * theirs, one by one. A reader who takes nothing is no way around the limits. */
START_TEST(who_holds_the_memory_is_answered)
{
    enum { ALL = 20 };
    struct intake in;
    struct seat seats[ALL] = {0};
    struct claim claims[ALL] = {0}, *c;
    int64_t now_ms = 1000;

    intake_init(&in, MB, MB);
    for (size_t i = 0; i < ALL; i++) {
        claims[i].seat = &seats[i];
        intake_hold(&in, &seats[i], 90000 + i % 2 * 30000);
        ck_assert(!intake_claim(&in, &claims[i], MB, MB, now_ms));
    }
    ck_assert_ptr_null(intake_next(&in, now_ms + CLAIM_LONG_MS - 1));
    now_ms += CLAIM_LONG_MS;
    for (size_t i = 0; i < ALL; i++) {
        c = intake_next(&in, now_ms);
        ck_assert_ptr_nonnull(c);
        if (i == 0)
            ck_assert_ptr_null(intake_next(&in, now_ms + 10 * CLAIM_LONG_MS));
        intake_drop(&in, c);
        intake_hold(&in, c->seat, MB); /* the answer is on its way */
        if (i == 0)
            ck_assert_ptr_null(intake_next(&in, now_ms + 10 * CLAIM_LONG_MS));
        intake_taken(&in, c->seat);
        intake_hold(&in, c->seat, 0);
    }
    ck_assert_uint_eq(intake_used(&in), 0);
    ck_assert(!intake_is_short(&in));
}
END_TEST

/* Other brokers never wait: what fills the memory may be waiting for them. */
START_TEST(brokers_come_first)
{
    struct intake in;
    struct seat hog = {0}, broker = {.first = true};
    struct claim c = {.seat = &hog}, b = {.seat = &broker};

    intake_init(&in, MB, MB);
    intake_hold(&in, &hog, 3 * MB);
    ck_assert(!intake_claim(&in, &c, MB, MB, 1));
    ck_assert(intake_claim(&in, &b, MB, 4 * MB, 1));
    ck_assert_uint_eq(b.bytes, 4 * MB);
    ck_assert_ptr_null(intake_next(&in, 1));
    intake_hold(&in, &hog, 0);
    intake_drop(&in, &b);
    ck_assert(intake_has_news(&in));
    ck_assert_ptr_eq(intake_next(&in, 1), &c);
}
END_TEST

START_TEST(small_answers_leave_room_for_requests)
{
    struct intake in;
    struct seat hog = {0}, readers[4] = {0}, client = {0};
    struct claim answers[4], request = {.seat = &client, .by_peer = true};

    intake_init(&in, 32 * PIECE, MB);
    intake_hold(&in, &hog, 3 * MB);
    for (int i = 0; i < 4; i++) {
        answers[i] = (struct claim){.seat = &readers[i]};
        ck_assert_int_eq(intake_claim(&in, &answers[i], PIECE, PIECE, 1), i < 3);
    }
    ck_assert(intake_claim(&in, &request, SEAT_FIRST, PIECE, 1));
}
END_TEST

/* Waiting fetches hold their requests, which must not keep new requests out. */
START_TEST(fetches_expire_when_they_fill_the_room_for_small_requests)
{
    struct seat large = {0}, readers[50] = {0};
    struct claim fetch = {.seat = readers, .is_fetch = true};
    struct claim begin = {.seat = &(struct seat){.finished = MB}, .by_peer = true};
    struct intake i;

    intake_init(&i, 10 * MB, 16 * MB);
    i.reserve = MB;
    intake_hold(&i, &large, 7 * MB);
    intake_pause_fetches(&i, true);
    ck_assert(!intake_claim(&i, &fetch, MB, MB, 1000));
    ck_assert_ptr_null(intake_next(&i, 1000 + CLAIM_FETCH_MS));
    for (size_t n = 0; n < 50; n++)
        intake_hold(&i, &readers[n], 80000);
    ck_assert(intake_claim(&i, &begin, SEAT_FIRST, SEAT_FIRST, 1000));
    ck_assert_ptr_eq(intake_next(&i, 1000 + CLAIM_FETCH_MS), &fetch);
    ck_assert_uint_eq(fetch.bytes, 0);
}
END_TEST

/* Senders that were stopped go on, but not faster than their messages are answered. */
START_TEST(stopped_senders_wait_for_the_disk)
{
    atomic_bool overdraft = false;
    struct seat seats[8] = {0};
    struct claim claims[8], *given, fetch = {.seat = &(struct seat){0}, .is_fetch = true};
    size_t completed = 0;
    struct intake i;

    intake_init(&i, 200 * MB, 100 * MB);
    i.overdraft = &overdraft;
    i.large_request = 10 * MB;
    for (size_t n = 0; n < 8; n++) {
        claims[n] = (struct claim){.seat = &seats[n], .by_peer = true, .begun = true};
        intake_hold(&i, &seats[n], 4 * MB);
        ck_assert(intake_claim(&i, &claims[n], 4 * MB, 4 * MB, 1000));
    }
    intake_set_limit(&i, 10 * MB, false);
    intake_pause_fetches(&i, true);
    ck_assert(!intake_claim(&i, &fetch, 50 * MB, 50 * MB, 1000));
    intake_next(&i, 1000 + CLAIM_PATIENCE_MS + CLAIM_COPY_MS);
    ck_assert_int_eq(claims[0].state, CLAIM_GIVEN); /* it holds several MiB */
    intake_next(&i, 1500);
    for (size_t n = 0; n < 8; n++)
        ck_assert(!intake_claim(&i, &claims[n], 4 * MB, 4 * MB, 1500));
    for (int64_t now_ms = 1500; now_ms < 1000 + CLAIM_LONG_MS; now_ms += CLAIM_LOOK_MS)
        for (; (given = intake_next(&i, now_ms)) != NULL; completed++) {
            intake_drop(&i, given);
            intake_hold(&i, given->seat, 8 * MB);
        }
    ck_assert_uint_eq(completed, 2);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, whole_messages_are_read_whole, 0, 60);
    tcase_add_loop_test(tc, others_do_not_notice_who_stops_half_way, 0, 3);
    tcase_add_test(tc, nobody_keeps_the_place);
    tcase_add_test(tc, any_size_is_possible);
    tcase_add_test(tc, greedy_readers_leave_something);
    tcase_add_test(tc, what_stops_half_way_is_not_small);
    tcase_add_test(tc, who_holds_the_memory_is_answered);
    tcase_add_test(tc, fetches_expire_when_they_fill_the_room_for_small_requests);
    tcase_add_test(tc, stopped_senders_wait_for_the_disk);
    tcase_add_test(tc, brokers_come_first);
    tcase_add_test(tc, small_answers_leave_room_for_requests);
}
