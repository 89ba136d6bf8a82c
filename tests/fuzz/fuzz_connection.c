/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection as the broker hears it, from its first byte on: which language it speaks,
 * the heads of frames, requests into the door. With an odd first byte the rest is cut
 * into Kafka's frames, each behind one byte that tells how long it is, so that heads are
 * right more often. Behind the door is a node that answers anything; if the first byte
 * has its second bit, whoever wants to be served has to log in. With its third bit the
 * port speaks TLS, and the rest changes what an honest client says first: a 0 leaves its
 * byte as it is. */
#include "broker/io/net/certificates.h"
#include "proto/base/check.h"
#include "proto/kafka/messages.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/identity.h"
#include "tests/unit/broker/io/scene.h"

#include <check.h>
#include <stdlib.h>
#include <unistd.h>

/* The scene is one of unit tests, and nobody runs these here. */
void _mark_point(const char *file, int line)
{
    (void)file;
    (void)line;
}

void _ck_assert_failed(const char *file, int line, const char *expr, const char *msg, ...)
{
    (void)msg;
    check_failed(file, line, "scene", expr);
    abort();
}

static void frames_of(struct reader *in, struct writer *out)
{
    while (reader_left(in) > 0) {
        size_t len = read_u8(in);
        struct bytes body;

        len = len < reader_left(in) ? len : reader_left(in);
        body = read_bytes(in, len);
        write_u32(out, (uint32_t)len);
        write_bytes(out, body.data, body.len);
    }
}

/* ---- encrypted -----------------------------------------------------------------------
 */

static const int64_t now_ms = IDENTITY_NOW * 1000LL;
static struct certificates *certificates;
static struct tls_context *honest;

static void set(struct config *c, const char *key, const char *value)
{
    char why[160];

    CHECK(!config_set(c, bytes_of(key), value, CONFIG_FROM_FLAG, why));
}

/* Once: keys take time. */
static void make_certificates(void)
{
    static struct config config;
    struct identity *root = identity_new(NULL, .cn = "root", .is_authority = true);
    const struct tls_settings client = {.trust = root->certificate};
    char why[TLS_WHY];

    config_init(&config);
    set(&config, "tls", "optional");
    set(&config, "ssl.keystore.certificate.chain", root->certificate);
    set(&config, "ssl.keystore.key", root->key);
    CHECK(!certificates_new(&certificates, &config, 1, now_ms, why));
    CHECK(!tls_context_new(&honest, TLS_CLIENT, &client, now_ms, why));
    identity_free(root);
}

static void speak_tls(struct scene *t, struct writer *said)
{
    struct bytes hello;
    struct tls *tls;

    if (certificates == NULL)
        make_certificates();
    set(&t->config, "tls", "optional");
    t->now.wall_ms = now_ms;
    t->set.o.certificates = certificates;
    CHECK(!tls_new(&tls, honest, "a", NULL, now_ms));
    hello = tls_output(tls);
    for (size_t i = 0; i < hello.len; i++)
        if (i < said->len)
            said->data[i] ^= hello.data[i];
        else
            write_u8(said, hello.data[i]);
    tls_free(tls);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct writer said = writer_growing();
    struct scene *t;

    if (size < 2)
        return 0;
    if (data[0] % 2 == 1) {
        struct reader r = reader_of(data + 1, size - 1);

        frames_of(&r, &said);
    } else {
        write_bytes(&said, data + 1, size - 1);
    }
    t = scene_start("1MiB", "16MiB");
    if (data[0] & 2) {
        scene_want_login(t,
                         "login = PLAIN,SCRAM-SHA-256\nlogin.plain.without.tls = true\n"
                         "connection.failed.authentication.delay.ms = 0\n");
        close(scene_connect(t));
    }
    if (data[0] & 4)
        speak_tls(t, &said);
    scene_send(t, said.data, said.len);
    scene_read(t);
    scene_stop(t);
    writer_release(&said);
    return 0;
}

/* ApiVersions and Metadata, in a version with tags and in one without. */
static void seed_kafka(struct writer *out)
{
    static const struct {
        int16_t key, version;
        const char *body;
        size_t len;
    } rows[] = {{KAFKA_API_VERSIONS, 3,
                 "\x00\x04odd\x02"
                 "1\x00",
                 8},
                {KAFKA_METADATA, 1, "\xFF\xFF\xFF\xFF", 4},
                {KAFKA_METADATA, 9, "\x00\x00\x01\x00\x00\x00", 6}};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        write_u8(out, (uint8_t)(13 + rows[i].len));
        write_i16(out, rows[i].key);
        write_i16(out, rows[i].version);
        write_u32(out, (uint32_t)i);
        write_i16(out, 3);
        write_text(out, "odd");
        write_bytes(out, (const uint8_t *)rows[i].body, rows[i].len);
    }
}

/* A mechanism is chosen by a request, and its message comes bare. */
static void seed_login(struct writer *out)
{
    static const char mechanism[] = "SCRAM-SHA-256", first[] = "n,,n=user,r=nonce";

    write_u8(out, 12 + sizeof mechanism - 1);
    write_i16(out, KAFKA_SASL_HANDSHAKE);
    write_i16(out, 0);
    write_u32(out, 1);
    write_i16(out, 0);
    write_i16(out, sizeof mechanism - 1);
    write_text(out, mechanism);
    write_u8(out, sizeof first - 1);
    write_text(out, first);
    write_u8(out, 6);
    write_text(out, "c=biws");
}

static void say_login(struct writer *out)
{
    static const uint8_t message[] = "\0alice\0pencil";
    Leat__LoginRequest q = LEAT__LOGIN_REQUEST__INIT;

    q.mechanism = (char *)(uintptr_t) "PLAIN";
    q.message = (ProtobufCBinaryData){sizeof message - 1, (uint8_t *)(uintptr_t)message};
    say(out, RPC_LOGIN, 0, 2, &q.base, 0);
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    switch (n) {
    case 0:
        write_u8(out, 0);
        say_preface(out);
        say_hello(out);
        say_metadata(out, 2);
        say_produce(out, 3, 20);
        write_text(out, "twenty bytes of data");
        say_fetch(out, 4, 100);
        return true;
    case 1:
        write_u8(out, 1);
        seed_kafka(out);
        return true;
    case 2:
        write_u8(out, 2);
        say_preface(out);
        say_hello(out);
        say_login(out);
        say_metadata(out, 3);
        return true;
    case 3:
        write_u8(out, 3);
        seed_login(out);
        return true;
    case 4:
        write_u8(out, 4);
        write_u8(out, 0);
        return true;
    }
    return false;
}
