/* SPDX-License-Identifier: Apache-2.0
 *
 * Which broker leads, with real replicas that report their logs to the controller. */
#include "broker/core/metadata/image.h"
#include "broker/core/shard/errand.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/replication/fleet.h"

enum { SETTLE_MS = 3000 };

static struct fleet *f;

static const struct topic *topic_named(const char *name)
{
    return image_topic(node_image(fake_wire_node(fleet_wire(f, 1), 0)), bytes_of(name));
}

static void stop_and_settle(int32_t id)
{
    fleet_stop(f, id);
    fleet_pass_ms(f, SETTLE_MS);
}

static void start_and_settle(int32_t id)
{
    fleet_start(f, id);
    fleet_pass_ms(f, SETTLE_MS);
}

START_TEST(records_that_were_given_up_stay_away_when_the_unclean_leader_restarts)
{
    f = fleet_new(3, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 600);
    stop_and_settle(3);
    fleet_produce(f, 2, "t", 2);
    fleet_pass_ms(f, 600);
    stop_and_settle(2);
    start_and_settle(3);
    fleet_elect(f, "t", true);
    fleet_pass_ms(f, 600);
    ck_assert_int_eq(topic_named("t")->partitions[0].unclean_end, 3);
    stop_and_settle(3);
    start_and_settle(2);
    start_and_settle(3);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
    ck_assert_str_eq(fleet_log(f, 2, "t"), "0..3/3");
    fleet_free(f);
}
END_TEST

/* A heartbeat has room for one log, and the other partitions stay without a leader. In
 * each topic, broker 3 has more than broker 2. */
START_TEST(every_partition_has_its_logs_compared_however_many_lack_a_leader)
{
    static const char *const names[] = {"a", "b", "c"};

    thresholds_set("broker/core/cluster/member.c", "HEARTBEAT_TAILS_MAX", 1);
    f = fleet_new(4, 1);
    for (size_t i = 0; i < 3; i++)
        fleet_create(f, names[i], (const int32_t[]){4, 2, 3}, 3, "1");
    stop_and_settle(2);
    for (size_t i = 0; i < 3; i++)
        fleet_produce(f, 4, names[i], 2);
    fleet_pass_ms(f, 600);
    stop_and_settle(3);
    stop_and_settle(4);
    start_and_settle(2);
    start_and_settle(3);
    fleet_elect(f, names[_i], true);
    fleet_pass_ms(f, 600);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(topic_named(names[i])->partitions[0].leader, i == _i ? 3 : -1);
    fleet_free(f);
    thresholds_draw(0);
}
END_TEST

START_TEST(a_new_topic_has_a_leader_on_every_shard)
{
    enum { BROKERS = 4, SHARDS = 2 };
    unsigned led[BROKERS + 1][SHARDS] = {{0}};
    const struct topic *topic;

    f = fleet_new(BROKERS, SHARDS);
    fleet_create_many(f, "t", BROKERS * SHARDS);
    topic = topic_named("t");
    for (int32_t n = 0; n < BROKERS * SHARDS; n++) {
        const unsigned shard = node_shard_of(&topic->id, n, SHARDS);

        ck_assert_uint_eq(++led[topic->partitions[n].leader][shard], 1);
    }
    fleet_free(f);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc,
                   records_that_were_given_up_stay_away_when_the_unclean_leader_restarts);
    tcase_add_loop_test(
        tc, every_partition_has_its_logs_compared_however_many_lack_a_leader, 0, 3);
    tcase_add_test(tc, a_new_topic_has_a_leader_on_every_shard);
}
