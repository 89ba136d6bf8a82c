/* SPDX-License-Identifier: Apache-2.0
 *
 * The screen of `leat top`: a summary, the section's tables, and a line of keys. */
#include "tools/leat/cmd/top/top_view.h"

#include "proto/base/memory.h"
#include "tools/leat/output/layout.h"
#include "tools/leat/output/screen.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

enum { ROWS_PER_NOTE = 8, TEXT_LEAST = 18, LINE_MAX_BYTES = 2048 };

static const char plain[] = "", bold[] = "1", reverse[] = "7", dim[] = "2";
static const char green[] = "1;32", yellow[] = "33", red[] = "1;31";

/* Text that does not fit is cut, and lines past the last are dropped. */
struct canvas {
    FILE *to;
    const struct top_frame *frame;
    size_t rows_left;
    size_t used; /* columns of the current line */
};

/* ---- text ---- */

static char *canvas_escape(const char *text)
{
    char *safe = screen_text(text);

    return safe != NULL ? safe : must_text("");
}

/* How many bytes of escaped text fit into `width`. */
static size_t canvas_fit(const char *safe, size_t width)
{
    size_t len = 0, used = 0;

    while (safe[len] != '\0') {
        size_t n = 1;

        while (((unsigned char)safe[len + n] & 0xc0) == 0x80)
            n++;
        used += screen_width(safe + len, n);
        if (used > width)
            break;
        len += n;
    }
    return len;
}

/* Fills `width` columns, or with 0 as many as the text needs. A cut is marked. */
static void canvas_cell(struct canvas *c, const char *style, const char *text,
                        size_t width, bool is_right)
{
    const size_t room = c->frame->columns - c->used;
    char *safe = canvas_escape(text);
    size_t len = strlen(safe), filled = screen_width(safe, len);
    bool is_cut;

    width = width > 0 ? width : filled;
    width = width < room ? width : room;
    is_cut = filled > width;
    if (c->rows_left > 0 && width > 0) {
        if (is_cut) {
            len = canvas_fit(safe, width - 1);
            filled = screen_width(safe, len) + 1;
        }
        if (!c->frame->has_color && (style == green || style == yellow || style == red))
            style = style == yellow ? plain : bold;
        if (style != plain)
            fprintf(c->to, "\033[%sm", style);
        fprintf(c->to, "%*s%.*s%s%*s%s", is_right ? (int)(width - filled) : 0, "",
                (int)len, safe,
                !is_cut                 ? ""
                : c->frame->has_unicode ? "…"
                                        : "~",
                is_right ? 0 : (int)(width - filled), "", style != plain ? "\033[m" : "");
        c->used += width;
    }
    free(safe);
}

static void canvas_print(struct canvas *c, const char *style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void canvas_print(struct canvas *c, const char *style, const char *format, ...)
{
    char text[LINE_MAX_BYTES];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    canvas_cell(c, style, text, 0, false);
}

static void canvas_end_line(struct canvas *c)
{
    if (c->rows_left > 0) {
        fputc('\n', c->to);
        c->rows_left--;
    }
    c->used = 0;
}

/* At the right edge, if there is room. Ends the line. */
static void canvas_end_line_with(struct canvas *c, const char *style, const char *text)
{
    if (c->used + strlen(text) < c->frame->columns)
        canvas_cell(c, style, text, c->frame->columns - c->used, true);
    canvas_end_line(c);
}

/* ---- the summary ---- */

static const char *top_problem_style(const leat_problem_row *row)
{
    return problem_is_warning(row) ? yellow : red;
}

static void top_draw_health(struct canvas *c, const struct overview *o)
{
    char verdict[SURVEY_VERDICT_MAX];
    const char *state;

    if (o->health_error.code != LEAT_OK) {
        canvas_print(c, plain, "health unknown: %zu %s and %zu %s are visible",
                     o->parts[PART_TOPICS].count,
                     plural(o->parts[PART_TOPICS].count, "topic", "topics"),
                     o->parts[PART_GROUPS].count,
                     plural(o->parts[PART_GROUPS].count, "group", "groups"));
        return;
    }
    state = survey_state(&o->survey);
    canvas_print(c,
                 c->frame->alert != NULL         ? dim
                 : survey_is_healthy(&o->survey) ? green
                 : survey_is_serving(&o->survey) ? yellow
                                                 : red,
                 "%s", state);
    canvas_print(c, plain, ": %s", survey_counts(&o->survey, verdict));
}

static void top_draw_totals(struct canvas *c, const struct overview_row *total)
{
    static const struct {
        const char *label;
        enum overview_field field;
    } figures[] = {{"records/s ", FIELD_RECORDS_PER_S},
                   {"   bytes/s ", FIELD_BYTES_PER_S},
                   {"   size ", FIELD_BYTES},
                   {"   lag ", FIELD_LAG}};
    char buffer[32];

    for (size_t n = 0; n < sizeof figures / sizeof figures[0]; n++) {
        canvas_cell(c, plain, figures[n].label, 0, false);
        canvas_cell(c, bold, top_cell_text(total, figures[n].field, buffer), 0, false);
    }
}

/* The worst problems, then what could not be read. */
static void top_draw_notes(struct canvas *c, const struct overview *o)
{
    char gaps[OVERVIEW_GAPS_MAX][OVERVIEW_GAP_MAX], headline[1024], more[48];
    const size_t problems = o->survey.problem_count;
    const size_t count = problems + overview_gaps(o, gaps);
    const size_t room = c->rows_left / ROWS_PER_NOTE;

    for (size_t at = 0; at < count && at < room; at++) {
        const leat_problem_row *row = at < problems ? &o->survey.problems[at] : NULL;
        const bool has_more = at + 1 == room && count > room;
        char text[LINE_MAX_BYTES];

        snprintf(more, sizeof more, " (%zu more: press 5)", count - room);
        snprintf(text, sizeof text, "%s%s",
                 row == NULL               ? "missing: "
                 : problem_is_warning(row) ? "warning: "
                                           : "",
                 row != NULL ? problem_headline(row, headline, sizeof headline)
                             : gaps[at - problems]);
        canvas_cell(c, row != NULL ? top_problem_style(row) : yellow, text,
                    has_more && c->frame->columns > 2 * strlen(more)
                        ? c->frame->columns - strlen(more)
                        : 0,
                    false);
        canvas_cell(c, bold, has_more ? more : "", 0, false);
        canvas_end_line(c);
    }
}

static void top_draw_summary(struct canvas *c, const struct top_view *v)
{
    const struct top_frame *f = c->frame;

    for (size_t n = 0; n < SECTION_COUNT; n++) {
        const size_t section = (n + SECTION_ALL) % SECTION_COUNT;

        canvas_print(c, section == v->section ? reverse : plain, " %zu %s ", n + 1,
                     top_section_names[section]);
    }
    if (c->used + strlen(f->brokers) + strlen(f->clock) + 4 <= f->columns)
        canvas_cell(c, dim, f->brokers, f->columns - c->used - strlen(f->clock) - 2,
                    true);
    canvas_end_line_with(c, plain, f->clock);
    if (f->alert != NULL) {
        canvas_print(c, red, "%s", f->alert);
        canvas_end_line(c);
    }
    if (f->overview == NULL) {
        canvas_print(c, plain, "connecting to %s", f->brokers);
        canvas_end_line(c);
        return;
    }
    top_draw_health(c, f->overview);
    canvas_end_line(c);
    top_draw_totals(c, &f->overview->total);
    canvas_end_line(c);
    if (v->section != SECTION_PROBLEMS)
        top_draw_notes(c, f->overview);
}

/* ---- tables ---- */

struct top_table {
    enum overview_part part;
    const struct overview_row **rows;
    size_t count;
    size_t first, shown; /* the rows on the screen */
    const struct top_column *columns[TOP_COLUMNS_MAX];
    struct layout layout[TOP_COLUMNS_MAX];
    size_t column_count;
};

/* With room for the mark of the sort order. */
static struct layout top_measure_column(const struct top_table *t,
                                        const struct top_column *column)
{
    const size_t heading = strlen(column->name) + 1;
    size_t natural = column->field == FIELD_BYTES ? strlen("99.9 MB") : heading;
    char buffer[32];

    for (size_t at = t->first; at < t->first + t->shown; at++) {
        char *safe = canvas_escape(top_cell_text(t->rows[at], column->field, buffer));
        const size_t width = screen_width(safe, strlen(safe));

        natural = width > natural ? width : natural;
        free(safe);
    }
    return (struct layout){
        .natural = natural,
        .least = column->field < FIELD_TEXT_COUNT && natural > TEXT_LEAST ? TEXT_LEAST
                                                                          : natural};
}

/* Drops columns until the others fit, but never the one that is sorted by. */
static void top_choose_columns(struct top_table *t, size_t sort_column, size_t room)
{
    const struct top_column *all = top_columns[t->part];
    struct layout measured[TOP_COLUMNS_MAX];

    for (size_t n = 0; all[n].name != NULL; n++)
        measured[n] = top_measure_column(t, &all[n]);
    for (unsigned limit = TOP_COLUMNS_MAX; limit-- > 0;) {
        t->column_count = 0;
        for (size_t n = 0; all[n].name != NULL; n++)
            if (all[n].drop_order <= limit || n == sort_column) {
                t->columns[t->column_count] = &all[n];
                t->layout[t->column_count++] = measured[n];
            }
        if (limit == 0)
            t->layout[0].least = strlen(all[0].name);
        if (layout_share(t->layout, t->column_count, room))
            return;
    }
}

static void top_draw_headings(struct canvas *c, const struct top_view *v,
                              const struct top_table *t)
{
    static const char *const marks[2][2] = {{"^", "v"}, {"↑", "↓"}};
    char text[64];

    for (size_t n = 0; n < t->column_count; n++) {
        const struct top_column *column = t->columns[n];
        const bool is_number = column->field >= FIELD_TEXT_COUNT;
        const bool is_sorted = column == &top_columns[t->part][v->sort_column[t->part]];
        const char *mark =
            is_sorted ? marks[c->frame->has_unicode][top_view_is_descending(v, t->part)]
                      : "";

        snprintf(text, sizeof text, "%s%s", column->name, mark);
        for (size_t at = 0; at < strlen(column->name); at++)
            text[at] = (char)toupper((unsigned char)text[at]);
        if (n > 0)
            canvas_cell(c, reverse, "", LAYOUT_GAP, false);
        canvas_cell(c, reverse, text, t->layout[n].width, is_number);
    }
    canvas_cell(c, reverse, "", c->frame->columns, false);
    canvas_end_line(c);
}

static const char *top_cell_style(const struct top_table *t,
                                  const struct overview_row *row,
                                  enum overview_field field)
{
    const char *state = row->text[FIELD_STATE];

    if (field == FIELD_TREND)
        return row->number[FIELD_LAG_PER_S] > 0 ? yellow : plain;
    if (field != FIELD_STATE || state == NULL || t->part == PART_GROUPS)
        return plain;
    return strcmp(state, "ok") == 0 || strncmp(state, "active", 6) == 0 ? plain : red;
}

static void top_draw_row(struct canvas *c, const struct top_table *t,
                         const struct overview_row *row)
{
    char buffer[32];

    for (size_t n = 0; n < t->column_count; n++) {
        const enum overview_field field = t->columns[n]->field;

        if (n > 0)
            canvas_cell(c, plain, "", LAYOUT_GAP, false);
        canvas_cell(c, c->frame->alert != NULL ? dim : top_cell_style(t, row, field),
                    top_cell_text(row, field, buffer), t->layout[n].width,
                    field >= FIELD_TEXT_COUNT);
    }
    canvas_end_line(c);
}

static void top_limit_scroll(struct top_view *v, size_t count, size_t page)
{
    const size_t last = count > page ? count - page : 0;

    v->page = page > 0 ? page : 1;
    v->scroll = v->scroll < last ? v->scroll : last;
}

/* Takes a line for the headings and `room` more; the last says which rows are shown. */
static void top_draw_table(struct canvas *c, struct top_view *v, struct top_table *t,
                           size_t room)
{
    const struct overview_rows *all = &c->frame->overview->parts[t->part];
    const char *name = top_section_names[t->part];

    t->shown = t->count <= room ? t->count : room > 1 ? room - 1 : room;
    if (t->part == top_view_focus(v)) {
        top_limit_scroll(v, t->count, t->shown);
        t->first = v->scroll;
    }
    top_choose_columns(t, v->sort_column[t->part], c->frame->columns);
    top_draw_headings(c, v, t);
    for (size_t at = t->first; at < t->first + t->shown; at++)
        top_draw_row(c, t, t->rows[at]);
    if (t->shown == room || (t->count > 0 && t->shown == t->count))
        return;
    if (all->error.code != LEAT_OK)
        canvas_print(c, yellow, "%s", all->error.text);
    else if (t->count == 0)
        canvas_print(c, dim, "no %s%s", name, all->count > 0 ? " match the filter" : "");
    else
        canvas_print(c, dim, "%zu-%zu of %zu %s", t->first + 1, t->first + t->shown,
                     t->count, name);
    canvas_end_line(c);
}

/* The tables take turns to get a row, so a short one leaves its share to the others. */
static void top_draw_tables(struct canvas *c, struct top_view *v)
{
    struct top_table tables[PART_COUNT];
    size_t room[PART_COUNT] = {0}, count = 0, gap, left;

    for (enum overview_part part = 0; part < PART_COUNT; part++)
        if (v->section == SECTION_ALL || part == top_view_focus(v)) {
            struct top_table *t = &tables[count++];

            *t = (struct top_table){.part = part};
            t->rows = top_view_rows(v, c->frame->overview, part, &t->count);
        }
    gap = c->rows_left >= 5 * count;
    left = c->rows_left > (1 + gap) * count ? c->rows_left - (1 + gap) * count : 0;
    for (size_t round = 0; round < c->rows_left; round++)
        for (size_t n = 0; n < count && left > 0; n++)
            if (round == 0 || round < tables[n].count) {
                room[n]++;
                left--;
            }
    for (size_t n = 0; n < count; n++) {
        if (gap > 0)
            canvas_end_line(c);
        top_draw_table(c, v, &tables[n], room[n]);
        free((void *)tables[n].rows);
    }
}

/* ---- problems ---- */

/* Wraps the text. `*line` counts the lines; those before `first` are not drawn. */
static void top_draw_paragraph(struct canvas *c, const char *style, const char *indent,
                               const char *text, size_t *line, size_t first)
{
    const size_t margin = strlen(indent);
    const size_t width = c->frame->columns > margin ? c->frame->columns - margin : 1;
    char *safe = canvas_escape(text);

    for (size_t at = 0, next; safe[at] != '\0'; at += next) {
        const size_t len = layout_line(safe + at, width, &next);

        if ((*line)++ < first || c->rows_left == 0)
            continue;
        canvas_print(c, style, "%s%.*s", indent, (int)len, safe + at);
        canvas_end_line(c);
    }
    free(safe);
}

/* Returns the number of lines that there are. */
static size_t top_draw_problem_lines(struct canvas *c, size_t first)
{
    const struct overview *o = c->frame->overview;
    char gaps[OVERVIEW_GAPS_MAX][OVERVIEW_GAP_MAX], headline[1024], text[LINE_MAX_BYTES];
    const size_t gap_count = overview_gaps(o, gaps);
    size_t line = 0;

    for (size_t at = 0; at < o->survey.problem_count; at++) {
        const leat_problem_row *row = &o->survey.problems[at];

        snprintf(text, sizeof text, "%s: %s", row->severity,
                 problem_headline(row, headline, sizeof headline));
        top_draw_paragraph(c, top_problem_style(row), "", text, &line, first);
        top_draw_paragraph(c, plain, "  ", row->advice, &line, first);
    }
    if (o->survey.unlisted > 0) {
        snprintf(text, sizeof text, "and %s more problems",
                 count_text(o->survey.unlisted, headline));
        top_draw_paragraph(c, plain, "", text, &line, first);
    }
    for (size_t at = 0; at < gap_count; at++) {
        snprintf(text, sizeof text, "missing: %s", gaps[at]);
        top_draw_paragraph(c, yellow, "", text, &line, first);
    }
    if (line == 0)
        top_draw_paragraph(c, dim, "", "no broker reports a problem", &line, first);
    return line;
}

static void top_draw_problems(struct canvas *c, struct top_view *v)
{
    struct canvas counting = {.frame = c->frame};

    canvas_end_line(c);
    top_limit_scroll(v, top_draw_problem_lines(&counting, 0), c->rows_left);
    top_draw_problem_lines(c, v->scroll);
}

/* ---- the whole ---- */

static void top_draw_keys(struct canvas *c, const struct top_view *v)
{
    static const char *const keys[][2] = {
        {"q", "quit"},    {"Tab", "section"}, {"s", "sort"},
        {"r", "reverse"}, {"/", "filter"},    {"Up/Down", "scroll"},
    };

    if (v->is_typing_filter || v->filter[0] != '\0') {
        canvas_print(c, bold, "/%s%s", v->filter, v->is_typing_filter ? "_" : "");
        canvas_print(c, plain, "  %sEsc clears  ",
                     v->is_typing_filter ? "Enter keeps the filter, " : "");
    }
    for (size_t n = 0; n < sizeof keys / sizeof keys[0] && !v->is_typing_filter; n++)
        if (c->used + strlen(keys[n][0]) + strlen(keys[n][1]) < c->frame->columns) {
            canvas_cell(c, bold, keys[n][0], 0, false);
            canvas_print(c, plain, " %s", keys[n][1]);
            canvas_cell(c, plain, "", LAYOUT_GAP, false);
        }
    canvas_end_line(c);
}

void top_draw(FILE *to, struct top_view *v, const struct top_frame *frame)
{
    struct canvas c = {.to = to, .frame = frame, .rows_left = frame->rows - 1};

    top_draw_summary(&c, v);
    if (frame->overview != NULL && v->section == SECTION_PROBLEMS)
        top_draw_problems(&c, v);
    else if (frame->overview != NULL)
        top_draw_tables(&c, v);
    while (c.rows_left > 0)
        canvas_end_line(&c);
    c.rows_left = 1;
    top_draw_keys(&c, v);
}
