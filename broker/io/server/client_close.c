/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/client_close.h"

#include <poll.h>
#include <sys/ioctl.h>

bool client_has_closed(const struct connection *c)
{
    struct pollfd end = {.fd = c->fd, .events = POLLRDHUP};

    return c->state == CONNECTION_GONE || c->eof || poll(&end, 1, 0) > 0;
}

static bool client_may_have_sent_messages(const struct connection *c)
{
    int unread = 0;

    return c->state <= CONNECTION_OPEN && c->protocol != NULL &&
           c->protocol->is_one_way &&
           (c->in_end > c->in_begin || c->out.secure != NULL ||
            (ioctl(c->fd, FIONREAD, &unread) == 0 && unread > 0));
}

bool client_end_queue_wait(struct connection *c)
{
    const int64_t waited_ms = c->set->now.mono_ms - c->queued_ms;

    c->opened_ms += waited_ms;
    c->queued_ms = 0;
    if (c->state > CONNECTION_OPEN)
        return false;
    /* A TLS handshake cannot end on a connection that is half closed. */
    return (waited_ms < CLIENT_HALF_CLOSED_MS && c->protocol != NULL) ||
           !client_has_closed(c) || client_may_have_sent_messages(c);
}

void client_notice_gone(struct connection *c)
{
    if (c->protocol == NULL || c->protocol->is_one_way || c->peer >= 0 ||
        (!c->is_paused && !c->eof) || !client_has_closed(c))
        return;
    atomic_store(&c->has_gone, c->was_seen_closed);
    c->was_seen_closed = true;
}
