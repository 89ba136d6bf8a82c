/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/scram_shapes.h"

#include "proto/auth/scram_inner.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum { BASE36_BYTES = 17, BASE36_DIGITS_MIN = 20, BASE36_DIGITS_MAX = 26 };

static const char base36_digits[] = "0123456789abcdefghijklmnopqrstuvwxyz";

static struct scram_shape scram_shape_of(const struct scram_salt *salt)
{
    bool is_base36 = salt->len >= BASE36_DIGITS_MIN && salt->len <= BASE36_DIGITS_MAX;

    for (size_t i = 0; i < salt->len && is_base36; i++)
        is_base36 = salt->bytes[i] != 0 && strchr(base36_digits, salt->bytes[i]) != NULL;
    return (struct scram_shape){salt->iterations, is_base36 ? 0 : salt->len, 0};
}

static size_t scram_shapes_find(const struct scram_shapes *s, struct scram_shape shape)
{
    size_t at = 0;

    while (at < s->count && (s->list[at].iterations != shape.iterations ||
                             s->list[at].salt_len != shape.salt_len))
        at++;
    return at;
}

void scram_shapes_release(struct scram_shapes *s)
{
    free(s->list);
    *s = (struct scram_shapes){0};
}

void scram_shapes_add(struct scram_shapes *s, const struct scram_salt *salt)
{
    const struct scram_shape shape = scram_shape_of(salt);
    const size_t at = scram_shapes_find(s, shape);

    if (at == s->count) {
        s->list = must_realloc(s->list, ++s->count * sizeof *s->list);
        s->list[at] = shape;
    }
    s->list[at].users++;
}

void scram_shapes_remove(struct scram_shapes *s, const struct scram_salt *salt)
{
    const size_t at = scram_shapes_find(s, scram_shape_of(salt));

    CHECK(at < s->count);
    if (--s->list[at].users == 0)
        s->list[at] = s->list[--s->count];
}

/* Rendezvous hashing: a new or vanished shape changes few decoys. */
static const struct scram_shape *scram_shapes_choose(const struct scram_shapes *s,
                                                     uint64_t seed)
{
    const struct scram_shape *best = s->list;
    uint64_t best_score = 0;

    for (size_t i = 0; i < s->count; i++) {
        uint64_t score =
            seed ^ ((uint64_t)s->list[i].iterations << 32 | s->list[i].salt_len);

        score = (score ^ score >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
        score = (score ^ score >> 27) * UINT64_C(0x94d049bb133111eb);
        if (score >= best_score) {
            best = &s->list[i];
            best_score = score;
        }
    }
    return best;
}

/* Replaces the salt's first 130 bits by their digits. */
static void scram_salt_to_base36(struct scram_salt *salt)
{
    uint8_t number[BASE36_BYTES], digits[BASE36_DIGITS_MAX];
    size_t first = sizeof digits;

    memcpy(number, salt->bytes, sizeof number);
    number[0] &= 3;
    while (first > 0) {
        unsigned rest = 0;

        for (size_t i = 0; i < sizeof number; i++) {
            rest = rest << 8 | number[i];
            number[i] = (uint8_t)(rest / 36);
            rest %= 36;
        }
        digits[--first] = (uint8_t)base36_digits[rest];
    }
    while (first + 1 < sizeof digits && digits[first] == '0')
        first++;
    salt->len = (uint32_t)(sizeof digits - first);
    memcpy(salt->bytes, digits + first, salt->len);
}

enum refusal scram_shapes_disguise(const struct scram_shapes *s, struct scram_keys *decoy)
{
    const size_t digest = scram_digest_size(decoy->hash);
    const struct scram_shape *shape;

    if (s->count == 0)
        return REFUSAL_NONE;
    shape = scram_shapes_choose(s, load_u64(decoy->server_key));
    if (shape->salt_len == decoy->salt.len && shape->iterations == decoy->salt.iterations)
        return REFUSAL_NONE;
    for (uint8_t block = 0; block * digest < SCRAM_SALT_MAX; block++) {
        uint8_t random[SCRAM_DIGEST_MAX];

        if (!scram_sign(decoy->hash, decoy->stored_key, (struct bytes){&block, 1},
                        random))
            return REFUSAL_NO_MEMORY;
        memcpy(decoy->salt.bytes + block * digest, random, digest);
    }
    decoy->salt.iterations = shape->iterations;
    decoy->salt.len = shape->salt_len;
    if (shape->salt_len == 0)
        scram_salt_to_base36(&decoy->salt);
    return REFUSAL_NONE;
}
