/* SPDX-License-Identifier: Apache-2.0
 *
 * leat consume: print records, as a member of a group or on one's own. */
#include "proto/base/memory.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cmd/records/record_printer.h"
#include "tools/leat/output/output.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cmd/records/pending_offsets.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cmd/records/read_end.h"
#include "tools/leat/cli/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Errors that came one after the other, and nothing else since. */
struct trouble {
    int64_t since_ms, last_ms; /* 0: all is well */
    int64_t said_ms;
    leat_error error;
};

struct reading {
    struct invocation *i;
    leat_consumer *consumer;
    struct record_printer printer;
    struct trouble trouble;
    bool grouped, exit_at_end, read_committed;
    bool is_member; /* a dry run reads the group's offsets, but neither joins nor commits
                     */
    int64_t left;   /* records that may still be printed; -1: no limit */
    int64_t idle_ms, last_ms;
    int64_t heard_ms;      /* when of no assigned partition anything was unknown */
    struct start start;    /* without a group: the partitions and where they end */
    leat_offset *assigned; /* with a group: room for its assignment */
    size_t assigned_max;
    int64_t assigned_ms; /* when it last had a partition */
    bool has_said_unassigned;
};

/* For the signal handler. */
static leat_consumer *waiting;

static void wake(void)
{
    if (waiting != NULL)
        leat_consumer_wakeup(waiting);
}

/* From the flag, else from -X or the profile, which spell it with "read_". */
static int consume_open_printer(struct reading *r)
{
    const char *given =
        flag_text(r->i, "isolation", session_setting(r->i->session, "isolation.level"));
    const char *level = given != NULL ? given : "uncommitted";

    if (strncmp(level, "read_", strlen("read_")) == 0)
        level += strlen("read_");
    r->read_committed = strcmp(level, "committed") == 0;
    if (!r->read_committed && strcmp(level, "uncommitted") != 0)
        return fail(r->i->output, EXIT_USAGE, "--isolation: committed or uncommitted");
    return record_printer_open(&r->printer, r->i, r->read_committed, given != NULL);
}

static int read_flags(struct reading *r)
{
    const char *idle;

    r->grouped = flag_given(r->i, "group");
    r->is_member = r->grouped && !change_is_dry_run(r->i);
    r->exit_at_end = flag_given(r->i, "exit");
    idle = flag_text(r->i, "idle", NULL);
    r->idle_ms = -1;
    if (idle != NULL && !parse_duration(idle, &r->idle_ms))
        return fail(r->i->output, EXIT_USAGE, "--idle '%s': " DURATION_FORM, idle);
    if (idle != NULL && r->idle_ms < 1000) /* a leader without records answers in time */
        session_prefer(r->i->session, "fetch.max.wait.ms", "10");
    if (!flag_number(r->i, "count", -1, 1, INT64_MAX, &r->left))
        return EXIT_USAGE;
    if (r->grouped && flag_given(r->i, "partition"))
        return fail(r->i->output, EXIT_USAGE, "with -g the group chooses the partitions");
    for (unsigned n = 0; r->grouped && !r->is_member && n < r->i->argument_count; n++)
        if (r->i->arguments[n][0] == '^')
            return fail(r->i->output, EXIT_USAGE,
                        "--dry-run takes no pattern: name the topics");
    for (unsigned n = 0; !r->is_member && n < r->i->argument_count; n++)
        for (unsigned k = 0; k < n; k++)
            if (strcmp(r->i->arguments[k], r->i->arguments[n]) == 0)
                return fail(r->i->output, EXIT_REFUSED, "topic %s is named twice",
                            r->i->arguments[n]);
    return consume_open_printer(r);
}

static int open_consumer(struct reading *r)
{
    const char *group = flag_text(r->i, "group", NULL);
    const bool sets_reset = r->grouped && flag_given(r->i, "offset");
    const char *reset = sets_reset ? start_as_reset(r->i) : NULL;
    leat_client *client = session_client(r->i->session);
    leat_conf *conf = client != NULL ? session_conf(r->i->session) : NULL;
    int code = EXIT_DONE;
    leat_error error;

    if (conf == NULL)
        return EXIT_REFUSED;
    if (sets_reset && reset == NULL)
        code = EXIT_USAGE;
    if (!r->grouped && !flag_given(r->i, "offset") &&
        session_set_differs(r->i->session, "auto.offset.reset", "earliest"))
        say(r->i->output, "leat: without -g, auto.offset.reset does not choose where to "
                          "begin: use -O");
    if (!r->grouped && session_set_differs(r->i->session, "group.id", ""))
        print_error("leat: -X group.id is ignored: only -g commits offsets");
    else if (!r->grouped && session_setting(r->i->session, "group.id") != NULL)
        say(r->i->output,
            "leat: the profile's group.id is ignored: only -g commits offsets");
    if (code == EXIT_DONE && r->grouped &&
        (session_override(r->i->session, conf, "group.id", group, &error) != LEAT_OK ||
         (sets_reset && session_override(r->i->session, conf, "auto.offset.reset", reset,
                                         &error) != LEAT_OK)))
        code = fail_error(r->i->output, &error);
    if (code == EXIT_DONE && flag_given(r->i, "isolation") &&
        session_override(r->i->session, conf, "isolation.level",
                         r->read_committed ? "read_committed" : "read_uncommitted",
                         &error) != LEAT_OK)
        code = fail_error(r->i->output, &error);
    if (code == EXIT_DONE && change_is_dry_run(r->i) &&
        session_override(r->i->session, conf, "enable.auto.commit", "false", &error) !=
            LEAT_OK)
        code = fail_error(r->i->output, &error);
    if (code == EXIT_DONE) {
        r->consumer = leat_consumer_open(client, conf, &error);
        if (r->consumer == NULL)
            code = fail_error(r->i->output, &error);
    }
    leat_conf_free(conf);
    return code;
}

/* Joining goes on for as long as it takes, and says nothing: so ask first whether anybody
 * looks after the group. If nobody does in time, that is the same as no broker. */
static int find_coordinator(struct reading *r)
{
    leat_reply *reply;
    leat_error error;
    int code =
        leat_group_offsets(session_client(r->i->session), flag_text(r->i, "group", NULL),
                           &reply, session_timeout_ms(r->i->session), &error);

    if (code == LEAT_OK)
        leat_reply_free(reply);
    if (code == LEAT_OK || code == LEAT_E_GROUP_NOT_FOUND)
        return EXIT_DONE;
    code = fail_error(r->i->output, &error);
    return error.retriable ? EXIT_UNREACHABLE : code;
}

static int begin(struct reading *r)
{
    leat_error error;
    int code = r->grouped ? find_coordinator(r) : EXIT_DONE;

    if (code != EXIT_DONE)
        return code;
    if (r->is_member) {
        if (leat_consumer_subscribe(r->consumer, r->i->arguments, r->i->argument_count,
                                    &error) != LEAT_OK)
            code = fail_error(r->i->output, &error);
        return code;
    }
    code = r->grouped ? start_at_committed(r->i, &r->start)
                      : start_resolve(r->i, r->read_committed, &r->start);
    if (code == EXIT_DONE && leat_consumer_assign(r->consumer, r->start.from,
                                                  r->start.count, &error) != LEAT_OK)
        code = fail_error(r->i->output, &error);
    return code;
}

/* Into r->assigned; returns the number of partitions. */
static size_t consume_read_assignment(struct reading *r)
{
    size_t count;

    while ((count = leat_consumer_assignment(r->consumer, r->assigned, r->assigned_max)) >
           r->assigned_max) {
        r->assigned = must_realloc(r->assigned, count * sizeof *r->assigned);
        r->assigned_max = count;
    }
    return count;
}

/* Whether everything that was there has been printed. `*silent` is a partition of which
 * nothing was heard yet; NULL: there is none. */
static bool at_end(struct reading *r, const leat_offset **silent)
{
    const leat_offset *assigned;
    bool reached = true;
    size_t count;
    int64_t lag;

    *silent = NULL;
    if (!r->grouped)
        return read_end_is_reached(r->i, &r->start, r->consumer);
    count = consume_read_assignment(r);
    assigned = r->assigned;
    for (size_t n = 0; n < count; n++) {
        int code = leat_consumer_lag(r->consumer, assigned[n].topic,
                                     assigned[n].partition, &lag);

        if (code != LEAT_OK)
            *silent = &assigned[n];
        reached = reached && code == LEAT_OK && lag == 0;
    }
    return reached && count > 0;
}

/* Print a batch, then mark what reached stdout as done: that and no more is committed. */
static bool print_batch(struct reading *r, leat_batch *batch)
{
    const leat_record *last = NULL;
    size_t len = leat_batch_len(batch);
    enum print_result result = PRINT_DONE;
    bool written;

    for (size_t n = 0; n < len && r->left != 0 && !session_interrupted(); n++) {
        const leat_record *record = leat_batch_at(batch, n);

        if (!r->grouped && r->exit_at_end && !read_end_admit(r->i, &r->start, record))
            continue;
        result = record_printer_print(&r->printer, batch, n);
        if (result == PRINT_FAILED)
            break;
        last = record;
        if (r->left > 0 && result == PRINT_DONE)
            r->left--;
    }
    written = fflush(stdout) == 0 && !ferror(stdout);
    if (written && last != NULL && leat_consumer_ack(r->consumer, last) != LEAT_OK)
        say(r->i->output,
            "partition %d was assigned to another member, which prints the rest",
            last->partition);
    leat_batch_free(batch);
    return written && result != PRINT_FAILED;
}

static void note_trouble(struct reading *r, const leat_error *error)
{
    enum { AGAIN_MS = 60000 };
    int64_t now = monotonic_ms();

    if (error->code == LEAT_E_OFFSET_OUT_OF_RANGE) { /* each loss comes only once */
        print_error("leat: %s: %s; trying again", error->where, error->text);
    } else if (r->trouble.said_ms == 0 || r->trouble.error.code != error->code ||
               now - r->trouble.said_ms >= AGAIN_MS) {
        say(r->i->output, "leat: %s: %s; trying again", error->where, error->text);
        r->trouble.said_ms = now;
    }
    if (r->trouble.since_ms == 0)
        r->trouble.since_ms = now;
    r->trouble.last_ms = now;
    r->trouble.error = *error;
}

/* Errors come at least every few seconds while what causes them lasts. */
static bool is_in_trouble(struct reading *r)
{
    enum { QUIET_MS = 5000 };

    if (r->trouble.since_ms > 0 && monotonic_ms() - r->trouble.last_ms > QUIET_MS)
        r->trouble.since_ms = 0;
    return r->trouble.since_ms > 0;
}

static int consume_fail_waiting(struct reading *r, const leat_offset *at)
{
    const char *group = flag_text(r->i, "group", NULL);
    char topic[256]; /* a rebalance during the request may free the name */

    snprintf(topic, sizeof topic, "%s", at->topic);
    if (pending_offset_exists(r->i, group, topic, at->partition))
        return fail(r->i->output, EXIT_UNREACHABLE,
                    "%s/%d: timed out waiting for a transaction's offsets: see 'leat "
                    "explain group %s'",
                    topic, at->partition, group);
    return fail(r->i->output, EXIT_UNREACHABLE, "%s/%d: the leader does not respond",
                topic, at->partition);
}

/* That no record arrives does not mean that there is none. */
static void consume_warn_of_unread(struct reading *r)
{
    const size_t count = consume_read_assignment(r);
    const leat_offset *example = NULL;
    size_t unread = 0;
    int64_t lag;

    for (size_t n = 0; n < count; n++) {
        const leat_offset *p = &r->assigned[n];

        if (leat_consumer_lag(r->consumer, p->topic, p->partition, &lag) != LEAT_OK ||
            lag > 0) {
            example = p;
            unread++;
        }
    }
    if (example != NULL)
        print_error("leat: %s/%d%s may have more records: the leader did not answer "
                    "within --idle",
                    example->topic, example->partition,
                    unread > 1 ? " and other partitions" : "");
}

/* A group assigns the topics that exist, and says nothing about the others. */
static int consume_check_subscription(struct reading *r)
{
    int code = EXIT_DONE;

    for (unsigned n = 0; code == EXIT_DONE && n < r->i->argument_count; n++) {
        const leat_partition_row *row;
        leat_reply *reply;

        if (r->i->arguments[n][0] == '^' ||
            leat_topics_describe(session_client(r->i->session), &r->i->arguments[n], 1,
                                 true, false, &reply, session_timeout_ms(r->i->session),
                                 NULL) != LEAT_OK)
            continue;
        row = leat_reply_partition(reply, 0);
        if (row != NULL && row->partition < 0 &&
            row->code == LEAT_E_UNKNOWN_TOPIC_OR_PARTITION)
            code =
                fail(r->i->output, EXIT_NOT_FOUND, "topic %s does not exist", row->topic);
        leat_reply_free(reply);
    }
    return code;
}

/* Other members may hand their partitions on when they end, so only --timeout limits this
 * wait. It begins once the session of a member that has crashed must have expired. */
static bool consume_gives_up_unassigned(struct reading *r, int64_t now)
{
    enum { NOTICE_MS = 5000, SESSION_MAX_MS = 60000 };

    if (consume_read_assignment(r) > 0)
        r->assigned_ms = now;
    if (now - r->assigned_ms >= NOTICE_MS && !r->has_said_unassigned) {
        say(r->i->output, "leat: waiting for a partition: other members of the group "
                          "have them all, or no topic matches");
        r->has_said_unassigned = true;
    }
    return flag_given(r->i, "timeout") &&
           now - r->assigned_ms >=
               SESSION_MAX_MS + (int64_t)session_timeout_ms(r->i->session);
}

/* Whoever wants no more than what is there is not kept waiting for brokers for ever, and
 * never told that there was nothing. */
static bool is_over(struct reading *r, int *code)
{
    int64_t now = monotonic_ms();
    int64_t patience_ms = r->idle_ms >= 0 ? session_timeout_ms(r->i->session)
                                          : session_patience_ms(r->i->session);
    bool idle = r->idle_ms >= 0 && now - r->last_ms >= r->idle_ms;
    bool ends = r->exit_at_end || r->idle_ms >= 0;
    const leat_offset *silent = NULL;

    if (r->exit_at_end && at_end(r, &silent)) {
        *code = r->grouped ? consume_check_subscription(r)
                           : read_end_check_topics(r->i, &r->start);
        return true;
    }
    if (r->exit_at_end && r->is_member && consume_gives_up_unassigned(r, now)) {
        *code = fail(r->i->output, EXIT_UNREACHABLE, "timed out waiting for a partition");
        return true;
    }
    if (silent == NULL)
        r->heard_ms = now;
    if (now - r->heard_ms >= patience_ms) {
        *code = consume_fail_waiting(r, silent);
        return true;
    }
    if (!is_in_trouble(r)) {
        if (idle)
            consume_warn_of_unread(r);
        return idle;
    }
    if (!ends || now - r->trouble.since_ms < patience_ms)
        return false;
    *code = fail_error(r->i->output, &r->trouble.error);
    return true;
}

static int read_on(struct reading *r)
{
    enum { POLL_MS = 250 };
    int code = EXIT_DONE;
    leat_batch *batch;
    leat_error error;

    r->last_ms = r->heard_ms = r->assigned_ms = monotonic_ms();
    while (r->left != 0 && !session_interrupted()) {
        int n = leat_consumer_poll(r->consumer, &batch, POLL_MS, &error);

        if (n < 0 && (error.fatal || !error.retriable))
            return fail_error(r->i->output, &error);
        if (n < 0)
            note_trouble(r, &error);
        if (n > 0) {
            r->trouble.since_ms = 0;
            if (!print_batch(r, batch))
                return r->printer.code; /* main reports a failure of stdout */
            /* The time that the reader of our output took is not the brokers'. */
            r->last_ms = r->heard_ms = monotonic_ms();
        }
        if (r->left == 0 || screen_is_gone() || is_over(r, &code))
            return code;
    }
    return session_interrupted() ? EXIT_INTERRUPTED : EXIT_DONE;
}

static int time_left_ms(int64_t end_ms)
{
    int64_t left = end_ms - monotonic_ms();

    return left > 0 ? (int)left : 0;
}

static int finish(struct reading *r, int code)
{
    int64_t end_ms = monotonic_ms() + session_timeout_ms(r->i->session);
    leat_error error;
    int closed;

    waiting = NULL;
    if (r->is_member &&
        leat_consumer_commit(r->consumer, NULL, 0, time_left_ms(end_ms), &error) !=
            LEAT_OK &&
        (code == EXIT_DONE || code == EXIT_INTERRUPTED))
        code = fail_error(r->i->output, &error);
    closed = leat_consumer_close(r->consumer, time_left_ms(end_ms));
    if (closed != LEAT_OK && r->is_member &&
        (code == EXIT_DONE || code == EXIT_INTERRUPTED))
        code = fail(r->i->output, exit_code_of(closed), "leaving the group: %s",
                    leat_code_text(closed));
    return code;
}

int run_consume(struct invocation *i)
{
    struct reading r = {.i = i};
    int code = read_flags(&r);

    if (code == EXIT_DONE)
        code = open_consumer(&r);
    if (r.consumer != NULL) {
        waiting = r.consumer;
        session_on_interrupt(wake);
        code = begin(&r);
        if (code == EXIT_DONE)
            code = read_on(&r);
        code = finish(&r, code);
    }
    free(r.assigned);
    start_release(&r.start);
    record_printer_close(&r.printer);
    return code;
}
