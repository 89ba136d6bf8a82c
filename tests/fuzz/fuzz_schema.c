/* SPDX-License-Identifier: Apache-2.0
 *
 * The input is the size of a schema in two bytes, the schema, and data. The data is
 * decoded and encoded by the schema, and the schema is also tried as a filter and as a
 * registry's answer. */
#include "proto/base/check.h"
#include "proto/json/json_text.h"
#include "proto/schema/record_decoder.h"
#include "proto/schema/where.h"
#include "tests/fuzz/fuzz.h"

enum { OUTPUT_MAX = 64 * 1024 };

static const struct message_path first = {.count = 1};

static struct bytes fuzz_view(const struct writer *w)
{
    return (struct bytes){w->data != NULL ? w->data : (const uint8_t *)"", w->len};
}

/* True with valid JSON in `out`. */
static bool fuzz_decode(const struct schema *s, struct bytes data, struct writer *out,
                        char why[static SCHEMA_WHY])
{
    out->len = 0;
    if (!schema_decode(s, &first, data, OUTPUT_MAX, out, why))
        return false;
    CHECK(out->len <= OUTPUT_MAX && json_text_check(fuzz_view(out)).len > 0);
    return true;
}

static void fuzz_convert(const struct schema *s, struct bytes data)
{
    struct writer json = writer_growing(), again = writer_growing();
    char why[SCHEMA_WHY];

    if (schema_encode(s, &first,
                      fuzz_decode(s, data, &json, why) ? fuzz_view(&json) : data,
                      OUTPUT_MAX, &again, why))
        fuzz_decode(s, fuzz_view(&again), &json, why);
    writer_release(&again);
    writer_release(&json);
}

static void fuzz_answer(void *document, const char *path, struct registry_response *out)
{
    *out = (struct registry_response){200, "", *(const struct bytes *)document};
}

static struct bytes fuzz_find_header(const void *ctx, struct bytes name)
{
    return name;
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    struct reader r = reader_of(input, size);
    struct bytes document = read_bytes(&r, read_u16(&r));
    const struct bytes data = {r.at, reader_left(&r)};
    struct decoded part = {.buffer = writer_growing()};
    struct record_decoder decoder = {.bytes_max = OUTPUT_MAX};
    struct arena arena = {0};
    const struct where *where;
    char why[SCHEMA_WHY];

    if (r.failed)
        return 0;
    decoder.registry = registry_new(fuzz_answer, &document);
    decoder.local[0] = (struct local_schema){.schema = schema_from_file(document, why),
                                             .message = first};
    if (decoder.local[0].schema != NULL)
        fuzz_convert(decoder.local[0].schema, data);
    record_decode_part(&decoder, "t", false, data, (struct bytes){0}, &part);
    record_decode_part(&decoder, "t", true, data, data, &part);
    where = where_parse(&arena, document, why);
    if (where != NULL)
        where_test(where, &(struct where_record){
                              .key = data, .value = data, .header = fuzz_find_header});
    arena_release(&arena);
    writer_release(&part.buffer);
    schema_free(decoder.local[0].schema);
    registry_free(decoder.registry);
    return 0;
}

#define DATA(text)                                \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }
#define AVRO                                                                            \
    DATA("{\"type\":\"record\",\"name\":\"a.R\",\"fields\":[{\"name\":\"u\",\"type\":[" \
         "\"null\",\"R\",\"double\"]},"                                                 \
         "{\"name\":\"m\",\"type\":{\"type\":\"map\",\"values\":{\"type\":\"array\","   \
         "\"items\":\"string\"}},\"default\":{}},"                                      \
         "{\"name\":\"d\",\"type\":{\"type\":\"fixed\",\"name\":\"F\",\"size\":2,"      \
         "\"logicalType\":\"decimal\",\"precision\":4,\"scale\":1}},"                   \
         "{\"name\":\"t\",\"type\":{\"type\":\"long\",\"logicalType\":\"timestamp-"     \
         "micros\"}},"                                                                  \
         "{\"name\":\"e\",\"type\":{\"type\":\"enum\",\"name\":\"E\",\"symbols\":["     \
         "\"A\"]}}]}")
#define PROTOBUF                                                                       \
    DATA("\x0a\xa7\x01\x22\x9c\x01\x0a\x01M\x12\x0a\x0a\x01m\x18\x01\x32\x01M\x48\x00" \
         "\x12\x09\x0a\x01n\x18\x02\x20\x03\x28\x11"                                   \
         "\x12\x1d\x0a\x01x\x18\x03\x32\x16"                                           \
         "confluent.type.Decimal"                                                      \
         "\x12\x1e\x0a\x01s\x18\x04\x32\x15google.protobuf.Value\x48\x00"              \
         "\x12\x20\x0a\x01t\x18\x05\x32\x19google.protobuf.Timestamp"                  \
         "\x12\x1f\x0a\x01p\x18\x06\x32\x18google.protobuf.Duration\x62\x06proto3")

bool fuzz_seed(unsigned n, struct writer *out)
{
    static const struct {
        struct bytes schema, data;
    } seeds[] = {
        {AVRO, DATA("\x00\x02\x02k\x02\x02v\x00\x00\xff\x85\x80\x01\x00")},
        {AVRO, DATA("{\"u\":{\"double\":1.5},\"d\":\"-1.5\",\"t\":\"2026-11-22T08:00:00."
                    "5Z\",\"e\":\"A\"}")},
        {PROTOBUF, DATA("\x0a\x04\x22\x02\x20\x01\x12\x02\x04\x06\x1a\x05\x0a\x01\x85\x18"
                        "\x01\x2a\x02\x08\x07\x32\x02\x10\x05\x3b\x3c")},
        {PROTOBUF, DATA("{\"s\":{\"a\":[1,null,\"x\"]},\"n\":[-1],\"x\":\"1.50\",\"t\":"
                        "\"2026-11-22\",\"p\":\"-1.5s\"}")},
        {DATA("{\"schema\":\"[\\\"int\\\"]\",\"references\":[{\"subject\":\"a/"
              "b\",\"version\":1}]}"),
         DATA("\0\0\0\0\1\0\2")},
        {DATA("not (a.0 >= 1e3 or $key.b contains '\\'') and $header.h != null"),
         DATA("{\"a\":[5],\"b\":\"\\u00fc\"}")},
    };
    char why[SCHEMA_WHY];

    if (n == sizeof seeds / sizeof *seeds)
        return false;
    if (n < 4) { /* each is data or JSON of its schema */
        struct schema *s = schema_from_file(seeds[n].schema, why);
        struct writer result = writer_growing();

        CHECK(s != NULL && (n % 2 ? schema_encode : schema_decode)(
                               s, &first, seeds[n].data, OUTPUT_MAX, &result, why));
        writer_release(&result);
        schema_free(s);
    }
    write_u16(out, (uint16_t)seeds[n].schema.len);
    write_bytes(out, seeds[n].schema.data, seeds[n].schema.len);
    write_bytes(out, seeds[n].data.data, seeds[n].data.len);
    return true;
}
