/* SPDX-License-Identifier: Apache-2.0
 *
 * From socket to messages. Connections that have nothing half-received share one chunk of
 * their shard, one after the other; whoever is left with the beginning of a message keeps
 * it, in memory that never exceeds twice what has arrived (or what an earlier message of
 * the same connection needed), until the whole message is reserved. */
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"

#include "broker/core/shard/metrics.h"
#include "broker/io/net/websocket.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"

#include <string.h>

enum {
    ROOM_MIN = 16384, /* less is not worth a system call */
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

    if (c->in == NULL || have(c) == 0 || c->in->capacity == have(c) || c->reserves_whole)
        return;
    c->set->received += have(c); /* copying takes as long */
    exact = buf_new(have(c));
    if (exact != NULL)
        move_to(c, exact, 0);
}

/* How large the next buffer should be: room for a good read, and for the message in
 * front as far as what has arrived vouches for it. */
static size_t wanted_bytes(const struct connection *c, size_t reserved)
{
    size_t vouched =
        c->reserves_whole
            ? c->in_whole
            : have(c) + amount_max(have(c), amount_min(c->largest_message, reserved));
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
static bool make_room(struct connection *c, size_t reserved)
{
    struct connections *s = c->set;
    size_t want = wanted_bytes(c, reserved);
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

/* `len` bytes were received at in_end. Returns how many of them are for the protocol. */
static size_t connection_decode_frames(struct connection *c, size_t len)
{
    const size_t payload = websocket_decode(c->websocket, c->in->data + c->in_end, len,
                                            c->mute ? NULL : &c->out);

    if (websocket_has_ended(c->websocket)) {
        c->eof = true;
        c->readable = false;
        event_del(&c->read);
    }
    return payload;
}

void connection_start_websocket(struct connection *c, size_t request_bytes)
{
    size_t early_bytes;

    CHECK(c->websocket == NULL && request_bytes <= have(c));
    c->websocket = websocket_new();
    early_bytes = have(c) - request_bytes;
    c->in_end -= early_bytes;
    c->in_end += connection_decode_frames(c, early_bytes);
}

static void receive(struct connection *c, size_t reserved)
{
    enum status st;
    size_t room, n;

    c->readable = false;
    if (!make_room(c, reserved)) {
        connection_abort(c, "no memory to read from the connection");
        return;
    }
    room = amount_min(c->in->capacity - c->in_end, reserved);
    st = read_some(c, room, &n);
    if (st == STATUS_CLOSED) {
        c->eof = true;
        event_del(&c->read);
    } else if (st == STATUS_UNREACHABLE) {
        connection_abort(c, NULL);
    } else if (st) {
        connection_finish(c, tls_why(c->out.secure->tls));
    } else if (n > 0) {
        const size_t payload = c->websocket != NULL ? connection_decode_frames(c, n) : n;

        c->in_end += payload;
        c->set->received += n;
        c->traffic_ms = c->set->now.mono_ms;
        metric_add(c->set->o.metrics, METRIC_BYTES_IN, n);
        connection_note_progress(c, &c->input_ms, payload);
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
    c->largest_message = (uint32_t)amount_max(c->largest_message, taken);
    if (taken > 0 && connection_reads(c)) {
        c->in_begin += taken;
        c->in_whole = 0;
        c->frame_ms = 0;
    }
    return taken > 0;
}

/* A reservation or a wait is for the message in front. */
static bool take_next(struct connection *c)
{
    const size_t whole_before = c->in_whole;
    const bool taken = take_one(c);

    if (c->in_whole != whole_before)
        connection_return_input(c);
    return taken && connection_reads(c);
}

/* After the last whole message: what is left? */
static void leave(struct connection *c)
{
    const size_t n = have(c);
    bool is_full;

    if (n == 0) {
        connection_release_input(c);
        return;
    }
    is_full = connection_is_full(c);
    /* Whole messages that we leave lying are not the peer's fault. */
    if (c->frame_ms == 0 && !is_full)
        c->frame_ms = c->input_ms = c->set->now.mono_ms;
    if (c->input_wait != NULL || (is_full && n <= c->in->capacity / 2) ||
        (n <= CONNECTION_PEEK_BYTES && c->in->capacity >= CHUNK_SMALL))
        connection_shrink(c);
}

void connection_read(struct connection *c)
{
    size_t reserved;

    if (c->readable && !connection_is_full(c) &&
        (reserved = connection_reserve_input(c)) > 0)
        receive(c, reserved);
    if (!c->reserves_whole)
        c->input_reserved = 0;
    while (connection_reads(c) && !connection_is_full(c) && have(c) > 0)
        if (!take_next(c))
            break;
    if (connection_reads(c))
        leave(c);
    /* Sending may make room before anybody looks: what is left here must be gone on with.
     */
    if (connection_reads(c) && connection_is_full(c))
        connection_pause(c);
}
