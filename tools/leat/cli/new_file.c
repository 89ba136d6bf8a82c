/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/new_file.h"

#include "tools/leat/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static bool write_all(int fd, const struct writer *text)
{
    for (size_t at = 0; at < text->len;) {
        const ssize_t n = write(fd, text->data + at, text->len - at);

        if (n < 0 && errno != EINTR)
            return false;
        at += n > 0 ? (size_t)n : 0;
    }
    return fsync(fd) == 0;
}

bool new_file(struct invocation *i, const char *path, mode_t mode, struct writer *text)
{
    const int fd =
        text->failed ? -1 : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    bool written = fd >= 0 && write_all(fd, text);
    const int cause = text->failed ? ENOMEM : errno;

    if (fd >= 0 && close(fd) != 0)
        written = false;
    if ((mode & 077) == 0 && text->data != NULL)
        explicit_bzero(text->data, text->len);
    writer_release(text);
    if (!written)
        fail(i->output, EXIT_REFUSED, "%s cannot be written: %s", path, strerror(cause));
    return written;
}
