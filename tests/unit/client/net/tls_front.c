/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/client/net/tls_front.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/tls/tls.h"
#include "tests/unit/client/virtual_clock.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { PIECE = 64 * 1024 };

struct tls_front {
    int fd;
    uint16_t port, to;
    atomic_int resumed, open;
    struct tls_context *context;
    pthread_t thread;
};

struct pipe_pair {
    struct tls_front *front;
    struct tls *tls;
    int client, broker;
};

static int64_t wall_ms(void)
{
    return (int64_t)time(NULL) * 1000;
}

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons(port),
                                .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static bool send_all(int fd, const void *data, size_t len)
{
    for (size_t at = 0; at < len;) {
        ssize_t n = send(fd, (const char *)data + at, len - at, MSG_NOSIGNAL);

        if (n <= 0)
            return false;
        at += (size_t)n;
    }
    return true;
}

/* The virtual clock advances during poll, but not during a blocking recv or accept. */
static bool await_readable(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1) > 0;
}

static bool flush(const struct pipe_pair *p)
{
    const struct bytes out = tls_output(p->tls);
    const bool sent = send_all(p->client, out.data, out.len);

    tls_sent(p->tls, out.len);
    return sent;
}

static bool from_client(const struct pipe_pair *p)
{
    static _Thread_local uint8_t cipher[PIECE], plain[PIECE + TLS_RECORD + 1];
    const ssize_t n = recv(p->client, cipher, sizeof cipher, 0);
    struct bytes in = {cipher, n > 0 ? (size_t)n : 0};
    enum status st;
    size_t len;

    if (n <= 0)
        return false;
    st = tls_read(p->tls, &in, plain, sizeof plain, &len);
    return flush(p) && !st && send_all(p->broker, plain, len);
}

static bool from_broker(const struct pipe_pair *p)
{
    static _Thread_local uint8_t plain[PIECE];
    const ssize_t n = recv(p->broker, plain, sizeof plain, 0);

    for (size_t at = 0, taken; n > 0 && at < (size_t)n; at += taken)
        if (tls_write(p->tls, plain + at, (size_t)n - at, &taken) || !flush(p))
            return false;
    return n > 0;
}

/* What is left unread would make the kernel reset the connection, and take the alert that
 * says why. */
static void close_gently(int fd)
{
    char rest[4096];

    shutdown(fd, SHUT_WR);
    while (await_readable(fd) && recv(fd, rest, sizeof rest, 0) > 0)
        ;
    close(fd);
}

static void *carry(void *arg)
{
    struct pipe_pair *p = arg;
    struct pollfd fds[] = {{p->client, POLLIN, 0}, {p->broker, POLLIN, 0}};
    bool goes_on = true;

    while (goes_on && poll(fds, 2, -1) > 0)
        goes_on =
            (!fds[0].revents || from_client(p)) && (!fds[1].revents || from_broker(p));
    atomic_fetch_add(&p->front->resumed, tls_is_ready(p->tls) && tls_is_resumed(p->tls));
    tls_free(p->tls);
    close(p->broker);
    close_gently(p->client);
    atomic_fetch_sub(&p->front->open, 1);
    free(p);
    return NULL;
}

static void *accept_all(void *arg)
{
    struct tls_front *f = arg;
    int fd;

    while (await_readable(f->fd) &&
           (fd = accept4(f->fd, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
        struct pipe_pair *p = must_zalloc(sizeof *p);
        const struct sockaddr_in to = loopback(f->to);
        const int on = 1;
        pthread_t thread;

        *p = (struct pipe_pair){f, NULL, fd, socket(AF_INET, SOCK_STREAM, 0)};
        setsockopt(p->client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        setsockopt(p->broker, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        CHECK(!tls_new(&p->tls, f->context, NULL, NULL, wall_ms()));
        if (connect(p->broker, (const struct sockaddr *)&to, sizeof to) != 0)
            shutdown(p->client, SHUT_RDWR);
        atomic_fetch_add(&f->open, 1);
        CHECK(pthread_create(&thread, NULL, carry, p) == 0);
        pthread_detach(thread);
    }
    return NULL;
}

struct tls_front *tls_front_start(uint16_t to, const struct identity *server,
                                  const struct identity *clients)
{
    struct tls_front *f = must_zalloc(sizeof *f);
    struct sockaddr_in at = loopback(0);
    socklen_t size = sizeof at;
    const struct tls_settings settings = {
        .chain = server->certificate,
        .key = server->key,
        .trust = clients != NULL ? clients->certificate : NULL,
        .client_auth = clients != NULL ? TLS_CLIENT_AUTH_REQUIRED : TLS_CLIENT_AUTH_NONE};
    char why[TLS_WHY];

    f->to = to;
    /* Expired ones are for the client to refuse. */
    CHECK(
        !tls_context_new(&f->context, TLS_SERVER, &settings, wall_ms() - 86400000, why));
    f->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(bind(f->fd, (struct sockaddr *)&at, sizeof at) == 0 && listen(f->fd, 64) == 0);
    CHECK(getsockname(f->fd, (struct sockaddr *)&at, &size) == 0);
    f->port = ntohs(at.sin_port);
    CHECK(pthread_create(&f->thread, NULL, accept_all, f) == 0);
    return f;
}

/* Clients and broker are closed before: then the connections end by themselves. */
void tls_front_stop(struct tls_front *f)
{
    shutdown(f->fd, SHUT_RDWR);
    pthread_join(f->thread, NULL);
    while (atomic_load(&f->open) > 0)
        virtual_clock_advance(1);
    close(f->fd);
    tls_context_unref(f->context);
    free(f);
}

uint16_t tls_front_port(const struct tls_front *f)
{
    return f->port;
}

int tls_front_resumed(const struct tls_front *f)
{
    return atomic_load(&f->resumed);
}
