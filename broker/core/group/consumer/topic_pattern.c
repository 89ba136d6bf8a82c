/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/consumer/topic_pattern.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    NAME_STEPS_MAX = 50000, /* for one name */
    WORKSPACE_INTS = 6000,  /* 1,000 simultaneous states */
    ASSERTION_DEPTH_MAX = 16,
};

struct topic_pattern {
    pcre2_code *code;
    pcre2_match_data *match;
    pcre2_match_context *context;
};

/* PCRE2 calls this before each item of the pattern, in each state. */
static int topic_pattern_on_step(pcre2_callout_block *block, void *steps)
{
    return ++*(size_t *)steps > NAME_STEPS_MAX ? PCRE2_ERROR_CALLOUT : 0;
}

enum topic_pattern_result topic_pattern_match(const struct topic_pattern *p,
                                              const char *name, size_t *steps)
{
    const size_t len = strlen(name);
    int workspace[WORKSPACE_INTS];
    size_t taken = 1;
    int result;

    pcre2_set_callout(p->context, topic_pattern_on_step, &taken);
    result = pcre2_dfa_match(p->code, (PCRE2_SPTR)name, len, 0, 0, p->match, p->context,
                             workspace, WORKSPACE_INTS);
    *steps += taken;
    if (result < 0)
        return result == PCRE2_ERROR_NOMATCH ? PATTERN_NO_MATCH : PATTERN_TOO_COMPLEX;
    /* The longest match comes first. */
    return pcre2_get_ovector_pointer(p->match)[1] == len ? PATTERN_MATCH
                                                         : PATTERN_NO_MATCH;
}

static pcre2_code *topic_pattern_compile_code(const char *text, char why[static 160])
{
    const uint32_t options = PCRE2_ANCHORED | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS |
                             PCRE2_NO_START_OPTIMIZE | PCRE2_NEVER_UTF | PCRE2_NEVER_UCP |
                             PCRE2_NEVER_BACKSLASH_C;
    PCRE2_UCHAR message[120];
    PCRE2_SIZE offset;
    int error;
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED, options,
                                     &error, &offset, NULL);

    if (code == NULL) {
        pcre2_get_error_message(error, message, sizeof message);
        snprintf(why, 160, "%s, at byte %zu", (const char *)message, (size_t)offset);
    }
    return code;
}

struct topic_pattern *topic_pattern_compile(const char *text, char why[static 160])
{
    struct topic_pattern *p;
    pcre2_code *code;
    uint32_t references;

    if (strlen(text) > PATTERN_BYTES_MAX) {
        snprintf(why, 160, "longer than %d bytes", PATTERN_BYTES_MAX);
        return NULL;
    }
    code = topic_pattern_compile_code(text, why);
    if (code == NULL)
        return NULL;
    p = must_alloc(sizeof *p);
    *p = (struct topic_pattern){code, pcre2_match_data_create(1, NULL),
                                pcre2_match_context_create(NULL)};
    CHECK(p->match != NULL && p->context != NULL); /* as must_alloc */
    pcre2_set_depth_limit(p->context, ASSERTION_DEPTH_MAX);
    CHECK(pcre2_pattern_info(code, PCRE2_INFO_BACKREFMAX, &references) == 0);
    if (references == 0 &&
        topic_pattern_match(p, "a", &(size_t){0}) != PATTERN_TOO_COMPLEX)
        return p;
    snprintf(why, 160, "%s",
             references > 0 ? "back references are not supported"
                            : "too many alternatives, or backtracking is needed");
    topic_pattern_free(p);
    return NULL;
}

void topic_pattern_free(struct topic_pattern *p)
{
    pcre2_match_context_free(p->context);
    pcre2_match_data_free(p->match);
    pcre2_code_free(p->code);
    free(p);
}
