/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_hands.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum { CALM, KILLED, STOPPED, SLOW, MEMBERS };
enum { SESSION = 10000 };

static const struct hands_member members[MEMBERS] = {
    {"calm", 0}, {"killed", 1}, {"stopped", 1}, {"slow", 1}};
static const char *const groups[] = {"calm", "shaken"};

static struct tally tally;
static struct hands *h;

static void set_up(void)
{
    const struct hands_plan plan = {.members = members,
                                    .member_count = MEMBERS,
                                    .groups = groups,
                                    .group_count = 2,
                                    .partitions = 2,
                                    .session_ms = SESSION};

    tally = (struct tally){0};
    h = hands_new(&plan, &tally);
    ck_assert_ptr_nonnull(h);
}

static void tear_down(void)
{
    hands_free(h);
}

START_TEST(partitions_go_from_hand_to_hand)
{
    hands_take(h, CALM, 0, 5); /* of the other group */
    hands_take(h, KILLED, 0, 10);
    hands_take(h, KILLED, 1, 10);
    hands_let_go(h, KILLED, 0, false);
    hands_take(h, SLOW, 0, 20);
    hands_kill(h, KILLED);
    hands_take(h, SLOW, 1, 30);
    ck_assert(tally_is_clean(&tally));
    hands_repeated(h, SLOW, 0, 2);
    hands_repeated(h, SLOW, 1, 3);
    ck_assert_uint_eq(tally.counts[TALLY_AFTER_HANDOVER], 2);
    ck_assert_uint_eq(tally.counts[TALLY_AFTER_KILL], 3);
}
END_TEST

START_TEST(two_members_do_not_have_one_partition)
{
    hands_take(h, SLOW, 0, 10);
    hands_take(h, KILLED, 0, 20);
    ck_assert_uint_eq(tally.counts[TALLY_TWO_HANDS], 1);
    ck_assert_ptr_nonnull(strstr(tally.first[TALLY_TWO_HANDS], "'slow' had owned it"));
}
END_TEST

/* Stopped for less than a session it is a member as any other; for longer it is out, and
 * may think otherwise until it has been back for a while. */
START_TEST(who_stands_still_for_a_session_is_out)
{
    static const struct {
        int64_t back_ms, taken_ms;
        bool allowed;
    } cases[] = {
        {0, 2000, false},
        {0, SESSION, true},
        {2000, 3000, false},
        {2 * SESSION, 2 * SESSION + 100, true},
        {2 * SESSION, 4 * SESSION, false},
    };

    hands_take(h, STOPPED, 0, 0);
    hands_stop(h, STOPPED, 0);
    if (cases[_i].back_ms > 0)
        hands_go_on(h, STOPPED, cases[_i].back_ms);
    hands_take(h, SLOW, 0, cases[_i].taken_ms);
    ck_assert_int_eq(tally_is_clean(&tally), cases[_i].allowed);
    hands_repeated(h, SLOW, 0, 1);
    ck_assert_uint_eq(tally.counts[TALLY_AFTER_STOP], cases[_i].allowed);
}
END_TEST

/* While the coordinator answers nobody, sessions run out for everybody. */
START_TEST(so_may_be_who_could_not_be_heard)
{
    hands_looked(h, 1, 0, 0, 0, 1);
    hands_take(h, SLOW, 0, 2);
    hands_looked(h, 1, 0, 0, SESSION, SESSION + 1);
    hands_take(h, KILLED, 0, SESSION + 500);
    ck_assert(tally_is_clean(&tally));
}
END_TEST

/* Or for one alone, whose connection hangs; not for one who is heard. */
START_TEST(so_may_be_one_who_is_cut_off)
{
    hands_take(h, SLOW, 0, 0);
    hands_heard(h, SLOW, 3000);
    hands_take(h, STOPPED, 1, 0);
    hands_heard(h, STOPPED, SESSION + 1000);
    hands_take(h, KILLED, 0, SESSION + 3000);
    ck_assert(tally_is_clean(&tally));
    hands_take(h, KILLED, 1, SESSION + 3000);
    ck_assert_uint_eq(tally.counts[TALLY_TWO_HANDS], 1);
}
END_TEST

START_TEST(and_all_when_the_machine_was_asleep)
{
    hands_take(h, SLOW, 0, 0);
    hands_all_go_on(h, 2 * SESSION);
    hands_take(h, KILLED, 0, 2 * SESSION + 500);
    ck_assert(tally_is_clean(&tally));
    hands_take(h, STOPPED, 0, 4 * SESSION);
    ck_assert_uint_eq(tally.counts[TALLY_TWO_HANDS], 1);
}
END_TEST

START_TEST(former_owners_commit_nothing)
{
    hands_take(h, STOPPED, 0, 0);
    hands_stop(h, STOPPED, 0);
    hands_take(h, SLOW, 0, SESSION + 10);
    hands_go_on(h, STOPPED, 2 * SESSION);
    hands_committed(h, STOPPED, 0, 7, SESSION, 2 * SESSION); /* asked for in time */
    ck_assert(tally_is_clean(&tally));
    hands_committed(h, SLOW, 0, 8, 2 * SESSION, 2 * SESSION + 1);
    ck_assert(tally_is_clean(&tally));
    hands_committed(h, STOPPED, 0, 9, 2 * SESSION, 2 * SESSION + 1);
    ck_assert_uint_eq(tally.counts[TALLY_LATE_COMMIT], 1);
}
END_TEST

START_TEST(committed_offsets_do_not_go_back)
{
    hands_take(h, STOPPED, 0, 0);
    hands_looked(h, 1, 0, 10, 1, 2);
    hands_committed(h, STOPPED, 0, 20, 3, 5);
    hands_looked(h, 1, 0, 10, 5, 6); /* perhaps asked before the commit was through */
    ck_assert(tally_is_clean(&tally));
    hands_looked(h, 1, 0, 10, 7, 8);
    ck_assert_uint_eq(tally.counts[TALLY_BACKWARDS], 1);
    hands_looked(h, 1, 0, 10, 9, 10); /* told once */
    ck_assert_uint_eq(tally.counts[TALLY_BACKWARDS], 1);
    hands_looked(h, 1, 0, -1, 11, 12); /* forgotten */
    ck_assert_uint_eq(tally.counts[TALLY_BACKWARDS], 2);
}
END_TEST

/* ---- a group that does as it should, for a long time ---------------------------------
 */

struct life {
    bool has;           /* it thinks so */
    int64_t stopped_ms; /* -1: it runs */
    int64_t told_ms;    /* when it hears that it is out; -1: it is not */
};

struct world {
    struct life lives[MEMBERS];
    int owner; /* the coordinator's; -1: nobody */
    int64_t now_ms, free_ms, committed;
};

static void take(struct world *w, unsigned m)
{
    if (w->owner >= 0 || w->now_ms < w->free_ms || w->lives[m].stopped_ms >= 0 ||
        w->lives[m].told_ms >= 0)
        return;
    w->owner = (int)m;
    w->lives[m].has = true;
    hands_take(h, m, 0, w->now_ms);
}

static void give(struct world *w, unsigned m)
{
    if (w->owner != (int)m || w->lives[m].stopped_ms >= 0)
        return;
    hands_let_go(h, m, 0, false);
    w->lives[m].has = false;
    w->owner = -1;
}

static void die(struct world *w, unsigned m)
{
    hands_kill(h, m);
    if (w->owner == (int)m) {
        w->owner = -1;
        w->free_ms = w->now_ms + SESSION;
    }
    w->lives[m] = (struct life){.stopped_ms = -1, .told_ms = -1};
}

static void stop_or_go_on(struct world *w, unsigned m)
{
    struct life *life = &w->lives[m];

    if (life->stopped_ms < 0) {
        hands_stop(h, m, life->stopped_ms = w->now_ms);
        return;
    }
    hands_go_on(h, m, w->now_ms);
    life->stopped_ms = -1;
    if (life->has && w->owner != (int)m)
        life->told_ms = w->now_ms + random() % (SESSION / 2);
}

static void commit(struct world *w, unsigned m)
{
    if (w->owner == (int)m && w->lives[m].stopped_ms < 0)
        hands_committed(h, m, 0, ++w->committed, w->now_ms, w->now_ms);
    else
        hands_looked(h, 1, 0, w->committed, w->now_ms, w->now_ms);
}

/* Who is not heard for a session, less the time since its last heartbeat, is out. */
static void expire(struct world *w)
{
    for (unsigned m = KILLED; m < MEMBERS; m++) {
        struct life *life = &w->lives[m];

        if (w->owner == (int)m && life->stopped_ms >= 0 &&
            w->now_ms > life->stopped_ms + SESSION - SESSION / 3)
            w->owner = -1;
        if (life->told_ms >= 0 && w->now_ms >= life->told_ms) {
            hands_let_go(h, m, 0, true);
            life->told_ms = -1;
            life->has = false;
        }
    }
}

START_TEST(a_group_that_does_as_it_should_is_not_blamed)
{
    static void (*const happens[])(struct world *, unsigned) = {
        take, take, give, die, commit, commit, stop_or_go_on};
    struct world w = {.owner = -1};

    srandom((unsigned)_i);
    for (unsigned m = 0; m < MEMBERS; m++)
        w.lives[m] = (struct life){.stopped_ms = -1, .told_ms = -1};
    for (unsigned step = 0; step < 20000; step++) {
        w.now_ms += 1 + random() % (SESSION / 10);
        expire(&w);
        happens[random() % 7](&w, KILLED + (unsigned)random() % (MEMBERS - KILLED));
        ck_assert_msg(tally_is_clean(&tally), "step %u: %s%s%s", step,
                      tally.first[TALLY_TWO_HANDS], tally.first[TALLY_LATE_COMMIT],
                      tally.first[TALLY_BACKWARDS]);
    }
    ck_assert_int_gt(w.committed, 100);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, set_up, tear_down);
    tcase_add_test(tc, partitions_go_from_hand_to_hand);
    tcase_add_test(tc, two_members_do_not_have_one_partition);
    tcase_add_loop_test(tc, who_stands_still_for_a_session_is_out, 0, 5);
    tcase_add_test(tc, so_may_be_who_could_not_be_heard);
    tcase_add_test(tc, so_may_be_one_who_is_cut_off);
    tcase_add_test(tc, and_all_when_the_machine_was_asleep);
    tcase_add_test(tc, former_owners_commit_nothing);
    tcase_add_test(tc, committed_offsets_do_not_go_back);
    tcase_add_loop_test(tc, a_group_that_does_as_it_should_is_not_blamed, 1, 51);
}
