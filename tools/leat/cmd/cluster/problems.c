/* SPDX-License-Identifier: Apache-2.0
 *
 * What is wrong: a table (leat cluster problems), sentences under the status, or an exit
 * code for a monitor (leat cluster check). */
#include "proto/base/status.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cmd/cluster/survey.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static void problems_print_table(const struct output *o, const struct survey *s)
{
    static const struct column columns[] = {
        {"node", COLUMN_NUMBER},   {"kind", COLUMN_TEXT},    {"place", COLUMN_TEXT},
        {"since", COLUMN_TIME},    {"problem", COLUMN_TEXT}, {"advice", COLUMN_TEXT},
        {"severity", COLUMN_TEXT},
    };
    struct table *t = table_new(o, columns, sizeof columns / sizeof columns[0]);

    for (size_t at = 0; at < s->problem_count; at++) {
        const leat_problem_row *row = &s->problems[at];

        table_number(t, row->node_id);
        table_text(t, row->kind);
        table_text(t, row->place);
        table_number(t, row->since_ms);
        table_text(t, row->text);
        table_text(t, row->advice);
        table_text(t, row->severity);
    }
    table_print(t, survey_is_healthy(s)
                       ? "no broker reports a problem"
                       : "the cluster is not healthy: see 'leat cluster status'");
    if (s->unlisted > 0)
        say(o, "and %" PRIu64 " more", s->unlisted);
}

int run_cluster_problems(struct invocation *i)
{
    struct survey s;
    const int code = survey_take(&s, i);

    if (code != EXIT_DONE)
        return code;
    problems_print_table(i->output, &s);
    survey_release(&s);
    return EXIT_DONE;
}

const char *problem_headline(const leat_problem_row *row, char *out, size_t size)
{
    if (!row->of_cluster)
        snprintf(out, size, "broker %d%s%s: %s", row->node_id, row->place[0] ? ", " : "",
                 row->place, row->text);
    else if (strncmp(row->text, row->place, strlen(row->place)) == 0)
        snprintf(out, size, "%s", row->text);
    else
        snprintf(out, size, "%s: %s", row->place, row->text);
    return out;
}

/* The time of its beginning, not its age: --watch repeats only lines that change. */
static void problem_print(const leat_problem_row *row)
{
    const time_t seconds = (time_t)(row->since_ms / 1000);
    char headline[1024], since[32] = "?";
    struct tm t;

    if (gmtime_r(&seconds, &t) != NULL)
        strftime(since, sizeof since, "%Y-%m-%dT%H:%M:%SZ", &t);
    print("  %s%s, since %s; %s\n", problem_is_warning(row) ? "warning: " : "",
          problem_headline(row, headline, sizeof headline), since, row->advice);
}

void problems_print(const struct survey *s)
{
    for (size_t at = 0; at < s->problem_count; at++)
        problem_print(&s->problems[at]);
    if (s->unlisted > 0)
        print("  and %" PRIu64 " more problems\n", s->unlisted);
}

int run_cluster_check(struct invocation *i)
{
    struct survey s;
    int code = survey_take(&s, i);

    if (code != EXIT_DONE)
        return s.failure == STATUS_NOT_READY ? EXIT_UNREACHABLE : code;
    code = !survey_is_healthy(&s) ? EXIT_UNMET
           : s.problem_count > 0  ? EXIT_WARNING
                                  : EXIT_DONE;
    if (i->output->format != OUTPUT_TEXT) {
        problems_print_table(i->output, &s);
    } else if (!i->output->quiet) {
        survey_print_verdict(&s);
        problems_print(&s);
    }
    survey_release(&s);
    return code;
}
