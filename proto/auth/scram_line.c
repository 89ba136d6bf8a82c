/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/scram_line.h"

#include "proto/base/base64.h"
#include "proto/auth/login.h"

#include <inttypes.h>
#include <string.h>

static enum mechanism mechanism_with(enum scram_hash hash)
{
    return hash == SCRAM_SHA_512 ? MECHANISM_SCRAM_SHA_512 : MECHANISM_SCRAM_SHA_256;
}

void scram_line_write(struct writer *to, struct bytes user, const struct scram_keys *keys)
{
    const size_t size = scram_digest_size(keys->hash);

    write_bytes(to, user.data, user.len);
    write_format(to, " %s$%" PRIu32 ":", mechanism_name(mechanism_with(keys->hash)),
                 keys->salt.iterations);
    base64_write(to, BASE64_PADDED, (struct bytes){keys->salt.bytes, keys->salt.len});
    write_text(to, "$");
    base64_write(to, BASE64_PADDED, (struct bytes){keys->stored_key, size});
    write_text(to, ":");
    base64_write(to, BASE64_PADDED, (struct bytes){keys->server_key, size});
}

/* What stands before the next `end`, which is taken as well; the rest if `end` is 0. */
static bool take(struct bytes *rest, char end, struct bytes *out)
{
    const uint8_t *at = end != '\0' && rest->data != NULL
                            ? memchr(rest->data, end, rest->len)
                            : rest->data + rest->len;

    if (at == NULL)
        return false;
    *out = (struct bytes){rest->data, (size_t)(at - rest->data)};
    if (end != '\0')
        at++;
    rest->len -= (size_t)(at - rest->data);
    rest->data = at;
    return true;
}

static bool read_iterations(struct bytes text, uint32_t *out)
{
    uint32_t n = 0;

    if (text.len == 0 || text.len > 6 || text.data[0] == '0')
        return false;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        n = n * 10 + (uint32_t)(text.data[i] - '0');
    }
    *out = n;
    return n >= SCRAM_ITERATIONS_MIN && n <= SCRAM_ITERATIONS_MAX;
}

/* Of at most `most` bytes, or exactly that many. */
static bool read_base64(struct bytes text, uint8_t *to, size_t most, size_t *len)
{
    struct writer w = writer_fixed(to, most);

    if (text.len == 0 || !base64_read(&w, BASE64_PADDED, text))
        return false;
    *len = w.len;
    return !w.failed;
}

static bool read_keys(struct bytes text, struct scram_keys *k)
{
    struct bytes mechanism, iterations, salt, stored, server;
    enum mechanism m;
    size_t len, a, b;

    if (!take(&text, '$', &mechanism) || !take(&text, ':', &iterations) ||
        !take(&text, '$', &salt) || !take(&text, ':', &stored) ||
        !take(&text, '\0', &server))
        return false;
    m = mechanism_of(mechanism);
    if (m != MECHANISM_SCRAM_SHA_256 && m != MECHANISM_SCRAM_SHA_512)
        return false;
    k->hash = m == MECHANISM_SCRAM_SHA_512 ? SCRAM_SHA_512 : SCRAM_SHA_256;
    if (!read_iterations(iterations, &k->salt.iterations) ||
        !read_base64(salt, k->salt.bytes, SCRAM_SALT_MAX, &len) ||
        !read_base64(stored, k->stored_key, SCRAM_DIGEST_MAX, &a) ||
        !read_base64(server, k->server_key, SCRAM_DIGEST_MAX, &b))
        return false;
    k->salt.len = (uint32_t)len;
    return a == scram_digest_size(k->hash) && b == a;
}

bool scram_line_read(struct bytes line, struct bytes *user, struct scram_keys *keys)
{
    struct scram_keys k = {0};
    const uint8_t *space = line.data != NULL ? memrchr(line.data, ' ', line.len) : NULL;
    struct bytes name;

    if (space == NULL || space == line.data)
        return false;
    name = (struct bytes){line.data, (size_t)(space - line.data)};
    line = (struct bytes){space + 1, line.len - name.len - 1};
    if (name.len > USER_NAME_MAX || !bytes_are_text(name) || !read_keys(line, &k))
        return false;
    *user = name;
    *keys = k;
    return true;
}
