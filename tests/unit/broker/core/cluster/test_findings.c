/* SPDX-License-Identifier: Apache-2.0
 *
 * Which problems follow from the metadata, as the controller lists them. */
#include "broker/core/cluster/findings.h"
#include "broker/core/shard/metrics.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/controller_scene.h"

#include <stdio.h>

static const Leat__DescribeClusterRequest describe = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

static const char *status(void)
{
    return scene_ask(0, RPC_DESCRIBE_CLUSTER, &describe);
}

/* "kind@place#id " for each; releases them. */
static const char *names(struct findings *f)
{
    static char text[4096];
    struct writer w = writer_fixed(text, sizeof text);

    for (size_t i = 0; i < f->count; i++)
        write_format(&w, "%s@%s#%d ", problem_rows[f->rows[i].kind].name,
                     f->rows[i].place, f->rows[i].node_id);
    write_u8(&w, 0);
    ck_assert(!w.failed);
    findings_release(f);
    return text;
}

static const char *of_image(void)
{
    struct findings f = {0};

    findings_add_brokers(&f, scene_image());
    findings_add_partitions(&f, scene_image());
    return names(&f);
}

/* Brokers 1 to `count` vote; the vote of `replaced` belongs to another directory. */
static const char *of_voters(size_t count, int32_t replaced)
{
    struct findings f = {0};
    struct voter voters[5] = {0};

    for (size_t i = 0; i < count; i++) {
        const struct image_broker *b = image_broker(scene_image(), (int32_t)i + 1);

        voters[i].node_id = (int32_t)i + 1;
        if (b != NULL)
            voters[i].directory = b->directory;
        voters[i].directory.id[7] ^= voters[i].node_id == replaced ? 0x55 : 0;
    }
    findings_add_voters(&f, scene_image(), voters, count);
    return names(&f);
}

static void drain(int32_t id)
{
    Leat__AlterBrokerRequest q = LEAT__ALTER_BROKER_REQUEST__INIT;

    q.node_id = id;
    q.action = LEAT__ALTER_BROKER_REQUEST__ACTION__DRAIN;
    scene_ask(0, RPC_ALTER_BROKER, &q);
}

START_TEST(a_voter_is_an_id_and_a_directory)
{
    scene_begin(3, NULL);
    ck_assert_str_eq(of_voters(3, 0), "");
    ck_assert_str_eq(of_voters(3, 2), "voter_directory_changed@broker 2#2 ");
    scene_fence(3);
    ck_assert_str_eq(of_voters(3, 0), "voter_down@broker 3#3 ");
}
END_TEST

START_TEST(a_voter_that_never_registered_is_down)
{
    scene_begin(2, NULL);
    ck_assert_str_eq(of_voters(3, 0), "voter_down@broker 3#3 ");
}
END_TEST

START_TEST(two_voters_are_degraded_only_where_a_third_can_be_added)
{
    scene_begin(2, NULL);
    ck_assert_str_eq(of_voters(2, 0), "voters_few@metadata quorum#0 ");
    for (int32_t id = 3; id <= 5; id++)
        scene_join(id);
    ck_assert_str_eq(of_voters(1, 0), "voters_few@metadata quorum#2 ");
    ck_assert_str_eq(of_voters(2, 0), "voter_missing@metadata quorum#3 ");
    ck_assert_str_eq(of_voters(3, 0), "");
    ck_assert_str_eq(of_voters(4, 0), "voters_few@metadata quorum#5 ");
    ck_assert_str_eq(of_voters(5, 0), "");
}
END_TEST

START_TEST(one_voter_is_degraded_with_three_brokers_and_a_replicated_topic)
{
    scene_begin(2, NULL);
    scene_create("t", 1, IDS(1, 2));
    ck_assert_str_eq(of_voters(1, 0), "voters_few@metadata quorum#2 ");
    scene_join(3);
    ck_assert_str_eq(of_voters(1, 0), "voter_single@metadata quorum#2 ");
    drain(3);
    ck_assert_str_eq(of_voters(1, 0), "voters_few@metadata quorum#2 ");
}
END_TEST

START_TEST(a_partition_whose_only_copy_is_gone_is_advised_an_unclean_election)
{
    scene_begin(3, NULL);
    scene_create("t", 1, IDS(3));
    ck_assert_str_eq(of_voters(1, 0), "voters_few@metadata quorum#2 ");
    scene_fence(3);
    ASSERT_CONTAINS(status(), "leat partition elect TOPIC/P --unclean");
}
END_TEST

START_TEST(the_advice_for_a_fenced_broker_follows_its_drain)
{
    scene_begin(6, NULL);
    scene_create("t", 1, IDS(5));
    scene_fence(5);
    scene_fence(6);
    ASSERT_CONTAINS(status(), "leat broker drain 5");
    ASSERT_CONTAINS(of_image(), "partitions_leaderless@topic t#0");
    drain(5);
    drain(6);
    ASSERT_CONTAINS(of_image(),
                    "broker_down_draining@broker 5#5 broker_unused@broker 6#6");
    ASSERT_CONTAINS(status(), "leat broker remove 6");
    ck_assert_ptr_null(strstr(status(), "leat broker drain"));
}
END_TEST

START_TEST(a_drain_without_a_target_is_reported)
{
    scene_begin(2, NULL);
    scene_create("t", 3, IDS(1, 2));
    drain(2);
    ASSERT_CONTAINS(of_image(), "drain_blocked@broker 2#2");
}
END_TEST

START_TEST(a_rack_with_most_voters_is_reported_if_there_are_three)
{
    const char *racks[] = {"a", "b", "b", "a"}, *before[4];
    struct image_broker *brokers;

    scene_begin(4, NULL);
    brokers = scene_image()->brokers;
    for (size_t i = 0; i < 4; i++) {
        before[i] = brokers[i].rack;
        brokers[i].rack = racks[i];
    }
    ck_assert_str_eq(of_voters(3, 0), "");
    brokers[3].rack = "c";
    ck_assert_str_eq(of_voters(3, 0), "voters_in_one_rack@metadata quorum#2 ");
    brokers[2].rack = "c";
    ck_assert_str_eq(of_voters(3, 0), "");
    for (size_t i = 0; i < 4; i++)
        brokers[i].rack = before[i];
}
END_TEST

START_TEST(an_unfinished_restore_is_reported)
{
    struct topic *topic;

    scene_begin(3, NULL);
    scene_create("t", 2, IDS(2, 3));
    ck_assert_str_eq(of_image(), "");
    topic = scene_topic("t");
    topic->config.set |= 1ull << TOPIC_KEY_RESTORE_STARTED_MS;
    topic->config.value[TOPIC_KEY_RESTORE_STARTED_MS] = 1;
    ck_assert_str_eq(of_image(), "restore_incomplete@topic t#0 ");
}
END_TEST

START_TEST(a_few_topics_are_named_and_the_others_share_a_row)
{
    struct findings f = {0};
    char name[16];

    scene_begin(5, NULL);
    for (int i = 0; i < 8; i++) {
        snprintf(name, sizeof name, "t%d", i);
        scene_create(name, 64, IDS(4, 5));
    }
    scene_fence(5);
    findings_add_partitions(&f, scene_image());
    ck_assert_uint_le(f.count, 2 * 6);
    ck_assert_str_eq(f.rows[f.count - 1].place, "other topics");
    ck_assert_str_eq(f.rows[f.count - 1].detail, "192 in 3 topics");
    ck_assert_str_eq(f.rows[f.count - 2].detail, "64 of 64, first partition 0");
    ASSERT_CONTAINS(names(&f), "partitions_under_replicated@topic t4#0");
    scene_join(5);
    ASSERT_CONTAINS(of_image(), "replicas_behind@broker 5#5");
}
END_TEST

START_TEST(a_clients_report_lasts_until_the_next_or_a_new_registration)
{
    Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;
    const _Atomic uint64_t *count;

    scene_begin(3, NULL);
    count = &fake_wire_metrics(controller, 0)->problems[PROBLEM_ADDRESS_UNREACHABLE];
    q.has_probed = true;
    q.unreachable = (int32_t[]){2, 3, 3, 99, -1};
    q.n_unreachable = 5;
    scene_ask(0, RPC_DESCRIBE_CLUSTER, &q);
    ASSERT_CONTAINS(status(), "broker 3 is active, but a client cannot reach");
    ck_assert_uint_eq(*count, 2);
    scene_fence(3);
    scene_join(3);
    status();
    ck_assert_uint_eq(*count, 1);
    q.n_unreachable = 0;
    scene_ask(0, RPC_DESCRIBE_CLUSTER, &q);
    ck_assert_uint_eq(*count, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, scene_end);
    tcase_add_test(tc, a_voter_is_an_id_and_a_directory);
    tcase_add_test(tc, a_voter_that_never_registered_is_down);
    tcase_add_test(tc, two_voters_are_degraded_only_where_a_third_can_be_added);
    tcase_add_test(tc, one_voter_is_degraded_with_three_brokers_and_a_replicated_topic);
    tcase_add_test(tc,
                   a_partition_whose_only_copy_is_gone_is_advised_an_unclean_election);
    tcase_add_test(tc, the_advice_for_a_fenced_broker_follows_its_drain);
    tcase_add_test(tc, a_drain_without_a_target_is_reported);
    tcase_add_test(tc, a_rack_with_most_voters_is_reported_if_there_are_three);
    tcase_add_test(tc, an_unfinished_restore_is_reported);
    tcase_add_test(tc, a_few_topics_are_named_and_the_others_share_a_row);
    tcase_add_test(tc, a_clients_report_lasts_until_the_next_or_a_new_registration);
}
