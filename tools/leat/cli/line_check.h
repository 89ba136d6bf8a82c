/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs that the input of `leat produce` does not fit its flags. Any bytes make a valid
 * record, so these are warnings, and each kind is given once per run. */
#pragma once

#include "proto/base/bytes.h"

struct line_check {
    bool raw;        /* --raw: the bytes are meant as they are */
    bool separator;  /* -K */
    bool tombstones; /* --tombstone */
    unsigned warned; /* a bit for each kind; starts at 0 */
};

struct checked_line {
    uint64_t number; /* from 1 */
    struct bytes text;
    bool has_key;
};

/* A static text that continues "line N ", or NULL. Call it until it returns NULL: a line
 * can have several problems. */
const char *line_check_next(struct line_check *check, const struct checked_line *line);
