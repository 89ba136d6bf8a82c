/* SPDX-License-Identifier: Apache-2.0
 *
 * What TLS costs: processor time for each direction of a connection between two buffers,
 * for a handshake, and the memory of a connection. Compare the rates with
 * `openssl speed -evp aes-256-gcm -bytes 16384` on the same core. Handshakes depend on
 * the key exchange that the system's OpenSSL prefers (Groups in openssl.cnf). */
#include "proto/base/check.h"
#include "proto/tls/inner.h"
#include "tests/support/identity.h"

#include <malloc.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PIECE = 64 * 1024, PIECES = 8000, HANDSHAKES = 200 };

static struct tls_context *contexts[2];
static uint8_t room[PIECE + TLS_RECORD], piece[PIECE];
static size_t openssl_bytes;

/* What OpenSSL takes for itself is counted apart. */
static void *count_alloc(size_t size, const char *file, int line)
{
    void *p = malloc(size);

    openssl_bytes += malloc_usable_size(p);
    return p;
}

static void *count_realloc(void *p, size_t size, const char *file, int line)
{
    openssl_bytes -= malloc_usable_size(p);
    p = realloc(p, size);
    openssl_bytes += malloc_usable_size(p);
    return p;
}

static void count_free(void *p, const char *file, int line)
{
    openssl_bytes -= malloc_usable_size(p);
    free(p);
}

static double now_s(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void begin(void)
{
    struct identity *root = identity_new(NULL, .cn = "root", .is_authority = true);
    struct identity *leaf = identity_new(root, .cn = "a", .names = "DNS:a");
    const struct tls_settings s = {
        .chain = leaf->certificate, .key = leaf->key, .trust = root->certificate};
    char why[TLS_WHY];

    for (int side = 0; side < 2; side++)
        CHECK(!tls_context_new(&contexts[side], (enum tls_side)side, &s,
                               IDENTITY_NOW * 1000LL, why));
    identity_free(root);
    identity_free(leaf);
}

/* What one has to say reaches the other. */
static bool carry(struct tls *from, struct tls *to)
{
    struct bytes in = tls_output(from);
    const size_t sent = in.len;
    size_t len;

    if (sent == 0)
        return false;
    CHECK(!tls_read(to, &in, room, sizeof room, &len) && in.len == 0);
    tls_sent(from, sent);
    return true;
}

static void open_both(struct tls *ends[2])
{
    CHECK(!tls_new(&ends[TLS_SERVER], contexts[TLS_SERVER], NULL, NULL,
                   IDENTITY_NOW * 1000LL));
    CHECK(!tls_new(&ends[TLS_CLIENT], contexts[TLS_CLIENT], "a", NULL,
                   IDENTITY_NOW * 1000LL));
}

static void shake_hands(struct tls *ends[2])
{
    while (carry(ends[TLS_CLIENT], ends[TLS_SERVER]) ||
           carry(ends[TLS_SERVER], ends[TLS_CLIENT]))
        continue;
    CHECK(tls_is_ready(ends[0]) && tls_is_ready(ends[1]));
}

static void measure_bytes(void)
{
    double out_s = 0, in_s = 0;
    struct tls *ends[2];
    size_t taken;

    open_both(ends);
    shake_hands(ends);
    for (int i = 0; i < PIECES; i++) {
        double from = now_s(), between;

        CHECK(!tls_write(ends[TLS_SERVER], piece, PIECE, &taken) && taken == PIECE);
        between = now_s();
        CHECK(carry(ends[TLS_SERVER], ends[TLS_CLIENT]));
        in_s += now_s() - between;
        out_s += between - from;
    }
    printf("%-10s encrypt %5.2f GB/s   decrypt %5.2f GB/s\n", tls_version(ends[0]),
           (double)(PIECE * PIECES) / out_s / 1e9, (double)(PIECE * PIECES) / in_s / 1e9);
    tls_free(ends[0]);
    tls_free(ends[1]);
}

static void measure_handshakes(void)
{
    const double from = now_s();
    struct tls *ends[2];

    for (int i = 0; i < HANDSHAKES; i++) {
        open_both(ends);
        shake_hands(ends);
        tls_free(ends[0]);
        tls_free(ends[1]);
    }
    printf("handshake  %.0f us for both sides\n",
           (now_s() - from) / (double)HANDSHAKES * 1e6);
}

static void tell_memory(const char *when, const struct tls *t, size_t before)
{
    printf("memory     %5zu bytes %s, and %zu of OpenSSL\n",
           malloc_usable_size((void *)(uintptr_t)t) + malloc_usable_size(t->out), when,
           openssl_bytes - before);
}

static void measure_memory(void)
{
    struct tls *client, *server;
    struct bytes in;
    size_t before, len;

    CHECK(!tls_new(&client, contexts[TLS_CLIENT], "a", NULL, IDENTITY_NOW * 1000LL));
    before = openssl_bytes;
    CHECK(!tls_new(&server, contexts[TLS_SERVER], NULL, NULL, IDENTITY_NOW * 1000LL));
    tell_memory("before the first byte", server, before);
    in = tls_output(client);
    CHECK(!tls_read(server, &in, room, sizeof room, &len));
    tell_memory("with the answer to a hello", server, before);
    tls_sent(server, tls_output(server).len);
    tell_memory("once that is sent", server, before);
    tls_sent(client, tls_output(client).len);
    tls_free(client);
    tls_free(server);
}

int main(void)
{
    CHECK(CRYPTO_set_mem_functions(count_alloc, count_realloc, count_free));
    begin();
    measure_handshakes();
    measure_bytes();
    measure_memory();
    tls_context_unref(contexts[0]);
    tls_context_unref(contexts[1]);
    return 0;
}
