/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/log_sink.h"

#include "broker/core/settings/config.h"
#include "broker/io/sys/clock.h"
#include "broker/io/sys/log_history.h"
#include "broker/io/sys/log_queue.h"
#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/json_string.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { EVENTS_MAX = 128, TAIL_ROOM = 8 };
enum { MESSAGE_END = SINK_LINE_MAX * 3 / 4 }; /* a longer message is cut, not left out */

/* How often an event was written in the current second. */
struct rate {
    const char *event;
    int64_t second;
    unsigned written;
    uint64_t suppressed;
};

static struct {
    pthread_mutex_t lock;
    int fd;
    bool json;
    _Atomic int level;
    struct rate rates[EVENTS_MAX];
    struct log_queue *queue; /* NULL: callers write themselves */
    _Atomic uint64_t dropped;
    struct log_queue *audit_queue; /* of a file of its own, in JSON; or NULL */
    _Atomic uint64_t audit_dropped;
    uint64_t audit_dropped_logged;
    uint64_t dropped_logged; /* of them, those that a line has reported */
} sink = {
    .lock = PTHREAD_MUTEX_INITIALIZER, .fd = STDERR_FILENO, .level = LOG_LEVEL_INFO};

static const char *const level_names[] = {
    [LOG_LEVEL_DEBUG] = "debug",
    [LOG_LEVEL_INFO] = "info",
    [LOG_LEVEL_WARN] = "warn",
    [LOG_LEVEL_ERROR] = "error",
};

void sink_init(int fd, enum log_format format, enum log_level level)
{
    pthread_mutex_lock(&sink.lock);
    sink.fd = fd;
    sink.json = format == LOG_FORMAT_JSON || (format == LOG_FORMAT_AUTO && !isatty(fd));
    memset(sink.rates, 0, sizeof sink.rates);
    pthread_mutex_unlock(&sink.lock);
    sink_set_level(level);
}

void sink_set_level(enum log_level level)
{
    atomic_store_explicit(&sink.level, (int)level, memory_order_relaxed);
}

bool sink_wants(enum log_level level)
{
    return (int)level >= atomic_load_explicit(&sink.level, memory_order_relaxed);
}

static void write_time(struct writer *w, int64_t wall_ms)
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm t;
    char text[32];

    gmtime_r(&seconds, &t);
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &t);
    write_format(w, "%s.%03dZ", text, (int)(wall_ms % 1000));
}

/* Controls, line separators and changes of direction could make a line look like another.
 */
static bool sink_is_unprintable(uint32_t code)
{
    return code < 0x20 || (code >= 0x7f && code < 0xa0) || code == 0x061c ||
           code == 0x200e || code == 0x200f || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

/* Inside of double quotes; valid for JSON, and harmless for a terminal. It stops once the
 * line has `limit` bytes. */
static void write_escaped(struct writer *w, const char *text, size_t limit)
{
    json_string_write(
        &(struct json_string){.rest = bytes_of(text), .is_unsafe = sink_is_unprintable},
        w, limit);
}

static bool is_plain(const char *text)
{
    if (*text == '\0')
        return false;
    for (const unsigned char *p = (const unsigned char *)text; *p != '\0'; p++)
        if (*p <= 0x20 || *p >= 0x7f || *p == '"' || *p == '=' || *p == '\\')
            return false;
    return true;
}

static void write_value(struct writer *w, const struct sink_field *f, bool quote)
{
    if (f->text == NULL) {
        write_format(w, "%lld", (long long)f->number);
        return;
    }
    if (quote)
        write_u8(w, '"');
    write_escaped(w, f->text, SIZE_MAX);
    if (quote)
        write_u8(w, '"');
}

/* Give up what did not fit, from the first part that failed on. */
static size_t finish(struct writer *w, const char *end)
{
    w->failed = false;
    w->capacity += TAIL_ROOM;
    write_text(w, end);
    return w->len;
}

size_t sink_format_text(const struct sink_line *line, char *out, size_t size)
{
    struct writer w = writer_fixed(out, size - TAIL_ROOM);
    size_t whole;

    write_time(&w, line->wall_ms);
    write_format(&w, " %-5s %s", level_names[line->level], line->event);
    if (line->sentence != NULL) {
        const struct bytes text = bytes_of(line->sentence);

        write_text(&w, ": ");
        for (size_t at = 0, len; at<text.len; at += len> 0 ? len : 1) {
            uint32_t code = 0;

            len = bytes_character(text.data + at, text.len - at, &code);
            if (sink_is_unprintable(code))
                write_u8(&w, '?');
            else
                write_bytes(&w, text.data + at, len);
        }
    }
    whole = w.len;
    for (size_t i = 0; i < line->count && !w.failed; i++) {
        const struct sink_field *f = &line->fields[i];

        write_format(&w, "  %s=", f->key);
        write_value(&w, f, f->text != NULL && !is_plain(f->text));
        if (!w.failed)
            whole = w.len;
    }
    if (line->suppressed > 0 && !w.failed) {
        write_format(&w, "  suppressed=%llu", (unsigned long long)line->suppressed);
        if (!w.failed)
            whole = w.len;
    }
    w.len = whole;
    return finish(&w, "\n");
}

static void write_json_text(struct writer *w, const char *key, const char *text)
{
    write_format(w, ",\"%s\":\"", key);
    write_escaped(w, text, MESSAGE_END);
    write_u8(w, '"');
}

size_t sink_format_json(const struct sink_line *line, char *out, size_t size)
{
    struct writer w = writer_fixed(out, size - TAIL_ROOM);
    size_t whole;

    write_text(&w, "{\"time\":\"");
    write_time(&w, line->wall_ms);
    write_format(&w, "\",\"level\":\"%s\",\"event\":\"%s\"", level_names[line->level],
                 line->event);
    whole = w.len;
    if (line->sentence != NULL) {
        write_json_text(&w, "message", line->sentence);
        if (!w.failed)
            whole = w.len;
    }
    for (size_t i = 0; i < line->count && !w.failed; i++) {
        const struct sink_field *f = &line->fields[i];

        write_format(&w, ",\"%s\":", f->key);
        write_value(&w, f, true);
        if (!w.failed)
            whole = w.len;
    }
    if (line->suppressed > 0 && !w.failed) {
        write_format(&w, ",\"suppressed\":%llu", (unsigned long long)line->suppressed);
        if (!w.failed)
            whole = w.len;
    }
    w.len = whole;
    return finish(&w, "}\n");
}

/* Each of these lines accounts for stored data, and the disk limits how many there are.
 */
static bool sink_is_unlimited(const char *event)
{
    static const char *const events[] = {
        "records_deleted",    "records_quarantined", "quarantine_failed",
        "quarantine_removed", "replica_repaired",    "log_compacted",
        "offsets_expired",    "snapshot_removed",    "log_cleanup",
        "recovery.cleanup",   "recovery.cut"};

    for (size_t i = 0; i < sizeof events / sizeof events[0]; i++)
        if (strcmp(events[i], event) == 0)
            return true;
    return false;
}

/* Whether the event may be written now; event names are few and constant. */
static bool within_rate(const char *event, int64_t second, uint64_t *suppressed)
{
    struct rate *r = sink.rates;

    *suppressed = 0;
    while (r < sink.rates + EVENTS_MAX && r->event != NULL && strcmp(r->event, event))
        r++;
    if (r == sink.rates + EVENTS_MAX)
        return true;
    if (r->event == NULL || r->second != second) {
        *suppressed = r->suppressed;
        *r = (struct rate){.event = event, .second = second};
    }
    if (r->written == SINK_BURST) {
        r->suppressed++;
        return false;
    }
    r->written++;
    return true;
}

static size_t sink_format(const struct sink_line *line, char out[static SINK_LINE_MAX])
{
    return sink.json ? sink_format_json(line, out, SINK_LINE_MAX)
                     : sink_format_text(line, out, SINK_LINE_MAX);
}

/* With the lock held. False: the line is lost. */
static bool sink_emit(const struct sink_line *line, size_t limit_bytes)
{
    char text[SINK_LINE_MAX];
    const size_t len = sink_format(line, text);

    return sink.queue != NULL ? log_queue_push(sink.queue, text, len, limit_bytes)
                              : write(sink.fd, text, len) >= 0;
}

/* With the lock held. */
static void sink_report_dropped(void)
{
    const uint64_t dropped = atomic_load(&sink.dropped);
    const struct sink_field count = NUM("lines", dropped - sink.dropped_logged);

    if (dropped > sink.dropped_logged &&
        sink_emit(&(struct sink_line){.wall_ms = clock_now().wall_ms,
                                      .level = LOG_LEVEL_WARN,
                                      .event = "log.dropped",
                                      .sentence = "log lines were dropped because stderr "
                                                  "was not read; check the log collector",
                                      .fields = &count,
                                      .count = 1},
                  SINK_QUEUE_BYTES))
        sink.dropped_logged = dropped;
}

/* With the lock held. */
static void sink_report_audit_dropped(void)
{
    const uint64_t dropped = sink_audit_dropped();
    const struct sink_field count = NUM("lines", dropped - sink.audit_dropped_logged);
    struct sink_line line = {.wall_ms = clock_now().wall_ms,
                             .level = LOG_LEVEL_ERROR,
                             .event = "audit.dropped",
                             .sentence =
                                 "lines of the audit log could not be written; check the "
                                 "disk of audit.log.file, or the log collector",
                             .fields = &count,
                             .count = 1};

    if (dropped > sink.audit_dropped_logged &&
        within_rate(line.event, line.wall_ms / 1000, &line.suppressed) &&
        sink_emit(&line, SINK_QUEUE_BYTES))
        sink.audit_dropped_logged = dropped;
}

static void sink_on_drained(void)
{
    pthread_mutex_lock(&sink.lock);
    sink_report_dropped();
    sink_report_audit_dropped();
    pthread_mutex_unlock(&sink.lock);
}

void sink_start_writer(void)
{
    pthread_mutex_lock(&sink.lock);
    CHECK(sink.queue == NULL);
    sink.queue = log_queue_new(sink.fd, SINK_AUDIT_QUEUE_BYTES, sink_on_drained);
    pthread_mutex_unlock(&sink.lock);
}

void sink_flush(void)
{
    if (sink.queue != NULL)
        log_queue_flush(sink.queue);
    if (sink.audit_queue != NULL)
        log_queue_flush(sink.audit_queue);
}

void sink_set_audit_fd(int fd)
{
    pthread_mutex_lock(&sink.lock);
    CHECK(sink.audit_queue == NULL);
    sink.audit_queue = log_queue_new(fd, SINK_AUDIT_QUEUE_BYTES, sink_on_drained);
    pthread_mutex_unlock(&sink.lock);
}

uint64_t sink_audit_dropped(void)
{
    return atomic_load(&sink.audit_dropped) +
           (sink.audit_queue != NULL ? log_queue_failed(sink.audit_queue) : 0);
}

static void sink_keep_in_history(const struct sink_line *line)
{
    char text[SINK_LINE_MAX];

    if (line->level > LOG_LEVEL_DEBUG)
        log_history_add(line->event, text, sink_format_json(line, text, sizeof text));
}

void sink_write_audit(enum log_level level, const char *event, const char *sentence,
                      const struct sink_field *fields, size_t count)
{
    const struct sink_line line = {.wall_ms = clock_now().wall_ms,
                                   .level = level,
                                   .event = event,
                                   .sentence = sentence,
                                   .fields = fields,
                                   .count = count};
    struct log_queue *queue = sink.audit_queue != NULL ? sink.audit_queue : sink.queue;
    char text[SINK_LINE_MAX];
    bool is_queued;

    sink_keep_in_history(&line);
    pthread_mutex_lock(&sink.lock);
    if (sink.audit_queue != NULL)
        is_queued =
            log_queue_push(queue, text, sink_format_json(&line, text, sizeof text),
                           SINK_AUDIT_QUEUE_BYTES);
    else
        is_queued = sink_emit(&line, SINK_AUDIT_QUEUE_BYTES);
    pthread_mutex_unlock(&sink.lock);
    if (!is_queued)
        atomic_fetch_add(&sink.audit_dropped, 1);
    if (queue != NULL)
        log_queue_wait_briefly(queue);
}

uint64_t sink_dropped(void)
{
    return atomic_load(&sink.dropped);
}

void sink_write(enum log_level level, const char *event, const char *sentence,
                const struct sink_field *fields, size_t count)
{
    struct sink_line line = {
        .wall_ms = clock_now().wall_ms,
        .level = level,
        .event = event,
        .sentence = sentence,
        .fields = fields,
        .count = count,
    };
    bool is_admitted;

    if (!sink_wants(level))
        return;
    pthread_mutex_lock(&sink.lock);
    is_admitted = sink_is_unlimited(event) ||
                  within_rate(event, line.wall_ms / 1000, &line.suppressed);
    if (is_admitted && !sink_emit(&line, SINK_QUEUE_BYTES))
        atomic_fetch_add(&sink.dropped, 1);
    pthread_mutex_unlock(&sink.lock);
    if (is_admitted)
        sink_keep_in_history(&line);
    if (is_admitted && sink.queue != NULL)
        log_queue_wait_briefly(sink.queue);
}
