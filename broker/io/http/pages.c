/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/http/pages.h"

#include "broker/core/security/origin.h"
#include "broker/io/http/console.h"

#include <string.h>

static const char plain_type[] = "text/plain; charset=utf-8";

static void pages_put(struct output *out, int status, const char *content_type,
                      struct bytes body, bool is_last, bool has_body)
{
    uint8_t room[512];
    struct writer head = writer_fixed(room, sizeof room);

    http_write_status(&head, status, content_type, is_last);
    if (status == 405)
        write_text(&head, "Allow: GET, HEAD\r\n");
    http_write_length(&head, body.len);
    output_bytes(out, head.data, head.len);
    if (has_body)
        output_bytes(out, body.data, body.len);
}

void http_respond_last(struct output *out, int status, const char *content_type,
                       struct bytes body)
{
    pages_put(out, status, content_type, body, true, true);
}

static int pages_write_text(struct writer *body, int status, const char *text)
{
    write_format(body, "%s\n", text);
    return status;
}

static int pages_write_probe(const struct http_pages *pages, struct writer *body,
                             bool (*is_good)(void *ctx, char why[static 160]))
{
    char why[160] = "";

    return is_good(pages->ctx, why) ? pages_write_text(body, 200, "ok")
                                    : pages_write_text(body, 503, why);
}

static const struct console_file *pages_find_console_file(const struct http_pages *pages,
                                                          struct bytes path)
{
    for (const struct console_file *f = console_files;
         pages->has_console && f->path != NULL; f++)
        if (bytes_equal(path, bytes_of(f->path)))
            return f;
    return NULL;
}

/* Whoever gives weights gets the plain file, which is always acceptable. */
static bool pages_accepts_gzip(struct bytes accepted)
{
    return accepted.len > 0 && memmem(accepted.data, accepted.len, "gzip", 4) != NULL &&
           memchr(accepted.data, ';', accepted.len) == NULL;
}

static void pages_put_console_file(struct output *out, const struct console_file *file,
                                   bool is_gzip, bool is_last, bool has_body)
{
    const struct bytes body = is_gzip ? file->gzip : file->plain;
    uint8_t room[1024];
    struct writer head = writer_fixed(room, sizeof room);

    http_write_status(&head, 200, file->content_type, is_last);
    write_format(&head,
                 "Content-Security-Policy: %s\r\nReferrer-Policy: no-referrer\r\n%s",
                 console_security_policy, is_gzip ? "Content-Encoding: gzip\r\n" : "");
    http_write_length(&head, body.len);
    output_bytes(out, head.data, head.len);
    if (has_body)
        output_bytes(out, body.data, body.len);
}

bool http_pages_respond(const struct http_pages *pages, const struct http_head *head,
                        const char *host, struct output *out)
{
    const struct origin from = origin_of_host(host);
    /* A page is the same with and without a certificate. */
    const struct http_client client = {.is_loopback = origin_is_loopback(&from),
                                       .is_encrypted = out->secure != NULL};
    const bool is_head = strcmp(head->method, "HEAD") == 0;
    const bool is_last = head->is_last || head->content_length > 0 || head->is_chunked;
    const struct console_file *file = pages_find_console_file(pages, head->path);
    struct writer body = writer_growing();
    const char *type = plain_type;
    int status = 200;

    if (pages->encrypted_only && !client.is_encrypted && !client.is_loopback) {
        status = pages_write_text(&body, 403, "this port requires TLS: use https://");
    } else if (!is_head && strcmp(head->method, "GET") != 0) {
        status = pages_write_text(&body, 405,
                                  "this path has only GET and HEAD; with http.api, "
                                  "/v1/openapi.json lists the other routes");
    } else if (file != NULL) {
        pages_put_console_file(out, file, pages_accepts_gzip(head->accept_encoding),
                               is_last, !is_head);
        return is_last;
    } else if (bytes_equal(head->path, bytes_of("/metrics"))) {
        pages->metrics(pages->ctx, &client, head, &body);
        type = "text/plain; version=0.0.4; charset=utf-8";
    } else if (bytes_equal(head->path, bytes_of("/healthz"))) {
        status = pages_write_probe(pages, &body, pages->healthy);
    } else if (bytes_equal(head->path, bytes_of("/readyz"))) {
        status = pages_write_probe(pages, &body, pages->ready);
    } else {
        status = pages_write_text(&body, 404,
                                  "the paths are /metrics, /healthz, /readyz and, with "
                                  "http.api, /v1/openapi.json and the console at /");
    }
    if (body.failed)
        pages_put(out, 503, plain_type, bytes_of("no memory\n"), is_last, !is_head);
    else
        pages_put(out, status, type, (struct bytes){body.data, body.len}, is_last,
                  !is_head);
    writer_release(&body);
    return is_last;
}
