/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/line_check.h"

#include <string.h>

enum problem {
    PROBLEM_BINARY,
    PROBLEM_CR,
    PROBLEM_JSON,
    PROBLEM_NO_SEPARATOR,
    PROBLEM_KEYLESS_TOMBSTONE,
};

static const char *const warnings[] = {
    [PROBLEM_BINARY] =
        "has NUL bytes, as binary and UTF-16 files do, and each LF still ends "
        "a record: --whole sends a file as one record, --raw turns this "
        "warning off",
    [PROBLEM_CR] =
        "has a CR, which stays in the record, as only LF ends one: convert CR "
        "line ends with \"tr '\\r' '\\n'\", or turn this warning off with --raw",
    [PROBLEM_JSON] =
        "begins JSON that spans several lines, and each line becomes a record: "
        "--whole sends a file as one record, 'jq -c' makes a line of each value",
    [PROBLEM_NO_SEPARATOR] = "does not contain the separator of -K: such lines are sent "
                             "without a key",
    [PROBLEM_KEYLESS_TOMBSTONE] = "becomes a tombstone without a key, which deletes "
                                  "nothing: give keys with -K or -k",
};

static bool line_check_finds(const struct line_check *check,
                             const struct checked_line *line, enum problem problem)
{
    const struct bytes text = line->text;

    switch (problem) {
    case PROBLEM_BINARY: return !check->raw && memchr(text.data, '\0', text.len) != NULL;
    case PROBLEM_CR: return !check->raw && memchr(text.data, '\r', text.len) != NULL;
    case PROBLEM_JSON:
        return !check->raw && line->number == 1 && text.len == 1 &&
               (text.data[0] == '{' || text.data[0] == '[');
    case PROBLEM_NO_SEPARATOR: return check->separator && !line->has_key;
    case PROBLEM_KEYLESS_TOMBSTONE:
        return check->tombstones && !line->has_key && text.len == 0;
    }
    return false;
}

const char *line_check_next(struct line_check *check, const struct checked_line *line)
{
    for (unsigned i = 0; i < sizeof warnings / sizeof warnings[0]; i++) {
        if ((check->warned >> i & 1) != 0 ||
            !line_check_finds(check, line, (enum problem)i))
            continue;
        check->warned |= 1U << i;
        return warnings[i];
    }
    return NULL;
}
