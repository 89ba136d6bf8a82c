/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/cluster/member.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LEAVE_EVERY_MS = 20,
    RETRY_LEAST_MS = 50,
    RETRY_MOST_MS = 1000,
    ANSWER_BYTES = 4096,
    METADATA_STALL_MS = 5000,
};
THRESHOLD(HEARTBEAT_FAULTS_MAX, 4096, 1); /* and as many doubts */
THRESHOLD(HEARTBEAT_TAILS_MAX, 16384, 1);

/* A call may take half a session: who asks again within the rest of that was never silent
 * for long enough to be fenced. */
enum { UNBROKEN_PERCENT = LEASE_PERCENT - 50 };

struct member_link {
    struct member_options o;
    struct prng random;
    struct instant now;
    int64_t epoch;     /* -1: not registered */
    int64_t heard_ms;  /* when the newest answered call was sent; INT64_MIN: never */
    int64_t must_know; /* metadata: up to there it may have been fenced unheard */
    int64_t settings_offset; /* metadata: up to there settings had changed at heard_ms */
    int64_t leadership_offset;  /* likewise, it had lost leaderships */
    int64_t former_until_ms;    /* the lease that holds until that is applied */
    int64_t controller_applied; /* metadata: the controller's at heard_ms */
    int64_t due_ms;             /* of the next call */
    int64_t retry_ms;           /* the next pause after a failure */
    struct instant sent;        /* of the call under way */
    struct {
        int64_t applied, ms;   /* when it was last seen to advance, or to be current */
        int64_t resume_offset; /* a stall ends there */
    } metadata;
    bool calling;
    bool has_more_doubts; /* than the last heartbeat could tell */
    bool has_more_tails;  /* likewise; the next heartbeat continues after `last_tail` */
    struct log_fault last_tail;
    bool alone;     /* by the image when it was last looked at */
    bool misplaced; /* the metadata do not say yet where it is */
    bool news; /* of logs and addresses, to be told with the next heartbeat, without delay
                */
    bool telling; /* the call under way does */
    bool stalled; /* it asked to be fenced */
    bool leaving, may_stop, stopped;
    enum status refused; /* why it was not let in, as the log says already */
    struct peer_call call;
};

struct member_link *member_link_new(const struct member_options *o, struct instant now)
{
    struct member_link *m = must_zalloc(sizeof *m);

    m->o = *o;
    m->random = o->random;
    m->now = now;
    m->epoch = -1;
    m->heard_ms = INT64_MIN;
    m->due_ms = now.mono_ms;
    m->retry_ms = RETRY_LEAST_MS;
    return m;
}

void member_link_free(struct member_link *m)
{
    CHECK(!m->calling);
    free(m);
}

static const struct image_broker *myself(const struct member_link *m)
{
    const struct image_broker *b = image_broker(m->o.image, m->o.node_id);

    return b != NULL && b->epoch == m->epoch ? b : NULL;
}

/* The only broker and the only voter there are: it is its own controller, and nobody else
 * can take that from it. */
static bool is_alone(const struct member_link *m)
{
    return member_link_is_active(m) && m->o.image->broker_count == 1 &&
           m->o.is_only_voter(m->o.ctx);
}

/* ---- answers -------------------------------------------------------------------------
 */

static void try_later(struct member_link *m)
{
    m->due_ms =
        m->now.mono_ms + 1 + (int64_t)prng_below(&m->random, (uint64_t)m->retry_ms);
    if (m->retry_ms < RETRY_MOST_MS)
        m->retry_ms *= 2;
}

/* Time without a controller does not count. */
static void member_link_watch_metadata(struct member_link *m, int64_t controller_applied)
{
    const int64_t applied = m->o.image->applied;

    if (applied != m->metadata.applied || applied >= m->controller_applied ||
        m->heard_ms <= m->sent.mono_ms - m->o.session_ms) {
        m->metadata.applied = applied;
        m->metadata.ms = m->sent.mono_ms;
    }
    /* A restored controller may have less than its predecessor. */
    if (m->sent.mono_ms - m->metadata.ms >= METADATA_STALL_MS ||
        controller_applied < m->metadata.resume_offset)
        m->metadata.resume_offset = controller_applied;
}

/* After a silence others may lead what this broker led, and its metadata does not tell
 * yet: what the controller knew when it answered comes first. */
static void heard(struct member_link *m, int64_t applied, int64_t settings_offset,
                  int64_t leadership_offset, int64_t doubt_ms)
{
    /* A controller that was deposed and does not know it would answer, too. */
    int64_t at_ms = m->sent.mono_ms - doubt_ms;

    if (m->heard_ms != INT64_MIN &&
        at_ms - m->heard_ms >= m->o.session_ms * UNBROKEN_PERCENT / 100)
        m->must_know = applied;
    if (at_ms > m->heard_ms) {
        member_link_watch_metadata(m, applied);
        m->former_until_ms = member_link_leads_until(m);
        m->leadership_offset = leadership_offset > 0 ? leadership_offset : applied;
        m->heard_ms = at_ms;
        m->controller_applied = applied;
        m->settings_offset = settings_offset > 0 ? settings_offset : applied;
    }
    m->retry_ms = RETRY_LEAST_MS;
}

static void log_line(const struct member_link *m, enum log_level level, const char *event,
                     const char *format, long long number)
{
    char text[256];

    snprintf(text, sizeof text, format, number);
    m->o.on_log(m->o.ctx, (int)level, event, text);
}

static enum status unpack(const struct peer_call *c, struct arena *arena,
                          const ProtobufCMessageDescriptor *type, const void **out)
{
    ProtobufCMessage *m;
    enum status st = c->status ? c->status : rpc_unpack(type, c->answer, arena, &m);

    if (!st)
        *out = m;
    return st;
}

/* Somebody has to do something about it, here or there. */
static void tell_refusal(struct member_link *m, const struct peer_call *call)
{
    const enum status st = call->status;

    if (st == m->refused ||
        (st != STATUS_DUPLICATE_BROKER && st != STATUS_UNSUPPORTED_VERSION))
        return;
    m->refused = st;
    m->o.on_log(m->o.ctx, LOG_LEVEL_WARN,
                st == STATUS_DUPLICATE_BROKER ? "broker_duplicate" : "broker_refused",
                call->message[0] != '\0' ? call->message : status_text(st));
}

static void on_registered(struct peer_call *call)
{
    struct member_link *m = container_of(call, struct member_link, call);
    const void *answer;
    struct arena arena;
    enum status st;

    m->calling = false;
    arena_init(&arena, ANSWER_BYTES);
    st = unpack(call, &arena, &leat__register_broker_response__descriptor, &answer);
    if (!st) {
        const Leat__RegisterBrokerResponse *a = answer;

        m->epoch = a->broker_epoch;
        m->refused = STATUS_OK;
        if (a->rival)
            log_line(m, LOG_LEVEL_WARN, "broker_duplicate",
                     "another process with node.id %lld runs on a copy of this data "
                     "directory; it cannot join while this one is up: stop it",
                     m->o.node_id);
        heard(m, m->epoch + 1, 0, 0, 0);
        m->due_ms = m->now.mono_ms;
        log_line(m, LOG_LEVEL_INFO, "broker_registered",
                 "registered with the controller (broker epoch %lld)", m->epoch);
        m->o.changed(m->o.ctx);
    } else {
        tell_refusal(m, call);
        try_later(m);
    }
    arena_release(&arena);
}

static void forget_registration(struct member_link *m)
{
    m->epoch = -1;
    m->alone = false;
    m->due_ms = m->now.mono_ms;
    m->o.changed(m->o.ctx);
}

static int64_t next_heartbeat(const struct member_link *m)
{
    if (m->news || m->has_more_tails)
        return 0;
    return m->leaving && !m->may_stop ? LEAVE_EVERY_MS : m->o.heartbeat_ms;
}

/* A controller of an older release compares nothing: this clock is then the only one. */
static void member_link_pass_comparison(struct member_link *m,
                                        const Leat__ClockComparison *a)
{
    struct clock_comparison c = {.brokers = 1, .agreeing = 1};

    if (a != NULL) {
        if (a->agreeing == 0 || (uint64_t)a->agreeing + a->differing > a->brokers ||
            a->ahead_ms <= -CLOCK_RANGE_MS || a->ahead_ms >= CLOCK_RANGE_MS)
            return;
        c = (struct clock_comparison){a->brokers, a->agreeing, a->differing,
                                      a->has_majority, a->ahead_ms};
    }
    m->o.on_clock_comparison(m->o.ctx, &c, m->sent);
}

static void on_heard(struct peer_call *call)
{
    struct member_link *m = container_of(call, struct member_link, call);
    const void *answer;
    struct arena arena;
    enum status st;

    m->calling = false;
    arena_init(&arena, ANSWER_BYTES);
    st = unpack(call, &arena, &leat__broker_heartbeat_response__descriptor, &answer);
    if (!st) {
        const Leat__BrokerHeartbeatResponse *a = answer;

        m->retry_ms = RETRY_LEAST_MS;
        if (!m->stalled)
            heard(m, a->applied_offset, a->settings_offset, a->leadership_offset,
                  a->doubt_ms);
        member_link_pass_comparison(m, a->clocks);
        m->may_stop = a->may_stop;
        m->due_ms = m->now.mono_ms + next_heartbeat(m);
        m->o.changed(m->o.ctx);
    } else if (st == STATUS_STALE_BROKER_EPOCH) {
        m->news |= m->telling;
        forget_registration(m);
    } else {
        m->news |= m->telling;
        try_later(m);
    }
    arena_release(&arena);
}

/* ---- calls ---------------------------------------------------------------------------
 */

static void send(struct member_link *m, enum rpc_api api, const ProtobufCMessage *header,
                 void (*done)(struct peer_call *c))
{
    m->call = (struct peer_call){
        .api = api, .header = header, .timeout_ms = m->o.session_ms / 2, .done = done};
    m->call.to = m->o.controller(m->o.ctx, &m->call.at);
    m->calling = true;
    m->sent = m->now;
    m->o.call(m->o.ctx, &m->call);
}

static void send_registration(struct member_link *m)
{
    Leat__RegisterBrokerRequest q = LEAT__REGISTER_BROKER_REQUEST__INIT;

    q.node_id = m->o.node_id;
    q.incarnation = (ProtobufCBinaryData){UUID_BYTES, m->o.incarnation.id};
    q.directory_id = (ProtobufCBinaryData){UUID_BYTES, m->o.directory.id};
    q.host = (char *)(uintptr_t)m->o.told->list[0].at.host;
    q.port = m->o.told->list[0].at.port;
    q.rack = (char *)(uintptr_t)m->o.rack;
    q.software_version = (char *)(uintptr_t)LEAT_VERSION;
    q.doubtful = m->o.doubtful;
    q.metadata_end = m->o.metadata_end;
    q.level = LEVEL_NEWEST;
    send(m, RPC_REGISTER_BROKER, &q.base, on_registered);
}

static Leat__ReplicaFault *member_pack_fault(const struct log_fault *f,
                                             struct arena *arena)
{
    Leat__ReplicaFault *told = arena_alloc(arena, sizeof *told);

    CHECK(told != NULL);
    leat__replica_fault__init(told);
    told->topic_id.data = arena_alloc(arena, UUID_BYTES);
    CHECK(told->topic_id.data != NULL);
    memcpy(told->topic_id.data, f->topic_id.id, UUID_BYTES);
    told->topic_id.len = UUID_BYTES;
    told->partition = f->partition;
    told->damaged = f->damaged;
    told->doubtful = f->doubtful;
    told->is_restart = f->is_restart;
    told->conflict_epoch = f->conflict_epoch;
    told->last_epoch = f->last_epoch;
    told->end = f->end;
    told->leader_epoch = f->leader_epoch;
    told->previous_epoch = f->previous_epoch;
    told->previous_end = f->previous_end;
    told->committed = f->committed;
    return told;
}

static void member_add_tails(struct member_link *m, Leat__BrokerHeartbeatRequest *q,
                             struct arena *arena)
{
    struct log_faults tails = {0};
    size_t first;

    m->o.tails(m->o.ctx, &tails);
    q->has_all_tails = tails.count <= HEARTBEAT_TAILS_MAX;
    first = q->has_all_tails ? 0 : log_faults_next_page(&tails, &m->last_tail);
    m->has_more_tails = tails.count - first > HEARTBEAT_TAILS_MAX;
    q->n_tails = m->has_more_tails ? HEARTBEAT_TAILS_MAX : tails.count - first;
    q->tails = arena_alloc(arena, q->n_tails * sizeof(void *));
    CHECK(q->tails != NULL);
    for (size_t i = 0; i < q->n_tails; i++) {
        m->last_tail = tails.list[first + i];
        q->tails[i] = member_pack_fault(&m->last_tail, arena);
    }
    log_faults_release(&tails);
}

size_t member_link_doubts_max(void)
{
    return HEARTBEAT_FAULTS_MAX;
}

/* Faults beyond HEARTBEAT_FAULTS_MAX are reported once earlier ones are resolved. */
static void add_faults(struct member_link *m, Leat__BrokerHeartbeatRequest *q,
                       struct arena *arena)
{
    struct log_faults faults = {0};
    size_t fault_count = 0, doubt_count = 0;

    m->o.faults(m->o.ctx, &faults);
    q->faults = arena_alloc(arena, faults.count * sizeof(void *));
    CHECK(q->faults != NULL);
    for (size_t i = 0; i < faults.count; i++) {
        const struct log_fault *f = &faults.list[i];

        if ((f->doubtful ? ++doubt_count : ++fault_count) > HEARTBEAT_FAULTS_MAX)
            continue;
        q->faults[q->n_faults++] = member_pack_fault(f, arena);
    }
    q->has_more_doubts = doubt_count > HEARTBEAT_FAULTS_MAX;
    q->omits_doubts = faults.omits_doubts;
    log_faults_release(&faults);
}

static void add_addresses(const struct member_link *m, Leat__BrokerHeartbeatRequest *q,
                          struct arena *arena)
{
    const struct listeners *l = m->o.told;

    q->addresses = arena_alloc(arena, l->count * sizeof(void *));
    CHECK(q->addresses != NULL);
    for (size_t i = 0; i < l->count; i++) {
        Leat__ListenerAddress *a = arena_alloc(arena, sizeof *a);

        CHECK(a != NULL);
        leat__listener_address__init(a);
        a->listener = (char *)(uintptr_t)l->list[i].name;
        a->host = (char *)(uintptr_t)l->list[i].at.host;
        a->port = l->list[i].at.port;
        q->addresses[q->n_addresses++] = a;
    }
}

static void send_heartbeat(struct member_link *m)
{
    Leat__BrokerHeartbeatRequest q = LEAT__BROKER_HEARTBEAT_REQUEST__INIT;
    struct bytes settings;
    struct arena arena;

    q.node_id = m->o.node_id;
    q.broker_epoch = m->epoch;
    q.applied_offset = m->o.image->applied;
    /* 0 would mean a release that reports no time. */
    q.wall_ms = m->now.wall_ms > 0 ? m->now.wall_ms : 1;
    m->stalled = m->o.is_stalled(m->o.ctx);
    q.want_stop = m->leaving;
    q.want_fence = m->stalled;
    q.is_full = m->o.is_full(m->o.ctx) || member_link_has_stalled_metadata(m);
    if (m->stalled) /* others will lead: it is as if nobody had heard it for long */
        m->heard_ms = m->now.mono_ms - m->o.session_ms;
    arena_init(&arena, 0);
    add_faults(m, &q, &arena);
    member_add_tails(m, &q, &arena);
    add_addresses(m, &q, &arena);
    m->o.report_peers(m->o.ctx, &q, &arena);
    q.problems = m->o.problems(m->o.ctx, &arena);
    settings = m->o.deletion_settings(m->o.ctx, &arena);
    q.deletion_settings =
        (ProtobufCBinaryData){settings.len, (uint8_t *)(uintptr_t)settings.data};
    m->has_more_doubts = q.has_more_doubts;
    m->telling = m->news;
    m->news = false;
    send(m, RPC_BROKER_HEARTBEAT, &q.base, on_heard);
    arena_release(&arena);
}

static void run(struct member_link *m)
{
    struct endpoint at;

    if (m->calling || m->stopped || m->now.mono_ms < m->due_ms)
        return;
    if (m->o.controller(m->o.ctx, &at) < 0)
        return; /* member_link_look comes when one is known */
    if (m->epoch >= 0)
        send_heartbeat(m);
    else if (!m->leaving)
        send_registration(m);
}

/* The metadata are to say otherwise where it is, and can. */
static bool is_misplaced(const struct member_link *m)
{
    const struct image_broker *b = myself(m);

    return b != NULL && m->o.image->level >= LEVEL_OF_ADDRESSES &&
           !image_has_addresses(b, m->o.told);
}

/* Until now nobody but ourselves was to hear us. */
static void see_company(struct member_link *m)
{
    bool alone = is_alone(m);

    if (m->alone && !alone)
        m->heard_ms = m->now.mono_ms;
    m->alone = alone;
    m->misplaced = is_misplaced(m);
}

/* Who stops waits until everybody knows who leads in its place. */
static bool somebody_stops(const struct member_link *m)
{
    for (size_t i = 0; i < m->o.image->broker_count; i++)
        if (m->o.image->brokers[i].state == BROKER_STOPPING)
            return true;
    return false;
}

void member_link_look(struct member_link *m, struct instant now)
{
    const struct image_broker *b = myself(m);

    m->now = now;
    see_company(m);
    /* Fenced, and the metadata has come as far as it must, or somebody waits to hear that
     * it has: say so at once. */
    if (b != NULL &&
        (b->state == BROKER_FENCED || somebody_stops(m) || m->has_more_doubts) &&
        m->due_ms > now.mono_ms && m->retry_ms == RETRY_LEAST_MS)
        m->due_ms = now.mono_ms;
    run(m);
}

void member_link_controller_changed(struct member_link *m, struct instant now)
{
    m->now = now;
    see_company(m);
    m->retry_ms = RETRY_LEAST_MS;
    m->due_ms = now.mono_ms;
    run(m);
}

void member_link_faults_changed(struct member_link *m, struct instant now)
{
    m->now = now;
    m->news = true;
    m->due_ms = now.mono_ms;
    run(m);
}

void member_link_moved(struct member_link *m, struct instant now)
{
    m->misplaced = is_misplaced(m);
    member_link_faults_changed(m, now);
}

void member_link_tick(struct member_link *m, struct instant now)
{
    m->now = now;
    run(m);
}

int64_t member_link_deadline(const struct member_link *m)
{
    struct endpoint at;

    if (m->calling || m->stopped || m->o.controller(m->o.ctx, &at) < 0 ||
        (m->epoch < 0 && m->leaving) ||
        (m->alone && !m->leaving && !m->news && !m->misplaced && !m->has_more_doubts))
        return INT64_MAX;
    return m->due_ms;
}

void member_link_leave(struct member_link *m, struct instant now)
{
    m->now = now;
    m->leaving = true;
    m->due_ms = now.mono_ms;
    run(m);
}

void member_link_unregister(struct member_link *m)
{
    forget_registration(m);
}

void member_link_stop(struct member_link *m)
{
    m->stopped = true;
}

/* ---- questions -----------------------------------------------------------------------
 */

bool member_link_may_stop(const struct member_link *m)
{
    return m->may_stop || m->epoch < 0;
}

int64_t member_link_epoch(const struct member_link *m)
{
    return m->epoch;
}

bool member_link_is_active(const struct member_link *m)
{
    const struct image_broker *b = myself(m);

    return b != NULL && b->state == BROKER_ACTIVE;
}

bool member_link_is_alone(const struct member_link *m)
{
    return m->alone;
}

static int64_t member_link_lease_end(const struct member_link *m, int64_t must_know)
{
    if (m->alone)
        return INT64_MAX;
    if (m->epoch < 0 || m->heard_ms == INT64_MIN || m->o.image->applied < must_know)
        return INT64_MIN;
    return m->heard_ms + m->o.session_ms * LEASE_PERCENT / 100;
}

int64_t member_link_heard_until(const struct member_link *m)
{
    return member_link_lease_end(m, m->must_know);
}

int64_t member_link_leads_until(const struct member_link *m)
{
    const int64_t until_ms = member_link_heard_until(m);

    return m->o.image->applied < m->leadership_offset && m->former_until_ms < until_ms
               ? m->former_until_ms
               : until_ms;
}

int64_t member_link_answered_until(const struct member_link *m)
{
    return member_link_lease_end(m, 0);
}

int64_t member_link_controller_applied(const struct member_link *m)
{
    return m->controller_applied;
}

bool member_link_has_stalled_metadata(const struct member_link *m)
{
    return m->o.image->applied < m->metadata.resume_offset;
}

int64_t member_link_settings_until(const struct member_link *m)
{
    return PLANT(71) ? INT64_MIN : member_link_lease_end(m, m->settings_offset);
}
