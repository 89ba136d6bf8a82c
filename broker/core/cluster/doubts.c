/* SPDX-License-Identifier: Apache-2.0
 *
 * What brokers say of replicas that should not lead, and for how long a partition waits
 * when all who could lead it are in doubt. */
#include "broker/core/cluster/controller_inner.h"

#include "broker/core/settings/choices.h"
#include "proto/base/memory.h"
#include "proto/rpc/optional_id.h"

#include <stdio.h>
#include <stdlib.h>

/* How long a partition waits for somebody who is not in doubt, or for all who may have
 * its newest records, before the best of the doubtful leads: machines that lost power
 * together come back together, more or less. */
enum { DOUBT_MS = 30000 };

/* False if the topic id is malformed. */
static bool session_unpack_fault(const Leat__ReplicaFault *f, struct log_fault *out)
{
    *out = (struct log_fault){.partition = f->partition,
                              .damaged = f->damaged,
                              .doubtful = f->doubtful,
                              .is_restart = f->is_restart,
                              .conflict_epoch = f->conflict_epoch,
                              .last_epoch = f->last_epoch,
                              .end = f->end,
                              .leader_epoch = f->leader_epoch,
                              .previous_epoch = f->previous_epoch,
                              .previous_end = f->previous_end,
                              .committed = f->committed};
    return uuid_from((struct bytes){f->topic_id.data, f->topic_id.len}, &out->topic_id);
}

static enum status session_read_tails(const Leat__BrokerHeartbeatRequest *q,
                                      struct log_faults *out)
{
    for (size_t i = 0; i < q->n_tails; i++) {
        struct log_fault tail;

        if (!session_unpack_fault(q->tails[i], &tail)) {
            log_faults_release(out);
            return STATUS_INVALID_REQUEST;
        }
        log_faults_append(out, tail);
    }
    log_faults_sort(out);
    return STATUS_OK;
}

/* `page` is a part of the broker's tails. Adds those of earlier pages that still hold. */
static void session_merge_tails(const struct controller *c, const struct session *s,
                                struct log_faults *page)
{
    struct log_faults all = {0};

    for (size_t i = 0; i < s->tails.count; i++) {
        const struct log_fault *tail = &s->tails.list[i];
        const struct topic *topic = image_topic_by_id(c->o.image, tail->topic_id);

        if (topic != NULL && tail->partition >= 0 &&
            tail->partition < topic->partition_count &&
            topic->partitions[tail->partition].leader_epoch == tail->leader_epoch &&
            log_faults_find(page, tail->topic_id, tail->partition) == NULL)
            log_faults_append(&all, *tail);
    }
    for (size_t i = 0; i < page->count; i++)
        log_faults_append(&all, page->list[i]);
    log_faults_sort(&all);
    log_faults_release(page);
    *page = all;
}

/* It takes the place of what the broker said before. */
enum status session_hear(const struct controller *c, struct session *s,
                         const Leat__BrokerHeartbeatRequest *q, bool *changed)
{
    const struct instant now = c->now;
    struct log_faults faults = {0}, doubts = {0}, conflicts = {0}, tails = {0};
    int64_t since_ms;

    if (session_read_tails(q, &tails))
        return STATUS_INVALID_REQUEST;
    for (size_t i = 0; i < q->n_faults; i++) {
        struct log_fault fault;

        if (!session_unpack_fault(q->faults[i], &fault)) {
            log_faults_release(&faults);
            log_faults_release(&doubts);
            log_faults_release(&conflicts);
            log_faults_release(&tails);
            return STATUS_INVALID_REQUEST;
        }
        if (fault.conflict_epoch > 0)
            log_faults_add(&conflicts, fault);
        else
            log_faults_add(fault.doubtful ? &doubts : &faults, fault);
    }
    if (!q->has_all_tails)
        session_merge_tails(c, s, &tails);
    *changed =
        !s->told || !log_faults_equal(&faults, &s->faults) ||
        !log_faults_equal(&conflicts, &s->conflicts) ||
        (tails.count > 0 && !log_faults_equal(&tails, &s->tails)) ||
        (s->has_more_doubts &&
         !(q->has_more_doubts && log_faults_equal(&doubts, &s->doubts))) ||
        (s->omits_doubts && !(q->omits_doubts && log_faults_equal(&doubts, &s->doubts)));
    since_ms = s->doubts.count > 0 ? s->doubted_ms : now.mono_ms;
    session_forget(s);
    s->faults = faults;
    s->conflicts = conflicts;
    s->doubts = doubts;
    s->tails = tails;
    s->reports_tails = q->has_all_tails || q->n_tails > 0;
    s->is_full = q->is_full;
    s->has_more_doubts = q->has_more_doubts;
    s->omits_doubts = q->omits_doubts;
    s->doubted_ms = doubts.count > 0 ? since_ms : INT64_MAX;
    s->told = true;
    session_hear_clock(s, q->wall_ms, now);
    session_hear_problems(s, q->problems);
    return STATUS_OK;
}

void session_forget(struct session *s)
{
    log_faults_release(&s->faults);
    log_faults_release(&s->conflicts);
    log_faults_release(&s->doubts);
    log_faults_release(&s->tails);
    s->doubted_ms = INT64_MAX;
    s->told = s->has_more_doubts = s->omits_doubts = s->reports_tails = s->is_full =
        false;
    free(s->unconfirmed.list);
    free(s->unreachable.list);
    s->unconfirmed = s->unreachable = (struct broker_ids){0};
    free(s->problems);
    s->problems = NULL;
    s->problems_bytes = 0;
}

/* This broker's own process may send no further heartbeats (member.h). */
bool session_is_overdue(const struct controller *c, const struct session *s)
{
    return !s->told || (s->node_id != c->o.node_id &&
                        c->now.mono_ms - s->heard_ms >= controller_session_ms(c) / 2);
}

static bool is_over(const struct controller *c, const struct session *s)
{
    return s->doubted_ms == INT64_MAX || c->now.mono_ms - s->doubted_ms >= DOUBT_MS;
}

static void session_add_tail(const struct controller *c, const struct session *s,
                             const struct topic *topic, int32_t number,
                             struct elect_rules *r)
{
    const struct log_fault *tail = log_faults_find(&s->tails, topic->id, number);

    if (tail != NULL && tail->leader_epoch == topic->partitions[number].leader_epoch)
        r->tails[r->tail_count++] =
            (struct replica_tail){.node_id = s->node_id,
                                  .last_epoch = tail->last_epoch,
                                  .end = tail->end,
                                  .previous_epoch = tail->previous_epoch,
                                  .previous_end = tail->previous_end,
                                  .committed = tail->committed,
                                  .is_stale = s->is_stale};
    else if (s->reports_tails && c->now.mono_ms - s->heard_ms < controller_session_ms(c))
        r->unreported[r->unreported_count++] = s->node_id;
}

void controller_yield_for_full_disk(struct controller *c, struct instant now)
{
    const struct image *image = c->o.image;

    for (size_t i = 0; quorum_is_active(c->o.quorum) && i < image->voter_count; i++) {
        const struct session *s = controller_find_session(c, image->voters[i].node_id);

        if (s != NULL && s->told && !s->is_full && s->node_id != c->o.node_id &&
            image_is_active(image, s->node_id)) {
            quorum_step_down(c->o.quorum, s->node_id, now);
            return;
        }
    }
}

/* After a power cut the first broker to register leaves the in-sync set, although the
 * others are down, too. A leader commits without it only after it has applied that
 * change. */
static int32_t controller_recently_in_sync(const struct controller *c,
                                           const struct image_partition *p)
{
    const struct terms *terms = &c->o.image->terms;
    const int32_t id = optional_id_decode(p->last_left);
    const struct session *left = controller_find_session(c, id);

    if (id < 0 || p->last_left_at <= terms->list[terms->count - 1].offset)
        return -1; /* this controller does not know who applied it */
    for (size_t i = 0; i < p->eligible_count; i++) {
        const struct session *s = controller_find_session(c, p->eligible[i]);
        const bool is_restarted =
            image_broker(c->o.image, p->eligible[i])->epoch > p->last_left_at;

        if (s != NULL &&
            (is_restarted ? s->former_applied : s->applied) > p->last_left_at)
            return -1;
    }
    return left != NULL && !left->is_stale ? id : -1;
}

/* The broker's last heartbeat had no room for a doubt about this partition. */
static bool session_may_omit_doubt(const struct session *s, const struct topic *topic,
                                   int32_t number)
{
    const struct image_partition *p = &topic->partitions[number];

    return (s->has_more_doubts && log_faults_end_before(&s->doubts, topic->id, number)) ||
           (s->omits_doubts && p->replica_count > 1 &&
            image_has(p->eligible, p->eligible_count, s->node_id));
}

void controller_add_faults(const struct controller *c, const struct topic *topic,
                           const struct image_partition *p, struct elect_rules *r)
{
    const int32_t number = (int32_t)(p - topic->partitions);

    r->recently_in_sync = controller_recently_in_sync(c, p);
    for (size_t i = 0; i < p->replica_count; i++) {
        const struct session *s = controller_find_session(c, p->replicas[i]);
        const bool is_overdue = s == NULL || session_is_overdue(c, s);
        const struct log_fault *doubt;

        if (is_overdue) {
            r->overdue[r->overdue_count++] = p->replicas[i];
            r->unheard[r->unheard_count++] = p->replicas[i];
        }
        if (s == NULL || !s->told)
            continue;
        doubt = log_faults_find(&s->doubts, topic->id, number);
        if (p->replica_count > 1) /* a single log is neither reported nor compared */
            session_add_tail(c, s, topic, number, r);
        if (s->is_full)
            r->full[r->full_count++] = s->node_id;
        if (log_faults_find(&s->faults, topic->id, number) != NULL)
            r->faulty[r->faulty_count++] = s->node_id;
        if (!is_overdue && doubt == NULL && session_may_omit_doubt(s, topic, number))
            r->unheard[r->unheard_count++] = s->node_id;
        if (doubt == NULL)
            continue;
        r->doubts[r->doubt_count++] =
            (struct doubt){s->node_id, doubt->last_epoch, doubt->end, doubt->is_restart};
        r->patient |= !is_over(c, s);
    }
}

/* ---- the end of waiting --------------------------------------------------------------
 */

static void elect_one(const struct controller *c, struct change *change,
                      struct topic *topic, int32_t number, void *ctx)
{
    const struct image_partition *p = &topic->partitions[number];
    struct elect_rules rules;
    struct draft d;

    if (p->leader >= 0)
        return;
    rules = controller_elect_rules(c, topic, p);
    draft_init(&d, p);
    draft_elect(&d, &rules);
    controller_put(change, topic, number, &d);
}

static enum status decide(struct task *t, struct change *change)
{
    controller_each(t->controller, change, elect_one, NULL);
    return STATUS_OK;
}

static void release(struct task *t)
{
    free(t);
}

bool controller_end_doubts(struct controller *c)
{
    for (size_t i = 0; i < c->session_count; i++) {
        struct session *s = &c->sessions[i];
        struct task *t;
        char text[160];

        if (s->doubted_ms == INT64_MAX || !is_over(c, s))
            continue;
        s->doubted_ms = INT64_MAX;
        snprintf(text, sizeof text,
                 "broker %d was restarted and may lack the records acknowledged last; it "
                 "may now be elected where no other replica has returned",
                 s->node_id);
        c->o.on_log(c->o.ctx, LOG_LEVEL_WARN, "doubt_over", text);
        t = must_zalloc(sizeof *t);
        t->decide = decide;
        t->release = release;
        task_start_own(c, t);
        return true;
    }
    return false;
}

int64_t controller_next_doubt(const struct controller *c)
{
    int64_t first = INT64_MAX;

    for (size_t i = 0; i < c->session_count; i++)
        if (c->sessions[i].doubted_ms < INT64_MAX &&
            c->sessions[i].doubted_ms + DOUBT_MS < first)
            first = c->sessions[i].doubted_ms + DOUBT_MS;
    return first;
}
