/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/bearer.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

static const char header[] = "n,,\x01"; /* no channel binding, nobody to act for */
static const char scheme[] = "auth=Bearer ";
static const char closing[] = "\x01\x01";

static bool is_token(struct bytes token)
{
    for (size_t i = 0; i < token.len; i++)
        if (!isalnum(token.data[i]) && strchr("-._~+/=", token.data[i]) == NULL)
            return false;
    return token.len > 0 && memchr(token.data, 0, token.len) == NULL;
}

/* Up to the next `end`, which is passed over. */
static bool take(struct bytes *rest, int end, struct bytes *out)
{
    const uint8_t *at = rest->len > 0 ? memchr(rest->data, end, rest->len) : NULL;

    if (at == NULL)
        return false;
    *out = (struct bytes){rest->data, (size_t)(at - rest->data)};
    *rest = (struct bytes){at + 1, rest->len - out->len - 1};
    return true;
}

static bool read_header(struct bytes *rest, struct bytes *acted_for)
{
    struct bytes binding, nothing;

    if (!take(rest, ',', &binding) || !take(rest, ',', acted_for) ||
        !take(rest, 1, &nothing))
        return false;
    if (acted_for->len > 0) {
        if (acted_for->len < 3 || memcmp(acted_for->data, "a=", 2) != 0)
            return false;
        acted_for->data += 2;
        acted_for->len -= 2;
    }
    return nothing.len == 0 &&
           (bytes_equal(binding, bytes_of("n")) || bytes_equal(binding, bytes_of("y")));
}

static bool is_authorization(struct bytes pair)
{
    return pair.len >= sizeof scheme - 1 &&
           strncasecmp((const char *)pair.data, scheme, sizeof scheme - 1) == 0;
}

/* Pairs of a name and a value, one of them the token, until an empty one. */
enum refusal bearer_read(struct bytes message, struct bearer *out)
{
    struct bearer b = {0};
    struct bytes pair;

    if (message.len > BEARER_MESSAGE_MAX)
        return REFUSAL_TOKEN_SIZE;
    if (!read_header(&message, &b.acted_for))
        return REFUSAL_MALFORMED;
    for (;;) {
        if (!take(&message, 1, &pair))
            return REFUSAL_MALFORMED;
        if (pair.len == 0)
            break;
        if (!is_authorization(pair))
            continue;
        if (b.token.len > 0)
            return REFUSAL_MALFORMED;
        b.token =
            (struct bytes){pair.data + sizeof scheme - 1, pair.len - (sizeof scheme - 1)};
        if (b.token.len > BEARER_TOKEN_MAX)
            return REFUSAL_TOKEN_SIZE;
        if (!is_token(b.token))
            return REFUSAL_MALFORMED;
    }
    if (message.len > 0 || b.token.len == 0)
        return REFUSAL_MALFORMED;
    *out = b;
    return REFUSAL_NONE;
}

enum refusal bearer_write(struct writer *message, struct bytes token)
{
    if (token.len > BEARER_TOKEN_MAX)
        return REFUSAL_TOKEN_SIZE;
    if (!is_token(token))
        return REFUSAL_MALFORMED;
    write_text(message, header);
    write_text(message, scheme);
    write_bytes(message, token.data, token.len);
    write_text(message, closing);
    return REFUSAL_NONE;
}

void bearer_refuse(struct writer *answer)
{
    write_text(answer, "{\"status\":\"invalid_token\"}");
}
