/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/classic.h"
#include "broker/core/group/state/consumer_protocol.h"
#include "tests/support/suite.h"

#include <string.h>

enum { MEMBERS = 4 };

/* "range sticky|sticky range|range": what each member knows, the most wanted first. */
static const char *choose(const char *members)
{
    static char text[256];
    struct protocol items[MEMBERS][8] = {0};
    struct protocols known[MEMBERS] = {0};
    const struct protocols *all[MEMBERS];
    size_t count = 0;
    char *rest = text, *member;
    const char *choice;

    strncpy(text, members, sizeof text - 1);
    while ((member = strsep(&rest, "|")) != NULL) {
        char *name;

        known[count].items = items[count];
        while ((name = strsep(&member, " ")) != NULL)
            items[count][known[count].count++].name = name;
        all[count] = &known[count];
        count++;
    }
    choice = protocols_choose(all, count);
    return choice != NULL ? choice : "(none)";
}

START_TEST(most_votes_among_what_all_know)
{
    ck_assert_str_eq(choose("range"), "range");
    ck_assert_str_eq(choose("range sticky|sticky range|sticky range"), "sticky");
    ck_assert_str_eq(choose("range sticky|sticky range"), "range");
    ck_assert_str_eq(choose("best good|good|best good"), "good");
    ck_assert_str_eq(choose("mine range|yours range"), "range");
    ck_assert_str_eq(choose("range|sticky"), "(none)");
}
END_TEST

#define BYTES(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})

/* Topics are read as far as the bytes make sense. */
static size_t count_topics(struct consumer_list l)
{
    struct consumer_topic t;
    size_t n = 0;

    while (consumer_next(&l, &t))
        n++;
    return n;
}

START_TEST(consumers_words_are_read)
{
    struct consumer_list l = consumer_assignment(
        BYTES("\0\1\0\0\0\1\0\6orders\0\0\0\2\0\0\0\3\0\0\0\5\377\377\377\377"));
    struct consumer_topic t;

    ck_assert(consumer_next(&l, &t));
    ck_assert(bytes_equal(t.name, bytes_of("orders")));
    ck_assert_uint_eq(t.partitions.len, 8);
    ck_assert_uint_eq(load_u32(t.partitions.data + 4), 5);
    ck_assert(!consumer_next(&l, &t));
    ck_assert_uint_eq(
        count_topics(consumer_subscription(BYTES("\0\0\0\0\0\2\0\1a\0\1b"))), 2);
}
END_TEST

START_TEST(nonsense_ends_the_list)
{
    ck_assert_uint_eq(count_topics(consumer_subscription(BYTES(""))), 0);
    ck_assert_uint_eq(count_topics(consumer_subscription(BYTES("\0\0\377\377"))), 0);
    ck_assert_uint_eq(
        count_topics(consumer_subscription(BYTES("\0\0\377\377\377\377\0\1a\0\7b"))), 1);
    ck_assert_uint_eq(
        count_topics(consumer_assignment(BYTES("\0\0\0\0\0\1\0\1a\377\377\377\377abcd"))),
        0);
}
END_TEST

START_TEST(same_topics_in_any_order)
{
    struct protocol ab = {NULL, BYTES("\0\0\0\0\0\2\0\1a\0\1b")};
    struct protocol ba = {NULL, BYTES("\0\1\0\0\0\2\0\1b\0\1a\0\0\0\0")};
    struct protocol a = {NULL, BYTES("\0\0\0\0\0\1\0\1a")};

    ck_assert(
        consumer_wants_same(&(struct protocols){&ab, 1}, &(struct protocols){&ba, 1}));
    ck_assert(
        !consumer_wants_same(&(struct protocols){&ab, 1}, &(struct protocols){&a, 1}));
}
END_TEST

/* A group that had nobody gives others the time to come; one that had members begins as
 * soon as all of them are back, and at the latest when their time is over. */
START_TEST(who_is_waited_for)
{
    struct gathering g = {.first = true, .came = 1, .until_ms = 100};

    ck_assert_int_eq(classic_gathered(&g, 99), GATHERED_NOT_YET);
    ck_assert_int_eq(classic_gathered(&g, 100), GATHERED_ALL);
    g.first = false;
    ck_assert_int_eq(classic_gathered(&g, 0), GATHERED_ALL);
    g.expected = 1;
    ck_assert_int_eq(classic_gathered(&g, 99), GATHERED_NOT_YET);
    g = (struct gathering){.came = 1, .missing = 1, .patient = 1, .until_ms = 100};
    ck_assert_int_eq(classic_gathered(&g, 99), GATHERED_NOT_YET);
    ck_assert_int_eq(classic_gathered(&g, 100), GATHERED_ALL);
    g.came = 0; /* nobody could lead, and nobody has to go */
    ck_assert_int_eq(classic_gathered(&g, 100), GATHERED_AGAIN);
    g.patient = 0;
    ck_assert_int_eq(classic_gathered(&g, 100), GATHERED_ALL);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, most_votes_among_what_all_know);
    tcase_add_test(tc, consumers_words_are_read);
    tcase_add_test(tc, nonsense_ends_the_list);
    tcase_add_test(tc, same_topics_in_any_order);
    tcase_add_test(tc, who_is_waited_for);
}
