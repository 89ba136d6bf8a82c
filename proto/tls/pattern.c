/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/pattern.h"

#include "proto/base/check.h"
#include "proto/base/regex_text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum { STEPS_MAX = 1000000, BACKTRACKING_KIB = 8192 };

struct pattern {
    pcre2_code *code;
    pcre2_match_context *limits;
    uint32_t groups;
};

/* What PCRE2 may read otherwise than Java does; NULL if there is nothing. */
static const char *pattern_find_difference(const char *at)
{
    for (const char *first = NULL; *at != '\0'; at++) { /* of the open set's characters */
        if (*at == '\\' && isalnum((unsigned char)at[1]) &&
            strchr("dDsSwW", at[1]) == NULL)
            return "of letters and digits, only d, w and s may follow a backslash";
        if (first == NULL && *at == '(' &&
            (at[1] == '*' || (at[1] == '?' && at[2] != ':')))
            return "only : is supported after (?";
        if (first != NULL && (*at == '[' || strncmp(at, "&&", 2) == 0))
            return "[ and && are not allowed within [ ]";
        if (*at == '\\' && at[1] != '\0')
            at++;
        else if (first == NULL && *at == '[')
            first = at + 1 + (at[1] == '^');
        else if (*at == ']' && at != first)
            first = NULL;
    }
    return NULL;
}

static enum status pattern_compile(struct pattern *p, const char *text,
                                   char why[static PATTERN_WHY])
{
    const uint32_t options = PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_UTF |
                             PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY |
                             PCRE2_NEVER_BACKSLASH_C;
    const char *difference = pattern_find_difference(text);
    PCRE2_SIZE offset;
    int error;

    p->code = pcre2_compile((PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED, options, &error,
                            &offset, NULL);
    if (p->code == NULL)
        pcre2_get_error_message(error, (PCRE2_UCHAR *)why, PATTERN_WHY);
    else if (difference != NULL)
        snprintf(why, PATTERN_WHY, "%s", difference);
    else if (pcre2_pattern_info(p->code, PCRE2_INFO_CAPTURECOUNT, &p->groups) != 0 ||
             p->groups >= PATTERN_GROUPS)
        snprintf(why, PATTERN_WHY, "it has more than 9 groups");
    else
        return STATUS_OK;
    return STATUS_INVALID_ARGUMENT;
}

enum status pattern_new(struct pattern **out, struct bytes text,
                        char why[static PATTERN_WHY])
{
    struct pattern *p = calloc(1, sizeof *p);
    char *given = strndup((const char *)text.data, text.len),
         *escaped = malloc(2 * text.len + 1);
    enum status st = STATUS_NO_MEMORY;

    if (p != NULL)
        p->limits = pcre2_match_context_create(NULL);
    if (p != NULL && p->limits != NULL && given != NULL && escaped != NULL) {
        pcre2_set_match_limit(p->limits, STEPS_MAX);
        pcre2_set_heap_limit(p->limits, BACKTRACKING_KIB);
        regex_escape_hyphens(given, escaped);
        st = pattern_compile(p, escaped, why);
    }
    free(given);
    free(escaped);
    if (st)
        pattern_free(p);
    else
        *out = p;
    return st;
}

void pattern_free(struct pattern *p)
{
    if (p == NULL)
        return;
    pcre2_match_context_free(p->limits);
    pcre2_code_free(p->code);
    free(p);
}

unsigned pattern_groups(const struct pattern *p)
{
    return p->groups;
}

enum status pattern_match(const struct pattern *p, struct bytes text,
                          struct bytes groups[static PATTERN_GROUPS])
{
    pcre2_match_data *match = pcre2_match_data_create(PATTERN_GROUPS, NULL);
    int count = PCRE2_ERROR_NOMEMORY;

    CHECK(text.len <= PATTERN_TEXT_MAX);
    if (match != NULL)
        count = pcre2_match(p->code, text.data, text.len, 0, 0, match, p->limits);
    for (size_t i = 0; count > 0 && i < PATTERN_GROUPS; i++) {
        const PCRE2_SIZE *at = pcre2_get_ovector_pointer(match) + 2 * i;

        groups[i] = i < (size_t)count && at[0] != PCRE2_UNSET && at[0] <= at[1]
                        ? (struct bytes){text.data + at[0], at[1] - at[0]}
                        : (struct bytes){0};
    }
    pcre2_match_data_free(match);
    return count > 0                      ? STATUS_OK
           : count == PCRE2_ERROR_NOMATCH ? STATUS_NOT_FOUND
                                          : STATUS_INVALID_ARGUMENT;
}
