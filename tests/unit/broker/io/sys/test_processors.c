/* SPDX-License-Identifier: Apache-2.0
 *
 * How many processors a broker may use, told by the files that the kernel would show it.
 */
#include "broker/io/datadir/temporary.h"
#include "broker/io/server/budget.h"
#include "broker/io/sys/processors.h"
#include "tests/support/suite.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char root[64];

static void setup(void)
{
    snprintf(root, sizeof root, "/tmp/leat-processors-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
}

static void teardown(void)
{
    temporary_remove(root);
}

/* With all folders on the way. */
static void put(const char *name, const char *text)
{
    char path[PATH_MAX];
    FILE *f;

    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *at = path + strlen(root) + 1; (at = strchr(at, '/')) != NULL; at++) {
        *at = '\0';
        mkdir(path, 0700);
        *at = '/';
    }
    f = fopen(path, "w");
    ck_assert_ptr_nonnull(f);
    fputs(text, f);
    fclose(f);
}

START_TEST(no_files_no_limit)
{
    ck_assert_uint_eq(processors_by_quota(root), UINT_MAX);
}
END_TEST

/* A quota of a part of a processor is one that can be used. */
START_TEST(quota_is_rounded_up)
{
    static const struct {
        const char *text;
        unsigned count;
    } rows[] = {{"150000 100000\n", 2}, {"200000 100000\n", 2},
                {"1000 100000\n", 1},   {"max 100000\n", UINT_MAX},
                {"", UINT_MAX},         {"-1 100000", UINT_MAX},
                {"100000 0", UINT_MAX}, {"100000", UINT_MAX},
                {"x\n", UINT_MAX},      {"99999999999999999999 1", UINT_MAX}};

    put("proc/self/cgroup", "0::/\n");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        put("sys/fs/cgroup/cpu.max", rows[i].text);
        ck_assert_uint_eq(processors_by_quota(root), rows[i].count);
    }
}
END_TEST

/* A slice of systemd, a pod: whoever is above may allow less. */
START_TEST(least_of_all_above_counts)
{
    put("proc/self/cgroup", "0::/pod/leat\n");
    put("sys/fs/cgroup/pod/leat/cpu.max", "800000 100000\n");
    ck_assert_uint_eq(processors_by_quota(root), 8);
    put("sys/fs/cgroup/pod/cpu.max", "300000 100000\n");
    ck_assert_uint_eq(processors_by_quota(root), 3);
}
END_TEST

/* In the first version the controllers have trees of their own, and a container is told
 * the path that it has outside. */
START_TEST(first_version)
{
    put("proc/self/cgroup",
        "9:cpuset:/c\n4:cpuacct,cpu:/docker/0123\n1:name=systemd:/\n0::/\n");
    put("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "250000\n");
    ck_assert_uint_eq(processors_by_quota(root), UINT_MAX);
    put("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
    ck_assert_uint_eq(processors_by_quota(root), 3);
    put("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
    ck_assert_uint_eq(processors_by_quota(root), UINT_MAX);
}
END_TEST

/* Memory is limited in the same way. */
START_TEST(memory_of_both_versions)
{
    put("proc/self/cgroup", "4:memory:/docker/0123\n0::/pod/leat\n");
    ck_assert_uint_eq(memory_by_limit(root), UINT64_MAX);
    put("sys/fs/cgroup/pod/leat/memory.max", "max\n");
    ck_assert_uint_eq(memory_by_limit(root), UINT64_MAX);
    put("sys/fs/cgroup/pod/memory.max", "268435456\n");
    ck_assert_uint_eq(memory_by_limit(root), 268435456);
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "134217728\n");
    ck_assert_uint_eq(memory_by_limit(root), 134217728);
    ck_assert_uint_gt(memory_usable(), 0);
}
END_TEST

/* Defaults shrink until they fit; what somebody has set stays. */
START_TEST(defaults_fit_the_memory)
{
    const int64_t mib = 1 << 20;
    struct config c;
    char why[256];

    config_init(&c);
    budget_fit(&c, 2, 4096 * (uint64_t)mib);
    ck_assert_int_eq(config_number(&c, CONFIG_MEMORY_REQUESTS), 256 * mib);
    ck_assert_int_eq(config_number(&c, CONFIG_HTTP_BODY_BYTES), 8 * mib);
    budget_fit(&c, 1, 128 * (uint64_t)mib);
    ck_assert_int_eq(config_number(&c, CONFIG_MEMORY_LIMIT), 128 * mib);
    ck_assert_int_eq(config_number(&c, CONFIG_MEMORY_REQUESTS), 256 * mib);
    ck_assert_int_eq(config_number(&c, CONFIG_COMPACT_BYTES), 10 * mib);
    ck_assert_int_eq(config_number(&c, CONFIG_HOT_BYTES), 5 * mib);
    ck_assert_int_eq(config_number(&c, CONFIG_HTTP_BODY_BYTES), 8 * mib);
    ck_assert(!config_parse(&c, bytes_of("memory.requests=512MiB\nframe.bytes.max=50MiB"),
                            CONFIG_FROM_FILE, why));
    ck_assert_uint_eq(budget_fit(&c, 1, 128 * (uint64_t)mib).configured_item, 50 << 20);
    ck_assert_int_eq(config_number(&c, CONFIG_MEMORY_REQUESTS), 512 * mib);
    config_release(&c);
}
END_TEST

START_TEST(affinity_counts)
{
    cpu_set_t before, one;

    ck_assert_int_eq(sched_getaffinity(0, sizeof before, &before), 0);
    ck_assert_uint_ge(processors_usable(), 1);
    ck_assert_uint_le(processors_usable(), (unsigned)CPU_COUNT(&before));
    CPU_ZERO(&one);
    for (size_t i = 0; i < CPU_SETSIZE && CPU_COUNT(&one) == 0; i++)
        if (CPU_ISSET(i, &before))
            CPU_SET(i, &one);
    ck_assert_int_eq(sched_setaffinity(0, sizeof one, &one), 0);
    ck_assert_uint_eq(processors_usable(), 1);
    ck_assert_int_eq(sched_setaffinity(0, sizeof before, &before), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, no_files_no_limit);
    tcase_add_test(tc, quota_is_rounded_up);
    tcase_add_test(tc, least_of_all_above_counts);
    tcase_add_test(tc, first_version);
    tcase_add_test(tc, memory_of_both_versions);
    tcase_add_test(tc, defaults_fit_the_memory);
    tcase_add_test(tc, affinity_counts);
}
