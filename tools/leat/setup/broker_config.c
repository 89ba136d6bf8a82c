/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/setup/broker_config.h"

#include "tools/leat/setup/authority.h"
#include "tools/leat/cli/new_file.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { PATH_BYTES = 4200, HTTP_PORT = 9644, HTTP_PORTS = 1000 };

#define CHAIN_KEY "ssl.keystore.certificate.chain"

const char *broker_template_get(const struct broker_template *t, const char *key)
{
    const leat_config_row *row;

    for (size_t at = 0; (row = leat_reply_config(t->settings, at)) != NULL; at++)
        if (strcmp(row->key, key) == 0)
            return row->value;
    return "";
}

/* Whether a line of the configuration sets the key. */
static bool broker_config_has(const struct writer *w, const char *key)
{
    const size_t len = strlen(key);

    for (size_t at = 0; at + len + 2 < w->len; at++)
        if (w->data[at] == '\n' && memcmp(w->data + at + 1, key, len) == 0 &&
            memcmp(w->data + at + 1 + len, " =", 2) == 0)
            return true;
    return false;
}

/* The first value of a key counts. */
__attribute__((format(printf, 3, 4))) static void broker_config_put(struct writer *w,
                                                                    const char *key,
                                                                    const char *format,
                                                                    ...)
{
    char value[4 * PATH_BYTES];
    va_list args;
    int len;

    if (broker_config_has(w, key))
        return;
    va_start(args, format);
    len = vsnprintf(value, sizeof value, format, args);
    va_end(args);
    if (len >= (int)sizeof value || strpbrk(value, "\r\n") != NULL ||
        strpbrk(key, "\r\n") != NULL || strcmp(value, "(hidden)") == 0)
        write_format(w, "# %.*s could not be copied: set it here.\n",
                     (int)strcspn(key, "\r\n"), key);
    else
        write_format(w, "%s = %s\n", key, value);
}

static bool broker_config_put_flags(struct invocation *i, struct writer *w)
{
    const char *pair;
    char key[256];

    for (unsigned n = 0; (pair = flag_nth(i, "config", n)) != NULL; n++) {
        const size_t len = strcspn(pair, "=");

        if (len == 0 || len >= sizeof key || pair[len] != '=') {
            fail(i->output, EXIT_USAGE, "-c '%s': write KEY=VALUE", pair);
            return false;
        }
        snprintf(key, sizeof key, "%.*s", (int)len, pair);
        broker_config_put(w, key, "%s", pair + len + 1);
    }
    return true;
}

/* The broker's own address, then the template's listeners that have a name, at `host`. */
static void broker_config_put_addresses(struct writer *w, const struct broker_template *t,
                                        const char *key, const char *host, long port)
{
    struct writer list = writer_growing();

    write_format(&list, "%s:%ld", host, port);
    for (const char *at = broker_template_get(t, key); *at != '\0';) {
        const size_t len = strcspn(at, ", ");
        const char *name_end = memchr(at, ':', len), *colon = memrchr(at, ':', len);

        if (name_end != NULL && name_end != colon && strncmp(name_end, "://", 3) == 0)
            write_format(&list, ",%.*s://%s%.*s", (int)(name_end - at), at, host,
                         (int)(at + len - colon), colon);
        at += len + strspn(at + len, ", ");
    }
    broker_config_put(w, key, "%.*s", (int)list.len, (const char *)list.data);
    writer_release(&list);
}

static bool broker_config_write_pem(struct invocation *i, const struct broker_template *t,
                                    long id, const char *ending, const char *pem)
{
    struct writer w = writer_growing();
    char path[PATH_BYTES];

    write_text(&w, pem);
    snprintf(path, sizeof path, "%s/node-%ld.%s", t->out, id, ending);
    return new_file(i, path, strcmp(ending, "key") == 0 ? 0600 : 0644, &w);
}

static bool broker_config_sign(struct invocation *i, const struct broker_template *t,
                               const struct member *m)
{
    const char *from = flag_text(i, "authority", t->out);
    char certificate[PATH_BYTES], key[PATH_BYTES];
    struct authority *a;
    struct pair p;
    bool written;

    snprintf(certificate, sizeof certificate, "%s/ca.crt", from);
    snprintf(key, sizeof key, "%s/ca.key", from);
    a = authority_open(certificate, key);
    written = a != NULL && authority_sign(a, m->host, &p);
    if (a == NULL)
        fail(i->output, EXIT_REFUSED,
             "the cluster uses TLS, and %s lacks ca.crt or ca.key: give their directory "
             "with --authority, or name the broker's own files with -c " CHAIN_KEY
             "=PATH -c ssl.keystore.key=PATH",
             from);
    else if (!written)
        fail(i->output, EXIT_REFUSED, "cannot create a certificate for '%s'", m->host);
    authority_free(a);
    if (!written)
        return false;
    written = broker_config_write_pem(i, t, m->id, "key", p.key) &&
              broker_config_write_pem(i, t, m->id, "crt", p.certificate);
    pair_release(&p);
    return written;
}

/* The files are expected where the running broker has its own. */
static bool broker_config_put_certificate(struct invocation *i, struct writer *w,
                                          const struct broker_template *t,
                                          const struct member *m)
{
    const char *chain = broker_template_get(t, CHAIN_KEY), *slash = strrchr(chain, '/');
    char home[PATH_BYTES];

    if (chain[0] == '\0' || broker_config_has(w, CHAIN_KEY))
        return true;
    if (member_is_loopback(m->host))
        snprintf(home, sizeof home, "%s/", t->out);
    else
        snprintf(home, sizeof home, "%.*s", slash ? (int)(slash - chain) + 1 : 0, chain);
    broker_config_put(w, CHAIN_KEY, "%snode-%ld.crt", home, m->id);
    broker_config_put(w, "ssl.keystore.key", "%snode-%ld.key", home, m->id);
    return broker_config_sign(i, t, m);
}

/* Cluster-wide settings reach the broker by themselves, and first users are only for a
 * new cluster. A rack is never guessed. */
static void broker_config_put_template(struct writer *w, const leat_reply *settings)
{
    const leat_config_row *row;

    for (size_t at = 0; (row = leat_reply_config(settings, at)) != NULL; at++)
        if (strcmp(row->origin, "default") != 0 && strcmp(row->origin, "cluster") != 0 &&
            strcmp(row->key, "first.users.file") != 0 && strcmp(row->key, "rack") != 0)
            broker_config_put(w, row->key, "%s", row->value);
}

static bool broker_config_compose(struct invocation *i, struct writer *w,
                                  const struct broker_template *t, const struct member *m)
{
    const bool is_here = member_is_loopback(m->host);

    write_format(w, "# Broker %ld, with the settings of broker %d.\n", m->id,
                 (int)strtol(broker_template_get(t, "node.id"), NULL, 10));
    broker_config_put(w, "node.id", "%ld", m->id);
    if (!broker_config_put_flags(i, w))
        return false;
    if (broker_template_get(t, "rack")[0] != '\0' && !broker_config_has(w, "rack")) {
        fail(i->output, EXIT_USAGE,
             "the cluster has racks: name the new broker's with -c rack=NAME");
        return false;
    }
    broker_config_put_addresses(w, t, "listen", is_here ? m->host : "0.0.0.0", m->port);
    broker_config_put_addresses(w, t, "advertise", m->host, m->port);
    broker_config_put(w, "controllers", "%s", t->controllers);
    broker_config_put(w, "cluster.id", "%s", t->cluster_id);
    broker_config_put(w, "cluster.secret.file", "%s", t->secret_path);
    if (is_here) {
        broker_config_put(w, "data", "%s/data-%ld", t->out, m->id);
        broker_config_put(w, "http.listen", "127.0.0.1:%ld",
                          HTTP_PORT + (m->id - 1) % HTTP_PORTS);
    }
    if (!broker_config_put_certificate(i, w, t, m))
        return false;
    broker_config_put_template(w, t->settings);
    broker_config_put_template(w, t->topic_defaults);
    return true;
}

bool broker_config_write(struct invocation *i, const struct broker_template *t,
                         const struct member *m)
{
    struct writer w = writer_growing();
    char path[PATH_BYTES];

    if (!broker_config_compose(i, &w, t, m)) {
        writer_release(&w);
        return false;
    }
    snprintf(path, sizeof path, "%s/node-%ld.conf", t->out, m->id);
    return new_file(i, path, 0644, &w);
}
