/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection over a socket pair, as in test_connection.c, whose peer speaks TLS, or
 * should: the node sees the same requests and the peer the same answers. */
#include "broker/core/shard/metrics.h"
#include "broker/io/net/certificates.h"
#include "tests/support/identity.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/scene.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PIECE = 100000, PATIENCE_MS = 20000 };

static const int64_t now_ms = IDENTITY_NOW * 1000LL;
static struct identity *root, *broker, *app;
static struct tls_context *clients, *nobody;

static struct tls_context *client_of(const struct identity *who)
{
    const struct tls_settings s = {.trust = root->certificate,
                                   .chain = who ? who->certificate : NULL,
                                   .key = who ? who->key : NULL};
    struct tls_context *c;
    char why[TLS_WHY];

    ck_assert_msg(!tls_context_new(&c, TLS_CLIENT, &s, now_ms, why), "%s", why);
    return c;
}

static void set_up(void)
{
    root = identity_new(NULL, .cn = "root", .is_authority = true);
    broker = identity_new(root, .cn = "broker", .names = "DNS:broker-1");
    app = identity_new(root, .cn = "app", .o = "Shop");
    clients = client_of(app);
    nobody = client_of(NULL);
}

static void tear_down(void)
{
    tls_context_unref(clients);
    tls_context_unref(nobody);
    identity_free(root);
    identity_free(broker);
    identity_free(app);
}

static void set(struct scene *t, const char *key, const char *value)
{
    char why[160];

    ck_assert_msg(!config_set(&t->config, bytes_of(key), value, CONFIG_FROM_FLAG, why),
                  "%s", why);
}

static struct scene *scene_with(const char *tls, const char *client_auth)
{
    struct scene *t = scene_start("1MiB", "16MiB");
    char why[TLS_WHY];

    t->now.wall_ms = now_ms;
    set(t, "tls", tls);
    set(t, "client.auth", client_auth);
    set(t, "ssl.keystore.certificate.chain", broker->certificate);
    set(t, "ssl.keystore.key", broker->key);
    set(t, "ssl.truststore.certificates", root->certificate);
    set(t, "ssl.principal.mapping.rules", "RULE:^CN=(.*?),.*$/$1/U");
    ck_assert_msg(!certificates_new(&t->set.o.certificates, &t->config, 1, now_ms, why),
                  "%s", why);
    return t;
}

static void scene_end(struct scene *t)
{
    struct certificates *c = t->set.o.certificates;

    scene_stop(t);
    certificates_free(c);
}

/* ---- the peer ---- */

static struct tls *call(struct tls_context *as)
{
    struct tls *tls;

    ck_assert(!tls_new(&tls, as, "broker-1", NULL, now_ms));
    return tls;
}

/* What it has to say, in pieces of `cut` bytes. */
static void send_all(struct scene *t, struct tls *tls, size_t cut)
{
    struct bytes out;

    while ((out = tls_output(tls)).len > 0) {
        const size_t n = out.len < cut ? out.len : cut;

        (void)scene_send(t, out.data, n);
        tls_sent(tls, n);
    }
}

/* What has come, decrypted to t->got; false: nothing. */
static bool hear(struct scene *t, struct tls *tls)
{
    static uint8_t cipher[PIECE], plain[PIECE + TLS_RECORD];
    const ssize_t n = recv(t->peer, cipher, sizeof cipher, 0);
    struct bytes in = {cipher, n > 0 ? (size_t)n : 0};
    size_t len;

    t->closed |= n == 0;
    if (n <= 0)
        return false;
    if (tls_read(tls, &in, plain, sizeof plain, &len) == STATUS_CLOSED)
        t->closed = true;
    write_bytes(&t->got, plain, len);
    return true;
}

/* Until both are silent. */
static void settle(struct scene *t, struct tls *tls, size_t cut)
{
    do {
        send_all(t, tls, cut);
        scene_settle(t);
    } while (hear(t, tls));
}

static void tell(struct scene *t, struct tls *tls, struct bytes said, size_t cut)
{
    settle(t, tls, cut);
    while (said.len > 0) {
        size_t taken;

        ck_assert(!tls_write(tls, said.data, said.len, &taken));
        said.data += taken;
        said.len -= taken;
        settle(t, tls, cut);
    }
}

/* ---- what happens ---- */

/* However the ciphertext is cut, the same requests arrive. */
START_TEST(encrypted_requests_are_answered)
{
    static const size_t cuts[] = {1, 7, 100, 5000, SIZE_MAX};
    const size_t payload = cuts[_i] < 100 ? 3 * (size_t)TLS_RECORD : 700000;
    struct scene *t = scene_with("required", "none");
    struct tls *tls = call(nobody);
    struct writer w = writer_growing();
    struct heard h;

    say_hello(&w);
    say_metadata(&w, 2);
    say_produce(&w, 3, payload);
    say_fetch(&w, 4, 900000);
    tell(t, tls, (struct bytes){w.data, w.len}, cuts[_i]);
    fake_node_let_go(t->node, 1);
    settle(t, tls, SIZE_MAX);
    h = scene_heard(t);
    ck_assert_uint_eq(h.answers, 4);
    ck_assert_uint_eq(h.errors, 0);
    ck_assert_uint_eq(h.payload, 900000);
    ck_assert_uint_eq(fake_node(t->node)->payload_bytes, payload);
    ck_assert(h.whole && !t->closed);
    ck_assert(connection_is_encrypted(TAILQ_FIRST(&t->set.all)));
    writer_release(&w);
    tls_free(tls);
    scene_end(t);
}
END_TEST

/* On the same port, whoever does not encrypt is served, or closed without a byte. */
START_TEST(plain_clients_are_welcome_or_not)
{
    static const struct {
        const char *tls;
        unsigned answers;
    } rows[] = {{"optional", 1}, {"required", 0}};

    for (size_t i = 0; i < 2; i++) {
        struct scene *t = scene_with(rows[i].tls, "none");
        struct writer w = writer_growing();

        say_hello(&w);
        ck_assert(scene_send(t, w.data, w.len));
        scene_read(t);
        ck_assert_int_eq(t->closed, rows[i].answers == 0);
        if (rows[i].answers > 0)
            ck_assert_uint_eq(scene_heard(t).answers, rows[i].answers);
        else
            ck_assert_uint_eq(t->got.len, 0);
        writer_release(&w);
        scene_end(t);
    }
}
END_TEST

/* Who has shown a certificate is who it says, by the rules of this broker. */
START_TEST(certificates_have_names)
{
    struct tls_context *const who[] = {clients, nobody};
    static const char *const names[] = {"User:APP", "User:ANONYMOUS"};

    for (size_t i = 0; i < 2; i++) {
        struct scene *t = scene_with("required", "requested");
        struct tls *tls = call(who[i]);
        struct writer w = writer_growing();

        say_hello(&w);
        tell(t, tls, (struct bytes){w.data, w.len}, SIZE_MAX);
        ck_assert(bytes_equal(fake_node(t->node)->who.principal, bytes_of(names[i])));
        writer_release(&w);
        tls_free(tls);
        scene_end(t);
    }
}
END_TEST

/* A client without the certificate that it needs hears of it, and is closed. One listener
 * may want it alone. */
START_TEST(missing_certificate_is_told)
{
    struct scene *t = scene_with("required", _i == 0 ? "required" : "none");
    const struct door external = {.name = "EXTERNAL", .config = &t->config};
    struct tls *tls = call(nobody);

    if (_i == 1) {
        set(t, "listener.external.client.auth", "required");
        TAILQ_FIRST(&t->set.all)->door = &external;
    }
    settle(t, tls, SIZE_MAX);
    scene_pass(t, CONNECTION_LINGER_MS);
    settle(t, tls, SIZE_MAX);
    ck_assert(t->closed);
    ck_assert_ptr_nonnull(strstr(tls_why(tls), "certificate"));
    ck_assert_uint_eq(metric_get(&t->metrics, METRIC_CONNECTIONS_REFUSED), 1);
    ck_assert_uint_eq(fake_node(t->node)->asked, 0);
    tls_free(tls);
    scene_end(t);
}
END_TEST

/* Half a hello costs its bytes, and ends as any greeting that does not come on. */
START_TEST(half_a_handshake_is_cheap_and_short)
{
    struct scene *t = scene_with("required", "none");
    struct tls *tls = call(nobody);
    const struct bytes hello = tls_output(tls);

    ck_assert(scene_send(t, hello.data, hello.len - 1));
    ck_assert_uint_le(scene_memory(t), 2 * hello.len);
    ck_assert_ptr_null(TAILQ_FIRST(&t->set.all)->out.secure);
    scene_pass(t, CONNECTION_GREETING_MS - 1);
    ck_assert(!t->closed);
    scene_pass(t, 1);
    scene_read(t);
    ck_assert(t->closed);
    tls_free(tls);
    scene_end(t);
}
END_TEST

/* The handshake is made on another thread, with the same result: the client's first
 * request may lie right behind it. */
START_TEST(handshakes_are_made_elsewhere)
{
    struct scene *t = scene_with("required", "requested");
    const int wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct tls *tls = call(clients);
    struct writer w = writer_growing();
    size_t taken = 0;

    say_hello(&w);
    t->set.greeter = greeter_new(wake_fd);
    for (unsigned i = 0; fake_node(t->node)->asked == 0 && i < PATIENCE_MS; i++) {
        settle(t, tls, SIZE_MAX);
        if (tls_is_ready(tls) && taken == 0)
            ck_assert(!tls_write(tls, w.data, w.len, &taken));
        usleep(1000);
    }
    ck_assert(bytes_equal(fake_node(t->node)->who.principal, bytes_of("User:APP")));
    writer_release(&w);
    tls_free(tls);
    scene_end(t);
    close(wake_fd);
}
END_TEST

/* Who goes while the other thread is at it leaves nothing behind. */
START_TEST(who_goes_meanwhile_is_forgotten)
{
    struct scene *t = scene_with("required", "none");
    const int wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct tls *tls = call(nobody);

    t->set.greeter = greeter_new(wake_fd);
    send_all(t, tls, SIZE_MAX);
    scene_pass(t, CONNECTION_GREETING_MS);
    ck_assert(connections_are_drained(&t->set));
    tls_free(tls);
    scene_end(t);
    close(wake_fd);
}
END_TEST

/* When there are too many handshakes, a new one waits until the oldest is overdue. */
START_TEST(unfinished_handshakes_are_bounded)
{
    struct scene *t = scene_with("required", "none");
    struct tls *first = call(nobody), *second = call(nobody);
    int peer;

    send_all(t, first, SIZE_MAX);
    ck_assert_uint_eq(t->set.greeting_count, 1);
    t->set.greeting_count += GREETINGS_MAX - 1; /* as if there were others */
    peer = scene_connect(t);
    send_all(t, second, SIZE_MAX);
    ck_assert(!TAILQ_EMPTY(&t->set.hellos));
    scene_pass(t, GREETING_PATIENCE_MS);
    ck_assert(TAILQ_EMPTY(&t->set.hellos));
    ck_assert_uint_eq(t->set.greeting_count, GREETINGS_MAX);
    ck_assert_ptr_eq(TAILQ_FIRST(&t->set.all), TAILQ_LAST(&t->set.all, connection_list));
    t->set.greeting_count -= GREETINGS_MAX - 1;
    close(peer);
    tls_free(first);
    tls_free(second);
    scene_end(t);
}
END_TEST

static struct secure *await_handshake_step(struct greeter *g)
{
    struct secure *s;

    for (unsigned ms = 0; (s = greeter_take(g)) == NULL; ms++) {
        ck_assert_uint_lt(ms, PATIENCE_MS);
        usleep(1000);
    }
    return s;
}

/* A handshake without a connection. */
static struct secure *queue_handshake(struct greeter *g)
{
    struct secure *s = secure_new(call(nobody), (struct bytes){0});

    greeter_give(g, s);
    return s;
}

/* The thread blocks in its write to a full eventfd, until the test reads that. */
static int start_blocked_greeter(struct scene *t)
{
    const int wake_fd = eventfd(0, EFD_CLOEXEC);

    ck_assert_int_eq(eventfd_write(wake_fd, UINT64_MAX - 1), 0);
    t->set.greeter = greeter_new(wake_fd);
    queue_handshake(t->set.greeter);
    secure_free(await_handshake_step(t->set.greeter));
    return wake_fd;
}

/* Returns the broker's side of the handshake. */
static struct secure *send_client_hello(struct scene *t)
{
    struct tls *tls = call(nobody);

    send_all(t, tls, SIZE_MAX);
    tls_free(tls);
    return TAILQ_LAST(&t->set.greetings, greetings);
}

START_TEST(closed_handshake_leaves_the_queue)
{
    struct scene *t = scene_with("required", "none");
    const int wake_fd = start_blocked_greeter(t);
    struct secure *next;
    eventfd_t count;

    ck_assert(send_client_hello(t)->is_away);
    next = queue_handshake(t->set.greeter);
    scene_pass(t, CONNECTION_GREETING_MS);
    ck_assert(connections_are_drained(&t->set));
    ck_assert_int_eq(eventfd_read(wake_fd, &count), 0);
    ck_assert_ptr_eq(await_handshake_step(t->set.greeter), next);
    secure_free(next);
    scene_end(t);
    close(wake_fd);
}
END_TEST

/* New handshakes wait in order while the thread is behind, and an answered one goes
 * first. */
START_TEST(overload_lets_begun_handshakes_finish)
{
    struct scene *t = scene_with("required", "none");
    const int wake_fd = start_blocked_greeter(t);
    struct greeter *g = t->set.greeter;
    struct secure *answered = secure_new(call(nobody), (struct bytes){0});
    const struct secure *oldest = send_client_hello(t);
    int peers[2];
    eventfd_t count;

    for (size_t i = 0; i < GREETER_QUEUE_MAX; i++)
        queue_handshake(g);
    for (size_t i = 0; i < 2; i++) {
        struct tls *tls = call(nobody);

        peers[i] = scene_connect(t);
        send_all(t, tls, SIZE_MAX);
        tls_free(tls);
        ck_assert_uint_eq(t->set.greeting_count, 1);
    }
    ck_assert_ptr_eq(TAILQ_FIRST(&t->set.greetings), oldest);
    ck_assert_ptr_eq(TAILQ_LAST(&t->set.hellos, connection_list),
                     TAILQ_LAST(&t->set.all, connection_list));
    connections_stop(&t->set, t->now);
    scene_pass(t, CONNECTION_GREETING_MS);

    answered->is_answered = true;
    greeter_give(g, answered);
    ck_assert_int_eq(eventfd_read(wake_fd, &count), 0);
    ck_assert_ptr_eq(await_handshake_step(g), answered);
    secure_free(answered);
    for (size_t i = 0; i < GREETER_QUEUE_MAX; i++)
        secure_free(await_handshake_step(g));
    close(peers[0]);
    close(peers[1]);
    scene_end(t);
    close(wake_fd);
}
END_TEST

/* The end is told, so that nobody takes a cut for it. */
START_TEST(stop_says_goodbye)
{
    struct scene *t = scene_with("required", "none");
    struct tls *tls = call(nobody);
    struct writer w = writer_growing();
    uint8_t room[100];
    struct bytes none = {0};
    size_t len;

    say_hello(&w);
    tell(t, tls, (struct bytes){w.data, w.len}, SIZE_MAX);
    connections_stop(&t->set, t->now);
    settle(t, tls, SIZE_MAX);
    ck_assert_int_eq(tls_read(tls, &none, room, sizeof room, &len), STATUS_CLOSED);
    writer_release(&w);
    tls_free(tls);
    scene_end(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_unchecked_fixture(tc, set_up, tear_down);
    tcase_add_loop_test(tc, encrypted_requests_are_answered, 0, 5);
    tcase_add_test(tc, plain_clients_are_welcome_or_not);
    tcase_add_test(tc, certificates_have_names);
    tcase_add_loop_test(tc, missing_certificate_is_told, 0, 2);
    tcase_add_test(tc, half_a_handshake_is_cheap_and_short);
    tcase_add_test(tc, handshakes_are_made_elsewhere);
    tcase_add_test(tc, who_goes_meanwhile_is_forgotten);
    tcase_add_test(tc, unfinished_handshakes_are_bounded);
    tcase_add_test(tc, closed_handshake_leaves_the_queue);
    tcase_add_test(tc, overload_lets_begun_handshakes_finish);
    tcase_add_test(tc, stop_says_goodbye);
}
