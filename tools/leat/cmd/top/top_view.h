/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat top` shows of an overview: the section, order, filter and scroll position,
 * how keys change them, and each section's columns. No terminal, clock or socket. */
#pragma once

#include "tools/leat/cmd/top/overview.h"

enum top_section {
    SECTION_BROKERS = PART_BROKERS,
    SECTION_TOPICS = PART_TOPICS,
    SECTION_GROUPS = PART_GROUPS,
    SECTION_PROBLEMS,
    SECTION_ALL,
    SECTION_COUNT,
};

extern const char *const top_section_names[SECTION_COUNT];

struct top_column {
    const char *name; /* as in struct column */
    enum overview_field field;
    unsigned drop_order; /* a narrow screen drops the highest first; 0: never */
};

enum { TOP_COLUMNS_MAX = 10, TOP_FILTER_MAX = 64 };

/* Each list ends with a name of NULL. */
extern const struct top_column top_columns[PART_COUNT][TOP_COLUMNS_MAX];

struct top_view {
    enum top_section section;
    size_t sort_column[PART_COUNT];
    bool is_reversed[PART_COUNT];
    char filter[TOP_FILTER_MAX + 1]; /* a part of a topic's or group's name */
    bool is_typing_filter;
    size_t scroll; /* rows above the screen */
    size_t page;   /* rows on the screen; top_draw sets it, and limits `scroll` */
};

void top_view_init(struct top_view *v);
/* `key`: as from terminal_read_key. False: quit. */
bool top_view_press(struct top_view *v, int key);
/* The part that the keys for sorting and scrolling apply to. */
enum overview_part top_view_focus(const struct top_view *v);
/* Numbers are sorted largest first and texts alphabetically, unless that is reversed. */
bool top_view_is_descending(const struct top_view *v, enum overview_part part);
/* The rows that pass the filter, sorted, those without a value last. Free the array. */
const struct overview_row **top_view_rows(const struct top_view *v,
                                          const struct overview *o,
                                          enum overview_part part, size_t *count);
/* A field as people read it; "-" if it has no value. Not escaped. */
const char *top_cell_text(const struct overview_row *row, enum overview_field field,
                          char buffer[static 32]);

/* ---- top_draw.c ---- */

struct top_frame {
    size_t columns, rows;
    bool has_color, has_unicode;
    const char *brokers; /* the addresses that were given */
    const char *clock;
    const char *alert;               /* why the figures are old; NULL: they are not */
    const struct overview *overview; /* NULL: nothing was read yet */
};

/* Writes at most `rows` lines of at most `columns`, for terminal_paint. The only control
 * codes in them are newlines and text attributes. */
void top_draw(FILE *to, struct top_view *v, const struct top_frame *frame);

/* ---- top_print.c ---- */

/* One part as a table on stdout. */
void top_print_part(const struct output *out, const struct top_view *v,
                    const struct overview *o, enum overview_part part);
/* The view's section on stdout, in the output's format. */
void top_print(const struct output *out, const struct top_view *v,
               const struct overview *o);
