/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/storage/machine/machine_scene.h"

#include "storage/segment/deletion.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>

static enum status apply(void *ctx, int64_t offset, struct bytes record)
{
    struct counter *c = ctx;

    if (record.len != 8)
        return STATUS_CORRUPT;
    if (c->refusal && load_u64(record.data) == c->refused) {
        c->next = -1;
        return c->refusal;
    }
    c->sum += load_u64(record.data);
    c->applied++;
    if (offset >= 0) {
        ck_assert(c->next < 0 || offset == c->next);
        c->next = offset + 1;
    }
    return STATUS_OK;
}

static void snapshot(void *ctx, void (*emit)(void *to, struct bytes record), void *to)
{
    const struct counter *c = ctx;
    uint8_t sum[8];

    store_u64(sum, c->sum + c->slip);
    emit(to, (struct bytes){sum, sizeof sum});
    if (c->is_huge)
        emit(to, (struct bytes){sum, SIZE_MAX - 1});
    store_u64(sum, 0);
    for (unsigned i = 0; i < c->padding; i++)
        emit(to, (struct bytes){sum, sizeof sum});
}

static void reset(void *ctx)
{
    struct counter *c = ctx;

    c->sum = 0;
    c->next = -1;
}

struct trial {
    struct counter counter;
    bool is_own;
    uint64_t sum;
};

static void *trial_new(void *ctx, bool is_own)
{
    const struct counter *c = ctx;
    struct trial *t = malloc(sizeof *t);

    *t = (struct trial){{.refused = c->refused, .refusal = c->refusal}, is_own, c->sum};
    return t;
}

static enum status trial_apply(void *trial, struct bytes record)
{
    return apply(&((struct trial *)trial)->counter, -1, record);
}

static enum status trial_check(const void *trial)
{
    const struct trial *t = trial;

    return !t->is_own || t->sum == t->counter.sum ? STATUS_OK : STATUS_CORRUPT;
}

static void on_failed(void *ctx, enum status status, const char *why)
{
    struct counter *c = ctx;

    ck_assert_int_eq(c->failure, STATUS_OK);
    c->failure = status;
    snprintf(c->why, sizeof c->why, "%s", why);
}

static void on_report(void *ctx, enum machine_severity severity, const char *event,
                      const char *text)
{
    struct counter *c = ctx;
    const size_t len = strlen(c->reports);

    snprintf(c->reports + len, sizeof c->reports - len, "%d %s: %s\n", severity, event,
             text);
}

static const struct machine_verbs verbs = {
    .apply = apply,
    .reset = reset,
    .snapshot = snapshot,
    .trial_new = trial_new,
    .trial_apply = trial_apply,
    .trial_check = trial_check,
    .trial_free = free,
    .failed = on_failed,
    .report = on_report,
};

static void on_durable(void *ctx, struct log *log)
{
    struct counter *c = ctx;

    if (!c->follows)
        machine_commit(c->machine, log_durable(log));
}

static void on_deletion(void *ctx, const struct deletion_report *d)
{
    char text[256];

    if (d->event == DELETION_RECORDS)
        snprintf(text, sizeof text, "%d to %d", (int)d->from, (int)d->next);
    else
        snprintf(text, sizeof text, "quarantine %s", status_name(d->status));
    on_report(ctx, MACHINE_INFO, deletion_row(d->reason)->name, text);
}

enum status counter_open(struct counter *c)
{
    struct store_options so = store_options_default;
    struct machine_options mo = {.name = "sum",
                                 .verbs = &verbs,
                                 .ctx = c,
                                 .snapshot_bytes = c->snapshot_bytes,
                                 .skips_contradictions = c->skips_contradictions,
                                 .may_diverge = c->may_diverge};
    struct store_recovery recovery;
    char why[256];
    enum status st;

    c->sum = 0;
    c->next = -1;
    c->applied = 0;
    so.journal_file_bytes = JOURNAL_BUFFER;
    so.reserve_bytes = 0;
    so.on_durable = on_durable;
    so.on_deletion = on_deletion;
    so.quarantine_ms = 3600 * 1000;
    so.ctx = c;
    st = store_recover(c->disk, &recovery, why);
    if (st == STATUS_OK)
        st = store_open(&c->store, c->disk, &so);
    if (st == STATUS_OK)
        st = machine_open(&c->machine, c->store, c->disk, &mo, c->why);
    /* Alone, what is on disk is committed. */
    if (st == STATUS_OK && !c->follows)
        machine_commit(c->machine, log_durable(machine_log(c->machine)));
    return st;
}

void counter_begin(struct counter *c, uint64_t seed, uint64_t snapshot_bytes)
{
    *c = (struct counter){.sim = simdisk_new(&(struct simdisk_options){.seed = seed}),
                          .snapshot_bytes = snapshot_bytes,
                          .now = {1000, 1700000000000}};
    c->disk = simdisk_disk(c->sim);
    ck_assert_int_eq(counter_open(c), STATUS_OK);
}

void counter_close(struct counter *c)
{
    machine_close(c->machine);
    ck_assert_int_eq(store_close(c->store), STATUS_OK);
}

void counter_end(struct counter *c)
{
    counter_close(c);
    simdisk_free(c->sim);
}

void turn(struct counter *c)
{
    c->now.mono_ms += 100;
    store_turn_end(c->store);
    disk_poll(c->disk, false);
    if (!c->ticks_by_hand)
        machine_tick(c->machine, c->now);
}

static void on_added(struct machine_entry *entry, enum status status)
{
    struct addition *a = (struct addition *)(void *)entry;

    ck_assert(!a->done);
    a->done = true;
    a->status = status;
    /* Its own record was applied before. */
    if (status == STATUS_OK)
        ck_assert_int_ge(machine_applied(a->counter->machine), entry->last_offset + 1);
    a->counter->done++;
}

void propose(struct counter *c, struct addition *a, uint64_t first, size_t count)
{
    uint8_t numbers[16][8];
    struct bytes records[16];

    for (size_t i = 0; i < count; i++) {
        store_u64(numbers[i], first + i);
        records[i] = (struct bytes){numbers[i], 8};
    }
    *a = (struct addition){.entry.done = on_added, .counter = c};
    machine_propose(c->machine, records, count, 1, c->now, &a->entry);
}

void add(struct counter *c, uint64_t first, size_t count)
{
    struct addition a;

    propose(c, &a, first, count);
    while (!a.done)
        turn(c);
    ck_assert_int_eq(a.status, STATUS_OK);
}

void turns(struct counter *c, int n)
{
    while (n-- > 0)
        turn(c);
}

struct installation {
    struct machine_install install;
    enum status status;
    bool done;
};

static void on_installed(struct machine_install *i, enum status status)
{
    struct installation *installation = (struct installation *)(void *)i;

    installation->status = status;
    installation->done = true;
}

enum status install(struct counter *c, struct bytes data)
{
    struct installation i = {.install = {.done = on_installed, .data = data}};

    machine_install(c->machine, &i.install);
    for (int n = 0; n < 1000 && !i.done; n++)
        turn(c);
    return i.done ? i.status : STATUS_IO;
}

void forget(struct counter *c)
{
    bool begun;

    for (int i = 0; i < 1000 && !simdisk_is_dead(c->sim); i++) {
        if (machine_forget(c->machine, &begun))
            return;
        turn(c);
    }
}

void on_piece(struct machine_read *r)
{
    r->max_bytes = 0;
}
