/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/auth/secret.h"

#include "broker/io/sys/log_sink.h"
#include "broker/io/sys/reload.h"
#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

static const char label[] = "leat broker 1";
static const char cluster_label[] = "leat cluster id";

enum { SIGNED_MAX = 128 };

/* ---- the file ------------------------------------------------------------------------
 */

static enum status refuse(char why[static 256], const char *path, const char *what)
{
    snprintf(why, 256, "cluster.secret.file %.120s %.110s", path, what);
    return STATUS_INVALID_CONFIG;
}

/* Its owner's alone; or root's, who may let our group read it: services that run without
 * privileges are given their secrets so (Kubernetes' fsGroup, root:leatd in packages). */
static bool is_private(const struct stat *st)
{
    return (st->st_mode & (st->st_uid == 0 ? 037 : 077)) == 0;
}

static enum status read_all(struct secret *s, int fd, const char *path,
                            char why[static 256])
{
    struct stat st;
    ssize_t n;

    if (fstat(fd, &st) != 0)
        return refuse(why, path, strerror(errno));
    if (!is_private(&st))
        return refuse(why, path,
                      "is readable by users other than its owner: 'chmod 600' it first");
    n = read(fd, s->bytes, sizeof s->bytes);
    if (n < 0)
        return refuse(why, path, strerror(errno));
    if ((size_t)n == sizeof s->bytes)
        return refuse(why, path, "is too large for a secret (4095 bytes)");
    s->len = (size_t)n;
    while (s->len > 0 && isspace(s->bytes[s->len - 1]))
        s->len--;
    if (s->len < SECRET_LEAST)
        return refuse(why, path,
                      "holds less than 16 bytes: make one with 'openssl rand -hex 32'");
    return STATUS_OK;
}

enum status secret_read(struct secret *s, const char *path, char why[static 256])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    enum status st;

    if (fd < 0)
        return refuse(why, path, strerror(errno));
    st = read_all(s, fd, path, why);
    close(fd);
    return st;
}

/* ---- another one ---------------------------------------------------------------------
 */

void secret_split(struct secret *s, struct uuid cluster_id)
{
    const uint8_t *end = memchr(s->bytes, '\n', s->len);
    size_t first = end != NULL ? (size_t)(end - s->bytes) : 0;
    const size_t rest = s->len - first;

    s->first = 0;
    if (end == NULL || memchr(end + 1, '\n', rest - 1) != NULL ||
        uuid_equal(secret_cluster_id(s), cluster_id))
        return;
    while (first > 0 && isspace(s->bytes[first - 1]))
        first--;
    if (first >= SECRET_LEAST && rest > SECRET_LEAST)
        s->first = first;
}

static const struct secret *current(const struct secret *s)
{
    const struct secret *newest = __atomic_load_n(&s->newest, __ATOMIC_ACQUIRE);

    return newest != NULL ? newest : s;
}

void secret_copy(struct secret *to, const struct secret *from)
{
    from = current(from);
    to->len = from->len;
    memcpy(to->bytes, from->bytes, from->len);
}

static void read_again(void *ctx)
{
    struct secret *s = ctx, *fresh = must_zalloc(sizeof *fresh);
    const struct secret *now = current(s);
    char why[256];

    if (secret_read(fresh, s->path, why)) {
        SAY(WARN, "secret.kept", why);
        free(fresh);
        return;
    }
    if (fresh->len == now->len && memcmp(fresh->bytes, now->bytes, now->len) == 0) {
        free(fresh);
        return;
    }
    secret_split(fresh, s->cluster_id);
    fresh->before = s->newest;
    __atomic_store_n(&s->newest, fresh, __ATOMIC_RELEASE);
    SAY(INFO, "secret.changed", "the cluster's secret has changed", TEXT("file", s->path),
        NUM("accepted", fresh->first > 0 ? 2 : 1));
}

void secret_watch(struct secret *s, const char *path, struct uuid cluster_id,
                  struct reload *r)
{
    s->path = path;
    s->cluster_id = cluster_id;
    reload_watch(r, path, read_again, s);
}

void secret_release(struct secret *s)
{
    while (s->newest != NULL) {
        struct secret *before = s->newest->before;

        OPENSSL_cleanse(s->newest, sizeof *s->newest);
        free(s->newest);
        s->newest = before;
    }
}

/* ---- proofs --------------------------------------------------------------------------
 */

static void sign(struct bytes key, const void *data, size_t len,
                 uint8_t out[static PROOF_BYTES])
{
    unsigned size = PROOF_BYTES;

    CHECK(HMAC(EVP_sha256(), key.data, (int)key.len, data, len, out, &size) != NULL);
    CHECK(size == PROOF_BYTES);
}

struct uuid secret_cluster_id(const struct secret *s)
{
    uint8_t digest[PROOF_BYTES];
    struct uuid id;

    sign((struct bytes){s->bytes, s->len}, cluster_label, sizeof cluster_label - 1,
         digest);
    memcpy(id.id, digest, UUID_BYTES);
    id.id[6] = (uint8_t)((id.id[6] & 0x0f) | 0x40);
    id.id[8] = (uint8_t)((id.id[8] & 0x3f) | 0x80);
    return id;
}

static void prove(struct bytes key, const struct acquaintance *a, enum speaker speaker,
                  uint8_t proof[static PROOF_BYTES])
{
    uint8_t data[SIGNED_MAX];
    struct writer w = writer_fixed(data, sizeof data);

    write_bytes(&w, label, sizeof label - 1);
    write_u8(&w, (uint8_t)speaker);
    write_bytes(&w, a->caller_nonce, NONCE_BYTES);
    write_bytes(&w, a->listener_nonce, NONCE_BYTES);
    write_bytes(&w, a->cluster_id.id, UUID_BYTES);
    write_u32(&w, (uint32_t)a->caller);
    write_u32(&w, (uint32_t)a->listener);
    CHECK(!writer_status(&w));
    sign(key, data, w.len, proof);
}

static struct bytes first_of(const struct secret *s)
{
    return (struct bytes){s->bytes, s->first > 0 ? s->first : s->len};
}

/* The first one again, if there is no other. */
static struct bytes second_of(const struct secret *s)
{
    const uint8_t *end = memchr(s->bytes, '\n', s->len);

    if (s->first == 0)
        return first_of(s);
    return (struct bytes){end + 1, s->len - (size_t)(end + 1 - s->bytes)};
}

void secret_prove(const struct secret *s, const struct acquaintance *a,
                  enum speaker speaker, uint8_t proof[static PROOF_BYTES])
{
    prove(first_of(current(s)), a, speaker, proof);
}

bool secret_check(const struct secret *s, const struct acquaintance *a,
                  enum speaker speaker, const uint8_t *proof, size_t len)
{
    const struct secret *now = current(s);
    uint8_t first[PROOF_BYTES], second[PROOF_BYTES];
    bool is_first, is_second;

    if (len != PROOF_BYTES)
        return false;
    prove(first_of(now), a, speaker, first);
    prove(second_of(now), a, speaker, second);
    is_first = CRYPTO_memcmp(first, proof, PROOF_BYTES) == 0;
    is_second = CRYPTO_memcmp(second, proof, PROOF_BYTES) == 0;
    return is_first || is_second;
}

void secret_nonce(uint8_t nonce[static NONCE_BYTES])
{
    CHECK(getrandom(nonce, NONCE_BYTES, 0) == NONCE_BYTES);
}
