/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"
#include "tools/leat/input/text_reader.h"

#include <fcntl.h>
#include <iconv.h>
#include <string.h>
#include <unistd.h>

enum { LINE_BYTES_MAX = 16 };

/* Each line in brackets, behind the break before it; then the refusal, if any. */
static const char *lines_of(const char *data, size_t len, bool allows_windows_1252)
{
    static char result[1024];
    struct writer out = writer_fixed(result, sizeof result);
    FILE *from = fmemopen((void *)data, len, "r");
    struct input_error error;
    struct text_reader r;
    struct text_line line;
    enum input_result got;

    text_reader_init(&r, from, LINE_BYTES_MAX, allows_windows_1252);
    while ((got = text_reader_next(&r, &line, &error)) == INPUT_OK)
        write_format(&out, "%s[%.*s]", line.break_before, (int)line.text.len,
                     line.text.data);
    if (got != INPUT_END)
        write_format(&out, "%d: %s", (int)error.line, error.text);
    write_u8(&out, 0);
    ck_assert_int_ne(got, INPUT_FAILED);
    text_reader_release(&r);
    fclose(from);
    return result;
}

#define READS(data, expected) \
    ck_assert_str_eq(lines_of(data, sizeof(data) - 1, true), expected)
#define REFUSES(data, expected)                                   \
    do {                                                          \
        const char *got = lines_of(data, sizeof(data) - 1, true); \
        ck_assert_msg(strstr(got, expected) == got, "%s", got);   \
    } while (0)

START_TEST(lines_end_with_lf_cr_lf_or_cr)
{
    READS("a\nb\r\nc\rd", "[a]\n[b]\r\n[c]\r[d]");
    READS("\n\r\r\n\na\r\n", "[]\n[]\r[]\r\n[]\n[a]");
}
END_TEST

START_TEST(a_byte_order_mark_selects_the_encoding)
{
    READS("\xef\xbb\xbfé\n", "[é]");
    READS("\xff\xfe\xe9\0\r\0\n\0\x0a\x01\x3d\xd8\x00\xde", "[é]\r\n[Ċ😀]");
    READS("\xfe\xff\0\xe9\0\n\x20\xac\xd8\x3d\xde\x00", "[é]\n[€😀]");
    READS("\xff\xfe", "");
    REFUSES("\xef\xbb\xbf\xe9", "1: the text is not UTF-8");
}
END_TEST

START_TEST(broken_utf16_is_refused)
{
    REFUSES("\xff\xfez\0\n\0z", "[z]2: the text is not valid UTF-16");
    REFUSES("\xff\xfe\x3d\xd8z\0", "1: the text is not valid UTF-16");
    REFUSES("\xff\xfe\x3d\xd8", "1: the text is not valid UTF-16");
    REFUSES("\xff\xfe\x00\xde", "1: the text is not valid UTF-16");
}
END_TEST

START_TEST(binary_files_and_utf16_without_a_mark_are_refused)
{
    REFUSES("z\0\n\0", "1: found a NUL");
    REFUSES("PK\3\4\24\0", "1: found a NUL");
    REFUSES("\xff\xfe\0\0z\0\0\0", "1: found a NUL"); /* UTF-32 */
}
END_TEST

START_TEST(windows_1252_is_converted_as_iconv_does)
{
    iconv_t converter = iconv_open("UTF-8", "WINDOWS-1252");

    ck_assert(converter != (iconv_t)-1);
    for (int c = 0x80; c <= 0xff; c++) {
        char byte = (char)c, expected[8] = "[", *in = &byte, *out = expected + 1;
        size_t in_left = 1, out_left = 4;
        const char *got = lines_of(&byte, 1, true);

        if (iconv(converter, &in, &in_left, &out, &out_left) == (size_t)-1) {
            ck_assert_ptr_nonnull(strstr(got, "neither UTF-8 nor Windows-1252"));
            continue;
        }
        *out = ']';
        ck_assert_str_eq(got, expected);
    }
    iconv_close(converter);
    READS("\xffz\nplain\n\x80", "[ÿz]\n[plain]\n[€]");
}
END_TEST

START_TEST(encodings_are_not_mixed)
{
    REFUSES("z\né\n\xe9\n", "[z]\n[é]3: the text is not UTF-8, unlike line 2");
    REFUSES("z\n\xe9\né\n", "[z]\n[é]3: the text is UTF-8, unlike line 2");
    ck_assert_ptr_nonnull(strstr(lines_of("\xe9", 1, false), "1: the text is not UTF-8"));
}
END_TEST

START_TEST(a_line_may_reach_the_limit)
{
    READS("0123456789abcdef\r\n", "[0123456789abcdef]");
    REFUSES("z\n0123456789abcdefg", "[z]2: the line is longer than 16 bytes");
    REFUSES("\xff\xfe\xac\x20\xac\x20\xac\x20\xac\x20\xac\x20\xac\x20",
            "1: the line is longer");
}
END_TEST

/* A read of the empty, non-blocking pipe fails. */
START_TEST(a_line_is_returned_without_reading_ahead_and_a_cut_line_never)
{
    struct input_error error;
    struct text_reader r;
    struct text_line line;
    FILE *from;
    int fds[2];

    ck_assert_int_eq(pipe2(fds, O_NONBLOCK), 0);
    from = fdopen(fds[0], "r");
    text_reader_init(&r, from, LINE_BYTES_MAX, true);
    ck_assert_int_eq(write(fds[1], "\r", 1), 1);
    ck_assert_int_eq(text_reader_next(&r, &line, &error), INPUT_OK);
    ck_assert(!ferror(from));
    ck_assert_int_eq(write(fds[1], "\nhalf", 5), 5);
    ck_assert_int_eq(text_reader_next(&r, &line, &error), INPUT_FAILED);
    text_reader_release(&r);
    fclose(from);
    close(fds[1]);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, lines_end_with_lf_cr_lf_or_cr);
    tcase_add_test(tc, a_byte_order_mark_selects_the_encoding);
    tcase_add_test(tc, broken_utf16_is_refused);
    tcase_add_test(tc, binary_files_and_utf16_without_a_mark_are_refused);
    tcase_add_test(tc, windows_1252_is_converted_as_iconv_does);
    tcase_add_test(tc, encodings_are_not_mixed);
    tcase_add_test(tc, a_line_may_reach_the_limit);
    tcase_add_test(tc, a_line_is_returned_without_reading_ahead_and_a_cut_line_never);
}
