/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/shell_words.h"

#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

static const char quote_marks[] = {
    [QUOTE_NONE] = '\0', [QUOTE_SINGLE] = '\'', [QUOTE_DOUBLE] = '"'};

/* What a backslash and `c` stand for. */
static char *shell_unescape(char *to, char c, enum shell_quote quote)
{
    if (quote == QUOTE_DOUBLE && strchr("\"\\$`\n", c) == NULL)
        *to++ = '\\';
    if (c != '\n')
        *to++ = c;
    return to;
}

void shell_words_split(struct shell_words *out, const char *text, size_t len)
{
    enum shell_quote quote = QUOTE_NONE;
    char *to = must_alloc(len + 1);
    bool is_in_word = false;

    *out =
        (struct shell_words){.words = must_alloc((len + 1) * sizeof(char *)), .count = 1};
    out->words[0] = to;
    for (size_t at = 0; at < len; at++) {
        const char c = text[at];

        if (quote == QUOTE_NONE && strchr(" \t\n", c) != NULL) {
            if (is_in_word) {
                *to++ = '\0';
                out->words[out->count++] = to;
            }
            is_in_word = false;
            continue;
        }
        is_in_word = true;
        if (c == '\\' && quote != QUOTE_SINGLE) {
            if (++at < len)
                to = shell_unescape(to, text[at], quote);
        } else if (quote != QUOTE_NONE && c == quote_marks[quote]) {
            quote = QUOTE_NONE;
        } else if (quote == QUOTE_NONE && (c == '\'' || c == '"')) {
            quote = c == '"' ? QUOTE_DOUBLE : QUOTE_SINGLE;
        } else {
            *to++ = c;
        }
    }
    *to = '\0';
    out->open_quote = quote;
}

void shell_words_release(struct shell_words *w)
{
    free(w->words[0]);
    free((void *)w->words);
}

void shell_write_quoted(FILE *to, const char *text, enum shell_quote quote)
{
    static const char *const special[] = {
        [QUOTE_NONE] = " !\"#$&'()*;<>?[\\]^`{|}~",
        [QUOTE_SINGLE] = "'",
        [QUOTE_DOUBLE] = "!\"$\\`",
    };

    for (; *text != '\0'; text++)
        if (strchr(special[quote], *text) == NULL)
            fputc(*text, to);
        else if (quote == QUOTE_NONE || (quote == QUOTE_DOUBLE && *text != '!'))
            fprintf(to, "\\%c", *text);
        else /* a backslash works only outside the quotes */
            fprintf(to, "%c\\%c%c", quote_marks[quote], *text, quote_marks[quote]);
}
