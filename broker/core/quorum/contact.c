/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/quorum/contact.h"

#include "broker/core/metadata/image.h"
#include "broker/core/quorum/quorum_inner.h"

const struct voter *quorum_committed_voters(const struct quorum *q, size_t *count)
{
    const struct image *image = q->o.image;
    const struct voter_set *oldest = &q->voters.sets[0];

    *count = image->voter_count > 0 ? image->voter_count : oldest->count;
    return image->voter_count > 0 ? image->voters : oldest->voters;
}

bool quorum_has_written_voters(const struct quorum *q)
{
    return !voters_are_configured(&q->voters);
}

bool quorum_counts_vote_of(const struct quorum *q, int32_t node_id, struct uuid directory)
{
    return voter_find(voters_newest(&q->voters), (struct raft_key){node_id, directory}) !=
           NULL;
}

int64_t quorum_voter_known_end(const struct quorum *q, int32_t node_id)
{
    const struct voter_set *set = voters_newest(&q->voters);
    int64_t end = 0;

    /* After a crash no set may be known as committed, and only the log has directories.
     */
    for (size_t i = 0; i < set->count; i++)
        if (set->voters[i].node_id == node_id)
            end = history_voter_end(
                q, &(struct raft_key){node_id, set->voters[i].directory});
    return end;
}

bool quorum_has_contact(const struct quorum *q, struct instant now, int64_t limit_ms)
{
    const struct raft *r = &q->raft;

    return quorum_is_active(q) || (r->role == RAFT_FOLLOWER && r->has_fetched &&
                                   now.mono_ms - r->heard_ms < limit_ms);
}

int64_t quorum_voter_silent_ms(const struct quorum *q, int32_t node_id,
                               struct instant now)
{
    const struct raft *r = &q->raft;

    if (r->role != RAFT_LEADER || node_id == q->o.node_id)
        return 0;
    for (size_t i = 0; i < r->peer_count; i++)
        if (r->peers[i].voter.node_id == node_id)
            return now.mono_ms - r->peers[i].fetched_ms;
    return 0;
}
