/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/base64.h"
#include "tests/support/suite.h"

#include <string.h>

/* RFC 4648, section 10, and two that tell the alphabets apart. */
static const struct {
    const char *data, *padded, *url;
} rows[] = {
    {"", "", ""},
    {"f", "Zg==", "Zg"},
    {"fo", "Zm8=", "Zm8"},
    {"foo", "Zm9v", "Zm9v"},
    {"foob", "Zm9vYg==", "Zm9vYg"},
    {"fooba", "Zm9vYmE=", "Zm9vYmE"},
    {"foobar", "Zm9vYmFy", "Zm9vYmFy"},
    {"\xfb\xff\xfe", "+//+", "-__-"},
};

static void goes_both_ways(enum base64 kind, const char *data, const char *text)
{
    uint8_t room[64];
    struct writer w = writer_fixed(room, sizeof room);

    base64_write(&w, kind, bytes_of(data));
    ck_assert_uint_eq(w.len, strlen(text));
    ck_assert_mem_eq(w.data, text, w.len);
    w = writer_fixed(room, sizeof room);
    ck_assert(base64_read(&w, kind, bytes_of(text)));
    ck_assert_uint_eq(w.len, strlen(data));
    ck_assert_mem_eq(w.data, data, w.len);
}

START_TEST(text_and_bytes_are_one)
{
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        goes_both_ways(BASE64_PADDED, rows[i].data, rows[i].padded);
        goes_both_ways(BASE64_URL, rows[i].data, rows[i].url);
    }
}
END_TEST

/* A value has one text: no missing padding, no bits that nobody reads, no line ends. */
START_TEST(anything_else_is_refused)
{
    static const struct {
        enum base64 kind;
        const char *text;
    } wrong[] = {
        {BASE64_PADDED, "Zg"},   {BASE64_PADDED, "Zg="},
        {BASE64_PADDED, "Zh=="}, {BASE64_PADDED, "Z==="},
        {BASE64_PADDED, "===="}, {BASE64_PADDED, "Zg==Zg=="},
        {BASE64_PADDED, "-__-"}, {BASE64_PADDED, "Zm9v\n"},
        {BASE64_PADDED, "Zm9 "}, {BASE64_URL, "Zg=="},
        {BASE64_URL, "Zh"},      {BASE64_URL, "Z"},
        {BASE64_URL, "+//+"},    {BASE64_URL, "Zm9vYmFyZm9v"},
    };
    uint8_t room[8];

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct writer w = writer_fixed(room, sizeof room);

        ck_assert_msg(!base64_read(&w, wrong[i].kind, bytes_of(wrong[i].text)), "%s",
                      wrong[i].text);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, text_and_bytes_are_one);
    tcase_add_test(tc, anything_else_is_refused);
}
