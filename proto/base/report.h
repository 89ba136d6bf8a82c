/* SPDX-License-Identifier: Apache-2.0
 *
 * What a process says on stderr when it stops because of a mistake of ours: what was
 * wrong, which build it is, the functions that led there, and the request at work.
 *
 *     leat: broker/core/records/leader.c:88: leader_ack: broken invariant: end <= log_end
 *       leat 0.9.0, build id b8bb1318ddc5030084b8c192fc26018bbc4beca6, thread shard-1
 *         leader_ack+0x52
 *         handle_replica_ack+0x1f8
 *         ...
 *       working on replica_ack from 10.0.0.7:51312, client "broker-2"
 *
 * Nothing can be relied on by then, and it may be inside a signal handler: no allocation,
 * no lock, no stdio. Each line is bounded, as is the time that all of it takes. If
 * several threads fail at once one of them tells everything, the others their first line.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { REPORT_LINE = 400, REPORT_QUOTED = 64 };

struct report {
    bool unheard; /* nobody reads it */
    size_t len;
    char line[REPORT_LINE]; /* the one that is being written */
};

void report_text(struct report *r, const char *text);
void report_number(struct report *r, int64_t n);
void report_hex(struct report *r, uint64_t n);
/* Words from outside, in quotes: what is no printable ASCII becomes '?', and more than
 * REPORT_QUOTED bytes are cut off. */
void report_quoted(struct report *r, const char *text);
/* The line is complete: write it. */
void report_end(struct report *r);

/* Who knows what a thread is working on tells it here, in lines of two leading blanks;
 * called on the thread that fails. Set it before there are others. */
typedef void report_work(struct report *r);
void report_set_work(report_work *tell);

/* For check_on_failure (check.h). A program and libleat each have one of their own. */
void report_check(const char *file, int line, const char *func, const char *claim,
                  const void *from);

/* For other failures. `r` has the first line, without its end. `from` is the address to
 * begin the list of functions at; `is_exact` if the thread was stopped right there, not
 * in a call that it made. Returns when everything is said, or when another thread has had
 * time to. */
void report_failure(struct report *r, uintptr_t from, bool is_exact);

/* This process has told of a failure and is about to end: nothing is to be added. */
bool report_is_made(void);

/* The first list of functions loads a library, which is no good idea in a signal
 * handler. */
void report_prepare(void);
