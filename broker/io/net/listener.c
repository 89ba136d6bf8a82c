/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/listener.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/memory_account.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/sys/process.h"
#include "proto/base/amount.h"
#include "proto/base/memory.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    SEGMENT_BYTES = 64 * 1024,     /* the largest that TCP queues */
    SOCKET_LIMIT_MAX = 256 * 1024, /* with more memory the kernel sizes the buffers */
};

enum {
    BACKLOG = 65535, /* net.core.somaxconn has the last word */
    ACCEPTS_PER_TURN = 64,
    PAUSE_MS = 100,
};

struct listener {
    struct listener_options o;
    struct event *ready;
    struct event *twin;  /* the same for [::1], or NULL */
    struct event *pause; /* out of descriptors: try again in a moment */
};

static void format_peer(const struct sockaddr_storage *peer, char *out, size_t size)
{
    char host[INET6_ADDRSTRLEN] = "?";

    if (peer->ss_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)(const void *)peer;

        inet_ntop(AF_INET, &in->sin_addr, host, sizeof host);
        snprintf(out, size, "%s:%u", host, ntohs(in->sin_port));
    } else {
        const struct sockaddr_in6 *in = (const struct sockaddr_in6 *)(const void *)peer;

        inet_ntop(AF_INET6, &in->sin6_addr, host, sizeof host);
        snprintf(out, size, "[%s]:%u", host, ntohs(in->sin6_port));
    }
}

static void read_port(int fd, struct endpoint *a)
{
    struct sockaddr_storage bound;
    socklen_t len = sizeof bound;

    if (getsockname(fd, (struct sockaddr *)&bound, &len) != 0)
        return;
    a->port = ntohs(bound.ss_family == AF_INET
                        ? ((struct sockaddr_in *)(void *)&bound)->sin_port
                        : ((struct sockaddr_in6 *)(void *)&bound)->sin6_port);
}

static int bind_to(const struct addrinfo *i)
{
    const int one = 1;
    int fd = socket(i->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int error;

    if (fd < 0)
        return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) == 0 &&
        bind(fd, i->ai_addr, i->ai_addrlen) == 0)
        return fd;
    error = errno;
    close(fd);
    errno = error;
    return -1;
}

int address_bind(struct endpoint *a, char why[static 256])
{
    const struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    struct addrinfo *found;
    char port[8], text[ENDPOINT_TEXT];
    int fd = -1, error;

    endpoint_format(a, text);
    snprintf(port, sizeof port, "%u", a->port);
    error = getaddrinfo(a->host[0] ? a->host : NULL, port, &hints, &found);
    if (error != 0) {
        snprintf(why, 256, "cannot find the address %.100s: %s", text,
                 gai_strerror(error));
        return -1;
    }
    for (const struct addrinfo *i = found; i != NULL && fd < 0; i = i->ai_next)
        fd = bind_to(i);
    error = errno;
    freeaddrinfo(found);
    if (fd < 0)
        snprintf(why, 256, "cannot listen on %.100s: %s%s", text, strerror(error),
                 error == EADDRINUSE ? "; is a broker running there already?" : "");
    else
        read_port(fd, a);
    return fd;
}

static void on_pause(evutil_socket_t fd, short what, void *arg)
{
    struct listener *l = arg;

    event_add(l->ready, NULL);
    if (l->twin != NULL)
        event_add(l->twin, NULL);
}

/* Without a descriptor for the newcomer the socket stays readable: look away for a
 * moment instead of spinning. */
static void pause_accepting(struct listener *l)
{
    const struct timeval moment = {0, PAUSE_MS * 1000};

    if (l->o.starved != NULL)
        l->o.starved(l->o.ctx);
    event_del(l->ready);
    if (l->twin != NULL)
        event_del(l->twin);
    evtimer_add(l->pause, &moment);
}

int64_t listener_clients_max(const struct config *c, bool brokers)
{
    const int64_t most = config_number(c, CONFIG_CONNECTIONS_MAX);
    const int64_t files = (int64_t)process_sockets_max();
    const int64_t left = brokers ? files - files / 8 : files;

    return most < left ? most : left;
}

/* Below two segments, a corked one would keep the socket unwritable for 200 ms. */
int listener_low_water_mark(struct memory_account *memory)
{
    const uint64_t bytes = memory_account_plan(memory)->limit / 4096;

    return bytes > SOCKET_LIMIT_MAX ? 0 : 2 * (int)amount_max(bytes, SEGMENT_BYTES);
}

/* Version 2 of control groups counts the sockets' buffers against the memory limit. What
 * is on its way to the client is not limited, so distant consumers stay fast. */
void listener_limit_buffers(struct memory_account *memory, int fd)
{
    const int unsent = listener_low_water_mark(memory), received = unsent / 2;

    if (unsent == 0)
        return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &received, sizeof received);
}

/* Closed again at once if there are too many. */
static bool is_welcome(struct listener *l, int fd, const char *host)
{
    int64_t max;

    if (l->o.config == NULL)
        return true;
    max = config_number(l->o.config, CONFIG_CONNECTIONS_MAX);
    if (atomic_fetch_add(l->o.total, 1) < max + l->o.reserve)
        return true;
    atomic_fetch_sub(l->o.total, 1);
    metric_add(l->o.metrics, METRIC_CONNECTIONS_REFUSED, 1);
    SAY(WARN, "connection.limit", "connection refused: connections.max is reached",
        TEXT("peer", host), NUM("max", max));
    close(fd);
    return false;
}

static void on_ready(evutil_socket_t listening, short what, void *arg)
{
    struct listener *l = arg;
    const uint64_t most = process_sockets_max();

    for (unsigned i = 0; i < ACCEPTS_PER_TURN; i++) {
        struct sockaddr_storage peer;
        socklen_t len = sizeof peer;
        char host[64];
        int fd;

        if (l->o.total != NULL && atomic_load(l->o.total) >= most) {
            pause_accepting(l);
            return;
        }
        fd = accept4(listening, (struct sockaddr *)&peer, &len,
                     SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && (errno == ECONNABORTED || errno == EINTR))
            continue;
        if (fd < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            return;
        if (fd < 0) {
            pause_accepting(l);
            return;
        }
        format_peer(&peer, host, sizeof host);
        if (!is_welcome(l, fd, host))
            continue;
        listener_limit_buffers(l->o.memory, fd);
        l->o.accepted(l->o.ctx, fd, host);
    }
}

/* What is accepted inherits that small answers do not wait for larger ones. */
static bool start_to_listen(int fd)
{
    const int one = 1;

    /* A socket of another kind has no such delay. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    return listen(fd, BACKLOG) == 0;
}

/* Whoever is told "localhost" may try 127.0.0.1 or ::1 first, and some clients try
 * nothing else. -1 if `fd` does not listen on one of them, or if the other port is taken.
 */
static int listen_on_twin(int fd)
{
    struct sockaddr_storage ours;
    const struct sockaddr_in *in = (struct sockaddr_in *)(void *)&ours;
    const struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)(void *)&ours;
    struct sockaddr_in v4 = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6,
                              .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    struct addrinfo twin;
    socklen_t len = sizeof ours;

    if (getsockname(fd, (struct sockaddr *)&ours, &len) != 0)
        return -1;
    if (ours.ss_family == AF_INET && in->sin_addr.s_addr == v4.sin_addr.s_addr) {
        v6.sin6_port = in->sin_port;
        twin = (struct addrinfo){.ai_family = AF_INET6,
                                 .ai_addr = (struct sockaddr *)&v6,
                                 .ai_addrlen = sizeof v6};
    } else if (ours.ss_family == AF_INET6 &&
               memcmp(&in6->sin6_addr, &v6.sin6_addr, sizeof v6.sin6_addr) == 0) {
        v4.sin_port = in6->sin6_port;
        twin = (struct addrinfo){.ai_family = AF_INET,
                                 .ai_addr = (struct sockaddr *)&v4,
                                 .ai_addrlen = sizeof v4};
    } else {
        return -1;
    }
    fd = bind_to(&twin);
    if (fd >= 0 && !start_to_listen(fd)) {
        close(fd);
        fd = -1;
    }
    return fd;
}

struct listener *listener_new(const struct listener_options *o)
{
    struct listener *l;
    int twin;

    if (!start_to_listen(o->fd))
        return NULL;
    l = must_zalloc(sizeof *l);
    l->o = *o;
    l->ready = event_new(o->base, o->fd, EV_READ | EV_PERSIST, on_ready, l);
    l->pause = evtimer_new(o->base, on_pause, l);
    event_add(l->ready, NULL);
    twin = listen_on_twin(o->fd);
    if (twin >= 0) {
        l->twin = event_new(o->base, twin, EV_READ | EV_PERSIST, on_ready, l);
        event_add(l->twin, NULL);
    }
    return l;
}

void listener_free(struct listener *l)
{
    if (l == NULL)
        return;
    if (l->twin != NULL) {
        evutil_socket_t twin = event_get_fd(l->twin);

        event_free(l->twin);
        close(twin);
    }
    event_free(l->ready);
    event_free(l->pause);
    close(l->o.fd);
    free(l);
}
