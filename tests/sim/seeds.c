/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/seeds.h"

#include "proto/base/mark.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

void seeds_print_event(void *ctx, struct sim_broker *b, int level, const char *event,
                       const char *text)
{
    if (b->world->faults && !b->world->loud)
        printf("%10.3f broker %d %s: %s\n", (double)b->world->now / 1e9, b->number + 1,
               event, text);
}

void seeds_set_log(struct sim_cluster *c, const struct seed_options *o)
{
    c->world.loud = strcmp(o->log_mode, "full") == 0;
    c->world.faults = o->log_mode[0] != '\0';
    c->hooks.logged = seeds_print_event;
}

static bool seeds_take_option(struct seed_options *o, const char *name, const char *value)
{
    if (strcmp(name, "--log") == 0) {
        o->log_mode = value;
        return true;
    }
    if (strcmp(name, "--first-id") == 0) {
        o->has_broker_zero = strcmp(value, "0") == 0;
        return o->has_broker_zero || strcmp(value, "1") == 0;
    }
#ifdef LEAT_PLANTS
    if (strcmp(name, "--plant") == 0) {
        plant_chosen = (int)strtol(value + 1, NULL, 10);
        return true;
    }
#endif
    return false;
}

int seeds_main(int argc, char **argv, seed_runner *run)
{
    struct seed_options o = {.log_mode = ""};
    const char *dots = argc > 1 ? strstr(argv[1], "..") : NULL;
    bool is_valid = dots != NULL && argc % 2 == 0;
    uint64_t first, last, failures = 0;

    for (int i = 2; is_valid && i < argc; i += 2)
        is_valid = seeds_take_option(&o, argv[i], argv[i + 1]);
    if (!is_valid) {
        fprintf(stderr,
                "usage: %s FIRST..LAST [--log faults|full] [--first-id 0] [--plant Mn]\n",
                argv[0]);
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    first = strtoull(argv[1], NULL, 10);
    last = strtoull(dots + 2, NULL, 10);
    for (uint64_t seed = first; seed <= last; seed++) {
        int status = -1;

        if (fork() == 0) {
            run(seed, &o);
            _exit(0);
        }
        wait(&status);
        if (!WIFEXITED(status))
            printf("seed %" PRIu64 ": CHECK the process ended abnormally\n", seed);
        failures += status != 0;
    }
    printf("%" PRIu64 " seeds, %" PRIu64 " violations\n", last - first + 1, failures);
    return failures > 0;
}
