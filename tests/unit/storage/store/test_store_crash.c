/* SPDX-License-Identifier: Apache-2.0
 *
 * The crash sweep. A script of appends, rolls, truncations, trims, deletions, logs begun
 * anew, compactions, checkpoints and a journal that is full now and then runs until the
 * disk dies at a chosen operation: before it, in the middle of it, or right after it, by
 * power cut or by kill. Then recovery runs (and may die as well), and every log must be
 * what was promised: what was durable is there byte for byte, offsets have no holes, and
 * nothing comes back that was cut; where a log is compacted, what is missing has a newer
 * record with its key. Then life goes on, to show that the directory is sound. */
#include "proto/base/memory.h"
#include "proto/base/prng.h"
#include "tests/unit/storage/store/store_scene.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"

#include <stdio.h>
#include <stdlib.h>

enum { LOGS = 4, STEPS = 120 };

/* Seconds go by: house is kept, and what is to be compacted moves on. */
static void let_pass(struct scene *s, int seconds)
{
    for (; seconds > 0 && s->failures == 0; seconds--) {
        s->now.mono_ms += 1000;
        s->now.wall_ms += 1000;
        store_tick(s->store, s->now);
        for (int i = 0; i < 8; i++)
            scene_turn(s);
    }
}

static int64_t some_boundary(struct model_log *m, struct prng *p, int64_t upto)
{
    size_t n = 0;

    while (n < m->count && m->batches[n].base <= upto)
        n++;
    return n == 0 ? m->start : m->batches[prng_below(p, n)].base;
}

/* Give up some of a log, or all that it has. */
static void trim(struct scene *s, unsigned n, struct prng *p)
{
    struct model_log *m = &s->logs[n];
    const int64_t durable = log_durable(m->log);
    const int64_t offset = prng_below(p, 3) ? some_boundary(m, p, durable) : durable;

    if (offset > m->start && offset <= durable)
        scene_trim(s, n, offset);
}

static void step(struct scene *s, struct prng *p)
{
    unsigned n = (unsigned)prng_below(p, LOGS);
    struct model_log *m = &s->logs[n];
    int64_t offset;

    switch (prng_below(p, 29)) {
    case 0:
        if (m->log == NULL || m->begun_anew)
            break;
        offset = some_boundary(m, p, INT64_MAX);
        if (offset >= m->start && offset >= log_sparse_end(m->log))
            scene_truncate(s, n, offset);
        break;
    case 1:
        if (m->log != NULL)
            trim(s, n, p);
        break;
    case 2:
        if (m->log != NULL && n == LOGS - 1)
            scene_delete(s, n);
        break;
    case 3:
        s->now.mono_ms += 6000;
        store_tick(s->store, s->now);
        break;
    case 4:
    case 5:
        for (int i = 0; i < 30; i++)
            scene_turn(s);
        break;
    case 6: scene_settle(s); break;
    case 7:
        if (m->log != NULL && m->old == NULL)
            scene_begin_anew(s, n, log_end(m->log) + (int64_t)prng_below(p, 3));
        break;
    case 9:
    case 10:
    case 11: let_pass(s, (int)prng_below(p, 12)); break;
    case 8: /* nobody asked whether there is room */
        s->anonymous = true;
        for (int i = (int)prng_below(p, 40); i > 0 && !m->deleted; i--)
            scene_append(s, n, 3, 10000);
        s->anonymous = false;
        break;
    default:
        if (store_admit(s->store) == STATUS_OK && !m->deleted)
            scene_append(s, n, 1 + (int)prng_below(p, 3),
                         prng_below(p, 4) ? prng_below(p, 500) : prng_below(p, 12000));
        break;
    }
    scene_turn(s);
}

static void run_script(struct scene *s, uint64_t seed)
{
    struct prng p;

    prng_init(&p, seed);
    for (int i = 0; i < STEPS && s->failures == 0 && !simdisk_is_dead(s->sim); i++)
        step(s, &p);
    /* The last steps wind up, so that the sweep covers a clean close, too. */
    if (s->failures == 0 && !simdisk_is_dead(s->sim))
        scene_settle(s);
}

/* The same keys over and over, and time in between. */
static void run_compactions(struct scene *s, uint64_t seed)
{
    struct prng p;

    prng_init(&p, seed);
    for (int i = 0; i < 4 && s->failures == 0; i++) {
        const unsigned n = (unsigned)prng_below(&p, 2);

        for (int k = 10 + (int)prng_below(&p, 60); k > 0; k--) {
            scene_append(s, n, 1 + (int)prng_below(&p, 3), 100 + prng_below(&p, 900));
            if (prng_below(&p, 5) == 0)
                scene_turn(s);
        }
        let_pass(s, 5 + (int)prng_below(&p, 20));
        if (prng_below(&p, 3) == 0 && s->failures == 0)
            trim(s, n, &p);
    }
    if (s->failures == 0 && !simdisk_is_dead(s->sim))
        scene_settle(s);
}

/* Much at a time for few logs, which goes straight into their segments, and whatever else
 * may befall a log just then. */
static void run_bulk(struct scene *s, uint64_t seed)
{
    struct prng p;

    prng_init(&p, seed);
    s->config.segment_bytes = 256 * 1024;
    s->options.format = STORE_FORMAT_NEWEST;
    store_raise_format(s->store, STORE_FORMAT_NEWEST);
    for (int i = 0; i < 16 && s->failures == 0 && !simdisk_is_dead(s->sim); i++) {
        const unsigned n = (unsigned)prng_below(&p, 2);

        scene_append(s, n, 1, 100);
        if (i % 4 == 0)
            let_pass(s, 12);
        for (int k = (int)prng_below(&p, 6); k > 0 && s->failures == 0; k--) {
            for (int burst = 1 + (int)prng_below(&p, 8);
                 burst > 0 && store_admit(s->store) == STATUS_OK; burst--)
                scene_append(s, n, 1 + (int)prng_below(&p, 3), prng_below(&p, 5000));
            for (int turns = (int)prng_below(&p, 5); turns > 0; turns--)
                scene_turn(s);
        }
        if (prng_below(&p, 3) == 0 && s->failures == 0)
            step(s, &p);
    }
    if (s->failures == 0 && !simdisk_is_dead(s->sim))
        scene_settle(s);
}

typedef void script(struct scene *s, uint64_t seed);

static void sweep_draw_disk(struct simdisk *sim, uint64_t seed)
{
    struct simdisk_behaviour *b = simdisk_behaviour(sim);
    struct prng p;

    prng_init(&p, ~seed);
    b->straggle_one_in = prng_below(&p, 3) == 0 ? 0 : 8U << prng_below(&p, 3);
    b->short_one_in = prng_below(&p, 2) == 0 ? 0 : 4;
    b->page_cache = prng_below(&p, 4) > 0;
    b->evict_one_in = 4U << prng_below(&p, 6);
    b->ruin = prng_below(&p, 2) == 0 ? SIMDISK_RUIN_NONE : SIMDISK_RUIN_BLANK;
}

static void begin(struct scene *s, uint64_t seed)
{
    scene_begin(s, seed);
    s->config.segment_bytes = 24 * 1024;
    s->config.index_interval_bytes = 512;
    s->config.dirty_ppm_min = 0;
    s->config.delete_retention_ms = 20000;
    s->options.hot_bytes = JOURNAL_BUFFER;
    s->logs[0].keyed = s->logs[1].keyed = true;
}

/* No sweep damages a file, so none may be reported. */
static void sweep_on_compacted(void *ctx, struct log *log,
                               const struct store_compaction *c)
{
    ck_assert_ptr_null(c->unverified);
    ck_assert_int_ne(c->status, STATUS_CORRUPT);
}

static void sweep_on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    ck_abort_msg("offsets %lld to %lld are reported as damaged", (long long)from,
                 (long long)next);
}

/* Every fourth seed has the production thresholds. */
static void sweep_begin(struct scene *s, uint64_t seed)
{
    struct prng p;

    prng_init(&p, seed + UINT32_MAX);
    thresholds_draw(seed % 4 == 0 ? 0 : seed);
    begin(s, seed);
    sweep_draw_disk(s->sim, seed);
    s->options.journal_files_max = 3 + (unsigned)prng_below(&p, 3);
    s->options.hot_bytes = (uint64_t)JOURNAL_BUFFER << prng_below(&p, 2);
    s->options.compact_bytes = (size_t)256 << prng_below(&p, 8);
    s->options.format =
        STORE_FORMAT_OLDEST + (unsigned)prng_below(&p, STORE_FORMAT_NEWEST);
    s->options.on_compacted = sweep_on_compacted;
    s->options.on_damaged = sweep_on_damaged;
    scene_restart(s);
}

static uint64_t script_ops(script *run, uint64_t seed, uint64_t *close_ops)
{
    struct scene s;
    uint64_t ops;

    sweep_begin(&s, seed);
    *close_ops = simdisk_ops(s.sim);
    run(&s, seed);
    ck_assert_uint_eq(s.failures, 0);
    ck_assert_int_eq(scene_close(&s), STATUS_OK);
    ops = simdisk_ops(s.sim);
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    for (unsigned n = 0; n < LOGS; n++)
        if (s.logs[n].log != NULL)
            scene_verify(&s, n);
    scene_end(&s);
    return ops;
}

/* Recover, perhaps dying in the middle of that a few times first. */
static void come_back(struct scene *s, struct prng *p, enum simdisk_crash_kind kind)
{
    for (int deaths = (int)prng_below(p, 3); deaths > 0; deaths--) {
        enum status st;

        simdisk_die_at(s->sim, simdisk_ops(s->sim) + prng_below(p, 60),
                       (enum simdisk_moment)prng_below(p, 3));
        s->failures = 0;
        st = scene_open(s);
        if (st == STATUS_OK && !simdisk_is_dead(s->sim))
            scene_turn(s);
        if (s->store == NULL)
            simdisk_crash(s->sim, kind);
        else
            scene_crash(s, kind);
    }
    s->failures = 0;
    ck_assert_int_eq(scene_open(s), STATUS_OK);
}

static void go_on(struct scene *s)
{
    for (unsigned n = 0; n < LOGS; n++)
        scene_verify_survivors(s, n);
    for (unsigned n = 0; n < LOGS; n++)
        if (s->logs[n].log != NULL)
            for (int i = 0; i < 3; i++)
                scene_append(s, n, 2, 3000);
    scene_settle(s);
    ck_assert_uint_eq(s->failures, 0);
    scene_restart(s);
    for (unsigned n = 0; n < LOGS; n++)
        if (s->logs[n].log != NULL)
            scene_verify(s, n);
}

static void sweep_trace_ruined(const struct scene *s)
{
    if (getenv("SWEEP_TRACE") != NULL && simdisk_ruined(s->sim)[0] != '\0')
        fprintf(stderr, "ruined: %s\n", simdisk_ruined(s->sim));
}

static void crash_once(script *run, uint64_t seed, uint64_t op, int how)
{
    enum simdisk_moment moment = (enum simdisk_moment)(how % 3);
    enum simdisk_crash_kind kind = how < 3 ? SIMDISK_POWER : SIMDISK_PROCESS;
    struct prng p;
    struct scene s;

    prng_init(&p, seed * 1000003 + op * 7 + (uint64_t)moment);
    sweep_begin(&s, seed);
    simdisk_die_at(s.sim, op, moment);
    run(&s, seed);
    if (!simdisk_is_dead(s.sim) && scene_close(&s) == STATUS_OK &&
        !simdisk_is_dead(s.sim)) {
        ck_assert_int_eq(scene_open(&s), STATUS_OK);
    } else {
        scene_crash(&s, kind);
        sweep_trace_ruined(&s);
        come_back(&s, &p, kind);
    }
    go_on(&s);
    scene_end(&s);
}

/* An operation fails, or the process is killed at it, and the next process finds names
 * and bytes in view that the disk has not got. It may build on them only once they are
 * synced: the power goes at once, or after it has worked for a while. */
static void go_after_process(script *run, uint64_t seed, uint64_t op, int how)
{
    bool fails = how % 2, works = how / 2;
    struct scene s;

    sweep_begin(&s, seed);
    if (fails)
        simdisk_fail_at(s.sim, op, STATUS_IO);
    else
        simdisk_die_at(s.sim, op, SIMDISK_BEFORE);
    run(&s, seed);
    scene_crash(&s, SIMDISK_PROCESS);
    s.failures = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    for (unsigned n = 0; n < LOGS; n++)
        scene_verify_survivors(&s, n);
    if (works)
        run(&s, seed + 1);
    scene_crash(&s, SIMDISK_POWER);
    s.failures = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    go_on(&s);
    scene_end(&s);
}

static uint64_t from_environment(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);

    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static void trace(uint64_t seed, uint64_t op, int how)
{
    if (getenv("SWEEP_TRACE") != NULL)
        fprintf(stderr, "seed %lu op %lu how %d\n", (unsigned long)seed,
                (unsigned long)op, how);
}

/* SWEEP_SEED to SWEEP_SEEDS, every SWEEP_STRIDE-th operation of each; SWEEP_OP and
 * SWEEP_HOW replay one failure, SWEEP_TRACE tells which it was. */
static void sweep(script *run, int ways,
                  void (*life)(script *run, uint64_t seed, uint64_t op, int how))
{
    uint64_t first = from_environment("SWEEP_SEED", 1);
    uint64_t last = from_environment("SWEEP_SEEDS", first + 11);
    uint64_t stride = from_environment("SWEEP_STRIDE", 53);
    uint64_t only_op = from_environment("SWEEP_OP", 0);
    uint64_t only_how = from_environment("SWEEP_HOW", UINT64_MAX);

    for (uint64_t seed = first; seed <= last; seed++) {
        uint64_t begun, ops = script_ops(run, seed, &begun);
        uint64_t op = only_op > 0 ? only_op : begun + seed % stride;

        for (; op < (only_op > 0 ? only_op + 1 : ops); op += stride)
            for (int how = 0; how < ways; how++) {
                if (only_how != UINT64_MAX && only_how != (uint64_t)how)
                    continue;
                trace(seed, op, how);
                life(run, seed, op, how);
            }
    }
}

START_TEST(nothing_promised_is_lost_wherever_it_crashes)
{
    sweep(run_script, 6, crash_once);
}
END_TEST

START_TEST(what_only_a_segment_has_is_lost_nowhere_either)
{
    sweep(run_bulk, 6, crash_once);
    sweep(run_bulk, 4, go_after_process);
}
END_TEST

START_TEST(a_compaction_may_be_cut_short_anywhere)
{
    sweep(run_compactions, 6, crash_once);
}
END_TEST

START_TEST(nothing_is_trusted_that_another_process_left)
{
    sweep(run_script, 4, go_after_process);
    sweep(run_compactions, 4, go_after_process);
}
END_TEST

/* A log is cut to the beginning of a segment that has no file yet. Whoever makes that
 * file must bring its name to the disk, before the journal lets go of its records. */
START_TEST(a_segment_that_was_cut_before_it_had_a_file_keeps_its_name)
{
    struct scene s;

    thresholds_draw(0);
    begin(&s, (uint64_t)_i);
    for (int i = 0; i < 40; i++)
        scene_append(&s, 3, 3, 10000);
    scene_settle(&s);
    scene_turn(&s);
    scene_truncate(&s, 3, 90);
    let_pass(&s, 60);
    scene_append(&s, 3, 1, 100);
    let_pass(&s, 12);
    for (int i = 0; i < 80; i++) { /* the journal goes on in other files */
        scene_append(&s, 2, 3, 10000);
        scene_settle(&s);
    }
    scene_crash(&s, SIMDISK_POWER);
    s.failures = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    scene_verify_survivors(&s, 3);
    scene_end(&s);
}
END_TEST

/* The disk dies, and the first to meet it is the journal's next file: a new one, or one
 * from before a restart. A stop ends all the same. */
START_TEST(a_stop_does_not_wait_for_a_file_that_cannot_be_had)
{
    struct scene s;

    thresholds_draw(0);
    begin(&s, 2);
    for (int i = 0; i < 1 + 40 * _i; i++) {
        scene_append(&s, 3, 3, 10000);
        scene_settle(&s);
    }
    scene_restart(&s);
    scene_append(&s, 3, 1, JOURNAL_BUFFER * 2 / 5); /* nobody thinks of the next yet */
    let_pass(&s, 30);
    simdisk_die_at(s.sim, simdisk_ops(s.sim), SIMDISK_BEFORE);
    scene_append(&s, 3, 1, JOURNAL_BUFFER * 3 / 4);
    scene_truncate(&s, 3, 0); /* which a checkpoint waits for */
    ck_assert_int_ne(scene_close(&s), STATUS_OK);
    simdisk_crash(s.sim, SIMDISK_PROCESS);
    s.failures = 0;
    ck_assert_int_eq(scene_open(&s), STATUS_OK);
    go_on(&s);
    scene_end(&s);
}
END_TEST

static void sweep_on_read(struct log_read *read)
{
    read->done = NULL;
}

/* Reads from the files, as a consumer that is behind does. */
static void sweep_borrow(struct scene *s, unsigned n, struct prng *p,
                         struct log_read *read)
{
    struct model_log *m = &s->logs[n];

    *read = (struct log_read){.from = some_boundary(m, p, log_durable(m->log) - 1),
                              .upto = log_durable(m->log),
                              .max_bytes = 100000,
                              .first_whole = true,
                              .lends = true,
                              .done = sweep_on_read};
    log_read_cold(m->log, read);
    while (read->done != NULL)
        disk_poll(s->disk, true);
}

/* Counts the lent slices of a read by their outcome, and releases it. */
static void sweep_send(struct log_read *read, unsigned outcomes[static 3])
{
    for (size_t i = 0; i < read->slice_count; i++) {
        uint8_t *bytes = must_alloc(read->slices[i].len);

        if (disk_is_lent(&read->slices[i]))
            outcomes[simdisk_loan_read(&read->slices[i], bytes)]++;
        free(bytes);
    }
    log_read_release(read);
}

/* The log is truncated and written again between a read and its sending. */
START_TEST(a_slow_reader_gets_the_bytes_that_were_lent_or_none)
{
    unsigned outcomes[3] = {0};

    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct log_read read;
        struct scene s;
        struct prng p;

        prng_init(&p, seed);
        sweep_begin(&s, seed);
        simdisk_behaviour(s.sim)->late_loans = true;
        s.config.segment_bytes = 256 * 1024;
        for (int round = 0; round < 6; round++) {
            for (int i = 0; i < 30; i++)
                scene_append(&s, 3, 1, prng_below(&p, 8000));
            scene_flush(&s);
            if (round > 0)
                sweep_send(&read, outcomes);
            sweep_borrow(&s, 3, &p, &read);
            if (prng_below(&p, 3) > 0)
                scene_truncate(&s, 3, some_boundary(&s.logs[3], &p, INT64_MAX));
        }
        sweep_send(&read, outcomes);
        scene_end(&s);
    }
    ck_assert_uint_eq(outcomes[SIMDISK_OVERWRITTEN], 0);
    ck_assert_uint_gt(outcomes[SIMDISK_SENT], 0);
    ck_assert_uint_gt(outcomes[SIMDISK_BROKEN_OFF], 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(another_case("loans"),
                   a_slow_reader_gets_the_bytes_that_were_lent_or_none);
    tcase_add_loop_test(another_case("names"),
                        a_segment_that_was_cut_before_it_had_a_file_keeps_its_name, 1,
                        201);
    tcase_add_loop_test(another_case("stops"),
                        a_stop_does_not_wait_for_a_file_that_cannot_be_had, 0, 2);
    tcase_add_test(tc, nothing_promised_is_lost_wherever_it_crashes);
    tcase_add_test(another_case("bulk"), what_only_a_segment_has_is_lost_nowhere_either);
    tcase_add_test(tc, a_compaction_may_be_cut_short_anywhere);
    tcase_add_test(another_case("processes"),
                   nothing_is_trusted_that_another_process_left);
}
