/* SPDX-License-Identifier: Apache-2.0
 *
 * What the HTTP API parses. The first byte chooses a body format, or a head with a
 * chunked body and a cursor. A body gives the same result in slices as at once, one that
 * is accepted as a JSON document is one for jansson too, and any bytes can be written as
 * a JSON string. */
#include "broker/core/rest/body.h"
#include "broker/core/rest/cursor.h"
#include "proto/json/json_check.h"
#include "broker/core/rest/json_compact.h"
#include "proto/json/json_out.h"
#include "broker/io/http/http_syntax.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

enum { KIND_KEY_FIELD = BODY_PROXY_BINARY + 1, KIND_REQUEST, KINDS };

static enum body_result parse_body(struct body *b, size_t slice)
{
    enum body_result result;

    while ((result = body_parse(b, slice)) == BODY_MORE)
        continue;
    return result;
}

static void check_body(unsigned kind, struct bytes text)
{
    struct arena arena = {0};
    struct body whole = {.arena = &arena,
                         .text = text,
                         .format = kind == KIND_KEY_FIELD ? BODY_JSON_LINES : kind,
                         .key_field = kind == KIND_KEY_FIELD ? "id" : NULL};
    struct body sliced = whole;
    const enum body_result result = parse_body(&whole, text.len + 1);

    CHECK(parse_body(&sliced, 1) == result && strcmp(whole.error, sliced.error) == 0);
    CHECK(whole.count == sliced.count && (result != BODY_DONE || whole.count > 0));
    for (uint32_t i = 0; result == BODY_DONE && i < whole.count; i++)
        CHECK(bytes_equal(whole.records[i].value, sliced.records[i].value));
    if (result == BODY_DONE && (kind == BODY_PROXY_JSON || kind == BODY_JSON)) {
        /* jansson refuses a NUL in the name of a member, which we skip. */
        json_error_t error;
        json_t *document = json_loadb(
            (const char *)whole.text.data, whole.text.len,
            JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, &error);

        CHECK(document != NULL ||
              json_error_code(&error) == json_error_null_byte_in_key ||
              json_error_code(&error) == json_error_stack_overflow);
        json_decref(document);
    }
    arena_release(&arena);
}

static void check_string(struct bytes text)
{
    struct writer out = writer_growing();
    const bool is_exact = json_put_bytes(&out, NULL, text);
    json_t *string = json_loadb((const char *)out.data, out.len,
                                JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);

    CHECK(string != NULL && is_exact == bytes_equal(json_bytes_of(string), text));
    json_decref(string);
    writer_release(&out);
}

static json_t *load_json(struct bytes text, json_error_t *error)
{
    return json_loadb((const char *)text.data, text.len,
                      JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, error);
}

static void check_compact(struct bytes text, json_t *value)
{
    struct writer once = writer_growing(), twice = writer_growing();
    json_t *compact;

    json_compact(&once, text);
    CHECK(once.len <= JSON_COMPACT_GROWTH * text.len);
    compact = load_json((struct bytes){once.data, once.len}, NULL);
    CHECK(json_equal(compact, value));
    json_compact(&twice, (struct bytes){once.data, once.len});
    CHECK(twice.len == once.len && memcmp(once.data, twice.data, once.len) == 0);
    json_decref(compact);
    writer_release(&once);
    writer_release(&twice);
}

/* jansson skips white space before a value, and a NUL behind a number or a word. */
static void check_recognized(struct bytes text)
{
    const struct json_checked checked = json_check_value(text);
    const struct bytes valid = {text.data, checked.len};
    json_error_t error;
    json_t *value = load_json(checked.error == NULL ? valid : text, &error);

    CHECK(checked.len <= text.len);
    if (checked.error != NULL)
        CHECK(value == NULL || text.data[0] <= ' ' || memchr(text.data, 0, text.len));
    else if (value != NULL)
        check_compact(valid, value);
    else
        CHECK(json_error_code(&error) == json_error_null_byte_in_key);
    json_decref(value);
}

static void check_request(struct bytes text)
{
    struct http_chunks *chunks = http_chunks_new();
    uint8_t *body = must_alloc(text.len + 1);
    size_t scanned = 0;
    const size_t len = http_head_length(text, &scanned);
    struct http_head head;
    struct cursor cursor;

    CHECK(len <= text.len && http_peek_path(text).len <= text.len);
    if (len > 0 && http_head_parse((struct bytes){text.data, len}, &head) == NULL &&
        cursor_parse(head.last_event_id, &cursor))
        CHECK(cursor.count > 0 && cursor.positions[0].at.offset >= 0);
    memcpy(body, text.data + len, text.len - len);
    for (size_t arrived = 1; arrived <= text.len - len; arrived++) {
        const struct http_chunks_progress p = http_chunks_decode(chunks, body, arrived);

        CHECK(p.decoded <= p.taken && p.taken <= arrived);
    }
    free(body);
    http_chunks_free(chunks);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text;

    if (size == 0)
        return 0;
    text = (struct bytes){data + 1, size - 1};
    check_string(text);
    check_recognized(text);
    if (data[0] % KINDS == KIND_REQUEST)
        check_request(text);
    else
        check_body(data[0] % KINDS, text);
    return 0;
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    static const char *const seeds[KINDS] = {
        [BODY_BYTES] = "{\"a\\n\": [-0.5E+12, true, \"\\ud83d\\ude00\xc3\xa9\", {}]}\xff",
        [BODY_LINES] = "one\r\n\nthree",
        [BODY_JSON] = "\xEF\xBB\xBF{\"a\": [1, 2.5e3, \"\\u00e9\", null]}\n",
        [BODY_JSON_LINES] = "{\"a\":1}\n\n17\n\"x\"",
        [BODY_ENVELOPES] =
            ("[{\"key\":\"k\",\"value\":{\"a\":1},\"partition\":2},{\"value_base64\":"
             "\"/"
             "w==\",\"timestamp_ms\":7,\"headers\":[{\"name\":\"h\",\"value\":null}]}]"),
        [BODY_PROXY_JSON] = "{\"a\":1,\"records\":[{\"key\":1,\"value\":[]},{}],\"b\":2}",
        [BODY_PROXY_BINARY] = "{\"records\":[{\"key\":null,\"value\":\"dg==\"}]}",
        [KIND_KEY_FIELD] = "{\"id\":\"a\",\"b\":{}}\n{\"id\":2}",
        [KIND_REQUEST] =
            ("POST /v1/topics/t/records?key=a HTTP/1.1\r\nLast-Event-ID: 3fa85f64.0:1,2:3"
             ",1000000:4,2000000:1,3000002:1,4000002:2"
             "\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\nxy\r\n0\r\nT: 1\r\n\r\n"),
    };

    if (n >= KINDS)
        return false;
    write_u8(out, (uint8_t)n);
    write_text(out, seeds[n]);
    return true;
}
