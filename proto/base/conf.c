/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/conf.h"

#include <string.h>

/* Characters by their bytes in UTF-8. */
static const char *const blanks[] = {
    " ",      "\t",     "\v",     "\f",
    "\u00a0", "\u2007", "\u202f", "\u200b", /* no-break, and without width */
    "\u3000", "\ufeff",                     /* ideographic; a mark in the middle */
};

/* Word processors turn plain ones into the others, in the fashion of their language. */
static const struct quotes {
    const char *open, *close[2];
} quotes[] = {
    {"\"", {"\"", "\""}},
    {"'", {"'", "'"}},
    {"\u201c", {"\u201d", "\u201c"}},
    {"\u201d", {"\u201d", "\u201c"}},
    {"\u201e", {"\u201d", "\u201c"}},
    {"\u2018", {"\u2019", "\u2018"}},
    {"\u2019", {"\u2019", "\u2018"}},
};

enum {
    BLANKS = sizeof blanks / sizeof blanks[0],
    QUOTES = sizeof quotes / sizeof quotes[0],
};

static struct bytes past(struct bytes b, size_t len)
{
    return (struct bytes){b.data + len, b.len - len};
}

/* The length of `text` if `b` begins with it, else 0. */
static size_t begins(struct bytes b, const char *text)
{
    size_t len = strlen(text);

    return b.len >= len && memcmp(b.data, text, len) == 0 ? len : 0;
}

static size_t blank_at_front(struct bytes b)
{
    size_t len = 0;

    for (size_t i = 0; i < BLANKS && len == 0; i++)
        len = begins(b, blanks[i]);
    return len;
}

static size_t blank_at_end(struct bytes b)
{
    for (size_t i = 0; i < BLANKS; i++) {
        size_t len = strlen(blanks[i]);

        if (b.len >= len && memcmp(b.data + b.len - len, blanks[i], len) == 0)
            return len;
    }
    return 0;
}

static struct bytes trim(struct bytes b)
{
    size_t len;

    while ((len = blank_at_front(b)) > 0)
        b = past(b, len);
    while ((len = blank_at_end(b)) > 0)
        b.len -= len;
    return b;
}

/* Up to the first '#' behind a blank. */
static struct bytes without_comment(struct bytes b)
{
    for (size_t at = 0; at < b.len; at++)
        if (b.data[at] == '#' && blank_at_end((struct bytes){b.data, at}) > 0)
            return trim((struct bytes){b.data, at});
    return b;
}

static enum conf_kind wrong(struct conf *c, const char *why)
{
    c->why = why;
    c->rest.len = 0;
    return CONF_WRONG;
}

static const struct quotes *quotes_around(struct bytes b)
{
    for (size_t i = 0; i < QUOTES; i++)
        if (begins(b, quotes[i].open))
            return &quotes[i];
    return NULL;
}

static size_t closes(struct bytes b, const struct quotes *q)
{
    size_t len = begins(b, q->close[0]);

    return len > 0 ? len : begins(b, q->close[1]);
}

static enum conf_kind read_quoted(struct conf *c, struct bytes b, const struct quotes *q)
{
    size_t at = strlen(q->open), close = 0;
    struct bytes behind;

    c->value = past(b, at);
    while (at < b.len && (close = closes(past(b, at), q)) == 0)
        at++;
    if (close == 0)
        return wrong(c, "the value begins with a quote that is not closed");
    c->value.len = (size_t)(b.data + at - c->value.data);
    behind = trim(past(b, at + close));
    if (behind.len > 0 && behind.data[0] != '#')
        return wrong(
            c, "there is text after the closing quote: quote the whole value or nothing");
    return CONF_SETTING;
}

static enum conf_kind read_value(struct conf *c, struct bytes b)
{
    const struct quotes *q;

    c->verbatim = trim(b);
    b = without_comment(b);
    q = quotes_around(trim(b));
    if (q != NULL) /* whose '#' is no comment */
        return read_quoted(c, c->verbatim, q);
    c->value = trim(b);
    return CONF_SETTING;
}

static enum conf_kind read_section(struct conf *c, struct bytes line)
{
    line = trim(without_comment(line));
    if (line.data[line.len - 1] != ']')
        return wrong(c, "a section is written [name]");
    c->name = trim((struct bytes){line.data + 1, line.len - 2});
    return CONF_SECTION;
}

/* CONF_END: the line says nothing. */
static enum conf_kind read_line(struct conf *c, struct bytes whole)
{
    struct bytes line = trim(whole);
    size_t at = 0;

    if (line.len == 0 || line.data[0] == '#' || line.data[0] == ';')
        return CONF_END;
    if (memchr(line.data, '\0', line.len) != NULL)
        return wrong(c, "not of the form 'key = value': it holds a NUL");
    if (line.data[0] == '[')
        return read_section(c, line);
    while (at < line.len && line.data[at] != '=' && line.data[at] != ':')
        at++;
    if (at == line.len)
        return wrong(c, "not of the form 'key = value'");
    c->name = trim((struct bytes){line.data, at});
    return read_value(c, past(line, at + 1));
}

/* Of a line and of its end: LF, CR LF, or the CR of old. */
static size_t line_length(struct bytes b, size_t *end)
{
    size_t len = 0;

    while (len < b.len && b.data[len] != '\n' && b.data[len] != '\r')
        len++;
    *end = len == b.len ? 0 : begins(past(b, len), "\r\n") ? 2 : 1;
    return len;
}

struct conf conf_of(struct bytes text)
{
    if (text.len == 0)
        return (struct conf){.rest = bytes_of("")};
    return (struct conf){.rest = past(text, begins(text, "\ufeff"))};
}

static bool is_utf16(struct bytes b)
{
    return begins(b, "\xff\xfe") || begins(b, "\xfe\xff") ||
           (b.len > 1 && (b.data[0] == '\0') != (b.data[1] == '\0'));
}

enum conf_kind conf_next(struct conf *c)
{
    c->above = (struct bytes){c->rest.data, 0};
    if (c->line == 0 && is_utf16(c->rest)) {
        c->line = 1;
        return wrong(c, "the file is saved as UTF-16: save it as UTF-8");
    }
    while (c->rest.len > 0) {
        size_t end, len = line_length(c->rest, &end);
        struct bytes line = {c->rest.data, len};
        enum conf_kind kind;

        c->row = (struct bytes){line.data, len + end};
        c->rest = past(c->rest, len + end);
        c->line++;
        kind = read_line(c, line);
        if (kind != CONF_END)
            return kind;
        c->above.len += len + end;
    }
    return CONF_END;
}

bool conf_write_value(struct writer *to, struct bytes value)
{
    static const char *const around[] = {"", "\"", "'"};

    for (size_t i = 0; i < sizeof around / sizeof around[0]; i++) {
        struct writer line = writer_growing();
        struct conf c;
        bool same;

        write_text(&line, "=");
        write_text(&line, around[i]);
        write_bytes(&line, value.data, value.len);
        write_text(&line, around[i]);
        c = conf_of((struct bytes){line.data, line.len});
        same = !line.failed && conf_next(&c) == CONF_SETTING && c.rest.len == 0 &&
               bytes_equal(c.value, value);
        if (same)
            write_bytes(to, line.data + 1, line.len - 1);
        writer_release(&line);
        if (same)
            return true;
    }
    return false;
}
