/* SPDX-License-Identifier: Apache-2.0
 *
 * Each check_ function consumes its element, or returns false with the error set. */
#include "proto/json/json_check.h"

#include "proto/base/memory.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

/* A number within both is in the range of a double. */
enum { SAFE_INTEGER_DIGITS = 200, SAFE_EXPONENT_DIGITS = 2 };

struct checker {
    const uint8_t *at, *end;
    const char *error;
    size_t depth;
    uint8_t *closing; /* the bracket of each open container */
};

int32_t json_code_unit(struct bytes text)
{
    int32_t unit = 0;

    if (text.len < 6 || text.data[0] != '\\' || text.data[1] != 'u')
        return -1;
    for (size_t i = 2; i < 6; i++) {
        if (!isxdigit(text.data[i]))
            return -1;
        unit = unit << 4 | ((text.data[i] & 0xF) + (text.data[i] > '9' ? 9 : 0));
    }
    return unit;
}

double json_parse_double(struct bytes number)
{
    char *text = must_zalloc(number.len + 1);
    const double value = strtod(memcpy(text, number.data, number.len), NULL);

    free(text);
    return value;
}

static bool check_fail(struct checker *c, const char *error)
{
    c->error = c->at < c->end && *c->at == 0 ? "NUL byte" : error;
    return false;
}

static struct bytes check_rest(const struct checker *c)
{
    return (struct bytes){c->at, (size_t)(c->end - c->at)};
}

static bool check_take(struct checker *c, uint8_t byte)
{
    const bool is_there = c->at < c->end && *c->at == byte;

    c->at += is_there;
    return is_there;
}

static void check_skip_space(struct checker *c)
{
    while (c->at < c->end &&
           (*c->at == ' ' || *c->at == '\n' || *c->at == '\r' || *c->at == '\t'))
        c->at++;
}

static bool check_escape(struct checker *c)
{
    const int32_t unit = json_code_unit(check_rest(c));

    if (unit < 0) {
        if (c->end - c->at < 2 || c->at[1] == 0 || strchr("\"\\/bfnrt", c->at[1]) == NULL)
            return check_fail(c, "invalid escape");
        c->at += 2;
        return true;
    }
    c->at += 6;
    if ((unit & 0xF800) != 0xD800)
        return true;
    if (unit >= 0xDC00 || (json_code_unit(check_rest(c)) & 0xFC00) != 0xDC00)
        return check_fail(c, "unpaired surrogate");
    c->at += 6;
    return true;
}

/* Behind the opening quote. */
static bool check_string(struct checker *c)
{
    const uint8_t *const from = c->at;
    uint8_t seen = 0;

    for (;;) {
        const uint8_t *at = c->at;

        while (at < c->end && *at != '"' && *at != '\\' && *at >= ' ')
            seen |= *at++;
        c->at = at;
        if (at == c->end)
            return check_fail(c, "unterminated string");
        if (*at == '"')
            break;
        if (*at < ' ')
            return check_fail(c, "control character in a string");
        if (!check_escape(c))
            return false;
    }
    if (seen >= 0x80 && !bytes_are_text((struct bytes){from, (size_t)(c->at - from)}))
        return check_fail(c, "invalid UTF-8 in the string that ends");
    c->at++;
    return true;
}

static size_t check_skip_digits(struct checker *c)
{
    const uint8_t *const from = c->at;

    while (c->at < c->end && *c->at >= '0' && *c->at <= '9')
        c->at++;
    return (size_t)(c->at - from);
}

static bool check_number(struct checker *c)
{
    const uint8_t *const from = c->at;
    size_t integer, exponent = 0;

    check_take(c, '-');
    integer = check_skip_digits(c);
    if (c->at == from)
        return check_fail(c, "a value expected");
    if (integer == 0 || (integer > 1 && *(c->at - integer) == '0') ||
        (check_take(c, '.') && check_skip_digits(c) == 0))
        return check_fail(c, "invalid number");
    if (check_take(c, 'e') || check_take(c, 'E')) {
        if (!check_take(c, '+'))
            check_take(c, '-');
        exponent = check_skip_digits(c);
        if (exponent == 0)
            return check_fail(c, "invalid number");
    }
    return (integer <= SAFE_INTEGER_DIGITS && exponent <= SAFE_EXPONENT_DIGITS) ||
           !isinf(json_parse_double((struct bytes){from, (size_t)(c->at - from)})) ||
           check_fail(c, "number out of range");
}

static bool check_word(struct checker *c, const char *word)
{
    const size_t len = strlen(word);

    if (check_rest(c).len < len || memcmp(c->at, word, len) != 0)
        return check_fail(c, "a value expected");
    c->at += len;
    return true;
}

static bool check_scalar(struct checker *c)
{
    switch (c->at < c->end ? *c->at : 0) {
    case '"': c->at++; return check_string(c);
    case 't': return check_word(c, "true");
    case 'f': return check_word(c, "false");
    case 'n': return check_word(c, "null");
    default: return check_number(c);
    }
}

/* From the start of an element of the innermost container to its value. */
static bool check_element_start(struct checker *c)
{
    check_skip_space(c);
    if (c->closing[c->depth - 1] == ']')
        return true;
    if (!check_take(c, '"'))
        return check_fail(c, "a member's name expected");
    if (!check_string(c))
        return false;
    check_skip_space(c);
    if (!check_take(c, ':'))
        return check_fail(c, "':' expected");
    check_skip_space(c);
    return true;
}

/* Opens containers until it has consumed a scalar or an empty one. */
static bool check_descend(struct checker *c)
{
    for (;;) {
        if (c->depth == JSON_DEPTH_MAX)
            return check_fail(c, "maximum depth exceeded");
        if (!check_take(c, '{') && !check_take(c, '['))
            return check_scalar(c);
        c->closing[c->depth] = c->at[-1] == '{' ? '}' : ']';
        check_skip_space(c);
        if (check_take(c, c->closing[c->depth]))
            return true;
        c->depth++;
        if (!check_element_start(c))
            return false;
    }
}

/* Closes containers until another value follows. False at the end, too. */
static bool check_ascend(struct checker *c)
{
    for (; c->depth > 0; c->depth--) {
        const uint8_t closing = c->closing[c->depth - 1];

        check_skip_space(c);
        if (check_take(c, ','))
            return check_element_start(c);
        if (!check_take(c, closing))
            return check_fail(c, closing == '}' ? "',' or '}' expected"
                                                : "',' or ']' expected");
    }
    return false;
}

struct json_checked json_check_value(struct bytes text)
{
    uint8_t closing[JSON_DEPTH_MAX];
    struct checker c = {.at = text.data, .end = text.data + text.len, .closing = closing};

    while (check_descend(&c) && check_ascend(&c))
        continue;
    return (struct json_checked){(size_t)(c.at - text.data), c.error};
}
