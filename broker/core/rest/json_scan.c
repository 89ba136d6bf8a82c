/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/json_scan.h"

#include "proto/json/json_check.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { ESCAPE_BYTES = 6 }; /* the longest element whose error is reported at its start */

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

/* json_scan.value for a valid text; NULL without memory. */
static json_t *json_scan_decode(struct bytes raw)
{
    const char *text = (const char *)raw.data;

    if (text[0] != '"')
        return text[0] == 'n' ? json_null() : json_true();
    return memchr(text, '\\', raw.len) == NULL
               ? json_stringn_nocheck(text + 1, raw.len - 2)
               : json_loadb(text, raw.len, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
}

bool json_scan_skip_value(struct json_scan *s)
{
    struct json_checked checked;
    size_t len;

    if (json_scan_peek(s) < 0)
        return json_scan_fail(s, "a value expected at byte %zu", s->at + 1);
    len = s->text.len - s->at;
    if (len > JSON_VALUE_BYTES_MAX + ESCAPE_BYTES)
        len = JSON_VALUE_BYTES_MAX + ESCAPE_BYTES;
    checked = json_check_value((struct bytes){s->text.data + s->at, len});
    s->is_too_large = checked.len > JSON_VALUE_BYTES_MAX;
    if (s->is_too_large)
        return json_scan_fail(s, "the JSON value at byte %zu has more than %d bytes",
                              s->at + 1, JSON_VALUE_BYTES_MAX);
    if (checked.error != NULL)
        return json_scan_fail(s, "%s at byte %zu", checked.error,
                              s->at + checked.len + 1);
    s->raw = (struct bytes){s->text.data + s->at, checked.len};
    s->at += checked.len;
    return true;
}

bool json_scan_value(struct json_scan *s)
{
    if (!json_scan_skip_value(s))
        return false;
    json_decref(s->value);
    s->value = json_scan_decode(s->raw);
    return s->value != NULL || json_scan_fail(s, "no memory for a string");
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
