/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/coordinator/queue.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct line *line_of(struct coordinator_replica *replica, const char *key)
{
    struct line *line = map_get(&replica->lines, bytes_of(key));

    if (line != NULL)
        return line;
    line = must_zalloc(sizeof *line);
    line->key = must_text(key);
    TAILQ_INIT(&line->waiting);
    CHECK(map_put(&replica->lines, bytes_of(line->key), line));
    return line;
}

static void line_free(struct coordinator_replica *replica, struct line *line)
{
    CHECK(map_remove(&replica->lines, bytes_of(line->key)) == line);
    free(line->key);
    free(line);
}

/* One that waited has gone: nobody may be left. */
static void line_leave(struct coordinator_replica *replica, struct line *line)
{
    if (!line->running && line->under_way == 0 && TAILQ_EMPTY(&line->waiting))
        line_free(replica, line);
}

static bool line_admits(const struct line *line, const struct operation *op)
{
    return line->under_way == 0 || (!line->alone && !op->alone);
}

/* Start whoever may start. An operation may finish while it starts and so come back here:
 * the outermost call goes on with the next. */
static void line_run(struct coordinator_replica *replica, struct line *line)
{
    struct operation *op;

    if (line->running)
        return;
    line->running = true;
    while ((op = TAILQ_FIRST(&line->waiting)) != NULL && line_admits(line, op)) {
        TAILQ_REMOVE(&line->waiting, op, link);
        op->is_waiting = false;
        line->under_way++;
        line->alone = op->alone;
        op->start(op);
    }
    line->running = false;
    line_leave(replica, line);
}

struct operation *operation_new(struct coordinator_replica *replica)
{
    struct operation *op = must_zalloc(sizeof *op);

    op->replica = replica;
    op->c = replica->owner;
    op->since_ms = replica->now.mono_ms;
    arena_init_small(&op->arena, 0);
    TAILQ_INSERT_TAIL(&replica->operations, op, all);
    return op;
}

static void operation_return_memory(struct operation *op)
{
    if (op->reserved > 0)
        memory_charge(op->replica->memory, op->part, &op->reserved, 0);
}

bool operation_reserve(struct operation *op, enum memory_part part, size_t bytes)
{
    operation_return_memory(op);
    op->part = part;
    return memory_admit(op->replica->memory, part, &op->reserved, bytes);
}

static void operation_free(struct operation *op)
{
    operation_return_memory(op);
    if (op->counter != NULL) {
        CHECK(*op->counter > 0);
        --*op->counter;
    }
    TAILQ_REMOVE(&op->replica->operations, op, all);
    arena_release(&op->arena);
    free(op);
}

void operation_enqueue(struct coordinator_replica *replica, const char *key,
                       struct request *r, bool alone, const char *member_id,
                       operation_step *start)
{
    struct operation *op = operation_new(replica);

    op->start = start;
    op->line = line_of(replica, key);
    op->request = r;
    op->alone = alone;
    if (member_id != NULL)
        op->member_id = operation_text(op, member_id);
    op->is_waiting = true;
    TAILQ_INSERT_TAIL(&op->line->waiting, op, link);
    line_run(replica, op->line);
}

void operation_stand_alone(struct operation *op, operation_step *start)
{
    struct request *r = op->request;

    op->request = NULL;
    operation_enqueue(op->replica, op->line->key, r, true, op->member_id, start);
    operation_finish(op);
}

static void line_end_one(struct coordinator_replica *replica, struct line *line)
{
    CHECK(line->under_way > 0);
    line->under_way--;
    line_run(replica, line);
}

void operation_park(struct operation *op)
{
    struct line *line = op->line;

    op->line = NULL;
    line_end_one(op->replica, line);
}

void *operation_alloc(struct operation *op, size_t size)
{
    void *p = arena_zalloc(&op->arena, size);

    CHECK(p != NULL);
    return p;
}

char *operation_text(struct operation *op, const char *text)
{
    size_t size = strlen(text) + 1;

    return memcpy(operation_alloc(op, size), text, size);
}

static void proposed(struct machine_entry *entry, enum status status)
{
    struct operation *op = container_of(entry, struct operation, entry);

    operation_return_memory(op);
    if (op->is_over)
        operation_finish(op);
    else if (status != STATUS_OK)
        operation_refuse(op, status, NULL);
    else
        op->then(op);
}

void operation_append(struct operation *op, const struct bytes *records, size_t count,
                      operation_step *then)
{
    struct coordinator_replica *replica = op->replica;

    CHECK(count > 0 && !op->is_over && replica->leader_epoch >= 0);
    op->then = then;
    op->entry.done = proposed;
    machine_propose(replica->machine, records, count, replica->leader_epoch, replica->now,
                    &op->entry);
    replica->appended(replica->ctx, replica->partition);
}

void operation_finish(struct operation *op)
{
    struct coordinator_replica *replica = op->replica;
    struct line *line = op->line;

    CHECK(op->request == NULL);
    operation_free(op);
    if (line != NULL)
        line_end_one(replica, line);
}

void operation_answer(struct operation *op, ProtobufCMessage *answer)
{
    struct request *r = op->request;

    op->request = NULL;
    if (r != NULL && answer != NULL)
        request_answer(r, answer);
    else if (r != NULL)
        request_refuse(r, STATUS_THROTTLED, NULL);
    operation_finish(op);
}

void operation_refuse(struct operation *op, enum status status, const char *format, ...)
{
    struct request *r = op->request;
    char text[256];
    va_list args;

    op->request = NULL;
    if (r != NULL && format != NULL) {
        va_start(args, format);
        vsnprintf(text, sizeof text, format, args);
        va_end(args);
        request_refuse(r, status, "%s", text);
    } else if (r != NULL) {
        request_refuse(r, status, NULL);
    }
    operation_finish(op);
}

/* Those that wait go now. Those under way still have an entry in the machine or a
 * question in some partition; they go when that comes home, or in operations_release. */
void operations_end(struct coordinator_replica *replica, enum status why)
{
    struct operation *op, *next;

    for (op = TAILQ_FIRST(&replica->operations); op != NULL; op = next) {
        struct request *r = op->request;

        next = TAILQ_NEXT(op, all);
        op->request = NULL;
        op->is_over = true;
        if (r != NULL)
            request_refuse(r, why, NULL);
        if (op->is_waiting) {
            TAILQ_REMOVE(&op->line->waiting, op, link);
            line_leave(replica, op->line);
            operation_free(op);
        }
    }
}

void operations_release(struct coordinator_replica *replica)
{
    struct operation *op;
    struct line *line;

    while ((op = TAILQ_FIRST(&replica->operations)) != NULL)
        operation_free(op);
    for (size_t i = 0; (line = map_next(&replica->lines, &i)) != NULL;)
        line_free(replica, line);
    map_release(&replica->lines);
}
