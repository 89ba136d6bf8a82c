/* SPDX-License-Identifier: Apache-2.0
 *
 * Linked by `cc` into each program of the scratch tree. The environment controls it:
 *
 *     MUTANT_ON      the number of the mutant to switch on
 *     MUTANT_CPU_S   the limit of CPU time
 *     MUTANT_TEST    the only test function to run; "?" lists them instead
 *     MUTANT_REPORT  a file that receives, at exit, the mutants that would have mattered
 */
#include "tests/mutate/runtime.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

int mutant_on = -1;
bool mutant_matters[MUTANTS_MAX];

static void mutant_report(void)
{
    const char *path = getenv("MUTANT_REPORT");
    FILE *file = path != NULL ? fopen(path, "a") : NULL;

    if (file == NULL)
        return;
    for (int number = 0; number < MUTANTS_MAX; number++)
        if (mutant_matters[number])
            fprintf(file, "%d\n", number);
    fclose(file);
}

__attribute__((constructor)) static void mutant_start(void)
{
    const char *on = getenv("MUTANT_ON"), *cpu_s = getenv("MUTANT_CPU_S");

    if (on != NULL)
        mutant_on = (int)strtol(on, NULL, 10);
    if (cpu_s != NULL) {
        const rlim_t seconds = strtoul(cpu_s, NULL, 10);

        setrlimit(RLIMIT_CPU, &(struct rlimit){seconds, seconds + 1});
    }
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    atexit(mutant_report);
}

/* Weak: the simulator is linked without check. */
__attribute__((weak)) void __real__tcase_add_test(TCase *tc, const TTest *test,
                                                  int signal, int exit_value, int start,
                                                  int end);
void __wrap__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value,
                            int start, int end);
void __wrap__ck_assert_failed(const char *file, int line, const char *claim,
                              const char *format, ...);

void __wrap__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value,
                            int start, int end)
{
    const char *only = getenv("MUTANT_TEST");

    if (only == NULL || strcmp(only, test->name) == 0)
        __real__tcase_add_test(tc, test, signal, exit_value, start, end);
    else if (strcmp(only, "?") == 0)
        printf("test function %s\n", test->name);
}

/* The first failure ends the program. */
void __wrap__ck_assert_failed(const char *file, int line, const char *claim,
                              const char *format, ...)
{
    fprintf(stderr, "%s:%d: %s\n", file, line, claim);
    _exit(1);
}
