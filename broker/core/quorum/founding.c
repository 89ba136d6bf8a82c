/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker with an empty metadata log founds a cluster only after it has asked every
 * other configured voter whether one exists. A voter that cannot be reached does not
 * prevent the founding; if it holds a cluster, it finds the conflict later (history.c).
 */
#include "broker/core/quorum/quorum_inner.h"

#include "proto/base/mark.h"

static bool founding_is_open(const struct quorum *q)
{
    return log_end(quorum_log(q)) == 0 && voters_are_configured(&q->voters);
}

static uint32_t founding_bit(const struct quorum *q, int32_t node_id)
{
    uint32_t bit = 0;

    for (size_t i = 0; i < q->o.bootstrap_count; i++)
        if (q->configured[i].node_id == node_id && node_id != q->o.node_id)
            bit = UINT32_C(1) << i;
    return bit;
}

bool founding_is_refused(const struct quorum *q)
{
    return founding_is_open(q) && q->founding.has_cluster != 0;
}

bool founding_allows_candidacy(const struct quorum *q)
{
    for (size_t i = 0; founding_is_open(q) && i < q->o.bootstrap_count; i++)
        if (founding_bit(q, q->configured[i].node_id) & ~q->founding.asked)
            return false;
    return !founding_is_refused(q);
}

/* Voters are written with their directories only by a cluster that has begun. */
static bool founding_shows_cluster(const Leat__DescribeQuorumResponse *a)
{
    bool has_directories = a->n_members > 0;

    for (size_t i = 0; i < a->n_members; i++)
        has_directories &= a->members[i]->directory_id.len > 0;
    return a->log_end > 0 && (a->high_watermark > 0 || has_directories);
}

static void founding_on_answer(struct quorum *q, struct call *c,
                               const ProtobufCMessage *message)
{
    const Leat__DescribeQuorumResponse *a =
        ANSWER_AS(Leat__DescribeQuorumResponse, message);
    const uint32_t bit = founding_bit(q, c->peer.to);
    struct founding *f = &q->founding;

    f->asking &= ~bit;
    f->asked |= bit;
    if (a != NULL && founding_shows_cluster(a)) {
        if (f->has_cluster == 0 && a->leader_id < 0 && founding_is_open(q))
            tell(q, LOG_LEVEL_WARN,
                 "this data directory is empty and broker %d holds the cluster's "
                 "metadata, so no new cluster is created; start the other voters, or see "
                 "'leat cluster recover' if most of them have lost their disks",
                 c->peer.to);
        MARK("an empty voter finds a cluster");
        f->has_cluster |= bit;
    } else if (a != NULL) {
        f->has_cluster &= ~bit;
    }
    use_voters(q);
}

void founding_turn(struct quorum *q)
{
    const Leat__DescribeQuorumRequest request = LEAT__DESCRIBE_QUORUM_REQUEST__INIT;
    struct founding *f = &q->founding;

    if (!founding_is_open(q) || q->now.mono_ms < f->ask_ms)
        return;
    f->ask_ms = q->now.mono_ms + q->o.times.election_timeout;
    for (size_t i = 0; i < q->o.bootstrap_count; i++) {
        const struct voter *v = &q->configured[i];
        const uint32_t bit = founding_bit(q, v->node_id) & ~f->asking;

        if (bit == 0)
            continue;
        f->asking |= bit;
        call_start(q, v->node_id, &v->at, RPC_DESCRIBE_QUORUM, &request.base,
                   founding_on_answer);
    }
}
