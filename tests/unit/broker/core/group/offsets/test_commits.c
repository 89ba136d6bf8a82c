/* SPDX-License-Identifier: Apache-2.0
 *
 * Commits: whose count, which come too late, and in which order. */
#include "broker/core/group/offsets/requests.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "tests/unit/broker/core/group/scene.h"
#include "tests/support/suite.h"

#include <string.h>

static struct scene s;

static void begin(void)
{
    scene_open(&s);
    scene_topic(&s, "orders", 4);
}

static void end(void)
{
    scene_close(&s);
}

/* An epoch that is neither the newest nor the one before is somebody's past. And the
 * right epoch does not help for a partition that is not the member's. */
START_TEST(commit_needs_epoch_and_partition)
{
    struct worker a = {.name = "a"}, b = {.name = "b"}, old;

    scene_join(&s, &a, "g", "orders");
    old = a;
    scene_join(&s, &b, "g", "orders");
    scene_beat(&s, &a);
    ck_assert_str_eq(scene_commit(&s, &old, "g", "orders", 3, 1), "OK");
    scene_beat(&s, &a);
    scene_beat(&s, &b);
    ck_assert_str_eq(scene_commit(&s, &old, "g", "orders", 3, 2), "FENCED_MEMBER_EPOCH");
    ck_assert_str_eq(scene_commit(&s, &a, "g", "orders", 3, 2), "FENCED_MEMBER_EPOCH");
    ck_assert_str_eq(scene_commit(&s, &b, "g", "orders", 3, 2), "OK");
    old.epoch = 1000;
    ck_assert_str_eq(scene_commit(&s, &old, "g", "orders", 0, 2), "FENCED_MEMBER_EPOCH");
    ck_assert_str_eq(scene_beat(&s, &old), "FENCED_MEMBER_EPOCH");
    ck_assert_str_eq(scene_commit(&s, &b, "g", "orders", 9, 2),
                     "UNKNOWN_TOPIC_OR_PARTITION");
    ck_assert_str_eq(scene_commit(&s, &b, "g", "nothing", 0, 2),
                     "UNKNOWN_TOPIC_OR_PARTITION");
    ck_assert_str_eq(scene_commit(&s, &b, "g", "orders", 3, -2), "OFFSET_OUT_OF_RANGE");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/3=2");
}
END_TEST

/* A commit of long ago, under the epoch before, arrives when the partition has come back.
 * Another member worked on it meanwhile, and what that one committed stands. */
START_TEST(late_commit_does_not_reach_a_partition_that_came_back)
{
    struct worker a = {.name = "a"}, b = {.name = "b"}, before;

    scene_share(&s, &a, &b);
    before = a;
    ck_assert_str_eq(scene_commit(&s, &b, "g", "orders", 3, 200), "OK");
    scene_leave(&s, &b);
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1 2 3");
    ck_assert_str_eq(scene_commit(&s, &before, "g", "orders", 3, 100),
                     "FENCED_MEMBER_EPOCH");
    ck_assert_str_eq(scene_commit(&s, &before, "g", "orders", 0, 7), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=7 orders/3=200");
}
END_TEST

/* The same when the coordinator began from a snapshot meanwhile: that tells which
 * partitions came with the newest epoch, too. */
START_TEST(late_commit_after_a_snapshot_is_refused_all_the_same)
{
    struct worker a = {.name = "a"}, b = {.name = "b"}, before;

    scene_share(&s, &a, &b);
    before = a;
    ck_assert_str_eq(scene_commit(&s, &b, "g", "orders", 3, 200), "OK");
    scene_leave(&s, &b);
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0 1 2 3");
    scene_begin_from_snapshot(&s);
    ck_assert_str_eq(scene_commit(&s, &before, "g", "orders", 3, 100),
                     "FENCED_MEMBER_EPOCH");
    ck_assert_str_eq(scene_commit(&s, &before, "g", "orders", 0, 7), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=7 orders/3=200");
}
END_TEST

static struct call *send_numbered(struct worker *w, int64_t sequence, int64_t offset)
{
    w->sequence = sequence;
    return scene_send_commit(&s, w, "g", "orders", 0, offset);
}

static const char *commit_numbered(struct worker *w, int64_t sequence, int64_t offset)
{
    struct call *call = send_numbered(w, sequence, offset);

    scene_durable(&s);
    return call->text;
}

/* A commit was held up on its way, and a newer one of the same member went ahead: the
 * older one has come to nothing, and nothing went wrong. A member that wants to go back
 * says so with a newer commit. */
START_TEST(newer_commit_stands_against_an_older_one)
{
    struct worker a = {.name = "a"};
    struct call *newer, *older;

    scene_join(&s, &a, "g", "orders");
    ck_assert_str_eq(commit_numbered(&a, 2, 20), "OK");
    ck_assert_str_eq(commit_numbered(&a, 1, 8), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=20");
    newer = send_numbered(&a, 4, 40);
    older = send_numbered(&a, 3, 30);
    scene_durable(&s);
    ck_assert_str_eq(newer->text, "OK");
    ck_assert_str_eq(older->text, "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=40");
    scene_begin_from_snapshot(&s);
    ck_assert_str_eq(commit_numbered(&a, 3, 30), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=40");
    ck_assert_str_eq(commit_numbered(&a, 5, 5), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=5");
    a.sequence = 0;
    ck_assert_str_eq(scene_commit(&s, &a, "g", "orders", 0, 4), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=4");
}
END_TEST

/* A program whose members always have the same name is started again, and counts from 1
 * again. What its former self still has on its way is of an older epoch. */
START_TEST(numbers_begin_anew_with_each_join)
{
    struct worker a = {.name = "a", .id = "worker-1"}, before;
    struct call *first, *second;

    scene_join(&s, &a, "g", "orders");
    ck_assert_str_eq(commit_numbered(&a, 100, 50), "OK");
    before = a;
    scene_join(&s, &a, "g", "orders");
    ck_assert_str_eq(commit_numbered(&before, 101, 51), "FENCED_MEMBER_EPOCH");
    ck_assert_str_eq(commit_numbered(&a, 1, 60), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=60");
    scene_leave(&s, &a);
    scene_begin_from_snapshot(&s);
    scene_join(&s, &a, "g", "orders");
    first = send_numbered(&a, 1, 70);
    second = send_numbered(&a, 2, 71);
    ck_assert_uint_eq(s.log.count - s.log.durable, 2); /* they ride together */
    scene_durable(&s);
    ck_assert_str_eq(first->text, "OK");
    ck_assert_str_eq(second->text, "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=71");
}
END_TEST

/* Nobody hears of a commit before the disk has it, and many wait for the disk together.
 */
START_TEST(commit_is_answered_when_durable)
{
    struct worker a = {.name = "a"};
    struct call *first, *second;

    scene_join(&s, &a, "g", "orders");
    first = scene_send_commit(&s, &a, "g", "orders", 0, 1);
    second = scene_send_commit(&s, &a, "g", "orders", 1, 2);
    ck_assert(!first->answered && !second->answered);
    ck_assert_uint_eq(s.log.count - s.log.durable, 2);
    ck_assert_str_eq(scene_committed(&s, "g"), ""); /* answered at once, from what was */
    scene_durable(&s);
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=1 orders/1=2");
    ck_assert_str_eq(first->text, "OK");
    ck_assert_str_eq(second->text, "OK");
}
END_TEST

/* Commits ride together; a change of membership waits for those before it, and those
 * behind it wait for the change. */
START_TEST(membership_stands_alone_in_the_line)
{
    struct worker a = {.name = "a"};
    Leat__GroupLeaveRequest leave = LEAT__GROUP_LEAVE_REQUEST__INIT;
    struct call *before, *out, *after;

    scene_join(&s, &a, "g", "orders");
    leave.group = (char *)"g";
    leave.member_id = a.id;
    before = scene_send_commit(&s, &a, "g", "orders", 0, 1);
    out = scene_send(&s, RPC_GROUP_LEAVE, &leave);
    after = scene_send_commit(&s, &a, "g", "orders", 0, 2);
    ck_assert_uint_eq(s.log.count - s.log.durable, 1);
    scene_durable(&s);
    ck_assert_str_eq(before->text, "OK");
    ck_assert_str_eq(out->text, "OK");
    ck_assert_str_eq(after->text, "UNKNOWN_MEMBER");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=1");
}
END_TEST

/* A heartbeat that changes nothing neither writes nor waits for those who do. */
START_TEST(idle_heartbeat_does_not_wait_for_commits)
{
    struct worker a = {.name = "a"};
    Leat__GroupHeartbeatRequest q = LEAT__GROUP_HEARTBEAT_REQUEST__INIT;
    struct call *commit, *beat;

    scene_join(&s, &a, "g", "orders");
    commit = scene_send_commit(&s, &a, "g", "orders", 0, 1);
    q.group = (char *)"g";
    q.member_id = a.id;
    q.member_epoch = a.epoch;
    beat = scene_send(&s, RPC_GROUP_HEARTBEAT, &q);
    ck_assert_str_eq(beat->text, "orders 0 1 2 3");
    ck_assert(!commit->answered);
    scene_durable(&s);
}
END_TEST

/* The topic is made again while a member works on it. Its late commit was meant for the
 * old one, and says so, however good its epoch is. */
START_TEST(late_commit_does_not_reach_a_topic_made_again)
{
    struct worker a = {.name = "a"};

    scene_join(&s, &a, "g", "orders");
    a.topic_id = image_topic(&s.image, bytes_of("orders"))->id;
    ck_assert_str_eq(scene_commit(&s, &a, "g", "orders", 0, 50), "OK");
    scene_remove_topic(&s, "orders");
    scene_durable(&s);
    scene_topic(&s, "orders", 1);
    ck_assert_str_eq(scene_beat(&s, &a), "orders 0");
    ck_assert_str_eq(scene_commit(&s, &a, "g", "orders", 0, 51),
                     "UNKNOWN_TOPIC_OR_PARTITION");
    ck_assert_str_eq(scene_committed(&s, "g"), "");
    a.topic_id = image_topic(&s.image, bytes_of("orders"))->id;
    ck_assert_str_eq(scene_commit(&s, &a, "g", "orders", 0, 1), "OK");
}
END_TEST

/* Offsets may be set from outside as long as nobody works there. One below 0 is a mistake
 * (only to Kafka's clients it means something). */
START_TEST(outside_commit_needs_an_empty_group)
{
    struct worker a = {.name = "a"};

    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 0, 5), "OK");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 0, -1), "OFFSET_OUT_OF_RANGE");
    scene_join(&s, &a, "g", "orders");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 0, 6), "NON_EMPTY_GROUP");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=5");
    ck_assert_str_eq(scene_committed(&s, "never.seen"), "");
}
END_TEST

/* kafkajs resets to the earliest record this way, and takes -1 for the latest. */
START_TEST(kafka_commit_of_earliest_is_kept_at_every_level)
{
    s.image.level = LEVEL_OLDEST;
    s.is_kafka = true;
    scene_commit(&s, NULL, "g", "orders", 0, 50);
    scene_commit(&s, NULL, "g", "orders", 1, 50);
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 0, -2), "OK");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 1, -1), "OK");
    scene_begin_from_snapshot(&s);
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=0 (earliest)");
    scene_commit(&s, NULL, "g", "orders", 0, 0);
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=0");
}
END_TEST

/* libleat learns from the refusal of the whole request that it must join again. */
START_TEST(kafka_commit_names_the_unknown_partition_before_the_member)
{
    struct worker a = {.name = "a"}, stranger = {.id = "m", .epoch = 7};

    s.is_kafka = true;
    ck_assert_str_eq(scene_commit(&s, &stranger, "g", "orders", 0, 1),
                     "ILLEGAL_GENERATION");
    ck_assert_str_eq(scene_commit(&s, &stranger, "g", "orders", 4, 1),
                     "UNKNOWN_TOPIC_OR_PARTITION");
    scene_join(&s, &a, "g", "orders");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "nothing", 0, 1),
                     "UNKNOWN_TOPIC_OR_PARTITION");
    s.is_kafka = false;
    ck_assert_str_eq(scene_commit(&s, &stranger, "g", "orders", 4, 1), "UNKNOWN_MEMBER");
    ck_assert_str_eq(scene_committed(&s, "g"), "");
}
END_TEST

static void keep_offsets(const char *time)
{
    char why[160];

    ck_assert_int_eq(config_set(&s.config, bytes_of("offsets.retention.ms"), time,
                                CONFIG_FROM_FLAG, why),
                     STATUS_OK);
}

/* For so long, and the member says every ten seconds that it is there. */
static void live_ms(struct worker *a, int64_t ms)
{
    for (int64_t passed = 0; passed < ms; passed += 10000) {
        scene_pass_ms(&s, 10000);
        scene_beat(&s, a);
    }
}

/* Somebody has read another topic once. Its offsets go a while after the last commit, and
 * only when an operator has raised the cluster's level: before that they were kept, and
 * he is told how much it is. What a member reads stays, however old. */
START_TEST(offsets_expire_where_a_living_group_has_left)
{
    struct worker a = {.name = "a"};

    keep_offsets("1m");
    scene_topic(&s, "left", 1);
    scene_commit(&s, NULL, "g", "left", 0, 3);
    scene_commit(&s, NULL, "g", "orders", 0, 5);
    scene_join(&s, &a, "g", "orders");
    ck_assert_uint_eq(coordinator_overdue_bytes(s.c), 0);
    live_ms(&a, 120000);
    ck_assert_str_eq(scene_committed(&s, "g"), "left/0=3 orders/0=5");
    ck_assert_uint_gt(coordinator_overdue_bytes(s.c), 0);
    s.image.level = LEVEL_NEWEST;
    live_ms(&a, 30000);
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=5");
    ck_assert_uint_eq(coordinator_overdue_bytes(s.c), 0);
    ck_assert_ptr_nonnull(strstr(
        s.logged, "removing 1 committed offsets of group 'g': the offsets are older"));
}
END_TEST

/* Nothing was written to "quiet" for long, so nobody has committed there, and its only
 * reader is away for a moment: that is no reason to forget where it was. */
START_TEST(who_is_away_for_a_moment_loses_no_offset)
{
    struct worker a = {.name = "a"}, b = {.name = "b"};

    s.image.level = LEVEL_NEWEST;
    keep_offsets("10m");
    scene_topic(&s, "quiet", 1);
    scene_join(&s, &b, "g", "quiet");
    scene_commit(&s, &b, "g", "quiet", 0, 3);
    scene_join(&s, &a, "g", "orders");
    for (int i = 0; i < 90; i++) {
        live_ms(&a, 10000);
        scene_beat(&s, &b);
    }
    scene_leave(&s, &b);
    live_ms(&a, 60000);
    ck_assert_str_eq(scene_committed(&s, "g"), "quiet/0=3");
    scene_join(&s, &b, "g", "quiet");
    live_ms(&a, 30000);
    scene_leave(&s, &b);
    live_ms(&a, 60000);
    ck_assert_str_eq(scene_committed(&s, "g"), "quiet/0=3");
    live_ms(&a, 60000);
    ck_assert_str_eq(scene_committed(&s, "g"), "");
}
END_TEST

/* Kafka's users may call a group by as much as a string holds. The first release's
 * brokers could not, so that waits for the cluster's level. Every record about a
 * partition has the name, so there may be fewer of them at a time. */
START_TEST(long_names_come_with_the_level)
{
    static char name[GROUP_NAME_MAX + 2];

    memset(name, 'g', GROUP_NAME_MAX);
    ck_assert_str_eq(scene_commit(&s, NULL, name, "orders", 0, 5), "INVALID_GROUP");
    ck_assert_str_eq(scene_committed(&s, name), "");
    s.image.level = LEVEL_NEWEST;
    ck_assert_str_eq(scene_commit(&s, NULL, name, "orders", 0, 5), "OK");
    ck_assert_str_eq(scene_committed(&s, name), "orders/0=5");
    ck_assert_uint_eq(limits_partitions_max(s.c, "g"), 100000);
    ck_assert_uint_eq(limits_partitions_max(s.c, name), 759);
    name[GROUP_NAME_MAX] = 'g';
    ck_assert_str_eq(scene_commit(&s, NULL, name, "orders", 0, 5), "INVALID_GROUP");
}
END_TEST

START_TEST(commit_whose_records_are_discarded_is_refused)
{
    const struct call *call = scene_send_commit(&s, NULL, "g", "orders", 0, 5);

    scene_log_discard(coordinator_machine(s.c), STATUS_NOT_LEADER);
    ck_assert_str_eq(call->text, "NOT_LEADER");
    ck_assert_str_eq(scene_commit(&s, NULL, "g", "orders", 1, 6), "OK");
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/1=6");
}
END_TEST

START_TEST(deletion_of_offsets_names_the_unknown_partitions)
{
    Leat__OffsetDeleteRequest q = LEAT__OFFSET_DELETE_REQUEST__INIT;
    Leat__TopicPartitions topic = LEAT__TOPIC_PARTITIONS__INIT, *topics = &topic;

    scene_commit(&s, NULL, "g", "orders", 0, 5);
    topic.topic = "orders";
    topic.partitions = (int32_t[]){-1, 3, 4};
    topic.n_partitions = 3;
    q.group = "g";
    q.topics = &topics;
    q.n_topics = 1;
    ck_assert_str_eq(scene_send(&s, RPC_OFFSET_DELETE, &q)->text,
                     "UNKNOWN_TOPIC_OR_PARTITION OK UNKNOWN_TOPIC_OR_PARTITION");
}
END_TEST

/* They expire with the group at every feature level, so an upgrade deletes none. */
START_TEST(offsets_of_an_empty_group_are_not_overdue)
{
    scene_commit(&s, NULL, "g", "orders", 0, 5);
    scene_pass_ms(&s, 120000);
    keep_offsets("1m");
    ck_assert_uint_eq(coordinator_overdue_bytes(s.c), 0);
}
END_TEST

START_TEST(offset_does_not_expire_while_a_transaction_may_change_it)
{
    Leat__Group__PendingOffset pending = LEAT__GROUP__PENDING_OFFSET__INIT;
    Leat__Group__Offset offset = LEAT__GROUP__OFFSET__INIT;
    struct worker a = {.name = "a"};
    struct records records;

    s.image.level = LEVEL_NEWEST;
    keep_offsets("1m");
    scene_commit(&s, NULL, "g", "orders", 0, 5);
    scene_join(&s, &a, "g", "other");
    offset.group = "g";
    pending.offset = &offset;
    pending.producer_id = 7;
    records_init(&records);
    records_pending_offset(&records, &pending,
                           image_topic(&s.image, bytes_of("orders"))->id);
    operation_propose_only(s.c, &records);
    live_ms(&a, 120000);
    ck_assert_str_eq(scene_committed(&s, "g"), "orders/0=5");
    coordinator_append_marker(s.c, (struct marker){.producer_id = 7}, s.now);
    live_ms(&a, 20000);
    ck_assert_str_eq(scene_committed(&s, "g"), "");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, commit_needs_epoch_and_partition);
    tcase_add_test(tc, late_commit_does_not_reach_a_partition_that_came_back);
    tcase_add_test(tc, late_commit_after_a_snapshot_is_refused_all_the_same);
    tcase_add_test(tc, newer_commit_stands_against_an_older_one);
    tcase_add_test(tc, numbers_begin_anew_with_each_join);
    tcase_add_test(tc, commit_is_answered_when_durable);
    tcase_add_test(tc, membership_stands_alone_in_the_line);
    tcase_add_test(tc, idle_heartbeat_does_not_wait_for_commits);
    tcase_add_test(tc, late_commit_does_not_reach_a_topic_made_again);
    tcase_add_test(tc, outside_commit_needs_an_empty_group);
    tcase_add_test(tc, kafka_commit_of_earliest_is_kept_at_every_level);
    tcase_add_test(tc, kafka_commit_names_the_unknown_partition_before_the_member);
    tcase_add_test(tc, offsets_expire_where_a_living_group_has_left);
    tcase_add_test(tc, who_is_away_for_a_moment_loses_no_offset);
    tcase_add_test(tc, long_names_come_with_the_level);
    tcase_add_test(tc, commit_whose_records_are_discarded_is_refused);
    tcase_add_test(tc, deletion_of_offsets_names_the_unknown_partitions);
    tcase_add_test(tc, offsets_of_an_empty_group_are_not_overdue);
    tcase_add_test(tc, offset_does_not_expire_while_a_transaction_may_change_it);
}
