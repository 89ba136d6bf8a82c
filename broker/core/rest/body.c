/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/body.h"

#include "broker/core/rest/handler.h"
#include "broker/core/rest/json_compact.h"
#include "proto/base/base64.h"
#include "proto/json/json_text.h"

#include <stdio.h>
#include <string.h>

static void *body_alloc(const struct body *b, size_t size)
{
    void *memory = arena_alloc(b->arena, size + 1);

    CHECK(memory != NULL);
    return memory;
}

static struct bytes body_copy(const struct body *b, struct bytes from)
{
    return (struct bytes){memcpy(body_alloc(b, from.len), from.data, from.len), from.len};
}

/* NULL if there are too many. */
static struct publish_record *body_add_record(struct body *b, struct json_scan *s)
{
    if (b->count == BODY_RECORDS_MAX) {
        s->is_too_large = true;
        json_scan_fail(s, "a request may have at most %d records", BODY_RECORDS_MAX);
        return NULL;
    }
    if (b->count == b->capacity) {
        const struct publish_record *old = b->records;

        b->capacity = b->capacity == 0                     ? 1
                      : b->capacity > BODY_RECORDS_MAX / 8 ? BODY_RECORDS_MAX
                                                           : 8 * b->capacity;
        b->records = body_alloc(b, b->capacity * sizeof *old);
        if (b->count > 0)
            memcpy(b->records, old, b->count * sizeof *old);
    }
    b->records[b->count] = b->defaults;
    return &b->records[b->count++];
}

/* ---- values as they were sent ---- */

/* A string stands for its text, null for nothing, and other JSON for itself. */
static struct bytes body_scanned_bytes(const struct body *b, const struct json_scan *s)
{
    if (json_is_null(s->value))
        return (struct bytes){0};
    return json_is_string(s->value) ? body_copy(b, json_bytes_of(s->value)) : s->raw;
}

static bool body_scan_key_field(const struct body *b, struct json_scan *s,
                                struct bytes value, struct bytes *key)
{
    struct writer buffer = writer_growing();
    const char *problem = json_text_key(value, bytes_of(b->key_field), &buffer, key);

    CHECK(!buffer.failed);
    if (buffer.len > 0)
        *key = body_copy(b, *key);
    writer_release(&buffer);
    return problem == NULL ||
           json_scan_fail(s, "the field '%.60s' %s", b->key_field, problem);
}

static bool body_add_value(struct body *b, struct json_scan *s, struct bytes value)
{
    const bool is_json = b->format == BODY_JSON || b->format == BODY_JSON_LINES;
    struct publish_record *r;
    size_t from;

    if (is_json)
        json_scan_begin(s, value);
    if (b->format == BODY_JSON_LINES && json_scan_is_at_end(s))
        return true;
    r = body_add_record(b, s);
    if (r == NULL)
        return false;
    r->value = value.data != NULL ? value : bytes_of("");
    if (!is_json)
        return true;
    if (b->key_field == NULL)
        return json_scan_skip_value(s) && json_scan_end(s);
    /* Only each member is limited in size. */
    if (!json_scan_enter(s, '{'))
        return json_scan_fail(s, "key_field needs a JSON object");
    from = s->at - 1;
    while (json_scan_member(s) && json_scan_skip_value(s))
        continue;
    value = (struct bytes){value.data + from, s->at - from};
    return json_scan_end(s) && body_scan_key_field(b, s, value, &r->key);
}

static bool body_parse_lines(struct body *b, struct json_scan *s, size_t until)
{
    while (b->at < b->text.len && b->at < until) {
        const uint8_t *from = b->text.data + b->at;
        const uint8_t *end = memchr(from, '\n', b->text.len - b->at);
        struct bytes line = {from,
                             end != NULL ? (size_t)(end - from) : b->text.len - b->at};

        b->at += line.len + (end != NULL);
        b->line++;
        if (line.len > 0 && line.data[line.len - 1] == '\r')
            line.len--;
        if (!body_add_value(b, s, line))
            return false;
    }
    return b->at < b->text.len;
}

/* ---- envelopes ---- */

static bool body_decode_base64(const struct body *b, struct json_scan *s,
                               struct bytes *out)
{
    struct writer decoded = writer_fixed(body_alloc(b, s->raw.len), s->raw.len);

    if (!json_is_string(s->value) ||
        !base64_read(&decoded, BASE64_PADDED, json_bytes_of(s->value)))
        return json_scan_fail(s, "'%.40s' is not base64", json_string_value(s->name));
    *out = (struct bytes){decoded.data, decoded.len};
    return true;
}

/* A key or a value, which an envelope may have in both forms; base64 is the exact one. */
struct body_field {
    struct bytes *bytes;
    bool is_given, has_base64;
};

static bool body_scan_field(const struct body *b, struct json_scan *s,
                            struct body_field *f, bool is_base64)
{
    if (!json_scan_value(s))
        return false;
    if (is_base64 && json_is_null(s->value))
        return true; /* as serializers write a member that is not set */
    f->is_given = true;
    if ((is_base64 || b->format == BODY_PROXY_BINARY) && !json_is_null(s->value)) {
        f->has_base64 = true;
        return body_decode_base64(b, s, f->bytes);
    }
    if (b->format == BODY_PROXY_JSON && !json_is_null(s->value))
        *f->bytes = s->raw;
    else if (!f->has_base64)
        *f->bytes = body_scanned_bytes(b, s);
    return true;
}

static bool body_scan_header(const struct body *b, struct json_scan *s,
                             struct record_header *h)
{
    struct body_field name = {.bytes = &h->name}, value = {.bytes = &h->value};

    if (!json_scan_enter(s, '{'))
        return json_scan_fail(s, "a header must be an object with a name and a value");
    while (json_scan_member(s)) {
        if (json_scan_name_is(s, "value") || json_scan_name_is(s, "value_base64"))
            body_scan_field(b, s, &value, json_scan_name_is(s, "value_base64"));
        else if (json_scan_name_is(s, "name") || json_scan_name_is(s, "name_base64"))
            body_scan_field(b, s, &name, json_scan_name_is(s, "name_base64"));
        else
            json_scan_fail(s, "a header has only a name and a value");
    }
    return h->name.data != NULL || json_scan_fail(s, "a header has no name");
}

static bool body_scan_headers(const struct body *b, struct json_scan *s,
                              struct publish_record *r)
{
    struct record_header headers[PUBLISH_HEADERS_MAX];
    uint32_t count = 0;

    if (!json_scan_enter(s, '['))
        return json_scan_fail(s, "'headers' must be an array");
    while (json_scan_element(s)) {
        if (count == PUBLISH_HEADERS_MAX)
            return json_scan_fail(s, "a record may have at most %d headers",
                                  PUBLISH_HEADERS_MAX);
        headers[count] = (struct record_header){0};
        body_scan_header(b, s, &headers[count++]);
    }
    r->headers =
        memcpy(body_alloc(b, count * sizeof *headers), headers, count * sizeof *headers);
    r->header_count = count;
    return s->error[0] == '\0';
}

/* null and -1 leave the default. */
static bool body_scan_number(struct json_scan *s, int64_t max, int64_t *out)
{
    int64_t value = -1;

    if (!json_scan_value(s))
        return false;
    if (!json_is_null(s->value) && !rest_parse_number(s->raw, -1, max, &value))
        return json_scan_fail(s, "'%.40s' must be an integer from 0 to %lld",
                              json_string_value(s->name), (long long)max);
    *out = value >= 0 ? value : *out;
    return true;
}

static struct bytes body_compact_key(struct body *b, struct bytes sent)
{
    const size_t room = JSON_COMPACT_GROWTH * sent.len;
    struct writer key = writer_fixed(body_alloc(b, room), room);

    json_compact(&key, sent);
    CHECK(!key.failed);
    b->has_changed_key |= !bytes_equal((struct bytes){key.data, key.len}, sent);
    return (struct bytes){key.data, key.len};
}

/* As 'leat consume -o json' marks records. Each record has a result, so none is left out.
 */
static void body_scan_outcome(struct json_scan *s)
{
    if (json_scan_value(s) && bytes_equal(json_bytes_of(s->value), bytes_of("aborted")))
        json_scan_fail(s, "the record's transaction was aborted; copy with 'leat consume "
                          "--isolation committed'");
}

/* What a read with decode=true adds to a record. */
static bool body_is_annotation(const struct json_scan *s)
{
    static const char *const names[] = {"key_schema", "key_error", "value_schema",
                                        "value_error", "transactional"};

    for (size_t n = 0; n < sizeof names / sizeof *names; n++)
        if (json_scan_name_is(s, names[n]))
            return true;
    return false;
}

static bool body_scan_envelope(struct body *b, struct json_scan *s)
{
    struct publish_record *r = body_add_record(b, s);
    const bool is_ours = b->format == BODY_ENVELOPES;
    struct body_field key, value;
    bool is_copy = false;
    int64_t partition;

    if (r == NULL || !json_scan_enter(s, '{'))
        return json_scan_fail(s, "a record must be an object");
    key = (struct body_field){.bytes = &r->key};
    value = (struct body_field){.bytes = &r->value};
    partition = r->partition;
    while (json_scan_member(s)) {
        if (json_scan_name_is(s, "value") ||
            (is_ours && json_scan_name_is(s, "value_base64")))
            body_scan_field(b, s, &value, !json_scan_name_is(s, "value"));
        else if (json_scan_name_is(s, "key") ||
                 (is_ours && json_scan_name_is(s, "key_base64")))
            body_scan_field(b, s, &key, !json_scan_name_is(s, "key"));
        else if (json_scan_name_is(s, "partition"))
            body_scan_number(s, INT32_MAX, &partition);
        else if (is_ours && json_scan_name_is(s, "timestamp_ms"))
            body_scan_number(s, INT64_MAX, &r->timestamp_ms);
        else if (is_ours && json_scan_name_is(s, "headers"))
            body_scan_headers(b, s, r);
        else if (is_ours && json_scan_name_is(s, "transaction"))
            body_scan_outcome(s);
        else if (json_scan_name_is(s, "offset"))
            is_copy = json_scan_value(s) && is_ours;
        else if (json_scan_name_is(s, "topic") || (is_ours && body_is_annotation(s)))
            json_scan_value(s);
        else
            json_scan_fail(s, "unknown member '%.60s'", json_string_value(s->name));
    }
    if (b->format == BODY_PROXY_JSON && r->key.data != NULL)
        r->key = body_compact_key(b, r->key);
    if (!is_copy) /* the partition of another topic would separate the records of a key */
        r->partition = (int32_t)partition;
    if (is_ours && !value.is_given)
        json_scan_fail(s, "'value' is missing; a tombstone needs \"value\": null");
    return s->error[0] == '\0';
}

/* Skips members up to "records", or up to the end of the object. */
static bool body_find_proxy_records(struct json_scan *s)
{
    while (json_scan_member(s))
        if (json_scan_name_is(s, "records") || !json_scan_value(s))
            return s->error[0] == '\0';
    return false;
}

static void body_open_envelopes(struct body *b, struct json_scan *s)
{
    const bool is_ours = b->format == BODY_ENVELOPES;

    b->is_array = (is_ours || (json_scan_enter(s, '{') && body_find_proxy_records(s))) &&
                  json_scan_enter(s, '[');
    if (!is_ours && !b->is_array)
        json_scan_fail(s, "the body must be an object with the array 'records'");
}

static bool body_parse_envelopes(struct body *b, struct json_scan *s, size_t until)
{
    json_scan_begin(s, b->text);
    s->at = b->at;
    if (b->count == 0)
        body_open_envelopes(b, s);
    while (b->is_array ? json_scan_element(s) : !json_scan_is_at_end(s)) {
        b->line = b->count + 1;
        if (!body_scan_envelope(b, s))
            return false;
        b->at = s->at;
        b->line = 0;
        if (s->at >= until)
            return true;
    }
    if (b->format != BODY_ENVELOPES && body_find_proxy_records(s))
        json_scan_fail(s, "'records' is given twice");
    json_scan_end(s);
    return false;
}

/* ---- all formats ---- */

static void body_skip_bom(struct body *b)
{
    if (b->format != BODY_BYTES && b->text.len >= 3 &&
        memcmp(b->text.data, "\xEF\xBB\xBF", 3) == 0)
        b->text = (struct bytes){b->text.data + 3, b->text.len - 3};
}

size_t body_memory_bound(const struct body *b, size_t shared_bytes)
{
    /* While the array of records grows there are two; sorting and the batch add the rest.
     */
    const size_t record_bytes = 2 * sizeof *b->records + 64 + shared_bytes;
    const bool has_lines = b->format == BODY_LINES || b->format == BODY_JSON_LINES;
    const uint8_t *at = b->text.data, *end = at + b->text.len;
    size_t count = 1;

    if (b->format == BODY_BYTES || b->format == BODY_JSON)
        return record_bytes;
    for (; count < BODY_RECORDS_MAX &&
           (at = memchr(at, has_lines ? '\n' : '{', (size_t)(end - at))) != NULL;
         at++)
        count++;
    return count * record_bytes +
           (has_lines ? 0 : 3 * b->text.len); /* headers, decoded text */
}

enum body_result body_parse(struct body *b, size_t bytes)
{
    const bool has_lines = b->format == BODY_LINES || b->format == BODY_JSON_LINES;
    struct json_scan s = {0};
    bool has_more = false;

    if (!b->has_begun)
        body_skip_bom(b);
    b->has_begun = true;
    if (has_lines)
        has_more = body_parse_lines(b, &s, b->at + bytes);
    else if (b->format == BODY_BYTES || b->format == BODY_JSON)
        body_add_value(b, &s, b->text);
    else
        has_more = body_parse_envelopes(b, &s, b->at + bytes);
    json_scan_release(&s);
    if (s.error[0] == '\0' && (has_more || b->count > 0))
        return has_more ? BODY_MORE : BODY_DONE;
    if (s.error[0] == '\0')
        snprintf(b->error, sizeof b->error, "the body has no records");
    else if (b->line > 0)
        snprintf(b->error, sizeof b->error, "%s %u: %s", has_lines ? "line" : "record",
                 b->line, s.error);
    else
        snprintf(b->error, sizeof b->error, "%s", s.error);
    return s.is_too_large ? BODY_TOO_LARGE : BODY_INVALID;
}
