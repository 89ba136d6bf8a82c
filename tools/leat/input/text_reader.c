/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/text_reader.h"

#include <inttypes.h>
#include <string.h>

#define CONVERT_HINT "; name its encoding with --encoding, as in --encoding WINDOWS-1250"

enum { BROKEN_UTF16 = EOF - 1 };

/* Bytes 0x80 to 0x9f; 0 is unassigned. The other bytes equal their code points. */
static const uint16_t windows_1252[32] = {
    0x20ac, 0,      0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021,
    0x02c6, 0x2030, 0x0160, 0x2039, 0x0152, 0,      0x017d, 0,
    0,      0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
    0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0,      0x017e, 0x0178,
};

void text_reader_init(struct text_reader *r, FILE *from, size_t line_bytes_max,
                      bool allows_windows_1252)
{
    *r = (struct text_reader){.from = from,
                              .line_bytes_max = line_bytes_max,
                              .allows_windows_1252 = allows_windows_1252,
                              .line = writer_growing(),
                              .converted = writer_growing()};
}

void text_reader_release(struct text_reader *r)
{
    writer_release(&r->line);
    writer_release(&r->converted);
}

static bool text_is_utf16(const struct text_reader *r)
{
    return r->encoding == TEXT_UTF16_LE || r->encoding == TEXT_UTF16_BE;
}

static int32_t text_read_utf16_unit(struct text_reader *r)
{
    const int first = getc_unlocked(r->from);
    const int second = first != EOF ? getc_unlocked(r->from) : EOF;

    if (second == EOF)
        return first == EOF ? EOF : BROKEN_UTF16;
    return r->encoding == TEXT_UTF16_LE ? second << 8 | first : first << 8 | second;
}

/* A code point of UTF-16, a byte of any other encoding, EOF or BROKEN_UTF16. */
static int32_t text_read_character(struct text_reader *r)
{
    int32_t high, low;

    if (!text_is_utf16(r))
        return getc_unlocked(r->from);
    high = text_read_utf16_unit(r);
    if (high < 0xd800 || high > 0xdfff)
        return high;
    low = high < 0xdc00 ? text_read_utf16_unit(r) : BROKEN_UTF16;
    if (low < 0xdc00 || low > 0xdfff)
        return BROKEN_UTF16;
    return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
}

/* The first character of the file, behind a byte-order mark of UTF-16. */
static int32_t text_read_first_character(struct text_reader *r)
{
    const int first = getc_unlocked(r->from);
    int second;

    if (first != 0xff && first != 0xfe)
        return first;
    second = getc_unlocked(r->from);
    if (second != (first ^ 1)) {
        ungetc(second, r->from);
        return first;
    }
    r->encoding = first == 0xff ? TEXT_UTF16_LE : TEXT_UTF16_BE;
    return text_read_character(r);
}

/* Appends `c` and the rest of its line. Returns the character that stopped it: a line
 * break, NUL, EOF, BROKEN_UTF16, or any other once the line is too long. */
static int32_t text_read_line(struct text_reader *r, int32_t c, bool *is_ascii)
{
    struct writer *line = &r->line;
    const bool is_utf16 = text_is_utf16(r);
    int32_t bits = 0;

    while (c > 0 && c != '\n' && c != '\r' && line->len <= r->line_bytes_max &&
           !line->failed) {
        bits |= c;
        if (is_utf16)
            write_character(line, (uint32_t)c);
        else if (line->len < line->capacity)
            line->data[line->len++] = (uint8_t)c;
        else
            write_u8(line, (uint8_t)c);
        c = is_utf16 ? text_read_character(r) : getc_unlocked(r->from);
    }
    *is_ascii = bits < 0x80;
    return c;
}

static enum input_result text_convert_windows_1252(struct text_reader *r,
                                                   struct text_line *line,
                                                   struct input_error *error)
{
    r->converted.len = 0;
    for (size_t n = 0; n < line->text.len; n++) {
        const uint8_t byte = line->text.data[n];
        const int32_t c = byte >= 0x80 && byte < 0xa0 ? windows_1252[byte - 0x80] : byte;

        if (c == 0)
            return input_refuse(
                error, line->number,
                "the text is neither UTF-8 nor Windows-1252" CONVERT_HINT);
        write_character(&r->converted, (uint32_t)c);
    }
    line->text = (struct bytes){r->converted.data, r->converted.len};
    return r->converted.failed ? input_no_memory() : INPUT_OK;
}

/* For a line of bytes that are not all ASCII. */
static enum input_result text_decode_line(struct text_reader *r, struct text_line *line,
                                          struct input_error *error)
{
    const bool is_utf8 = bytes_are_text(line->text);
    const bool has_mark = line->number == 1 && line->text.len >= 3 &&
                          memcmp(line->text.data, "\xef\xbb\xbf", 3) == 0;

    if (has_mark)
        line->text = (struct bytes){line->text.data + 3, line->text.len - 3};
    if (!is_utf8 && (has_mark || !r->allows_windows_1252))
        return input_refuse(error, line->number, "the text is not UTF-8" CONVERT_HINT);
    if (r->encoding == TEXT_ASCII) {
        r->encoding = is_utf8 ? TEXT_UTF8 : TEXT_WINDOWS_1252;
        r->encoding_line = line->number;
    }
    if (is_utf8 != (r->encoding == TEXT_UTF8))
        return input_refuse(error, line->number,
                            "the text is %sUTF-8, unlike line %" PRIu64 CONVERT_HINT,
                            is_utf8 ? "" : "not ", r->encoding_line);
    return is_utf8 ? INPUT_OK : text_convert_windows_1252(r, line, error);
}

static enum input_result text_refuse_length(const struct text_reader *r,
                                            struct input_error *error)
{
    const size_t mib = 1 << 20;
    const bool in_mib = r->line_bytes_max % mib == 0;

    return input_refuse(error, r->lines, "the line is longer than %zu %s",
                        r->line_bytes_max / (in_mib ? mib : 1), in_mib ? "MiB" : "bytes");
}

enum input_result text_reader_next(struct text_reader *r, struct text_line *line,
                                   struct input_error *error)
{
    int32_t c = r->lines == 0 ? text_read_first_character(r) : text_read_character(r);
    bool is_ascii;

    line->break_before = r->lines == 0 ? "" : r->last_break == '\r' ? "\r" : "\n";
    if (r->last_break == '\r' && c == '\n') {
        line->break_before = "\r\n";
        c = text_read_character(r);
    }
    if (c == EOF)
        return ferror(r->from) ? INPUT_FAILED : INPUT_END;
    line->number = ++r->lines;
    r->line.len = 0;
    r->last_break = text_read_line(r, c, &is_ascii);
    if (ferror(r->from))
        return INPUT_FAILED;
    if (write_reserve(&r->line, 0) == NULL) /* an empty line has an address too */
        return input_no_memory();
    if (r->line.len > r->line_bytes_max)
        return text_refuse_length(r, error);
    if (r->last_break == BROKEN_UTF16)
        return input_refuse(error, r->lines, "the text is not valid UTF-16");
    if (r->last_break == 0)
        return input_refuse(error, r->lines,
                            "found a NUL, as in binary files such as .xlsx, in UTF-32, "
                            "and in UTF-16 without a byte-order mark; save the file as "
                            "text in UTF-8, or give --encoding");
    line->text = (struct bytes){r->line.data, r->line.len};
    return is_ascii || text_is_utf16(r) ? INPUT_OK : text_decode_line(r, line, error);
}

struct bytes text_trim(struct bytes text)
{
    while (text.len > 0 && (text.data[0] == ' ' || text.data[0] == '\t'))
        text = (struct bytes){text.data + 1, text.len - 1};
    while (text.len > 0 &&
           (text.data[text.len - 1] == ' ' || text.data[text.len - 1] == '\t'))
        text.len--;
    return text;
}
