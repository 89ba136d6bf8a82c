/* SPDX-License-Identifier: Apache-2.0
 *
 * The port is open, and the broker does not know its cluster yet: who asks for metadata
 * waits for it, but not for ever. Then its connection is closed. */
#include "broker/core/metadata/image.h"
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

static void scene_alone(void)
{
    static const struct voter controllers[] = {{.node_id = 2, .at = {"b2", 9092}},
                                               {.node_id = 3, .at = {"b3", 9092}}};

    w = fake_wire_new_at(2, &(struct fake_wire_place){.node_id = 1,
                                                      .rack = "",
                                                      .controllers = controllers,
                                                      .controller_count = 2,
                                                      .call = never_answer,
                                                      .hang_up = hang_up});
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

void add_tests(TCase *tc)
{
    tcase_add_test(tc, first_answer_names_the_controller);
    tcase_add_test(tc, without_a_cluster_the_wait_ends);
    tcase_add_test(tc, stopping_broker_lets_everybody_go);
}
