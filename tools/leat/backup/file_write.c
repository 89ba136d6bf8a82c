/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/file.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "tools/leat/backup/file_frame.h"

#include <errno.h>
#include <string.h>

static void backup_write_raw(struct backup_writer *w, const void *data, size_t len)
{
    if (w->error == 0 && len > 0 && fwrite(data, 1, len, w->file) != len)
        w->error = errno != 0 ? errno : EIO;
    w->bytes += len;
}

static void backup_write_summed(struct backup_writer *w, const void *data, size_t len)
{
    if (len > 0)
        w->crc = crc32c(w->crc, data, len);
    backup_write_raw(w, data, len);
}

/* The body is `fields`, which this releases, and then `rest`. */
static void backup_write_frame(struct backup_writer *w, enum backup_kind kind,
                               struct writer *fields, struct bytes rest)
{
    uint8_t head[BACKUP_FRAME_HEAD] = {(uint8_t)kind}, tail[BACKUP_FRAME_TAIL];

    if (w->error == 0 && writer_status(fields))
        w->error = ENOMEM;
    if (w->error == 0 && fields->len + rest.len > BACKUP_FRAME_MAX)
        w->error = EMSGSIZE;
    store_u32(head + 1, (uint32_t)(fields->len + rest.len));
    backup_write_summed(w, head, sizeof head);
    backup_write_summed(w, fields->data, fields->len);
    backup_write_summed(w, rest.data, rest.len);
    store_u32(tail, w->crc);
    backup_write_raw(w, tail, sizeof tail);
    writer_release(fields);
}

static void backup_write_string(struct writer *fields, struct bytes text)
{
    write_u32(fields, (uint32_t)text.len);
    if (text.len > 0)
        write_bytes(fields, text.data, text.len);
}

void backup_write_header(struct backup_writer *w, const struct backup_header *h)
{
    static const uint32_t versions[2][2] = {
        {BACKUP_VERSION, BACKUP_VERSION_SECURITY},
        {BACKUP_VERSION_MQTT, BACKUP_VERSION_SECURITY_MQTT}};
    uint8_t preamble[BACKUP_PREAMBLE] = BACKUP_MAGIC;
    struct writer fields = writer_growing();

    CHECK(w->bytes == 0);
    store_u32(preamble + BACKUP_MAGIC_BYTES, versions[h->has_mqtt][h->has_security]);
    backup_write_summed(w, preamble, sizeof preamble);
    write_i64(&fields, h->created_ms);
    write_bytes(&fields, h->cluster_id.id, UUID_BYTES);
    write_i32(&fields, h->brokers);
    backup_write_frame(w, BACKUP_HEADER, &fields, (struct bytes){0});
}

void backup_write_topic(struct backup_writer *w, const struct backup_topic *t)
{
    struct writer fields = writer_growing();

    backup_write_string(&fields, bytes_of(t->name));
    write_i32(&fields, t->replication);
    write_u32(&fields, (uint32_t)t->setting_count);
    for (size_t i = 0; i < t->setting_count; i++) {
        backup_write_string(&fields, bytes_of(t->settings[i].key));
        backup_write_string(&fields, bytes_of(t->settings[i].value));
        write_u8(&fields, t->settings[i].is_own);
    }
    write_i32(&fields, t->partition_count);
    for (int32_t i = 0; i < t->partition_count; i++) {
        write_i64(&fields, t->partitions[i].range.start);
        write_i64(&fields, t->partitions[i].range.end);
    }
    backup_write_frame(w, BACKUP_TOPIC, &fields, (struct bytes){0});
}

void backup_write_commits(struct backup_writer *w, const char *group, uint32_t topic,
                          const struct backup_commit *commits, size_t count)
{
    struct writer fields = writer_growing();

    CHECK(count > 0 && count <= BACKUP_COMMITS_MAX);
    write_u32(&fields, topic);
    backup_write_string(&fields, bytes_of(group));
    write_u32(&fields, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        write_i32(&fields, commits[i].partition);
        write_i64(&fields, commits[i].offset);
        backup_write_string(&fields, commits[i].metadata);
    }
    backup_write_frame(w, BACKUP_COMMITS, &fields, (struct bytes){0});
}

void backup_write_batches(struct backup_writer *w, uint32_t topic, int32_t partition,
                          struct bytes batches)
{
    struct writer fields = writer_growing();

    CHECK(batches.len > 0);
    write_u32(&fields, topic);
    write_i32(&fields, partition);
    backup_write_frame(w, BACKUP_BATCHES, &fields, batches);
}

void backup_write_partition_end(struct backup_writer *w, uint32_t topic,
                                int32_t partition, struct backup_range range)
{
    struct writer fields = writer_growing();

    CHECK(range.start >= 0 && range.start <= range.end);
    write_u32(&fields, topic);
    write_i32(&fields, partition);
    write_i64(&fields, range.start);
    write_i64(&fields, range.end);
    backup_write_frame(w, BACKUP_PARTITION_END, &fields, (struct bytes){0});
}

void backup_write_topic_deleted(struct backup_writer *w, uint32_t topic)
{
    struct writer fields = writer_growing();

    write_u32(&fields, topic);
    backup_write_frame(w, BACKUP_TOPIC_DELETED, &fields, (struct bytes){0});
}

void backup_write_security(struct backup_writer *w, uint8_t type, struct bytes message)
{
    struct writer fields = writer_growing();

    write_u8(&fields, type);
    backup_write_frame(w, BACKUP_SECURITY, &fields, message);
}

void backup_write_mqtt(struct backup_writer *w, enum backup_kind kind, uint32_t topic,
                       struct bytes message)
{
    struct writer fields = writer_growing();

    CHECK(kind == BACKUP_MQTT_SESSION || kind == BACKUP_MQTT_RETAINED);
    if (kind == BACKUP_MQTT_RETAINED)
        write_u32(&fields, topic);
    backup_write_frame(w, kind, &fields, message);
}

void backup_write_end(struct backup_writer *w)
{
    struct writer fields = writer_growing();

    write_u64(&fields, w->bytes);
    backup_write_frame(w, BACKUP_END, &fields, (struct bytes){0});
}
