/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_tally.h"

#include <stdarg.h>
#include <stdio.h>

const struct tally_text tally_texts[TALLY_ROWS] = {
#define TALLY(name, word, promised, runs, text) {word, promised, TALLY_IN_##runs, text},
#include "tools/leat/verify/verify_tally.def"
#undef TALLY
};

void tally_add(struct tally *t, enum tally_row row, uint64_t times)
{
    t->counts[row] += times;
}

void tally_note(struct tally *t, enum tally_row row, uint64_t times, const char *format,
                ...)
{
    char text[sizeof t->first[row]];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    t->counts[row] += times;
    if (t->first[row][0] == '\0')
        snprintf(t->first[row], sizeof t->first[row], "%s", text);
    if (tally_texts[row].promised && t->broken != NULL)
        t->broken(row, text, t->arg);
}

bool tally_is_clean(const struct tally *t)
{
    for (int row = 0; row < TALLY_ROWS; row++)
        if (tally_texts[row].promised && t->counts[row] > 0)
            return false;
    return true;
}
