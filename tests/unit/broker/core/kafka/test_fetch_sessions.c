/* SPDX-License-Identifier: Apache-2.0
 *
 * A consumer names its partitions once and hears only what is new. It keeps count of its
 * requests, and begins anew whenever the broker does not know what it speaks of. */
#include "broker/core/kafka/fetch_sessions.h"
#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/kafka/scene.h"

#include <string.h>

static const char *heard;

enum { NONE = -1, TWO_MINUTES_MS = 120 * 1000 };

static void begin(void)
{
    scene_begin();
    ask_create(w, "t", 4);
    fake_wire_run(w);
    fake_wire_said(w);
}

static void produce(int32_t partition)
{
    ask_produce_to(w, "t", partition, 1);
    fake_wire_run(w);
    fake_wire_said(w);
}

/* Partitions `from` to before `upto` at `offset`, and one to be forgotten. */
static void fetch(int32_t id, int32_t epoch, int32_t from, int32_t upto, int64_t offset,
                  int32_t forgotten)
{
    struct kafka_fetch_request *q = KAFKA_ASK(k, fetch_request, 1);

    q->min_bytes = 1;
    q->max_bytes = 1 << 20;
    q->session_id = id;
    q->session_epoch = epoch;
    if (from < upto) {
        q->topics = KAFKA_ASK(k, fetch_topic, 1);
        q->n_topics = 1;
        q->topics[0].name = "t";
        q->topics[0].partitions = KAFKA_ASK(k, fetch_partition, (size_t)(upto - from));
        for (int32_t i = from; i < upto; i++)
            q->topics[0].partitions[q->topics[0].n_partitions++] =
                (struct kafka_fetch_partition){.partition = i,
                                               .fetch_offset = offset,
                                               .max_bytes = 1 << 20,
                                               .current_leader_epoch = -1,
                                               .last_fetched_epoch = -1};
    }
    if (forgotten != NONE) {
        q->forgotten_topics = KAFKA_ASK(k, fetch_forgotten_topic, 1);
        q->n_forgotten_topics = 1;
        q->forgotten_topics[0].name = "t";
        q->forgotten_topics[0].partitions =
            arena_zalloc(kafka_client_arena(k), sizeof forgotten);
        q->forgotten_topics[0].partitions[0] = forgotten;
        q->forgotten_topics[0].n_partitions = 1;
    }
    kafka_client_ask(k, KAFKA_FETCH, 12, q);
    heard = hear();
}

static const struct kafka_fetch_response *answer(void)
{
    return kafka_client_answer(k);
}

/* The partitions that are told of, as digits. */
static const char *told(void)
{
    static char text[64];
    const struct kafka_fetch_response *a = answer();
    size_t len = 0;

    for (size_t t = 0; t < a->n_topics; t++)
        for (size_t i = 0; i < a->topics[t].n_partitions; i++)
            text[len++] = (char)('0' + a->topics[t].partitions[i].partition);
    text[len] = '\0';
    return text;
}

static int32_t open_session(void)
{
    fetch(0, 0, 0, 4, 0, NONE);
    ck_assert_str_eq(told(), "0123");
    ck_assert_int_gt(answer()->session_id, 0);
    return answer()->session_id;
}

START_TEST(only_news_are_told)
{
    const int32_t id = open_session();

    fetch(id, 1, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "");
    ck_assert_int_eq(answer()->session_id, id);
    produce(2);
    fetch(id, 2, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "2");
    ck_assert_ptr_nonnull(strstr(heard, "records=[0..0]"));
    fetch(id, 3, 2, 3, 1, NONE); /* it goes on there behind the record */
    ck_assert_str_eq(told(), "");
    produce(0);
    produce(2);
    fetch(id, 4, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "02");
}
END_TEST

START_TEST(a_session_goes_on_after_a_move)
{
    const int32_t id = open_session();
    struct node *n = fake_wire_node(w, 0);
    struct fetch_session *s = fetch_session_take(n, id);

    ck_assert_ptr_nonnull(s);
    ck_assert_ptr_null(fetch_session_take(n, id));
    fetch_session_put(n, s);
    produce(2);
    fetch(id, 1, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "2");
}
END_TEST

START_TEST(what_is_forgotten_is_not_told)
{
    const int32_t id = open_session();

    produce(1);
    produce(3);
    fetch(id, 1, 0, 0, 0, 1);
    ck_assert_str_eq(told(), "3");
    fetch(id, 2, 1, 2, 0, 3); /* and back again */
    ck_assert_str_eq(told(), "1");
}
END_TEST

START_TEST(errors_are_told_each_time_and_then_their_end)
{
    int32_t id;

    fetch(0, 0, 3, 5, 0, NONE); /* there is no partition 4 yet */
    id = answer()->session_id;
    ck_assert_str_eq(told(), "34");
    fetch(id, 1, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "4");
    fetch(id, 2, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "4");
    ask_alter(w, "t", 5, NULL, NULL);
    fake_wire_run(w);
    fetch(id, 3, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "4");
    ck_assert_int_eq(answer()->topics[0].partitions[0].error, 0);
    fetch(id, 4, 0, 0, 0, NONE);
    ck_assert_str_eq(told(), "");
}
END_TEST

START_TEST(who_lost_count_begins_anew)
{
    const int32_t id = open_session();

    fetch(id, 2, 0, 0, 0, NONE);
    ck_assert_int_eq(answer()->error, 71); /* INVALID_FETCH_SESSION_EPOCH */
    fetch(id + 1, 1, 0, 0, 0, NONE);
    ck_assert_int_eq(answer()->error, 70); /* FETCH_SESSION_ID_NOT_FOUND */
    fetch(id, 1, 0, 0, 0, NONE);
    ck_assert_int_eq(answer()->error, 0);
    fetch(id, 0, 0, 1, 0, NONE); /* a new one takes the place of the old one */
    ck_assert_int_gt(answer()->session_id, 0);
    ck_assert_int_ne(answer()->session_id, id);
    fetch(id, 2, 0, 0, 0, NONE);
    ck_assert_int_eq(answer()->error, 70);
}
END_TEST

START_TEST(a_session_ends_when_it_is_closed_or_empty)
{
    int32_t id = open_session();

    fetch(id, -1, 0, 1, 0, NONE);
    ck_assert_int_eq(answer()->session_id, 0);
    ck_assert_str_eq(told(), "0");
    fetch(id, 1, 0, 0, 0, NONE);
    ck_assert_int_eq(answer()->error, 70);

    fetch(0, 0, 2, 3, 0, NONE);
    id = answer()->session_id;
    fetch(id, 1, 0, 0, 0, 2);
    ck_assert_int_eq(answer()->error, 0);
    ck_assert_int_eq(answer()->session_id, 0);
}
END_TEST

/* Who comes when there are too many goes on without one, until others have rested. */
START_TEST(there_is_a_limit)
{
    int32_t first = open_session();

    for (int i = 1; i < 1000; i++)
        open_session();
    fetch(0, 0, 0, 4, 0, NONE);
    ck_assert_str_eq(told(), "0123");
    ck_assert_int_eq(answer()->session_id, 0);
    fake_wire_pass_ms(w, TWO_MINUTES_MS);
    open_session();
    fetch(first, 1, 0, 0, 0, NONE);
    ck_assert_int_eq(answer()->error, 70);
}
END_TEST

START_TEST(a_session_ends_when_an_isolated_broker_hangs_up)
{
    int32_t id;

    /* One shard answers at once, before the node's next turn restores its view. */
    scene_end();
    w = fake_wire_new(1);
    k = kafka_client_new(w);
    ask_create(w, "t", 4);
    fake_wire_run(w);
    fetch(0, 0, 0, 4, 0, NONE);
    id = answer()->session_id;
    ck_assert_int_ne(id, 0);
    fake_wire_node(w, 0)->view.redirect_ms = INT64_MIN;
    fake_wire_node(w, 0)->view.leads_until_ms = INT64_MIN;
    fake_wire_node(w, 0)->view.heard_until_ms = INT64_MIN;
    fetch(id, 1, 0, 0, 0, NONE);
    ck_assert_ptr_nonnull(strstr(heard, "the client must ask another one"));
    fetch(id, 2, 0, 0, 0, NONE);
    ck_assert_int_eq(answer()->error, 70); /* FETCH_SESSION_ID_NOT_FOUND */
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, a_session_ends_when_an_isolated_broker_hangs_up);
    tcase_add_test(tc, only_news_are_told);
    tcase_add_test(tc, a_session_goes_on_after_a_move);
    tcase_add_test(tc, what_is_forgotten_is_not_told);
    tcase_add_test(tc, errors_are_told_each_time_and_then_their_end);
    tcase_add_test(tc, who_lost_count_begins_anew);
    tcase_add_test(tc, a_session_ends_when_it_is_closed_or_empty);
    tcase_add_test(tc, there_is_a_limit);
}
