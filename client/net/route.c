/* SPDX-License-Identifier: Apache-2.0 */
#include "client/net/route.h"

#include "client/runtime/aside.h"
#include "proto/base/check.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* What the kernel takes before the link has room: as much waits in front of the next
 * small request. */
enum { UNSENT_BYTES = 64 * 1024 };

int route_connect(const struct route_address *a)
{
    const int on = 1, unsent = UNSENT_BYTES;
    int fd = socket(a->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    if (connect(fd, (const struct sockaddr *)&a->at, a->len) == 0 || errno == EINPROGRESS)
        return fd;
    close(fd);
    return -1;
}

void route_find(struct route *route, const char *host, uint16_t port, unsigned attempt)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *list;
    const struct addrinfo *a;
    char service[8];
    unsigned count = 0;
    int failed;

    *route = (struct route){.fd = -1};
    snprintf(service, sizeof service, "%u", port);
    failed = getaddrinfo(host, service, &hints, &list);
    if (failed) {
        route->status = STATUS_RESOLVE;
        route->is_unanswered = failed != EAI_NONAME;
        snprintf(route->text, sizeof route->text, "resolve %s: %s", host,
                 gai_strerror(failed));
        return;
    }
    for (a = list; a != NULL; a = a->ai_next)
        count++;
    a = list;
    for (unsigned i = attempt % count; i > 0; i--)
        a = a->ai_next;
    memcpy(&route->address.at, a->ai_addr, a->ai_addrlen);
    route->address.len = a->ai_addrlen;
    route->fd = route_connect(&route->address);
    if (route->fd < 0) {
        route->status = STATUS_UNREACHABLE;
        snprintf(route->text, sizeof route->text, "connect %s:%u: %s", host, port,
                 strerror(errno));
    }
    freeaddrinfo(list);
}

bool route_is_numeric(const char *host)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    struct addrinfo *list;

    if (getaddrinfo(host, NULL, &hints, &list))
        return false;
    freeaddrinfo(list);
    return true;
}

/* ---- on a thread of its own ---- */

struct lookup {
    struct aside aside;
    void *owner; /* NULL: forgotten */
    void (*found)(void *owner, const struct route *route);
    struct route route;
    uint16_t port;
    unsigned attempt;
    char host[];
};

static void look_up(struct aside *a)
{
    struct lookup *l = container_of(a, struct lookup, aside);

    route_find(&l->route, l->host, l->port, l->attempt);
}

static void tell(struct aside *a)
{
    struct lookup *l = container_of(a, struct lookup, aside);

    if (l->owner != NULL)
        l->found(l->owner, &l->route);
    else if (l->route.fd >= 0)
        close(l->route.fd);
    free(l);
}

struct lookup *lookup_start(struct engine *e, const char *host, uint16_t port,
                            unsigned attempt, void *owner,
                            void (*found)(void *owner, const struct route *route))
{
    const size_t len = strlen(host) + 1;
    struct lookup *l = malloc(sizeof *l + len);

    if (l == NULL)
        return NULL;
    *l = (struct lookup){.aside = {e, look_up, tell},
                         .owner = owner,
                         .found = found,
                         .port = port,
                         .attempt = attempt};
    memcpy(l->host, host, len);
    if (aside_start(&l->aside))
        return l;
    free(l);
    return NULL;
}

void lookup_forget(struct lookup *l)
{
    l->owner = NULL;
}
