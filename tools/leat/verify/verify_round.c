/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_round.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VALUE_AT_NUMBER = 17, VALUE_AT_INDEX = 34 };

struct round_transaction *round_begin(struct round *r, unsigned writer)
{
    struct round_transaction *t = &r->transactions[r->count++];

    *t = (struct round_transaction){.number = r->before + r->count, .writer = writer};
    return t;
}

void round_value(const struct round *r, uint64_t number, unsigned index,
                 char out[static ROUND_VALUE_BYTES + 1])
{
    snprintf(out, ROUND_VALUE_BYTES + 1, "%016" PRIx64 " %016" PRIx64 " %02x", r->run,
             number, index % ROUND_RECORDS_MAX);
}

static bool round_parse_value(const struct round *r, leat_bytes value, uint64_t *number,
                              unsigned *index)
{
    char text[ROUND_VALUE_BYTES + 1] = "";

    if (value.len != ROUND_VALUE_BYTES)
        return false;
    memcpy(text, value.data, value.len);
    *number = strtoull(text + VALUE_AT_NUMBER, NULL, 16);
    *index = (unsigned)strtoul(text + VALUE_AT_INDEX, NULL, 16);
    round_value(r, *number, *index, text);
    return memcmp(text, value.data, value.len) == 0;
}

void round_end(struct round *r, struct round_transaction *t, enum round_outcome outcome)
{
    t->outcome = outcome;
    tally_add(r->tally, TALLY_WRITTEN, t->records);
    if (outcome == OUTCOME_COMMITTED) {
        tally_add(r->tally, TALLY_COMMITTED, 1);
        tally_add(r->tally, TALLY_ACKNOWLEDGED, t->records);
        tally_add(r->tally, TALLY_BYTES, (uint64_t)t->records * ROUND_VALUE_BYTES);
    } else if (outcome == OUTCOME_ABORTED) {
        tally_add(r->tally, TALLY_ABORTED, 1);
    } else {
        tally_add(r->tally, TALLY_UNKNOWN, t->records);
    }
}

/* The guarantee that the record violates; TALLY_ROWS if none. */
static enum tally_row round_check_record(struct round *r, const leat_record *record)
{
    struct round_transaction *t;
    uint64_t number, *newest;
    unsigned index;

    if (!round_parse_value(r, record->value, &number, &index) ||
        number > r->before + r->count)
        return TALLY_FOREIGN;
    if (number <= r->before)
        return TALLY_READ_UNCOMMITTED; /* it was stored after its transaction's end */
    t = &r->transactions[number - r->before - 1];
    if (index >= t->records)
        return TALLY_FOREIGN;
    if (t->read >> index & 1)
        return TALLY_STORED_TWICE;
    t->read |= UINT64_C(1) << index;
    if (t->outcome == OUTCOME_OPEN || t->outcome == OUTCOME_ABORTED)
        return TALLY_READ_UNCOMMITTED;
    newest = &r->newest_read[t->writer][record->partition];
    if (number * ROUND_RECORDS_MAX + index < *newest)
        return TALLY_DISORDER;
    *newest = number * ROUND_RECORDS_MAX + index;
    return TALLY_ROWS;
}

void round_read(struct round *r, const leat_record *record)
{
    const enum tally_row row = round_check_record(r, record);

    if (row != TALLY_ROWS)
        tally_note(r->tally, row, 1, "partition %d, offset %" PRId64,
                   (int)record->partition, record->offset);
}

void round_close(struct round *r, const int64_t offsets[static ROUND_WRITERS])
{
    for (unsigned i = 0; i < r->count; i++) {
        const struct round_transaction *t = &r->transactions[i];
        const unsigned read = (unsigned)__builtin_popcountll(t->read);

        if (t->outcome != OUTCOME_COMMITTED &&
            (t->outcome != OUTCOME_UNKNOWN || read == 0))
            continue;
        r->offsets[t->writer] = (int64_t)t->number;
        if (read < t->records)
            tally_note(r->tally, TALLY_LOST, t->records - read,
                       "transaction %" PRIu64
                       " is committed, but %u of its %u records were read",
                       t->number, read, t->records);
    }
    for (unsigned w = 0; w < ROUND_WRITERS; w++)
        if (offsets[w] != r->offsets[w])
            tally_note(r->tally, TALLY_WRONG_OFFSET, 1,
                       "the group of producer %u has offset %" PRId64
                       " instead of %" PRId64,
                       w, offsets[w], r->offsets[w]);
    r->before += r->count;
    r->count = 0;
}
