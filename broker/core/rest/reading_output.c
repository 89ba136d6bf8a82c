/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes a reading's records, offset ranges and cursor to its response. */
#include "broker/core/rest/cursor.h"
#include "broker/core/rest/reading.h"
#include "broker/core/rest/record_json.h"
#include "broker/core/settings/levels.h"

void reading_put_record(struct reading *r, int32_t partition, const struct record *record)
{
    record_json_write(&r->call->out,
                      &(struct record_json){.topic = r->call->names[0],
                                            .partition = partition,
                                            .record = record,
                                            .embeds_json = r->embeds_json});
}

void reading_put_range(struct reading *r, int32_t partition, struct reading_range *range)
{
    struct writer *out = &r->call->out;

    json_put_open(out, NULL, '{');
    json_put_number(out, "partition", partition);
    json_put_number(out, "offset", range->from);
    json_put_number(out, "count", range->to - range->from);
    json_put_close(out, '}');
    *range = (struct reading_range){0};
}

bool reading_stores_epochs(const struct reading *r)
{
    return r->cursor_had_epochs ||
           node_level(r->call->gateway.node) >= LEVEL_OF_CURSOR_EPOCHS;
}

void reading_put_cursor(const struct reading *r, bool is_short)
{
    const enum cursor_field last = is_short ? CURSOR_UNVERIFIED : CURSOR_OLDER_END;
    struct cursor cursor; /* too large to be zeroed for each event */

    CHECK(r->count + r->unknown_count <= CURSOR_PARTITIONS_MAX);
    cursor.topic = cursor_topic(&r->topic_id);
    cursor.count = r->count;
    for (size_t i = 0; i < r->count; i++)
        cursor.positions[i] =
            (struct cursor_position){r->partitions[i].partition, r->partitions[i].at};
    for (size_t i = 0; i < r->unknown_count; i++)
        cursor.positions[cursor.count++] = r->unknown[i];
    cursor_write(&r->call->out, &cursor, reading_stores_epochs(r) ? last : CURSOR_OFFSET);
}
