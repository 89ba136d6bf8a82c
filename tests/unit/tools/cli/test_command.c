/* SPDX-License-Identifier: Apache-2.0
 *
 * The command line, on a table of three commands. */
#include "tools/leat/cli/command.h"
#include "tests/support/suite.h"

#include <string.h>

static const struct flag flags[] = {
    {'c', "count", "N", "", false},
    {'H', "header", "H", "", true},
    {'e', "exit", NULL, "", false},
    {0, NULL, NULL, NULL, false},
};

static const struct command commands[] = {
    {"topic", "list", "[GLOB]", 0, 1, "", NULL, NULL, flags, NULL, false, 0},
    {"topic", "create", "TOPIC...", 1, ARGUMENTS_ANY, "", NULL, NULL, NULL, NULL, false,
     0},
    {"consume", NULL, "TOPIC...", 1, ARGUMENTS_ANY, "", NULL, NULL, flags, NULL, false,
     0},
    {0},
};

static const struct flag global_flags[] = {
    {'q', "quiet", NULL, "", false},
    {'b', "brokers", "B", "", false},
    {'h', "help", NULL, "", false},
    {0, NULL, NULL, NULL, false},
};

static const struct grammar grammar = {commands, global_flags};

static char why[256];

static int parse(struct invocation *i, int count, const char *const *given)
{
    const char *words[16];
    int taken = 0;

    memcpy(words, given, (size_t)count * sizeof *words);
    command_bring_forward(&grammar, (char **)words, count);
    memset(i, 0, sizeof *i);
    i->command = command_find(&grammar, (char *const *)words, count, &taken, why);
    ck_assert_ptr_nonnull(i->command);
    return invocation_parse(&grammar, i, (char *const *)words + taken, count - taken,
                            why);
}

#define PARSE(i, ...)                                                     \
    parse(i, (int)(sizeof(const char *[]){__VA_ARGS__} / sizeof(char *)), \
          (const char *const[]){__VA_ARGS__})

START_TEST(flags_come_in_every_form)
{
    static struct invocation i;
    int64_t count;

    ck_assert_int_eq(PARSE(&i, "consume", "t", "-c", "5", "-eq"), EXIT_DONE);
    ck_assert(flag_number(&i, "count", 0, 1, 9, &count));
    ck_assert_int_eq(count, 5);
    ck_assert(flag_given(&i, "exit") && flag_given(&i, "quiet"));
    ck_assert_int_eq(PARSE(&i, "consume", "-c7", "t"), EXIT_DONE);
    ck_assert_str_eq(flag_text(&i, "count", ""), "7");
    ck_assert_int_eq(PARSE(&i, "consume", "--count=8", "t", "u"), EXIT_DONE);
    ck_assert_str_eq(flag_text(&i, "count", ""), "8");
    ck_assert_uint_eq(i.argument_count, 2);
    ck_assert_int_eq(PARSE(&i, "consume", "--count", "-1", "t"), EXIT_DONE);
    ck_assert_str_eq(flag_text(&i, "count", ""), "-1");
    ck_assert_int_eq(PARSE(&i, "consume", "-H", "a:1", "t", "-H", "b:2"), EXIT_DONE);
    ck_assert_str_eq(flag_nth(&i, "header", 1), "b:2");
    ck_assert_ptr_null(flag_nth(&i, "header", 2));
    ck_assert_int_eq(PARSE(&i, "consume", "--", "-e"), EXIT_DONE);
    ck_assert_str_eq(i.arguments[0], "-e");
    ck_assert(!flag_given(&i, "exit"));
}
END_TEST

START_TEST(wrong_usage_is_explained)
{
    static struct invocation i;

    ck_assert_int_eq(PARSE(&i, "consume"), EXIT_USAGE);
    ck_assert_ptr_nonnull(strstr(why, "usage: leat consume TOPIC..."));
    ck_assert_int_eq(PARSE(&i, "consume", "t", "--cout", "5"), EXIT_USAGE);
    ck_assert_ptr_nonnull(strstr(why, "did you mean --count?"));
    ck_assert_int_eq(PARSE(&i, "consume", "t", "-c"), EXIT_USAGE);
    ck_assert_int_eq(PARSE(&i, "consume", "t", "-c", "1", "-c", "2"), EXIT_USAGE);
    ck_assert_ptr_nonnull(strstr(why, "twice"));
    ck_assert_int_eq(PARSE(&i, "consume", "t", "--exit=yes"), EXIT_USAGE);
    ck_assert_int_eq(PARSE(&i, "consume", "t", "-x"), EXIT_USAGE);
    ck_assert_int_eq(PARSE(&i, "topic", "list", "a", "b"), EXIT_USAGE);
    ck_assert_int_eq(PARSE(&i, "topic", "create", "-h"), EXIT_DONE);
}
END_TEST

START_TEST(unknown_commands_name_the_nearest)
{
    const char *noun[] = {"topc"}, *verb[] = {"topic", "lst"}, *none[] = {"topic"};
    int taken;

    ck_assert_ptr_null(command_find(&grammar, (char *const *)noun, 1, &taken, why));
    ck_assert_ptr_nonnull(strstr(why, "did you mean 'topic'?"));
    ck_assert_ptr_null(command_find(&grammar, (char *const *)verb, 2, &taken, why));
    ck_assert_ptr_nonnull(strstr(why, "did you mean 'topic list'?"));
    ck_assert_ptr_null(command_find(&grammar, (char *const *)none, 1, &taken, why));
    ck_assert_ptr_nonnull(strstr(why, "needs a verb"));
}
END_TEST

/* As git, docker and kubectl take them. */
START_TEST(global_flags_stand_before_the_command_too)
{
    static const char *const lines[][7] = {
        {"-b", "h:1", "topic", "list", "-q", "x"},
        {"-qb", "h:1", "topic", "list", "x"},
        {"--brokers=h:1", "-q", "topic", "list", "x"},
        {"-q", "topic", "-b", "h:1", "list", "x"},
        {"topic", "-qbh:1", "list", "x"},
        {"topic", "list", "x", "-q", "-b", "h:1"},
    };

    for (size_t n = 0; n < sizeof lines / sizeof *lines; n++) {
        static struct invocation i;
        int count = 0;

        while (lines[n][count] != NULL)
            count++;
        ck_assert_int_eq(parse(&i, count, lines[n]), EXIT_DONE);
        ck_assert_str_eq(i.command->verb, "list");
        ck_assert_str_eq(flag_text(&i, "brokers", ""), "h:1");
        ck_assert(flag_given(&i, "quiet"));
        ck_assert_uint_eq(i.argument_count, 1);
        ck_assert_str_eq(i.arguments[0], "x");
    }
}
END_TEST

static void advises(const char *expected, const char *noun, const char *verb)
{
    const char *words[] = {noun, verb};
    int taken;

    ck_assert_ptr_null(
        command_find(&grammar, (char *const *)words, verb ? 2 : 1, &taken, why));
    ck_assert_msg(strstr(why, expected) != NULL, "%s", why);
}

START_TEST(those_who_know_kafka_are_told_our_words)
{
    static struct invocation i;

    advises("leat topic", "kafka-topics.sh", NULL);
    advises("did you mean 'topic list'?", "topic", "ls");
    ck_assert_int_eq(PARSE(&i, "consume", "t", "--from-beginning"), EXIT_USAGE);
    ck_assert_ptr_nonnull(strstr(why, "begins at the start"));
    ck_assert_int_eq(PARSE(&i, "consume", "t", "--bootstrap-server", "h:1"), EXIT_USAGE);
    ck_assert_ptr_nonnull(strstr(why, "-b HOST:PORT"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, flags_come_in_every_form);
    tcase_add_test(tc, wrong_usage_is_explained);
    tcase_add_test(tc, unknown_commands_name_the_nearest);
    tcase_add_test(tc, global_flags_stand_before_the_command_too);
    tcase_add_test(tc, those_who_know_kafka_are_told_our_words);
}
