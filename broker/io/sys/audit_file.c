/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/audit_file.h"

#include "broker/io/sys/log_sink.h"
#include "broker/io/sys/reload.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static struct {
    const char *path;
    int fd;
} audit_file;

/* O_NONBLOCK: a FIFO without a reader is an error, not a wait. */
static int audit_file_open_path(void)
{
    const int fd = open(audit_file.path,
                        O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);

    if (fd < 0)
        SAY(ERROR, "audit.not_opened", "the file of audit.log.file cannot be opened",
            TEXT("file", audit_file.path), TEXT("error", strerror(errno)));
    return fd;
}

/* The writer keeps its descriptor, and so the old file if there is no new one. */
static void audit_file_reopen(void *ctx)
{
    const int fd = audit_file_open_path();

    if (fd < 0)
        return;
    dup3(fd, audit_file.fd, O_CLOEXEC);
    close(fd);
}

bool audit_file_open(const char *path, struct reload *reload)
{
    if (path[0] == '\0')
        return true;
    audit_file.path = path;
    audit_file.fd = audit_file_open_path();
    if (audit_file.fd < 0)
        return false;
    sink_set_audit_fd(audit_file.fd);
    reload_watch_output(reload, path, audit_file_reopen, NULL);
    return true;
}
