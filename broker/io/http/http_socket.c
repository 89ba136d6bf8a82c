/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/http/http_socket.h"

#include "broker/core/security/origin.h"

#include <errno.h>
#include <event2/bufferevent_ssl.h>
#include <openssl/ssl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { HANDSHAKE = 22 }; /* the first byte of TLS; no method of HTTP begins so */

enum http_speech http_listen_in(int fd)
{
    unsigned char first = 0;
    const ssize_t n = recv(fd, &first, 1, MSG_PEEK | MSG_DONTWAIT);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return HTTP_SAYS_NOTHING;
    if (n <= 0)
        return HTTP_HAS_GONE;
    return first == HANDSHAKE ? HTTP_ENCRYPTED : HTTP_IN_CLEAR;
}

struct bufferevent *http_socket_new(struct event_base *base, int fd, SSL *ssl)
{
    struct bufferevent *io;

    if (ssl == NULL)
        io = bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE);
    else
        io = bufferevent_openssl_socket_new(base, fd, ssl, BUFFEREVENT_SSL_ACCEPTING,
                                            BEV_OPT_CLOSE_ON_FREE);
    if (io == NULL) {
        SSL_free(ssl);
        close(fd);
    } else if (ssl != NULL) {
        /* Many close without a farewell; no answer depends on it. */
        bufferevent_openssl_set_allow_dirty_shutdown(io, 1);
    }
    return io;
}

void http_socket_finish(struct bufferevent *io)
{
    SSL *ssl = bufferevent_openssl_get_ssl(io);

    if (ssl != NULL)
        SSL_shutdown(ssl);
    shutdown(bufferevent_getfd(io), SHUT_WR);
}

bool http_is_near(const char *host)
{
    const struct origin from = origin_of_host(host);

    return origin_is_loopback(&from);
}
