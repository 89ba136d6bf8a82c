/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/regex_text.h"

#include <stdbool.h>
#include <string.h>

/* Of the `\w`, `\pL`, `\p{Lu}` or `:]` (the end of `[:alpha:]`) that begins here, or 0.
 */
static size_t regex_class_length(const char *at)
{
    if (at[0] != '\\' || at[1] == '\0')
        return at[0] == ':' && at[1] == ']' ? 2 : 0;
    if (strchr("pP", at[1]) == NULL || at[2] == '\0')
        return strchr("dDsSwW", at[1]) != NULL ? 2 : 0;
    const char *end = at[2] == '{' ? strchr(at, '}') : &at[2];

    return end != NULL ? (size_t)(end + 1 - at) : 0;
}

void regex_escape_hyphens(const char *text, char *out)
{
    bool is_quoted = false;

    while (*text != '\0') {
        const size_t class_len = is_quoted ? 0 : regex_class_length(text);
        const bool is_escape =
            text[0] == '\\' && text[1] != '\0' && (!is_quoted || text[1] == 'E');
        const size_t len = class_len > 0 ? class_len : is_escape ? 2 : 1;

        if (is_escape)
            is_quoted = text[1] == 'Q';
        memcpy(out, text, len);
        out += len;
        text += len;
        if (class_len > 0 && *text == '-')
            *out++ = '\\';
    }
    *out = '\0';
}
