/* SPDX-License-Identifier: Apache-2.0
 *
 * Each function takes the position of its element and returns the one after it, or NULL.
 */
#include "broker/core/rest/json_check.h"

#include <ctype.h>
#include <string.h>

enum { DEPTH_MAX = 64, INTEGER_DIGITS_MAX = 200, EXPONENT_DIGITS_MAX = 2 };

struct checker {
    const uint8_t *end;
    bool has_high_bytes;
};

static const uint8_t *check_space(const struct checker *c, const uint8_t *at)
{
    while (at < c->end && (*at == ' ' || *at == '\n' || *at == '\r' || *at == '\t'))
        at++;
    return at;
}

static bool check_is(const struct checker *c, const uint8_t *at, uint8_t byte)
{
    return at != NULL && at < c->end && *at == byte;
}

/* The code unit of \uXXXX; 0 if there is none. */
static unsigned check_code_unit(const struct checker *c, const uint8_t *at)
{
    unsigned unit = 0;

    if (c->end - at < 6 || at[0] != '\\' || at[1] != 'u')
        return 0;
    for (size_t i = 2; i < 6; i++) {
        if (!isxdigit(at[i]))
            return 0;
        unit = unit << 4 | ((at[i] & 0xFU) + (at[i] > '9' ? 9 : 0));
    }
    return unit;
}

static const uint8_t *check_escape(const struct checker *c, const uint8_t *at)
{
    const unsigned unit = check_code_unit(c, at);

    if (unit == 0)
        return c->end - at >= 2 && at[1] != 0 && strchr("\"\\/bfnrt", at[1]) != NULL
                   ? at + 2
                   : NULL;
    if ((unit & 0xF800) != 0xD800)
        return at + 6;
    return unit < 0xDC00 && (check_code_unit(c, at + 6) & 0xFC00) == 0xDC00 ? at + 12
                                                                            : NULL;
}

static const uint8_t *check_string(struct checker *c, const uint8_t *at)
{
    uint8_t seen = 0;

    if (!check_is(c, at, '"'))
        return NULL;
    at++;
    while (at != NULL && at < c->end && *at != '"' && *at >= ' ') {
        seen |= *at;
        at = *at == '\\' ? check_escape(c, at) : at + 1;
    }
    c->has_high_bytes |= seen >= 0x80;
    return check_is(c, at, '"') ? at + 1 : NULL;
}

static const uint8_t *check_digits(const struct checker *c, const uint8_t *at,
                                   size_t most)
{
    const uint8_t *from = at;

    while (at < c->end && *at >= '0' && *at <= '9')
        at++;
    return at > from && (size_t)(at - from) <= most ? at : NULL;
}

static const uint8_t *check_number(const struct checker *c, const uint8_t *at)
{
    at += *at == '-';
    at = check_digits(c, at, check_is(c, at, '0') ? 1 : INTEGER_DIGITS_MAX);
    if (check_is(c, at, '.'))
        at = check_digits(c, at + 1, SIZE_MAX);
    if (!check_is(c, at, 'e') && !check_is(c, at, 'E'))
        return at;
    at += check_is(c, at + 1, '+') || check_is(c, at + 1, '-');
    return check_digits(c, at + 1, EXPONENT_DIGITS_MAX);
}

static const uint8_t *check_word(const struct checker *c, const uint8_t *at,
                                 const char *word)
{
    const size_t len = strlen(word);

    return (size_t)(c->end - at) >= len && memcmp(at, word, len) == 0 ? at + len : NULL;
}

static const uint8_t *check_value(struct checker *c, const uint8_t *at, unsigned depth);

static const uint8_t *check_name(struct checker *c, const uint8_t *at)
{
    at = check_string(c, at);
    at = at != NULL ? check_space(c, at) : NULL;
    return check_is(c, at, ':') ? check_space(c, at + 1) : NULL;
}

static const uint8_t *check_container(struct checker *c, const uint8_t *at,
                                      uint8_t closing, unsigned depth)
{
    at = check_space(c, at + 1);
    if (check_is(c, at, closing))
        return at + 1;
    for (;; at = check_space(c, at + 1)) {
        at = check_value(c, closing == '}' ? check_name(c, at) : at, depth);
        at = at != NULL ? check_space(c, at) : NULL;
        if (!check_is(c, at, ','))
            return check_is(c, at, closing) ? at + 1 : NULL;
    }
}

static const uint8_t *check_value(struct checker *c, const uint8_t *at, unsigned depth)
{
    if (at == NULL || at == c->end || depth == DEPTH_MAX)
        return NULL;
    switch (*at) {
    case '"': return check_string(c, at);
    case '{': return check_container(c, at, '}', depth + 1);
    case '[': return check_container(c, at, ']', depth + 1);
    case 't': return check_word(c, at, "true");
    case 'f': return check_word(c, at, "false");
    case 'n': return check_word(c, at, "null");
    default: return check_number(c, at);
    }
}

size_t json_check_value(struct bytes text)
{
    struct checker c = {.end = text.data + text.len};
    const uint8_t *end = check_value(&c, text.data, 0);

    text.len = end != NULL ? (size_t)(end - text.data) : 0;
    return !c.has_high_bytes || bytes_are_text(text) ? text.len : 0;
}
