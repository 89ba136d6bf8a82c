/* SPDX-License-Identifier: Apache-2.0
 *
 * Tables: gathered cell by cell, printed as JSON, TSV, or text, and text as wide as the
 * terminal is. */
#include "tools/leat/output/exit_code.h"
#include "tools/leat/output/layout.h"
#include "tools/leat/output/output.h"
#include "tools/leat/output/screen.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct cell {
    char *text; /* as text and TSV show it; NULL: absent */
    char *json;
};

struct table {
    const struct output *output;
    const struct column *columns;
    size_t columns_count;
    struct cell *cells;
    size_t len, capacity;
};

/* The tool has nothing to save when memory runs out. */
static void *must(void *p)
{
    if (p == NULL) {
        fputs("leat: out of memory\n", stderr);
        exit(EXIT_REFUSED);
    }
    return p;
}

struct table *table_new(const struct output *o, const struct column *columns,
                        size_t count)
{
    struct table *t = must(calloc(1, sizeof *t));

    t->output = o;
    t->columns = columns;
    t->columns_count = count;
    return t;
}

size_t table_rows(const struct table *t)
{
    return t->len / t->columns_count;
}

static const struct column *next_column(const struct table *t)
{
    return &t->columns[t->len % t->columns_count];
}

static void add(struct table *t, char *text, char *json)
{
    if (t->len == t->capacity) {
        t->capacity = t->capacity > 0 ? t->capacity * 2 : 64;
        t->cells = must(realloc(t->cells, t->capacity * sizeof *t->cells));
    }
    t->cells[t->len++] = (struct cell){text, json};
}

void table_absent(struct table *t)
{
    add(t, NULL, NULL);
}

static char *json_of(const char *text)
{
    char *out = NULL;
    size_t size = 0;
    FILE *f = must(open_memstream(&out, &size));

    json_write(f, text, strlen(text));
    fclose(f);
    return must(out);
}

static char *format_of(const char *format, ...) __attribute__((format(printf, 1, 2)));

static char *format_of(const char *format, ...)
{
    va_list args;
    char *out;

    va_start(args, format);
    if (vasprintf(&out, format, args) < 0)
        out = NULL;
    va_end(args);
    return must(out);
}

void table_text(struct table *t, const char *value)
{
    if (value == NULL)
        table_absent(t);
    else
        add(t, must(strdup(value)), json_of(value));
}

void table_number(struct table *t, int64_t value)
{
    char text[32];

    switch (next_column(t)->kind) {
    case COLUMN_BYTES: bytes_text((uint64_t)value, text); break;
    case COLUMN_MS: duration_text(value, text); break;
    case COLUMN_TIME: time_text(value, text); break;
    case COLUMN_BOOL:
        add(t, must(strdup(value ? "yes" : "no")),
            must(strdup(value ? "true" : "false")));
        return;
    case COLUMN_TEXT:
    case COLUMN_NUMBER:
    case COLUMN_TROUBLE:
    case COLUMN_FINE:
    case COLUMN_FINE_TEXT:
    case COLUMN_LIST: snprintf(text, sizeof text, "%lld", (long long)value); break;
    }
    add(t, must(strdup(text)), format_of("%lld", (long long)value));
}

void table_real(struct table *t, double value)
{
    add(t, format_of("%.15g", value), format_of("%.15g", value));
}

void table_list(struct table *t, const int32_t *values, size_t count)
{
    char *out = NULL;
    size_t size = 0;
    FILE *f = must(open_memstream(&out, &size));

    for (size_t i = 0; i < count; i++)
        fprintf(f, "%s%d", i > 0 ? "," : "", values[i]);
    fclose(f);
    add(t, must(out), format_of("[%s]", out));
}

void table_texts(struct table *t, const char *const *values, size_t count)
{
    char *text = NULL, *json = NULL;
    size_t text_size = 0, json_size = 0;
    FILE *to_text = must(open_memstream(&text, &text_size));
    FILE *to_json = must(open_memstream(&json, &json_size));

    fputc('[', to_json);
    for (size_t i = 0; i < count; i++) {
        fprintf(to_text, "%s%s", i > 0 ? " " : "", values[i]);
        fputs(i > 0 ? "," : "", to_json);
        json_write(to_json, values[i], strlen(values[i]));
    }
    fputc(']', to_json);
    fclose(to_text);
    fclose(to_json);
    add(t, must(text), must(json));
}

static const char *shown(const struct table *t, const struct cell *cell, bool exact)
{
    if (cell->text == NULL || cell->text[0] == '\0')
        return "-";
    if (exact && cell->json != NULL) {
        enum column_kind kind =
            t->columns[(size_t)(cell - t->cells) % t->columns_count].kind;

        if (kind == COLUMN_BYTES || kind == COLUMN_MS || kind == COLUMN_TIME ||
            kind == COLUMN_BOOL)
            return cell->json;
    }
    return cell->text;
}

static void print_json(const struct table *t)
{
    fputs("{\"items\":[", stdout);
    for (size_t i = 0; i < t->len; i++) {
        size_t column = i % t->columns_count;

        fputs(i == 0 ? "{" : column == 0 ? "},{" : ",", stdout);
        printf("\"%s\":%s", t->columns[column].name,
               t->cells[i].json ? t->cells[i].json : "null");
    }
    puts(t->len > 0 ? "}]}" : "]}");
}

/* A tab or line break inside a value would break the format. */
static void print_tsv_value(const char *value)
{
    size_t len = strcspn(value, "\t\n\r");

    while (value[len] != '\0') {
        print("%.*s ", (int)len, value);
        value += len + 1;
        len = strcspn(value, "\t\n\r");
    }
    print("%s", value);
}

static void print_tsv(const struct table *t)
{
    if (t->output->header)
        for (size_t c = 0; c < t->columns_count; c++)
            printf("%s%c", t->columns[c].name, c + 1 < t->columns_count ? '\t' : '\n');
    for (size_t i = 0; i < t->len; i++) {
        print_tsv_value(shown(t, &t->cells[i], true));
        putchar(i % t->columns_count + 1 < t->columns_count ? '\t' : '\n');
    }
}

/* ---- text ---- */

static bool right_aligned(enum column_kind kind)
{
    return kind == COLUMN_NUMBER || kind == COLUMN_BYTES || kind == COLUMN_MS ||
           kind == COLUMN_TROUBLE || kind == COLUMN_FINE;
}

static void heading(const struct column *column, char out[static 64])
{
    size_t n = 0;

    for (const char *p = column->name; *p != '\0' && n < 63; p++)
        out[n++] = (char)(*p == '_' ? '-' : toupper((unsigned char)*p));
    out[n] = '\0';
}

static void print_padded(const char *text, size_t width, bool right, bool last)
{
    size_t len = strlen(text);
    int pad = (int)(width > len ? width - len : 0);

    if (right)
        printf("%*s%s", pad, "", text);
    else
        printf("%s%*s", text, last ? 0 : pad, "");
    fputs(last ? "\n" : "  ", stdout);
}

/* For files and pipes: every column, however wide. */
static void print_text(const struct table *t)
{
    size_t *widths = must(calloc(t->columns_count, sizeof *widths));
    size_t columns = t->columns_count;
    char name[64];

    for (size_t c = 0; c < columns; c++)
        widths[c] = t->output->header ? strlen(t->columns[c].name) : 0;
    for (size_t i = 0; i < t->len; i++) {
        size_t len = strlen(shown(t, &t->cells[i], false));

        if (len > widths[i % columns])
            widths[i % columns] = len;
    }
    for (size_t c = 0; t->output->header && c < columns; c++) {
        heading(&t->columns[c], name);
        print_padded(name, widths[c], right_aligned(t->columns[c].kind),
                     c + 1 == columns);
    }
    for (size_t i = 0; i < t->len; i++) {
        size_t c = i % columns;

        print_padded(shown(t, &t->cells[i], false), widths[c],
                     right_aligned(t->columns[c].kind), c + 1 == columns);
    }
    free(widths);
}

/* ---- text on a terminal ---- */

/* A table as people see it: columns that say something, and safe texts. */
struct view {
    const struct column **columns;
    char **cells;
    struct layout *layout;
    size_t columns_count, rows;
};

static bool says_something(const struct cell *cell, enum column_kind kind)
{
    if (cell->text == NULL || cell->text[0] == '\0')
        return false;
    return kind == COLUMN_BOOL      ? strcmp(cell->text, "no") != 0
           : kind == COLUMN_TROUBLE ? strcmp(cell->text, "0") != 0
                                    : true;
}

static bool is_worth_showing(const struct table *t, size_t column)
{
    for (size_t i = column; i < t->len; i += t->columns_count)
        if (says_something(&t->cells[i], t->columns[column].kind))
            return true;
    return false;
}

static void add_column(struct view *v, const struct table *t, size_t from)
{
    enum { READABLE = 12 };
    const struct column *column = &t->columns[from];
    bool rigid = column->kind != COLUMN_TEXT && column->kind != COLUMN_LIST &&
                 column->kind != COLUMN_FINE_TEXT;
    struct layout *layout = &v->layout[v->columns_count];
    size_t least = t->output->header ? strlen(column->name) : 0;

    layout->natural = least;
    for (size_t row = 0; row < v->rows; row++) {
        const struct cell *cell = &t->cells[row * t->columns_count + from];
        char *text = must(screen_text(shown(t, cell, false)));
        size_t width = screen_width(text, strlen(text));

        v->cells[row * t->columns_count + v->columns_count] = text;
        if (width > layout->natural)
            layout->natural = width;
    }
    if (least < READABLE)
        least = READABLE;
    layout->least = rigid || layout->natural < least ? layout->natural : least;
    v->columns[v->columns_count++] = column;
}

static struct view view_of(const struct table *t)
{
    struct view v = {
        .columns = must(calloc(t->columns_count, sizeof *v.columns)),
        .layout = must(calloc(t->columns_count, sizeof *v.layout)),
        .cells = must(calloc(t->len, sizeof *v.cells)),
        .rows = table_rows(t),
    };

    for (size_t c = 0; c < t->columns_count; c++)
        if (is_worth_showing(t, c))
            add_column(&v, t, c);
    return v;
}

/* One line of a row; `rest` is what each cell has left. False when that is nothing. */
static bool print_line(const struct view *v, const char **rest)
{
    size_t blanks = 0;
    bool more = false;

    for (size_t c = 0; c < v->columns_count; c++) {
        size_t next, len = layout_line(rest[c], v->layout[c].width, &next);
        size_t pad = v->layout[c].width - screen_width(rest[c], len);

        if (right_aligned(v->columns[c]->kind)) {
            blanks += pad;
            pad = 0;
        }
        if (len > 0) {
            printf("%*s%.*s", (int)blanks, "", (int)len, rest[c]);
            blanks = 0;
        }
        blanks += pad + LAYOUT_GAP;
        rest[c] += next;
        more = more || *rest[c] != '\0';
    }
    putchar('\n');
    return more;
}

static void print_view(const struct view *v, size_t stride, bool header)
{
    const char **rest = must(calloc(v->columns_count + 1, sizeof *rest));
    char(*names)[64] = must(calloc(v->columns_count + 1, sizeof *names));

    for (size_t c = 0; c < v->columns_count; c++) {
        heading(v->columns[c], names[c]);
        rest[c] = names[c];
    }
    if (header)
        print_line(v, rest);
    for (size_t row = 0; row < v->rows; row++) {
        for (size_t c = 0; c < v->columns_count; c++)
            rest[c] = v->cells[row * stride + c];
        while (print_line(v, rest))
            ;
    }
    free(names);
    free(rest);
}

/* Too narrow for a table: one line for each cell, a blank one between rows. */
static void print_blocks(const struct view *v, size_t stride, size_t room)
{
    size_t names = 0, width;
    char name[64];

    for (size_t c = 0; c < v->columns_count; c++)
        if (strlen(v->columns[c]->name) > names)
            names = strlen(v->columns[c]->name);
    width = room > names + LAYOUT_GAP ? room - names - LAYOUT_GAP : 1;
    for (size_t row = 0; row < v->rows; row++) {
        if (row > 0)
            putchar('\n');
        for (size_t c = 0; c < v->columns_count; c++) {
            const char *rest = v->cells[row * stride + c];

            heading(v->columns[c], name);
            do {
                size_t next, len = layout_line(rest, width, &next);

                printf("%-*s%.*s\n", (int)names + LAYOUT_GAP, name, (int)len, rest);
                name[0] = '\0';
                rest += next;
            } while (*rest != '\0');
        }
    }
}

static size_t natural_width(const struct view *v)
{
    size_t sum = 0;

    for (size_t c = 0; c < v->columns_count; c++)
        sum += v->layout[c].natural + (c > 0 ? LAYOUT_GAP : 0);
    return sum;
}

static void remove_column(struct view *v, size_t stride, size_t column)
{
    size_t behind = --v->columns_count - column;

    memmove(v->columns + column, v->columns + column + 1, behind * sizeof *v->columns);
    memmove(v->layout + column, v->layout + column + 1, behind * sizeof *v->layout);
    for (size_t row = 0; row < v->rows; row++) {
        char **cells = v->cells + row * stride, *gone = cells[column];

        memmove(cells + column, cells + column + 1, behind * sizeof *cells);
        cells[v->columns_count] = gone; /* freed with the others */
    }
}

/* From the right, until the rest has room. */
static void leave_out_fine_print(struct view *v, size_t stride, size_t room)
{
    for (size_t c = v->columns_count; c-- > 0 && natural_width(v) > room;)
        if (v->columns[c]->kind == COLUMN_FINE || v->columns[c]->kind == COLUMN_FINE_TEXT)
            remove_column(v, stride, c);
}

static void print_screen(const struct table *t, size_t room)
{
    struct view v = view_of(t);

    leave_out_fine_print(&v, t->columns_count, room);
    if (layout_share(v.layout, v.columns_count, room))
        print_view(&v, t->columns_count, t->output->header);
    else
        print_blocks(&v, t->columns_count, room);
    for (size_t i = 0; i < t->len; i++)
        free(v.cells[i]);
    free(v.cells);
    free(v.layout);
    free(v.columns);
}

/* `pipe_room`: the width of text that goes to no terminal; 0 for every column. */
static void print_and_free(struct table *t, const char *empty, size_t pipe_room)
{
    switch (t->output->format) {
    case OUTPUT_JSON: print_json(t); break;
    case OUTPUT_TSV: print_tsv(t); break;
    case OUTPUT_TEXT:
        if (t->len > 0 && screen_is(STDOUT_FILENO))
            print_screen(t, screen_columns());
        else if (t->len > 0 && pipe_room > 0)
            print_screen(t, pipe_room);
        else if (t->len > 0)
            print_text(t);
        else if (empty != NULL)
            say(t->output, "%s", empty);
        break;
    }
    for (size_t i = 0; i < t->len; i++) {
        free(t->cells[i].text);
        free(t->cells[i].json);
    }
    free(t->cells);
    free(t);
}

void table_print(struct table *t, const char *empty)
{
    print_and_free(t, empty, 0);
}

void table_print_compact(struct table *t, const char *empty)
{
    enum { COMPACT_COLUMNS = 80 };

    print_and_free(t, empty, COMPACT_COLUMNS);
}
