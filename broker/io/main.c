/* SPDX-License-Identifier: Apache-2.0
 *
 * leatd: read the options, then be a broker. Exit status: 0 after a graceful stop, 1 when
 * it cannot start or its disk fails, 2 for a wrong command line or configuration, 3 when
 * it had to stop before everything was closed. */
#include "broker/io/broker.h"
#include "broker/io/server/budget.h"
#include "broker/io/sys/clock.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/preflight.h"
#include "broker/io/http/probe.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum { EXIT_USAGE = 2 };

static int refuse(const char *why)
{
    fprintf(stderr, "leatd: %s\nTry 'leatd --help'.\n", why);
    return EXIT_USAGE;
}

/* A start logs in its configured format; --check is read by a person. */
static bool main_check_settings(const struct options *o)
{
    if (o->task == OPTIONS_CHECK)
        sink_init(STDERR_FILENO, LOG_FORMAT_TEXT, LOG_LEVEL_WARN);
    else
        sink_init(STDERR_FILENO,
                  (enum log_format)config_number(&o->config, CONFIG_LOG_FORMAT),
                  (enum log_level)config_number(&o->config, CONFIG_LOG_LEVEL));
    signal(SIGPIPE, SIG_IGN); /* a warning to a closed pipe must not end the start */
    for (size_t i = 0; i < o->warning_count; i++)
        SAY(WARN, "config.warning", o->warnings[i], TEXT("file", o->file));
    return preflight_check_settings(&o->config);
}

static int run(struct options *o, int64_t started_us)
{
    bool has_data = config_text(&o->config, CONFIG_DATA)[0] != '\0';

    switch (o->task) {
    case OPTIONS_HELP: options_print_help(stdout); return 0;
    case OPTIONS_VERSION: puts("leatd " LEAT_VERSION); return 0;
    case OPTIONS_PRINT_CONFIG: options_print_config(&o->config, stdout); return 0;
    case OPTIONS_PROBE: return probe_run(&o->config, o->probe);
    case OPTIONS_CHECK:
    case OPTIONS_RUN: break;
    }
    if (!has_data && !o->dev)
        return refuse("no data directory: pass --data DIR, or --dev to try leatd with a "
                      "directory that is deleted at exit.");
    if (has_data && o->dev)
        return refuse(
            "--dev uses a temporary directory: give --data or --dev, not both.");
    if (!main_check_settings(o))
        return EXIT_USAGE;
    if (o->task == OPTIONS_RUN)
        return broker_run(o, started_us);
    if (!preflight_check_machine(&o->config))
        return EXIT_FAILURE;
    puts("the configuration is valid");
    return 0;
}

int main(int argc, char **argv)
{
    int64_t started_us = clock_mono_us();
    struct options o;
    char why[320];
    int status;

    budget_prepare_process();
    if (options_read(&o, argc, argv, environ, why))
        return refuse(why);
    status = run(&o, started_us);
    options_release(&o);
    return status;
}
