/* SPDX-License-Identifier: Apache-2.0
 *
 * leat partition: where partitions are, who leads them, and where they should be. */
#include "tools/leat/cmd/placement/partition.h"

#include "tools/leat/cli/change.h"
#include "tools/leat/output/output.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REPLICAS_MAX = 32 };

static int describe(struct invocation *i, leat_reply **reply)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_topics_describe(client, NULL, 0, true, false, reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

static bool is_wanted(struct invocation *i, const leat_partition_row *row)
{
    bool leaderless = flag_given(i, "leaderless");
    bool lagging = flag_given(i, "under-replicated");
    bool refusing = flag_given(i, "under-min-isr");

    if (!leaderless && !lagging && !refusing)
        return true;
    return (leaderless && row->leader < 0) ||
           (lagging && row->in_sync_count < row->replica_count - row->adding_count) ||
           (refusing && (int32_t)row->in_sync_count < row->min_in_sync);
}

int run_partition_list(struct invocation *i)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},    {"partition", COLUMN_NUMBER},
        {"leader", COLUMN_NUMBER}, {"epoch", COLUMN_FINE},
        {"replicas", COLUMN_LIST}, {"in_sync", COLUMN_LIST},
        {"eligible", COLUMN_LIST}, {"min_in_sync", COLUMN_FINE},
    };
    const leat_partition_row *row;
    leat_reply *reply;
    struct table *t;
    int code = describe(i, &reply);

    if (code != EXIT_DONE)
        return code;
    t = table_new(i->output, columns, 8);
    for (size_t at = 0; (row = leat_reply_partition(reply, at)) != NULL; at++) {
        if (row->code != LEAT_OK || !is_wanted(i, row))
            continue;
        table_text(t, row->topic);
        table_number(t, row->partition);
        table_number(t, row->leader);
        table_number(t, row->leader_epoch);
        table_list(t, row->replicas, row->replica_count);
        table_list(t, row->in_sync, row->in_sync_count);
        table_list(t, row->eligible, row->eligible_count);
        table_number(t, row->min_in_sync);
    }
    table_print(t, "no partition matches");
    leat_reply_free(reply);
    return EXIT_DONE;
}

bool parse_partition(struct invocation *i, const char *text, char *topic,
                     int32_t *partition)
{
    const char *slash = strrchr(text, '/');
    size_t len = slash ? (size_t)(slash - text) : 0;
    char *end = NULL;
    long number = slash ? strtol(slash + 1, &end, 10) : -1;

    if (slash == NULL || len == 0 || len >= PARTITION_TOPIC_BYTES || end == slash + 1 ||
        *end != '\0' || number < 0 || number > INT32_MAX) {
        fail(i->output, EXIT_USAGE, "'%s': write TOPIC/PARTITION, as in orders/3", text);
        return false;
    }
    memcpy(topic, text, len);
    topic[len] = '\0';
    *partition = (int32_t)number;
    return true;
}

static bool parse_replicas(struct invocation *i, int32_t *out, size_t *count)
{
    const char *text = flag_text(i, "to", NULL);

    *count = 0;
    while (text != NULL && *text != '\0' && *count < REPLICAS_MAX) {
        char *end;
        long id = strtol(text, &end, 10);

        if (end == text || id < 0 || id > INT32_MAX || (*end != ',' && *end != '\0'))
            break;
        out[(*count)++] = (int32_t)id;
        text = *end == ',' ? end + 1 : end;
    }
    if (*count > 0 && *text == '\0')
        return true;
    fail(i->output, EXIT_USAGE, "--to needs node ids, as in --to 1,2,3");
    return false;
}

/* Each partition's outcome; EXIT_REFUSED if any was refused. */
static int tell(struct invocation *i, leat_reply *reply, const char *result,
                const char *sentence)
{
    const leat_outcome_row *row;
    int code = EXIT_DONE;

    for (size_t at = 0; (row = leat_reply_outcome(reply, at)) != NULL; at++) {
        char name[PARTITION_TOPIC_BYTES + 16];

        snprintf(name, sizeof name, "%s/%d", row->topic, row->partition);
        if (row->code != LEAT_OK)
            code = fail(i->output, EXIT_REFUSED, "%s: %s", name,
                        row->text[0] ? row->text : leat_code_text(row->code));
        else
            done(i->output, result, name, "%s %s (leader %d)", sentence, name,
                 row->leader);
    }
    if (leat_reply_len(reply) == 0)
        say(i->output, "nothing to do");
    leat_reply_free(reply);
    return code;
}

static int move(struct invocation *i, const leat_move *moves, size_t count,
                const char *result, const char *sentence)
{
    leat_client *client = session_client(i->session);
    bool dry = change_is_dry_run(i);
    int code = EXIT_DONE;
    size_t sent = 0;

    if (client == NULL)
        return EXIT_REFUSED;
    do {
        const size_t part =
            count - sent < MOVES_PER_REQUEST ? count - sent : MOVES_PER_REQUEST;
        leat_reply *reply;
        leat_error error;

        if (leat_partitions_move(client, moves + sent, part, dry, &reply,
                                 session_timeout_ms(i->session), &error) != LEAT_OK)
            return fail_error(i->output, &error);
        if (tell(i, reply, dry ? "valid" : result, dry ? "could be done:" : sentence))
            code = EXIT_REFUSED;
        sent += part;
    } while (sent < count);
    return code;
}

/* Once a move in progress is done. 0 if it is not known; the move then reports why. */
static size_t partition_count_replicas(struct invocation *i, const leat_move *m)
{
    const leat_partition_row *row;
    leat_reply *reply;
    size_t count = 0;

    if (leat_topics_describe(session_client(i->session), &m->topic, 1, true, false,
                             &reply, session_timeout_ms(i->session), NULL) != LEAT_OK)
        return 0;
    for (size_t at = 0; (row = leat_reply_partition(reply, at)) != NULL; at++)
        if (row->code == LEAT_OK && row->partition == m->partition)
            count = row->replica_count - row->removing_count;
    leat_reply_free(reply);
    return count;
}

#define FEWER_REPLICAS "reduce the replicas of %s from %zu to %zu"

/* Scripts move partitions without -y, so they only get a warning. */
static int partition_confirm_move(struct invocation *i, const leat_move *m)
{
    const size_t before = partition_count_replicas(i, m);
    bool go;

    if (m->replica_count >= before)
        return EXIT_DONE;
    if (change_can_ask() && !change_is_dry_run(i))
        return change_confirm(i, &go, FEWER_REPLICAS, i->arguments[0], before,
                              m->replica_count);
    print_error(
        "leat: warning: --to names all replicas, so this move will " FEWER_REPLICAS,
        i->arguments[0], before, m->replica_count);
    return EXIT_DONE;
}

int run_partition_move(struct invocation *i)
{
    int32_t replicas[REPLICAS_MAX];
    char topic[PARTITION_TOPIC_BYTES];
    leat_move m = {.topic = topic, .replicas = replicas};
    int code;

    if (!parse_partition(i, i->arguments[0], topic, &m.partition) ||
        !parse_replicas(i, replicas, &m.replica_count))
        return EXIT_USAGE;
    if (flag_given(i, "rate") &&
        (!parse_bytes(flag_text(i, "rate", ""), &m.rate) || m.rate < 1))
        return fail(i->output, EXIT_USAGE,
                    "--rate needs bytes per second, as in --rate 50MiB");
    code =
        session_client(i->session) != NULL ? partition_confirm_move(i, &m) : EXIT_REFUSED;
    return code == EXIT_DONE ? move(i, &m, 1, "moving", "moving") : code;
}

int partition_cancel_all(struct invocation *i)
{
    const leat_partition_row *row;
    leat_reply *reply;
    leat_move *moves;
    size_t count = 0;
    int code = describe(i, &reply);

    if (code != EXIT_DONE)
        return code;
    moves = calloc(leat_reply_len(reply) + 1, sizeof *moves);
    for (size_t at = 0; moves && (row = leat_reply_partition(reply, at)) != NULL; at++)
        if (partition_is_moving(row))
            moves[count++] =
                (leat_move){.topic = row->topic, .partition = row->partition};
    code = moves ? move(i, moves, count, "cancelled", "cancelled the move of")
                 : fail(i->output, EXIT_REFUSED, "no memory");
    free(moves);
    leat_reply_free(reply);
    return code;
}

int run_partition_cancel(struct invocation *i)
{
    char topic[PARTITION_TOPIC_BYTES];
    leat_move m = {.topic = topic};

    if (flag_given(i, "all"))
        return partition_cancel_all(i);
    if (i->argument_count == 0)
        return fail(i->output, EXIT_USAGE, "name TOPIC/PARTITION, or --all");
    if (!parse_partition(i, i->arguments[0], topic, &m.partition))
        return EXIT_USAGE;
    return move(i, &m, 1, "cancelled", "cancelled the move of");
}

#define UNCLEAN_PLAN \
    "elect any running replica: records that only the others have are permanently lost"

/* The request has no validate-only form, so only the partition's existence is checked. */
static int elect_print_plan(struct invocation *i, const leat_offset *one, bool unclean)
{
    const leat_partition_row *row;
    bool exists = one->topic == NULL;
    leat_reply *reply;
    const int code = describe(i, &reply);

    if (code != EXIT_DONE)
        return code;
    for (size_t at = 0; !exists && (row = leat_reply_partition(reply, at)) != NULL; at++)
        exists = row->partition == one->partition && strcmp(row->topic, one->topic) == 0;
    leat_reply_free(reply);
    if (!exists)
        return fail(i->output, EXIT_REFUSED, "%s: no such partition", i->arguments[0]);
    if (unclean)
        change_stops_at_plan(i, UNCLEAN_PLAN);
    else
        change_stops_at_plan(i, "elect the preferred leader of %s",
                             one->topic != NULL ? i->arguments[0] : "every partition");
    return EXIT_DONE;
}

int run_partition_elect(struct invocation *i)
{
    bool unclean = flag_given(i, "unclean"), go = true;
    leat_client *client;
    leat_offset one = {0};
    char topic[PARTITION_TOPIC_BYTES];
    leat_reply *reply;
    leat_error error;

    if (i->argument_count > 0) {
        if (!parse_partition(i, i->arguments[0], topic, &one.partition))
            return EXIT_USAGE;
        one.topic = topic;
    }
    if (change_is_dry_run(i))
        return elect_print_plan(i, &one, unclean);
    if (unclean) {
        int code = change_confirm(i, &go, UNCLEAN_PLAN);

        if (!go)
            return code;
    }
    client = session_client(i->session);
    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_leaders_elect(client, unclean, i->argument_count > 0 ? &one : NULL,
                           i->argument_count > 0, &reply, session_timeout_ms(i->session),
                           &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return tell(i, reply, "elected", "elected a leader for");
}
