/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/recovery/recover.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/batch.h"
#include "storage/segment/damage.h"
#include "storage/segment/paths.h"
#include "storage/segment/scan.h"
#include "storage/recovery/sync_many.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Bytes that are gathered before they are written: of one log, and of all. */
THRESHOLD(STAGE_BYTES, 256 * 1024, 64);
THRESHOLD(STAGED_MAX, 64 * 1024 * 1024, 256);

/* One log that the journals speak of. The gathered bytes belong at `at` of `segment`. */
struct recover_log {
    struct log_id id;
    bool deleted; /* at least once: what comes after that is all there is */
    struct checkpoint_log *state; /* in recover.states; NULL: it does not exist (again) */
    bool placed;                  /* it is known where it ends in its files */
    bool has_more;                /* which may go on behind the last note */
    uint8_t *stage;
    size_t staged;
    int64_t segment;
    uint64_t at;
    int64_t *touched; /* segments to be synced */
    size_t touched_count;
    bool dir_unsynced;
    int64_t trimmed;    /* segments before this one are removed at the end */
    int64_t newest;     /* no segment file has a larger base; INT64_MAX: not known */
    int64_t from;       /* batches from here on were seen */
    struct batch *sent; /* those of them that have a producer */
    size_t sent_count;
    size_t sent_capacity;
};

void recover_init(struct recover *r, struct disk *d)
{
    *r = (struct recover){.disk = d, .notes.format = 1};
    map_init(&r->states);
    map_init(&r->logs);
}

static struct recover_log *log_find(struct recover *r, const struct log_id *id)
{
    struct recover_log *l = map_get(&r->logs, log_id_key(id));

    if (l != NULL)
        return l;
    l = must_zalloc(sizeof *l);
    l->id = *id;
    l->from = l->newest = INT64_MAX;
    CHECK(map_put(&r->logs, log_id_key(&l->id), l));
    return l;
}

static void log_release(struct recover_log *l)
{
    free(l->stage);
    free(l->touched);
    free(l->sent);
}

void recover_release(struct recover *r)
{
    struct recover_log *l;

    for (size_t i = 0; (l = map_next(&r->logs, &i));) {
        log_release(l);
        free(l);
    }
    map_release(&r->logs);
    checkpoint_free(&r->states);
}

static enum status close_file(struct disk *d, disk_file file, enum status st)
{
    struct disk_op op = {.kind = DISK_CLOSE, .file = file};
    enum status closed = disk_call(d, &op);

    return st ? st : closed;
}

/* ---- one log's files ----------------------------------------------------------------
 */

static void touch(struct recover_log *l, int64_t segment)
{
    for (size_t i = l->touched_count; i > 0; i--)
        if (l->touched[i - 1] == segment)
            return;
    l->touched = must_realloc(l->touched, (l->touched_count + 1) * sizeof *l->touched);
    l->touched[l->touched_count++] = segment;
    l->dir_unsynced = true;
}

static enum status write_stage(struct recover *r, struct recover_log *l)
{
    char path[PATH_BYTES];
    struct iovec iov = {l->stage, l->staged};
    struct disk_op open = {.kind = DISK_OPEN, .path = path, .flags = DISK_CREATE};
    struct disk_op op = {
        .kind = DISK_WRITE, .offset = l->at, .iov = &iov, .iov_count = 1};
    enum status st;

    if (l->staged == 0)
        return STATUS_OK;
    path_segment(path, &l->id, l->segment);
    touch(l, l->segment);
    if (l->newest < l->segment)
        l->newest = l->segment;
    r->staged -= l->staged;
    l->staged = 0;
    st = disk_call(r->disk, &open);
    if (st)
        return st;
    op.file = open.file;
    return close_file(r->disk, open.file, disk_call(r->disk, &op));
}

static enum status write_all(struct recover *r)
{
    struct recover_log *l;
    enum status st = STATUS_OK;

    for (size_t i = 0; st == STATUS_OK && (l = map_next(&r->logs, &i));) {
        st = write_stage(r, l);
        free(l->stage);
        l->stage = NULL;
    }
    return st;
}

/* Cut a segment file to its good bytes; a missing one is as good as an empty one. */
static enum status cut_file(struct recover *r, struct recover_log *l, int64_t segment,
                            uint64_t length)
{
    char path[PATH_BYTES];
    struct disk_op open = {.kind = DISK_OPEN, .path = path};
    struct disk_op op = {.kind = DISK_TRUNCATE, .offset = length};
    enum status st;

    path_segment(path, &l->id, segment);
    st = disk_call(r->disk, &open);
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    touch(l, segment);
    op.file = open.file;
    return close_file(r->disk, open.file, disk_call(r->disk, &op));
}

/* As cut_file, where more than zeros may be lost. */
static enum status recover_cut_and_report(struct recover *r, struct recover_log *l,
                                          int64_t segment, uint64_t length,
                                          enum cleanup_reason reason)
{
    char path[PATH_BYTES];
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    enum status st;

    path_segment(path, &l->id, segment);
    st = disk_call(r->disk, &stat);
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    if (stat.length > length)
        cleanup_report(&r->observer,
                       &(struct cleanup){reason, path, length, stat.length - length});
    return cut_file(r, l, segment, length);
}

/* Remove files of segments for which `low <= base < high` does not hold. */
static enum status remove_outside(struct recover *r, struct recover_log *l, int64_t low,
                                  int64_t high)
{
    char path[PATH_BYTES];
    struct disk_op list = {.kind = DISK_LIST, .path = path};
    enum status st;

    CHECK(low < high);
    CHECK(low <= l->state->state.first);
    path_log(path, &l->id);
    st = disk_call(r->disk, &list);
    if (st)
        return st;
    for (const char *name = list.names; *name != '\0' && st == STATUS_OK;
         name += strlen(name) + 1) {
        int64_t base;
        bool is_index;

        if (!path_parse_segment(name, &base, &is_index) || (base >= low && base < high))
            continue;
        if (is_index) {
            path_index(path, &l->id, base);
            st = disk_remove(r->disk, path);
        } else {
            path_segment(path, &l->id, base);
            st = cleanup_remove(r->disk, &r->observer,
                                base < low ? CLEANUP_TRIMMED : CLEANUP_TRUNCATED, path);
        }
        l->dir_unsynced = true;
    }
    free(list.names);
    return st;
}

static enum status remove_index(struct recover *r, struct recover_log *l, int64_t segment)
{
    char path[PATH_BYTES];

    path_index(path, &l->id, segment);
    l->dir_unsynced = true;
    return disk_remove(r->disk, path);
}

/* ---- frames -------------------------------------------------------------------------
 *
 * The journal may begin before the checkpoint. Then history is lived through once more:
 * old segments come into being and are cut again, and because nothing is left out of it
 * the end is the same. Only the start is the checkpoint's own knowledge: the frame that
 * moved it may not have become durable. So `first` and `start` never go back, and what
 * lies before them is removed at the end.
 */

/* Where a log stands of which no checkpoint tells: the first frame says so itself. If it
 * is not the log's very first, the checkpoint was lost, and opening the log must read its
 * files. */
static void state_from_frame(struct recover_log *l, const struct journal_frame *f)
{
    struct checkpoint_log *c = l->state;
    bool begins = f->kind == JOURNAL_START && f->payload.len > 0;
    bool tells_end = f->kind == JOURNAL_APPEND || f->kind == JOURNAL_TRUNCATE ||
                     f->kind == JOURNAL_PLACED || begins;
    /* A copy may hear of its leader's gaps before it has any record. */
    bool is_empty = f->kind == JOURNAL_COMPACT;

    l->placed = l->deleted || tells_end;
    c->unread =
        !l->deleted && !begins && (!tells_end || f->segment != 0 || f->position != 0);
    if (is_empty)
        return;
    c->state = (struct log_state){.first = f->segment,
                                  .start = f->segment,
                                  .last = f->segment,
                                  .position = f->position == UINT64_MAX ? 0 : f->position,
                                  .next = f->offset};
    if (c->state.first > 0)
        producers_begin_late(&c->producers);
}

static enum status log_begin(struct recover *r, struct recover_log *l,
                             const struct journal_frame *f)
{
    char path[PATH_BYTES];
    struct disk_op op = {.kind = DISK_MAKE_DIR, .path = path};
    enum status st;

    path_log(path, &l->id);
    st = disk_call(r->disk, &op);
    if (st != STATUS_OK && st != STATUS_EXISTS)
        return st;
    /* That it is seen does not mean that its name is on disk: the sync of the process
     * before may have failed. */
    r->logs_unsynced = true;
    l->state = map_get(&r->states, log_id_key(&l->id));
    l->placed = l->state != NULL;
    if (l->state == NULL) {
        l->state = checkpoint_get(&r->states, &l->id);
        state_from_frame(l, f);
    }
    return STATUS_OK;
}

/* The log goes on in a later segment: the one before it has its final length,
 * if its known batches reach up to that segment. */
static enum status move_on(struct recover *r, struct recover_log *l, int64_t segment)
{
    const struct log_state *s = &l->state->state;
    enum status st = write_stage(r, l);

    if (st == STATUS_OK && segment > s->last && l->placed && s->next >= segment)
        st = cut_file(r, l, s->last, s->position);
    return st;
}

/* What producers sent is put together at the end: the journal may begin with a history
 * that was cut since, and the checkpoint knows how it went on. */
static void cut_sent(struct recover_log *l, int64_t offset)
{
    while (l->sent_count > 0 && l->sent[l->sent_count - 1].base_offset >= offset)
        l->sent_count--;
    if (l->from > offset)
        l->from = offset;
}

static void note_sent(struct recover_log *l, const struct batch *b)
{
    cut_sent(l, b->base_offset);
    if (b->producer_id < 0 && !damage_is_marked_fill(b))
        return;
    if (l->sent_count == l->sent_capacity) {
        l->sent_capacity = l->sent_capacity ? l->sent_capacity * 2 : 16;
        l->sent = must_realloc(l->sent, l->sent_capacity * sizeof *l->sent);
    }
    l->sent[l->sent_count++] = *b;
}

static void settle_producers(struct recover_log *l)
{
    if (!PLANT(16))
        producers_cut(l->state->producers, l->from);
    for (size_t i = 0; i < l->sent_count; i++)
        producers_record(&l->state->producers, &l->sent[i], -1);
}

static enum status on_append(struct recover *r, struct recover_log *l,
                             const struct journal_frame *f)
{
    struct log_state *s = &l->state->state;
    enum status st = STATUS_OK;
    struct batch b;

    CHECK(batch_parse(f->payload, &b) == STATUS_OK);
    if (f->segment != s->last)
        st = move_on(r, l, f->segment);
    else if (l->staged > 0 && f->position != l->at + l->staged)
        st = write_stage(r, l);
    if (st == STATUS_OK && l->staged > 0 && l->staged + f->payload.len > STAGE_BYTES)
        st = write_stage(r, l);
    if (st)
        return st;
    if (l->stage == NULL || f->payload.len > STAGE_BYTES)
        l->stage = must_realloc(l->stage, f->payload.len > STAGE_BYTES ? f->payload.len
                                                                       : STAGE_BYTES);
    if (l->staged == 0) {
        l->segment = f->segment;
        l->at = f->position;
    }
    memcpy(l->stage + l->staged, f->payload.data, f->payload.len);
    l->staged += f->payload.len;
    r->staged += f->payload.len;
    epochs_truncate(&l->state->epochs, f->offset);
    epochs_note(&l->state->epochs, b.leader_epoch, f->offset);
    note_sent(l, &b);
    l->placed = true;
    s->last = f->segment;
    s->position = f->position + f->payload.len;
    s->next = batch_next_offset(&b);
    return r->staged > STAGED_MAX ? write_all(r) : STATUS_OK;
}

/* A batch that was not repeated, as its segment has it. */
static void follow(struct recover_log *l, const struct batch *b)
{
    epochs_truncate(&l->state->epochs, b->base_offset);
    epochs_note(&l->state->epochs, b->leader_epoch, b->base_offset);
    note_sent(l, b);
}

/* What only the segment has was durable there before this was written. */
static enum status on_placed(struct recover *r, struct recover_log *l,
                             const struct journal_frame *f)
{
    struct log_state *s = &l->state->state;
    struct bytes headers = f->payload;
    enum status st = f->segment != s->last ? move_on(r, l, f->segment) : STATUS_OK;
    struct batch b;

    for (; st == STATUS_OK && headers.len > 0; headers.len -= BATCH_HEADER) {
        CHECK(batch_parse_header(headers, &b) == STATUS_OK);
        follow(l, &b);
        headers.data += BATCH_HEADER;
    }
    l->placed = true;
    l->has_more = true;
    s->last = f->segment;
    s->position = f->position;
    s->next = f->offset;
    return st;
}

/* The store did not know where in the file the log was cut: read for it. What is damaged
 * before that place takes nothing with it. */
static enum status find_position(struct recover *r, struct recover_log *l,
                                 const struct journal_frame *f, uint64_t *position)
{
    char path[PATH_BYTES];
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    const struct checkpoint_log *known = l->state;
    struct scan scan = {.disk = r->disk,
                        .path = path,
                        .base = f->segment,
                        .upto = f->offset,
                        .sparse_end = known->unread ? f->offset
                                                    : known->state.compacted.sparse_end};
    enum scan_end end;
    enum status st;

    path_segment(path, &l->id, f->segment);
    *position = 0;
    if (f->offset == f->segment)
        return STATUS_OK;
    st = disk_call(r->disk, &stat);
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    scan.limit = stat.length;
    st = scan_run(&scan, &end);
    *position = scan.position;
    return st;
}

static enum status on_truncate(struct recover *r, struct recover_log *l,
                               const struct journal_frame *f)
{
    struct log_state *s = &l->state->state;
    uint64_t position = f->position;
    enum status st = write_stage(r, l);

    if (st == STATUS_OK && position == UINT64_MAX)
        st = find_position(r, l, f, &position);
    if (st == STATUS_OK && l->newest > f->segment)
        st = remove_outside(r, l, 0, f->segment + 1);
    l->newest = f->segment;
    if (st == STATUS_OK)
        st = remove_index(r, l, f->segment);
    if (st == STATUS_OK)
        st = recover_cut_and_report(r, l, f->segment, position, CLEANUP_TRUNCATED);
    l->placed = true;
    s->last = f->segment;
    s->position = position;
    s->next = f->offset;
    if (s->committed > f->offset)
        s->committed = f->offset;
    epochs_truncate(&l->state->epochs, f->offset);
    cut_sent(l, f->offset);
    return st;
}

/* The log began with this frame: all that its producers sent since is in the journal. */
static enum status begin_producers(struct recover_log *l, const struct journal_frame *f)
{
    struct reader r = reader_of(f->payload.data, f->payload.len);
    struct producers *known;

    if (!producers_read(&r, f->offset, &known))
        return STATUS_CORRUPT;
    producers_free(l->state->producers);
    l->state->producers = known;
    cut_sent(l, f->offset);
    return STATUS_OK;
}

static enum status on_start(struct recover *r, struct recover_log *l,
                            const struct journal_frame *f)
{
    struct log_state *s = &l->state->state;
    enum status st = write_stage(r, l);

    if (st == STATUS_OK && f->payload.len > 0)
        st = begin_producers(l, f);
    if (f->offset > s->start)
        s->start = f->offset;
    if (f->segment > s->first)
        s->first = f->segment;
    if (f->segment > l->trimmed)
        l->trimmed = f->segment;
    return st;
}

/* What the compaction does to the files is explained by them alone. */
static void on_compact(struct recover_log *l, const struct journal_frame *f)
{
    struct compacted *c = &l->state->state.compacted;

    if (f->offset > c->sparse_end)
        c->sparse_end = f->offset;
    if (f->segment > c->buried_end)
        c->buried_end = f->segment;
    c->copied_clean_end = (int64_t)f->position;
}

/* First out of sight under another name, so that a crash leaves no half of it. With a
 * `reason` (deletion.h) the name sends the directory to the quarantine. */
static enum status on_delete(struct recover *r, struct recover_log *l, int64_t reason)
{
    char from[PATH_BYTES], to[PATH_BYTES];
    struct disk_op stat = {.kind = DISK_STAT, .path = to};
    struct disk_op op = {.kind = DISK_RENAME, .path = from, .path2 = to};
    enum status st = reason != DELETION_NONE ? write_stage(r, l) : STATUS_OK;

    if (st)
        return st;
    r->staged -= l->staged;
    path_log(from, &l->id);
    for (uint64_t serial = 0;; serial++) {
        path_quarantined(to, &l->id, serial, reason);
        st = disk_call(r->disk, &stat);
        if (st == STATUS_NOT_FOUND)
            break;
        if (st)
            return st;
    }
    cleanup_report(&r->observer,
                   &(struct cleanup){.reason = CLEANUP_DELETED, .path = from});
    st = disk_call(r->disk, &op);
    r->logs_unsynced = true;
    checkpoint_forget(&r->states, &l->id);
    log_release(l);
    *l = (struct recover_log){
        .id = l->id, .from = INT64_MAX, .newest = INT64_MAX, .deleted = true};
    return st == STATUS_NOT_FOUND ? STATUS_OK : st;
}

static bool recover_headers_are_valid(struct bytes headers)
{
    struct batch b;

    for (; headers.len > 0; headers.len -= BATCH_HEADER, headers.data += BATCH_HEADER)
        if (batch_parse_header(headers, &b) != STATUS_OK)
            return false;
    return true;
}

bool recover_frame_is_valid(const struct journal_frame *f)
{
    const bool is_in_segment =
        f->segment >= 0 && f->segment <= f->offset && f->offset < INT64_MAX;
    struct batch b;

    switch (f->kind) {
    case JOURNAL_APPEND:
        return is_in_segment && batch_parse(f->payload, &b) == STATUS_OK &&
               b.base_offset == f->offset && b.size == f->payload.len;
    case JOURNAL_PLACED: return is_in_segment && recover_headers_are_valid(f->payload);
    case JOURNAL_TRUNCATE:
    case JOURNAL_START: return is_in_segment;
    case JOURNAL_DELETE:
    case JOURNAL_COMPACT: break;
    }
    return true;
}

enum status recover_frame(struct recover *r, const struct journal_frame *f)
{
    struct recover_log *l = log_find(r, &f->log);
    enum status st;

    CHECK(recover_frame_is_valid(f));
    st = l->state == NULL ? log_begin(r, l, f) : STATUS_OK;
    if (st)
        return st;
    switch (f->kind) {
    case JOURNAL_APPEND: return on_append(r, l, f);
    case JOURNAL_TRUNCATE: return on_truncate(r, l, f);
    case JOURNAL_START: return on_start(r, l, f);
    case JOURNAL_DELETE: return on_delete(r, l, f->offset);
    case JOURNAL_COMPACT: on_compact(l, f); return STATUS_OK;
    case JOURNAL_PLACED: return on_placed(r, l, f);
    }
    CHECK(false);
    return STATUS_CORRUPT;
}

/* Offset and epoch lie outside of a batch's checksum, so they must make sense here. */
static bool is_next(void *ctx, uint64_t position, const struct batch *b)
{
    struct recover_log *l = ctx;
    struct log_state *s = &l->state->state;

    if ((b->base_offset != s->next && b->base_offset > s->compacted.sparse_end) ||
        b->leader_epoch < epochs_last(&l->state->epochs))
        return false;
    follow(l, b);
    s->position = position + b->size;
    s->next = batch_next_offset(b);
    return true;
}

/* Behind the last note there may be more that was acknowledged (bulk.h). */
static enum status read_on(struct recover *r, struct recover_log *l)
{
    const struct log_state *s = &l->state->state;
    const int64_t noted = s->next;
    char path[PATH_BYTES];
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    struct scan scan = {.disk = r->disk,
                        .path = path,
                        .position = s->position,
                        .base = s->next,
                        .checksums = true,
                        .visit = is_next,
                        .ctx = l};
    enum scan_end end;
    enum status st;

    /* A checkpoint that is newer than the note may know later epochs. They are found
     * again in the batches, and must not make the batches before them look invalid. */
    epochs_truncate(&l->state->epochs, s->next);
    path_segment(path, &l->id, s->last);
    st = disk_call(r->disk, &stat);
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    scan.limit = stat.length;
    st = scan_run(&scan, &end);
    if (s->next > noted)
        MARK("records behind a segment's last note");
    if (st || end == SCAN_LIMIT || end == SCAN_ZEROS)
        return st;
    MARK("torn end of a segment");
    cleanup_report(&r->observer,
                   &(struct cleanup){CLEANUP_TORN_SEGMENT, path, s->position,
                                     stat.length - s->position});
    st = r->doubtful ? STATUS_OK : recover_doubt(r->disk);
    r->doubtful = true;
    return st;
}

/* The log's history is at its end: bring its files into the state that it came to. */
static enum status settle(struct recover *r, struct recover_log *l)
{
    struct log_state *s = &l->state->state;
    enum status st = STATUS_OK;

    if (s->last < s->first) { /* all its records were let go */
        s->last = s->first;
        s->position = 0;
        s->next = s->first;
    }
    if (l->has_more && l->placed)
        st = read_on(r, l);
    if (st)
        return st;
    epochs_trim(&l->state->epochs, s->start);
    settle_producers(l);
    /* Nothing but zeros may follow in a file whose end will be looked for, now or ever.
     */
    if (l->placed && l->has_more)
        st = cut_file(r, l, s->last, s->position);
    else if (l->placed && l->state->unread)
        st = recover_cut_and_report(r, l, s->last, s->position, CLEANUP_UNCONFIRMED_TAIL);
    /* Without a checkpoint, `first` is only the segment of the oldest frame. */
    return st ? st
              : remove_outside(r, l, l->state->unread ? l->trimmed : s->first, INT64_MAX);
}

static void sync_log(struct sync_many *m, const struct recover_log *l)
{
    char path[PATH_BYTES];

    for (size_t i = 0; i < l->touched_count; i++) {
        path_segment(path, &l->id, l->touched[i]);
        sync_many_add(m, path, 0);
    }
    path_log(path, &l->id);
    if (l->dir_unsynced)
        sync_many_add(m, path, DISK_DIRECTORY);
}

enum status recover_finish(struct recover *r)
{
    enum status st = write_all(r);
    struct recover_log *l;
    struct sync_many m;

    for (size_t i = 0; st == STATUS_OK && (l = map_next(&r->logs, &i));)
        st = l->state != NULL ? settle(r, l) : STATUS_OK;
    if (st)
        return st;
    sync_many_init(&m, r->disk);
    for (size_t i = 0; (l = map_next(&r->logs, &i));)
        sync_log(&m, l);
    if (r->logs_unsynced)
        sync_many_add(&m, PATH_LOGS, DISK_DIRECTORY);
    return sync_many_wait(&m);
}
