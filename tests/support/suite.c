/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"

#include "proto/base/invariant.h"
#include "proto/base/mark.h"

#include <errno.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdlib.h>

static Suite *suite;
static bool forks;

/* check writes every assertion that holds into a file, in case the process ends behind
 * it. In our own process a core or a debugger tells that better, and sweeps take half the
 * time. */
void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

void __wrap__mark_point(const char *file, int line)
{
    if (forks)
        __real__mark_point(file, line);
}

TCase *another_case(const char *name)
{
    TCase *tc = tcase_create(name);

    tcase_set_timeout(tc, 0); /* meson has the time */
    suite_add_tcase(suite, tc);
    return tc;
}

int main(void)
{
    SRunner *runner;
    int failed;

    /* Thousands of lives with megabytes each: keep the memory from one to the next. */
    mallopt(M_MMAP_THRESHOLD, 1 << 30);
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
    setenv("CK_MAX_MSG_SIZE", "1000000", 0); /* transcripts that differ are long */
#ifdef LEAT_PLANTS
    if (getenv("LEAT_PLANT") != NULL)
        plant_chosen = (int)strtol(getenv("LEAT_PLANT"), NULL, 10);
#endif
    full_checks_enabled = true;
    suite = suite_create(program_invocation_short_name);
    add_tests(another_case("tests"));
    runner = srunner_create(suite);
    if (getenv("CK_FORK") == NULL)
        srunner_set_fork_status(runner, CK_NOFORK);
    forks = srunner_fork_status(runner) == CK_FORK;
    srunner_run_all(runner, CK_ENV);
    failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
