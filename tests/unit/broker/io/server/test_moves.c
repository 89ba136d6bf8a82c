/* SPDX-License-Identifier: Apache-2.0
 *
 * Connections that move to the shard whose partitions they use: when they want to, when
 * they may, and that their clients notice nothing. */
#include "broker/core/shard/metrics.h"
#include "broker/io/server/effort.h"
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/scene.h"
#include "tests/support/suite.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- where to ------------------------------------------------------------------------
 */

/* So many requests, one after the other with each of these masks; where does it end? */
static unsigned after(struct affinity *a, unsigned requests, const uint64_t *shards,
                      size_t count, unsigned here)
{
    for (unsigned i = 0; i < requests; i++)
        here = affinity_note(a, shards[i % count], here);
    return here;
}

/* Whoever uses one partition is soon where it lies, and follows when it takes another. */
START_TEST(connection_belongs_to_its_partition)
{
    const uint64_t fifth = 1 << 5, last = UINT64_C(1) << 63;
    struct affinity a = {0};

    ck_assert_uint_eq(after(&a, 3, &fifth, 1, 0), 0);
    ck_assert_uint_eq(after(&a, 1, &fifth, 1, 0), 5);
    ck_assert_uint_eq(after(&a, 1000, &fifth, 1, 5), 5);
    ck_assert_uint_eq(after(&a, 1000, &last, 1, 5), 63);
}
END_TEST

/* No shard is better than the others for who uses all of them, be it one after the other
 * or together; so it never moves. */
START_TEST(connection_of_everybody_stays)
{
    const uint64_t each[] = {1, 2, 4, 8, 16, 32, 64, 128}, all = 255;
    struct affinity a = {0}, b = {0};

    for (unsigned i = 0; i < 100; i++) {
        ck_assert_uint_eq(after(&a, 37, each, 8, 3), 3);
        ck_assert_uint_eq(after(&b, 37, &all, 1, 3), 3);
    }
}
END_TEST

/* Half here, half there: there is nothing to win, and it does not go back and forth. */
START_TEST(connection_of_two_shards_stays_with_one)
{
    const uint64_t both[] = {2, 4};
    struct affinity a = {0};
    unsigned here = after(&a, 1000, both, 2, 0);

    ck_assert(here == 1 || here == 2);
    for (unsigned i = 0; i < 1000; i++)
        ck_assert_uint_eq(after(&a, 1, &both[i % 2], 1, here), here);
}
END_TEST

/* ---- who has time --------------------------------------------------------------------
 */

START_TEST(effort_is_the_share_of_time_that_was_used)
{
    struct effort e = {0};

    effort_note(&e, 600000, 1000);
    ck_assert_uint_eq(effort_of(&e, 1000), 60);
    effort_note(&e, 1600000, 2000);
    ck_assert_uint_eq(effort_of(&e, 2500), 100);
    ck_assert_uint_eq(effort_of(&e, 20000), 0); /* it sleeps */
    effort_note(&e, 1650000, 3000);
    ck_assert_uint_eq(effort_of(&e, 3000), 5);
}
END_TEST

/* ---- the way -------------------------------------------------------------------------
 *
 * A scene with a second shard behind the first; both have the same node. */

static struct scene *t;
static struct connections there;
static struct metrics metrics_there;
static struct connection *on_its_way[4];
static size_t on_its_way_count;
static struct writer w;
static bool is_full_there;

static struct connections *neighbour(void *ctx, unsigned shard)
{
    (void)ctx;
    return shard == 0 ? &t->set : is_full_there ? NULL : &there;
}

static void carry(void *ctx, struct connection *c)
{
    (void)ctx;
    ck_assert_uint_lt(on_its_way_count, 4);
    on_its_way[on_its_way_count++] = c;
}

static void bring(void)
{
    while (on_its_way_count > 0)
        moves_arrive(on_its_way[--on_its_way_count]);
}

static void begin(void)
{
    struct connections_options o;

    t = scene_start_limited("1MiB", "16MiB", UINT64_C(16) << 30, 2);
    w = writer_growing();
    is_full_there = false;
    memset(&metrics_there, 0, sizeof metrics_there);
    t->set.o.neighbour = neighbour;
    t->set.o.move = carry;
    o = t->set.o;
    o.shard = 1;
    o.metrics = &metrics_there;
    connections_init(&there, &o);
    there.now = t->now;
}

static void end(void)
{
    bring();
    fake_node_let_go(t->node, SIZE_MAX);
    connections_drop(&there);
    ck_assert(connections_are_drained(&there));
    ck_assert_uint_eq(memory_held(there.memory, MEMORY_INPUT), 0);
    connections_release(&there);
    writer_release(&w);
    scene_stop(t);
}

/* Turns of both shards, and the mail between them. */
static void run(void)
{
    for (unsigned i = 0; i < 8; i++) {
        scene_settle(t);
        bring();
        connections_run(&there, t->now);
        connections_flush(&there);
    }
}

static void tell(void)
{
    ck_assert(scene_send(t, w.data, w.len));
    w.len = 0;
    run();
    scene_read(t); /* who does not take answers does not move */
}

static struct heard hear(void)
{
    for (unsigned i = 0; i < 2; i++) {
        run();
        scene_read(t);
    }
    return scene_heard(t);
}

static unsigned place(void)
{
    const size_t here = metric_get(&t->metrics, METRIC_CONNECTIONS);

    ck_assert_uint_eq(here + metric_get(&metrics_there, METRIC_CONNECTIONS), 1);
    return here == 1 ? 0 : 1;
}

/* Its partitions lie on the other shard: it goes there with the first answer after which
 * that is clear, and comes back when it uses others. All requests are answered. */
START_TEST(idle_connection_moves_with_an_answer)
{
    fake_node(t->node)->shards = 2;
    say_hello(&w);
    for (uint32_t i = 2; i < 200; i++) {
        say_fetch(&w, i, 10);
        tell();
        if (i == 50) {
            ck_assert_uint_eq(place(), 1);
            fake_node(t->node)->shards = 1;
        }
    }
    ck_assert_uint_eq(place(), 0);
    ck_assert_uint_eq(hear().answers, 199);
    ck_assert_uint_eq(hear().errors, 0);
    ck_assert_uint_eq(metric_get(&t->metrics, METRIC_CONNECTIONS_MOVED), 1);
    ck_assert_uint_eq(metric_get(&metrics_there, METRIC_CONNECTIONS_MOVED), 1);
}
END_TEST

/* Requests are at the node, others have arrived behind them, the last one half: those at
 * the node are answered here, and all others there. */
START_TEST(busy_connection_is_held_until_it_can_move)
{
    struct writer last = writer_growing();

    fake_node(t->node)->shards = 2;
    say_hello(&w);
    for (uint32_t i = 2; i < 10; i++)
        say_produce(&w, i, 100);
    tell();
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 8);
    fake_node_let_go(t->node, 4);
    for (uint32_t i = 10; i < 13; i++)
        say_produce(&w, i, 100);
    say_produce(&last, 13, 100);
    write_bytes(&w, last.data, 50);
    tell();
    ck_assert_uint_eq(place(), 0);
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 4);
    fake_node_let_go(t->node, 4);
    run();
    ck_assert_uint_eq(place(), 1);
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 3);
    write_bytes(&w, last.data + 50, last.len - 50);
    tell();
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 4);
    fake_node_let_go(t->node, 4);
    ck_assert_uint_eq(hear().answers, 13);
    ck_assert_uint_eq(hear().last_correlation, 13);
    writer_release(&last);
}
END_TEST

/* Five requests, of which four are answered: enough to say where the connection belongs,
 * and it waits for the last one. */
static void ask_until_held(void)
{
    fake_node(t->node)->shards = 2;
    say_hello(&w);
    for (uint32_t i = 2; i < 7; i++)
        say_produce(&w, i, 100);
    tell();
    fake_node_let_go(t->node, 4);
}

/* A request waits for long: the others of its connection do not wait with it. The
 * connection stays, is not held up again, and goes once nothing is under way. */
START_TEST(connection_is_held_for_a_moment_only)
{
    ask_until_held();
    say_produce(&w, 7, 100);
    tell();
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 1);
    ck_assert_int_eq(connections_deadline(&t->set), t->now.mono_ms + MOVE_HELD_MS);
    t->now.mono_ms += MOVE_HELD_MS;
    run();
    ck_assert_uint_eq(fake_node(t->node)->kept_count, 2);
    for (uint32_t i = 8; i < 100; i++) {
        say_produce(&w, i, 100);
        tell();
        ck_assert_uint_eq(fake_node(t->node)->kept_count, 3);
        fake_node_let_go(t->node, 1);
    }
    ck_assert_uint_eq(place(), 0);
    fake_node_let_go(t->node, 2);
    run();
    ck_assert_uint_eq(place(), 1);
    ck_assert_uint_eq(hear().answers, 99);
}
END_TEST

/* Who arrives while the broker stops is let go like all others. */
START_TEST(connection_that_arrives_late_is_closed)
{
    fake_node(t->node)->shards = 2;
    say_hello(&w);
    for (uint32_t i = 2; i < 6; i++)
        say_fetch(&w, i, 10);
    ck_assert(scene_send(t, w.data, w.len));
    ck_assert_uint_eq(on_its_way_count, 1);
    connections_stop(&there, t->now);
    run();
    ck_assert_uint_eq(hear().answers, 5);
    ck_assert(t->closed);
}
END_TEST

/* No connection comes to a shard without time for it, and some leave it: of sixteen busy
 * ones two go, of seven none. */
START_TEST(busy_shard_is_relieved)
{
    int peers[16];

    is_full_there = true;
    fake_node(t->node)->shards = 2;
    say_hello(&w);
    for (uint32_t i = 2; i < 100; i++)
        say_fetch(&w, i, 10);
    tell();
    ck_assert_uint_eq(place(), 0);
    for (size_t i = 0; i < 16; i++) {
        if (i == 6) {
            moves_relieve(&t->set, &there);
            run();
            ck_assert_uint_eq(metric_get(&t->metrics, METRIC_CONNECTIONS_MOVED), 0);
        }
        peers[i] = scene_connect(t);
        say_hello(&w);
        tell();
    }
    scene_pass(t, 1000); /* the first is idle by now, the others say something */
    for (size_t i = 1; i < 16; i++) {
        w.len = 0;
        say_metadata(&w, 2);
        ck_assert_int_eq(send(peers[i], w.data, w.len, 0), (ssize_t)w.len);
    }
    say_metadata(&w, 2);
    tell();
    moves_relieve(&t->set, &there);
    run();
    ck_assert_uint_eq(metric_get(&t->metrics, METRIC_CONNECTIONS_MOVED), 2);
    for (size_t i = 0; i < 16; i++)
        close(peers[i]);
}
END_TEST

/* It ends while it is held. */
START_TEST(held_connection_may_end)
{
    ask_until_held();
    connections_stop(&t->set, t->now);
    connections_drop(&t->set);
    ck_assert_int_eq(connections_deadline(&t->set), INT64_MAX);
}
END_TEST

void add_tests(TCase *tc)
{
    TCase *pure = another_case("where to");

    tcase_add_test(pure, connection_belongs_to_its_partition);
    tcase_add_test(pure, connection_of_everybody_stays);
    tcase_add_test(pure, connection_of_two_shards_stays_with_one);
    tcase_add_test(pure, effort_is_the_share_of_time_that_was_used);
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, idle_connection_moves_with_an_answer);
    tcase_add_test(tc, busy_connection_is_held_until_it_can_move);
    tcase_add_test(tc, connection_is_held_for_a_moment_only);
    tcase_add_test(tc, connection_that_arrives_late_is_closed);
    tcase_add_test(tc, busy_shard_is_relieved);
    tcase_add_test(tc, held_connection_may_end);
}
