/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the rows of a CSV file into JSON objects. The first row names the members, and
 * every value is a string. A row must reach the last named column, and may have no value
 * in a column without a name. */
#pragma once

#include "tools/leat/input/csv_reader.h"

#include <jansson.h>

struct csv_table {
    struct csv_reader reader;
    const char *key_name; /* borrowed; NULL: rows have no key */
    size_t key_column;
    uint64_t header_line; /* 0 until the header row has been read */
    size_t columns;       /* up to the last named one */
    json_t *object;
    json_t **cells; /* each column's string in `object`; NULL without a name */
    struct writer value;
};

/* Valid until the next row. */
struct csv_row {
    uint64_t line;
    struct bytes key; /* data is NULL without a key column, or if its field is empty */
    struct bytes value;
};

void csv_table_init(struct csv_table *t, FILE *from, struct csv_options options,
                    const char *key_name);
enum input_result csv_table_next(struct csv_table *t, struct csv_row *row,
                                 struct input_error *error);
void csv_table_release(struct csv_table *t);
