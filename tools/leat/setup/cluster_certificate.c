/* SPDX-License-Identifier: Apache-2.0
 *
 * leat cluster certificate: for brokers that come later, and when a key must change. */
#include "tools/leat/cli/change.h"
#include "tools/leat/setup/authority.h"
#include "tools/leat/cli/new_file.h"
#include "tools/leat/output/output.h"
#include "tools/leat/setup/run.h"
#include "tools/leat/cli/session.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

enum { PATH_BYTES = 4096 };

static bool write_one(struct invocation *i, const char *host, const char *kind,
                      mode_t mode, const char *text)
{
    struct writer w = writer_growing();
    char path[PATH_BYTES];

    write_text(&w, text);
    snprintf(path, sizeof path, "%s/%s.%s", flag_text(i, "out", "."), host, kind);
    return new_file(i, path, mode, &w);
}

static int sign(struct invocation *i, const struct authority *a, const char *host)
{
    struct pair p;
    bool written;

    if (strchr(host, '/') != NULL || !authority_sign(a, host, &p))
        return fail(i->output, EXIT_USAGE, "cannot create a certificate for '%s'", host);
    written = write_one(i, host, "key", 0600, p.key) &&
              write_one(i, host, "crt", 0644, p.certificate);
    pair_release(&p);
    if (!written)
        return EXIT_REFUSED;
    done(i->output, "written", host, "wrote %s.crt and %s.key", host, host);
    return EXIT_DONE;
}

int run_cluster_certificate(struct invocation *i)
{
    const char *from = flag_text(i, "authority", "."), *out = flag_text(i, "out", ".");
    char certificate[PATH_BYTES], key[PATH_BYTES];
    struct authority *a;
    int code = EXIT_DONE;

    snprintf(certificate, sizeof certificate, "%s/ca.crt", from);
    snprintf(key, sizeof key, "%s/ca.key", from);
    a = authority_open(certificate, key);
    if (a == NULL)
        return fail(i->output, EXIT_NOT_FOUND,
                    "%s lacks ca.crt or ca.key: give their directory with --authority",
                    from);
    if (change_stops_at_plan(i, "write new keys and certificates to %s", out)) {
        authority_free(a);
        return EXIT_DONE;
    }
    if (mkdir(out, 0755) != 0 && errno != EEXIST)
        code = fail(i->output, EXIT_REFUSED, "%s cannot be created: %s", out,
                    strerror(errno));
    for (unsigned n = 0; n < i->argument_count && code == EXIT_DONE; n++)
        code = sign(i, a, i->arguments[n]);
    authority_free(a);
    return code;
}
