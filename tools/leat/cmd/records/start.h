/* SPDX-License-Identifier: Apache-2.0
 *
 * Where a reader without a group begins in each partition, and where the partitions ended
 * when it began: what -O and -e of leat consume mean. */
#pragma once

#include "tools/leat/cli/session.h"

/* For read_end.h. */
struct start_progress {
    int64_t next;          /* the offset after those that were seen */
    int64_t first_missing; /* without a record, since the end was looked up; -1: none */
    unsigned end_moves;
};

struct start {
    leat_offset *from; /* one row per partition, `offset` resolved */
    leat_offset *ends; /* looked up only for -e, or if -O is a number */
    struct start_progress *progress;
    size_t count;
    unsigned flags;         /* of leat_offsets_list_with */
    leat_reply *partitions; /* the topic names live here */
};

/* Look up the partitions of the command's topics and resolve -O for each. Prints its own
 * errors. */
int start_resolve(struct invocation *i, bool read_committed, struct start *s);
/* The same partitions, each from the group's offset. `ends` are not looked up. */
int start_at_committed(struct invocation *i, struct start *s);
void start_release(struct start *s);

/* -O as auto.offset.reset has it, for groups: "earliest", "latest", "@ms"; NULL (with a
 * message) if it is none of these. The text is static or the argument. */
const char *start_as_reset(const struct invocation *i);
