/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/where.h"

#include "proto/base/calendar.h"
#include "proto/base/check.h"
#include "proto/base/uuid.h"
#include "proto/json/json_text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* The outcomes of a comparison that satisfy it, as bits. */
enum { IS_LESS = 1, IS_EQUAL = 2, IS_GREATER = 4, IS_UNORDERED = 8 };
enum { NUMBER_BYTES_MAX = 128, WINDOW_BYTES = 16 * 1024 };

enum where_kind { WHERE_OR = 1, WHERE_AND, WHERE_NOT, WHERE_COMPARE, WHERE_CONTAINS };
enum where_source {
    FROM_VALUE,
    FROM_KEY,
    FROM_HEADER,
    FROM_PARTITION,
    FROM_OFFSET,
    FROM_TIMESTAMP,
    SOURCES
};

static const char *const source_names[SOURCES] = {
    "$value", "$key", "$header", "$partition", "$offset", "$timestamp_ms"};

static const struct {
    const char *text;
    unsigned outcomes;
} operators[] = {{"==", IS_EQUAL},
                 {"!=", IS_LESS | IS_GREATER | IS_UNORDERED},
                 {"<>", IS_LESS | IS_GREATER | IS_UNORDERED},
                 {"<=", IS_LESS | IS_EQUAL},
                 {">=", IS_GREATER | IS_EQUAL},
                 {"=", IS_EQUAL},
                 {"<", IS_LESS},
                 {">", IS_GREATER}};

struct where {
    enum where_kind kind;
    const struct where *left, *right;
    enum where_source source;
    struct bytes path; /* or a header's name; empty: all of the source */
    unsigned outcomes;
    struct bytes literal;
    bool is_null, is_number, is_time;
    struct calendar_time time;
    long double number; /* exact for 64-bit integers */
};

static bool where_parse_number(struct bytes text, long double *out)
{
    char copy[NUMBER_BYTES_MAX];

    while (text.len > 0 && text.data[0] == ' ')
        text = (struct bytes){text.data + 1, text.len - 1};
    if (text.len == 0 || text.len >= sizeof copy || !json_text_is_numeric(text))
        return false;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    *out = strtold(copy, NULL);
    return true;
}

/* ---- parsing ---- */

struct where_parser {
    struct arena *arena;
    const char *at;
    unsigned steps;
    char *why;
};

static const struct where *where_parse_or(struct where_parser *p);

static const struct where *where_expect(struct where_parser *p, const char *what)
{
    if (p->why[0] == '\0' && *p->at == '\0')
        (void)snprintf(p->why, WHERE_WHY, "expected %s at the end", what);
    else if (p->why[0] == '\0')
        (void)snprintf(p->why, WHERE_WHY, "expected %s at '%.30s'", what, p->at);
    return NULL;
}

static bool where_count_step(struct where_parser *p)
{
    if (++p->steps > WHERE_STEPS_MAX && p->why[0] == '\0')
        (void)snprintf(p->why, WHERE_WHY,
                       "it has more than %d conditions, parentheses and dots",
                       WHERE_STEPS_MAX);
    return p->why[0] == '\0';
}

/* The length of the name or value without quotes that comes next. */
static size_t where_word_len(struct where_parser *p)
{
    p->at += strspn(p->at, " \t\r\n");
    return strcspn(p->at, " \t\r\n()=!<>&|\"'`");
}

/* A word in any letter case, or a symbol. */
static bool where_take(struct where_parser *p, const char *token)
{
    const size_t word_len = where_word_len(p), len = strlen(token);

    if (strncasecmp(p->at, token, len) != 0 ||
        (isalpha((uint8_t)token[0]) && word_len != len))
        return false;
    p->at += len;
    return true;
}

/* A word, or a text in quotes, inside which a backslash stands before a quote or itself.
 */
static bool where_take_text(struct where_parser *p, const char *what, struct bytes *out,
                            bool *is_quoted)
{
    size_t len = where_word_len(p);
    const char quote = *p->at;
    uint8_t *text;

    *is_quoted = quote == '"' || quote == '\'' || quote == '`';
    if (!*is_quoted) {
        *out = (struct bytes){(const uint8_t *)p->at, len};
        p->at += len;
        return len > 0 || where_expect(p, what) != NULL;
    }
    text = arena_alloc(p->arena, strlen(p->at));
    CHECK(text != NULL);
    for (p->at++; *p->at != quote; p->at++) {
        if (*p->at == '\0')
            return where_expect(p, "a closing quote") != NULL;
        p->at += *p->at == '\\' && (p->at[1] == quote || p->at[1] == '\\');
        text[len++] = (uint8_t)*p->at;
    }
    p->at++;
    *out = (struct bytes){text, len};
    return true;
}

static struct where *where_new(struct where_parser *p, enum where_kind kind,
                               const struct where *left, const struct where *right)
{
    struct where *node = arena_alloc(p->arena, sizeof *node);

    CHECK(node != NULL);
    *node = (struct where){.kind = kind, .left = left, .right = right};
    return node;
}

static bool where_parse_field(struct where_parser *p, struct where *node)
{
    const char *const start = p->at;
    bool is_quoted;

    if (!where_take_text(p, "a field", &node->path, &is_quoted))
        return false;
    for (size_t n = 0; n < node->path.len; n++)
        p->steps += node->path.data[n] == '.';
    if (node->path.len == 0 || node->path.data[0] != '$')
        return true;
    for (enum where_source source = 0; source < SOURCES; source++) {
        const size_t len = strlen(source_names[source]);
        const bool has_path = node->path.len > len + 1 && node->path.data[len] == '.';

        if ((has_path ? source <= FROM_HEADER
                      : node->path.len == len && source != FROM_HEADER) &&
            memcmp(node->path.data, source_names[source], len) == 0) {
            node->source = source;
            node->path = (struct bytes){node->path.data + len + has_path,
                                        node->path.len - len - has_path};
            return true;
        }
    }
    p->at = start;
    return where_expect(
               p, "$key, $value, $header.NAME, $partition, $offset or $timestamp_ms") !=
           NULL;
}

static const struct where *where_parse_condition(struct where_parser *p)
{
    struct where *node = where_new(p, WHERE_COMPARE, NULL, NULL);
    const char *value;
    bool is_quoted;

    if (!where_parse_field(p, node))
        return NULL;
    for (size_t n = 0; node->outcomes == 0 && n < sizeof operators / sizeof *operators;
         n++)
        if (where_take(p, operators[n].text))
            node->outcomes = operators[n].outcomes;
    if (node->outcomes == 0 && !where_take(p, "contains"))
        return where_expect(p, "=, !=, <, <=, >, >= or contains");
    if (node->outcomes == 0)
        node->kind = WHERE_CONTAINS;
    where_word_len(p);
    value = p->at;
    if (!where_take_text(p, "a value", &node->literal, &is_quoted))
        return NULL;
    node->is_null = !is_quoted && bytes_equal(node->literal, bytes_of("null"));
    node->is_number = !is_quoted && where_parse_number(node->literal, &node->number);
    node->is_time = calendar_parse(node->literal, &node->time);
    if (node->kind == WHERE_CONTAINS || node->is_number || node->is_null)
        return node;
    if (node->source > FROM_HEADER &&
        !(node->source == FROM_TIMESTAMP && node->is_time)) {
        p->at = value;
        return where_expect(p, node->source == FROM_TIMESTAMP
                                   ? "a number or a time such as 2026-11-22T08:00:00Z"
                                   : "a number");
    }
    if (!is_quoted && strspn(value, "-0123456789.,") == node->literal.len &&
        memchr(value, ',', node->literal.len) != NULL) {
        p->at = value;
        return where_expect(
            p, "a number with a decimal point and no commas, or a text in quotes");
    }
    return node;
}

static const struct where *where_parse_operand(struct where_parser *p)
{
    const struct where *inner;

    if (!where_count_step(p))
        return NULL;
    if (where_take(p, "not") || where_take(p, "!")) {
        inner = where_parse_operand(p);
        return inner != NULL ? where_new(p, WHERE_NOT, inner, NULL) : NULL;
    }
    if (!where_take(p, "("))
        return where_parse_condition(p);
    inner = where_parse_or(p);
    return inner == NULL || where_take(p, ")") ? inner : where_expect(p, "')'");
}

static const struct where *where_parse_and(struct where_parser *p)
{
    const struct where *left = where_parse_operand(p), *right;

    while (left != NULL && (where_take(p, "and") || where_take(p, "&&")))
        left = (right = where_parse_operand(p)) != NULL
                   ? where_new(p, WHERE_AND, left, right)
                   : NULL;
    return left;
}

static const struct where *where_parse_or(struct where_parser *p)
{
    const struct where *left = where_parse_and(p), *right;

    while (left != NULL && (where_take(p, "or") || where_take(p, "||")))
        left = (right = where_parse_and(p)) != NULL ? where_new(p, WHERE_OR, left, right)
                                                    : NULL;
    return left;
}

const struct where *where_parse(struct arena *arena, struct bytes text,
                                char why[static WHERE_WHY])
{
    struct where_parser p = {.arena = arena, .why = why};
    const struct where *where;

    why[0] = '\0';
    if (text.len > WHERE_BYTES_MAX || !bytes_are_text(text)) {
        (void)snprintf(why, WHERE_WHY, "it must be text of at most %d bytes",
                       WHERE_BYTES_MAX);
        return NULL;
    }
    p.at = arena_text(arena, text.data, text.len);
    CHECK(p.at != NULL);
    where = where_parse_or(&p);
    if (where != NULL && (where_word_len(&p) > 0 || *p.at != '\0'))
        return where_expect(&p, "'and', 'or' or the end");
    p.steps--;
    return where != NULL && where_count_step(&p) ? where : NULL;
}

/* ---- matching ---- */

static void where_copy_lower(uint8_t *to, const uint8_t *from, size_t len)
{
    for (size_t i = 0; i < len; i++)
        to[i] = from[i] >= 'A' && from[i] <= 'Z' ? from[i] | 0x20 : from[i];
}

/* Windows overlap by one byte less than the text. */
static bool where_finds_plain_text(struct bytes text, struct bytes in)
{
    uint8_t lower[WHERE_BYTES_MAX], window[WINDOW_BYTES];

    CHECK(text.len > 0 && text.len <= sizeof lower);
    where_copy_lower(lower, text.data, text.len);
    for (size_t at = 0; at + text.len <= in.len; at += sizeof window - (text.len - 1)) {
        const size_t len = in.len - at < sizeof window ? in.len - at : sizeof window;

        where_copy_lower(window, in.data + at, len);
        if (memmem(window, len, lower, text.len) != NULL)
            return true;
    }
    return false;
}

bool where_finds_text(struct bytes text, struct bytes in)
{
    struct writer plain = writer_growing();
    bool is_found = where_finds_plain_text(text, in);

    if (is_found || in.len == 0 || memchr(in.data, '\\', in.len) == NULL)
        return is_found;
    json_text_unescape(&plain, in);
    CHECK(!plain.failed);
    is_found = where_finds_plain_text(text, (struct bytes){plain.data, plain.len});
    writer_release(&plain);
    return is_found;
}

struct bytes where_key_text(struct bytes key, struct writer *buffer)
{
    const struct bytes json = json_text_check(key);
    const uint8_t *k = key.data;

    if (json_text_kind(json) == JSON_KIND_STRING)
        return json_text_content(json, buffer);
    if (bytes_are_text(key) || (key.len != 4 && key.len != 8 && key.len != 16))
        return key;
    buffer->len = 0;
    if (key.len == 16)
        uuid_write_dashed(buffer, k);
    else
        write_decimal(buffer, key.len == 4 ? (int32_t)load_u32(k) : (int64_t)load_u64(k));
    return (struct bytes){buffer->data, buffer->len};
}

struct where_match {
    const struct where_record *record;
    struct bytes json[2]; /* of the value and the key; empty if that is not JSON */
    bool is_checked[2], is_unreadable;
    struct writer buffer;
};

/* Data NULL: it is missing, or null. A key or a value that is not JSON is one text. */
static struct bytes where_field_text(struct where_match *m, const struct where *node)
{
    const struct where_record *r = m->record;
    const bool is_key = node->source == FROM_KEY;
    struct bytes field;

    if (node->source == FROM_HEADER)
        return r->header(r->ctx, node->path);
    if (node->source > FROM_HEADER) {
        m->buffer.len = 0;
        write_decimal(&m->buffer, node->source == FROM_PARTITION ? r->partition
                                  : node->source == FROM_OFFSET  ? r->offset
                                                                 : r->timestamp_ms);
        return (struct bytes){m->buffer.data, m->buffer.len};
    }
    if (!m->is_checked[is_key])
        m->json[is_key] = json_text_check(is_key ? r->key : r->value);
    m->is_checked[is_key] = true;
    if (node->path.len == 0 && m->json[is_key].len == 0)
        return is_key ? where_key_text(r->key, &m->buffer) : r->value;
    m->is_unreadable |= !is_key && m->json[is_key].len == 0 && r->value.len > 0;
    field = node->path.len > 0 ? json_text_field(m->json[is_key], node->path)
                               : m->json[is_key];
    return json_text_kind(field) <= JSON_KIND_NULL ? (struct bytes){0}
                                                   : json_text_content(field, &m->buffer);
}

static bool where_parse_time(const struct where *node, struct bytes text,
                             struct calendar_time *out)
{
    long double ms;

    if (node->source != FROM_TIMESTAMP || !where_parse_number(text, &ms))
        return calendar_parse(text, out);
    *out = (struct calendar_time){.seconds = (int64_t)ms / 1000,
                                  .nanos = (int32_t)((int64_t)ms % 1000) * 1000000};
    return true;
}

static bool where_compare(const struct where *node, struct bytes text)
{
    struct calendar_time time;
    long double number;
    int order;

    if (node->is_null)
        return (node->outcomes & (text.data == NULL ? IS_EQUAL : IS_UNORDERED)) != 0;
    if (text.data == NULL)
        return false;
    if (node->is_time && where_parse_time(node, text, &time))
        order = time.seconds != node->time.seconds
                    ? (time.seconds > node->time.seconds) -
                          (time.seconds < node->time.seconds)
                    : time.nanos - node->time.nanos;
    else if (!node->is_number)
        order = bytes_compare(text, node->literal);
    else if (where_parse_number(text, &number))
        order = (number > node->number) - (number < node->number);
    else
        return (node->outcomes & IS_UNORDERED) != 0;
    return (node->outcomes & (order < 0   ? IS_LESS
                              : order > 0 ? IS_GREATER
                                          : IS_EQUAL)) != 0;
}

static bool where_evaluate(struct where_match *m, const struct where *node)
{
    struct bytes text;

    switch (node->kind) {
    case WHERE_OR: return where_evaluate(m, node->left) || where_evaluate(m, node->right);
    case WHERE_AND:
        return where_evaluate(m, node->left) && where_evaluate(m, node->right);
    case WHERE_NOT: return !where_evaluate(m, node->left);
    case WHERE_COMPARE: return where_compare(node, where_field_text(m, node));
    case WHERE_CONTAINS:
        text = where_field_text(m, node);
        return text.data != NULL &&
               (node->literal.len == 0 || where_finds_text(node->literal, text));
    }
    return false;
}

enum where_result where_test(const struct where *where, const struct where_record *record)
{
    struct where_match m = {.record = record, .buffer = writer_growing()};
    const bool is_match = where_evaluate(&m, where);

    CHECK(!m.buffer.failed);
    writer_release(&m.buffer);
    return is_match ? WHERE_MATCHES : m.is_unreadable ? WHERE_UNREADABLE : WHERE_DIFFERS;
}

bool where_reads_key(const struct where *where)
{
    return where != NULL && (where->source == FROM_KEY || where_reads_key(where->left) ||
                             where_reads_key(where->right));
}
