/* SPDX-License-Identifier: Apache-2.0
 *
 * A bounded queue of log lines, and the thread that writes them to a descriptor. Only
 * that thread blocks when the descriptor does. Any thread may call these functions. The
 * queue lasts until the process ends, because a blocked write cannot be cancelled. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct log_queue;

/* `on_drained` runs on the queue's thread each time the queue has become empty, and may
 * push. NULL if no thread can be started. */
struct log_queue *log_queue_new(int fd, size_t capacity_bytes, void (*on_drained)(void));

/* Copies one line, which ends with its only newline and has at most PIPE_BUF bytes. False
 * if the queue would then hold more than `limit_bytes`, which is at most its capacity. */
bool log_queue_push(struct log_queue *q, const char *line, size_t len,
                    size_t limit_bytes);
/* How many lines the descriptor has refused with an error. */
uint64_t log_queue_failed(struct log_queue *q);

/* Waits until the queue is empty, so that a line normally survives a crash that follows
 * it. All callers together wait for 50 ms per second at most, and not at all while the
 * write that made one of them give up is still blocked. */
void log_queue_wait_briefly(struct log_queue *q);
/* Waits until the queue is empty, for a second at most. */
void log_queue_flush(struct log_queue *q);
