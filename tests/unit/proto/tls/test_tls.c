/* SPDX-License-Identifier: Apache-2.0
 *
 * Two ends of a connection with nothing between them but buffers: what they say to each
 * other, and why they do not. */
#include "proto/tls/tls.h"

#include "proto/base/prng.h"
#include "proto/tls/inner.h"
#include "tests/support/identity.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DAY_S = 24 * 60 * 60, ROOM = 5000, TURNS_MAX = 10 * 1000 * 1000 };
static const int64_t now_ms = IDENTITY_NOW * 1000LL;

static struct identity *root, *stranger, *broker, *app;

/* ---- the scene ---- */

struct end {
    struct tls *tls;
    struct writer heard;
    enum status status; /* of the last call */
};

struct scene {
    struct tls_context *server_context, *client_context;
    struct end server, client;
};

static void set_up(void)
{
    root = identity_new(NULL, .cn = "root", .is_authority = true);
    stranger = identity_new(NULL, .cn = "stranger", .is_authority = true);
    broker = identity_new(root, .cn = "broker",
                          .names = "DNS:broker-1,DNS:*.leat.test,IP:127.0.0.1,IP:::1");
    app = identity_new(root, .cn = "app", .ou = "Orders, EU", .o = "J\u00fcrgen & Co");
}

static void tear_down(void)
{
    identity_free(root);
    identity_free(stranger);
    identity_free(broker);
    identity_free(app);
}

static struct tls_context *context_of(enum tls_side side, const struct tls_settings *s)
{
    struct tls_context *c;
    char why[TLS_WHY];

    ck_assert_msg(!tls_context_new(&c, side, s, now_ms, why), "%s", why);
    return c;
}

static struct tls_settings server_settings(void)
{
    return (struct tls_settings){.chain = broker->certificate, .key = broker->key};
}

static struct tls_settings client_settings(void)
{
    return (struct tls_settings){.trust = root->certificate};
}

static void connect_at(struct scene *s, const char *host, const struct tls_ticket *ticket,
                       int64_t wall_ms)
{
    s->server = (struct end){.heard = writer_growing()};
    s->client = (struct end){.heard = writer_growing()};
    ck_assert(!tls_new(&s->server.tls, s->server_context, NULL, NULL, wall_ms));
    ck_assert(!tls_new(&s->client.tls, s->client_context, host, ticket, wall_ms));
}

static void disconnect(struct scene *s)
{
    tls_free(s->server.tls);
    tls_free(s->client.tls);
    writer_release(&s->server.heard);
    writer_release(&s->client.heard);
}

static struct scene scene_of(struct tls_settings server, struct tls_settings client)
{
    struct scene s = {.server_context = context_of(TLS_SERVER, &server),
                      .client_context = context_of(TLS_CLIENT, &client)};

    connect_at(&s, "broker-1", NULL, now_ms);
    return s;
}

static void scene_end(struct scene *s)
{
    disconnect(s);
    tls_context_unref(s->server_context);
    tls_context_unref(s->client_context);
}

/* ---- carrying bytes ---- */

static void hear(struct end *e, struct bytes in)
{
    uint8_t room[ROOM];
    size_t len;

    do {
        e->status = tls_read(e->tls, &in, room, sizeof room, &len);
        write_bytes(&e->heard, room, len);
    } while (!e->status && len == sizeof room);
    ck_assert(e->status || in.len == 0);
}

/* At most `most` bytes of what one has to send reach the other; false: there were none.
 */
static bool carry(struct end *from, struct end *to, size_t most)
{
    struct bytes out = tls_output(from->tls);
    uint8_t *exact;

    if (out.len == 0)
        return false;
    if (out.len > most)
        out.len = most;
    exact = malloc(out.len);
    memcpy(exact, out.data, out.len);
    tls_sent(from->tls, out.len);
    if (!to->status)
        hear(to, (struct bytes){exact, out.len});
    free(exact);
    return true;
}

/* Until both are silent. */
static void settle(struct scene *s)
{
    bool more = true;

    while (more) {
        more = carry(&s->client, &s->server, SIZE_MAX);
        more = carry(&s->server, &s->client, SIZE_MAX) || more;
    }
}

static void say(struct end *e, const char *text)
{
    size_t taken;

    ck_assert(!tls_write(e->tls, text, strlen(text), &taken));
    ck_assert_uint_eq(taken, strlen(text));
}

static void expect_heard(struct end *e, const char *text)
{
    ck_assert_msg(e->heard.len == strlen(text) &&
                      memcmp(e->heard.data, text, strlen(text)) == 0,
                  "%.*s instead of %s; %s", (int)e->heard.len, (char *)e->heard.data,
                  text, tls_why(e->tls));
    e->heard.len = 0;
}

/* ---- talking ---- */

static void set_version(struct scene *s, int version)
{
    SSL_CTX_set_max_proto_version(s->client_context->ssl, version);
    disconnect(s);
    connect_at(s, "broker-1", NULL, now_ms);
}

START_TEST(both_hear_what_the_other_said)
{
    static const struct {
        int version;
        const char *name;
    } rows[] = {{TLS1_2_VERSION, "TLSv1.2"}, {TLS1_3_VERSION, "TLSv1.3"}};

    for (size_t i = 0; i < 2; i++) {
        struct scene s = scene_of(server_settings(), client_settings());

        set_version(&s, rows[i].version);
        ck_assert(!tls_is_ready(s.client.tls));
        settle(&s);
        ck_assert(tls_is_ready(s.client.tls) && tls_is_ready(s.server.tls));
        ck_assert_str_eq(tls_version(s.client.tls), rows[i].name);
        say(&s.client, "who leads orders/0?");
        say(&s.server, "hello");
        settle(&s);
        expect_heard(&s.server, "who leads orders/0?");
        expect_heard(&s.client, "hello");
        scene_end(&s);
    }
}
END_TEST

/* What is to be said in one direction: a stream that a seed makes. */
struct speech {
    uint8_t *data;
    size_t len, said;
};

static struct speech speech_new(uint64_t seed, size_t len)
{
    struct speech sp = {.data = malloc(len), .len = len};
    struct prng p;

    prng_init(&p, seed);
    for (size_t i = 0; i < len; i++)
        sp.data[i] = (uint8_t)prng_below(&p, 256);
    return sp;
}

static void go_on(struct speech *sp, struct end *e, size_t most)
{
    const size_t left = sp->len - sp->said;
    size_t taken;

    ck_assert(!tls_write(e->tls, sp->data + sp->said, left < most ? left : most, &taken));
    sp->said += taken;
    /* However much there is to say, little is held. */
    ck_assert_uint_le(tls_output(e->tls).len, TLS_OUTPUT + TLS_OUTPUT / 8);
}

static void expect_speech(struct speech *sp, const struct end *e)
{
    ck_assert_uint_eq(e->heard.len, sp->len);
    ck_assert(memcmp(e->heard.data, sp->data, sp->len) == 0);
    free(sp->data);
}

START_TEST(pieces_of_any_size_do)
{
    static const size_t pieces[] = {1, 7, 1000, 16384, 16406, 100 * 1000};

    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        struct scene s = scene_of(server_settings(), client_settings());
        const size_t piece = pieces[i], len = piece < 1000 ? 20 * 1000 : 300 * 1000;
        struct speech question = speech_new(1, len), answer = speech_new(2, len);
        int turns = 0;

        while (s.server.heard.len < len || s.client.heard.len < len) {
            ck_assert_int_lt(turns++, TURNS_MAX);
            go_on(&question, &s.client, piece);
            go_on(&answer, &s.server, piece);
            carry(&s.client, &s.server, piece);
            carry(&s.server, &s.client, piece);
        }
        expect_speech(&question, &s.server);
        expect_speech(&answer, &s.client);
        scene_end(&s);
    }
}
END_TEST

/* As the header promises: room for what arrived and one record more is always enough. */
START_TEST(a_known_room_takes_all)
{
    struct scene s = scene_of(server_settings(), client_settings());
    struct speech sp = speech_new(3, 500 * 1000);
    uint8_t *room = malloc(9000 + TLS_RECORD);
    struct prng p;
    size_t heard = 0;

    prng_init(&p, 4);
    settle(&s);
    while (heard < sp.len) {
        struct bytes out, in;
        size_t len;

        go_on(&sp, &s.client, sp.len);
        out = tls_output(s.client.tls);
        in = (struct bytes){out.data, 1 + prng_below(&p, 9000)};
        in.len = in.len < out.len ? in.len : out.len;
        out.len = in.len;
        ck_assert(!tls_read(s.server.tls, &in, room, in.len + TLS_RECORD, &len));
        ck_assert_uint_eq(in.len, 0);
        ck_assert(memcmp(room, sp.data + heard, len) == 0);
        heard += len;
        tls_sent(s.client.tls, out.len);
    }
    free(room);
    free(sp.data);
    scene_end(&s);
}
END_TEST

START_TEST(each_side_may_say_goodbye)
{
    struct scene s = scene_of(server_settings(), client_settings());
    size_t taken;

    settle(&s);
    say(&s.client, "last words");
    tls_close(s.client.tls);
    ck_assert_int_eq(tls_write(s.client.tls, "x", 1, &taken), STATUS_CLOSED);
    settle(&s);
    expect_heard(&s.server, "last words");
    ck_assert_int_eq(s.server.status, STATUS_CLOSED);
    ck_assert_int_eq(tls_end(s.server.tls), STATUS_CLOSED);
    /* What was asked is still answered. */
    say(&s.server, "answer");
    settle(&s);
    expect_heard(&s.client, "answer");
    scene_end(&s);
}
END_TEST

START_TEST(a_handshake_that_breaks_off_has_a_reason)
{
    struct scene s = scene_of(server_settings(), client_settings());

    ck_assert_int_eq(tls_end(s.client.tls), STATUS_PROTOCOL);
    ck_assert_ptr_nonnull(strstr(tls_why(s.client.tls), "may not speak TLS"));
    ck_assert_int_eq(tls_end(s.server.tls), STATUS_PROTOCOL);
    scene_end(&s);
}
END_TEST

/* ---- refusals ---- */

static void expect_end(struct end *e, const char *text)
{
    ck_assert_int_eq(e->status, STATUS_PROTOCOL);
    ck_assert_msg(strstr(tls_why(e->tls), text) != NULL, "'%s' instead of '%s'",
                  tls_why(e->tls), text);
}

/* What client and server say after a handshake that fails. */
static void expect_refusal(struct scene s, const char *client, const char *server)
{
    settle(&s);
    expect_end(&s.client, client);
    expect_end(&s.server, server);
    scene_end(&s);
}

START_TEST(servers_are_checked)
{
    struct tls_settings trusts_others = {.trust = stranger->certificate};
    static const char *const wrong[] = {"broker-2", "127.0.0.2", "a.b.leat.test", "::2"};
    static const char *const right[] = {"broker-1", "BROKER-1", "127.0.0.1",
                                        "a.leat.test", "::1"};
    struct scene s;

    expect_refusal(scene_of(server_settings(), trusts_others),
                   "the server's certificate was not signed by a CA in "
                   "ssl.truststore.certificates",
                   "does not trust the CA that signed our certificate");

    s = scene_of(server_settings(), client_settings());
    for (size_t i = 0; i < sizeof right / sizeof right[0]; i++) {
        disconnect(&s);
        connect_at(&s, right[i], NULL, now_ms);
        settle(&s);
        ck_assert_msg(tls_is_ready(s.client.tls), "%s: %s", right[i],
                      tls_why(s.client.tls));
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        disconnect(&s);
        connect_at(&s, wrong[i], NULL, now_ms);
        settle(&s);
        expect_end(&s.client, "the server's certificate is not for ");
        ck_assert_ptr_nonnull(strstr(tls_why(s.client.tls), wrong[i]));
        expect_end(&s.server, "the peer does not accept our certificate");
    }
    disconnect(&s);
    connect_at(&s, "broker-1", NULL, now_ms + 31LL * DAY_S * 1000);
    settle(&s);
    expect_end(&s.client, "the server's certificate has expired");
    expect_end(&s.server, "our certificate has expired");
    disconnect(&s);
    connect_at(&s, "broker-1", NULL, now_ms - 2LL * DAY_S * 1000);
    settle(&s);
    expect_end(&s.client, "the server's certificate is not valid yet");
    scene_end(&s);
}
END_TEST

START_TEST(names_may_be_left_unchecked)
{
    struct tls_settings any = client_settings();
    struct scene s;

    any.any_host = true;
    s = scene_of(server_settings(), any);
    disconnect(&s);
    connect_at(&s, "elsewhere", NULL, now_ms);
    settle(&s);
    ck_assert(tls_is_ready(s.client.tls) && tls_is_ready(s.server.tls));
    scene_end(&s);
}
END_TEST

static struct tls_settings asking(enum tls_client_auth auth)
{
    struct tls_settings s = server_settings();

    s.trust = root->certificate;
    s.client_auth = auth;
    return s;
}

static struct tls_settings showing(const struct identity *i)
{
    struct tls_settings s = client_settings();

    s.chain = i->certificate;
    s.key = i->key;
    return s;
}

START_TEST(clients_are_checked)
{
    struct identity *other = identity_new(stranger, .cn = "app");
    struct identity *server = identity_new(root, .cn = "app", .usage = "serverAuth");
    struct scene s;

    expect_refusal(scene_of(asking(TLS_CLIENT_AUTH_REQUIRED), client_settings()),
                   "the server requires a certificate: set ssl.keystore",
                   "the client has no certificate");
    expect_refusal(scene_of(asking(TLS_CLIENT_AUTH_REQUIRED), showing(other)),
                   "does not trust the CA that signed our certificate",
                   "the client's certificate was not signed by a CA");
    expect_refusal(scene_of(asking(TLS_CLIENT_AUTH_REQUESTED), showing(other)),
                   "does not trust the CA that signed our certificate",
                   "the client's certificate was not signed by a CA");
    expect_refusal(scene_of(asking(TLS_CLIENT_AUTH_REQUIRED), showing(server)),
                   "the peer does not accept our certificate",
                   "the client's certificate is not valid for this side");

    s = scene_of(asking(TLS_CLIENT_AUTH_REQUESTED), client_settings());
    settle(&s);
    ck_assert(tls_is_ready(s.server.tls) && !s.client.status);
    scene_end(&s);
    identity_free(other);
    identity_free(server);
}
END_TEST

START_TEST(clients_have_a_name)
{
    struct scene s = scene_of(asking(TLS_CLIENT_AUTH_REQUIRED), showing(app));
    struct writer name = writer_growing();

    settle(&s);
    ck_assert(tls_subject(s.server.tls, SUBJECT_KAFKA, &name));
    write_u8(&name, 0);
    ck_assert_str_eq((char *)name.data, "CN=app,OU=Orders\\, EU,O=J\u00fcrgen & Co,C=DE");
    name.len = 0;
    scene_end(&s);

    s = scene_of(server_settings(), showing(app));
    settle(&s);
    ck_assert(!tls_subject(s.server.tls, SUBJECT_KAFKA, &name));
    scene_end(&s);
    writer_release(&name);
}
END_TEST

START_TEST(old_versions_are_refused)
{
    struct scene s = scene_of(server_settings(), client_settings());

    /* As clients were ten years ago. */
    SSL_CTX_set_security_level(s.client_context->ssl, 0);
    SSL_CTX_set_min_proto_version(s.client_context->ssl, TLS1_VERSION);
    set_version(&s, TLS1_1_VERSION);
    expect_refusal(s, "no TLS version in common", "no TLS version in common");
}
END_TEST

START_TEST(what_is_not_tls_is_named)
{
    static const struct {
        const char first[12];
        enum tls_side to;
        const char *why;
    } rows[] = {
        {"GET / HTTP/", TLS_SERVER, "the client speaks HTTP"},
        {"\0\0\0\x20\0\x12\0\x03\0\0\0", TLS_SERVER, "the client uses plaintext"},
        {"LEAT\0\x01\r\n\0\0\0", TLS_SERVER, "the client uses plaintext"},
        {"\x16\x03\x01\x02\x00\x02\0\0\x10\0\0", TLS_SERVER,
         "not begin with a ClientHello"},
        {"\x16\x03\x01\x02\x00\x01\x01\0\0\0\0", TLS_SERVER,
         "not begin with a ClientHello"},
        {"\x16\x03\x01\x00\x01\x01\x16\x03\x01\0\0", TLS_SERVER,
         "not begin with a ClientHello"},
        {"HTTP/1.1 40", TLS_CLIENT, "the server uses plaintext"},
        {"\0\0\0\x20\0\0\0\0\0\0\0", TLS_CLIENT, "the server uses plaintext"},
    };

    struct scene s = scene_of(server_settings(), client_settings());

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        for (size_t piece = 1; piece <= 11; piece++) {
            struct end *e = rows[i].to == TLS_SERVER ? &s.server : &s.client;

            for (size_t at = 0; at < 11 && !e->status; at += piece)
                hear(e, (struct bytes){(const uint8_t *)rows[i].first + at,
                                       at + piece <= 11 ? piece : 11 - at});
            expect_end(e, rows[i].why);
            disconnect(&s);
            connect_at(&s, "broker-1", NULL, now_ms);
        }
    scene_end(&s);
}
END_TEST

START_TEST(damage_ends_the_connection)
{
    struct scene s = scene_of(server_settings(), client_settings());
    uint8_t record[100];
    struct bytes out;

    settle(&s);
    say(&s.client, "a record");
    out = tls_output(s.client.tls);
    ck_assert_uint_lt(out.len, sizeof record);
    memcpy(record, out.data, out.len);
    record[out.len - 1] ^= 1;
    hear(&s.server, (struct bytes){record, out.len});
    expect_end(&s.server, "a TLS record was corrupted in transit");
    ck_assert_uint_eq(s.server.heard.len, 0);
    tls_sent(s.client.tls, out.len);
    settle(&s);
    expect_end(&s.client, "a TLS record was corrupted in transit");
    scene_end(&s);
}
END_TEST

/* A peer that makes us answer and reads nothing. */
START_TEST(answers_do_not_pile_up)
{
    struct scene s = scene_of(server_settings(), client_settings());

    settle(&s);
    for (int i = 0; i < 100 * 1000 && !s.server.status; i++) {
        ck_assert(SSL_key_update(s.client.tls->ssl, SSL_KEY_UPDATE_REQUESTED));
        say(&s.client, "x");
        carry(&s.client, &s.server, SIZE_MAX);
        ck_assert_uint_le(tls_output(s.server.tls).len, 2 * TLS_OUTPUT);
    }
    ck_assert_int_eq(s.server.status, STATUS_PROTOCOL);
    scene_end(&s);
}
END_TEST

/* ---- contexts that come and go ---- */

START_TEST(live_connections_keep_their_certificate)
{
    struct identity *renewed =
        identity_new(stranger, .cn = "broker", .names = "DNS:broker-1");
    struct tls_settings next = {.chain = renewed->certificate, .key = renewed->key};
    struct scene s = scene_of(server_settings(), client_settings());
    struct scene late;

    settle(&s);
    tls_context_unref(s.server_context);
    s.server_context = context_of(TLS_SERVER, &next);

    say(&s.client, "still here");
    settle(&s);
    expect_heard(&s.server, "still here");

    late = (struct scene){.server_context = tls_context_ref(s.server_context),
                          .client_context = tls_context_ref(s.client_context)};
    connect_at(&late, "broker-1", NULL, now_ms);
    settle(&late);
    expect_end(&late.client, "was not signed by a CA");
    scene_end(&late);
    scene_end(&s);
    identity_free(renewed);
}
END_TEST

static void replace(struct tls_context **c, struct tls_context *by)
{
    tls_context_unref(*c);
    *c = by;
}

static struct tls_ticket *ticket_of(struct scene *s)
{
    struct tls_ticket *k;

    settle(s);
    ck_assert_msg(tls_is_ready(s->client.tls), "%s", tls_why(s->client.tls));
    k = tls_ticket(s->client.tls);
    ck_assert_ptr_nonnull(k);
    disconnect(s);
    return k;
}

static bool comes_back(struct scene *s, const struct tls_ticket *k, int64_t wall_ms)
{
    connect_at(s, "broker-1", k, wall_ms);
    settle(s);
    return tls_is_resumed(s->server.tls) && tls_is_resumed(s->client.tls);
}

START_TEST(tickets_are_good_for_twins)
{
    struct tls_settings server = asking(TLS_CLIENT_AUTH_REQUIRED);
    struct scene s = scene_of(server, showing(app));
    struct tls_ticket *k = ticket_of(&s);
    struct writer name = writer_growing();
    struct tls_context *twin;

    ck_assert(!tls_context_twin(&twin, s.server_context));
    replace(&s.server_context, twin);
    ck_assert(!tls_context_twin(&twin, s.client_context));
    replace(&s.client_context, twin);
    ck_assert(comes_back(&s, k, now_ms));
    ck_assert(tls_subject(s.server.tls, SUBJECT_KAFKA,
                          &name)); /* it is still known who that is */
    ck_assert_uint_gt(name.len, 0);
    disconnect(&s);

    /* Another certificate or another list of authorities: everything is said again. */
    replace(&s.server_context, context_of(TLS_SERVER, &server));
    ck_assert(!comes_back(&s, k, now_ms));
    ck_assert(tls_is_ready(s.server.tls));
    scene_end(&s);
    tls_ticket_free(k);
    writer_release(&name);
}
END_TEST

/* A listener that asks nobody for a certificate opens no door of one that does. */
START_TEST(tickets_lead_past_no_certificate)
{
    struct tls_settings server = server_settings();
    struct scene s;
    struct tls_ticket *k;

    server.trust = root->certificate;
    s = scene_of(server, client_settings());
    ck_assert(tls_ask_client(s.server.tls, TLS_CLIENT_AUTH_NONE));
    k = ticket_of(&s);
    for (int auth = TLS_CLIENT_AUTH_REQUIRED; auth >= TLS_CLIENT_AUTH_NONE; auth--) {
        connect_at(&s, "broker-1", k, now_ms);
        ck_assert(tls_ask_client(s.server.tls, (enum tls_client_auth)auth));
        settle(&s);
        ck_assert_int_eq(tls_is_ready(s.server.tls), auth != TLS_CLIENT_AUTH_REQUIRED);
        ck_assert_int_eq(tls_is_resumed(s.server.tls), auth == TLS_CLIENT_AUTH_NONE);
        disconnect(&s);
    }
    tls_ticket_free(k);
    connect_at(&s, "broker-1", NULL, now_ms);
    scene_end(&s);
}
END_TEST

START_TEST(tickets_end_with_the_certificate)
{
    struct identity *brief = identity_new(root, .cn = "app", .to_s = IDENTITY_NOW + 60);
    struct scene s = scene_of(asking(TLS_CLIENT_AUTH_REQUIRED), showing(brief));
    struct tls_ticket *k = ticket_of(&s);

    ck_assert(comes_back(&s, k, now_ms + 59 * 1000));
    disconnect(&s);
    ck_assert(!comes_back(&s, k, now_ms + 61 * 1000));
    expect_end(&s.server, "the client's certificate has expired");
    scene_end(&s);
    tls_ticket_free(k);
    identity_free(brief);
}
END_TEST

START_TEST(tickets_are_for_one_server)
{
    struct scene s = scene_of(server_settings(), client_settings());
    struct tls_ticket *k = ticket_of(&s);

    connect_at(&s, "127.0.0.1", k, now_ms);
    settle(&s);
    ck_assert(tls_is_ready(s.client.tls) && !tls_is_resumed(s.client.tls));
    scene_end(&s);
    tls_ticket_free(k);
}
END_TEST

/* Whether a twin of a server with these settings accepts the client. */
static bool accepts(struct tls_settings server, struct tls_settings client)
{
    struct scene s = scene_of(server, client);
    struct tls_context *twin;
    bool is_ready;

    disconnect(&s);
    ck_assert(!tls_context_twin(&twin, s.server_context));
    replace(&s.server_context, twin);
    connect_at(&s, "broker-1", NULL, now_ms);
    settle(&s);
    is_ready = tls_is_ready(s.server.tls);
    scene_end(&s);
    return is_ready;
}

START_TEST(revoked_certificates_are_refused)
{
    struct identity *other = identity_new(root, .cn = "other");
    struct identity *foreign = identity_new(stranger, .cn = "foreign");
    struct tls_settings server = asking(TLS_CLIENT_AUTH_REQUIRED);
    char trust[8192];

    /* An outdated list still revokes, and refuses nobody else. Nor does a missing one. */
    for (int days = -1; days <= 1; days += 2) {
        char *crl = identity_crl(root, app, IDENTITY_NOW + days * DAY_S);

        snprintf(trust, sizeof trust, "%s%s%s", root->certificate, crl,
                 stranger->certificate);
        server.trust = trust;
        expect_refusal(scene_of(server, showing(app)), "our certificate was revoked",
                       "the client's certificate was revoked");
        ck_assert(!accepts(server, showing(app)));
        ck_assert(accepts(server, showing(other)));
        ck_assert(accepts(server, showing(foreign)));
        free(crl);
    }
    identity_free(other);
    identity_free(foreign);
}
END_TEST

START_TEST(revoked_issuers_and_servers_are_refused)
{
    struct identity *middle = identity_new(root, .cn = "middle", .is_authority = true);
    struct identity *leaf = identity_new(middle, .cn = "leaf");
    char *lists[] = {identity_crl(root, middle, IDENTITY_NOW + DAY_S),
                     identity_crl(root, broker, IDENTITY_NOW + DAY_S),
                     identity_crl(stranger, app, IDENTITY_NOW + DAY_S)};
    struct tls_settings server = asking(TLS_CLIENT_AUTH_REQUIRED), client = showing(leaf);
    struct tls_context *newer;
    struct scene s;
    char chain[4096];

    snprintf(chain, sizeof chain, "%s%s", leaf->certificate, middle->certificate);
    client.chain = chain;
    s = scene_of(server, client);
    settle(&s);
    server.crl = lists[0];
    newer = context_of(TLS_SERVER, &server);
    ck_assert(!tls_peer_is_revoked(s.server.tls, s.server_context));
    ck_assert(tls_peer_is_revoked(s.server.tls, newer));
    tls_context_unref(newer);
    scene_end(&s);
    ck_assert(!accepts(server, client));

    client = client_settings();
    client.crl = lists[1];
    expect_refusal(scene_of(server_settings(), client),
                   "the server's certificate was revoked", "our certificate was revoked");

    server.crl = lists[2]; /* the same serial number, but of another authority */
    ck_assert(accepts(server, showing(app)));
    for (size_t i = 0; i < 3; i++)
        free(lists[i]);
    identity_free(middle);
    identity_free(leaf);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_unchecked_fixture(tc, set_up, tear_down);
    tcase_add_test(tc, both_hear_what_the_other_said);
    tcase_add_test(tc, pieces_of_any_size_do);
    tcase_add_test(tc, a_known_room_takes_all);
    tcase_add_test(tc, each_side_may_say_goodbye);
    tcase_add_test(tc, a_handshake_that_breaks_off_has_a_reason);
    tcase_add_test(tc, servers_are_checked);
    tcase_add_test(tc, names_may_be_left_unchecked);
    tcase_add_test(tc, clients_are_checked);
    tcase_add_test(tc, clients_have_a_name);
    tcase_add_test(tc, old_versions_are_refused);
    tcase_add_test(tc, what_is_not_tls_is_named);
    tcase_add_test(tc, damage_ends_the_connection);
    tcase_add_test(tc, answers_do_not_pile_up);
    tcase_add_test(tc, live_connections_keep_their_certificate);
    tcase_add_test(tc, tickets_are_good_for_twins);
    tcase_add_test(tc, tickets_lead_past_no_certificate);
    tcase_add_test(tc, tickets_end_with_the_certificate);
    tcase_add_test(tc, tickets_are_for_one_server);
    tcase_add_test(tc, revoked_certificates_are_refused);
    tcase_add_test(tc, revoked_issuers_and_servers_are_refused);
}
