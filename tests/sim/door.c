/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/door.h"

#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/rpc/frame.h"

#include <stdlib.h>

struct visit {
    struct request *request;
    struct seat seat;
    struct claim claim; /* for the request, then for its answer */
    struct allowance *allowance;
    size_t bytes;
    bool inside;
    TAILQ_ENTRY(visit) link;
};

void door_open(struct door *d, const struct config *c)
{
    struct visit *v;

    while (d->visits.tqh_last != NULL && (v = TAILQ_FIRST(&d->visits)) != NULL) {
        TAILQ_REMOVE(&d->visits, v, link);
        free(v);
    }
    TAILQ_INIT(&d->visits);
    d->blocked_ms = 0;
    intake_init(&d->intake, (size_t)config_number(c, CONFIG_MEMORY_REQUESTS),
                (size_t)config_number(c, CONFIG_FRAME_BYTES_MAX));
}

static struct visit *visit_of(const struct door *d, const struct request *r)
{
    struct visit *v;

    TAILQ_FOREACH (v, &d->visits, link)
        if (v->request == r)
            return v;
    CHECK(false); /* it came in here */
}

static void come_in(struct door *d, struct visit *v)
{
    intake_hold(&d->intake, &v->seat, v->bytes);
    intake_drop(&d->intake, &v->claim);
    intake_finished(&v->seat, v->bytes);
    v->inside = true;
    d->admit(d, v->request);
}

void door_arrive(struct door *d, struct request *r, int64_t now_ms)
{
    struct visit *v = must_zalloc(sizeof *v);

    v->request = r;
    v->bytes = FRAME_HEAD + (r->header != NULL ? rpc_packed_size(r->header) : 0) +
               r->payload.len;
    v->seat.first = r->peer >= 0;
    v->claim.seat = &v->seat;
    TAILQ_INSERT_TAIL(&d->visits, v, link);
    if (intake_claim(&d->intake, &v->claim, v->bytes, v->bytes, now_ms))
        come_in(d, v);
}

void door_leave(struct door *d, struct request *r)
{
    struct visit *v = visit_of(d, r);

    intake_drop(&d->intake, &v->claim);
    intake_hold(&d->intake, &v->seat, 0);
    TAILQ_REMOVE(&d->visits, v, link);
    free(v);
}

bool door_allow(struct door *d, struct allowance *a, int64_t now_ms)
{
    struct visit *v = visit_of(d, a->request);

    if (a->most == 0) {
        intake_drop(&d->intake, &v->claim);
        return true;
    }
    v->allowance = a;
    if (!intake_claim(&d->intake, &v->claim, a->least, a->most, now_ms))
        return false;
    a->bytes = v->claim.bytes;
    a->share = v->claim.bytes_max;
    return true;
}

static void go_on(struct door *d, const struct claim *c)
{
    struct visit *v;

    TAILQ_FOREACH (v, &d->visits, link)
        if (&v->claim == c)
            break;
    if (v == NULL)
        return; /* a hog's: it looks by itself */
    if (!v->inside) {
        come_in(d, v);
        return;
    }
    v->allowance->bytes = c->bytes;
    v->allowance->ready(v->allowance);
}

void door_turn(struct door *d, int64_t now_ms)
{
    const struct claim *c;

    while ((c = intake_next(&d->intake, now_ms)) != NULL)
        go_on(d, c);
}

void door_note_blocked_disk(struct door *d, int64_t now_ms)
{
    const struct visit *v;

    TAILQ_FOREACH (v, &d->visits, link)
        if (v->inside && v->claim.state == CLAIM_GIVEN &&
            now_ms - v->claim.since_ms >= CLAIM_LONG_MS)
            d->blocked_ms = now_ms;
}

void door_close(struct door *d)
{
    struct visit *v = TAILQ_FIRST(&d->visits);

    while (v != NULL) {
        struct visit *next = TAILQ_NEXT(v, link);

        if (v->inside && v->claim.state == CLAIM_WAITS)
            v->allowance->ready(v->allowance);
        v = next;
    }
}

size_t door_clients_hold(const struct door *d)
{
    size_t bytes = intake_used(&d->intake);
    const struct visit *v;

    TAILQ_FOREACH (v, &d->visits, link)
        if (v->seat.first)
            bytes -= v->seat.holds + v->seat.expects;
    return bytes;
}

int64_t door_longest_wait(const struct door *d, int64_t now_ms)
{
    const struct visit *v;
    int64_t first_ms = now_ms;

    TAILQ_FOREACH (v, &d->visits, link) {
        const struct claim *c = &v->claim;
        const bool was_blocked = c->bytes > SEAT_FIRST && d->blocked_ms > c->since_ms;
        const int64_t since_ms = was_blocked ? d->blocked_ms : c->since_ms;

        if (c->state == CLAIM_WAITS && since_ms < first_ms)
            first_ms = since_ms;
    }
    return now_ms - first_ms;
}
