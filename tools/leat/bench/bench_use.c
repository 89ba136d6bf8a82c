/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/bench/bench_use.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void look_at_threads(struct use_threads *t, pid_t process)
{
    struct dirent *entry;
    char path[64];
    DIR *dir;

    t->count = 0;
    snprintf(path, sizeof path, "/proc/%d/task", process);
    dir = opendir(path);
    while (dir != NULL && t->count < USE_THREADS && (entry = readdir(dir)) != NULL) {
        unsigned long long user, system;
        char name[96], line[1024];
        const char *after;
        FILE *f;

        snprintf(name, sizeof name, "%s/%.16s/stat", path, entry->d_name);
        f = entry->d_name[0] != '.' ? fopen(name, "re") : NULL;
        if (f == NULL)
            continue;
        /* The name in parentheses may hold anything. */
        if (fgets(line, sizeof line, f) != NULL && (after = strrchr(line, ')')) != NULL &&
            sscanf(after + 1, " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu",
                   &user, &system) == 2) {
            t->of[t->count].id = (pid_t)strtol(entry->d_name, NULL, 10);
            t->of[t->count++].ticks = user + system;
        }
        fclose(f);
    }
    if (dir != NULL)
        closedir(dir);
}

static uint64_t bytes_written(pid_t process)
{
    unsigned long long bytes = 0;
    char line[128];
    FILE *f;

    snprintf(line, sizeof line, "/proc/%d/io", process);
    f = fopen(line, "re");
    while (f != NULL && fgets(line, sizeof line, f) != NULL)
        if (sscanf(line, "write_bytes: %llu", &bytes) == 1)
            break;
    if (f != NULL)
        fclose(f);
    return bytes;
}

static void look_at_processors(struct use_look *l)
{
    unsigned long long user, nice, system, idle, wait, irq, soft, stolen;
    FILE *f = fopen("/proc/stat", "re");

    if (f != NULL && fscanf(f, "cpu %llu %llu %llu %llu %llu %llu %llu %llu", &user,
                            &nice, &system, &idle, &wait, &irq, &soft, &stolen) == 8) {
        l->busy = user + nice + system + irq + soft + stolen;
        l->idle = idle + wait;
    }
    if (f != NULL)
        fclose(f);
}

void use_take(struct use_look *l, pid_t broker)
{
    *l = (struct use_look){.at_us = now_us()};
    if (broker != 0) {
        look_at_threads(&l->broker, broker);
        l->written = bytes_written(broker);
    }
    look_at_threads(&l->client, getpid());
    look_at_processors(l);
}

struct work {
    uint64_t most, all; /* ticks: of the busiest thread, of all */
};

/* A thread that is new has worked all of its own. */
static struct work work_between(const struct use_threads *from,
                                const struct use_threads *to)
{
    struct work w = {0};

    for (size_t i = 0; i < to->count; i++) {
        uint64_t ticks = to->of[i].ticks;

        for (size_t j = 0; j < from->count; j++)
            if (from->of[j].id == to->of[i].id)
                ticks -= from->of[j].ticks;
        w.most = ticks > w.most ? ticks : w.most;
        w.all += ticks;
    }
    return w;
}

static double part(double of, double all)
{
    return all > 0 ? of / all : -1;
}

struct use use_between(const struct use_look *from, const struct use_look *to,
                       const struct probe *p, uint64_t sent)
{
    const double seconds = (double)(to->at_us - from->at_us) / 1e6;
    const double ticks = seconds * (double)sysconf(_SC_CLK_TCK);
    const uint64_t busy = to->busy - from->busy, idle = to->idle - from->idle;
    const struct work broker = work_between(&from->broker, &to->broker);
    const struct work client = work_between(&from->client, &to->client);
    const uint64_t ours = broker.all + client.all;
    const bool is_here = to->broker.count > 0;

    return (struct use){
        .disk = to->written > 0 ? part((double)(to->written - from->written),
                                       p->disk_bytes_per_s * seconds)
                                : -1,
        .loopback = is_here ? part((double)sent, p->loopback_bytes_per_s * seconds) : -1,
        .shard = is_here ? part((double)broker.most, ticks) : -1,
        .client = part((double)client.most, ticks),
        .processors = part((double)busy, (double)(busy + idle)),
        .others = part(busy > ours ? (double)(busy - ours) : 0, (double)(busy + idle)),
    };
}

static const struct {
    const char *name, *advice;
} limits[] = {
    [USE_NOTHING] = {"nothing",
                     "more records in flight, or more clients, would raise throughput"},
    [USE_DISK] = {"disk", "a faster one would raise throughput"},
    [USE_LOOPBACK] = {"loopback", "clients on other machines would raise throughput"},
    [USE_SHARD] = {"shard", "more partitions would raise throughput, as would more "
                            "shards if all of them are busy"},
    [USE_CLIENT] = {"client", "the broker can do more: start several at a time"},
    [USE_PROCESSORS] = {"processors", "client and broker share them, so clients on other "
                                      "machines would raise throughput"},
    [USE_OTHERS] = {"others", "other programs use the processors of this machine"},
};

const char *use_name(enum use_limit l)
{
    return limits[l].name;
}

const char *use_advice(enum use_limit l)
{
    return limits[l].advice;
}

/* Who has no processor to run on uses less than all of one. So threads are believed only
 * when there were processors left; disk and network in any case. */
enum use_limit use_limit(const struct use *u)
{
    const double all = 0.95, most = 0.8, many = 0.2;

    if (u->disk >= most || u->loopback >= most)
        return u->disk >= u->loopback ? USE_DISK : USE_LOOPBACK;
    if (u->processors >= all)
        return u->others >= many ? USE_OTHERS : USE_PROCESSORS;
    if (u->shard >= most || u->client >= most)
        return u->shard >= u->client ? USE_SHARD : USE_CLIENT;
    return USE_NOTHING;
}
