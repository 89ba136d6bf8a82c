/* SPDX-License-Identifier: Apache-2.0
 *
 * A store and its logs: many of them, deleted ones, a full disk, another number of shards
 * after a crash. */
#include "proto/base/memory.h"
#include "storage/store/flush/checkpoint.h"
#include "storage/segment/paths.h"
#include "tests/unit/storage/store/store_scene.h"
#include "tests/support/suite.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint64_t listed(struct scene *s)
{
    struct log_id *ids;
    size_t count;

    ck_assert_int_eq(store_list(s->disk, &ids, &count), STATUS_OK);
    free(ids);
    return count;
}

START_TEST(logs_are_there_after_a_restart)
{
    struct scene s;
    struct store_recovery recovery;
    struct log *log;
    char why[256];

    scene_begin(&s, 1);
    for (unsigned n = 0; n < SCENE_LOGS; n++)
        for (unsigned i = 0; i <= n; i++)
            scene_append(&s, n, 1, 100);
    scene_settle(&s);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    ck_assert_int_eq(store_recover(s.disk, &recovery, why), STATUS_OK);
    /* A clean close leaves nothing to repeat. */
    ck_assert_uint_eq(recovery.frames, 0);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    for (unsigned n = 0; n < SCENE_LOGS; n++)
        scene_verify(&s, n);
    ck_assert_uint_eq(listed(&s), SCENE_LOGS);
    ck_assert_int_eq(
        store_log_open(s.store, (struct log_id){.partition = 99}, &s.config, false, &log),
        STATUS_NOT_FOUND);
    scene_end(&s);
}
END_TEST

/* An empty log is a log. */
START_TEST(empty_logs_are_kept)
{
    struct scene s;

    scene_begin(&s, 2);
    scene_log(&s, 3);
    scene_restart(&s);
    ck_assert_ptr_nonnull(s.logs[3].log);
    ck_assert_int_eq(log_end(s.logs[3].log), 0);
    scene_end(&s);
}
END_TEST

START_TEST(many_logs_share_one_store)
{
    enum { LOGS = 1500 };
    struct scene s;
    static struct log *logs[LOGS];
    struct log_id id = {.topic = {7}};
    struct store_stats stats;

    scene_begin(&s, 3);
    scene_append(&s, 0, 1, 1000);
    for (int round = 0; round < 2; round++) {
        for (id.partition = 0; id.partition < LOGS; id.partition++)
            ck_assert_int_eq(
                store_log_open(s.store, id, &s.config, round == 0, &logs[id.partition]),
                STATUS_OK);
        scene_restart(&s);
    }
    store_stats(s.store, &stats);
    ck_assert_uint_eq(stats.logs, 1);
    ck_assert_uint_eq(listed(&s), LOGS + 1);
    scene_end(&s);
}
END_TEST

/* A deleted log is gone at once and for good; one of the same id begins empty. */
START_TEST(deleted_logs_stay_away)
{
    struct scene s;

    scene_begin(&s, 4);
    for (int i = 0; i < 50; i++) {
        scene_append(&s, 0, 1, 3000);
        scene_append(&s, 1, 1, 3000);
    }
    scene_flush(&s);
    scene_delete(&s, 0);
    scene_flush(&s);
    ck_assert_uint_eq(listed(&s), 1);
    s.logs[0].deleted = false;
    scene_append(&s, 0, 1, 10);
    scene_restart(&s);
    ck_assert_int_eq(log_end(s.logs[0].log), 1);
    scene_verify(&s, 0);
    scene_verify(&s, 1);
    scene_delete(&s, 1);
    scene_restart(&s);
    ck_assert_ptr_null(s.logs[1].log);
    scene_end(&s);
}
END_TEST

/* Topics come and go for months: what is gone is in no checkpoint. */
START_TEST(deleted_logs_are_forgotten)
{
    struct log_id id = {.topic = {9}};
    struct scene s;
    struct log *log;
    uint64_t length;

    scene_begin(&s, 8);
    scene_append(&s, 0, 1, 10);
    scene_restart(&s);
    for (; id.partition < 100; id.partition++) {
        ck_assert_int_eq(store_log_open(s.store, id, &s.config, true, &log), STATUS_OK);
        store_log_delete(s.store, log);
    }
    scene_delete(&s, 0); /* the last recovery knew this one */
    scene_append(&s, 1, 1, 10);
    for (int i = 0; i < 5; i++)
        scene_flush(&s);
    ck_assert_ptr_nonnull(simdisk_peek(s.sim, "checkpoint-0", &length));
    ck_assert_uint_lt(length, 300);
    scene_crash(&s, SIMDISK_POWER);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    ck_assert_ptr_null(s.logs[0].log);
    scene_verify(&s, 1);
    ck_assert_uint_eq(listed(&s), 1);
    scene_end(&s);
}
END_TEST

/* For a while no file can be opened, or nothing be made: nothing fails, and all goes on
 * afterwards. */
START_TEST(what_runs_short_for_a_while_is_waited_for)
{
    static const enum disk_kind kinds[] = {DISK_OPEN, DISK_MAKE_DIR, DISK_ALLOCATE};

    for (unsigned k = 0; k < 3; k++) {
        struct scene s;

        scene_begin(&s, 9 + k);
        simdisk_fail(s.sim, kinds[k], 200, k == 0 ? STATUS_NO_FILES : STATUS_NO_MEMORY);
        for (unsigned n = 0; n < SCENE_LOGS; n++)
            scene_append(&s, n, 1, 3000);
        scene_flush(&s);
        ck_assert_uint_eq(s.failures, 0);
        scene_restart(&s);
        for (unsigned n = 0; n < SCENE_LOGS; n++)
            scene_verify(&s, n);
        scene_end(&s);
    }
}
END_TEST

/* Deleted and made again within one turn, with everything still in flight. */
START_TEST(deleted_and_made_again_at_once)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct scene s;

        scene_begin(&s, 50 + seed);
        for (int i = 0; i < 30; i++) {
            scene_append(&s, 0, 1, 3000);
            scene_turn(&s);
        }
        scene_delete(&s, 0);
        s.logs[0].deleted = false;
        scene_append(&s, 0, 1, 10);
        scene_append(&s, 0, 1, 20);
        if (seed % 2)
            scene_flush(&s);
        scene_verify(&s, 0);
        scene_restart(&s);
        scene_verify(&s, 0);
        scene_end(&s);
    }
}
END_TEST

static void on_read(struct log_read *read)
{
    read->max_bytes = 0;
}

/* A read that is under way when its log is deleted or truncated ends, with NOT_FOUND. */
START_TEST(reads_end_when_their_log_goes)
{
    for (int how = 0; how < 2; how++) {
        struct scene s;
        struct log_read r = {.from = 2,
                             .upto = 100,
                             .max_bytes = 100000,
                             .first_whole = true,
                             .done = on_read};

        scene_begin(&s, 5);
        for (int i = 0; i < 50; i++)
            scene_append(&s, 0, 1, 3000);
        scene_restart(&s);
        ck_assert(!log_read_hot(s.logs[0].log, &r));
        log_read_cold(s.logs[0].log, &r);
        if (how == 0)
            scene_delete(&s, 0);
        else
            scene_truncate(&s, 0, 3);
        while (r.max_bytes != 0)
            disk_poll(s.disk, true);
        ck_assert_int_eq(r.status, STATUS_NOT_FOUND);
        ck_assert_uint_eq(r.slice_count, 0);
        log_read_release(&r);
        scene_end(&s);
    }
}
END_TEST

/* A full disk stops nothing but the produce requests, and is forgotten when space comes
 * back. */
START_TEST(full_disk_recovers_by_itself)
{
    struct scene s;
    int i;

    scene_begin(&s, 6);
    for (i = 0; i < 20; i++)
        scene_append(&s, 0, 1, 3000);
    scene_flush(&s);
    simdisk_set_capacity(s.sim, 1);
    for (i = 0; i < 1000 && store_admit(s.store) == STATUS_OK; i++) {
        scene_append(&s, 0, 1, 3000);
        scene_turn(&s);
        s.now.mono_ms += 1000;
        if (i % 10 == 0)
            store_tick(s.store, s.now);
    }
    ck_assert_int_eq(store_admit(s.store), STATUS_DISK_FULL);
    scene_settle(&s);
    scene_verify(&s, 0);
    simdisk_set_capacity(s.sim, 0);
    scene_flush(&s);
    ck_assert_uint_eq(s.failures, 0);
    ck_assert_int_eq(store_admit(s.store), STATUS_OK);
    scene_restart(&s);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* A store that cannot write its segments when it closes says so; the journal keeps the
 * records for the next start. */
START_TEST(closing_on_a_full_disk_loses_nothing)
{
    struct scene s;

    scene_begin(&s, 7);
    for (int i = 0; i < 50; i++)
        scene_append(&s, 0, 1, 3000);
    scene_settle(&s);
    simdisk_set_capacity(s.sim, 1);
    ck_assert_int_eq(scene_close(&s), STATUS_NO_SPACE);
    simdisk_set_capacity(s.sim, 0);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* A failed journal write or segment sync is told once, and nothing is acknowledged after
 * it. */
START_TEST(failed_disk_stops_the_store)
{
    for (int how = 0; how < 2; how++) {
        struct scene s;
        int64_t durable;

        scene_begin(&s, 8);
        for (int i = 0; i < 30; i++)
            scene_append(&s, 0, 1, 3000);
        scene_settle(&s);
        simdisk_fail(s.sim, how == 0 ? DISK_WRITE : DISK_SYNC, 1000000, STATUS_IO);
        durable = s.logs[0].durable;
        for (int i = 0; i < 1000 && s.failures == 0; i++) {
            if (how == 0 && i == 0)
                scene_append(&s, 0, 1, 100);
            s.now.mono_ms += 1000;
            store_tick(s.store, s.now);
            disk_poll(s.disk, false);
        }
        ck_assert_uint_eq(s.failures, 1);
        ck_assert_int_eq(store_admit(s.store), STATUS_STORAGE_FAILED);
        for (int i = 0; i < 100; i++)
            scene_turn(&s);
        ck_assert_uint_eq(s.failures, 1);
        ck_assert_int_eq(s.logs[0].durable, durable);
        ck_assert_int_eq(scene_close(&s), STATUS_STORAGE_FAILED);
        simdisk_fail(s.sim, how == 0 ? DISK_WRITE : DISK_SYNC, 0, STATUS_OK);
        simdisk_crash(s.sim, SIMDISK_POWER);
        s.failures = 0;
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_verify_survivors(&s, 0);
        scene_end(&s);
    }
}
END_TEST

/* The journals of several shards are repeated, and what they told lies open to any number
 * of shards afterwards. */
START_TEST(another_number_of_shards_after_a_crash)
{
    struct scene s;
    struct store *second;
    struct store_options options;
    struct log *log;

    scene_begin(&s, 9);
    options = s.options;
    options.shard = 1;
    ck_assert_int_eq(store_open(&second, s.disk, &options), STATUS_OK);
    for (int i = 0; i < 30; i++)
        scene_append(&s, 0, 1, 2000);
    /* Log 1 lives on the second shard. */
    ck_assert_int_eq(store_log_open(second, scene_id(1), &s.config, true, &log),
                     STATUS_OK);
    s.logs[1].log = log;
    s.logs[1].exists = true;
    for (int i = 0; i < 30; i++)
        scene_append(&s, 1, 2, 2000);
    for (int i = 0; i < 10000 && (s.logs[0].durable < 30 || s.logs[1].durable < 60);
         i++) {
        store_turn_end(second);
        scene_turn(&s);
    }
    simdisk_die_at(s.sim, simdisk_ops(s.sim), SIMDISK_BEFORE);
    ck_assert_int_ne(store_close(second), STATUS_OK);
    s.logs[1].log = NULL;
    scene_crash(&s, SIMDISK_POWER);
    s.failures = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_verify(&s, 1);
    scene_append(&s, 1, 1, 100);
    scene_restart(&s);
    scene_verify(&s, 0);
    scene_verify(&s, 1);
    scene_end(&s);
}
END_TEST

/* A lost checkpoint costs time, not data: the files are read instead. */
START_TEST(lost_checkpoint_is_made_up_for)
{
    for (int crash = 0; crash < 2; crash++) {
        struct scene s;
        struct disk_op remove = {.kind = DISK_REMOVE, .path = "checkpoint"};

        scene_begin(&s, 10);
        for (int i = 0; i < 100; i++)
            scene_append(&s, 0, 1, 3000);
        scene_restart(&s);
        scene_append(&s, 0, 1, 3000);
        scene_settle(&s);
        if (crash) {
            scene_crash(&s, SIMDISK_PROCESS);
            s.failures = 0;
        } else {
            ck_assert_int_eq(scene_close(&s), STATUS_OK);
            remove.path = "checkpoint-0";
            ck_assert_int_eq(disk_call(s.disk, &remove), STATUS_OK);
            remove.path = "checkpoint";
        }
        ck_assert_int_eq(disk_call(s.disk, &remove), STATUS_OK);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_verify(&s, 0);
        scene_end(&s);
    }
}
END_TEST

static void flip(struct scene *s, const char *path, uint64_t at)
{
    ck_assert_msg(simdisk_flip(s->sim, path, at, 1), "%s is not there", path);
}

/* Recover, and say what became of the checkpoints. */
static struct store_recovery recover(struct scene *s)
{
    struct store_recovery r;
    char why[256];

    ck_assert_int_eq(store_recover(s->disk, &r, why), STATUS_OK);
    return r;
}

/* Two logs with producers; one is trimmed in the middle of a segment. */
static void fill_and_trim(struct scene *s, bool closes)
{
    for (int i = 0; i < 40; i++) {
        scene_append(s, 0, 1, 2000);
        scene_append(s, 1, 2, 100);
    }
    scene_flush(s);
    scene_trim(s, 0, s->logs[0].batches[17].base);
    scene_flush(s);
    if (closes) {
        ck_assert_int_eq(scene_close(s), STATUS_OK);
    } else {
        scene_crash(s, SIMDISK_POWER);
        s->failures = 0;
    }
}

/* Each checkpoint is there twice, so damage to any byte of one costs nothing: the log
 * begins where it was trimmed, and its producers are known. */
START_TEST(a_damaged_checkpoint_has_a_copy)
{
    for (int kind = 0; kind < 8; kind++) {
        const bool closes = kind & 1, common = kind & 2;
        const char *path = common ? "checkpoint" : "checkpoint-0";
        struct store_recovery r;
        uint64_t length;
        struct scene s;

        scene_begin(&s, 500 + (uint64_t)kind);
        s.options.format = kind & 4 ? 2 : 1;
        scene_restart(&s);
        fill_and_trim(&s, closes);
        if (common)
            recover(&s);
        if (common && closes) { /* killed before it had written one of its own */
            ck_assert_int_eq(scene_open(&s), STATUS_OK);
            scene_crash(&s, SIMDISK_PROCESS);
            s.failures = 0;
        }
        ck_assert_ptr_nonnull(simdisk_peek(s.sim, path, &length));
        flip(&s, path, (uint64_t)kind * 977 % length);
        r = recover(&s);
        ck_assert(r.checkpoint_damaged);
        ck_assert(!r.checkpoint_lost);
        ck_assert(!recover(&s).checkpoint_damaged);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_verify(&s, 0);
        scene_verify(&s, 1);
        scene_end(&s);
    }
}
END_TEST

/* Brokers that have nothing to do write no checkpoint, however often they start. */
START_TEST(a_copy_outlasts_idle_starts)
{
    struct store_recovery r;
    uint64_t length;
    struct scene s;

    scene_begin(&s, 520);
    fill_and_trim(&s, true);
    for (int i = 0; i < 4; i++) {
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        ck_assert_int_eq(scene_close(&s), STATUS_OK);
    }
    ck_assert_ptr_null(simdisk_peek(s.sim, "checkpoint-0", &length));
    flip(&s, "checkpoint", 100);
    r = recover(&s);
    ck_assert(r.checkpoint_damaged);
    ck_assert(!r.checkpoint_lost);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* Whatever byte of it turns, a directory of the oldest format stays one: the release
 * before must be able to go on with it. */
START_TEST(recovery_does_not_raise_the_format)
{
    for (uint64_t at = 0; at < 4; at++) {
        const uint8_t *data;
        uint64_t length;
        struct scene s;

        scene_begin(&s, 530);
        fill_and_trim(&s, true);
        recover(&s);
        flip(&s, "checkpoint", at);
        recover(&s);
        data = simdisk_peek(s.sim, "checkpoint", &length);
        ck_assert_ptr_nonnull(data);
        ck_assert_uint_eq(checkpoint_format((struct bytes){data, length}), 1);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_verify(&s, 0);
        scene_end(&s);
    }
}
END_TEST

static void put_file(struct scene *s, const char *path, const uint8_t *data, size_t len)
{
    ck_assert_int_eq(disk_replace(s->disk, ".", path, data, len), STATUS_OK);
}

/* A later release may say more of a log. What may be passed over is; for what may not the
 * directory stays closed, and as it is. */
START_TEST(what_a_later_release_says_is_not_forgotten)
{
    for (uint16_t needed = 0; needed < 2; needed++) {
        struct writer w = writer_growing();
        struct store_recovery r;
        uint64_t length;
        struct scene s;
        char why[256];

        scene_begin(&s, 540);
        ck_assert_int_eq(scene_close(&s), STATUS_OK);
        checkpoint_begin(&w, 2);
        write_u16(&w, 99);
        write_u16(&w, needed);
        write_u32(&w, 3);
        write_bytes(&w, "new", 3);
        checkpoint_finish(&w);
        put_file(&s, "checkpoint-0", w.data, w.len);
        put_file(&s, "checkpoint", w.data, w.len);
        ck_assert_int_eq(store_recover(s.disk, &r, why),
                         needed ? STATUS_UNSUPPORTED_VERSION : STATUS_OK);
        ck_assert((strstr(why, "newer broker") != NULL) == needed);
        ck_assert((simdisk_peek(s.sim, "checkpoint-0", &length) != NULL) == needed);
        writer_release(&w);
        scene_end(&s);
    }
}
END_TEST

/* A broker of the release before writes no copies and leaves those that it finds. When it
 * has run in between, they speak of a past that must not come back. */
START_TEST(an_old_copy_does_not_stand_in)
{
    for (int closes = 0; closes < 2; closes++) {
        struct store_recovery r;
        uint64_t length;
        const uint8_t *data;
        uint8_t *old;
        struct scene s;

        scene_begin(&s, 600 + (uint64_t)closes);
        fill_and_trim(&s, closes);
        data = simdisk_peek(s.sim, "checkpoint-0.copy", &length);
        ck_assert_ptr_nonnull(data);
        old = memcpy(must_alloc(length), data, length);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        scene_append(&s, 0, 3, 2000);
        scene_append(&s, 1, 3, 2000);
        scene_flush(&s);
        ck_assert_int_eq(scene_close(&s), STATUS_OK);
        put_file(&s, "checkpoint-0.copy", old, length);
        flip(&s, "checkpoint-0", 30);
        r = recover(&s);
        ck_assert(r.checkpoint_lost);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        ck_assert_int_eq(log_end(s.logs[0].log), s.logs[0].batches[40].next);
        ck_assert_int_eq(log_end(s.logs[1].log), s.logs[1].batches[40].next);
        free(old);
        scene_end(&s);
    }
}
END_TEST

/* The common checkpoint, which is older, does not stand in for it. */
START_TEST(damaged_checkpoint_of_a_shard_is_made_up_for)
{
    struct scene s;

    scene_begin(&s, 12);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 50; i++)
            scene_append(&s, 0, 1, 3000);
        if (round == 0)
            scene_restart(&s);
    }
    scene_settle(&s);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    flip(&s, "checkpoint-0", 20);
    flip(&s, "checkpoint-0.copy", 20);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify(&s, 0);
    scene_end(&s);
}
END_TEST

/* All that the journal still says of the log is where it begins, which tells nothing of
 * where it ends. */
START_TEST(a_trim_explains_no_log)
{
    for (int64_t offset = 10; offset <= 500; offset += 490) {
        struct scene s;
        struct disk_op remove = {.kind = DISK_REMOVE, .path = "checkpoint-0"};
        int64_t end;

        scene_begin(&s, 12);
        for (int i = 0; i < 100; i++)
            scene_append(&s, 0, 10, 200);
        end = log_end(s.logs[0].log);
        for (int i = 0; i < 40; i++) { /* the journal goes on in other files */
            scene_append(&s, 1, 1, 100000);
            scene_flush(&s);
        }
        scene_trim(&s, 0, offset);
        for (int i = 0; i < 20; i++)
            scene_turn(&s);
        scene_crash(&s, SIMDISK_PROCESS);
        ck_assert_int_eq(disk_call(s.disk, &remove), STATUS_OK);
        s.failures = 0;
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        ck_assert_int_eq(log_end(s.logs[0].log), end);
        scene_verify_survivors(&s, 0);
        scene_end(&s);
    }
}
END_TEST

/* The newest write is damaged where it lies, which looks like one that was torn: what it
 * held is cut, and that is remembered until somebody knows better. */
START_TEST(a_cut_end_is_remembered)
{
    struct disk_op trust = {.kind = DISK_REMOVE, .path = STORE_DOUBT};
    struct store_recovery recovery;
    struct log_tail *tails;
    struct scene s;
    size_t count;
    char why[256];

    scene_begin(&s, 13);
    for (int i = 0; i < 4; i++) {
        scene_append(&s, 0, 1, 10);
        scene_settle(&s);
    }
    scene_crash(&s, SIMDISK_POWER);
    ck_assert(simdisk_flip(s.sim, "journal-0/00000000.journal", 4 * DISK_ALIGN + 99, 1));
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(store_recover(s.disk, &recovery, why), STATUS_OK);
        ck_assert_uint_eq(recovery.torn, i == 0);
        ck_assert(recovery.doubtful);
    }
    ck_assert_int_eq(store_tails(s.disk, &tails, &count), STATUS_OK);
    ck_assert_uint_eq(count, 1);
    ck_assert_int_eq(tails[0].end, 3);
    ck_assert_int_eq(tails[0].epoch, 1);
    free(tails);

    /* Nor does it depend on the checkpoint alone. */
    ck_assert(simdisk_flip(s.sim, "checkpoint", 20, 1));
    ck_assert_int_eq(store_tails(s.disk, &tails, &count), STATUS_OK);
    ck_assert_uint_eq(count, 1);
    ck_assert_int_eq(tails[0].end, 3);
    ck_assert_int_eq(tails[0].epoch, 1);
    free(tails);
    ck_assert_int_eq(disk_call(s.disk, &trust), STATUS_OK);
    ck_assert_int_eq(store_recover(s.disk, &recovery, why), STATUS_OK);
    ck_assert(!recovery.doubtful);
    scene_end(&s);
}
END_TEST

/* No checkpoint is left, and the log's first segment is damaged; the model forgets what
 * was in the log. */
static void damage(struct scene *s, unsigned n)
{
    const struct log_id id = scene_id(n);
    struct model_log *m = &s->logs[n];
    char path[PATH_BYTES];
    struct disk_op op = {.kind = DISK_REMOVE, .path = "checkpoint-0"};

    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    path_segment(path, &id, 0);
    ck_assert(simdisk_flip(s->sim, path, 100, 1));
    while (m->count > 0)
        free(m->batches[--m->count].bytes);
    m->exists = false;
    m->durable = 0;
}

/* A log of which nothing but its files tells, and those are damaged, does not open; the
 * others do. Given up, it can be made anew at once, and nothing of the old one ever comes
 * back, whatever happens next. */
START_TEST(a_log_that_does_not_open_can_be_given_up)
{
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct scene s;
        struct log *log;

        scene_begin(&s, 100 + seed);
        for (int i = 0; i < 30; i++) {
            scene_append(&s, 0, 1, 3000);
            scene_append(&s, 1, 1, 3000);
            scene_turn(&s);
        }
        ck_assert_int_eq(scene_close(&s), STATUS_OK);
        damage(&s, 1);
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
        ck_assert_int_eq(store_log_open(s.store, scene_id(1), &s.config, true, &log),
                         STATUS_CORRUPT);
        store_log_discard(s.store, scene_id(1));
        scene_append(&s, 1, 1, 10);
        scene_append(&s, 0, 1, 20);
        if (seed % 3 == 1)
            scene_flush(&s);
        else
            scene_settle(&s);
        scene_verify(&s, 1);
        if (seed % 2) {
            scene_crash(&s, SIMDISK_POWER);
            ck_assert_int_eq(scene_open(&s), STATUS_OK);
            scene_verify_survivors(&s, 1);
        } else {
            scene_restart(&s);
        }
        scene_verify(&s, 0);
        scene_verify(&s, 1);
        scene_end(&s);
    }
}
END_TEST

/* A journal may lie on another disk, which may be missing when the broker starts. */
START_TEST(a_missing_journal_is_refused)
{
    struct disk_op list = {.kind = DISK_LIST, .path = "journal-0"};
    struct store_recovery recovery;
    char why[256], path[64];
    struct scene s;

    scene_begin(&s, 1);
    scene_append(&s, 0, 1, 100);
    scene_flush(&s);
    scene_append(&s, 0, 1, 100);
    scene_settle(&s);
    scene_crash(&s, SIMDISK_PROCESS);
    ck_assert_int_eq(disk_call(s.disk, &list), STATUS_OK);
    for (const char *name = list.names; *name != '\0'; name += strlen(name) + 1) {
        snprintf(path, sizeof path, "journal-0/%s", name);
        ck_assert_int_eq(disk_remove(s.disk, path), STATUS_OK);
    }
    free(list.names);
    ck_assert_int_eq(store_recover(s.disk, &recovery, why), STATUS_CORRUPT);
    ck_assert_msg(strstr(why, "journal-0") != NULL, "%s", why);
    scene_end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_missing_journal_is_refused);
    tcase_add_test(tc, logs_are_there_after_a_restart);
    tcase_add_test(tc, a_damaged_checkpoint_has_a_copy);
    tcase_add_test(tc, a_copy_outlasts_idle_starts);
    tcase_add_test(tc, recovery_does_not_raise_the_format);
    tcase_add_test(tc, what_a_later_release_says_is_not_forgotten);
    tcase_add_test(tc, an_old_copy_does_not_stand_in);
    tcase_add_test(tc, empty_logs_are_kept);
    tcase_add_test(tc, many_logs_share_one_store);
    tcase_add_test(tc, deleted_logs_stay_away);
    tcase_add_test(tc, deleted_logs_are_forgotten);
    tcase_add_test(tc, what_runs_short_for_a_while_is_waited_for);
    tcase_add_test(tc, deleted_and_made_again_at_once);
    tcase_add_test(tc, reads_end_when_their_log_goes);
    tcase_add_test(tc, full_disk_recovers_by_itself);
    tcase_add_test(tc, closing_on_a_full_disk_loses_nothing);
    tcase_add_test(tc, failed_disk_stops_the_store);
    tcase_add_test(tc, another_number_of_shards_after_a_crash);
    tcase_add_test(tc, lost_checkpoint_is_made_up_for);
    tcase_add_test(tc, damaged_checkpoint_of_a_shard_is_made_up_for);
    tcase_add_test(tc, a_cut_end_is_remembered);
    tcase_add_test(tc, a_trim_explains_no_log);
    tcase_add_test(tc, a_log_that_does_not_open_can_be_given_up);
}
