/* SPDX-License-Identifier: Apache-2.0
 *
 * Resets that fail, wholly or for single partitions. Group "g" has committed offset 50
 * in partition 0 of "orders". */
#include "broker/core/group/operation/limits.h"
#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/group/scene.h"

#include <string.h>

static struct scene s;
static Leat__GroupResetRequest q;
static Leat__TopicPartitions topic, *topics = &topic;
static Leat__OffsetPartition row;

static void setup(void)
{
    scene_open(&s);
    s.image.level = LEVEL_OLDEST;
    scene_topic(&s, "orders", 2);
    scene_commit(&s, NULL, "g", "orders", 0, 50);
    leat__group_reset_request__init(&q);
    leat__topic_partitions__init(&topic);
    leat__offset_partition__init(&row);
    topic.topic = "orders";
    q.group = "g";
    q.target = LEAT__GROUP_RESET_REQUEST__TARGET__LATEST;
    q.topics = &topics;
    q.n_topics = 1;
}

static void teardown(void)
{
    scene_close(&s);
}

static const char *run_reset(void)
{
    const struct call *call = scene_send(&s, RPC_GROUP_RESET, &q);

    if (s.asked != NULL)
        scene_answer_query(&s);
    scene_durable(&s);
    return call->text;
}

/* The only partition that is asked gives this answer. */
static const char *run_reset_with_answer(struct offset_question answer)
{
    const struct call *call = scene_send(&s, RPC_GROUP_RESET, &q);
    struct offset_query *query = s.asked;

    ck_assert_uint_eq(query->count, 1);
    query->questions[0] = answer;
    s.asked = NULL;
    query->done(query);
    scene_durable(&s);
    return call->text;
}

/* With `count` copies of `row`. */
static const char *run_explicit_reset(size_t count)
{
    static Leat__OffsetTopic offsets = LEAT__OFFSET_TOPIC__INIT, *list = &offsets;
    static Leat__OffsetPartition *rows[100];

    for (size_t i = 0; i < count; i++)
        rows[i] = &row;
    offsets.name = "orders";
    offsets.partitions = rows;
    offsets.n_partitions = count;
    q.target = LEAT__GROUP_RESET_REQUEST__TARGET__EXPLICIT;
    q.offsets = &list;
    q.n_offsets = 1;
    q.n_topics = 0;
    return run_reset();
}

START_TEST(invalid_arguments_change_nothing)
{
    static char metadata[GROUP_METADATA_MAX + 2];

    topic.topic = "none";
    ck_assert_str_eq(run_reset(), "none/-1 UNKNOWN_TOPIC_OR_PARTITION");
    q.target = LEAT__GROUP_RESET_REQUEST__TARGET__TIMESTAMP;
    q.value = -1;
    ck_assert_str_eq(run_reset(), "INVALID_TIMESTAMP");
    row.metadata = memset(metadata, 'x', GROUP_METADATA_MAX + 1);
    ck_assert_str_eq(run_explicit_reset(1), "orders/0 OFFSET_METADATA_TOO_LARGE");
    q.group = "";
    ck_assert_str_eq(run_reset(), "INVALID_GROUP");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=50");
}
END_TEST

START_TEST(a_shift_needs_a_committed_offset)
{
    q.target = LEAT__GROUP_RESET_REQUEST__TARGET__SHIFT;
    q.value = 5;
    ck_assert_str_eq(run_reset(), "orders/0 50->55 orders/1 OFFSET_OUT_OF_RANGE");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=55");
}
END_TEST

START_TEST(only_a_shift_backwards_keeps_an_older_leader_epoch)
{
    const struct topic_partition at = {image_topic(&s.image, bytes_of("orders"))->id, 0};

    row.offset = 50;
    row.leader_epoch = 2;
    run_explicit_reset(1);
    q.n_offsets = 0;
    q.target = LEAT__GROUP_RESET_REQUEST__TARGET__SHIFT;
    q.value = _i == 0 ? -5 : 5;
    ck_assert_str_eq(
        run_reset_with_answer((struct offset_question){
            .offset = 50 + q.value, .high_watermark = 100, .previous_epoch = 3}),
        _i == 0 ? "orders/0 50->45" : "orders/0 50->55");
    ck_assert_int_eq(group_offset(groups_find(&s.c->groups, "g"), &at)->leader_epoch,
                     2 + _i);
}
END_TEST

START_TEST(a_partition_without_a_leader_keeps_its_offset)
{
    q.n_topics = 0;
    ck_assert_str_eq(run_reset_with_answer(
                         (struct offset_question){.status = STATUS_LEADER_NOT_AVAILABLE}),
                     "orders/0 LEADER_NOT_AVAILABLE");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=50");
}
END_TEST

START_TEST(a_topic_that_is_deleted_during_the_reset_gets_no_offset)
{
    const struct call *call;

    q.n_topics = 0;
    call = scene_send(&s, RPC_GROUP_RESET, &q);
    scene_remove_topic(&s, "orders");
    scene_answer_query(&s);
    scene_durable(&s);
    ck_assert_str_eq(call->text, "orders/0 UNKNOWN_TOPIC_OR_PARTITION");
    ck_assert_uint_eq(s.c->groups.offset_count, 0);
}
END_TEST

/* The longest name has the lowest limit. */
START_TEST(too_many_partitions_are_refused_however_they_are_chosen)
{
    static char name[GROUP_NAME_MAX + 1];
    int32_t max;

    s.image.level = LEVEL_NEWEST;
    s.config.values[CONFIG_PARTITIONS_MAX].number = 1;
    q.group = memset(name, 'g', GROUP_NAME_MAX);
    max = (int32_t)limits_partitions_max(s.c, name);
    ck_assert_int_lt(max, 100);
    scene_topic(&s, "orders", max);
    ck_assert_ptr_nonnull(strstr(run_reset(), "orders/0 -1->100"));
    scene_topic(&s, "orders", max + 1);
    ck_assert_str_eq(run_reset(), "TOO_MANY");
    scene_commit(&s, NULL, name, "orders", max, 1);
    q.n_topics = 0;
    ck_assert_str_eq(run_reset(), "TOO_MANY");
    ck_assert_str_eq(run_explicit_reset((size_t)max + 1), "TOO_MANY");
}
END_TEST

START_TEST(a_reset_above_the_batch_size_is_refused_before_partitions_are_asked)
{
    s.config.values[CONFIG_JOURNAL_FILE_BYTES].number = 8192 + UUID_BYTES;
    ck_assert_str_eq(scene_send(&s, RPC_GROUP_RESET, &q)->text, "TOO_MANY");
    ck_assert_ptr_null(s.asked);
}
END_TEST

START_TEST(no_offset_is_added_when_the_snapshot_may_not_grow)
{
    s.log.is_full = true;
    ck_assert_str_eq(run_reset(), "TOO_MANY");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 1, 5), "TOO_MANY");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=50");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, invalid_arguments_change_nothing);
    tcase_add_test(tc, a_shift_needs_a_committed_offset);
    tcase_add_loop_test(tc, only_a_shift_backwards_keeps_an_older_leader_epoch, 0, 2);
    tcase_add_test(tc, a_partition_without_a_leader_keeps_its_offset);
    tcase_add_test(tc, a_topic_that_is_deleted_during_the_reset_gets_no_offset);
    tcase_add_test(tc, too_many_partitions_are_refused_however_they_are_chosen);
    tcase_add_test(tc,
                   a_reset_above_the_batch_size_is_refused_before_partitions_are_asked);
    tcase_add_test(tc, no_offset_is_added_when_the_snapshot_may_not_grow);
}
