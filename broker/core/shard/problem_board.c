/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/problem_board.h"

#include "proto/base/check.h"

#include <string.h>

enum {
    ROW_WORDS = sizeof(struct problem_board_row) / sizeof(uint64_t),
    READ_ATTEMPTS = 100000,
};
STATIC_CHECK(sizeof(struct problem_board_row) % sizeof(uint64_t) == 0);

void problem_board_write(struct problem_board *b, const struct problem_board_row *rows,
                         size_t count)
{
    CHECK(count <= PROBLEM_BOARD_ROWS);
    atomic_fetch_add(&b->version, 1);
    for (size_t i = 0; i < count; i++) {
        uint64_t words[ROW_WORDS];

        memcpy(words, &rows[i], sizeof words);
        for (size_t k = 0; k < ROW_WORDS; k++)
            atomic_store_explicit(&b->words[i][k], words[k], memory_order_release);
    }
    atomic_store(&b->count, count);
    atomic_fetch_add(&b->version, 1);
}

size_t problem_board_read(const struct problem_board *b,
                          struct problem_board_row rows[static PROBLEM_BOARD_ROWS])
{
    for (unsigned attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
        const uint64_t version = atomic_load(&b->version);
        const size_t count = version % 2 == 0 ? atomic_load(&b->count) : 0;

        for (size_t i = 0; i < count; i++) {
            uint64_t words[ROW_WORDS];

            for (size_t k = 0; k < ROW_WORDS; k++)
                words[k] = atomic_load_explicit(&b->words[i][k], memory_order_acquire);
            memcpy(&rows[i], words, sizeof words);
        }
        if (version % 2 == 0 && atomic_load(&b->version) == version)
            return count;
    }
    return 0;
}
