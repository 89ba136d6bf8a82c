/* SPDX-License-Identifier: Apache-2.0
 *
 * leat mqtt: list, describe, delete. */
#include "proto/base/check.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cmd/run.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

static const struct column mqtt_columns[] = {
    {"client_id", COLUMN_TEXT},   {"user", COLUMN_TEXT},
    {"state", COLUMN_TEXT},       {"broker", COLUMN_NUMBER},
    {"since", COLUMN_TIME},       {"filters", COLUMN_NUMBER},
    {"in_flight", COLUMN_NUMBER}, {"backlog", COLUMN_NUMBER},
    {"host", COLUMN_FINE_TEXT},   {"expiry", COLUMN_MS},
    {"will", COLUMN_BOOL},        {"subscriptions", COLUMN_TEXT},
};

enum {
    DESCRIBE_COLUMNS = sizeof mqtt_columns / sizeof mqtt_columns[0],
    LIST_COLUMNS = DESCRIBE_COLUMNS - 3,
    SHORT_ID_BYTES = 128,
};

/* The id, or its first characters and "...". */
static const char *mqtt_short_id(const char *id, char out[static SHORT_ID_BYTES])
{
    int len = SHORT_ID_BYTES - (int)sizeof "...";

    if (strlen(id) < SHORT_ID_BYTES)
        return id;
    while (len > 0 && ((unsigned char)id[len] & 0xc0) == 0x80)
        len--;
    snprintf(out, SHORT_ID_BYTES, "%.*s...", len, id);
    return out;
}

static void mqtt_fill_optional(struct table *t, int64_t value)
{
    if (value >= 0)
        table_number(t, value);
    else
        table_absent(t);
}

static const char *mqtt_user_of(const leat_mqtt_session_row *row)
{
    return row->principal + (strncmp(row->principal, "User:", 5) == 0 ? 5 : 0);
}

static void mqtt_fill_cells(struct table *t, const char *id,
                            const leat_mqtt_session_row *row)
{
    table_text(t, id);
    table_text(t, mqtt_user_of(row));
    table_text(t, row->node >= 0 ? "connected" : "offline");
    mqtt_fill_optional(t, row->node);
    table_number(t, row->since_ms);
    table_number(t, (int64_t)row->filter_count);
    table_number(t, row->in_flight);
    mqtt_fill_optional(t, row->backlog);
    table_text(t, row->host);
}

int run_mqtt_list(struct invocation *i)
{
    const bool is_text = i->output->format == OUTPUT_TEXT;
    leat_client *client = session_client(i->session);
    const leat_mqtt_session_row *row;
    char id[SHORT_ID_BYTES];
    leat_reply *reply;
    leat_error error;
    struct table *t;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_mqtt_sessions_list(client, &reply, session_timeout_ms(i->session), &error) !=
        LEAT_OK)
        return fail_error(i->output, &error);
    t = table_new(i->output, mqtt_columns, LIST_COLUMNS);
    for (size_t at = 0; (row = leat_reply_mqtt_session(reply, at)) != NULL; at++)
        if (i->argument_count == 0 || fnmatch(i->arguments[0], row->client_id, 0) == 0)
            mqtt_fill_cells(
                t, is_text ? mqtt_short_id(row->client_id, id) : row->client_id, row);
    table_print(t,
                leat_reply_len(reply) > 0 ? "no client id matches" : "no MQTT sessions");
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* `*reply` is set with EXIT_DONE. */
static int mqtt_describe(struct invocation *i, leat_reply **reply)
{
    const char *user = flag_text(i, "user", NULL);
    leat_client *client = session_client(i->session);
    char *principal = NULL;
    leat_error error;
    int code = EXIT_DONE;

    if (client == NULL)
        return EXIT_REFUSED;
    if (user != NULL)
        CHECK(asprintf(&principal, "User:%s", user) >= 0);
    if (leat_mqtt_user_session_describe(client, i->arguments[0], principal, reply,
                                        session_timeout_ms(i->session),
                                        &error) != LEAT_OK)
        code = fail_error(i->output, &error);
    free(principal);
    return code;
}

int run_mqtt_describe(struct invocation *i)
{
    const leat_mqtt_session_row *row;
    leat_reply *reply = NULL;
    struct table *t;
    const int code = mqtt_describe(i, &reply);

    if (code != EXIT_DONE)
        return code;
    row = leat_reply_mqtt_session(reply, 0);
    t = table_new(i->output, mqtt_columns, DESCRIBE_COLUMNS);
    mqtt_fill_cells(t, row->client_id, row);
    table_number(t, row->expiry_ms);
    table_number(t, row->has_will);
    table_texts(t, row->filters, row->filter_count);
    table_print(t, NULL);
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* False also if the sessions cannot be listed. */
static bool mqtt_id_has_several_users(struct invocation *i, const char *id)
{
    const leat_mqtt_session_row *row;
    leat_reply *reply;
    leat_error error;
    size_t count = 0;

    if (leat_mqtt_sessions_list(session_client(i->session), &reply,
                                session_timeout_ms(i->session), &error) != LEAT_OK)
        return false;
    for (size_t at = 0; (row = leat_reply_mqtt_session(reply, at)) != NULL; at++)
        count += strcmp(row->client_id, id) == 0;
    leat_reply_free(reply);
    return count > 1;
}

int run_mqtt_delete(struct invocation *i)
{
    char room[SHORT_ID_BYTES];
    const char *id = i->arguments[0], *shown = mqtt_short_id(id, room);
    const leat_mqtt_session_row *row;
    leat_reply *reply = NULL;
    leat_error error;
    bool go = false;
    int code = mqtt_describe(i, &reply);

    if (code != EXIT_DONE)
        return code;
    if (!flag_given(i, "user") && mqtt_id_has_several_users(i, id)) {
        leat_reply_free(reply);
        return fail(i->output, EXIT_REFUSED,
                    "several users have a session for %s: see 'leat mqtt list', and "
                    "choose one with --user",
                    shown);
    }
    row = leat_reply_mqtt_session(reply, 0);
    code = change_confirm(
        i, &go, "delete the MQTT session of %s with %zu %s%s (user %s)", shown,
        row->filter_count, plural(row->filter_count, "filter", "filters"),
        row->node >= 0 ? ", and close its connection" : "", mqtt_user_of(row));
    if (go &&
        leat_mqtt_user_session_delete(session_client(i->session), id, row->principal,
                                      session_timeout_ms(i->session), &error) != LEAT_OK)
        code = fail_error(i->output, &error);
    else if (go)
        done(i->output, "deleted", id, "deleted the MQTT session of %s", shown);
    leat_reply_free(reply);
    return code;
}
