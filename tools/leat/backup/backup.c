/* SPDX-License-Identifier: Apache-2.0
 *
 * `leat backup`. A file gets its name only when it is complete and on disk. */
#include "tools/leat/backup/backup.h"

#include "proto/base/check.h"
#include "tools/leat/backup/run.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct backup_destination {
    const char *path;       /* NULL: stdout */
    char partial[PATH_MAX]; /* the file that is being written; empty: `path` itself */
};

static int backup_check_destination(const struct output *o, const char *path)
{
    struct stat st;

    if (path == NULL && isatty(STDOUT_FILENO))
        return fail(o, EXIT_USAGE, "stdout is a terminal: give -f PATH, or use a pipe");
    if (path != NULL && stat(path, &st) == 0 && !S_ISFIFO(st.st_mode) &&
        !S_ISCHR(st.st_mode))
        return fail(o, EXIT_REFUSED, "%s exists, and is not overwritten", path);
    return EXIT_DONE;
}

/* -1 with errno. */
static int backup_open_destination(struct backup_destination *d)
{
    struct stat st;
    int fd;

    if (d->path == NULL)
        return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    if (stat(d->path, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISCHR(st.st_mode)))
        return open(d->path, O_WRONLY | O_CLOEXEC);
    errno = ENAMETOOLONG;
    fd = snprintf(d->partial, sizeof d->partial, "%s.partial-XXXXXX", d->path) < PATH_MAX
             ? mkostemp(d->partial, O_CLOEXEC)
             : -1;
    if (fd < 0)
        d->partial[0] = '\0';
    return fd;
}

/* 0, or errno. Some network file systems have no RENAME_NOREPLACE, but hard links. */
static int backup_rename_partial(struct backup_destination *d)
{
    int directory, error = 0;

    if (renameat2(AT_FDCWD, d->partial, AT_FDCWD, d->path, RENAME_NOREPLACE) != 0) {
        if (errno != EINVAL || link(d->partial, d->path) != 0)
            return errno;
        unlink(d->partial);
    }
    directory = open(dirname(d->partial), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    d->partial[0] = '\0';
    if (directory < 0)
        return errno == EACCES ? 0 : errno; /* a directory that may only be written to */
    if (fsync(directory) != 0 && errno != EINVAL)
        error = errno;
    close(directory);
    return error;
}

static int backup_write_all(struct backup *b)
{
    struct backup_writer *w = &b->writer;
    int code;

    backup_write_header(w, &b->header);
    for (size_t i = 0; i < b->topic_count; i++)
        backup_write_topic(w, &b->topics[i].topic);
    backup_write_first_commits(b);
    progress_start(&b->progress, b->invocation->output, "backed up");
    code = backup_copy_stable(b);
    if (code == EXIT_DONE)
        code = backup_complete_transactions(b);
    progress_end(&b->progress);
    if (code == EXIT_DONE)
        code = backup_check_losses(b);
    if (code == EXIT_DONE)
        code = backup_confirm_deletions(b);
    if (code == EXIT_DONE)
        code = backup_end_partitions(b);
    if (code != EXIT_DONE)
        return code;
    backup_write_last_commits(b);
    code = backup_write_mqtt_state(b);
    if (code != EXIT_DONE)
        return code;
    security_write(&b->security, w);
    backup_write_end(w);
    if (w->error == 0 &&
        (fflush(w->file) != 0 || (b->is_regular_file && fsync(fileno(w->file)) != 0)))
        w->error = errno;
    return EXIT_DONE;
}

/* A write to a full pipe would not return, and there is no file to remove. */
static void backup_exit_interrupted(void)
{
    _exit(EXIT_INTERRUPTED);
}

static int backup_write_to(struct backup *b, struct backup_destination *d)
{
    const struct output *o = b->invocation->output;
    struct backup_writer *w = &b->writer;
    int fd, code = EXIT_DONE;
    struct stat st;

    fd = backup_open_destination(d);
    session_on_interrupt(d->partial[0] != '\0' ? NULL : backup_exit_interrupted);
    w->file = fd < 0 ? NULL : fdopen(fd, "w");
    if (w->file == NULL) {
        w->error = errno;
        if (fd >= 0)
            close(fd);
    } else {
        b->is_regular_file = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
        code = backup_write_all(b);
        if (code != EXIT_DONE || w->error != 0)
            __fpurge(w->file); /* fclose must not block on a pipe again */
        if (fclose(w->file) != 0 && w->error == 0)
            w->error = errno;
    }
    if (code == EXIT_DONE && w->error == 0 && d->partial[0] != '\0')
        w->error = backup_rename_partial(d);
    if (d->partial[0] != '\0')
        unlink(d->partial);
    if (code != EXIT_DONE || w->error == 0)
        return code;
    if (session_interrupted())
        return fail(o, EXIT_INTERRUPTED, "interrupted");
    return fail(o, EXIT_REFUSED, "%s cannot be written: %s",
                d->path != NULL ? d->path : "stdout", strerror(w->error));
}

static void backup_report(const struct backup *b, const char *path, bool is_dry_run)
{
    const struct output *o = b->invocation->output;
    char topics[96], records[32], bytes[32], security[SECURITY_TEXT],
        mqtt[MQTT_STATE_TEXT];
    size_t count = 0;

    for (size_t i = 0; i < b->topic_count; i++)
        count += !b->topics[i].is_deleted || b->topics[i].was_copied;
    if (b->header.has_mqtt)
        say(o, "the backup includes %s", mqtt_counts_text(b->mqtt_counts, mqtt));
    if (b->header.has_security)
        say(o, "the backup includes %s; keep it secret",
            security_text(&b->security, security));
    snprintf(topics, sizeof topics, "%zu %s and the offsets of %zu %s", count,
             plural(count, "topic", "topics"), b->group_count,
             plural(b->group_count, "group", "groups"));
    if (b->topic_count == 0)
        print_error("leat: the backup has no topics: there are none, or this user may "
                    "describe none");
    count_text(b->records, records);
    bytes_text(b->writer.bytes, bytes);
    if (is_dry_run)
        say(o, "would: back up %s", topics);
    else if (path == NULL) /* stdout holds the backup */
        say(o, "backed up %s: %s %s, %s", topics, records,
            plural(b->records, "record", "records"), bytes);
    else
        done(o, "backed up", path, "backed up %s to %s: %s %s, %s", topics, path, records,
             plural(b->records, "record", "records"), bytes);
}

int run_backup(struct invocation *i)
{
    const char *path = flag_text(i, "file", "-");
    const bool is_dry_run = change_is_dry_run(i);
    struct backup_destination d = {.path = strcmp(path, "-") == 0 ? NULL : path};
    struct backup b = {.invocation = i};
    int code = is_dry_run ? EXIT_DONE : backup_check_destination(i->output, d.path);

    if (code != EXIT_DONE)
        return code;
    if (!calls_init(&b.calls, i))
        return EXIT_USAGE;
    arena_init(&b.arena, 0);
    map_init(&b.by_name);
    map_init(&b.deleted_ids);
    b.header.has_security = flag_given(i, "security");
    if (b.header.has_security)
        code = security_fetch(&b.security, &b.calls);
    if (code == EXIT_DONE)
        code = backup_describe(&b);
    if (code == EXIT_DONE && !flag_given(i, "no-mqtt"))
        code = backup_fetch_mqtt(&b);
    if (code == EXIT_DONE && !is_dry_run)
        code = backup_write_to(&b, &d);
    if (code == EXIT_DONE)
        backup_report(&b, d.path, is_dry_run);
    calls_cancel(&b.calls);
    mqtt_state_release(&b.mqtt);
    security_release(&b.security);
    map_release(&b.by_name);
    map_release(&b.deleted_ids);
    arena_release(&b.arena);
    return code;
}
