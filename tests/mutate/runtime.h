/* SPDX-License-Identifier: Apache-2.0
 *
 * Included by `cc` into each mutated file in the scratch tree. At most one mutant is
 * on. While none is, the program notes which mutants would have changed what it does. */
#pragma once

#include <stdbool.h>

enum { MUTANTS_MAX = 16384, MUTANT_UNKNOWN = 2 };

extern int mutant_on; /* -1: none */
extern bool mutant_matters[MUTANTS_MAX];

static inline bool mutant_is_on(int number)
{
    return number == mutant_on;
}

static inline bool mutant_runs_statement(int number)
{
    mutant_matters[number] = true;
    return number != mutant_on;
}

/* `mutated` is the value that the mutant would give, or MUTANT_UNKNOWN. */
static inline bool mutant_compare(int number, int mutated, bool original)
{
    mutant_matters[number] |= mutated != original;
    return original;
}
