/* SPDX-License-Identifier: Apache-2.0
 *
 * leat quota: how much of a broker somebody may use. */
#include "tools/leat/cli/change.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"

#include <stdlib.h>
#include <string.h>

enum { QUOTAS_MAX = 16 };

/* Whoever has none of their own is "" to the library, and * to people. */
static const char *shown(const char *name)
{
    return name != NULL && name[0] == '\0' ? "*" : name;
}

int run_quota_list(struct invocation *i)
{
    static const struct column columns[] = {{"user", COLUMN_TEXT},
                                            {"client_id", COLUMN_TEXT},
                                            {"address", COLUMN_TEXT},
                                            {"key", COLUMN_TEXT},
                                            {"value", COLUMN_NUMBER}};
    leat_client *client = session_client(i->session);
    const leat_quota *row;
    leat_reply *reply;
    leat_error error;
    struct table *t;

    if (client == NULL)
        return EXIT_USAGE;
    if (leat_quotas_describe(client, &reply, session_timeout_ms(i->session), &error) !=
        LEAT_OK)
        return fail_error(i->output, &error);
    t = table_new(i->output, columns, 5);
    for (size_t at = 0; (row = leat_reply_quota(reply, at)) != NULL; at++) {
        table_text(t, shown(row->user));
        table_text(t, shown(row->client_id));
        table_text(t, shown(row->address));
        table_text(t, row->key);
        table_real(t, row->value);
    }
    table_print(t, "no quotas (as in: leat quota set --user alice "
                   "producer_byte_rate=10M)");
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* "10M" or "12.5". */
static bool read_value(const char *text, double *out)
{
    int64_t bytes;
    char *end;

    if (parse_bytes(text, &bytes)) {
        *out = (double)bytes;
        return bytes >= 0;
    }
    *out = strtod(text, &end);
    return end != text && *end == '\0' && *out >= 0 && *out < 1e18;
}

static const char *part(const struct invocation *i, const char *flag)
{
    const char *name = flag_text(i, flag, NULL);

    return name != NULL && strcmp(name, "*") == 0 ? "" : name;
}

static bool quota_flag_is_empty(const struct invocation *i, const char *flag)
{
    return flag_text(i, flag, "*")[0] == '\0';
}

static int alter(struct invocation *i, const leat_quota *quotas, size_t count)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_USAGE;
    if (leat_quotas_alter(client, quotas, count, change_is_dry_run(i),
                          session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    if (!change_stops_at_plan(i, "change %s", i->arguments[0]))
        done(i->output, "changed", i->arguments[0], "changed %s%s", i->arguments[0],
             count > 1 ? " and others" : "");
    return EXIT_DONE;
}

/* KEY=VALUE, or KEY alone to take it away. */
static int change(struct invocation *i, bool sets)
{
    leat_quota quotas[QUOTAS_MAX];
    char *keys[QUOTAS_MAX] = {0};
    unsigned count = 0;
    int code = EXIT_DONE;

    if (i->argument_count > QUOTAS_MAX)
        return fail(i->output, EXIT_USAGE, "more than %d quotas at a time", QUOTAS_MAX);
    if (!flag_given(i, "user") && !flag_given(i, "client-id") &&
        !flag_given(i, "address"))
        return fail(i->output, EXIT_USAGE,
                    "give --user, --client-id or --address; '*' sets the default quota");
    if (quota_flag_is_empty(i, "user") || quota_flag_is_empty(i, "client-id") ||
        quota_flag_is_empty(i, "address"))
        return fail(i->output, EXIT_USAGE,
                    "a name is empty; use '*' for the default quota");
    if (sets && strncmp(flag_text(i, "user", ""), "User:", 5) == 0)
        say(i->output, "warning: a quota names its user without 'User:'; this one only "
                       "applies to a user whose name begins with that");
    for (; count < i->argument_count && code == EXIT_DONE; count++) {
        const char *text = i->arguments[count];
        const size_t len = strcspn(text, "=");
        leat_quota *q = &quotas[count];

        keys[count] = strndup(text, len);
        *q = (leat_quota){part(i, "user"), part(i, "client-id"), part(i, "address"),
                          keys[count], -1};
        if (sets && (text[len] == '\0' || !read_value(text + len + 1, &q->value)))
            code = fail(i->output, EXIT_USAGE,
                        "'%s': write KEY=NUMBER, as in producer_byte_rate=10M", text);
    }
    if (code == EXIT_DONE)
        code = alter(i, quotas, count);
    while (count > 0)
        free(keys[--count]);
    return code;
}

int run_quota_set(struct invocation *i)
{
    return change(i, true);
}

int run_quota_unset(struct invocation *i)
{
    return change(i, false);
}
