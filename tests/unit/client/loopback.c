/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/client/loopback.h"

#include "proto/base/check.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { FDS_MAX = 256 };

struct endpoint {
    int fd;
    in_port_t port, peer_port;
    bool is_readable;
};

static bool endpoint_read_ports(struct endpoint *e)
{
    struct sockaddr_in local = {0}, peer = {0};
    socklen_t size = sizeof local;

    if (getsockname(e->fd, (struct sockaddr *)&local, &size) != 0 ||
        local.sin_family != AF_INET ||
        getpeername(e->fd, (struct sockaddr *)&peer, &size) != 0)
        return false;
    e->port = local.sin_port;
    e->peer_port = peer.sin_port;
    return true;
}

static const struct endpoint *endpoint_find_peer(const struct endpoint *e,
                                                 const struct endpoint *all, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (all[i].port == e->peer_port && all[i].peer_port == e->port)
            return &all[i];
    return NULL;
}

/* False if `peer` has no unacknowledged bytes. Otherwise `e` sends its delayed ACK now.
 */
static bool endpoint_flush_ack(const struct endpoint *e, const struct endpoint *peer)
{
    const int on = 1;
    int bytes;

    CHECK(ioctl(peer->fd, SIOCOUTQ, &bytes) == 0);
    if (bytes > 0) {
        CHECK(setsockopt(e->fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on) == 0);
        CHECK(ioctl(peer->fd, SIOCOUTQ, &bytes) == 0);
    }
    return bytes > 0;
}

bool loopback_is_delivering(void)
{
    struct pollfd fds[FDS_MAX];
    struct endpoint all[FDS_MAX];
    size_t count = 0, unaccepted = 0, without_peer = 0;

    for (int fd = 0; fd < FDS_MAX; fd++)
        fds[fd] = (struct pollfd){.fd = fd, .events = POLLIN};
    if (ppoll(fds, FDS_MAX, &(struct timespec){0}, NULL) < 0)
        return true;
    for (int fd = STDERR_FILENO + 1; fd < FDS_MAX; fd++) {
        struct tcp_info info;
        socklen_t size = sizeof info;

        if ((fds[fd].revents & POLLNVAL) != 0 ||
            getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
            continue;
        if (info.tcpi_state == TCP_SYN_SENT)
            return true;
        all[count] = (struct endpoint){.fd = fd, .is_readable = fds[fd].revents != 0};
        if (info.tcpi_state == TCP_LISTEN)
            unaccepted += info.tcpi_unacked; /* the length of the accept queue */
        else
            count += endpoint_read_ports(&all[count]);
    }
    for (size_t i = 0; i < count; i++) {
        const struct endpoint *peer = endpoint_find_peer(&all[i], all, count);

        if (all[i].is_readable)
            continue;
        if (peer == NULL)
            without_peer++;
        else if (endpoint_flush_ack(&all[i], peer))
            return true;
    }
    return without_peer > unaccepted;
}
