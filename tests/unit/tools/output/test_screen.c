/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/screen.h"
#include "tests/support/suite.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static char *printed(bool terminal, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static char *printed(bool terminal, const char *format, ...)
{
    char *out = NULL;
    size_t size = 0;
    FILE *to = open_memstream(&out, &size);
    va_list args;

    va_start(args, format);
    screen_vprint(to, terminal, format, args);
    va_end(args);
    fclose(to);
    return out;
}

/* The C library knows how it should look. */
#define PRINTS_AS_PRINTF(format, ...)                                     \
    do {                                                                  \
        char expected[256], *plain = printed(false, format, __VA_ARGS__); \
        char *safe = printed(true, format, __VA_ARGS__);                  \
                                                                          \
        snprintf(expected, sizeof expected, format, __VA_ARGS__);         \
        ck_assert_str_eq(plain, expected);                                \
        ck_assert_str_eq(safe, expected);                                 \
        free(plain);                                                      \
        free(safe);                                                       \
    } while (0)

START_TEST(it_prints_as_printf_does)
{
    PRINTS_AS_PRINTF("%s: %d of %u, %zu%% %c\n", "orders", -3, 7u, (size_t)12, 'x');
    PRINTS_AS_PRINTF("[%-8s] [%8s] [%.3s] [%.*s] [%*s]", "ab", "cd", "efgh", 2, "ijkl", 5,
                     "m");
    PRINTS_AS_PRINTF("%02lld %lld %llu %" PRIu64 " %ld", 7ll, INT64_MIN + 0ll,
                     UINT64_MAX + 0ull, UINT64_C(9), -8l);
    PRINTS_AS_PRINTF("%.2f %.0f %f %08x", 3.14159, 2.5, 1.0, 0xbeefu);
}
END_TEST

/* A stranger's text neither moves the cursor nor forges a line; our own format may. */
START_TEST(a_terminal_is_not_driven)
{
    static const struct {
        const char *text, *shown;
    } rows[] = {
        {"\x1b[2Jx", "\\x1b[2Jx"},
        {"a\nbroker 9\r\t", "a\\nbroker 9\\x0d\\x09"},
        {"\x7f\x9b", "\\x7f\\x9b"}, /* DEL, and a CSI of one byte */
        {"\xc2\x9b", "\\u009b"},    /* the same in UTF-8 */
        {"ab\xe2\x80\xae"
         "dc",
         "ab\\u202edc"}, /* from right to left */
        {"\xe2\x81\xa6\xef\xbb\xbf", "\\u2066\\ufeff"},
        {"\xed\xa0\x80\xff", "\\xed\\xa0\\x80\\xff"}, /* no UTF-8 */
        {"\xc3\x80 la carte, \xe6\x97\xa5\xe6\x9c\xac",
         "\xc3\x80 la carte, \xe6\x97\xa5\xe6\x9c\xac"},
    };

    for (size_t n = 0; n < sizeof rows / sizeof *rows; n++) {
        char *safe = printed(true, "%s\n", rows[n].text);
        char *plain = printed(false, "%s\n", rows[n].text);
        char expected[64];

        snprintf(expected, sizeof expected, "%s\n", rows[n].shown);
        ck_assert_str_eq(safe, expected);
        snprintf(expected, sizeof expected, "%s\n", rows[n].text);
        ck_assert_str_eq(plain, expected);
        free(safe);
        free(plain);
    }
}
END_TEST

START_TEST(width_is_what_people_see)
{
    ck_assert_uint_eq(screen_width("abc", 3), 3);
    ck_assert_uint_eq(screen_width("\xc3\xa9"
                                   "e\xcc\x81",
                                   5),
                      2); /* both are e acute */
    ck_assert_uint_eq(screen_width("\xe6\x97\xa5\xe6\x9c\xac", 6), 4);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, it_prints_as_printf_does);
    tcase_add_test(tc, a_terminal_is_not_driven);
    tcase_add_test(tc, width_is_what_people_see);
}
