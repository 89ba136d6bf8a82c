/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether a broker serves other machines without asking who is there. That is no fault,
 * and the cluster is as healthy as before; but an operator should know. */
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"

#include <stdio.h>
#include <string.h>

enum { ENTRY_MAX = 400 };

static const char *value_of(const leat_reply *settings, const char *key)
{
    const leat_config_row *row;

    for (size_t at = 0; (row = leat_reply_config(settings, at)) != NULL; at++)
        if (strcasecmp(row->key, key) == 0)
            return row->value;
    return NULL;
}

/* The listener's own, or that of all; NULL: an older broker does not know it. */
static const char *value_at(const leat_reply *settings, const char *listener,
                            const char *key)
{
    char own[ENTRY_MAX];
    const char *value;

    snprintf(own, sizeof own, "listener.%s.%s", listener, key);
    value = value_of(settings, own);
    return value != NULL ? value : value_of(settings, key);
}

static bool is_required(const leat_reply *settings, const char *listener, const char *key)
{
    const char *value = value_at(settings, listener, key);

    return value != NULL && strcmp(value, "required") == 0;
}

static bool is_local(const char *address)
{
    return strncmp(address, "127.", 4) == 0 || strncmp(address, "[::1]", 5) == 0 ||
           strncmp(address, "localhost:", 10) == 0;
}

/* "0.0.0.0:9092" or "NAME://0.0.0.0:9093" */
static bool is_open(const leat_reply *settings, const char *entry)
{
    const char *end = strstr(entry, "://");
    char name[ENTRY_MAX] = "";
    const char *login;

    if (end != NULL)
        snprintf(name, sizeof name, "%.*s", (int)(end - entry), entry);
    login = value_at(settings, name, "login");
    return !is_local(end != NULL ? end + 3 : entry) && login != NULL &&
           login[0] == '\0' &&
           !(is_required(settings, name, "tls") &&
             is_required(settings, name, "client.auth"));
}

/* A listener for others than this machine, which wants neither login nor certificate. */
static bool strangers_may_come(const leat_reply *settings, char *where, size_t size)
{
    const char *rest = value_of(settings, "listen");

    while (rest != NULL && *(rest += strspn(rest, ", \t")) != '\0') {
        const size_t len = strcspn(rest, ", \t");
        char entry[ENTRY_MAX];

        snprintf(entry, sizeof entry, "%.*s", (int)len, rest);
        rest += len;
        if (!is_open(settings, entry))
            continue;
        snprintf(where, size, "%s", entry);
        return true;
    }
    return false;
}

void strangers_tell(struct invocation *i)
{
    leat_client *client = session_client(i->session);
    char where[ENTRY_MAX];
    leat_reply *settings;
    leat_error error;

    /* Who may not see the settings cannot change them either. */
    if (client == NULL ||
        leat_config_describe(client, LEAT_BROKER, "", &settings,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return;
    if (strangers_may_come(settings, where, sizeof where))
        print("  anyone who can reach %s can read and change everything: authentication "
              "is off ('leat cluster format --secure', or the setting 'login')\n",
              where);
    leat_reply_free(settings);
}
