/* SPDX-License-Identifier: Apache-2.0
 *
 * One consumer of all that a cluster holds, and the refusals beyond that. */
#include "broker/core/group/operation/limits.h"

#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/group/scene_classic.h"

#include <stdio.h>
#include <string.h>

enum { TOPICS = 3000, EACH = 10, PARTITIONS = TOPICS * EACH };

static struct scene s;

/* Rows for all partitions, and one topic more. */
static struct {
    char text[TOPICS + 1][8], *names[TOPICS + 1];
    int32_t numbers[EACH];
    Leat__TopicPartitions named[TOPICS + 1], *named_list[TOPICS + 1];
    Leat__OffsetPartition rows[EACH], *row_list[EACH];
    Leat__OffsetTopic offsets[TOPICS + 1], *offset_list[TOPICS + 1];
} all;

static void begin(void)
{
    scene_open(&s);
    s.image.level = LEVEL_OLDEST;
    s.config.values[CONFIG_JOURNAL_FILE_BYTES].number = 4 << 20;
    s.config.values[CONFIG_TOPICS_MAX].number = TOPICS;
    s.config.values[CONFIG_PARTITIONS_MAX].number = PARTITIONS;
    s.config.values[CONFIG_GROUP_INITIAL_DELAY].number = 0;
    for (int p = 0; p < EACH; p++) {
        leat__offset_partition__init(&all.rows[p]);
        all.numbers[p] = all.rows[p].partition = p;
        all.rows[p].offset = 7;
        all.row_list[p] = &all.rows[p];
    }
    for (int t = 0; t <= TOPICS; t++) {
        snprintf(all.text[t], sizeof all.text[t], "t%d", t);
        leat__topic_partitions__init(&all.named[t]);
        leat__offset_topic__init(&all.offsets[t]);
        all.names[t] = all.named[t].topic = all.offsets[t].name = all.text[t];
        all.named[t].partitions = all.numbers;
        all.offsets[t].partitions = all.row_list;
        all.named[t].n_partitions = all.offsets[t].n_partitions = EACH;
        all.named_list[t] = &all.named[t];
        all.offset_list[t] = &all.offsets[t];
    }
}

static void end(void)
{
    scene_close(&s);
}

static void create_topics(int count)
{
    for (int t = 0; t < count; t++)
        scene_topic(&s, all.names[t], EACH);
}

static struct call *ask(uint16_t api, const void *header)
{
    struct call *call = scene_send(&s, api, header);

    if (s.asked != NULL)
        scene_answer_query(&s);
    scene_durable(&s);
    ck_assert(call->answered);
    return call;
}

static const void *answer_of(const struct call *call)
{
    ck_assert_msg(call->r.status == STATUS_OK, "%s: %s", call->text, call->why);
    return call->r.answer;
}

static void assert_refused(const struct call *call, const char *status, const char *why)
{
    ck_assert_str_eq(call->text, status);
    ck_assert_msg(strstr(call->why, why) != NULL, "%s", call->why);
}

static struct call *join(size_t topics)
{
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;

    q.group = (char *)"g";
    q.member_id = (char *)"m";
    q.topics = all.names;
    q.n_topics = topics;
    return ask(RPC_GROUP_JOIN, &q);
}

/* Epoch -1: from outside. */
static struct call *send_commit(const char *group, int32_t epoch, size_t topics)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;

    q.group = (char *)group;
    q.member_id = (char *)(epoch >= 0 ? "m" : "");
    q.member_epoch = epoch;
    q.topics = all.offset_list;
    q.n_topics = topics;
    return scene_send(&s, RPC_OFFSET_COMMIT, &q);
}

static struct call *fetch(size_t topics)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    q.group = (char *)"g";
    q.topics = all.named_list;
    q.n_topics = topics;
    return ask(RPC_OFFSET_FETCH, &q);
}

static size_t count_offsets(const struct call *fetched, int64_t offset)
{
    const Leat__OffsetFetchResponse *a = answer_of(fetched);
    size_t count = 0;

    for (size_t i = 0; i < a->n_topics; i++)
        for (size_t k = 0; k < a->topics[i]->n_partitions; k++)
            count += a->topics[i]->partitions[k]->offset == offset;
    return count;
}

static struct call *reset_to_latest(size_t topics)
{
    Leat__GroupResetRequest q = LEAT__GROUP_RESET_REQUEST__INIT;

    q.group = (char *)"g";
    q.target = LEAT__GROUP_RESET_REQUEST__TARGET__LATEST;
    q.topics = all.named_list;
    q.n_topics = topics;
    return ask(RPC_GROUP_RESET, &q);
}

static struct call *delete_offsets(size_t topics)
{
    Leat__OffsetDeleteRequest q = LEAT__OFFSET_DELETE_REQUEST__INIT;

    q.group = (char *)"g";
    q.topics = all.named_list;
    q.n_topics = topics;
    return ask(RPC_OFFSET_DELETE, &q);
}

static const Leat__MemberInfo *describe_only_member(void)
{
    Leat__GroupDescribeRequest q = LEAT__GROUP_DESCRIBE_REQUEST__INIT;
    const Leat__GroupDescribeResponse *a;

    q.groups = (char *[]){(char *)"g"};
    q.n_groups = 1;
    a = answer_of(ask(RPC_GROUP_DESCRIBE, &q));
    ck_assert_uint_eq(a->groups[0]->n_members, 1);
    return a->groups[0]->members[0];
}

START_TEST(one_member_reads_the_whole_cluster)
{
    const Leat__GroupJoinResponse *joined;
    const struct call *listed;
    size_t batches;

    create_topics(TOPICS);
    joined = answer_of(join(TOPICS));
    ck_assert_uint_eq(joined->n_assigned, TOPICS);
    ck_assert_uint_eq(count_offsets(fetch(TOPICS), -1), PARTITIONS);
    ck_assert_uint_eq(describe_only_member()->n_target, TOPICS);
    send_commit("g", joined->member_epoch, TOPICS);
    scene_durable(&s);
    scene_begin_from_snapshot(&s);
    listed = fetch(0);
    ck_assert_uint_eq(count_offsets(listed, 7), PARTITIONS);
    ck_assert_uint_lt(listed->r.arena.used, (size_t)200 * PARTITIONS);

    scene_leave(&s, &(struct worker){.group = "g", .id = "m"});
    batches = s.log.count;
    ck_assert_uint_lt(reset_to_latest(0)->r.arena.used, (size_t)200 * PARTITIONS);
    ck_assert_uint_eq(s.log.count, batches + 1); /* all or nothing */
    ck_assert_uint_eq(count_offsets(fetch(0), s.high_watermark), PARTITIONS);
    answer_of(delete_offsets(TOPICS));
    ck_assert_uint_eq(s.c->groups.offset_count, 0);
}
END_TEST

/* With the longest metadata, 1,500 partitions take three batches. */
static struct call *send_large_commit(void)
{
    static char metadata[GROUP_METADATA_MAX + 1];

    memset(metadata, 'x', GROUP_METADATA_MAX);
    for (int p = 0; p < EACH; p++)
        all.rows[p].metadata = metadata;
    create_topics(150);
    return send_commit("g", -1, 150);
}

START_TEST(large_commit_is_written_in_batches_and_keeps_its_order)
{
    const struct call *large = send_large_commit();
    const struct call *later = scene_send_commit(&s, NULL, "g", "t149", 9, 8);
    const struct call *other = scene_send_commit(&s, NULL, "h", "t0", 0, 1);

    scene_durable_one(&s);
    scene_durable_one(&s);
    ck_assert(other->answered && !large->answered && !later->answered);
    scene_durable(&s);
    answer_of(large);
    ck_assert_uint_eq(count_offsets(fetch(0), 7), 1499);
    ck_assert_uint_eq(count_offsets(fetch(0), 8), 1);
    for (size_t i = 0; i < s.log.count; i++)
        ck_assert_uint_lt(s.log.entries[i].len, 3 << 20);
}
END_TEST

START_TEST(topic_that_is_removed_between_two_batches_gets_no_offsets)
{
    const struct call *large = send_large_commit();
    const Leat__OffsetCommitResponse *a;

    scene_remove_topic(&s, "t0");
    scene_remove_topic(&s, "t149");
    scene_durable(&s);
    a = answer_of(large);
    ck_assert_int_eq(a->topics[148]->partitions[0]->error, STATUS_OK);
    ck_assert_int_eq(a->topics[149]->partitions[0]->error,
                     STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_uint_eq(s.c->groups.offset_count, 1480);
}
END_TEST

START_TEST(large_commit_ends_with_the_leadership)
{
    const struct call *large = send_large_commit();

    coordinator_resign(s.c, s.now);
    scene_durable(&s);
    ck_assert_str_eq(large->text, "NOT_COORDINATOR");
    ck_assert_uint_eq(s.log.count, 1);
}
END_TEST

START_TEST(large_deletion_is_written_in_batches)
{
    static char group[4000];
    Leat__OffsetDeleteRequest q = LEAT__OFFSET_DELETE_REQUEST__INIT;
    size_t batches;

    s.image.level = LEVEL_NEWEST;
    memset(group, 'g', sizeof group - 1);
    create_topics(100);
    send_commit(group, -1, 100);
    scene_durable(&s);
    ck_assert_uint_eq(s.c->groups.offset_count, 1000);
    q.group = group;
    q.topics = all.named_list;
    q.n_topics = 100;
    batches = s.log.count;
    answer_of(ask(RPC_OFFSET_DELETE, &q));
    ck_assert_uint_gt(s.log.count, batches + 1);
    ck_assert_uint_eq(s.c->groups.offset_count, 0);
    assert_refused(send_commit(group, -1, 200), "TOO_MANY", "name of 3999 bytes");
}
END_TEST

START_TEST(more_than_the_cluster_holds_is_refused)
{
    assert_refused(join(TOPICS + 1), "TOO_MANY", "topics.max");
    assert_refused(fetch(TOPICS + 1), "TOO_MANY", "partitions.max");
    assert_refused(send_commit("g", -1, TOPICS + 1), "TOO_MANY", "partitions.max");
    assert_refused(delete_offsets(TOPICS + 1), "TOO_MANY", "partitions.max");
    assert_refused(reset_to_latest(TOPICS + 1), "TOO_MANY", "30000 partitions");
}
END_TEST

START_TEST(lower_settings_do_not_lower_the_limits_below_what_exists)
{
    s.config.values[CONFIG_TOPICS_MAX].number = 1;
    s.config.values[CONFIG_PARTITIONS_MAX].number = 1;
    ck_assert_uint_eq(limits_topics_max(s.c), 1000);
    ck_assert_uint_eq(limits_partitions_max(s.c, NULL), 10000);
    create_topics(1001);
    ck_assert_uint_eq(limits_topics_max(s.c), 1001);
    ck_assert_uint_eq(limits_partitions_max(s.c, NULL), 10010);
}
END_TEST

START_TEST(answer_that_can_never_fit_is_not_retried)
{
    send_large_commit();
    scene_durable(&s);
    for (int t = 0; t < TOPICS; t++)
        all.named[t].topic = all.names[0];
    assert_refused(fetch(TOPICS), "TOO_MANY", "fewer partitions");
}
END_TEST

/* A subscription or an assignment of all topics, followed by user data. */
static struct bytes consumer_bytes(uint8_t *buffer, size_t size, bool has_partitions)
{
    struct writer w = writer_fixed(buffer, size);

    write_i16(&w, 0);
    write_u32(&w, TOPICS);
    for (int t = 0; t < TOPICS; t++) {
        write_u16(&w, (uint16_t)strlen(all.names[t]));
        write_text(&w, all.names[t]);
        if (has_partitions) {
            write_u32(&w, 1);
            write_u32(&w, 0);
        }
    }
    return (struct bytes){buffer, size};
}

START_TEST(classic_member_may_have_all_topics_within_one_batch)
{
    static uint8_t says[5 << 20], gives[5 << 20];
    struct fellow f = {.name = "f",
                       .type = "consumer",
                       .says = consumer_bytes(says, sizeof says, false),
                       .gives = consumer_bytes(gives, sizeof gives, true)};
    const Leat__MemberInfo *info;
    struct call *call;

    create_topics(TOPICS);
    /* Brokers of the first release could not copy that batch. */
    assert_refused(fellow_join(&s, &f, "g"), "TOO_MANY", "the limit for one change is");
    s.image.level = LEVEL_OLDEST + 1;
    call = fellow_join(&s, &f, "g");
    scene_durable(&s);
    ck_assert_str_eq(fellow_hear(&f, call), "generation 1 range: f leads f");
    s.c->groups.classic_bytes += LIMITS_CLASSIC_TOTAL_BYTES;
    assert_refused(fellow_sync(&s, &f), "TOO_MANY", "of all groups");
    s.c->groups.classic_bytes -= LIMITS_CLASSIC_TOTAL_BYTES;
    call = fellow_sync(&s, &f);
    scene_durable(&s);
    answer_of(call);
    info = describe_only_member();
    ck_assert_uint_eq(info->n_topics, TOPICS);
    ck_assert_uint_eq(info->n_assigned, TOPICS);
}
END_TEST

START_TEST(refused_join_names_the_condition_that_failed)
{
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;
    char long_id[GROUP_MEMBER_ID_MAX + 2] = "";

    memset(long_id, 'x', sizeof long_id - 1);
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_GROUP", "is empty");
    q.group = (char *)"a\tb";
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_GROUP", "control character");
    q.group = (char *)"g";
    q.member_id = long_id;
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_REQUEST", "member id has 65 bytes");
    q.member_id = (char *)"a b";
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_REQUEST", "0x20");
    q.member_id = (char *)"m";
    q.instance_id = (char *)"a\tb";
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_REQUEST", "id has a control");
    q.instance_id = (char *)"";
    q.topics = (char *[]){(char *)"a", (char *)"a/b"};
    q.n_topics = 2;
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_TOPIC", "topic 2 has a character");
    q.n_topics = 1;
    q.session_timeout_ms = 999;
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_SESSION_TIMEOUT", "below group.min");
    q.session_timeout_ms = INT32_MAX;
    assert_refused(ask(RPC_GROUP_JOIN, &q), "INVALID_SESSION_TIMEOUT", "above group.max");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, one_member_reads_the_whole_cluster);
    tcase_add_test(tc, large_commit_is_written_in_batches_and_keeps_its_order);
    tcase_add_test(tc, topic_that_is_removed_between_two_batches_gets_no_offsets);
    tcase_add_test(tc, large_commit_ends_with_the_leadership);
    tcase_add_test(tc, large_deletion_is_written_in_batches);
    tcase_add_test(tc, more_than_the_cluster_holds_is_refused);
    tcase_add_test(tc, lower_settings_do_not_lower_the_limits_below_what_exists);
    tcase_add_test(tc, answer_that_can_never_fit_is_not_retried);
    tcase_add_test(tc, classic_member_may_have_all_topics_within_one_batch);
    tcase_add_test(tc, refused_join_names_the_condition_that_failed);
}
