/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"
#include "tools/leat/input/csv_table.h"

#include <string.h>

static struct csv_options options;
static struct csv_columns wanted;
static unsigned findings;
static bool has_rows_in_quotes;
static struct writer input, result;

static void scene_setup(void)
{
    options = (struct csv_options){0};
    wanted = (struct csv_columns){0};
    input = writer_growing();
    result = writer_growing();
}

static void scene_teardown(void)
{
    writer_release(&input);
    writer_release(&result);
}

/* "LINE[KEY]VALUE " for each row, with ' for "; then the refusal, if any. */
static const char *rows_of(const char *text)
{
    FILE *from = fmemopen((void *)text, strlen(text), "r");
    struct input_error error;
    enum input_result got;
    struct csv_table t;
    struct csv_row row;

    result.len = 0;
    csv_table_init(&t, from, options, wanted);
    has_rows_in_quotes = false;
    while ((got = csv_table_next(&t, &row, &error)) == INPUT_OK) {
        write_format(&result, "%d", (int)row.line);
        if (row.key.data != NULL)
            write_format(&result, "[%.*s]", (int)row.key.len, row.key.data);
        write_bytes(&result, row.value.data, row.value.len);
        write_u8(&result, ' ');
        has_rows_in_quotes |= t.reader.has_rows_in_quotes;
    }
    ck_assert_int_ne(got, INPUT_FAILED);
    if (got == INPUT_INVALID)
        write_format(&result, "%d: %s", (int)error.line, error.text);
    write_u8(&result, 0);
    for (char *at = (char *)result.data; (at = strchr(at, '"')) != NULL;)
        *at = '\'';
    findings = t.findings;
    csv_table_release(&t);
    fclose(from);
    return (char *)result.data;
}

#define READS(text, expected) ck_assert_str_eq(rows_of(text), expected)
#define BEGINS(text, expected)                                                       \
    ck_assert_msg(strncmp(rows_of(text), expected, strlen(expected)) == 0, "%.300s", \
                  result.data)

START_TEST(a_row_becomes_an_object_of_strings_in_the_order_of_the_header)
{
    READS("z, a ,m\n007, x ,\n1.50,é\\,\t", "2{'z':'007','a':' x ','m':''} "
                                            "3{'z':'1.50','a':'é\\\\','m':'\\t'} ");
    READS("only\n1\n", "2{'only':'1'} ");
    READS("a,b\n", "");
    READS("\n", "");
}
END_TEST

START_TEST(quoted_fields_hold_delimiters_quotes_and_line_breaks)
{
    READS("a,b\r\n\"1,\"\"2\"\"\",\"x\r\n\ny\"\r\n\"\",5\" disk\r\n",
          "2{'a':'1,\\'2\\'','b':'x\\r\\n\\ny'} 5{'a':'','b':'5\\' disk'} ");
    READS("a, \"b\" \n1, \"2, 3\" ", "2{'a':'1','b':'2, 3'} ");
    READS("\"a\n1,2,3\";b\nx;y", "3{'a\\n1,2,3':'x','b':'y'} ");
}
END_TEST

START_TEST(wrong_quotes_are_refused)
{
    BEGINS("a,b\n\"1\n\",\"2\n3,4\n", "3: the quote that opens column 2 is not closed");
    BEGINS("a,b\n1,\"2\n\"x\n", "3: column 2 has text behind its closing quote");
    BEGINS("a,b\n\"1\" \"2\",3\n", "2: column 1 has text behind its closing quote");
    BEGINS("\"a,b\n1,2\n", "1: the quote that opens column 1 is not closed");
}
END_TEST

START_TEST(the_header_row_shows_the_delimiter)
{
    READS("a;b, net;c\n1,5;2;3", "2{'a':'1,5','b, net':'2','c':'3'} ");
    READS("a\tb\n1,5\t2;", "2{'a':'1,5','b':'2;'} ");
    READS("a|b\n1|2", "2{'a':'1','b':'2'} ");
    READS(",,\na;b\n1;2", "3{'a':'1','b':'2'} ");
    BEGINS("a;b,c\n1;2,3", "1: the delimiter could be ',' or ';'");
}
END_TEST

START_TEST(a_sep_line_or_the_caller_sets_the_delimiter)
{
    READS("sep=;\r\na;b,c\r\n1;2,3", "3{'a':'1','b,c':'2,3'} ");
    READS("\xef\xbb\xbf\"SEP=:\"\na:b\n1:2", "3{'a':'1','b':'2'} ");
    READS("a\nsep=:", "2{'a':'sep=:'} ");
    options.delimiter = ',';
    READS("sep=;\na;b,c\n1;2,3", "3{'a;b':'1;2','c':'3'} ");
    options.delimiter = ' ';
    READS("a b c\n\"1 2\"  \"3\"", "2{'a':'1 2','b':'','c':'3'} ");
}
END_TEST

START_TEST(blank_rows_and_empty_unnamed_columns_are_skipped)
{
    READS("\n;;;\n;a;b;\n\n;1;2;\n; ;;\n;3;4\n;5;6;;;\n",
          "5{'a':'1','b':'2'} 7{'a':'3','b':'4'} 8{'a':'5','b':'6'} ");
}
END_TEST

START_TEST(rows_must_fit_the_header)
{
    BEGINS("a,b\n1,2\n3\n", "2{'a':'1','b':'2'} 3: the row ends after column 1 of 2");
    BEGINS("a,b\n1,2,3\n", "2: column 3 has a value, but no name");
    READS(",b\n1,2\n", "2{'b':'2','':'1'} ");
}
END_TEST

START_TEST(a_title_is_refused_unless_it_is_skipped)
{
    BEGINS("\"Sales\" 2026,\na,b\n1,2", "1: column 1 has text behind");
    BEGINS("Sales,\na,b\n1,2", "2: column 2 has a value, but no name");
    BEGINS("Sales\na;b\n1;2", "2: the row has ';', but the header row (line 1) has one");
    options.skip_lines = 1;
    READS("\"Sales\" 2026,\na;b\n1;2", "3{'a':'1','b':'2'} ");
    options.skip_lines = 2;
    READS("sep=:\nSales\na:b\n1:2", "4{'a':'1','b':'2'} ");
}
END_TEST

START_TEST(the_key_is_a_column)
{
    wanted.key = "b";
    READS("a, b\n1,\"x,y\"\n2,", "2[x,y]{'a':'1','b':'x,y'} 3{'a':'2','b':''} ");
    READS("a,B\nann, 7\nbob,\" 8\"",
          "2[7]{'a':'ann','B':' 7'} 3[ 8]{'a':'bob','B':' 8'} ");
    READS("B,b\n1,2", "2[2]{'B':'1','b':'2'} ");
    BEGINS("a,c\n1,2", "1: the header row has no column 'b', only 'a', 'c';");
    for (int n = 0; n < 100; n++)
        write_format(&input, "column%d,", n);
    write_u8(&input, 0);
    ck_assert_ptr_nonnull(strstr(rows_of((char *)input.data), "...; if that line"));
}
END_TEST

START_TEST(repeated_and_empty_names_get_the_number_of_their_column)
{
    READS("a,b,a \n1,2,3", "2{'a':'1','b':'2','a_3':'3'} ");
    ck_assert_uint_eq(findings, CSV_RENAMED);
    READS("a,a_3,a\n1,2,3", "2{'a':'1','a_3':'2','a_3_3':'3'} ");
    READS("a,,b\n1,2,3\n", "2{'a':'1','b':'3','column_2':'2'} ");
    ck_assert_uint_eq(findings, CSV_RENAMED);
}
END_TEST

START_TEST(a_file_without_a_header_row_is_noticed_or_given_names)
{
    READS("2026-03-01,ann\n2026-03-02,bob", "2{'2026-03-01':'2026-03-02','ann':'bob'} ");
    ck_assert_uint_eq(findings, CSV_HEADER_IS_DATA);
    READS("T1,co2,-\n1,2,3", "2{'T1':'1','co2':'2','-':'3'} ");
    ck_assert_uint_eq(findings, 0);
    wanted = (struct csv_columns){.names = "day, n", .key = "N"};
    READS("2026-03-01;1\n2026-03-02;2",
          "1[1]{'day':'2026-03-01','n':'1'} 2[2]{'day':'2026-03-02','n':'2'} ");
    BEGINS("1,2,3", "1: column 3 has a value, but no name in --columns");
}
END_TEST

START_TEST(a_file_without_quoting_is_noticed_or_read_as_it_is)
{
    static const char speech[] = "n\tt\n1\t\"We see.\n2\tRain.\"\n";

    READS(speech, "2{'n':'1','t':'We see.\\n2\\tRain.'} ");
    ck_assert(has_rows_in_quotes);
    READS("n\tt\n1\t\"two\nlines\"\n", "2{'n':'1','t':'two\\nlines'} ");
    ck_assert(!has_rows_in_quotes);
    ck_assert_ptr_nonnull(strstr(rows_of("n\tt\n1\t\"Night\" and day"), "--no-quotes"));
    options.has_no_quotes = true;
    READS(speech, "2{'n':'1','t':'\\'We see.'} 3{'n':'2','t':'Rain.\\''} ");
}
END_TEST

START_TEST(numbers_of_spreadsheets_are_noticed_or_converted)
{
    static const char german[] =
        "n\n31,4\n-1.000\n1 234 567,5\n20.02.2016\n192.168.100.200\n007\n1.5\n1,\n";

    options.delimiter = ';';
    rows_of(german);
    ck_assert_uint_eq(findings, CSV_SPREADSHEET_NUMBER);
    wanted.decimal_mark = ',';
    READS(german, "2{'n':'31.4'} 3{'n':'-1000'} 4{'n':'1234567.5'} 5{'n':'20.02.2016'} "
                  "6{'n':'192.168.100.200'} 7{'n':'007'} 8{'n':'1.5'} 9{'n':'1,'} ");
    ck_assert_uint_eq(findings, CSV_OTHER_DECIMAL_MARK);
    READS("n\n1\u202f234,5\n-1,5E-03\n,5\n1,5E",
          "2{'n':'1234.5'} 3{'n':'-1.5E-03'} 4{'n':'0.5'} 5{'n':'1,5E'} ");
    wanted.decimal_mark = '.';
    READS("n\n1,002.50\n1,2", "2{'n':'1002.50'} 3{'n':'1,2'} ");
    options.delimiter = 0;
    wanted = (struct csv_columns){.names = "x,y", .decimal_mark = ','};
    READS("1,5;2,5", "1{'x':'1.5','y':'2.5'} ");
    ck_assert_ptr_nonnull(strstr(rows_of("1,Mozilla (X11; Linux)"), "--delimiter"));
}
END_TEST

START_TEST(a_title_that_fits_the_columns_is_noticed)
{
    rows_of("Sales report, March\nname,qty\na,1");
    ck_assert_uint_eq(findings, CSV_SECOND_HEADER);
    READS("a,a,a_2\nx,y,z", "2{'a':'x','a_2_2':'y','a_2':'z'} ");
    rows_of("id,v\n1,2\nid,v");
    ck_assert_uint_eq(findings, CSV_REPEATED_HEADER);
    rows_of("name,qty\na,\nb,1");
    ck_assert_uint_eq(findings, 0);
}
END_TEST

static void input_append(char c, size_t count)
{
    memset(write_reserve(&input, count), c, count);
}

static const char *input_text(const char *end)
{
    write_bytes(&input, end, strlen(end) + 1);
    input.len = 0;
    return (char *)input.data;
}

START_TEST(columns_are_limited)
{
    for (size_t extra = 0; extra <= 1; extra++) {
        write_text(&input, "a\n1");
        input_append(',', CSV_COLUMNS_MAX - 1 + extra);
        READS(input_text(""),
              extra == 0 ? "2{'a':'1'} " : "2: the row has more than 16384 columns");
    }
}
END_TEST

/* Spaces behind a quote count for the row, but cost no time in the JSON encoder. */
START_TEST(a_row_is_limited_across_its_lines)
{
    for (size_t extra = 0; extra <= 1; extra++) {
        const char *expected =
            extra == 0 ? "2{'a':'x\\ny'} " : "2: the row is longer than 8 MiB";

        write_text(&input, "a\n\"x\ny\"");
        input_append(' ', CSV_ROW_BYTES_MAX - 5 + extra);
        BEGINS(input_text("\n"), expected);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_test(tc, a_row_becomes_an_object_of_strings_in_the_order_of_the_header);
    tcase_add_test(tc, quoted_fields_hold_delimiters_quotes_and_line_breaks);
    tcase_add_test(tc, wrong_quotes_are_refused);
    tcase_add_test(tc, the_header_row_shows_the_delimiter);
    tcase_add_test(tc, a_sep_line_or_the_caller_sets_the_delimiter);
    tcase_add_test(tc, blank_rows_and_empty_unnamed_columns_are_skipped);
    tcase_add_test(tc, rows_must_fit_the_header);
    tcase_add_test(tc, a_title_is_refused_unless_it_is_skipped);
    tcase_add_test(tc, the_key_is_a_column);
    tcase_add_test(tc, numbers_of_spreadsheets_are_noticed_or_converted);
    tcase_add_test(tc, a_title_that_fits_the_columns_is_noticed);
    tcase_add_test(tc, repeated_and_empty_names_get_the_number_of_their_column);
    tcase_add_test(tc, a_file_without_a_header_row_is_noticed_or_given_names);
    tcase_add_test(tc, a_file_without_quoting_is_noticed_or_read_as_it_is);
    tcase_add_test(tc, columns_are_limited);
    tcase_add_test(tc, a_row_is_limited_across_its_lines);
}
