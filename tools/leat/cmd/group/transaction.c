/* SPDX-License-Identifier: Apache-2.0
 *
 * leat transaction: list, describe, abort. */
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cmd/run.h"

#include <fnmatch.h>
#include <string.h>

static const struct column transaction_columns[] = {
    {"id", COLUMN_TEXT},    {"state", COLUMN_TEXT},        {"started_at", COLUMN_TIME},
    {"timeout", COLUMN_MS}, {"partitions", COLUMN_NUMBER}, {"producer", COLUMN_FINE},
    {"epoch", COLUMN_FINE}, {"coordinator", COLUMN_FINE},  {"pending", COLUMN_TEXT},
};

enum {
    DESCRIBE_COLUMNS = sizeof transaction_columns / sizeof transaction_columns[0],
    LIST_COLUMNS = DESCRIBE_COLUMNS - 1,
};

static void transaction_fill_cells(struct table *t, const leat_transaction_row *row)
{
    table_text(t, row->transactional_id);
    table_text(t, row->state);
    if (row->started_ms >= 0)
        table_number(t, row->started_ms);
    else
        table_absent(t);
    table_number(t, row->timeout_ms);
    table_number(t, row->partition_count);
    table_number(t, row->producer_id);
    table_number(t, row->producer_epoch);
    table_number(t, row->coordinator);
}

int run_transaction_list(struct invocation *i)
{
    const bool has_all = flag_given(i, "all");
    leat_client *client = session_client(i->session);
    const leat_transaction_row *row;
    leat_reply *reply;
    leat_error error;
    struct table *t;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_transactions_list(client, !has_all, &reply, session_timeout_ms(i->session),
                               &error) != LEAT_OK)
        return fail_error(i->output, &error);
    t = table_new(i->output, transaction_columns, LIST_COLUMNS);
    for (size_t at = 0; (row = leat_reply_transaction(reply, at)) != NULL; at++)
        if (i->argument_count == 0 ||
            fnmatch(i->arguments[0], row->transactional_id, 0) == 0)
            transaction_fill_cells(t, row);
    table_print(t, has_all ? "no transactional ids"
                           : "no unfinished transactions (--all lists every id)");
    leat_reply_free(reply);
    return EXIT_DONE;
}

int run_transaction_describe(struct invocation *i)
{
    leat_client *client = session_client(i->session);
    const leat_transaction_row *row;
    leat_reply *reply;
    leat_error error;
    struct table *t;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_transaction_describe(client, i->arguments[0], 0, &reply,
                                  session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    row = leat_reply_transaction(reply, 0);
    t = table_new(i->output, transaction_columns, DESCRIBE_COLUMNS);
    transaction_fill_cells(t, row);
    if (row->pending_count > 0)
        partitions_fill_cell(t, row->pending, row->pending_count);
    else
        table_absent(t);
    table_print(t, NULL);
    leat_reply_free(reply);
    return EXIT_DONE;
}

static int transaction_check_open(struct invocation *i, const char *id)
{
    leat_client *client = session_client(i->session);
    const char *state;
    leat_reply *reply;
    leat_error error;
    int code = EXIT_DONE;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_transaction_describe(client, id, 0, &reply, session_timeout_ms(i->session),
                                  &error) != LEAT_OK)
        return fail_error(i->output, &error);
    state = leat_reply_transaction(reply, 0)->state;
    if (strcmp(state, "ongoing") != 0)
        code = fail(i->output, EXIT_REFUSED,
                    "%s has no open transaction: its state is %s", id, state);
    leat_reply_free(reply);
    return code;
}

int run_transaction_abort(struct invocation *i)
{
    const char *id = i->arguments[0];
    leat_client *client;
    leat_error error;
    bool go = false;
    int code = change_is_dry_run(i) ? transaction_check_open(i, id) : EXIT_DONE;

    if (code == EXIT_DONE)
        code = change_confirm(i, &go, "abort the open transaction of %s", id);
    if (!go)
        return code;
    client = session_client(i->session);
    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_transaction_force_abort(client, id, session_timeout_ms(i->session),
                                     &error) != LEAT_OK)
        return fail_error(i->output, &error);
    done(i->output, "aborting", id,
         "aborting the transaction of %s: 'leat transaction describe' shows the "
         "partitions that are still pending",
         id);
    return EXIT_DONE;
}
