/* SPDX-License-Identifier: Apache-2.0
 *
 * leat log salvage: produces the records of segment files again. */
#include "proto/base/memory.h"
#include "proto/reader/partition_reader.h"
#include "proto/record/iterate.h"
#include "storage/segment/damage.h"
#include "tools/leat/backup/calls.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/cmd/log/log_journal.h"
#include "tools/leat/cmd/log/log_reader.h"
#include "tools/leat/cmd/placement/partition.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MS = 100, CLOSE_MS = 5000 };

struct salvage {
    struct invocation *invocation;
    char topic[PARTITION_TOPIC_BYTES];
    int32_t partition;
    int64_t from, to;   /* both included */
    int64_t expired_ms; /* the topic's retention deletes records from before this time */
    uint64_t expired;
    leat_client *client;
    leat_producer *producer; /* NULL: a dry run */
    struct log_reader reader;
    struct log_lookahead lookahead;

    uint64_t records[OUTCOME_UNKNOWN + 1]; /* in the range, by enum outcome_kind */
    uint64_t markers, damaged;
    uint64_t acknowledged, failed;
    int64_t failed_offset; /* of the first failure */
    leat_error error;      /* likewise */
};

/* ---- producing ---- */

static void salvage_note_failure(struct salvage *s, int64_t offset,
                                 const leat_error *error)
{
    if (s->failed++ > 0)
        return;
    s->failed_offset = offset;
    s->error = *error;
}

static void salvage_on_delivery(const leat_delivery *d, void *arg)
{
    struct salvage *s = arg;

    if (d->code == LEAT_OK)
        s->acknowledged++;
    else
        salvage_note_failure(s, (int64_t)(intptr_t)d->arg, d->error);
}

/* The topic must exist: a producer could create it with other settings. */
static void salvage_ask_retention(struct salvage *s, struct calls *calls)
{
    struct backup_call *call = calls_ask_settings(calls, s->topic, -1);
    const Leat__DescribeConfigResponse *a = (const void *)call->response;
    bool deletes = false;
    int64_t ms = -1;

    /* A user who may not describe the settings gets no warning. */
    for (size_t i = 0; !call->status && i < a->n_entries; i++) {
        const Leat__ConfigInfo *e = a->entries[i];

        if (strcmp(e->key, "cleanup.policy") == 0)
            deletes = strstr(e->value, "delete") != NULL;
        else if (strcmp(e->key, "retention.ms") == 0 && !parse_duration(e->value, &ms))
            ms = -1;
    }
    backup_call_free(call);
    s->expired_ms = deletes && ms >= 0 ? backup_wall_ms() - ms : 0;
}

static int salvage_check_target(struct salvage *s)
{
    struct backup_call *call;
    struct calls calls;
    size_t count;

    if (!calls_init(&calls, s->invocation))
        return EXIT_USAGE;
    s->client = calls.client;
    call = calls_ask_metadata(&calls, s->topic);
    if (call->status)
        return calls_fail(&calls, call, "topic %s", s->topic);
    count = ((const Leat__MetadataResponse *)(const void *)call->response)
                ->topics[0]
                ->n_partitions;
    backup_call_free(call);
    if ((size_t)s->partition >= count)
        return fail(s->invocation->output, EXIT_NOT_FOUND,
                    "topic %s has no partition %" PRId32, s->topic, s->partition);
    salvage_ask_retention(s, &calls);
    return EXIT_DONE;
}

static int salvage_open_producer(struct salvage *s)
{
    leat_conf *conf = session_conf(s->invocation->session);
    leat_error error;

    if (conf == NULL)
        return EXIT_USAGE;
    s->producer = leat_producer_open(s->client, conf, salvage_on_delivery, s, &error);
    leat_conf_free(conf);
    return s->producer != NULL ? EXIT_DONE : fail_error(s->invocation->output, &error);
}

/* EXIT_DONE while it is worth waiting for the brokers. */
static int salvage_check_patience(struct salvage *s)
{
    if (session_interrupted())
        return EXIT_INTERRUPTED;
    return session_has_patience(s->invocation->session, s->acknowledged + s->failed)
               ? EXIT_DONE
               : EXIT_UNREACHABLE;
}

static int salvage_send(struct salvage *s, const struct record *r)
{
    leat_header *headers = must_alloc(((size_t)r->header_count + 1) * sizeof *headers);
    leat_record record = {.size = sizeof record,
                          .topic = s->topic,
                          .partition = s->partition,
                          .timestamp_ms = r->timestamp > 0 ? r->timestamp : 0,
                          .key = {r->key.data, r->key.len},
                          .value = {r->value.data, r->value.len},
                          .headers = headers};
    void *const arg = (void *)(intptr_t)r->offset; /* NOLINT(performance-no-int-to-ptr) */
    struct bytes rest = r->headers;
    int code = EXIT_DONE, result;
    struct record_header h;
    leat_error error;

    while (record_header_next(&rest, &h))
        headers[record.header_count++] =
            (leat_header){{h.name.data, h.name.len}, {h.value.data, h.value.len}};
    while ((result = leat_producer_send(s->producer, &record, arg, &error)) ==
               LEAT_E_QUEUE_FULL &&
           (code = salvage_check_patience(s)) == EXIT_DONE)
        leat_client_wait(s->client, WAIT_MS);
    free(headers);
    if (code == EXIT_DONE && result != LEAT_OK)
        salvage_note_failure(s, r->offset, &error);
    return code;
}

static int salvage_close_producer(struct salvage *s, int code)
{
    int waited = code == EXIT_UNREACHABLE ? code : EXIT_DONE;

    while (waited == EXIT_DONE && leat_producer_flush(s->producer, WAIT_MS) > 0)
        waited = salvage_check_patience(s);
    leat_producer_close(s->producer, waited == EXIT_DONE ? CLOSE_MS : 0);
    return code != EXIT_DONE ? code : waited;
}

/* ---- reading ---- */

static void salvage_report_damage(struct salvage *s, const struct log_step *step,
                                  const char *what)
{
    s->damaged++;
    print_error("leat: %s: at byte %" PRIu64 ", offset %" PRId64 ": %s", s->reader.path,
                step->position, step->expected, what);
}

static int salvage_batch(struct salvage *s, const struct log_step *step)
{
    const enum outcome_kind kind = log_lookahead_outcome(&s->lookahead, step);
    const bool is_kept = kind == OUTCOME_PLAIN || kind == OUTCOME_COMMITTED;
    const bool is_sent = s->producer != NULL && is_kept;
    int code = EXIT_DONE;
    struct record record;
    struct iterate it;
    enum status st =
        iterate_begin(&it, log_reader_batch(&s->reader, step), LOG_RECORDS_BYTES_MAX);

    if (!st) {
        while (code == EXIT_DONE && s->failed == 0 &&
               (st = iterate_next(&it, &record)) == STATUS_OK) {
            if (record.offset < s->from || record.offset > s->to)
                continue;
            s->records[kind]++;
            s->expired +=
                is_kept && record.timestamp > 0 && record.timestamp < s->expired_ms;
            if (is_sent)
                code = salvage_send(s, &record);
        }
        iterate_end(&it);
    }
    if (st && st != STATUS_AGAIN)
        salvage_report_damage(s, step, "the records of a batch cannot be read");
    if (is_sent)
        leat_client_dispatch(s->client, INT_MAX);
    return code;
}

static int salvage_step(struct salvage *s, const struct log_step *step)
{
    const struct batch *b = &step->batch;

    if (step->fault != NULL && step->expected <= s->to &&
        (step->resumes < 0 || step->resumes > s->from))
        salvage_report_damage(s, step, step->fault);
    if (!step->has_batch || b->base_offset > s->to || batch_next_offset(b) <= s->from)
        return EXIT_DONE;
    if (damage_is_fill(b))
        salvage_report_damage(s, step, "an empty batch in place of lost records");
    else if (batch_role_of(b) == BATCH_SKIPPED)
        s->markers++;
    else if (b->count > 0)
        return salvage_batch(s, step);
    return EXIT_DONE;
}

static int salvage_read_all(struct salvage *s)
{
    int code = EXIT_DONE;
    struct log_step step;

    while (code == EXIT_DONE && s->failed == 0 && log_reader_next(&s->reader, &step))
        code = session_interrupted() ? EXIT_INTERRUPTED : salvage_step(s, &step);
    return code;
}

/* ---- the command ---- */

static void salvage_report(const struct salvage *s, bool is_dry_run)
{
    const struct output *o = s->invocation->output;
    const uint64_t *records = s->records;
    const uint64_t produced = is_dry_run
                                  ? records[OUTCOME_PLAIN] + records[OUTCOME_COMMITTED]
                                  : s->acknowledged;

    if (o->format == OUTPUT_JSON)
        print("{\"produced\":%" PRIu64 ",\"failed\":%" PRIu64 ",\"markers\":%" PRIu64
              ",\"aborted\":%" PRIu64 ",\"open\":%" PRIu64 ",\"unknown\":%" PRIu64
              ",\"damaged\":%" PRIu64 ",\"dry_run\":%s}\n",
              produced, s->failed, s->markers, records[OUTCOME_ABORTED],
              records[OUTCOME_OPEN], records[OUTCOME_UNKNOWN], s->damaged,
              is_dry_run ? "true" : "false");
    else if (!o->quiet)
        print("%s %" PRIu64 " %s to %s/%" PRId32 "\n"
              "left out: %" PRIu64 " %s; records of transactions: %" PRIu64
              " aborted, %" PRIu64 " open, %" PRIu64 " with an unknown outcome\n",
              is_dry_run ? "would: produce" : "produced", produced,
              plural(produced, "record", "records"), s->topic, s->partition, s->markers,
              plural(s->markers, "marker", "markers"), records[OUTCOME_ABORTED],
              records[OUTCOME_OPEN], records[OUTCOME_UNKNOWN]);
}

static int salvage_run(struct salvage *s, const char *dir)
{
    const struct output text = {.format =
                                    OUTPUT_TEXT}; /* the report is the JSON object */
    const bool is_dry_run = change_is_dry_run(s->invocation);
    int code = is_dry_run ? EXIT_DONE : salvage_open_producer(s);

    if (code != EXIT_DONE)
        return code;
    session_on_interrupt(NULL);
    log_lookahead_open(&s->lookahead, dir, 0);
    code = salvage_read_all(s);
    if (!is_dry_run)
        code = salvage_close_producer(s, code);
    log_lookahead_close(&s->lookahead);
    salvage_report(s, is_dry_run);
    if (s->expired > 0)
        print_error("leat: warning: %" PRIu64
                    " of the records are older than the retention.ms "
                    "of %s, which deletes them again; raise it first",
                    s->expired, s->topic);
    if (s->failed > 0)
        return fail(&text, code != EXIT_DONE ? code : exit_code_of(s->error.code),
                    "the record at offset %" PRId64
                    " failed: %s; some later ones may have been produced",
                    s->failed_offset, s->error.text);
    if (s->reader.error != 0)
        return fail(&text, EXIT_REFUSED, "%s: %s", s->reader.path,
                    strerror(s->reader.error));
    return code;
}

/* Whether the journal has records of the range that the files lack, or may have the
 * marker of one of its transactions. */
static bool salvage_needs_journal(const struct salvage *s, const char *dir)
{
    const int64_t journal_end = log_journal_end(dir);
    struct log_lookahead lookahead;
    struct log_reader reader;
    struct log_step step;
    bool has_open = false;
    int64_t end = 0;
    int error;

    if (journal_end <= s->from)
        return false;
    error = log_reader_open(&reader, dir, 0);
    log_lookahead_open(&lookahead, dir, 0);
    while (error == 0 && log_reader_next(&reader, &step)) {
        const struct batch *b = &step.batch;

        if (!step.has_batch)
            continue;
        end = batch_next_offset(b);
        if (b->base_offset <= s->to && end > s->from && b->count > 0 &&
            batch_role_of(b) != BATCH_SKIPPED)
            has_open |= log_lookahead_outcome(&lookahead, &step) == OUTCOME_OPEN;
    }
    log_lookahead_close(&lookahead);
    log_reader_close(&reader);
    return end < journal_end && (end <= s->to || has_open);
}

int run_log_salvage(struct invocation *i)
{
    struct salvage s = {.invocation = i};
    const char *dir = i->arguments[0];
    int code, error;

    if (!parse_partition(i, i->arguments[1], s.topic, &s.partition) ||
        !flag_number(i, "from", 0, 0, INT64_MAX, &s.from) ||
        !flag_number(i, "to", INT64_MAX, s.from, INT64_MAX, &s.to))
        return EXIT_USAGE;
    session_prefer(i->session, "buffer.bytes", "128M"); /* the largest record fits */
    code = salvage_check_target(&s);
    if (code != EXIT_DONE)
        return code;
    if (salvage_needs_journal(&s, dir))
        return fail(i->output, EXIT_REFUSED,
                    "%s lacks records that are only in the broker's journal; start the "
                    "broker, stop it cleanly, and run this command again. If it cannot "
                    "start, salvage a copy of the folder",
                    dir);
    error = log_reader_open(&s.reader, dir, 0);
    if (error != 0)
        code = fail(i->output, error == ENOENT ? EXIT_NOT_FOUND : EXIT_REFUSED, "%s: %s",
                    dir, strerror(error));
    else if (s.reader.file_count == 0)
        code = fail(i->output, EXIT_NOT_FOUND,
                    "%s has no segment files; name the folder of one partition", dir);
    else
        code = salvage_run(&s, dir);
    log_reader_close(&s.reader);
    return code;
}
