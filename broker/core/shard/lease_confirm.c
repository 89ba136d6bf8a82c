/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/lease_confirm.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

enum { POLLS_MAX = 31 }; /* as RAFT_VOTERS_MAX */

/* One call to a voter is under way at a time. It serves all waits that began before it.
 */
struct voter_poll {
    struct peer_call call;
    bool is_calling;
    uint64_t asked, answered; /* the newest wait when the call was sent */
    int64_t log_end;
};

struct lease_waits {
    STAILQ_HEAD(, lease_wait) waiting;
    uint64_t newest;
    struct timer expiry;
    struct voter_poll polls[POLLS_MAX]; /* by position among the voters */
};

static void voter_poll_on_answer(struct peer_call *c)
{
    struct voter_poll *p = container_of(c, struct voter_poll, call);
    Leat__DescribeQuorumResponse *a =
        c->status
            ? NULL
            : leat__describe_quorum_response__unpack(NULL, c->answer.len, c->answer.data);

    p->is_calling = false;
    if (a != NULL && a->log_end > 0) { /* an empty disk proves nothing */
        p->answered = p->asked;
        p->log_end = a->log_end;
    }
    leat__describe_quorum_response__free_unpacked(a, NULL);
}

static void voter_poll_send(struct node *n, struct voter_poll *p, const struct voter *v)
{
    static const Leat__DescribeQuorumRequest q = LEAT__DESCRIBE_QUORUM_REQUEST__INIT;

    if (p->call.to != v->node_id)
        p->answered = 0;
    if (p->is_calling || p->asked == n->lease_waits->newest || v->node_id < 0)
        return;
    p->is_calling = true;
    p->asked = n->lease_waits->newest;
    p->call = (struct peer_call){.to = v->node_id,
                                 .at = v->at,
                                 .api = RPC_DESCRIBE_QUORUM,
                                 .header = &q.base,
                                 .timeout_ms =
                                     config_number(n->o.config, CONFIG_BROKER_SESSION),
                                 .done = voter_poll_on_answer};
    node_call(n, &p->call);
}

/* True if a majority has confirmed `w`. A quorum of one may have no voters in its log. */
static bool lease_poll_voters(struct node *n, const struct lease_wait *w)
{
    const struct voter only = {.node_id = n->view.controller,
                               .at = n->view.controller_at};
    const struct voter *voters = n->image->voter_count > 0 ? n->image->voters : &only;
    const size_t count = voters == &only ? 1 : n->image->voter_count;
    size_t confirming = 0;

    for (size_t i = 0; i < count && i < POLLS_MAX; i++) {
        struct voter_poll *p = &n->lease_waits->polls[i];

        voter_poll_send(n, p, &voters[i]);
        confirming += p->answered >= w->number && p->log_end <= n->image->applied;
    }
    return confirming > count / 2;
}

static bool lease_was_renewed(const struct node *n, const struct lease_wait *w)
{
    return n->view.leads_until_ms >
           w->began_ms +
               config_number(n->o.config, CONFIG_BROKER_SESSION) * LEASE_PERCENT / 100;
}

void lease_confirm_turn(struct node *n)
{
    struct lease_waits *all = n->lease_waits;
    struct lease_wait *w;

    while (all != NULL && (w = STAILQ_FIRST(&all->waiting)) != NULL) {
        if (!n->stopping && lease_may_answer(n) && !lease_was_renewed(n, w) &&
            !lease_poll_voters(n, w)) {
            timer_set(n, &all->expiry, n->view.leads_until_ms);
            return;
        }
        STAILQ_REMOVE_HEAD(&all->waiting, link);
        errand_return(n, &w->errand);
    }
}

static void lease_on_expiry(struct node *n, struct timer *t)
{
    lease_confirm_turn(n);
}

static void lease_enqueue_wait(struct node *n, struct errand *e)
{
    struct lease_wait *w = container_of(e, struct lease_wait, errand);

    if (n->lease_waits == NULL) {
        n->lease_waits = must_zalloc(sizeof *n->lease_waits);
        n->lease_waits->expiry.fire = lease_on_expiry;
        STAILQ_INIT(&n->lease_waits->waiting);
    }
    w->number = ++n->lease_waits->newest;
    w->began_ms = n->now.mono_ms;
    STAILQ_INSERT_TAIL(&n->lease_waits->waiting, w, link);
    if (n->stopping)
        lease_confirm_turn(n);
}

bool lease_confirm(struct node *n, struct lease_wait *w, errand_step *done)
{
    if (n->view.leads_until_ms == INT64_MAX || PLANT(91))
        return true;
    w->errand = (struct errand){.run = lease_enqueue_wait, .back = done};
    errand_send(n, 0, &w->errand);
    return false;
}
