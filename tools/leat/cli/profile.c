/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/profile.h"

#include "proto/base/conf.h"
#include "proto/base/conf_lint.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/command.h"
#include "proto/tls/setting_value.h"
#include "tools/leat/cli/password.h"
#include "tools/leat/cli/run.h"
#include "tools/leat/cli/session.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PASSWORD_KEY "sasl.password="

/* The file as it is, empty when there is none; NULL with errno when it cannot be read. */
static char *file_text(const char *path, size_t *len)
{
    FILE *f = fopen(path, "r");
    char *text = NULL;
    size_t size = 0;
    ssize_t got = f != NULL ? getdelim(&text, &size, '\0', f) : -1;
    int cause = errno;
    struct stat link;
    const bool is_absent =
        f == NULL && (cause == ENOENT || cause == ENOTDIR) && lstat(path, &link) != 0;

    *len = got > 0 ? (size_t)got : 0;
    if (got < 0 && (f == NULL ? !is_absent : !feof(f))) {
        free(text);
        text = NULL;
    } else if (text == NULL) {
        text = strdup("");
    }
    if (f != NULL)
        fclose(f);
    errno = cause;
    return text;
}

static bool file_path(char *path, size_t size, bool make_dir)
{
    const char *base = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    char dir[512];

    if (base != NULL && base[0] == '/')
        snprintf(dir, sizeof dir, "%s", base);
    else if (home != NULL)
        snprintf(dir, sizeof dir, "%s/.config", home);
    else
        return false;
    if (make_dir)
        mkdir(dir, 0700);
    snprintf(path, size, "%s/leat", dir);
    if (make_dir)
        mkdir(path, 0700);
    return (size_t)snprintf(path, size, "%s/leat/profiles.conf", dir) < size;
}

typedef void profile_visit(void *to, const char *section, const char *key,
                           const char *value);

static char *copy_of(struct bytes b)
{
    return strndup((const char *)b.data, b.len);
}

static int wrong_row(const struct output *o, const char *path, const struct conf *file)
{
    return fail(o, EXIT_USAGE, "%s:%u: %s", path, file->line, file->why);
}

/* A program that runs as another user may not be able to look into its HOME at all. Then
 * there is no sign that a profile was meant. */
static int profile_report_unreadable(const struct output *o, const char *path, int cause)
{
    char folder[600];
    struct stat st;

    snprintf(folder, sizeof folder, "%.*s", (int)(strrchr(path, '/') - path), path);
    if (lstat(folder, &st) == 0)
        return fail(o, EXIT_USAGE,
                    "cannot read the profiles in %s: %s; repair or remove the file", path,
                    strerror(cause));
    say(o, "leat: %s: %s; no profile is read", path, strerror(cause));
    return EXIT_DONE;
}

bool profile_is_readable(const struct output *o)
{
    char path[600], *text;
    size_t len;

    if (!file_path(path, sizeof path, false))
        return true;
    text = file_text(path, &len);
    if (text == NULL) {
        say(o, "leat: %s: %s; no profile is read", path, strerror(errno));
        return false;
    }
    free(text);
    return true;
}

struct profile_lint {
    const struct output *output;
    const char *path, *section;
};

static void profile_warn(void *ctx, struct bytes section, const char *text)
{
    const struct profile_lint *lint = ctx;

    if (section.len == 0 || bytes_equal(section, bytes_of(lint->section)))
        say(lint->output, "leat: %s, %s", lint->path, text);
}

/* Warns of the lines that decide the settings of one profile. */
static void profile_lint(const struct output *o, const char *name)
{
    char path[600];
    size_t len = 0;
    char *text = file_path(path, sizeof path, false) ? file_text(path, &len) : NULL;

    conf_lint((struct bytes){(const uint8_t *)text, len}, profile_warn,
              &(struct profile_lint){o, path, name});
    free(text);
}

/* Hand over every section (key NULL) and setting in order; section "" is the file's
 * head. */
static int walk(const struct output *o, profile_visit *visit, void *to)
{
    char path[600], *text, *section = NULL;
    int code = EXIT_DONE;
    enum conf_kind kind;
    struct conf file;
    size_t len;

    if (!file_path(path, sizeof path, false))
        return EXIT_DONE;
    text = file_text(path, &len);
    if (text == NULL)
        return profile_report_unreadable(o, path, errno);
    file = conf_of((struct bytes){(const uint8_t *)text, len});
    while ((kind = conf_next(&file)) == CONF_SECTION || kind == CONF_SETTING) {
        char *name = copy_of(file.name), *value = NULL;

        if (kind == CONF_SECTION) {
            free(section);
            section = name;
            visit(to, section, NULL, NULL);
            continue;
        }
        value = copy_of(file.value);
        visit(to, section != NULL ? section : "", name, value);
        free(name);
        free(value);
    }
    if (kind == CONF_WRONG)
        code = wrong_row(o, path, &file);
    free(section);
    free(text);
    return code;
}

struct lookup {
    const char *name;
    char current[128];
    bool found;
    void (*each)(void *to, const char *key, const char *value);
    void *to;
};

static void find_current(void *to, const char *section, const char *key,
                         const char *value)
{
    struct lookup *l = to;

    if (section[0] == '\0' && key != NULL && strcmp(key, "current") == 0)
        snprintf(l->current, sizeof l->current, "%s", value);
}

static void find_settings(void *to, const char *section, const char *key,
                          const char *value)
{
    struct lookup *l = to;

    if (strcmp(section, l->name) != 0)
        return;
    l->found = true;
    if (key != NULL)
        l->each(l->to, key, value);
}

int profile_each(const struct output *o, const char *name,
                 void (*each)(void *to, const char *key, const char *value), void *to)
{
    struct lookup l = {.name = name, .each = each, .to = to};
    int code = walk(o, find_current, &l);

    if (code != EXIT_DONE)
        return code;
    if (name == NULL && l.current[0] == '\0')
        return EXIT_DONE;
    if (name == NULL)
        l.name = l.current;
    profile_lint(o, l.name);
    code = walk(o, find_settings, &l);
    if (code == EXIT_DONE && !l.found)
        return fail(o, EXIT_NOT_FOUND, "no profile '%s' (see: leat profile list)",
                    l.name);
    return code;
}

static void look_on(void *to, const char *key, const char *value)
{
}

bool profile_is_there(const struct output *o, const char *name)
{
    struct lookup l = {.name = name, .each = look_on};

    return walk(o, find_settings, &l) == EXIT_DONE && l.found;
}

/* ---- commands ------------------------------------------------------------------------
 */

/* What changes in the file; NULL: nothing of that kind. */
struct rewrite {
    const char *drop;    /* a section that is left out */
    const char *use;     /* the new current profile */
    const char *must_be; /* a section that has to be there */
    struct writer more;  /* the new form of `drop`, behind the rest */
    bool is_dry_run;     /* everything is checked, and nothing written */
};

static bool is(struct bytes b, const char *text)
{
    return text != NULL && bytes_equal(b, bytes_of(text));
}

/* All else stays as its owner wrote it, with its comments. */
static int change(const struct output *o, const struct rewrite *r, const char *path,
                  struct conf *file, struct writer *to)
{
    struct bytes section = {0};
    bool found = r->must_be == NULL;
    enum conf_kind kind;

    while ((kind = conf_next(file)) == CONF_SECTION || kind == CONF_SETTING) {
        bool current =
            section.len == 0 && kind == CONF_SETTING && is(file->name, "current");

        if (kind == CONF_SECTION) {
            section = file->name;
            found = found || is(section, r->must_be);
        }
        if (section.len > 0 && is(section, r->drop))
            continue;
        write_bytes(to, file->above.data, file->above.len);
        if (current && r->use != NULL)
            write_format(to, "current = %s\n", r->use);
        else if (!current || !is(file->value, r->drop) || r->more.len > 0)
            write_bytes(to, file->row.data, file->row.len);
    }
    if (kind == CONF_WRONG)
        return wrong_row(o, path, file);
    if (!found)
        return fail(o, EXIT_NOT_FOUND, "no profile '%s' (see: leat profile list)",
                    r->must_be);
    write_bytes(to, file->above.data, file->above.len);
    if (to->len > 0 && to->data[to->len - 1] != '\n')
        write_text(to, "\n");
    write_bytes(to, r->more.data, r->more.len);
    return EXIT_DONE;
}

/* Write the file anew beside the old one, then put it in its place. It may hold
 * passwords.
 */
static int replace(const struct output *o, const char *path, const struct writer *text)
{
    char temporary[620];
    FILE *f;
    bool written;
    int fd;

    snprintf(temporary, sizeof temporary, "%s.tmp", path);
    unlink(temporary);
    fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    f = fd >= 0 ? fdopen(fd, "w") : NULL;
    written = f != NULL && fwrite(text->data, 1, text->len, f) == text->len;
    if (f != NULL && fclose(f) != 0)
        written = false;
    if (written && rename(temporary, path) == 0)
        return EXIT_DONE;
    fail(o, EXIT_REFUSED, "%s: %s", written ? path : temporary, strerror(errno));
    unlink(temporary);
    return EXIT_REFUSED;
}

static int rewrite(const struct output *o, const struct rewrite *r)
{
    struct lookup l = {0};
    struct writer out = writer_growing();
    char path[600], *text;
    struct conf file;
    size_t len;
    int code;

    if (!file_path(path, sizeof path, !r->is_dry_run))
        return fail(o, EXIT_REFUSED, "neither HOME nor XDG_CONFIG_HOME is set");
    text = file_text(path, &len);
    if (text == NULL)
        return fail(o, EXIT_REFUSED, "%s: %s", path, strerror(errno));
    code = walk(o, find_current, &l);
    if (r->use != NULL && l.current[0] == '\0')
        write_format(&out, "current = %s\n", r->use);
    file = conf_of((struct bytes){(const uint8_t *)text, len});
    if (code == EXIT_DONE)
        code = change(o, r, path, &file, &out);
    if (code == EXIT_DONE && !r->is_dry_run)
        code =
            out.failed ? fail(o, EXIT_REFUSED, "out of memory") : replace(o, path, &out);
    writer_release(&out);
    free(text);
    return code;
}

/* "key = value", if the file can hold it. */
static bool write_setting(struct writer *to, const char *pair)
{
    size_t len = strcspn(pair, "=:#;[ \t\r\n");

    if (len == 0 || pair[len] != '=')
        return false;
    write_format(to, "%.*s = ", (int)len, pair);
    if (!conf_write_value(to, bytes_of(pair + len + 1)))
        return false;
    write_text(to, "\n");
    return true;
}

int profile_save(const struct output *o, const char *name, const char *const *pairs,
                 size_t count)
{
    struct rewrite r = {.drop = name, .more = writer_growing()};
    int code = EXIT_DONE;

    if (name[0] == '\0' || strpbrk(name, "[]\r\n\t #") != NULL)
        code = fail(o, EXIT_USAGE, "profile '%s': no spaces or brackets", name);
    write_format(&r.more, "\n[%s]\n", name);
    for (size_t n = 0; n < count && code == EXIT_DONE; n++)
        if (!write_setting(&r.more, pairs[n]))
            code = fail(o, EXIT_USAGE, "'%s': write key=value", pairs[n]);
    if (code == EXIT_DONE)
        code = rewrite(o, &r);
    writer_release(&r.more);
    return code;
}

int run_profile_create(struct invocation *i)
{
    const char *name = i->arguments[0];
    char password[sizeof PASSWORD_KEY + PASSWORD_MAX] = PASSWORD_KEY;
    const size_t most = sizeof i->arguments / sizeof i->arguments[0];
    int code = EXIT_DONE;

    if (change_stops_at_plan(i, "create or replace profile %s", name))
        return EXIT_DONE;
    if (flag_given(i, "password-file") && i->argument_count < most) {
        code = password_new(i, name, password + strlen(PASSWORD_KEY));
        i->arguments[i->argument_count++] = password;
    }
    if (code == EXIT_DONE)
        code = profile_save(i->output, name, i->arguments + 1, i->argument_count - 1);
    explicit_bzero(password, sizeof password);

    if (code == EXIT_DONE)
        done(i->output, "created", name,
             "created profile %s (use it: leat profile use %s)", name, name);
    return code;
}

int run_profile_use(struct invocation *i)
{
    struct rewrite r = {.use = i->arguments[0],
                        .must_be = i->arguments[0],
                        .is_dry_run = change_is_dry_run(i)};
    int code = rewrite(i->output, &r);

    if (code == EXIT_DONE && !change_stops_at_plan(i, "use profile %s", i->arguments[0]))
        done(i->output, "used", i->arguments[0], "using profile %s", i->arguments[0]);
    return code;
}

int run_profile_delete(struct invocation *i)
{
    struct rewrite r = {.drop = i->arguments[0],
                        .must_be = i->arguments[0],
                        .is_dry_run = change_is_dry_run(i)};
    int code = rewrite(i->output, &r);

    if (code == EXIT_DONE &&
        !change_stops_at_plan(i, "delete profile %s", i->arguments[0]))
        done(i->output, "deleted", i->arguments[0], "deleted profile %s",
             i->arguments[0]);
    return code;
}

struct listing {
    struct table *table;
    struct lookup *current;
};

static void list_section(void *to, const char *section, const char *key,
                         const char *value)
{
    struct listing *l = to;

    (void)value;
    if (key != NULL)
        return;
    table_text(l->table, section);
    table_number(l->table, strcmp(section, l->current->current) == 0);
}

int run_profile_list(struct invocation *i)
{
    static const struct column columns[] = {{"name", COLUMN_TEXT},
                                            {"current", COLUMN_BOOL}};
    struct lookup current = {0};
    struct listing l = {table_new(i->output, columns, 2), &current};
    int code = walk(i->output, find_current, &current);

    if (code == EXIT_DONE)
        code = walk(i->output, list_section, &l);
    table_print(
        l.table,
        "no profiles (create one: leat profile create NAME bootstrap.servers=HOST:PORT)");
    return code;
}

static bool is_secret(const char *key)
{
    const size_t len = strlen(key);

    return (len > 8 && strcmp(key + len - 8, "password") == 0) ||
           (len > 5 && strcmp(key + len - 5, "token") == 0) ||
           (len > 9 && strcmp(key + len - 9, "user.info") == 0);
}

static void show_setting(void *to, const char *key, const char *value, const char *origin)
{
    const bool is_pasted_key =
        strncmp(key, "ssl.", 4) == 0 && tls_value_may_hold_key(value);

    table_text(to, key);
    table_text(to, is_secret(key) || is_pasted_key ? "(hidden)" : value);
    table_text(to, origin);
}

int run_profile_show(struct invocation *i)
{
    static const struct column columns[] = {
        {"key", COLUMN_TEXT}, {"value", COLUMN_TEXT}, {"origin", COLUMN_TEXT}};
    struct table *t = table_new(i->output, columns, 3);

    session_each(i->session, show_setting, t);
    table_print(t, NULL);
    return EXIT_DONE;
}
