/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/top/top_view.h"

#include "proto/base/memory.h"
#include "tools/leat/output/terminal.h"

#include <stdlib.h>
#include <string.h>

const char *const top_section_names[SECTION_COUNT] = {
    [SECTION_BROKERS] = "brokers", [SECTION_TOPICS] = "topics",
    [SECTION_GROUPS] = "groups",   [SECTION_PROBLEMS] = "problems",
    [SECTION_ALL] = "all",
};

const struct top_column top_columns[PART_COUNT][TOP_COLUMNS_MAX] = {
    [PART_BROKERS] = {{"broker", FIELD_NAME, 0},
                      {"address", FIELD_DETAIL, 2},
                      {"state", FIELD_STATE, 0},
                      {"role", FIELD_ROLE, 4},
                      {"leaders", FIELD_PARTITIONS, 3},
                      {"replicas", FIELD_REPLICAS, 6},
                      {"records/s", FIELD_RECORDS_PER_S, 1},
                      {"bytes/s", FIELD_BYTES_PER_S, 5}},
    [PART_TOPICS] = {{"topic", FIELD_NAME, 0},
                     {"state", FIELD_STATE, 3},
                     {"partitions", FIELD_PARTITIONS, 5},
                     {"replicas", FIELD_REPLICAS, 7},
                     {"records/s", FIELD_RECORDS_PER_S, 0},
                     {"bytes/s", FIELD_BYTES_PER_S, 2},
                     {"records", FIELD_RECORDS, 6},
                     {"size", FIELD_BYTES, 1},
                     {"lag", FIELD_LAG, 4}},
    [PART_GROUPS] = {{"group", FIELD_NAME, 0},
                     {"state", FIELD_STATE, 3},
                     {"members", FIELD_MEMBERS, 2},
                     {"lag", FIELD_LAG, 0},
                     {"trend", FIELD_TREND, 1},
                     {"topics", FIELD_DETAIL, 4}},
};

static size_t top_column_of(enum overview_part part, enum overview_field field)
{
    size_t at = 0;

    while (top_columns[part][at].field != field)
        at++;
    return at;
}

void top_view_init(struct top_view *v)
{
    *v = (struct top_view){.section = SECTION_ALL, .page = 1};
    v->sort_column[PART_TOPICS] = top_column_of(PART_TOPICS, FIELD_RECORDS_PER_S);
    v->sort_column[PART_GROUPS] = top_column_of(PART_GROUPS, FIELD_LAG);
}

/* ---- keys ---- */

enum overview_part top_view_focus(const struct top_view *v)
{
    return v->section <= SECTION_GROUPS ? (enum overview_part)v->section : PART_TOPICS;
}

static void top_view_edit_filter(struct top_view *v, int key)
{
    enum { BACKSPACE = 8, CTRL_U = 21, DELETE = 127 };
    size_t len = strlen(v->filter);

    if (key == KEY_ESCAPE || key == CTRL_U)
        len = 0;
    else if (key == BACKSPACE || key == DELETE)
        while (len > 0 && ((unsigned char)v->filter[--len] & 0xc0) == 0x80)
            continue;
    else if (key >= ' ' && key < KEY_UP && len < TOP_FILTER_MAX)
        v->filter[len++] = (char)key;
    v->filter[len] = '\0';
    v->is_typing_filter = key != KEY_ESCAPE && key != '\n' && key != '\r';
}

static void top_view_step_sort(struct top_view *v, bool forward)
{
    const enum overview_part part = top_view_focus(v);
    size_t count = 1;

    while (top_columns[part][count].name != NULL)
        count++;
    v->sort_column[part] = (v->sort_column[part] + (forward ? 1 : count - 1)) % count;
    v->is_reversed[part] = false;
}

static void top_view_scroll(struct top_view *v, int key)
{
    switch (key) {
    case KEY_UP:
    case 'k': v->scroll -= v->scroll > 0; break;
    case KEY_DOWN:
    case 'j': v->scroll++; break;
    case KEY_PAGE_UP: v->scroll -= v->scroll < v->page ? v->scroll : v->page; break;
    case KEY_PAGE_DOWN:
    case ' ': v->scroll += v->page; break;
    case KEY_HOME:
    case 'g': v->scroll = 0; break;
    case KEY_END:
    case 'G': v->scroll = SIZE_MAX / 2; break;
    default: break;
    }
}

bool top_view_press(struct top_view *v, int key)
{
    if (key == KEY_NONE || key == KEY_HANGUP)
        return key == KEY_NONE;
    if (v->is_typing_filter || key == KEY_ESCAPE)
        top_view_edit_filter(v, key);
    else if (key == 'q' || key == 'Q')
        return false;
    else if (key == '\t' || key == KEY_RIGHT)
        v->section = (v->section + 1) % SECTION_COUNT;
    else if (key == KEY_BACK_TAB || key == KEY_LEFT)
        v->section = (v->section + SECTION_COUNT - 1) % SECTION_COUNT;
    else if (key >= '1' && key < '1' + SECTION_COUNT)
        v->section = (enum top_section)((key - '1' + SECTION_ALL) % SECTION_COUNT);
    else if (key == 's' || key == '>' || key == '<')
        top_view_step_sort(v, key != '<');
    else if (key == 'r' || key == 'R')
        v->is_reversed[top_view_focus(v)] ^= true;
    else if (key == '/')
        v->is_typing_filter = true;
    else {
        top_view_scroll(v, key);
        return true;
    }
    v->scroll = 0;
    return true;
}

/* ---- rows ---- */

struct top_order {
    enum overview_field field;
    bool is_descending;
};

/* A trend is sorted by its rate. */
static enum overview_field top_sort_field(const struct top_view *v,
                                          enum overview_part part)
{
    const enum overview_field field = top_columns[part][v->sort_column[part]].field;

    return field == FIELD_TREND ? FIELD_LAG_PER_S : field;
}

bool top_view_is_descending(const struct top_view *v, enum overview_part part)
{
    return (top_sort_field(v, part) >= FIELD_TEXT_COUNT) != v->is_reversed[part];
}

static bool top_has_value(const struct overview_row *row, enum overview_field field)
{
    return field < FIELD_TEXT_COUNT
               ? row->text[field] != NULL && row->text[field][0] != '\0'
               : row->number[field] != OVERVIEW_UNKNOWN;
}

static int top_compare_rows(const void *left, const void *right, void *arg)
{
    const struct overview_row *a = *(const struct overview_row *const *)left;
    const struct overview_row *b = *(const struct overview_row *const *)right;
    const struct top_order *by = arg;
    int order = top_has_value(b, by->field) - top_has_value(a, by->field);

    if (order == 0 && top_has_value(a, by->field)) {
        order = by->field < FIELD_TEXT_COUNT
                    ? strverscmp(a->text[by->field], b->text[by->field])
                    : (a->number[by->field] > b->number[by->field]) -
                          (a->number[by->field] < b->number[by->field]);
        order = by->is_descending ? -order : order;
    }
    return order != 0 ? order : strverscmp(a->text[FIELD_NAME], b->text[FIELD_NAME]);
}

const struct overview_row **top_view_rows(const struct top_view *v,
                                          const struct overview *o,
                                          enum overview_part part, size_t *count)
{
    const struct overview_rows *all = &o->parts[part];
    const struct overview_row **rows = must_alloc((all->count + 1) * sizeof *rows);
    struct top_order by = {top_sort_field(v, part), top_view_is_descending(v, part)};

    *count = 0;
    for (size_t at = 0; at < all->count; at++)
        if (part == PART_BROKERS ||
            strcasestr(all->rows[at].text[FIELD_NAME], v->filter) != NULL)
            rows[(*count)++] = &all->rows[at];
    qsort_r((void *)rows, *count, sizeof *rows, top_compare_rows, &by);
    return rows;
}

const char *top_cell_text(const struct overview_row *row, enum overview_field field,
                          char buffer[static 32])
{
    if (!top_has_value(row, field))
        return "-";
    if (field < FIELD_TEXT_COUNT)
        return row->text[field];
    return field == FIELD_BYTES || field == FIELD_BYTES_PER_S
               ? bytes_text((uint64_t)row->number[field], buffer)
               : count_text((uint64_t)row->number[field], buffer);
}
