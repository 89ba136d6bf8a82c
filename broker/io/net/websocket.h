/* SPDX-License-Identifier: Apache-2.0
 *
 * The server's side of WebSocket framing (RFC 6455) for a byte stream: the payloads of
 * binary messages are concatenated, whatever their boundaries. No message is buffered, so
 * the size that a frame declares costs nothing. Frames are parsed and written by wslay,
 * which no other file includes. */
#pragma once

#include "proto/base/bytes.h"

struct output;
struct websocket;

enum { WEBSOCKET_MEMORY_BYTES = 4608 }; /* of one, most of it wslay's buffer */

struct websocket *websocket_new(void);
void websocket_free(struct websocket *ws); /* NULL is fine */

/* Replaces the next `len` received bytes by the payload in them, and returns its length.
 * The last ping among them is answered in `out`, unless that is NULL. Input after the end
 * is discarded. */
size_t websocket_decode(struct websocket *ws, uint8_t *data, size_t len,
                        struct output *out);
/* The input has ended, with a close frame or a protocol error. */
bool websocket_has_ended(const struct websocket *ws);
/* That error, for the log; or NULL. */
const char *websocket_error(const struct websocket *ws);

/* The header of a binary message, whose `len` bytes the caller appends. */
void websocket_write_header(struct websocket *ws, size_t len, struct output *out);
/* The close frame, after which nothing may be written. */
void websocket_write_close(struct websocket *ws, struct output *out);
