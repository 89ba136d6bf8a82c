/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/suite.h"
#include "tools/leat/backup/spool.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { LARGE = SPOOL_MEMORY_BYTES / 3, ENTRIES = 8 };

static uint8_t data[LARGE];

/* Small ones would still fit into the memory after a large one has not. */
static size_t entry_len(uint32_t n)
{
    return n % 2 == 0 ? LARGE : n;
}

static void add_entries(struct spool *s, uint32_t count)
{
    for (uint32_t n = 0; n < count; n++) {
        memset(data, (int)n, entry_len(n));
        spool_add(s, (struct spool_entry){n, 7, entry_len(n), data});
    }
}

START_TEST(entries_return_in_order_from_memory_and_file)
{
    struct spool s = {0};
    struct spool_entry e;

    add_entries(&s, ENTRIES);
    for (uint32_t n = 0; n < ENTRIES; n++) {
        ck_assert(spool_next(&s, &e));
        ck_assert(e.topic == n && e.partition == 7 && e.len == entry_len(n));
        ck_assert(e.data[0] == n && e.data[e.len - 1] == n);
    }
    ck_assert(!spool_next(&s, &e) && s.error == 0);
    spool_release(&s);
}
END_TEST

START_TEST(a_file_is_needed_only_beyond_the_memory)
{
    struct spool s = {0};
    struct spool_entry e;

    setenv("TMPDIR", "/dev/null", 1);
    add_entries(&s, 4);
    ck_assert_int_eq(s.error, 0);
    add_entries(&s, 1);
    unsetenv("TMPDIR");
    ck_assert_int_eq(s.error, ENOTDIR);
    ck_assert(!spool_next(&s, &e));
    spool_release(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, entries_return_in_order_from_memory_and_file);
    tcase_add_test(tc, a_file_is_needed_only_beyond_the_memory);
}
