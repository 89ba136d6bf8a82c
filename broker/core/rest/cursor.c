/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/cursor.h"

#include "broker/core/rest/handler.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    TOPIC_DIGITS = 8,
    KEYS_PER_FIELD = 1000000, /* the highest value of partitions.max */
};

const struct rest_error cursor_is_stale = {
    409, "STALE_CURSOR",
    "the cursor is of another topic, or of a deleted one of this name",
    "read again with offset=earliest or offset=latest"};

uint32_t cursor_topic(const struct uuid *id)
{
    return load_u32(id->id);
}

/* Takes a number off the front, and the separator after it if there is one. */
static bool cursor_take_number(struct bytes *text, char separator, int64_t max,
                               int64_t *out)
{
    const uint8_t *end = memchr(text->data, separator, text->len);
    const struct bytes digits = {text->data,
                                 end != NULL ? (size_t)(end - text->data) : text->len};
    const size_t taken = digits.len + (end != NULL);

    *text = (struct bytes){text->data + taken, text->len - taken};
    return rest_parse_number(digits, 0, max, out);
}

static int cursor_compare_partition(const void *partition, const void *position)
{
    return *(const int32_t *)partition -
           ((const struct cursor_position *)position)->partition;
}

/* A field is -1 until it has an entry. False: the entry is invalid. */
static bool cursor_add_entry(struct cursor *cursor, int64_t key, int64_t value)
{
    const int32_t partition = (int32_t)(key % KEYS_PER_FIELD);
    const int64_t field = key / KEYS_PER_FIELD;
    struct cursor_position *p;

    if (field > CURSOR_OLDER_END)
        return true;
    if (field == CURSOR_OFFSET) {
        if (cursor->count == CURSOR_PARTITIONS_MAX)
            return false;
        cursor->positions[cursor->count++] =
            (struct cursor_position){partition, {value, -1, -1, -1, -1}};
        return true;
    }
    p = bsearch(&partition, cursor->positions, cursor->count, sizeof *p,
                cursor_compare_partition);
    if (p == NULL || (field != CURSOR_OLDER_END && value > INT32_MAX))
        return false;
    if (field == CURSOR_EPOCH)
        p->at.epoch = (int32_t)value;
    else if (field == CURSOR_UNVERIFIED)
        p->at.unverified = (int32_t)value;
    else if (field == CURSOR_OLDER_EPOCH)
        p->at.older_epoch = (int32_t)value;
    else
        p->at.older_end = value;
    return true;
}

static void cursor_fill_omitted(struct cursor *cursor)
{
    struct read_place previous = {0};

    for (size_t i = 0; i < cursor->count; i++) {
        struct read_place *at = &cursor->positions[i].at;

        if (at->epoch < 0)
            at->epoch = previous.epoch;
        if (at->unverified < 0)
            at->unverified = previous.unverified;
        if (at->older_epoch < 0)
            at->older_epoch = previous.older_epoch;
        if (at->older_end < 0)
            at->older_end = previous.older_end;
        previous = *at;
    }
}

bool cursor_parse(struct bytes text, struct cursor *out)
{
    static const char hex[] = "0123456789abcdef";
    int64_t key, value, previous = -1;

    if (text.len <= TOPIC_DIGITS + 1 || text.data[TOPIC_DIGITS] != '.')
        return false;
    out->topic = 0;
    out->count = 0;
    for (size_t i = 0; i < TOPIC_DIGITS; i++) {
        const char *digit = memchr(hex, text.data[i], sizeof hex - 1);

        if (digit == NULL)
            return false;
        out->topic = out->topic << 4 | (uint32_t)(digit - hex);
    }
    text = (struct bytes){text.data + TOPIC_DIGITS + 1, text.len - TOPIC_DIGITS - 1};
    while (text.len > 0) {
        if (!cursor_take_number(&text, ':', INT32_MAX, &key) ||
            !cursor_take_number(&text, ',', INT64_MAX, &value) || key <= previous ||
            !cursor_add_entry(out, key, value))
            return false;
        previous = key;
    }
    cursor_fill_omitted(out);
    return out->count > 0;
}

static int64_t cursor_field_value(const struct read_place *at, enum cursor_field field)
{
    const int64_t values[] = {[CURSOR_OFFSET] = at->offset,
                              [CURSOR_EPOCH] = at->epoch,
                              [CURSOR_UNVERIFIED] = at->unverified,
                              [CURSOR_OLDER_EPOCH] = at->older_epoch,
                              [CURSOR_OLDER_END] = at->older_end};

    return values[field];
}

/* Returns the number of entries. */
static size_t cursor_write_field(struct writer *w, const struct cursor *cursor,
                                 enum cursor_field field)
{
    int64_t previous = 0;
    size_t entries = 0;

    for (size_t i = 0; i < cursor->count; i++) {
        const struct cursor_position *p = &cursor->positions[i];
        const int64_t value = cursor_field_value(&p->at, field);

        if (field != CURSOR_OFFSET && value == previous)
            continue;
        json_put_digits(w, field == CURSOR_OFFSET && i == 0 ? "" : ",",
                        (int64_t)field * KEYS_PER_FIELD + p->partition);
        json_put_digits(w, ":", value);
        previous = value;
        entries++;
    }
    return entries;
}

void cursor_write(struct writer *w, const struct cursor *cursor, enum cursor_field last)
{
    size_t entries = 0, required_len = 0;

    write_format(w, "%08" PRIx32 ".", cursor->topic);
    for (enum cursor_field field = CURSOR_OFFSET; field <= last; field++) {
        entries += cursor_write_field(w, cursor, field);
        if (field <= CURSOR_UNVERIFIED)
            required_len = w->len;
    }
    if (entries > CURSOR_PARTITIONS_MAX)
        w->len = required_len;
}
