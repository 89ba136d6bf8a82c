/* SPDX-License-Identifier: Apache-2.0
 *
 * What leat verify has counted, and of each broken promise the first example: the place,
 * and the kind of client that saw it. Whoever finds something notes it here; the rows are
 * in verify_tally.def. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum tally_row {
#define TALLY(name, word, promised, runs, text) TALLY_##name,
#include "tools/leat/verify/verify_tally.def"
#undef TALLY
    TALLY_ROWS,
};

/* The modes of leat verify, as bits. */
enum tally_runs {
    TALLY_IN_GROUPS = 1,
    TALLY_IN_COMPACT = 2,
    TALLY_IN_TRANSACTIONS = 4,
    TALLY_IN_BOTH = TALLY_IN_GROUPS | TALLY_IN_COMPACT,
    TALLY_IN_ALL = TALLY_IN_BOTH | TALLY_IN_TRANSACTIONS,
};

struct tally {
    uint64_t counts[TALLY_ROWS];
    char first[TALLY_ROWS][256]; /* "": nobody said */
    /* Runs for each broken promise; may be NULL. */
    void (*broken)(enum tally_row row, const char *example, void *arg);
    void *arg;
};

extern const struct tally_text {
    const char *word; /* "lost" */
    bool promised;    /* that it stays 0 */
    enum tally_runs runs;
    const char *text;
} tally_texts[TALLY_ROWS];

void tally_add(struct tally *t, enum tally_row row, uint64_t times);
/* The same, with a sentence about this one. */
void tally_note(struct tally *t, enum tally_row row, uint64_t times, const char *format,
                ...) __attribute__((format(printf, 4, 5)));
/* Nothing that was promised is broken. */
bool tally_is_clean(const struct tally *t);
