/* SPDX-License-Identifier: Apache-2.0
 *
 * An overview printed once. People get a table for each part. Programs get one table,
 * whose first column says what a row describes. */
#include "tools/leat/cmd/top/top_view.h"

#include "tools/leat/output/screen.h"

#include <stdlib.h>
#include <unistd.h>

static void top_add_field(struct table *t, const struct overview_row *row,
                          enum overview_field field)
{
    if (field < FIELD_TEXT_COUNT)
        table_text(t, row->text[field]);
    else if (row->number[field] == OVERVIEW_UNKNOWN)
        table_absent(t);
    else
        table_number(t, row->number[field]);
}

static bool top_shows(const struct top_view *v, enum top_section section)
{
    return v->section == SECTION_ALL || v->section == section;
}

/* ---- for people ---- */

void top_print_part(const struct output *out, const struct top_view *v,
                    const struct overview *o, enum overview_part part)
{
    const struct top_column *shown = top_columns[part];
    struct column columns[TOP_COLUMNS_MAX];
    size_t column_count = 0, count;
    const struct overview_row **rows = top_view_rows(v, o, part, &count);
    struct table *t;

    for (; shown[column_count].name != NULL; column_count++) {
        const enum overview_field field = shown[column_count].field;
        const bool is_bytes = field == FIELD_BYTES || field == FIELD_BYTES_PER_S;

        columns[column_count] =
            (struct column){shown[column_count].name,
                            field < FIELD_TEXT_COUNT             ? COLUMN_TEXT
                            : is_bytes                           ? COLUMN_BYTES
                            : shown[column_count].drop_order > 4 ? COLUMN_FINE
                                                                 : COLUMN_NUMBER};
    }
    t = table_new(out, columns, column_count);
    for (size_t at = 0; at < count; at++)
        for (size_t n = 0; n < column_count; n++)
            top_add_field(t, rows[at], shown[n].field);
    table_print(t, NULL);
    if (count == 0 && o->parts[part].error.code == LEAT_OK)
        print("no %s\n", top_section_names[part]);
    free((void *)rows);
}

static void top_print_text(const struct output *out, const struct top_view *v,
                           const struct overview *o)
{
    char gaps[OVERVIEW_GAPS_MAX][OVERVIEW_GAP_MAX];
    const size_t gap_count = overview_gaps(o, gaps);

    screen_set_unlimited(!screen_is(STDOUT_FILENO));
    if (top_shows(v, SECTION_PROBLEMS) && o->health_error.code == LEAT_OK) {
        survey_print_verdict(&o->survey);
        problems_print(&o->survey);
    }
    for (size_t at = 0; at < gap_count; at++)
        print("missing: %s\n", gaps[at]);
    for (enum overview_part part = 0; part < PART_COUNT; part++) {
        if (v->section == SECTION_ALL && o->parts[part].error.code == LEAT_OK)
            print("\n");
        if (top_shows(v, (enum top_section)part))
            top_print_part(out, v, o, part);
    }
    screen_set_unlimited(false);
}

/* ---- for programs ---- */

static void top_add_item(struct table *t, const char *kind,
                         const struct overview_row *row)
{
    table_text(t, kind);
    for (enum overview_field field = 0; field < FIELD_COUNT; field++)
        if (field != FIELD_TREND)
            top_add_field(t, row, field);
}

static void top_add_note(struct table *t, const char *kind, const char *name,
                         const char *state, const char *detail)
{
    struct overview_row row;

    overview_row_init(&row, name);
    row.text[FIELD_STATE] = state;
    row.text[FIELD_DETAIL] = detail;
    top_add_item(t, kind, &row);
}

static void top_add_health(struct table *t, const struct overview *o)
{
    struct overview_row cluster = o->total;
    char text[1024];

    cluster.text[FIELD_NAME] = NULL;
    if (o->health_error.code == LEAT_OK) {
        cluster.text[FIELD_STATE] = survey_state(&o->survey);
        cluster.text[FIELD_DETAIL] = survey_counts(&o->survey, text);
    }
    top_add_item(t, "cluster", &cluster);
    for (size_t at = 0; at < o->survey.problem_count; at++) {
        const leat_problem_row *row = &o->survey.problems[at];

        top_add_note(t, "problem", row->kind, row->severity,
                     problem_headline(row, text, sizeof text));
    }
}

static void top_print_items(const struct output *out, const struct top_view *v,
                            const struct overview *o)
{
    /* After the first, in the order of enum overview_field. */
    static const struct column columns[FIELD_COUNT] = {
        {"kind", COLUMN_TEXT},
        {"name", COLUMN_TEXT},
        {"state", COLUMN_TEXT},
        {"detail", COLUMN_TEXT},
        {"role", COLUMN_TEXT},
        {"partitions", COLUMN_NUMBER},
        {"replicas", COLUMN_NUMBER},
        {"members", COLUMN_NUMBER},
        {"records", COLUMN_NUMBER},
        {"bytes", COLUMN_BYTES},
        {"records_per_s", COLUMN_NUMBER},
        {"bytes_per_s", COLUMN_BYTES},
        {"lag", COLUMN_NUMBER},
        {"lag_per_s", COLUMN_NUMBER},
    };
    char gaps[OVERVIEW_GAPS_MAX][OVERVIEW_GAP_MAX];
    const size_t gap_count = overview_gaps(o, gaps);
    struct table *t = table_new(out, columns, FIELD_COUNT);

    if (top_shows(v, SECTION_PROBLEMS))
        top_add_health(t, o);
    for (size_t at = 0; at < gap_count; at++)
        top_add_note(t, "missing", NULL, NULL, gaps[at]);
    for (enum overview_part part = 0; part < PART_COUNT; part++) {
        size_t count;
        const struct overview_row **rows = top_view_rows(v, o, part, &count);

        for (size_t at = 0; at < count && top_shows(v, (enum top_section)part); at++)
            top_add_item(t, top_columns[part][0].name, rows[at]);
        free((void *)rows);
    }
    table_print(t, NULL);
}

void top_print(const struct output *out, const struct top_view *v,
               const struct overview *o)
{
    if (out->format == OUTPUT_TEXT)
        top_print_text(out, v, o);
    else
        top_print_items(out, v, o);
}
