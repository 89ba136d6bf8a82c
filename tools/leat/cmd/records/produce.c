/* SPDX-License-Identifier: Apache-2.0
 *
 * leat produce: lines, JSON or CSV in, records out. Exit code 0 only when every record
 * was acknowledged.
 */
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/line_check.h"
#include "tools/leat/cli/lines.h"
#include "tools/leat/cmd/records/record_encoder.h"
#include "tools/leat/cmd/topic/settings.h"
#include "tools/leat/input/recoded_input.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cli/polled_input.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cmd/records/produce_input.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { HEADERS_MAX = 64, ERRORS_SHOWN = 5, DISPATCH_EVERY = 1024 };
enum { ERROR_INTERVAL_MS = 2000 }; /* between messages after the first ERRORS_SHOWN */

struct publish {
    struct invocation *i;
    leat_client *client;
    leat_producer *producer;
    leat_record record; /* what all records share */
    leat_header headers[HEADERS_MAX];
    struct record_reader_options input;
    struct record_encoder encoder;
    const char *separator;
    bool tombstones;
    bool has_future_time;
    bool dry_run;  /* records are counted as sent, and dropped */
    bool given_up; /* why was said */
    uint64_t sent, acknowledged, failed, bytes;
    leat_error first_error, last_error;
    size_t last_failed_line;
    uint64_t failures_shown; /* singly or as a count */
    int64_t shown_ms;
    int64_t retention_ms; /* 0: not asked yet; -1: no warning is due */
    struct line_check check;
    struct progress progress;
};

/* Where the records come from. */
struct source {
    const char *name;
    FILE *file;
};

static void produce_show_failures(struct publish *p)
{
    const uint64_t earlier = p->failed - p->failures_shown - 1;

    if (earlier == 0)
        print_error("leat: line %zu: %s", p->last_failed_line, p->last_error.text);
    else
        print_error("leat: line %zu: %s (and %llu more failed)", p->last_failed_line,
                    p->last_error.text, (unsigned long long)earlier);
    p->failures_shown = p->failed;
    p->shown_ms = monotonic_ms();
}

static void produce_show_due_failures(void *arg)
{
    struct publish *p = arg;

    if (p->failed > p->failures_shown && !p->given_up &&
        monotonic_ms() - p->shown_ms >= ERROR_INTERVAL_MS)
        produce_show_failures(p);
}

static void delivered(const leat_delivery *d, void *arg)
{
    struct publish *p = arg;

    if (d->code == LEAT_OK) {
        p->acknowledged++;
        return;
    }
    if (p->failed++ == 0)
        p->first_error = *d->error;
    p->last_error = *d->error;
    p->last_failed_line = (size_t)d->arg;
    /* Without the topic all lines fail alike. */
    if (p->failed <= (d->code == LEAT_E_UNKNOWN_TOPIC_OR_PARTITION ? 1 : ERRORS_SHOWN) &&
        !p->given_up)
        produce_show_failures(p);
    else
        produce_show_due_failures(p);
}

static int read_headers(struct publish *p)
{
    const char *text;

    for (unsigned n = 0; (text = flag_nth(p->i, "header", n)) != NULL; n++) {
        const char *colon = strchr(text, ':');

        if (colon == NULL || n == HEADERS_MAX)
            return fail(p->i->output, EXIT_USAGE, "-H %s: write NAME:VALUE", text);
        p->headers[n] =
            (leat_header){{text, (size_t)(colon - text)}, {colon + 1, strlen(colon + 1)}};
        p->record.header_count = n + 1;
    }
    p->record.headers = p->headers;
    return EXIT_DONE;
}

static int read_flags(struct publish *p)
{
    const char *key = flag_text(p->i, "key", NULL);
    int64_t partition;

    if (!flag_number(p->i, "partition", LEAT_PARTITION_ANY, 0, INT32_MAX, &partition))
        return EXIT_USAGE;
    if (produce_input_from_flags(p->i, &p->input) != EXIT_DONE)
        return EXIT_USAGE;
    p->dry_run = change_is_dry_run(p->i);
    p->separator = flag_text(p->i, "key-separator", NULL);
    if (p->separator != NULL && (p->separator[0] == '\0' || key != NULL))
        return fail(p->i->output, EXIT_USAGE,
                    "-K needs a separator, and cannot be combined with -k");
    if (p->separator != NULL && strcmp(p->separator, "\\t") == 0)
        p->separator = "\t";
    p->tombstones = flag_given(p->i, "tombstone");
    p->check = (struct line_check){.raw = flag_given(p->i, "raw"),
                                   .separator = p->separator != NULL,
                                   .tombstones = p->tombstones};
    p->record = (leat_record){.size = sizeof p->record,
                              .topic = p->i->arguments[0],
                              .partition = (int32_t)partition};
    if (key != NULL)
        p->record.key = (leat_bytes){key, strlen(key)};
    return read_headers(p);
}

static int open_producer(struct publish *p)
{
    static const struct {
        const char *flag, *key;
    } settings[] = {
        {"acks", "acks"}, {"compression", "compression.type"}, {"linger", "linger.ms"}};
    leat_conf *conf = session_conf(p->i->session);
    int code = EXIT_DONE;
    leat_error error;

    if (conf == NULL)
        return EXIT_USAGE;
    for (size_t n = 0; n < 3 && code == EXIT_DONE; n++) {
        const char *value = flag_text(p->i, settings[n].flag, NULL);

        if (value != NULL && session_override(p->i->session, conf, settings[n].key, value,
                                              &error) != LEAT_OK)
            code = fail_error(p->i->output, &error);
    }
    p->client = code == EXIT_DONE ? session_idle_client(p->i->session) : NULL;
    if (p->client != NULL) {
        p->producer = leat_producer_open(p->client, conf, delivered, p, &error);
        if (p->producer == NULL)
            code = fail_error(p->i->output, &error);
    } else if (code == EXIT_DONE) {
        code = EXIT_REFUSED;
    }
    leat_conf_free(conf);
    return code;
}

/* Whether to go on, while brokers are slow. */
static int wait_on(struct publish *p)
{
    progress_update(&p->progress, p->acknowledged, p->bytes);
    if (session_interrupted())
        return EXIT_INTERRUPTED;
    p->given_up = !session_has_patience(p->i->session, p->acknowledged + p->failed);
    return p->given_up ? EXIT_UNREACHABLE : EXIT_DONE;
}

/* `line` is where the record begins in the input. */
static int send_record(struct publish *p, const leat_record *given, uint64_t line)
{
    leat_record encoded = *given, *r = &encoded;
    char why[SCHEMA_WHY + 16];
    leat_error error;
    int result, code;

    if (!record_encoder_encode(&p->encoder, r, why))
        return fail(p->i->output, EXIT_USAGE, "line %llu: %s", (unsigned long long)line,
                    why);
    if (p->dry_run) {
        p->sent++;
        p->bytes += r->value.len;
        return EXIT_DONE;
    }
    session_client(p->i->session); /* from now on somebody should answer */
    while ((result = leat_producer_send(p->producer, r, (void *)(size_t)line, &error)) ==
           LEAT_E_QUEUE_FULL) {
        leat_client_wait(p->client, 100);
        code = wait_on(p);
        if (code != EXIT_DONE)
            return code;
    }
    if (result != LEAT_OK && p->input.format != 0)
        snprintf(error.where, sizeof error.where, "line %llu", (unsigned long long)line);
    if (result != LEAT_OK)
        return fail_error(p->i->output, &error);
    p->sent++;
    p->bytes += r->value.len;
    if (p->sent % DISPATCH_EVERY == 0) {
        leat_client_dispatch(p->client, DISPATCH_EVERY);
        progress_update(&p->progress, p->acknowledged, p->bytes);
    }
    return EXIT_DONE;
}

static int send_line(struct publish *p, const char *line, size_t len)
{
    const char *split = NULL;
    leat_record r = p->record;
    struct checked_line checked = {p->sent + 1, {(const uint8_t *)line, len}, false};
    const char *warning;

    if (p->separator != NULL)
        split = memmem(line, len, p->separator, strlen(p->separator));
    if (split != NULL) {
        r.key = (leat_bytes){line, (size_t)(split - line)};
        len -= (size_t)(split - line) + strlen(p->separator);
        line = split + strlen(p->separator);
    }
    checked.has_key = r.key.data != NULL;
    while ((warning = line_check_next(&p->check, &checked)) != NULL)
        print_error("leat: line %llu %s", (unsigned long long)checked.number, warning);
    if (len > 0 || !p->tombstones)
        r.value = (leat_bytes){line, len};
    return send_record(p, &r, checked.number);
}

static int produce_fail_reading(const struct publish *p, const struct source *from)
{
    if (errno == EILSEQ && flag_given(p->i, "encoding"))
        return fail(p->i->output, EXIT_USAGE,
                    "%s: after %llu %s, the text is not %s: check --encoding", from->name,
                    (unsigned long long)p->sent, plural(p->sent, "record", "records"),
                    flag_text(p->i, "encoding", NULL));
    return fail(p->i->output, EXIT_REFUSED, "reading %s failed: %s", from->name,
                strerror(errno));
}

/* Gives each warning once. Retention counts from a record's own time. */
static void produce_check_time(struct publish *p, int64_t timestamp_ms, uint64_t line)
{
    enum { RECENT_MS = 60000, DAY_MS = 86400000 };
    const int64_t age_ms = (int64_t)time(NULL) * 1000 - timestamp_ms;
    char shown[32];

    if (age_ms < -DAY_MS && !p->has_future_time)
        print_error("leat: line %llu has a time in the future, %s: if that is misread, "
                    "give --time-format",
                    (unsigned long long)line, time_text(timestamp_ms, shown));
    p->has_future_time |= age_ms < -DAY_MS;
    if (p->retention_ms == 0 && age_ms > RECENT_MS && !p->dry_run)
        p->retention_ms = settings_retention_ms(p->i, p->record.topic);
    if (p->retention_ms <= 0 || age_ms <= p->retention_ms)
        return;
    print_error("leat: line %llu is older than the topic's retention of %s, so such "
                "records are deleted "
                "soon: to keep them, run 'leat topic set %s retention.ms=-1'",
                (unsigned long long)line, duration_text(p->retention_ms, shown),
                p->record.topic);
    p->retention_ms = -1;
}

static int send_lines(struct publish *p, const struct source *from)
{
    struct lines lines = {.from = from->file, .raw = p->check.raw};
    enum lines_result got = LINES_NEXT;
    int code = EXIT_DONE;
    const char *line;
    size_t len;

    while (code == EXIT_DONE && !session_interrupted() &&
           (got = lines_next(&lines, &line, &len)) == LINES_NEXT) {
        if (lines.count == 1 && lines.windows)
            say(p->i->output,
                "%s: a Windows text file: the CR at the end of its lines is "
                "left out (--raw keeps it)",
                from->name);
        code = send_line(p, line, len);
    }
    if (got == LINES_UTF16)
        code = fail(p->i->output, EXIT_USAGE,
                    "%s is saved as UTF-16: read it with --encoding UTF-16, "
                    "or send it unchanged with --raw",
                    from->name);
    else if (got == LINES_FAILED && !session_interrupted())
        code = produce_fail_reading(p, from);
    lines_release(&lines);
    return code;
}

static int produce_send_formatted(struct publish *p, const struct source *from)
{
    struct record_reader *reader = record_reader_new(from->file, p->input, &p->record);
    enum input_result got = INPUT_OK;
    struct input_error error;
    int code = EXIT_DONE;
    const char *warning;
    leat_record record;
    uint64_t line;

    while (code == EXIT_DONE && !session_interrupted() &&
           (got = record_reader_next(reader, &record, &line, &error)) == INPUT_OK) {
        while ((warning = record_reader_warning(reader)) != NULL)
            print_error("leat: line %llu %s", (unsigned long long)line, warning);
        if (p->input.time_field != NULL && record.timestamp_ms > 0)
            produce_check_time(p, record.timestamp_ms, line);
        if (!record_reader_is_aborted(reader))
            code = send_record(p, &record, line);
    }
    if (got == INPUT_INVALID)
        code = fail(p->i->output, EXIT_USAGE, "%s: line %llu: %s", from->name,
                    (unsigned long long)error.line, error.text);
    else if (got == INPUT_FAILED && !session_interrupted())
        code = produce_fail_reading(p, from);
    record_reader_free(reader);
    return code;
}

/* Sends records as they arrive, and handles delivery reports while input is slow. */
static int produce_send_stream(struct publish *p, const struct source *from)
{
    struct polled_input input = {.fd = fileno(from->file),
                                 .client = p->client,
                                 .tick = produce_show_due_failures,
                                 .ctx = p};
    const char *encoding = flag_text(p->i, "encoding", NULL);
    FILE *polled = polled_input_open(&input);
    struct source text = {from->name, polled};
    int code;

    if (polled == NULL)
        return fail(p->i->output, EXIT_REFUSED, "out of memory");
    if (encoding != NULL)
        text.file = recoded_input_open(polled, encoding);
    if (text.file == NULL)
        code =
            fail(p->i->output, EXIT_USAGE,
                 "--encoding %s: this system does not know it (see: iconv -l)", encoding);
    else
        code = p->input.format != 0 ? produce_send_formatted(p, &text)
                                    : send_lines(p, &text);
    if (text.file != NULL && text.file != polled)
        fclose(text.file);
    fclose(polled);
    return session_interrupted() ? EXIT_INTERRUPTED : code;
}

/* All of a file, whatever it holds, as one record. */
static int send_whole(struct publish *p, const struct source *from)
{
    enum { WHOLE_MAX = 64 << 20 }; /* what max.message.bytes may be */
    char *text = malloc(WHOLE_MAX + 1);
    leat_record r = p->record;
    int code;

    if (text == NULL)
        return fail(p->i->output, EXIT_REFUSED, "out of memory");
    r.value = (leat_bytes){text, fread(text, 1, WHOLE_MAX + 1, from->file)};
    if (ferror(from->file))
        code = produce_fail_reading(p, from);
    else if (r.value.len > WHOLE_MAX)
        code =
            fail(p->i->output, EXIT_USAGE,
                 "%s is larger than 64 MiB, the most that a topic accepts", from->name);
    else
        code = send_record(p, &r, 1);
    free(text);
    return session_interrupted() ? EXIT_INTERRUPTED : code;
}

/* All that was sent is acknowledged or has failed, whatever came behind it, unless
 * somebody is out of patience. */
static int settle(struct publish *p, int code)
{
    enum { LOOK_MS = 100, CLOSE_MS = 5000 };

    while (!p->given_up && !session_interrupted() &&
           leat_producer_flush(p->producer, LOOK_MS) > 0) {
        int waited = wait_on(p);

        code = code == EXIT_DONE ? waited : code;
    }
    leat_producer_close(p->producer, p->given_up ? 0 : CLOSE_MS);
    return code;
}

static int report(struct publish *p, int code)
{
    char count[32], bytes[32], rate[32];
    int64_t ms = progress_ms(&p->progress);

    progress_end(&p->progress);
    if (p->dry_run)
        say(p->i->output, "would: send %s %s, %s", count_text(p->sent, count),
            plural(p->sent, "record", "records"), bytes_text(p->bytes, bytes));
    else if (p->i->output->format == OUTPUT_JSON)
        printf("{\"sent\":%llu,\"acknowledged\":%llu,\"failed\":%llu,\"bytes\":%llu,"
               "\"milliseconds\":%lld}\n",
               (unsigned long long)p->sent, (unsigned long long)p->acknowledged,
               (unsigned long long)p->failed, (unsigned long long)p->bytes,
               (long long)ms);
    else
        say(p->i->output, "%s %s acknowledged, %s, %s records/s",
            count_text(p->acknowledged, count),
            plural(p->acknowledged, "record", "records"), bytes_text(p->bytes, bytes),
            count_text(p->acknowledged * 1000 / (uint64_t)(ms > 0 ? ms : 1), rate));
    if (p->failed > 0) {
        fprintf(stderr, "leat: %llu of %llu records were not acknowledged\n",
                (unsigned long long)p->failed, (unsigned long long)p->sent);
        if (p->first_error.code == LEAT_E_UNKNOWN_TOPIC_OR_PARTITION &&
            !flag_given(p->i, "partition"))
            say(p->i->output, "leat: to create the topic: leat topic create %s",
                p->i->arguments[0]);
        return code != EXIT_DONE ? code : exit_code_of(p->first_error.code);
    }
    return code;
}

static int open_source(const struct invocation *i, struct source *s)
{
    const char *whole = flag_text(i, "whole", NULL);
    const char *path = flag_text(i, "file", whole);

    if (whole != NULL && (flag_given(i, "file") || flag_given(i, "key-separator")))
        return fail(i->output, EXIT_USAGE,
                    "--whole sends one file as one record: do not combine it with -f, "
                    "and use -k for the key");
    if (path == NULL || strcmp(path, "-") == 0)
        return EXIT_DONE;
    *s = (struct source){path, fopen(path, "r")};
    return s->file != NULL ? EXIT_DONE
                           : fail(i->output, EXIT_USAGE, "%s: %s", path, strerror(errno));
}

int run_produce(struct invocation *i)
{
    struct publish p = {.i = i};
    struct source from = {"standard input", stdin};
    int code = read_flags(&p);

    if (code == EXIT_DONE)
        code = open_source(i, &from);
    if (code != EXIT_DONE)
        return code;
    code = record_encoder_open(&p.encoder, i);
    if (p.encoder.parts[false].schema != NULL)
        p.input.is_text = (struct csv_text_test){record_encoder_is_text, &p.encoder};
    session_on_interrupt(NULL);
    progress_start(&p.progress, i->output, "published");
    if (flag_given(i, "whole")) /* room for the largest */
        session_prefer(i->session, "buffer.bytes", "128M");
    if (code == EXIT_DONE)
        code = open_producer(&p);
    if (p.producer != NULL) {
        code = settle(&p, flag_given(i, "whole") ? send_whole(&p, &from)
                                                 : produce_send_stream(&p, &from));
        code = report(&p, code);
    }
    record_encoder_close(&p.encoder);
    if (from.file != stdin)
        fclose(from.file);
    return code;
}
