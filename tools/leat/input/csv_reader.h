/* SPDX-License-Identifier: Apache-2.0
 *
 * Splits text into rows of fields, as in RFC 4180 and as spreadsheets save them. A quoted
 * field may hold delimiters, line breaks and doubled quotes; spaces around its quotes are
 * dropped. A quote inside an unquoted field is an ordinary character. Rows whose fields
 * are all blank are skipped.
 *
 * The delimiter is the caller's, else that of a line "sep=X" above the first row, else
 * the most frequent of comma, semicolon, tab and '|' outside the first row's quotes. */
#pragma once

#include "tools/leat/input/text_reader.h"

#define CSV_DELIMITERS ",;\t|" /* those that are detected */

enum {
    CSV_ROW_BYTES_MAX = 8 << 20, /* with delimiters, quotes and inner line breaks */
    CSV_COLUMNS_MAX = 16384,     /* Excel's limit */
};

struct csv_options {
    char delimiter;      /* 0: detect it */
    uint64_t skip_lines; /* lines above the first row, a "sep=" line included */
    bool has_no_quotes;  /* a quote is an ordinary character */
};

struct csv_reader {
    struct text_reader text;
    struct csv_options options;
    char delimiter;            /* known once a row has been read */
    bool is_delimiter_assumed; /* a comma, because the first row had no delimiter */
    uint64_t line;             /* where the current row begins; 0 before the first one */
    size_t columns;            /* fields of the current row */
    size_t *ends;              /* the end of each field in `fields` */
    bool *is_quoted;           /* for each field */
    /* The row has several lines, each with as many delimiters as the first row. */
    bool has_rows_in_quotes;
    size_t first_columns; /* the caller may set it beforehand, to help detect the
                             delimiter */
    struct writer fields, first_row;
};

/* Whether `c` can separate fields: a tab, a space, or punctuation other than a quote. */
bool csv_delimiter_is_valid(char c);

void csv_reader_init(struct csv_reader *r, FILE *from, struct csv_options options);
enum input_result csv_reader_next(struct csv_reader *r, struct input_error *error);
/* For a caller that takes the lines from `text` itself: splits one at `delimiter`. */
enum input_result csv_reader_split(struct csv_reader *r, const struct text_line *line,
                                   char delimiter, struct input_error *error);
/* A field of the current row, in UTF-8 without a NUL; valid until the next row. */
struct bytes csv_reader_field(const struct csv_reader *r, size_t column);
/* The same without the spaces around it, unless they are inside its quotes. */
struct bytes csv_reader_trimmed(const struct csv_reader *r, size_t column);
void csv_reader_release(struct csv_reader *r);
