/* SPDX-License-Identifier: Apache-2.0
 *
 * Records whose bytes look like journal groups, and journal files as releases up to 0.8.0
 * wrote them: without a salt, and with generations counted from 1. */
#include "storage/journal/journal_format.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/journal/journal_scene.h"
#include "tests/unit/storage/store/store_scene.h"

#include <stdio.h>
#include <string.h>

enum { BLOCKS = 64, FILE_BYTES = BLOCKS * DISK_ALIGN, GENERATION = 5 };

static const char first_file[] = "journal/00000000.journal";
static struct journal_scene scene;
static _Alignas(DISK_ALIGN) uint8_t image[FILE_BYTES];

static void forged_begin(void)
{
    struct disk_op make = {.kind = DISK_MAKE_DIR, .path = "journal"};

    journal_scene_begin(&scene, &(struct simdisk_options){.seed = 1});
    ck_assert_int_eq(disk_call(scene.disk, &make), STATUS_OK);
    memset(image, 0, sizeof image);
}

static uint8_t *image_block(size_t block)
{
    return image + block * DISK_ALIGN;
}

/* Seals what stands in `blocks` blocks as a group without frames. Returns its crc. */
static uint32_t image_group(size_t block, uint32_t blocks, struct journal_group_header h)
{
    h.length = blocks * DISK_ALIGN;
    journal_group_seal(image_block(block), &h);
    return h.crc;
}

/* A group that was written when all before it were durable. */
static struct journal_group_header group_of(uint64_t generation, journal_seq sequence)
{
    return (struct journal_group_header){
        .generation = generation, .sequence = sequence, .durable = sequence - 1};
}

static void image_save(unsigned number, uint64_t generation, uint64_t salt)
{
    char path[64];

    journal_file_header_write(image,
                              &(struct journal_file_header){
                                  .epoch = 9, .generation = generation, .salt = salt});
    snprintf(path, sizeof path, "journal/%08x.journal", number);
    ck_assert_int_eq(disk_replace(scene.disk, "journal", path, image, sizeof image),
                     STATUS_OK);
}

static void expect_replay(enum status status, uint64_t groups, bool torn)
{
    const struct journal_found found = journal_scene_replay(&scene);

    ck_assert_msg(found.status == status, "%s: %s", status_name(found.status), found.why);
    ck_assert_uint_eq(found.result.groups, groups);
    ck_assert_int_eq(found.result.torn, torn);
    journal_scene_end(&scene);
}

START_TEST(payload_inside_an_old_group_is_skipped)
{
    forged_begin();
    image_group(4, 1, group_of(GENERATION, 2));
    image_group(1, 10, group_of(GENERATION - 1, 1));
    image_save(0, GENERATION, 0);
    expect_replay(STATUS_OK, 0, false);
}
END_TEST

/* The header of the old group around it was overwritten. */
START_TEST(payload_with_an_impossible_sequence_is_ignored)
{
    forged_begin();
    image_group(1, 1, group_of(GENERATION, 1));
    image_group(4, 1, group_of(GENERATION, 5));
    image_save(0, GENERATION, 0);
    expect_replay(STATUS_OK, 1, false);
}
END_TEST

/* The file was retired or made ready, and never written to. */
START_TEST(payload_behind_an_old_group_proves_no_damage)
{
    forged_begin();
    image_group(1, 2, group_of(GENERATION - 1, 1));
    image_group(6, 1, group_of(GENERATION, 2));
    image_save(0, GENERATION, 0);
    expect_replay(STATUS_OK, 0, true);
}
END_TEST

START_TEST(damage_in_a_file_of_an_older_release_is_reported)
{
    forged_begin();
    image_group(1, 1, group_of(GENERATION, 1));
    image_group(4, 1, group_of(GENERATION, 4));
    image_save(0, GENERATION, 0);
    expect_replay(STATUS_CORRUPT, 1, false);
}
END_TEST

START_TEST(missing_file_of_an_older_release_is_reported)
{
    forged_begin();
    image_group(1, 1, group_of(GENERATION, 1));
    image_save(0, GENERATION, 0);
    image_group(1, 1, group_of(GENERATION + 2, 5000));
    image_save(2, GENERATION + 2, 0);
    expect_replay(STATUS_CORRUPT, 1, false);
}
END_TEST

/* Old headers whose checksums fail hide nothing, however many there are. */
START_TEST(false_old_groups_do_not_hide_damage)
{
    forged_begin();
    for (uint32_t block = 1; block < BLOCKS - 1; block++)
        image_group(block, BLOCKS - block, group_of(GENERATION - 1, 1));
    image_group(BLOCKS - 1, 1, group_of(GENERATION, 2));
    image_save(0, GENERATION, 0);
    expect_replay(STATUS_CORRUPT, 0, false);
}
END_TEST

/* Everything else is right: generation, sequence and chain. */
START_TEST(group_without_the_salt_is_neither_replayed_nor_evidence)
{
    struct journal_group_header h = group_of(GENERATION, 1);
    uint32_t chain;

    forged_begin();
    h.salt = 77;
    chain = image_group(1, 1, h);
    h = group_of(GENERATION, 2 + (journal_seq)_i);
    h.previous = chain;
    h.salt = 78;
    image_group(2 + (size_t)_i, 1, h);
    image_save(0, GENERATION, 77);
    /* In the place of the next group it cannot be told from one whose salt is damaged. */
    expect_replay(STATUS_OK, 1, _i == 0);
}
END_TEST

START_TEST(more_files_than_any_setting_allows_are_read)
{
    forged_begin();
    for (unsigned n = 0; n < 1100; n++) {
        char path[64];

        journal_file_header_write(image, &(struct journal_file_header){9, n + 1, 0, 0});
        snprintf(path, sizeof path, "journal/%08x.journal", n);
        ck_assert_int_eq(disk_replace(scene.disk, "journal", path, image, DISK_ALIGN),
                         STATUS_OK);
    }
    image_group(1, 1, group_of(5000, 1));
    image_save(5000, 5000, 0);
    expect_replay(STATUS_OK, 1, false);
}
END_TEST

/* Both copies of the older file's header are lost. Its group counts unless the newer file
 * begins with the oldest group that was not released. */
START_TEST(file_without_a_header_matters_only_if_its_groups_do)
{
    forged_begin();
    image_group(1, 1, group_of(GENERATION, 1));
    ck_assert_int_eq(disk_replace(scene.disk, "journal", first_file, image, sizeof image),
                     STATUS_OK);
    image_group(1, 1, group_of(GENERATION + 1, 1 + (journal_seq)_i));
    image_save(1, GENERATION + 1, 0);
    expect_replay(_i ? STATUS_CORRUPT : STATUS_OK, _i ? 0 : 1, false);
}
END_TEST

START_TEST(missing_first_file_is_reported)
{
    forged_begin();
    image_group(1, 1, group_of(GENERATION, 7));
    image_save(1, GENERATION, 0);
    expect_replay(STATUS_CORRUPT, 0, false);
}
END_TEST

static struct journal_file_header header_of(const char *path, uint32_t version)
{
    struct journal_file_header h;
    uint64_t length;
    const uint8_t *data = simdisk_peek(scene.sim, path, &length);

    ck_assert_ptr_nonnull(data);
    ck_assert(journal_file_header_read(data, &h));
    ck_assert_uint_eq(journal_file_header_version(data), version);
    return h;
}

static struct journal_file_header header_after_boot(uint64_t seed, uint32_t version)
{
    scene.options.seed = seed;
    ck_assert_int_eq(journal_scene_boot(&scene), STATUS_OK);
    journal_close(scene.journal);
    return header_of(first_file, version);
}

START_TEST(generations_depend_on_the_seed_in_every_format)
{
    uint64_t generations[2];

    for (uint64_t seed = 0; seed < 2; seed++) {
        forged_begin();
        image_save(0, GENERATION, 0);
        generations[seed] = header_after_boot(seed, 1).generation;
        ck_assert_uint_ge(generations[seed], JOURNAL_GENERATION_RANDOM);
        ck_assert_uint_gt(header_after_boot(seed, 1).generation, generations[seed] + 1);
        journal_scene_end(&scene);
    }
    ck_assert_uint_ne(generations[0], generations[1]);
}
END_TEST

START_TEST(generation_of_a_file_without_a_header_is_not_used_again)
{
    const uint64_t generation = 100 * JOURNAL_GENERATION_RANDOM;

    forged_begin();
    image_group(1, 1, group_of(generation, 1));
    ck_assert_int_eq(disk_replace(scene.disk, "journal", first_file, image, sizeof image),
                     STATUS_OK);
    ck_assert_uint_gt(header_after_boot(1, 1).generation, generation);
    journal_scene_end(&scene);
}
END_TEST

static const struct disk_verbs *whole_verbs;

static void submit_empty_read(struct disk *d, struct disk_op *op)
{
    if (op->kind == DISK_READ)
        op->offset = FILE_BYTES;
    whole_verbs->submit(d, op);
}

/* The disk returns fewer bytes than the file has. */
START_TEST(short_read_is_not_an_empty_journal)
{
    struct disk_verbs verbs;

    forged_begin();
    image_group(1, 1, group_of(GENERATION, 1));
    image_save(0, GENERATION, 0);
    whole_verbs = scene.disk->verbs;
    verbs = *whole_verbs;
    verbs.submit = submit_empty_read;
    scene.disk->verbs = &verbs;
    ck_assert_int_eq(journal_scene_replay(&scene).status, STATUS_IO);
    ck_assert_int_eq(journal_scene_boot(&scene), STATUS_IO);
    scene.disk->verbs = whole_verbs;
    expect_replay(STATUS_OK, 1, false);
}
END_TEST

/* A journal that is half salted is read as one. */
START_TEST(salts_begin_with_the_next_file_and_differ)
{
    struct journal_found found;

    forged_begin();
    ck_assert_int_eq(journal_scene_boot(&scene), STATUS_OK);
    journal_use_salts(scene.journal);
    while (journal_has_room(scene.journal)) {
        journal_scene_append(&scene, NULL);
        journal_scene_settle(&scene);
    }
    journal_close(scene.journal);
    ck_assert_uint_eq(header_of(first_file, 1).salt, 0);
    ck_assert_uint_ne(header_of("journal/00000001.journal", 2).salt,
                      header_of("journal/00000002.journal", 2).salt);
    found = journal_scene_replay(&scene);
    ck_assert_int_eq(found.status, STATUS_OK);
    ck_assert_int_eq(found.first, 0);
    ck_assert_int_eq(found.next, scene.appended);
    journal_scene_end(&scene);
}
END_TEST

/* Of the store's first journal file, after enough appends to use every file. */
static uint32_t version_after_appends(struct scene *s)
{
    uint64_t length;

    for (int n = 0; n < 3000; n++) {
        scene_append(s, 0, 1, 10);
        scene_settle(s);
    }
    return journal_file_header_version(
        simdisk_peek(s->sim, "journal-0/00000000.journal", &length));
}

START_TEST(store_writes_salts_from_format_3_on)
{
    struct scene s;

    scene_begin(&s, 1);
    store_raise_format(s.store, 2);
    ck_assert_uint_eq(version_after_appends(&s), 1);
    store_raise_format(s.store, 3);
    ck_assert_uint_eq(version_after_appends(&s), 2);
    s.options.format = 3;
    scene_crash(&s, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    ck_assert_uint_eq(version_after_appends(&s), 2);
    scene_end(&s);
}
END_TEST

/* The header of a file with old groups was being written when the power went. */
START_TEST(ruined_header_sector_does_not_prevent_the_start)
{
    forged_begin();
    image_group(1, 1, group_of(GENERATION - 1, 1));
    image_save(0, GENERATION, 0);
    for (uint64_t at = 0; at < 512; at++)
        ck_assert(simdisk_flip(scene.sim, first_file, (uint64_t)_i * 512 + at, 0x5a));
    expect_replay(STATUS_OK, 0, false);
}
END_TEST

/* No record can imitate a group of this file, so the later group is genuine. */
START_TEST(old_group_hides_no_damage_in_a_file_with_a_random_generation)
{
    const uint64_t generation = JOURNAL_GENERATION_RANDOM + GENERATION;

    forged_begin();
    image_group(1, 1, group_of(generation, 1));
    image_group(2, 2, group_of(generation - 1, 1));
    image_group(4, 1, group_of(generation, 3));
    image_save(0, generation, 0);
    expect_replay(STATUS_CORRUPT, 1, false);
}
END_TEST

/* The group is longer than the first read of its file. */
START_TEST(failed_read_hides_no_group_in_a_file_without_a_header)
{
    bool is_reached = true;

    forged_begin();
    image_group(1, BLOCKS / 2, group_of(GENERATION, 1));
    ck_assert_int_eq(disk_replace(scene.disk, "journal", first_file, image, sizeof image),
                     STATUS_OK);
    for (uint64_t op = 0; is_reached; op++) {
        const uint64_t at = simdisk_ops(scene.sim) + op;

        simdisk_fail_at(scene.sim, at, STATUS_IO);
        ck_assert_int_ne(journal_scene_replay(&scene).status, STATUS_OK);
        is_reached = simdisk_ops(scene.sim) > at;
    }
    journal_scene_end(&scene);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, payload_inside_an_old_group_is_skipped);
    tcase_add_test(tc, payload_with_an_impossible_sequence_is_ignored);
    tcase_add_test(tc, payload_behind_an_old_group_proves_no_damage);
    tcase_add_test(tc, damage_in_a_file_of_an_older_release_is_reported);
    tcase_add_test(tc, missing_file_of_an_older_release_is_reported);
    tcase_add_test(tc, false_old_groups_do_not_hide_damage);
    tcase_add_loop_test(tc, group_without_the_salt_is_neither_replayed_nor_evidence, 0,
                        2);
    tcase_add_test(tc, more_files_than_any_setting_allows_are_read);
    tcase_add_test(tc, generations_depend_on_the_seed_in_every_format);
    tcase_add_loop_test(tc, file_without_a_header_matters_only_if_its_groups_do, 0, 2);
    tcase_add_test(tc, missing_first_file_is_reported);
    tcase_add_test(tc, generation_of_a_file_without_a_header_is_not_used_again);
    tcase_add_test(tc, short_read_is_not_an_empty_journal);
    tcase_add_test(tc, store_writes_salts_from_format_3_on);
    tcase_add_test(tc, salts_begin_with_the_next_file_and_differ);
    tcase_add_loop_test(tc, ruined_header_sector_does_not_prevent_the_start, 0, 8);
    tcase_add_test(tc, old_group_hides_no_damage_in_a_file_with_a_random_generation);
    tcase_add_test(tc, failed_read_hides_no_group_in_a_file_without_a_header);
}
