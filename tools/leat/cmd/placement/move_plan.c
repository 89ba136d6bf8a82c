/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/placement/move_plan.h"

#include "proto/base/memory.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/cli/watch.h"

#include <stdlib.h>
#include <string.h>

enum { DEFAULT_RATE = 50 << 20, LISTED_MAX = 20 };

static size_t count_id(const int32_t *ids, size_t count, int32_t id)
{
    size_t found = 0;

    for (size_t k = 0; k < count; k++)
        found += ids[k] == id;
    return found;
}

/* ---- reading ---- */

static int move_plan_compare_brokers(const void *a, const void *b)
{
    const leat_broker_row *x = *(const leat_broker_row *const *)a;
    const leat_broker_row *y = *(const leat_broker_row *const *)b;

    if (x->replicas != y->replicas)
        return x->replicas < y->replicas ? -1 : 1;
    return x->node_id < y->node_id ? -1 : 1;
}

static int move_plan_list_brokers(struct invocation *i, struct move_plan *plan)
{
    const leat_broker_row *row, *usable[BALANCE_BROKERS_MAX];

    for (size_t at = 0; (row = leat_reply_broker_state(plan->broker_rows, at)); at++) {
        if (row->draining || strcmp(row->state, "active") != 0)
            continue;
        if (plan->broker_count == BALANCE_BROKERS_MAX)
            return fail(i->output, EXIT_REFUSED, "plans are limited to %d brokers",
                        BALANCE_BROKERS_MAX);
        usable[plan->broker_count++] = row;
    }
    qsort((void *)usable, plan->broker_count, sizeof(const leat_broker_row *),
          move_plan_compare_brokers);
    for (size_t b = 0; b < plan->broker_count; b++)
        plan->brokers[b] = (struct balance_broker){usable[b]->node_id, usable[b]->rack};
    return EXIT_DONE;
}

static bool move_plan_is_valid_row(const leat_partition_row *row)
{
    for (size_t k = 1; k < row->replica_count; k++)
        if (count_id(row->replicas, k, row->replicas[k]) > 0)
            return false;
    return row->replica_count > 0 && row->replica_count <= BALANCE_REPLICAS_MAX;
}

static int move_plan_list_partitions(struct invocation *i, struct move_plan *plan)
{
    const size_t count = leat_reply_len(plan->partition_rows);

    plan->partitions = must_zalloc((count + 1) * sizeof *plan->partitions);
    plan->rows = (const leat_partition_row **)must_zalloc(
        (count + 1) * sizeof(const leat_partition_row *));
    for (; plan->count < count; plan->count++) {
        const leat_partition_row *row =
            leat_reply_partition(plan->partition_rows, plan->count);
        struct balance_partition *p = &plan->partitions[plan->count];

        if (row->partition < 0)
            return fail(i->output, exit_code_of(row->code), "topic %s: %s", row->topic,
                        leat_code_text(row->code));
        if (!move_plan_is_valid_row(row))
            return fail(i->output, EXIT_REFUSED,
                        "the broker sent an invalid list of replicas for %s/%d",
                        row->topic, row->partition);
        plan->rows[plan->count] = row;
        p->replicas = row->replicas;
        p->count = row->replica_count;
        for (size_t k = 0; k < p->count; k++)
            if (count_id(row->removing, row->removing_count, p->replicas[k]) == 0)
                p->target[p->target_count++] = p->replicas[k];
    }
    return EXIT_DONE;
}

int move_plan_read(struct invocation *i, struct move_plan *plan,
                   const char *const *topics, size_t count, bool internal)
{
    const int timeout_ms = session_timeout_ms(i->session);
    leat_client *client;
    leat_error error;
    int code;

    *plan = (struct move_plan){.rate = DEFAULT_RATE};
    if (flag_given(i, "rate") &&
        (!parse_bytes(flag_text(i, "rate", ""), &plan->rate) || plan->rate < 0))
        return fail(i->output, EXIT_USAGE,
                    "--rate needs bytes per second, as in --rate 50MiB; 0: no limit");
    client = session_client(i->session);
    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_brokers_describe(client, &plan->broker_rows, NULL, timeout_ms, &error) ||
        leat_topics_describe(client, count > 0 ? topics : NULL, count, internal, true,
                             &plan->partition_rows, timeout_ms, &error))
        return fail_error(i->output, &error);
    code = move_plan_list_brokers(i, plan);
    return code == EXIT_DONE ? move_plan_list_partitions(i, plan) : code;
}

void move_plan_release(struct move_plan *plan)
{
    free((void *)plan->rows);
    free(plan->partitions);
    leat_reply_free(plan->partition_rows);
    leat_reply_free(plan->broker_rows);
}

static bool move_plan_has_broker(const struct move_plan *plan, int32_t id)
{
    for (size_t b = 0; b < plan->broker_count; b++)
        if (plan->brokers[b].id == id)
            return true;
    return false;
}

int move_plan_check(struct invocation *i, const struct move_plan *plan)
{
    if (plan->broker_count == 0)
        return fail(i->output, EXIT_UNMET,
                    "every broker is down or draining: see 'leat broker list'");
    for (size_t at = 0; at < plan->count; at++) {
        const leat_partition_row *row = plan->rows[at];

        for (size_t k = 0; k < row->replica_count; k++)
            if (!move_plan_has_broker(plan, row->replicas[k]))
                return fail(i->output, EXIT_UNMET,
                            "broker %d is down or draining, and has a replica of %s/%d: "
                            "start it, or wait for 'leat broker drain %d --watch'",
                            row->replicas[k], row->topic, row->partition,
                            row->replicas[k]);
        if (partition_is_moving(row) || row->leader < 0)
            return fail(i->output, EXIT_UNMET, "%s/%d %s", row->topic, row->partition,
                        row->leader < 0
                            ? "has no leader: see 'leat cluster status'"
                            : "is being moved: wait for 'leat partition moves --watch'");
    }
    return EXIT_DONE;
}

/* ---- showing ---- */

static void move_plan_print_moves(struct invocation *i, const struct move_plan *plan)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},  {"partition", COLUMN_NUMBER}, {"replicas", COLUMN_LIST},
        {"target", COLUMN_LIST}, {"copies", COLUMN_NUMBER},    {"bytes", COLUMN_BYTES},
    };
    struct table *t = table_new(i->output, columns, sizeof columns / sizeof *columns);

    for (size_t at = 0; at < plan->count; at++) {
        const struct balance_partition *p = &plan->partitions[at];
        const size_t copies = balance_count_copies(p);

        if (!balance_is_changed(p))
            continue;
        table_text(t, plan->rows[at]->topic);
        table_number(t, plan->rows[at]->partition);
        table_list(t, p->replicas, p->count);
        table_list(t, p->target, p->target_count);
        table_number(t, (int64_t)copies);
        table_number(t, (int64_t)(copies * plan->rows[at]->bytes));
    }
    table_print(t, "nothing has to move");
}

static void move_plan_print_brokers(struct invocation *i, const struct move_plan *plan)
{
    const leat_broker_row *row;

    for (size_t b = 0; (row = leat_reply_broker_state(plan->broker_rows, b)); b++) {
        size_t replicas = 0, leaders = 0, new_replicas = 0, new_leaders = 0;

        for (size_t at = 0; at < plan->count; at++) {
            const struct balance_partition *p = &plan->partitions[at];

            replicas += count_id(p->replicas, p->count, row->node_id);
            leaders += p->replicas[0] == row->node_id;
            new_replicas += count_id(p->target, p->target_count, row->node_id);
            new_leaders += p->target[0] == row->node_id;
        }
        say(i->output, "broker %d: replicas %zu -> %zu, preferred leaders %zu -> %zu",
            row->node_id, replicas, new_replicas, leaders, new_leaders);
    }
}

/* ---- moving ---- */

/* Refusals of single partitions are printed and counted in `*refused`. */
static int move_plan_send_request(struct invocation *i, const leat_move *moves,
                                  const leat_replica_list *expected, size_t count,
                                  size_t *refused)
{
    const leat_outcome_row *row;
    leat_reply *reply;
    leat_error error;

    if (leat_partitions_move_checked(session_client(i->session), moves, expected, count,
                                     false, &reply, session_timeout_ms(i->session),
                                     &error) != LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t at = 0; (row = leat_reply_outcome(reply, at)) != NULL; at++)
        if (row->code != LEAT_OK && (*refused)++ < LISTED_MAX)
            fail(i->output, EXIT_REFUSED, "%s/%d: %s", row->topic, row->partition,
                 row->text[0] != '\0' ? row->text : leat_code_text(row->code));
    leat_reply_free(reply);
    return EXIT_DONE;
}

int move_plan_send(struct invocation *i, const struct move_plan *plan)
{
    leat_move moves[MOVES_PER_REQUEST];
    leat_replica_list expected[MOVES_PER_REQUEST];
    size_t count = 0, refused = 0;
    int code = EXIT_DONE;

    for (size_t at = 0; at < plan->count && code == EXIT_DONE; at++) {
        const struct balance_partition *p = &plan->partitions[at];
        const leat_partition_row *row = plan->rows[at];
        /* A leader sends a move's rate to each new replica, so they have to share it. */
        const int64_t copies = (int64_t)(balance_count_copies(p) + row->adding_count);
        const int64_t rate =
            copies > 1 && plan->rate >= copies ? plan->rate / copies : plan->rate;

        if (balance_is_changed(p) || partition_is_moving(row)) {
            /* A move under way keeps its target and only gets another rate. */
            expected[count] = partition_is_moving(row)
                                  ? (leat_replica_list){p->target, p->target_count}
                                  : (leat_replica_list){p->replicas, p->count};
            moves[count++] =
                (leat_move){row->topic, row->partition, p->target, p->target_count, rate};
        }
        if (count == MOVES_PER_REQUEST || (count > 0 && at + 1 == plan->count)) {
            code = move_plan_send_request(i, moves, expected, count, &refused);
            count = 0;
        }
    }
    if (code == EXIT_DONE && refused > 0)
        return fail(i->output, EXIT_REFUSED,
                    "%zu moves were refused; the others continue", refused);
    return code;
}

/* A broker that the partition is moving to and that is not up; -1 if there is none. */
static int32_t move_plan_find_absent(const struct move_plan *plan,
                                     const leat_partition_row *row)
{
    for (size_t k = 0; k < row->adding_count; k++)
        if (!move_plan_has_broker(plan, row->adding[k]))
            return row->adding[k];
    return -1;
}

/* The controller would do this only in a later round of balancing. */
static int move_plan_elect_leaders(struct invocation *i)
{
    leat_reply *reply;
    leat_error error;

    if (leat_leaders_elect(session_client(i->session), false, NULL, 0, &reply,
                           session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    leat_reply_free(reply);
    done(i->output, "finished", "moves", "no partition is being moved any more");
    return EXIT_DONE;
}

static int move_plan_look(struct invocation *i, bool *over)
{
    struct move_plan plan;
    int code = move_plan_read(i, &plan, NULL, 0, true);
    size_t moving = 0;
    uint64_t bytes = 0;
    int32_t absent = -1;
    char text[32];

    for (size_t at = 0; code == EXIT_DONE && at < plan.count; at++) {
        const leat_partition_row *row = plan.rows[at];
        const int64_t left = partition_move_bytes_left(row);

        moving += partition_is_moving(row);
        bytes += left > 0 ? (uint64_t)left * row->adding_count : 0;
        absent = absent >= 0 ? absent : move_plan_find_absent(&plan, row);
    }
    move_plan_release(&plan);
    if (code != EXIT_DONE)
        return code;
    if (moving == 0) {
        *over = true;
        return move_plan_elect_leaders(i);
    }
    if (absent >= 0)
        done(
            i->output, "waiting", "moves",
            "moves wait for broker %d: start it, or 'leat broker drain %d' if it is lost",
            absent, absent);
    else
        done(i->output, "moving", "moves", "%zu %s being moved, %s left to copy", moving,
             plural(moving, "partition is", "partitions are"), bytes_text(bytes, text));
    return EXIT_DONE;
}

int move_plan_watch(struct invocation *i)
{
    return watch_until_over(i, move_plan_look);
}

static int move_plan_compare_rows(const void *a, const void *b)
{
    const leat_partition_row *x = *(const leat_partition_row *const *)a;
    const leat_partition_row *y = *(const leat_partition_row *const *)b;
    const int order = strcmp(x->topic, y->topic);

    return order != 0 ? order
                      : (x->partition > y->partition) - (x->partition < y->partition);
}

static bool move_plan_is_same_row(const leat_partition_row *a,
                                  const leat_partition_row *b)
{
    return a->replica_count == b->replica_count &&
           memcmp(a->replicas, b->replicas, a->replica_count * sizeof *a->replicas) ==
               0 &&
           partition_is_moving(a) == partition_is_moving(b) &&
           a->min_in_sync == b->min_in_sync;
}

/* The prompt may have been open for long. This refuses an outdated plan as a whole, and
 * also where the controller is too old to check each move. */
static int move_plan_check_current(struct invocation *i, const struct move_plan *plan)
{
    const size_t size = sizeof(const leat_partition_row *);
    struct move_plan now;
    int code = move_plan_read(i, &now, NULL, 0, true);

    if (code == EXIT_DONE)
        qsort((void *)now.rows, now.count, size, move_plan_compare_rows);
    for (size_t at = 0; at < plan->count && code == EXIT_DONE; at++) {
        const leat_partition_row *row = plan->rows[at], *const * found;

        if (!balance_is_changed(&plan->partitions[at]))
            continue;
        found = (const leat_partition_row *const *)bsearch(
            (const void *)&row, (const void *)now.rows, now.count, size,
            move_plan_compare_rows);
        if (found == NULL || !move_plan_is_same_row(row, *found))
            code = fail(i->output, EXIT_REFUSED,
                        "%s/%d has changed since the plan was made, so nothing is moved: "
                        "run the command again",
                        row->topic, row->partition);
    }
    move_plan_release(&now);
    return code;
}

int move_plan_run(struct invocation *i, const struct move_plan *plan)
{
    size_t changed = 0, copies = 0, dropped = 0;
    char size[32], rate[32];
    uint64_t bytes = 0;
    bool go;
    int code;

    for (size_t at = 0; at < plan->count; at++) {
        const struct balance_partition *p = &plan->partitions[at];
        const size_t added = balance_count_copies(p);

        changed += balance_is_changed(p);
        copies += added;
        dropped += p->count + added - p->target_count;
        bytes += added * plan->rows[at]->bytes;
    }
    move_plan_print_moves(i, plan);
    if (changed == 0)
        return EXIT_DONE;
    fflush(stdout);
    move_plan_print_brokers(i, plan);
    code = change_confirm(i, &go, "change %zu %s: copy %zu %s (%s, %s%s) and delete %zu",
                          changed, plural(changed, "partition", "partitions"), copies,
                          plural(copies, "replica", "replicas"), bytes_text(bytes, size),
                          plan->rate > 0 ? bytes_text((uint64_t)plan->rate, rate)
                                         : "not throttled",
                          plan->rate > 0 ? "/s per broker" : "", dropped);
    if (!go)
        return code;
    code = move_plan_check_current(i, plan);
    if (code == EXIT_DONE)
        code = move_plan_send(i, plan);
    /* A program gets the plan alone, as one document, unless it watches. */
    if (code != EXIT_DONE ||
        (i->output->format != OUTPUT_TEXT && !flag_given(i, "watch")))
        return code;
    return move_plan_watch(i);
}
