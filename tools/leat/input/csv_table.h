/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the rows of a CSV file into JSON objects whose values are strings. The caller or
 * the first row names the members. A repeated name gets a number, and so does a column
 * without a name between others. A row must reach the last named column, and may have no
 * value behind it. */
#pragma once

#include "tools/leat/input/csv_reader.h"

#include <jansson.h>

/* What the table has met so far, as bits. */
enum csv_finding {
    CSV_HEADER_IS_DATA = 1, /* a name is a number or a date */
    CSV_RENAMED = 2,
    CSV_SPREADSHEET_NUMBER = 4, /* one with a comma, and there is no decimal mark */
    CSV_SECOND_HEADER = 8, /* the first record has only words, and the next a number */
    CSV_OTHER_DECIMAL_MARK = 16, /* a number fits only the mark that was not given */
    CSV_REPEATED_HEADER = 32,    /* a row ends with its last column's name */
};

/* Tells the columns that a schema declares as text. `row` is a record's value in which
 * the member `name` is a word. `function` may be NULL. */
struct csv_text_test {
    bool (*function)(void *ctx, const char *name, struct bytes row);
    void *ctx;
};

/* The texts are borrowed, and may be NULL. */
struct csv_columns {
    const char *names; /* separated by commas: the file has no header row */
    /* A column's name; in any letter case, if only one column has it. */
    const char *key, *time;
    char decimal_mark; /* not 0: numbers are rewritten as table_number.h says */
    struct csv_text_test is_text; /* such columns are not rewritten */
};

struct csv_table {
    struct csv_reader reader;
    struct csv_columns wanted;
    size_t key_column, time_column;
    char names_origin[48]; /* for messages; empty until the names are known */
    size_t columns;        /* up to the last named one */
    unsigned findings;
    uint64_t rows;
    bool is_first_row_words;
    json_t *object;
    json_t **cells; /* each column's string in `object`; NULL without a name */
    bool *is_text;  /* of each column; NULL: of none */
    struct writer value, number;
};

/* Valid until the next row. */
struct csv_row {
    uint64_t line;
    struct bytes key,
        time; /* data is NULL without that column, or if its field is empty */
    struct bytes value;
};

void csv_table_init(struct csv_table *t, FILE *from, struct csv_options options,
                    struct csv_columns wanted);
enum input_result csv_table_next(struct csv_table *t, struct csv_row *row,
                                 struct input_error *error);
void csv_table_release(struct csv_table *t);
