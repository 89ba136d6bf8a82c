/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/journal/journal.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/journal/hot_buffer.h"
#include "storage/journal/journal_files.h"
#include "storage/journal/journal_pace.h"

#include <stdlib.h>
#include <string.h>

/* What one write may carry: beyond this the disk gives no more for a longer wait. */
THRESHOLD(WRITE_BYTES_MAX, 4 * JOURNAL_BUFFER, DISK_ALIGN);
THRESHOLD(SMALL_BYTES, 64 * 1024, DISK_ALIGN);
THRESHOLD(WRITE_GROUPS_MAX, DISK_IOV_MAX, 1);
/* A large write is half forgotten after about so many small ones. */
enum { FORGETS = 8 };

/* A group that is gathering, waits to be written, or is being written. */
struct group {
    struct hot_buffer *buffer; /* with a reference */
    size_t at;                 /* where it begins in the buffer */
    size_t length;             /* header and frames so far */
    uint32_t frames;
    journal_seq sequence;
    STAILQ_ENTRY(group) link;
};

STAILQ_HEAD(group_queue, group);

/* A durable write on its way, and what it carries. */
struct journal_write {
    struct journal *journal;
    struct group_queue groups;
    struct disk_op op;
    struct iovec iov[DISK_IOV_MAX];
    uint64_t bytes;
    bool arrived;
    bool shares_disk;
};

struct journal {
    struct disk *disk;
    struct journal_options options;
    struct journal_files files;
    struct hot_pool *pool;
    TAILQ_HEAD(hot_list_of, hot_buffer)
    hot; /* retained, oldest first; the last one is filling */
    uint64_t hot_bytes;
    struct group *gathering; /* NULL: nothing yet */
    struct group_queue waiting;
    uint64_t waiting_bytes;
    struct journal_write writes[JOURNAL_WRITES_MAX]; /* a ring, in the groups' order */
    unsigned first_write, write_count;
    struct group_queue spare; /* structures for use again */
    journal_seq next;         /* sequence of the group that gathers, or will */
    journal_seq durable;
    journal_seq flushed;  /* groups before this one were written to segments, */
    journal_seq released; /* and those before this one are safe there */
    uint32_t chain;       /* crc of the newest sealed group */
    uint64_t gathered;    /* appends that no write carries yet */
    uint64_t expected;    /* as many as the newest write carried; once it has arrived,
                           * also those that waited for the next */
    int64_t usual_us;     /* how long a write lately took: about the median */
    int64_t small_us;     /* the quickest small ones */
    uint64_t write_bytes; /* of a large write of late */
    struct journal_gap gap;
    bool is_gap_due;
    bool shares_disk; /* journal_share_disk */
    bool failed;
    struct journal_stats stats;
};

enum status journal_open(struct journal **out, struct disk *d,
                         const struct journal_options *options)
{
    struct journal *j = must_zalloc(sizeof *j);
    enum status st;

    j->disk = d;
    j->options = *options;
    j->options.file_bytes =
        (options->file_bytes + JOURNAL_BUFFER - 1) & ~(uint64_t)(JOURNAL_BUFFER - 1);
    st = journal_files_open(&j->files, d, &j->options, true);
    if (st) {
        free(j);
        return st;
    }
    j->pool = hot_pool_open(JOURNAL_BUFFER, 2);
    TAILQ_INIT(&j->hot);
    STAILQ_INIT(&j->waiting);
    for (unsigned i = 0; i < JOURNAL_WRITES_MAX; i++) {
        j->writes[i].journal = j;
        STAILQ_INIT(&j->writes[i].groups);
    }
    STAILQ_INIT(&j->spare);
    j->next = 1;
    j->flushed = 1;
    j->released = 1;
    *out = j;
    return STATUS_OK;
}

void journal_use_salts(struct journal *j)
{
    j->files.is_salted = true;
}

static void free_groups(struct group_queue *queue)
{
    struct group *g;

    while ((g = STAILQ_FIRST(queue)) != NULL) {
        STAILQ_REMOVE_HEAD(queue, link);
        if (g->buffer != NULL)
            buf_unref(&g->buffer->buf);
        free(g);
    }
}

void journal_close(struct journal *j)
{
    struct hot_buffer *b;

    while (j->write_count > 0)
        disk_poll(j->disk, true);
    journal_files_close(&j->files);
    if (j->gathering != NULL)
        STAILQ_INSERT_TAIL(&j->waiting, j->gathering, link);
    free_groups(&j->waiting);
    free_groups(&j->spare);
    while ((b = TAILQ_FIRST(&j->hot)) != NULL) {
        TAILQ_REMOVE(&j->hot, b, link);
        buf_unref(&b->buf);
    }
    hot_pool_close(j->pool);
    free(j);
}

/* ---- gathering -----------------------------------------------------------------------
 */

static struct hot_buffer *add_buffer(struct journal *j, size_t bytes)
{
    struct hot_buffer *b = hot_buffer_new(j->pool, bytes);

    TAILQ_INSERT_TAIL(&j->hot, b, link);
    j->hot_bytes += b->buf.capacity;
    return b;
}

/* Begin a group with room for a frame of `size` bytes. */
static void begin_group(struct journal *j, size_t size)
{
    struct hot_buffer *b = TAILQ_LAST(&j->hot, hot_list_of);
    struct group *g = STAILQ_FIRST(&j->spare);
    size_t need = JOURNAL_GROUP_HEADER + size;

    if (b == NULL || b->buf.capacity - b->used < need)
        b = add_buffer(j, need > JOURNAL_BUFFER ? disk_padded(need) : JOURNAL_BUFFER);
    if (g != NULL)
        STAILQ_REMOVE_HEAD(&j->spare, link);
    else
        g = must_alloc(sizeof *g);
    *g = (struct group){.buffer = container_of(buf_ref(&b->buf), struct hot_buffer, buf),
                        .at = b->used,
                        .length = JOURNAL_GROUP_HEADER,
                        .sequence = j->next};
    b->last = j->next;
    j->gathering = g;
}

/* Close the group to further frames: pad it, and count the padding as used. */
static void end_group(struct journal *j)
{
    struct group *g = j->gathering;
    size_t padded = disk_padded(g->length);

    memset(g->buffer->buf.data + g->at + g->length, 0, padded - g->length);
    g->buffer->used = g->at + padded;
    j->gathering = NULL;
    j->next++;
    j->waiting_bytes += padded;
    STAILQ_INSERT_TAIL(&j->waiting, g, link);
}

/* Whether the gathering group takes `size` bytes more: a group lies in one buffer and, if
 * it has more than one frame, fits into a file of the usual size. */
static bool group_takes(const struct journal *j, const struct group *g, size_t size)
{
    return g->buffer->buf.capacity - g->at - g->length >= size &&
           JOURNAL_HEADER + g->length + size <= j->options.file_bytes;
}

journal_seq journal_append(struct journal *j, const struct journal_frame *frame,
                           struct slice *hot)
{
    size_t size = journal_frame_size(frame->payload.len);
    struct group *g = j->gathering;
    uint8_t *at;

    CHECK(frame->payload.len <= JOURNAL_PAYLOAD_MAX);
    if (g != NULL && !group_takes(j, g, size)) {
        end_group(j);
        g = NULL;
    }
    if (g == NULL) {
        begin_group(j, size);
        g = j->gathering;
    }
    at = g->buffer->buf.data + g->at + g->length;
    journal_frame_write(at, frame);
    if (hot != NULL)
        *hot = slice_of(&g->buffer->buf, at + JOURNAL_FRAME_HEADER, frame->payload.len);
    g->length += size;
    g->frames++;
    j->gathered++;
    j->stats.frames++;
    j->stats.bytes_payload += frame->payload.len;
    return g->sequence;
}

/* ---- writing -------------------------------------------------------------------------
 */

static struct journal_write *write_at(struct journal *j, unsigned number)
{
    return &j->writes[(j->first_write + number) % JOURNAL_WRITES_MAX];
}

/* The oldest write has arrived: its buffers are the hot tail's alone now. */
static void end_write(struct journal *j)
{
    struct journal_write *w = write_at(j, 0);
    struct group *g;

    while ((g = STAILQ_FIRST(&w->groups)) != NULL) {
        STAILQ_REMOVE_HEAD(&w->groups, link);
        if (!j->failed)
            j->durable = g->sequence;
        buf_unref(&g->buffer->buf);
        g->buffer = NULL;
        STAILQ_INSERT_HEAD(&j->spare, g, link);
    }
    j->first_write = (j->first_write + 1) % JOURNAL_WRITES_MAX;
    j->write_count--;
}

/* A group is durable only with all before it: what arrived early waits for them. */
static void write_done(struct disk_op *op)
{
    struct journal_write *w = container_of(op, struct journal_write, op);
    struct journal *j = w->journal;
    const journal_seq durable = j->durable;
    const bool fails = op->status != STATUS_OK && !j->failed;

    j->stats.write_us += op->took_us;
    j->stats.write_buckets[latency_bucket(op->took_us)]++;
    if (w->bytes <= SMALL_BYTES && j->small_us > 0) /* usual_us begins too low */
        journal_gap_update(&j->gap, (int64_t)op->took_us,
                           j->usual_us > j->small_us ? j->usual_us : j->small_us);
    j->usual_us = journal_usual(j->usual_us, (int64_t)op->took_us);
    if (w->bytes <= SMALL_BYTES &&
        (!w->shares_disk || j->small_us == 0 || (int64_t)op->took_us < j->small_us))
        j->small_us = journal_quickest(j->small_us, (int64_t)op->took_us);
    w->arrived = true;
    j->failed |= fails;
    while (j->write_count > 0 && write_at(j, 0)->arrived)
        end_write(j);
    if (j->write_count == 0)
        j->expected += j->gathered;
    j->is_gap_due = j->write_count == 0 && j->expected > 1 && w->bytes <= SMALL_BYTES;
    if (fails || j->durable > durable)
        j->options.on_durable(j->options.ctx, j->durable, op->status);
}

static void seal(struct journal *j, struct group *g, const struct journal_file *file)
{
    struct journal_group_header h = {
        .generation = file->generation,
        .salt = file->salt,
        .sequence = g->sequence,
        .durable = j->durable,
        .previous = j->chain,
        .length = (uint32_t)g->length,
        .frames = g->frames,
    };

    journal_group_seal(g->buffer->buf.data + g->at, &h);
    j->chain = h.crc;
}

/* Move groups that fit into one write and into the file from `waiting` to it. Returns
 * their bytes. */
static uint64_t take_groups(struct journal *j, struct journal_write *w,
                            struct journal_file *file)
{
    uint64_t bytes = 0;
    unsigned n = 0;
    struct group *g;

    while ((g = STAILQ_FIRST(&j->waiting)) != NULL && n < WRITE_GROUPS_MAX) {
        uint64_t padded = disk_padded(g->length);

        if ((n > 0 && bytes + padded > WRITE_BYTES_MAX) ||
            file->position + bytes + padded > file->length)
            break;
        STAILQ_REMOVE_HEAD(&j->waiting, link);
        STAILQ_INSERT_TAIL(&w->groups, g, link);
        file->last = g->sequence;
        seal(j, g, file);
        w->iov[n++] = (struct iovec){g->buffer->buf.data + g->at, padded};
        bytes += padded;
    }
    w->op = (struct disk_op){.kind = DISK_WRITE,
                             .file = file->file,
                             .offset = file->position,
                             .iov = w->iov,
                             .iov_count = n,
                             .sync = true,
                             .done = write_done};
    return bytes;
}

static void start_write(struct journal *j)
{
    struct group *first = STAILQ_FIRST(&j->waiting);
    uint64_t least = disk_padded(first->length), bytes;
    uint64_t most = least > WRITE_BYTES_MAX ? least : WRITE_BYTES_MAX;
    struct journal_file *file = journal_files_for(&j->files, least);
    struct journal_write *w = write_at(j, j->write_count);

    if (most > j->waiting_bytes)
        most = j->waiting_bytes;
    if (file == NULL || !journal_files_clear(&j->files, file, file->position, most))
        return;
    bytes = take_groups(j, w, file);
    CHECK(bytes > 0 && bytes <= most);
    w->arrived = false;
    w->shares_disk = j->shares_disk;
    w->bytes = bytes;
    file->position += bytes;
    j->waiting_bytes -= bytes;
    j->write_count++;
    j->stats.groups += w->op.iov_count;
    j->stats.writes++;
    j->stats.bytes_written += bytes;
    j->expected = j->gathered;
    j->gathered = 0;
    j->write_bytes -= j->write_bytes / FORGETS;
    if (j->write_bytes < bytes)
        j->write_bytes = bytes;
    disk_submit(j->disk, &w->op);
}

bool journal_expects_more(const struct journal *j)
{
    return !j->failed && j->write_count == 0 && j->gathered > 0 &&
           journal_expects(j->gathered, j->expected);
}

int64_t journal_patience_us(const struct journal *j)
{
    return journal_expects_more(j)
               ? journal_patience(j->gathered, j->expected, j->usual_us)
               : 0;
}

int64_t journal_take_gap_us(struct journal *j)
{
    const bool is_due = j->is_gap_due;

    j->is_gap_due = false;
    if (j->gathered >= j->expected || journal_waiting_bytes(j) > SMALL_BYTES)
        return -1;
    return is_due ? j->gap.gap_ns / 1000 : 0;
}

void journal_share_disk(struct journal *j, bool shares)
{
    j->shares_disk = shares;
}

int64_t journal_small_us(const struct journal *j)
{
    return j->small_us;
}

uint64_t journal_waiting_bytes(const struct journal *j)
{
    return j->waiting_bytes + (j->gathering != NULL ? j->gathering->length : 0);
}

void journal_commit(struct journal *j)
{
    if (j->failed || !journal_write_pays(j->write_count, journal_waiting_bytes(j)))
        return;
    if (j->gathering != NULL)
        end_group(j);
    start_write(j);
    journal_files_work(&j->files, journal_zeros_pay(j->write_bytes));
}

enum status journal_broken(const struct journal *j)
{
    return j->files.broken;
}

bool journal_is_stuck(const struct journal *j)
{
    const struct group *first = STAILQ_FIRST(&j->waiting);

    return !j->failed && j->write_count == 0 && first != NULL &&
           journal_files_are_full(&j->files, disk_padded(first->length));
}

void journal_insist(struct journal *j, journal_seq upto)
{
    if (STAILQ_FIRST(&j->waiting)->sequence > upto)
        return;
    MARK("journal larger than it should be");
    journal_files_exceed(&j->files);
}

/* ---- release -------------------------------------------------------------------------
 */

static void evict(struct journal *j)
{
    struct hot_buffer *b;
    journal_seq upto = 0;
    uint64_t left = j->hot_bytes;

    TAILQ_FOREACH (b, &j->hot, link) {
        if (left <= j->options.hot_bytes || b->last >= j->flushed ||
            (TAILQ_NEXT(b, link) == NULL && b->buf.capacity <= JOURNAL_BUFFER))
            break;
        upto = b->last;
        left -= b->buf.capacity;
    }
    if (upto == 0 || PLANT(24))
        return;
    j->options.on_evict(j->options.ctx, upto);
    while (j->hot_bytes > left) {
        b = TAILQ_FIRST(&j->hot);
        TAILQ_REMOVE(&j->hot, b, link);
        j->hot_bytes -= b->buf.capacity;
        buf_unref(&b->buf);
    }
}

void journal_flushed(struct journal *j, journal_seq oldest)
{
    CHECK(oldest <= j->durable + 1);
    if (oldest <= j->flushed)
        return;
    j->flushed = oldest;
    evict(j);
}

void journal_release(struct journal *j, journal_seq oldest)
{
    CHECK(oldest >= j->released);
    CHECK(oldest <= j->durable + 1);
    j->released = oldest;
    journal_files_release(&j->files, oldest);
    journal_flushed(j, oldest);
}

journal_seq journal_forgotten(const struct journal *j)
{
    return j->files.told;
}

void journal_forget(struct journal *j)
{
    if (!j->failed)
        journal_files_tell(&j->files);
}

void journal_trim(struct journal *j)
{
    hot_pool_trim(j->pool);
    journal_files_retry(&j->files);
}

uint64_t journal_room(const struct journal *j)
{
    uint64_t room = journal_files_room(&j->files), taken = journal_waiting_bytes(j);

    return room > taken ? room - taken : 0;
}

bool journal_has_room(const struct journal *j)
{
    return journal_room(j) >= j->options.file_bytes;
}

journal_seq journal_pressure(const struct journal *j, uint64_t hot_least)
{
    uint64_t left = j->hot_bytes, enough = j->options.hot_bytes / 4 * 3;
    journal_seq upto = 0;
    struct hot_buffer *b;

    if (enough < hot_least)
        enough = hot_least;
    if (journal_files_press(journal_files_used(&j->files), j->options.files_max,
                            hot_least / j->options.file_bytes))
        upto = journal_files_oldest_full(&j->files);
    TAILQ_FOREACH (b, &j->hot, link) {
        if (left <= enough || b->last > j->durable)
            break;
        left -= b->buf.capacity;
        if (b->last >= j->flushed && b->last > upto)
            upto = b->last;
    }
    return upto;
}

uint64_t journal_hot_bytes(const struct journal *j)
{
    return j->hot_bytes;
}

journal_seq journal_durable(const struct journal *j)
{
    return j->durable;
}

journal_seq journal_gathering(const struct journal *j)
{
    return j->next;
}

void journal_stats(const struct journal *j, struct journal_stats *out)
{
    *out = j->stats;
    out->hot_bytes = j->hot_bytes;
    out->files = j->files.count;
    out->writing = j->write_count > 0;
}

enum status journal_retire(struct disk *d, const char *dir)
{
    struct disk_op list = {.kind = DISK_LIST, .path = dir};
    const struct journal_options options = {
        .dir = dir, .file_bytes = JOURNAL_BUFFER, .files_max = 3};
    struct journal_files files;
    enum status st = disk_call(d, &list);

    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    free(list.names);
    st = journal_files_open(&files, d, &options, false);
    if (st == STATUS_OK)
        journal_files_close(&files);
    return st;
}
