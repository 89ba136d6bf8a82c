/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/bench/load/protocol.h"
#include "proto/base/memory.h"
#include "proto/base/prng.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

static const struct {
    const char *name;
    size_t at; /* in struct load */
    int64_t value, min;
} numbers[] = {
    {"broker", offsetof(struct load, broker), 0, 1},
    {"partitions", offsetof(struct load, partitions), 1, 1},
    {"spread", offsetof(struct load, spread), 1, 1},
    {"own", offsetof(struct load, own), 0, 0},
    {"first", offsetof(struct load, first), 0, 0},
    {"records", offsetof(struct load, records), 1, 1},
    {"size", offsetof(struct load, size), 100, 16},
    {"connections", offsetof(struct load, connections), 1, 1},
    {"in-flight", offsetof(struct load, in_flight), 1, 1},
    {"consumers", offsetof(struct load, consumers), 1, 1},
    {"rate", offsetof(struct load, rate), 0, 0},
    {"total", offsetof(struct load, total), 0, 0},
    {"ms", offsetof(struct load, ms), 1000, 1},
    {"fetch-bytes", offsetof(struct load, fetch_bytes), 1 << 20, 1},
    {"atomic", offsetof(struct load, atomic), 0, 0},
};
enum { NUMBERS = sizeof numbers / sizeof *numbers };

static const struct {
    const char *name;
    void (*run)(struct load *l);
} actions[] = {
    {"create", load_create}, {"produce", load_produce}, {"tail", load_tail},
    {"read", load_read},     {"again", load_again},     {"idle", load_idle},
};
enum { ACTIONS = sizeof actions / sizeof *actions };

static const struct protocol *const protocols[] = {&protocol_kafka, &protocol_redis,
                                                   &protocol_nats};
enum { PROTOCOLS = sizeof protocols / sizeof *protocols };

void load_die(const char *what, const char *why)
{
    fprintf(stderr, "load: %s: %s\n", what, why);
    exit(1);
}

static int64_t microseconds(clockid_t clock)
{
    struct timespec t = {0};

    clock_gettime(clock, &t);
    return t.tv_sec * 1000000LL + t.tv_nsec / 1000;
}

struct cost load_cost(const struct load *l)
{
    struct cost c = {0, microseconds(CLOCK_PROCESS_CPUTIME_ID)};
    clockid_t theirs;

    if (l->broker > 0 && clock_getcpuclockid((pid_t)l->broker, &theirs) == 0)
        c.broker = microseconds(theirs);
    return c;
}

void load_print_sums(const struct load *l, int64_t records, int64_t bytes,
                     uint64_t took_us, struct cost since)
{
    struct cost now = load_cost(l);
    double seconds = (double)took_us / 1e6;

    printf(", \"records\": %lld, \"bytes\": %lld, \"seconds\": %.4f, \"broker_cpu_s\": "
           "%.6f, "
           "\"client_cpu_s\": %.6f}\n",
           (long long)records, (long long)bytes, seconds,
           (double)(now.broker - since.broker) / 1e6,
           (double)(now.client - since.client) / 1e6);
}

static void set(struct load *l, char *word)
{
    char *value = strchr(word, '='), *end;

    if (value == NULL)
        load_die(word, "is not NAME=VALUE");
    *value++ = '\0';
    if (strcmp(word, "topic") == 0) {
        l->topic = value;
        return;
    }
    for (size_t n = 0; n < NUMBERS; n++) {
        int64_t number = strtoll(value, &end, 10);

        if (strcmp(word, numbers[n].name) != 0)
            continue;
        if (*value == '\0' || *end != '\0' || number < numbers[n].min)
            load_die(word, "is no number that makes sense");
        memcpy((char *)l + numbers[n].at, &number, sizeof number);
        return;
    }
    load_die(word, "is unknown");
}

static void make_value(struct load *l)
{
    struct prng random;

    prng_init(&random, 1);
    l->value = must_alloc((size_t)l->size);
    for (int64_t n = 0; n < l->size; n++)
        l->value[n] = (uint8_t)('a' + prng_next(&random) % 26);
}

int main(int argc, char **argv)
{
    const struct rlimit files = {65536, 65536};
    struct load l = {.topic = "load"};
    size_t action = 0;

    for (size_t n = 0; n < NUMBERS; n++)
        memcpy((char *)&l + numbers[n].at, &numbers[n].value, sizeof numbers[n].value);
    for (size_t n = 0; argc >= 4 && n < PROTOCOLS; n++)
        if (strcmp(argv[1], protocols[n]->name) == 0)
            l.protocol = protocols[n];
    while (argc >= 4 && action < ACTIONS && strcmp(argv[2], actions[action].name) != 0)
        action++;
    if (argc < 4 || l.protocol == NULL || action == ACTIONS) {
        fprintf(stderr,
                "usage: load kafka|redis|nats create|produce|tail|read|again|idle "
                "PORT [NAME=VALUE...]\n");
        return 2;
    }
    l.port = strtol(argv[3], NULL, 10);
    if (l.port <= 0 || l.port > 65535)
        load_die(argv[3], "is no port");
    for (int n = 4; n < argc; n++)
        set(&l, argv[n]);
    make_value(&l);
    setrlimit(RLIMIT_NOFILE,
              &files);           /* else connections are as many as the system grants */
    prctl(PR_SET_TIMERSLACK, 1); /* who sends at a rate wakes when it is time */
    actions[action].run(&l);
    free(l.value);
    return 0;
}
