/* SPDX-License-Identifier: Apache-2.0
 *
 * The one list of what is wrong on this broker, for whoever operates it: `leat cluster
 * status`, the log and the metrics all read it.
 *
 * Whoever notices a problem calls problem_begin, and problem_end once it is over; either
 * may be called as often as one likes, and only a change costs anything. A problem is one
 * kind at one place. Each shard keeps the list of what it sees itself; shard 0 knows them
 * all and tells the controller with its next heartbeat. A line in the log says when one
 * begins and when it ends. The list forgets everything with the process: what is still
 * wrong is noticed again. */
#pragma once

#include "proto/base/map.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

enum problem_kind {
#define PROBLEM(id, name, sentence, advice) PROBLEM_##id,
#include "broker/core/shard/problems.def"
#undef PROBLEM
    PROBLEM_KINDS
};

struct problem_row {
    const char *name, *sentence, *advice;
};
extern const struct problem_row problem_rows[PROBLEM_KINDS];

/* `place` says where: "orders/3", "group billing", a path; "" is the whole broker, and
 * over when no shard sees it any more.
 * `format` (may be NULL) adds what was seen: numbers, a cause. */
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
    PROBLEMS_TOLD = 256, /* of one shard; what comes after them is counted */
};

struct problem {
    int64_t since_ms; /* wall */
    int64_t since_mono_ms;
    enum problem_kind kind;
    char place[PROBLEM_PLACE];
    char detail[PROBLEM_DETAIL];
    bool has_own_words; /* in the log (problem_note) */
};

/* All that one shard sees; zeroed it is empty. */
struct problems {
    struct map all; /* struct problem, by kind and place */
};

void problems_release(struct problems *p);
/* True if that kind was not there at that place. */
bool problems_add(struct problems *p, const struct problem *problem);
/* True if it was; `*was` is what it was. */
bool problems_remove(struct problems *p, enum problem_kind kind, const char *place,
                     struct problem *was);

/* What others are told of it. */
struct problem_list {
    struct problem *rows; /* oldest first */
    size_t count;
    size_t unlisted; /* there are so many more */
};

struct problem_list problems_list(const struct problems *p);
void problem_list_release(struct problem_list *list);
