/* SPDX-License-Identifier: Apache-2.0
 *
 * Filters and the trie, against a table of the names that each filter matches. */
#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/mqtt/delivery/trie.h"
#include "tests/support/suite.h"

#include <string.h>

static const char *const names[] = {"a", "b",     "a/b",  "a/", "b/b",
                                    "/", "a/b/c", "$s/b", "$s"};
static const struct {
    const char *filter, *matches; /* by name */
} rows[] = {
    {"#", "111111100"},    {"+", "110000000"},    {"a", "100000000"},
    {"a/#", "101100100"},  {"a/+", "001100000"},  {"+/b", "001010000"},
    {"+/+", "001111000"},  {"a/b", "001000000"},  {"a/+/#", "001100100"},
    {"$s/#", "000000011"}, {"$s/+", "000000010"},
};

enum { NAMES = sizeof names / sizeof names[0], FILTERS = sizeof rows / sizeof rows[0] };

START_TEST(wildcards_are_whole_levels_of_filters)
{
    static const char *const invalid[] = {"", "a#", "#/a", "a/+b", "#/"};

    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        ck_assert(!mqtt_filter_is_valid(bytes_of(invalid[i])) &&
                  !mqtt_name_is_valid(bytes_of(invalid[i])));
    for (size_t i = 0; i < FILTERS; i++)
        ck_assert(mqtt_filter_is_valid(bytes_of(rows[i].filter)));
}
END_TEST

START_TEST(matched_names_begin_with_the_prefix)
{
    for (size_t i = 0; i < FILTERS; i++)
        for (size_t n = 0; n < NAMES; n++) {
            const struct bytes filter = bytes_of(rows[i].filter);
            const bool matches = rows[i].matches[n] == '1';

            ck_assert_int_eq(mqtt_filter_covers(filter, bytes_of(names[n])), matches);
            ck_assert(!matches || strncmp(names[n], rows[i].filter,
                                          mqtt_filter_prefix(filter).len) == 0);
        }
    ck_assert_uint_eq(mqtt_filter_prefix(bytes_of("a/b/+")).len, 3);
    ck_assert_uint_eq(mqtt_filter_prefix(bytes_of("a/b")).len, 3);
}
END_TEST

START_TEST(filters_cover_and_intersect_as_their_sets_of_names_do)
{
    for (size_t i = 0; i < FILTERS; i++)
        for (size_t k = 0; k < FILTERS; k++) {
            const struct bytes a = bytes_of(rows[i].filter), b = bytes_of(rows[k].filter);
            bool covers = true, intersects = false;

            for (size_t n = 0; n < NAMES; n++) {
                covers &= rows[i].matches[n] >= rows[k].matches[n];
                intersects |= rows[i].matches[n] == '1' && rows[k].matches[n] == '1';
            }
            ck_assert_msg(mqtt_filter_covers(a, b) == covers &&
                              mqtt_filters_intersect(a, b) == intersects,
                          "%s and %s", rows[i].filter, rows[k].filter);
        }
}
END_TEST

static struct mqtt_trie_entry entries[FILTERS];

static void count_match(void *counts, struct mqtt_trie_entry *e)
{
    ((int *)counts)[e - entries]++;
}

START_TEST(the_trie_finds_each_matching_filter_once_until_it_is_removed)
{
    struct mqtt_trie trie = {0};

    for (size_t i = 0; i < FILTERS; i++)
        mqtt_trie_add(&trie, bytes_of(rows[i].filter), &entries[i]);
    for (size_t removed = 0; removed <= FILTERS; removed++) {
        for (size_t n = 0; n < NAMES; n++) {
            int counts[FILTERS] = {0};

            mqtt_trie_match(&trie, bytes_of(names[n]), count_match, counts);
            for (size_t i = 0; i < FILTERS; i++)
                ck_assert_int_eq(counts[i], i >= removed && rows[i].matches[n] == '1');
        }
        mqtt_trie_remove(&trie, &entries[removed % FILTERS]);
    }
    ck_assert_ptr_null(trie.root);
}
END_TEST

START_TEST(the_trie_takes_filters_up_to_its_limits_and_longer_names)
{
    static uint8_t text[UINT16_MAX];
    const size_t most = _i ? MQTT_FILTER_LEVELS_MAX - 1 : MQTT_FILTER_BYTES_MAX;
    struct mqtt_trie trie = {0};
    int count = 0;

    memset(text, _i ? '/' : 'x', sizeof text);
    ck_assert(!mqtt_trie_accepts((struct bytes){text, most + 1}));
    mqtt_trie_add(&trie, (struct bytes){text, most}, entries);
    mqtt_trie_match(&trie, (struct bytes){text, sizeof text}, count_match, &count);
    ck_assert_int_eq(count, 0);
    mqtt_trie_match(&trie, (struct bytes){text, most}, count_match, &count);
    ck_assert_int_eq(count, 1);
    mqtt_trie_remove(&trie, entries);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, wildcards_are_whole_levels_of_filters);
    tcase_add_test(tc, matched_names_begin_with_the_prefix);
    tcase_add_test(tc, filters_cover_and_intersect_as_their_sets_of_names_do);
    tcase_add_test(tc, the_trie_finds_each_matching_filter_once_until_it_is_removed);
    tcase_add_loop_test(tc, the_trie_takes_filters_up_to_its_limits_and_longer_names, 0,
                        2);
}
