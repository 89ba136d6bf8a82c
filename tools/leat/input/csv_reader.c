/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/csv_reader.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define NO_QUOTES_HINT "; if the file does not quote its fields, use --no-quotes"

static const char candidates[] = CSV_DELIMITERS;

enum { CANDIDATES = sizeof candidates - 1 };

enum csv_state {
    CSV_FIELD_START = 1, /* nothing but spaces so far */
    CSV_UNQUOTED,
    CSV_QUOTED,
    CSV_QUOTE_SEEN, /* a closing quote, or the first of a doubled one */
    CSV_CLOSED,     /* behind the closing quote and a space */
};

/* The progress through one row. */
struct csv_parser {
    enum csv_state state;
    size_t bytes;
    uint64_t quote_line;       /* where the current field's quote opened */
    size_t counts[CANDIDATES]; /* while the delimiter is unknown, all candidates split */
};

bool csv_delimiter_is_valid(char c)
{
    return c == '\t' || c == ' ' || (c != '"' && (uint8_t)c < 0x80 && ispunct(c));
}

void csv_reader_init(struct csv_reader *r, FILE *from, struct csv_options options)
{
    *r = (struct csv_reader){.options = options,
                             .delimiter = options.delimiter,
                             .ends = must_alloc(CSV_COLUMNS_MAX * sizeof *r->ends),
                             .is_quoted =
                                 must_alloc(CSV_COLUMNS_MAX * sizeof *r->is_quoted),
                             .fields = writer_growing(),
                             .first_row = writer_growing()};
    text_reader_init(&r->text, from, CSV_ROW_BYTES_MAX, true);
}

void csv_reader_release(struct csv_reader *r)
{
    text_reader_release(&r->text);
    writer_release(&r->first_row);
    writer_release(&r->fields);
    free(r->is_quoted);
    free(r->ends);
}

static size_t csv_field_begin(const struct csv_reader *r, size_t column)
{
    return column > 0 ? r->ends[column - 1] : 0;
}

struct bytes csv_reader_field(const struct csv_reader *r, size_t column)
{
    CHECK(column < r->columns);
    return (struct bytes){r->fields.data + csv_field_begin(r, column),
                          r->ends[column] - csv_field_begin(r, column)};
}

struct bytes csv_reader_trimmed(const struct csv_reader *r, size_t column)
{
    const struct bytes field = csv_reader_field(r, column);

    return r->is_quoted[column] ? field : text_trim(field);
}

static void csv_end_field(struct csv_reader *r, struct csv_parser *p)
{
    r->is_quoted[r->columns] = p->state == CSV_QUOTE_SEEN || p->state == CSV_CLOSED;
    r->ends[r->columns++] = r->fields.len;
    p->state = CSV_FIELD_START;
}

static bool csv_line_is_whole_row(const struct csv_reader *r, struct bytes line)
{
    size_t columns = 1;

    for (size_t n = 0; n < line.len; n++)
        columns += line.data[n] == (uint8_t)r->delimiter;
    return line.len == 0 || (columns > 1 && columns == r->first_columns);
}

static void csv_begin_row(struct csv_reader *r, struct csv_parser *p)
{
    *p = (struct csv_parser){.state = CSV_FIELD_START};
    r->fields.len = 0;
    r->columns = 0;
}

static bool csv_count_candidate(struct csv_parser *p, uint8_t c)
{
    const char *candidate = memchr(candidates, c, CANDIDATES);

    if (candidate != NULL)
        p->counts[candidate - candidates]++;
    return candidate != NULL;
}

/* Takes a character that is no delimiter. False if it follows a closing quote. */
static bool csv_take_character(struct csv_reader *r, struct csv_parser *p, uint8_t c)
{
    switch (p->state) {
    case CSV_FIELD_START:
        if (c == '"' && !r->options.has_no_quotes) {
            r->fields.len = csv_field_begin(r, r->columns);
            p->quote_line = r->text.lines;
            p->state = CSV_QUOTED;
            return true;
        }
        p->state = c == ' ' ? CSV_FIELD_START : CSV_UNQUOTED;
        break;
    case CSV_UNQUOTED: break;
    case CSV_QUOTED:
        if (c == '"') {
            p->state = CSV_QUOTE_SEEN;
            return true;
        }
        break;
    case CSV_QUOTE_SEEN:
        p->state = c == '"' ? CSV_QUOTED : CSV_CLOSED;
        if (c != '"')
            return c == ' ';
        break;
    case CSV_CLOSED: return c == ' ';
    }
    r->fields.data[r->fields.len++] = c;
    return true;
}

static enum input_result csv_parse_text(struct csv_reader *r, struct csv_parser *p,
                                        struct bytes text, struct input_error *error)
{
    p->bytes += text.len;
    if (p->bytes > CSV_ROW_BYTES_MAX)
        return input_refuse(error, r->line,
                            "the row is longer than %d MiB; is a closing quote missing?",
                            CSV_ROW_BYTES_MAX >> 20);
    if (r->delimiter == 0)
        write_bytes(&r->first_row, text.data, text.len);
    if (r->first_row.failed || write_reserve(&r->fields, text.len) == NULL)
        return input_no_memory();
    r->fields.len -= text.len; /* csv_take_character fills the reserved room */
    for (size_t n = 0; n < text.len; n++) {
        const uint8_t c = text.data[n];

        if (p->state != CSV_QUOTED && (r->delimiter != 0 ? c == (uint8_t)r->delimiter
                                                         : csv_count_candidate(p, c))) {
            if (r->columns + 1 == CSV_COLUMNS_MAX)
                return input_refuse(error, r->line, "the row has more than %d columns",
                                    CSV_COLUMNS_MAX);
            csv_end_field(r, p);
        } else if (!csv_take_character(r, p, c)) {
            return input_refuse(error, r->text.lines,
                                "column %zu has text behind its closing quote; write a "
                                "quote inside a quoted field twice" NO_QUOTES_HINT,
                                r->columns + 1);
        }
    }
    return INPUT_OK;
}

/* Parses `text` as the beginning of a row, and further lines while a quote is open. */
static enum input_result csv_parse_row(struct csv_reader *r, struct csv_parser *p,
                                       struct bytes text, struct input_error *error)
{
    enum input_result got;

    csv_begin_row(r, p);
    got = csv_parse_text(r, p, text, error);
    r->has_rows_in_quotes = p->state == CSV_QUOTED && csv_line_is_whole_row(r, text);
    while (got == INPUT_OK && p->state == CSV_QUOTED) {
        struct text_line line;

        got = text_reader_next(&r->text, &line, error);
        if (got == INPUT_END)
            return input_refuse(
                error, p->quote_line,
                "the quote that opens column %zu is not closed" NO_QUOTES_HINT,
                r->columns + 1);
        if (got != INPUT_OK)
            return got;
        r->has_rows_in_quotes &= csv_line_is_whole_row(r, line.text);
        got = csv_parse_text(r, p, bytes_of(line.break_before), error);
        if (got == INPUT_OK)
            got = csv_parse_text(r, p, line.text, error);
    }
    if (got == INPUT_OK)
        csv_end_field(r, p);
    return got;
}

/* The X of Excel's line sep=X, which may be quoted; 0 for any other line. */
static char csv_sep_line_delimiter(struct bytes line)
{
    if (line.len == 7 && line.data[0] == '"' && line.data[6] == '"')
        line = (struct bytes){line.data + 1, 5};
    if (line.len != 5 || strncasecmp((const char *)line.data, "sep=", 4) != 0)
        return 0;
    return csv_delimiter_is_valid((char)line.data[4]) ? (char)line.data[4] : 0;
}

static const char *csv_candidate_name(size_t candidate)
{
    static const char *const names[CANDIDATES] = {"','", "';'", "a tab", "'|'"};

    return names[candidate];
}

/* Chooses the delimiter by the counts of the first row, and parses that row again. */
static enum input_result csv_detect_delimiter(struct csv_reader *r, struct csv_parser *p,
                                              struct input_error *error)
{
    size_t best = 0;

    for (size_t n = 1; n < CANDIDATES; n++)
        best = p->counts[n] > p->counts[best] ? n : best;
    for (size_t n = 1; n < CANDIDATES; n++) /* a comma may be a decimal mark */
        if (p->counts[n] > 0 && p->counts[n] + 1 == r->first_columns &&
            p->counts[0] != p->counts[n])
            best = n;
    for (size_t n = best + 1; n < CANDIDATES; n++)
        if (p->counts[n] > 0 && p->counts[n] == p->counts[best])
            return input_refuse(
                error, r->line,
                "the delimiter could be %s or %s; set it with --delimiter",
                csv_candidate_name(best), csv_candidate_name(n));
    r->delimiter = candidates[best];
    r->is_delimiter_assumed = p->counts[best] == 0;
    return csv_parse_row(r, p, (struct bytes){r->first_row.data, r->first_row.len},
                         error);
}

enum input_result csv_reader_next(struct csv_reader *r, struct input_error *error)
{
    const bool is_first = r->line == 0;
    struct csv_parser p;
    struct text_line line;
    enum input_result got;

    while ((got = text_reader_next(&r->text, &line, error)) == INPUT_OK) {
        const char declared = is_first ? csv_sep_line_delimiter(line.text) : 0;

        if (declared != 0 && r->options.delimiter == 0)
            r->delimiter = declared;
        if (declared != 0 || line.number <= r->options.skip_lines)
            continue;
        r->line = line.number;
        r->first_row.len = 0;
        got = csv_parse_row(r, &p, line.text, error);
        if (got != INPUT_OK)
            return got;
        if (text_trim((struct bytes){r->fields.data, r->fields.len}).len == 0)
            continue;
        if (r->delimiter == 0)
            got = csv_detect_delimiter(r, &p, error);
        if (is_first)
            r->first_columns = r->columns;
        return got;
    }
    return got;
}

enum input_result csv_reader_split(struct csv_reader *r, const struct text_line *line,
                                   char delimiter, struct input_error *error)
{
    struct csv_parser p;

    CHECK(csv_delimiter_is_valid(delimiter));
    r->delimiter = delimiter;
    r->line = line->number;
    return csv_parse_row(r, &p, line->text, error);
}
