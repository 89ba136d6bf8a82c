/* SPDX-License-Identifier: Apache-2.0
 *
 * leat cluster format: everything that a new cluster's brokers must agree on, written
 * once for all of them: the secret, and a configuration for each node. */
#include "tools/leat/setup/cluster_format.h"

#include "tools/leat/cli/change.h"
#include "tools/leat/setup/cluster_secure.h"
#include "tools/leat/cli/new_file.h"
#include "tools/leat/output/output.h"
#include "tools/leat/setup/run.h"
#include "tools/leat/cli/session.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    SECRET_BYTES = 32,
    PATH_BYTES = 4096,
    CONTROLLERS_BYTES = 8192,
    ID_TEXT = 33,
    NODES_MAX = 31,
    HTTP_PORT = 9644,
};

bool member_parse(struct invocation *i, const char *text, struct member *m)
{
    char *end;
    const char *colon = strrchr(text, ':');
    size_t len;

    m->id = strtol(text, &end, 10);
    len = colon && *end == '@' && colon > end ? (size_t)(colon - end - 1) : 0;
    m->port = colon ? strtol(colon + 1, NULL, 10) : 0;
    if (end == text || m->id < 0 || m->id > INT32_MAX || len == 0 ||
        len >= MEMBER_HOST_BYTES || m->port < 1 || m->port > 65535 ||
        strpbrk(text, " ,\t\r\n") != NULL) {
        fail(i->output, EXIT_USAGE, "'%s': write ID@HOST:PORT, as in 1@10.0.0.1:9092",
             text);
        return false;
    }
    memcpy(m->host, end + 1, len);
    m->host[len] = '\0';
    return true;
}

bool cluster_secret_write(struct invocation *i, const char *path)
{
    unsigned char secret[SECRET_BYTES];
    struct writer w = writer_growing();

    if (getrandom(secret, sizeof secret, 0) != sizeof secret) {
        fail(i->output, EXIT_REFUSED, "no random numbers are available");
        return false;
    }
    for (size_t n = 0; n < sizeof secret; n++)
        write_format(&w, "%02x", secret[n]);
    write_text(&w, "\n");
    return new_file(i, path, 0600, &w);
}

/* A cluster's id may begin with the feature level that the cluster is to begin with
 * (broker/core/settings/levels.h): every release takes such an id. Else the id follows
 * from the secret. */
static bool choose_id(struct invocation *i, char id[static ID_TEXT])
{
    unsigned char rest[12];
    int64_t level;

    id[0] = '\0';
    if (!flag_number(i, "level", 0, 1, 255, &level))
        return false;
    if (level == 0)
        return true;
    if (getrandom(rest, sizeof rest, 0) != sizeof rest) {
        fail(i->output, EXIT_REFUSED, "no random numbers are available");
        return false;
    }
    snprintf(id, ID_TEXT, "%08x", (unsigned)level);
    for (size_t n = 0; n < sizeof rest; n++)
        snprintf(id + 8 + 2 * n, 3, "%02x", rest[n]);
    return true;
}

/* What only this machine reaches is not opened to others. */
bool member_is_loopback(const char *host)
{
    return strcmp(host, "localhost") == 0 || strncmp(host, "127.", 4) == 0 ||
           strcmp(host, "::1") == 0 || strcmp(host, "[::1]") == 0;
}

/* What the brokers' files have in common. */
struct plan {
    struct member members[NODES_MAX];
    size_t count;
    char controllers[CONTROLLERS_BYTES], servers[CONTROLLERS_BYTES];
    char out[PATH_BYTES], secret[PATH_BYTES], home[PATH_BYTES], id[ID_TEXT];
    bool is_here; /* brokers use the files where they are written */
};

/* Several brokers of one machine cannot share a directory, or the port of their pages.
 * 'leat broker add' gives HTTP_PORT to id 1, and counts on from there. */
static void write_place(const struct plan *p, const struct member *m, struct writer *to)
{
    if (!p->is_here) {
        write_text(to, "data = /var/lib/leatd\n");
        return;
    }
    write_format(to, "data = %s/data-%ld\n", p->home, m->id);
    if (p->count > 1)
        write_format(to, "http.listen = 127.0.0.1:%d\n",
                     HTTP_PORT + (int)(m - p->members) - (p->members[0].id == 0));
}

static bool write_node(struct invocation *i, const struct plan *p, const struct member *m,
                       struct secure *secure)
{
    struct writer w = writer_growing();
    char path[PATH_BYTES + 32];

    write_format(&w,
                 "# Broker %ld of %zu. Everything else has its default: leatd --help.\n"
                 "node.id = %ld\n"
                 "listen = %s:%ld\n"
                 "advertise = %s:%ld\n"
                 "controllers = %s\n"
                 "cluster.secret.file = %s\n",
                 m->id, p->count, m->id,
                 member_is_loopback(m->host) ? m->host : "0.0.0.0", m->port, m->host,
                 m->port, p->controllers, p->secret);
    write_place(p, m, &w);
    write_format(&w, "default.replication.factor = %d\n",
                 p->count < 3 ? (int)p->count : 3);
    if (p->count >= 3)
        write_text(&w, "min.insync.replicas = 2\n");
    if (p->id[0] != '\0')
        write_format(&w, "cluster.id = %s\n", p->id);
    if (secure != NULL && !secure_add_node(secure, m->id, m->host, &w)) {
        writer_release(&w);
        return false;
    }
    snprintf(path, sizeof path, "%s/node-%ld.conf", p->out, m->id);
    return new_file(i, path, 0644, &w);
}

static bool add_member(struct invocation *i, struct plan *p, const char *text)
{
    struct member *m = &p->members[p->count];
    const size_t used = strlen(p->controllers), told = strlen(p->servers);

    if (!member_parse(i, text, m))
        return false;
    for (size_t n = 0; n < p->count; n++)
        if (p->members[n].id == m->id) {
            fail(i->output, EXIT_USAGE, "two nodes have the id %ld", m->id);
            return false;
        }
    snprintf(p->controllers + used, sizeof p->controllers - used, "%s%ld@%s:%ld",
             used > 0 ? "," : "", m->id, m->host, m->port);
    snprintf(p->servers + told, sizeof p->servers - told, "%s%s:%ld", told > 0 ? "," : "",
             m->host, m->port);
    p->is_here = p->is_here && member_is_loopback(m->host);
    p->count++;
    return true;
}

static bool list_members(struct invocation *i, struct plan *p)
{
    const char *text;

    p->is_here = flag_given(i, "secure") && !flag_given(i, "secret-path");
    while (p->count < NODES_MAX &&
           (text = flag_nth(i, "node", (unsigned)p->count)) != NULL)
        if (!add_member(i, p, text))
            return false;
    if (p->count == 0 && flag_given(i, "secure"))
        return add_member(i, p, "1@127.0.0.1:9092");
    if (p->count == 0)
        fail(
            i->output, EXIT_USAGE,
            "name the brokers: --node 1@HOST:PORT --node 2@HOST:PORT --node 3@HOST:PORT");
    return p->count > 0;
}

/* Where things lie here, and where the brokers will look for them. */
static bool choose_places(struct invocation *i, struct plan *p)
{
    const char *out = flag_text(i, "out", ".");
    const char *secret = flag_text(i, "secret-path", "/etc/leatd/cluster.secret");
    const char *slash = strrchr(secret, '/');
    char whole[PATH_MAX];

    if (mkdir(out, 0755) != 0 && errno != EEXIST) {
        fail(i->output, EXIT_REFUSED, "%s cannot be created: %s", out, strerror(errno));
        return false;
    }
    if (flag_given(i, "secure") && realpath(out, whole) != NULL)
        out = whole; /* profiles are read from anywhere */
    snprintf(p->out, sizeof p->out, "%s", out);
    if (p->is_here) {
        snprintf(p->home, sizeof p->home, "%s", out);
        snprintf(p->secret, sizeof p->secret, "%.4000s/cluster.secret", out);
    } else {
        snprintf(p->home, sizeof p->home, "%.*s",
                 slash != NULL ? (int)(slash - secret) : 1, slash != NULL ? secret : ".");
        snprintf(p->secret, sizeof p->secret, "%s", secret);
    }
    return true;
}

static bool write_files(struct invocation *i, struct plan *p, struct writer *how)
{
    struct secure *secure = NULL;
    char path[PATH_BYTES + 32];
    bool written;

    snprintf(path, sizeof path, "%s/cluster.secret", p->out);
    if (flag_given(i, "secure")) {
        secure = secure_begin(i, p->out, p->home, p->servers);
        if (secure == NULL)
            return false;
    }
    written = cluster_secret_write(i, path);
    for (size_t n = 0; n < p->count && written; n++)
        written = write_node(i, p, &p->members[n], secure);
    if (secure != NULL && written)
        return secure_end(secure, how);
    secure_free(secure);
    return written;
}

static void explain(struct invocation *i, const struct plan *p, const struct writer *how)
{
    const struct member *m = &p->members[0];
    const bool secure = flag_given(i, "secure");
    char first[MEMBER_HOST_BYTES + 16];

    snprintf(first, sizeof first, "%s:%ld", m->host, m->port);
    if (p->is_here)
        done(i->output, "written", p->out,
             "wrote %s.\nStart%s: leatd --config %s/node-%ld.conf\n%.*s", p->out,
             p->count > 1 ? " each broker" : "", p->out, m->id, (int)how->len,
             (const char *)how->data);
    else
        done(i->output, "written", p->out,
             "wrote %s/cluster.secret and %zu configurations.\n"
             "On each host: put cluster.secret%s where its configuration says (readable "
             "by "
             "leatd's user only),\nthe host's node-N.conf as /etc/leatd/leatd.conf, and "
             "start leatd --config /etc/leatd/leatd.conf.\n"
             "Then: leat cluster wait --count %zu %s%s%s%.*s",
             p->out, p->count,
             secure ? ", ca.crt, first.users, node-N.crt and node-N.key" : "", p->count,
             secure ? "-P " : "-b ", secure ? flag_text(i, "save-as", "secure") : first,
             secure ? "\n" : "", (int)how->len, (const char *)how->data);
}

static int format_print_plan(struct invocation *i)
{
    const char *out = flag_text(i, "out", ".");
    char path[PATH_BYTES + 32];

    snprintf(path, sizeof path, "%s/cluster.secret", out);
    if (access(path, F_OK) == 0)
        return fail(i->output, EXIT_REFUSED, "%s exists already", path);
    change_stops_at_plan(i, "write the files of a new cluster to %s", out);
    return EXIT_DONE;
}

int run_cluster_format(struct invocation *i)
{
    static struct plan p;
    struct writer how = writer_growing();
    int code = EXIT_REFUSED;

    if (!list_members(i, &p) || !choose_id(i, p.id))
        return EXIT_USAGE;
    if (flag_given(i, "secure") && strncmp(p.id, "00000001", 8) == 0)
        return fail(
            i->output, EXIT_USAGE,
            "users and ACLs need feature level 2 or later: either --secure or --level 1");
    for (size_t n = 0; n < p.count; n++)
        if (p.members[n].id == 0 && p.id[0] != '\0' && strncmp(p.id, "00000003", 8) < 0)
            return fail(
                i->output, EXIT_USAGE,
                "the id 0 needs feature level 3 or later: number the brokers from 1, "
                "or leave --level out");
    if (change_is_dry_run(i))
        return format_print_plan(i);
    if (choose_places(i, &p) && write_files(i, &p, &how)) {
        explain(i, &p, &how);
        code = EXIT_DONE;
    }
    writer_release(&how);
    return code;
}
