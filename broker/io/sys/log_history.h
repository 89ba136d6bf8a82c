/* SPDX-License-Identifier: Apache-2.0
 *
 * The process's most recent log lines, for the console and `leat cluster report`. Logins
 * and authorization decisions are limited on their own, so that clients cannot displace
 * the other lines. Any thread may call. */
#pragma once

#include "proto/base/bytes.h"

enum { LOG_HISTORY_LINES = 750, LOG_HISTORY_ACCESS_LINES = 250 };

/* `line` is copied, and ends with its newline. Without memory it is not kept. */
void log_history_add(const char *event, const char *line, size_t len);
/* Appends the newest `count` lines, oldest first. */
void log_history_write(size_t count, struct writer *out);
