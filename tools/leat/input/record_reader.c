/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/record_reader.h"

#include "proto/base/memory.h"
#include "tools/leat/input/csv_table.h"
#include "tools/leat/input/json_line.h"
#include "tools/leat/input/json_record.h"

#include <stdlib.h>

enum warning { WARNING_WINDOWS_1252, WARNING_NO_KEY, WARNING_TIMESTAMP, WARNING_COUNT };

static const char *const warnings[WARNING_COUNT] = {
    [WARNING_WINDOWS_1252] = "is read as Windows-1252, as the file is not UTF-8: convert "
                             "any other encoding with 'iconv -f ENCODING -t UTF-8'",
    [WARNING_NO_KEY] = "has no value in the field of --key-field: such records are sent "
                       "without a key",
    [WARNING_TIMESTAMP] = "has a timestamp_ms below 1: such records are sent with the "
                          "current time",
};

struct record_reader {
    struct record_reader_options options;
    leat_record base;
    unsigned found, warned; /* a bit for each warning */

    struct csv_table table; /* CSV */

    struct text_reader text; /* JSON and JSONL */
    struct writer key;
    struct json_record parsed;
    leat_header *headers; /* those of `parsed`, then those of `base` */
};

struct record_reader *record_reader_new(FILE *from, struct record_reader_options options,
                                        const leat_record *base)
{
    struct record_reader *r = must_alloc(sizeof *r);

    *r = (struct record_reader){
        .options = options, .base = *base, .key = writer_growing()};
    if (options.format == RECORD_FORMAT_CSV)
        csv_table_init(&r->table, from, options.csv, options.key_field);
    else
        text_reader_init(&r->text, from, JSON_LINE_BYTES_MAX, false);
    return r;
}

void record_reader_free(struct record_reader *r)
{
    free(r->headers);
    json_record_release(&r->parsed);
    writer_release(&r->key);
    if (r->options.format == RECORD_FORMAT_CSV)
        csv_table_release(&r->table);
    else
        text_reader_release(&r->text);
    free(r);
}

static void record_reader_set_content(struct record_reader *r, leat_record *record,
                                      struct bytes key, struct bytes value)
{
    record->value = (leat_bytes){value.data, value.len};
    if (r->options.key_field == NULL)
        return;
    record->key = (leat_bytes){key.data, key.len};
    if (key.data == NULL)
        r->found |= 1U << WARNING_NO_KEY;
}

static enum input_result record_reader_next_csv(struct record_reader *r,
                                                leat_record *record, uint64_t *line,
                                                struct input_error *error)
{
    struct csv_row row;
    const enum input_result got = csv_table_next(&r->table, &row, error);

    if (got != INPUT_OK)
        return got;
    *line = row.line;
    record_reader_set_content(r, record, row.key, row.value);
    if (r->table.reader.text.encoding == TEXT_WINDOWS_1252)
        r->found |= 1U << WARNING_WINDOWS_1252;
    return INPUT_OK;
}

static enum input_result record_reader_parse_jsonl(struct record_reader *r,
                                                   const struct text_line *line,
                                                   leat_record *record,
                                                   struct input_error *error)
{
    struct bytes key;
    const enum input_result got =
        json_line_key(line, r->options.key_field, &r->key, &key, error);

    if (got == INPUT_OK)
        record_reader_set_content(r, record, key, line->text);
    return got;
}

static enum input_result record_reader_parse_json(struct record_reader *r,
                                                  const struct text_line *line,
                                                  leat_record *record,
                                                  struct input_error *error)
{
    const enum input_result got = json_record_parse(&r->parsed, line, error);
    const size_t own = r->parsed.header_count;

    if (got != INPUT_OK)
        return got;
    record->key = r->parsed.key;
    record->value = r->parsed.value;
    if (r->parsed.timestamp_ms > 0) /* libleat takes 0 for now, and refuses less */
        record->timestamp_ms = r->parsed.timestamp_ms;
    else if (r->parsed.has_timestamp)
        r->found |= 1U << WARNING_TIMESTAMP;
    if (own == 0)
        return INPUT_OK;
    record->header_count = own + r->base.header_count;
    r->headers = must_realloc(r->headers, record->header_count * sizeof *r->headers);
    for (size_t n = 0; n < record->header_count; n++)
        r->headers[n] = n < own ? r->parsed.headers[n] : r->base.headers[n - own];
    record->headers = r->headers;
    return INPUT_OK;
}

enum input_result record_reader_next(struct record_reader *r, leat_record *record,
                                     uint64_t *line, struct input_error *error)
{
    struct text_line text;
    enum input_result got;

    *record = r->base;
    if (r->options.format == RECORD_FORMAT_CSV)
        return record_reader_next_csv(r, record, line, error);
    do
        got = text_reader_next(&r->text, &text, error);
    while (got == INPUT_OK && text_trim(text.text).len == 0);
    if (got != INPUT_OK)
        return got;
    *line = text.number;
    return r->options.format == RECORD_FORMAT_JSON
               ? record_reader_parse_json(r, &text, record, error)
               : record_reader_parse_jsonl(r, &text, record, error);
}

const char *record_reader_warning(struct record_reader *r)
{
    for (unsigned n = 0; n < WARNING_COUNT; n++) {
        if (((r->found & ~r->warned) >> n & 1) == 0)
            continue;
        r->warned |= 1U << n;
        return warnings[n];
    }
    return NULL;
}
