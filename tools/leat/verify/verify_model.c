/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_model.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    SERIES_MAX = 1 << 20, /* of each list; untouched memory costs nothing */
    TOMBSTONE_ONE_IN = 16,
    PURPOSE_KEY = 1,
    PURPOSE_TOMBSTONE = 2,
};

/* Numbers are stored plus one, so that 0 is none. */
struct model_key {
    uint64_t acknowledged; /* the newest number that was */
    uint64_t doubtful;     /* the newest number of unknown outcome */
    int64_t pending_ms;    /* no unanswered record was sent before this time */
    int64_t expires_ms;    /* from then on the key may have no record at all */
    uint32_t pending;      /* records without an answer */
    uint32_t value_scan;   /* the scan in which its last record so far has a value */
    uint32_t suspect_scan; /* the last scan that found it revived */
    bool owed;             /* this scan must still find a record of unknown outcome */
    bool reported;         /* `acknowledged` was reported as missing */
};

/* Consecutive numbers: acknowledged at consecutive offsets, or of unknown outcome. */
struct model_series {
    uint64_t number, count;
    int64_t offset;
};

struct model_list {
    struct model_series *items;
    size_t count;
};

struct model {
    struct model_plan plan;
    struct tally *tally;
    struct model_key *keys;
    struct model_list stored; /* by offset */
    struct model_list doubtful;
    uint64_t sent, pending;

    uint32_t scan; /* counted from 1 */
    bool is_final, has_suspects;
    int64_t position, scan_end;
    size_t series;        /* the first of `stored` that ends behind `position` */
    uint64_t found;       /* the highest number in this scan, plus one */
    int64_t reported_end; /* wrong records before it were reported by an earlier scan */
    uint64_t removed, removed_counted; /* offsets rightly missing: this scan, the tally */
};

struct model *model_new(const struct model_plan *plan, struct tally *tally)
{
    struct model *m = calloc(1, sizeof *m);

    if (m == NULL)
        return NULL;
    m->plan = *plan;
    m->tally = tally;
    m->keys = calloc(plan->keys, sizeof *m->keys);
    m->stored.items = calloc(SERIES_MAX, sizeof *m->stored.items);
    m->doubtful.items = calloc(SERIES_MAX, sizeof *m->doubtful.items);
    if (m->keys != NULL && m->stored.items != NULL && m->doubtful.items != NULL)
        return m;
    model_free(m);
    return NULL;
}

void model_free(struct model *m)
{
    free(m->keys);
    free(m->stored.items);
    free(m->doubtful.items);
    free(m);
}

/* ---- what follows from a number ---- */

static struct value_id model_id(const struct model *m, uint64_t number)
{
    return (struct value_id){m->plan.run, number, (uint32_t)m->plan.partition};
}

/* Low keys are written often and high ones seldom, so that compaction has much to remove
 * and old segments still hold newest values. */
static uint32_t model_key_index(const struct model *m, uint64_t number)
{
    const uint64_t h = value_hash(model_id(m, number), PURPOSE_KEY);
    const uint32_t range = m->plan.keys >> (h % 4 * 2);

    return (uint32_t)(h / 4 % (range > 0 ? range : 1));
}

static struct model_key *model_key_of(const struct model *m, uint64_t number)
{
    return &m->keys[model_key_index(m, number)];
}

static size_t model_key_text(const struct model *m, uint32_t index, char out[static 32])
{
    return (size_t)snprintf(out, 32, "%08x-%d-%u", (unsigned)m->plan.run,
                            (int)m->plan.partition, (unsigned)index);
}

static bool model_is_tombstone(const struct model *m, uint64_t number)
{
    return number > 1 &&
           value_hash(model_id(m, number), PURPOSE_TOMBSTONE) % TOMBSTONE_ONE_IN == 0;
}

static size_t model_value_bytes(const struct model *m, uint64_t number)
{
    return model_is_tombstone(m, number)
               ? 0
               : value_length(model_id(m, number), m->plan.largest);
}

/* ---- writing ---- */

bool model_next(const struct model *m, void *buffer, struct model_record *out)
{
    const size_t len = model_value_bytes(m, m->sent);
    leat_record *r = &out->record;

    if (m->stored.count + m->doubtful.count + m->pending >= SERIES_MAX)
        return false;
    out->number = m->sent;
    *r = (leat_record){.size = sizeof *r, .partition = m->plan.partition};
    r->key =
        (leat_bytes){out->key, model_key_text(m, model_key_index(m, m->sent), out->key)};
    value_write(buffer, len > 0 ? len : VALUE_BYTES_MIN, model_id(m, m->sent));
    if (len > 0) {
        r->value = (leat_bytes){buffer, len};
    } else {
        out->header = (leat_header){{"id", 2}, {buffer, VALUE_BYTES_MIN}};
        r->headers = &out->header;
        r->header_count = 1;
    }
    return true;
}

void model_sent(struct model *m, int64_t now_ms)
{
    struct model_key *key = model_key_of(m, m->sent++);

    if (key->pending++ == 0)
        key->pending_ms = now_ms;
    m->pending++;
    tally_add(m->tally, TALLY_WRITTEN, 1);
}

static struct model_key *model_answer(struct model *m, uint64_t number)
{
    struct model_key *key = model_key_of(m, number);

    key->pending--;
    m->pending--;
    return key;
}

/* The earliest time at which this record may be gone although it is its key's newest. */
static int64_t model_expiry(const struct model *m, uint64_t number)
{
    const int64_t sent_ms = model_key_of(m, number)->pending_ms;

    if (!model_is_tombstone(m, number) ||
        m->plan.delete_retention_ms > INT64_MAX - sent_ms)
        return INT64_MAX;
    return sent_ms + m->plan.delete_retention_ms;
}

static struct model_series *model_last(const struct model_list *list)
{
    return list->count > 0 ? &list->items[list->count - 1] : NULL;
}

static int64_t model_series_end(const struct model_series *s)
{
    return s->offset + (int64_t)s->count;
}

static int64_t model_stored_end(const struct model *m)
{
    return m->stored.count > 0 ? model_series_end(model_last(&m->stored)) : m->plan.begin;
}

/* The offsets from `end` on are gone: they are reported and forgotten. */
static void model_truncate(struct model *m, int64_t end, const char *how)
{
    struct model_series *last;
    uint64_t lost = 0;

    while ((last = model_last(&m->stored)) != NULL && model_series_end(last) > end) {
        const uint64_t kept = last->offset < end ? (uint64_t)(end - last->offset) : 0;

        lost += last->count - kept;
        last->count = kept;
        m->stored.count -= kept == 0;
    }
    m->series = 0;
    if (lost > 0)
        tally_note(m->tally, TALLY_LOST, lost,
                   "%llu acknowledged records from offset %lld of partition %d on: %s",
                   (unsigned long long)lost, (long long)end, (int)m->plan.partition, how);
}

static void model_note_doubtful(struct model *m, uint64_t number)
{
    struct model_series *last = model_last(&m->doubtful);
    struct model_key *key = model_key_of(m, number);

    if (last != NULL && last->number + last->count == number)
        last->count++;
    else
        m->doubtful.items[m->doubtful.count++] = (struct model_series){number, 1, -1};
    if (key->doubtful <= number)
        key->doubtful = number + 1;
    if (key->acknowledged <= number && model_expiry(m, number) < key->expires_ms)
        key->expires_ms = model_expiry(m, number);
}

void model_acknowledged(struct model *m, uint64_t number, int64_t offset)
{
    struct model_key *key = model_answer(m, number);
    struct model_series *last;

    tally_add(m->tally, TALLY_ACKNOWLEDGED, 1);
    tally_add(m->tally, TALLY_BYTES, model_value_bytes(m, number));
    tally_add(m->tally, TALLY_TOMBSTONES, model_is_tombstone(m, number));
    if (offset < 0) { /* the answer to a retry may have no offset */
        model_note_doubtful(m, number);
        return;
    }
    model_truncate(m, offset, "a later record was acknowledged there");
    last = model_last(&m->stored);
    if (last != NULL && last->number + last->count == number &&
        model_series_end(last) == offset)
        last->count++;
    else
        m->stored.items[m->stored.count++] = (struct model_series){number, 1, offset};
    if (key->acknowledged > number)
        return;
    key->acknowledged = number + 1;
    key->reported = false;
    key->expires_ms = model_expiry(m, number);
    /* A newer tombstone of unknown outcome was sent no earlier than `pending_ms`. */
    if (key->doubtful > number && model_expiry(m, key->doubtful - 1) < key->expires_ms)
        key->expires_ms = model_expiry(m, key->doubtful - 1);
}

void model_failed(struct model *m, uint64_t number, bool surely)
{
    model_answer(m, number);
    tally_add(m->tally, surely ? TALLY_REFUSED : TALLY_UNKNOWN, 1);
    if (!surely)
        model_note_doubtful(m, number);
}

/* ---- offsets that a scan does not find ---- */

static void model_report_key(struct model *m, enum tally_row row, uint64_t number,
                             int64_t offset, const char *how)
{
    char key[32];

    model_key_text(m, model_key_index(m, number), key);
    model_key_of(m, number)->reported = true;
    tally_note(m->tally, row, 1,
               "the newest %s of key %s, acknowledged at offset %lld of partition %d: %s",
               model_is_tombstone(m, number) ? "tombstone" : "value", key,
               (long long)offset, (int)m->plan.partition, how);
}

static void model_judge_missing(struct model *m, uint64_t number, int64_t offset,
                                int64_t now_ms)
{
    static const char revived[] = "a scan found an older value and no tombstone";
    struct model_key *key = model_key_of(m, number);
    const bool may_be_newer = key->pending > 0 || key->doubtful > number + 1;
    const bool is_revived = key->value_scan == m->scan && model_is_tombstone(m, number);

    if (key->acknowledged > number + 1) {
        m->removed++;
        return;
    }
    if (key->reported)
        return;
    if (may_be_newer) {
        key->owed = m->is_final && now_ms < key->expires_ms;
    } else if (now_ms < key->expires_ms) {
        model_report_key(m, TALLY_LOST, number, offset, "a scan did not find it");
        if (is_revived)
            model_report_key(m, TALLY_REVIVED, number, offset, revived);
    } else if (!is_revived) {
        m->removed++;
    } else if (key->suspect_scan > 0 && key->suspect_scan + 1 == m->scan) {
        model_report_key(m, TALLY_REVIVED, number, offset, revived);
    } else {
        key->suspect_scan = m->scan;
        m->has_suspects = true;
    }
}

/* The series that holds `position`, or else the next one; NULL if there is none. */
static const struct model_series *model_series_at(struct model *m)
{
    while (m->series < m->stored.count &&
           model_series_end(&m->stored.items[m->series]) <= m->position)
        m->series++;
    return m->series < m->stored.count ? &m->stored.items[m->series] : NULL;
}

static void model_pass(struct model *m, int64_t end, int64_t now_ms)
{
    while (m->position < end) {
        const struct model_series *s = model_series_at(m);

        if (s == NULL || s->offset > m->position) {
            m->position = s != NULL && s->offset < end ? s->offset : end;
            continue;
        }
        model_judge_missing(m, s->number + (uint64_t)(m->position - s->offset),
                            m->position, now_ms);
        m->position++;
    }
}

/* ---- records that a scan finds ---- */

/* False unless the record is, byte by byte, one that was sent. */
static bool model_identify(const struct model *m, const leat_record *r, uint64_t *number)
{
    const bool is_tombstone = r->value.data == NULL;
    leat_bytes content = r->value;
    struct value_id id;
    char key[32];

    if (r->header_count != (is_tombstone ? 1 : 0))
        return false;
    if (is_tombstone)
        content = r->headers[0].value;
    if (!value_read(m->plan.run, content.data, content.len, &id) ||
        id.writer != (uint32_t)m->plan.partition || id.number >= m->sent)
        return false;
    *number = id.number;
    return (is_tombstone ? 0 : content.len) == model_value_bytes(m, id.number) &&
           r->key.len == model_key_text(m, model_key_index(m, id.number), key) &&
           memcmp(r->key.data, key, r->key.len) == 0;
}

static bool model_list_has(const struct model_list *list, uint64_t number)
{
    for (size_t n = list->count; n-- > 0;)
        if (number - list->items[n].number < list->items[n].count)
            return true;
    return false;
}

static void model_report_record(struct model *m, enum tally_row row, int64_t offset,
                                const char *what)
{
    if (offset < m->reported_end)
        return;
    m->reported_end = offset + 1;
    tally_note(m->tally, row, 1, "offset %lld of partition %d holds %s",
               (long long)offset, (int)m->plan.partition, what);
}

/* No record was acknowledged at this offset, so one of unknown outcome must be there. */
static void model_judge_unacknowledged(struct model *m, uint64_t number, int64_t offset)
{
    const struct model_series *next = model_series_at(m);

    if (number + 1 == m->found || model_list_has(&m->stored, number))
        model_report_record(m, TALLY_STORED_TWICE, offset, "a record a second time");
    else if (!model_list_has(&m->doubtful, number) &&
             model_key_of(m, number)->pending == 0)
        model_report_record(m, TALLY_STORED_REFUSED, offset, "a record that was refused");
    else if (number < m->found || (next != NULL && number > next->number))
        model_report_record(m, TALLY_DISORDER, offset, "a record out of its order");
}

static void model_judge_found(struct model *m, const leat_record *r)
{
    const struct model_series *s = model_series_at(m);
    const bool is_acknowledged = s != NULL && s->offset <= r->offset;
    struct model_key *key;
    uint64_t number = 0;
    const bool is_ours = model_identify(m, r, &number);

    if (is_acknowledged &&
        (!is_ours || number != s->number + (uint64_t)(r->offset - s->offset))) {
        model_report_record(m, TALLY_CHANGED, r->offset,
                            is_ours ? "a different record than was acknowledged there"
                                    : "different bytes than were acknowledged there");
        return;
    }
    if (!is_ours) {
        model_report_record(m, TALLY_FOREIGN, r->offset, "a record that was never sent");
        return;
    }
    if (!is_acknowledged)
        model_judge_unacknowledged(m, number, r->offset);
    else if (number < m->found)
        model_report_record(m, TALLY_DISORDER, r->offset, "a record out of its order");
    m->found = number + 1;
    key = model_key_of(m, number);
    key->value_scan = r->value.data != NULL ? m->scan : 0;
    key->owed = false;
}

/* ---- a scan ---- */

void model_scan_begin(struct model *m, int64_t log_end)
{
    const int64_t stored_end = model_stored_end(m);

    m->scan++;
    m->is_final = log_end >= 0;
    m->has_suspects = false;
    m->position = m->plan.begin;
    m->scan_end = log_end > stored_end ? log_end : stored_end;
    m->series = 0;
    m->found = m->removed = 0;
}

bool model_scan_is_done(const struct model *m)
{
    return m->position >= m->scan_end;
}

static void model_scan_finish(struct model *m)
{
    char text[32];

    if (m->removed > m->removed_counted) {
        tally_add(m->tally, TALLY_COMPACTED, m->removed - m->removed_counted);
        m->removed_counted = m->removed;
    }
    for (uint32_t index = 0; m->is_final && index < m->plan.keys; index++) {
        struct model_key *key = &m->keys[index];

        if (!key->owed)
            continue;
        key->owed = false;
        key->reported = true;
        model_key_text(m, index, text);
        tally_note(m->tally, TALLY_LOST, 1,
                   "the newest acknowledged record of key %s in partition %d: a scan "
                   "found neither it nor a later one",
                   text, (int)m->plan.partition);
    }
}

void model_scan_position(struct model *m, int64_t offset, int64_t now_ms)
{
    if (model_scan_is_done(m))
        return;
    model_pass(m, offset < m->scan_end ? offset : m->scan_end, now_ms);
    if (model_scan_is_done(m))
        model_scan_finish(m);
}

void model_scan_record(struct model *m, const leat_record *record, int64_t now_ms)
{
    model_scan_position(m, record->offset, now_ms);
    if (model_scan_is_done(m))
        return;
    tally_add(m->tally, TALLY_SCANNED, 1);
    if (record->offset < m->position) {
        tally_note(m->tally, TALLY_DISORDER, 1,
                   "offset %lld of partition %d was read after offset %lld",
                   (long long)record->offset, (int)m->plan.partition,
                   (long long)m->position - 1);
        return;
    }
    model_judge_found(m, record);
    m->position++;
    if (model_scan_is_done(m))
        model_scan_finish(m);
}

void model_scan_give_up(struct model *m, int64_t log_end)
{
    if (model_scan_is_done(m))
        return;
    if (log_end >= 0 && log_end < m->scan_end) {
        model_truncate(m, log_end, "the partition ends there");
        m->scan_end = log_end;
    }
    if (m->position < m->scan_end)
        tally_note(m->tally, TALLY_UNREAD, (uint64_t)(m->scan_end - m->position),
                   "the last scan is at offset %lld of partition %d, which ends at %lld",
                   (long long)m->position, (int)m->plan.partition,
                   (long long)m->scan_end);
    m->scan_end = m->position;
    m->has_suspects = false;
}

bool model_wants_scan(const struct model *m)
{
    return m->has_suspects;
}
