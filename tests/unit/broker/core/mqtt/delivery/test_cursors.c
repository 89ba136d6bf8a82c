/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups of cursors, and what a fetch does to a place. */
#include "broker/core/mqtt/client_inner.h"
#include "tests/unit/broker/core/mqtt/cluster.h"

enum { READERS = 3 };

static struct mqtt_cursors all;
static struct mqtt_cursor cursors[READERS];
static struct mqtt_interest readers[READERS];

static void join_at(size_t number, struct read_place at)
{
    cursors[number] = (struct mqtt_cursor){.at = at};
    readers[number] =
        (struct mqtt_interest){.cursors = &cursors[number], .idle_count = 1};
    mqtt_cursor_join(&all, &readers[number], false);
}

static void park_all(size_t count)
{
    for (size_t i = 0; i < count; i++)
        mqtt_cursor_park(&all, &readers[i]);
    mqtt_cursors_release(&all);
    all = (struct mqtt_cursors){0};
}

START_TEST(a_fetch_leaves_out_a_cursor_that_has_read_another_epoch)
{
    const struct read_place start = read_place_at(5, 2);

    join_at(0, read_place_at(8, 1));
    join_at(1, read_place_at(8, 2));
    join_at(2, start);
    mqtt_cursors_gather(&all, &start);
    mqtt_cursors_gather_batch(&all, &start, 5, 10, 2);
    mqtt_cursors_gather(&all,
                        &(struct read_place){.offset = 10, .epoch = 2, .older_end = 5});
    mqtt_cursors_settle(&all);
    ck_assert_int_eq(mqtt_cursor_place(&cursors[0]).offset, 8);
    ck_assert_int_eq(mqtt_cursor_place(&cursors[1]).offset, 10);
    ck_assert_int_eq(mqtt_cursor_place(&cursors[2]).offset, 10);
    park_all(3);
}
END_TEST

START_TEST(cursors_at_one_offset_share_a_group_only_with_the_same_epoch)
{
    join_at(0, read_place_at(8, 3));
    join_at(1, read_place_at(8, 1));
    join_at(2, (struct read_place){
                   .offset = 8, .epoch = 3, .older_epoch = 2, .older_end = 4});
    ck_assert_uint_eq(all.count, 2);
    ck_assert_int_eq(mqtt_cursor_place(&cursors[0]).older_end, 4);
    mqtt_cursor_park(&all, &readers[1]);
    ck_assert_uint_eq(all.groups[0]->count, 2);
    park_all(3);
}
END_TEST

/* The leader's epoch 1 ends at 30. The reader has read epochs 2 and 3, or has a commit.
 */
START_TEST(a_divergence_takes_a_reader_back_as_far_as_it_asks)
{
    static const struct read_place read = {
        .offset = 50, .epoch = 3, .older_epoch = 2, .older_end = 20};
    static const int64_t expected[] = {0, 20, 30};
    const struct node *n = cluster_node(GATEWAY);
    Leat__FetchResult result = LEAT__FETCH_RESULT__INIT;
    struct read_place at =
        _i < 2 ? read : (struct read_place){.offset = 50, .epoch = 3, .unverified = 1};

    result.diverging_epoch = 1;
    result.diverging_end = 30;
    fetch_rewind(n, image_topic(n->image, bytes_of("mqtt"))->id, &result, _i != 1, &at);
    ck_assert_int_eq(at.offset, expected[_i]);
}
END_TEST

START_TEST(an_unknown_leader_epoch_is_counted_and_retried)
{
    Leat__FetchResult result = LEAT__FETCH_RESULT__INIT;
    struct read_place at = read_place_at(5, 9);
    unsigned retries = 0;
    struct fetch_reader r = {
        .node = cluster_node(GATEWAY), .at = &at, .epoch_retries = &retries};

    result.error = STATUS_UNKNOWN_LEADER_EPOCH;
    ck_assert_int_eq(fetch_take_result(&r, &result, (struct bytes){0}),
                     STATUS_NOT_LEADER);
    ck_assert_uint_eq(retries, 1);
}
END_TEST

START_TEST(a_new_filter_starts_no_later_than_a_divergence)
{
    struct device *d = cluster_subscribe(CONNECT("a"), "t", 0);
    const struct mqtt_interest *in = SLIST_FIRST(&d->client->subscriber.interests);
    struct mqtt_subscription *sub =
        map_get(&d->client->subscriber.subscriptions, bytes_of("t"));

    mqtt_subscription_add_start(
        sub, (struct mqtt_start){in->topic, in->topic->generation, 0, 50});
    mqtt_subscriber_cut_starts(in, 1, 10);
    mqtt_subscriber_cut_starts(in, 0, 30);
    ck_assert_int_eq(mqtt_subscription_start(sub, in->topic, 0), 30);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, cluster_setup, cluster_teardown);
    tcase_add_test(tc, a_fetch_leaves_out_a_cursor_that_has_read_another_epoch);
    tcase_add_test(tc, cursors_at_one_offset_share_a_group_only_with_the_same_epoch);
    tcase_add_loop_test(tc, a_divergence_takes_a_reader_back_as_far_as_it_asks, 0, 3);
    tcase_add_test(tc, an_unknown_leader_epoch_is_counted_and_retried);
    tcase_add_test(tc, a_new_filter_starts_no_later_than_a_divergence);
}
