/* SPDX-License-Identifier: Apache-2.0
 *
 * The command line and the environment: what wins, and what is said about mistakes. */
#include "broker/core/settings/listener_config.h"
#include "broker/io/net/listener.h"
#include "broker/io/options.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char *no_environment[] = {NULL};
static char why[320];

static enum status read_line(struct options *o, const char *line, char **environment)
{
    char *copy = strdup(line), *argv[32] = {"leatd"}, *rest = copy, *word;
    int argc = 1;
    enum status st;

    while ((word = strsep(&rest, " ")) != NULL)
        if (*word != '\0')
            argv[argc++] = word;
    st = options_read(o, argc, argv, environment, why);
    o->file = NULL; /* it was borrowed from `copy` */
    free(copy);
    return st;
}

/* Each setting is a flag, in both spellings. */
START_TEST(settings_are_flags)
{
    struct options o;

    ck_assert(!read_line(&o, "--data /var/x --num.partitions=7 --retention.ms 2d --dev",
                         no_environment));
    ck_assert_str_eq(config_text(&o.config, CONFIG_DATA), "/var/x");
    ck_assert_int_eq(config_number(&o.config, CONFIG_NUM_PARTITIONS), 7);
    ck_assert_int_eq(o.config.topic_defaults.value[TOPIC_KEY_RETENTION_MS], 172800000);
    ck_assert(o.dev && o.task == OPTIONS_RUN);
    options_release(&o);
}
END_TEST

/* A flag beats the environment wherever it stands. */
START_TEST(flag_beats_environment)
{
    char *environment[] = {"LEAT_NUM_PARTITIONS=3", "LEAT_CONNECTIONS_MAX=9",
                           "LEAT_BROKERS=somewhere:1", "PATH=/bin", NULL};
    struct options o;

    ck_assert(!read_line(&o, "--num.partitions 5", environment));
    ck_assert_int_eq(config_number(&o.config, CONFIG_NUM_PARTITIONS), 5);
    ck_assert_int_eq(config_number(&o.config, CONFIG_CONNECTIONS_MAX), 9);
    options_release(&o);
}
END_TEST

static const struct {
    const char *line;
    const char *says;
} mistakes[] = {
    {"--lisen x", "did you mean --listen"},
    {"--verson", "did you mean --version"},
    {"--broker.id 1", "did you mean --node.id"},
    {"--log.retention.hours 1", "did you mean --retention.ms with a unit (168h)?"},
    {"--log.dirs x", "did you mean --data"},
    {"--data", "needs a value"},
    {"--dev=yes", "takes no value"},
    {"--set shards", "KEY=VALUE"},
    {"--set shards=x", "shards"},
    {"--ready-fd abc", "--ready-fd"},
    {"--probe livez", "healthz, readyz or metrics"},
    {"broker", "'broker' is not a flag"},
    {"--", "is not a flag"},
    {"--config /nowhere/at/all", "/nowhere/at/all"},
};

/* Mistakes are named, with what was meant. */
START_TEST(mistakes_are_named)
{
    struct options o;

    ck_assert_int_eq(read_line(&o, mistakes[_i].line, no_environment),
                     STATUS_INVALID_CONFIG);
    ck_assert_ptr_nonnull(strstr(why, mistakes[_i].says));
}
END_TEST

/* The environment is not guessed at either. */
START_TEST(unknown_variables_are_named)
{
    char *unknown[] = {"LEAT_SHARD=3", NULL}, *wrong[] = {"LEAT_SHARDS=x", NULL};
    struct options o;

    ck_assert(read_line(&o, "", unknown));
    ck_assert_ptr_nonnull(strstr(why, "LEAT_SHARD "));
    ck_assert(read_line(&o, "", wrong));
    ck_assert_ptr_nonnull(strstr(why, "LEAT_SHARDS"));
    /* Whoever asks for help gets it all the same. */
    ck_assert(!read_line(&o, "--help", unknown));
    ck_assert_int_eq(o.task, OPTIONS_HELP);
    options_release(&o);
}
END_TEST

/* What is printed as configuration can be read back as one. */
START_TEST(printed_configuration_reads_back)
{
    struct options o;
    struct config again;
    char *text = NULL, reason[160];
    size_t len = 0;
    FILE *f = open_memstream(&text, &len);

    ck_assert(
        !read_line(&o, "--shards 3 --retention.ms 90m --rack \"7\"", no_environment));
    options_print_config(&o.config, f);
    fclose(f);
    config_init(&again);
    ck_assert(!config_parse(&again, (struct bytes){(uint8_t *)text, len},
                            CONFIG_FROM_FILE, reason));
    for (unsigned i = 0; i < CONFIG_COUNT; i++)
        ck_assert_int_eq(config_number(&again, (enum config_key)i),
                         config_number(&o.config, (enum config_key)i));
    ck_assert_int_eq(again.topic_defaults.value[TOPIC_KEY_RETENTION_MS], 5400000);
    ck_assert_str_eq(config_text(&again, CONFIG_RACK), "\"7\"");
    config_release(&again);
    options_release(&o);
    free(text);
}
END_TEST

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");

    ck_assert_ptr_nonnull(f);
    fputs(text, f);
    fclose(f);
}

/* Quotes and comments are no part of a path. Only where an earlier release has made a
 * directory of such a name, and put its data there, does the name stay. */
START_TEST(data_stay_where_they_are)
{
    char folder[] = "/tmp/leat-options-XXXXXX", file[64], line[128], odd[96],
         identity[128];
    struct options o;

    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(file, sizeof file, "%s/conf", folder);
    snprintf(odd, sizeof odd, "%s/d # mine", folder);
    snprintf(identity, sizeof identity, "%s/identity", odd);
    snprintf(line, sizeof line, "data = %s\n", odd);
    write_file(file, line);
    snprintf(line, sizeof line, "--config %s", file);

    ck_assert(!read_line(&o, line, no_environment));
    ck_assert_str_eq(config_text(&o.config, CONFIG_DATA) + strlen(folder), "/d");
    options_release(&o);

    ck_assert_int_eq(mkdir(odd, 0700), 0);
    write_file(identity, "");
    ck_assert(!read_line(&o, line, no_environment));
    ck_assert_str_eq(config_text(&o.config, CONFIG_DATA), odd);
    options_release(&o);
    unlink(identity);
    rmdir(odd);
    unlink(file);
    rmdir(folder);
}
END_TEST

static const struct {
    const char *text, *host;
    int port; /* -1: no address */
} addresses[] = {
    {"127.0.0.1:9092", "127.0.0.1", 9092},
    {"[::1]:1", "::1", 1},
    {":0", "", 0},
    {"localhost:65535", "localhost", 65535},
    {"localhost:65536", "", -1},
    {"localhost", "", -1},
    {"::1:9092", "", -1},
    {"a:", "", -1},
    {"a:-1", "", -1},
    {"a: 1", "", -1},
    {"", "", -1},
};

START_TEST(addresses_are_read)
{
    struct endpoint a;
    char text[ENDPOINT_TEXT];
    enum status st = endpoint_parse(addresses[_i].text, &a);

    if (addresses[_i].port < 0) {
        ck_assert_int_eq(st, STATUS_INVALID_CONFIG);
        return;
    }
    ck_assert_int_eq(st, STATUS_OK);
    ck_assert_str_eq(a.host, addresses[_i].host);
    ck_assert_int_eq(a.port, addresses[_i].port);
    endpoint_format(&a, text);
    ck_assert_str_eq(text, addresses[_i].text);
}
END_TEST

/* One listener has its own, from wherever settings come. */
START_TEST(a_listener_has_its_own)
{
    char *environment[] = {"LEAT_LISTENER_MY_NET_CLIENT_AUTH=required",
                           "LEAT_LISTENER_OUT_TLS=off", NULL};
    struct options o;
    const struct config *c = &o.config;

    ck_assert(!read_line(&o,
                         "--listen :1,OUT://:2,my-net://:3 --tls optional "
                         "--listener.out.tls required --set listener.OUT.login=PLAIN",
                         environment));
    ck_assert_int_eq(listener_number(c, "", CONFIG_TLS), ENCRYPTION_OPTIONAL);
    ck_assert_int_eq(listener_number(c, "my-net", CONFIG_TLS), ENCRYPTION_OPTIONAL);
    ck_assert_int_eq(listener_number(c, "OUT", CONFIG_TLS), ENCRYPTION_REQUIRED);
    ck_assert_int_eq(listener_number(c, "my-net", CONFIG_CLIENT_AUTH), 2);
    ck_assert_int_eq(listener_number(c, "OUT", CONFIG_CLIENT_AUTH), 0);
    ck_assert_int_eq(config_number(c, CONFIG_LOGIN), 0);
    ck_assert_int_ne(listener_number_anywhere(c, CONFIG_LOGIN), 0);
    options_release(&o);
}
END_TEST

static const struct {
    const char *line, *why;
} strays[] = {
    {"--listen :1,EXTERNAL://:2 --listener.extrenal.tls off",
     "listener.extrenal.tls: 'listen' has no listener extrenal; did you mean EXTERNAL?"},
    {"--listener.out.tls off",
     "listener.out.tls: 'listen' has no listener out: give it one (NAME://HOST:PORT)"},
    {"--listener.out.tsl off",
     "unknown setting 'listener.out.tsl'; did you mean 'listener.NAME.tls'?"},
    {"--listener.out.num.partitions 2",
     "num.partitions applies to all listeners: there is no listener.out.num.partitions"},
    {"--listener.out.tls maybe",
     "listener.out.tls: 'maybe' is not a valid choice: use off|optional|required"},
};

START_TEST(strays_are_sent_back)
{
    struct options o;

    ck_assert(read_line(&o, strays[_i].line, no_environment));
    ck_assert_str_eq(why, strays[_i].why);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_listener_has_its_own);
    tcase_add_loop_test(tc, strays_are_sent_back, 0, sizeof strays / sizeof strays[0]);
    tcase_add_test(tc, settings_are_flags);
    tcase_add_test(tc, flag_beats_environment);
    tcase_add_loop_test(tc, mistakes_are_named, 0, sizeof mistakes / sizeof mistakes[0]);
    tcase_add_test(tc, unknown_variables_are_named);
    tcase_add_test(tc, printed_configuration_reads_back);
    tcase_add_test(tc, data_stay_where_they_are);
    tcase_add_loop_test(tc, addresses_are_read, 0,
                        sizeof addresses / sizeof addresses[0]);
}
