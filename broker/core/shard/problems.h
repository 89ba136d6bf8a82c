/* SPDX-License-Identifier: Apache-2.0
 *
 * The one list of what is wrong: `leat cluster status`, `leat cluster problems`, the log
 * and the metrics all read it.
 *
 * Whoever notices a problem on this broker calls problem_begin, and problem_end once it
 * is over; either may be called as often as one likes, and only a change costs anything.
 * A problem is one kind at one place. Each shard keeps the list of what it sees itself;
 * shard 0 knows them all and tells the controller with its next heartbeat. Shard 0 also
 * keeps the problems of the cluster (node/health.h), which no heartbeat carries. A
 * line in the log says when one begins and when it ends. The list forgets everything with
 * the process: what is still wrong is noticed again. */
#pragma once

#include "proto/base/map.h"
#include "proto/rpc/codec.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

enum problem_kind {
#define PROBLEM(id, name, severity, sentence, advice) PROBLEM_##id,
#include "broker/core/shard/problems.def"
#undef PROBLEM
    PROBLEM_KINDS
};

enum problem_severity {
    SEVERITY_WARNING,     /* needs attention, but the cluster is healthy */
    SEVERITY_DEGRADED,    /* data is damaged, or the next failure may not be survived */
    SEVERITY_UNAVAILABLE, /* requests fail now */
};

const char *problem_severity_name(enum problem_severity severity);

struct problem_row {
    const char *name, *sentence, *advice;
    enum problem_severity severity;
};
extern const struct problem_row problem_rows[PROBLEM_KINDS];

/* `place` says where: "orders/3", "group billing", a path; "" is the whole broker, and
 * over when no shard sees it any more.
 * `format` (may be NULL) adds what was seen: numbers, a cause. A later call on the same
 * shard updates that (for the whole broker: on shard 0 only), without a line in the log.
 */
void problem_begin(struct node *n, enum problem_kind kind, const char *place,
                   const char *format, ...) __attribute__((format(printf, 4, 5)));
void problem_end(struct node *n, enum problem_kind kind, const char *place);
/* As problem_begin, where the log has words of its own for the beginning and the end. */
void problem_note(struct node *n, enum problem_kind kind, const char *place,
                  const char *detail);

/* ---- the list itself -----------------------------------------------------------------
 */

enum {
    PROBLEM_PLACE = 272, /* a topic's name and a partition */
    PROBLEM_DETAIL = 160,
    PROBLEM_TEXT = 256,  /* a row's sentence or advice, with ids filled in */
    PROBLEMS_TOLD = 256, /* of one shard; what comes after them is counted */
};

struct problem {
    int64_t since_ms; /* wall */
    int64_t since_mono_ms;
    enum problem_kind kind;
    char place[PROBLEM_PLACE];
    char detail[PROBLEM_DETAIL];
    bool has_own_words; /* in the log (problem_note) */
    /* Of a problem of the cluster. */
    int32_t node_id; /* the broker that it names (proto/rpc/optional_id.h); 0: none */
    bool is_logged;
};

/* A row's sentence or advice with a problem's `node_id`, unless that is 0, for the word
 * ID. */
const char *problem_expand(const char *text, int32_t node_id,
                           char out[static PROBLEM_TEXT]);

/* Shard 0. These are the problems of the cluster now: others end, and those that were
 * there keep their age. One is logged by the first call after it has lasted for
 * `log_delay_ms`. */
void problems_set_cluster(struct node *n, const struct problem *rows, size_t count,
                          int64_t log_delay_ms);
/* Shard 0. In `arena`; NULL without memory. */
Leat__Problems *problems_describe_cluster(const struct node *n, struct arena *arena);

/* All that one shard sees; zeroed it is empty. */
struct problems {
    struct map by_kind[PROBLEM_KINDS]; /* struct problem, by place */
};

void problems_release(struct problems *p);
/* True if that kind was not there at that place. */
bool problems_add(struct problems *p, const struct problem *problem);
struct problem *problems_find(const struct problems *p, enum problem_kind kind,
                              const char *place); /* or NULL */
/* True if it was; `*was` is what it was. */
bool problems_remove(struct problems *p, enum problem_kind kind, const char *place,
                     struct problem *was);

/* What others are told of it. */
struct problem_list {
    struct problem
        *rows; /* the oldest of each kind, then the second of each, and so on */
    size_t count;
    size_t unlisted; /* there are so many more */
};

struct problem_list problems_list(const struct problems *p);
void problem_list_release(struct problem_list *list);
