/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/base64.h"
#include "proto/auth/scram_inner.h"
#include "proto/base/check.h"

#include <string.h>

void scram_nonce(const uint8_t random[static SCRAM_RANDOM],
                 char out[static SCRAM_NONCE_TEXT])
{
    struct writer w = writer_fixed(out, SCRAM_NONCE_TEXT);

    base64_write(&w, BASE64_PADDED, (struct bytes){random, SCRAM_RANDOM});
    write_u8(&w, 0);
    CHECK(!w.failed);
}

/* ---- attributes -------------------------------------------------------------------- */

enum refusal scram_is_message(struct bytes message)
{
    if (message.len > SCRAM_MESSAGE_MAX)
        return REFUSAL_TOO_LONG;
    return bytes_are_text(message) ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

static bool is_letter(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

bool scram_next(struct bytes *rest, struct scram_attribute *out)
{
    const uint8_t *at = rest->data, *const end = at + rest->len;

    while (at < end && is_letter(*at))
        at++;
    if (at == rest->data || at == end || *at != '=')
        return false;
    out->name = (struct bytes){rest->data, (size_t)(at - rest->data)};
    out->value.data = ++at;
    while (at < end && *at != ',')
        at++;
    out->value.len = (size_t)(at - out->value.data);
    if (at < end && ++at == end) /* nothing follows the comma */
        return false;
    *rest = (struct bytes){at, (size_t)(end - at)};
    return true;
}

bool scram_take(struct bytes *rest, const char *name, struct bytes *value)
{
    struct bytes after = *rest;
    struct scram_attribute a;

    if (!scram_next(&after, &a) || !bytes_equal(a.name, bytes_of(name)))
        return false;
    *rest = after;
    *value = a.value;
    return true;
}

bool scram_is_nonce(struct bytes nonce)
{
    for (size_t i = 0; i < nonce.len; i++)
        if (nonce.data[i] <= ' ' || nonce.data[i] > '~' || nonce.data[i] == ',')
            return false;
    return nonce.len > 0 && nonce.len <= SCRAM_NONCE_MAX;
}

void scram_write_name(struct writer *to, struct bytes name)
{
    for (size_t i = 0; i < name.len; i++) {
        switch (name.data[i]) {
        case ',': write_text(to, "=2C"); break;
        case '=': write_text(to, "=3D"); break;
        default: write_u8(to, name.data[i]); break;
        }
    }
}

/* `=2C` or `=3D` at the beginning; 0 for anything else. */
static uint8_t unescape(struct bytes text)
{
    if (text.len >= 3 && memcmp(text.data, "=2C", 3) == 0)
        return ',';
    if (text.len >= 3 && memcmp(text.data, "=3D", 3) == 0)
        return '=';
    return 0;
}

enum refusal scram_read_name(struct bytes text, char out[static USER_NAME_MAX + 1])
{
    struct writer w = writer_fixed(out, USER_NAME_MAX);

    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];

        if (c == '=') {
            c = unescape((struct bytes){text.data + i, text.len - i});
            if (c == 0)
                return REFUSAL_MALFORMED;
            i += 2;
        }
        write_u8(&w, c);
    }
    if (w.failed)
        return REFUSAL_TOO_LONG;
    out[w.len] = 0;
    return w.len > 0 ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

/* ---- what was said ----------------------------------------------------------------- */

struct writer scram_saying(struct scram_said *said)
{
    struct writer w = writer_fixed(said->text, sizeof said->text);

    w.len = said->len;
    return w;
}

enum refusal scram_keep(struct scram_said *said, const struct writer *saying)
{
    if (saying->failed)
        return REFUSAL_TOO_LONG;
    said->len = saying->len;
    return REFUSAL_NONE;
}

void scram_keep_nonce(struct scram_said *said, struct bytes nonce)
{
    said->nonce_at = (size_t)(nonce.data - said->text);
    said->nonce_len = nonce.len;
    CHECK(said->nonce_at + said->nonce_len <= said->len);
}

struct bytes scram_nonce_of(const struct scram_said *said)
{
    return (struct bytes){said->text + said->nonce_at, said->nonce_len};
}

struct bytes scram_signed(const struct scram_said *said)
{
    return (struct bytes){said->text + said->header, said->len - said->header};
}
