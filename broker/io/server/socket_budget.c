/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/socket_budget.h"

#include "broker/io/net/listener.h"
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"
#include "proto/base/amount.h"

#include <asm/socket.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum {
    UNREAD_ROUNDS_MAX = 63,
    SOCKET_SMALL = 16 * 1024,
};

size_t socket_budget_share(const struct connections *s)
{
    return amount_max(memory_account_plan(s->account)->limit / 16 /
                          amount_max(atomic_load(s->o.total), 1),
                      SOCKET_SHARE_MIN);
}

/* The part of the sockets' output is half of what is free. */
static bool socket_budget_is_exceeded(const struct connections *s)
{
    return s->socket_unsent >
           memory_free(s->memory) / 2 / memory_account_plan(s->account)->shards;
}

/* ---- measuring ---- */

/* So little output is not measured, and no client is closed for it. */
static size_t socket_negligible_bytes(const struct connections *s)
{
    return amount_min(SOCKET_SMALL, socket_budget_share(s) / 2);
}

/* A large buffer becomes writable only once a third of it is free, so the progress of a
 * slow reader shows here first. */
static size_t socket_measure(struct connection *c, int64_t rounds)
{
    uint32_t info[SK_MEMINFO_VARS] = {0};
    socklen_t size = sizeof info;
    uint32_t unsent;

    (void)getsockopt(c->fd, SOL_SOCKET, SO_MEMINFO, info, &size);
    unsent = info[SK_MEMINFO_WMEM_QUEUED];
    connection_note_progress(c, &c->stall_ms, amount_minus(c->socket_unsent, unsent));
    c->unread_rounds =
        unsent <= socket_negligible_bytes(c->set) || unsent < c->socket_unsent
            ? 0
            : amount_min((uint64_t)rounds + c->unread_rounds, UNREAD_ROUNDS_MAX) &
                  UNREAD_ROUNDS_MAX;
    c->socket_unsent = unsent;
    c->set->socket_unsent += c->peer < 0 ? unsent : 0;
    c->has_socket_input = info[SK_MEMINFO_RMEM_ALLOC] > SOCKET_SMALL;
    return (size_t)unsent + info[SK_MEMINFO_RMEM_ALLOC] + info[SK_MEMINFO_FWD_ALLOC];
}

/* The kernel holds input only for connections that are paused or wait for their turn. */
void socket_budget_measure(struct connections *s, int64_t now_ms)
{
    const int64_t rounds = (now_ms - s->measured_ms) / MEMORY_CHECK_MS;
    struct connection *c;
    size_t bytes = 0, negligible;

    if (rounds == 0)
        return;
    negligible = socket_negligible_bytes(s);
    s->measured_ms = now_ms;
    s->socket_unsent = 0;
    TAILQ_FOREACH (c, &s->all, all_link)
        if (c->state != CONNECTION_GONE &&
            (c->is_paused || c->queue != NULL || c->has_socket_input ||
             c->unread_rounds > 0 || c->socket_unsent > negligible))
            bytes += socket_measure(c, c->unread_rounds > 0 ? rounds : 1);
    memory_charge(s->account, MEMORY_SOCKETS, &s->socket_bytes, bytes);
}

size_t socket_budget_waiting_bytes(const struct connection *c)
{
    int bytes = 0;

    return ioctl(c->fd, SIOCOUTQNSD, &bytes) == 0 ? (size_t)bytes : 0;
}

/* ---- writing ---- */

/* The socket is measured again, or a fast reader would be throttled for bytes that have
 * long left it. */
static bool socket_needs_throttle(struct connection *c)
{
    struct connections *s = c->set;

    if (c->peer >= 0 || c->socket_unsent + c->out.bytes <= SOCKET_SHARE_MIN ||
        !socket_budget_is_exceeded(s) ||
        c->socket_unsent + c->out.bytes <= socket_budget_share(s))
        return false;
    if (c->socket_unsent > SOCKET_SMALL) {
        s->socket_unsent = amount_minus(s->socket_unsent, c->socket_unsent);
        socket_measure(c, 0);
    }
    return socket_budget_is_exceeded(s);
}

/* The socket is not writable while so many bytes wait in it. */
static void socket_set_low_water_mark(const struct connection *c, int bytes)
{
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

/* What TCP would transmit at once. After an idle time the congestion window is not known,
 * as the kernel reduces it only at the next write. */
static size_t socket_open_window(const struct connection *c)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    int queued = 0;

    if (getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        info.tcpi_last_data_sent >= info.tcpi_rto / 1000 ||
        ioctl(c->fd, SIOCOUTQ, &queued) != 0)
        return 0;
    return amount_minus(
        amount_min(info.tcpi_snd_wnd, (uint64_t)info.tcpi_snd_cwnd * info.tcpi_snd_mss),
        (uint64_t)queued);
}

/* The mark alone is no bound, since the kernel fills a segment of up to 64 KiB first. */
static bool socket_write_throttled(struct connection *c, size_t *written)
{
    const size_t share = socket_budget_share(c->set);
    size_t waiting, piece;

    *written = 0;
    while ((waiting = socket_budget_waiting_bytes(c)) < share / 2) {
        const size_t room = amount_max(share - waiting, socket_open_window(c));

        if (!output_write_up_to(&c->out, c->fd, room, &piece))
            return false;
        *written += piece;
        if (c->out.bytes == 0 || piece < room)
            return true;
    }
    /* A socket that was reset keeps its count of waiting bytes. */
    if (*written == 0 && poll(&(struct pollfd){.fd = c->fd}, 1, 0) > 0)
        return false;
    socket_set_low_water_mark(c, (int)(share / 2));
    c->has_lowered_mark = true;
    return true;
}

bool socket_budget_write(struct connection *c, size_t *written)
{
    if (c->has_lowered_mark)
        socket_set_low_water_mark(c, listener_low_water_mark(c->set->account));
    c->has_lowered_mark = false;
    if (!(socket_needs_throttle(c) ? socket_write_throttled(c, written)
                                   : output_write(&c->out, c->fd, written)))
        return false;
    c->socket_unsent += (uint32_t)*written;
    c->set->socket_unsent += c->peer < 0 ? *written : 0;
    return true;
}
