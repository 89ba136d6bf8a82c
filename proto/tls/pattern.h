/* SPDX-License-Identifier: Apache-2.0
 *
 * Regular expressions as in Java, for rules that people bring along from Kafka. These say
 * `.*?`, as little as will do, which the C library's expressions cannot: with them a user
 * would get another name, and another one's rights.
 *
 * PCRE2 matches them. What may mean something else there is refused: flags, named groups,
 * lookaround, nested sets, and escaped letters other than those of \d, \w, \s and their
 * opposites. */
#pragma once

#include "proto/base/bytes.h"

enum { PATTERN_GROUPS = 10, PATTERN_WHY = 128, PATTERN_TEXT_MAX = 4096 };

struct pattern;

/* INVALID_ARGUMENT, and `why` says what is wrong with it; NO_MEMORY. */
STATUS_MUST_CHECK enum status pattern_new(struct pattern **out, struct bytes text,
                                          char why[static PATTERN_WHY]);
void pattern_free(struct pattern *p); /* NULL is fine */

/* ( without (?: */
unsigned pattern_groups(const struct pattern *p);

/* OK if it matches all of `text`, which has PATTERN_TEXT_MAX bytes at most. Then
 * groups[0] is the text, groups[1] what the first group matched, and so on; `data` is
 * NULL where a group had no part in it. NOT_FOUND if it does not match. INVALID_ARGUMENT
 * if that cannot be told: the text is no UTF-8, or takes too many steps or too much
 * memory. From any thread. */
STATUS_MUST_CHECK enum status pattern_match(const struct pattern *p, struct bytes text,
                                            struct bytes groups[static PATTERN_GROUPS]);
