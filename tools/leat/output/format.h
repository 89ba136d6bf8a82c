/* SPDX-License-Identifier: Apache-2.0
 *
 * How consumed records are printed: a format string, compiled once. */
#pragma once

#include "leat/leat.h"

#include <stdbool.h>
#include <stdio.h>

enum { FORMAT_PARTS_MAX = 128 };

struct format {
    struct {
        char what;        /* a letter of the language, or 0: literal text */
        const char *text; /* of a literal, into `memory` */
        size_t len;
    } parts[FORMAT_PARTS_MAX];
    size_t count;
    char *memory;
};

/* %t %p %o %k %v %h %T %d %s %%, and \n \t \r \\ \0. False with a sentence in `why`. */
bool format_compile(struct format *f, const char *text, char why[static 160]);
void format_release(struct format *f);

/* Print one record; false when `to` failed. On a terminal (`safe`) what it would obey is
 * written out (screen_write), so that nothing reaches it raw. */
bool format_print(const struct format *f, const leat_record *record, FILE *to, bool safe);

/* More members of a record's JSON, each behind a comma. */
struct format_members {
    leat_bytes text;
    bool has_key, has_value; /* among them, instead of the usual ones */
    bool safe;               /* as for format_print */
};

/* One line of JSON on stdout: topic, partition, offset, timestamp_ms, key, value, `more`
 * (may be NULL), headers. */
bool format_json(const leat_record *record, const struct format_members *more);
