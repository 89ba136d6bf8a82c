/* SPDX-License-Identifier: Apache-2.0
 *
 * leat broker: who is in the cluster, and who shall leave it. */
#include "tools/leat/cli/change.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int describe(struct invocation *i, leat_reply **reply)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_brokers_describe(client, reply, NULL, session_timeout_ms(i->session),
                              &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

void brokers_print(const struct output *o, const leat_reply *reply, int32_t only)
{
    static const struct column columns[] = {
        {"node", COLUMN_NUMBER},       {"address", COLUMN_TEXT},
        {"rack", COLUMN_TEXT},         {"state", COLUMN_TEXT},
        {"draining", COLUMN_BOOL},     {"voter", COLUMN_BOOL},
        {"controller", COLUMN_BOOL},   {"leaders", COLUMN_NUMBER},
        {"replicas", COLUMN_NUMBER},   {"out_of_sync", COLUMN_TROUBLE},
        {"version", COLUMN_FINE_TEXT}, {"homeless", COLUMN_TROUBLE},
        {"faulty", COLUMN_TROUBLE},
    };
    struct table *t = table_new(o, columns, 13);
    const leat_broker_row *row;

    for (size_t at = 0; (row = leat_reply_broker_state(reply, at)) != NULL; at++) {
        char address[300];

        if (only >= 0 && row->node_id != only)
            continue;
        snprintf(address, sizeof address, "%s:%u", row->host, row->port);
        table_number(t, row->node_id);
        table_text(t, address);
        table_text(t, row->rack);
        table_text(t, row->state);
        table_number(t, row->draining);
        table_number(t, row->voter);
        table_number(t, row->controller);
        table_number(t, (int64_t)row->leaders);
        table_number(t, (int64_t)row->replicas);
        table_number(t, (int64_t)row->out_of_sync);
        table_text(t, row->version);
        if (row->draining)
            table_number(t, (int64_t)row->homeless);
        else
            table_absent(t);
        table_number(t, (int64_t)row->faulty);
    }
    table_print(t, "no broker is known yet");
}

static bool parse_node(struct invocation *i, int32_t *node)
{
    char *end;
    long id = strtol(i->arguments[0], &end, 10);

    if (end != i->arguments[0] && *end == '\0' && id >= 0 && id <= INT32_MAX) {
        *node = (int32_t)id;
        return true;
    }
    fail(i->output, EXIT_USAGE, "'%s' is not a broker id: 'leat broker list' shows them",
         i->arguments[0]);
    return false;
}

int run_broker_list(struct invocation *i)
{
    leat_reply *reply;
    int code = describe(i, &reply);

    if (code != EXIT_DONE)
        return code;
    brokers_print(i->output, reply, -1);
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* NULL, having said so, if there is none. */
static const leat_broker_row *find(struct invocation *i, const leat_reply *reply,
                                   int32_t node)
{
    const leat_broker_row *row;

    for (size_t at = 0; (row = leat_reply_broker_state(reply, at)) != NULL; at++)
        if (row->node_id == node)
            return row;
    fail(i->output, EXIT_NOT_FOUND, "no broker %d has registered", node);
    return NULL;
}

int run_broker_describe(struct invocation *i)
{
    leat_reply *reply;
    int32_t node;
    int code;

    if (!parse_node(i, &node))
        return EXIT_USAGE;
    code = describe(i, &reply);
    if (code != EXIT_DONE)
        return code;
    if (find(i, reply, node) != NULL)
        brokers_print(i->output, reply, node);
    else
        code = EXIT_NOT_FOUND;
    leat_reply_free(reply);
    return code;
}

static int alter(struct invocation *i, int32_t node, enum leat_broker_action action)
{
    leat_client *client = session_client(i->session);
    uint64_t replicas, leaders;
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_broker_alter(client, node, action, change_is_dry_run(i), &replicas, &leaders,
                          session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

/* As `alter`, and say that it was done. */
static int alter_and_tell(struct invocation *i, int32_t node,
                          enum leat_broker_action action, const char *result)
{
    bool dry = change_is_dry_run(i);
    int code = alter(i, node, action);

    if (code == EXIT_DONE)
        done(i->output, dry ? "valid" : result, i->arguments[0], "%s%s broker %d",
             dry ? "would have " : "", result, node);
    return code;
}

/* ---- draining ------------------------------------------------------------------------
 */

/* A broker's partitions that have no leader. A drain does not move these. */
struct drain_leaderless {
    uint64_t count;
    uint64_t lost;     /* of those: every replica is on a fenced broker */
    char example[300]; /* a lost one, if there is any */
};

static bool drain_has_replica_up(const leat_reply *brokers, const leat_partition_row *p)
{
    const leat_broker_row *b;

    for (size_t at = 0; (b = leat_reply_broker_state(brokers, at)) != NULL; at++)
        for (size_t k = 0; k < p->replica_count; k++)
            if (p->replicas[k] == b->node_id && strcmp(b->state, "fenced") != 0)
                return true;
    return false;
}

static int drain_find_leaderless(struct invocation *i, const leat_reply *brokers,
                                 int32_t node, struct drain_leaderless *out)
{
    const leat_partition_row *p;
    leat_reply *reply;
    leat_error error;

    *out = (struct drain_leaderless){0};
    if (leat_topics_describe(session_client(i->session), NULL, 0, true, false, &reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t at = 0; (p = leat_reply_partition(reply, at)) != NULL; at++)
        for (size_t k = 0; p->leader < 0 && k < p->replica_count; k++) {
            if (p->replicas[k] != node)
                continue;
            if (out->lost == 0)
                snprintf(out->example, sizeof out->example, "%s/%d", p->topic,
                         p->partition);
            out->count++;
            out->lost += !drain_has_replica_up(brokers, p);
        }
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* A partition with a replica that is up may still get a leader by itself. */
static int drain_tell_leaderless(struct invocation *i, const leat_broker_row *row,
                                 const struct drain_leaderless *l, bool *over)
{
    if (l->lost == 0) {
        done(i->output, change_is_dry_run(i) ? "valid" : "draining", i->arguments[0],
             "broker %d holds %" PRIu64 " replicas; %" PRIu64
             " of them, such as %s, move only once they have a leader. If no broker with "
             "all records returns, 'leat partition elect %s --unclean' continues with "
             "the records that are left",
             row->node_id, row->replicas, l->count, l->example, l->example);
        return EXIT_DONE;
    }
    *over = l->lost == row->replicas;
    done(i->output, "stuck", i->arguments[0],
         "broker %d holds %" PRIu64 " replicas; %" PRIu64
         " of them, such as %s, cannot be copied because no replica is up. Start a "
         "broker that has one. To give up the records instead: 'leat partition move %s "
         "--to BROKER', then 'leat partition elect %s --unclean'",
         row->node_id, row->replicas, l->lost, l->example, l->example, l->example);
    return EXIT_UNMET;
}

static int tell_progress(struct invocation *i, const leat_reply *brokers,
                         const leat_broker_row *row, bool *over)
{
    bool dry = change_is_dry_run(i);
    struct drain_leaderless leaderless;
    int code;

    if (row->replicas == 0) {
        *over = true;
        done(i->output, "drained", i->arguments[0], "broker %d has no replicas any more",
             row->node_id);
        return EXIT_DONE;
    }
    code = drain_find_leaderless(i, brokers, row->node_id, &leaderless);
    if (code != EXIT_DONE)
        return code;
    if (leaderless.lost > 0 || (leaderless.count > 0 && row->homeless == 0))
        return drain_tell_leaderless(i, row, &leaderless, over);
    if (row->homeless == 0) {
        done(i->output, dry ? "valid" : "draining", i->arguments[0],
             "broker %d holds %" PRIu64 " replicas and leads %" PRIu64
             " of them; they %s",
             row->node_id, row->replicas, row->leaders,
             dry ? "would move away" : "move away ('leat partition moves')");
        return EXIT_DONE;
    }
    *over = row->homeless == row->replicas;
    done(i->output, "stuck", i->arguments[0],
         "broker %d holds %" PRIu64 " replicas, and %" PRIu64
         " of them cannot be moved: every other broker that is up and not being drained "
         "has a replica of the same partition. Add a broker, start those that are down, "
         "or 'leat broker undrain %d'",
         row->node_id, row->replicas, row->homeless, row->node_id);
    return EXIT_UNMET;
}

static int look_at_drain(struct invocation *i, bool *over)
{
    const leat_broker_row *row;
    leat_reply *reply;
    int32_t node = 0;
    int code = parse_node(i, &node) ? describe(i, &reply) : EXIT_USAGE;

    if (code != EXIT_DONE)
        return code;
    row = find(i, reply, node);
    *over = row == NULL;
    code = row ? tell_progress(i, reply, row, over) : EXIT_NOT_FOUND;
    leat_reply_free(reply);
    return code;
}

int run_broker_drain(struct invocation *i)
{
    bool over = false;
    int32_t node;
    int code;

    if (!parse_node(i, &node))
        return EXIT_USAGE;
    code = alter(i, node, LEAT_DRAIN);
    if (code != EXIT_DONE)
        return code;
    return change_is_dry_run(i) ? look_at_drain(i, &over)
                                : watch_until_over(i, look_at_drain);
}

int run_broker_undrain(struct invocation *i)
{
    int32_t node;

    return parse_node(i, &node) ? alter_and_tell(i, node, LEAT_UNDRAIN, "undrained")
                                : EXIT_USAGE;
}

/* ---- removal -------------------------------------------------------------------------
 */

/* What keeps the broker from being forgotten, and who has to do something about it; false
 * if nothing does. */
static bool tell_obstacle(const struct invocation *i, const leat_broker_row *row)
{
    if (row->replicas > 0 && row->draining)
        done(i->output, "waiting", i->arguments[0],
             "broker %d still holds %" PRIu64
             " replicas; 'leat broker drain %d' shows their progress",
             row->node_id, row->replicas, row->node_id);
    else if (row->replicas > 0)
        done(i->output, "waiting", i->arguments[0],
             "broker %d still holds %" PRIu64 " replicas: 'leat broker drain %d'",
             row->node_id, row->replicas, row->node_id);
    else if (row->voter)
        done(i->output, "waiting", i->arguments[0],
             "broker %d is a voter of the quorum: 'leat cluster quorum --remove %d'",
             row->node_id, row->node_id);
    else if (strcmp(row->state, "fenced") != 0)
        done(i->output, "waiting", i->arguments[0],
             "broker %d is %s: stop it, then wait for its session to expire",
             row->node_id, row->state);
    else
        return false;
    return true;
}

static int look_at_removal(struct invocation *i, bool *over)
{
    const leat_broker_row *row;
    leat_reply *reply;
    int32_t node = 0;
    int code = parse_node(i, &node) ? describe(i, &reply) : EXIT_USAGE;

    *over = code != EXIT_DONE;
    if (*over)
        return code;
    row = find(i, reply, node);
    if (row == NULL)
        code = EXIT_NOT_FOUND;
    *over = row == NULL || !tell_obstacle(i, row);
    leat_reply_free(reply);
    return *over && code == EXIT_DONE ? alter_and_tell(i, node, LEAT_REMOVE, "removed")
                                      : code;
}

/* With -n the controller says whether it would, so there is nothing to confirm. */
int run_broker_remove(struct invocation *i)
{
    bool go = change_is_dry_run(i);
    int32_t node;
    int code = EXIT_DONE;

    if (!parse_node(i, &node))
        return EXIT_USAGE;
    if (!go)
        code = change_confirm(
            i, &go, "remove broker %d, which must be down and have no replicas", node);
    if (!go)
        return code;
    return flag_given(i, "watch") && !change_is_dry_run(i)
               ? watch_until_over(i, look_at_removal)
               : alter_and_tell(i, node, LEAT_REMOVE, "removed");
}
