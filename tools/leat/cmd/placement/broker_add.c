/* SPDX-License-Identifier: Apache-2.0
 *
 * leat broker add: writes the files of new brokers, waits until they have joined, and
 * makes voters of them while the quorum has fewer than three. Each step is skipped if it
 * was done before, so the command can be repeated. */
#include "proto/base/bytes.h"
#include "proto/rpc/optional_id.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/setup/broker_config.h"
#include "tools/leat/cli/new_file.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/watch.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NEW_MAX = 31, VOTERS_WANTED = 3, PATH_BYTES = PATH_MAX + 32, LIST_BYTES = 9000 };

struct addition {
    struct member members[NEW_MAX];
    size_t count;
    leat_reply *brokers;
    size_t voters;
    char controllers[LIST_BYTES]; /* the voters, as the setting has them */
};

static const leat_broker_row *addition_find_broker(const struct addition *a, long id)
{
    const leat_broker_row *row;

    for (size_t at = 0; (row = leat_reply_broker_state(a->brokers, at)) != NULL; at++)
        if (row->node_id == id)
            return row;
    return NULL;
}

static bool addition_is_active(const leat_broker_row *row)
{
    return row != NULL && strcmp(row->state, "active") == 0;
}

static bool addition_is_at(const leat_broker_row *row, const struct member *m)
{
    return row != NULL && row->port == m->port && strcmp(row->host, m->host) == 0;
}

static int addition_parse(struct invocation *i, struct addition *a)
{
    if (i->argument_count > NEW_MAX)
        return fail(i->output, EXIT_USAGE, "add at most %d brokers at a time", NEW_MAX);
    for (; a->count < i->argument_count; a->count++) {
        const struct member *m = &a->members[a->count];

        if (!member_parse(i, i->arguments[a->count], &a->members[a->count]))
            return EXIT_USAGE;
        for (const struct member *other = a->members; other < m; other++)
            if (other->id == m->id ||
                (other->port == m->port && strcmp(other->host, m->host) == 0))
                return fail(i->output, EXIT_USAGE,
                            "'%s' has the id or the address of another new broker",
                            i->arguments[a->count]);
    }
    return EXIT_DONE;
}

/* A voter that is replaced under its own id is listed with its new address. */
static void addition_list_voter(struct addition *a, const leat_broker_row *row)
{
    const size_t used = strlen(a->controllers);
    const char *host = row->host;
    long port = row->port;

    for (const struct member *m = a->members; m < a->members + a->count; m++)
        if (m->id == row->node_id) {
            host = m->host;
            port = m->port;
        }
    snprintf(a->controllers + used, sizeof a->controllers - used, "%s%d@%s:%ld",
             a->voters++ > 0 ? "," : "", row->node_id, host, port);
}

/* The caller frees `a->brokers` whatever is returned. */
static int addition_read(struct invocation *i, struct addition *a)
{
    const leat_broker_row *row;
    leat_client *client;
    leat_error error;
    int code;

    *a = (struct addition){0};
    code = addition_parse(i, a);
    if (code != EXIT_DONE)
        return code;
    client = session_client(i->session);
    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_brokers_describe(client, &a->brokers, NULL, session_timeout_ms(i->session),
                              &error) != LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t at = 0; (row = leat_reply_broker_state(a->brokers, at)) != NULL; at++)
        if (row->voter)
            addition_list_voter(a, row);
    return EXIT_DONE;
}

/* ---- files ---- */

static int addition_check_member(struct invocation *i, const struct addition *a,
                                 const struct member *m)
{
    const leat_broker_row *row;

    for (size_t at = 0; (row = leat_reply_broker_state(a->brokers, at)) != NULL; at++) {
        if ((row->node_id == m->id) != addition_is_at(row, m) && addition_is_active(row))
            return fail(i->output, EXIT_REFUSED,
                        "broker %d is running at %s:%u: choose another id and address",
                        row->node_id, row->host, row->port);
        if (row->voter && member_is_loopback(row->host) && !member_is_loopback(m->host))
            return fail(i->output, EXIT_REFUSED,
                        "broker %d advertises %s:%u, which %s cannot reach: change its "
                        "'listen' and 'advertise' first",
                        row->node_id, row->host, row->port, m->host);
    }
    return EXIT_DONE;
}

/* A broker that was started alone accepts others only after a restart with these. */
static bool addition_prepare_first(struct invocation *i, struct broker_template *t,
                                   char secret[static PATH_BYTES], bool is_here)
{
    const bool has_secret = t->secret_path[0] != '\0';
    struct writer w = writer_growing();
    char path[PATH_BYTES];

    if (has_secret && broker_template_get(t, "controllers")[0] != '\0')
        return true;
    snprintf(secret, PATH_BYTES, "%s/cluster.secret", t->out);
    if (!has_secret && access(secret, F_OK) != 0 && !cluster_secret_write(i, secret))
        return false;
    if (!has_secret)
        t->secret_path =
            flag_text(i, "secret-path", is_here ? secret : "/etc/leatd/cluster.secret");
    snprintf(path, sizeof path, "%s/first-broker.conf", t->out);
    if (access(path, F_OK) != 0) {
        write_format(&w, "controllers = %s\n", t->controllers);
        /* With an empty directory it would derive another id from the secret. */
        if (broker_template_get(t, "cluster.id")[0] == '\0')
            write_format(&w, "cluster.id = %s\n", t->cluster_id);
        if (!has_secret)
            write_format(&w, "cluster.secret.file = %s\n", t->secret_path);
        if (!new_file(i, path, 0644, &w))
            return false;
    }
    say(i->output,
        "the running broker was started alone: append %s to its configuration, make sure "
        "that its host has %s, and restart it",
        path, t->secret_path);
    return true;
}

static int addition_write_members(struct invocation *i, const struct addition *a,
                                  const struct broker_template *running)
{
    struct broker_template copy = *running, *t = &copy;
    char secret[PATH_BYTES], path[PATH_BYTES];

    if (!addition_prepare_first(i, t, secret, member_is_loopback(a->members[0].host)))
        return EXIT_REFUSED;
    for (const struct member *m = a->members; m < a->members + a->count; m++) {
        const leat_broker_row *row = addition_find_broker(a, m->id);

        snprintf(path, sizeof path, "%s/node-%ld.conf", t->out, m->id);
        if (addition_is_active(row))
            continue;
        if (access(path, F_OK) == 0)
            say(i->output, "%s exists and is left as it is", path);
        else if (broker_config_write(i, t, m))
            say(i->output,
                "wrote %s; put it and the files that it names on %s, and start leatd "
                "--config with it",
                path, m->host);
        else
            return EXIT_REFUSED;
    }
    return EXIT_DONE;
}

static int addition_write(struct invocation *i, const struct addition *a)
{
    const int timeout_ms = session_timeout_ms(i->session);
    leat_client *client = session_client(i->session);
    const char *out = flag_text(i, "out", ".");
    leat_reply *settings = NULL, *topics = NULL, *cluster = NULL;
    char absolute[PATH_MAX];
    leat_error error;
    int code;

    if (leat_config_describe(client, LEAT_BROKER, "", &settings, timeout_ms, &error) ||
        leat_config_describe(client, LEAT_TOPIC_OPTIONS, "", &topics, timeout_ms,
                             &error) ||
        leat_cluster_describe(client, &cluster, timeout_ms, &error)) {
        code = fail_error(i->output, &error);
    } else if (a->voters == 0 || leat_reply_len(cluster) == 0) {
        code = fail(i->output, EXIT_UNMET,
                    "no voter of the quorum has registered: see 'leat cluster status'");
    } else if ((mkdir(out, 0755) != 0 && errno != EEXIST) || !realpath(out, absolute)) {
        code = fail(i->output, EXIT_REFUSED, "%s cannot be created: %s", out,
                    strerror(errno));
    } else {
        struct broker_template t = {
            settings,       topics, leat_reply_broker(cluster, 0)->cluster_id,
            a->controllers, NULL,   absolute};

        t.secret_path = broker_template_get(&t, "cluster.secret.file");
        code = addition_write_members(i, a, &t);
    }
    leat_reply_free(cluster);
    leat_reply_free(topics);
    leat_reply_free(settings);
    return code;
}

/* ---- joining ---- */

/* The next voter; -1 if there are enough, or too few brokers for three. Two voters would
 * stop the cluster when either fails. */
static int32_t addition_choose_voter(const struct addition *a)
{
    const leat_broker_row *row;
    size_t candidates = 0;
    int32_t chosen = -1;

    for (size_t at = 0; (row = leat_reply_broker_state(a->brokers, at)) != NULL; at++) {
        if (row->voter || row->draining || !addition_is_active(row))
            continue;
        candidates++;
        for (size_t n = 0; n < a->count; n++)
            if (chosen < 0 || a->members[n].id == row->node_id)
                chosen = row->node_id;
    }
    return a->voters < VOTERS_WANTED && a->voters + candidates >= VOTERS_WANTED ? chosen
                                                                                : -1;
}

static int addition_add_voter(struct invocation *i, int32_t id, bool *over)
{
    leat_error error;

    if (leat_quorum_alter(session_client(i->session), optional_id_encode(id), 0,
                          session_timeout_ms(i->session), &error) == LEAT_OK)
        return EXIT_DONE;
    *over = exit_code_of(error.code) == EXIT_FORBIDDEN;
    return fail_error(i->output, &error);
}

static int addition_look(struct invocation *i, bool *over)
{
    struct addition a;
    int code = addition_read(i, &a);
    bool have_joined = true;
    int32_t voter;

    for (size_t n = 0; code == EXIT_DONE && n < a.count; n++) {
        const leat_broker_row *row = addition_find_broker(&a, a.members[n].id);

        if (addition_is_active(row))
            continue;
        have_joined = false;
        done(i->output, "waiting", i->arguments[n],
             "broker %ld has not joined yet: start it%s", a.members[n].id,
             flag_given(i, "watch") ? "" : ", then repeat this command");
    }
    while (code == EXIT_DONE && have_joined && (voter = addition_choose_voter(&a)) >= 0) {
        code = addition_add_voter(i, voter, over);
        leat_reply_free(a.brokers);
        a.brokers = NULL;
        if (code == EXIT_DONE)
            code = addition_read(i, &a);
    }
    if (code == EXIT_DONE && have_joined) {
        *over = true;
        done(i->output, "added", i->arguments[0],
             "the new %s joined; 'leat cluster balance' moves replicas there.\n"
             "Every broker's configuration should have: controllers = %s",
             plural(a.count, "broker has", "brokers have"), a.controllers);
    }
    leat_reply_free(a.brokers);
    return code;
}

int run_broker_add(struct invocation *i)
{
    struct addition a;
    int code = addition_read(i, &a);
    const bool is_dry = change_is_dry_run(i);
    bool are_running = true;

    for (size_t n = 0; n < a.count && code == EXIT_DONE; n++) {
        code = addition_check_member(i, &a, &a.members[n]);
        are_running &= addition_is_active(addition_find_broker(&a, a.members[n].id));
        if (code == EXIT_DONE && is_dry)
            done(i->output, "valid", i->arguments[n], "would add broker %ld",
                 a.members[n].id);
    }
    if (code == EXIT_DONE && !is_dry && !are_running)
        code = addition_write(i, &a);
    leat_reply_free(a.brokers);
    return code != EXIT_DONE || is_dry ? code : watch_until_over(i, addition_look);
}
