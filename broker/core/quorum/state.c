/* SPDX-License-Identifier: Apache-2.0
 *
 * The metadata image as the state of a machine (storage/machine/machine.h). */
#include "broker/core/quorum/quorum_inner.h"

#include "broker/core/quorum/records.h"
#include "broker/core/settings/levels.h"
#include "broker/core/settings/machine_limits.h"
#include "broker/core/shard/memory_account.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

STATIC_CHECK((int)MACHINE_INFO == LOG_LEVEL_INFO && (int)MACHINE_WARN == LOG_LEVEL_WARN &&
             (int)MACHINE_ERROR == LOG_LEVEL_ERROR);

/* The machine stops at any record that fails; this one's cause is known more exactly. */
static void quorum_fail_on_later_level(struct quorum *q, struct bytes record)
{
    const int level = level_unpack(record);
    char why[256];

    if (level <= LEVEL_NEWEST || !q->open)
        return;
    snprintf(why, sizeof why,
             "the cluster has feature level %d, and this release supports up to %d: "
             "install a newer release on this broker",
             level, LEVEL_NEWEST);
    fail(q, STATUS_UNSUPPORTED_VERSION, why);
}

static enum status quorum_apply(void *ctx, int64_t offset, struct bytes record)
{
    struct quorum *q = ctx;
    const enum status st =
        image_apply(q->o.image, offset, record, offset >= 0 ? q->o.watcher : NULL);

    if (st)
        quorum_fail_on_later_level(q, record);
    else if (offset >= 0)
        q->o.committed(q->o.ctx, offset, record);
    return st;
}

static void quorum_applied(void *ctx)
{
    struct quorum *q = ctx;

    if (q->o.batch_committed != NULL)
        q->o.batch_committed(q->o.ctx);
}

static void quorum_snapshot(void *ctx, void (*emit)(void *to, struct bytes record),
                            void *to)
{
    struct quorum *q = ctx;

    image_snapshot(q->o.image, emit, to);
}

static void quorum_reset(void *ctx)
{
    struct quorum *q = ctx;

    CHECK(q->replaced == NULL);
    q->replaced = must_alloc(sizeof *q->replaced);
    *q->replaced = *q->o.image;
    image_init(q->o.image);
}

struct quorum_trial {
    struct image image;
    bool is_own;
    struct image_counts source;
};

static void *quorum_trial_new(void *ctx, bool is_own)
{
    const struct quorum *q = ctx;
    struct quorum_trial *t = must_alloc(sizeof *t);

    image_init(&t->image);
    t->is_own = is_own;
    t->source = image_count(q->o.image);
    return t;
}

static enum status quorum_trial_apply(void *trial, struct bytes record)
{
    struct quorum_trial *t = trial;

    return image_apply(&t->image, -1, record, NULL);
}

static enum status quorum_trial_check(const void *trial)
{
    const struct quorum_trial *t = trial;
    const struct image_counts made = image_count(&t->image);

    return !t->is_own || memcmp(&made, &t->source, sizeof made) == 0 ? STATUS_OK
                                                                     : STATUS_CORRUPT;
}

static void quorum_trial_free(void *trial)
{
    struct quorum_trial *t = trial;

    image_release(&t->image);
    free(t);
}

static void quorum_on_machine_failed(void *ctx, enum status status, const char *why)
{
    fail(ctx, status, why);
}

static void quorum_on_report(void *ctx, enum machine_severity severity, const char *event,
                             const char *text)
{
    const struct quorum *q = ctx;

    if (q->o.on_log != NULL)
        q->o.on_log(q->o.ctx, (int)severity, event, text);
}

const struct machine_verbs quorum_machine_verbs = {
    .apply = quorum_apply,
    .applied = quorum_applied,
    .reset = quorum_reset,
    .snapshot = quorum_snapshot,
    .trial_new = quorum_trial_new,
    .trial_apply = quorum_trial_apply,
    .trial_check = quorum_trial_check,
    .trial_free = quorum_trial_free,
    .failed = quorum_on_machine_failed,
    .report = quorum_on_report,
};

/* Measured. The store counts segments and their indexes. */
static size_t quorum_memory_bytes(const struct quorum *q, size_t topics,
                                  size_t partitions, size_t replicas)
{
    enum { TOPIC_BYTES = 512, PARTITION_BYTES = 256, REPLICA_BYTES = 5120 };

    return (topics * TOPIC_BYTES + partitions * PARTITION_BYTES) *
               memory_account_plan(q->o.memory)->shards +
           replicas * REPLICA_BYTES;
}

void quorum_charge_memory(struct quorum *q)
{
    const struct tally *t = &q->o.image->tally;

    memory_charge(q->o.memory, MEMORY_PARTITIONS, &q->charged,
                  quorum_memory_bytes(q, q->o.image->by_name.count, (size_t)t->partitions,
                                      (size_t)tally_load(t, q->o.node_id).replicas));
}

/* What the controller decides about brokers and leaders is never refused: the cluster
 * would stop working. */
enum status quorum_admit_change(struct quorum *q, struct proposal *p)
{
    struct change *c = &p->change;
    const struct machine_proposal proposal = {
        .what = "metadata",
        .bytes = machine_batch_bytes(c->records, c->count),
        .growth = c->grows ? GROWTH_STORED : GROWTH_NONE,
        .level = q->o.image->level,
        .journal_file_bytes = q->o.journal_file_bytes,
    };
    enum status st;

    if (c->count == 0 || !c->is_optional)
        return STATUS_OK;
    if (c->adds_partitions
            ? !memory_admit(q->o.memory, MEMORY_PARTITIONS, &q->charged,
                            q->charged + quorum_memory_bytes(q, 0, c->count, c->count))
            : c->grows && memory_is_exhausted(q->o.memory)) {
        snprintf(c->why, sizeof c->why, "the metadata cannot grow: " MEMORY_REFUSAL);
        return STATUS_THROTTLED;
    }
    st = machine_limits_admit(q->machine, &proposal, c->why);
    return st == STATUS_AGAIN ? STATUS_THROTTLED : st;
}
