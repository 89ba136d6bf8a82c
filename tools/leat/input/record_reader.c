/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/record_reader.h"

#include "proto/base/memory.h"
#include "proto/json/json_text.h"
#include "tools/leat/input/field_time.h"
#include "tools/leat/input/json_line.h"
#include "tools/leat/input/json_record.h"

#include <stdlib.h>

enum warning {
    WARNING_WINDOWS_1252,
    WARNING_HEADER_IS_DATA,
    WARNING_RENAMED,
    WARNING_NUMBER,
    WARNING_OTHER_MARK,
    WARNING_REPEATED_HEADER,
    WARNING_SECOND_HEADER,
    WARNING_ROWS_IN_QUOTES,
    WARNING_NO_KEY,
    WARNING_NO_TIME,
    WARNING_TIMESTAMP,
    WARNING_ABORTED,
    WARNING_OPEN,
    WARNING_COUNT
};

static const char *const warnings[WARNING_COUNT] = {
    [WARNING_WINDOWS_1252] =
        "is read as Windows-1252, as the file is not UTF-8: name any other "
        "encoding with --encoding, as in --encoding WINDOWS-1250",
    [WARNING_HEADER_IS_DATA] =
        "is the first record, as the row above it gives the names; but that has "
        "numbers or dates: if it is no header row, name the columns with --columns",
    [WARNING_RENAMED] = "is the first record with a column whose name is repeated or "
                        "empty, and now ends with its "
                        "number: to choose the names, use --columns and --skip-lines",
    [WARNING_OTHER_MARK] =
        "has a number with the other decimal mark; --decimal-mark applies to all "
        "columns, and may have read such a number with three decimals as thousands",
    [WARNING_REPEATED_HEADER] =
        "looks like a header row, and becomes a record: remove it, or use --skip-lines",
    [WARNING_NUMBER] =
        "has a number with a comma, which filters and charts take for text: to convert "
        "such numbers, "
        "give --decimal-mark , for 1.234,5 or --decimal-mark . for 1,234.5",
    [WARNING_SECOND_HEADER] = "has numbers, but the record before it has only words: if "
                              "that is the header row, "
                              "skip the title above it with --skip-lines",
    [WARNING_ROWS_IN_QUOTES] =
        "has a quoted field that holds whole rows, and they become one record: if "
        "the file does not quote its fields, use --no-quotes",
    [WARNING_NO_KEY] = "has no value in the field of --key-field: such records are sent "
                       "without a key",
    [WARNING_NO_TIME] =
        "has no value in the field of --time-field: such records are sent "
        "with the current time",
    [WARNING_TIMESTAMP] = "has a time that is not after the beginning of 1970: such "
                          "records are sent with the "
                          "current time",
    [WARNING_ABORTED] =
        "is a record of an aborted transaction: such records are left out",
    [WARNING_OPEN] =
        "is a record of a transaction that may still be aborted, but such records are "
        "sent: copy with 'leat consume --isolation committed'",
};

struct record_reader {
    struct record_reader_options options;
    leat_record base;
    unsigned found, warned; /* a bit for each warning */

    struct csv_table table; /* CSV */

    struct text_reader text; /* JSON and JSONL */
    struct writer key, time;
    struct json_record parsed;
    leat_header *headers; /* those of `parsed`, then those of `base` */
};

struct record_reader *record_reader_new(FILE *from, struct record_reader_options options,
                                        const leat_record *base)
{
    struct record_reader *r = must_alloc(sizeof *r);

    *r = (struct record_reader){.options = options,
                                .base = *base,
                                .key = writer_growing(),
                                .time = writer_growing()};
    if (options.format == RECORD_FORMAT_CSV)
        csv_table_init(&r->table, from, options.csv,
                       (struct csv_columns){options.columns, options.key_field,
                                            options.time_field, options.decimal_mark,
                                            options.is_text});
    else
        text_reader_init(&r->text, from, JSON_LINE_BYTES_MAX, false);
    return r;
}

void record_reader_free(struct record_reader *r)
{
    free(r->headers);
    json_record_release(&r->parsed);
    writer_release(&r->key);
    writer_release(&r->time);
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

static void record_reader_set_timestamp(struct record_reader *r, leat_record *record,
                                        int64_t ms)
{
    if (ms > 0) /* libleat takes 0 for now, and refuses less */
        record->timestamp_ms = ms;
    else
        r->found |= 1U << WARNING_TIMESTAMP;
}

static enum input_result record_reader_parse_time(struct record_reader *r,
                                                  leat_record *record, struct bytes field,
                                                  uint64_t line,
                                                  struct input_error *error)
{
    int64_t ms;

    if (r->options.time_field == NULL)
        return INPUT_OK;
    if (field.len == 0) {
        r->found |= 1U << WARNING_NO_TIME;
        return INPUT_OK;
    }
    if (!field_time_parse(field, r->options.time_format, &ms))
        return input_refuse(
            error, line, "'%.*s' in the field '%.60s' is not a time %s",
            (int)(field.len < 60 ? field.len : 60), field.data, r->options.time_field,
            r->options.time_format != NULL
                ? "in the form of --time-format, or does not exist; the form needs a "
                  "year, and %I beside %p, and knows no %f, no weeks, and no zone's name "
                  "but UTC and GMT"
                : "such as 2026-11-22T08:00:00Z or 1795334400: give its form with "
                  "--time-format, as in --time-format '%d.%m.%Y %H:%M'");
    record_reader_set_timestamp(r, record, ms);
    return INPUT_OK;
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
    if (r->table.findings & CSV_HEADER_IS_DATA)
        r->found |= 1U << WARNING_HEADER_IS_DATA;
    if (r->table.findings & CSV_RENAMED)
        r->found |= 1U << WARNING_RENAMED;
    if (r->table.findings & CSV_SPREADSHEET_NUMBER)
        r->found |= 1U << WARNING_NUMBER;
    if (r->table.findings & CSV_OTHER_DECIMAL_MARK)
        r->found |= 1U << WARNING_OTHER_MARK;
    if (r->table.findings & CSV_REPEATED_HEADER)
        r->found |= 1U << WARNING_REPEATED_HEADER;
    if (r->table.findings & CSV_SECOND_HEADER)
        r->found |= 1U << WARNING_SECOND_HEADER;
    if (r->table.reader.has_rows_in_quotes)
        r->found |= 1U << WARNING_ROWS_IN_QUOTES;
    return record_reader_parse_time(r, record, row.time, row.line, error);
}

static enum input_result record_reader_parse_jsonl(struct record_reader *r,
                                                   const struct text_line *line,
                                                   leat_record *record,
                                                   struct input_error *error)
{
    struct bytes key, time;
    const enum input_result got =
        json_line_key(line, r->options.key_field, &r->key, &key, error);

    if (got != INPUT_OK)
        return got;
    record_reader_set_content(r, record, key, line->text);
    if (r->options.time_field == NULL)
        return INPUT_OK;
    time = json_text_field(text_trim(line->text), bytes_of(r->options.time_field));
    if (time.len == 0)
        return input_refuse(error, line->number, "the field '%s' is missing",
                            r->options.time_field);
    time = json_text_kind(time) == JSON_KIND_NULL ? (struct bytes){0}
                                                  : json_text_content(time, &r->time);
    return record_reader_parse_time(r, record, time, line->number, error);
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
    if (r->parsed.transaction != JSON_RECORD_SETTLED)
        r->found |= 1U << (r->parsed.transaction == JSON_RECORD_ABORTED ? WARNING_ABORTED
                                                                        : WARNING_OPEN);
    if (r->parsed.has_timestamp)
        record_reader_set_timestamp(r, record, r->parsed.timestamp_ms);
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

bool record_reader_is_aborted(const struct record_reader *r)
{
    return r->parsed.transaction == JSON_RECORD_ABORTED;
}
