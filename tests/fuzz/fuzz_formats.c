/* SPDX-License-Identifier: Apache-2.0
 *
 * The input of `leat produce`: any bytes as CSV, JSON Lines and JSON records. A refusal
 * names a line, a CSV row becomes a JSON object, a key equals its field as jansson reads
 * it, and any text comes back unchanged from a quoted CSV field. */
#include "proto/base/check.h"
#include "tests/fuzz/fuzz.h"
#include "tools/leat/input/record_reader.h"

#include <jansson.h>
#include <string.h>

static const char key_field[] = "a.b";

static struct bytes fuzz_view(leat_bytes b)
{
    return (struct bytes){b.data, b.len};
}

static struct bytes fuzz_string_bytes(const json_t *string)
{
    return (struct bytes){(const uint8_t *)json_string_value(string),
                          json_string_length(string)};
}

static void fuzz_check_record(struct record_reader_options options, const leat_record *r)
{
    const size_t flags = JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL;
    json_t *value, *field;

    for (size_t n = 0; n < r->header_count; n++)
        CHECK(r->headers[n].name.data != NULL);
    CHECK(r->timestamp_ms >= 0);
    if (options.format == RECORD_FORMAT_JSON)
        return;
    value = json_loadb(r->value.data, r->value.len, flags, NULL);
    CHECK(value != NULL);
    CHECK(options.format != RECORD_FORMAT_CSV || json_is_object(value));
    field = json_object_get(value, key_field);
    if (field == NULL)
        field = json_object_get(json_object_get(value, "a"), "b");
    if (options.key_field == NULL || json_is_null(field)) {
        CHECK(r->key.data == NULL);
    } else if (options.format == RECORD_FORMAT_CSV) { /* the name may have another case */
        CHECK(field == NULL || bytes_equal(text_trim(fuzz_view(r->key)),
                                           text_trim(fuzz_string_bytes(field))));
    } else if (json_is_string(field)) {
        CHECK(bytes_equal(fuzz_view(r->key), fuzz_string_bytes(field)));
    } else {
        json_t *key = json_loadb(r->key.data, r->key.len, flags, NULL);

        CHECK(json_equal(key, field));
        json_decref(key);
    }
    json_decref(value);
}

/* The number of records; their keys are appended to `key`, if given. */
static size_t fuzz_read_records(struct bytes input, struct record_reader_options options,
                                struct writer *key)
{
    static const leat_header header = {{"h", 1}, {"v", 1}};
    const leat_record base = {.headers = &header, .header_count = 1};
    FILE *from = fmemopen((void *)input.data, input.len, "r");
    struct record_reader *reader = record_reader_new(from, options, &base);
    uint64_t line, previous = 0;
    struct input_error error;
    enum input_result got;
    leat_record record;
    size_t count = 0;

    CHECK(from != NULL);
    while ((got = record_reader_next(reader, &record, &line, &error)) == INPUT_OK) {
        CHECK(line > previous);
        previous = line;
        count++;
        fuzz_check_record(options, &record);
        if (key != NULL)
            write_bytes(key, record.key.data, record.key.len);
    }
    CHECK(got != INPUT_FAILED);
    CHECK(got == INPUT_END ||
          (error.line > previous && error.line <= input.len && error.text[0] != '\0'));
    record_reader_free(reader);
    fclose(from);
    return count;
}

static void fuzz_quoted_round_trip(struct bytes text)
{
    const struct record_reader_options options = {RECORD_FORMAT_CSV,
                                                  .key_field = key_field};
    struct writer csv = writer_growing(), key = writer_growing();

    write_text(&csv, "n;a.b\r\n1;\"");
    for (size_t n = 0; n < text.len; n++) {
        if (text.data[n] == '"')
            write_u8(&csv, '"');
        write_u8(&csv, text.data[n]);
    }
    write_text(&csv, "\"\r\n");
    CHECK(fuzz_read_records((struct bytes){csv.data, csv.len}, options, &key) == 1);
    CHECK(bytes_equal((struct bytes){key.data, key.len}, text));
    writer_release(&key);
    writer_release(&csv);
}

static const struct record_reader_options ways[] = {
    {RECORD_FORMAT_CSV, .key_field = key_field},
    {RECORD_FORMAT_CSV, .csv = {' ', 1, false}},
    {RECORD_FORMAT_CSV, .decimal_mark = ','},
    {RECORD_FORMAT_JSONL, .key_field = key_field},
    {RECORD_FORMAT_JSON, .key_field = NULL},
    {RECORD_FORMAT_CSV, .csv = {.has_no_quotes = true}, .time_field = "a",
     .columns = "a,,a"},
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {data, size};

    if (size == 0)
        return 0;
    for (size_t n = 0; n < sizeof ways / sizeof ways[0]; n++)
        fuzz_read_records(input, ways[n], NULL);
    fuzz_quoted_round_trip((struct bytes){data, bytes_text_len(input)});
    return 0;
}

#define SEED(way, text)                               \
    {                                                 \
        way,                                          \
        {                                             \
            (const uint8_t *)(text), sizeof(text) - 1 \
        }                                             \
    }

/* Each seed holds two records when it is read in its way. */
bool fuzz_seed(unsigned n, struct writer *out)
{
    static const struct {
        size_t way;
        struct bytes text;
    } seeds[] = {
        SEED(0, "\xef\xbb\xbfid,a.b,\"x\ny\",\r\n1,\"é,\"\"\r\n\",z,\r\n,,,\r\n2, \"\" "
                ",\r\n"),
        SEED(0, "sep=;\ra.b;n\r\xe9\x80;1,5\rk;\"\"\r"),
        SEED(2, "\xff\xfez\0\t\0y\0\r\0\n\0\x3d\xd8\x00\xde\t\0\n\0x\0\t\0\xac\x20"),
        SEED(3, "{\"x\":[1,{\"a\":\"}\\\"\"}], \"a\" : {\"b\":-1.5e3}}\n\n"
                "{\"a\\u002eb\":\"\\u00e9\\u0000\",\"a\":null}"),
        SEED(4,
             "{\"offset\":1,\"timestamp_ms\":5,\"key\":null,\"value\":\"?\","
             "\"value_base64\":\"/wA=\",\"headers\":[{\"name\":\"n\",\"value\":\"\"}]}\n"
             "{\"key\":\"k\",\"value\":null}\n"),
    };

    if (n >= sizeof seeds / sizeof seeds[0])
        return false;
    CHECK(fuzz_read_records(seeds[n].text, ways[seeds[n].way], NULL) == 2);
    write_bytes(out, seeds[n].text.data, seeds[n].text.len);
    return true;
}
