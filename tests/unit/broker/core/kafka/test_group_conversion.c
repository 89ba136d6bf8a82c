/* SPDX-License-Identifier: Apache-2.0
 *
 * A classic group is converted to the consumer protocol while it is live, serves its
 * classic members afterwards, and becomes classic again when only those are left. */
#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/settings/config.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/group/fold.h"
#include "tests/unit/broker/core/kafka/consumers.h"

#include <stdio.h>
#include <string.h>

enum { ALL = 0xf, LOW = 0x3, HIGH = 0xc }; /* sets of partitions of "t" */
enum { ILLEGAL_GENERATION = 22, INCONSISTENT = 23, UNKNOWN_MEMBER = 25, REBALANCE = 27 };

struct classic {
    const char *type, *protocol, *instance;
    bool is_garbled; /* its subscription */
    unsigned owned;  /* by its next join; an eager member owns nothing then */
    char id[128];
    int32_t generation;
};

static struct classic x, y;
static struct consumer a;
static const char *user_data; /* in assignments, or NULL */

static void begin(void)
{
    consumers_begin();
    x = y = (struct classic){.type = "consumer", .protocol = "range"};
    a = (struct consumer){.id = "a"};
    user_data = NULL;
}

/* ---- classic members ---- */

static void write_partitions(struct writer *w, unsigned set)
{
    write_u32(w, 1);
    write_u16(w, 1);
    write_text(w, "t");
    write_u32(w, (uint32_t)__builtin_popcount(set));
    for (uint32_t i = 0; i < 4; i++)
        if (set >> i & 1)
            write_u32(w, i);
}

static struct writer new_buffer(void)
{
    return writer_fixed(arena_zalloc(kafka_client_arena(client), 64), 64);
}

static struct bytes subscription(unsigned owned)
{
    struct writer w = new_buffer();

    write_u16(&w, 1);
    write_u32(&w, 1);
    write_u16(&w, 1);
    write_text(&w, "t");
    write_u32(&w, UINT32_MAX);
    write_partitions(&w, owned);
    return (struct bytes){w.data, w.len};
}

static struct bytes assignment(unsigned set)
{
    struct writer w = new_buffer();

    write_u16(&w, 0);
    write_partitions(&w, set);
    write_u32(&w, user_data != NULL ? (uint32_t)strlen(user_data) : UINT32_MAX);
    write_text(&w, user_data != NULL ? user_data : "");
    return (struct bytes){w.data, w.len};
}

/* The error, or -1 while the join waits. */
static int send_join(struct classic *c)
{
    struct kafka_join_group_protocol protocol = {
        .name = c->protocol,
        .metadata = c->is_garbled ? bytes_of("garbled") : subscription(c->owned)};
    const struct kafka_join_group_request q = {.group_id = "g",
                                               .member_id = c->id,
                                               .instance_id = c->instance,
                                               .session_timeout_ms = 30000,
                                               .rebalance_timeout_ms = 10000,
                                               .protocol_type = c->type,
                                               .protocols = &protocol,
                                               .n_protocols = 1};
    const struct kafka_join_group_response *r;

    kafka_client_heard(client);
    kafka_client_ask(client, KAFKA_JOIN_GROUP, 9, &q);
    fake_wire_run(wire);
    fold_check_snapshot(&consumers_coordinator()->groups);
    if (kafka_client_heard(client)[0] == '\0')
        return -1;
    r = kafka_client_answer(client);
    if (r->error == 0 || r->error == STATUS_MEMBER_ID_REQUIRED)
        snprintf(c->id, sizeof c->id, "%s", r->member_id);
    if (r->error == 0)
        c->generation = r->generation;
    return r->error;
}

static int join(struct classic *c)
{
    const int error = send_join(c);

    return error == STATUS_MEMBER_ID_REQUIRED ? send_join(c) : error;
}

/* The assigned set, or the negated error. Only a leader passes `shares`. */
static int sync_with(const struct classic *c, struct kafka_sync_group_assignment *shares,
                     size_t count)
{
    const struct kafka_sync_group_request q = {.group_id = "g",
                                               .generation = c->generation,
                                               .member_id = c->id,
                                               .instance_id = c->instance,
                                               .protocol_type = c->type,
                                               .protocol_name = c->protocol,
                                               .assignments = shares,
                                               .n_assignments = count};
    const struct kafka_sync_group_response *r = consumers_ask(KAFKA_SYNC_GROUP, 5, &q);
    struct consumer_list list = consumer_assignment(r->assignment);
    struct consumer_topic topic;
    int set = 0;

    if (r->error)
        return -r->error;
    ck_assert_str_eq(r->protocol_name, c->protocol);
    while (consumer_next(&list, &topic))
        for (size_t i = 3; i < topic.partitions.len; i += 4)
            set |= 1 << topic.partitions.data[i];
    return set;
}

static int rejoin(struct classic *c, unsigned owned)
{
    c->owned = owned;
    ck_assert_int_eq(join(c), 0);
    return sync_with(c, NULL, 0);
}

static int heartbeat(const struct classic *c)
{
    const struct kafka_heartbeat_request q = {.group_id = "g",
                                              .generation = c->generation,
                                              .member_id = c->id,
                                              .instance_id = c->instance};

    return ((const struct kafka_heartbeat_response *)consumers_ask(KAFKA_HEARTBEAT, 4,
                                                                   &q))
        ->error;
}

static int leave(const struct classic *c)
{
    const struct kafka_leave_group_request q = {.group_id = "g", .member_id = c->id};

    return ((const struct kafka_leave_group_response *)consumers_ask(KAFKA_LEAVE_GROUP, 2,
                                                                     &q))
        ->error;
}

/* The first generation of x, and of y if `count` is 2; x leads. */
static void gather(size_t count)
{
    const struct kafka_join_group_response *r;

    ck_assert_int_eq(join(&x), -1);
    if (count == 2)
        ck_assert_int_eq(join(&y), -1);
    consumers_pass_ms(3000);
    consumers_pass_ms(3000);
    r = kafka_client_answer(client);
    ck_assert_int_eq(r->error, 0);
    x.generation = y.generation = r->generation;
    snprintf(x.id, sizeof x.id, "%s", r->leader);
}

static void form(unsigned of_x, unsigned of_y)
{
    struct kafka_sync_group_assignment shares[] = {{x.id, assignment(of_x)},
                                                   {y.id, assignment(of_y)}};
    const size_t count = of_y != 0 ? 2 : 1;

    gather(count);
    ck_assert_int_eq(sync_with(&x, shares, count), of_x);
    ck_assert_str_eq(consumers_list(NULL), "classic Stable");
}

/* x keeps LOW, and a has HIGH. */
static void form_mixed_group(void)
{
    form(ALL, 0);
    consumer_join(&a);
    ck_assert_int_eq(rejoin(&x, 0), LOW);
    ck_assert_str_eq(consumer_report(&a), "t 2 3");
}

/* ---- conversion ---- */

START_TEST(classic_members_keep_partitions_and_generation)
{
    const struct kafka_consumer_group *g;

    form(LOW, HIGH);
    a.topic = "other";
    ck_assert_str_eq(consumer_join(&a), "");
    if (_i == 1)
        consumers_restart_broker();
    ck_assert_int_eq(heartbeat(&x), 0);
    ck_assert_int_eq(heartbeat(&y), 0);
    ck_assert_int_eq(sync_with(&y, NULL, 0), HIGH);
    ck_assert_int_eq(consumers_commit(8, x.id, x.generation, 0), 0);
    ck_assert_int_eq(consumers_commit(8, x.id, x.generation + 1, 0), ILLEGAL_GENERATION);
    g = consumers_describe();
    ck_assert_str_eq(g->state, "Stable");
    ck_assert_uint_eq(g->n_members, 3);
    ck_assert(g->members[0].member_type == 0 && g->members[2].member_type == 1);
    ck_assert_str_eq(g->members[0].topics[0], "t");
}
END_TEST

START_TEST(eager_member_releases_partitions_by_joining)
{
    struct classic old;

    form(ALL, 0);
    old = x;
    ck_assert_str_eq(consumer_join(&a), "");
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    ck_assert_int_eq(consumers_commit(8, x.id, x.generation, 3), 0);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    ck_assert_int_eq(rejoin(&x, 0), LOW);
    ck_assert_str_eq(consumer_report(&a), "t 2 3");
    ck_assert_int_eq(heartbeat(&x), 0);
    ck_assert_int_eq(heartbeat(&old), ILLEGAL_GENERATION);
    ck_assert_int_eq(sync_with(&old, NULL, 0), -ILLEGAL_GENERATION);
    ck_assert_int_eq(consumers_commit(8, x.id, old.generation, 3), ILLEGAL_GENERATION);
}
END_TEST

START_TEST(cooperative_member_releases_partitions_with_its_second_join)
{
    x.protocol = "cooperative-sticky";
    user_data = "generation";
    form(ALL, 0);
    consumer_join(&a);
    ck_assert_int_eq(rejoin(&x, ALL), LOW);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    ck_assert_int_eq(rejoin(&x, LOW), LOW);
    ck_assert_str_eq(consumer_report(&a), "t 2 3");
    ck_assert_int_eq(heartbeat(&x), 0);
}
END_TEST

START_TEST(partitions_that_a_cooperative_member_still_owns_are_not_handed_out)
{
    x.protocol = "cooperative-sticky";
    x.owned = ALL;
    if (_i == 0)
        gather(1); /* the leader has not decided */
    else
        form(LOW, 0);
    ck_assert_str_eq(consumer_join(&a), "");
    ck_assert_int_eq(rejoin(&x, LOW), LOW);
    ck_assert_str_eq(consumer_report(&a), "t 2 3");
}
END_TEST

START_TEST(partition_that_the_leader_gave_twice_gets_one_owner)
{
    form(ALL, HIGH);
    a.topic = "other";
    consumer_join(&a);
    ck_assert_int_eq(sync_with(&x, NULL, 0) & sync_with(&y, NULL, 0), 0);
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
}
END_TEST

START_TEST(waiting_classic_join_is_answered_and_succeeds_again)
{
    if (_i == 1)
        form(ALL, 0);
    ck_assert_int_eq(join(&y), -1);
    kafka_client_ask(client, KAFKA_CONSUMER_GROUP_HEARTBEAT, 1,
                     consumer_join_request(&a));
    fake_wire_run(wire);
    ck_assert_ptr_nonnull(strstr(kafka_client_heard(client), "JoinGroup#"));
    if (join(&y) == UNKNOWN_MEMBER) { /* a client then drops its id */
        y.id[0] = '\0';
        ck_assert_int_eq(join(&y), 0);
    }
    ck_assert_uint_eq(consumers_describe()->n_members, _i == 0 ? 2 : 3);
}
END_TEST

START_TEST(groups_that_cannot_be_converted_are_left_alone)
{
    if (_i == 0) {
        x.type = "connect";
    } else if (_i == 1) {
        x.protocol = "stream";
        user_data = "tasks";
    } else {
        x.is_garbled = true;
    }
    form(ALL, 0);
    ck_assert_str_eq(consumer_join(&a), "error 69");
    ck_assert_int_eq(heartbeat(&x), 0);
    ck_assert_int_eq(consumers_describe()->error, 69);
    leave(&x);
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3");
}
END_TEST

START_TEST(forming_group_of_another_type_is_not_converted)
{
    x.type = "connect";
    ck_assert_int_eq(join(&x), -1);
    ck_assert_str_eq(consumer_join(&a), "error 69");
    consumers_pass_ms(3000);
}
END_TEST

START_TEST(custom_assignor_without_user_data_is_converted)
{
    x.protocol = "custom";
    form_mixed_group();
}
END_TEST

/* ---- mixed groups ---- */

START_TEST(new_classic_member_joins_without_waiting)
{
    const struct kafka_join_group_response *r;

    consumer_join(&a);
    ck_assert_int_eq(join(&x), 0);
    r = kafka_client_answer(client);
    ck_assert_str_ne(r->leader, x.id);
    ck_assert_uint_eq(r->n_members, 0);
    ck_assert_int_eq(sync_with(&x, NULL, 0), 0);
    ck_assert_str_eq(consumer_report(&a), "t 0 1");
    ck_assert_int_eq(heartbeat(&x), 0);
    consumer_report(&a);
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    ck_assert_int_eq(rejoin(&x, 0), HIGH);
}
END_TEST

START_TEST(unfit_classic_members_are_refused)
{
    consumer_join(&a);
    x.type = "connect";
    ck_assert_int_eq(join(&x), INCONSISTENT);
    y.is_garbled = true;
    ck_assert_int_eq(join(&y), INCONSISTENT);
    x = (struct classic){.type = "consumer", .protocol = "range", .id = "nobody"};
    ck_assert_int_eq(join(&x), UNKNOWN_MEMBER);
    x.id[0] = '\0';
    fake_wire_config(wire)->values[CONFIG_GROUP_SIZE_MAX].number = 1;
    ck_assert_int_eq(join(&x), 81);
}
END_TEST

START_TEST(members_cannot_use_the_other_protocol)
{
    struct consumer as_x = {.id = x.id};

    form_mixed_group();
    as_x.epoch = x.generation;
    ck_assert_str_eq(consumer_report(&as_x), "error 25");
    snprintf(y.id, sizeof y.id, "a");
    y.generation = a.epoch;
    ck_assert_int_eq(heartbeat(&y), UNKNOWN_MEMBER);
    ck_assert_int_eq(sync_with(&y, NULL, 0), -UNKNOWN_MEMBER);
    ck_assert_int_eq(join(&y), UNKNOWN_MEMBER);
}
END_TEST

START_TEST(classic_member_that_does_not_rejoin_is_removed)
{
    form(ALL, 0);
    consumer_join(&a);
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    consumers_pass_ms(9999);
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    consumers_pass_ms(1);
    ck_assert_int_eq(heartbeat(&x), UNKNOWN_MEMBER);
    ck_assert_str_eq(consumer_report(&a), "t 0 1 2 3");
}
END_TEST

START_TEST(classic_member_rejoins_when_its_topic_is_deleted)
{
    form_mixed_group();
    ask_delete(wire, "t");
    fake_wire_run(wire);
    if (_i == 1)
        consumers_restart_broker();
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    ck_assert_int_eq(rejoin(&x, LOW), 0);
    ck_assert_int_eq(heartbeat(&x), 0);
}
END_TEST

START_TEST(static_member_changes_its_protocol_and_keeps_its_partitions)
{
    struct consumer upgraded = {.id = "upgraded", .instance = "i"};

    x.instance = y.instance = "i";
    form_mixed_group();
    ck_assert_str_eq(consumer_join(&upgraded), "t 0 1");
    ck_assert_int_eq(heartbeat(&x), 82);
    if (_i == 1)
        consumer_leave(&upgraded, -2);
    ck_assert_int_eq(rejoin(&y, 0), LOW);
    ck_assert_str_eq(consumer_report(&upgraded), "error 82");
    ck_assert_str_eq(consumer_report(&a), "unchanged");
}
END_TEST

START_TEST(classic_members_get_their_range_assignor_back_after_a_rollback)
{
    form_mixed_group();
    ck_assert_str_eq(consumers_describe()->assignor, "uniform");
    consumer_leave(&a, -1);
    ck_assert_str_eq(consumers_describe()->assignor, "range");
}
END_TEST

START_TEST(group_becomes_classic_again_while_it_runs)
{
    struct kafka_sync_group_assignment shares[] = {{x.id, assignment(HIGH)}};

    form_mixed_group();
    consumers_commit(9, "a", a.epoch, 2);
    consumer_leave(&a, -1);
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    ck_assert_int_eq(join(&x), 0);
    ck_assert_str_eq(
        ((const struct kafka_join_group_response *)kafka_client_answer(client))->leader,
        x.id);
    ck_assert_uint_eq(
        groups_find(&consumers_coordinator()->groups, "g")->unrest.departures, 1);
    ck_assert_int_eq(sync_with(&x, shares, 1), HIGH);
    consumers_restart_broker();
    ck_assert_str_eq(consumers_list(NULL), "classic Stable");
    ck_assert_uint_eq(consumers_coordinator()->groups.offset_count, 1);
}
END_TEST

START_TEST(a_group_that_is_too_large_for_the_classic_protocol_stays_converted)
{
    thresholds_set("broker/core/group/classic/convert_back.c", "CONVERT_BACK_BYTES_MAX",
                   50);
    form_mixed_group();
    consumer_leave(&a, -1);
    ck_assert_int_eq(join(&x), 0);
    thresholds_draw(0);
    ck_assert(groups_find(&consumers_coordinator()->groups, "g")->is_consumer);
}
END_TEST

START_TEST(members_keep_their_partitions_until_they_join_the_classic_group)
{
    struct consumer b = {.id = "b"};

    form_mixed_group();
    consumer_leave(&a, -1);
    ck_assert_int_eq(join(&y), -1);
    ck_assert_str_eq(consumers_list(NULL), "classic PreparingRebalance");
    ck_assert_int_eq(heartbeat(&x), REBALANCE);
    ck_assert_int_eq(consumers_commit(8, x.id, x.generation, 0), 0);
    if (_i == 0) {
        const struct classic old = x;

        ck_assert_int_eq(join(&x), 0);
        ck_assert_int_eq(heartbeat(&old), ILLEGAL_GENERATION);
    } else { /* converted once more */
        kafka_client_ask(client, KAFKA_CONSUMER_GROUP_HEARTBEAT, 1,
                         consumer_join_request(&b));
        fake_wire_run(wire);
        ck_assert_str_eq(consumer_join(&b), "t 2 3");
        ck_assert_int_eq(heartbeat(&x), 0);
    }
}
END_TEST

START_TEST(cooperative_members_of_different_generations_stay_converted)
{
    x.protocol = y.protocol = "cooperative-sticky";
    form_mixed_group();
    ck_assert_int_eq(join(&y), 0);
    consumer_leave(&a, -1);
    ck_assert_int_eq(rejoin(&x, LOW), LOW);
    ck_assert_ptr_nonnull(strstr(consumers_list(NULL), "consumer"));
}
END_TEST

START_TEST(group_stays_converted_without_a_common_assignor)
{
    form_mixed_group();
    consumer_leave(&a, -1);
    y.protocol = "roundrobin";
    ck_assert_int_eq(join(&y), 0);
    ck_assert_int_eq(rejoin(&x, 0), LOW);
    ck_assert_ptr_nonnull(strstr(consumers_list(NULL), "consumer"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, consumers_end);
    tcase_add_loop_test(tc, groups_that_cannot_be_converted_are_left_alone, 0, 3);
    tcase_add_loop_test(tc, classic_members_keep_partitions_and_generation, 0, 2);
    tcase_add_test(tc, eager_member_releases_partitions_by_joining);
    tcase_add_test(tc, cooperative_member_releases_partitions_with_its_second_join);
    tcase_add_loop_test(
        tc, partitions_that_a_cooperative_member_still_owns_are_not_handed_out, 0, 2);
    tcase_add_test(tc, partition_that_the_leader_gave_twice_gets_one_owner);
    tcase_add_loop_test(tc, waiting_classic_join_is_answered_and_succeeds_again, 0, 2);
    tcase_add_test(tc, forming_group_of_another_type_is_not_converted);
    tcase_add_test(tc, custom_assignor_without_user_data_is_converted);
    tcase_add_test(tc, new_classic_member_joins_without_waiting);
    tcase_add_test(tc, unfit_classic_members_are_refused);
    tcase_add_test(tc, members_cannot_use_the_other_protocol);
    tcase_add_test(tc, classic_member_that_does_not_rejoin_is_removed);
    tcase_add_loop_test(tc, classic_member_rejoins_when_its_topic_is_deleted, 0, 2);
    tcase_add_loop_test(tc, static_member_changes_its_protocol_and_keeps_its_partitions,
                        0, 2);
    tcase_add_test(tc, classic_members_get_their_range_assignor_back_after_a_rollback);
    tcase_add_test(tc,
                   a_group_that_is_too_large_for_the_classic_protocol_stays_converted);
    tcase_add_test(tc, group_becomes_classic_again_while_it_runs);
    tcase_add_loop_test(
        tc, members_keep_their_partitions_until_they_join_the_classic_group, 0, 2);
    tcase_add_test(tc, cooperative_members_of_different_generations_stay_converted);
    tcase_add_test(tc, group_stays_converted_without_a_common_assignor);
}
