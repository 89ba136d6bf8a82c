/* SPDX-License-Identifier: Apache-2.0
 *
 * What native.c needs for connections that have a session. */
#pragma once

#include "broker/io/server/session.h"

/* HELLO's answer names what may be chosen. */
void session_offer(const struct connection *c, struct arena *arena,
                   Leat__HelloResponse *hello);
/* LOGIN: the call, which is under way, will be answered. */
void session_log_in(struct connection *c, struct call *call, const Leat__LoginRequest *q);
