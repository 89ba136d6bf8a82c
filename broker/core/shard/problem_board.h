/* SPDX-License-Identifier: Apache-2.0
 *
 * A shard's first problems, where the thread that serves /metrics can read them without
 * a lock: a sequence lock over atomic words. One thread writes, any thread reads. Zeroed
 * it is empty. */
#pragma once

#include "broker/core/shard/problems.h"

#include <stdatomic.h>

enum { PROBLEM_BOARD_ROWS = 64 };

struct problem_board_row {
    int64_t since_ms; /* wall */
    int32_t kind;     /* enum problem_kind */
    int32_t node_id;  /* as in struct problem */
    char place[PROBLEM_PLACE];
};

struct problem_board {
    _Atomic uint64_t version; /* odd during a write */
    _Atomic size_t count;
    _Atomic uint64_t
        words[PROBLEM_BOARD_ROWS][sizeof(struct problem_board_row) / sizeof(uint64_t)];
};

void problem_board_write(struct problem_board *b, const struct problem_board_row *rows,
                         size_t count);
/* Returns the number of rows; 0 also if each of a bounded number of attempts overlapped
 * with a write. */
size_t problem_board_read(const struct problem_board *b,
                          struct problem_board_row rows[static PROBLEM_BOARD_ROWS]);
