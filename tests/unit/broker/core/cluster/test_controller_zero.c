/* SPDX-License-Identifier: Apache-2.0
 *
 * Broker 0 at the controller: when it may join, and that records and answers tell it from
 * "none". */
#include "broker/core/metadata/elect.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "proto/rpc/metadata.pb-c.h"
#include "proto/rpc/optional_id.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/controller_scene.h"

static void begin_at_level_2(struct node_options *o)
{
    store_u32(o->cluster_id.id, 2);
}

static void begin_with_zero(void)
{
    scene_begin(3, NULL);
    scene_join(0);
}

static void keep_partition(void *to, struct bytes packed)
{
    Leat__Metadata__Record *r =
        leat__metadata__record__unpack(NULL, packed.len, packed.data);

    if (r->kind_case == LEAT__METADATA__RECORD__KIND_PARTITION &&
        memcmp(r->partition->topic_id.data, scene_topic("t")->id.id, UUID_BYTES) == 0)
        *(int32_t *)to = r->partition->last_leader;
    leat__metadata__record__free_unpacked(r, NULL);
}

static int32_t stored_last_leader(void)
{
    int32_t stored = INT32_MAX;

    image_snapshot(scene_image(), keep_partition, &stored);
    return stored;
}

START_TEST(broker_0_joins_only_after_the_upgrade)
{
    const Leat__UpgradeClusterRequest upgrade = LEAT__UPGRADE_CLUSTER_REQUEST__INIT;
    Leat__RegisterBrokerRequest q;

    scene_begin(1, begin_at_level_2);
    q = scene_registration(0);
    q.level = LEVEL_NEWEST;
    ASSERT_CONTAINS(scene_ask(OPTIONAL_ID_ZERO, RPC_REGISTER_BROKER, &q), LEVEL_WAY);
    ck_assert_ptr_null(image_broker(scene_image(), 0));
    scene_ask(0, RPC_UPGRADE_CLUSTER, &upgrade);
    scene_join(0);
}
END_TEST

START_TEST(broker_0_is_elected_when_another_leader_goes)
{
    begin_with_zero();
    scene_create("t", 1, IDS(2, 0, 3));
    scene_fence(2);
    ck_assert_str_eq(scene_partition("t", 0), "leader 0 replicas 2,0,3 in-sync 0,3");
}
END_TEST

START_TEST(a_fenced_broker_0_is_not_elected)
{
    const Leat__ElectLeadersRequest elect = {
        .base = PROTOBUF_C_MESSAGE_INIT(&leat__elect_leaders_request__descriptor),
        .kind = LEAT__ELECT_LEADERS_REQUEST__KIND__UNCLEAN};

    begin_with_zero();
    scene_create("t", 1, IDS(0));
    scene_fence(0);
    scene_join(4);
    scene_ask(0, RPC_ELECT_LEADERS, &elect);
    ck_assert_int_eq(scene_topic("t")->partitions[0].leader, -1);
}
END_TEST

START_TEST(the_stored_last_leader_is_absent_or_encoded_or_plain)
{
    int32_t id = _i == 0 ? 0 : 2;

    begin_with_zero();
    scene_create("t", 1, &id, 1);
    ck_assert_int_eq(stored_last_leader(), 0);
    scene_fence(id);
    ck_assert_int_eq(stored_last_leader(), _i == 0 ? -2 : 2);
}
END_TEST

START_TEST(an_unclean_election_prefers_broker_0_only_if_it_holds_the_conflict)
{
    struct image_partition p = {.replicas = (int32_t[]){2, 0},
                                .replica_count = 2,
                                .in_sync = (int32_t[]){2},
                                .in_sync_count = 1,
                                .leader = 2};
    struct elect_rules r = {.min_in_sync = 1,
                            .gone = -1,
                            .come = -1,
                            .recently_in_sync = -1,
                            .unclean = true};
    struct draft d;

    begin_with_zero();
    r.image = scene_image();
    draft_init(&d, &p);
    if (_i == 0)
        draft_conflict(&d, 0);
    else
        draft_leave(&d, 2, true, &r);
    ck_assert_int_eq(d.p.conflict_holder, _i == 0 ? -2 : 0);
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, _i == 0 ? 0 : 2);
}
END_TEST

START_TEST(without_a_coordinator_clients_are_not_sent_to_broker_0)
{
    const Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;
    struct image_partition *groups;
    int32_t leader;

    scene_begin(1, NULL);
    groups = &scene_topic(GROUPS_TOPIC)->partitions[0];
    leader = groups->leader;
    groups->leader = -1;
    ck_assert_ptr_null(strstr(scene_ask(0, RPC_METADATA, &q), "coordinator_id="));
    groups->leader = leader;
    scene_join(0);
    groups->leader = -1;
    ASSERT_CONTAINS(scene_ask(0, RPC_METADATA, &q), "coordinator_id=-1");
    groups->leader = leader;
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, scene_end);
    tcase_add_test(tc, broker_0_joins_only_after_the_upgrade);
    tcase_add_test(tc, broker_0_is_elected_when_another_leader_goes);
    tcase_add_test(tc, a_fenced_broker_0_is_not_elected);
    tcase_add_loop_test(tc, the_stored_last_leader_is_absent_or_encoded_or_plain, 0, 2);
    tcase_add_loop_test(
        tc, an_unclean_election_prefers_broker_0_only_if_it_holds_the_conflict, 0, 2);
    tcase_add_test(tc, without_a_coordinator_clients_are_not_sent_to_broker_0);
}
