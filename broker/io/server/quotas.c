/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/quotas.h"

#include "broker/core/metadata/image.h"
#include "broker/core/node/node.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"
#include "broker/io/server/quota_client.h"
#include "broker/io/sys/log_sink.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    LOOKUP_MS = 1000, /* a changed limit takes effect after this time at most */
    MUTATION_RETRY_MS = 5,
    ONE_WAY_RETRY_MS = 100,
    FETCHES_PER_S = 4, /* a saturated consumer gets its rate in so many answers */
    /* The Java client sends nothing for the throttle time of an answer. A request that
     * has waited here already reports little, or the client would wait twice. */
    DELAY_REPORTED_MAX_MS = 1000,
    DEBT_REPORTED_MAX_MS = QUOTA_BURST_S * 1000,
    NS_PER_PERCENT = 10000000, /* of a second */
};

static const char produce_refusal[] =
    "producer_byte_rate is exceeded: the records could not be accepted within the "
    "request's time-out and were not stored; send less, or raise the quota";
static const char mutation_refusal[] =
    "controller_mutation_rate is exceeded: earlier requests have created or deleted too "
    "many partitions; try again later, or raise the quota";
static const char connection_refusal[] =
    "connection_creation_rate is exceeded: the address opens connections too often";

static int64_t quota_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Kafka's requests are carried out in order: one that waits keeps the rest waiting. */
static bool quota_is_ordered(const struct connection *c)
{
    return c->protocol->ask != NULL;
}

static bool quota_is_abandoned(const struct connection *c)
{
    return c->state == CONNECTION_GONE || c->mute;
}

static bool quota_memory_is_short(const struct connections *s)
{
    const struct memory_plan *plan = memory_account_plan(s->account);

    return s->throttled_bytes >
           amount_min(plan->requests,
                      memory_seen_item_max(s->memory) / 2 / plan->shards) /
               QUOTA_MEMORY_SHARE;
}

/* ---- limits ---- */

static const char *quota_client_id(const struct connection *c)
{
    return c->quota_id != NULL ? c->quota_id : "";
}

/* Quotas know users by their names alone. */
static struct quota_who quota_who_of(const struct connection *c, struct bytes principal)
{
    static const char type[] = "User:";
    const char *name = (const char *)principal.data;

    if (strncmp(name, type, sizeof type - 1) == 0)
        name += sizeof type - 1;
    return (struct quota_who){name, quota_client_id(c), NULL};
}

/* A limit for the other spelling of a certificate's subject applies if the principal has
 * none of its own. */
static const char *quota_user(const struct connection *c)
{
    const struct quota_table *t = &node_image(c->set->o.node)->security.quotas;
    const struct quota_who own = quota_who_of(c, c->who.principal);
    struct quota_who alias;

    if (c->who.alias == NULL || quota_names_user(t, &own))
        return own.user;
    alias = quota_who_of(c, bytes_of(c->who.alias));
    return quota_names_user(t, &alias) ? alias.user : own.user;
}

static struct quota_share quota_open(const struct connections *s, enum quota_key key,
                                     const struct quota_who *who)
{
    struct quota_share share = {0};
    struct quota_who whose;

    if (quota_find(&node_image(s->o.node)->security.quotas, who, key, &share.rate,
                   &whose))
        share.account = quota_account_open(s->o.quotas, key, &whose, s->now.mono_ms);
    return share;
}

static void quota_refund_fetch(struct quota_client *q)
{
    if (q->fetch_reserved > 0)
        quota_account_prepay(q->limits[QUOTA_FETCH], -(double)q->fetch_reserved, 0,
                             quota_now_ms(q));
    q->fetch_reserved = 0;
    q->fetch_due_ms = 0;
}

static void quota_look_up(struct quota_client *q)
{
    const struct connection *c = q->connection;
    const struct quota_who who = {quota_user(c), quota_client_id(c), NULL};

    if (quota_now_ms(q) < q->lookup_ms)
        return;
    q->lookup_ms = quota_now_ms(q) + LOOKUP_MS;
    for (enum quota_key key = 0; key < QUOTA_CONNECTIONS; key++) {
        const struct quota_share before = q->limits[key];
        struct quota_share share;

        if (key == QUOTA_MUTATIONS && q->mutation != NULL)
            continue;
        share = quota_open(c->set, key, &who);
        if (key == QUOTA_FETCH && (share.account != before.account ||
                                   share.rate < before.rate || share.rate > before.rate))
            quota_refund_fetch(q);
        q->limits[key] = share;
        quota_account_close(c->set->o.quotas, before.account, quota_now_ms(q));
    }
}

/* NULL: the connection has no limits. */
struct quota_client *quota_client_of(struct connection *c)
{
    if (c->peer >= 0 || (c->acquaintance != NULL && c->protocol == &native_protocol) ||
        (c->quota == NULL && !c->set->has_quotas))
        return NULL;
    if (c->quota == NULL) {
        c->quota = must_zalloc(sizeof *c->quota);
        c->quota->connection = c;
        STAILQ_INIT(&c->quota->produces);
        STAILQ_INIT(&c->quota->mutations);
        STAILQ_INIT(&c->quota->fetches);
    }
    quota_look_up(c->quota);
    return c->quota;
}

void quotas_renamed(struct connection *c)
{
    if (c->quota != NULL)
        c->quota->lookup_ms = 0;
}

/* ---- delays ---- */

static void quota_schedule(struct quota_client *q, int64_t due_ms)
{
    struct connections *s = q->connection->set;

    if (TAILQ_EMPTY(&s->throttled) || due_ms < s->throttled_due_ms)
        s->throttled_due_ms = due_ms;
    q->due_ms = q->is_listed ? quota_min(q->due_ms, due_ms) : due_ms;
    if (!q->is_listed)
        TAILQ_INSERT_TAIL(&s->throttled, q, link);
    q->is_listed = true;
}

static void quota_unschedule(struct quota_client *q)
{
    if (q->is_listed)
        TAILQ_REMOVE(&q->connection->set->throttled, q, link);
    q->is_listed = false;
}

static void quota_pause(struct quota_client *q, int64_t until_ms)
{
    if (until_ms > q->paused_until_ms)
        q->paused_until_ms = until_ms;
    quota_schedule(q, q->paused_until_ms);
}

/* Count a call that a limit delays or refuses, once, and log the limit now and then. */
static void quota_report(struct quota_call *m, enum quota_key key,
                         struct quota_share share)
{
    const struct connection *c = m->call.connection;

    if (m->is_delayed)
        return;
    m->is_delayed = true;
    metric_add(c->set->o.metrics, METRIC_THROTTLED, 1);
    if (quota_account_should_report(share.account, c->set->now.mono_ms))
        SAY(INFO, "quota.exceeded", "a client has reached its quota and is throttled",
            TEXT("quota", quota_name(key)), TEXT("user", quota_user(c)),
            TEXT("client", c->client_id), TEXT("peer", c->host));
}

static void quota_note_delay(struct quota_call *m, int64_t delay_ms)
{
    delay_ms = quota_min(delay_ms, DELAY_REPORTED_MAX_MS);
    if (delay_ms > m->throttle_ms)
        m->throttle_ms = delay_ms;
}

static int64_t quota_deadline_ms(const struct quota_call *m)
{
    return m->arrived_ms + m->demand.patience_ms;
}

static void quota_set_queued_bytes(struct quota_call *m, size_t bytes)
{
    struct connections *s = m->call.connection->set;

    s->throttled_bytes = s->throttled_bytes - m->queued_bytes + bytes;
    m->queued_bytes = bytes;
}

bool quotas_hold(const struct connection *c)
{
    const struct quota_client *q = c->quota;

    if (q == NULL)
        return false;
    if (q->paused_until_ms > 0)
        return true;
    return (!STAILQ_EMPTY(&q->produces) || !STAILQ_EMPTY(&q->mutations)) &&
           (quota_is_ordered(c) || quota_memory_is_short(c->set));
}

/* ---- produce ---- */

/* A request that will be refused needs no records. */
static void quota_drop_payload(struct quota_call *m)
{
    struct slice *payload = &m->call.request.payload;

    m->call.cost -= payload->len;
    m->call.connection->calls_cost -= payload->len;
    slice_release(payload);
    *payload = (struct slice){0};
    quota_set_queued_bytes(m, 0);
}

/* Sets the verdict and due_ms. A one-way request stays undecided until it fits. */
static void quota_decide_produce(struct quota_client *q, struct quota_call *m)
{
    const struct quota_share share = q->limits[QUOTA_PRODUCE];
    const bool is_one_way = m->demand.is_one_way;
    const bool is_short = quota_memory_is_short(q->connection->set);
    const int64_t now_ms = quota_now_ms(q);
    const int64_t left_ms =
        quota_deadline_ms(m) > now_ms ? quota_deadline_ms(m) - now_ms : 0;
    const int64_t patience_ms = is_one_way ? m->demand.patience_ms : left_ms;
    const int64_t limit_ms = is_one_way && is_short ? INT64_MAX : patience_ms;
    const int64_t delay_ms = quota_account_reserve(share, (double)m->demand.bytes,
                                                   patience_ms, limit_ms, now_ms);

    if (delay_ms > 0)
        quota_report(m, QUOTA_PRODUCE, share);
    quota_note_delay(m, delay_ms);
    if (delay_ms > limit_ms && is_one_way) {
        m->due_ms = now_ms + ONE_WAY_RETRY_MS;
    } else if (delay_ms > limit_ms) {
        m->verdict = QUOTA_TOO_LATE;
        m->due_ms = quota_deadline_ms(m);
        quota_drop_payload(m);
    } else {
        m->verdict = QUOTA_RESERVED;
        m->due_ms = now_ms + delay_ms;
    }
    /* Waiting would take memory from other clients: the next request waits instead, in
     * the socket. */
    if (m->verdict == QUOTA_RESERVED && delay_ms > 0 && is_short) {
        quota_pause(q, now_ms + quota_min(delay_ms, patience_ms));
        m->due_ms = now_ms;
    }
}

/* Kafka's clients pipeline batches of one partition. After a refusal the next one would
 * overtake this one; after a disconnect they send all of them again, in order. */
static void quota_refuse_produce(struct connection *c, struct quota_call *m)
{
    if (quota_is_ordered(c)) {
        connection_end_call(c, &m->call);
        connection_finish(c, produce_refusal);
    } else {
        quota_demand_refuse(&m->call, produce_refusal);
    }
}

/* A client that has timed out sends the records again, so they would be stored twice. The
 * connection is not read while the request waits, so its end has to be polled for. */
static bool quota_client_gave_up(const struct connection *c, const struct quota_call *m)
{
    struct pollfd end = {.fd = c->fd, .events = POLLRDHUP};

    return m->is_delayed && !m->demand.is_one_way && quota_is_ordered(c) &&
           poll(&end, 1, 0) > 0;
}

static void quota_advance_produces(struct quota_client *q)
{
    struct connection *c = q->connection;
    const struct quota_share *share = &q->limits[QUOTA_PRODUCE];
    struct quota_call *m;

    while ((m = STAILQ_FIRST(&q->produces)) != NULL) {
        bool may_wait;

        if (connection_reads(c) && quota_client_gave_up(c, m))
            connection_hang_up(c, NULL);
        may_wait = share->account != NULL && !c->set->stopping && !quota_is_abandoned(c);
        if (may_wait && m->verdict == QUOTA_UNDECIDED)
            quota_decide_produce(q, m);
        if (may_wait && m->due_ms > quota_now_ms(q)) {
            quota_schedule(q, quota_min(m->due_ms, q->lookup_ms));
            return;
        }
        STAILQ_REMOVE_HEAD(&q->produces, link);
        quota_set_queued_bytes(m, 0);
        if (quota_is_abandoned(c)) {
            if (m->verdict == QUOTA_RESERVED && share->account != NULL)
                quota_account_charge(*share, -(double)m->demand.bytes, quota_now_ms(q));
            connection_end_call(c, &m->call);
        } else if (m->verdict == QUOTA_TOO_LATE) {
            quota_refuse_produce(c, m);
        } else {
            connection_dispatch(c, &m->call);
        }
    }
}

/* ---- mutations ---- */

/* Sets due_ms if the result is QUOTA_UNDECIDED. */
static enum quota_verdict quota_decide_mutation(struct quota_client *q,
                                                struct quota_call *m)
{
    const struct quota_share share = q->limits[QUOTA_MUTATIONS];
    const int64_t now_ms = quota_now_ms(q);
    int64_t debt_ms;

    if (share.account == NULL || q->connection->set->stopping)
        return QUOTA_RESERVED;
    m->due_ms = now_ms + MUTATION_RETRY_MS;
    /* A refusal must not overtake the answers to earlier requests. */
    if (!STAILQ_EMPTY(&q->connection->turns.calls))
        return QUOTA_UNDECIDED;
    if (quota_account_acquire(share, now_ms)) {
        q->mutation = &m->call;
        return QUOTA_RESERVED;
    }
    debt_ms = quota_account_debt_ms(share, now_ms);
    if (debt_ms > 0) {
        quota_report(m, QUOTA_MUTATIONS, share);
        m->due_ms = now_ms + debt_ms;
    }
    if (m->due_ms <= quota_deadline_ms(m))
        return QUOTA_UNDECIDED;
    m->throttle_ms = quota_min(m->due_ms - now_ms, DEBT_REPORTED_MAX_MS);
    return QUOTA_TOO_LATE;
}

static void quota_advance_mutations(struct quota_client *q)
{
    struct connection *c = q->connection;
    struct quota_call *m;

    while ((m = STAILQ_FIRST(&q->mutations)) != NULL) {
        const bool is_abandoned = quota_is_abandoned(c);

        m->verdict = is_abandoned ? QUOTA_TOO_LATE : quota_decide_mutation(q, m);
        if (m->verdict == QUOTA_UNDECIDED) {
            quota_schedule(q, quota_min(m->due_ms, quota_now_ms(q) + LOOKUP_MS));
            return;
        }
        STAILQ_REMOVE_HEAD(&q->mutations, link);
        quota_set_queued_bytes(m, 0);
        if (is_abandoned)
            connection_end_call(c, &m->call);
        else if (m->verdict == QUOTA_TOO_LATE)
            quota_demand_refuse(&m->call, mutation_refusal);
        else
            connection_dispatch(c, &m->call);
    }
}

/* Metadata is never delayed. While the account is in debt it creates no topics, and the
 * client asks again. */
static void quota_limit_auto_creation(struct quota_client *q, struct call *call)
{
    const struct quota_share share = q->limits[QUOTA_MUTATIONS];

    if (share.account != NULL && quota_demand_creates_topics(call) &&
        quota_account_debt_ms(share, quota_now_ms(q)) > 0)
        quota_demand_forbid_creation(call);
}

void quotas_charge(struct connection *c, struct call *call)
{
    struct quota_call *m = quota_call_of(call);
    const uint32_t mutations = call->request.used.mutations;
    struct quota_share share;

    if (c->quota == NULL || !m->is_metered)
        return;
    quotas_charge_read(call);
    share = c->quota->limits[QUOTA_MUTATIONS];
    if (share.account != NULL && mutations > 0 && !m->demand.is_dry_run) {
        quota_account_charge(share, mutations, c->set->now.mono_ms);
        if (m->demand.key == QUOTA_MUTATIONS)
            m->throttle_ms = quota_min(quota_account_debt_ms(share, c->set->now.mono_ms),
                                       DEBT_REPORTED_MAX_MS);
    }
}

void quotas_call_ended(struct connection *c, struct call *call)
{
    if (c->quota == NULL || c->quota->mutation != call)
        return;
    c->quota->mutation = NULL;
    quota_account_release(c->quota->limits[QUOTA_MUTATIONS].account);
}

/* ---- fetch ---- */

/* What is reserved and saved up, and enough to make an answer worth sending. */
static size_t quota_fetch_budget(struct quota_client *q, size_t most)
{
    const struct quota_share share = q->limits[QUOTA_FETCH];
    double bytes;

    if (share.account == NULL)
        return most;
    bytes = quota_account_charge(share, 0, quota_now_ms(q));
    bytes = (bytes > 0 ? bytes : 0) + (double)q->fetch_reserved;
    if (bytes < share.rate / (double)FETCHES_PER_S)
        bytes = share.rate / (double)FETCHES_PER_S;
    if (bytes >= (double)most)
        return most;
    return bytes >= 1 ? (size_t)bytes : 1;
}

/* Charge records that were read. False: they are reserved, and due at fetch_due_ms. */
static bool quota_charge_fetch(struct quota_client *q, size_t bytes)
{
    const struct quota_share share = q->limits[QUOTA_FETCH];
    const double missing = (double)bytes - (double)q->fetch_reserved;
    const int64_t now_ms = quota_now_ms(q);
    int64_t delay_ms = quota_account_prepay(share, missing, QUOTA_PATIENCE_MS, now_ms);

    /* The second read may find a larger batch than the first. The connection has had its
     * wait, and does not queue up behind the others again. */
    if (delay_ms == 0 || q->fetch_reserved > 0)
        delay_ms = quota_account_redeem(share, (double)bytes, now_ms);
    q->fetch_reserved = delay_ms > 0 ? bytes : 0;
    q->fetch_due_ms = delay_ms > 0 ? now_ms + delay_ms : 0;
    return delay_ms == 0;
}

static void quota_schedule_fetch(struct quota_client *q, const struct quota_call *m)
{
    quota_schedule(
        q, quota_min(quota_min(q->fetch_due_ms, quota_deadline_ms(m)), q->lookup_ms));
}

/* The wait for a whole burst would outlast an HTTP request. */
static size_t quota_delivery_bytes(struct quota_client *q, struct delivery d)
{
    const double cap = q->limits[QUOTA_FETCH].rate * (double)QUOTA_BURST_S / 4;
    const size_t least = (double)d.least < cap ? d.least : (size_t)cap;
    const size_t budget = quota_fetch_budget(q, d.most);

    return budget > least ? budget : least;
}

size_t quotas_allow_fetch(struct call *call)
{
    struct quota_call *m = quota_call_of(call);
    struct connection *c = call->connection;
    const size_t most = call->allowance->most;
    size_t found = (size_t)call->request.used.fetched;
    const bool is_http = c->protocol->start != NULL;
    struct quota_client *q = m->is_metered ? quota_client_of(c) : NULL;

    if (q == NULL || q->limits[QUOTA_FETCH].account == NULL || c->set->stopping ||
        quota_is_abandoned(c))
        return most;
    if (is_http && call->allowance->delivery.most > 0)
        found = quota_delivery_bytes(q, call->allowance->delivery);
    if (quota_now_ms(q) >= q->fetch_due_ms) {
        if (found == 0)
            return quota_fetch_budget(q, most);
        if (quota_charge_fetch(q, found)) {
            q->read_paid = is_http ? found : 0;
            return most;
        }
    }
    quota_report(m, QUOTA_FETCH, q->limits[QUOTA_FETCH]);
    quota_note_delay(m, q->fetch_due_ms - quota_now_ms(q));
    STAILQ_INSERT_TAIL(&q->fetches, m, link);
    quota_schedule_fetch(q, m);
    return 0;
}

static void quota_advance_fetches(struct quota_client *q)
{
    const struct connection *c = q->connection;
    struct quota_queue waiting = STAILQ_HEAD_INITIALIZER(waiting);
    struct quota_call *m;

    STAILQ_CONCAT(&waiting, &q->fetches);
    while ((m = STAILQ_FIRST(&waiting)) != NULL) {
        struct allowance *a = m->call.allowance;
        const bool is_open = connection_reads(c);

        STAILQ_REMOVE_HEAD(&waiting, link);
        if (is_open && quota_now_ms(q) >= q->fetch_due_ms) {
            if (connection_reserve_output(&m->call, quota_fetch_budget(q, a->most)))
                a->ready(a);
        } else if (is_open && quota_now_ms(q) < quota_deadline_ms(m)) {
            STAILQ_INSERT_TAIL(&q->fetches, m, link);
            quota_schedule_fetch(q, m);
        } else {
            a->bytes = 0;
            a->ready(a);
        }
    }
}

/* ---- admission ---- */

static void quota_enqueue(struct quota_client *q, struct quota_call *m)
{
    const bool is_produce = m->demand.key == QUOTA_PRODUCE;
    struct quota_queue *queue = is_produce ? &q->produces : &q->mutations;

    if (q->connection->protocol->start != NULL &&
        q->limits[QUOTA_MUTATIONS].account != NULL)
        m->call.may_not_create =
            quota_account_debt_ms(q->limits[QUOTA_MUTATIONS], quota_now_ms(q)) > 0;
    if (!is_produce && m->demand.key != QUOTA_MUTATIONS) {
        quota_limit_auto_creation(q, &m->call);
        connection_dispatch(q->connection, &m->call);
        return;
    }
    quota_set_queued_bytes(m, m->call.cost);
    STAILQ_INSERT_TAIL(queue, m, link);
    if (is_produce)
        quota_advance_produces(q);
    else
        quota_advance_mutations(q);
}

/* False: the first request waits. A connection that will be closed is not charged, or
 * retries alone would keep the address over its rate. It waits as well, which slows the
 * retries. */
static bool quota_admit_connection(struct quota_client *q, struct quota_call *m)
{
    const struct connections *s = q->connection->set;
    char address[CONNECTION_HOST];
    struct quota_share share;
    int64_t delay_ms;

    origin_cut_port(q->connection->host, sizeof address, address);
    share = quota_open(s, QUOTA_CONNECTIONS, &(struct quota_who){.address = address});
    if (share.account == NULL)
        return true;
    delay_ms = quota_account_reserve(share, 1, QUOTA_CONNECTION_WAIT_MS,
                                     QUOTA_CONNECTION_WAIT_MS, s->now.mono_ms);
    if (delay_ms > 0) {
        quota_report(m, QUOTA_CONNECTIONS, share);
        q->first = m;
        if (delay_ms > QUOTA_CONNECTION_WAIT_MS)
            q->close_reason = connection_refusal;
        quota_pause(q, s->now.mono_ms + quota_min(delay_ms, QUOTA_CONNECTION_WAIT_MS));
    }
    quota_account_close(s->o.quotas, share.account, s->now.mono_ms);
    return delay_ms == 0;
}

void quotas_submit(struct connection *c, struct call *call, size_t message_bytes)
{
    struct quota_client *q = quota_client_of(c);
    struct quota_call *m = quota_call_of(call);
    const bool is_first = !c->has_asked;

    c->has_asked = true;
    if (q == NULL) {
        connection_dispatch(c, call);
        return;
    }
    /* Before the login a request is a part of it, or is refused. */
    m->demand = c->state == CONNECTION_OPEN ? quota_demand_of(call, message_bytes)
                                            : (struct quota_demand){.key = QUOTA_KEYS};
    m->arrived_ms = quota_now_ms(q);
    m->is_metered = true;
    if (!is_first || quota_admit_connection(q, m))
        quota_enqueue(q, m);
}

static void quota_advance_pause(struct quota_client *q)
{
    struct connection *c = q->connection;
    struct quota_call *first = q->first;

    if (q->paused_until_ms > quota_now_ms(q) && connection_reads(c)) {
        quota_schedule(q, q->paused_until_ms);
        return;
    }
    q->paused_until_ms = 0;
    q->first = NULL;
    if (first == NULL)
        return;
    if (q->close_reason == NULL && connection_reads(c)) {
        quota_enqueue(q, first);
        return;
    }
    connection_end_call(c, &first->call);
    connection_finish(c, q->close_reason);
}

/* ---- thread time ---- */

static int64_t quota_clock_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

int64_t quotas_work_begins(const struct connection *c)
{
    return c->quota != NULL && c->quota->limits[QUOTA_TIME].account != NULL
               ? quota_clock_ns()
               : 0;
}

void quotas_work_ends(struct connection *c, int64_t began_ns)
{
    if (began_ns > 0 && c->quota->limits[QUOTA_TIME].account != NULL)
        quota_account_charge(c->quota->limits[QUOTA_TIME],
                             (double)(quota_clock_ns() - began_ns) /
                                 (double)NS_PER_PERCENT,
                             c->set->now.mono_ms);
}

int32_t quotas_throttle_ms(struct connection *c, struct call *call)
{
    struct quota_call *m = quota_call_of(call);
    struct quota_client *q = c->quota;
    int64_t debt_ms;

    /* The handshake has a time limit that a pause would exceed. */
    if (q == NULL || q->limits[QUOTA_TIME].account == NULL || c->state != CONNECTION_OPEN)
        return (int32_t)m->throttle_ms;
    debt_ms = quota_min(quota_account_debt_ms(q->limits[QUOTA_TIME], quota_now_ms(q)),
                        DEBT_REPORTED_MAX_MS);
    if (debt_ms > 0) {
        quota_report(m, QUOTA_TIME, q->limits[QUOTA_TIME]);
        quota_pause(q, quota_now_ms(q) + debt_ms);
    }
    return (int32_t)(debt_ms > m->throttle_ms ? debt_ms : m->throttle_ms);
}

/* ---- the shard ---- */

/* May free the connection. */
static void quota_advance(struct quota_client *q)
{
    struct connection *c = q->connection;

    c->running = true;
    quota_look_up(q);
    quota_advance_pause(q);
    quota_advance_produces(q);
    quota_advance_mutations(q);
    quota_advance_fetches(q);
    c->running = false;
    connection_account(c);
    connection_touch(c); /* it may be read from again */
    connection_free_when_done(c);
}

/* Advancing one client may add others to the list or free them, so the list is rotated
 * and no pointer into it is kept. */
static void quota_advance_until(struct connections *s, int64_t until_ms)
{
    struct quota_client *q;
    size_t count = 0;

    TAILQ_FOREACH (q, &s->throttled, link)
        count++;
    s->throttled_due_ms = INT64_MAX;
    for (; count > 0 && (q = TAILQ_FIRST(&s->throttled)) != NULL; count--) {
        quota_unschedule(q);
        if (q->due_ms <= until_ms)
            quota_advance(q);
        else
            quota_schedule(q, q->due_ms);
    }
}

void quotas_run(struct connections *s)
{
    s->has_quotas =
        s->o.quotas != NULL && node_image(s->o.node)->security.quotas.entries.count > 0;
    if (quotas_deadline(s) <= s->now.mono_ms)
        quota_advance_until(s, s->now.mono_ms);
}

void quotas_end_waits(struct connections *s)
{
    CHECK(s->stopping);
    quota_advance_until(s, INT64_MAX);
}

int64_t quotas_deadline(const struct connections *s)
{
    return TAILQ_EMPTY(&s->throttled) ? INT64_MAX : s->throttled_due_ms;
}

void quotas_leave(struct connection *c)
{
    if (c->quota != NULL)
        quota_unschedule(c->quota);
}

void quotas_join(struct connection *c)
{
    if (c->quota != NULL && c->quota->paused_until_ms > 0)
        quota_schedule(c->quota, c->quota->paused_until_ms);
}

void quotas_closed(struct connection *c)
{
    if (c->quota != NULL && c->quota->is_listed)
        quota_schedule(c->quota, c->set->now.mono_ms);
}

void quotas_forget(struct connection *c)
{
    struct quota_client *q = c->quota;

    if (q == NULL)
        return;
    quota_unschedule(q);
    quota_refund_fetch(q);
    for (enum quota_key key = 0; key < QUOTA_CONNECTIONS; key++)
        quota_account_close(c->set->o.quotas, q->limits[key].account, quota_now_ms(q));
    free(q);
    c->quota = NULL;
}
