/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups as Kafka's clients and tools know them: somebody joins, works, commits and
 * leaves, and others look on. */
#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"

#include <stdio.h>
#include <string.h>

#define BYTES(text)  ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define SUBSCRIPTION BYTES("\0\0\0\0\0\1\0\1t\377\377\377\377")
#define ASSIGNMENT   BYTES("\0\0\0\0\0\1\0\1t\0\0\0\2\0\0\0\0\0\0\0\1\377\377\377\377")

static void begin(void)
{
    scene_begin();
    ask_create(w, "t", 2);
    fake_wire_run(w);
    fake_wire_said(w);
    kafka_client_use_shard(k, (unsigned)internal_partition_after_split("g") % 2);
}

/* ---- FindCoordinator -----------------------------------------------------------------
 */

START_TEST(coordinator_is_found)
{
    struct kafka_find_coordinator_request *q = KAFKA_ASK(k, find_coordinator_request, 1);
    const char *keys[] = {"g", "h"};

    q->key = "g";
    kafka_client_ask(k, KAFKA_FIND_COORDINATOR, 0, q);
    q->keys = keys;
    q->n_keys = 2;
    kafka_client_ask(k, KAFKA_FIND_COORDINATOR, 4, q);
    q->key_type = 1;
    kafka_client_ask(k, KAFKA_FIND_COORDINATOR, 1, q);
    ck_assert_str_eq(
        hear(),
        "FindCoordinator#1: node_id=1 host='localhost' port=9092\n"
        "FindCoordinator#2: coordinators={key='g' node_id=1 host='localhost' "
        "port=9092} {key='h' node_id=1 host='localhost' port=9092}\n"
        "FindCoordinator#3: error_message='NONE' node_id=1 host='localhost' port=9092\n");
}
END_TEST

/* ---- members -------------------------------------------------------------------------
 */

static const struct kafka_join_group_response *join(int16_t version, const char *id)
{
    struct kafka_join_group_request *q = KAFKA_ASK(k, join_group_request, 1);

    q->group_id = "g";
    q->member_id = id;
    q->session_timeout_ms = 10000;
    q->rebalance_timeout_ms = 60000;
    q->protocol_type = "consumer";
    q->protocols = KAFKA_ASK(k, join_group_protocol, 1);
    q->n_protocols = 1;
    q->protocols->name = "range";
    q->protocols->metadata = SUBSCRIPTION;
    kafka_client_ask(k, KAFKA_JOIN_GROUP, version, q);
    fake_wire_run(w);
    return kafka_client_answer(k);
}

static char member[128];

/* Alone in group "g", with both partitions. */
static int32_t be_a_member(void)
{
    struct kafka_sync_group_request *q = KAFKA_ASK(k, sync_group_request, 1);
    const struct kafka_join_group_response *a = join(9, "");

    ck_assert_int_eq(a->error, STATUS_MEMBER_ID_REQUIRED);
    snprintf(member, sizeof member, "%s", a->member_id);
    join(9, member);
    fake_wire_pass_ms(w, 3000);
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->error, 0);
    ck_assert_str_eq(a->leader, member);
    ck_assert_uint_eq(a->n_members, 1);
    ck_assert(bytes_equal(a->members[0].metadata, SUBSCRIPTION));
    q->group_id = "g";
    q->generation = a->generation;
    q->member_id = member;
    q->protocol_type = a->protocol_type;
    q->protocol_name = a->protocol_name;
    q->assignments = KAFKA_ASK(k, sync_group_assignment, 1);
    q->n_assignments = 1;
    q->assignments->member_id = member;
    q->assignments->assignment = ASSIGNMENT;
    kafka_client_ask(k, KAFKA_SYNC_GROUP, 5, q);
    fake_wire_run(w);
    ck_assert(bytes_equal(
        ((const struct kafka_sync_group_response *)kafka_client_answer(k))->assignment,
        ASSIGNMENT));
    kafka_client_heard(k);
    return q->generation;
}

static void beat(int32_t generation, const char *id)
{
    struct kafka_heartbeat_request *q = KAFKA_ASK(k, heartbeat_request, 1);

    q->group_id = "g";
    q->generation = generation;
    q->member_id = id;
    kafka_client_ask(k, KAFKA_HEARTBEAT, 4, q);
}

static void leave(int16_t version, const char *id)
{
    struct kafka_leave_group_request *q = KAFKA_ASK(k, leave_group_request, 1);

    q->group_id = "g";
    q->member_id = id;
    q->members = KAFKA_ASK(k, leave_group_member, 1);
    q->n_members = 1;
    q->members->member_id = id;
    kafka_client_ask(k, KAFKA_LEAVE_GROUP, version, q);
}

START_TEST(member_lives_and_leaves)
{
    int32_t generation = be_a_member();

    beat(generation, member);
    beat(generation + 1, member);
    beat(generation, "nobody");
    leave(2, "nobody");
    leave(3, "nobody");
    leave(2, member);
    ck_assert_str_eq(hear(),
                     "Heartbeat#4: \n"
                     "Heartbeat#5: error=ILLEGAL_GENERATION\n"
                     "Heartbeat#6: error=UNKNOWN_MEMBER\n"
                     "LeaveGroup#7: error=UNKNOWN_MEMBER\n"
                     "LeaveGroup#8: members={member_id='nobody' error=UNKNOWN_MEMBER}\n"
                     "LeaveGroup#9: \n");
}
END_TEST

/* From version 3 on each member has an answer of its own, also of a group that there is
 * not. */
START_TEST(strangers_are_told_so)
{
    leave(2, "nobody");
    leave(3, "nobody");
    beat(1, "nobody");
    ck_assert_str_eq(hear(),
                     "LeaveGroup#1: error=UNKNOWN_MEMBER\n"
                     "LeaveGroup#2: members={member_id='nobody' error=UNKNOWN_MEMBER}\n"
                     "Heartbeat#3: error=UNKNOWN_MEMBER\n");
}
END_TEST

/* Versions without names join at once, and the oldest know no rebalance time. */
START_TEST(old_versions_join_at_once)
{
    join(0, "");
    ck_assert_str_eq(kafka_client_heard(k), "");
    fake_wire_pass_ms(w, 3000);
    ck_assert_int_eq(
        ((const struct kafka_join_group_response *)kafka_client_answer(k))->error, 0);
}
END_TEST

/* ---- offsets -------------------------------------------------------------------------
 */

/* As OffsetCommit 8 has it, to be changed. */
static struct kafka_offset_commit_request *commit_of(int32_t partition, int64_t offset,
                                                     struct bytes metadata)
{
    struct kafka_offset_commit_request *q = KAFKA_ASK(k, offset_commit_request, 1);

    q->group_id = "g";
    q->topics = KAFKA_ASK(k, offset_commit_topic, 1);
    q->n_topics = 1;
    q->topics->name = "t";
    q->topics->partitions = KAFKA_ASK(k, offset_commit_partition, 1);
    q->topics->n_partitions = 1;
    q->topics->partitions->partition = partition;
    q->topics->partitions->offset = offset;
    q->topics->partitions->metadata = metadata;
    return q;
}

static void commit(int32_t generation, const char *id, const char *topic,
                   int32_t partition, const char *metadata)
{
    struct kafka_offset_commit_request *q = commit_of(partition, 7, bytes_of(metadata));

    q->generation = generation;
    q->member_id = id;
    q->topics->name = topic;
    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, q);
}

/* A member commits in its generation, everybody else while there is none. */
START_TEST(offsets_are_committed)
{
    static char longer[4098];
    int32_t generation;

    memset(longer, 'x', 4097);
    commit(5, "nobody", "t", 0, "");
    ck_assert_str_eq(hear(), "OffsetCommit#1: topics={name='t' "
                             "partitions={error=ILLEGAL_GENERATION}}\n");
    commit(-1, "", "t", 0, "by hand");
    ck_assert_str_eq(hear(), "OffsetCommit#2: topics={name='t' partitions={}}\n");
    generation = be_a_member();
    commit(generation, member, "t", 1, "");
    commit(generation + 1, member, "t", 1, "");
    commit(generation, "nobody", "t", 1, "");
    commit(-1, "", "t", 1, "");
    commit(generation, member, "t", 2, "");
    commit(generation, member, "t", 1, longer);
    commit(generation, "", "t", 1, "");
    commit(-1, member, "t", 1, "");
    ck_assert_str_eq(hear(),
                     "OffsetCommit#7: topics={name='t' partitions={partition=1 "
                     "error=ILLEGAL_GENERATION}}\n"
                     "OffsetCommit#8: topics={name='t' partitions={partition=1 "
                     "error=UNKNOWN_MEMBER}}\n"
                     "OffsetCommit#9: topics={name='t' partitions={partition=1 "
                     "error=UNKNOWN_MEMBER}}\n"
                     "OffsetCommit#10: topics={name='t' partitions={partition=2 "
                     "error=UNKNOWN_TOPIC_OR_PARTITION}}\n"
                     "OffsetCommit#11: topics={name='t' partitions={partition=1 "
                     "error=OFFSET_METADATA_TOO_LARGE}}\n"
                     "OffsetCommit#12: topics={name='t' partitions={partition=1 "
                     "error=UNKNOWN_MEMBER}}\n"
                     "OffsetCommit#13: topics={name='t' partitions={partition=1 "
                     "error=ILLEGAL_GENERATION}}\n"
                     "OffsetCommit#6: topics={name='t' partitions={partition=1}}\n");
}
END_TEST

static void fetch(int16_t version, const char *group, const char *topic)
{
    struct kafka_offset_fetch_request *q = KAFKA_ASK(k, offset_fetch_request, 1);
    static int32_t partitions[] = {0, 1};

    q->group_id = group;
    q->topics_is_null = topic == NULL;
    q->topics = KAFKA_ASK(k, offset_fetch_topic, 1);
    q->n_topics = topic != NULL && topic[0] != '\0';
    q->topics->name = topic;
    q->topics->partitions = partitions;
    q->topics->n_partitions = 2;
    q->groups = KAFKA_ASK(k, offset_fetch_group, 2);
    q->n_groups = 2;
    for (size_t i = 0; i < 2; i++) {
        q->groups[i].group_id = i == 0 ? group : "unheard of";
        q->groups[i].topics = q->topics;
        q->groups[i].n_topics = q->n_topics;
        q->groups[i].topics_is_null = q->topics_is_null;
    }
    kafka_client_ask(k, KAFKA_OFFSET_FETCH, version, q);
}

START_TEST(groups_beyond_the_memory_of_one_answer_are_refused)
{
    commit(-1, "", "t", 0, "");
    hear();
    thresholds_set("broker/core/kafka/group_offsets.c", "OFFSET_FETCH_BYTES_MAX", 1);
    fetch(8, "g", NULL);
    ck_assert_str_eq(hear(), "OffsetFetch#2: groups={group_id='g' topics={name='t' "
                             "partitions={offset=7}}} {group_id='unheard of' "
                             "error=POLICY_VIOLATION}\n");
    thresholds_draw(0);
}
END_TEST

/* Null asks for all, an empty list for none; what is not there has the offset -1. */
START_TEST(offsets_are_fetched)
{
    commit(-1, "", "t", 0, "by hand");
    hear();
    fetch(1, "g", "t");
    fetch(5, "g", NULL);
    fetch(7, "g", "");
    fetch(8, "g", "gone");
    fetch(8, "g", NULL);
    fake_wire_run(w); /* those name groups of both shards */
    fetch(1, "", "t");
    fetch(2, "", "t");
    ck_assert_str_eq(
        hear(),
        "OffsetFetch#2: topics={name='t' partitions={offset=7 metadata='by hand'} "
        "{partition=1 offset=-1}}\n"
        "OffsetFetch#3: topics={name='t' partitions={offset=7 metadata='by hand'}}\n"
        "OffsetFetch#4: \n"
        "OffsetFetch#5: groups={group_id='g' topics={name='gone' partitions={offset=-1} "
        "{partition=1 offset=-1}}} {group_id='unheard of' topics={name='gone' "
        "partitions={offset=-1} {partition=1 offset=-1}}}\n"
        "OffsetFetch#6: groups={group_id='g' topics={name='t' partitions={offset=7 "
        "metadata='by hand'}}} {group_id='unheard of'}\n"
        "OffsetFetch#7: topics={name='t' partitions={offset=-1} {partition=1 "
        "offset=-1}}\n"
        "OffsetFetch#8: topics={name='t' partitions={offset=-1} {partition=1 "
        "offset=-1}}\n");
}
END_TEST

/* confluent-kafka for Python ends its metadata with a NUL, always; others keep there
 * what no text is. The first release's brokers cannot tell it on, so before the cluster
 * has left them behind only text is kept. */
START_TEST(metadata_are_anything)
{
    const struct bytes ends = BYTES("said\0"), any = BYTES("\1\0\377");

    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, commit_of(0, 7, ends));
    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, commit_of(1, 7, any));
    hear();
    fetch(5, "g", "t");
    ck_assert_str_eq(
        hear(), "OffsetFetch#3: topics={name='t' partitions={offset=7 "
                "metadata='said\\0'} {partition=1 offset=7 metadata='\\1\\0\\377'}}\n");
    for (unsigned shard = 0; shard < 2; shard++)
        fake_wire_node(w, shard)->image->level = LEVEL_OLDEST;
    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, commit_of(0, 8, ends));
    hear();
    fetch(5, "g", "t");
    ck_assert_str_eq(hear(),
                     "OffsetFetch#5: topics={name='t' partitions={offset=8 "
                     "metadata='said'} {partition=1 offset=7 metadata='\\1\\0\\377'}}\n");
}
END_TEST

START_TEST(refused_commit_has_an_error_for_each_row)
{
    struct kafka_offset_commit_request *q = commit_of(0, 7, BYTES(""));

    q->topics->partitions = KAFKA_ASK(k, offset_commit_partition, 2);
    q->topics->n_partitions = 2;
    q->topics->partitions[1].partition = 99;
    be_a_member();
    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, q);
    ck_assert_ptr_nonnull(
        strstr(hear(),
               "{error=UNKNOWN_MEMBER} {partition=99 error=UNKNOWN_TOPIC_OR_PARTITION}"));
    fake_wire_config(w)->values[CONFIG_GROUPS_MAX].number = 1;
    q = commit_of(0, 7, BYTES(""));
    q->group_id = "another";
    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, q);
    ck_assert_ptr_nonnull(strstr(hear(), "error=POLICY_VIOLATION"));
}
END_TEST

/* kafkajs does so when the offset that it had is no longer there. */
START_TEST(commit_below_zero_forgets)
{
    commit(-1, "", "t", 0, "by hand");
    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, commit_of(0, -1, BYTES("")));
    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 8, commit_of(1, -1, BYTES("")));
    hear();
    fetch(5, "g", "t");
    fetch(5, "g", NULL);
    ck_assert_str_eq(
        hear(), "OffsetFetch#4: topics={name='t' partitions={offset=-1} {partition=1 "
                "offset=-1}}\n"
                "OffsetFetch#5: \n");
}
END_TEST

/* ---- operators -----------------------------------------------------------------------
 */

static void describe(const char *group)
{
    struct kafka_describe_groups_request *q = KAFKA_ASK(k, describe_groups_request, 1);

    q->groups = &group;
    q->n_groups = 1;
    kafka_client_ask(k, KAFKA_DESCRIBE_GROUPS, 5, q);
}

static void list(const char *state)
{
    struct kafka_list_groups_request *q = KAFKA_ASK(k, list_groups_request, 1);

    q->states = &state;
    q->n_states = state != NULL;
    kafka_client_ask(k, KAFKA_LIST_GROUPS, 5, q);
}

static void join_natively(const char *group)
{
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;
    char *topics[] = {(char *)"t"};

    q.group = (char *)group;
    q.member_id = (char *)"somebody";
    q.client_id = (char *)"native";
    q.topics = topics;
    q.n_topics = 1;
    fake_wire_ask(w, 0, RPC_GROUP_JOIN, &q.base, (struct bytes){0});
    fake_wire_run(w);
}

/* Members that get their partitions from the broker look like Kafka's consumers. */
START_TEST(tools_see_both_kinds)
{
    const struct kafka_describe_groups_response *a;

    be_a_member();
    join_natively("n");
    commit(-1, "", "t", 0, "");
    list(NULL);
    list("empty");
    ck_assert_str_eq(
        hear(), "OffsetCommit#4: topics={name='t' partitions={error=UNKNOWN_MEMBER}}\n"
                "ListGroups#5: groups={group_id='n' protocol_type='consumer' "
                "state='Stable' type='classic'} {group_id='g' protocol_type='consumer' "
                "state='Stable' type='classic'}\n"
                "ListGroups#6: \n");
    describe("n");
    ck_assert_str_eq(
        hear(),
        "DescribeGroups#7: groups={group_id='n' state='Stable' protocol_type='consumer' "
        "protocol_name='sticky' members={member_id='somebody' client_id='native' "
        "client_host='/127.0.0.1' metadata=<13> assignment=<25>}}\n");
    a = kafka_client_answer(k);
    ck_assert(bytes_equal(a->groups[0].members[0].metadata, SUBSCRIPTION));
    ck_assert(bytes_equal(a->groups[0].members[0].assignment, ASSIGNMENT));
    describe("g");
    fake_wire_run(w);
    a = kafka_client_answer(k);
    ck_assert(bytes_equal(a->groups[0].members[0].metadata, SUBSCRIPTION));
    ck_assert(bytes_equal(a->groups[0].members[0].assignment, ASSIGNMENT));
    kafka_client_heard(k);
    describe("unheard of");
    ck_assert_str_eq(hear(),
                     "DescribeGroups#9: groups={group_id='unheard of' state='Dead'}\n");
}
END_TEST

/* Tools ask all brokers of a cluster, and one that fails spoils the whole list. */
START_TEST(other_brokers_list_nothing)
{
    struct topic *log = image_topic_by_id(fake_wire_node(w, 0)->image, groups_topic_id);

    kafka_client_use_shard(k, 0);
    for (int32_t i = 0; i < log->partition_count; i++)
        log->partitions[i].leader = 2;
    list(NULL);
    ck_assert_str_eq(hear(), "ListGroups#1: \n");
    log->partitions[0].leader = -1;
    coordinator_resign(fake_wire_node(w, 0)->coordinators[0], fake_wire_now(w));
    list(NULL);
    ck_assert_str_eq(hear(), "ListGroups#2: error=COORDINATOR_NOT_AVAILABLE\n");
}
END_TEST

static void remove_all(const char *const *groups, size_t count)
{
    struct kafka_delete_groups_request *q = KAFKA_ASK(k, delete_groups_request, 1);

    q->groups = (const char **)groups;
    q->n_groups = count;
    kafka_client_ask(k, KAFKA_DELETE_GROUPS, 2, q);
}

static void forget(const char *topic)
{
    struct kafka_offset_delete_request *q = KAFKA_ASK(k, offset_delete_request, 1);

    q->group_id = "g";
    q->topics = KAFKA_ASK(k, offset_delete_topic, 1);
    q->n_topics = 1;
    q->topics->name = topic;
    q->topics->partitions = KAFKA_ASK(k, offset_delete_partition, 1);
    q->topics->n_partitions = 1;
    kafka_client_ask(k, KAFKA_OFFSET_DELETE, 0, q);
}

START_TEST(groups_and_offsets_are_deleted)
{
    static const char *const groups[] = {"g", "unheard of"};

    forget("t");
    ck_assert_str_eq(hear(), "OffsetDelete#1: error=GROUP_NOT_FOUND\n");
    be_a_member();
    forget("t");
    remove_all(groups, 2);
    leave(5, member);
    forget("t");
    remove_all(groups, 1);
    ck_assert_str_eq(
        hear(),
        "OffsetDelete#5: topics={name='t' partitions={error=GROUP_SUBSCRIBED}}\n"
        "DeleteGroups#6: groups={group_id='g' error=NON_EMPTY_GROUP} {group_id='unheard "
        "of' error=GROUP_NOT_FOUND}\n"
        "LeaveGroup#7: members={member_id='tester-1441935058fb41c0a816b959d3a8b1fe'}\n"
        "OffsetDelete#8: topics={name='t' partitions={}}\n"
        "DeleteGroups#9: groups={group_id='g'}\n");
}
END_TEST

START_TEST(newest_versions_say_why_a_group_is_refused)
{
    const char *groups[] = {"unheard of", "g"};

    be_a_member();
    kafka_client_ask(
        k, KAFKA_DESCRIBE_GROUPS, 6,
        &(struct kafka_describe_groups_request){.groups = groups, .n_groups = 1});
    ck_assert_str_eq(strchr(hear(), ' '),
                     " groups={error=GROUP_NOT_FOUND error_message='there is no such "
                     "group' group_id='unheard of' state='Dead'}\n");
    kafka_client_ask(
        k, KAFKA_DELETE_GROUPS, 3,
        &(struct kafka_delete_groups_request){.groups = groups + 1, .n_groups = 1});
    ck_assert_ptr_nonnull(strstr(hear(), "error=NON_EMPTY_GROUP error_message='"));
}
END_TEST

START_TEST(group_named_twice_is_deleted_once)
{
    commit(-1, "", "t", 0, "");
    hear();
    remove_all((const char *const[]){"g", "g"}, 2);
    ck_assert_str_eq(hear(), "DeleteGroups#2: groups={group_id='g'}\n");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, coordinator_is_found);
    tcase_add_test(tc, member_lives_and_leaves);
    tcase_add_test(tc, strangers_are_told_so);
    tcase_add_test(tc, old_versions_join_at_once);
    tcase_add_test(tc, offsets_are_committed);
    tcase_add_test(tc, offsets_are_fetched);
    tcase_add_test(tc, groups_beyond_the_memory_of_one_answer_are_refused);
    tcase_add_test(tc, metadata_are_anything);
    tcase_add_test(tc, refused_commit_has_an_error_for_each_row);
    tcase_add_test(tc, commit_below_zero_forgets);
    tcase_add_test(tc, tools_see_both_kinds);
    tcase_add_test(tc, other_brokers_list_nothing);
    tcase_add_test(tc, groups_and_offsets_are_deleted);
    tcase_add_test(tc, group_named_twice_is_deleted_once);
    tcase_add_test(tc, newest_versions_say_why_a_group_is_refused);
}
