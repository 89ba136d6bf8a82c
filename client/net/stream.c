/* SPDX-License-Identifier: Apache-2.0 */
#include "client/net/stream.h"

#include "client/net/secure.h"
#include "proto/base/check.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>

enum {
    PARTS_MAX = 256,                 /* of one writev */
    ROUNDS_MAX = 16,                 /* of one handler, so that all have their turn */
    READ_BYTES = 128 * 1024,         /* size of a receive buffer */
    READ_ROOM_MIN = 8 * 1024,        /* below this it is replaced */
    UNPACKED_MAX = 64 * 1024 * 1024, /* memory of one unpacked header, */
    UNPACKED_FACTOR = 16,            /* and so much more for each of its bytes */
    HEADER_MAX = 64 * 1024 * 1024,   /* of a response, which may list a whole cluster */
};

/* ---- out ---- */

struct gather {
    struct iovec parts[PARTS_MAX];
    size_t count;
    size_t bytes;
};

/* The part of `data` that `*skip` bytes already sent leave over. */
static void gather_part(struct gather *g, const void *data, size_t len, size_t *skip)
{
    size_t gone = *skip < len ? *skip : len;

    *skip -= gone;
    if (gone == len || g->count == PARTS_MAX)
        return;
    g->parts[g->count++] =
        (struct iovec){.iov_base = (uint8_t *)data + gone, .iov_len = len - gone};
    g->bytes += len - gone;
}

static void gather_request(struct gather *g, const struct request *r)
{
    size_t skip = r->written;

    gather_part(g, r->head, r->head_len, &skip);
    for (size_t i = 0; i < r->payload_count; i++)
        gather_part(g, r->payload[i].data, r->payload[i].len, &skip);
}

/* Nothing but HELLO and the login may go out before the broker knows us. What was begun
 * is ended first: a login that is renewed comes in the middle of work. */
static bool is_held(const struct connection *c, const struct request *r)
{
    return (c->state != CONNECTION_READY || c->is_greeting) && r != c->hello &&
           r->written == 0;
}

/* What may go out now. */
static void gather(struct connection *c, struct gather *g, const uint8_t *preface)
{
    size_t skip = c->preface_out;
    struct request *r;

    g->count = g->bytes = 0;
    gather_part(g, preface, FRAME_PREFACE, &skip);
    TAILQ_FOREACH (r, &c->waiting, link) {
        if (g->count == PARTS_MAX || is_held(c, r))
            break;
        r->busy = true;
        gather_request(g, r);
    }
}

static size_t request_size(const struct request *r)
{
    size_t size = r->head_len;

    for (size_t i = 0; i < r->payload_count; i++)
        size += r->payload[i].len;
    return size;
}

/* An eighth of each new answer counts. */
static void note_answer(struct connection *c, const struct request *r)
{
    const int64_t took_us = engine_now_us() - r->out_us;

    if (r->api == RPC_FETCH)
        return;
    c->traffic.answer_us =
        c->traffic.answer_us == 0
            ? took_us
            : c->traffic.answer_us + (took_us - c->traffic.answer_us) / 8;
}

static void went_out(struct connection *c, struct request *r)
{
    c->traffic.requests++;
    r->out_us = engine_now_us();
    if (r->flags & FRAME_ONE_WAY) {
        request_finish(c, r,
                       &(struct answer){.text = "", .sent = true, .node_id = c->node_id});
        return;
    }
    TAILQ_REMOVE(&c->waiting, r, link);
    r->inflight = true;
    TAILQ_INSERT_TAIL(&c->inflight, r, link);
}

/* `n` bytes of what was gathered are on their way. */
static void account(struct connection *c, size_t n)
{
    size_t preface = FRAME_PREFACE - c->preface_out;
    struct request *r;

    TAILQ_FOREACH (r, &c->waiting, link)
        r->busy = false;
    if (preface > n)
        preface = n;
    c->preface_out += preface;
    n -= preface;
    r = TAILQ_FIRST(&c->waiting);
    c->traffic.bytes_out += n;
    if (n > 0)
        pace_moved(&c->going, n, r->written == 0, engine_now_ms());
    while (n > 0) {
        size_t size, left;

        r = TAILQ_FIRST(&c->waiting);
        CHECK(r != NULL);
        size = request_size(r);
        left = size - r->written;
        r->written += left < n ? left : n;
        if (left > n)
            return;
        n -= left;
        c->send_piece = pace_piece(c->send_piece, size, pace_ended(&c->going));
        went_out(c, r);
    }
}

static void want_write(struct connection *c, bool want)
{
    if (c->want_write == want)
        return;
    c->want_write = want;
    engine_rewatch(c->engine, &c->socket, want ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

/* The broker would refuse it, and end the connection. */
static bool is_too_large(const struct connection *c, const struct request *r)
{
    return c->state == CONNECTION_READY && c->frame_bytes_max > 0 && r->written == 0 &&
           request_size(r) > c->frame_bytes_max;
}

static void refuse_large(struct connection *c)
{
    struct request *r = TAILQ_FIRST(&c->waiting);
    char text[128];

    while (r != NULL) {
        if (!is_too_large(c, r)) {
            r = TAILQ_NEXT(r, link);
            continue;
        }
        snprintf(text, sizeof text,
                 "the request has %zu bytes; the broker's frame.bytes.max is %u, "
                 "which a small memory.limit lowers",
                 request_size(r), c->frame_bytes_max);
        request_finish(c, r,
                       &(struct answer){.status = STATUS_FRAME_TOO_LARGE,
                                        .text = text,
                                        .node_id = c->node_id});
        r = TAILQ_FIRST(&c->waiting); /* its owner may have changed the list */
    }
}

/* ---- encryption ---- */

void stream_encrypt(struct connection *c)
{
    enum status st =
        tls_new(&c->tls, c->security->tls, c->host, c->ticket, engine_wall_ms());

    tls_ticket_free(c->ticket);
    c->ticket = NULL;
    if (st)
        connection_lose(c, st, "%s:%u: cannot set up TLS: %s", c->host, c->port,
                        status_text(st));
}

void stream_end(struct connection *c)
{
    if (c->tls == NULL)
        return;
    tls_ticket_free(c->ticket);
    c->ticket = tls_ticket(c->tls);
    tls_free(c->tls);
    c->tls = NULL;
}

/* Some of what was taken is still to be sent. */
static bool has_ciphertext(const struct connection *c)
{
    return c->tls != NULL && tls_output(c->tls).len > 0;
}

/* It is the broker's turn in the handshake. */
static bool is_shaking_hands(const struct connection *c)
{
    return c->tls != NULL && !tls_is_ready(c->tls) && !has_ciphertext(c);
}

/* The socket has failed, or the encryption: that is final until HELLO was answered, as
 * the same would happen again. */
static void lose_socket(struct connection *c, int failed)
{
    const bool is_refused = failed == EPROTO && c->state != CONNECTION_READY;
    char why[TLS_WHY];

    snprintf(why, sizeof why, "%s", c->tls != NULL ? tls_why(c->tls) : "");
    security_rename(why);
    connection_lose(c,
                    failed == ENOMEM ? STATUS_NO_MEMORY
                    : is_refused     ? STATUS_TLS_FAILED
                                     : STATUS_UNREACHABLE,
                    "%s:%u: %s", c->host, c->port,
                    why[0] != '\0' ? why : strerror(failed));
}

static ssize_t put(struct connection *c, struct gather *g)
{
    const struct msghdr message = {.msg_iov = g->parts, .msg_iovlen = g->count};

    return c->tls != NULL
               ? secure_send(c->security, c->tls, c->socket.fd, g->parts, g->count)
               : sendmsg(c->socket.fd, &message, MSG_NOSIGNAL);
}

void stream_write(struct connection *c)
{
    uint8_t preface[FRAME_PREFACE];
    struct gather g;

    preface_write(preface, FRAME_PROTOCOL_VERSION);
    for (int i = 0; i < ROUNDS_MAX; i++) {
        ssize_t n;
        int failed;

        refuse_large(c);
        gather(c, &g, preface);
        if (g.count == 0 && !has_ciphertext(c)) {
            want_write(c, false);
            return;
        }
        engine_unlock(c->engine);
        n = put(c, &g);
        failed = errno;
        engine_lock(c->engine);
        account(c, n > 0 ? (size_t)n : 0);
        if (n < 0 && failed != EAGAIN && failed != EINTR) {
            lose_socket(c, failed);
            return;
        }
        if (n < 0 || (size_t)n < g.bytes || has_ciphertext(c))
            break;
    }
    want_write(c, !is_shaking_hands(c));
}

/* ---- in ---- */

static bool frame_is_oversized(const struct frame *f)
{
    return (size_t)f->length + 4 > CONNECTION_FRAME_MAX;
}

static void take_answer(struct connection *c, struct request *r, const struct frame *f,
                        const uint8_t *data)
{
    const ProtobufCMessageDescriptor *type = f->flags & FRAME_ERROR
                                                 ? &leat__error_response__descriptor
                                                 : rpc_api_row(f->api)->response;
    struct bytes header = {data, f->header_bytes};
    struct answer answer = {.sent = true, .text = "", .node_id = c->node_id};
    ProtobufCMessage *message = NULL;
    struct arena arena;
    enum status st;

    arena_init(&arena, UNPACKED_MAX + UNPACKED_FACTOR * (size_t)f->header_bytes);
    r->busy = true;
    engine_unlock(c->engine);
    st = rpc_unpack(type, header, &arena, &message);
    engine_lock(c->engine);
    r->busy = false;

    if (st) {
        connection_lose(c, st == STATUS_NO_MEMORY ? st : STATUS_PROTOCOL,
                        "%s:%u: malformed response to %s", c->host, c->port,
                        rpc_api_row(f->api)->name);
    } else {
        if (f->flags & FRAME_ERROR) {
            const Leat__ErrorResponse *e = (const void *)message;

            answer.status = e->error > 0 ? (enum status)e->error : STATUS_UNKNOWN;
            answer.text = e->error_message;
        } else {
            answer.message = message;
        }
        note_answer(c, r);
        answer.payload.buf = c->in;
        answer.payload.data = data + f->header_bytes;
        answer.payload_dropped = frame_is_oversized(f);
        answer.payload.len = answer.payload_dropped ? 0 : frame_payload_bytes(f);
        request_finish(c, r, &answer);
    }
    arena_release(&arena);
}

static void take_frame(struct connection *c, const struct frame *f, const uint8_t *data)
{
    struct request *r;

    TAILQ_FOREACH (r, &c->inflight, link)
        if (r->correlation == f->correlation)
            break;
    if (r == NULL || f->api != r->api || !(f->flags & FRAME_RESPONSE)) {
        connection_lose(c, STATUS_PROTOCOL,
                        "%s:%u: response with an unknown correlation id", c->host,
                        c->port);
        return;
    }
    take_answer(c, r, f, data);
}

static bool take_preface(struct connection *c)
{
    uint16_t version;

    if (c->in_end - c->in_begin < FRAME_PREFACE)
        return false;
    if (preface_read(c->in->data + c->in_begin, &version))
        connection_lose(c, STATUS_PROTOCOL, "%s:%u does not speak Leat's protocol",
                        c->host, c->port);
    else if (version != FRAME_PROTOCOL_VERSION)
        connection_lose(c, STATUS_UNSUPPORTED_VERSION,
                        "%s:%u speaks version %u of the protocol, not %d", c->host,
                        c->port, version, FRAME_PROTOCOL_VERSION);
    c->in_begin += FRAME_PREFACE;
    c->preface_in = true;
    return !c->lost_pending;
}

/* As frame_read, with the limits of responses. Only a fetch may bring more than
 * CONNECTION_FRAME_MAX: released brokers send one whole batch for each of their shards.
 */
static enum status stream_read_head(const uint8_t *at, struct frame *f)
{
    enum { AT_HEADER_BYTES = FRAME_HEAD - 4 };
    uint8_t head[FRAME_HEAD] = {0};
    enum status st;

    memcpy(head, at, AT_HEADER_BYTES);
    st = frame_read(head, SIZE_MAX, f);
    if (st)
        return st;
    f->header_bytes = load_u32(at + AT_HEADER_BYTES);
    if (f->header_bytes > f->length - (FRAME_HEAD - 4))
        return STATUS_PROTOCOL;
    if (f->header_bytes > HEADER_MAX || (frame_is_oversized(f) && f->api != RPC_FETCH))
        return STATUS_FRAME_TOO_LARGE;
    return STATUS_OK;
}

/* All whole frames that are there. Returns how many bytes the next one has in all as far
 * as is known, 0 if the connection is lost. */
static size_t take_frames(struct connection *c)
{
    if (!c->preface_in && !take_preface(c))
        return c->lost_pending ? 0 : FRAME_PREFACE;
    while (c->in_end - c->in_begin >= FRAME_HEAD) {
        const uint8_t *at = c->in->data + c->in_begin;
        struct frame f;
        enum status st = stream_read_head(at, &f);
        size_t total;

        if (st) {
            connection_lose(c, STATUS_PROTOCOL, "%s:%u: malformed response: %s", c->host,
                            c->port,
                            st == STATUS_FRAME_TOO_LARGE
                                ? "the frame is larger than the client accepts"
                                : status_text(st));
            return 0;
        }
        total = frame_is_oversized(&f) ? FRAME_HEAD + (size_t)f.header_bytes
                                       : (size_t)f.length + 4;
        if (c->in_end - c->in_begin < total)
            return total;
        c->in_begin += total;
        c->fetch_piece = pace_piece(c->fetch_piece, total, pace_ended(&c->coming));
        take_frame(c, &f, at + FRAME_HEAD);
        if (frame_is_oversized(&f))
            connection_lose(c, STATUS_UNREACHABLE,
                            "%s:%u: reconnecting to drop a fetch response of %u bytes",
                            c->host, c->port, f.length);
        if (c->lost_pending)
            return 0;
    }
    /* A buffer that was made for one large frame is not kept for the small ones. */
    if (c->in_begin == c->in_end && c->in->capacity > READ_BYTES) {
        buf_unref(c->in);
        c->in = NULL;
        c->in_begin = c->in_end = 0;
    }
    return FRAME_HEAD;
}

/* Room for the next frame of `total` bytes in one piece. Old buffers are left to those
 * who still hold parts of them. */
static bool make_room(struct connection *c, size_t total)
{
    const size_t least = c->tls != NULL ? SECURE_ROOM : READ_ROOM_MIN;
    size_t have = c->in_end - c->in_begin;
    size_t need = total > have + least ? total : have + least;
    struct buf *bigger;

    if (c->in != NULL && have == 0 && buf_is_unique(c->in))
        c->in_begin = c->in_end = 0;
    if (c->in != NULL && c->in->capacity - c->in_begin >= need)
        return true;
    need += least; /* else the last bytes of a large frame would not find enough */
    bigger = buf_new(need > READ_BYTES ? need : READ_BYTES);
    if (bigger == NULL) {
        connection_lose(c, STATUS_NO_MEMORY, "%s:%u: no memory for a response", c->host,
                        c->port);
        return false;
    }
    if (have > 0)
        memcpy(bigger->data, c->in->data + c->in_begin, have);
    buf_unref(c->in);
    c->in = bigger;
    c->in_begin = 0;
    c->in_end = have;
    return true;
}

static ssize_t take(struct connection *c, size_t room, bool *is_drained)
{
    uint8_t *to = c->in->data + c->in_end;
    ssize_t n;

    if (c->tls != NULL)
        return secure_receive(c->security, c->tls, c->socket.fd, to, room, is_drained);
    n = recv(c->socket.fd, to, room, 0);
    *is_drained = n < (ssize_t)room;
    return n;
}

/* Brokers that want TLS end a connection without it, and cannot say why. */
static void lose_closed(struct connection *c)
{
    connection_lose(
        c, STATUS_UNREACHABLE, "%s:%u: the broker closed the connection%s", c->host,
        c->port,
        c->state == CONNECTION_READY || c->preface_in ? ""
        : c->tls == NULL
            ? " at once: it may require TLS (security.protocol=ssl), or be at "
              "connections.max or memory.limit"
            : " at once: it may require a certificate (ssl.certificate.location)");
}

void stream_read(struct connection *c)
{
    size_t total = FRAME_HEAD;

    if (c->in_end > c->in_begin)
        total = take_frames(c);
    for (int i = 0; i < ROUNDS_MAX && total > 0 && make_room(c, total); i++) {
        size_t room = c->in->capacity - c->in_end;
        bool is_drained;
        ssize_t n;
        int failed;

        engine_unlock(c->engine);
        n = take(c, room, &is_drained);
        failed = errno;
        engine_lock(c->engine);
        if (n < 0 && (failed == EAGAIN || failed == EINTR))
            return;
        if (n < 0) {
            lose_socket(c, failed);
            return;
        }
        if (n == 0) {
            lose_closed(c);
            return;
        }
        c->traffic.bytes_in += (size_t)n;
        pace_moved(&c->coming, (size_t)n, c->in_begin == c->in_end, engine_now_ms());
        c->in_end += (size_t)n;
        total = take_frames(c);
        if (is_drained)
            return;
    }
}
