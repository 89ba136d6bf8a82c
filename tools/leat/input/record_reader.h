/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads records from a stream in one of the formats of `leat produce --input`. A record
 * is returned as soon as its last line has arrived. Blank lines are skipped. */
#pragma once

#include "leat/leat.h"
#include "tools/leat/input/csv_table.h"

enum record_format {
    RECORD_FORMAT_JSON = 1, /* the output of `leat consume -o json` */
    RECORD_FORMAT_JSONL,    /* each line is a JSON value, and the record's value */
    RECORD_FORMAT_CSV,      /* each row becomes a JSON object */
};

struct record_reader_options {
    enum record_format format;
    const char *key_field; /* JSONL and CSV; may be NULL */
    struct csv_options csv;
    const char *time_field, *time_format; /* likewise; field_time.h */
    const char *columns;                  /* CSV; may be NULL */
    char decimal_mark;                    /* CSV; may be 0 */
    struct csv_text_test is_text;         /* CSV */
};

struct record_reader;

/* Every record starts as a copy of `base`, whose headers follow the record's own. `from`,
 * the options' texts and what `base` points to are borrowed until the reader is freed. */
struct record_reader *record_reader_new(FILE *from, struct record_reader_options options,
                                        const leat_record *base);
void record_reader_free(struct record_reader *r);

/* `*record` is valid until the next call, and begins in line `*line`. */
enum input_result record_reader_next(struct record_reader *r, leat_record *record,
                                     uint64_t *line, struct input_error *error);

/* A static text about the last record that continues "line N ", or NULL. Call it until it
 * returns NULL. Each kind of warning is given once. */
const char *record_reader_warning(struct record_reader *r);

/* The last record is marked as one of an aborted transaction, and is not to be sent. */
bool record_reader_is_aborted(const struct record_reader *r);
