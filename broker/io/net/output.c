/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/output.h"

#include "broker/core/gateway/shared_bytes.h"
#include "broker/io/net/secure.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/disk/disk_loan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>

enum { FILE_PIECE = 1024 * 1024 };
enum { TAIL_FIRST = 2048, TAIL_MAX = 64 * 1024, IOV = 64, SLICES_FIRST = 8 };

void output_init(struct output *o)
{
    *o = (struct output){0};
}

static void let_go(struct output *o)
{
    buf_unref(o->tail);
    free(o->slices);
    *o = (struct output){.secure = o->secure};
}

void output_release(struct output *o)
{
    for (size_t i = 0; i < o->count; i++)
        slice_release(&o->slices[o->first + i]);
    let_go(o);
}

size_t output_memory(const struct output *o)
{
    return o->bytes - o->foreign_bytes + o->loan_max + o->first_sent;
}

static void push(struct output *o, struct slice s)
{
    if (o->first + o->count == o->capacity && o->first > o->capacity / 2) {
        memmove(o->slices, o->slices + o->first, o->count * sizeof *o->slices);
        o->first = 0;
    } else if (o->first + o->count == o->capacity) {
        o->capacity = o->capacity ? o->capacity * 2 : SLICES_FIRST;
        o->slices = must_realloc(o->slices, o->capacity * sizeof *o->slices);
    }
    o->slices[o->first + o->count++] = s;
}

static void new_tail(struct output *o, size_t len)
{
    size_t capacity = TAIL_FIRST;

    /* Answers that pile up deserve larger pieces. */
    if (o->tail != NULL && o->tail->capacity < TAIL_MAX)
        capacity = o->tail->capacity * 2;
    else if (o->tail != NULL)
        capacity = TAIL_MAX;
    if (capacity < len)
        capacity = len;
    buf_unref(o->tail);
    o->tail = buf_new(capacity);
    CHECK(o->tail != NULL);
    o->tail_used = 0;
}

static bool ends_in_tail(const struct output *o)
{
    const struct slice *last;

    if (o->count == 0)
        return false;
    last = &o->slices[o->first + o->count - 1];
    return last->buf == o->tail && last->data + last->len == o->tail->data + o->tail_used;
}

uint8_t *output_reserve(struct output *o, size_t len)
{
    uint8_t *at;

    if (o->tail == NULL || o->tail->capacity - o->tail_used < len)
        new_tail(o, len);
    at = o->tail->data + o->tail_used;
    if (ends_in_tail(o))
        o->slices[o->first + o->count - 1].len += len;
    else
        push(o, slice_of(o->tail, at, len));
    o->tail_used += (uint32_t)len;
    o->bytes += len;
    return at;
}

void output_bytes(struct output *o, const void *data, size_t len)
{
    if (len > 0)
        memcpy(output_reserve(o, len), data, len);
}

static bool output_is_foreign(const struct slice *s)
{
    return disk_is_lent(s) || shared_bytes_has(s);
}

void output_slice(struct output *o, struct slice *s)
{
    if ((s->len < OUTPUT_COPY_BELOW && !disk_is_lent(s)) || s->buf == NULL) {
        output_bytes(o, s->data, s->len);
        slice_release(s);
        return;
    }
    o->bytes += s->len;
    o->foreign_bytes += output_is_foreign(s) ? s->len : 0;
    if (disk_is_lent(s) && s->len > o->loan_max)
        o->loan_max = (uint32_t)s->len;
    push(o, *s);
    *s = (struct slice){0};
}

static void consume(struct output *o, size_t n)
{
    o->bytes -= n;
    while (n > 0) {
        struct slice *s = &o->slices[o->first];

        if (output_is_foreign(s))
            o->foreign_bytes -= n < s->len ? n : s->len;
        else
            o->first_sent += (uint32_t)n;
        if (n < s->len) {
            if (disk_is_lent(s))
                container_of(s->buf, struct disk_loan, buf)->position += n;
            else
                s->data += n;
            s->len -= n;
            return;
        }
        n -= s->len;
        slice_release(s);
        o->first_sent = 0;
        o->first++;
        o->count--;
    }
}

static bool would_block(void)
{
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == ENOBUFS;
}

/* -1 also when the loan has failed. The answer has begun, so its reader can only ask
 * again, and is then told what is wrong. */
static ssize_t send_file(const struct slice *s, int fd, size_t most, size_t *offered)
{
    *offered = amount_min(s->len, amount_min(most, FILE_PIECE));
    return disk_loan_send(container_of(s->buf, struct disk_loan, buf), fd, *offered);
}

/* One system call: -1 when the peer is gone, else what it took. */
static ssize_t write_some(struct output *o, int fd, size_t most, size_t *offered)
{
    struct iovec iov[IOV];
    struct msghdr message = {.msg_iov = iov};
    int flags = MSG_NOSIGNAL | MSG_DONTWAIT;
    ssize_t n;

    if (disk_is_lent(&o->slices[o->first]))
        return send_file(&o->slices[o->first], fd, most, offered);
    *offered = 0;
    while (message.msg_iovlen < IOV && message.msg_iovlen < o->count && *offered < most) {
        const struct slice *s = &o->slices[o->first + message.msg_iovlen];
        const size_t len = amount_min(s->len, most - *offered);

        if (disk_is_lent(s)) {
            flags |= MSG_MORE;
            break;
        }
        iov[message.msg_iovlen++] = (struct iovec){(void *)(uintptr_t)s->data, len};
        *offered += len;
    }
    do {
        n = sendmsg(fd, &message, flags);
    } while (n < 0 && errno == EINTR);
    return n < 0 && would_block() ? 0 : n;
}

/* ---- encrypted -----------------------------------------------------------------------
 */

/* Plaintext on its way: nobody needs any between two calls. */
static _Thread_local uint8_t gathered[TLS_OUTPUT];

/* Up to `most` bytes from the front, so that small slices share a record. False when
 * a file has lost some. */
static bool gather(const struct output *o, size_t most, size_t *len)
{
    *len = 0;
    for (size_t i = 0; i < o->count && *len < most; i++) {
        const struct slice *s = &o->slices[o->first + i];
        const size_t room = most - *len;
        ssize_t n = (ssize_t)(s->len < room ? s->len : room);

        if (disk_is_lent(s))
            n = disk_loan_read(container_of(s->buf, struct disk_loan, buf),
                               gathered + *len, (size_t)n);
        else
            memcpy(gathered + *len, s->data, (size_t)n);
        if (n < 0)
            return false;
        *len += (size_t)n;
        if ((size_t)n < s->len)
            break;
    }
    return true;
}

/* What is to be encrypted next: where it lies, if that is enough for whole records. */
static bool next_piece(const struct output *o, size_t most, struct bytes *piece)
{
    const struct slice *first = &o->slices[o->first];

    if (!disk_is_lent(first) && first->len >= most) {
        *piece = (struct bytes){first->data, most};
        return true;
    }
    piece->data = gathered;
    return gather(o, most, &piece->len);
}

void output_note(struct output *o)
{
    const size_t sealed = tls_output(o->secure->tls).len;

    o->bytes = o->bytes - o->secure->sealed + sealed;
    o->secure->sealed = sealed;
}

/* Encrypt some more, when all before it was sent. False when the connection is over. */
static bool seal(struct output *o, size_t most)
{
    struct bytes piece;
    size_t taken;

    if (!next_piece(o, amount_min(most, sizeof gathered), &piece) ||
        tls_write(o->secure->tls, piece.data, piece.len, &taken))
        return false;
    consume(o, taken);
    output_note(o);
    return true;
}

static bool send_sealed(struct output *o, int fd, size_t *written)
{
    const struct bytes out = tls_output(o->secure->tls);
    ssize_t n;

    do {
        n = send(fd, out.data, out.len, MSG_NOSIGNAL | MSG_DONTWAIT);
    } while (n < 0 && errno == EINTR);
    if (n < 0 && !would_block())
        return false;
    if (n > 0) {
        tls_sent(o->secure->tls, (size_t)n);
        output_note(o);
        *written += (size_t)n;
    }
    return true;
}

/* Until the socket takes no more, or there is nothing to send for now. */
static bool write_sealed(struct output *o, int fd, size_t most, size_t *written)
{
    while (o->bytes > 0) {
        if (*written >= most)
            return true;
        if (o->secure->sealed == 0 && !seal(o, most - *written))
            return false;
        if (o->secure->sealed == 0)
            return true;
        if (!send_sealed(o, fd, written))
            return false;
        if (o->secure->sealed > 0)
            return true;
    }
    let_go(o);
    return true;
}

void output_encrypt(struct output *o, struct secure *secure)
{
    CHECK(o->bytes == 0);
    o->secure = secure;
}

void output_end(struct output *o, int fd)
{
    size_t written = 0;

    /* Who has not heard all is not told that this was all. */
    if (o->secure == NULL || o->bytes > o->secure->sealed)
        return;
    tls_close(o->secure->tls);
    output_note(o);
    if (o->secure->sealed > 0)
        (void)!send_sealed(o, fd, &written);
}

bool output_write(struct output *o, int fd, size_t *written)
{
    return output_write_up_to(o, fd, SIZE_MAX, written);
}

bool output_write_up_to(struct output *o, int fd, size_t most, size_t *written)
{
    *written = 0;
    if (o->secure != NULL)
        return write_sealed(o, fd, most, written);
    while (o->bytes > 0) {
        size_t offered;
        ssize_t n = write_some(o, fd, most - *written, &offered);

        if (n < 0)
            return false;
        consume(o, (size_t)n);
        *written += (size_t)n;
        if ((size_t)n < offered || (*written == most && o->bytes > 0))
            return true;
    }
    let_go(o);
    return true;
}
