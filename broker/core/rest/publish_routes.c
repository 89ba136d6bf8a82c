/* SPDX-License-Identifier: Apache-2.0
 *
 * The routes that publish: ours, and the REST proxy's. */
#include "broker/core/rest/body.h"
#include "broker/core/rest/handler.h"

#include <string.h>

enum {
    PARSE_INLINE_BYTES = 4 * 1024, /* of JSON; more waits for its turn */
    PARSE_SLICE_BYTES = 64 * 1024,
    IDEMPOTENCY_KEY_MAX = 255,
};

struct publish_work {
    struct body body;
    struct publish publish;
    struct siphash identity;
};

/* ---- responses ---- */

static void publish_put_offsets(struct writer *out, const char *name,
                                const struct publish *p)
{
    json_put_open(out, name, '[');
    for (uint32_t i = 0; i < p->batch_count; i++) {
        if (p->batches[i].status)
            continue;
        json_put_open(out, NULL, '{');
        json_put_number(out, "partition", p->batches[i].partition);
        json_put_number(out, "offset", p->batches[i].base_offset);
        json_put_number(out, "count", p->batches[i].count);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void rest_on_published(struct publish *p)
{
    struct rest_call *c = p->ctx;
    struct rest_error e;

    if (p->status == STATUS_OK) {
        json_put_open(&c->out, NULL, '{');
        json_put_text(&c->out, "topic", p->topic);
        json_put_number(&c->out, "count", p->count);
        publish_put_offsets(&c->out, "offsets", p);
        json_put_close(&c->out, '}');
        rest_respond(c, 200);
        return;
    }
    e = rest_error_of(p->status, p->message);
    if (e.status == 503 && p->batch_count > 0)
        e.hint =
            "some records may be stored; try again, with an Idempotency-Key to avoid "
            "duplicates; GET /v1/problems says what is wrong";
    rest_error_write(&c->out, c->request.path, &e);
    c->out.len -= !c->out.failed; /* the closing brace */
    publish_put_offsets(&c->out, "stored", p);
    json_put_close(&c->out, '}');
    rest_respond(c, e.status);
}

/* The proxy tells the outcome of each record, and answers 200 even if some have failed.
 */
static void proxy_on_published(struct publish *p)
{
    struct rest_call *c = p->ctx;
    struct writer *out = &c->out;
    struct rest_error e = rest_error_of(p->status, p->message);
    bool has_stored = false;

    for (uint32_t i = 0; i < p->batch_count; i++)
        has_stored |= p->batches[i].status == STATUS_OK;
    if (!has_stored) {
        if (p->status == STATUS_UNKNOWN_TOPIC_OR_PARTITION && p->partition_count > 0)
            e.code = "UNKNOWN_PARTITION";
        rest_fail(c, &e);
        return;
    }
    json_put_open(out, NULL, '{');
    json_put_open(out, "offsets", '[');
    for (const struct publish_record *r = p->records; r < p->records + p->count; r++) {
        const enum status status = r->batch->status;

        json_put_open(out, NULL, '{');
        json_put_optional(out, "partition", status ? -1 : r->partition);
        json_put_optional(out, "offset",
                          status ? -1 : r->batch->base_offset + r->offset_delta);
        json_put_optional(out, "error_code",
                          !status ? -1
                          : status_is_retriable(status) || status == STATUS_UNKNOWN_API
                              ? 2
                              : 1);
        json_put_text(out, "error", status ? r->batch->message : NULL);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_text(out, "key_schema_id", NULL);
    json_put_text(out, "value_schema_id", NULL);
    json_put_close(out, '}');
    rest_respond(c, 200);
}

/* ---- the body ---- */

/* The key alone would be enough for a correct client. With the rest of the request in the
 * hash, a key that is reused for other records cannot make them disappear. Older
 * releases put other records into the batches of a body whose keys have changed. */
static struct siphash publish_identity(const struct rest_call *c, const struct body *b)
{
    const struct rest_request *r = &c->request;
    const struct bytes parts[] = {c->gateway.who.principal, r->idempotency_key, r->path,
                                  r->query, r->body};
    struct siphash hash = {.low = b->format, .high = b->has_changed_key};

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        hash = siphash(hash.low, hash.high, parts[i].len > 0 ? parts[i] : bytes_of(""));
    return hash;
}

static void publish_on_slice(struct gateway_call *g, struct gateway_step *s);

static void publish_parse(struct rest_call *c, size_t bytes)
{
    struct publish_work *w = c->work;

    switch (body_parse(&w->body, bytes)) {
    case BODY_MORE: gateway_yield(&c->gateway, publish_on_slice); return;
    case BODY_INVALID:
        rest_fail(c, &(struct rest_error){
                         400, "INVALID_BODY", w->body.error,
                         "nothing was stored; correct the body, or its Content-Type"});
        return;
    case BODY_TOO_LARGE:
        rest_fail(c, &(struct rest_error){
                         413, "BODY_TOO_LARGE", w->body.error,
                         "nothing was stored; send fewer records at a time, and a larger "
                         "document as application/octet-stream"});
        return;
    case BODY_DONE: break;
    }
    if (c->request.idempotency_key.len > 0) {
        w->identity = publish_identity(c, &w->body);
        w->publish.identity = &w->identity;
    }
    w->publish.records = w->body.records;
    w->publish.count = w->body.count;
    publish_start(&w->publish);
}

static void publish_on_slice(struct gateway_call *g, struct gateway_step *s)
{
    publish_parse(rest_of(g), PARSE_SLICE_BYTES);
}

static void publish_on_reserved(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const struct body *body = &((struct publish_work *)c->work)->body;

    if (s != NULL && rest_step_failed(c, s))
        return;
    if (body->format == BODY_BYTES || body->format == BODY_LINES ||
        body->text.len <= PARSE_INLINE_BYTES)
        publish_parse(c, body->text.len + 1);
    else
        gateway_yield(g, publish_on_slice);
}

static void publish_body(struct rest_call *c, const struct body *body,
                         void (*then)(struct publish *p))
{
    struct publish_work *w = gateway_alloc(&c->gateway, sizeof *w);
    size_t memory;

    c->work = w;
    w->body = *body;
    w->body.arena = &c->gateway.carrier->arena;
    w->body.text = c->request.body;
    w->publish = (struct publish){.call = &c->gateway,
                                  .topic = c->names[0],
                                  .checks_all_first = true,
                                  .then = then,
                                  .ctx = c};
    memory = body_memory_bound(&w->body, c->request.query.len);
    if (c->request.idempotency_key.len > IDEMPOTENCY_KEY_MAX)
        rest_fail_invalid(c, "an Idempotency-Key may have at most %d bytes",
                          IDEMPOTENCY_KEY_MAX);
    else
        rest_reserve(c, memory, publish_on_reserved);
}

/* ---- requests ---- */

static bool publish_read_headers(struct rest_call *c, struct publish_record *r)
{
    struct record_header *headers =
        gateway_alloc(&c->gateway, c->parameter_count * sizeof *headers);

    r->headers = headers;
    for (size_t i = 0; i < c->parameter_count; i++) {
        const struct bytes text = c->parameters[i].value;
        const uint8_t *colon = memchr(text.data, ':', text.len);
        const struct bytes name = {text.data,
                                   colon != NULL ? (size_t)(colon - text.data) : 0};

        if (strcmp(c->parameters[i].name, "header") != 0)
            continue;
        if (name.len == 0 || !bytes_are_text(name) ||
            r->header_count == PUBLISH_HEADERS_MAX) {
            rest_fail_invalid(c, "'header' must be NAME:VALUE, at most %d times",
                              PUBLISH_HEADERS_MAX);
            return false;
        }
        headers[r->header_count++] =
            (struct record_header){name, {colon + 1, text.len - name.len - 1}};
    }
    return true;
}

static enum body_format publish_format(const struct rest_call *c, bool has_lines)
{
    if (rest_has_type(c, "application/vnd.leat.records+json"))
        return BODY_ENVELOPES;
    if (rest_has_type(c, "application/x-ndjson") ||
        rest_has_type(c, "application/jsonl") || rest_has_type(c, "application/ndjson") ||
        rest_has_type(c, "application/jsonlines") ||
        rest_has_type(c, "application/x-jsonlines"))
        return BODY_JSON_LINES;
    if (rest_has_type(c, REST_JSON_TYPE))
        return has_lines ? BODY_JSON_LINES : BODY_JSON;
    return has_lines ? BODY_LINES : BODY_BYTES;
}

/* Each record of a body gets the query's key and headers, so these count many times. */
static bool publish_defaults_fit(struct rest_call *c, const struct body *b)
{
    enum { SHARED_BYTES_MAX = 1024 };

    if (b->format == BODY_BYTES || b->format == BODY_JSON ||
        c->request.query.len <= SHARED_BYTES_MAX)
        return true;
    rest_fail_invalid(
        c, "the query of a request with several records may have at most %d bytes",
        SHARED_BYTES_MAX);
    return false;
}

void rest_publish(struct rest_call *c)
{
    const struct bytes lines = rest_parameter(c, "lines");
    const bool has_lines = bytes_equal(lines, bytes_of("true"));
    struct body body = {.format = publish_format(c, has_lines),
                        .defaults = {.key = rest_parameter(c, "key"), .timestamp_ms = -1},
                        .key_field = (const char *)rest_parameter(c, "key_field").data};
    int64_t partition = -1;

    if (!rest_number(c, "partition", 0, INT32_MAX, &partition) ||
        !rest_number(c, "timestamp_ms", 0, INT64_MAX, &body.defaults.timestamp_ms) ||
        !publish_read_headers(c, &body.defaults) || !publish_defaults_fit(c, &body))
        return;
    body.defaults.partition = (int32_t)partition;
    if (lines.data != NULL && !has_lines && !bytes_equal(lines, bytes_of("false")))
        rest_fail_invalid(c, "'lines' must be true or false");
    else if (body.key_field != NULL && body.defaults.key.data != NULL)
        rest_fail_invalid(c, "give either 'key' or 'key_field'");
    else if (body.key_field != NULL && body.format != BODY_JSON &&
             body.format != BODY_JSON_LINES)
        rest_fail_invalid(c, "'key_field' needs the Content-Type application/json or "
                             "application/x-ndjson");
    else
        publish_body(c, &body, rest_on_published);
}

void proxy_publish(struct rest_call *c)
{
    struct body body = {.defaults = {.timestamp_ms = -1, .partition = -1}};
    int64_t partition;

    if (c->names[1] != NULL &&
        rest_parse_number(bytes_of(c->names[1]), 0, INT32_MAX, &partition))
        body.defaults.partition = (int32_t)partition;
    if (rest_has_type(c, "application/vnd.kafka.json.v2+json")) {
        body.format = BODY_PROXY_JSON;
    } else if (rest_has_type(c, "application/vnd.kafka.binary.v2+json") ||
               rest_has_type(c, "application/vnd.kafka.v2+json")) {
        body.format = BODY_PROXY_BINARY;
    } else {
        rest_fail(c, &(struct rest_error){415, "UNSUPPORTED_MEDIA_TYPE",
                                          "this Content-Type is not supported",
                                          "use application/vnd.kafka.json.v2+json or "
                                          "application/vnd.kafka.binary.v2+json"});
        return;
    }
    publish_body(c, &body, proxy_on_published);
}
