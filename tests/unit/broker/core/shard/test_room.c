/* SPDX-License-Identifier: Apache-2.0
 *
 * Producers share the journal: those who write much wait for each other, never for long,
 * and whoever writes little does not notice them. */
#include "broker/core/shard/room.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { JOURNAL = 1000, WAITS = 64 };

/* A journal of 1000 bytes. Each request is a group of its own. */
static struct {
    struct room room;
    uint64_t held, written, released;
    uint64_t sizes[1000]; /* by group */
    struct room_wait waits[WAITS];
    size_t count;
    uint64_t asked[WAITS];
    char said[512];
} t;

static void look(void)
{
    const uint64_t left = t.held < JOURNAL ? JOURNAL - t.held : 0;

    room_look(&t.room,
              (struct room_state){left, t.written, t.released, UINT64_MAX, UINT64_MAX});
}

static void written(const struct room_wait *w)
{
    const size_t len = strlen(t.said);
    const uint64_t bytes = t.asked[w - t.waits];

    t.held += bytes;
    t.sizes[++t.written] = bytes;
    snprintf(t.said + len, sizeof t.said - len, "%s %d, ", (const char *)w->client.data,
             (int)bytes);
}

static void ask(const char *client, uint64_t bytes)
{
    struct room_wait *w = &t.waits[t.count++ % WAITS];

    *w = (struct room_wait){.client = bytes_of(client), .bytes = bytes};
    t.asked[w - t.waits] = bytes;
    look();
    if (room_enter(&t.room, w))
        written(w);
}

/* Segments have taken everything that was written before the newest `but` requests. */
static void release_but(uint64_t but)
{
    struct room_wait *w;

    while (t.released + but < t.written)
        t.held -= t.sizes[++t.released];
    look();
    while ((w = room_next(&t.room)) != NULL)
        written(w);
}

static void release(void)
{
    release_but(0);
}

static const char *said(void)
{
    static char copy[sizeof t.said];

    memcpy(copy, t.said, sizeof copy);
    t.said[0] = '\0';
    return copy;
}

static void begin(void)
{
    memset(&t, 0, sizeof t);
    room_init(&t.room);
}

static void end(void)
{
    struct room_wait *w;

    while ((w = room_any(&t.room)) != NULL)
        room_leave(&t.room, w);
    room_release(&t.room);
}

START_TEST(one_may_hold_as_much_as_is_free)
{
    for (int i = 0; i < 8; i++)
        ask("much", 100);
    ck_assert_str_eq(said(), "much 100, much 100, much 100, much 100, much 100, ");
    ask("little", 10);
    ck_assert_str_eq(said(), "little 10, ");
    release();
    ck_assert_str_eq(said(), "much 100, much 100, much 100, ");
}
END_TEST

/* Segments are always a little behind: only what they lack counts. */
START_TEST(what_segments_have_is_held_no_more)
{
    ask("much", 300);
    ask("much", 100);
    release_but(1);
    ask("much", 800);
    ck_assert_str_eq(said(), "much 300, much 100, much 800, ");
}
END_TEST

/* However many write much, somebody new finds room. */
START_TEST(a_part_always_stays_free)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};

    for (int i = 0; i < 40; i++)
        ask(names[i % 8], 20);
    ck_assert_uint_lt(t.held, JOURNAL);
    said();
    ask("new", 50);
    ck_assert_str_eq(said(), "new 50, ");
}
END_TEST

START_TEST(clients_take_turns_and_each_keeps_its_order)
{
    ask("giant", 1500); /* larger than all there is */
    ck_assert_str_eq(said(), "giant 1500, ");
    ask("ann", 1);
    ask("ann", 2);
    ask("ann", 3);
    ask("bob", 4);
    ask("bob", 5);
    ck_assert_str_eq(said(), "");
    release();
    ck_assert_str_eq(said(), "ann 1, bob 4, ann 2, bob 5, ann 3, ");
}
END_TEST

/* Its time is over: who stood behind it is not held up by what it wanted. */
START_TEST(who_leaves_makes_way)
{
    ask("ann", 400);
    ask("ann", 900);
    ask("ann", 50);
    ck_assert_str_eq(said(), "ann 400, ");
    ck_assert_ptr_null(room_next(&t.room));
    room_leave(&t.room, &t.waits[1]);
    ck_assert_ptr_eq(room_next(&t.room), &t.waits[2]);
}
END_TEST

START_TEST(clients_without_records_are_forgotten)
{
    ask("ann", 10);
    ask("bob", 10);
    room_tidy(&t.room);
    ck_assert_uint_eq(t.room.clients.count, 2);
    release();
    look();
    room_tidy(&t.room);
    ck_assert_uint_eq(t.room.clients.count, 0);
}
END_TEST

START_TEST(without_memory_small_requests_go_first_and_large_ones_in_order)
{
    struct room_wait first = {.client = bytes_of("a"), .bytes = 100000};
    struct room_wait second = {.client = bytes_of("b"), .bytes = 100000};
    struct room_wait small = {.client = bytes_of("c"), .bytes = 10};

    room_look(&t.room, (struct room_state){.free = UINT32_MAX, .small_memory = 1});
    ck_assert(!room_enter(&t.room, &first));
    ck_assert(room_enter(&t.room, &small));
    ck_assert_ptr_null(room_next(&t.room));
    room_look(&t.room, (struct room_state){.free = UINT32_MAX, .memory = 1});
    ck_assert(!room_enter(&t.room, &second));
    ck_assert_ptr_eq(room_next(&t.room), &first);
    ck_assert_ptr_null(room_next(&t.room));
    room_leave(&t.room, &second);
}
END_TEST

START_TEST(a_release_helps_who_waits_although_another_never_pauses)
{
    ask("large", 100);
    ask("large", 950);
    ask("steady", 1);
    ask("steady", 1);
    said();
    release_but(1);
    ck_assert_str_eq(said(), "large 950, ");
}
END_TEST

START_TEST(a_release_helps_who_waits_when_all_rounds_are_in_use)
{
    ask("first", 1);
    ask("first", 1000);
    for (int i = 0; i < ROOM_ROUNDS; i++)
        ask("steady", 1);
    ask("last", 100);
    ask("last", 950);
    room_leave(&t.room, &t.waits[1]);
    said();
    release();
    ck_assert_str_eq(said(), "last 950, ");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_release_helps_who_waits_although_another_never_pauses);
    tcase_add_test(tc, a_release_helps_who_waits_when_all_rounds_are_in_use);
    tcase_add_test(tc, one_may_hold_as_much_as_is_free);
    tcase_add_test(tc, what_segments_have_is_held_no_more);
    tcase_add_test(tc, a_part_always_stays_free);
    tcase_add_test(tc, clients_take_turns_and_each_keeps_its_order);
    tcase_add_test(tc, who_leaves_makes_way);
    tcase_add_test(tc, clients_without_records_are_forgotten);
    tcase_add_test(tc, without_memory_small_requests_go_first_and_large_ones_in_order);
}
