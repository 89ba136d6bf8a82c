/* SPDX-License-Identifier: Apache-2.0
 *
 * Topics by pattern: extended regular expressions over the names of all topics but the
 * brokers' own. Any broker tells the names; they are asked for again whenever somebody
 * looks, though not more often than every few seconds.
 *
 * Everything here is called with the engine's lock held. */
#pragma once

#include "client/net/call.h"

#include <regex.h>

struct patterns {
    struct cluster *cluster;
    regex_t *regexes;
    size_t count;
    char **names; /* that match, in ascending order */
    size_t name_count;
    bool known; /* the names were told */
    int64_t asked_ms;
    struct call call;
    /* Other names match than before, or it is known for the first time which. NO_MEMORY:
     * it will be called again. */
    enum status (*matched)(struct patterns *p);
    /* The topics could not be listed; it is tried again. Set after patterns_init. */
    void (*failed)(struct patterns *p, enum status why, const char *text);
};

STATUS_MUST_CHECK enum status patterns_init(struct patterns *p, struct cluster *cluster,
                                            enum status (*matched)(struct patterns *p));
void patterns_release(struct patterns *p);

/* What begins so in a list of topics is a pattern; no topic does. */
bool is_pattern(const char *topic);

/* INVALID_ARGUMENT or NO_MEMORY, and `why` says more. */
enum status pattern_check(const char *pattern, char *why, size_t why_size);

/* One that is valid. NO_MEMORY. */
STATUS_MUST_CHECK enum status patterns_add(struct patterns *p, const char *pattern);
/* Forget patterns and names; nothing is asked any more. */
void patterns_clear(struct patterns *p);

/* The metadata are new: there may be other topics. */
void patterns_look(struct patterns *p);
