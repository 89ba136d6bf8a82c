/* SPDX-License-Identifier: Apache-2.0
 *
 * Opening a log. Recovery and the checkpoint tell exactly where it stands, so little is
 * read: the indexes, and what the active segment's index does not cover. Where the
 * checkpoint knows nothing of a log, its files tell: then every batch is read and
 * checked. Damage inside of a segment does not keep the log closed; who reads there is
 * told. */
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/segment/scan.h"
#include "storage/store/store_inner.h"
#include "storage/segment/superseded.h"
#include "storage/segment/transactions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A larger index file is replaced. The new one, of INDEX_ENTRIES_MAX entries, must fit.
 */
THRESHOLD(INDEX_FILE_MAX, 64 * 1024 * 1024, 128 * 1024);
/* So is one that leaves more bytes of its segment uncovered. */
THRESHOLD(UNINDEXED_MAX, 4 * 1024 * 1024, 1);

struct load {
    struct log *log;
    struct disk *disk;
    struct cleanup_observer observer;
    int64_t *bases; /* of the files that were found, in order */
    size_t count;
    struct segment *segment;
    uint64_t position;    /* behind the batch that was visited last */
    int64_t indexed_next; /* the segment's end by its index file; 0: that does not say */
    bool reads_all;       /* and checks it */
    bool is_sparse;       /* something is missing */
    int64_t end;          /* of the log; 0: nobody knows */
    struct epochs_heard heard;
};

static int by_base(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

    return (a > b) - (a < b);
}

static enum status remove_segment(struct load *l, int64_t base,
                                  enum cleanup_reason reason)
{
    char path[PATH_BYTES];
    enum status st;

    path_index(path, &l->log->id, base);
    st = disk_remove(l->disk, path);
    if (st)
        return st;
    path_segment(path, &l->log->id, base);
    return cleanup_remove(l->disk, &l->observer, reason, path);
}

/* A segment behind the log's end may hold records that were committed, so it goes to the
 * quarantine. It is removed only if the disk has no room for a directory. */
static enum status load_quarantine_segment(struct load *l, int64_t base)
{
    struct store *s = l->log->store;
    char dir[PATH_BYTES], from[PATH_BYTES], to[2 * PATH_BYTES];
    struct disk_op make = {.kind = DISK_MAKE_DIR, .path = dir};
    struct disk_op rename = {.kind = DISK_RENAME, .path = from, .path2 = to};
    enum status st;

    path_quarantined(dir, &l->log->id, ++s->reaper.serial, DELETION_BEYOND_END);
    st = disk_call(l->disk, &make);
    if (st)
        return st == STATUS_NO_SPACE ? remove_segment(l, base, CLEANUP_BEYOND_END) : st;
    path_index(from, &l->log->id, base);
    st = disk_remove(l->disk, from);
    if (st == STATUS_OK)
        st = disk_sync_dir(l->disk, PATH_LOGS);
    path_segment(from, &l->log->id, base);
    snprintf(to, sizeof to, "%s%s", dir, strrchr(from, '/'));
    if (st == STATUS_OK) {
        cleanup_report(&l->observer,
                       &(struct cleanup){.reason = CLEANUP_BEYOND_END, .path = from});
        st = disk_call(l->disk, &rename);
    }
    if (st == STATUS_OK)
        st = disk_sync_dir(l->disk, dir);
    if (st == STATUS_OK)
        reaper_add_deleted(s, dir);
    return st;
}

/* The bases of the segment files, in order. What compaction had not finished goes, and
 * so do the aborted indexes of segments that are gone. */
static enum status list_segments(struct load *l)
{
    char path[PATH_BYTES];
    struct disk_op op = {.kind = DISK_LIST, .path = path};
    size_t n = 0, capacity = 0;
    int64_t *bases = NULL, base;
    bool is_index;
    enum status st;

    path_log(path, &l->log->id);
    st = disk_call(l->disk, &op);
    if (st)
        return st;
    for (const char *name = op.names; *name != '\0'; name += strlen(name) + 1) {
        if (path_parse_rewrite(name, &base) && st == STATUS_OK) {
            path_rewrite(path, &l->log->id, base);
            st = cleanup_remove(l->disk, &l->observer, CLEANUP_UNFINISHED_REWRITE, path);
        }
        if (!path_parse_segment(name, &base, &is_index) || is_index)
            continue;
        if (n == capacity) {
            capacity = capacity ? capacity * 2 : 8;
            bases = must_realloc(bases, capacity * sizeof *bases);
        }
        bases[n++] = base;
    }
    if (n > 1)
        qsort(bases, n, sizeof *bases, by_base);
    for (const char *name = op.names; *name != '\0' && !st; name += strlen(name) + 1) {
        if (!path_parse_aborted_index(name, &base) ||
            (n > 0 && bsearch(&base, bases, n, sizeof base, by_base) != NULL))
            continue;
        path_aborted_index(path, &l->log->id, base);
        st = disk_remove(l->disk, path);
    }
    free(op.names);
    if (st) {
        free(bases);
        return st;
    }
    l->bases = bases;
    l->count = n;
    return STATUS_OK;
}

static bool visit(void *ctx, uint64_t position, const struct batch *b)
{
    struct load *l = ctx;
    struct segment *s = l->segment;
    /* Behind a gap of compaction a batch's own offset may be damaged unnoticed. */
    const int64_t indexed = position == l->position ? s->next : b->base_offset;

    /* Its epoch may have turned; its offset was looked at (scan.h). */
    if (!l->reads_all && !log_batch_follows(l->log, b->base_offset, b))
        return false;
    /* Compaction in 0.8.0 could grow a segment beyond what an entry can hold. */
    if (position <= UINT32_MAX && indexed - s->base <= UINT32_MAX)
        index_add(&s->index, (uint64_t)l->log->config.index_interval_bytes,
                  (struct index_entry){(uint32_t)(indexed - s->base), (uint32_t)position,
                                       s->max_timestamp});
    if (s->max_timestamp < b->max_timestamp)
        s->max_timestamp = b->max_timestamp;
    /* One batch stands right behind the other: what is missing was left out. */
    l->is_sparse |= b->base_offset > s->next || b->count <= b->last_offset_delta;
    if (l->reads_all) {
        epochs_hear(&l->log->epochs, &l->heard, b->leader_epoch, b->base_offset);
        producers_record(&l->log->producers, b, -1);
    }
    s->next = batch_next_offset(b);
    l->position = position + b->size;
    return true;
}

/* Walk the segment's batches from the end of its index up to `limit`. `stopped` is where
 * the good ones end. */
static enum status scan_segment(struct load *l, uint64_t limit, uint64_t *stopped,
                                enum scan_end *end)
{
    struct segment *s = l->segment;
    struct index_entry from = index_last(&s->index);
    char path[PATH_BYTES];
    struct scan scan = {
        .disk = l->disk,
        .path = path,
        .position = from.position,
        .limit = limit,
        .base = s->base + from.offset,
        .checksums = l->reads_all,
        .upto = l->end,
        .sparse_end = l->log->compacted.sparse_end,
        .visit = visit,
        .ctx = l,
    };
    enum status st;

    path_segment(path, &s->id, s->base);
    s->max_timestamp = from.time_before;
    s->next = s->base + from.offset;
    l->position = from.position;
    st = scan_run(&scan, end);
    *stopped = scan.position;
    if (scan.passed) { /* join_segments has it looked at */
        s->next = scan.gap;
        *end = SCAN_BAD;
    }
    return st;
}

/* `*is_good`: all of the file was taken, so that entries may be appended to it. */
static enum status load_index(struct load *l, uint64_t position_max, bool *is_good)
{
    struct segment *s = l->segment;
    struct index_prefix good;
    char path[PATH_BYTES];
    uint8_t *data;
    size_t len;
    enum status st;

    path_index(path, &s->id, s->base);
    st = disk_read_all(l->disk, path, INDEX_FILE_MAX, &data, &len);
    *is_good = st == STATUS_NOT_FOUND;
    if (st)
        return st == STATUS_NO_FILES || st == STATUS_NO_MEMORY ? st : STATUS_OK;
    good = index_decode(&s->index, (struct bytes){data, len}, s->base,
                        (uint64_t)l->log->config.index_interval_bytes, position_max);
    free(data);
    *is_good = good.bytes == len;
    if (good.position > 0 && good.position == position_max)
        l->indexed_next = s->base + good.offset;
    s->index_length = good.bytes;
    s->index_saved = PLANT(43) ? index_last(&s->index).position : good.position;
    return STATUS_OK;
}

/* Writes a new index file. The index is a hint, so a failure costs only the next start.
 */
static void load_write_index(struct load *l, const char *path)
{
    struct segment *s = l->segment;
    struct writer entries = writer_growing();
    const struct bytes news = segment_index_news(s, &entries);
    struct iovec iov = {entries.data, news.len};
    struct disk_op open = {.kind = DISK_OPEN, .path = path, .flags = DISK_CREATE};
    struct disk_op write = {.kind = DISK_WRITE, .iov = &iov, .iov_count = 1};
    struct disk_op close = {.kind = DISK_CLOSE};

    CHECK(s->index_length == 0 && s->index_saved == 0);
    if (news.len > 0 && writer_status(&entries) == STATUS_OK &&
        disk_call(l->disk, &open) == STATUS_OK) {
        write.file = close.file = open.file;
        if (disk_call(l->disk, &write) == STATUS_OK) {
            s->index_length = news.len;
            s->index_saved = s->size;
        }
        (void)!disk_call(l->disk, &close);
    }
    writer_release(&entries);
}

/* Without this, every start would read what this one had to read. */
static enum status load_replace_index(struct load *l)
{
    struct segment *s = l->segment;
    char path[PATH_BYTES];
    enum status st;

    path_index(path, &s->id, s->base);
    st = disk_remove(l->disk, path);
    s->index_length = s->index_saved = 0;
    if (st == STATUS_OK)
        load_write_index(l, path);
    return st;
}

/* Fill in a segment of which `size` bytes count. */
static enum status load_segment(struct load *l, uint64_t size)
{
    struct store *store = l->log->store;
    struct segment *s = l->segment;
    char path[PATH_BYTES];
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    uint64_t stopped;
    bool is_index_good = !l->reads_all;
    enum scan_end end;
    enum status st;

    if (store->options.index_bytes > 0 &&
        store->loaded_index_bytes > store->options.index_bytes / 3)
        store_limit_indexes(store, l->log);
    l->indexed_next = 0;
    path_segment(path, &s->id, s->base);
    st = disk_call(l->disk, &stat);
    if (st == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (st)
        return st;
    s->exists = true;
    s->reserved = stat.length;
    s->begun_ms = l->log->config.is_lenient ? -1 : stat.made_ms;
    s->written_ms = stat.written_ms;
    if (size == LOG_UNKNOWN)
        size = stat.length;
    if (!l->reads_all)
        st = load_index(l, size < stat.length ? size : stat.length, &is_index_good);
    if (st == STATUS_OK)
        st = scan_segment(l, size, &stopped, &end);
    if (st)
        return st;
    /* In the active segment of a log that nobody knows, the zeros are its end. */
    if (l->reads_all && end == SCAN_ZEROS)
        size = stopped;
    if (l->reads_all && end == SCAN_BAD)
        return STATUS_CORRUPT;
    s->size = s->flushed = s->written = size;
    store->loaded_index_bytes += s->index.capacity * sizeof *s->index.entries;
    if (is_index_good && size - s->index_saved <= UNINDEXED_MAX)
        return STATUS_OK;
    /* An index that passes over damage would hide it from the next start. */
    return stopped == size && end != SCAN_BAD ? load_replace_index(l) : STATUS_OK;
}

static bool has_file(const struct load *l, int64_t base)
{
    return l->count > 0 && bsearch(&base, l->bases, l->count, sizeof base, by_base);
}

/* The segment just loaded ends behind the base of file number `*at`. If a compaction has
 * provably merged that file and those after it into the segment, they are removed and
 * `*at` moves behind them. Otherwise the offset of the segment's newest batch is damaged.
 */
static enum status load_remove_superseded(struct load *l, size_t *at)
{
    const struct segment *merged = l->segment;
    char dir[PATH_BYTES];
    size_t end = *at;
    bool is_proven;
    enum status st;

    while (end < l->count && l->bases[end] < merged->next)
        end++;
    CHECK(end > *at);
    st = superseded_prove(l->disk, &merged->id, merged->base, l->bases[end - 1],
                          merged->next, &is_proven);
    if (st || !is_proven)
        return st;
    /* The process may have been killed before the merged file's name was durable. */
    path_log(dir, &merged->id);
    st = disk_sync_dir(l->disk, dir);
    for (; *at < end && st == STATUS_OK; (*at)++)
        st = remove_segment(l, l->bases[*at], CLEANUP_SUPERSEDED);
    return st;
}

/* A merged segment ends where a file begins, within the compacted part of the log. The
 * index of the file that it replaced is gone, so an index that names another end
 * disproves it. */
static bool load_may_be_merged(const struct load *l, size_t at, int64_t last)
{
    const int64_t next = l->segment->next;

    return at < l->count && l->bases[at] < next &&
           (l->indexed_next == 0 || l->indexed_next == next) &&
           l->bases[at] < l->log->compacted.sparse_end && next <= last &&
           (next == last || has_file(l, next));
}

/* Each file ends where the next one begins, and the last where the log does. Where it
 * does not, something is missing, and the scrub finds out what. It was not written later
 * than what follows. */
static void join_segments(struct log *log)
{
    const struct segment *after = NULL;

    for (uint32_t i = log->segment_count; i-- > 0;) {
        struct segment *s = log->segments[i];
        const int64_t next = after != NULL ? after->base : log->end;
        const int64_t found = s->next;

        s->next = next;
        if (found != next && after != NULL && s->max_timestamp < after->max_timestamp)
            s->max_timestamp = after->max_timestamp;
        if (found != next && after != NULL && s->written_ms < after->written_ms)
            s->written_ms = after->written_ms;
        if (found != next)
            scrub_suspect(log, s, found < next ? found : s->base);
        after = s;
    }
}

/* The file that is being written has lost its end: nothing can be written behind it, so
 * the log goes on in another one. */
static void go_on_behind(struct log *log, const struct log_state *state)
{
    struct segment *s = log_active(log);

    if (s->reserved >= state->position)
        return;
    s->size = s->flushed = s->written = s->reserved;
    log_add_segment(log, state->next);
}

/* Its files and nothing else: what lies outside of [first, last] was on its way out. A
 * file that is missing is one without batches. */
static enum status load_known(struct load *l, const struct log_state *state)
{
    const int64_t *bases = l->bases;
    struct log *log = l->log;
    enum status st;

    log->compacted = state->compacted;
    l->end = state->next;
    if (state->first < state->last && !has_file(l, state->first))
        l->segment = log_add_segment(log, state->first);
    for (size_t i = 0; i < l->count;) {
        const int64_t base = bases[i++];

        if (base == state->last)
            continue;
        if (base < state->first) {
            st = remove_segment(l, base, CLEANUP_TRIMMED);
        } else if (base > state->last) {
            st = load_quarantine_segment(l, base);
        } else {
            l->segment = log_add_segment(log, base);
            st = load_segment(l, LOG_UNKNOWN);
            if (st == STATUS_OK && load_may_be_merged(l, i, state->last))
                st = load_remove_superseded(l, &i);
        }
        if (st)
            return st;
    }
    l->segment = log_add_segment(log, state->last);
    st = load_segment(l, state->position);
    if (st)
        return st;
    go_on_behind(log, state);
    log->start = state->start;
    log->end = state->next;
    return STATUS_OK;
}

static enum status load_unknown(struct load *l)
{
    const int64_t *bases = l->bases;
    const size_t count = l->count;
    struct log *log = l->log;
    enum status st = STATUS_OK;

    l->reads_all = true;
    l->heard.first = count > 0 ? bases[0] : 0;
    for (size_t i = 0; i < count && st == STATUS_OK;) {
        if (i > 0 && l->segment->next != bases[i])
            return STATUS_CORRUPT;
        l->segment = log_add_segment(log, bases[i++]);
        st = load_segment(l, LOG_UNKNOWN);
        if (st || i == count || l->segment->next <= bases[i])
            continue;
        if (l->segment->next < bases[count - 1] && !has_file(l, l->segment->next))
            return STATUS_CORRUPT;
        st = load_remove_superseded(l, &i);
    }
    if (st)
        return st;
    if (count == 0)
        log_add_segment(log, 0);
    log->start = log->segments[0]->base;
    log->end = log_active(log)->next;
    /* Nobody knows which newer records were the reason. */
    if (l->is_sparse)
        log->compacted.sparse_end = log->end;
    return STATUS_OK;
}

/* Compaction only shrinks files. Older ones hold superseded and aborted records again. */
static void load_check_for_restore(struct log *log, uint64_t clean_bytes)
{
    const struct compacted c = log->compacted;

    log->was_restored = clean_bytes > 0 && log_clean_bytes(log) > clean_bytes;
    if (!log->was_restored)
        return;
    MARK("compacted segments were restored from a copy");
    log->compacted =
        (struct compacted){.sparse_end = c.sparse_end, .buried_end = c.buried_end};
}

enum status log_load(struct log *log, struct disk *d, struct checkpoint_log *known)
{
    const struct store_options *o = &log->store->options;
    struct load l = {.log = log, .disk = d, .observer = {o->on_cleanup, o->ctx}};
    enum status st = list_segments(&l);

    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_CORRUPT : st;
    if (known != NULL && !known->unread) {
        for (uint32_t i = 0; i < known->epochs.count; i++)
            epochs_note(&log->epochs, known->epochs.list[i].epoch,
                        known->epochs.list[i].offset);
        st = load_known(&l, &known->state);
    } else {
        st = load_unknown(&l);
    }
    free(l.bases);
    if (st)
        return st;
    if (!l.reads_all) {
        log->producers = known->producers;
        known->producers = NULL;
    } else if (log->start > 0) {
        producers_begin_late(&log->producers);
    }
    if (log->start > log->end)
        log->start = log->end;
    log->flushing = log_active(log);
    log->durable = log->flushed = log->end;
    if (!l.reads_all)
        log->committed =
            known->state.committed < log->end ? known->state.committed : log->end;
    log->opened_end = log->end;
    log->wanted_end = log->compacted.clean_end;
    /* Checkpoints of older releases do not say that these ranges are dropped. */
    transactions_settle(producers_transactions(log->producers), 0,
                        log->compacted.clean_end);
    if (!l.reads_all)
        load_check_for_restore(log, known->state.clean_bytes);
    join_segments(log);
    epochs_truncate(&log->epochs, log->end); /* it brought no record */
    log->tail_epoch = epochs_last(&log->epochs);
    log->tail_doubtful = l.reads_all && l.heard.said == 1;
    log->has_dir = true;
    return STATUS_OK;
}
