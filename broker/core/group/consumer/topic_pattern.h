/* SPDX-License-Identifier: Apache-2.0
 *
 * A subscription's regular expression, matched against whole topic names by PCRE2's DFA
 * matcher, or by its backtracking one where that would need too many states. The work is
 * counted in steps, and limited. */
#pragma once

#include <stddef.h>

enum { PATTERN_BYTES_MAX = 8000, PATTERN_PROPERTIES_MAX = 16 };

struct topic_pattern;

/* NULL if it is not valid or too complex; `why` has the reason then. */
struct topic_pattern *topic_pattern_compile(const char *text, char why[static 160]);
void topic_pattern_free(struct topic_pattern *p);

enum topic_pattern_result { PATTERN_NO_MATCH, PATTERN_MATCH, PATTERN_TOO_COMPLEX };

/* Adds the steps that it took to `*steps`. */
enum topic_pattern_result topic_pattern_match(const struct topic_pattern *p,
                                              const char *name, size_t *steps);
