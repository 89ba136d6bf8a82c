/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/processors.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Where each version keeps a quota: "max 100000" in one file, or -1 and 100000 in two. */
static const struct hierarchy {
    const char *controller; /* as /proc/self/cgroup names it */
    const char *mount, *quota, *period;
} quotas[] =
    {
        {"", "/sys/fs/cgroup", "cpu.max", NULL},
        {"cpu", "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us", "cpu.cfs_period_us"},
},
  memories[] = {
      {"", "/sys/fs/cgroup", "memory.max", NULL},
      {"memory", "/sys/fs/cgroup/memory", "memory.limit_in_bytes", NULL},
};

/* What one group alone allows; UINT64_MAX: it sets no limit. */
typedef uint64_t limit_of(const char *folder, const struct hierarchy *h);

static bool read_line(const char *folder, const char *name, char *line, size_t size)
{
    char path[PATH_MAX];
    bool fits = (size_t)snprintf(path, sizeof path, "%s/%s", folder, name) < sizeof path;
    FILE *f = fits ? fopen(path, "re") : NULL;
    bool good = f != NULL && fgets(line, (int)size, f) != NULL;

    if (f != NULL)
        fclose(f);
    return good;
}

static uint64_t rounded_up(long long quota, long long period)
{
    if (quota <= 0 || period <= 0)
        return UINT64_MAX;
    return (uint64_t)((quota - 1) / period + 1);
}

/* "max" is no number, and so no quota. */
static uint64_t quota_at(const char *folder, const struct hierarchy *h)
{
    char line[64], *end;
    long long quota;

    if (!read_line(folder, h->quota, line, sizeof line))
        return UINT64_MAX;
    quota = strtoll(line, &end, 10);
    if (h->period == NULL)
        return rounded_up(quota, strtoll(end, NULL, 10));
    if (!read_line(folder, h->period, line, sizeof line))
        return UINT64_MAX;
    return rounded_up(quota, strtoll(line, NULL, 10));
}

static uint64_t memory_at(const char *folder, const struct hierarchy *h)
{
    char line[64];
    long long bytes = read_line(folder, h->quota, line, sizeof line) ? atoll(line) : 0;

    return bytes > 0 ? (uint64_t)bytes : UINT64_MAX;
}

/* "4:cpu,cpuacct:/a/b": the group's path if the line is about this controller. */
static char *path_of(char *line, const char *controller)
{
    char *names = strchr(line, ':'), *path = names ? strchr(names + 1, ':') : NULL;
    const size_t len = strlen(controller);

    if (path == NULL)
        return NULL;
    *path++ = '\0';
    path[strcspn(path, "\n")] = '\0';
    if (*++names == '\0' || len == 0)
        return *names == '\0' && len == 0 ? path : NULL;
    for (; names != NULL; names = strchr(names, ','), names += names != NULL)
        if (strncmp(names, controller, len) == 0 && strchr(",", names[len]) != NULL)
            return path;
    return NULL;
}

/* A container may see its own group as the topmost one and yet be told the path that it
 * has outside: what is not there is passed over. */
static uint64_t least_upwards(const char *root, const struct hierarchy *h,
                              limit_of *limit, char *path)
{
    char folder[PATH_MAX];
    uint64_t least = UINT64_MAX;

    for (;;) {
        char *last = strrchr(path, '/');
        int len = snprintf(folder, sizeof folder, "%s%s%s", root, h->mount, path);
        uint64_t n = (size_t)len < sizeof folder ? limit(folder, h) : UINT64_MAX;

        least = n < least ? n : least;
        if (last == NULL)
            return least;
        *last = '\0';
    }
}

/* Of both versions, `both`. */
static uint64_t least_of(const char *root, const struct hierarchy both[2],
                         limit_of *limit)
{
    char path[PATH_MAX], line[PATH_MAX];
    uint64_t least = UINT64_MAX;
    FILE *f;

    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    f = fopen(path, "re");
    while (f != NULL && fgets(line, sizeof line, f) != NULL)
        for (size_t i = 0; i < 2; i++) {
            char copy[sizeof line], *group;
            uint64_t n;

            memcpy(copy, line, sizeof copy);
            group = path_of(copy, both[i].controller);
            n = group ? least_upwards(root, &both[i], limit, group) : UINT64_MAX;
            least = n < least ? n : least;
        }
    if (f != NULL)
        fclose(f);
    return least;
}

unsigned processors_by_quota(const char *root)
{
    uint64_t n = least_of(root, quotas, quota_at);

    return n < UINT_MAX ? (unsigned)n : UINT_MAX;
}

uint64_t memory_by_limit(const char *root)
{
    return least_of(root, memories, memory_at);
}

uint64_t memory_usable(void)
{
    uint64_t limit = memory_by_limit("");
    uint64_t there = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);

    return limit < there ? limit : there;
}

unsigned processors_usable(void)
{
    unsigned by_quota = processors_by_quota("");
    long there = sysconf(_SC_NPROCESSORS_ONLN);
    cpu_set_t set;

    if (sched_getaffinity(0, sizeof set, &set) == 0) /* fails above CPU_SETSIZE of them */
        there = CPU_COUNT(&set);
    if (there < 1)
        there = 1;
    return by_quota < (unsigned long)there ? by_quota : (unsigned)there;
}
