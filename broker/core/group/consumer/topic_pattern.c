/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/consumer/topic_pattern.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/regex_text.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    NAME_STEPS_MAX = 50000, /* for one name */
    WORKSPACE_INTS = 602,   /* 100 simultaneous states; their cost is quadratic */
    BACKTRACKING_KIB = 1024,
};

struct topic_pattern {
    pcre2_code *code;
    pcre2_match_data *match;
    pcre2_match_context *context;
    size_t step_cost; /* a character class tests each of its Unicode properties */
};

struct pattern_steps {
    size_t taken, cost;
};

/* PCRE2 calls this before each item of the pattern, in each state. */
static int topic_pattern_on_step(pcre2_callout_block *block, void *ctx)
{
    struct pattern_steps *steps = ctx;

    steps->taken += steps->cost;
    return steps->taken > NAME_STEPS_MAX ? PCRE2_ERROR_CALLOUT : 0;
}

enum topic_pattern_result topic_pattern_match(const struct topic_pattern *p,
                                              const char *name, size_t *steps)
{
    const size_t len = strlen(name);
    int workspace[WORKSPACE_INTS];
    struct pattern_steps own = {1, p->step_cost};
    int result;

    pcre2_set_callout(p->context, topic_pattern_on_step, &own);
    result = pcre2_dfa_match(p->code, (PCRE2_SPTR)name, len, 0, 0, p->match, p->context,
                             workspace, WORKSPACE_INTS);
    if (result == PCRE2_ERROR_DFA_WSSIZE) /* usually a long list of alternatives */
        result = pcre2_match(p->code, (PCRE2_SPTR)name, len, 0, PCRE2_ENDANCHORED,
                             p->match, p->context);
    *steps += own.taken;
    if (result < 0)
        return result == PCRE2_ERROR_NOMATCH ? PATTERN_NO_MATCH : PATTERN_TOO_COMPLEX;
    /* The longest match comes first. */
    return pcre2_get_ovector_pointer(p->match)[1] == len ? PATTERN_MATCH
                                                         : PATTERN_NO_MATCH;
}

/* Nonzero for an item that RE2 lacks and that PCRE2 matches by a nested search, whose
 * work the steps do not count: lookaround, recursion, atomic and possessive groups. */
static int topic_pattern_check_item(pcre2_callout_enumerate_block *block, void *text)
{
    const char *item = (const char *)text + block->pattern_position;
    const size_t len = block->next_item_length;

    if (len < 2)
        return 0;
    if (item[0] == '\\')
        return strchr("gkKX", item[1]) != NULL;
    if (item[0] == ')')
        return memchr(item + 2, '+', len - 2) != NULL;
    if (item[0] != '(' || item[1] != '?')
        return item[0] == '(' && item[1] == '*';
    if (item[2] == '<' || item[2] == 'P') /* a named group */
        return item[2] == 'P' ? item[3] != '<' : strchr("=!*", item[3]) != NULL;
    return strchr(":)", item[2 + strspn(item + 2, "imsU-")]) == NULL;
}

static size_t topic_pattern_count_properties(const char *text)
{
    size_t count = 0;

    for (const char *at = text; (at = strchr(at, '\\')) != NULL; at++)
        count += at[1] == 'p' || at[1] == 'P';
    return count;
}

/* The position in `text` of a position in its escaped form. */
static size_t topic_pattern_position(const char *text, const char *escaped, size_t offset)
{
    size_t position = 0;

    for (size_t i = 0; i < offset; i++)
        position += text[position] == escaped[i];
    return position;
}

static pcre2_code *topic_pattern_compile_code(const char *text, const char *escaped,
                                              char why[static 160])
{
    const uint32_t options = PCRE2_ANCHORED | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS |
                             PCRE2_NO_START_OPTIMIZE | PCRE2_NEVER_UTF | PCRE2_NEVER_UCP |
                             PCRE2_NEVER_BACKSLASH_C;
    PCRE2_UCHAR message[120];
    PCRE2_SIZE offset;
    int error;
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)escaped, PCRE2_ZERO_TERMINATED, options,
                                     &error, &offset, NULL);

    if (code == NULL) {
        pcre2_get_error_message(error, message, sizeof message);
        snprintf(why, 160, "%s, at byte %zu", (const char *)message,
                 topic_pattern_position(text, escaped, offset));
    }
    return code;
}

struct topic_pattern *topic_pattern_compile(const char *text, char why[static 160])
{
    const size_t properties = topic_pattern_count_properties(text);
    struct topic_pattern *p;
    pcre2_code *code;
    uint32_t references;
    char escaped[2 * PATTERN_BYTES_MAX];

    if (strlen(text) > PATTERN_BYTES_MAX) {
        snprintf(why, 160, "longer than %d bytes", PATTERN_BYTES_MAX);
        return NULL;
    }
    if (properties > PATTERN_PROPERTIES_MAX) {
        snprintf(why, 160, "more than %d Unicode properties", PATTERN_PROPERTIES_MAX);
        return NULL;
    }
    regex_escape_hyphens(text, escaped);
    code = topic_pattern_compile_code(text, escaped, why);
    if (code == NULL)
        return NULL;
    p = must_alloc(sizeof *p);
    *p = (struct topic_pattern){code, pcre2_match_data_create(1, NULL),
                                pcre2_match_context_create(NULL), 1 + properties};
    CHECK(p->match != NULL && p->context != NULL); /* as must_alloc */
    pcre2_set_heap_limit(p->context, BACKTRACKING_KIB);
    CHECK(pcre2_pattern_info(code, PCRE2_INFO_BACKREFMAX, &references) == 0);
    if (references > 0 ||
        pcre2_callout_enumerate(code, topic_pattern_check_item, escaped) != 0)
        snprintf(why, 160,
                 "back references, lookaround, recursion, atomic groups and flags other "
                 "than i, m, s and U are not supported");
    else if (topic_pattern_match(p, "a", &(size_t){0}) == PATTERN_TOO_COMPLEX)
        snprintf(why, 160, "too complex");
    else
        return p;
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
