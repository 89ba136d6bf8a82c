/* SPDX-License-Identifier: Apache-2.0
 *
 * leat top: a live screen on a terminal, and snapshots anywhere else. */
#include "tools/leat/cli/units.h"
#include "tools/leat/cli/watch.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cmd/top/top_feed.h"
#include "tools/leat/cmd/top/top_view.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/output/terminal.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { INTERVAL_MIN_MS = 100, INTERVAL_MAX_MS = 3600000, LATE_MS = 2000, TICK_MS = 500 };

/* Static because watch() passes no argument. */
static struct {
    struct top_view view;
    int interval_ms;
    struct overview *last; /* of snapshots */
} top;

/* ---- the live screen ---- */

static const char *top_alert(const struct top_feed_state *s, char out[static 400])
{
    char age[32];

    if (s->failure == NULL && s->busy_ms < LATE_MS)
        return NULL;
    if (s->age_ms < 60000)
        snprintf(age, sizeof age, "%ds", (int)(s->age_ms / 1000));
    else
        duration_text(s->age_ms, age);
    snprintf(out, 400, "no update for %s, still trying: %s", age,
             s->failure != NULL ? s->failure : "a broker does not answer");
    return out;
}

static void top_paint(struct invocation *i, struct top_feed *feed)
{
    const char *no_color = getenv("NO_COLOR");
    const time_t now = time(NULL);
    char clock[16] = "", alert[400], *text = NULL;
    struct top_frame frame = {.columns = screen_columns(),
                              .rows = terminal_rows(),
                              .has_color = no_color == NULL || no_color[0] == '\0',
                              .has_unicode = terminal_has_unicode(),
                              .brokers = session_brokers(i->session),
                              .clock = clock};
    struct top_feed_state state;
    struct tm local;
    size_t size = 0;
    FILE *to = open_memstream(&text, &size);

    if (localtime_r(&now, &local) != NULL)
        strftime(clock, sizeof clock, "%H:%M:%S", &local);
    state = top_feed_lock(feed);
    frame.overview = state.overview;
    frame.alert = top_alert(&state, alert);
    if (to != NULL)
        top_draw(to, &top.view, &frame);
    top_feed_unlock(feed);
    if (to != NULL && fclose(to) == 0)
        terminal_paint(text);
    free(text);
}

static int top_run_live(struct invocation *i)
{
    struct top_feed *feed = top_feed_start(i, top.interval_ms);
    int code = EXIT_DONE;

    if (feed == NULL)
        return EXIT_REFUSED;
    if (terminal_open()) {
        do
            top_paint(i, feed);
        while (top_view_press(&top.view, terminal_read_key(top_feed_fd(feed), TICK_MS)));
        terminal_close();
    } else {
        code = fail(i->output, EXIT_REFUSED, "cannot use the terminal: %s; try --once",
                    strerror(errno));
    }
    if (!top_feed_stop(feed))
        _exit(code);
    return code;
}

/* ---- snapshots ---- */

static int top_read_next(struct invocation *i, leat_client *client)
{
    struct overview *o = overview_read(client, top.last, session_timeout_ms(i->session));
    const int code =
        overview_is_empty(o) ? fail_error(i->output, &o->health_error) : EXIT_DONE;

    overview_free(code == EXIT_DONE ? top.last : o);
    if (code == EXIT_DONE)
        top.last = o;
    return code;
}

/* Rates need two readings. Between its looks, watch() has paused for a second. */
static int top_look(struct invocation *i, bool *over)
{
    leat_client *client = session_client(i->session);
    const int pause_ms = top.last == NULL ? top.interval_ms : top.interval_ms - 1000;
    int code = EXIT_DONE;

    *over = client == NULL;
    if (client == NULL)
        return EXIT_REFUSED;
    if (top.last == NULL)
        code = top_read_next(i, client);
    if (code != EXIT_DONE)
        return code;
    if (pause_ms > 0 && !session_interrupted())
        poll(NULL, 0, pause_ms);
    if (session_interrupted())
        return EXIT_INTERRUPTED;
    code = top_read_next(i, client);
    if (code == EXIT_DONE)
        top_print(i->output, &top.view, top.last);
    return code;
}

/* ---- the command line ---- */

static bool top_parse_section(const char *name)
{
    for (enum top_section section = 0; section < SECTION_COUNT; section++)
        if (strcmp(name, top_section_names[section]) == 0) {
            top.view.section = section;
            return true;
        }
    return false;
}

/* Applies to every part that has the column. */
static bool top_parse_sort(const char *name)
{
    bool is_known = false;

    for (enum overview_part part = 0; part < PART_COUNT; part++)
        for (size_t n = 0; top_columns[part][n].name != NULL; n++)
            if (strcasecmp(name, n == 0 ? "name" : top_columns[part][n].name) == 0) {
                top.view.sort_column[part] = n;
                is_known = is_known || top.view.section == SECTION_ALL ||
                           top.view.section == (enum top_section)part;
            }
    return is_known;
}

static int top_parse(struct invocation *i)
{
    const char *interval = flag_text(i, "interval", "1s");
    const char *filter = flag_text(i, "filter", ""), *sort = flag_text(i, "sort", NULL);
    int64_t interval_ms;

    top_view_init(&top.view);
    if (i->argument_count > 0 && !top_parse_section(i->arguments[0]))
        return fail(i->output, EXIT_USAGE,
                    "section '%s': choose brokers, topics, groups or problems",
                    i->arguments[0]);
    if (sort != NULL && !top_parse_sort(sort))
        return fail(i->output, EXIT_USAGE,
                    "--sort '%s': write name, or the heading of a column that is shown, "
                    "such as size or lag",
                    sort);
    if (!parse_duration(interval, &interval_ms) || interval_ms < INTERVAL_MIN_MS ||
        interval_ms > INTERVAL_MAX_MS)
        return fail(i->output, EXIT_USAGE,
                    "--interval '%s': write a duration from 100ms to 1h, such as 5s",
                    interval);
    if (strlen(filter) > TOP_FILTER_MAX)
        return fail(i->output, EXIT_USAGE, "--filter is longer than %d bytes",
                    TOP_FILTER_MAX);
    if (flag_given(i, "once") && flag_given(i, "watch"))
        return fail(i->output, EXIT_USAGE, "choose either --once or --watch");
    snprintf(top.view.filter, sizeof top.view.filter, "%s", filter);
    top.interval_ms = (int)interval_ms;
    return EXIT_DONE;
}

int run_top(struct invocation *i)
{
    int code = top_parse(i);

    if (code != EXIT_DONE)
        return code;
    if (i->output->format == OUTPUT_TEXT && !flag_given(i, "once") &&
        terminal_is_interactive())
        return top_run_live(i);
    code = watch(i, top_look);
    overview_free(top.last);
    return code;
}
