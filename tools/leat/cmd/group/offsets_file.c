/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/group/offsets_file.h"

#include "tools/leat/cli/lines.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/units.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { CLAMPS_SHOWN = 5 };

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

/* "orders 0 12" and any further columns, or "orders;0;12" and nothing more, as
 * spreadsheets save it: what looks like a fourth column may be the rest of 1,200. Between
 * tabs, "1 200" is such a number too. Cuts `text` behind the topic. */
static bool offsets_file_parse_row(char *text, int64_t *partition, int64_t *offset)
{
    const char separator = text[strcspn(text, " \t,;")];
    const bool is_csv = separator == ',' || separator == ';';
    char numbers[2][24];
    const char *rest;
    int end = 0;

    for (char *at = text; is_csv && (at = strchr(at, separator)) != NULL;)
        *at = ' ';
    if (sscanf(text, "%*s %23s %23s%n", numbers[0], numbers[1], &end) != 2)
        return false;
    rest = text + end;
    if (is_csv && rest[strspn(rest, " \t")] != '\0')
        return false;
    if (separator == '\t' && rest[0] == ' ' && isdigit((unsigned char)rest[1]))
        return false;
    text[strcspn(text, " \t")] = '\0';
    return text[0] != '\0' && parse_number(numbers[0], 0, INT32_MAX, partition) &&
           parse_number(numbers[1], 0, INT64_MAX, offset);
}

static int offsets_file_read_line(const struct output *o, const char *path,
                                  uint64_t number, const char *line, size_t len,
                                  struct offset_rows *rows)
{
    const char *problem = NULL;
    int64_t partition = 0;
    int64_t offset = 0;
    char text[512];
    char *start;

    while (len > 0 && line[len - 1] == '\r')
        len--;
    snprintf(text, sizeof text, "%.*s", (int)(len < sizeof text ? len : sizeof text),
             line);
    start = text + strspn(text, " \t");
    if (memchr(line, '\r', len) != NULL)
        problem = "lines end with CR alone: save the file with LF or CR LF line ends";
    else if (memchr(line, '\0', len) != NULL)
        problem = "the line has NUL bytes: save the file as UTF-8 text";
    else if (*start == '#' || *start == '\0')
        return EXIT_DONE;
    else if (!offsets_file_parse_row(start, &partition, &offset))
        problem = "write topic, partition, offset, as in: orders 0 1200; the file has no "
                  "header line, quotes or empty cells";
    if (problem != NULL)
        return fail(o, EXIT_USAGE, "%s:%llu: %s", path, (unsigned long long)number,
                    problem);
    return offset_rows_add(o, rows, start, strlen(start), (int32_t)partition, offset);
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
    struct lines lines = {.from = fopen(path, "r")};
    enum lines_result got = LINES_NEXT;
    int code = EXIT_DONE;
    const char *line;
    size_t len;

    if (lines.from == NULL)
        return fail(o, EXIT_USAGE, "%s: %s", path, strerror(errno));
    while (code == EXIT_DONE && (got = lines_next(&lines, &line, &len)) == LINES_NEXT)
        code = offsets_file_read_line(o, path, lines.count, line, len, rows);
    if (got == LINES_UTF16)
        code = fail(o, EXIT_USAGE, "%s is saved as UTF-16: save it as UTF-8", path);
    else if (got == LINES_FAILED)
        code = fail(o, EXIT_USAGE, "%s: %s", path, strerror(errno));
    lines_release(&lines);
    (void)fclose(lines.from);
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
