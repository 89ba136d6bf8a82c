/* SPDX-License-Identifier: Apache-2.0
 *
 * leat verify: producers of every kind write, groups in trouble read, and in the end it
 * is known which promises held. */
#include "tools/leat/verify/verify.h"

#include "tools/leat/cli/change.h"
#include "tools/leat/output/output.h"
#include "tools/leat/verify/run.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/verify/verify_value.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

enum {
    TURN_MS = 20,
    FLUSH_MS = 150000,   /* longer than the library tries */
    PATIENCE_MS = 60000, /* without anything new being read */
    CLOSE_MS = 2000,
    LEAVE_MS = 15000,
    SESSION_MIN_MS = 1000,
    STALL_MS = 300000,    /* without an acknowledgement, where only bytes end the run */
    CLOCK_STEP_MS = 5000, /* a longer step means that the process was stopped */
    KEYS_MAX = 100000000,
};

/* ---- the command line ----------------------------------------------------------------
 */

static bool read_duration(const struct verify *v, const char *flag, int64_t fallback,
                          int64_t *out)
{
    const char *text = flag_text(v->i, flag, NULL);

    *out = fallback;
    if (text == NULL || (parse_duration(text, out) && *out >= 100))
        return true;
    fail(v->i->output, EXIT_USAGE, "--%s '%s': " DURATION_FORM, flag, text);
    return false;
}

static bool verify_read_bytes(const struct verify *v, const char *flag, int64_t min,
                              int64_t max, int64_t *out)
{
    const char *text = flag_text(v->i, flag, NULL);

    if (text == NULL || (parse_bytes(text, out) && *out >= min && *out <= max))
        return true;
    if (max == INT64_MAX)
        fail(v->i->output, EXIT_USAGE, "--%s '%s': write a size such as 5G", flag, text);
    else
        fail(v->i->output, EXIT_USAGE, "--%s '%s': write a size from %lld to %lldM", flag,
             text, (long long)min, (long long)max >> 20);
    return false;
}

/* The flags that say what is written, and how much of it. */
static int verify_read_load(struct verify *v)
{
    const bool compacts = flag_given(v->i, "compact");
    int64_t largest = compacts ? 4 << 20 : 0;

    if (!verify_read_bytes(v, "bytes", 1, INT64_MAX, &v->bytes) ||
        !verify_read_bytes(v, "largest", VALUE_BYTES_MIN, VALUE_BYTES_MAX, &largest) ||
        !read_duration(v, "duration", v->bytes > 0 ? 0 : 60000, &v->duration_ms) ||
        !flag_number(v->i, "keys", 100000, 1, KEYS_MAX, &v->keys))
        return EXIT_USAGE;
    if (!compacts && flag_given(v->i, "keys"))
        return fail(v->i->output, EXIT_USAGE, "--keys needs --compact");
    if (compacts && (flag_given(v->i, "slow") || flag_given(v->i, "calm")))
        return fail(v->i->output, EXIT_USAGE,
                    "--slow and --calm are about group members; --compact has none");
    v->plan.compacts = compacts;
    v->plan.largest = (size_t)largest;
    v->mode = compacts ? TALLY_IN_COMPACT : TALLY_IN_GROUPS;
    if (!flag_given(v->i, "transactions"))
        return EXIT_DONE;
    if (largest > 0 || flag_given(v->i, "slow") || flag_given(v->i, "calm"))
        return fail(v->i->output, EXIT_USAGE,
                    "--transactions cannot be combined with --compact, --largest, --slow "
                    "or --calm");
    v->mode = TALLY_IN_TRANSACTIONS;
    session_prefer(v->i->session, "isolation.level", "read_committed");
    return EXIT_DONE;
}

static void find_session(void *to, const char *key, const char *value, const char *origin)
{
    (void)origin;
    if (strcmp(key, "session.timeout.ms") == 0 && !parse_duration(value, to))
        *(int64_t *)to = 0;
}

/* Each run has its own names, so that two of them do not meet. */
static int name_all(struct crew_plan *plan, const char *topic)
{
    if (getrandom(&plan->run, sizeof plan->run, 0) != sizeof plan->run)
        return fail(plan->i->output, EXIT_REFUSED, "no random numbers are available");
    if (topic != NULL && strlen(topic) >= sizeof plan->topic)
        return fail(plan->i->output, EXIT_USAGE, "--topic: the name is too long");
    if (topic != NULL)
        snprintf(plan->topic, sizeof plan->topic, "%s", topic);
    else
        snprintf(plan->topic, sizeof plan->topic, "leat-verify-%08x",
                 (unsigned)plan->run);
    for (unsigned g = 0; g < GROUPS; g++)
        snprintf(plan->groups[g], sizeof plan->groups[g], "leat-verify-%08x-%s",
                 (unsigned)plan->run, cast_groups[g]);
    return EXIT_DONE;
}

static int read_flags(struct verify *v)
{
    struct crew_plan *plan = &v->plan;
    const char *topic = flag_text(v->i, "topic", NULL);
    leat_conf *conf = session_conf(v->i->session);
    int64_t partitions;

    /* What is wrong with the library's settings is said here, once. */
    if (conf == NULL)
        return EXIT_USAGE;
    leat_conf_free(conf);
    session_prefer(v->i->session, "session.timeout.ms", "10s");
    session_each(v->i->session, find_session, &plan->session_ms);
    if (plan->session_ms < SESSION_MIN_MS)
        return fail(v->i->output, EXIT_USAGE, "-X session.timeout.ms: at least 1s");
    if (!flag_number(v->i, "partitions", 6, 1, PARTITIONS_MAX, &partitions) ||
        !flag_number(v->i, "rate", 2000, 0, 100000000, &v->rate) ||
        verify_read_load(v) != EXIT_DONE ||
        !read_duration(v, "every", 15000, &plan->every_ms) ||
        !read_duration(v, "slow", 2 * plan->session_ms, &plan->slow_ms))
        return EXIT_USAGE;
    plan->partitions = (int32_t)partitions;
    plan->calm = flag_given(v->i, "calm");
    plan->keep = flag_given(v->i, "keep");
    plan->made = topic == NULL;
    return name_all(plan, topic);
}

/* ---- the phases ----------------------------------------------------------------------
 */

int64_t verify_clock(struct verify *v)
{
    const int64_t now_ms = monotonic_ms(), step_ms = now_ms - v->clock_read_ms;

    if (v->clock_read_ms > 0)
        v->clock_ms += step_ms < CLOCK_STEP_MS ? step_ms : CLOCK_STEP_MS;
    v->clock_read_ms = now_ms;
    return v->clock_ms;
}

bool verify_writes_on(struct verify *v)
{
    const uint64_t *counts = v->tally.counts;
    const int64_t clock_ms = verify_clock(v);

    if (v->write_began_ms == 0)
        v->write_began_ms = monotonic_ms();
    if (session_interrupted() || v->stalled ||
        (v->bytes > 0 && counts[TALLY_BYTES] >= (uint64_t)v->bytes))
        return false;
    if (v->duration_ms > 0)
        return monotonic_ms() - v->write_began_ms < v->duration_ms;
    if (counts[TALLY_ACKNOWLEDGED] > v->acknowledged) {
        v->acknowledged = counts[TALLY_ACKNOWLEDGED];
        v->acknowledged_ms = clock_ms;
    }
    v->stalled = clock_ms - v->acknowledged_ms >= STALL_MS;
    return !v->stalled;
}

static void turn(struct verify *v, enum phase phase)
{
    char written[32], finished[32];
    const uint64_t *counts = v->tally.counts;

    verify_hear(v, TURN_MS);
    verify_tend(v, phase);
    progress_tell(
        &v->progress, "%s written, %s read, %llu killed, %llu stopped; %s",
        count_text(counts[TALLY_WRITTEN], written),
        count_text(counts[TALLY_FINISHED], finished),
        (unsigned long long)counts[TALLY_KILLS], (unsigned long long)counts[TALLY_STOPS],
        tally_is_clean(&v->tally) ? "all guarantees held" : "GUARANTEES VIOLATED");
}

static void enter(struct verify *v, enum phase phase)
{
    atomic_store(&v->crew.board->phase, phase);
}

static bool any_runs(const struct verify *v, unsigned from, unsigned to)
{
    for (unsigned who = from; who < to; who++)
        if (crew_runs(&v->crew, who))
            return true;
    return false;
}

/* The keeper makes all ready, or says why it cannot. */
static int begin(struct verify *v)
{
    if (!crew_start(&v->crew, KEEPER))
        return fail(v->i->output, EXIT_REFUSED, "cannot start another process");
    while (!v->ready && v->keeper_code < 0 && !session_interrupted())
        turn(v, PHASE_WRITE);
    if (v->ready && (v->ledger == NULL || v->hands == NULL))
        return fail(v->i->output, EXIT_REFUSED, "out of memory");
    return v->keeper_code < 0 ? EXIT_DONE : v->keeper_code;
}

/* As many as the time has brought, and not more than can be followed. */
static void allow(struct verify *v, int64_t ms)
{
    for (unsigned w = 0; w < WRITERS; w++) {
        uint64_t limit = ledger_limit(v->ledger, w);
        uint64_t due = (uint64_t)(ms * v->rate / 1000 / WRITERS);

        atomic_store(&v->crew.board->limits[w], v->rate > 0 && due < limit ? due : limit);
    }
}

static void write_and_read(struct verify *v)
{
    int64_t start = monotonic_ms(), now = start;

    for (unsigned who = FIRST_WRITER; who < FIRST_MEMBER; who++)
        if (!crew_start(&v->crew, who))
            tally_note(&v->tally, TALLY_ENDED, 1, "a producer could not be started");
    verify_start_members(v);
    for (; verify_writes_on(v); now = monotonic_ms()) {
        allow(v, now - start);
        verify_trouble(v);
        turn(v, PHASE_WRITE);
    }
    verify_wake_all(v);
}

static void flush(struct verify *v)
{
    int64_t end = monotonic_ms() + FLUSH_MS;

    enter(v, PHASE_FLUSH);
    while (any_runs(v, FIRST_WRITER, FIRST_MEMBER) && monotonic_ms() < end &&
           !session_interrupted())
        turn(v, PHASE_FLUSH);
}

/* All groups come to the end, unless for a minute nothing new is read. */
static void read_to_the_end(struct verify *v)
{
    int64_t last = monotonic_ms();
    uint64_t before = 0;

    enter(v, PHASE_READ);
    v->ends_known = false;
    while (!session_interrupted() && monotonic_ms() < last + PATIENCE_MS &&
           !(v->ends_known && ledger_is_read(v->ledger, v->ends))) {
        uint64_t read = v->tally.counts[TALLY_FINISHED] - v->tally.counts[TALLY_REPEATED];

        if (read != before)
            last = monotonic_ms();
        before = read;
        turn(v, PHASE_READ);
    }
    ledger_close(v->ledger, v->ends_known && !session_interrupted() ? v->ends : NULL);
}

static void leave(struct verify *v)
{
    int64_t end = monotonic_ms() + LEAVE_MS;

    enter(v, PHASE_LEAVE);
    while (any_runs(v, FIRST_WRITER, CAST) && monotonic_ms() < end)
        turn(v, PHASE_LEAVE);
    for (unsigned who = FIRST_WRITER; who < CAST; who++)
        crew_kill(&v->crew, who);
}

static void clean(struct verify *v)
{
    int64_t end = monotonic_ms() + v->plan.session_ms +
                  4 * (int64_t)session_timeout_ms(v->i->session);

    enter(v, PHASE_CLEAN);
    while (crew_runs(&v->crew, KEEPER) && monotonic_ms() < end)
        turn(v, PHASE_CLEAN);
    if (v->keeper_code != EXIT_DONE)
        say(v->i->output, "cleanup is incomplete; %s",
            v->said[0] != '\0' ? v->said : "look for topics and groups leat-verify-*");
}

/* ---- the result ----------------------------------------------------------------------
 */

static void print(const struct verify *v)
{
    static const struct column columns[] = {{"name", COLUMN_TEXT},
                                            {"count", COLUMN_NUMBER},
                                            {"promise", COLUMN_TEXT},
                                            {"text", COLUMN_TEXT},
                                            {"example", COLUMN_TEXT}};
    const struct output *o = v->i->output;
    /* People have read the examples already. */
    bool examples = o->format != OUTPUT_TEXT;
    struct table *t = table_new(o, columns, examples ? 5 : 4);

    for (int row = 0; row < TALLY_ROWS; row++) {
        const struct tally_text *text = &tally_texts[row];
        uint64_t count = v->tally.counts[row];

        if ((text->runs & v->mode) == 0 || (!examples && !text->promised && count == 0))
            continue;
        table_text(t, text->word);
        table_number(t, (int64_t)count);
        table_text(t, !text->promised ? NULL : count == 0 ? "held" : "broken");
        table_text(t, text->text);
        if (examples)
            table_text(t, v->tally.first[row][0] != '\0' ? v->tally.first[row] : NULL);
    }
    table_print(t, NULL);
}

static int conclude(struct verify *v)
{
    const struct output *o = v->i->output;

    progress_end(&v->progress);
    print(v);
    if (!tally_is_clean(&v->tally)) {
        say(o, "guarantees were violated%s",
            v->plan.keep ? "" : "; --keep skips the cleanup");
        return EXIT_REFUSED;
    }
    if (session_interrupted()) {
        say(o, "interrupted; up to then all guarantees held");
        return EXIT_INTERRUPTED;
    }
    if (v->tally.counts[TALLY_ACKNOWLEDGED] == 0) {
        say(o, "no record was acknowledged, so nothing is proved; %s", v->said);
        return EXIT_UNREACHABLE;
    }
    if (v->stalled) {
        say(o, "writing stalled; up to then all guarantees held; %s", v->said);
        return EXIT_UNREACHABLE;
    }
    if (v->plan.compacts && v->tally.counts[TALLY_COMPACTED] == 0)
        say(o, "all guarantees held, but compaction removed nothing, so it was not "
               "tested; write more than segment.bytes to each partition");
    else
        say(o, "all guarantees held");
    return EXIT_DONE;
}

static int run(struct verify *v)
{
    int code = begin(v);

    if (code != EXIT_DONE)
        return code;
    if (!v->ready) { /* interrupted */
        clean(v);
        return EXIT_INTERRUPTED;
    }
    write_and_read(v);
    flush(v);
    read_to_the_end(v);
    leave(v);
    clean(v);
    return conclude(v);
}

static int verify_open_client(struct verify *v, leat_client **client, leat_conf **conf)
{
    static const char *const settings[][2] = {
        {"acks", "all"},
        {"enable.idempotence", "true"},
        {"enable.auto.commit", "false"},
        {"auto.offset.reset", "earliest"},
    };
    leat_error error;

    *conf = session_conf(v->i->session);
    if (*conf == NULL)
        return EXIT_USAGE;
    for (size_t n = 0; n < sizeof settings / sizeof settings[0]; n++)
        if (leat_conf_set(*conf, settings[n][0], settings[n][1], &error) != LEAT_OK)
            return fail_error(v->i->output, &error);
    leat_conf_log(*conf, crew_log_nothing, NULL);
    *client = leat_client_open(*conf, &error);
    return *client != NULL ? EXIT_DONE : fail_error(v->i->output, &error);
}

/* --compact and --transactions need one client, and no other process. */
static int verify_in_one_process(struct verify *v)
{
    const struct crew_plan *plan = &v->plan;
    leat_client *client = NULL;
    leat_conf *conf = NULL;
    int code = verify_open_client(v, &client, &conf);
    leat_error error;

    if (code == EXIT_DONE && plan->made)
        code = keeper_create_topic(plan, client);
    if (code == EXIT_DONE) {
        code = plan->compacts ? verify_compact(v, client, conf)
                              : verify_transactions(v, client, conf);
        if (plan->made && !plan->keep &&
            leat_topic_delete(client, plan->topic, session_timeout_ms(v->i->session),
                              &error) != LEAT_OK)
            say(v->i->output, "topic %s was not deleted: %s", plan->topic, error.text);
    }
    if (client != NULL)
        leat_client_close(client, CLOSE_MS);
    if (conf != NULL)
        leat_conf_free(conf);
    return code == EXIT_DONE ? conclude(v) : code;
}

int run_verify(struct invocation *i)
{
    static struct verify v;
    int code;

    v = (struct verify){.i = i, .plan = {.i = i}, .keeper_code = -1};
    code = read_flags(&v);
    if (code != EXIT_DONE)
        return code;
    if (v.mode != TALLY_IN_GROUPS
            ? change_stops_at_plan(i, "%s topic %s, write to it, and scan it",
                                   v.plan.made ? "make" : "use", v.plan.topic)
            : change_stops_at_plan(
                  i, "%s topic %s, write to it, and read it as groups %s and %s",
                  v.plan.made ? "make" : "use", v.plan.topic, v.plan.groups[0],
                  v.plan.groups[1]))
        return EXIT_DONE;
    session_on_interrupt(NULL);
    progress_start(&v.progress, i->output, "verified");
    v.tally.broken = verify_tell_broken;
    v.tally.arg = &v;
    if (v.mode != TALLY_IN_GROUPS)
        return verify_in_one_process(&v);
    code = crew_open(&v.crew, &v.plan);
    if (code == EXIT_DONE)
        code = run(&v);
    crew_close(&v.crew);
    if (v.ledger != NULL)
        ledger_free(v.ledger);
    if (v.hands != NULL)
        hands_free(v.hands);
    return code;
}
