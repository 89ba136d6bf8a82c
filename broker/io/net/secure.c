/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/secure.h"

#include "proto/base/memory.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* Ciphertext on its way: nobody needs any between two calls. */
static _Thread_local uint8_t received[SECURE_PIECE];

static void keep(struct secure *s, struct bytes rest)
{
    if (rest.len == 0)
        return;
    s->rest = must_alloc(rest.len);
    memcpy(s->rest, rest.data, rest.len);
    s->rest_begin = 0;
    s->rest_end = rest.len;
}

struct secure *secure_new(struct tls *tls, struct bytes first)
{
    struct secure *s = must_zalloc(sizeof *s);

    s->tls = tls;
    s->more = first.len > 0;
    keep(s, first);
    return s;
}

void secure_free(struct secure *s)
{
    if (s == NULL)
        return;
    tls_free(s->tls);
    free(s->rest);
    free(s);
}

enum status socket_read(int fd, void *to, size_t room, size_t *len)
{
    ssize_t n;

    *len = 0;
    do {
        n = recv(fd, to, room, MSG_DONTWAIT);
    } while (n < 0 && errno == EINTR);
    if (n < 0)
        return errno == EAGAIN || errno == EWOULDBLOCK ? STATUS_OK : STATUS_UNREACHABLE;
    *len = (size_t)n;
    return n == 0 ? STATUS_CLOSED : STATUS_OK;
}

static void took(struct secure *s, struct bytes left)
{
    s->rest_begin = s->rest_end - left.len;
    if (left.len > 0)
        return;
    free(s->rest);
    s->rest = NULL;
    s->rest_begin = s->rest_end = 0;
}

static struct bytes kept(const struct secure *s)
{
    return s->rest == NULL
               ? (struct bytes){0}
               : (struct bytes){s->rest + s->rest_begin, s->rest_end - s->rest_begin};
}

/* What was kept, and what OpenSSL has decrypted and not given out. */
static enum status take_kept(struct secure *s, uint8_t *to, size_t room, size_t *len)
{
    struct bytes in = kept(s);
    const enum status st = tls_read(s->tls, &in, to, room, len);

    took(s, in);
    return st;
}

/* `*again`: there may be more in the socket. */
static enum status take_new(struct secure *s, int fd, uint8_t *to, size_t room,
                            size_t *len, bool *again)
{
    const size_t most = room < sizeof received ? room : sizeof received;
    struct bytes in = {received, 0};
    enum status st = socket_read(fd, received, most, &in.len);

    *len = 0;
    *again = in.len == most;
    if (st == STATUS_CLOSED)
        return tls_end(s->tls);
    if (st || in.len == 0)
        return st;
    st = tls_read(s->tls, &in, to, room, len);
    if (!st)
        keep(s, in);
    return st;
}

enum status secure_read(struct secure *s, int fd, void *to, size_t room, size_t *len)
{
    bool again = true;
    enum status st = take_kept(s, to, room, len);

    while (!st && *len < room && again) {
        size_t n;

        st = take_new(s, fd, (uint8_t *)to + *len, room - *len, &n, &again);
        *len += n;
    }
    /* An end is told once all before it was given out: it will still be there. */
    s->more = *len == room || (st && *len > 0);
    return *len > 0 ? STATUS_OK : st;
}

enum status secure_receive(struct secure *s, int fd)
{
    struct bytes in = {received, 0};
    enum status st;

    if (s->rest != NULL)
        return STATUS_OK;
    st = socket_read(fd, received, TLS_HELLO_MAX, &in.len);
    keep(s, in);
    return st == STATUS_CLOSED ? tls_end(s->tls) : st;
}

void secure_shake(struct secure *s)
{
    struct bytes in = kept(s);

    s->status = tls_shake(s->tls, &in);
    took(s, in);
    s->more = in.len > 0;
}
