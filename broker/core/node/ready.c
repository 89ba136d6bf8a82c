/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether a broker serves, and whether the next one may be restarted. The cluster takes a
 * broker in long before its replicas have caught up; who restarts brokers one after the
 * other must wait for that, or partitions lose a second replica. */
#include "broker/core/cluster/member.h"
#include "broker/core/node/inner.h"
#include "broker/core/quorum/contact.h"
#include "broker/core/shard/lease.h"
#include "storage/segment/paths.h"

#include <stdio.h>
#include <stdlib.h>

bool node_knows(const struct node *n)
{
    return lease_has_joined(n);
}

bool node_is_ready(const struct node *n, char why[static 160])
{
    const struct cluster_view *v = &n->view;

    why[0] = '\0';
    if (n->quorum != NULL && quorum_has_conflict(n->quorum))
        snprintf(why, 160,
                 "this broker has committed metadata that the quorum lacks: see "
                 "metadata_conflict in the log");
    else if (v->controller < 0)
        snprintf(
            why, 160,
            "no controller: a majority of the quorum's voters must be up and reach "
            "each other; see no_controller, voter_restored and peer.lost in the log");
    else if (v->broker_epoch < 0)
        snprintf(why, 160,
                 "not registered with the controller, broker %d, yet: if this lasts, see "
                 "broker_refused, broker_duplicate and peer.lost in the log",
                 v->controller);
    else if (!member_link_is_active(inner(n)->member))
        snprintf(why, 160,
                 "fenced until this broker's metadata is up to date: if this lasts, "
                 "check the network to the controller, broker %d",
                 v->controller);
    else if (member_link_has_stalled_metadata(inner(n)->member))
        snprintf(why, 160,
                 "this broker's metadata does not advance: check its disk's free space, "
                 "and the network to the controller, broker %d",
                 v->controller);
    else if (!lease_may_answer(n))
        snprintf(why, 160,
                 "the controller, broker %d, does not answer: check it and the network "
                 "to it; see peer.lost in the log",
                 v->controller);
    return why[0] == '\0';
}

/* Its leader goes on without it. What has no leader cannot be caught up with, and what a
 * move brings was not missed. */
static bool is_behind(const struct image_partition *p, int32_t id)
{
    return p->leader >= 0 && image_has(p->replicas, p->replica_count, id) &&
           !image_has(p->adding, p->adding_count, id) &&
           !image_has(p->in_sync, p->in_sync_count, id);
}

static void count_behind(struct node *n)
{
    const struct topic *topic;

    inner(n)->behind = 0;
    if (tally_load(&n->image->tally, n->o.node_id).behind == 0)
        return;
    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        for (int32_t k = 0; k < topic->partition_count; k++) {
            if (!is_behind(&topic->partitions[k], n->o.node_id))
                continue;
            if (inner(n)->behind++ == 0)
                snprintf(inner(n)->behind_first, sizeof inner(n)->behind_first, "%.*s/%d",
                         BEHIND_NAME, topic->name, k);
        }
}

/* A voter's broker with a new directory does not vote, so stopping the next broker could
 * end the quorum. While the voter is swapped this id is missing from an even number of
 * voters; an odd number without it means that it was removed for good. */
static bool node_awaits_vote(const struct node *n)
{
    size_t count;
    const struct voter *voters = quorum_committed_voters(n->quorum, &count);

    for (size_t i = 0; i < count; i++)
        if (voters[i].node_id == n->o.node_id)
            return !uuid_is_zero(voters[i].directory) &&
                   !uuid_equal(voters[i].directory, n->o.directory);
    return inner(n)->awaits_vote && count % 2 == 0;
}

void node_look_behind(struct node *n)
{
    if (inner(n)->caught_up || !member_link_is_active(inner(n)->member))
        return;
    count_behind(n);
    inner(n)->awaits_vote = node_awaits_vote(n);
    if (inner(n)->behind > 0 || inner(n)->awaits_vote)
        return;
    inner(n)->caught_up = true;
    node_log(
        n, LOG_LEVEL_INFO, "caught_up",
        "all replicas on this broker are in sync, for the first time since its start");
}

bool node_is_unused(const struct node *n)
{
    struct log_id *ids;
    const size_t count = store_list_unopened(n->store, &ids);
    bool has_topics = false;

    for (size_t i = 0; i < count; i++)
        has_topics |= !log_id_is_internal(&ids[i]);
    free(ids);
    return !has_topics && quorum_epoch(n->quorum) == 0 &&
           quorum_opened_end(n->quorum) == 0;
}

bool node_has_caught_up(const struct node *n, char why[static 160])
{
    why[0] = '\0';
    if (inner(n)->caught_up)
        return true;
    if (inner(n)->behind == 0 && inner(n)->awaits_vote) {
        snprintf(why, 160,
                 "serving, but this broker's new data directory is not a voter of the "
                 "metadata quorum yet: stop no other broker");
        return false;
    }
    snprintf(why, 160,
             "serving, but %zu replicas on this broker are not in sync yet, first %s: "
             "stop no other broker",
             inner(n)->behind, inner(n)->behind_first);
    return false;
}
