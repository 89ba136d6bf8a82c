/* SPDX-License-Identifier: Apache-2.0
 *
 * No checksum covers a batch's base offset, and in a compacted log any offset may follow.
 * Whichever bit of one flips, a reader gets each record or is told that it is missing. */
#include "storage/segment/damage.h"
#include "storage/segment/paths.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/storage/store/table_scene.h"

enum { BATCHES_MAX = 1000, BATCH_BYTES = 128, VALUE_BYTES = 55, BITS = 10 };

struct stored {
    struct batch list[BATCHES_MAX];
    int count;
};

/* Batches with records, read as a consumer does that asks again after an error. */
static void read_all(struct table *t, size_t max_bytes, struct stored *out)
{
    int errors = 0;

    out->count = 0;
    log_pass_gaps(t->log, true);
    for (int64_t at = 0; at < log_end(t->log);) {
        struct log_read r;
        struct batch b;

        scene_read(&t->scene, 0, at, INT64_MAX, max_bytes, &r);
        if (r.status != STATUS_OK || r.bytes == 0)
            ck_assert_int_lt(errors++, 3);
        for (size_t i = 0; i < r.slice_count; i++)
            for (size_t used = 0; used < r.slices[i].len; used += b.size) {
                const struct slice *s = &r.slices[i];

                ck_assert(
                    !batch_parse((struct bytes){s->data + used, s->len - used}, &b));
                at = batch_next_offset(&b);
                if (b.count > 0)
                    out->list[out->count++] = b;
            }
        log_read_release(&r);
        while (simdisk_pending(t->scene.sim) > 0)
            scene_turn(&t->scene);
    }
}

static bool is_in_gap(const struct table *t, int64_t offset)
{
    const struct damage *d = &t->log->segments[log_find_segment(t->log, offset)]->damage;

    for (uint32_t i = 0; i < d->gap_count; i++)
        if (d->gaps[i].from <= offset && offset < d->gaps[i].next)
            return true;
    return false;
}

/* Returns how many batches are missing. */
static int compare(struct table *t, size_t max_bytes, const struct stored *before)
{
    static struct stored now;
    int found = 0;

    read_all(t, max_bytes, &now);
    for (int i = 0; i < before->count; i++)
        if (found < now.count && now.list[found].crc == before->list[i].crc)
            found++;
        else
            ck_assert(is_in_gap(t, before->list[i].base_offset));
    ck_assert_int_eq(found, now.count);
    return before->count - found;
}

static void flip_and_restart(struct table *t, int64_t base, uint64_t position, int bit,
                             bool keeps_index)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];

    ck_assert_int_eq(scene_close(&t->scene), STATUS_OK);
    path_segment(path, &id, base);
    ck_assert(simdisk_flip(t->scene.sim, path, position + 7 - (unsigned)bit / 8,
                           (uint8_t)(1 << bit % 8)));
    path_index(path, &id, base);
    ck_assert(keeps_index || !disk_remove(t->scene.disk, path));
    ck_assert_int_eq(scene_open(&t->scene), STATUS_OK);
    t->log = scene_log(&t->scene, 0);
}

/* Batches end exactly where a piece of a read does. */
START_TEST(a_flipped_offset_costs_two_batches_at_most_and_is_reported)
{
    static struct stored before;
    struct table *t;
    int64_t base;
    uint64_t size;
    int worst = 0;

    thresholds_set("storage/store/read/log_read.c", "COLD_MIN", 64);
    t = table_open(1, 8192);
    t->scene.config.index_interval_bytes = 512;
    t->keys = 500;
    t->batch_records = 1;
    t->value_min = t->value_max = VALUE_BYTES;
    table_restart(t);
    /* With equal timestamps only the index tells a file's last batch from a later file's,
     * and so a flipped offset from a merge of those files. */
    for (; _i >= 2 && log_segment_count(t->log) < 6; t->scene.now.wall_ms++)
        table_append_batch(t);
    table_fill(t, 6);
    table_compact(t);
    read_all(t, 1, &before);
    ck_assert_uint_eq(before.list[0].size, BATCH_BYTES);
    base = t->log->segments[1]->base;
    size = t->log->segments[1]->size;
    ck_assert_uint_gt(size, DISK_ALIGN);
    for (uint64_t position = 0; position < size; position += BATCH_BYTES)
        for (int bit = 0; bit < BITS; bit++) {
            int missing;

            flip_and_restart(t, base, position, bit, _i < 2);
            missing = compare(t, _i % 2 == 0 ? 1 : 1 << 20, &before);
            worst = missing > worst ? missing : worst;
            flip_and_restart(t, base, position, bit, _i < 2);
        }
    ck_assert_int_eq(worst, 2);
    table_close(t);
    thresholds_draw(0);
}
END_TEST

/* 0: an earlier release's batch among records with timestamps. 1: among records without,
 * where its compaction leaves the same. 2: this release's batch there. */
START_TEST(a_stored_empty_batch_is_damage_unless_compaction_may_have_left_it)
{
    struct table *t = table_open(1, 8192);
    uint8_t data[BATCH_HEADER];
    struct batch b;

    if (_i == 0)
        table_append_batch(t);
    damage_fill(data, log_end(t->log), log_end(t->log) + 1, 1);
    ck_assert_int_eq(batch_parse((struct bytes){data, sizeof data}, &b), STATUS_OK);
    if (_i < 2)
        b.attributes = 0;
    ck_assert_int_eq(log_batch_follows(t->log, b.base_offset, &b), _i == 1);
    table_close(t);
}
END_TEST

START_TEST(a_batch_for_lost_records_is_not_served_from_memory)
{
    struct table *t = table_open(1, 1 << 20);
    uint8_t data[BATCH_HEADER];
    int64_t lost, from, next;
    struct log_read r;
    struct batch b;

    table_append_batch(t);
    lost = log_end(t->log);
    damage_fill(data, lost, lost + 5, 1);
    ck_assert_int_eq(batch_parse((struct bytes){data, sizeof data}, &b), STATUS_OK);
    log_append_replica(t->log, &b, data, t->scene.now.wall_ms);
    table_append_batch(t);
    scene_read(&t->scene, 0, 0, INT64_MAX, 1 << 20, &r);
    ck_assert_uint_eq(r.slice_count, 1);
    ck_assert(!batch_parse((struct bytes){r.slices[0].data, r.slices[0].len}, &b));
    ck_assert_uint_eq(r.bytes, b.size);
    log_read_release(&r);
    for (int second = 0; second < 15; second++) {
        scene_read(&t->scene, 0, lost + 1, INT64_MAX, 1 << 20, &r);
        ck_assert_int_eq(r.status, STATUS_CORRUPT);
        table_tick(t);
    }
    ck_assert_int_le(log_hot_offset(t->log), lost);
    ck_assert(log_first_gap(t->log, &from, &next));
    ck_assert(from == lost && next == lost + 5);
    log_pass_gaps(t->log, true);
    scene_read(&t->scene, 0, lost + 1, INT64_MAX, 1 << 20, &r);
    ck_assert_uint_gt(r.bytes, BATCH_HEADER);
    log_read_release(&r);
    table_close(t);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_batch_for_lost_records_is_not_served_from_memory);
    tcase_add_loop_test(tc, a_flipped_offset_costs_two_batches_at_most_and_is_reported, 0,
                        4);
    tcase_add_loop_test(
        tc, a_stored_empty_batch_is_damage_unless_compaction_may_have_left_it, 0, 3);
}
