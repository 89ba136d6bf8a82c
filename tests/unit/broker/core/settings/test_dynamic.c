/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings that change while the broker runs, on a disk that forgets: whatever moment the
 * machine goes down at, what was acknowledged is there afterwards, and the file is the
 * one before or the one after, never a mixture. */
#include "broker/core/settings/dynamic.h"

#include "proto/base/check.h"
#include "tests/support/simdisk.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct wish {
    struct dynamic_change change;
    int64_t value;
    bool answered;
    enum status status;
};

static enum status apply(struct dynamic_change *c, struct config *config)
{
    struct wish *w = container_of(c, struct wish, change);
    char text[32], why[160];

    snprintf(text, sizeof text, "%d", (int)w->value);
    return config_set(config, bytes_of("topics.max"), text, CONFIG_FROM_DYNAMIC, why);
}

static void on_done(struct dynamic_change *c, enum status status)
{
    struct wish *w = container_of(c, struct wish, change);

    w->answered = true;
    w->status = status;
}

static int64_t in_force(struct simdisk *disk)
{
    struct config config;
    struct dynamic *d;
    char why[256];
    int64_t value;

    config_init(&config);
    ck_assert_msg(!dynamic_open(&d, simdisk_disk(disk), &config, why), "%s", why);
    value = config_number(&config, CONFIG_TOPICS_MAX);
    dynamic_close(d);
    config_release(&config);
    return value;
}

/* Change the setting three times; returns the last value that was acknowledged. */
static int64_t change_thrice(struct simdisk *disk)
{
    struct wish wishes[3];
    struct config config;
    struct dynamic *d;
    char why[256];
    int64_t acknowledged;

    config_init(&config);
    if (dynamic_open(&d, simdisk_disk(disk), &config, why)) {
        config_release(&config);
        return 0;
    }
    acknowledged = config_number(&config, CONFIG_TOPICS_MAX);
    for (int i = 0; i < 3; i++) {
        wishes[i] = (struct wish){{.apply = apply, .done = on_done}, .value = i + 1};
        dynamic_submit(d, &wishes[i].change);
        while (!wishes[i].answered) {
            dynamic_turn(d);
            disk_poll(simdisk_disk(disk), false);
        }
        if (!wishes[i].status)
            acknowledged = wishes[i].value;
        ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), acknowledged);
    }
    dynamic_close(d);
    config_release(&config);
    return acknowledged;
}

START_TEST(acknowledged_change_survives_any_crash)
{
    uint64_t ops;
    struct simdisk *disk = simdisk_new(&(struct simdisk_options){.seed = 1});

    ck_assert_int_eq(change_thrice(disk), 3);
    ops = simdisk_ops(disk);
    simdisk_free(disk);
    ck_assert_uint_gt(ops, 20);
    for (uint64_t op = 0; op < ops; op++) {
        for (int moment = SIMDISK_BEFORE; moment <= SIMDISK_AFTER; moment++) {
            int64_t acknowledged, found;

            disk = simdisk_new(&(struct simdisk_options){.seed = op});
            simdisk_die_at(disk, op, (enum simdisk_moment)moment);
            acknowledged = change_thrice(disk);
            simdisk_crash(disk, SIMDISK_POWER);
            found = in_force(disk);
            if (acknowledged == 0 || acknowledged == 10000)
                ck_assert(found == 10000 || found <= 3);
            else
                ck_assert_int_ge(found, acknowledged);
            ck_assert(found == 10000 || (found >= 1 && found <= 3));
            simdisk_free(disk);
        }
    }
}
END_TEST

START_TEST(change_that_was_not_kept_is_not_made)
{
    static const enum disk_kind kinds[] = {DISK_OPEN, DISK_WRITE, DISK_SYNC, DISK_CLOSE,
                                           DISK_RENAME};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        struct simdisk *disk = simdisk_new(&(struct simdisk_options){.seed = i});
        struct wish wish = {{.apply = apply, .done = on_done}, .value = 7};
        struct config config;
        struct dynamic *d;
        char why[256];

        config_init(&config);
        ck_assert(!dynamic_open(&d, simdisk_disk(disk), &config, why));
        simdisk_fail(disk, kinds[i], 1, STATUS_NO_SPACE);
        dynamic_submit(d, &wish.change);
        while (!wish.answered) {
            dynamic_turn(d);
            disk_poll(simdisk_disk(disk), false);
        }
        ck_assert_int_eq(wish.status, STATUS_NO_SPACE);
        ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 10000);
        dynamic_close(d);
        config_release(&config);
        ck_assert_int_eq(change_thrice(disk), 3); /* and the next one works */
        simdisk_free(disk);
    }
}
END_TEST

START_TEST(damaged_file_is_told_with_its_line)
{
    static const char text[] = "topics.max = many\n";
    struct simdisk *disk = simdisk_new(&(struct simdisk_options){.seed = 3});
    struct config config;
    struct dynamic *d;
    char why[256];

    ck_assert(
        !disk_replace(simdisk_disk(disk), ".", "dynamic.conf", text, sizeof text - 1));
    config_init(&config);
    ck_assert(dynamic_open(&d, simdisk_disk(disk), &config, why) ==
              STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "dynamic.conf: line 1: topics.max: 'many' is not a valid int: "
                          "use 1 .. 1000000");
    config_release(&config);
    simdisk_free(disk);
}
END_TEST

static enum status apply_long_text(struct dynamic_change *c, struct config *config)
{
    const size_t len = (size_t)container_of(c, struct wish, change)->value;
    char *text = calloc(1, len + 1), why[160];
    enum status st;

    memset(text, 'a', len);
    st = config_set(config, bytes_of("advertise"), text, CONFIG_FROM_DYNAMIC, why);
    free(text);
    return st;
}

/* The releases read 1 MiB, and write any size. */
START_TEST(a_file_above_1_mib_is_read_but_not_written)
{
    struct simdisk *sim = simdisk_new(&(struct simdisk_options){.seed = 1});
    struct wish w = {{.apply = apply_long_text, .done = on_done}, .value = 1024 * 1024};
    struct writer text = writer_growing();
    struct config config;
    struct dynamic *d;
    char why[256];

    config_init(&config);
    ck_assert(!dynamic_open(&d, simdisk_disk(sim), &config, why));
    dynamic_submit(d, &w.change);
    dynamic_turn(d);
    ck_assert_int_eq(w.status, STATUS_TOO_MANY);
    dynamic_close(d);
    config_release(&config);
    memset(write_reserve(&text, 1024 * 1024), '\n', 1024 * 1024);
    write_text(&text, "topics.max = 7\n");
    ck_assert(!disk_replace(simdisk_disk(sim), ".", "dynamic.conf", text.data, text.len));
    ck_assert_int_eq(in_force(sim), 7);
    writer_release(&text);
    simdisk_free(sim);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_file_above_1_mib_is_read_but_not_written);
    tcase_add_test(tc, acknowledged_change_survives_any_crash);
    tcase_add_test(tc, change_that_was_not_kept_is_not_made);
    tcase_add_test(tc, damaged_file_is_told_with_its_line);
}
