/* SPDX-License-Identifier: Apache-2.0
 *
 * Between the files that make up connections. */
#pragma once

#include "broker/io/server/connection.h"

/* connection_read.c: one read, then take whole messages until the connection is full. */
void connection_read(struct connection *c);
/* Hold no more memory than what was received and not taken needs. */
void connection_shrink(struct connection *c);
void connection_release_input(struct connection *c);

/* recognise.c: sets its protocol, if the first bytes tell it already; may close it. */
void connection_recognise(struct connection *c);
/* Its input is a ClientHello, whose turn it is; may close it. */
void connection_start_tls(struct connection *c);

/* connections.c: only its first requests can tell. */
bool connection_may_be_broker(const struct connection *c);

/* connection.c */
bool connection_reads(const struct connection *c); /* its state allows it */
bool connection_is_full(const struct connection *c);
void connection_pause(struct connection *c);
void connection_resume(struct connection *c);
void connection_make_runnable(struct connection *c);
/* A transfer of `bytes` shortens the stall that began at `*since_ms`, if any. */
void connection_note_progress(const struct connection *c, int64_t *since_ms,
                              size_t bytes);
/* Send, and draw the conclusions: may close it and, with nothing at the node, free it. */
void connection_settle(struct connection *c);
void connection_drop(struct connection *c);
/* Whether output has waited here since `since_ms` or longer, and the socket is still
 * full. One with room has been read, for example while the broker was paused. */
bool connection_is_blocked_since(const struct connection *c, int64_t since_ms);
/* The unfinished message in front has taken longer than its size allows. */
bool connection_request_is_late(const struct connection *c, int64_t now_ms);
/* What is gone is freed once nothing of it is at the node any more. */
void connection_free_when_done(struct connection *c);
void connection_linger_on(struct connection *c);
/* A call is over, with an answer for the output or without. */
void connection_put_answer(struct connection *c, struct call *call);
void connection_end_call(struct connection *c, struct call *call);
/* It belongs to these from now on, and is read; or to nobody, as it moves (moves.h). */
void connection_join(struct connections *s, struct connection *c);
void connection_leave(struct connection *c);
struct connection *connection_new(struct connections *s, int fd, const char *host,
                                  const struct door *door);
