/* SPDX-License-Identifier: Apache-2.0 */
#include "client/net/secure.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

static ssize_t fail(int cause)
{
    errno = cause;
    return -1;
}

static int cause_of(enum status st)
{
    return st == STATUS_NO_MEMORY ? ENOMEM : EPROTO;
}

/* ---- out ---- */

/* How far the parts have been taken. */
struct place {
    const struct iovec *part, *end;
    size_t at;
};

static void pass(struct place *p, size_t len)
{
    while (len > 0 && len >= p->part->iov_len - p->at) {
        len -= p->part->iov_len - p->at;
        p->part++;
        p->at = 0;
    }
    p->at += len;
}

/* What makes the next record: the rest of a large part, or small ones together. */
static struct bytes next_record(struct security *s, struct place p)
{
    size_t len = 0;

    if (p.part == p.end)
        return (struct bytes){0};
    if (p.part->iov_len - p.at >= sizeof s->record || p.part + 1 == p.end)
        return (struct bytes){(const uint8_t *)p.part->iov_base + p.at,
                              p.part->iov_len - p.at};
    while (p.part < p.end && len < sizeof s->record) {
        const size_t left = p.part->iov_len - p.at, room = sizeof s->record - len;
        const size_t n = left < room ? left : room;

        memcpy(s->record + len, (const uint8_t *)p.part->iov_base + p.at, n);
        len += n;
        pass(&p, n);
    }
    return (struct bytes){s->record, len};
}

/* Encrypt as much as waits for the socket at a time. */
static enum status encrypt(struct security *s, struct tls *t, struct place *p,
                           size_t *total)
{
    struct bytes record;

    while ((record = next_record(s, *p)).len > 0) {
        size_t taken;
        enum status st = tls_write(t, record.data, record.len, &taken);

        if (st)
            return st;
        *total += taken;
        pass(p, taken);
        if (taken < record.len)
            break;
    }
    return STATUS_OK;
}

/* False with errno: not all of it went out. */
static bool flush(struct tls *t, int fd)
{
    struct bytes out;

    while ((out = tls_output(t)).len > 0) {
        const ssize_t n = send(fd, out.data, out.len, MSG_NOSIGNAL);

        if (n > 0)
            tls_sent(t, (size_t)n);
        else if (errno != EINTR)
            return false;
    }
    return true;
}

/* What was taken counts, whatever came then: the broker may have seen it. What is wrong
 * is still wrong at the next call. */
ssize_t secure_send(struct security *s, struct tls *t, int fd, const struct iovec *parts,
                    size_t count)
{
    struct place p = {parts, parts + count, 0};
    size_t total = 0, before;
    enum status st;
    bool is_out;

    do {
        before = total;
        st = encrypt(s, t, &p, &total);
        is_out = flush(t, fd);
    } while (!st && is_out && total > before);
    if (total > 0 || (count == 0 && is_out && !st))
        return (ssize_t)total;
    if (st)
        return fail(cause_of(st));
    return is_out ? fail(EAGAIN) : -1;
}

/* ---- in ---- */

ssize_t secure_receive(struct security *s, struct tls *t, int fd, void *to, size_t room,
                       bool *is_drained)
{
    const size_t most =
        room - TLS_RECORD < sizeof s->cipher ? room - TLS_RECORD : sizeof s->cipher;
    const ssize_t n = recv(fd, s->cipher, most, 0);
    struct bytes in = {s->cipher, n > 0 ? (size_t)n : 0};
    enum status st;
    size_t len;

    *is_drained = n < (ssize_t)most;
    if (n < 0)
        return -1;
    if (n == 0)
        return tls_end(t) == STATUS_CLOSED ? 0 : fail(ECONNRESET);
    st = tls_read(t, &in, to, room, &len);
    if (st && st != STATUS_CLOSED) {
        flush(t, fd); /* so that the broker's log has the reason as well */
        return fail(cause_of(st));
    }
    if (len == 0 && !st)
        return fail(EAGAIN);
    return (ssize_t)len;
}
