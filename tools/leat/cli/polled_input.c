/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/polled_input.h"

#include "tools/leat/cli/session.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

enum { TICK_MS = 1000, CALLBACKS_PER_POLL = 1024 };

static ssize_t polled_input_read(void *cookie, char *to, size_t size)
{
    struct polled_input *input = cookie;

    while (!session_interrupted()) {
        struct pollfd fds[] = {{.fd = input->fd, .events = POLLIN},
                               {.fd = leat_client_fd(input->client), .events = POLLIN}};
        ssize_t got;

        if (poll(fds, 2, TICK_MS) < 0 && errno != EINTR)
            return -1;
        if (fds[1].revents != 0)
            leat_client_dispatch(input->client, CALLBACKS_PER_POLL);
        input->tick(input->ctx);
        if (fds[0].revents == 0)
            continue;
        got = read(input->fd, to, size);
        if (got >= 0 || (errno != EINTR && errno != EAGAIN))
            return got;
    }
    errno = EINTR;
    return -1;
}

FILE *polled_input_open(struct polled_input *input)
{
    FILE *stream =
        fopencookie(input, "r", (cookie_io_functions_t){.read = polled_input_read});

    if (stream != NULL)
        (void)setvbuf(stream, input->buffer, _IOFBF, sizeof input->buffer);
    return stream;
}
