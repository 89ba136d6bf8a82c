/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/datadir/temporary.h"

#include "broker/core/settings/config.h"
#include "broker/io/sys/log_sink.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { OPEN_DIRECTORIES = 16 };

static int remove_entry(const char *path, const struct stat *st, int type,
                        struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path);
}

void temporary_remove(const char *path)
{
    nftw(path, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

/* ---- the process that stays ----------------------------------------------------------
 */

/* Nobody who waits for the broker's output, its port or its terminal shall wait for us.
 */
static void let_go_of_all_but(int input)
{
    const int nothing = open("/dev/null", O_RDWR);

    dup2(input, STDIN_FILENO);
    dup2(nothing, STDOUT_FILENO);
    dup2(nothing, STDERR_FILENO);
    closefrom(STDERR_FILENO + 1);
    setsid();
    if (chdir("/") != 0)
        _exit(1);
}

static void outlive(int fd, const char *path)
{
    char byte;

    let_go_of_all_but(fd);
    prctl(PR_SET_NAME, "leatd-cleanup");
    while (read(STDIN_FILENO, &byte, 1) < 0 && errno == EINTR)
        continue;
    temporary_remove(path);
    _exit(0);
}

/* The broker's end of the pipe is never closed but by its own. */
static bool leave_somebody(const char *path)
{
    int ends[2];
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    pid = fork();
    if (pid == 0) {
        close(ends[1]);
        outlive(ends[0], path);
    }
    close(ends[0]);
    if (pid < 0)
        close(ends[1]);
    return pid > 0;
}

/* ---- where ---------------------------------------------------------------------------
 */

static bool is_in_memory(const char *directory)
{
    struct statfs st;

    return statfs(directory, &st) == 0 && st.f_type == TMPFS_MAGIC;
}

static char *make_in(const char *directory)
{
    const size_t size = strlen(directory) + sizeof "/leatd-XXXXXX";
    char *path = must_alloc(size);

    snprintf(path, size, "%s/leatd-XXXXXX", directory);
    if (mkdtemp(path) != NULL)
        return path;
    free(path);
    return NULL;
}

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return value != NULL && value[0] == '/' ? value : otherwise;
}

static char *make(bool in_memory, char why[static 160])
{
    const char *const places[] = {"/dev/shm", variable("XDG_RUNTIME_DIR", "/run"),
                                  variable("TMPDIR", "/tmp"), "/tmp"};
    char *path = NULL;

    if (!in_memory) {
        path = make_in(variable("TMPDIR", "/tmp"));
        if (path == NULL)
            snprintf(why, 160, "no temporary directory can be created: %s",
                     strerror(errno));
        return path;
    }
    for (size_t i = 0; path == NULL && i < sizeof places / sizeof places[0]; i++)
        if (is_in_memory(places[i]))
            path = make_in(places[i]);
    if (path == NULL)
        snprintf(why, 160,
                 "there is no file system in memory that this user may write "
                 "to: mount a tmpfs on /dev/shm, or use --dev");
    return path;
}

char *temporary_new(bool in_memory, char why[static 160])
{
    char *path = make(in_memory, why);

    if (path == NULL || leave_somebody(path))
        return path;
    snprintf(why, 160, "cannot start a process: %s", strerror(errno));
    temporary_remove(path);
    free(path);
    return NULL;
}

static void fit(struct config *config)
{
    static const char *const settings[][2] = {{"journal.file.bytes", "4MiB"},
                                              {"journal.files", "4"},
                                              {"disk.reserve", "8MiB"},
                                              {"disk.io", "posix"},
                                              {"scrub.bytes.per.second", "0"}};
    char why[160];

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        CHECK(!config_set(config, bytes_of(settings[i][0]), settings[i][1],
                          CONFIG_FROM_DEFAULT, why));
}

const char *temporary_or_not(struct config *config, bool dev, char **made)
{
    const char *path = config_text(config, CONFIG_DATA);
    const bool in_memory = strcmp(path, DATA_IN_MEMORY) == 0;
    char why[160];

    if (!in_memory && !dev)
        return path;
    *made = temporary_new(in_memory, why);
    if (*made == NULL)
        SAY(ERROR, "broker.start", why);
    else if (in_memory)
        fit(config);
    return *made;
}
