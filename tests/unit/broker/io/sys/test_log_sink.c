/* SPDX-License-Identifier: Apache-2.0
 *
 * Log lines: what they look like, that nobody can forge one, and that none is a flood. */
#include "broker/core/settings/config.h"
#include "broker/io/sys/log_sink.h"
#include "tests/support/suite.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct sink_field fields[] = {
    {"peer", "10.0.0.7:51312", 0},
    {"client", "a \"b\"\nc\x1b[2J", 0},
    {"ms", NULL, -3},
};

static struct sink_line line_of(void)
{
    return (struct sink_line){
        .wall_ms = 1700000000123,
        .level = LOG_LEVEL_WARN,
        .event = "connection.refused",
        .sentence = "it speaks HTTP",
        .fields = fields,
        .count = 3,
    };
}

START_TEST(text_is_for_people)
{
    struct sink_line line = line_of();
    char out[512];
    size_t len = sink_format_text(&line, out, sizeof out);

    out[len] = '\0';
    ck_assert_str_eq(
        out, "2023-11-14T22:13:20.123Z warn  connection.refused: it speaks HTTP"
             "  peer=10.0.0.7:51312  client=\"a \\\"b\\\"\\nc\\u001b[2J\"  ms=-3\n");
}
END_TEST

START_TEST(json_is_for_machines)
{
    struct sink_line line = line_of();
    char out[512];
    size_t len;

    line.suppressed = 412;
    len = sink_format_json(&line, out, sizeof out);
    out[len] = '\0';
    ck_assert_str_eq(out,
                     "{\"time\":\"2023-11-14T22:13:20.123Z\",\"level\":\"warn\","
                     "\"event\":\"connection.refused\",\"message\":\"it speaks HTTP\","
                     "\"peer\":\"10.0.0.7:51312\","
                     "\"client\":\"a \\\"b\\\"\\nc\\u001b[2J\",\"ms\":-3,"
                     "\"suppressed\":412}\n");
}
END_TEST

/* Whatever the room, a line is whole: fields that do not fit are left out. */
START_TEST(long_lines_are_cut_between_fields)
{
    char text[4000], out[4096];
    struct sink_line line = line_of();

    memset(text, '"', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    for (size_t size = 160; size < 400; size++) {
        const struct sink_field two[] = {{"a", "b", 0}, {"long", text, 0}};
        size_t len;

        line.fields = two;
        line.count = 2;
        len = sink_format_json(&line, out, size);
        ck_assert_uint_le(len, size);
        ck_assert_int_eq(out[len - 2], '}');
        ck_assert_int_eq(out[len - 3], '"');
        len = sink_format_text(&line, out, size);
        ck_assert_uint_le(len, size);
        ck_assert_int_eq(out[len - 1], '\n');
        ck_assert_int_eq(out[len - 2], 'b');
    }
}
END_TEST

static size_t count_lines(int fd)
{
    char text[65536];
    ssize_t n = read(fd, text, sizeof text);
    size_t lines = 0;

    for (ssize_t i = 0; i < n; i++)
        lines += text[i] == '\n';
    return lines;
}

/* An event that repeats is written a few times a second, others are not affected; what is
 * below the level is not written at all. */
START_TEST(floods_are_held_back)
{
    int pipes[2];
    size_t lines;

    ck_assert_int_eq(pipe2(pipes, O_NONBLOCK), 0);
    sink_init(pipes[1], LOG_FORMAT_AUTO, LOG_LEVEL_INFO);
    for (unsigned i = 0; i < 1000; i++)
        SAY(WARN, "flood", "again", NUM("i", i));
    /* The second may have changed on the way. */
    lines = count_lines(pipes[0]);
    ck_assert_uint_ge(lines, SINK_BURST);
    ck_assert_uint_le(lines, 2 * SINK_BURST);
    SAY(INFO, "other", NULL);
    SAY(DEBUG, "detail", NULL);
    ck_assert_uint_eq(count_lines(pipes[0]), 1);
    sink_set_level(LOG_LEVEL_DEBUG);
    SAY(DEBUG, "detail", NULL);
    ck_assert_uint_eq(count_lines(pipes[0]), 1);
    close(pipes[0]);
    close(pipes[1]);
}
END_TEST

/* Returns the count that the line log.dropped reports; counts the lines before it. */
static uint64_t read_until_drop_report(int fd, uint64_t *lines)
{
    FILE *in = fdopen(fd, "r");
    char line[SINK_LINE_MAX];
    uint64_t dropped;

    for (*lines = 0;; ++*lines) {
        ck_assert_ptr_nonnull(fgets(line, sizeof line, in));
        if (strstr(line, "log.dropped") != NULL)
            break;
        ck_assert_ptr_nonnull(strstr(line, "info  records_deleted: a whole line  i="));
    }
    dropped = strtoull(strstr(line, "lines=") + strlen("lines="), NULL, 10);
    fclose(in);
    return dropped;
}

START_TEST(lines_beyond_the_buffer_are_dropped_and_counted_while_nobody_reads)
{
    enum { LINES = 3 * SINK_QUEUE_BYTES / 64 };
    uint64_t written, dropped;
    int pipes[2];

    ck_assert_int_eq(pipe(pipes), 0);
    /* A blocking descriptor: tests/system/cluster/test_problems.py. */
    ck_assert_int_eq(fcntl(pipes[1], F_SETFL, O_NONBLOCK), 0);
    sink_init(pipes[1], LOG_FORMAT_TEXT, LOG_LEVEL_INFO);
    sink_start_writer();
    for (unsigned i = 0; i < LINES; i++)
        SAY(INFO, "records_deleted", "a whole line", NUM("i", i));
    dropped = read_until_drop_report(pipes[0], &written);
    ck_assert_uint_gt(dropped, 0);
    ck_assert_uint_eq(dropped, sink_dropped());
    ck_assert_uint_eq(written + dropped, LINES);
}
END_TEST

START_TEST(utf8_stays_text_and_what_could_disguise_a_line_is_escaped)
{
    const struct sink_line line = {
        .event = "e",
        .sentence = "\xc3\x9c \xf0\x9f\x98\x80 \xc2\x9b \xe2\x80\xa8 \xff \xe2\x80"};
    char out[512];

    out[sink_format_json(&line, out, sizeof out)] = '\0';
    ck_assert_ptr_nonnull(strstr(
        out, "\"\xc3\x9c \xf0\x9f\x98\x80 \\u009b \\u2028 \\ufffd \\ufffd\\ufffd\"}"));
    out[sink_format_text(&line, out, sizeof out)] = '\0';
    ck_assert_ptr_nonnull(strstr(out, "e: \xc3\x9c \xf0\x9f\x98\x80 ? ? ? ?"
                                      "?\n"));
}
END_TEST

START_TEST(a_message_that_escapes_make_too_long_is_cut_and_keeps_its_fields)
{
    char text[1500] = "User:alice ", out[SINK_LINE_MAX + 1];
    struct sink_line line = line_of();

    memset(text + strlen(text), 1, 1400);
    line.sentence = text;
    out[sink_format_json(&line, out, SINK_LINE_MAX)] = '\0';
    ck_assert_ptr_nonnull(strstr(out, "\"message\":\"User:alice \\u0001"));
    ck_assert_ptr_nonnull(strstr(out, "\",\"peer\":"));
}
END_TEST

START_TEST(audit_lines_pass_whatever_the_level_and_the_rate)
{
    int pipes[2];

    ck_assert_int_eq(pipe2(pipes, O_NONBLOCK), 0);
    sink_init(pipes[1], LOG_FORMAT_TEXT, LOG_LEVEL_ERROR);
    for (unsigned i = 0; i < 50 * SINK_BURST; i++)
        AUDIT(INFO, "allowed", "again", NUM("i", i));
    ck_assert_uint_eq(count_lines(pipes[0]), 50 * SINK_BURST);
    close(pipes[0]);
    close(pipes[1]);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, text_is_for_people);
    tcase_add_test(tc, json_is_for_machines);
    tcase_add_test(tc, long_lines_are_cut_between_fields);
    tcase_add_test(tc, floods_are_held_back);
    tcase_add_test(tc, utf8_stays_text_and_what_could_disguise_a_line_is_escaped);
    tcase_add_test(tc, a_message_that_escapes_make_too_long_is_cut_and_keeps_its_fields);
    tcase_add_test(tc, audit_lines_pass_whatever_the_level_and_the_rate);
    tcase_add_test(tc,
                   lines_beyond_the_buffer_are_dropped_and_counted_while_nobody_reads);
}
