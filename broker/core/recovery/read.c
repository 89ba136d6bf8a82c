/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a directory's metadata as a broker's start does, through an overlay. */
#include "broker/core/recovery/recovery_inner.h"

#include "broker/core/quorum/vote_file.h"
#include "broker/core/recovery/overlay.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/machine/machine.h"
#include "storage/segment/paths.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>

const struct recovery_machine recovery_metadata = {{.topic = {[15] = 1}}, "metadata"};

static void recovery_on_durable(void *ctx, struct log *log)
{
}

/* store_close returns the failure. */
static void recovery_on_store_failed(void *ctx, enum status status, const char *what)
{
}

enum status recovery_open_store(const struct recovery_directory *dir, struct store **out)
{
    struct store_options options = store_options_default;

    options.format = dir->format;
    options.journal_seed = dir->seed;
    options.on_durable = recovery_on_durable;
    options.on_failed = recovery_on_store_failed;
    return store_open(out, dir->disk, &options);
}

/* ---- the metadata log ---- */

static enum status recovery_apply_record(void *ctx, int64_t offset, struct bytes record)
{
    return image_apply(&((struct recovery *)ctx)->image, offset, record, NULL);
}

static void recovery_on_machine_failed(void *ctx, enum status status, const char *why)
{
    struct recovery *r = ctx;

    r->failure = status;
    snprintf(r->failure_text, sizeof r->failure_text, "%s", why);
}

/* Nothing that the machine reports reaches the real disk. */
static void recovery_on_machine_report(void *ctx, enum machine_severity severity,
                                       const char *event, const char *text)
{
}

static void recovery_on_read(struct log_read *read)
{
    read->done = NULL;
}

static int64_t recovery_last_timestamp(struct disk *d, struct log *log)
{
    struct log_read read = {.from = log_end(log) - 1,
                            .upto = log_end(log),
                            .max_bytes = 1,
                            .first_whole = true,
                            .done = recovery_on_read};
    int64_t timestamp_ms = -1;
    struct batch b;

    if (log_start(log) == log_end(log))
        return -1;
    log_read_cold(log, &read);
    while (read.done != NULL)
        disk_poll(d, true);
    if (!read.status && read.slice_count > 0 &&
        !batch_parse((struct bytes){read.slices[0].data, read.slices[0].len}, &b))
        timestamp_ms = b.max_timestamp;
    log_read_release(&read);
    return timestamp_ms;
}

/* Records above the high watermark are applied too: the lost majority may have committed
 * them. */
static enum status recovery_read_log(struct recovery *r, struct store *store,
                                     struct disk *d, char why[static 256])
{
    static const struct machine_verbs verbs = {.apply = recovery_apply_record,
                                               .failed = recovery_on_machine_failed,
                                               .report = recovery_on_machine_report};
    const struct machine_options options = {.id = recovery_metadata.id,
                                            .name = recovery_metadata.name,
                                            .verbs = &verbs,
                                            .ctx = r};
    struct machine *m;
    const enum status st = machine_open(&m, store, d, &options, why);

    if (st)
        return st;
    machine_commit(m, log_end(machine_log(m)));
    r->position =
        (struct recovery_position){machine_tail_epoch(m), log_end(machine_log(m)),
                                   recovery_last_timestamp(d, machine_log(m))};
    machine_close(m);
    snprintf(why, 256, "%s", r->failure_text);
    return r->failure;
}

/* ---- the directory ---- */

static enum status recovery_read_vote(struct recovery *r, struct disk *d)
{
    struct vote_file file;
    struct raft_state state;
    const enum status st = vote_file_open(&file, d, &state, true);

    if (st)
        return st == STATUS_CORRUPT ? STATUS_OK : st;
    r->voted_epoch = state.epoch;
    vote_file_close(&file);
    return STATUS_OK;
}

static enum status recovery_read_overlay(struct recovery *r,
                                         const struct recovery_directory *overlay,
                                         char why[static 256])
{
    struct store_recovery replayed;
    struct store *store;
    enum status st = store_recover(overlay->disk, &replayed, why), closed;

    if (!st)
        st = store_tails(overlay->disk, &r->tails, &r->tail_count);
    if (!st)
        st = recovery_read_vote(r, overlay->disk);
    if (!st)
        st = recovery_open_store(overlay, &store);
    if (st)
        return st;
    for (size_t i = 0; i < r->tail_count; i++)
        CHECK(map_put(&r->tail_of, log_id_key(&r->tails[i].id), &r->tails[i]));
    st = recovery_read_log(r, store, overlay->disk, why);
    closed = store_close(store);
    return st ? st : closed;
}

enum status recovery_read(struct recovery **out, const struct recovery_directory *dir,
                          char why[static 256])
{
    struct recovery *r = must_zalloc(sizeof *r);
    struct recovery_directory overlay = *dir;
    enum status st;

    r->dir = *dir;
    image_init(&r->image);
    map_init(&r->tail_of);
    overlay.disk = overlay_open(dir->disk);
    st = recovery_read_overlay(r, &overlay, why);
    disk_close(overlay.disk);
    if (!st && recovery_endpoint(r) == NULL) {
        st = STATUS_NOT_FOUND;
        snprintf(why, 256,
                 "the directory has no metadata in which broker %d is registered",
                 dir->node_id);
    }
    if (st) {
        if (why[0] == '\0')
            snprintf(why, 256, "the directory cannot be read: %s",
                     disk_why(dir->disk, st));
        recovery_free(r);
        return st;
    }
    *out = r;
    return STATUS_OK;
}

void recovery_free(struct recovery *r)
{
    image_release(&r->image);
    map_release(&r->tail_of);
    free(r->tails);
    free(r);
}

struct recovery_position recovery_position(const struct recovery *r)
{
    return r->position;
}

bool recovery_knows_broker(const struct recovery *r, int32_t node_id)
{
    return image_broker(&r->image, node_id) != NULL;
}

bool recovery_is_only_voter(const struct recovery *r)
{
    return r->image.voter_count == 1 && r->image.voters[0].node_id == r->dir.node_id;
}

/* Older releases wrote no tokens. There, two foundings differ in their directories. */
bool recovery_contains(const struct recovery *r, const struct recovery *other)
{
    const struct image_broker *theirs = image_broker(&r->image, other->dir.node_id);
    const struct image_broker *ours = image_broker(&other->image, r->dir.node_id);
    const struct term *last = terms_find(&other->image.terms, other->position.epoch);

    if (theirs == NULL || !uuid_equal(theirs->directory, other->dir.id) ||
        (ours != NULL && !uuid_equal(ours->directory, r->dir.id)))
        return false;
    return !terms_lack(&r->image.terms, r->position.end, other->position.epoch,
                       last != NULL ? last->token : 0, other->position.end);
}
