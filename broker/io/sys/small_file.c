/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/small_file.h"

#include "proto/base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PIECE = 4096 };

/* Not blocking: it might be a pipe to which nobody writes. */
enum status small_file_read(const char *path, struct writer *out, char why[static 160])
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const size_t begin = out->len;
    ssize_t n = fd < 0 ? -1 : 1;

    while (n > 0 && out->len - begin <= SMALL_FILE_MAX) {
        uint8_t *at = write_reserve(out, PIECE);

        CHECK(at != NULL);
        n = read(fd, at, PIECE);
        out->len -= PIECE - (size_t)(n > 0 ? n : 0);
    }
    if (n < 0)
        snprintf(why, 160, "the file cannot be read: %s", strerror(errno));
    else if (n > 0)
        snprintf(why, 160, "the file is larger than 1 MiB");
    if (fd >= 0)
        close(fd);
    return n == 0 ? STATUS_OK : STATUS_INVALID_CONFIG;
}
