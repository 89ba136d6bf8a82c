/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/door.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/rpc/frame.h"
#include "storage/disk/disk.h"

#include <stdlib.h>

struct visit {
    struct door *door;
    struct request *request;
    struct reservation input, output;
    struct allowance *allowance;
    int64_t admitted_ms;
    bool has_waited_for_output;
    TAILQ_ENTRY(visit) link;
};

void door_open(struct door *d)
{
    TAILQ_INIT(&d->queued);
    TAILQ_INIT(&d->admitted);
}

static struct visit *visit_of(const struct door *d, const struct request *r)
{
    struct visit *v;

    TAILQ_FOREACH (v, &d->admitted, link)
        if (v->request == r)
            return v;
    CHECK(false); /* it came in here */
}

static void visit_free(struct visits *list, struct visit *v)
{
    reservation_return(&v->input);
    reservation_return(&v->output);
    TAILQ_REMOVE(list, v, link);
    free(v);
}

static void door_mark_lane(const struct reservation *r)
{
    const struct memory_plan *plan = memory_account_plan(r->memory->account);

    if (r->wait.least <= plan->small)
        /* NOLINTNEXTLINE(bugprone-branch-clone): marks are empty in a release */
        MARK("a small item waits for memory");
    else if (r->wait.least <= plan->medium)
        MARK("a medium item waits for memory");
    else
        MARK("a large item waits for memory");
}

/* ---- responses ---- */

static void visit_on_output(struct reservation *output)
{
    const struct visit *v = container_of(output, struct visit, output);
    struct allowance *a = v->allowance;

    if (output->bytes == 0 && !v->door->is_closed)
        MARK("a response's wait for memory expires");
    a->bytes = output->bytes;
    a->ready(a);
}

static void visit_reserve_output(struct visit *v, size_t least, int64_t now_ms)
{
    if (v->request->peer >= 0) {
        reservation_charge(&v->output, v->allowance->most);
    } else if (!reservation_ask(&v->output, least, v->allowance->most, now_ms)) {
        v->has_waited_for_output = true;
        door_mark_lane(&v->output);
        switch (net_protocol_of(v->request)) {
        /* NOLINTNEXTLINE(bugprone-branch-clone): marks are empty in a release */
        case NET_NATIVE: MARK("a native response waits for memory"); break;
        case NET_KAFKA: MARK("a Kafka response waits for memory"); break;
        case NET_HTTP: MARK("an HTTP response waits for memory"); break;
        }
    }
}

bool door_allow(struct door *d, struct allowance *a, int64_t now_ms)
{
    struct visit *v = visit_of(d, a->request);
    const size_t least = amount_max(amount_min(a->least, a->most), 1);

    v->allowance = a;
    if (a->most == 0)
        reservation_return(&v->output);
    else if (!v->output.is_waiting && v->output.bytes < least)
        visit_reserve_output(v, least, now_ms);
    if (v->output.bytes == 0) /* a read that only waits must not fill a lane */
        reservation_charge(&v->input, v->input.bytes);
    if (a->most > 0)
        a->bytes = v->output.bytes;
    return !v->output.is_waiting;
}

/* Only records have a buffer, and lent ones stay in their file. An HTTP body counts as 0.
 */
static size_t door_response_bytes(struct request *r)
{
    size_t bytes = 0;

    for (size_t i = 0; i < r->slice_count; i++)
        if (r->slices[i].buf != NULL && !disk_is_lent(&r->slices[i]))
            bytes += r->slices[i].len;
    return bytes;
}

void door_leave(struct door *d, struct request *r)
{
    struct visit *v = visit_of(d, r);

    if (r->peer < 0 && door_response_bytes(r) > v->output.bytes) {
        d->memory->excess_response = door_response_bytes(r);
        d->memory->excess_reservation = v->output.bytes;
    }
    visit_free(&d->admitted, v);
}

unsigned door_waiting_responses(const struct door *d)
{
    const struct visit *v;
    unsigned count = 0;

    TAILQ_FOREACH (v, &d->admitted, link)
        count += v->output.is_waiting;
    return count;
}

struct request *door_request_older_than(const struct door *d, int64_t ms)
{
    const struct visit *v;

    TAILQ_FOREACH (v, &d->admitted, link)
        if (v->request->peer < 0 && !v->has_waited_for_output && v->admitted_ms < ms)
            return v->request;
    return NULL;
}

/* ---- requests ---- */

static bool visit_is_next(const struct door *d, const struct visit *v)
{
    const struct visit *first = TAILQ_FIRST(&d->queued);

    while (net_connection_of(first->request) != net_connection_of(v->request))
        first = TAILQ_NEXT(first, link);
    return first == v;
}

static void visit_reserve_input(struct visit *v, int64_t now_ms)
{
    struct request *r = v->request;
    const size_t bytes = FRAME_HEAD +
                         (r->header != NULL ? rpc_packed_size(r->header) : 0) +
                         r->payload.len;

    if (r->peer >= 0) {
        reservation_charge(&v->input, bytes);
    } else if (!reservation_ask(&v->input, bytes, bytes, now_ms)) {
        door_mark_lane(&v->input);
        switch (net_protocol_of(r)) {
        /* NOLINTNEXTLINE(bugprone-branch-clone): marks are empty in a release */
        case NET_NATIVE: MARK("a native request waits for memory"); break;
        case NET_KAFKA: MARK("a Kafka request waits for memory"); break;
        case NET_HTTP: MARK("an HTTP request waits for memory"); break;
        }
    }
}

static void door_try_admit(struct door *d, struct visit *v, int64_t now_ms)
{
    if (v->input.bytes == 0 && !v->input.is_waiting && visit_is_next(d, v))
        visit_reserve_input(v, now_ms);
    if (v->input.bytes == 0)
        return;
    TAILQ_REMOVE(&d->queued, v, link);
    TAILQ_INSERT_HEAD(&d->admitted, v, link);
    v->admitted_ms = now_ms;
    d->admit(d, v->request);
}

void door_arrive(struct door *d, struct request *r, int64_t now_ms)
{
    struct visit *v = must_zalloc(sizeof *v);

    v->door = d;
    v->request = r;
    v->input = reservation_of(d->memory, d->shard, MEMORY_INPUT, NULL);
    v->output = reservation_of(d->memory, d->shard, MEMORY_OUTPUT, visit_on_output);
    TAILQ_INSERT_TAIL(&d->queued, v, link);
    door_try_admit(d, v, now_ms);
}

static void door_drop(struct door *d, struct visit *v)
{
    v->request->status = STATUS_CLOSED;
    net_answer(d->net, v->request);
    visit_free(&d->queued, v);
}

void door_turn(struct door *d, int64_t now_ms)
{
    memory_run(memory_account_shard(d->memory->account, d->shard), now_ms);
    for (struct visit *v = TAILQ_FIRST(&d->queued), *next; v != NULL; v = next) {
        next = TAILQ_NEXT(v, link);
        if (net_is_abandoned(v->request))
            door_drop(d, v);
        else
            door_try_admit(d, v, now_ms);
    }
}

void door_close(struct door *d, int64_t now_ms)
{
    for (struct visit *v = TAILQ_FIRST(&d->queued), *next; v != NULL; v = next) {
        next = TAILQ_NEXT(v, link);
        door_drop(d, v);
    }
    d->is_closed = true;
    memory_stop(memory_account_shard(d->memory->account, d->shard), now_ms);
}
