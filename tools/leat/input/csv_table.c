/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/csv_table.h"

#include "proto/base/memory.h"
#include "tools/leat/input/table_number.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define HEADER_HINT "; if that line is a title, use --skip-lines"

enum { NAME_SHOWN_BYTES = 60 };

void csv_table_init(struct csv_table *t, FILE *from, struct csv_options options,
                    struct csv_columns wanted)
{
    *t = (struct csv_table){
        .wanted = wanted, .value = writer_growing(), .number = writer_growing()};
    csv_reader_init(&t->reader, from, options);
}

void csv_table_release(struct csv_table *t)
{
    writer_release(&t->value);
    writer_release(&t->number);
    free((void *)t->cells);
    free(t->is_text);
    json_decref(t->object);
    csv_reader_release(&t->reader);
}

/* A name that is taken gets the column's number: "Why?_4". `reserved` is NULL, or has the
 * names of all columns. */
static enum input_result csv_table_add_column(struct csv_table *t, size_t column,
                                              struct bytes name, const json_t *reserved)
{
    struct writer unique = writer_growing();
    bool is_added;

    write_format(&unique, "%.*s", (int)name.len, name.data);
    while (
        !unique.failed &&
        (json_object_getn(t->object, (const char *)unique.data, unique.len) != NULL ||
         (unique.len > name.len &&
          json_object_getn(reserved, (const char *)unique.data, unique.len) != NULL))) {
        write_format(&unique, "_%zu", column + 1);
        t->findings |= CSV_RENAMED;
    }
    t->cells[column] = unique.failed ? NULL : json_string("");
    is_added = json_object_setn_new_nocheck(t->object, (const char *)unique.data,
                                            unique.len, t->cells[column]) == 0;
    writer_release(&unique);
    t->columns = column < t->columns ? t->columns : column + 1;
    return is_added ? INPUT_OK : input_no_memory();
}

static enum input_result csv_table_refuse_column(struct csv_table *t, const char *name,
                                                 struct input_error *error)
{
    char names[160];
    size_t len = 0;

    for (void *at = json_object_iter(t->object); at != NULL && len < sizeof names;
         at = json_object_iter_next(t->object, at))
        len += (size_t)snprintf(names + len, sizeof names - len, "%s'%.*s'",
                                len > 0 ? ", " : "", NAME_SHOWN_BYTES,
                                json_object_iter_key(at));
    return input_refuse(error, t->reader.line > 0 ? t->reader.line : 1,
                        "%s has no column '%.*s', only %.*s%s%s",
                        t->wanted.names != NULL ? "--columns" : "the header row",
                        NAME_SHOWN_BYTES, name, (int)len, names,
                        len >= sizeof names ? "..." : "",
                        t->wanted.names != NULL ? "" : HEADER_HINT);
}

static size_t csv_table_column_of(const struct csv_table *t, const json_t *cell)
{
    size_t column = 0;

    while (t->cells[column] != cell)
        column++;
    return column;
}

static enum input_result csv_table_find_column(struct csv_table *t, const char *name,
                                               size_t *column, struct input_error *error)
{
    const json_t *cell = name != NULL ? json_object_get(t->object, name) : NULL;
    size_t matches = cell != NULL;

    if (name == NULL)
        return INPUT_OK;
    for (void *at = cell == NULL ? json_object_iter(t->object) : NULL; at != NULL;
         at = json_object_iter_next(t->object, at)) {
        if (strcasecmp(json_object_iter_key(at), name) == 0) {
            cell = json_object_iter_value(at);
            matches++;
        }
    }
    if (matches != 1)
        return csv_table_refuse_column(t, name, error);
    *column = csv_table_column_of(t, cell);
    return INPUT_OK;
}

/* Digits, and nothing but the punctuation of numbers, dates and times. */
static bool csv_name_is_data(struct bytes name)
{
    bool has_digit = false;

    for (size_t n = 0; n < name.len; n++) {
        if (strchr("0123456789+-.,:/ TZ", name.data[n]) == NULL)
            return false;
        has_digit |= name.data[n] >= '0' && name.data[n] <= '9';
    }
    return has_digit && name.data[0] != 'T' && name.data[0] != 'Z';
}

/* From the current row of `names`. */
static enum input_result csv_table_take_names(struct csv_table *t,
                                              const struct csv_reader *names)
{
    enum input_result got = INPUT_OK;
    json_t *reserved = json_object();

    for (size_t n = 0; n < names->columns; n++) {
        const struct bytes name = text_trim(csv_reader_field(names, n));

        json_object_setn_nocheck(reserved, (const char *)name.data, name.len,
                                 json_null());
    }
    t->cells = (json_t **)must_zalloc(names->columns * sizeof(json_t *));
    t->object = json_object();
    for (size_t n = 0; n < names->columns && got == INPUT_OK; n++) {
        const struct bytes name = text_trim(csv_reader_field(names, n));

        if (name.len > 0)
            got = csv_table_add_column(t, n, name, reserved);
        if (t->wanted.names == NULL && csv_name_is_data(name))
            t->findings |= CSV_HEADER_IS_DATA;
    }
    json_decref(reserved);
    return got;
}

static enum input_result csv_table_read_names(struct csv_table *t,
                                              struct input_error *error)
{
    enum input_result got;

    if (t->wanted.names != NULL) {
        const struct text_line line = {1, bytes_of(t->wanted.names), ""};
        struct csv_reader names;

        csv_reader_init(&names, NULL, (struct csv_options){.has_no_quotes = true});
        got = csv_reader_split(&names, &line, ',', error);
        if (got == INPUT_OK)
            got = csv_table_take_names(t, &names);
        t->reader.first_columns = names.columns;
        csv_reader_release(&names);
        snprintf(t->names_origin, sizeof t->names_origin, "--columns");
    } else {
        got = csv_reader_next(&t->reader, error);
        if (got == INPUT_OK)
            got = csv_table_take_names(t, &t->reader);
        snprintf(t->names_origin, sizeof t->names_origin,
                 "the header row (line %" PRIu64 ")", t->reader.line);
    }
    if (got == INPUT_OK)
        got = csv_table_find_column(t, t->wanted.key, &t->key_column, error);
    return got == INPUT_OK
               ? csv_table_find_column(t, t->wanted.time, &t->time_column, error)
               : got;
}

/* Below a title, a table with another delimiter than a comma would pass as one column. */
static enum input_result csv_table_check_single_column(const struct csv_table *t,
                                                       struct input_error *error)
{
    const struct bytes field = csv_reader_field(&t->reader, 0);

    for (const char *c = CSV_DELIMITERS; *c != '\0'; c++)
        if (*c != ',' && memchr(field.data, *c, field.len) != NULL)
            return input_refuse(error, t->reader.line,
                                "the row has '%c', but %s has one column" HEADER_HINT
                                ", else --delimiter ,",
                                *c, t->names_origin);
    return INPUT_OK;
}

/* pandas and R give the first column, of row labels, no name: its member is "". */
static enum input_result csv_table_name_column(struct csv_table *t, size_t column)
{
    char name[32] = "";

    if (column > 0) {
        snprintf(name, sizeof name, "column_%zu", column + 1);
        t->findings |= CSV_RENAMED;
    }
    return csv_table_add_column(t, column, bytes_of(name), NULL);
}

/* Valid until the next call. */
static struct bytes csv_table_rewrite(struct csv_table *t, size_t column)
{
    const struct bytes field = csv_reader_field(&t->reader, column),
                       text = text_trim(field);
    const char mark = t->wanted.decimal_mark;

    t->number.len = 0;
    if ((t->wanted.key != NULL && column == t->key_column) ||
        (t->is_text != NULL && column < t->columns && t->is_text[column]))
        return field;
    if (mark != 0) {
        if (table_number_normalize(&t->number, text, mark) && !t->number.failed)
            return (struct bytes){t->number.data, t->number.len};
        if (table_number_normalize(&t->number, text, mark == ',' ? '.' : ','))
            t->findings |= CSV_OTHER_DECIMAL_MARK;
        return field;
    }
    if (!(t->findings & CSV_SPREADSHEET_NUMBER) &&
        memchr(text.data, ',', text.len) != NULL &&
        (table_number_normalize(&t->number, text, ',') ||
         table_number_normalize(&t->number, text, '.')))
        t->findings |= CSV_SPREADSHEET_NUMBER;
    return field;
}

/* A title with as many delimiters as the table passes for its header row. */
static void csv_table_look_for_header(struct csv_table *t)
{
    bool has_data = false, has_blank = false;

    if (++t->rows > 2 || t->wanted.names != NULL)
        return;
    for (size_t n = 0; n < t->columns; n++) {
        const struct bytes field = text_trim(csv_reader_field(&t->reader, n));

        has_data |= csv_name_is_data(field);
        has_blank |= field.len == 0;
    }
    if (t->is_first_row_words && has_data)
        t->findings |= CSV_SECOND_HEADER;
    t->is_first_row_words = !has_data && !has_blank;
}

/* As with --columns for a file that has a header row, or where two files were joined. */
static bool csv_table_row_repeats_names(const struct csv_table *t)
{
    const struct bytes last = text_trim(csv_reader_field(&t->reader, t->columns - 1));

    return json_object_getn(t->object, (const char *)last.data, last.len) ==
           t->cells[t->columns - 1];
}

static enum input_result csv_table_fill_cells(struct csv_table *t,
                                              struct input_error *error)
{
    const struct csv_reader *r = &t->reader;

    if (r->columns < t->columns)
        return input_refuse(error, r->line,
                            "the row ends after column %zu of %zu (the names are those "
                            "of %s, the delimiter is '%c')",
                            r->columns, t->columns, t->names_origin, r->delimiter);
    for (size_t n = 0; n < r->columns; n++) {
        const struct bytes field = csv_table_rewrite(t, n);

        if ((n >= t->columns || t->cells[n] == NULL) && text_trim(field).len == 0)
            continue;
        if (n >= t->columns)
            return input_refuse(
                error, r->line,
                "column %zu has a value, but no name in %s" HEADER_HINT
                "; if a field contains '%c', quote it or set --delimiter; else name "
                "all columns with --columns",
                n + 1, t->names_origin, r->delimiter);
        if (t->cells[n] == NULL && csv_table_name_column(t, n) != INPUT_OK)
            return INPUT_FAILED;
        if (json_string_setn_nocheck(t->cells[n], (const char *)field.data, field.len) !=
            0)
            return input_no_memory();
    }
    return INPUT_OK;
}

/* Data NULL if `name` is NULL, or the field is empty. */
static struct bytes csv_table_field(const struct csv_table *t, const char *name,
                                    size_t column)
{
    const struct bytes field =
        name != NULL ? csv_reader_trimmed(&t->reader, column) : (struct bytes){0};

    return field.len > 0 ? field : (struct bytes){0};
}

static int csv_table_append_json(const char *text, size_t len, void *arg)
{
    struct writer *value = arg;

    write_bytes(value, text, len);
    return value->failed ? -1 : 0;
}

/* Into t->value. */
static bool csv_table_dump(struct csv_table *t)
{
    t->value.len = 0;
    return json_dump_callback(t->object, csv_table_append_json, &t->value,
                              JSON_COMPACT) == 0;
}

/* Tests each column with the cells of the first row, which it then fills again. */
static enum input_result csv_table_find_text_columns(struct csv_table *t,
                                                     struct input_error *error)
{
    const struct csv_text_test *test = &t->wanted.is_text;

    t->is_text = must_zalloc(t->columns + 1);
    for (void *at = json_object_iter(t->object); at != NULL;
         at = json_object_iter_next(t->object, at)) {
        json_t *cell = json_object_iter_value(at), *kept = json_copy(cell);
        const bool is_dumped = kept != NULL && json_string_set(cell, "text") == 0 &&
                               csv_table_dump(t) &&
                               json_string_setn_nocheck(cell, json_string_value(kept),
                                                        json_string_length(kept)) == 0;

        json_decref(kept);
        if (!is_dumped)
            return input_no_memory();
        t->is_text[csv_table_column_of(t, cell)] =
            test->function(test->ctx, json_object_iter_key(at),
                           (struct bytes){t->value.data, t->value.len});
    }
    t->findings &= ~(unsigned)CSV_OTHER_DECIMAL_MARK;
    return csv_table_fill_cells(t, error);
}

enum input_result csv_table_next(struct csv_table *t, struct csv_row *row,
                                 struct input_error *error)
{
    const bool is_first = t->names_origin[0] == '\0';
    enum input_result got = is_first ? csv_table_read_names(t, error) : INPUT_OK;

    if (got == INPUT_OK)
        got = csv_reader_next(&t->reader, error);
    if (got == INPUT_OK && is_first && t->reader.is_delimiter_assumed &&
        t->wanted.names == NULL)
        got = csv_table_check_single_column(t, error);
    if (got == INPUT_OK)
        got = csv_table_fill_cells(t, error);
    if (got == INPUT_OK && is_first && t->wanted.decimal_mark != 0 &&
        t->wanted.is_text.function != NULL)
        got = csv_table_find_text_columns(t, error);
    if (got != INPUT_OK)
        return got;
    csv_table_look_for_header(t);
    if (t->columns > 1 && csv_table_row_repeats_names(t))
        t->findings |= CSV_REPEATED_HEADER;
    if (!csv_table_dump(t))
        return input_no_memory();
    *row = (struct csv_row){.line = t->reader.line,
                            .key = csv_table_field(t, t->wanted.key, t->key_column),
                            .time = csv_table_field(t, t->wanted.time, t->time_column),
                            .value = {t->value.data, t->value.len}};
    return INPUT_OK;
}
