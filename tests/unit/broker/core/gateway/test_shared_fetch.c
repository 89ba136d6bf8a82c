/* SPDX-License-Identifier: Apache-2.0
 *
 * One fetch serves the calls of all shards. */
#include "broker/core/gateway/shared_fetch.h"
#include "proto/base/check.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

enum { SHARDS = 3 };

static struct viewer {
    struct request carrier;
    struct gateway_call call;
    size_t bytes;
} viewers[SHARDS];

static void viewer_on_fetched(struct gateway_call *c, struct gateway_step *s)
{
    ck_assert_int_eq(s->request.status, STATUS_OK);
    container_of(c, struct viewer, call)->bytes = gateway_payload(s).len;
    gateway_finish(c);
}

static void viewer_fetch(struct gateway_call *c)
{
    Leat__FetchPartition row = LEAT__FETCH_PARTITION__INIT, *rows = &row;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    const struct gateway_message m = {.to = c->node->o.node_id,
                                      .api = RPC_FETCH,
                                      .header = &q.base,
                                      .timeout_ms = 9000};

    topic.name = answer_constant("t");
    topic.partitions = &rows;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = q.min_bytes = 1;
    q.max_bytes = row.max_bytes = 10000;
    q.max_wait_ms = 5000;
    if (shared_fetch_join(c, bytes_of("key"), viewer_on_fetched) == NULL)
        shared_fetch_start(c, bytes_of("key"), &m, viewer_on_fetched);
}

static void viewer_on_response(struct gateway_call *c)
{
}

static void viewer_on_done(struct gateway_call *c)
{
    arena_release(&c->carrier->arena);
}

/* Each shard is the first once, so the sender is also one that has no viewer yet. */
START_TEST(viewers_on_all_shards_get_the_record)
{
    struct fake_wire *w = fake_wire_new(SHARDS);
    const struct acl_client who = {.principal = bytes_of("User:ANONYMOUS")};

    ask_from(0);
    ask_create(w, "t", 1);
    fake_wire_run(w);
    for (unsigned i = 0; i < SHARDS; i++) {
        struct viewer *v = &viewers[i];

        *v = (struct viewer){.carrier = {.who = &who, .client_id = "test", .peer = -1},
                             .call = {.carrier = &v->carrier,
                                      .respond = viewer_on_response,
                                      .done = viewer_on_done}};
        gateway_begin(fake_wire_node(w, (i + (unsigned)_i) % SHARDS), &v->call,
                      fake_wire_now(w), viewer_fetch);
        fake_wire_run(w);
        ck_assert_uint_eq(v->bytes, 0);
    }
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    for (unsigned i = 0; i < SHARDS; i++)
        ck_assert_uint_gt(viewers[i].bytes, 0);
    fake_wire_free(w);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, viewers_on_all_shards_get_the_record, 0, SHARDS);
}
