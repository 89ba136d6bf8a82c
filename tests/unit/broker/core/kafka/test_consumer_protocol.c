/* SPDX-License-Identifier: Apache-2.0
 *
 * KIP-848 on the wire: request rules, reconciliation, static members and
 * ConsumerGroupDescribe. */
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/kafka/consumers.h"

#include <string.h>

static struct consumer a, b;

static void begin(void)
{
    consumers_begin();
    a = (struct consumer){.id = "a"};
    b = (struct consumer){.id = "b"};
}

static const char *repeated(size_t count)
{
    static char text[256];

    memset(text, 'x', count);
    text[count] = '\0';
    return text;
}

/* ---- request rules ---- */

enum { INVALID_JOINS = 16 };

START_TEST(invalid_join_is_refused_with_42)
{
    heartbeat_request *q = consumer_join_request(&a);

    switch (_i) {
    case 0: q->group_id = ""; break;
    case 1: q->group_id = " "; break;
    case 2: q->member_id = ""; break;
    case 3: q->instance_id = ""; break;
    case 4: q->rack_id = ""; break;
    case 5: q->member_epoch = -3; break;
    case 6: q->member_epoch = -2; break; /* without an instance id */
    case 7: q->rebalance_timeout_ms = -1; break;
    case 8: q->rebalance_timeout_ms = -2; break;
    case 9: q->owned_is_null = true; break;
    case 10:
        q->owned = KAFKA_ASK(client, member_partitions, 1);
        q->n_owned = 1;
        break;
    case 11:
        q->topics_is_null = true;
        q->n_topics = 0;
        break;
    case 12: q->member_id = repeated(GROUP_MEMBER_ID_MAX + 1); break;
    case 13: q->instance_id = repeated(GROUP_CLIENT_ID_MAX + 1); break;
    case 14: q->rack_id = repeated(GROUP_CLIENT_ID_MAX + 1); break;
    default: q->instance_id = "a\nb"; break;
    }
    ck_assert_str_eq(consumer_send(&a, q), "error 42");
    ck_assert_str_eq(consumers_list(NULL), "");
}
END_TEST

START_TEST(invalid_heartbeat_changes_nothing)
{
    heartbeat_request *q;

    a.rack = repeated(GROUP_CLIENT_ID_MAX);
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3");
    q = consumer_bare_request(&a);
    q->rack_id = repeated(GROUP_CLIENT_ID_MAX + 1);
    ck_assert_str_eq(consumer_send(&a, q), "error 42");
    ck_assert_str_eq(consumer_report(&a), "unchanged");
}
END_TEST

START_TEST(names_that_no_topic_can_have_are_ignored)
{
    const char *names[] = {"a/b", "t", ""};
    heartbeat_request *q = consumer_join_request(&a);

    q->topics = names;
    q->n_topics = 3;
    ck_assert_str_eq(consumer_send(&a, q), "t 0 1 2 3");
    q->member_epoch = a.epoch;
    q->n_topics = 1;
    ck_assert_str_eq(consumer_send(&a, q), "");
}
END_TEST

START_TEST(version_0_gets_its_member_id_from_the_broker)
{
    heartbeat_request *q = consumer_join_request(&a);
    const struct kafka_consumer_group_heartbeat_response *r;

    q->member_id = "";
    r = consumers_ask(KAFKA_CONSUMER_GROUP_HEARTBEAT, 0, q);
    ck_assert_int_eq(r->error, 0);
    ck_assert_str_ne(r->member_id, "");
    q->member_epoch = r->member_epoch;
    r = consumers_ask(KAFKA_CONSUMER_GROUP_HEARTBEAT, 0, q);
    ck_assert_int_eq(r->error, 42);
}
END_TEST

START_TEST(unknown_members_and_epochs_are_refused)
{
    b.epoch = 1;
    ck_assert_str_eq(consumer_report(&b), "error 25");
    consumer_join(&a);
    ck_assert_str_eq(consumer_report(&b), "error 25");
    ck_assert_str_eq(consumer_leave(&b, -1), "error 25");
    a.epoch++;
    ck_assert_str_eq(consumer_report(&a), "error 110");
}
END_TEST

START_TEST(full_group_is_refused_with_81)
{
    fake_wire_config(wire)->values[CONFIG_GROUP_SIZE_MAX].number = 1;
    consumer_join(&a);
    ck_assert_str_eq(consumer_join(&b), "error 81");
    ck_assert_str_eq(consumer_join(&a), "t 0 1 2 3");
}
END_TEST

START_TEST(protocol_needs_feature_level_3)
{
    const struct kafka_consumer_group_heartbeat_response *r;

    consumers_set_level(LEVEL_OF_CONSUMER_PROTOCOL - 1);
    r = consumers_ask(KAFKA_CONSUMER_GROUP_HEARTBEAT, 1, consumer_join_request(&a));
    ck_assert_int_eq(r->error, 35);
    ck_assert_ptr_nonnull(strstr(r->error_message, "leat cluster upgrade"));
    ck_assert_str_eq(consumers_list(NULL), "");
}
END_TEST

START_TEST(group_and_named_topics_are_authorized)
{
    const char *name = "t";
    heartbeat_request *q = consumer_join_request(&a);

    consumers_create_topic("u", 1);
    consumers_enforce_acls();
    consumers_add_acl(ACL_ALLOW, ACL_TOPIC, "u");
    ck_assert_str_eq(consumer_send(&a, q), "error 29");
    q->group_id = "forbidden";
    ck_assert_str_eq(consumer_send(&a, q), "error 30");
    q->member_epoch = -3;
    ck_assert_str_eq(consumer_send(&a, q), "error 30");
    a.topic = "u";
    ck_assert_str_eq(consumer_join(&a), "u 0");
    q = consumer_bare_request(&a);
    q->topics_is_null = false;
    q->topics = &name;
    q->n_topics = 1;
    ck_assert_str_eq(consumer_send(&a, q), "error 29");
}
END_TEST

/* ---- reconciliation ---- */

START_TEST(null_fields_change_nothing)
{
    const struct kafka_consumer_group *g;
    int32_t epoch;

    a = (struct consumer){.id = "a", .rack = "r1", .assignor = "range"};
    consumer_join(&a);
    epoch = consumers_describe()->group_epoch;
    ck_assert_str_eq(consumer_send(&a, consumer_bare_request(&a)), "unchanged");
    g = consumers_describe();
    ck_assert_int_eq(g->group_epoch, epoch);
    ck_assert_str_eq(g->assignor, "range");
    ck_assert_str_eq(g->members[0].rack_id, "r1");
    ck_assert_uint_eq(g->members[0].n_topics, 1);
}
END_TEST

START_TEST(null_list_of_owned_partitions_confirms_nothing)
{
    consumer_join(&a);
    consumer_join(&b);
    ck_assert_str_eq(consumer_send(&a, consumer_bare_request(&a)), "t 0 1");
    ck_assert_str_eq(consumer_send(&a, consumer_bare_request(&a)), "unchanged");
    ck_assert_str_eq(consumer_report(&b), "unchanged");
    consumer_report(&a);
    ck_assert_str_eq(consumer_send(&b, consumer_bare_request(&b)), "t 2 3");
}
END_TEST

START_TEST(partition_moves_as_soon_as_it_is_released)
{
    heartbeat_request *q;

    consumer_join(&a);
    consumer_join(&b);
    consumer_report(&a);
    q = consumer_report_request(&a);
    q->owned[0].partitions = (int32_t[]){0, 1, 2};
    q->owned[0].n_partitions = 3;
    consumer_send(&a, q);
    ck_assert_str_eq(consumer_report(&b), "t 3");
}
END_TEST

START_TEST(lost_answer_is_repeated)
{
    struct consumer unaware;

    consumer_join(&a);
    consumer_join(&b);
    unaware = a;
    ck_assert_str_eq(consumer_report(&a), "t 0 1");
    if (_i == 1)
        consumers_restart_broker();
    ck_assert_str_eq(consumer_report(&unaware), "t 0 1");
    ck_assert_int_eq(unaware.epoch, a.epoch);
    ck_assert_str_eq(consumer_report(&b), "unchanged");
    consumer_report(&a);
    unaware = b;
    ck_assert_str_eq(consumer_report(&b), "t 2 3");
    ck_assert_str_eq(consumer_report(&unaware), "t 2 3");
}
END_TEST

START_TEST(complete_request_gets_the_assignment_again)
{
    heartbeat_request *q = consumer_join_request(&a);
    const heartbeat_request *report;

    consumer_join(&a);
    report = consumer_report_request(&a);
    q->member_epoch = a.epoch;
    q->owned = report->owned;
    q->n_owned = report->n_owned;
    ck_assert_str_eq(consumer_send(&a, q), "t 0 1 2 3");
    ck_assert_int_eq(a.epoch, q->member_epoch);
}
END_TEST

START_TEST(fenced_member_joins_again_in_its_place)
{
    struct consumer old;

    consumers_share(&a, &b);
    old = a;
    ck_assert_str_eq(consumer_join(&a), "t 0 1");
    ck_assert_str_eq(consumer_report(&b), "unchanged");
    ck_assert_str_eq(consumer_report(&old), "error 110");
    ck_assert_uint_eq(consumers_describe()->n_members, 2);
}
END_TEST

START_TEST(rejoin_releases_what_was_to_be_revoked)
{
    consumer_join(&a);
    consumer_join(&b);
    if (_i == 1)
        consumer_report(&a);
    ck_assert_str_eq(consumer_join(&a), "t 0 1");
    ck_assert_str_eq(consumer_report(&b), "t 2 3");
}
END_TEST

START_TEST(leaving_frees_the_partitions_at_once)
{
    consumers_share(&a, &b);
    ck_assert_str_eq(consumer_leave(&a, -1), "unchanged");
    ck_assert_int_eq(a.epoch, -1);
    ck_assert_str_eq(consumer_report(&b), "t 0 1 2 3");
}
END_TEST

static void pass_with_heartbeats(struct consumer *c, int64_t ms)
{
    for (; ms > 0; ms -= 1000) {
        consumers_pass_ms(1000);
        consumer_report(c);
    }
}

START_TEST(silent_member_is_removed_after_45_s)
{
    consumers_share(&a, &b);
    pass_with_heartbeats(&b, 44000);
    ck_assert_str_eq(consumer_owns(&b), "t 2 3");
    pass_with_heartbeats(&b, 2000);
    ck_assert_str_eq(consumer_owns(&b), "t 0 1 2 3");
    ck_assert_str_eq(consumer_report(&a), "error 25");
}
END_TEST

START_TEST(member_that_does_not_revoke_is_removed_after_its_rebalance_timeout)
{
    const int32_t timeout_ms = _i == 0 ? CONSUMER_REBALANCE_MS : 5000;
    heartbeat_request *q;

    consumer_join(&a);
    q = consumer_bare_request(&a);
    q->rebalance_timeout_ms = _i == 0 ? -1 : timeout_ms;
    consumer_send(&a, q);
    consumer_join(&b);
    consumer_report(&a);
    pass_with_heartbeats(&b, timeout_ms - 1000);
    ck_assert_str_eq(consumer_send(&a, consumer_bare_request(&a)), "unchanged");
    pass_with_heartbeats(&b, 2000);
    ck_assert_str_eq(consumer_owns(&b), "t 0 1 2 3");
    ck_assert_str_eq(consumer_report(&a), "error 25");
}
END_TEST

START_TEST(subscription_changes_in_a_heartbeat)
{
    const char *names[] = {"u", "t", "u"};
    heartbeat_request *q;

    consumers_create_topic("u", 1);
    consumer_join(&a);
    for (size_t i = 0; i < 3; i++) {
        q = consumer_report_request(&a);
        q->topics_is_null = false;
        q->topics = names;
        q->n_topics = (const size_t[]){3, 1, 0}[i];
        consumer_send(&a, q);
        ck_assert_str_eq(consumer_owns(&a),
                         ((const char *[]){"t 0 1 2 3, u 0", "u 0", ""})[i]);
    }
}
END_TEST

START_TEST(topics_that_grow_or_are_recreated_are_assigned)
{
    consumer_join(&a);
    ask_alter(wire, "t", 5, NULL, NULL);
    fake_wire_run(wire);
    ck_assert_str_eq(consumer_report(&a), "t 0 1 2 3 4");
    ask_delete(wire, "t");
    fake_wire_run(wire);
    if (_i == 1) /* the client must hear of the loss from the next coordinator */
        consumers_restart_broker();
    ck_assert_str_eq(consumer_report(&a), "");
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    consumers_create_topic("t", 1);
    ck_assert_str_eq(consumer_report(&a), "t 0");
}
END_TEST

START_TEST(recreated_topic_is_assigned_after_the_old_one_is_released)
{
    struct consumer slow;

    consumer_join(&a);
    slow = a;
    ask_delete(wire, "t");
    fake_wire_run(wire);
    consumers_create_topic("t", 4);
    if (_i == 1)
        consumers_restart_broker();
    ck_assert_str_eq(consumer_report(&a), "");
    ck_assert_str_eq(consumer_send(&a, consumer_bare_request(&a)), "unchanged");
    ck_assert_int_eq(consumers_commit(9, "a", slow.epoch, 0), 25); /* UNKNOWN_MEMBER_ID */
    ck_assert_int_eq(consumers_commit(9, "a", a.epoch, 0), 25);
    ck_assert_uint_eq(consumers_coordinator()->groups.offset_count, 0);
    slow.epoch = a.epoch;
    ck_assert_str_eq(consumer_report(&slow), "unchanged");
    ck_assert_str_eq(consumer_report(&a), "t 0 1 2 3");
}
END_TEST

START_TEST(deleted_topic_that_was_never_reported_needs_no_release)
{
    consumer_join(&a);
    ask_delete(wire, "t");
    fake_wire_run(wire);
    consumers_create_topic("t", 4);
    if (_i == 1) /* a new coordinator does not know what was reported */
        consumers_restart_broker();
    ck_assert_str_eq(consumer_send(&a, consumer_bare_request(&a)), "");
    ck_assert_str_eq(consumer_send(&a, consumer_bare_request(&a)),
                     _i == 0 ? "t 0 1 2 3" : "unchanged");
}
END_TEST

START_TEST(deleted_topic_does_not_hide_a_stale_commit_of_another)
{
    a.pattern = "[tu]";
    consumers_create_topic("u", 1);
    consumer_join(&a);
    consumer_report(&a);
    ask_delete(wire, "u");
    fake_wire_run(wire);
    ck_assert_int_eq(consumers_commit(9, "a", 0, 0), 113);
}
END_TEST

START_TEST(rack_changes_without_a_new_assignment)
{
    heartbeat_request *q;

    consumer_join(&a);
    q = consumer_bare_request(&a);
    q->rack_id = "r2";
    ck_assert_str_eq(consumer_send(&a, q), "unchanged");
    ck_assert_str_eq(consumers_describe()->members[0].rack_id, "r2");
}
END_TEST

static const char *reason(void)
{
    return groups_find(&consumers_coordinator()->groups, "g")->rebalance_reason;
}

START_TEST(group_remembers_why_it_last_rebalanced)
{
    consumers_share(&a, &b);
    ck_assert_str_eq(reason(), "member b (client tester) joined");
    consumer_leave(&b, -1);
    consumer_report(&a);
    ck_assert_str_eq(reason(), "member b (client tester) left");
    ask_alter(wire, "t", 5, NULL, NULL);
    fake_wire_run(wire);
    consumer_report(&a);
    ck_assert_ptr_nonnull(strstr(reason(), "more partitions"));
    consumers_pass_ms(45000);
    consumers_restart_broker();
    ck_assert_ptr_nonnull(strstr(reason(), "member a (client tester) sent no heartbeat"));
}
END_TEST

/* ---- assignors ---- */

START_TEST(unknown_assignor_is_refused_with_112)
{
    heartbeat_request *q;

    a.assignor = ((const char *[]){"roundrobin", "sticky", ""})[_i];
    ck_assert_str_eq(consumer_join(&a), "error 112");
    consumer_join(&b);
    q = consumer_bare_request(&b);
    q->assignor = a.assignor;
    ck_assert_str_eq(consumer_send(&b, q), "error 112");
}
END_TEST

START_TEST(assignor_is_chosen_by_majority)
{
    struct consumer c = {.id = "c", .assignor = "range"};
    heartbeat_request *q;

    a.assignor = "uniform";
    b.assignor = "range";
    consumer_join(&a);
    ck_assert_str_eq(consumers_describe()->assignor, "uniform");
    consumer_join(&b);
    consumer_join(&c);
    ck_assert_str_eq(consumers_describe()->assignor, "range");
    q = consumer_bare_request(&c);
    q->assignor = "uniform";
    consumer_send(&c, q);
    ck_assert_str_eq(consumers_describe()->assignor, "uniform");
}
END_TEST

static size_t count_owned(const struct consumer *c)
{
    size_t count = 0;

    for (size_t i = 0; i < c->topic_count; i++)
        count += c->owned[i].count;
    return count;
}

START_TEST(range_aligns_topics_and_uniform_balances_them)
{
    consumers_create_topic("u1", 3);
    consumers_create_topic("u2", 3);
    a.pattern = b.pattern = "u.";
    a.assignor = _i == 0 ? "range" : NULL;
    consumer_join(&a);
    consumer_join(&b);
    consumer_report(&a);
    consumer_report(&a);
    consumer_report(&b);
    if (_i == 0) {
        ck_assert_str_eq(consumer_owns(&a), "u1 0 1, u2 0 1");
        ck_assert_str_eq(consumer_owns(&b), "u1 2, u2 2");
    } else {
        ck_assert(count_owned(&a) == 3 && count_owned(&b) == 3);
    }
}
END_TEST

/* ---- static members ---- */

START_TEST(static_member_keeps_its_place_while_it_is_away)
{
    struct consumer successor = {.id = "a2", .instance = "i"};

    a.instance = "i";
    consumers_share(&a, &b);
    ck_assert_str_eq(consumer_join(&successor), "error 111");
    ck_assert_str_eq(consumer_leave(&a, -2), "unchanged");
    ck_assert_int_eq(a.epoch, -2);
    if (_i == 1)
        consumers_restart_broker();
    ck_assert_int_eq(consumers_describe()->members[0].member_epoch, -2);
    ck_assert_str_eq(consumer_report(&b), "unchanged");
    ck_assert_str_eq(consumer_join(&successor), "t 0 1");
    ck_assert_str_eq(consumer_report(&b), "unchanged");
    ck_assert_int_eq(consumers_commit(9, "a2", successor.epoch, 0), 0);
    if (_i == 1)
        consumers_restart_broker();
    ck_assert_str_eq(consumer_join(&a), "error 111");
}
END_TEST

START_TEST(lower_interval_does_not_make_a_punctual_member_replaceable)
{
    struct consumer successor = {.id = "a2", .instance = "i"};

    a.instance = "i";
    consumer_join(&a);
    ck_assert_int_eq(consumers_configure("g", "consumer.heartbeat.interval.ms", "200"),
                     0);
    consumers_pass_ms(800);
    ck_assert_str_eq(consumer_join(&successor), "error 111");
}
END_TEST

START_TEST(new_coordinator_keeps_the_assignment)
{
    consumer_join(&a);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    consumers_restart_broker();
    ck_assert_str_eq(consumer_report(&a), "unchanged");
}
END_TEST

START_TEST(replaced_instance_is_fenced_with_82)
{
    struct consumer successor = {.id = "a2", .instance = "i"}, old;

    a.instance = "i";
    consumer_join(&a);
    old = a;
    consumer_leave(&a, -2);
    consumer_join(&successor);
    ck_assert_str_eq(consumer_report(&old), "error 82");
    ck_assert_str_eq(consumer_leave(&old, -1), "error 82");
    ck_assert_str_eq(consumer_leave(&old, -2), "error 82");
    old.instance = "unknown";
    ck_assert_str_eq(consumer_report(&old), "error 25");
    ck_assert_str_eq(consumer_report(&successor), "unchanged");
}
END_TEST

START_TEST(static_member_loses_its_place_by_leaving_or_with_its_session)
{
    a.instance = "i";
    consumers_share(&a, &b);
    consumer_leave(&a, _i == 0 ? -1 : -2);
    if (_i == 1)
        pass_with_heartbeats(&b, 46000);
    consumer_report(&b);
    ck_assert_str_eq(consumer_owns(&b), "t 0 1 2 3");
}
END_TEST

/* KIP-1251. */
/* The offset, or the negated error. */
START_TEST(revocation_is_sent_to_a_member_that_reports_an_older_assignment)
{
    struct consumer slow;

    consumers_share(&a, &b);
    consumer_leave(&b, -1);
    slow = a;
    ck_assert_str_eq(consumer_report(&a), "t 0 1 2 3");
    slow.epoch = a.epoch;
    consumer_join(&b);
    ck_assert_str_eq(consumer_report(&slow), "t 0 1");
    ck_assert_str_eq(consumer_send(&slow, consumer_bare_request(&slow)), "unchanged");
    ck_assert_str_eq(consumer_report(&b), "t 2 3");
}
END_TEST

/* ---- describe and list ---- */

START_TEST(description_has_members_assignments_and_targets)
{
    const struct kafka_consumer_group *g;
    const struct kafka_consumer_group_member *m;

    a = (struct consumer){.id = "a", .instance = "i", .rack = "r1"};
    b = (struct consumer){.id = "b", .topic = "later", .pattern = "t.*"};
    consumer_join(&a);
    consumer_join(&b);
    g = consumers_describe();
    ck_assert_str_eq(g->state, "Reconciling");
    ck_assert_int_eq(g->assignment_epoch, g->group_epoch);
    ck_assert_int_eq(g->authorized_operations & 1 << ACL_READ, 1 << ACL_READ);
    ck_assert_uint_eq(g->n_members, 2);
    m = &g->members[0];
    ck_assert_str_eq(m->instance_id, "i");
    ck_assert_str_eq(m->client_id, "tester");
    ck_assert_str_eq(m->client_host, "/127.0.0.1");
    ck_assert(m->member_epoch == a.epoch && m->member_type == 1);
    ck_assert_str_eq(m->assignment->topics[0].name, "t");
    ck_assert(uuid_equal(m->assignment->topics[0].topic_id, a.owned[0].id));
    ck_assert_uint_eq(m->assignment->topics[0].n_partitions, 4);
    ck_assert_uint_eq(m->target->topics[0].n_partitions, 2);
    m = &g->members[1];
    ck_assert(m->instance_id == NULL && m->rack_id == NULL);
    ck_assert_str_eq(m->topic_regex, "t.*");
    ck_assert_uint_eq(m->n_topics, 1);
    ck_assert_str_eq(m->topics[0], "later");
    ck_assert(m->assignment->n_topics == 0 && m->target->topics[0].n_partitions == 2);
}
END_TEST

START_TEST(states_and_types_are_listed)
{
    ck_assert_int_eq(consumers_describe()->error, 69);
    consumers_commit(8, "", -1, 0);
    ck_assert_int_eq(consumers_describe()->error, 69);
    consumers_share(&a, &b);
    ck_assert_str_eq(consumers_list("Consumer"), "consumer Stable");
    ck_assert_str_eq(consumers_list("classic"), "");
    consumer_leave(&a, -1);
    ck_assert_str_eq(consumers_list(NULL), "consumer Reconciling");
    consumer_leave(&b, -1);
    ck_assert_str_eq(consumers_list(NULL), "consumer Empty");
    ck_assert_str_eq(consumers_describe()->state, "Empty");
}
END_TEST

START_TEST(description_hides_groups_with_forbidden_topics)
{
    consumer_join(&a);
    consumers_enforce_acls();
    ck_assert_int_eq(consumers_describe()->error, 29);
    ck_assert_uint_eq(consumers_describe()->n_members, 0);
    consumers_add_acl(ACL_ALLOW, ACL_TOPIC, "t");
    ck_assert_uint_eq(consumers_describe()->n_members, 1);
    consumers_add_acl(ACL_DENY, ACL_GROUP, "g");
    ck_assert_int_eq(consumers_describe()->error, 30);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, consumers_end);
    tcase_add_loop_test(tc, invalid_join_is_refused_with_42, 0, INVALID_JOINS);
    tcase_add_test(tc, invalid_heartbeat_changes_nothing);
    tcase_add_test(tc, names_that_no_topic_can_have_are_ignored);
    tcase_add_test(tc, version_0_gets_its_member_id_from_the_broker);
    tcase_add_test(tc, unknown_members_and_epochs_are_refused);
    tcase_add_test(tc, full_group_is_refused_with_81);
    tcase_add_test(tc, protocol_needs_feature_level_3);
    tcase_add_test(tc, group_and_named_topics_are_authorized);
    tcase_add_test(tc, null_fields_change_nothing);
    tcase_add_test(tc, null_list_of_owned_partitions_confirms_nothing);
    tcase_add_test(tc, partition_moves_as_soon_as_it_is_released);
    tcase_add_loop_test(tc, lost_answer_is_repeated, 0, 2);
    tcase_add_test(tc, complete_request_gets_the_assignment_again);
    tcase_add_test(tc, fenced_member_joins_again_in_its_place);
    tcase_add_loop_test(tc, rejoin_releases_what_was_to_be_revoked, 0, 2);
    tcase_add_test(tc, leaving_frees_the_partitions_at_once);
    tcase_add_test(tc, silent_member_is_removed_after_45_s);
    tcase_add_loop_test(
        tc, member_that_does_not_revoke_is_removed_after_its_rebalance_timeout, 0, 2);
    tcase_add_test(tc, subscription_changes_in_a_heartbeat);
    tcase_add_loop_test(tc, topics_that_grow_or_are_recreated_are_assigned, 0, 2);
    tcase_add_loop_test(tc, unknown_assignor_is_refused_with_112, 0, 3);
    tcase_add_test(tc, assignor_is_chosen_by_majority);
    tcase_add_loop_test(tc, range_aligns_topics_and_uniform_balances_them, 0, 2);
    tcase_add_loop_test(tc, static_member_keeps_its_place_while_it_is_away, 0, 2);
    tcase_add_test(tc, lower_interval_does_not_make_a_punctual_member_replaceable);
    tcase_add_test(tc, new_coordinator_keeps_the_assignment);
    tcase_add_test(tc, replaced_instance_is_fenced_with_82);
    tcase_add_loop_test(tc, static_member_loses_its_place_by_leaving_or_with_its_session,
                        0, 2);
    tcase_add_test(tc, revocation_is_sent_to_a_member_that_reports_an_older_assignment);
    tcase_add_test(tc, description_has_members_assignments_and_targets);
    tcase_add_test(tc, states_and_types_are_listed);
    tcase_add_test(tc, description_hides_groups_with_forbidden_topics);
    tcase_add_loop_test(tc, deleted_topic_that_was_never_reported_needs_no_release, 0, 2);
    tcase_add_test(tc, deleted_topic_does_not_hide_a_stale_commit_of_another);
    tcase_add_loop_test(tc, recreated_topic_is_assigned_after_the_old_one_is_released, 0,
                        2);
    tcase_add_test(tc, rack_changes_without_a_new_assignment);
    tcase_add_test(tc, group_remembers_why_it_last_rebalanced);
}
