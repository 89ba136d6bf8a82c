/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/produce_input.h"

#include "tools/leat/output/output.h"

#include <string.h>

static const char *const formats[] = {
    [0] = "lines",
    [RECORD_FORMAT_JSON] = "json",
    [RECORD_FORMAT_JSONL] = "jsonl",
    [RECORD_FORMAT_CSV] = "csv",
};

enum {
    FORMAT_COUNT = sizeof formats / sizeof formats[0],
    LINES = 1 << 0,
    JSONL = 1 << RECORD_FORMAT_JSONL,
    CSV = 1 << RECORD_FORMAT_CSV,
};

/* The flags that only some formats have. */
static const struct {
    const char *flag;
    unsigned formats;
    const char *text;
} restricted[] = {
    {"whole", LINES, "lines"},
    {"raw", LINES, "lines"},
    {"key-separator", LINES, "lines"},
    {"tombstone", LINES, "lines"},
    {"key", LINES | JSONL | CSV, "lines, jsonl or csv"},
    {"key-field", JSONL | CSV, "jsonl or csv"},
    {"delimiter", CSV, "csv"},
    {"skip-lines", CSV, "csv"},
    {"no-quotes", CSV, "csv"},
    {"columns", CSV, "csv"},
    {"decimal-mark", CSV, "csv"},
    {"time-field", JSONL | CSV, "jsonl or csv"},
};

static int produce_input_read_csv_flags(const struct invocation *i,
                                        struct csv_options *out)
{
    const char *delimiter = flag_text(i, "delimiter", NULL);
    int64_t skip_lines;

    if (!flag_number(i, "skip-lines", 0, 0, INT32_MAX, &skip_lines))
        return EXIT_USAGE;
    out->skip_lines = (uint64_t)skip_lines;
    out->has_no_quotes = flag_given(i, "no-quotes");
    if (delimiter == NULL)
        return EXIT_DONE;
    if (strcmp(delimiter, "\\t") == 0)
        delimiter = "\t";
    if (strlen(delimiter) != 1 || !csv_delimiter_is_valid(delimiter[0]))
        return fail(i->output, EXIT_USAGE,
                    "--delimiter '%s': give one ASCII punctuation mark other than a "
                    "double quote, a space, or \\t for a tab",
                    delimiter);
    out->delimiter = delimiter[0];
    return EXIT_DONE;
}

int produce_input_from_flags(const struct invocation *i,
                             struct record_reader_options *out)
{
    const char *name = flag_text(i, "input", formats[0]);
    const char *mark = flag_text(i, "decimal-mark", "");
    unsigned format = 0;

    while (format < FORMAT_COUNT && strcmp(formats[format], name) != 0)
        format++;
    if (format == FORMAT_COUNT)
        return fail(i->output, EXIT_USAGE, "--input '%s': give lines, json, jsonl or csv",
                    name);
    for (size_t n = 0; n < sizeof restricted / sizeof restricted[0]; n++)
        if (flag_given(i, restricted[n].flag) &&
            (restricted[n].formats >> format & 1) == 0)
            return fail(i->output, EXIT_USAGE, "--%s works only with --input %s",
                        restricted[n].flag, restricted[n].text);
    if (flag_given(i, "key") && flag_given(i, "key-field"))
        return fail(i->output, EXIT_USAGE, "--key-field cannot be combined with -k");
    *out =
        (struct record_reader_options){.format = (enum record_format)format,
                                       .key_field = flag_text(i, "key-field", NULL),
                                       .time_field = flag_text(i, "time-field", NULL),
                                       .time_format = flag_text(i, "time-format", NULL),
                                       .columns = flag_text(i, "columns", NULL)};
    out->decimal_mark = mark[0];
    if (flag_given(i, "decimal-mark") && strcmp(mark, ".") != 0 && strcmp(mark, ",") != 0)
        return fail(i->output, EXIT_USAGE, "--decimal-mark '%s': give a point or a comma",
                    mark);
    if (out->time_format != NULL && out->time_field == NULL)
        return fail(i->output, EXIT_USAGE, "--time-format needs --time-field");
    if (out->columns != NULL && !bytes_are_text(bytes_of(out->columns)))
        return fail(i->output, EXIT_USAGE, "--columns: the names are not UTF-8");
    if (flag_given(i, "encoding") && (flag_given(i, "whole") || flag_given(i, "raw")))
        return fail(i->output, EXIT_USAGE,
                    "--encoding cannot be combined with --whole or --raw");
    return produce_input_read_csv_flags(i, &out->csv);
}
