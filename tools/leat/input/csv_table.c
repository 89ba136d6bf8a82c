/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/csv_table.h"

#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define HEADER_HINT "; if that line is a title, use --skip-lines"

enum { NAME_SHOWN_BYTES = 60 };

void csv_table_init(struct csv_table *t, FILE *from, struct csv_options options,
                    const char *key_name)
{
    *t = (struct csv_table){
        .key_name = key_name, .key_column = SIZE_MAX, .value = writer_growing()};
    csv_reader_init(&t->reader, from, options);
}

void csv_table_release(struct csv_table *t)
{
    writer_release(&t->value);
    free(t->cells);
    json_decref(t->object);
    csv_reader_release(&t->reader);
}

static enum input_result csv_table_add_column(struct csv_table *t, size_t column,
                                              const char *name, struct input_error *error)
{
    if (json_object_get(t->object, name) != NULL)
        return input_refuse(error, t->header_line,
                            "the header row has the name '%.*s' twice", NAME_SHOWN_BYTES,
                            name);
    t->cells[column] = json_string("");
    if (json_object_set_new_nocheck(t->object, name, t->cells[column]) != 0)
        return input_no_memory();
    if (t->key_name != NULL && strcmp(name, t->key_name) == 0)
        t->key_column = column;
    t->columns = column < t->columns ? t->columns : column + 1;
    return INPUT_OK;
}

static enum input_result csv_table_refuse_key(struct csv_table *t,
                                              struct input_error *error)
{
    char names[200];
    size_t len = 0;

    for (void *at = json_object_iter(t->object); at != NULL && len < sizeof names;
         at = json_object_iter_next(t->object, at))
        len += (size_t)snprintf(names + len, sizeof names - len, "%s'%.*s'",
                                len > 0 ? ", " : "", NAME_SHOWN_BYTES,
                                json_object_iter_key(at));
    return input_refuse(error, t->header_line,
                        "the header row has no column '%.*s', only %.*s%s" HEADER_HINT,
                        NAME_SHOWN_BYTES, t->key_name, (int)len, names,
                        len >= sizeof names ? "..." : "");
}

static enum input_result csv_table_read_header(struct csv_table *t,
                                               struct input_error *error)
{
    enum input_result got = csv_reader_next(&t->reader, error);

    if (got != INPUT_OK)
        return got;
    t->header_line = t->reader.line;
    t->cells = must_zalloc(t->reader.columns * sizeof *t->cells);
    t->object = json_object();
    for (size_t n = 0; n < t->reader.columns && got == INPUT_OK; n++) {
        const struct bytes field = text_trim(csv_reader_field(&t->reader, n));
        char *name = strndup((const char *)field.data, field.len);

        if (name == NULL || t->object == NULL)
            got = input_no_memory();
        else if (field.len > 0)
            got = csv_table_add_column(t, n, name, error);
        free(name);
    }
    if (got == INPUT_OK && t->key_name != NULL && t->key_column == SIZE_MAX)
        return csv_table_refuse_key(t, error);
    return got;
}

/* Below a title, a table with another delimiter than a comma would pass as one column. */
static enum input_result csv_table_check_single_column(const struct csv_table *t,
                                                       struct input_error *error)
{
    const struct bytes field = csv_reader_field(&t->reader, 0);

    for (const char *c = CSV_DELIMITERS; *c != '\0'; c++)
        if (*c != ',' && memchr(field.data, *c, field.len) != NULL)
            return input_refuse(error, t->reader.line,
                                "the row has '%c', but the header row (line %" PRIu64
                                ") has one column" HEADER_HINT ", else --delimiter ,",
                                *c, t->header_line);
    return INPUT_OK;
}

static enum input_result csv_table_fill_cells(struct csv_table *t,
                                              struct input_error *error)
{
    const struct csv_reader *r = &t->reader;

    if (r->columns < t->columns)
        return input_refuse(
            error, r->line,
            "the row ends after column %zu of %zu (the header row is line "
            "%" PRIu64 ", the delimiter '%c')",
            r->columns, t->columns, t->header_line, r->delimiter);
    /* pandas and R give the column of row labels no name. */
    if (t->columns > 1 && t->cells[0] == NULL &&
        text_trim(csv_reader_field(r, 0)).len > 0) {
        const enum input_result got = csv_table_add_column(t, 0, "", error);

        if (got != INPUT_OK)
            return got;
    }
    for (size_t n = 0; n < r->columns; n++) {
        const struct bytes field = csv_reader_field(r, n);
        json_t *cell = n < t->columns ? t->cells[n] : NULL;

        if (cell == NULL && text_trim(field).len > 0)
            return input_refuse(error, r->line,
                                "column %zu has a value, but no name in the header row "
                                "(line %" PRIu64 ")" HEADER_HINT
                                "; if a field contains '%c', quote it or set --delimiter",
                                n + 1, t->header_line, r->delimiter);
        if (cell != NULL &&
            json_string_setn_nocheck(cell, (const char *)field.data, field.len) != 0)
            return input_no_memory();
    }
    return INPUT_OK;
}

static int csv_table_append_json(const char *text, size_t len, void *arg)
{
    struct writer *value = arg;

    write_bytes(value, text, len);
    return value->failed ? -1 : 0;
}

enum input_result csv_table_next(struct csv_table *t, struct csv_row *row,
                                 struct input_error *error)
{
    const bool is_first = t->header_line == 0;
    enum input_result got = is_first ? csv_table_read_header(t, error) : INPUT_OK;

    if (got == INPUT_OK)
        got = csv_reader_next(&t->reader, error);
    if (got == INPUT_OK && is_first && t->reader.is_delimiter_assumed)
        got = csv_table_check_single_column(t, error);
    if (got == INPUT_OK)
        got = csv_table_fill_cells(t, error);
    if (got != INPUT_OK)
        return got;
    t->value.len = 0;
    if (json_dump_callback(t->object, csv_table_append_json, &t->value, JSON_COMPACT) !=
        0)
        return input_no_memory();
    *row =
        (struct csv_row){.line = t->reader.line, .value = {t->value.data, t->value.len}};
    if (t->key_name != NULL && csv_reader_field(&t->reader, t->key_column).len > 0)
        row->key = csv_reader_field(&t->reader, t->key_column);
    return INPUT_OK;
}
