/* SPDX-License-Identifier: Apache-2.0
 *
 * Which records stay when a log is compacted, and when that is worth the work: tables for
 * what one would draw at the whiteboard. */
#include "storage/store/compaction/compact.h"
#include "storage/store/compaction/key_map.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS_BYTES = 1 << 20, NEVER = -1 };

static const struct key_map_secret secret = {1, 2};

static bool put(struct key_map *m, const char *key, int64_t offset)
{
    return key_map_put(m, bytes_of(key), (struct key_entry){.offset = offset});
}

static struct record record_at(int64_t offset, const char *key, const char *value)
{
    return (struct record){.offset = offset,
                           .key = key ? bytes_of(key) : (struct bytes){0},
                           .value = value ? bytes_of(value) : (struct bytes){0}};
}

START_TEST(the_newest_of_each_key_stays)
{
    static const struct {
        const char *story, *key, *value;
        int64_t offset;
        bool stays;
    } rows[] = {
        {"it has a newer one", "a", "1", 10, false},
        {"the one just before the newest", "a", "1", 59, false},
        {"it is the newest", "a", "1", 60, true},
        {"its key has not been written since", "old", "1", 10, true},
        {"too young to be judged", "a", "1", 100, true},
        {"a deletion with a newer record", "a", NULL, 10, false},
        {"a deletion that has done its work", "b", NULL, 10, false},
        {"an old key's deletion, also done", "old", NULL, 39, false},
        {"a deletion that others have not seen", "old", NULL, 40, true},
        {"an empty value is a value", "b", "", 10, true},
        {"an empty key is a key", "", "1", 10, true},
        {"no key, no place here", NULL, "1", 10, false},
        {"no key, too young to be judged", NULL, "1", 100, true},
    };
    struct key_map newest;
    const struct compact_rule rule = {.upto = 100, .buries = 40};

    key_map_init(&newest, 10, KEYS_BYTES, secret);
    ck_assert(put(&newest, "b", 10));
    ck_assert(put(&newest, "a", 50));
    ck_assert(put(&newest, "a", 60));
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct record r = record_at(rows[i].offset, rows[i].key, rows[i].value);
        const int64_t at = r.key.data != NULL ? key_map_get(&newest, r.key).offset : -1;

        ck_assert_msg(compact_keeps(&rule, &r, at) == rows[i].stays, "%s", rows[i].story);
    }
    key_map_release(&newest);
}
END_TEST

START_TEST(some_batches_stay_without_records)
{
    struct epochs epochs = {0};
    struct producers *producers = NULL;
    struct batch b = {.last_offset_delta = 9, .producer_id = -1, .base_sequence = -1};

    epochs_note(&epochs, 3, 0);
    epochs_note(&epochs, 4, 100);
    for (int i = 0; i < 7; i++) {
        const struct batch sent = {.base_offset = 200 + 10 * i,
                                   .last_offset_delta = 9,
                                   .producer_id = 8,
                                   .base_sequence = 10 * i};

        producers_record(&producers, &sent, 0);
    }
    b.base_offset = 50;
    ck_assert(!compact_needs(&b, &epochs, producers, 1000));
    ck_assert(compact_needs(&b, &epochs, producers, 60)); /* the file's last */
    b.base_offset = 100;
    ck_assert(compact_needs(&b, &epochs, producers, 1000)); /* the epoch's first */
    for (int i = 0; i < 7; i++) {
        b = (struct batch){.base_offset = 200 + 10 * i,
                           .last_offset_delta = 9,
                           .producer_id = 8,
                           .base_sequence = 10 * i};
        ck_assert_int_eq(compact_needs(&b, &epochs, producers, 1000), i >= 2);
    }
    producers_free(producers);
    epochs_release(&epochs);
}
END_TEST

START_TEST(neighbours_become_one_file)
{
    const int64_t far = INT64_C(1) << 32;
    const struct compact_segment s[] = {{0, 10, 50},  {10, 20, 30},     {20, 30, 20},
                                        {30, 40, 1},  {40, 50, 500},    {50, 60, 1},
                                        {60, far, 1}, {far, far + 5, 1}};

    ck_assert_uint_eq(compact_group(s, 8, 100), 3);
    ck_assert_uint_eq(compact_group(s, 2, 100), 2);
    ck_assert_uint_eq(compact_group(s + 3, 5, 100), 1);
    ck_assert_uint_eq(compact_group(s + 4, 4, 100), 1); /* too large even alone */
    ck_assert_uint_eq(compact_group(s + 5, 3, 100), 1); /* offsets count in 32 bits */
    ck_assert_uint_eq(compact_group(s + 7, 1, 100), 1);
}
END_TEST

START_TEST(work_is_done_when_it_is_worth_it)
{
    static const struct {
        const char *story;
        int64_t ppm, lag_ms;
        struct compact_bytes bytes;
        bool due;
    } rows[] = {
        {"nothing is dirty", 0, 10, {100, 0, NEVER}, false},
        {"half of it is dirty, and more is asked for",
         500000,
         INT64_MAX,
         {50, 50, 0},
         false},
        {"just over half of it", 500000, INT64_MAX, {50, 51, 0}, true},
        {"never cleaned", 999999, INT64_MAX, {0, 1, 0}, true},
        {"any dirt is too much", 0, INT64_MAX, {1000000, 1, 0}, true},
        {"little, and young", 500000, 100, {1000, 1, 901}, false},
        {"little, but for long", 500000, 100, {1000, 1, 900}, true},
        {"nobody knows for how long", 500000, 100, {1000, 1, NEVER}, true},
        {"time does not count", 500000, INT64_MAX, {1000, 1, NEVER}, false},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct log_config config = {.dirty_ppm_min = rows[i].ppm,
                                          .compaction_lag_ms_max = rows[i].lag_ms};

        ck_assert_msg(compact_is_due(&config, &rows[i].bytes, 1000) == rows[i].due, "%s",
                      rows[i].story);
    }
}
END_TEST

/* The life of a deletion at offset 30: cleaned past at 1000, kept for 100 at least. */
static int64_t buries_at(struct compacted *c, int64_t removable_end, int64_t wall_ms)
{
    compact_age(&(struct log_config){.delete_retention_ms = 100}, c, wall_ms);
    return compact_buries(c, removable_end);
}

START_TEST(deletions_outlive_what_they_delete)
{
    struct compacted c = {0};

    ck_assert_int_eq(buries_at(&c, INT64_MAX, 900), 0);
    compact_finished(&c, 50, 20, 1000);
    ck_assert_int_eq(c.clean_end, 50);
    ck_assert_int_eq(buries_at(&c, INT64_MAX, 1099), 0);
    /* Another run in between starts no new wait, and what it adds waits for the next one.
     */
    compact_finished(&c, 80, 20, 1050);
    ck_assert_int_eq(buries_at(&c, INT64_MAX, 1099), 0);
    ck_assert_int_eq(buries_at(&c, 20, 1100), 0); /* a replica has compacted less */
    ck_assert_int_eq(buries_at(&c, 21, 1100), 21);
    ck_assert_int_eq(buries_at(&c, 60, 1100), 50);
    compact_finished(&c, 90, 60, 1150);
    ck_assert_int_eq(buries_at(&c, INT64_MAX, 1199), 0);
    ck_assert_int_eq(buries_at(&c, INT64_MAX, 1200), 80);
    compact_finished(&c, 90, 85, 1200);
    ck_assert_int_eq(buries_at(&c, INT64_MAX, 1299), 0);
    ck_assert_int_eq(buries_at(&c, INT64_MAX, 1300), 90);
    compact_finished(&c, 95, INT64_MAX, 1300);
    ck_assert_int_eq(buries_at(&c, INT64_MAX, 1300), 0);
    ck_assert_int_eq(c.aged_end,
                     95); /* without tombstones it holds no other replica up */
    compact_finished(&c, 40, 40, 1400); /* damage was found */
    ck_assert_int_eq(c.aged_end, 40);
}
END_TEST

START_TEST(a_map_takes_what_it_has_room_for)
{
    struct key_map m;
    char key[16];
    size_t n = 0;

    key_map_init(&m, UINT64_MAX, 100000, secret);
    while (snprintf(key, sizeof key, "key %zu", n) > 0 && put(&m, key, (int64_t)n))
        n++;
    ck_assert_uint_eq(n, 100000 / 24);
    ck_assert(put(&m, "key 7", 10000)); /* it is there already */
    ck_assert_int_eq(key_map_get(&m, bytes_of("key 7")).offset, 10000);
    ck_assert_int_eq(key_map_get(&m, bytes_of("key 8")).offset, 8);
    ck_assert_int_eq(key_map_get(&m, bytes_of(key)).offset, -1);
    key_map_release(&m);

    key_map_init(&m, 0, 0, secret); /* one key always goes in: no run is for nothing */
    ck_assert(put(&m, "a", 1));
    ck_assert(!put(&m, "b", 2));
    ck_assert_int_eq(key_map_get(&m, bytes_of("b")).offset, -1);
    key_map_release(&m);
}
END_TEST

START_TEST(the_default_memory_holds_a_key_per_24_bytes)
{
    enum { BYTES = 64 * 1024 * 1024 };
    struct key_map m;
    uint32_t n = 0, found = 0;
    const struct bytes key = {(const uint8_t *)&n, sizeof n};

    key_map_init(&m, UINT64_MAX, BYTES, secret);
    while (key_map_put(&m, key, (struct key_entry){.offset = n}))
        n++;
    ck_assert_uint_eq(n, BYTES / 24);
    ck_assert_uint_le(m.capacity * 20, BYTES);
    for (n = 0; n < 100000; n++)
        found += key_map_get(&m, key).offset == n;
    ck_assert_uint_eq(found, 100000);
    key_map_release(&m);
}
END_TEST

START_TEST(a_map_spans_31_bits_of_offsets)
{
    const int64_t base = INT64_C(5) << 32, last = base + INT32_MAX - 1;
    struct key_map m;
    struct key_entry e;

    key_map_init(&m, 10, KEYS_BYTES, secret);
    ck_assert(put(&m, "a", base));
    ck_assert(key_map_put(&m, bytes_of("b"), (struct key_entry){last, true, 77}));
    ck_assert(!put(&m, "a", last + 1));
    ck_assert_int_eq(key_map_get(&m, bytes_of("a")).offset, base);
    e = key_map_get(&m, bytes_of("b"));
    ck_assert(e.offset == last && e.is_tombstone && e.witness == 77);
    key_map_release(&m);
}
END_TEST

START_TEST(the_hash_depends_on_both_halves_of_the_secret)
{
    struct key_map m;

    key_map_init(&m, 10, KEYS_BYTES, secret);
    ck_assert(put(&m, "a", 5));
    m.secret = (struct key_map_secret){secret.k0 + 1, secret.k1};
    ck_assert_int_eq(key_map_get(&m, bytes_of("a")).offset, -1);
    m.secret = (struct key_map_secret){secret.k0, secret.k1 + 1};
    ck_assert_int_eq(key_map_get(&m, bytes_of("a")).offset, -1);
    key_map_release(&m);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_newest_of_each_key_stays);
    tcase_add_test(tc, some_batches_stay_without_records);
    tcase_add_test(tc, neighbours_become_one_file);
    tcase_add_test(tc, work_is_done_when_it_is_worth_it);
    tcase_add_test(tc, deletions_outlive_what_they_delete);
    tcase_add_test(tc, a_map_takes_what_it_has_room_for);
    tcase_add_test(tc, the_default_memory_holds_a_key_per_24_bytes);
    tcase_add_test(tc, a_map_spans_31_bits_of_offsets);
    tcase_add_test(tc, the_hash_depends_on_both_halves_of_the_secret);
}
