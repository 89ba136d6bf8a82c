/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/flush/checkpoint.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "storage/segment/paths.h"
#include "storage/segment/transactions.h"
#include "storage/store/store.h"

#include <stdlib.h>
#include <string.h>

enum {
    MAGIC_1 = 0x4c636b34, /* "Lck4" */
    MAGIC_2 = 0x4c636b35, /* "Lck5" */
    HEADER = 8,           /* magic, checksum */
    FLAG_DELETED = 1,     /* format 1 */
};

/* Format 2. A section speaks of the log that the newest LOG before it names. */
enum section {
    SECTION_LOG = 1,
    SECTION_DELETED = 2,
    SECTION_COMPACTED = 3,
    SECTION_EPOCHS = 4,
    SECTION_PRODUCERS = 5,
    SECTION_COMMITTED = 6,    /* optional */
    SECTION_TRANSACTIONS = 7, /* from format 3 on; behind PRODUCERS */
};

enum {
    SECTION_HEADER = 8,
    SECTION_NEEDED = 1 /* flag: who does not know it must stop */
};

void checkpoint_begin(struct writer *w, unsigned format)
{
    write_u32(w, format < 2 ? MAGIC_1 : MAGIC_2);
    write_u32(w, 0);
}

/* Of all that follows; in format 2 of the magic as well, which is one bit away from the
 * other. */
static uint32_t checksum(struct bytes data)
{
    uint32_t sum = load_u32(data.data) == MAGIC_2 ? crc32c(0, data.data, 4) : 0;

    return crc32c(sum, data.data + HEADER, data.len - HEADER);
}

static bool is_sectioned(const struct writer *w)
{
    return !w->failed && load_u32(w->data) == MAGIC_2;
}

static size_t section_begin(struct writer *w, enum section number)
{
    size_t at = w->len;

    write_u16(w, (uint16_t)number);
    write_u16(w, number == SECTION_COMMITTED ? 0 : SECTION_NEEDED);
    write_u32(w, 0);
    return at;
}

static void section_end(struct writer *w, size_t at)
{
    if (!w->failed)
        store_u32(w->data + at + 4, (uint32_t)(w->len - at - SECTION_HEADER));
}

static void write_id(struct writer *w, const struct log_id *id)
{
    write_bytes(w, id->topic, sizeof id->topic);
    write_i32(w, id->partition);
}

static void write_state(struct writer *w, const struct log_state *s)
{
    write_i64(w, s->first);
    write_i64(w, s->start);
    write_i64(w, s->last);
    write_u64(w, s->position);
    write_i64(w, s->next);
}

static void write_compacted(struct writer *w, const struct compacted *c)
{
    write_i64(w, c->clean_end);
    write_i64(w, c->sparse_end);
    write_i64(w, c->buried_end);
    write_i64(w, c->graves_end);
    write_i64(w, c->graves_ms);
}

static struct compacted read_compacted(struct reader *r)
{
    struct compacted c = {0};

    c.clean_end = read_i64(r);
    c.sparse_end = read_i64(r);
    c.buried_end = read_i64(r);
    c.graves_end = read_i64(r);
    c.graves_ms = read_i64(r);
    return c;
}

/* The optional end of the section. Logs that were never compacted go without. */
static void write_compaction_hints(struct writer *w, const struct log_state *s)
{
    if (s->compacted.sparse_end == 0)
        return;
    write_i64(w, s->compacted.aged_end);
    write_i64(w, s->compacted.tombstones_from);
    write_i64(w, s->compacted.copied_clean_end);
    write_u64(w, s->clean_bytes);
}

static void read_compaction_hints(struct reader *r, struct log_state *s)
{
    if (reader_left(r) < 4 * sizeof(int64_t))
        return;
    s->compacted.aged_end = read_i64(r);
    s->compacted.tombstones_from = read_i64(r);
    s->compacted.copied_clean_end = read_i64(r);
    s->clean_bytes = read_u64(r);
}

/* Those that began before `next`. */
static void write_epochs(struct writer *w, const struct epochs *epochs, int64_t next)
{
    uint32_t count = epochs->count;

    while (count > 0 && epochs->list[count - 1].offset >= next)
        count--;
    write_u32(w, count);
    for (uint32_t i = 0; i < count; i++) {
        write_i32(w, epochs->list[i].epoch);
        write_i64(w, epochs->list[i].offset);
    }
}

static void add_sections(struct writer *w, const struct log_id *id,
                         const struct log_state *state, const struct epochs *epochs,
                         const struct producers *producers)
{
    size_t at = section_begin(w, SECTION_LOG);

    write_id(w, id);
    write_state(w, state);
    section_end(w, at);
    at = section_begin(w, SECTION_COMPACTED);
    write_compacted(w, &state->compacted);
    write_compaction_hints(w, state);
    section_end(w, at);
    at = section_begin(w, SECTION_EPOCHS);
    write_epochs(w, epochs, state->next);
    section_end(w, at);
    at = section_begin(w, SECTION_PRODUCERS);
    producers_write(w, producers, state->next);
    section_end(w, at);
    if (producers_transactions(producers) != NULL) {
        at = section_begin(w, SECTION_TRANSACTIONS);
        transactions_write(w, producers_transactions(producers), state->next);
        section_end(w, at);
    }
    if (state->committed == 0)
        return;
    at = section_begin(w, SECTION_COMMITTED);
    write_i64(w, state->committed);
    section_end(w, at);
}

void checkpoint_add(struct writer *w, const struct log_id *id,
                    const struct log_state *state, const struct epochs *epochs,
                    const struct producers *producers)
{
    CHECK(state->first <= state->last);
    CHECK(state->last <= state->next);
    if (is_sectioned(w)) {
        add_sections(w, id, state, epochs, producers);
        return;
    }
    write_u8(w, 0);
    write_id(w, id);
    write_state(w, state);
    write_compacted(w, &state->compacted);
    write_epochs(w, epochs, state->next);
    producers_write(w, producers, state->next);
}

void checkpoint_add_deleted(struct writer *w, const struct log_id *id)
{
    size_t at;

    if (is_sectioned(w)) {
        at = section_begin(w, SECTION_DELETED);
        write_id(w, id);
        section_end(w, at);
    } else {
        write_u8(w, FLAG_DELETED);
        write_id(w, id);
    }
}

void checkpoint_finish(struct writer *w)
{
    CHECK(w->failed || w->len >= HEADER);
    if (!w->failed)
        store_u32(w->data + 4, checksum((struct bytes){w->data, w->len}));
}

struct checkpoint_log *checkpoint_get(struct map *logs, const struct log_id *id)
{
    struct checkpoint_log *l = map_get(logs, log_id_key(id));

    if (l != NULL)
        return l;
    l = must_zalloc(sizeof *l);
    l->id = *id;
    CHECK(map_put(logs, log_id_key(&l->id), l));
    return l;
}

static void entry_free(struct checkpoint_log *l)
{
    epochs_release(&l->epochs);
    producers_free(l->producers);
    free(l);
}

void checkpoint_forget(struct map *logs, const struct log_id *id)
{
    struct checkpoint_log *l = map_remove(logs, log_id_key(id));

    if (l != NULL)
        entry_free(l);
}

void checkpoint_free(struct map *logs)
{
    struct checkpoint_log *l;

    for (size_t i = 0; (l = map_next(logs, &i));)
        entry_free(l);
    map_release(logs);
}

static bool state_is_sane(const struct log_state *s)
{
    return s->first >= 0 && s->first <= s->last && s->first <= s->start &&
           s->last <= s->next && s->position <= UINT32_MAX;
}

static bool epochs_read(struct reader *r, struct epochs *out)
{
    uint32_t count = read_u32(r);

    for (uint32_t i = 0; i < count && !r->failed; i++) {
        int32_t epoch = read_i32(r);
        int64_t offset = read_i64(r);

        if (out->count > 0 && (epoch <= out->list[out->count - 1].epoch ||
                               offset <= out->list[out->count - 1].offset))
            return false;
        epochs_note(out, epoch, offset);
    }
    return !r->failed;
}

static bool read_id(struct reader *r, struct log_id *id)
{
    struct bytes topic = read_bytes(r, sizeof id->topic);

    *id = (struct log_id){.partition = read_i32(r)};
    if (!r->failed)
        memcpy(id->topic, topic.data, sizeof id->topic);
    return !r->failed;
}

static void read_state(struct reader *r, struct log_state *s)
{
    s->first = read_i64(r);
    s->start = read_i64(r);
    s->last = read_i64(r);
    s->position = read_u64(r);
    s->next = read_i64(r);
}

static void draft_release(struct checkpoint_log *draft)
{
    epochs_release(&draft->epochs);
    producers_free(draft->producers);
    draft->producers = NULL;
}

/* What was read of a log is complete: it takes the place of what was known. */
static void put(struct map *logs, struct checkpoint_log *draft)
{
    struct checkpoint_log *l = checkpoint_get(logs, &draft->id);

    draft_release(l);
    *l = *draft;
    *draft = (struct checkpoint_log){0};
}

/* ---- format 1 ------------------------------------------------------------------------
 */

/* One log out of `r` into `logs`; false if it makes no sense. */
static bool read_entry(struct reader *r, struct map *logs)
{
    uint8_t flags = read_u8(r);
    struct checkpoint_log draft = {0};

    if (!read_id(r, &draft.id))
        return false;
    if (flags & FLAG_DELETED) {
        checkpoint_forget(logs, &draft.id);
        return true;
    }
    read_state(r, &draft.state);
    draft.state.compacted = read_compacted(r);
    if (!epochs_read(r, &draft.epochs) || !state_is_sane(&draft.state) ||
        !producers_read(r, draft.state.next, &draft.producers)) {
        draft_release(&draft);
        return false;
    }
    put(logs, &draft);
    return true;
}

/* ---- format 2 ------------------------------------------------------------------------
 */

/* One section into the draft. What a later version has added to its end is passed over.
 */
static enum status read_section(struct reader *r, struct map *logs,
                                struct checkpoint_log *draft, bool *open,
                                const struct store_options *owner)
{
    uint16_t number = read_u16(r), flags = read_u16(r);
    struct bytes content = read_bytes(r, read_u32(r));
    struct reader in = reader_of(content.data, content.len);
    struct log_id id;
    bool good = false;

    if (r->failed)
        return STATUS_CORRUPT;
    if (*open && (number == SECTION_LOG || number == SECTION_DELETED))
        put(logs, draft);
    if (*open && (number == SECTION_PRODUCERS || number == SECTION_TRANSACTIONS) &&
        owner != NULL && owner->is_foreign != NULL &&
        owner->is_foreign(owner->ctx, &draft->id))
        return STATUS_OK;
    switch (number) {
    case SECTION_LOG:
        *open = read_id(&in, &draft->id);
        read_state(&in, &draft->state);
        good = !in.failed && state_is_sane(&draft->state);
        break;
    case SECTION_DELETED:
        *open = false;
        good = read_id(&in, &id);
        if (good)
            checkpoint_forget(logs, &id);
        break;
    case SECTION_COMPACTED:
        draft->state.compacted = read_compacted(&in);
        read_compaction_hints(&in, &draft->state);
        good = *open && !in.failed;
        break;
    case SECTION_EPOCHS: good = *open && epochs_read(&in, &draft->epochs); break;
    case SECTION_PRODUCERS:
        good = *open && draft->producers == NULL &&
               producers_read(&in, draft->state.next, &draft->producers);
        break;
    case SECTION_TRANSACTIONS:
        good = *open &&
               producers_read_transactions(&in, draft->state.next, &draft->producers);
        break;
    case SECTION_COMMITTED:
        draft->state.committed = read_i64(&in);
        good = *open && !in.failed && draft->state.committed >= 0;
        break;
    default: return flags & SECTION_NEEDED ? STATUS_UNSUPPORTED_VERSION : STATUS_OK;
    }
    return good ? STATUS_OK : STATUS_CORRUPT;
}

static enum status read_sections(struct reader *r, struct map *logs,
                                 const struct store_options *owner)
{
    struct checkpoint_log draft = {0};
    enum status st = STATUS_OK;
    bool open = false;

    while (st == STATUS_OK && reader_left(r) > 0)
        st = read_section(r, logs, &draft, &open, owner);
    if (st == STATUS_OK && open)
        put(logs, &draft);
    draft_release(&draft);
    return st;
}

/* The checksum holds, so only our own writer can have erred from here on. */
static enum status checkpoint_decode_for(struct bytes data, struct map *logs,
                                         const struct store_options *owner)
{
    struct reader r = reader_of(data.data, data.len);
    uint32_t magic = read_u32(&r);

    if (magic != MAGIC_1 && magic != MAGIC_2)
        return STATUS_CORRUPT;
    if (data.len < HEADER || read_u32(&r) != checksum(data))
        return STATUS_CORRUPT;
    if (magic == MAGIC_2)
        return read_sections(&r, logs, owner);
    while (reader_left(&r) > 0)
        if (!read_entry(&r, logs))
            return STATUS_CORRUPT;
    return STATUS_OK;
}

enum status checkpoint_decode(struct bytes data, struct map *logs)
{
    return checkpoint_decode_for(data, logs, NULL);
}

unsigned checkpoint_format(struct bytes data)
{
    struct reader r = reader_of(data.data, data.len);

    return read_u32(&r) == MAGIC_2 ? 2 : 1;
}

enum status checkpoint_read(struct disk *d, const char *path,
                            const struct store_options *owner, struct map *logs)
{
    uint8_t *data;
    size_t len;
    enum status st = disk_read_all(d, path, SIZE_MAX, &data, &len);

    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    st = checkpoint_decode_for((struct bytes){data, len}, logs, owner);
    free(data);
    return st;
}
