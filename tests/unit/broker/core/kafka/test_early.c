/* SPDX-License-Identifier: Apache-2.0
 *
 * The port is open, and the broker does not know its cluster yet: who asks for metadata
 * waits for it, but not for ever. Then its connection is closed. */
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <string.h>

enum { PATIENCE_MS = 5000 };

static void ask(void)
{
    struct kafka_metadata_request *q = KAFKA_ASK(k, metadata_request, 1);

    q->topics_is_null = true;
    kafka_client_ask(k, KAFKA_METADATA, 4, q);
}

START_TEST(first_answer_names_the_controller)
{
    scene_begin();
    ask();
    ck_assert_str_eq(hear(), "Metadata#1: brokers={node_id=1 host='localhost' port=9092} "
                             "cluster_id='AQIDAAAAAAAAAAAAAAAAAA' controller_id=1\n");
    scene_end();
}
END_TEST

/* ---- a broker whose controllers are away ---------------------------------------------
 */

static TAILQ_HEAD(, peer_call) calls = TAILQ_HEAD_INITIALIZER(calls);

static void never_answer(void *ctx, struct peer_call *c)
{
    (void)ctx;
    TAILQ_INSERT_TAIL(&calls, c, link);
}

static bool hang_up(void *ctx)
{
    struct peer_call *c = TAILQ_FIRST(&calls);

    (void)ctx;
    if (c == NULL)
        return false;
    TAILQ_REMOVE(&calls, c, link);
    c->status = STATUS_CLOSED;
    c->done(c);
    return true;
}

static unsigned stored_format;

static void set_stored_format(struct node_options *o)
{
    o->format = stored_format;
}

static void scene_alone(void)
{
    static const struct voter controllers[] = {{.node_id = 2, .at = {"b2", 9092}},
                                               {.node_id = 3, .at = {"b3", 9092}}};

    w = fake_wire_new_at(2, &(struct fake_wire_place){.node_id = 1,
                                                      .rack = "",
                                                      .controllers = controllers,
                                                      .controller_count = 2,
                                                      .call = never_answer,
                                                      .hang_up = hang_up,
                                                      .adjust = set_stored_format});
    k = kafka_client_new(w);
}

START_TEST(without_a_cluster_the_wait_ends)
{
    scene_alone();
    ask();
    fake_wire_pass_ms(w, PATIENCE_MS / 2);
    ask();
    fake_wire_pass_ms(w, PATIENCE_MS / 2 - 1);
    ck_assert_str_eq(hear(), "");
    fake_wire_pass_ms(w, 1);
    ck_assert_ptr_nonnull(strstr(hear(), "the client must ask another one"));
    fake_wire_pass_ms(w, PATIENCE_MS / 2);
    ck_assert_ptr_nonnull(strstr(hear(), "the client must ask another one"));
    scene_end();
}
END_TEST

START_TEST(stopping_broker_lets_everybody_go)
{
    scene_alone();
    ask();
    ck_assert_str_eq(hear(), "");
    fake_wire_close(w);
    ck_assert_str_eq(kafka_client_heard(k),
                     "Metadata#1: cluster_id='AQIDAAAAAAAAAAAAAAAAAA'\n");
    fake_wire_open(w);
    scene_end();
}
END_TEST

/* ---- the feature level ---- */

static void ask_versions(void)
{
    const struct kafka_api_versions_request q = {"leat-test", "1.0.0", NULL, -1};

    kafka_client_ask(k, KAFKA_API_VERSIONS, 3, &q);
}

static void expect_transactions_offered(void)
{
    const char *answer = hear();

    ck_assert_msg(strstr(answer, "key=26") && strstr(answer, "'transaction.version'"),
                  "%s", answer);
}

START_TEST(versions_are_answered_once_the_broker_has_joined)
{
    struct node *n;

    stored_format = 0;
    scene_alone();
    ask_versions();
    ck_assert_str_eq(hear(), "");
    n = fake_wire_node(w, 0);
    n->image->level = LEVEL_NEWEST;
    n->view.has_joined = true;
    expect_transactions_offered();
    scene_end();
}
END_TEST

START_TEST(restarted_broker_offers_transactions_without_a_quorum)
{
    stored_format = level_row(LEVEL_OF_TRANSACTIONS + _i / 2)->format;
    scene_alone();
    kafka_client_use_shard(k, (unsigned)_i % 2);
    ask_versions();
    expect_transactions_offered();
    scene_end();
}
END_TEST

START_TEST(versions_without_features_offer_every_request_on_an_empty_disk)
{
    const struct kafka_api_versions_request q = {.node_id = -1};

    stored_format = 0;
    scene_alone();
    kafka_client_ask(k, KAFKA_API_VERSIONS, 2, &q);
    ck_assert_ptr_nonnull(strstr(hear(), "key=26"));
    scene_end();
}
END_TEST

START_TEST(versions_are_withheld_while_a_feature_may_be_missing)
{
    stored_format = level_row(_i)->format;
    scene_alone();
    ask_versions();
    fake_wire_pass_ms(w, PATIENCE_MS - 1);
    ck_assert_str_eq(hear(), "");
    fake_wire_pass_ms(w, 1);
    ck_assert_ptr_nonnull(strstr(hear(), "does not know its cluster's feature level"));
    scene_end();
}
END_TEST

START_TEST(restarted_broker_describes_its_stored_level)
{
    const Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    stored_format = level_row(_i)->format;
    scene_alone();
    fake_wire_ask(w, 0, RPC_DESCRIBE_CLUSTER, &q.base, (struct bytes){0});
    fake_wire_run(w);
    ck_assert_int_eq(((const Leat__DescribeClusterResponse *)fake_wire_answer(w))->level,
                     _i);
    scene_end();
}
END_TEST

START_TEST(forwarded_transaction_is_retriable_on_an_empty_disk)
{
    Leat__TransactionAbortRequest q = LEAT__TRANSACTION_ABORT_REQUEST__INIT;

    q.transactional_id = (char *)"x";
    stored_format = 0;
    scene_alone();
    fake_wire_pose_as(w, 2);
    fake_wire_ask(w, 0, RPC_TRANSACTION_ABORT, &q.base, (struct bytes){0});
    fake_wire_run(w);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "NOT_COORDINATOR"));
    scene_end();
}
END_TEST

/* As after a recovery from metadata that is older than an upgrade. */
START_TEST(replayed_metadata_overrides_the_stored_level)
{
    struct node *n;

    scene_begin();
    fake_wire_run(w);
    n = fake_wire_node(w, 0);
    n->o.format = level_row(LEVEL_NEWEST)->format;
    n->image->level = 2;
    ck_assert_int_eq(node_level(n), 2);
    scene_end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, versions_are_answered_once_the_broker_has_joined);
    tcase_add_loop_test(tc, restarted_broker_offers_transactions_without_a_quorum, 0, 4);
    tcase_add_test(tc, versions_without_features_offer_every_request_on_an_empty_disk);
    tcase_add_loop_test(tc, versions_are_withheld_while_a_feature_may_be_missing,
                        LEVEL_OLDEST, LEVEL_OF_TRANSACTIONS);
    tcase_add_loop_test(tc, restarted_broker_describes_its_stored_level, LEVEL_OLDEST,
                        LEVEL_NEWEST + 1);
    tcase_add_test(tc, forwarded_transaction_is_retriable_on_an_empty_disk);
    tcase_add_test(tc, replayed_metadata_overrides_the_stored_level);
    tcase_add_test(tc, first_answer_names_the_controller);
    tcase_add_test(tc, without_a_cluster_the_wait_ends);
    tcase_add_test(tc, stopping_broker_lets_everybody_go);
}
