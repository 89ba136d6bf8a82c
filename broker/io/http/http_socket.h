/* SPDX-License-Identifier: Apache-2.0
 *
 * How the port for operators talks to a visitor: in clear or encrypted, as the visitor
 * begins. Which it is stands in the first byte, so nothing is decided before it is there.
 */
#pragma once

#include <event2/bufferevent.h>
#include <stdbool.h>

struct ssl_st;

enum http_speech { HTTP_SAYS_NOTHING, HTTP_IN_CLEAR, HTTP_ENCRYPTED, HTTP_HAS_GONE };

/* What the first byte says. It stays where it is. */
enum http_speech http_listen_in(int fd);

/* Takes over both; `ssl` NULL: in clear. NULL without memory, and then neither is open
 * any more. */
struct bufferevent *http_socket_new(struct event_base *base, int fd, struct ssl_st *ssl);

/* All is sent: tell the visitor that nothing more will come. */
void http_socket_finish(struct bufferevent *io);

/* Visitors of this machine, as the listener writes their address. */
bool http_is_near(const char *host);
