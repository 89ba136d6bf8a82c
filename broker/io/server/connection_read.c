/* SPDX-License-Identifier: Apache-2.0
 *
 * From socket to messages. Connections that have nothing half-received share one chunk of
 * their shard, one after the other; whoever is left with the beginning of a message keeps
 * it, in memory that never exceeds twice what has arrived (or what an earlier message of
 * the same connection needed). */
#include "broker/io/server/connection_inner.h"

#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"

#include <string.h>

enum {
    ROOM_MIN = 16384, /* less is not worth a system call */
    STASH_MAX = 2048, /* so much of an unfinished message moves out of its chunk */
};

static size_t have(const struct connection *c)
{
    return c->in_end - c->in_begin;
}

/* Pass the chunk on to the next reader, or let it go. */
static void give_chunk(struct connections *s, struct buf *chunk, size_t used)
{
    if (buf_is_unique(chunk))
        used = 0;
    if (s->spare == NULL && chunk->capacity >= CHUNK_SMALL &&
        chunk->capacity <= CHUNK_LARGE && chunk->capacity - used >= ROOM_MIN) {
        s->spare = chunk;
        s->spare_used = used;
        return;
    }
    buf_unref(chunk);
}

void connection_release_input(struct connection *c)
{
    if (c->in != NULL)
        give_chunk(c->set, c->in, c->in_end);
    c->in = NULL;
    c->in_begin = c->in_end = 0;
    c->in_whole = 0;
    c->frame_ms = 0;
}

static void move_to(struct connection *c, struct buf *to, size_t used)
{
    size_t n = have(c);

    if (n > 0)
        memcpy(to->data + used, c->in->data + c->in_begin, n);
    if (c->in != NULL)
        give_chunk(c->set, c->in, c->in_end);
    c->in = to;
    c->in_begin = used;
    c->in_end = used + n;
}

void connection_shrink(struct connection *c)
{
    struct buf *exact;

    if (c->in == NULL || have(c) == 0 || c->in->capacity == have(c))
        return;
    c->set->received += have(c); /* copying takes as long */
    exact = buf_new(have(c));
    if (exact != NULL)
        move_to(c, exact, 0);
}

/* How large the next buffer should be: room for a good read, and for the message in
 * front as far as what has arrived vouches for it. */
static size_t wanted_bytes(const struct connection *c)
{
    size_t vouched = have(c) * 2 > c->seat.finished ? have(c) * 2 : c->seat.finished;
    size_t whole = c->in_whole < vouched ? c->in_whole : vouched;
    size_t want = c->chunk_bytes;

    if (want < whole)
        want = whole;
    if (want < have(c) + ROOM_MIN)
        want = have(c) + ROOM_MIN;
    return want;
}

static bool has_room(const struct connection *c)
{
    size_t room = c->in ? c->in->capacity - c->in_end : 0;

    return room >= ROOM_MIN ||
           (c->in_whole > 0 && room > 0 && c->in_begin + c->in_whole <= c->in->capacity);
}

/* False without memory. */
static bool make_room(struct connection *c)
{
    struct connections *s = c->set;
    size_t want = wanted_bytes(c);
    struct buf *chunk = s->spare;
    size_t used = s->spare_used;

    if (has_room(c))
        return true;
    if (chunk != NULL && chunk->capacity - used >= want - CHUNK_SMALL + ROOM_MIN &&
        chunk->capacity - used >= have(c) + ROOM_MIN) {
        s->spare = NULL;
    } else {
        chunk = chunk_take(s->chunks, want);
        used = 0;
    }
    if (chunk != NULL)
        move_to(c, chunk, used);
    return chunk != NULL;
}

/* Grow towards large reads under load, and back. */
static void adapt(struct connection *c, size_t room, size_t n)
{
    if (n == room && room >= CHUNK_SMALL / 2)
        c->chunk_bytes = CHUNK_LARGE;
    else if (n < room && n < CHUNK_SMALL / 4)
        c->chunk_bytes = CHUNK_SMALL;
}

/* Is there memory for the rest of the message in front, or for the beginning of one? If
 * not, the connection stands in line now. What is free in its buffer is for that rest. */
static bool may_go_on(struct connection *c)
{
    const bool is_known = c->in_whole > have(c);
    const size_t most = is_known ? c->in_whole - have(c) : CHUNK_SMALL;

    if (is_known && c->claim.state == CLAIM_NONE)
        intake_hold(&c->set->intake, &c->seat,
                    c->calls_cost + output_memory(&c->out) + have(c));
    c->claim.begun = have(c) > 0;
    return intake_claim(&c->set->intake, &c->claim, is_known ? most : SEAT_FIRST, most,
                        c->set->now.mono_ms);
}

/* Handshakes are made elsewhere; it is not read from meanwhile. */
static enum status let_greet(struct connection *c)
{
    const enum status st = secure_receive(c->out.secure, c->fd);

    if (!st && c->out.secure->rest != NULL)
        greeter_give(c->set->greeter, c->out.secure);
    return st;
}

/* Socket to memory; whatever TLS has to say meanwhile goes into the output. */
static enum status read_some(struct connection *c, size_t room, size_t *len)
{
    uint8_t *to = c->in->data + c->in_end;
    enum status st;

    if (c->out.secure == NULL)
        return socket_read(c->fd, to, room, len);
    if (c->set->greeter != NULL && !tls_is_ready(c->out.secure->tls)) {
        *len = 0;
        return let_greet(c);
    }
    st = secure_read(c->out.secure, c->fd, to, room, len);
    output_note(&c->out);
    if (c->out.secure->more) {
        c->readable = true;
        connection_make_runnable(c);
    }
    return st;
}

static void receive(struct connection *c)
{
    enum status st;
    size_t room, n;

    c->readable = false;
    if (!make_room(c)) {
        connection_abort(c, "no memory to read from the connection");
        return;
    }
    room = c->in->capacity - c->in_end;
    if (c->state == CONNECTION_NEW && room > SEAT_FIRST)
        room = SEAT_FIRST;
    if (room > c->claim.bytes && !intake_has_plenty(&c->set->intake))
        room = c->claim.bytes;
    st = read_some(c, room, &n);
    if (st == STATUS_CLOSED) {
        c->eof = true;
        event_del(&c->read);
    } else if (st == STATUS_UNREACHABLE) {
        connection_abort(c, NULL);
    } else if (st) {
        connection_finish(c, tls_why(c->out.secure->tls));
    } else if (n > 0) {
        c->in_end += n;
        c->set->received += n;
        c->traffic_ms = c->set->now.mono_ms;
        metric_add(c->set->o.metrics, METRIC_BYTES_IN, n);
        adapt(c, room, n);
    }
}

static bool take_one(struct connection *c)
{
    struct input in = {c->in, c->in->data + c->in_begin, have(c)};
    size_t taken;

    if (c->protocol == NULL)
        connection_recognise(c);
    if (c->protocol == NULL || !connection_reads(c))
        return false;
    taken = c->protocol->take(c, in, &c->in_whole);
    CHECK(taken <= in.len);
    intake_finished(&c->seat, taken);
    if (taken > 0 && connection_reads(c)) {
        c->in_begin += taken;
        c->in_whole = 0;
        c->frame_ms = 0;
    }
    return taken > 0;
}

/* What was claimed for reading anything is over once it is known what is in front. */
static bool take_next(struct connection *c)
{
    struct intake *i = &c->set->intake;
    const size_t whole_before = c->in_whole;
    const bool taken = take_one(c);

    if (!connection_reads(c))
        return false;
    if (c->in_whole > 0 && c->in_whole == whole_before)
        intake_arrived(i, &c->claim, c->in_whole - have(c), c->set->now.mono_ms);
    else if (c->in_whole > 0 || c->claim.state == CLAIM_GIVEN)
        intake_drop(i, &c->claim);
    return taken;
}

/* After the last whole message: what is left? */
static void leave(struct connection *c)
{
    const size_t n = have(c);
    bool is_full;

    if (n == 0) {
        connection_release_input(c);
        if (c->claim.state == CLAIM_GIVEN)
            intake_drop(&c->set->intake, &c->claim);
        return;
    }
    is_full = connection_is_full(c);
    /* Whole messages that we leave lying are not the peer's fault. */
    if (c->frame_ms == 0 && !is_full &&
        (c->in_whole > 0 || c->claim.state != CLAIM_WAITS))
        c->frame_ms = c->set->now.mono_ms;
    if (c->claim.state == CLAIM_WAITS || (is_full && n <= c->in->capacity / 2) ||
        (n <= (intake_has_plenty(&c->set->intake) ? STASH_MAX : ROOM_MIN) &&
         c->in->capacity >= CHUNK_SMALL))
        connection_shrink(c);
}

void connection_read(struct connection *c)
{
    const struct intake *i = &c->set->intake;

    if (c->readable && !connection_is_full(c) && may_go_on(c))
        receive(c);
    while (connection_reads(c) && !connection_is_full(c) && have(c) > 0 &&
           (intake_may_answer(i, &c->seat) || may_go_on(c)))
        if (!take_next(c))
            break;
    if (connection_reads(c))
        leave(c);
    /* Sending may make room before anybody looks: what is left here must be gone on with.
     */
    if (connection_reads(c) && connection_is_full(c))
        connection_pause(c);
}
