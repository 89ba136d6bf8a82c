/* SPDX-License-Identifier: Apache-2.0
 *
 * Bash's quoting, in both directions, for completion. Nothing is expanded or run. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

enum shell_quote { QUOTE_NONE, QUOTE_SINGLE, QUOTE_DOUBLE };

struct shell_words {
    char **words; /* without their quotes */
    size_t count; /* at least 1: the last is empty if the text ends with a blank */
    enum shell_quote open_quote; /* at the end of the text */
};

/* Splits the first `len` bytes of `text`, which may end anywhere. */
void shell_words_split(struct shell_words *out, const char *text, size_t len);
void shell_words_release(struct shell_words *w);

/* Writes `text`, which has no control characters, so that bash reads it as it is, after
 * an opening quote of that kind, which it leaves open. */
void shell_write_quoted(FILE *to, const char *text, enum shell_quote quote);
