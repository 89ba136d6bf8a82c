/* SPDX-License-Identifier: Apache-2.0
 *
 * What another broker says: first who it is, then answers. Frames are taken from where
 * they were read to; whoever wants to keep a payload keeps the chunk that it lies in. */
#include "broker/io/peer/link.h"

#include "proto/base/check.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum {
    READS_PER_TURN = 16,
    ROOM_LEAST = 16 * 1024, /* less is not worth a system call */
    ARENA_BYTES = 64 * 1024,
    REFUSAL_TEXT = 200,
};

/* ---- the greeting --------------------------------------------------------------------
 */

static const char *check_hello(struct link *l, const Leat__HelloResponse *h,
                               const struct secret *secret)
{
    struct acquaintance *a = &l->acquaintance;

    if (h->cluster_id.len != UUID_BYTES ||
        memcmp(h->cluster_id.data, a->cluster_id.id, UUID_BYTES) != 0)
        return "the broker belongs to another cluster: one of the two data directories "
               "is from an earlier cluster or ran standalone, or the secrets differ";
    if (l->to >= 0 && h->node_id != l->to)
        return "a broker with a different node.id responds there: is the id right in "
               "'controllers'?";
    if (h->nonce.len != NONCE_BYTES)
        return "the broker has no cluster secret and accepts no other brokers";
    memcpy(a->listener_nonce, h->nonce.data, NONCE_BYTES);
    a->listener = h->node_id;
    if (!secret_check(secret, a, SPEAKER_LISTENER, h->proof.data, h->proof.len))
        return "the broker has a different cluster secret";
    return NULL;
}

/* How the secret's file is split depends on the cluster's id. */
static void link_report_cluster_id(struct link *l, const Leat__HelloResponse *h)
{
    const struct peers_options *o = &l->peers->o;
    struct uuid *id = &l->acquaintance.cluster_id;
    struct secret secret = {0};

    if (!uuid_from((struct bytes){h->cluster_id.data, h->cluster_id.len}, id) ||
        uuid_equal(*id, o->cluster_id))
        return;
    secret_copy(&secret, o->secret);
    secret_split(&secret, *id);
    if (check_hello(l, h, &secret) == NULL)
        o->on_other_cluster_id(o->ctx, h->node_id, *id);
    explicit_bzero(&secret, sizeof secret);
}

static void take_refusal(struct link *l, struct bytes header)
{
    const Leat__ErrorResponse *e;
    char why[REFUSAL_TEXT] = "the broker refused the connection";
    struct arena arena;
    ProtobufCMessage *m;

    arena_init(&arena, ARENA_BYTES);
    if (!rpc_unpack(&leat__error_response__descriptor, header, &arena, &m)) {
        e = (const Leat__ErrorResponse *)(const void *)m;
        snprintf(why, sizeof why, "the broker refused the connection%s: %s",
                 l->acquaintance.caller == 0 ? " (0.8.0 and older refuse node.id 0)" : "",
                 e->error_message);
    }
    arena_release(&arena);
    link_break(l, STATUS_UNREACHABLE, why);
}

static void take_hello(struct link *l, struct bytes header)
{
    const char *why = "malformed response to HELLO";
    struct arena arena;
    ProtobufCMessage *m;

    arena_init(&arena, ARENA_BYTES);
    if (!rpc_unpack(&leat__hello_response__descriptor, header, &arena, &m)) {
        const Leat__HelloResponse *hello = (const void *)m;

        why = check_hello(l, hello, l->peers->o.secret);
        if (why != NULL && l->peers->o.on_other_cluster_id != NULL)
            link_report_cluster_id(l, hello);
    }
    arena_release(&arena);
    if (why == NULL)
        link_prove(l);
    else
        link_break(l, STATUS_UNREACHABLE, why);
}

static void take_greeting(struct link *l, const struct frame *f, struct bytes header)
{
    if (f->flags & FRAME_ERROR)
        take_refusal(l, header);
    else if (l->state == LINK_GREETING && f->api == RPC_HELLO)
        take_hello(l, header);
    else if (l->state == LINK_PROVING && f->api == RPC_PEER_PROOF)
        link_open_up(l);
    else
        link_break(l, STATUS_UNREACHABLE, "response with an unknown correlation id");
}

/* ---- answers -------------------------------------------------------------------------
 */

static struct outgoing *find(struct link *l, const struct frame *f)
{
    struct outgoing *out;

    TAILQ_FOREACH (out, &l->asked, link)
        if (out->correlation == f->correlation)
            return (enum rpc_api)f->api == out->call->api ? out : NULL;
    return NULL;
}

static void end_refused(struct peers *p, struct outgoing *out, struct bytes header)
{
    const struct bytes nothing = {0};
    const struct slice none = {0};
    const Leat__ErrorResponse *e;
    struct arena arena;
    ProtobufCMessage *m;

    arena_init(&arena, ARENA_BYTES);
    if (rpc_unpack(&leat__error_response__descriptor, header, &arena, &m)) {
        outgoing_end(p, out, STATUS_UNKNOWN, "", nothing, none);
    } else {
        e = (const Leat__ErrorResponse *)(const void *)m;
        outgoing_end(p, out, e->error ? (enum status)e->error : STATUS_UNKNOWN,
                     e->error_message, nothing, none);
    }
    arena_release(&arena);
}

static void take_answer(struct link *l, const struct frame *f, struct bytes header,
                        struct slice payload, int64_t moving_ms)
{
    struct outgoing *out = find(l, f);

    if (out == NULL)
        return; /* it came too late */
    l->backoff_ms = LINK_BACKOFF_LEAST_MS;
    l->quick_retries = LINK_QUICK_RETRIES;
    out->call->moving_ms = moving_ms;
    TAILQ_REMOVE(&l->asked, out, link);
    if (f->flags & FRAME_ERROR)
        end_refused(l->peers, out, header);
    else
        outgoing_end(l->peers, out, STATUS_OK, "", header, payload);
}

/* ---- bytes ---------------------------------------------------------------------------
 */

/* One frame; false when none is whole, or the link broke. */
static bool take_frame(struct link *l)
{
    size_t limit = l->state == LINK_OPEN ? LINK_FRAME_BYTES : LINK_GREETING_BYTES;
    const uint8_t *at = l->in->data + l->in_begin;
    size_t have = l->in_end - l->in_begin, bytes;
    struct slice payload = {0};
    struct bytes header;
    int64_t moving_ms;
    struct frame f;

    if (have < FRAME_HEAD)
        return false;
    if (frame_read(at, limit, &f) || !(f.flags & FRAME_RESPONSE)) {
        link_break(l, STATUS_UNREACHABLE, "malformed response");
        return false;
    }
    bytes = (size_t)f.length + 4;
    if (have < bytes)
        return false;
    header = (struct bytes){at + FRAME_HEAD, f.header_bytes};
    if (frame_payload_bytes(&f) > 0)
        payload = slice_of(l->in, header.data + header.len, frame_payload_bytes(&f));
    l->in_begin += bytes;
    moving_ms = pace_ended(&l->pace);
    if (l->state == LINK_OPEN)
        take_answer(l, &f, header, payload, moving_ms);
    else
        take_greeting(l, &f, header);
    slice_release(&payload);
    return l->fd >= 0;
}

static void take_preface(struct link *l)
{
    uint16_t version;

    if (l->in_end - l->in_begin < FRAME_PREFACE)
        return;
    if (preface_read(l->in->data + l->in_begin, &version) ||
        version != FRAME_PROTOCOL_VERSION) {
        link_break(l, STATUS_UNREACHABLE, "the other end does not speak Leat's protocol");
        return;
    }
    l->in_begin += FRAME_PREFACE;
    l->greeted = true;
}

/* Of the frame in front, whose head take_frame has believed; 0: not known yet. */
static size_t whole_bytes(const struct link *l)
{
    if (!l->greeted || l->in_end - l->in_begin < FRAME_HEAD)
        return 0;
    return (size_t)load_u32(l->in->data + l->in_begin) + 4;
}

/* Is there room for what comes next: the rest of the frame in front, if its length is
 * known? */
static bool has_room(const struct link *l, size_t whole)
{
    if (l->in == NULL || l->in_end == l->in->capacity)
        return false;
    return whole > 0 ? l->in_begin + whole <= l->in->capacity
                     : l->in->capacity - l->in_end >= ROOM_LEAST;
}

/* A large answer gets memory for all of it at once, so that it is copied but for its
 * beginning: who sends it has proved to be one of us. The next one may be a little
 * larger. */
static bool make_room(struct link *l)
{
    const size_t have = l->in_end - l->in_begin, whole = whole_bytes(l);
    size_t want = l->lane == LANE_BULK ? CHUNK_LARGE : CHUNK_SMALL;
    struct buf *chunk = l->in;

    if (has_room(l, whole))
        return true;
    if (want < whole)
        want = whole;
    if (want < have + ROOM_LEAST)
        want = have + ROOM_LEAST;
    if (l->in == NULL || l->in->capacity < want || !buf_is_unique(l->in))
        chunk = chunk_take(l->peers->chunks, want > CHUNK_HUGE ? want + want / 4 : want);
    if (chunk == NULL)
        return false;
    if (have > 0)
        memmove(chunk->data, l->in->data + l->in_begin, have);
    if (chunk != l->in)
        buf_unref(l->in);
    l->in = chunk;
    l->in_begin = 0;
    l->in_end = have;
    return true;
}

static void link_on_memory(struct memory_wait *w)
{
    struct link *l = container_of(w, struct link, wait);

    event_add(&l->read, NULL);
    l->readable = l->peers->noted = true;
}

/* A follower asks for less than its store's share, but each link may bring one larger
 * batch. False: reading pauses, at most until the call times out. */
static bool link_reserve_input(struct link *l)
{
    const struct peers_options *o = &l->peers->o;
    struct memory_shard *memory = memory_account_shard(o->memory, o->shard);
    const size_t whole = whole_bytes(l);

    if (memory == NULL || l->lane != LANE_BULK || whole <= l->hold.bytes ||
        whole <= memory_account_plan(o->memory)->batches)
        return true;
    memory_hold_set(memory, &l->hold, 0);
    l->hold.kind = MEMORY_REPLICATION;
    l->wait = (struct memory_wait){&l->hold, whole, .ready = link_on_memory};
    if (memory_reserve(memory, &l->wait, l->peers->now.mono_ms))
        return true;
    event_del(&l->read);
    return l->readable = false;
}

void link_release_input(struct link *l)
{
    memory_cancel(&l->wait);
    memory_hold_set(memory_account_shard(l->peers->o.memory, l->peers->o.shard), &l->hold,
                    0);
    buf_unref(l->in);
    l->in = NULL;
    l->in_begin = l->in_end = 0;
}

/* All that came was taken. Memory that was made to measure for a large answer is used
 * again for the next one: fresh memory costs more than what is written into it. */
static void clear(struct link *l)
{
    if (l->in != NULL && l->in->capacity > CHUNK_HUGE && buf_is_unique(l->in) &&
        l->hold.bytes == 0)
        l->in_begin = l->in_end = 0;
    else
        link_release_input(l);
}

static void lose(struct link *l, enum status st)
{
    const int error = errno;

    if (l->state == LINK_SECURING)
        link_fail_to_secure(l, st == STATUS_UNREACHABLE ? strerror(error)
                                                        : tls_why(l->out.secure->tls));
    else if (st == STATUS_UNREACHABLE)
        link_break(l, STATUS_UNREACHABLE, strerror(error));
    else if (st != STATUS_CLOSED)
        link_break(l, STATUS_UNREACHABLE, tls_why(l->out.secure->tls));
    else
        link_break(l, STATUS_UNREACHABLE,
                   l->state == LINK_OPEN ? "the broker closed the connection"
                   : l->out.secure != NULL
                       ? "the broker closed the connection at once"
                       : "the broker closed the connection at once: if it requires TLS, "
                         "'tls' must not be off here");
}

/* False when there is nothing more to read, for now or for ever. */
static bool read_some(struct link *l)
{
    enum status st;
    size_t n;

    if (!make_room(l)) {
        link_break(l, STATUS_UNREACHABLE, "no memory for the response");
        return false;
    }
    if (l->out.secure != NULL) {
        st = secure_read(l->out.secure, l->fd, l->in->data + l->in_end,
                         l->in->capacity - l->in_end, &n);
        output_note(&l->out);
    } else {
        st = socket_read(l->fd, l->in->data + l->in_end, l->in->capacity - l->in_end, &n);
    }
    if (st) {
        lose(l, st);
        return false;
    }
    if (l->state == LINK_SECURING && tls_is_ready(l->out.secure->tls))
        link_greet(l);
    if (n == 0) {
        l->readable = false;
        return false;
    }
    l->heard_ms = l->peers->now.mono_ms;
    pace_moved(&l->pace, n, l->in_begin == l->in_end, l->heard_ms);
    l->in_end += n;
    return true;
}

void link_receive(struct link *l)
{
    for (int i = 0; i < READS_PER_TURN && link_reserve_input(l) && read_some(l); i++) {
        if (!l->greeted)
            take_preface(l);
        while (l->fd >= 0 && l->greeted && take_frame(l)) {
        }
        if (l->fd < 0)
            return;
    }
    if (l->fd < 0)
        return;
    l->peers->noted |= l->readable;
    if (l->in_begin == l->in_end)
        clear(l);
}

void link_trim(struct link *l, int64_t since_ms)
{
    if (l->in != NULL && l->in_begin == l->in_end && l->heard_ms < since_ms)
        link_release_input(l);
}
