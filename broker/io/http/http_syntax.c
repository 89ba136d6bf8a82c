/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/http/http_syntax.h"

#include "proto/json/json_out.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <llhttp.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* ---- heads ---- */

size_t http_head_length(struct bytes in, size_t *scanned)
{
    const uint8_t *end = in.data + in.len;
    const uint8_t *at = in.data + *scanned;

    for (; at < end && (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++) {
        const size_t len = (size_t)(at + 1 - in.data);

        if (len >= 4 && (at[-1] == '\n' || (at[-1] == '\r' && at[-2] == '\n')))
            return len;
    }
    *scanned = in.len;
    return 0;
}

struct http_target {
    struct bytes authority; /* data NULL: the target is not an absolute URL */
    struct bytes path, query;
};

/* Removes what precedes the first of `delimiters` from `text`, and returns it. */
static struct bytes target_take_until(struct bytes *text, const char *delimiters)
{
    struct bytes taken = {text->data, 0};

    while (taken.len < text->len && strchr(delimiters, text->data[taken.len]) == NULL)
        taken.len++;
    *text = (struct bytes){text->data + taken.len, text->len - taken.len};
    return taken;
}

static bool target_take_prefix(struct bytes *text, const char *prefix)
{
    const size_t len = strlen(prefix);

    if (text->len < len || strncasecmp((const char *)text->data, prefix, len) != 0)
        return false;
    *text = (struct bytes){text->data + len, text->len - len};
    return true;
}

static struct http_target target_split(struct bytes text)
{
    struct http_target t = {.query = bytes_of("")};

    if (target_take_prefix(&text, "http://") || target_take_prefix(&text, "https://"))
        t.authority = target_take_until(&text, "/?#");
    t.path = target_take_until(&text, "?#");
    if (t.path.len == 0 && t.authority.data != NULL)
        t.path = bytes_of("/");
    if (target_take_prefix(&text, "?"))
        t.query = target_take_until(&text, "#");
    return t;
}

struct bytes http_peek_path(struct bytes in)
{
    const uint8_t *space = in.len > 0 ? memchr(in.data, ' ', in.len) : NULL;
    struct bytes target;

    if (space == NULL)
        return (struct bytes){0};
    in = (struct bytes){space + 1, (size_t)(in.data + in.len - space - 1)};
    target = target_take_until(&in, " ?\n");
    return in.len > 0 ? target_split(target).path : (struct bytes){0};
}

struct head_parser {
    llhttp_t parser;
    struct http_head *head;
    struct bytes target, transfer_encoding, upgrade, websocket_protocols;
    struct bytes value;   /* of the current header */
    struct bytes *wanted; /* where that belongs; NULL: nowhere */
    bool has_target;
    const char *problem;
};

static struct head_parser *head_parser_of(llhttp_t *parser)
{
    return container_of(parser, struct head_parser, parser);
}

static int head_on_target(llhttp_t *parser, const char *at, size_t len)
{
    struct bytes *target = &head_parser_of(parser)->target;

    if (target->data == NULL)
        target->data = (const uint8_t *)at;
    if (len > 0 || *at == ' ') /* not for the CR of head_feed */
        target->len = (size_t)((const uint8_t *)at + len - target->data);
    return 0;
}

static int head_on_target_end(llhttp_t *parser)
{
    head_parser_of(parser)->has_target = true;
    return 0;
}

/* head_feed never divides a valid name. */
static int head_on_name(llhttp_t *parser, const char *at, size_t len)
{
    struct head_parser *p = head_parser_of(parser);
    struct http_head *h = p->head;
    const struct {
        const char *name;
        struct bytes *value;
        bool may_repeat;
    } wanted[] = {{"Host", &h->host, false},
                  {"Content-Type", &h->content_type, false},
                  {"Authorization", &h->authorization, false},
                  {"Origin", &h->origin, false},
                  {"Expect", &h->expect, false},
                  {"Idempotency-Key", &h->idempotency_key, false},
                  {"Last-Event-ID", &h->last_event_id, false},
                  {"Content-Encoding", &h->content_encoding, false},
                  {"Transfer-Encoding", &p->transfer_encoding, false},
                  {"Accept-Encoding", &h->accept_encoding, true},
                  {"Pragma", &h->pragma, true},
                  {"X-Requested-With", &h->requested_with, true},
                  {"User-Agent", &h->user_agent, true},
                  {"Upgrade", &p->upgrade, true},
                  {"Sec-WebSocket-Key", &h->websocket_key, true},
                  {"Sec-WebSocket-Version", &h->websocket_version, true},
                  {"Sec-WebSocket-Protocol", &p->websocket_protocols, true}};

    p->wanted = NULL;
    p->value = bytes_of("");
    for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++) {
        if (strlen(wanted[i].name) != len || strncasecmp(wanted[i].name, at, len) != 0)
            continue;
        p->wanted = wanted[i].value;
        if (p->wanted->data != NULL && !wanted[i].may_repeat)
            p->problem = "a header that may be sent once is sent twice";
    }
    return 0;
}

static int head_on_value(llhttp_t *parser, const char *at, size_t len)
{
    struct head_parser *p = head_parser_of(parser);

    if (p->value.len == 0 && len > 0)
        p->value.data = (const uint8_t *)at;
    if ((const uint8_t *)at == p->value.data + p->value.len)
        p->value.len += len;
    else if (len > 0)
        p->problem = "a header is folded over several lines";
    return 0;
}

/* `list` is separated by commas. `compare`: strncmp or strncasecmp. */
static bool head_list_has(struct bytes list, const char *token,
                          int (*compare)(const char *, const char *, size_t))
{
    while (list.len > 0) {
        const struct bytes item = target_take_until(&list, ", \t");

        if (item.len == strlen(token) &&
            compare((const char *)item.data, token, item.len) == 0)
            return true;
        if (list.len > 0)
            list = (struct bytes){list.data + 1, list.len - 1};
    }
    return false;
}

static int head_on_value_end(llhttp_t *parser)
{
    struct head_parser *p = head_parser_of(parser);
    struct bytes value = p->value;

    while (value.len > 0 && strchr(" \t", value.data[value.len - 1]) != NULL)
        value.len--;
    if (p->wanted != NULL)
        *p->wanted = value;
    if (p->wanted == &p->upgrade)
        p->head->wants_websocket |= head_list_has(value, "websocket", strncasecmp);
    if (p->wanted == &p->websocket_protocols)
        p->head->offers_mqtt |= head_list_has(value, "mqtt", strncmp);
    return 0;
}

/* The pause ends the parsing, also of a request that offers an upgrade. */
static int head_on_end(llhttp_t *parser)
{
    struct http_head *head = head_parser_of(parser)->head;

    head->method = llhttp_method_name((llhttp_method_t)parser->method);
    head->is_chunked = parser->flags & F_CHUNKED;
    head->content_length = parser->flags & F_CONTENT_LENGTH ? parser->content_length : 0;
    head->wants_websocket &= (parser->flags & F_CONNECTION_UPGRADE) != 0;
    head->is_old = parser->http_minor == 0;
    head->is_last = head->is_old || !llhttp_should_keep_alive(parser);
    return HPE_PAUSED;
}

/* llhttp refuses two things that ordinary programs send: lines that end with LF alone,
 * which RFC 9112 lets a server accept, and unencoded UTF-8 in a URL, as from curl. So it
 * is given the missing CR, and those bytes are skipped. */
static llhttp_errno_t head_feed(struct head_parser *p, struct bytes head)
{
    const char *text = (const char *)head.data;
    size_t from = 0;

    for (size_t i = 0; i < head.len; i++) {
        const bool is_bare_lf = text[i] == '\n' && (i == 0 || text[i - 1] != '\r');

        if (!is_bare_lf && (head.data[i] < 0x80 || p->has_target))
            continue;
        llhttp_execute(&p->parser, text + from, i - from);
        from = i;
        if (is_bare_lf)
            llhttp_execute(&p->parser, "\r", 1);
        else if (p->target.data != NULL && !p->has_target)
            from++;
    }
    return llhttp_execute(&p->parser, text + from, head.len - from);
}

bool http_peek_wants_events(struct bytes in)
{
    static const char type[] = "text/event-stream";

    return in.len > 4 && memcmp(in.data, "GET ", 4) == 0 &&
           memmem(in.data, in.len, type, sizeof type - 1) != NULL;
}

const char *http_head_parse(struct bytes head, struct http_head *out)
{
    static const llhttp_settings_t settings = {.on_url = head_on_target,
                                               .on_url_complete = head_on_target_end,
                                               .on_header_field = head_on_name,
                                               .on_header_value = head_on_value,
                                               .on_header_value_complete =
                                                   head_on_value_end,
                                               .on_headers_complete = head_on_end};
    struct head_parser p = {.head = out};
    struct http_target target;
    llhttp_errno_t result;

    *out = (struct http_head){.method = "GET", .path = bytes_of(""), .is_last = true};
    llhttp_init(&p.parser, HTTP_REQUEST, &settings);
    result = head_feed(&p, head);
    if (result != HPE_OK && result != HPE_PAUSED)
        return llhttp_get_error_reason(&p.parser);
    if (result != HPE_PAUSED || p.parser.http_major != 1)
        return "this port speaks HTTP/1.1";
    if (p.transfer_encoding.data != NULL &&
        (!out->is_chunked || p.transfer_encoding.len != strlen("chunked") || out->is_old))
        return "the only supported Transfer-Encoding is chunked";
    target = target_split(p.target);
    out->lacks_host = out->host.data == NULL && !out->is_old;
    if (target.authority.data != NULL) {
        if (target.authority.len == 0 ||
            memchr(target.authority.data, '@', target.authority.len) != NULL)
            return "the URL has no host, or has a user name";
        out->host = target.authority;
    }
    out->path = target.path;
    out->query = target.query;
    out->wants_events = http_peek_wants_events(head);
    return p.problem;
}

/* ---- chunked bodies ---- */

struct http_chunks {
    llhttp_t parser;
    struct http_chunks_progress progress;
    uint8_t *body;
};

static int chunks_on_data(llhttp_t *parser, const char *at, size_t len)
{
    struct http_chunks *c = container_of(parser, struct http_chunks, parser);

    memmove(c->body + c->progress.decoded, at, len);
    c->progress.decoded += len;
    return 0;
}

static int chunks_on_end(llhttp_t *parser)
{
    container_of(parser, struct http_chunks, parser)->progress.is_complete = true;
    return HPE_PAUSED;
}

static const llhttp_settings_t chunks_settings = {.on_body = chunks_on_data,
                                                  .on_message_complete = chunks_on_end};

struct http_chunks *http_chunks_new(void)
{
    static const char head[] = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    struct http_chunks *c = must_zalloc(sizeof *c);

    llhttp_init(&c->parser, HTTP_REQUEST, &chunks_settings);
    CHECK(llhttp_execute(&c->parser, head, sizeof head - 1) == HPE_OK);
    return c;
}

void http_chunks_free(struct http_chunks *c)
{
    free(c);
}

struct http_chunks_progress http_chunks_decode(struct http_chunks *c, uint8_t *body,
                                               size_t len)
{
    struct http_chunks_progress *p = &c->progress;
    llhttp_errno_t result;

    if (p->is_complete || p->is_malformed)
        return *p;
    c->body = body;
    result = llhttp_execute(&c->parser, (const char *)body + p->taken, len - p->taken);
    p->is_malformed = !p->is_complete && result != HPE_OK;
    p->taken = p->is_complete
                   ? (size_t)(llhttp_get_error_pos(&c->parser) - (const char *)body)
                   : len;
    return *p;
}

/* ---- responses ---- */

/* llhttp has only the names of its constants. A phrase may be empty. */
static const char *http_reason_phrase(int status)
{
    switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case 204: return "No Content";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 409: return "Conflict";
    case 413: return "Payload Too Large";
    case 415: return "Unsupported Media Type";
    case 426: return "Upgrade Required";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 503: return "Service Unavailable";
    default: return "";
    }
}

/* Formatted once a second on each thread. */
static const char *http_date_header(void)
{
    static _Thread_local struct {
        time_t second;
        char text[48];
    } date;
    const time_t now = time(NULL);
    struct tm fields;

    if (now != date.second && gmtime_r(&now, &fields) != NULL)
        strftime(date.text, sizeof date.text, "\r\nDate: %a, %d %b %Y %H:%M:%S GMT",
                 &fields);
    date.second = now;
    return date.text;
}

void http_write_status(struct writer *w, int status, const char *content_type,
                       bool is_last)
{
    json_put_digits(w, "HTTP/1.1 ", status);
    write_u8(w, ' ');
    write_text(w, http_reason_phrase(status));
    write_text(w, http_date_header());
    if (content_type != NULL) {
        write_text(w, "\r\nContent-Type: ");
        write_text(w, content_type);
    }
    write_text(w, "\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
    if (is_last)
        write_text(w, "Connection: close\r\n");
}

void http_write_length(struct writer *w, size_t body_bytes)
{
    json_put_digits(w, "Content-Length: ", (int64_t)body_bytes);
    write_text(w, "\r\n\r\n");
}
