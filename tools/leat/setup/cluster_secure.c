/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/setup/cluster_secure.h"

#include "proto/auth/scram_line.h"
#include "tools/leat/setup/authority.h"
#include "tools/leat/cli/new_file.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cli/profile.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

enum { PASSWORD_LEN = 24, PATH_BYTES = 4096 };

struct secure {
    struct invocation *i;
    const char *out, *home, *servers, *profile;
    struct authority *authority;
    char password[PASSWORD_LEN + 1];
};

static bool fail_memory(const struct secure *s)
{
    fail(s->i->output, EXIT_REFUSED, "out of memory, or of random numbers");
    return false;
}

static struct writer text_of(const char *text)
{
    struct writer w = writer_growing();

    write_text(&w, text != NULL ? text : "");
    return w;
}

static bool write_to(const struct secure *s, const char *name, mode_t mode,
                     struct writer *text)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "%s/%s", s->out, name);
    return new_file(s->i, path, mode, text);
}

static bool write_pair(const struct secure *s, const char *name, struct pair *p)
{
    struct writer certificate = text_of(p->certificate), key = text_of(p->key);
    char file[64];
    bool written;

    pair_release(p);
    snprintf(file, sizeof file, "%s.crt", name);
    written = write_to(s, file, 0644, &certificate);
    snprintf(file, sizeof file, "%s.key", name);
    if (written)
        return write_to(s, file, 0600, &key);
    writer_release(&key);
    return false;
}

/* ---- the administrator ---- */

/* 120 bits, of letters that nobody takes for another. */
static bool choose_password(struct secure *s)
{
    static const char letters[] = "abcdefghijkmnpqrstuvwxyz23456789";
    unsigned char random[PASSWORD_LEN];

    _Static_assert(sizeof letters == 33, "five bits each");
    if (getrandom(random, sizeof random, 0) != sizeof random)
        return false;
    for (size_t n = 0; n < PASSWORD_LEN; n++)
        s->password[n] = letters[random[n] % 32];
    return true;
}

static bool write_keys(const struct secure *s, enum scram_hash hash, struct writer *to)
{
    struct scram_salt salt = {.iterations = SCRAM_ITERATIONS_MIN, .len = SCRAM_SALT_OURS};
    struct scram_salted salted;
    struct scram_keys keys;

    if (getrandom(salt.bytes, salt.len, 0) != (ssize_t)salt.len ||
        scram_salt_password(hash, bytes_of(s->password), &salt, &salted) ||
        scram_keys_make(hash, &salt, &salted, &keys))
        return false;
    scram_line_write(to, bytes_of(ADMINISTRATOR), &keys);
    write_text(to, "\n");
    return true;
}

static bool write_first_user(const struct secure *s)
{
    struct writer w = text_of("# Initial users of a new cluster. Not read again once the "
                              "cluster has metadata.\n");

    if (write_keys(s, SCRAM_SHA_256, &w) && write_keys(s, SCRAM_SHA_512, &w))
        return write_to(s, "first.users", 0600, &w);
    writer_release(&w);
    return fail_memory(s);
}

/* ---- the cluster ---- */

void secure_free(struct secure *s)
{
    if (s == NULL)
        return;
    authority_free(s->authority);
    explicit_bzero(s->password, sizeof s->password);
    free(s);
}

static bool write_shared(struct secure *s)
{
    struct pair p;

    s->authority = authority_new("Leat cluster authority", &p);
    if (s->authority == NULL || !choose_password(s))
        return fail_memory(s);
    return write_pair(s, "ca", &p) && write_first_user(s);
}

struct secure *secure_begin(struct invocation *i, const char *out, const char *home,
                            const char *servers)
{
    struct secure *s = calloc(1, sizeof *s);

    if (s == NULL) {
        fail(i->output, EXIT_REFUSED, "out of memory");
        return NULL;
    }
    *s = (struct secure){.i = i,
                         .out = out,
                         .home = home,
                         .servers = servers,
                         .profile = flag_text(i, "save-as", "secure")};
    if (profile_is_there(i->output, s->profile))
        fail(i->output, EXIT_REFUSED,
             "profile %s exists already: choose another name with --save-as", s->profile);
    else if (write_shared(s))
        return s;
    secure_free(s);
    return NULL;
}

bool secure_add_node(struct secure *s, long id, const char *host, struct writer *settings)
{
    struct pair p;
    char name[32];

    snprintf(name, sizeof name, "node-%ld", id);
    if (!authority_sign(s->authority, host, &p)) {
        fail(s->i->output, EXIT_REFUSED, "cannot create a certificate for '%s'", host);
        return false;
    }
    write_format(settings,
                 "tls = required\n"
                 "ssl.keystore.certificate.chain = %s/%s.crt\n"
                 "ssl.keystore.key = %s/%s.key\n"
                 "ssl.truststore.certificates = %s/ca.crt\n"
                 "login = SCRAM-SHA-256,SCRAM-SHA-512\n"
                 "first.users.file = %s/first.users\n"
                 "acl = enforce\n"
                 "super.users = User:" ADMINISTRATOR "\n",
                 s->home, name, s->home, name, s->home, s->home);
    return write_pair(s, name, &p);
}

/* ---- who connects ---- */

static bool write_profile(const struct secure *s)
{
    char settings[6][PATH_BYTES];
    const char *pairs[6];

    for (int n = 0; n < 6; n++)
        pairs[n] = settings[n];
    snprintf(settings[0], PATH_BYTES, "bootstrap.servers=%s", s->servers);
    snprintf(settings[1], PATH_BYTES, "security.protocol=sasl_ssl");
    snprintf(settings[2], PATH_BYTES, "ssl.ca.location=%s/ca.crt", s->out);
    snprintf(settings[3], PATH_BYTES, "sasl.mechanism=SCRAM-SHA-512");
    snprintf(settings[4], PATH_BYTES, "sasl.username=" ADMINISTRATOR);
    snprintf(settings[5], PATH_BYTES, "sasl.password=%s", s->password);
    return profile_save(s->i->output, s->profile, pairs, 6) == EXIT_DONE;
}

/* librdkafka's names, for kcat and Python; and Java's. */
static bool write_properties(const struct secure *s)
{
    struct writer native = writer_growing(), java = writer_growing();

    write_format(&native,
                 "bootstrap.servers=%s\nsecurity.protocol=sasl_ssl\n"
                 "ssl.ca.location=%s/ca.crt\nsasl.mechanism=SCRAM-SHA-512\n"
                 "sasl.username=" ADMINISTRATOR "\nsasl.password=%s\n",
                 s->servers, s->out, s->password);
    write_format(&java,
                 "bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\n"
                 "ssl.truststore.type=PEM\nssl.truststore.location=%s/ca.crt\n"
                 "sasl.mechanism=SCRAM-SHA-512\n"
                 "sasl.jaas.config=org.apache.kafka.common.security.scram."
                 "ScramLoginModule required username=\"" ADMINISTRATOR
                 "\" password=\"%s\";\n",
                 s->servers, s->out, s->password);
    if (write_to(s, "admin.properties", 0600, &native))
        return write_to(s, "admin-java.properties", 0600, &java);
    writer_release(&java);
    return false;
}

bool secure_end(struct secure *s, struct writer *how)
{
    const bool written = write_properties(s) && write_profile(s);

    write_format(how,
                 "Connect as " ADMINISTRATOR ", who may do everything:\n"
                 "  leat    leat -P %s cluster status\n"
                 "  kcat    kcat -F %s/admin.properties -L\n"
                 "  Java    kafka-topics.sh --bootstrap-server %s --command-config "
                 "%s/admin-java.properties --list\n"
                 "  Python  Producer(dict(line.strip().split('=', 1) for line in "
                 "open('%s/admin.properties')))\n"
                 "To add a user and ACLs:\n"
                 "  leat -P %s user add app\n"
                 "  leat -P %s acl add app --producer orders\n"
                 "ca.key signs certificates for further brokers, and no broker needs it: "
                 "keep it in a safe place.",
                 s->profile, s->out, s->servers, s->out, s->out, s->profile, s->profile);
    secure_free(s);
    return written;
}
