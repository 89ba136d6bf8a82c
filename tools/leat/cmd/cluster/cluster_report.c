/* SPDX-License-Identifier: Apache-2.0
 *
 * leat cluster report: everything is read first, then printed as for a terminal, so that
 * names are escaped, then redacted as a whole, and written. */
#include "proto/base/memory.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/new_file.h"
#include "tools/leat/cmd/cluster/redact.h"
#include "tools/leat/cmd/cluster/report_brokers.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cmd/top/top_view.h"
#include "tools/leat/output/screen.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

enum { LOG_LINES_MAX = 1000 };

static const struct output as_text = {
    .format = OUTPUT_TEXT, .header = true, .quiet = true};

struct report {
    time_t made;
    struct overview *overview;
    leat_reply *quorum;
    leat_error quorum_error;
    struct report_brokers brokers;
    char **gaps; /* a sentence for each thing that is missing */
    size_t gap_count;
};

/* ---- reading ---- */

static void report_add_gap(struct report *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void report_add_gap(struct report *r, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    r->gaps = must_realloc((void *)r->gaps, (r->gap_count + 1) * sizeof *r->gaps);
    r->gaps[r->gap_count++] = must_text(text);
}

static const char *report_broker_name(const struct report_broker *b, char out[static 400])
{
    if (b->node_id >= 0)
        snprintf(out, 400, "broker %d (%s)", b->node_id, b->address);
    else
        snprintf(out, 400, "broker at %s", b->address);
    return out;
}

static void report_list_gaps(struct report *r)
{
    char gaps[OVERVIEW_GAPS_MAX][OVERVIEW_GAP_MAX], name[400];
    const size_t count = overview_gaps(r->overview, gaps);

    for (size_t at = 0; at < count; at++)
        report_add_gap(r, "%s", gaps[at]);
    if (r->quorum == NULL)
        report_add_gap(r, "quorum: %s", r->quorum_error.text);
    for (size_t at = 0; at < r->brokers.count; at++) {
        const struct report_broker *b = &r->brokers.list[at];

        report_broker_name(b, name);
        if (b->settings == NULL && b->settings_error.code == b->diagnostics_error.code) {
            report_add_gap(r, "settings, metrics and log of %s: %s", name,
                           b->settings_error.text);
            continue;
        }
        if (b->settings == NULL)
            report_add_gap(r, "settings of %s: %s", name, b->settings_error.text);
        if (b->diagnostics == NULL)
            report_add_gap(r, "metrics and log of %s: %s", name,
                           b->diagnostics_error.text);
    }
}

static void report_read(struct report *r, struct session *session, uint32_t log_lines)
{
    leat_client *client = session_client(session);
    const int timeout_ms = session_timeout_ms(session);

    r->overview = overview_read(client, NULL, timeout_ms);
    r->quorum_error = r->overview->health_error;
    if (r->overview->health_error.code == LEAT_OK) {
        survey_probe_brokers(&r->overview->survey, session, timeout_ms);
        if (leat_quorum_describe(client, &r->quorum, timeout_ms, &r->quorum_error) !=
            LEAT_OK)
            r->quorum = NULL;
    }
    report_brokers_read(&r->brokers, session, r->overview, log_lines);
    report_list_gaps(r);
}

static bool report_is_empty(const struct report *r)
{
    for (size_t at = 0; at < r->brokers.count; at++)
        if (r->brokers.list[at].settings != NULL ||
            r->brokers.list[at].diagnostics != NULL)
            return false;
    return overview_is_empty(r->overview);
}

static void report_release(struct report *r)
{
    for (size_t at = 0; at < r->gap_count; at++)
        free(r->gaps[at]);
    free((void *)r->gaps);
    report_brokers_release(&r->brokers);
    leat_reply_free(r->quorum);
    overview_free(r->overview);
}

/* ---- printing ---- */

static void report_print_heading(const char *title, const char *of)
{
    print("\n== %s%s%s ==\n", title, of != NULL ? " of " : "", of != NULL ? of : "");
}

static void report_add_offset(struct table *t, int64_t offset)
{
    if (offset < 0)
        table_absent(t);
    else
        table_number(t, offset);
}

static void report_print_partitions(const struct overview *o)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},    {"partition", COLUMN_NUMBER},
        {"leader", COLUMN_NUMBER}, {"epoch", COLUMN_NUMBER},
        {"replicas", COLUMN_LIST}, {"in_sync", COLUMN_LIST},
        {"adding", COLUMN_LIST},   {"removing", COLUMN_LIST},
        {"start", COLUMN_NUMBER},  {"high_watermark", COLUMN_NUMBER},
        {"end", COLUMN_NUMBER},    {"bytes", COLUMN_NUMBER},
    };
    struct table *t = table_new(&as_text, columns, sizeof columns / sizeof columns[0]);

    for (size_t at = 0; at < o->partition_count; at++) {
        const leat_partition_row *p = o->partitions[at];

        table_text(t, p->topic);
        table_number(t, p->partition);
        table_number(t, p->leader);
        table_number(t, p->leader_epoch);
        table_list(t, p->replicas, p->replica_count);
        table_list(t, p->in_sync, p->in_sync_count);
        table_list(t, p->adding, p->adding_count);
        table_list(t, p->removing, p->removing_count);
        report_add_offset(t, p->log_start);
        report_add_offset(t, p->high_watermark);
        report_add_offset(t, p->log_end);
        report_add_offset(t, p->log_start < 0 ? -1 : (int64_t)p->bytes);
    }
    table_print(t, NULL);
}

static void report_print_cluster(const struct report *r, struct invocation *i)
{
    const struct overview *o = r->overview;
    struct top_view by_name = {0};

    if (o->health_error.code == LEAT_OK) {
        report_print_heading("status", NULL);
        survey_print_verdict(&o->survey);
        if (leat_reply_len(o->survey.brokers) > 0)
            levels_print(i);
        report_print_heading("problems", NULL);
        problems_print(&o->survey);
        if (o->survey.problem_count == 0)
            print("no broker reports a problem\n");
        report_print_heading("brokers", NULL);
        brokers_print(&as_text, o->survey.brokers, -1);
    }
    if (r->quorum != NULL) {
        report_print_heading("quorum", NULL);
        quorum_print(&as_text, r->quorum);
    }
    for (enum overview_part part = 0; part < PART_COUNT; part++)
        if (o->parts[part].error.code == LEAT_OK &&
            (part != PART_BROKERS || o->health_error.code != LEAT_OK)) {
            report_print_heading(top_section_names[part], NULL);
            top_print_part(&as_text, &by_name, o, part);
        }
    if (o->partition_count > 0) {
        report_print_heading("partitions", NULL);
        report_print_partitions(o);
    }
}

/* Those that were set come first. */
static void report_print_settings(const leat_reply *settings)
{
    const leat_config_row *row;

    for (int defaults = 0; defaults <= 1; defaults++)
        for (size_t at = 0; (row = leat_reply_config(settings, at)) != NULL; at++)
            if ((strcmp(row->origin, "default") == 0) == defaults)
                print("%s = %s  (%s)\n", row->key,
                      row->value[0] != '\0' && redact_is_secret_setting(row->key)
                          ? REDACTED
                          : row->value,
                      row->origin);
}

static void report_print_broker(const struct report_broker *b)
{
    const leat_diagnostics_row *d = leat_reply_diagnostics(b->diagnostics, 0);
    char name[400];

    report_broker_name(b, name);
    if (b->settings != NULL) {
        report_print_heading("settings", name);
        report_print_settings(b->settings);
    }
    if (d == NULL)
        return;
    report_print_heading("metrics", name);
    for (const char *line = d->metrics; *line != '\0'; line += *line == '\n') {
        const size_t len = strcspn(line, "\n");

        if (line[0] != '#')
            print("%.*s\n", (int)len, line);
        line += len;
    }
    report_print_heading("log", name);
    for (size_t at = 0; at < d->log_line_count; at++)
        print("%s\n", d->log_lines[at]);
}

static void report_print(const struct report *r, struct invocation *i)
{
    char made[32];

    print("Leat cluster report\nmade %s by leat %s through %s\n",
          time_text((int64_t)r->made * 1000, made), leat_version(),
          session_brokers(i->session));
    report_print_heading("missing", NULL);
    for (size_t at = 0; at < r->gap_count; at++)
        print("%s\n", r->gaps[at]);
    if (r->gap_count == 0)
        print("nothing\n");
    report_print_cluster(r, i);
    for (size_t at = 0; at < r->brokers.count; at++)
        report_print_broker(&r->brokers.list[at]);
}

/* The redacted text, to be freed; NULL without memory. */
static char *report_compose(const struct report *r, struct invocation *i)
{
    char *whole = NULL, *redacted = NULL;
    size_t size = 0;
    FILE *real = stdout, *to = open_memstream(&whole, &size);

    if (to == NULL)
        return NULL;
    stdout = to;
    screen_set_unlimited(true);
    report_print(r, i);
    screen_set_unlimited(false);
    stdout = real;
    if (fclose(to) == 0 && (to = open_memstream(&redacted, &size)) != NULL) {
        redact_write(to, whole);
        fclose(to);
    }
    free(whole);
    return redacted;
}

/* ---- the command ---- */

static int report_write(const struct report *r, struct invocation *i, const char *path)
{
    char *text = report_compose(r, i), size[32];
    struct writer file = writer_growing();

    if (text == NULL)
        return fail(i->output, EXIT_REFUSED, "out of memory");
    if (path == NULL)
        fputs(text, stdout);
    else
        write_bytes(&file, text, strlen(text));
    bytes_text(strlen(text), size);
    free(text);
    if (path != NULL && !new_file(i, path, 0600, &file))
        return EXIT_REFUSED;
    for (size_t at = 0; at < r->gap_count; at++)
        say(i->output, "leat: missing: %s", r->gaps[at]);
    if (path != NULL)
        done(i->output, r->gap_count > 0 ? "incomplete" : "written", path,
             "wrote %s (%s); it names hosts, users, topics and groups, so read it before "
             "you share it",
             path, size);
    return EXIT_DONE;
}

int run_cluster_report(struct invocation *i)
{
    struct report r = {.made = time(NULL)};
    char usual[64] = "leat-report.txt";
    const char *path = flag_text(i, "file", usual);
    int64_t log_lines;
    struct stat existing;
    struct tm utc;
    int code;

    if (!flag_number(i, "log-lines", LOG_LINES_MAX, 0, LOG_LINES_MAX, &log_lines))
        return EXIT_USAGE;
    if (gmtime_r(&r.made, &utc) != NULL)
        strftime(usual, sizeof usual, "leat-report-%Y%m%dT%H%M%SZ.txt", &utc);
    if (strcmp(path, "-") == 0)
        path = NULL;
    else if (lstat(path, &existing) == 0)
        return fail(i->output, EXIT_REFUSED,
                    "%s exists already: remove it, or name another file with -f", path);
    if (path != NULL && change_stops_at_plan(i, "write %s", path))
        return EXIT_DONE;
    if (session_client(i->session) == NULL)
        return EXIT_REFUSED;
    report_read(&r, i->session, (uint32_t)log_lines);
    code = report_is_empty(&r) ? fail_error(i->output, &r.overview->health_error)
                               : report_write(&r, i, path);
    report_release(&r);
    return code;
}
