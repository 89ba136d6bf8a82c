/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/http/http_syntax.h"

#include "broker/core/rest/json_out.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <http_parser.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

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

struct bytes http_peek_path(struct bytes in)
{
    const uint8_t *space = in.len > 0 ? memchr(in.data, ' ', in.len) : NULL;

    for (const uint8_t *at = space != NULL ? space + 1 : NULL;
         at != NULL && at < in.data + in.len; at++)
        if (*at == ' ' || *at == '?' || *at == '\n')
            return (struct bytes){space + 1, (size_t)(at - space - 1)};
    return (struct bytes){0};
}

struct head_parser {
    http_parser parser;
    struct http_head *head;
    struct bytes target, transfer_encoding;
    struct bytes *value; /* of the current header, if it is one that we need */
    bool is_in_value, is_complete;
    const char *problem;
};

static int head_on_target(http_parser *parser, const char *at, size_t len)
{
    container_of(parser, struct head_parser, parser)->target =
        (struct bytes){(const uint8_t *)at, len};
    return 0;
}

/* The whole head is parsed in one call, so a name comes in one piece. */
static int head_on_name(http_parser *parser, const char *at, size_t len)
{
    struct head_parser *p = container_of(parser, struct head_parser, parser);
    struct http_head *h = p->head;
    const struct {
        const char *name;
        struct bytes *value;
    } wanted[] = {{"Host", &h->host},
                  {"Content-Type", &h->content_type},
                  {"Authorization", &h->authorization},
                  {"Origin", &h->origin},
                  {"Expect", &h->expect},
                  {"Idempotency-Key", &h->idempotency_key},
                  {"Last-Event-ID", &h->last_event_id},
                  {"Content-Encoding", &h->content_encoding},
                  {"Transfer-Encoding", &p->transfer_encoding},
                  {"Accept-Encoding", &h->accept_encoding},
                  {"X-Requested-With", &h->requested_with}};

    p->value = NULL;
    p->is_in_value = false;
    for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++)
        if (strlen(wanted[i].name) == len && strncasecmp(wanted[i].name, at, len) == 0)
            p->value = wanted[i].value;
    if (p->value != NULL && p->value->data != NULL && p->value != &h->accept_encoding &&
        p->value != &h->requested_with)
        p->problem = "a header that may be sent once is sent twice";
    return 0;
}

static int head_on_value(http_parser *parser, const char *at, size_t len)
{
    struct head_parser *p = container_of(parser, struct head_parser, parser);

    if (p->is_in_value)
        p->problem = "a header is folded over several lines";
    p->is_in_value = true;
    while (len > 0 && (at[len - 1] == ' ' || at[len - 1] == '\t'))
        len--;
    if (p->value != NULL)
        *p->value = (struct bytes){(const uint8_t *)at, len};
    return 0;
}

static int head_on_end(http_parser *parser)
{
    struct head_parser *p = container_of(parser, struct head_parser, parser);

    p->is_complete = true;
    p->head->method = http_method_str((enum http_method)parser->method);
    p->head->is_chunked = parser->flags & F_CHUNKED;
    p->head->content_length =
        parser->flags & F_CONTENTLENGTH ? parser->content_length : 0;
    p->head->is_old = parser->http_minor == 0;
    p->head->is_last = p->head->is_old || !http_should_keep_alive(parser);
    return 0;
}

static struct bytes head_target_part(struct bytes target,
                                     const struct http_parser_url *url,
                                     enum http_parser_url_fields field)
{
    return url->field_set >> field & 1
               ? (struct bytes){target.data + url->field_data[field].off,
                                url->field_data[field].len}
               : bytes_of("");
}

bool http_peek_wants_events(struct bytes in)
{
    static const char type[] = "text/event-stream";

    return in.len > 4 && memcmp(in.data, "GET ", 4) == 0 &&
           memmem(in.data, in.len, type, sizeof type - 1) != NULL;
}

const char *http_head_parse(struct bytes head, struct http_head *out)
{
    static const http_parser_settings settings = {.on_url = head_on_target,
                                                  .on_header_field = head_on_name,
                                                  .on_header_value = head_on_value,
                                                  .on_headers_complete = head_on_end};
    struct head_parser p = {.head = out};
    struct http_parser_url url;

    *out = (struct http_head){.method = "GET", .path = bytes_of(""), .is_last = true};
    http_parser_init(&p.parser, HTTP_REQUEST);
    http_parser_execute(&p.parser, &settings, (const char *)head.data, head.len);
    if (HTTP_PARSER_ERRNO(&p.parser) != HPE_OK)
        return http_errno_description(HTTP_PARSER_ERRNO(&p.parser));
    if (!p.is_complete || p.parser.http_major != 1)
        return "this port speaks HTTP/1.1";
    if (p.transfer_encoding.data != NULL &&
        (!out->is_chunked || p.transfer_encoding.len != strlen("chunked") || out->is_old))
        return "the only supported Transfer-Encoding is chunked";
    http_parser_url_init(&url);
    if (p.target.len > UINT16_MAX ||
        http_parser_parse_url((const char *)p.target.data, p.target.len, 0, &url) != 0)
        return "invalid URL";
    out->path = head_target_part(p.target, &url, UF_PATH);
    out->query = head_target_part(p.target, &url, UF_QUERY);
    out->wants_events = http_peek_wants_events(head);
    return p.problem;
}

/* ---- chunked bodies ---- */

struct http_chunks {
    http_parser parser;
    struct http_chunks_progress progress;
    uint8_t *body;
};

static int chunks_on_data(http_parser *parser, const char *at, size_t len)
{
    struct http_chunks *c = container_of(parser, struct http_chunks, parser);

    memmove(c->body + c->progress.decoded, at, len);
    c->progress.decoded += len;
    return 0;
}

static int chunks_on_end(http_parser *parser)
{
    container_of(parser, struct http_chunks, parser)->progress.is_complete = true;
    http_parser_pause(parser, 1);
    return 0;
}

static const http_parser_settings chunks_settings = {
    .on_body = chunks_on_data, .on_message_complete = chunks_on_end};

struct http_chunks *http_chunks_new(void)
{
    static const char head[] = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    struct http_chunks *c = must_zalloc(sizeof *c);

    http_parser_init(&c->parser, HTTP_REQUEST);
    CHECK(http_parser_execute(&c->parser, &chunks_settings, head, sizeof head - 1) ==
          sizeof head - 1);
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

    /* For the library, no bytes mean the end of the connection. */
    if (p->is_complete || p->is_malformed || len == p->taken)
        return *p;
    c->body = body;
    p->taken += http_parser_execute(&c->parser, &chunks_settings,
                                    (const char *)body + p->taken, len - p->taken);
    p->is_malformed = !p->is_complete && HTTP_PARSER_ERRNO(&c->parser) != HPE_OK;
    return *p;
}

/* ---- responses ---- */

void http_write_status(struct writer *w, int status, const char *content_type,
                       bool is_last)
{
    json_put_digits(w, "HTTP/1.1 ", status);
    write_u8(w, ' ');
    write_text(w, http_status_str((enum http_status)status));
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
