/* SPDX-License-Identifier: Apache-2.0
 *
 * Connections that must log in, in both languages: who does is served as the one he is,
 * and nobody else is served at all. */
#include "broker/core/metadata/image_topic.h"
#include "proto/base/prng.h"
#include "broker/io/server/client_close.h"
#include "broker/io/server/session.h"
#include "proto/auth/bearer.h"
#include "proto/kafka/messages.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/scene.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PATIENCE_MS = 10000, DELAY_MS = 100 };

static struct scene *t;
static struct writer w;
static struct bytes answer; /* what the mechanism said last */
static int code;            /* with which error, */
static int64_t lifetime_ms; /* or for how long he is in */

static void begin(void)
{
    t = scene_start("1MiB", "16MiB");
    w = writer_growing();
    scene_want_login(t, "login = SCRAM-SHA-256,SCRAM-SHA-512,PLAIN\n"
                        "login.plain.without.tls = true\n");
    fake_node_add_user(t->node, "alice", "pencil");
    close(scene_connect(t));
}

static void end(void)
{
    writer_release(&w);
    scene_stop(t);
}

/* Until the peer has heard more, or the end: passwords are checked on another thread. A
 * refusal comes after a moment. */
static void hear(void)
{
    const size_t before = t->got.len;

    for (int i = 0; i < PATIENCE_MS && t->got.len == before && !t->closed; i++) {
        poll(NULL, 0, i > 0 ? 1 : 0);
        scene_read(t);
        if (t->got.len == before && !t->closed && sessions_deadline(&t->set) < INT64_MAX)
            t->now.mono_ms += DELAY_MS;
    }
}

static void send_all(void)
{
    scene_send(t, w.data, w.len);
    w.len = 0;
    hear();
}

/* ---- Kafka's language ----------------------------------------------------------------
 */

static void ask_kafka(int key, int version, const void *body, size_t len)
{
    t->got.len = 0;
    write_u32(&w, (uint32_t)(10 + len));
    write_i16(&w, (int16_t)key);
    write_i16(&w, (int16_t)version);
    write_u32(&w, 7);
    write_i16(&w, -1);
    write_bytes(&w, body, len);
    send_all();
}

static void kafka_choose(int version, const char *mechanism)
{
    uint8_t body[64];
    struct writer b = writer_fixed(body, sizeof body);

    write_i16(&b, (int16_t)strlen(mechanism));
    write_text(&b, mechanism);
    ask_kafka(KAFKA_SASL_HANDSHAKE, version, body, b.len);
    code = t->got.len >= 10 ? load_u16(t->got.data + 8) : -1;
}

/* In version 1: error, text, bytes, lifetime. */
static void kafka_say(struct bytes message)
{
    struct writer b = writer_growing();
    struct reader r;
    int16_t len;

    write_u32(&b, (uint32_t)message.len);
    write_bytes(&b, message.data, message.len);
    ask_kafka(KAFKA_SASL_AUTHENTICATE, 1, b.data, b.len);
    writer_release(&b);
    r = reader_of(t->got.data, t->got.len);
    read_u64(&r);
    code = read_i16(&r);
    len = read_i16(&r);
    read_bytes(&r, len > 0 ? (size_t)len : 0);
    answer = read_bytes(&r, read_u32(&r));
    lifetime_ms = read_i64(&r);
    if (r.failed)
        code = -1;
}

static void bare_say(struct bytes message)
{
    t->got.len = 0;
    write_u32(&w, (uint32_t)message.len);
    write_bytes(&w, message.data, message.len);
    send_all();
    code = t->got.len >= 4 ? 0 : -1;
    answer = (struct bytes){t->got.data + 4, code ? 0 : t->got.len - 4};
}

static bool kafka_is_served_now(void)
{
    ask_kafka(KAFKA_METADATA, 1, "\xFF\xFF\xFF\xFF", 4);
    return t->got.len > 0 && !t->closed;
}

/* ---- our own -------------------------------------------------------------------------
 */

static void native_ask(enum rpc_api api, const ProtobufCMessage *header)
{
    const unsigned before = t->got.len > 0 ? scene_heard(t).answers : 0;

    say(&w, api, 0, 9, header, 0);
    do {
        send_all();
    } while (!t->closed && scene_heard(t).answers == before);
    code = scene_heard(t).errors > 0 ? scene_heard(t).last_error : 0;
}

static void native_log_in(const char *mechanism, struct bytes message)
{
    Leat__LoginRequest q = LEAT__LOGIN_REQUEST__INIT;
    static Leat__LoginResponse *heard;

    q.mechanism = (char *)(uintptr_t)mechanism;
    q.message = (ProtobufCBinaryData){message.len, (uint8_t *)(uintptr_t)message.data};
    native_ask(RPC_LOGIN, &q.base);
    if (heard != NULL)
        leat__login_response__free_unpacked(heard, NULL);
    heard = NULL;
    if (code != 0)
        return;
    heard = leat__login_response__unpack(NULL, scene_heard(t).last_header.len,
                                         scene_heard(t).last_header.data);
    ck_assert_ptr_nonnull(heard);
    answer = (struct bytes){heard->message.data, heard->message.len};
    lifetime_ms = heard->done ? heard->lifetime_ms : -1;
}

static bool native_is_served(void)
{
    Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;

    native_ask(RPC_METADATA, &q.base);
    return code == 0 && !t->closed;
}

static void native_hello(void)
{
    say_hello(&w);
    send_all();
}

/* ---- mechanisms, whatever the language -----------------------------------------------
 */

struct language {
    void (*choose)(const char *mechanism);
    void (*say)(struct bytes message);
    bool (*is_served)(void);
};

static void choose_kafka(const char *mechanism)
{
    kafka_choose(1, mechanism);
}

static void choose_bare(const char *mechanism)
{
    kafka_choose(0, mechanism);
}

static const char *chosen; /* rides with the first message */

static void choose_native(const char *mechanism)
{
    if (t->got.len == 0)
        native_hello();
    chosen = mechanism;
}

static void say_native(struct bytes message)
{
    native_log_in(chosen, message);
    chosen = "";
}

static const struct language languages[] = {
    {choose_kafka, kafka_say, kafka_is_served_now},
    {choose_bare, bare_say, kafka_is_served_now},
    {choose_native, say_native, native_is_served},
};
enum { LANGUAGES = sizeof languages / sizeof languages[0] };

static bool plain(const struct language *l, const char *user, const char *password)
{
    uint8_t room[PLAIN_MESSAGE_MAX];
    struct writer m = writer_fixed(room, sizeof room);
    const struct plain p = {bytes_of(user), bytes_of(password)};

    ck_assert(!plain_write(&m, &p));
    l->choose("PLAIN");
    l->say((struct bytes){m.data, m.len});
    return code == 0 && !t->closed;
}

static bool scram(const struct language *l, const char *user, const char *password)
{
    static struct scram_client c;
    char room[1024];
    struct writer m = writer_fixed(room, sizeof room);
    struct scram_salted salted;

    l->choose("SCRAM-SHA-512");
    ck_assert(!scram_client_begin(&c, SCRAM_SHA_512, bytes_of(user), "nonce", &m));
    l->say((struct bytes){m.data, m.len});
    ck_assert_int_eq(code, 0);
    ck_assert(!scram_client_challenged(&c, answer));
    ck_assert(!scram_salt_password(c.hash, bytes_of(password), &c.salt, &salted));
    m.len = 0;
    ck_assert(!scram_client_prove(&c, &salted, &m));
    l->say((struct bytes){m.data, m.len});
    if (code != 0 || t->closed)
        return false;
    ck_assert(!scram_client_finish(&c, answer));
    return true;
}

static bool is_asked_by(const char *principal)
{
    return bytes_equal(fake_node(t->node)->who.principal, bytes_of(principal));
}

/* ---- the tests -----------------------------------------------------------------------
 */

START_TEST(who_logs_in_is_served)
{
    const struct language *l = &languages[_i % LANGUAGES];

    ck_assert(_i < LANGUAGES ? plain(l, "alice", "pencil") : scram(l, "alice", "pencil"));
    ck_assert(l->is_served());
    ck_assert(is_asked_by("User:alice"));
}
END_TEST

START_TEST(unknown_users_and_wrong_passwords_are_refused_alike)
{
    static const char *const wrong[][2] = {{"alice", "pen"}, {"bob", "pencil"}};
    const struct language *l = &languages[_i % LANGUAGES];
    int codes[2];

    for (size_t i = 0; i < 2; i++) {
        const int64_t from_ms = t->now.mono_ms;

        ck_assert(_i < LANGUAGES ? !plain(l, wrong[i][0], wrong[i][1])
                                 : !scram(l, wrong[i][0], wrong[i][1]));
        codes[i] = code;
        ck_assert_int_ge(t->now.mono_ms - from_ms, DELAY_MS);
        hear();
        ck_assert(t->closed);
        close(scene_connect(t));
    }
    ck_assert_int_eq(codes[0], codes[1]);
    ck_assert_int_eq(codes[0], l->say == bare_say ? -1 : 58);
}
END_TEST

START_TEST(nobody_is_served_before_that)
{
    const struct language *l = &languages[_i];
    size_t asked;

    if (l->say == say_native)
        native_hello();
    asked = fake_node(t->node)->asked;
    ck_assert(!l->is_served());
    ck_assert_uint_eq(fake_node(t->node)->asked, asked);
    hear();
    ck_assert(t->closed);
}
END_TEST

/* HELLO and ApiVersions come first, and say how to go on. */
START_TEST(greetings_are_answered)
{
    Leat__HelloResponse *hello;

    ask_kafka(KAFKA_API_VERSIONS, 0, "", 0);
    ck_assert_uint_gt(t->got.len, 0);
    close(scene_connect(t));
    native_hello();
    hello = leat__hello_response__unpack(NULL, scene_heard(t).last_header.len,
                                         scene_heard(t).last_header.data);
    ck_assert_uint_eq(hello->n_login, 3);
    ck_assert_str_eq(hello->login[0], "SCRAM-SHA-512");
    ck_assert_str_eq(hello->login[2], "PLAIN");
    leat__hello_response__free_unpacked(hello, NULL);
}
END_TEST

START_TEST(other_mechanisms_are_not_offered)
{
    kafka_choose(1, "GSSAPI");
    ck_assert_int_eq(code, 33);
    hear();
    ck_assert(t->closed);
    close(scene_connect(t));
    native_hello();
    native_log_in("GSSAPI", bytes_of("x"));
    ck_assert_int_eq(code, 33);
    hear();
    ck_assert(t->closed);
}
END_TEST

/* The second check of a password is none. */
START_TEST(good_passwords_are_remembered)
{
    struct password p = {.len = 6, .bytes = "pencil"};

    ck_assert(image_user_keys(&fake_node(t->node)->image.security, "alice", SCRAM_SHA_256,
                              &p.keys));
    ck_assert(!logins_remember(t->set.o.logins, "alice", &p));
    ck_assert(plain(&languages[0], "alice", "pencil"));
    ck_assert(logins_remember(t->set.o.logins, "alice", &p));
    ck_assert(!logins_remember(t->set.o.logins, "bob", &p));
    close(scene_connect(t));
    ck_assert(plain(&languages[0], "alice", "pencil"));
    p.keys.stored_key[0] ^= 1; /* another password since */
    ck_assert(!logins_remember(t->set.o.logins, "alice", &p));
}
END_TEST

/* A login has an end, and goes on if it is repeated in time; somebody else's does not. */
START_TEST(logins_are_renewed)
{
    const struct language *l = &languages[_i == 0 ? 0 : 2];

    fake_node_add_user(t->node, "bob", "pencil");
    ck_assert(!config_parse(&t->config, bytes_of("connections.max.reauth.ms = 10s\n"),
                            CONFIG_FROM_FILE, (char[160]){0}));
    ck_assert(plain(l, "alice", "pencil"));
    ck_assert_int_eq(lifetime_ms, 10000);
    for (int i = 0; i < 3; i++) {
        t->now.wall_ms += 9000;
        ck_assert(l->is_served());
        ck_assert(plain(l, "alice", "pencil"));
    }
    t->now.wall_ms += 9000;
    if (_i == 0) {
        t->now.wall_ms += 1000;
        ck_assert(!l->is_served());
    } else {
        ck_assert(!plain(l, "bob", "pencil"));
    }
    hear();
    ck_assert(t->closed);
}
END_TEST

/* Who is not known yet has little room, and little time. */
START_TEST(strangers_cost_little)
{
    uint8_t much[CONNECTION_GREETING_BYTES] = {0};

    ask_kafka(KAFKA_METADATA, 1, much, sizeof much);
    ck_assert(t->closed);
    close(scene_connect(t));
    kafka_choose(1, "SCRAM-SHA-256");
    ck_assert_int_eq(code, 0);
    scene_pass(t, CONNECTION_GREETING_MS);
    hear();
    ck_assert(t->closed);
}
END_TEST

/* A broker that has just started knows no users. Whoever comes then waits for a while,
 * and does not hear that the password is wrong. */
START_TEST(who_comes_early_waits)
{
    const struct language *l = &languages[_i];

    fake_node(t->node)->early = 5;
    ck_assert(plain(l, "alice", "pencil"));
    ck_assert(l->is_served());
    close(scene_connect(t));
    fake_node(t->node)->early = UINT_MAX;
    ck_assert(!plain(l, "alice", "pencil"));
    ck_assert_int_eq(code, l->say == say_native ? 1006 : -1);
}
END_TEST

START_TEST(a_queued_login_is_dropped_when_its_client_has_gone)
{
    static const char message[] = "\0\0\0\15\0alice\0pencil";
    const bool has_gone = _i;

    kafka_choose(0, "PLAIN");
    t->set.sessions->checking = SESSIONS_CHECKING_MAX;
    ck_assert(scene_send(t, message, sizeof message - 1));
    ck_assert(!TAILQ_EMPTY(&t->set.sessions->queued));
    if (has_gone)
        ck_assert_int_eq(shutdown(t->peer, SHUT_WR), 0);
    scene_pass(t, CLIENT_HALF_CLOSED_MS);
    t->set.sessions->checking = 0;
    hear();
    ck_assert_int_eq(t->closed, has_gone);
    ck_assert_uint_eq(metric_get(&t->metrics, METRIC_LOGINS), !has_gone);
}
END_TEST

/* Whoever cannot wait for the check of his password has lost, and nothing else is. */
START_TEST(impatience_is_refused)
{
    const char *message = "\0alice\0pencil";
    Leat__LoginRequest q = LEAT__LOGIN_REQUEST__INIT;

    native_hello();
    q.message = (ProtobufCBinaryData){13, (uint8_t *)(uintptr_t)message};
    q.mechanism = (char *)(uintptr_t) "PLAIN";
    for (uint32_t i = 0; i < 3; i++) {
        say(&w, RPC_LOGIN, 0, 10 + i, &q.base, 0);
        q.mechanism = (char *)(uintptr_t) "";
    }
    send_all();
    for (int i = 0; i < PATIENCE_MS && !t->closed; i++)
        hear();
    ck_assert(t->closed);
}
END_TEST

/* Logins, renewals and other requests are sent together, while passwords are checked. */
START_TEST(logins_in_any_order_end_in_an_answer_or_a_refusal)
{
    static const char *const mechanisms[] = {"PLAIN", "PLAIN", "", "SCRAM-SHA-256"};
    static const struct bytes messages[] = {{(const uint8_t *)"\0alice\0new", 10},
                                            {(const uint8_t *)"\0alice\0new", 10},
                                            {(const uint8_t *)"\0alice\0bad", 10},
                                            {(const uint8_t *)"n,,n=alice,r=abc", 16}};
    const Leat__MetadataRequest other = LEAT__METADATA_REQUEST__INIT;
    Leat__LoginRequest q = LEAT__LOGIN_REQUEST__INIT;
    struct prng random;
    unsigned before;

    prng_init(&random, (uint64_t)_i);
    ck_assert(plain(&languages[2], "alice", "pencil"));
    fake_node_add_user(t->node, "alice", "new"); /* it is not in the cache */
    before = scene_heard(t).answers;
    for (uint32_t n = 0; n < 3; n++) {
        const struct bytes message = messages[_i == 0 ? 0 : prng_below(&random, 4)];

        q.mechanism = (char *)(uintptr_t)mechanisms[_i == 0 ? 0 : prng_below(&random, 4)];
        q.message =
            (ProtobufCBinaryData){message.len, (uint8_t *)(uintptr_t)message.data};
        if (_i > 0 && prng_below(&random, 5) == 0)
            say(&w, RPC_METADATA, 0, 10 + n, &other.base, 0);
        else
            say(&w, RPC_LOGIN, 0, 10 + n, &q.base, 0);
    }
    send_all();
    for (int i = 0; i < PATIENCE_MS && !t->closed && scene_heard(t).answers < before + 3;
         i++)
        hear();
    ck_assert(t->closed || scene_heard(t).answers == before + 3);
}
END_TEST

/* The user is removed (0), created again besides (1), or gets another password (2). */
START_TEST(a_removed_user_loses_the_connection)
{
    struct image *image = &fake_node(t->node)->image;

    ck_assert(scram(&languages[0], "alice", "pencil"));
    for (int32_t hash = 1; _i < 2 && hash <= USER_HASHES; hash++) {
        Leat__Metadata__UserKeys keys = LEAT__METADATA__USER_KEYS__INIT;

        keys.user = (char *)(uintptr_t) "alice";
        keys.hash = hash;
        keys.removed = true;
        ck_assert(!image_apply_user_keys(&image->security, image->applied++, &keys));
    }
    if (_i > 0)
        fake_node_add_user(t->node, "alice", "new");
    t->now.mono_ms += 1000;
    scene_read(t);
    ck_assert_int_eq(kafka_is_served_now(), _i == 2);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, who_logs_in_is_served, 0, 2 * LANGUAGES);
    tcase_add_loop_test(tc, unknown_users_and_wrong_passwords_are_refused_alike, 0,
                        2 * LANGUAGES);
    tcase_add_loop_test(tc, nobody_is_served_before_that, 0, LANGUAGES);
    tcase_add_test(tc, greetings_are_answered);
    tcase_add_test(tc, other_mechanisms_are_not_offered);
    tcase_add_test(tc, good_passwords_are_remembered);
    tcase_add_loop_test(tc, logins_are_renewed, 0, 2);
    tcase_add_test(tc, strangers_cost_little);
    tcase_add_loop_test(tc, who_comes_early_waits, 0, LANGUAGES);
    tcase_add_loop_test(tc, a_queued_login_is_dropped_when_its_client_has_gone, 0, 2);
    tcase_add_test(tc, impatience_is_refused);
    tcase_add_loop_test(tc, logins_in_any_order_end_in_an_answer_or_a_refusal, 0, 24);
    tcase_add_loop_test(tc, a_removed_user_loses_the_connection, 0, 3);
}
