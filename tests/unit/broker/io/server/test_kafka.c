/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's frames on a connection: one request is carried out after the other, and what
 * cannot be understood ends the connection, as clients expect. */
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/scene.h"

#include "broker/core/kafka/kafka.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

static struct scene *t;
static struct writer w;

static void begin(void)
{
    t = scene_start("1MiB", "16MiB");
    w = writer_growing();
}

static void end(void)
{
    writer_release(&w);
    scene_stop(t);
}

/* ---- what a client says --------------------------------------------------------------
 */

static void say_kafka(int key, int version, uint32_t correlation, const void *body,
                      size_t len)
{
    write_u32(&w, (uint32_t)(8 + 2 + 6 + len));
    write_i16(&w, (int16_t)key);
    write_i16(&w, (int16_t)version);
    write_u32(&w, correlation);
    write_i16(&w, 6);
    write_text(&w, "tester");
    write_bytes(&w, body, len);
}

/* No transactional id, acks, a timeout, no topic; `surplus` bytes too many. */
static void say_kafka_produce(uint32_t correlation, int16_t acks, size_t surplus)
{
    uint8_t body[12 + 16] = {0xFF, 0xFF, (uint8_t)(acks >> 8), (uint8_t)acks};

    ck_assert_uint_le(surplus, 16);
    say_kafka(KAFKA_PRODUCE, 3, correlation, body, 12 + surplus);
}

/* One partition, with so many bytes of records. */
static void say_kafka_records(uint32_t correlation, size_t bytes)
{
    struct writer body = writer_growing();

    write_bytes(&body, "\xFF\xFF\xFF\xFF\0\0\0\0\0\0\0\1\0\1t\0\0\0\1\0\0\0\0", 23);
    write_u32(&body, (uint32_t)bytes);
    while (bytes-- > 0)
        write_u8(&body, 'r');
    say_kafka(KAFKA_PRODUCE, 3, correlation, body.data, body.len);
    writer_release(&body);
}

static void say_kafka_metadata(uint32_t correlation)
{
    say_kafka(KAFKA_METADATA, 1, correlation, "\xFF\xFF\xFF\xFF", 4);
}

/* No group, generation, member, time or topic. */
static void say_kafka_commit(uint32_t correlation)
{
    const uint8_t body[2 + 4 + 2 + 8 + 4] = {0};

    say_kafka(KAFKA_OFFSET_COMMIT, 2, correlation, body, sizeof body);
}

static void say_kafka_fetch(uint32_t correlation, uint32_t bytes)
{
    uint8_t body[21] = {0};

    store_u32(body + 12, bytes);
    say_kafka(KAFKA_FETCH, 4, correlation, body, sizeof body);
}

static void send_all(void)
{
    ck_assert(scene_send(t, w.data, w.len));
    w.len = 0;
}

/* The correlation ids of all answers so far, and whether the connection has ended. */
static const char *heard_kafka(void)
{
    static char text[8192];
    size_t at = 0, len = 0;

    scene_read(t);
    text[0] = '\0';
    while (at < t->got.len) {
        ck_assert_uint_ge(t->got.len - at, 8);
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%u", len ? " " : "",
                                load_u32(t->got.data + at + 4));
        at += 4 + load_u32(t->got.data + at);
    }
    ck_assert_uint_eq(at, t->got.len);
    snprintf(text + len, sizeof text - len, t->closed ? " closed" : "");
    return text;
}

/* ---- the tests -----------------------------------------------------------------------
 */

/* What was asked behind a commit sees it. */
START_TEST(requests_are_carried_out_in_order)
{
    say_kafka_metadata(1);
    say_kafka_commit(2);
    say_kafka_metadata(3);
    say_kafka_produce(4, -1, 0);
    say_kafka_metadata(5);
    send_all();
    ck_assert_uint_eq(fake_node(t->node)->asked, 2);
    ck_assert_str_eq(heard_kafka(), "1");
    fake_node_let_go(t->node, 1);
    ck_assert_str_eq(heard_kafka(), "1 2 3");
    ck_assert_uint_eq(fake_node(t->node)->asked, 4);
    fake_node_let_go(t->node, 1);
    ck_assert_str_eq(heard_kafka(), "1 2 3 4 5");
}
END_TEST

/* The node keeps the order of batches, and of commits: the disk is waited for once. */
START_TEST(equals_are_under_way_together)
{
    for (uint32_t i = 1; i <= 4; i++)
        say_kafka_produce(i, -1, 0);
    for (uint32_t i = 5; i <= 7; i++)
        say_kafka_commit(i);
    say_kafka_produce(8, -1, 0);
    send_all();
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 4);
    fake_node_let_go(t->node, 3);
    ck_assert_str_eq(heard_kafka(), "1 2 3");
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 1);
    fake_node_let_go(t->node, 1);
    scene_settle(t);
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 3);
    fake_node_let_go(t->node, 3);
    scene_settle(t);
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 1);
    fake_node_let_go(t->node, 1);
    ck_assert_str_eq(heard_kafka(), "1 2 3 4 5 6 7 8");
}
END_TEST

/* A member says that it leaves, and closes: it is out all the same. */
START_TEST(what_was_asked_counts_after_the_end)
{
    say_kafka_produce(1, -1, 0);
    say_kafka_metadata(2);
    say_kafka_commit(3);
    send_all();
    close(scene_connect(t));
    scene_settle(t);
    fake_node_let_go(t->node, 1);
    scene_settle(t);
    ck_assert_uint_eq(fake_node(t->node)->asked, 3);
    fake_node_let_go(t->node, 1);
    scene_settle(t);
    ck_assert_uint_eq(t->set.calls, 0);
}
END_TEST

START_TEST(kafka_frames_may_be_cut_anywhere)
{
    say_kafka_metadata(1);
    say_kafka_produce(2, -1, 0);
    say_kafka_fetch(3, 3000);
    for (size_t cut = 1; cut < w.len; cut++) {
        ck_assert(scene_send(t, w.data, cut));
        ck_assert(scene_send(t, w.data + cut, w.len - cut));
        fake_node_let_go(t->node, 1);
        ck_assert_str_eq(heard_kafka(), "1 2 3");
        t->got.len = 0;
    }
}
END_TEST

/* The others wait in the socket until there is a place again. */
START_TEST(so_many_requests_are_under_way_at_most)
{
    enum { ALL = 4000, MOST = 1024 };

    scene_stop(t);
    t = scene_start("8MiB", "64MiB"); /* so that memory is not what stops it */
    for (uint32_t i = 1; i <= ALL; i++)
        say_kafka_produce(i, -1, 0);
    send_all();
    ck_assert_uint_eq(fake_node(t->node)->kept_count, MOST);
    for (unsigned i = 0; i < ALL / (MOST / 2); i++) {
        ck_assert_uint_le(fake_node(t->node)->kept_count, MOST);
        fake_node_let_go(t->node, SIZE_MAX);
        scene_settle(t);
    }
    ck_assert_uint_eq(fake_node(t->node)->asked, ALL);
}
END_TEST

START_TEST(who_is_gone_is_not_served_for_long)
{
    say_kafka_produce(1, -1, 0);
    say_kafka_commit(2);
    say_kafka_metadata(3);
    send_all();
    close(scene_connect(t));
    fake_node_let_go(t->node, 1); /* its answer finds nobody */
    scene_settle(t);
    ck_assert_uint_eq(fake_node(t->node)->asked, 2);
    scene_pass(t, CONNECTION_CLOSING_MS);
    ck_assert_uint_eq(t->set.calls, 1);
    fake_node_let_go(t->node, 1);
    scene_settle(t);
    ck_assert_uint_eq(t->set.calls, 0);
    ck_assert_uint_eq(fake_node(t->node)->asked, 2);
}
END_TEST

/* Who waits for its turn has a place as well. */
START_TEST(requests_in_waiting_stop_reading)
{
    enum { ALL = 4000 };

    say_kafka_produce(1, -1, 0);
    for (uint32_t i = 2; i <= ALL; i++)
        say_kafka_metadata(i);
    send_all();
    ck_assert_uint_eq(fake_node(t->node)->asked, 1);
    ck_assert_uint_le(t->set.calls, 1024);
    ck_assert_uint_le(scene_memory(t), 2 << 20);
    fake_node_let_go(t->node, 1);
    scene_settle(t);
    ck_assert_uint_eq(fake_node(t->node)->asked, ALL);
}
END_TEST

/* What was asked before may wait for the memory that they would fill: they stay where
 * they are, but for a little. */
START_TEST(large_requests_do_not_wait_in_memory)
{
    enum { LARGE = 8, BYTES = 300000 };
    struct bytes rest;

    say_kafka_commit(1);
    say_kafka_metadata(2);
    for (uint32_t i = 0; i < LARGE; i++)
        say_kafka_records(3 + i, BYTES);
    ck_assert(!scene_send(t, w.data, w.len));
    ck_assert_uint_le(scene_memory(t), MEMORY_SMALL_BYTES);
    fake_node_let_go(t->node, 1);
    for (int i = 0; i < LARGE && (rest = t->rest).len > 0; i++) {
        scene_send(t, rest.data, rest.len);
        fake_node_let_go(t->node, SIZE_MAX);
    }
    scene_settle(t);
    ck_assert_uint_eq(fake_node(t->node)->asked, 2 + LARGE);
}
END_TEST

/* What nobody will ask any more gives its memory back. */
START_TEST(who_is_gone_holds_nothing)
{
    say_kafka_produce(1, -1, 0);
    say_kafka_commit(2);
    say_kafka_metadata(3);
    send_all();
    close(scene_connect(t));
    fake_node_let_go(t->node, 1);
    scene_settle(t);
    fake_node_let_go(t->node, 1);         /* it is the next one's turn, */
    scene_pass(t, CONNECTION_CLOSING_MS); /* and too late */
    ck_assert_uint_eq(fake_node(t->node)->asked, 2);
    ck_assert_uint_eq(t->set.calls, 0);
    ck_assert_uint_eq(scene_memory(t), 0);
}
END_TEST

START_TEST(who_wants_no_answer_gets_none)
{
    say_kafka_produce(1, 0, 0);
    say_kafka_metadata(2);
    send_all();
    fake_node_let_go(t->node, 1);
    ck_assert_str_eq(heard_kafka(), "2");
}
END_TEST

/* What was answered before still arrives, what was asked after is lost. */
START_TEST(hanging_up_ends_the_conversation_there)
{
    say_kafka_metadata(1);
    say_kafka_produce(2, 0, 0);
    say_kafka_metadata(3);
    send_all();
    fake_node(t->node)->refuses = true;
    fake_node_let_go(t->node, 1);
    ck_assert_str_eq(heard_kafka(), "1 closed");
}
END_TEST

/* Nor is it waited for. */
START_TEST(hanging_up_waits_for_nobody)
{
    say_kafka_produce(1, 0, 0);
    say_kafka_produce(2, -1, 0);
    send_all();
    fake_node(t->node)->refuses = true;
    fake_node_let_go(t->node, 1);
    ck_assert_str_eq(heard_kafka(), " closed");
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 1);
}
END_TEST

/* A client from the future says how it asks; it is told how to ask us: error 35, and only
 * this request's versions. The rest is the handler's. */
START_TEST(unknown_version_of_api_versions_is_answered)
{
    say_kafka(KAFKA_API_VERSIONS, 99, 7, "what will this be", 17);
    send_all();
    ck_assert_str_eq(heard_kafka(), "7");
    /* As version 0: an error and an array, no tags. */
    ck_assert_uint_eq(t->got.len, 4 + 4 + 2 + 4);
}
END_TEST

static const struct {
    int key, version;
    const char *body;
    size_t len;
} nonsense[] = {
    {999, 0, "", 0},                                        /* no such request */
    {KAFKA_METADATA, 99, "\xFF\xFF\xFF\xFF", 4},            /* no such version */
    {KAFKA_METADATA, 1, "", 0},                             /* too short */
    {KAFKA_METADATA, 1, "\x7F\xFF\xFF\xFF", 4},             /* an array beyond its end */
    {KAFKA_METADATA, 9, "\xFF\xFF\xFF\xFF\xFF\xFF\xFF", 7}, /* tags without end */
};

START_TEST(nonsense_ends_the_connection)
{
    say_kafka_metadata(1);
    say_kafka(nonsense[_i].key, nonsense[_i].version, 2, nonsense[_i].body,
              nonsense[_i].len);
    say_kafka_metadata(3);
    send_all();
    ck_assert_str_eq(heard_kafka(), "1 closed");
    ck_assert_uint_eq(fake_node(t->node)->asked, 1);
}
END_TEST

START_TEST(frames_have_a_limit)
{
    say_kafka_metadata(1);
    write_u32(&w, 101 << 20); /* frame.bytes.max is 100 MiB */
    write_u32(&w, 0);
    send_all();
    ck_assert_str_eq(heard_kafka(), "1 closed");
}
END_TEST

enum { OVERSIZED = 400000 };

static void restart_with_little_memory(void)
{
    scene_stop(t);
    t = scene_start_limited("1MiB", "16MiB", 2 << 20, 1);
    scene_settle(t);
}

/* Three topics with 2, 0 and 3 partitions. The records of partition 1 make it oversized.
 */
static void say_oversized_produce(int16_t version, uint32_t correlation)
{
    static const uint8_t zeros[OVERSIZED];
    struct kafka_produce_partition parts[] = {
        {.partition = 0, .records.in = {zeros, 3}},
        {.partition = 1, .records.in = {zeros, OVERSIZED}},
        {.partition = 2},
        {.partition = 3, .records.in = {zeros, 1}},
        {.partition = 4, .records.in = {zeros, 2}}};
    struct kafka_produce_topic topics[] = {
        {.name = "a", .n_partitions = 2, .partitions = parts},
        {.name = "b"},
        {.name = "c", .topic_id = {{'c'}}, .n_partitions = 3, .partitions = parts + 2}};
    const struct kafka_produce_request q = {
        .transactional_id = "id", .acks = -1, .n_topics = 3, .topics = topics};
    struct kafka_writer body = {.out = writer_growing()};

    if (version >= kafka_api(KAFKA_PRODUCE)->flexible)
        write_text(&body.out, "\1\7\2xy"); /* an unknown tag in the header */
    kafka_encode(&kafka_produce_request_type, version, &q, &body);
    say_kafka(KAFKA_PRODUCE, version, correlation, body.out.data, body.out.len);
    writer_release(&body.out);
}

static void assert_is_stripped(const struct request *r)
{
    const struct kafka_produce_request *q =
        KAFKA_BODY(produce_request, (struct kafka_call *)r->work);
    int32_t next = 0;

    ck_assert_int_eq(r->status, STATUS_MESSAGE_TOO_LARGE);
    ck_assert_uint_eq(q->n_topics, 3);
    ck_assert(q->topics[2].name[0] == 'c' || q->topics[2].topic_id.id[0] == 'c');
    for (size_t i = 0; i < q->n_topics; i++)
        for (size_t p = 0; p < q->topics[i].n_partitions; p++)
            ck_assert(q->topics[i].partitions[p].partition == next++ &&
                      q->topics[i].partitions[p].records.in.len == 0);
    ck_assert_int_eq(next, 5);
}

/* Cuts at every byte before and behind the large records: one by one, then all. */
START_TEST(an_oversized_produce_is_refused_and_not_overtaken)
{
    const int16_t versions[] = {3, 9, kafka_api(KAFKA_PRODUCE)->max};
    const size_t edge = 120;

    restart_with_little_memory();
    say_kafka_metadata(1);
    say_oversized_produce(versions[_i], 2);
    say_kafka_produce(3, -1, 0);
    ck_assert(w.len - OVERSIZED < 2 * edge);
    for (size_t cut = 0; cut < edge; cut++) {
        const size_t piece = cut == 0 ? 1 : cut, ends = cut == 0 ? edge : cut;

        for (size_t at = 0, len; at < w.len; at += len) {
            len = at == ends ? w.len - 2 * ends : piece;
            ck_assert(scene_send(t, w.data + at, len));
            for (int unread; fake_node(t->node)->kept_count == 0 &&
                             ioctl(t->peer, TIOCOUTQ, &unread) == 0 && unread > 0;)
                scene_settle(t);
            ck_assert_uint_lt(scene_memory(t), OVERSIZED / 2);
        }
        ck_assert_uint_eq(fake_node(t->node)->kept_count, 1);
        assert_is_stripped(TAILQ_FIRST(&fake_node(t->node)->kept));
        fake_node_let_go(t->node, 1);
        ck_assert_str_eq(heard_kafka(), "1 2 closed");
        ck_assert(memory_take_refusal(t->set.account, MEMORY_REQUESTS));
        close(scene_connect(t));
    }
}
END_TEST

/* Another request, one above frame.bytes.max, and one that is large without records. */
START_TEST(other_oversized_requests_end_the_connection)
{
    static const uint8_t zeros[MEMORY_SMALL_BYTES];

    restart_with_little_memory();
    say_kafka_metadata(1);
    write_u32(&w, _i == 1 ? 101 << 20 : OVERSIZED);
    write_i16(&w, _i == 0 ? KAFKA_METADATA : KAFKA_PRODUCE);
    write_i16(&w, 3);
    write_bytes(&w, zeros, _i == 2 ? sizeof zeros : 0);
    scene_send(t, w.data, w.len);
    ck_assert_str_eq(heard_kafka(), "1 closed");
    ck_assert(memory_take_refusal(t->set.account, MEMORY_REQUESTS) == (_i != 1));
}
END_TEST

/* A request that waits does not keep the buffer that it came in. */
START_TEST(parked_requests_cost_little)
{
    say_kafka_produce(1, -1, 0);
    send_all();
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 1);
    ck_assert(t->set.spare == NULL || buf_is_unique(t->set.spare));
    ck_assert_uint_le(scene_memory(t), 8192);
}
END_TEST

START_TEST(kafka_garbage_is_survived)
{
    struct prng random;

    prng_init(&random, (uint64_t)_i);
    for (unsigned i = 0; i < 50; i++) {
        uint8_t body[64];

        for (size_t j = 0; j < sizeof body; j++)
            body[j] = (uint8_t)(prng_below(&random, 3) ? 0 : prng_next(&random));
        say_kafka((int)prng_below(&random, 50), (int)prng_below(&random, 12), i, body,
                  prng_below(&random, sizeof body));
        scene_send(t, w.data, w.len);
        w.len = 0;
        scene_read(t);
        if (t->closed)
            close(scene_connect(t));
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, requests_are_carried_out_in_order);
    tcase_add_test(tc, equals_are_under_way_together);
    tcase_add_test(tc, what_was_asked_counts_after_the_end);
    tcase_add_test(tc, who_is_gone_is_not_served_for_long);
    tcase_add_test(tc, kafka_frames_may_be_cut_anywhere);
    tcase_add_test(tc, so_many_requests_are_under_way_at_most);
    tcase_add_test(tc, requests_in_waiting_stop_reading);
    tcase_add_test(tc, large_requests_do_not_wait_in_memory);
    tcase_add_test(tc, who_is_gone_holds_nothing);
    tcase_add_test(tc, who_wants_no_answer_gets_none);
    tcase_add_test(tc, hanging_up_ends_the_conversation_there);
    tcase_add_test(tc, hanging_up_waits_for_nobody);
    tcase_add_test(tc, unknown_version_of_api_versions_is_answered);
    tcase_add_loop_test(tc, nonsense_ends_the_connection, 0,
                        sizeof nonsense / sizeof nonsense[0]);
    tcase_add_test(tc, frames_have_a_limit);
    tcase_add_loop_test(tc, an_oversized_produce_is_refused_and_not_overtaken, 0, 3);
    tcase_add_loop_test(tc, other_oversized_requests_end_the_connection, 0, 3);
    tcase_add_test(tc, parked_requests_cost_little);
    tcase_add_loop_test(tc, kafka_garbage_is_survived, 0, 20);
}
