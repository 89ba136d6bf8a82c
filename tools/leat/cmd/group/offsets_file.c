/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/group/offsets_file.h"

#include "tools/leat/input/csv_reader.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/units.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

enum { CLAMPS_SHOWN = 5 };

/* In place of an offset. Not -1, which other tools use for the end of a partition. */
#define NO_OFFSET "none"

int offset_rows_add(const struct output *o, struct offset_rows *rows, const char *topic,
                    size_t topic_len, int32_t partition, int64_t offset)
{
    char *name;

    if (rows->count == OFFSET_ROWS_MAX)
        return fail(o, EXIT_USAGE, "reset at most %d partitions at a time",
                    OFFSET_ROWS_MAX);
    if (rows->count == rows->capacity) {
        const size_t capacity = 2 * rows->capacity + 16;
        leat_offset *grown = realloc(rows->at, capacity * sizeof *grown);

        if (grown == NULL)
            return fail(o, EXIT_REFUSED, "out of memory");
        rows->at = grown;
        rows->capacity = capacity;
    }
    name = strndup(topic, topic_len);
    if (name == NULL)
        return fail(o, EXIT_REFUSED, "out of memory");
    rows->at[rows->count++] =
        (leat_offset){.topic = name, .partition = partition, .offset = offset};
    return EXIT_DONE;
}

/* "orders", "orders:0,2" */
static int offset_rows_add_topic(const struct invocation *i, struct offset_rows *rows,
                                 const char *text)
{
    const char *colon = strchr(text, ':');
    size_t len = colon != NULL ? (size_t)(colon - text) : strlen(text);
    int64_t partition;
    char number[16];
    int code;

    if (colon == NULL)
        return offset_rows_add(i->output, rows, text, len, -1, 0);
    do {
        const char *at = colon + 1, *end = strchr(at, ',');
        size_t digits = end != NULL ? (size_t)(end - at) : strlen(at);

        snprintf(number, sizeof number, "%.*s", (int)digits, at);
        if (digits >= sizeof number || !parse_number(number, 0, INT32_MAX, &partition))
            return fail(i->output, EXIT_USAGE, "-t %s: write TOPIC or TOPIC:P,P", text);
        code = offset_rows_add(i->output, rows, text, len, (int32_t)partition, 0);
        colon = end;
    } while (colon != NULL && code == EXIT_DONE);
    return code;
}

int offset_rows_add_topic_flags(const struct invocation *i, struct offset_rows *rows)
{
    int code = EXIT_DONE;

    for (unsigned n = 0; code == EXIT_DONE && flag_nth(i, "topic", n) != NULL; n++)
        code = offset_rows_add_topic(i, rows, flag_nth(i, "topic", n));
    return code;
}

void offset_rows_release(struct offset_rows *rows)
{
    for (size_t n = 0; n < rows->count; n++)
        free((char *)rows->at[n].topic);
    free(rows->at);
}

enum { TOPIC, PARTITION, OFFSET, NEEDED, CELLS_MAX = 64 };

struct offsets_reader {
    struct csv_reader csv;
    struct bytes cells[CELLS_MAX];
    size_t count;
    size_t header_cells; /* 0: there is no header row */
    size_t columns[NEEDED];
    bool has_split_number; /* between tabs: "1 200" */
};

/* Without a header row, any run of blanks and delimiters separates two cells. */
static void offsets_file_take_cells(struct offsets_reader *r)
{
    const bool splits_fields = r->header_cells == 0 || r->csv.delimiter == ' ';

    r->count = 0;
    r->has_split_number = false;
    for (size_t n = 0; n < r->csv.columns && r->count < CELLS_MAX; n++) {
        struct bytes rest = text_trim(csv_reader_field(&r->csv, n));

        if (!splits_fields)
            r->cells[r->count++] = rest;
        for (bool is_first = true; splits_fields && rest.len > 0 && r->count < CELLS_MAX;
             is_first = false) {
            size_t len = 0;

            while (len < rest.len && !isblank(rest.data[len]))
                len++;
            r->has_split_number |= r->csv.delimiter == '\t' && r->count == NEEDED &&
                                   !is_first && isdigit(rest.data[0]);
            r->cells[r->count++] = (struct bytes){rest.data, len};
            rest = text_trim((struct bytes){rest.data + len, rest.len - len});
        }
    }
}

/* True if the row names the three columns, in any order and letter case. */
static bool offsets_file_take_header(struct offsets_reader *r)
{
    static const char *const names[NEEDED] = {"topic", "partition", "offset"};
    size_t columns[NEEDED];
    unsigned found = 0;

    r->header_cells = 1;
    offsets_file_take_cells(r);
    for (size_t n = 0; n < r->count; n++) {
        for (unsigned name = 0; name < NEEDED; name++) {
            if (r->cells[n].len == strlen(names[name]) &&
                strncasecmp((const char *)r->cells[n].data, names[name],
                            r->cells[n].len) == 0) {
                columns[name] = n;
                found |= 1U << name;
            }
        }
    }
    r->header_cells = found + 1 == 1U << NEEDED ? r->count : 0;
    if (r->header_cells > 0)
        memcpy(r->columns, columns, sizeof columns);
    return r->header_cells > 0;
}

static bool offsets_file_parse_number(struct bytes cell, int64_t max, int64_t *out)
{
    char text[24];

    return cell.len < sizeof text &&
           snprintf(text, sizeof text, "%.*s", (int)cell.len, cell.data) > 0 &&
           parse_number(text, 0, max, out);
}

/* Only blanks may separate further columns without a name: behind a comma or a semicolon,
 * one may be the rest of 1,200. */
static bool offsets_file_parse_row(struct offsets_reader *r, int64_t *partition,
                                   int64_t *offset)
{
    offsets_file_take_cells(r);
    if (r->header_cells > 0 ? r->count != r->header_cells
                            : r->count < NEEDED || r->has_split_number ||
                                  (r->count > NEEDED && !isblank(r->csv.delimiter)))
        return false;
    *offset = -1;
    return r->cells[r->columns[TOPIC]].len > 0 &&
           offsets_file_parse_number(r->cells[r->columns[PARTITION]], INT32_MAX,
                                     partition) &&
           (bytes_equal(r->cells[r->columns[OFFSET]], bytes_of(NO_OFFSET)) ||
            offsets_file_parse_number(r->cells[r->columns[OFFSET]], INT64_MAX, offset));
}

/* The first delimiter in a line that does not begin with one. */
static char offsets_file_delimiter(struct bytes line)
{
    for (size_t n = 0; n < line.len; n++)
        if (strchr(" \t,;", line.data[n]) != NULL)
            return (char)line.data[n];
    return ' ';
}

static int offsets_file_read_rows(const struct output *o, const char *path,
                                  struct offsets_reader *r, struct offset_rows *rows)
{
    struct input_error error;
    struct text_line line;
    enum input_result got;
    int64_t partition, offset;
    int code = EXIT_DONE;

    while (code == EXIT_DONE &&
           (got = text_reader_next(&r->csv.text, &line, &error)) == INPUT_OK) {
        const struct bytes text = text_trim(line.text);

        if (text.len == 0 || text.data[0] == '#')
            continue;
        if (r->header_cells > 0)
            got = csv_reader_split(&r->csv, &line, r->csv.delimiter, &error);
        else
            got = csv_reader_split(&r->csv, &line, offsets_file_delimiter(text), &error);
        if (got != INPUT_OK)
            break;
        if (text_trim((struct bytes){r->csv.fields.data, r->csv.fields.len}).len == 0 ||
            (rows->count == 0 && r->header_cells == 0 && offsets_file_take_header(r)))
            continue;
        if (!offsets_file_parse_row(r, &partition, &offset))
            return fail(
                o, EXIT_USAGE,
                "%s:%llu: write topic, partition, offset, as in: orders 0 1200; a "
                "header row must have these three names",
                path, (unsigned long long)line.number);
        code =
            offset_rows_add(o, rows, (const char *)r->cells[r->columns[TOPIC]].data,
                            r->cells[r->columns[TOPIC]].len, (int32_t)partition, offset);
    }
    if (got == INPUT_INVALID) /* what follows names flags of leat produce */
        return fail(o, EXIT_USAGE, "%s:%llu: %.*s", path, (unsigned long long)error.line,
                    (int)strcspn(error.text, ";"), error.text);
    return got == INPUT_FAILED ? fail(o, EXIT_USAGE, "%s: %s", path, strerror(errno))
                               : code;
}

static int offsets_file_compare(const void *left, const void *right)
{
    const leat_offset *a = left;
    const leat_offset *b = right;
    const int order = strcmp(a->topic, b->topic);

    return order != 0 ? order
                      : (a->partition > b->partition) - (a->partition < b->partition);
}

/* The caller frees the copy, which borrows the topic names. */
static leat_offset *offset_rows_copy(const struct offset_rows *rows)
{
    leat_offset *copy = calloc(rows->count + 1, sizeof *copy);

    for (size_t n = 0; copy != NULL && n < rows->count; n++)
        copy[n] = rows->at[n];
    return copy;
}

static int offsets_file_check_repeats(const struct output *o, const char *path,
                                      const struct offset_rows *rows)
{
    leat_offset *sorted = offset_rows_copy(rows);
    int code = EXIT_DONE;

    if (sorted == NULL)
        return fail(o, EXIT_REFUSED, "out of memory");
    qsort(sorted, rows->count, sizeof *sorted, offsets_file_compare);
    for (size_t n = 1; n < rows->count && code == EXIT_DONE; n++)
        if (offsets_file_compare(&sorted[n - 1], &sorted[n]) == 0 &&
            sorted[n - 1].offset != sorted[n].offset)
            code = fail(o, EXIT_USAGE, "%s has two offsets for %s/%d: remove one", path,
                        sorted[n].topic, sorted[n].partition);
    free(sorted);
    return code;
}

int offsets_file_read(const struct output *o, const char *path, struct offset_rows *rows)
{
    struct offsets_reader r = {.columns = {TOPIC, PARTITION, OFFSET}};
    FILE *from = fopen(path, "r");
    int code;

    if (from == NULL)
        return fail(o, EXIT_USAGE, "%s: %s", path, strerror(errno));
    csv_reader_init(&r.csv, from, (struct csv_options){0});
    code = offsets_file_read_rows(o, path, &r, rows);
    csv_reader_release(&r.csv);
    (void)fclose(from);
    if (code == EXIT_DONE && rows->count == 0)
        code = fail(o, EXIT_USAGE, "%s holds no offsets", path);
    return code == EXIT_DONE ? offsets_file_check_repeats(o, path, rows) : code;
}

/* `end` is LEAT_OFFSET_EARLIEST or LEAT_OFFSET_LATEST. */
static int offsets_file_clamp_to(struct invocation *i, struct offset_rows *rows,
                                 int64_t end, size_t *clamped)
{
    const bool is_start = end == LEAT_OFFSET_EARLIEST;
    leat_offset *limits = offset_rows_copy(rows);
    int code = EXIT_DONE;
    leat_error error;

    if (limits == NULL)
        return fail(i->output, EXIT_REFUSED, "out of memory");
    if (leat_offsets_list(session_client(i->session), end, limits, rows->count,
                          session_timeout_ms(i->session), &error) != LEAT_OK)
        code = fail_error(i->output, &error);
    for (size_t n = 0; n < rows->count && code == EXIT_DONE; n++) {
        leat_offset *row = &rows->at[n];
        const leat_offset *limit = &limits[n];

        if (row->offset < 0)
            continue;
        if (limit->code != LEAT_OK) {
            code = fail(i->output, exit_code_of_partition(limit->code),
                        "%s/%d: %s; nothing was done", row->topic, row->partition,
                        leat_code_text(limit->code));
        } else if (is_start ? row->offset < limit->offset : row->offset > limit->offset) {
            if (++*clamped <= CLAMPS_SHOWN)
                print_error("leat: %s/%d: offset %lld is %s of the partition; using %lld",
                            row->topic, row->partition, (long long)row->offset,
                            is_start ? "before the start" : "past the end",
                            (long long)limit->offset);
            row->offset = limit->offset;
        }
    }
    free(limits);
    return code;
}

int offsets_file_clamp(struct invocation *i, struct offset_rows *rows)
{
    size_t clamped = 0;
    int code = offsets_file_clamp_to(i, rows, LEAT_OFFSET_EARLIEST, &clamped);

    if (code == EXIT_DONE)
        code = offsets_file_clamp_to(i, rows, LEAT_OFFSET_LATEST, &clamped);
    if (clamped > CLAMPS_SHOWN)
        print_error("leat: %zu offsets in all are outside their partitions", clamped);
    return code;
}

/* Named after the group and the time; a number keeps two of one second apart. Groups may
 * be called "team/app". */
static FILE *offsets_file_create(const char *group, char path[static 320])
{
    enum { TRIES = 100 };
    char stamp[32];
    time_t now = time(NULL);
    struct tm tm;
    FILE *f = NULL;

    strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
    for (int n = 1; f == NULL && n < TRIES; n++) {
        char number[8] = "";

        if (n > 1)
            snprintf(number, sizeof number, "-%d", n);
        snprintf(path, 320, "%s-%s%s.tsv", group, stamp, number);
        for (char *at = path; *at != '\0'; at++)
            if (*at == '/')
                *at = '_';
        f = fopen(path, "wx");
        if (f == NULL && errno != EEXIST)
            break;
    }
    return f;
}

static void offsets_file_write_rows(FILE *to, const leat_reply *plan)
{
    const leat_group_offset_row *row;

    for (size_t at = 0; (row = leat_reply_group_offset(plan, at)) != NULL; at++)
        if (row->before >= 0)
            fprintf(to, "%s\t%d\t%lld\n", row->topic, row->partition,
                    (long long)row->before);
        else if (row->code == LEAT_OK)
            fprintf(to, "%s\t%d\t" NO_OFFSET "\n", row->topic, row->partition);
}

bool offsets_file_save(const char *group, const leat_reply *plan, char path[static 320])
{
    FILE *f = offsets_file_create(group, path);
    int cause = errno;

    if (f != NULL) {
        bool written;

        fprintf(f,
                "# committed offsets of %.*s before a reset: topic, partition, offset\n",
                (int)strcspn(group, "\r\n"), group);
        offsets_file_write_rows(f, plan);
        written = !ferror(f);
        if (fclose(f) == 0 && written)
            return true;
        cause = errno;
        unlink(path);
    }
    print_error(
        "leat: the previous offsets cannot be saved in the current directory (%s); "
        "to undo the reset, give these lines to --file:",
        strerror(cause));
    offsets_file_write_rows(stderr, plan);
    return false;
}
