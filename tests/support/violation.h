/* SPDX-License-Identifier: Apache-2.0
 *
 * Assertions for tests of invariant functions (proto/base/invariant.h). Each sets `field`
 * to `value`, expects a report that contains `text`, and restores the field. */
#pragma once

#include "proto/base/invariant.h"
#include "tests/support/suite.h"

#include <setjmp.h>
#include <string.h>

static jmp_buf violation_return;
static const char *violation_claim;

static inline void violation_on_check(const char *file, int line, const char *func,
                                      const char *claim, const void *from)
{
    violation_claim = claim;
    longjmp(violation_return, 1);
}

/* The claim of the CHECK that `step` fails, or NULL. The step must fail before it has
 * changed or allocated anything, or after it has finished. */
static inline const char *violation_catch(void (*step)(void), bool has_full_checks)
{
    violation_claim = NULL;
    full_checks_enabled = has_full_checks;
    check_on_failure(violation_on_check);
    if (setjmp(violation_return) == 0)
        step();
    check_on_failure(NULL);
    full_checks_enabled = true;
    return violation_claim;
}

static inline void violation_expect(const char *reported, const char *text, int line)
{
    ck_assert_msg(reported != NULL && strstr(reported, text) != NULL,
                  "line %d: expected '%s', got '%s'", line, text,
                  reported != NULL ? reported : "");
}

/* `report` is an expression that gives the violated condition. */
#define ASSERT_VIOLATION(report, field, value, text) \
    do {                                             \
        __typeof__(field) const saved_ = (field);    \
        (field) = (value);                           \
        const char *const reported_ = (report);      \
        (field) = saved_;                            \
        violation_expect(reported_, text, __LINE__); \
    } while (0)

/* `step` stops a release build. */
#define ASSERT_RELEASE_STOPS(step, field, value, text) \
    ASSERT_VIOLATION(violation_catch(step, false), field, value, text)
