/* SPDX-License-Identifier: Apache-2.0
 *
 * Brokers come, are heard, fall silent and leave (KIP-631, KIP-841). */
#include "broker/core/cluster/controller_inner.h"

#include "broker/core/settings/levels.h"
#include "broker/core/settings/choices.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/rpc/optional_id.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- registration --------------------------------------------------------------------
 */

THRESHOLD(BROKERS_MAX, 10000, 16); /* the releases read no more from the metadata */

struct registration {
    struct task task;
    const Leat__RegisterBrokerRequest *wish;
    struct uuid incarnation, directory;
    bool lost;     /* another directory: what it had is not there any more */
    bool is_stale; /* an older copy of the directory that it last had */
    Leat__RegisterBrokerResponse answer;
};

static bool others_are_active(const struct controller *c, const struct image_partition *p,
                              int32_t node_id)
{
    for (size_t i = 0; i < p->in_sync_count; i++)
        if (p->in_sync[i] != node_id && image_is_active(c->o.image, p->in_sync[i]))
            return true;
    return false;
}

/* Its first leader lost its disk before it had heard of the partition, and there was no
 * other one. */
static bool registration_proves_empty(const struct controller *c,
                                      const struct registration *reg,
                                      const struct image_partition *p)
{
    const int32_t id = reg->wish->node_id;
    const bool was_only_leader =
        p->leader < 0 ? optional_id_decode(p->last_leader) == id && p->leader_epoch == 2
                      : p->leader == id && p->leader_epoch == 1;

    return reg->lost && was_only_leader &&
           quorum_was_unseen(c->o.quorum, id, reg->directory, p->created_at);
}

/* A new process: it leads nothing (its log may be shorter than that of the one before,
 * and what it would write under the same epoch could contradict that), and is in sync
 * only where it is the one replica. One in doubt is in sync nowhere, until it has caught
 * up with somebody or was elected all the same. */
static void enter(const struct controller *c, struct change *change, struct topic *topic,
                  int32_t number, void *ctx)
{
    const struct registration *reg = ctx;
    const struct image_partition *p = &topic->partitions[number];
    int32_t id = reg->wish->node_id;
    const struct former_directory *former =
        partition_former_directory(p, id, reg->directory);
    struct elect_rules rules;
    struct draft d;

    if (!image_has(p->in_sync, p->in_sync_count, id) &&
        !image_has(p->eligible, p->eligible_count, id) && former == NULL)
        return;
    rules = controller_elect_rules(c, topic, p);
    draft_init(&d, p);
    rules.gone = id;
    if (former != NULL) {
        draft_restore_directory(&d, id, reg->wish->metadata_end <= former->served_epoch);
    } else if (reg->is_stale) {
        draft_fail(&d, id, true, &rules);
    } else if (reg->lost) {
        draft_leave(&d, id, true, &rules);
        if (c->o.image->level >= LEVEL_OF_FORMER_DIRECTORIES)
            draft_remember_directory(&d, image_broker(c->o.image, id));
    } else if (reg->wish->doubtful || p->replica_count > 1) {
        draft_leave(&d, id, false, &rules);
    }
    if (d.p.in_sync_count + d.p.eligible_count == 0 &&
        registration_proves_empty(c, reg, p))
        draft_all_eligible(&d);
    draft_elect(&d, &rules);
    controller_put(change, topic, number, &d);
}

/* A process that is not let in tries again and again; the log says it once. */
static enum status keep_out(struct controller *c, const struct registration *reg,
                            struct change *change, enum status status)
{
    struct session *s = controller_session(c, reg->wish->node_id);

    if (!uuid_equal(s->refused, reg->incarnation))
        c->o.on_log(c->o.ctx, LOG_LEVEL_WARN, "broker_refused", change->why);
    s->refused = reg->incarnation;
    return status;
}

static enum status refuse_old(struct controller *c, const struct registration *reg,
                              struct change *change)
{
    snprintf(change->why, sizeof change->why,
             "broker %d (version %.40s) cannot join: it does not support the cluster's "
             "feature level %d; install a newer release there",
             reg->wish->node_id, reg->wish->software_version, c->o.image->level);
    return keep_out(c, reg, change, STATUS_UNSUPPORTED_VERSION);
}

/* The directory is locked by its process, so a new process with the same directory proves
 * that the one before is gone. Unless it runs on a copy: then the one before comes back,
 * and the new one is the second of two. */
static bool is_second(struct controller *c, const struct image_broker *b,
                      struct registration *reg)
{
    struct session *s = controller_session(c, b->node_id);

    if (c->now.mono_ms - s->heard_ms >= controller_session_ms(c))
        return false;
    if (!uuid_equal(b->directory, reg->directory))
        return b->state != BROKER_FENCED;
    if (uuid_equal(s->second, reg->incarnation))
        return true;
    if (uuid_equal(s->former, reg->incarnation)) {
        MARK("two processes on copies of one directory");
        s->second = b->incarnation;
        reg->answer.rival = true;
    }
    return false;
}

static enum status refuse_second(struct controller *c, const struct image_broker *b,
                                 const struct registration *reg, struct change *change)
{
    MARK("two processes of one broker");
    snprintf(change->why, sizeof change->why,
             "another process with node.id %d is alive at %.100s:%u%s", b->node_id,
             b->at.host, b->at.port,
             uuid_equal(b->directory, reg->directory)
                 ? ", on a copy of the same data directory: stop one of them"
                 : ": give one of them a different node.id");
    return keep_out(c, reg, change, STATUS_DUPLICATE_BROKER);
}

static enum status decide_registration(struct task *t, struct change *change)
{
    struct registration *reg = container_of(t, struct registration, task);
    struct controller *c = t->controller;
    const struct image_broker *b = image_broker(c->o.image, reg->wish->node_id);
    int level = reg->wish->level > 0 ? reg->wish->level : LEVEL_OLDEST;

    if (level < c->o.image->level)
        return refuse_old(c, reg, change);
    /* The registration follows the level in the log, so that need not be committed. */
    if (reg->wish->node_id == 0 && quorum_log_level(c->o.quorum) < LEVEL_OF_BROKER_ZERO) {
        snprintf(
            change->why, sizeof change->why,
            "broker 0 cannot join at feature level %d: give it another node.id and an "
            "empty data directory; 0 is possible once " LEVEL_WAY,
            c->o.image->level);
        return keep_out(c, reg, change, STATUS_UNSUPPORTED_VERSION);
    }
    if (b != NULL && uuid_equal(b->incarnation, reg->incarnation)) {
        MARK("registration repeated");
        reg->is_stale = controller_session(c, b->node_id)->is_stale;
        return STATUS_OK; /* the answer was lost */
    }
    if (b == NULL && c->o.image->broker_count >= BROKERS_MAX) {
        snprintf(change->why, sizeof change->why,
                 "broker %d cannot join: a cluster has at most %u brokers; remove those "
                 "that are gone",
                 reg->wish->node_id, BROKERS_MAX);
        return keep_out(c, reg, change, STATUS_TOO_MANY);
    }
    if (b != NULL && is_second(c, b, reg))
        return refuse_second(c, b, reg, change);
    if (b != NULL)
        controller_session(c, b->node_id)->former = b->incarnation;
    reg->lost = b != NULL && !uuid_equal(b->directory, reg->directory) && !PLANT(9);
    reg->is_stale = b != NULL && !reg->lost && reg->wish->metadata_end > 0 &&
                    reg->wish->metadata_end <= b->served_epoch;
    change_broker(change, reg->wish);
    if (b != NULL && b->draining)
        change_broker_state(change, b->node_id, BROKER_FENCED, true);
    if (reg->lost || reg->is_stale)
        registration_keep_settings(change, b);
    controller_each(c, change, enter, reg);
    return STATUS_OK;
}

static void registration_log_stale(const struct controller *c, int32_t node_id)
{
    char text[200];

    MARK("a broker starts from an older copy of its directory");
    snprintf(text, sizeof text,
             "broker %d was started on an older copy of its data directory; it leads "
             "only partitions that no other replica can lead, until it has caught up",
             node_id);
    c->o.on_log(c->o.ctx, LOG_LEVEL_WARN, "broker_stale", text);
}

static void finish_registration(struct task *t)
{
    struct registration *reg = container_of(t, struct registration, task);
    struct controller *c = t->controller;
    const struct image_broker *b = image_broker(c->o.image, reg->wish->node_id);

    CHECK(b != NULL); /* nothing else is decided before this task has finished */
    controller_session(c, b->node_id)->heard_ms = c->now.mono_ms;
    controller_session(c, b->node_id)->left = -1;
    controller_session(c, b->node_id)->former_applied =
        controller_session(c, b->node_id)->applied;
    controller_session(c, b->node_id)->is_stale = reg->is_stale;
    session_forget(controller_session(c, b->node_id));
    if (reg->is_stale)
        registration_log_stale(c, b->node_id);
    reg->answer.broker_epoch = b->epoch;
    request_answer(t->request, &reg->answer.base);
}

static bool is_valid(const Leat__RegisterBrokerRequest *q, struct registration *reg)
{
    return q->node_id >= 0 && q->host[0] != '\0' && strlen(q->host) < ENDPOINT_HOST &&
           q->port > 0 && q->port <= UINT16_MAX && strlen(q->rack) < 256 &&
           strlen(q->software_version) < 256 &&
           uuid_from((struct bytes){q->incarnation.data, q->incarnation.len},
                     &reg->incarnation) &&
           uuid_from((struct bytes){q->directory_id.data, q->directory_id.len},
                     &reg->directory);
}

void handle_registration(struct controller *c, struct request *r)
{
    const Leat__RegisterBrokerRequest *q = REQUEST_AS(Leat__RegisterBrokerRequest, r);
    struct registration *reg = request_alloc(r, sizeof *reg);

    if (reg == NULL) {
        request_refuse_memory(r);
        return;
    }
    if (q->node_id != r->peer || !is_valid(q, reg)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "the registration is malformed");
        return;
    }
    leat__register_broker_response__init(&reg->answer);
    reg->wish = q;
    reg->task.decide = decide_registration;
    reg->task.finish = finish_registration;
    task_start(c, r, &reg->task);
}

/* ---- heartbeats ----------------------------------------------------------------------
 */

struct heartbeat {
    struct task task;
    const Leat__BrokerHeartbeatRequest *q;
    struct listeners addresses;
    bool faults_changed;
    bool activates;
    Leat__BrokerHeartbeatResponse answer;
    Leat__ClockComparison clocks;
};

static const struct image_broker *known(const struct controller *c,
                                        const Leat__BrokerHeartbeatRequest *q)
{
    const struct image_broker *b = image_broker(c->o.image, q->node_id);

    return b != NULL && b->epoch == q->broker_epoch ? b : NULL;
}

struct welcome {
    int32_t node_id;
    bool comes; /* it is about to be active */
    const struct log_faults *faults, *conflicts;
};

/* Somebody who could lead is back, or some of its logs open or do not open any more. */
static void welcome(const struct controller *c, struct change *change,
                    struct topic *topic, int32_t number, void *ctx)
{
    const struct welcome *w = ctx;
    const struct image_partition *p = &topic->partitions[number];
    const struct log_fault *f = log_faults_find(w->faults, topic->id, number);
    const struct log_fault *conflict = log_faults_find(w->conflicts, topic->id, number);
    const bool has_conflict = conflict != NULL && p->leader >= 0 &&
                              p->leader != w->node_id &&
                              conflict->conflict_epoch == p->leader_epoch &&
                              image_has(p->replicas, p->replica_count, w->node_id);
    struct elect_rules rules;
    struct draft d;

    if (p->leader >= 0 && f == NULL && !has_conflict)
        return;
    rules = controller_elect_rules(c, topic, p);
    rules.come = w->comes ? w->node_id : -1;
    draft_init(&d, p);
    if (f != NULL)
        draft_fail(&d, w->node_id, f->damaged, &rules);
    else if (has_conflict)
        draft_conflict(&d, w->node_id);
    draft_elect(&d, &rules);
    controller_put(change, topic, number, &d);
}

/* Away with it wherever somebody else can do its work. */
static void relieve(const struct controller *c, struct change *change,
                    struct topic *topic, int32_t number, void *ctx)
{
    const struct image_partition *p = &topic->partitions[number];
    int32_t id = *(const int32_t *)ctx;
    struct elect_rules rules;
    struct draft d;

    if (!image_has(p->in_sync, p->in_sync_count, id))
        return;
    rules = controller_elect_rules(c, topic, p);
    draft_init(&d, p);
    rules.gone = id;
    rules.unclean = false;
    draft_leave(&d, id, false, &rules);
    draft_elect(&d, &rules);
    if (p->leader != id || d.p.leader >= 0)
        controller_put(change, topic, number, &d);
}

static bool partition_draft_handover(const struct controller *c,
                                     const struct topic *topic, int32_t number,
                                     const Leat__BrokerHeartbeatRequest *q,
                                     struct draft *d)
{
    const struct image_partition *p = &topic->partitions[number];
    struct elect_rules rules;

    if (!(q->is_full && p->leader == q->node_id) &&
        !image_has(q->unreachable, q->n_unreachable, p->leader))
        return false;
    rules = controller_elect_rules(c, topic, p);
    draft_init(d, p);
    return draft_hand_over(d, &rules);
}

static void partition_hand_over(const struct controller *c, struct change *change,
                                struct topic *topic, int32_t number, void *ctx)
{
    const struct heartbeat *h = ctx;
    struct draft d;

    if (partition_draft_handover(c, topic, number, h->q, &d))
        controller_put(change, topic, number, &d);
}

/* It reports a full or unreachable leader, and another replica could take over. */
static bool heartbeat_needs_other_leader(const struct heartbeat *h)
{
    const struct controller *c = h->task.controller;
    const struct topic *topic;
    struct draft d;

    if (!h->q->is_full && h->q->n_unreachable == 0)
        return false;
    for (size_t i = 0; (topic = map_next(&c->o.image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++)
            if (partition_draft_handover(c, topic, n, h->q, &d))
                return true;
    return false;
}

static bool wants_to_serve(const struct heartbeat *h, const struct image_broker *b)
{
    return b->state == BROKER_FENCED && !h->q->want_stop && !h->q->want_fence &&
           h->q->applied_offset > b->epoch;
}

static void silence(const struct controller *c, struct change *change,
                    struct topic *topic, int32_t number, void *ctx);

/* False if they make no sense. */
static bool read_addresses(const Leat__BrokerHeartbeatRequest *q, struct listeners *out)
{
    if (q->n_addresses > LISTENERS_MAX)
        return false;
    for (size_t i = 0; i < q->n_addresses; i++) {
        const Leat__ListenerAddress *a = q->addresses[i];
        struct listener_at *to = &out->list[i];
        const size_t len = strlen(a->listener);

        if (len >= sizeof to->name || (len == 0) != (i == 0) ||
            listeners_find(out, bytes_of(a->listener)) != NULL ||
            !endpoint_from(a->host, a->port, &to->at))
            return false;
        memcpy(to->name, a->listener, len);
        out->count++;
    }
    return true;
}

static bool has_moved(const struct heartbeat *h, const struct image_broker *b)
{
    return h->task.controller->o.image->level >= LEVEL_OF_ADDRESSES &&
           h->addresses.count > 0 && !image_has_addresses(b, &h->addresses);
}

/* It leads nothing that anybody else could. */
static bool may_stop(const struct controller *c, int32_t id)
{
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&c->o.image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++)
            if (topic->partitions[n].leader == id &&
                others_are_active(c, &topic->partitions[n], id))
                return false;
    return true;
}

/* A follower may catch up after its leader began to stop. */
static bool heartbeat_needs_handover(const struct heartbeat *h,
                                     const struct image_broker *b)
{
    return h->q->want_stop &&
           (b->state == BROKER_ACTIVE ||
            (b->state == BROKER_STOPPING && !may_stop(h->task.controller, b->node_id)));
}

static enum status decide_heartbeat(struct task *t, struct change *change)
{
    struct heartbeat *h = container_of(t, struct heartbeat, task);
    struct controller *c = t->controller;
    const struct image_broker *b = known(c, h->q);
    int32_t id = h->q->node_id;
    struct welcome w = {.node_id = id};

    if (b == NULL)
        return STATUS_STALE_BROKER_EPOCH;
    if (has_moved(h, b))
        change_broker_addresses(change, id, &h->addresses);
    heartbeat_record_settings(c, change, h->q);
    w.comes = h->activates = wants_to_serve(h, b);
    w.faults = &controller_session(c, id)->faults;
    w.conflicts = &controller_session(c, id)->conflicts;
    if (w.comes) {
        change_broker_state(change, id, BROKER_ACTIVE, b->draining);
        controller_each(c, change, welcome, &w);
    } else if (heartbeat_needs_handover(h, b)) {
        if (b->state == BROKER_ACTIVE)
            change_broker_state(change, id, BROKER_STOPPING, b->draining);
        controller_each(c, change, relieve, &id);
        controller_session(c, id)->left = -1;
    } else if (h->q->want_fence && b->state != BROKER_FENCED) {
        controller_each(c, change, silence, &id);
        change_broker_state(change, id, BROKER_FENCED, b->draining);
    } else if (h->faults_changed) {
        controller_each(c, change, welcome, &w);
    } else {
        controller_each(c, change, partition_hand_over, h);
    }
    return STATUS_OK;
}

/* Else nobody would write to what it led until they heard: with the next controller, if
 * it is the one that stops. */
static bool others_know(struct controller *c, int32_t id)
{
    struct session *s = controller_session(c, id);
    int64_t left = s->left >= 0 ? s->left : c->o.image->applied;

    s->left = left;
    for (size_t i = 0; i < c->o.image->broker_count; i++) {
        const struct image_broker *b = &c->o.image->brokers[i];

        if (b->state == BROKER_ACTIVE && b->node_id != id && b->node_id != c->o.node_id &&
            controller_session(c, b->node_id)->applied < left)
            return false;
    }
    return true;
}

static void finish_heartbeat(struct task *t)
{
    struct heartbeat *h = container_of(t, struct heartbeat, task);
    struct controller *c = t->controller;
    const struct image_broker *b = known(c, h->q);

    CHECK(b != NULL); /* nothing else is decided before this task has finished */
    if (h->activates) {
        controller_session(c, b->node_id)->active_offset = c->o.image->applied;
        controller_session(c, b->node_id)->reachable_ms = c->now.mono_ms;
    }
    h->answer.fenced = b->state == BROKER_FENCED;
    h->answer.applied_offset = c->o.image->applied;
    h->answer.settings_offset = c->o.image->settings_applied;
    h->answer.leadership_offset = b->leadership_applied;
    h->answer.doubt_ms = quorum_doubt_ms(c->o.quorum, c->now);
    h->answer.may_stop = h->q->want_stop && b->state != BROKER_ACTIVE &&
                         may_stop(c, b->node_id) && others_know(c, b->node_id);
    if (controller_compare_clocks(c, controller_session(c, b->node_id), &h->clocks))
        h->answer.clocks = &h->clocks;
    request_answer(t->request, &h->answer.base);
}

void handle_heartbeat(struct controller *c, struct request *r)
{
    const Leat__BrokerHeartbeatRequest *q = REQUEST_AS(Leat__BrokerHeartbeatRequest, r);
    const struct image_broker *b = known(c, q);
    struct heartbeat *h = request_alloc(r, sizeof *h);
    struct session *s;
    bool was_overdue;

    if (h == NULL) {
        request_refuse_memory(r);
        return;
    }
    if (q->node_id != r->peer || b == NULL) {
        request_refuse(r, STATUS_STALE_BROKER_EPOCH, NULL);
        return;
    }
    s = controller_session(c, q->node_id);
    was_overdue = session_is_overdue(c, s);
    s->heard_ms = c->now.mono_ms;
    if (was_overdue)
        s->resumed_ms = c->now.mono_ms;
    s->applied = q->applied_offset;
    if (!read_addresses(q, &h->addresses)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "an address is malformed");
        return;
    }
    if (session_hear(c, s, q, &h->faults_changed)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "a topic id is malformed");
        return;
    }
    session_hear_reachability(c, s, q);
    h->faults_changed |= was_overdue; /* elections may have waited for it */
    leat__broker_heartbeat_response__init(&h->answer);
    h->q = q;
    h->task.controller = c;
    h->task.request = r;
    h->task.decide = decide_heartbeat;
    h->task.finish = finish_heartbeat;
    if (wants_to_serve(h, b) || h->faults_changed || has_moved(h, b) ||
        heartbeat_has_new_settings(c, q) || heartbeat_needs_handover(h, b) ||
        heartbeat_needs_other_leader(h) || (q->want_fence && b->state != BROKER_FENCED))
        task_start(c, r, &h->task);
    else
        finish_heartbeat(&h->task);
}

/* ---- silence -------------------------------------------------------------------------
 */

struct fencing {
    struct task task;
    int32_t node_id;
};

static void silence(const struct controller *c, struct change *change,
                    struct topic *topic, int32_t number, void *ctx)
{
    const struct image_partition *p = &topic->partitions[number];
    int32_t id = *(const int32_t *)ctx;
    struct elect_rules rules;
    struct draft d;

    if (!image_has(p->in_sync, p->in_sync_count, id) && p->leader >= 0)
        return;
    rules = controller_elect_rules(c, topic, p);
    draft_init(&d, p);
    rules.gone = id;
    draft_leave(&d, id, false, &rules);
    draft_elect(&d, &rules);
    controller_put(change, topic, number, &d);
}

/* This broker's own process is never silent: it is us. */
static bool is_silent(struct controller *c, const struct image_broker *b)
{
    return b->state != BROKER_FENCED && b->node_id != c->o.node_id &&
           c->now.mono_ms - controller_session(c, b->node_id)->heard_ms >=
               controller_session_ms(c);
}

static enum status decide_fencing(struct task *t, struct change *change)
{
    struct fencing *f = container_of(t, struct fencing, task);
    struct controller *c = t->controller;
    const struct image_broker *b = image_broker(c->o.image, f->node_id);

    if (b == NULL || !is_silent(c, b))
        return STATUS_OK;
    controller_each(c, change, silence, &f->node_id);
    change_broker_state(change, f->node_id, BROKER_FENCED, b->draining);
    return STATUS_OK;
}

static void release_fencing(struct task *t)
{
    free(container_of(t, struct fencing, task));
}

/* One after the other, so that each sees what the one before has changed. */
bool controller_fence_expired(struct controller *c)
{
    /* All at once, so that replicas that have died together stay eligible. */
    for (size_t i = 0; i < c->o.image->broker_count; i++) {
        const int32_t id = c->o.image->brokers[i].node_id;

        if (controller_presumes_dead(c, id))
            controller_session(c, id)->heard_ms =
                c->now.mono_ms - controller_session_ms(c);
    }
    for (size_t i = 0; i < c->o.image->broker_count; i++) {
        const struct image_broker *b = &c->o.image->brokers[i];
        struct fencing *f;
        char text[96];

        if (!is_silent(c, b))
            continue;
        if (controller_presumes_dead(c, b->node_id))
            snprintf(text, sizeof text,
                     "broker %d is fenced: its port refuses connections", b->node_id);
        else
            snprintf(text, sizeof text, "broker %d is fenced: no heartbeat for %lld ms",
                     b->node_id, (long long)controller_session_ms(c));
        c->o.on_log(c->o.ctx, LOG_LEVEL_WARN, "broker_fenced", text);
        f = must_zalloc(sizeof *f);
        f->node_id = b->node_id;
        f->task.decide = decide_fencing;
        f->task.release = release_fencing;
        task_start_own(c, &f->task);
        return true;
    }
    return false;
}

int64_t controller_next_expiry(const struct controller *c)
{
    int64_t first = INT64_MAX;

    for (size_t i = 0; i < c->session_count; i++) {
        const struct image_broker *b = image_broker(c->o.image, c->sessions[i].node_id);
        int64_t at_ms = controller_presumes_dead(c, c->sessions[i].node_id)
                            ? c->now.mono_ms
                            : c->sessions[i].heard_ms + controller_session_ms(c);

        if (b != NULL && b->state != BROKER_FENCED && b->node_id != c->o.node_id &&
            at_ms < first)
            first = at_ms;
    }
    return first;
}
