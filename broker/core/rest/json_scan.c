/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/json_scan.h"

#include "broker/core/rest/json_check.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void json_scan_release(struct json_scan *s)
{
    json_decref(s->name);
    json_decref(s->value);
    s->name = s->value = NULL;
}

void json_scan_begin(struct json_scan *s, struct bytes text)
{
    json_scan_release(s);
    s->text = text;
    s->at = 0;
    s->is_first = s->is_too_large = false;
    s->error[0] = '\0';
}

bool json_scan_fail(struct json_scan *s, const char *format, ...)
{
    va_list args;

    if (s->error[0] != '\0')
        return false;
    va_start(args, format);
    vsnprintf(s->error, sizeof s->error, format, args);
    va_end(args);
    return false;
}

/* The next byte that is no white space; -1 at the end or after an error. */
static int json_scan_peek(struct json_scan *s)
{
    for (; s->error[0] == '\0' && s->at < s->text.len; s->at++) {
        const uint8_t byte = s->text.data[s->at];

        if (byte != ' ' && byte != '\t' && byte != '\n' && byte != '\r')
            return byte;
    }
    return -1;
}

static bool json_scan_skip(struct json_scan *s, char byte)
{
    if (json_scan_peek(s) != byte)
        return false;
    s->at++;
    return true;
}

bool json_scan_enter(struct json_scan *s, char bracket)
{
    if (!json_scan_skip(s, bracket))
        return false;
    s->is_first = true;
    return true;
}

static bool json_scan_next(struct json_scan *s, char closing)
{
    const bool is_first = s->is_first;

    s->is_first = false;
    if (s->error[0] != '\0' || json_scan_skip(s, closing))
        return false;
    return is_first || json_scan_skip(s, ',') ||
           json_scan_fail(s, "',' or '%c' expected at byte %zu", closing, s->at + 1);
}

bool json_scan_element(struct json_scan *s)
{
    return json_scan_next(s, ']');
}

bool json_scan_member(struct json_scan *s)
{
    if (!json_scan_next(s, '}'))
        return false;
    if (json_scan_peek(s) != '"')
        return json_scan_fail(s, "a member's name expected at byte %zu", s->at + 1);
    if (!json_scan_value(s))
        return false;
    json_decref(s->name);
    s->name = s->value;
    s->value = NULL;
    return json_scan_skip(s, ':') ||
           json_scan_fail(s, "':' expected at byte %zu", s->at + 1);
}

bool json_scan_name_is(const struct json_scan *s, const char *name)
{
    return bytes_equal(json_bytes_of(s->name), bytes_of(name));
}

/* Takes a value that needs no decoding; NULL if it is not known to be one. */
static json_t *json_scan_ordinary(struct json_scan *s, size_t len)
{
    const uint8_t *from = s->text.data + s->at;

    s->raw = (struct bytes){from, json_check_value((struct bytes){from, len})};
    if (s->raw.len == 0 || s->raw.len > JSON_VALUE_BYTES_MAX)
        return NULL;
    if (*from != '"')
        return *from == 'n' ? json_null() : json_true();
    return memchr(from, '\\', s->raw.len) == NULL
               ? json_stringn_nocheck((const char *)from + 1, s->raw.len - 2)
               : NULL;
}

bool json_scan_value(struct json_scan *s)
{
    const size_t flags = JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK |
                         JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL;
    json_error_t error;
    size_t len;

    if (json_scan_peek(s) < 0)
        return json_scan_fail(s, "a value expected at byte %zu", s->at + 1);
    len = s->text.len - s->at;
    if (len > JSON_VALUE_BYTES_MAX)
        len = JSON_VALUE_BYTES_MAX + 1;
    json_decref(s->value);
    s->value = json_scan_ordinary(s, len);
    if (s->value != NULL) {
        s->at += s->raw.len;
        return true;
    }
    s->value = json_loadb((const char *)s->text.data + s->at, len, flags, &error);
    /* The cut may fall into a character of up to four bytes. */
    s->is_too_large = len > JSON_VALUE_BYTES_MAX &&
                      error.position > JSON_VALUE_BYTES_MAX - (s->value == NULL ? 4 : 0);
    if (s->is_too_large)
        return json_scan_fail(s, "the JSON value at byte %zu has more than %d bytes",
                              s->at + 1, JSON_VALUE_BYTES_MAX);
    if (s->value == NULL)
        return json_scan_fail(s, "%.150s at byte %zu", error.text,
                              s->at + (size_t)error.position);
    s->raw = (struct bytes){s->text.data + s->at, (size_t)error.position};
    /* jansson skips a NUL behind a number or a word. */
    if (memchr(s->raw.data, 0, s->raw.len) != NULL)
        return json_scan_fail(s, "the JSON value at byte %zu has a NUL byte", s->at + 1);
    s->at += s->raw.len;
    return true;
}

bool json_scan_is_at_end(struct json_scan *s)
{
    return json_scan_peek(s) < 0 && s->error[0] == '\0';
}

bool json_scan_end(struct json_scan *s)
{
    return json_scan_is_at_end(s) ||
           json_scan_fail(s, "unexpected text after the JSON value, at byte %zu",
                          s->at + 1);
}
