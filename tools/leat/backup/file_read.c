/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/file.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "proto/record/batch.h"
#include "tools/leat/backup/file_frame.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { RANGE_BYTES = 16, TOPIC_NAME_MAX = 249 };

const struct backup_setting *backup_topic_setting(const struct backup_topic *t,
                                                  const char *key)
{
    for (size_t i = 0; i < t->setting_count; i++)
        if (strcmp(t->settings[i].key, key) == 0)
            return &t->settings[i];
    return NULL;
}

void backup_reader_init(struct backup_reader *r, FILE *file)
{
    *r = (struct backup_reader){.file = file};
    map_init(&r->names);
    arena_init(&r->arena, 0);
}

void backup_reader_release(struct backup_reader *r)
{
    buf_unref(r->body);
    free(r->group);
    free(r->topics);
    map_release(&r->names);
    arena_release(&r->arena);
}

/* ---- bodies: each function returns false if the frame is not valid ---- */

/* NULL if it is not UTF-8 text, or without memory. */
static char *backup_parse_text(struct backup_reader *r, struct reader *in)
{
    const struct bytes text = read_bytes(in, read_u32(in));

    return !in->failed && bytes_are_text(text)
               ? arena_text(&r->arena, text.data, text.len)
               : NULL;
}

static bool backup_parse_range(struct reader *in, struct backup_range *range)
{
    range->start = read_i64(in);
    range->end = read_i64(in);
    return range->start >= 0 && range->start <= range->end &&
           range->end <= BACKUP_OFFSET_MAX;
}

static bool backup_parse_header(struct backup_reader *r, struct reader *in)
{
    r->header.created_ms = read_i64(in);
    if (!uuid_from(read_bytes(in, UUID_BYTES), &r->header.cluster_id))
        return false;
    r->header.brokers = read_i32(in);
    return r->header.created_ms >= 0;
}

static bool backup_parse_settings(struct backup_reader *r, struct reader *in,
                                  struct backup_topic *t)
{
    const uint32_t count = read_u32(in);

    if (count > BACKUP_SETTINGS_MAX)
        return false;
    t->settings = arena_alloc(&r->arena, count * sizeof *t->settings + 1);
    while (t->settings != NULL && t->setting_count < count) {
        struct backup_setting s;

        s.key = backup_parse_text(r, in);
        s.value = backup_parse_text(r, in);
        s.is_own = read_u8(in) != 0;
        if (s.key == NULL || s.value == NULL || backup_topic_setting(t, s.key) != NULL)
            return false;
        t->settings[t->setting_count++] = s;
    }
    return t->settings != NULL;
}

static bool backup_parse_topic(struct backup_reader *r, struct reader *in,
                               struct backup_frame *f)
{
    struct backup_topic t = {.oldest_ms = -1};
    char *name = backup_parse_text(r, in);
    size_t count;

    t.name = name;
    t.replication = read_i32(in);
    if (name == NULL || name[0] == '\0' || strlen(name) > TOPIC_NAME_MAX ||
        map_get(&r->names, bytes_of(name)) != NULL || t.replication < 1 ||
        !backup_parse_settings(r, in, &t))
        return false;
    count = read_u32(in);
    if (count < 1 || count > BACKUP_PARTITIONS_MAX - r->partition_count ||
        count * RANGE_BYTES != reader_left(in))
        return false;
    t.partition_count = (int32_t)count;
    t.partitions = arena_zalloc(&r->arena, count * sizeof *t.partitions);
    if (t.partitions == NULL || !map_put(&r->names, bytes_of(name), name))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!backup_parse_range(in, &t.partitions[i].range))
            return false;
    if ((r->topic_count & (r->topic_count - 1)) == 0) /* full at every power of two */
        r->topics = must_realloc(r->topics, (2 * r->topic_count + 1) * sizeof t);
    f->topic = (uint32_t)r->topic_count;
    r->topics[r->topic_count++] = t;
    r->partition_count += count;
    return true;
}

static bool backup_parse_commits(struct backup_reader *r, struct reader *in,
                                 struct backup_frame *f)
{
    struct bytes group;

    f->topic = read_u32(in);
    group = read_bytes(in, read_u32(in));
    f->commit_count = read_u32(in);
    if (in->failed || f->topic >= r->topic_count || r->topics[f->topic].is_deleted ||
        group.len == 0 || !bytes_are_text(group) || f->commit_count < 1 ||
        f->commit_count > BACKUP_COMMITS_MAX)
        return false;
    r->group = must_realloc(r->group, group.len + 1);
    memcpy(r->group, group.data, group.len);
    r->group[group.len] = '\0';
    f->group = r->group;
    for (size_t i = 0; i < f->commit_count; i++) {
        struct backup_commit *c = &f->commits[i];

        c->partition = read_i32(in);
        c->offset = read_i64(in);
        c->metadata = read_bytes(in, read_u32(in));
        if (c->partition < 0 || c->partition >= r->topics[f->topic].partition_count ||
            c->offset < 0)
            return false;
    }
    return true;
}

/* NULL if there is no such partition, or if its last frame was read. */
static struct backup_partition *backup_parse_partition(struct backup_reader *r,
                                                       struct reader *in,
                                                       struct backup_frame *f)
{
    struct backup_partition *p;

    f->topic = read_u32(in);
    f->partition = read_i32(in);
    if (f->topic >= r->topic_count || f->partition < 0 ||
        f->partition >= r->topics[f->topic].partition_count)
        return NULL;
    p = &r->topics[f->topic].partitions[f->partition];
    return p->is_complete ? NULL : p;
}

static bool backup_parse_batches(struct backup_reader *r, struct reader *in,
                                 struct backup_frame *f)
{
    struct backup_partition *p = backup_parse_partition(r, in, f);

    if (p == NULL || reader_left(in) == 0)
        return false;
    f->batches = (struct slice){r->body, in->at, reader_left(in)};
    while (reader_left(in) > 0) {
        const struct bytes rest = {in->at, reader_left(in)};
        struct backup_topic *t = &r->topics[f->topic];
        struct batch b;

        if (batch_parse(rest, &b) || !batch_checksum_ok(&b, rest) || b.count < 1 ||
            b.count - 1 > b.last_offset_delta || b.base_offset < p->next ||
            b.base_offset >= BACKUP_OFFSET_MAX - b.last_offset_delta)
            return false;
        p->next = batch_next_offset(&b);
        t->records += (uint64_t)b.count;
        t->bytes += b.size;
        if (b.max_timestamp >= 0 && (t->oldest_ms < 0 || b.max_timestamp < t->oldest_ms))
            t->oldest_ms = b.max_timestamp;
        read_bytes(in, b.size);
    }
    return true;
}

static bool backup_parse_partition_end(struct backup_reader *r, struct reader *in,
                                       struct backup_frame *f)
{
    struct backup_partition *p = backup_parse_partition(r, in, f);
    struct backup_range range;

    if (p == NULL || !backup_parse_range(in, &range) || range.start < p->range.start ||
        range.end < p->range.end || range.end < p->next)
        return false;
    p->range = range;
    p->is_complete = true;
    r->complete_count++;
    return true;
}

/* It replaces the ends of all the topic's partitions. */
static bool backup_parse_topic_deleted(struct backup_reader *r, struct reader *in,
                                       struct backup_frame *f)
{
    struct backup_topic *t;

    f->topic = read_u32(in);
    if (f->topic >= r->topic_count)
        return false;
    t = &r->topics[f->topic];
    for (int32_t n = 0; n < t->partition_count; n++) {
        if (t->partitions[n].is_complete)
            return false;
        t->partitions[n].is_complete = true;
        r->complete_count++;
    }
    t->is_deleted = true;
    return true;
}

static bool backup_parse_security(const struct backup_reader *r, struct reader *in,
                                  struct backup_frame *f)
{
    f->security_type = read_u8(in);
    f->security_message = read_bytes(in, reader_left(in));
    return r->header.has_security && r->complete_count == r->partition_count;
}

static bool backup_parse_mqtt(const struct backup_reader *r, struct reader *in,
                              struct backup_frame *f)
{
    if (f->kind == BACKUP_MQTT_RETAINED) {
        f->topic = read_u32(in);
        if (f->topic >= r->topic_count || r->topics[f->topic].is_deleted)
            return false;
    }
    f->mqtt_message = read_bytes(in, reader_left(in));
    return r->header.has_mqtt && r->complete_count == r->partition_count &&
           f->mqtt_message.len > 0;
}

/* The order of frames is that of FORMAT.md. */
static bool backup_parse_body(struct backup_reader *r, struct reader *in,
                              struct backup_frame *f)
{
    if ((r->last == 0) != (f->kind == BACKUP_HEADER))
        return false;
    switch (f->kind) {
    case BACKUP_HEADER: return backup_parse_header(r, in);
    case BACKUP_TOPIC: return r->last <= BACKUP_TOPIC && backup_parse_topic(r, in, f);
    case BACKUP_COMMITS:
        return (r->last <= BACKUP_COMMITS || r->complete_count == r->partition_count) &&
               backup_parse_commits(r, in, f);
    case BACKUP_BATCHES: return backup_parse_batches(r, in, f);
    case BACKUP_PARTITION_END: return backup_parse_partition_end(r, in, f);
    case BACKUP_TOPIC_DELETED: return backup_parse_topic_deleted(r, in, f);
    case BACKUP_SECURITY: return backup_parse_security(r, in, f);
    case BACKUP_MQTT_SESSION:
    case BACKUP_MQTT_RETAINED: return backup_parse_mqtt(r, in, f);
    case BACKUP_END:
        return read_u64(in) == r->bytes && r->complete_count == r->partition_count;
    }
    return false;
}

/* ---- frames ---- */

static bool backup_refuse_damaged(struct backup_reader *r, const char *what)
{
    snprintf(r->why, sizeof r->why, "is damaged: the frame at byte %" PRIu64 " %s",
             r->bytes, what);
    return false;
}

static bool backup_read_exactly(struct backup_reader *r, void *to, size_t len)
{
    if (fread(to, 1, len, r->file) == len)
        return true;
    if (ferror(r->file))
        snprintf(r->why, sizeof r->why, "cannot be read: %s", strerror(errno));
    else
        snprintf(r->why, sizeof r->why,
                 "is truncated: it is complete up to byte %" PRIu64 ", and has no end",
                 r->bytes);
    return false;
}

static bool backup_read_preamble(struct backup_reader *r)
{
    uint8_t preamble[BACKUP_PREAMBLE] = {0};
    const bool is_whole = backup_read_exactly(r, preamble, sizeof preamble);
    const uint32_t version = load_u32(preamble + BACKUP_MAGIC_BYTES);
    const bool is_known =
        version >= BACKUP_VERSION && version <= BACKUP_VERSION_SECURITY_MQTT;

    if (!ferror(r->file) && memcmp(preamble, BACKUP_MAGIC, BACKUP_MAGIC_BYTES) != 0) {
        snprintf(r->why, sizeof r->why,
                 "is not a backup of 'leat backup'; a compressed one must be "
                 "decompressed first");
        return false;
    }
    r->header.has_security =
        version == BACKUP_VERSION_SECURITY || version == BACKUP_VERSION_SECURITY_MQTT;
    r->header.has_mqtt =
        version == BACKUP_VERSION_MQTT || version == BACKUP_VERSION_SECURITY_MQTT;
    if (is_whole && !is_known)
        snprintf(r->why, sizeof r->why,
                 "has format version %" PRIu32 "; this release reads versions up to %d",
                 version, BACKUP_VERSION_SECURITY_MQTT);
    r->crc = crc32c(0, preamble, sizeof preamble);
    r->bytes = sizeof preamble;
    return is_whole && is_known;
}

bool backup_read(struct backup_reader *r, struct backup_frame *f)
{
    uint8_t head[BACKUP_FRAME_HEAD];
    struct reader in;
    size_t len;

    CHECK(r->last != BACKUP_END && r->why[0] == '\0');
    buf_unref(r->body);
    r->body = NULL;
    if ((r->last == 0 && !backup_read_preamble(r)) ||
        !backup_read_exactly(r, head, sizeof head))
        return false;
    len = load_u32(head + 1);
    if (head[0] < BACKUP_HEADER || head[0] > BACKUP_MQTT_RETAINED ||
        len > BACKUP_FRAME_MAX)
        return backup_refuse_damaged(r, "has an impossible kind or length");
    r->body = buf_new(len + BACKUP_FRAME_TAIL);
    if (r->body == NULL) {
        snprintf(r->why, sizeof r->why, "cannot be read: %s", strerror(ENOMEM));
        return false;
    }
    if (!backup_read_exactly(r, r->body->data, len + BACKUP_FRAME_TAIL))
        return false;
    r->crc = crc32c(crc32c(r->crc, head, sizeof head), r->body->data, len);
    if (r->crc != load_u32(r->body->data + len))
        return backup_refuse_damaged(r, "fails its checksum");
    *f = (struct backup_frame){.kind = (enum backup_kind)head[0]};
    in = reader_of(r->body->data, len);
    if (!backup_parse_body(r, &in, f) || in.failed || reader_left(&in) > 0)
        return backup_refuse_damaged(r, "is not valid");
    if (f->kind == BACKUP_END && getc(r->file) != EOF)
        return backup_refuse_damaged(r, "ends the backup, but more bytes follow");
    r->last = f->kind;
    r->bytes += sizeof head + len + BACKUP_FRAME_TAIL;
    return true;
}
