/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/password.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"

#include <string.h>

int run_user_list(struct invocation *i)
{
    static const struct column columns[] = {
        {"user", COLUMN_TEXT}, {"mechanism", COLUMN_TEXT}, {"iterations", COLUMN_NUMBER}};
    leat_client *client = session_client(i->session);
    const leat_user_row *row;
    leat_reply *reply;
    leat_error error;
    struct table *t;

    if (client == NULL)
        return EXIT_USAGE;
    if (leat_users_describe(client, i->arguments, i->argument_count, &reply,
                            session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    t = table_new(i->output, columns, 3);
    for (size_t at = 0; (row = leat_reply_user(reply, at)) != NULL; at++) {
        table_text(t, row->user);
        table_text(t, row->mechanism);
        table_number(t, row->iterations);
    }
    table_print(t, "no users (create one: leat user add NAME)");
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* LEAT_OK: there is such a user. */
static int find(struct invocation *i, const char *user, leat_error *error)
{
    leat_reply *reply;
    const int code = leat_users_describe(session_client(i->session), &user, 1, &reply,
                                         session_timeout_ms(i->session), error);

    if (code == LEAT_OK)
        leat_reply_free(reply);
    return code;
}

static int set_password(struct invocation *i, const char *result, const char *sentence)
{
    const char *user = i->arguments[0];
    char password[PASSWORD_MAX + 1];
    leat_error error;
    int code = password_new(i, user, password);

    if (code != EXIT_DONE)
        return code;
    if (change_stops_at_plan(i, "%s %s", sentence, user)) {
        explicit_bzero(password, sizeof password);
        return EXIT_DONE;
    }
    code = leat_user_set(session_client(i->session), user, password,
                         session_timeout_ms(i->session), &error);
    explicit_bzero(password, sizeof password);
    if (code != LEAT_OK)
        return fail_error(i->output, &error);
    done(i->output, result, user, "%s %s", sentence, user);
    return EXIT_DONE;
}

int run_user_add(struct invocation *i)
{
    const char *user = i->arguments[0];
    leat_error error;

    if (session_client(i->session) == NULL)
        return EXIT_USAGE;
    switch (find(i, user, &error)) {
    case LEAT_OK:
        return fail(
            i->output, EXIT_REFUSED,
            "user %s exists already (to change the password: leat user password %s)",
            user, user);
    case LEAT_E_RESOURCE_NOT_FOUND: return set_password(i, "added", "added user");
    default: return fail_error(i->output, &error);
    }
}

int run_user_password(struct invocation *i)
{
    leat_error error;

    if (session_client(i->session) == NULL)
        return EXIT_USAGE;
    if (find(i, i->arguments[0], &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return set_password(i, "changed", "changed the password of");
}

int run_user_remove(struct invocation *i)
{
    leat_client *client;
    leat_error error;
    bool go;
    char names[CHANGE_NAMES_BYTES];
    int code =
        change_confirm(i, &go, "remove %s %s", plural(i->argument_count, "user", "users"),
                       change_names(i, names));

    client = go ? session_client(i->session) : NULL;
    for (unsigned n = 0; client != NULL && n < i->argument_count; n++) {
        int64_t began_ms = monotonic_ms();
        int result = leat_user_remove(client, i->arguments[n],
                                      session_timeout_ms(i->session), &error);

        if (result != LEAT_OK)
            code = fail_error(i->output, &error);
        else
            done(i->output, "removed", i->arguments[n], "removed user %s",
                 i->arguments[n]);
        if (!session_goes_on(i, n + 1, result == LEAT_OK ? EXIT_DONE : code, began_ms))
            break;
    }
    return code;
}
