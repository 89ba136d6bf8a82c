/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/words.h"

#include <string.h>

const char *word_here(enum word_place place, const char *word, size_t len)
{
    static const struct {
        enum word_place place;
        const char *word, *here;
    } rows[] = {
#define WORD(place, word, here) {WORD_##place, word, here},
#include "tools/leat/cli/words.def"
#undef WORD
    };

    for (size_t n = 0; n < sizeof rows / sizeof *rows; n++)
        if (rows[n].place == place && strlen(rows[n].word) == len &&
            memcmp(rows[n].word, word, len) == 0)
            return rows[n].here;
    return NULL;
}
