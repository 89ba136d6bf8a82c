/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/support/simdisk_inner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STRAGGLE_POLLS_MIN = 24, STRAGGLE_DOUBLINGS = 4 };

/* ---- crashes and failures ---- */

/* Writes under way arrive in no order: one not at all, the next as a whole, another in
 * part. */
static void simdisk_settle_writes(struct simdisk *s)
{
    struct disk_op *op;

    TAILQ_FOREACH (op, &s->pending, link) {
        const uint64_t fate = op->kind == DISK_WRITE ? prng_below(&s->random, 3) : 0;

        if (fate == 2 || (fate == 1 && simdisk_carry_out(s, op) != STATUS_OK))
            medium_tear(s, op);
    }
}

static void simdisk_die(struct simdisk *s, struct disk_op *op)
{
    if (s->moment == SIMDISK_TORN && op->kind == DISK_WRITE)
        medium_tear(s, op);
    else if (s->moment == SIMDISK_AFTER && simdisk_carry_out(s, op) == STATUS_OK)
        free(op->names);
    simdisk_settle_writes(s);
    simdisk_release(s); /* they fail like all others now */
    s->dead = true;
}

/* The open file that the operation works on; NULL if it names a path instead. */
static const struct handle *simdisk_op_handle(struct simdisk *s, const struct disk_op *op)
{
    const bool has_file = op->kind == DISK_CLOSE || op->kind == DISK_READ ||
                          op->kind == DISK_WRITE || op->kind == DISK_SYNC ||
                          op->kind == DISK_ALLOCATE || op->kind == DISK_TRUNCATE;

    return has_file ? simdisk_handle(s, op->file) : NULL;
}

/* Transfers some whole blocks of what is left. False if the operation is to be carried
 * out in one step instead. */
static bool simdisk_transfer_part(struct simdisk *s, struct disk_op *op)
{
    const uint64_t before = op->bytes;
    uint64_t blocks;

    if (op->kind != DISK_READ && op->kind != DISK_WRITE)
        return false;
    blocks = (simdisk_op_bytes(op) - op->bytes) / DISK_ALIGN;
    if (blocks < 2 || !simdisk_one_in(s, s->behaviour.short_one_in))
        return false;
    blocks = 1 + prng_below(&s->random, blocks - 1);
    return simdisk_transfer(s, op, blocks * DISK_ALIGN) == STATUS_OK &&
           op->bytes == before + blocks * DISK_ALIGN;
}

void simdisk_refuse_reads(struct simdisk *s, const char *part, uint64_t from,
                          uint64_t upto)
{
    snprintf(s->refused_part, sizeof s->refused_part, "%s", part != NULL ? part : "");
    s->refused_from = from;
    s->refused_upto = part != NULL ? upto : 0;
}

static bool simdisk_refuses(struct simdisk *s, const struct disk_op *op)
{
    return op->kind == DISK_READ && op->offset < s->refused_upto &&
           op->offset + simdisk_op_bytes(op) > s->refused_from &&
           strstr(simdisk_op_handle(s, op)->path, s->refused_part) != NULL;
}

/* False if the operation has more to do. */
static bool simdisk_take_effect(struct simdisk *s, struct disk_op *op)
{
    const uint64_t number = s->ops++;

    op->names = NULL;
    if (!s->dead && s->will_die && number == s->die_at)
        simdisk_die(s, op);
    if (s->dead) {
        op->names = NULL;
        op->bytes = 0;
        op->status = STATUS_IO;
    } else if (s->fail_at_status != STATUS_OK && number == s->fail_at) {
        if (op->kind == DISK_WRITE && s->fail_at_status == STATUS_IO)
            medium_tear(s, op);
        op->status = s->fail_at_status;
        s->fail_at_status = STATUS_OK;
        s->counts.errors++;
    } else if (s->fail_count > 0 && op->kind == s->fail_kind) {
        s->fail_count--;
        op->status = s->fail_status;
        s->counts.errors++;
    } else if (simdisk_refuses(s, op)) {
        op->status = STATUS_IO;
        s->counts.errors++;
    } else if (simdisk_transfer_part(s, op)) {
        return false;
    } else {
        op->status = simdisk_carry_out(s, op);
        s->counts.errors +=
            op->status == STATUS_NO_FILES || op->status == STATUS_NO_SPACE;
    }
    return true;
}

/* ---- the port ---- */

static bool simdisk_hold_matches(struct simdisk *s, const struct disk_op *op)
{
    const struct handle *h;
    const char *path;

    if (s->hold_count == 0 || op->kind != s->hold_kind)
        return false;
    h = simdisk_op_handle(s, op);
    path = h != NULL ? h->path : op->path;
    return strncmp(path != NULL ? path : "", s->hold_prefix, strlen(s->hold_prefix)) == 0;
}

/* While an operation is pending, `error` counts the polls that it still sits out. */
static void simdisk_submit(struct disk *d, struct disk_op *op)
{
    struct simdisk *s = simdisk_of(d);

    op->progress = s->write_id; /* what a sync covers */
    if (op->kind == DISK_READ || op->kind == DISK_WRITE) {
        s->counts.transfers++;
        for (unsigned i = 0; i < op->iov_count; i++)
            s->counts.transferred_bytes += op->iov[i].iov_len;
    }
    op->bytes = 0;
    op->error = 0;
    if (simdisk_hold_matches(s, op)) {
        TAILQ_INSERT_TAIL(&s->held, op, link);
        s->held_count++;
        s->hold_count--;
        return;
    }
    if (simdisk_one_in(s, s->behaviour.straggle_one_in))
        op->error = STRAGGLE_POLLS_MIN << prng_below(&s->random, STRAGGLE_DOUBLINGS);
    TAILQ_INSERT_TAIL(&s->pending, op, link);
    s->pending_count++;
}

static bool simdisk_is_due(struct simdisk *s, struct disk_op *op)
{
    if (op->error == 0)
        return simdisk_one_in(s, s->options.patience > 0 ? s->options.patience : 2);
    op->error--;
    return false;
}

static void simdisk_complete(struct simdisk *s, struct disk_op *op)
{
    if (s->observer != NULL && op->status == STATUS_OK && op->kind == DISK_READ) {
        const struct handle *h = simdisk_handle(s, op->file);

        s->observer(s->observer_ctx, h->path, h->flags, op);
    }
    op->error = 0;
    op->done(op);
}

/* Operations that completions start are left to the next round. A completion may poll
 * itself, and leave nothing to this round. */
static size_t simdisk_poll_round(struct simdisk *s, bool wait)
{
    size_t ran = 0;

    for (unsigned tries = s->pending_count; tries > 0 && s->pending_count > 0; tries--) {
        struct disk_op *op = TAILQ_FIRST(&s->pending);
        const bool is_forced = wait && tries == 1 && ran == 0 && op->error == 0;

        TAILQ_REMOVE(&s->pending, op, link);
        if (!(simdisk_is_due(s, op) || is_forced) || !simdisk_take_effect(s, op)) {
            TAILQ_INSERT_TAIL(&s->pending, op, link);
            continue;
        }
        s->pending_count--;
        simdisk_complete(s, op);
        ran++;
    }
    return ran;
}

static size_t simdisk_poll(struct disk *d, bool wait)
{
    struct simdisk *s = simdisk_of(d);
    size_t ran;

    if (wait && s->pending_count == 0)
        simdisk_release(s);
    CHECK(!wait || s->pending_count > 0);
    cache_age(s);
    do
        ran = simdisk_poll_round(s, wait);
    while (wait && ran == 0);
    return ran;
}

static void simdisk_close(struct disk *d)
{
    CHECK(simdisk_of(d)->pending_count == 0);
}

/* ---- the test's side ---- */

static _Thread_local uint64_t simdisk_now_us;

void simdisk_set_time_us(uint64_t now_us)
{
    simdisk_now_us = now_us;
}

static uint64_t simdisk_time_us(void)
{
    return simdisk_now_us;
}

struct simdisk *simdisk_new(const struct simdisk_options *o)
{
    static const struct disk_verbs verbs = {.submit = simdisk_submit,
                                            .poll = simdisk_poll,
                                            .close = simdisk_close,
                                            .clock_us = simdisk_time_us};
    struct simdisk *s = must_zalloc(sizeof *s);

    s->disk =
        (struct disk){.verbs = &verbs, .cache = &simdisk_cache, .kind = "simulated"};
    s->options = *o;
    s->clock_ms = -1;
    prng_init(&s->random, o->seed);
    TAILQ_INIT(&s->inodes);
    names_init(&s->names);
    TAILQ_INIT(&s->pending);
    TAILQ_INIT(&s->held);
    medium_new_inode(s, true); /* the root */
    return s;
}

void simdisk_free(struct simdisk *s)
{
    simdisk_handles_close(s);
    cache_end_loans(s);
    names_release(&s->names);
    while (!TAILQ_EMPTY(&s->inodes))
        medium_free_inode(s, TAILQ_FIRST(&s->inodes));
    writer_release(&s->late_bytes);
    free(s->disk.held); /* if nobody called disk_close */
    free(s);
}

struct disk *simdisk_disk(struct simdisk *s)
{
    return &s->disk;
}

uint64_t simdisk_ops(const struct simdisk *s)
{
    return s->ops;
}

unsigned simdisk_pending(const struct simdisk *s)
{
    return s->pending_count + disk_has_deferred(&s->disk);
}

struct simdisk_behaviour *simdisk_behaviour(struct simdisk *s)
{
    return &s->behaviour;
}

const struct simdisk_counts *simdisk_counts(const struct simdisk *s)
{
    return &s->counts;
}

const char *simdisk_ruined(const struct simdisk *s)
{
    return s->ruined;
}

void simdisk_observe(struct simdisk *s, simdisk_observer *observer, void *ctx)
{
    s->observer = observer;
    s->observer_ctx = ctx;
}

void simdisk_die_at(struct simdisk *s, uint64_t op, enum simdisk_moment moment)
{
    s->will_die = true;
    s->die_at = op;
    s->moment = moment;
}

bool simdisk_is_dead(const struct simdisk *s)
{
    return s->dead;
}

void simdisk_fail(struct simdisk *s, enum disk_kind kind, unsigned count,
                  enum status status)
{
    s->fail_kind = kind;
    s->fail_count = count;
    s->fail_status = status;
}

void simdisk_fail_at(struct simdisk *s, uint64_t op, enum status status)
{
    s->fail_at = op;
    s->fail_at_status = status;
}

void simdisk_hold(struct simdisk *s, enum disk_kind kind, const char *prefix,
                  unsigned count)
{
    CHECK(strlen(prefix) < sizeof s->hold_prefix);
    snprintf(s->hold_prefix, sizeof s->hold_prefix, "%s", prefix);
    s->hold_kind = kind;
    s->hold_count = count;
}

unsigned simdisk_held(const struct simdisk *s)
{
    return s->held_count;
}

void simdisk_release(struct simdisk *s)
{
    TAILQ_CONCAT(&s->pending, &s->held, link);
    s->pending_count += s->held_count;
    s->held_count = s->hold_count = 0;
}

void simdisk_clock(struct simdisk *s, int64_t wall_ms)
{
    s->clock_ms = wall_ms;
}

void simdisk_set_capacity(struct simdisk *s, uint64_t bytes)
{
    s->options.capacity = bytes;
}

bool simdisk_detach_held_write(struct simdisk *s)
{
    const struct disk_op *op = TAILQ_FIRST(&s->held);

    if (op == NULL || op->kind != DISK_WRITE || s->late_file != NULL || s->dead)
        return false;
    s->late_file = simdisk_handle(s, op->file)->inode;
    s->late_position = op->offset;
    writer_release(&s->late_bytes);
    s->late_bytes = writer_growing();
    for (unsigned i = 0; i < op->iov_count; i++)
        write_bytes(&s->late_bytes, op->iov[i].iov_base, op->iov[i].iov_len);
    return true;
}

bool simdisk_has_late_write(const struct simdisk *s)
{
    return s->late_file != NULL;
}

void simdisk_land_late_write(struct simdisk *s)
{
    if (s->late_file == NULL)
        return;
    medium_write(s, s->late_file, s->late_position, s->late_bytes.data, s->late_bytes.len,
                 false);
    cache_evict(s->late_file, s->late_position, s->late_bytes.len);
    s->late_file = NULL;
}

void simdisk_crash(struct simdisk *s, enum simdisk_crash_kind kind)
{
    struct inode *n;

    if (!s->dead)
        simdisk_settle_writes(s);
    TAILQ_INIT(&s->pending);
    TAILQ_INIT(&s->held);
    s->pending_count = s->held_count = s->hold_count = 0;
    s->disk.held_count = 0; /* operations that waited for a descriptor */
    s->disk.tries = 0;
    s->disk.deferred = NULL;
    simdisk_handles_close(s);
    cache_end_loans(s);
    if (kind == SIMDISK_POWER) {
        s->ruined[0] = '\0';
        s->late_file = NULL;
        TAILQ_FOREACH (n, &s->inodes, link)
            medium_lose_power(s, n);
        names_lose(&s->names, &s->random, s->options.chaotic_names);
    }
    s->will_die = s->dead = false;
    s->fail_count = 0;
    s->fail_at_status = STATUS_OK;
}
