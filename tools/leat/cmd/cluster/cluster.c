/* SPDX-License-Identifier: Apache-2.0
 *
 * leat cluster and leat config: the brokers and their settings. */
#include "tools/leat/cli/change.h"
#include "tools/leat/output/output.h"
#include "proto/rpc/optional_id.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cmd/topic/settings.h"
#include "tools/leat/cmd/cluster/survey.h"
#include "tools/leat/cli/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { WAIT_ASK_MS = 2000, WAIT_ASK_LEAST_MS = 500, WAIT_PAUSE_NS = 200 * 1000 * 1000 };
enum { VOTER_SWAP_MS = 10000 };

/* Not healthy, but no wait is held up by it: scripts wait for clusters with one voter,
 * and only an operator adds voters. */
static const char single_voter_kind[] = "voter_single";

void survey_print_verdict(const struct survey *s)
{
    char counts[SURVEY_VERDICT_MAX];

    print("%s: %s\n", survey_state(s), survey_counts(s, counts));
}

/* A controller of 0.8.0 or older sends counts, but lists no problems of the cluster. */
static void status_print_unlisted_causes(const struct survey *s)
{
    const leat_broker_row *row;

    for (size_t at = 0; at < s->problem_count; at++)
        if (s->problems[at].of_cluster)
            return;
    if (s->health.controller_id < 0)
        print("  no controller: a majority of the quorum's voters must be up and reach "
              "each other ('leat cluster quorum')\n");
    for (size_t at = 0; (row = leat_reply_broker_state(s->brokers, at)) != NULL; at++)
        if (strcmp(row->state, "fenced") == 0)
            print("  broker %d is fenced, as it sends no heartbeats: start it, or check "
                  "its network\n",
                  row->node_id);
    if (s->health.leaderless > 0 || s->health.under_replicated > 0)
        print("  stop no broker; see 'leat partition list --under-replicated'\n");
}

/* For people; programs get the columns of 'leat broker list'. */
static void status_print_brokers(const struct output *o, const leat_reply *brokers)
{
    static const struct column columns[] = {
        {"node", COLUMN_NUMBER},       {"address", COLUMN_TEXT},
        {"rack", COLUMN_TEXT},         {"state", COLUMN_TEXT},
        {"role", COLUMN_TEXT},         {"leaders", COLUMN_NUMBER},
        {"replicas", COLUMN_NUMBER},   {"out_of_sync", COLUMN_TROUBLE},
        {"unmovable", COLUMN_TROUBLE}, {"offline", COLUMN_TROUBLE},
        {"version", COLUMN_FINE_TEXT},
    };
    struct table *t = table_new(o, columns, sizeof columns / sizeof *columns);
    const leat_broker_row *row;

    for (size_t at = 0; (row = leat_reply_broker_state(brokers, at)) != NULL; at++) {
        char address[300], state[64];

        snprintf(address, sizeof address, "%s:%u", row->host, row->port);
        snprintf(state, sizeof state, "%s%s", row->state,
                 row->draining ? ", draining" : "");
        table_number(t, row->node_id);
        table_text(t, address);
        table_text(t, row->rack);
        table_text(t, state);
        table_text(t, row->controller ? "controller" : row->voter ? "voter" : NULL);
        table_number(t, (int64_t)row->leaders);
        table_number(t, (int64_t)row->replicas);
        table_number(t, (int64_t)row->out_of_sync);
        table_number(t, row->draining ? (int64_t)row->homeless : 0);
        table_number(t, (int64_t)row->faulty);
        table_text(t, row->version);
    }
    table_print_compact(t, "no broker is known yet");
}

static int look_at_status(struct invocation *i, bool *over)
{
    struct survey s;
    int code = survey_take(&s, i);

    if (code != EXIT_DONE)
        return code;
    if (i->output->format != OUTPUT_TEXT) {
        brokers_print(i->output, s.brokers, -1);
    } else {
        status_print_brokers(i->output, s.brokers);
        if (leat_reply_len(s.brokers) > 0)
            levels_print(i);
        survey_print_verdict(&s);
        status_print_unlisted_causes(&s);
        problems_print(&s);
        if (s.health.moving > 0)
            print("  %" PRIu64 " %s being moved ('leat partition moves')\n",
                  s.health.moving,
                  plural(s.health.moving, "partition is", "partitions are"));
        strangers_tell(i);
    }
    *over =
        flag_given(i, "exit-when") && survey_is_healthy_but_for(&s, single_voter_kind);
    code = survey_is_serving(&s) ? EXIT_DONE : EXIT_UNMET;
    survey_release(&s);
    return code;
}

int run_cluster_status(struct invocation *i)
{
    const char *when = flag_text(i, "exit-when", "healthy");

    if (strcmp(when, "healthy") != 0)
        return fail(i->output, EXIT_USAGE, "--exit-when supports only healthy");
    if (flag_given(i, "exit-when") && !flag_given(i, "watch"))
        return fail(i->output, EXIT_USAGE, "--exit-when needs --watch");
    return flag_given(i, "exit-when") ? watch_until_over(i, look_at_status)
                                      : watch(i, look_at_status);
}

/* ---- waiting for it ------------------------------------------------------------------
 */

/* Waiting brings back neither lost records nor this client's route to a broker, and a
 * rolling restart must be able to go on in spite of both. Two voters become three again
 * within moments after a disk was replaced; otherwise only an operator adds one. */
static bool wait_is_blocked_by(const leat_problem_row *row, int64_t waited_ms)
{
    if (strcmp(row->kind, "voter_missing") == 0)
        return waited_ms < VOTER_SWAP_MS;
    return !problem_is_warning(row) && strcmp(row->kind, "records_missing") != 0 &&
           strcmp(row->kind, "address_unreachable") != 0 &&
           strcmp(row->kind, single_voter_kind) != 0;
}

static void wait_mention_single_voter(const struct survey *s, char *why, size_t size)
{
    const size_t len = strlen(why);

    for (size_t at = 0; at < s->problem_count; at++)
        if (strcmp(s->problems[at].kind, single_voter_kind) == 0)
            snprintf(why + len, size - len, "; but %s; %s", s->problems[at].text,
                     s->problems[at].advice);
}

/* Appends the first problem that blocks the wait to `why`. */
static bool wait_find_problem(const struct survey *s, int64_t waited_ms, char *why,
                              size_t size)
{
    const size_t len = strlen(why);
    char headline[1024];

    for (size_t at = 0; at < s->problem_count; at++)
        if (wait_is_blocked_by(&s->problems[at], waited_ms)) {
            snprintf(why + len, size - len, "; %s; %s",
                     problem_headline(&s->problems[at], headline, sizeof headline),
                     s->problems[at].advice);
            return true;
        }
    return false;
}

/* A broker that has just died stays active for a session. So each must have answered us,
 * or sent a heartbeat within the `waited_ms` of this command. */
static bool wait_find_silent_broker(const struct survey *s, int64_t waited_ms, char *why,
                                    size_t size)
{
    const size_t len = strlen(why);
    const leat_broker_row *row;

    for (size_t at = 0; (row = leat_reply_broker_state(s->brokers, at)) != NULL; at++)
        if (strcmp(row->state, "active") == 0 && !row->controller &&
            !survey_has_reached(s, row->node_id) &&
            (row->silent_ms < 0 || row->silent_ms >= waited_ms)) {
            snprintf(why + len, size - len, "; broker %d does not answer", row->node_id);
            return true;
        }
    return false;
}

/* Longer than an election: the broker that is asked may be cut off from the others. */
enum { WAIT_ASK_OTHERS_MS = 3000 };

static bool is_met(struct invocation *i, int64_t wanted, int64_t waited_ms,
                   int patience_ms, char *why, size_t size)
{
    leat_client *client = session_client(i->session);
    const leat_broker_row *row;
    leat_error error;
    struct survey s;
    int64_t active = 0;
    bool is_ready;

    if (client == NULL || survey_open(&s, client, patience_ms, &error) != LEAT_OK) {
        /* A last short look that ran out of time says less than the one before it. */
        if (client == NULL || error.code != LEAT_E_TIMED_OUT || why[0] == '\0')
            snprintf(why, size, "%s", client ? error.text : "no broker can be reached");
        return false;
    }
    if (s.health.controller_id < 0 && waited_ms >= WAIT_ASK_OTHERS_MS)
        survey_probe_brokers(&s, i->session, patience_ms);
    for (size_t at = 0; (row = leat_reply_broker_state(s.brokers, at)) != NULL; at++)
        active += strcmp(row->state, "active") == 0;
    snprintf(why, size,
             "%" PRId64 " %s active, %" PRIu64 " %s without a leader, %" PRIu64
             " under-replicated",
             active, plural((uint64_t)active, "broker is", "brokers are"),
             s.health.leaderless, plural(s.health.leaderless, "partition", "partitions"),
             s.health.under_replicated);
    is_ready = active >= wanted && s.health.controller_id >= 0;
    if (flag_given(i, "healthy"))
        is_ready = !wait_find_problem(&s, waited_ms, why, size) && is_ready &&
                   s.health.leaderless == 0 && s.health.under_replicated == 0;
    if (flag_given(i, "healthy") && is_ready) {
        if (s.probe_count == 0)
            survey_probe_brokers(&s, i->session, patience_ms);
        is_ready = !wait_find_problem(&s, waited_ms, why, size) &&
                   !wait_find_silent_broker(&s, waited_ms, why, size);
        wait_mention_single_voter(&s, why, size);
    }
    survey_release(&s);
    return is_ready;
}

int run_cluster_wait(struct invocation *i)
{
    const struct timespec pause = {.tv_nsec = WAIT_PAUSE_NS};
    const int64_t began_ms = monotonic_ms();
    int64_t end_ms = began_ms + session_timeout_ms(i->session), wanted, left_ms;
    char why[1400] = "";

    if (!flag_number(i, "count", 1, 1, 10000, &wanted))
        return EXIT_USAGE;
    while ((left_ms = end_ms - monotonic_ms()) > 0 && !session_interrupted()) {
        int patience_ms = left_ms > WAIT_ASK_MS         ? WAIT_ASK_MS
                          : left_ms < WAIT_ASK_LEAST_MS ? WAIT_ASK_LEAST_MS
                                                        : (int)left_ms;

        if (is_met(i, wanted, monotonic_ms() - began_ms, patience_ms, why, sizeof why)) {
            done(i->output, "met", "cluster", "%s", why);
            return EXIT_DONE;
        }
        nanosleep(&pause, NULL);
    }
    return fail(i->output, session_interrupted() ? EXIT_INTERRUPTED : EXIT_UNMET,
                "not yet: %s", why);
}

/* ---- the quorum ----------------------------------------------------------------------
 */

void quorum_print(const struct output *o, const leat_reply *reply)
{
    static const struct column columns[] = {
        {"node", COLUMN_NUMBER},         {"address", COLUMN_TEXT},
        {"voter", COLUMN_BOOL},          {"leader", COLUMN_BOOL},
        {"epoch", COLUMN_FINE},          {"log_end", COLUMN_FINE},
        {"lag", COLUMN_NUMBER},          {"silent", COLUMN_MS},
        {"directory", COLUMN_FINE_TEXT},
    };
    const leat_quorum_row *row;
    struct table *t = table_new(o, columns, 9);

    for (size_t at = 0; (row = leat_reply_quorum(reply, at)) != NULL; at++) {
        char address[300];

        snprintf(address, sizeof address, "%s:%u", row->host, row->port);
        table_number(t, row->node_id);
        table_text(t, address);
        table_number(t, row->voter);
        table_number(t, row->leader);
        table_number(t, row->epoch);
        if (row->log_end < 0)
            table_absent(t);
        else
            table_number(t, row->log_end);
        if (row->lag < 0)
            table_absent(t);
        else
            table_number(t, row->lag);
        if (row->silent_ms < 0)
            table_absent(t);
        else
            table_number(t, row->silent_ms);
        table_text(t, row->directory_id);
    }
    table_print(t, "the metadata quorum has no voters");
}

static int print_quorum(struct invocation *i, leat_client *client)
{
    leat_reply *reply;
    leat_error error;

    if (leat_quorum_describe(client, &reply, session_timeout_ms(i->session), &error) !=
        LEAT_OK)
        return fail_error(i->output, &error);
    quorum_print(i->output, reply);
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* The request has no validate-only form, so only the membership is checked. */
static int quorum_print_plan(struct invocation *i, leat_client *client, int64_t add,
                             int64_t remove)
{
    const bool adds = add >= 0;
    const int64_t node = adds ? add : remove;
    const leat_quorum_row *row;
    bool is_voter = false, is_observer = false;
    size_t voters = 0;
    leat_reply *reply;
    leat_error error;

    if (adds && remove >= 0)
        return fail(i->output, EXIT_USAGE, "give either --add or --remove");
    if (leat_quorum_describe(client, &reply, session_timeout_ms(i->session), &error) !=
        LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t at = 0; (row = leat_reply_quorum(reply, at)) != NULL; at++) {
        voters += row->voter;
        is_voter |= row->node_id == node && row->voter;
        is_observer |= row->node_id == node && !row->voter;
    }
    leat_reply_free(reply);
    if (adds && (is_voter || !is_observer))
        return fail(i->output, EXIT_REFUSED, "broker %" PRId64 " is %s", node,
                    is_voter ? "a voter already" : "not connected to the controller");
    if (!adds && (!is_voter || voters == 1))
        return fail(i->output, EXIT_REFUSED, "broker %" PRId64 " is %s", node,
                    is_voter ? "the last voter" : "not a voter");
    change_stops_at_plan(i, "%s voter %" PRId64 ", for a quorum of %zu",
                         adds ? "add" : "remove", node, adds ? voters + 1 : voters - 1);
    return EXIT_DONE;
}

int run_cluster_quorum(struct invocation *i)
{
    leat_client *client;
    int64_t add, remove;
    leat_error error;

    if (!flag_number(i, "add", -1, 0, INT32_MAX, &add) ||
        !flag_number(i, "remove", -1, 0, INT32_MAX, &remove))
        return EXIT_USAGE;
    client = session_client(i->session);
    if (client == NULL)
        return EXIT_REFUSED;
    if (add < 0 && remove < 0)
        return print_quorum(i, client);
    if (change_is_dry_run(i))
        return quorum_print_plan(i, client, add, remove);
    if (leat_quorum_alter(client, optional_id_encode((int32_t)add),
                          optional_id_encode((int32_t)remove),
                          session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    done(i->output, "changed", "quorum", "broker %" PRId64 " is %s",
         add >= 0 ? add : remove, add >= 0 ? "a voter now" : "no longer a voter");
    return EXIT_DONE;
}

/* ---- settings ------------------------------------------------------------------------
 */

static int describe_broker(struct invocation *i, leat_reply **reply)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_config_describe(client, LEAT_BROKER, "", reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

int run_config_list(struct invocation *i)
{
    leat_reply *reply;
    int code = describe_broker(i, &reply);

    if (code != EXIT_DONE)
        return code;
    settings_print(i->output, reply, i->argument_count > 0 ? i->arguments[0] : NULL,
                   flag_given(i, "changed"));
    leat_reply_free(reply);
    return EXIT_DONE;
}

int run_config_get(struct invocation *i)
{
    leat_reply *reply;
    int code = describe_broker(i, &reply);

    if (code != EXIT_DONE)
        return code;
    /* config set --all takes what topics follow, too. */
    if (!settings_has(reply, i->arguments[0])) {
        leat_reply_free(reply);
        return run_topic_options(i);
    }
    code = settings_print_one(i->output, reply, i->arguments[0]);
    leat_reply_free(reply);
    return code;
}

static int alter(struct invocation *i, const struct settings *settings)
{
    leat_client *client = session_client(i->session);
    bool dry = change_is_dry_run(i);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if ((flag_given(i, "all") ? leat_config_alter_all : leat_config_alter)(
            client, settings->list, settings->count, dry, session_timeout_ms(i->session),
            &error) != LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t n = 0; n < settings->count; n++)
        done(i->output, dry ? "valid" : "changed", settings->list[n].key, "%s%s%s%s",
             dry ? "would set " : "", settings->list[n].key,
             settings->list[n].value ? " = " : " is reset",
             settings->list[n].value ? settings->list[n].value : "");
    return EXIT_DONE;
}

int run_config_set(struct invocation *i)
{
    struct settings settings;
    int code = EXIT_DONE;

    settings_init(&settings);
    for (unsigned n = 0; n < i->argument_count; n++)
        if (!settings_add(&settings, i->arguments[n]))
            code = fail(i->output, EXIT_USAGE, "'%s': write key=value", i->arguments[n]);
    if (code == EXIT_DONE)
        code = alter(i, &settings);
    settings_release(&settings);
    return code;
}

int run_config_unset(struct invocation *i)
{
    struct settings settings;
    int code;

    settings_init(&settings);
    for (unsigned n = 0; n < i->argument_count; n++)
        settings_add_unset(&settings, i->arguments[n]);
    code = alter(i, &settings);
    settings_release(&settings);
    return code;
}
