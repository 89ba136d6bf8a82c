/* SPDX-License-Identifier: Apache-2.0
 *
 * The outcomes of transactions, for records that were read with read_uncommitted. Such a
 * fetch does not list aborted transactions, so their offsets are fetched again with
 * read_committed. */
#pragma once

#include "proto/base/bytes.h"
#include "tools/leat/cli/command.h"

#include "leat/leat.h"

enum outcome {
    OUTCOME_COMMITTED,
    OUTCOME_ABORTED,
    OUTCOME_OPEN,
    OUTCOME_UNKNOWN,
    OUTCOMES
};

/* Zero but for `i`. It keeps the last answer. */
struct outcome_lookup {
    struct invocation *i;
    char topic[256];
    int32_t partition;
    int64_t from, to;
    enum outcome rest;     /* of the offsets in that range that are not in `aborted` */
    struct writer aborted; /* pairs of int64_t: from, to */
};

/* For a record that a transaction wrote, in a batch that ends with the offset `last`.
 * OPEN also if it lies behind another open transaction. */
enum outcome outcome_lookup_find(struct outcome_lookup *l, const leat_record *record,
                                 int64_t last);
void outcome_lookup_release(struct outcome_lookup *l);
