/* SPDX-License-Identifier: Apache-2.0
 *
 * The newest terms (quorum epochs with a leader) of a metadata log. Two logs can use the
 * same epoch number for different records if voters were emptied or restored from old
 * copies, so each term also has a random token. Comparing terms tells whether one log
 * contains another's committed records, even after snapshots have replaced them. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct term {
    int32_t epoch;
    int32_t leader;
    int64_t offset; /* of its first record; -1: an older release's snapshot omitted it */
    uint64_t token; /* 0: written by an older release */
};

/* Zeroed, it is empty. */
struct terms {
    struct term *list; /* consecutive terms, oldest first */
    size_t count;
    uint64_t founding_token; /* of the term at offset 0, kept for good; 0: unknown */
};

void terms_release(struct terms *t);
/* `to` must be initialised; its content is replaced. */
void terms_copy(struct terms *to, const struct terms *from);

/* Drops the oldest term when the list is full. A term of the newest epoch replaces it. */
void terms_append(struct terms *t, struct term term);
/* The log now ends at `offset`. */
void terms_truncate(struct terms *t, int64_t offset);

/* The term of the record at `offset`, or of that epoch; NULL if it is not listed. */
const struct term *terms_at(const struct terms *t, int64_t offset);
const struct term *terms_find(const struct terms *t, int32_t epoch);

/* Both are known, and they are not the same. */
static inline bool tokens_differ(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && a != b;
}

/* Whether the log with these terms, which ends at `log_end`, certainly lacks the record
 * before `end` of the term with this epoch and token. False if the list cannot tell. */
bool terms_lack(const struct terms *t, int64_t log_end, int32_t epoch, uint64_t token,
                int64_t end);
