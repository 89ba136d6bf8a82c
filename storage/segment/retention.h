/* SPDX-License-Identifier: Apache-2.0
 *
 * Which of a log's segments have outlived their use: a pure choice by age and size.
 *
 * A segment is as old as the newest time in it says. Producers may stamp records with
 * any time, by a wrong clock or in other units, so none is younger than the segment's
 * last write; and a segment whose records carry no time is as old as that. What has just
 * arrived stays for some minutes, however old its records are, for those who read along.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct retention_segment {
    uint64_t bytes;
    int64_t max_timestamp; /* -1: no record carries a time */
    int64_t written_ms;    /* wall time of its last write; -1: not known */
};

/* The wall time that a segment's age counts from; -1: nobody knows. */
int64_t retention_time(const struct retention_segment *s);

struct retention {
    int64_t bytes;     /* -1: no limit */
    int64_t ms;        /* -1: no limit */
    bool keeps_newest; /* the newest segment never goes */
};

enum { RETENTION_ARRIVAL_MS = 5 * 60 * 1000 };

/* How many of the oldest segments may go. By size only while what stays is still at least
 * `bytes`; by age only when a segment is older than `ms`, and its last write is older
 * than that or than RETENTION_ARRIVAL_MS. */
size_t retention_choose(const struct retention *r, const struct retention_segment *s,
                        size_t count, int64_t wall_ms);
