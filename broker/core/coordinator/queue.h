/* SPDX-License-Identifier: Apache-2.0
 *
 * Operations of a replica: a request, or an event such as a timeout, on its way through
 *
 *     wait in the key's line -> start: decide on the applied state
 *       -> append records -> committed, applied -> then: go on, or answer and finish
 *
 * A line keeps the operations of one key (a group's name) in order. An operation that
 * stands `alone` starts when nothing of its key is under way; the others share the line,
 * so that any number of them ride in one group commit. Lines do not wait for each other.
 */
#pragma once

#include "broker/core/coordinator/replica.h"
#include "broker/core/shard/memory_account.h"
#include "broker/core/shard/request.h"

struct operation;
typedef void operation_step(struct operation *op);

/* Operations of one key in the order in which they came. Exists while it has any. */
struct line {
    char *key;
    TAILQ_HEAD(, operation) waiting;
    size_t under_way;
    bool alone;   /* what is under way tolerates nobody beside it */
    bool running; /* line_run is at work further up the stack */
};

struct operation {
    struct machine_entry entry;
    struct coordinator_replica *replica;
    struct coordinator *c;   /* the replica's owner */
    struct line *line;       /* NULL: of no key in particular, or parked */
    struct request *request; /* NULL: our own, or answered already */
    operation_step *start;
    operation_step *then;
    int64_t since_ms; /* mono; when it began */
    bool alone;
    bool is_waiting;
    bool is_over;       /* operations_end has answered it: it must decide nothing more */
    struct arena arena; /* what must outlive the request */
    char *member_id;    /* in `arena`; whom the operation is about, or NULL */
    void *work;         /* in `arena` */
    size_t *counter;    /* if set, it is decremented when the operation ends in any way */
    size_t reserved;    /* in `part` */
    enum memory_part part;
    TAILQ_ENTRY(operation) link; /* line.waiting */
    TAILQ_ENTRY(operation) all;  /* replica.operations */
};

/* Waits in `key`'s line; `start` may run inside the call. `r` may be NULL. `member_id`
 * may be NULL; it is copied. */
void operation_enqueue(struct coordinator_replica *replica, const char *key,
                       struct request *r, bool alone, const char *member_id,
                       operation_step *start);
/* One that waits in no line. */
struct operation *operation_new(struct coordinator_replica *replica);
/* Go back to the end of the line, to `start` again with nobody beside it. */
void operation_stand_alone(struct operation *op, operation_step *start);
/* Leave the line without an answer: it waits for others, who answer or refuse it. */
void operation_park(struct operation *op);
/* Reserves memory for new state until its records are applied, or the operation ends. */
bool operation_reserve(struct operation *op, enum memory_part part, size_t bytes);
/* Appends the records as one batch; they are copied. `then` runs once they are applied.
 * If they never are, or the leadership ends first, the operation is refused instead. */
void operation_append(struct operation *op, const struct bytes *records, size_t count,
                      operation_step *then);

/* The end of an operation. An answer of NULL means that its memory ran out. */
void operation_answer(struct operation *op, ProtobufCMessage *answer);
void operation_refuse(struct operation *op, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void operation_finish(struct operation *op);

/* From op->arena, zeroed; never NULL. */
void *operation_alloc(struct operation *op, size_t size);
char *operation_text(struct operation *op, const char *text);

/* Answer everything with `why`; what is under way ends when it comes home. */
void operations_end(struct coordinator_replica *replica, enum status why);
void operations_release(struct coordinator_replica *replica);
