/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/overload.h"

#include "broker/io/server/connection_inner.h"
#include "broker/core/node/node.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/server/socket_budget.h"
#include "proto/base/amount.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum { SHED_PART = 8 }; /* of the clients whose input waits, at a time */

/* A small request that waits at the node keeps the whole chunk alive in which it came. */
static void overload_count_strays(struct connections *s)
{
    const size_t shared = node_shared_bytes(s->o.node);
    const size_t known = intake_used(&s->intake) - s->strays.holds +
                         (s->spare != NULL ? s->spare->capacity : 0);
    const size_t real = chunk_pool_out(s->chunks);

    intake_hold(&s->intake, &s->strays, (real > known ? real - known : 0) + shared);
    intake_hold_output(&s->intake, &s->strays, shared);
}

/* If the excess is only in the socket buffers, the disk first gets time to free the
 * memory of earlier requests. Then reading goes on, as only that empties the buffers. */
static bool overload_stops_requests(const struct connections *s, int64_t now_ms)
{
    return memory_budget_is_exhausted(s->memory, false) ||
           (s->is_exhausted && now_ms - s->exhausted_ms < OVERLOAD_DRAIN_MS);
}

/* MQTT deliveries lower the limit, but are not in the intake: a subscriber can hold them
 * for any time, and requests must not wait for that. */
static size_t overload_requests_limit(const struct connections *s, int64_t now_ms)
{
    const uint64_t least = s->memory->plan.requests_min;

    /* A large request that waits for room gets it from the others. */
    if (now_ms - atomic_load(&s->memory->overdraft_wanted_ms) < OVERLOAD_STALL_MS)
        return least;
    return amount_max(least, amount_minus(memory_budget_for_requests(s->memory),
                                          node_delivery_bytes(s->o.node)));
}

void overload_follow_budget(struct connections *s, int64_t now_ms)
{
    int64_t sampled_ms;

    overload_count_strays(s);
    if (s->memory == NULL)
        return;
    memory_budget_report(s->memory, s->o.shard, MEMORY_REQUESTS,
                         intake_used(&s->intake) + node_delivery_bytes(s->o.node));
    memory_budget_report(s->memory, s->o.shard, MEMORY_CONNECTIONS,
                         metric_get(s->o.metrics, METRIC_CONNECTIONS) *
                             sizeof(struct connection));
    socket_budget_measure(s, now_ms);
    sampled_ms = budget_sample(s->o.budget, now_ms);
    if (sampled_ms == s->sampled_ms)
        return;
    s->sampled_ms = sampled_ms;
    if (!s->is_exhausted)
        s->exhausted_ms = now_ms;
    s->is_exhausted = memory_budget_is_exhausted(s->memory, true);
    intake_set_limit(&s->intake, overload_requests_limit(s, now_ms),
                     overload_stops_requests(s, now_ms));
    s->intake.overdraft_max = memory_budget_for_large_request(s->memory);
    /* Fetches fill the socket buffers. */
    intake_pause_fetches(&s->intake,
                         s->is_exhausted && s->socket_unsent > s->memory->plan.limit / 8 /
                                                                   s->memory->shards);
}

bool overload_output_is_blocked_since(const struct connection *c, int64_t since_ms)
{
    struct pollfd room = {.fd = c->fd, .events = POLLOUT};

    return c->stall_ms > 0 && c->stall_ms <= since_ms && poll(&room, 1, 0) == 0;
}

/* Output waits here, or only in the kernel. A long turn of the broker is not the client's
 * delay, so time counts up to the previous search. */
static bool overload_is_stalled(const struct connection *c, int64_t searched_ms)
{
    const int64_t limit_ms =
        c->set->is_exhausted ? OVERLOAD_STALL_MS : OVERLOAD_SLOW_READER_MS;

    if (c->stall_ms == 0)
        return (int64_t)c->unread_rounds * OVERLOAD_SHED_MS >= limit_ms;
    return overload_output_is_blocked_since(c, searched_ms - limit_ms);
}

/* After an orderly close the kernel would keep the output for minutes. */
static void overload_reset(struct connection *c, const char *why)
{
    const struct linger at_once = {.l_onoff = 1};

    (void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    connection_abort(c, why);
}

/* Its input waits. Unless the process itself is out of memory, its client must be known
 * to send that again: it has had records acknowledged, and has sent none without. */
static bool overload_may_shed_input(const struct connection *c)
{
    if (c->peer >= 0 || c->claim.state == CLAIM_GIVEN || c->calls > 0 ||
        c->in_end == c->in_begin)
        return false;
    return memory_budget_is_exhausted(c->set->memory, false) ||
           (c->has_socket_input && c->protocol != NULL && !c->protocol->is_one_way &&
            !c->sends_one_way && c->was_acknowledged && !overload_has_closed(c));
}

/* The disk frees memory, too, so it gets some time first. */
static size_t overload_count_surplus(const struct connections *s)
{
    const struct connection *c;
    size_t waiting = 0;

    if (s->now.mono_ms - s->exhausted_ms < OVERLOAD_STALL_MS || !s->is_exhausted)
        return 0;
    TAILQ_FOREACH (c, &s->all, all_link)
        waiting += overload_may_shed_input(c);
    return (waiting + SHED_PART - 1) / SHED_PART;
}

/* A reader whose socket has drained must not go on waiting behind all slow ones. */
static void overload_recheck_readers(struct connections *s)
{
    struct claim *claim;

    TAILQ_FOREACH (claim, &s->intake.waiting, link) {
        const struct connection *c = container_of(claim->seat, struct connection, seat);

        if (claim->is_behind && c->state != CONNECTION_GONE &&
            !overload_has_unread_output(c))
            intake_caught_up(&s->intake, claim);
    }
}

void overload_shed(struct connections *s)
{
    const int64_t searched_ms = s->shed_ms;
    struct connection *c, *previous;
    size_t surplus;

    if (s->now.mono_ms - s->shed_ms < OVERLOAD_SHED_MS)
        return;
    s->shed_ms = s->now.mono_ms;
    if (!intake_is_short(&s->intake) && !s->is_exhausted &&
        !memory_budget_has_full_sockets(s->memory) &&
        !memory_budget_output_blocks_clients(s->memory,
                                             s->socket_unsent + s->intake.fetched) &&
        !memory_budget_has_full_output(s->memory, node_delivery_bytes(s->o.node)))
        return;
    overload_recheck_readers(s);
    surplus = overload_count_surplus(s);
    if (intake_wants_overdraft(&s->intake))
        atomic_store(&s->memory->overdraft_wanted_ms, s->now.mono_ms);
    for (c = TAILQ_LAST(&s->all, connection_list); c != NULL; c = previous) {
        previous = TAILQ_PREV(c, connection_list, all_link);
        if (c->peer >= 0 || c->state == CONNECTION_GONE)
            continue;
        if (overload_is_stalled(c, searched_ms)) {
            overload_reset(c,
                           "the client does not read its responses, and memory is short");
        } else if (surplus > 0 && overload_may_shed_input(c)) {
            connection_abort(c, MEMORY_REFUSAL);
            surplus--;
        }
    }
}

void overload_admit(struct connection *c)
{
    struct connections *s = c->set;
    const uint64_t most = memory_budget_plan(s->memory)->surplus_connections;
    struct connection *previous;
    size_t kept = 0;

    c->is_beyond_budget = !memory_budget_admits_client(s->memory);
    if (!c->is_beyond_budget || ++s->surplus_accepted % most != 0)
        return;
    for (; c != NULL; c = previous) {
        previous = TAILQ_PREV(c, connection_list, all_link);
        if (c->is_beyond_budget && c->peer < 0 && c->state != CONNECTION_GONE &&
            ++kept > most)
            connection_abort(c, MEMORY_REFUSAL);
    }
}

bool overload_blocks_large_requests(const struct connection *c)
{
    const struct connections *s = c->set;

    return s->intake.overdrawn == &c->seat && c->frame_ms > 0 && !c->is_paused &&
           s->now.mono_ms - c->traffic_ms >= 2 * (int64_t)OVERLOAD_STALL_MS &&
           s->now.mono_ms - atomic_load(&s->memory->overdraft_wanted_ms) <
               OVERLOAD_STALL_MS;
}

bool overload_admits_output(struct connection *c)
{
    const struct connections *s = c->set;

    if (s->memory == NULL || c->out.bytes == 0 ||
        (c->stall_ms == 0 &&
         (c->out.bytes < SOCKET_SHARE_MIN || c->out.bytes < socket_budget_share(s))))
        return true;
    connection_account(c);
    return (s->intake.fetched + node_delivery_bytes(s->o.node)) * s->memory->shards <=
           s->memory->plan.limit / 32;
}

bool overload_has_unread_output(const struct connection *c)
{
    return c->stall_ms > 0 || socket_budget_waiting_bytes(c) > 0;
}

bool overload_has_closed(const struct connection *c)
{
    struct pollfd end = {.fd = c->fd, .events = POLLRDHUP};

    return c->state == CONNECTION_GONE || c->eof || poll(&end, 1, 0) > 0;
}

static bool overload_may_have_sent_messages(const struct connection *c)
{
    int unread = 0;

    return c->state <= CONNECTION_OPEN && c->protocol != NULL &&
           c->protocol->is_one_way &&
           (c->in_end > c->in_begin || c->out.secure != NULL ||
            (ioctl(c->fd, FIONREAD, &unread) == 0 && unread > 0));
}

bool overload_end_queue_wait(struct connection *c)
{
    const int64_t waited_ms = c->set->now.mono_ms - c->queued_ms;

    c->opened_ms += waited_ms;
    c->queued_ms = 0;
    if (c->state > CONNECTION_OPEN)
        return false;
    /* A TLS handshake cannot end on a connection that is half closed. */
    return (waited_ms < OVERLOAD_HALF_CLOSED_MS && c->protocol != NULL) ||
           !overload_has_closed(c) || overload_may_have_sent_messages(c);
}

void overload_notice_gone(struct connection *c)
{
    if (c->protocol == NULL || c->protocol->is_one_way || c->peer >= 0 ||
        (!c->is_paused && !c->eof) || !overload_has_closed(c))
        return;
    atomic_store(&c->has_gone, c->was_seen_closed);
    c->was_seen_closed = true;
}
