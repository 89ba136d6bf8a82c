/* SPDX-License-Identifier: Apache-2.0
 *
 * How people write quantities, and how we write them back: "64KiB", "1h30m", "true",
 * "LogAppendTime". Sizes and durations are those of proto/base/units.h, and "max" means
 * no end. Settings of the broker and of topics both use these. */
#pragma once

#include "proto/base/arena.h"
#include "proto/base/bytes.h"

enum unit {
    UNIT_TEXT,
    UNIT_LIST,   /* comma-separated */
    UNIT_SECRET, /* a text that is never shown */
    UNIT_BYTES,
    UNIT_DURATION, /* ms */
    UNIT_INT,
    UNIT_BOOL,
    UNIT_CHOICE,
    UNIT_CHOICES, /* any of the choices, comma-separated: a bit for each */
    UNIT_RATIO,   /* RATIO_ONE is 1.0 */
};

enum { RATIO_ONE = 1000000 };

/* What a quantity may be. `choices` is a NULL-terminated list, for UNIT_CHOICE and
 * UNIT_CHOICES. */
struct quantity {
    enum unit unit;
    int64_t min, max;
    const char *const *choices;
};

bool unit_is_text(enum unit unit);     /* not a number */
const char *unit_name(enum unit unit); /* "bytes", "duration", ... */

/* INVALID_CONFIG, with what it should have been in `why`, if `text` is not such a
 * quantity or lies outside of its range. Not for texts and lists. */
STATUS_MUST_CHECK enum status quantity_parse(const struct quantity *q, const char *text,
                                             int64_t *out, char why[static 160]);

/* The value to write into a replicated log. Older brokers stop at spellings that they do
 * not know ("5min", "1w", "64Mi", "1.0E-4"), so these become plain numbers in the arena;
 * any other text is returned as it is. NULL if the arena is full. */
const char *quantity_portable(struct arena *a, const struct quantity *q,
                              const char *text);

/* As it was meant: without blanks around it, in memory of the arena if there are any. */
const char *setting_trim(struct arena *a, const char *text);

/* As it is shown and as it can be parsed again. */
void quantity_format(const struct quantity *q, int64_t value, char *out, size_t size);

/* The same without units, as Kafka's tools want it: 604800000 for "7d". */
void quantity_plain(const struct quantity *q, int64_t value, char *out, size_t size);

/* "64KiB .. 8GiB", "a|b|c", or empty when there is nothing to say. */
void quantity_range(const struct quantity *q, char *out, size_t size);

/* How many letters must be changed, added or left out to turn one into the other. */
unsigned edit_distance(struct bytes a, struct bytes b);
