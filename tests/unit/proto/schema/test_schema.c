/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/record_decoder.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

#define DATA(text)      ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define HAS(text, part) ck_assert_msg(strstr(text, part) != NULL, "%s", result)

static const struct message_path first = {.count = 1};
static char result[4096];
static size_t bytes_max = 1 << 20;

/* JSON is written with ' for " in this file. */
static struct bytes quoted(const char *text, struct writer *to)
{
    for (; *text != '\0'; text++)
        write_u8(to, *text == '\'' ? '"' : (uint8_t)*text);
    return (struct bytes){to->data, to->len};
}

static struct schema *avro(const char *text)
{
    struct writer json = writer_growing();
    struct schema *s = schema_from_file(quoted(text, &json), result);

    writer_release(&json);
    return s;
}

/* The JSON, or why there is none. Frees the schema. */
static const char *decode(struct schema *s, struct bytes data)
{
    struct writer out = writer_growing();

    ck_assert_msg(s != NULL, "%s", result);
    if (schema_decode(s, &first, data, bytes_max, &out, result)) {
        for (size_t n = 0; n < out.len; n++)
            out.data[n] = out.data[n] == '"' ? '\'' : out.data[n];
        (void)snprintf(result, sizeof result, "%.*s", (int)out.len, out.data);
    } else {
        ck_assert_uint_eq(out.len, 0);
    }
    writer_release(&out);
    schema_free(s);
    return result;
}

static const char *round_trip(struct schema *s, const char *text)
{
    struct writer json = writer_growing(), data = writer_growing();

    ck_assert_msg(s != NULL, "%s", result);
    if (schema_encode(s, &first, quoted(text, &json), bytes_max, &data, result))
        decode(s, (struct bytes){data.data, data.len});
    else
        schema_free(s);
    writer_release(&data);
    writer_release(&json);
    return result;
}

/* message M { M m = 1; repeated sint32 n = 2; confluent.type.Decimal d = 3; x.Old g = 4;
 * }, in proto3, with names that are not resolved. */
static struct schema *protobuf(void)
{
    return schema_from_file(DATA("\x0a\x54\x22\x4a\x0a\x01M"
                                 "\x12\x08\x0a\x01m\x18\x01\x32\x01M"
                                 "\x12\x09\x0a\x01n\x18\x02\x20\x03\x28\x11"
                                 "\x12\x1d\x0a\x01"
                                 "d\x18\x03\x32\x16"
                                 "confluent.type.Decimal"
                                 "\x12\x11\x0a\x01g\x18\x04\x20\x01\x28\x0b\x32\x06.x.Old"
                                 "\x62\x06proto3"),
                            result);
}

static const char list[] =
    "{'type':'record','name':'L','fields':[{'name':'next','type':['null','L']}]}";

START_TEST(avro_blocks_may_have_sizes_and_counts_cannot_exhaust_memory)
{
    ck_assert_str_eq(decode(avro("{'type':'array','items':'int'}"),
                            DATA("\x03\x04\x02\x04\x02\x06\x00")),
                     "[1,2,3]");
    HAS(decode(avro("{'type':'array','items':'null'}"),
               DATA("\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01")),
        "larger than");
    HAS(decode(avro("'string'"), DATA("\x01")), "ends early");
    HAS(decode(avro("'string'"), DATA("\x02\xff")), "not UTF-8");
    HAS(decode(avro("['null']"), DATA("\x02")), "no member 1");
}
END_TEST

START_TEST(the_output_is_limited)
{
    bytes_max = 5;
    ck_assert_str_eq(decode(avro("'string'"), DATA("\x06xyz")), "'xyz'");
    HAS(decode(avro("'string'"), DATA("\x08wxyz")), "larger than 5 bytes");
    bytes_max = 1 << 20;
}
END_TEST

START_TEST(the_depth_of_records_is_limited)
{
    uint8_t data[4 * SCHEMA_DEPTH_MAX];

    for (size_t extra = 0; extra <= 1; extra++) {
        const size_t nested = SCHEMA_DEPTH_MAX - 1 + extra;
        size_t at = sizeof data;

        memset(data, 2, nested);
        data[nested] = 0;
        HAS(decode(avro(list), (struct bytes){data, nested + 1}),
            extra ? "deeper than" : "{'next':null}");
        for (size_t n = 0; n < nested; n++, at -= 3)
            memcpy(data + at - 3,
                   (uint8_t[]){0x0a, (uint8_t)(3 * n | 0x80), (uint8_t)(3 * n >> 7)}, 3);
        HAS(decode(protobuf(), (struct bytes){data + at, sizeof data - at}),
            extra ? "deeper than" : "{'m':{'m':");
    }
    HAS(decode(avro("{'type':'record','name':'R','fields':[{'name':'r','type':'R'}]}"),
               DATA("")),
        "deeper than");
}
END_TEST

START_TEST(schemas_are_limited)
{
    struct writer text = writer_growing();

    for (size_t n = 0; n < SCHEMA_DEPTH_MAX; n++)
        write_text(&text, "{'type':'array','items':");
    write_text(&text, "'int'");
    memset(write_reserve(&text, SCHEMA_DEPTH_MAX), '}', SCHEMA_DEPTH_MAX);
    write_u8(&text, 0);
    ck_assert_ptr_null(avro((char *)text.data));
    HAS(result, "deeper than");
    for (size_t symbols = 100000; symbols <= 300000; symbols += 200000) {
        text.len = 0;
        write_text(&text, "{'type':'enum','name':'E','symbols':['a'");
        for (size_t n = 0; n < symbols; n++)
            write_text(&text, ",'a'");
        write_bytes(&text, "]}", 3);
        ck_assert_ptr_null(avro((char *)text.data));
        HAS(result,
            symbols == 100000 ? "takes more than 4 MiB" : "has more than 1048576 bytes");
    }
    text.len = 0;
    write_format(&text, "{'type':'fixed','size':1,'name':'%0*d'}%c", SCHEMA_NAME_MAX + 1,
                 0, 0);
    ck_assert_ptr_null(avro((char *)text.data));
    writer_release(&text);
    ck_assert_ptr_null(avro("syntax = 'proto3';"));
    HAS(result, "protoc --include_imports");
}
END_TEST

START_TEST(avro_takes_defaults_cells_of_tables_and_named_branches)
{
    static const char schema[] = "{'type':'record','name':'R','namespace':'x','fields':[{"
                                 "'name':'n','type':['null','int']},"
                                 "{'name':'u','type':['long','string','double'],'default'"
                                 ":1},{'name':'b','type':'bytes','default':'\\u00ff'},"
                                 "{'name':'id','type':['null',{'type':'fixed','name':'U',"
                                 "'size':16,'logicalType':'uuid'}]}]}";

    ck_assert_str_eq(round_trip(avro(schema), "{}"),
                     "{'n':null,'u':1,'b':'/w==','id':null}");
    HAS(round_trip(avro(schema), "{'u':'2','n':' 3.0'}"), "{'n':3,'u':'2',");
    HAS(round_trip(avro(schema), "{'n':'','u':2.5}"), "{'n':null,'u':2.5,");
    HAS(round_trip(avro(schema),
                   "{'n':{'int':4},'id':'00112233-4455-6677-8899-aabbccddeeff'}"),
        "'id':'00112233-4455-6677-8899-aabbccddeeff'");
    HAS(round_trip(avro(schema), "{'n':2147483648}"),
        "field 'n': expected an integer from");
    ck_assert_str_eq(round_trip(avro("['float','double','long']"), "9007199254740993"),
                     "'9007199254740993'");
    ck_assert_str_eq(round_trip(avro("['null','double','long']"), "'9007199254740993'"),
                     "'9007199254740993'");
    ck_assert_str_eq(
        round_trip(avro("[{'type':'long','logicalType':'timestamp-millis'},'string']"),
                   "'12345'"),
        "'12345'");
    ck_assert_str_eq(
        round_trip(avro("[{'type':'long','logicalType':'timestamp-millis'},'double']"),
                   "21"),
        "21.0");
    ck_assert_str_eq(round_trip(avro("['double',{'type':'bytes','logicalType':'decimal','"
                                     "precision':30,'scale':2}]"),
                                "'12345678901234567.89'"),
                     "'12345678901234567.89'");
    HAS(round_trip(avro("{'type':'long','logicalType':'timestamp-millis'}"),
                   "'1795334400'"),
        "unit");
    HAS(round_trip(avro("{'type':'int','logicalType':'date'}"), "'20261122'"), "unit");
    HAS(round_trip(avro(schema), "{'m':1}"), "'x.R' has no field");
    HAS(round_trip(
            avro("{'type':'bytes','logicalType':'decimal','precision':4,'scale':1}"),
            "1.25"),
        "1 digits after");
    HAS(round_trip(
            avro("{'type':'bytes','logicalType':'decimal','precision':4,'scale':1}"),
            "1234"),
        "precision");
}
END_TEST

START_TEST(unions_of_similar_records_cannot_take_for_ever)
{
    static const char schema[] = "{'type':'record','name':'A','fields':[{'name':'x','"
                                 "type':['A',{'type':'record','name':'B',"
                                 "'fields':[{'name':'x','type':['A','B']}]}]}]}";
    struct writer text = writer_growing();

    for (size_t n = 0; n < 60; n++)
        write_text(&text, "{'x':");
    write_u8(&text, '1');
    memset(write_reserve(&text, 60), '}', 60);
    write_u8(&text, 0);
    HAS(round_trip(avro(schema), (char *)text.data), "too many steps");
    writer_release(&text);
}
END_TEST

START_TEST(protobuf_shows_unknown_fields_by_number_and_takes_either_packing)
{
    ck_assert_str_eq(
        decode(protobuf(),
               DATA("\x48\x07\x10\x01\x12\x02\x04\x06\x52\x01x\x48\x08\x22\x02\x08\x05")),
        "{'n':[-1,2,3],'g':{'1':5},'9':[7,8],'10':'eA=='}");
    ck_assert_str_eq(decode(protobuf(), DATA("\x2b\x08\x01\x2c")), "{'n':[],'5':'CAE='}");
    HAS(decode(protobuf(), DATA("\x2b\x08\x01")), "ends early");
    ck_assert_str_eq(round_trip(protobuf(), "{'d':'-12.50','n':[1]}"),
                     "{'n':[1],'d':'-12.50'}");
    HAS(round_trip(protobuf(), "{'g':{}}"), "is not known");
    bytes_max = 64;
    HAS(decode(protobuf(), DATA("\x48\x01\x48\x01\x48\x01")), "too many fields");
    bytes_max = 1 << 20;
}
END_TEST

START_TEST(data_that_fits_a_file_with_and_without_a_prefix_needs_its_framing)
{
    struct record_decoder d = {
        .local[0].schema =
            avro("{'type':'record','name':'R','fields':[{'name':'a','type':'int'},"
                 "{'name':'f','type':'float'},{'name':'s','type':'string'}]}"),
        .bytes_max = 100};
    const struct bytes both = DATA("\0\0\0\0\1\x0axyzw\0");
    struct decoded out = {.buffer = writer_growing()};

    record_decode_part(&d, "t", false, both, (struct bytes){0}, &out);
    ck_assert_ptr_nonnull(strstr(out.why, "choose the framing"));
    ck_assert(local_schema_choose(&d.local[0], NULL, "confluent", result));
    record_decode_part(&d, "t", false, both, (struct bytes){0}, &out);
    ck_assert_mem_eq(out.json.data, "{\"a\":5,", 7);
    writer_release(&out.buffer);
    schema_free(d.local[0].schema);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, avro_blocks_may_have_sizes_and_counts_cannot_exhaust_memory);
    tcase_add_test(tc, the_output_is_limited);
    tcase_add_test(tc, the_depth_of_records_is_limited);
    tcase_add_test(tc, schemas_are_limited);
    tcase_add_test(tc, avro_takes_defaults_cells_of_tables_and_named_branches);
    tcase_add_test(tc, unions_of_similar_records_cannot_take_for_ever);
    tcase_add_test(tc, protobuf_shows_unknown_fields_by_number_and_takes_either_packing);
    tcase_add_test(tc, data_that_fits_a_file_with_and_without_a_prefix_needs_its_framing);
}
