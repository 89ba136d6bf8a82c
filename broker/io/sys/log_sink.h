/* SPDX-License-Identifier: Apache-2.0
 *
 * What the broker tells its operator: one line per event, on stderr. A line
 * has a level, a stable event name, a sentence for people and fields for machines. A
 * terminal gets text, everything else JSON, unless log.format says otherwise.
 *
 * An event that repeats is written a few times per second at most; the next line of that
 * event tells how many were left out. Deletions of stored data are exempt from that, and
 * so is the audit log, which can have a file of its own. The process has one sink, any
 * thread may write. */
#pragma once

#include "broker/core/settings/choices.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { SINK_BURST = 10, SINK_LINE_MAX = 4096, SINK_QUEUE_BYTES = 1 << 20 };
enum {
    SINK_AUDIT_QUEUE_BYTES = 64 << 20
}; /* resident only as far as it was ever filled */

struct sink_field {
    const char *key;
    const char *text; /* NULL: the number counts */
    int64_t number;
};

struct sink_line {
    int64_t wall_ms;
    enum log_level level;
    const char *event;    /* "broker.ready" */
    const char *sentence; /* may be NULL */
    const struct sink_field *fields;
    size_t count;
    uint64_t suppressed; /* lines of this event that were left out before this one */
};

/* Where lines go, and which. LOG_FORMAT_AUTO looks whether `fd` is a terminal. */
void sink_init(int fd, enum log_format format, enum log_level level);
/* From now on a thread writes the lines, so that a reader that stops cannot stop the
 * broker. Lines beyond SINK_QUEUE_BYTES are dropped and counted, and the event
 * log.dropped follows once the rest is written. Call it once, before other threads log.
 */
void sink_start_writer(void);
/* Before the process exits: waits for queued lines, for a second at most. */
void sink_flush(void);
uint64_t sink_dropped(void);
/* The least level that is written, from now on. */
void sink_set_level(enum log_level level);
bool sink_wants(enum log_level level);

/* Stamp and write a line unless its event is over its rate. */
void sink_write(enum log_level level, const char *event, const char *sentence,
                const struct sink_field *fields, size_t count);

/* The same for the audit log, whatever the level and the rate. A line is lost only if
 * SINK_AUDIT_QUEUE_BYTES wait to be written, or the write fails; the event audit.dropped
 * then follows in the log. */
void sink_write_audit(enum log_level level, const char *event, const char *sentence,
                      const struct sink_field *fields, size_t count);
/* From now on the audit log goes there. Once, after sink_start_writer and before other
 * threads log. */
void sink_set_audit_fd(int fd);
uint64_t sink_audit_dropped(void);

#define AUDIT(level, event, sentence, ...)                                            \
    sink_write_audit(                                                                 \
        LOG_LEVEL_##level, event, sentence, (const struct sink_field[]){__VA_ARGS__}, \
        sizeof((const struct sink_field[]){__VA_ARGS__}) / sizeof(struct sink_field))
/* SAY(INFO, "broker.ready", "accepting connections", TEXT("address", a), NUM("ms", 3)) */
#define SAY(level, event, sentence, ...)                                              \
    sink_write(                                                                       \
        LOG_LEVEL_##level, event, sentence, (const struct sink_field[]){__VA_ARGS__}, \
        sizeof((const struct sink_field[]){__VA_ARGS__}) / sizeof(struct sink_field))
#define TEXT(key, value) ((struct sink_field){key, value, 0})
#define NUM(key, value)  ((struct sink_field){key, NULL, (int64_t)(value)})

/* Pure: the line with its newline, cut to `size` if it must be; returns its length.
 * Whatever is no printable text of ours is escaped, so nobody can forge a line. */
size_t sink_format_text(const struct sink_line *line, char *out, size_t size);
size_t sink_format_json(const struct sink_line *line, char *out, size_t size);
