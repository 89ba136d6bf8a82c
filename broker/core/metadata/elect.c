/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/elect.h"

#include "broker/core/metadata/election_invariant.h"
#include "broker/core/metadata/id_set.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/rpc/optional_id.h"

/* ---- drafts --------------------------------------------------------------------------
 */

int32_t partition_min_in_sync(const struct topic *topic, const struct image_partition *p)
{
    const struct topic_config *c = &topic->config;
    int64_t wanted = 1;
    int64_t most = (int64_t)(p->replica_count - p->adding_count);

    if (c->set >> TOPIC_KEY_MIN_INSYNC_REPLICAS & 1)
        wanted = c->value[TOPIC_KEY_MIN_INSYNC_REPLICAS];
    return (int32_t)(wanted < most ? wanted : most);
}

void draft_init(struct draft *d, const struct image_partition *now)
{
    *d = (struct draft){.p = *now};
    d->p.local = NULL;
    d->p.replicas = d->numbers[0];
    d->p.in_sync = d->numbers[1];
    d->p.eligible = d->numbers[2];
    d->p.adding = d->numbers[3];
    d->p.removing = d->numbers[4];
    set_copy(d->p.replicas, &d->p.replica_count, now->replicas, now->replica_count);
    set_copy(d->p.in_sync, &d->p.in_sync_count, now->in_sync, now->in_sync_count);
    set_copy(d->p.eligible, &d->p.eligible_count, now->eligible, now->eligible_count);
    set_copy(d->p.adding, &d->p.adding_count, now->adding, now->adding_count);
    set_copy(d->p.removing, &d->p.removing_count, now->removing, now->removing_count);
    CHECK(now->former_directory_count <= PARTITION_REPLICAS_MAX);
    d->p.former_directories = d->directories;
    for (size_t i = 0; i < now->former_directory_count; i++)
        d->directories[i] = now->former_directories[i];
}

static bool is_active(const struct elect_rules *r, int32_t id)
{
    return id != r->gone && !image_has(r->faulty, r->faulty_count, id) &&
           (id == r->come || image_is_active(r->image, id));
}

/* The in-sync replicas become these. Below the minimum nothing is committed, so those who
 * leave then still hold everything that was; with enough in sync, commits go on without
 * them (KIP-966). */
static void set_in_sync(struct draft *d, const int32_t *in_sync, size_t count,
                        const struct elect_rules *r)
{
    struct image_partition *p = &d->p;

    for (size_t i = 0; i < p->in_sync_count; i++)
        set_add(p->eligible, &p->eligible_count, p->in_sync[i]);
    set_copy(p->in_sync, &p->in_sync_count, in_sync, count);
    for (size_t i = 0; i < p->in_sync_count; i++)
        set_remove(p->eligible, &p->eligible_count, p->in_sync[i]);
    if ((int32_t)p->in_sync_count >= r->min_in_sync)
        p->eligible_count = 0;
}

void draft_clear_leader(struct draft *d)
{
    if (d->p.leader >= 0)
        d->p.last_leader = optional_id_encode(d->p.leader);
    d->p.leader = -1;
}

static void lead(struct draft *d, int32_t id)
{
    CHECK(image_has(d->p.in_sync, d->p.in_sync_count, id));
    d->p.leader = id;
    d->p.last_leader = d->p.conflict_holder = 0;
}

void draft_leave(struct draft *d, int32_t node_id, bool lost, const struct elect_rules *r)
{
    struct image_partition *p = &d->p;
    int32_t left[PARTITION_REPLICAS_MAX];
    size_t count;

    if (image_has(p->in_sync, p->in_sync_count, node_id)) {
        set_copy(left, &count, p->in_sync, p->in_sync_count);
        set_remove(left, &count, node_id);
        if (count > 0 && set_covers(r->overdue, r->overdue_count, left, count)) {
            MARK("all replicas stay eligible because the others are overdue");
            count = 0;
            draft_clear_leader(d);
        }
        set_in_sync(d, left, count, r);
    }
    if (lost)
        MARK("replica lost with its disk");
    if (lost)
        set_remove(p->eligible, &p->eligible_count, node_id);
    if (p->leader == node_id)
        draft_clear_leader(d);
}

static bool is_counted_on(const struct image_partition *p, int32_t node_id)
{
    return image_has(p->in_sync, p->in_sync_count, node_id) ||
           image_has(p->eligible, p->eligible_count, node_id);
}

static void draft_forget_directory(struct draft *d, size_t index)
{
    CHECK(index < d->p.former_directory_count);
    d->directories[index] = d->directories[--d->p.former_directory_count];
}

void draft_remember_directory(struct draft *d, const struct image_broker *b)
{
    CHECK(!is_counted_on(&d->p, b->node_id));
    CHECK(d->p.former_directory_count < PARTITION_REPLICAS_MAX);
    d->directories[d->p.former_directory_count++] =
        (struct former_directory){b->node_id, b->directory, b->served_epoch};
}

const struct former_directory *partition_former_directory(const struct image_partition *p,
                                                          int32_t node_id,
                                                          struct uuid directory)
{
    for (size_t i = 0; i < p->former_directory_count; i++)
        if (p->former_directories[i].node_id == node_id &&
            uuid_equal(p->former_directories[i].directory, directory))
            return &p->former_directories[i];
    return NULL;
}

void draft_restore_directory(struct draft *d, int32_t node_id, bool is_stale)
{
    struct image_partition *p = &d->p;
    size_t index = 0;

    CHECK(p->leader < 0 && image_has(p->replicas, p->replica_count, node_id));
    CHECK(!is_counted_on(p, node_id));
    while (index < p->former_directory_count && d->directories[index].node_id != node_id)
        index++;
    /* An older copy is forgotten too: its next start would not be recognised as old. */
    draft_forget_directory(d, index);
    if (!is_stale)
        set_add(p->eligible, &p->eligible_count, node_id);
}

/* A leader may commit records that these directories lack. */
static void draft_prune_directories(struct draft *d)
{
    const struct image_partition *p = &d->p;

    for (size_t i = p->former_directory_count; i-- > 0;) {
        const int32_t id = d->directories[i].node_id;

        if (p->leader >= 0 || is_counted_on(p, id) ||
            !image_has(p->replicas, p->replica_count, id))
            draft_forget_directory(d, i);
    }
}

static bool others_hold_all(const struct image_partition *p, int32_t node_id)
{
    size_t holders = p->in_sync_count + p->eligible_count;

    return holders > (size_t)is_counted_on(p, node_id);
}

void draft_fail(struct draft *d, int32_t node_id, bool damaged,
                const struct elect_rules *r)
{
    bool was_counted_on = is_counted_on(&d->p, node_id);

    MARK("replica with a log that does not open");
    draft_leave(d, node_id, damaged && others_hold_all(&d->p, node_id), r);
    d->new_epoch |= damaged && was_counted_on && !is_counted_on(&d->p, node_id);
}

void draft_conflict(struct draft *d, int32_t holder)
{
    struct image_partition *p = &d->p;

    CHECK(p->leader >= 0 && p->leader != holder);
    MARK("a leader lacks committed records");
    set_keep(p->in_sync, &p->in_sync_count, &holder, 1);
    p->conflict_holder = optional_id_encode(holder);
    draft_clear_leader(d);
}

void draft_all_eligible(struct draft *d)
{
    CHECK(d->p.leader < 0 && d->p.in_sync_count == 0);
    set_copy(d->p.eligible, &d->p.eligible_count, d->p.replicas, d->p.replica_count);
}

void draft_in_sync(struct draft *d, const int32_t *in_sync, size_t count,
                   const struct elect_rules *r)
{
    CHECK(set_covers(d->p.replicas, d->p.replica_count, in_sync, count));
    set_in_sync(d, in_sync, count, r);
}

/* The first, in replica order, that is in `set` and active; -1 if none is. */
static int32_t first_active(const struct draft *d, const int32_t *set, size_t count,
                            const struct elect_rules *r)
{
    for (size_t i = 0; i < d->p.replica_count; i++)
        if (image_has(set, count, d->p.replicas[i]) && is_active(r, d->p.replicas[i]))
            return d->p.replicas[i];
    return -1;
}

static int32_t rules_unreachable_for(const struct elect_rules *r, int32_t id)
{
    for (size_t i = 0; i < r->unreachable_count; i++)
        if (r->unreachable[i].node_id == id)
            return r->unreachable[i].reporters;
    return 0;
}

static bool rules_is_better_leader(const struct elect_rules *r, int32_t id, int32_t than)
{
    const int reach = rules_unreachable_for(r, than) - rules_unreachable_for(r, id);
    const int room =
        image_has(r->full, r->full_count, than) - image_has(r->full, r->full_count, id);

    return reach >= 0 && room >= 0 && reach + room > 0;
}

/* The best active in-sync replica, the first of equal ones; `best` (or -1) if none is
 * better. */
static int32_t draft_best_in_sync(const struct draft *d, int32_t best,
                                  const struct elect_rules *r)
{
    for (size_t i = 0; i < d->p.replica_count; i++) {
        const int32_t id = d->p.replicas[i];

        if (image_has(d->p.in_sync, d->p.in_sync_count, id) && is_active(r, id) &&
            (best < 0 || rules_is_better_leader(r, id, best)))
            best = id;
    }
    return best;
}

static const struct replica_tail *rules_find_tail(const struct elect_rules *r, int32_t id)
{
    for (size_t i = 0; i < r->tail_count; i++)
        if (r->tails[i].node_id == id)
            return &r->tails[i];
    return NULL;
}

/* Records of one epoch are a prefix of what that epoch's leader had. */
static bool tail_continues(const struct replica_tail *longer,
                           const struct replica_tail *shorter)
{
    return longer->end > shorter->end &&
           (shorter->end == 0 || longer->last_epoch == shorter->last_epoch ||
            (shorter->last_epoch >= 0 && longer->previous_epoch == shorter->last_epoch &&
             longer->previous_end >= shorter->end));
}

/* A log without an epoch may be from before an unclean election, but not this one. */
static bool epoch_follows_unclean(int32_t epoch, const struct image_partition *p)
{
    return p->unclean_epoch > 0 && epoch >= p->unclean_epoch;
}

static bool tail_was_in_sync(const struct replica_tail *tail,
                             const struct image_partition *p, const struct elect_rules *r)
{
    return tail->node_id == r->recently_in_sync ||
           image_has(p->eligible, p->eligible_count, tail->node_id);
}

static bool tail_is_current(const struct replica_tail *tail,
                            const struct image_partition *p)
{
    return p->unclean_epoch == 0 || epoch_follows_unclean(tail->last_epoch, p);
}

/* What `longer` has beyond `shorter` was given up by the last unclean election: it has
 * not followed a leader since, and nothing shows that `shorter` has lost records. */
static bool tail_was_given_up(const struct replica_tail *longer,
                              const struct replica_tail *shorter,
                              const struct image_partition *p,
                              const struct elect_rules *r)
{
    return !tail_is_current(longer, p) && !tail_was_in_sync(longer, p, r) &&
           !shorter->is_stale && shorter->end >= p->unclean_end;
}

/* `old` lacks committed records, and no unclean election has given them up. */
static bool tail_proves_old(const struct replica_tail *proof,
                            const struct replica_tail *old,
                            const struct image_partition *p, const struct elect_rules *r)
{
    const bool is_current = tail_is_current(proof, p);

    if (old->end < p->start && old->last_epoch <= p->start_epoch &&
        proof->end >= p->start)
        return true;
    /* A log that a trim or retention has emptied has no epoch to compare. */
    if (old->last_epoch < 0)
        return proof->end > old->end && proof->committed >= old->end && is_current;
    if (proof->last_epoch < 0)
        return proof->committed > old->end && tail_was_in_sync(proof, p, r) &&
               !epoch_follows_unclean(old->last_epoch, p);
    return proof->committed > old->end && proof->last_epoch > old->last_epoch &&
           is_current;
}

static bool tail_replaces(const struct replica_tail *tail,
                          const struct replica_tail *best,
                          const struct image_partition *p, const struct elect_rules *r)
{
    return (tail_continues(tail, best) && !tail_was_given_up(tail, best, p, r)) ||
           tail_proves_old(tail, best, p, r);
}

static bool rules_await_tail(const struct elect_rules *r, int32_t id)
{
    return image_has(r->unreported, r->unreported_count, id) ||
           (is_active(r, id) && image_has(r->unheard, r->unheard_count, id));
}

/* `id` is eligible, but may be an old copy. A log that continues its log has everything
 * that it has, so that replica can lead even if it is not eligible. `*wait`: a replica
 * that is up has not been compared yet, or the best is known to be an old copy and
 * another may come back. */
static int32_t draft_choose_continuation(const struct draft *d,
                                         const struct elect_rules *r, int32_t id,
                                         bool *wait)
{
    const struct replica_tail *best = rules_find_tail(r, id);
    bool has_absent = false;

    for (size_t i = 0; i < d->p.replica_count; i++) {
        const int32_t other = d->p.replicas[i];
        const struct replica_tail *tail = rules_find_tail(r, other);

        if (other == r->gone || image_has(r->faulty, r->faulty_count, other))
            continue;
        *wait |= rules_await_tail(r, other);
        has_absent |= !is_active(r, other);
        if (best == NULL || tail == NULL || !tail_replaces(tail, best, &d->p, r))
            continue;
        *wait |= !is_active(r, other);
        if (is_active(r, other))
            best = tail;
    }
    *wait |= has_absent && best != NULL && best->is_stale;
    *wait &= r->patient;
    if (best == NULL || best->node_id == id)
        return id;
    MARK("a longer log leads instead of an old copy");
    return best->node_id;
}

/* A log whose records were all trimmed has no epoch. */
static bool tail_goes_further(const struct replica_tail *a, const struct replica_tail *b)
{
    if (a->last_epoch < 0 || b->last_epoch < 0 || a->last_epoch == b->last_epoch)
        return a->end > b->end;
    return a->last_epoch > b->last_epoch;
}

/* The active replica whose log goes furthest; after a conflict, furthest in the holder's
 * history. -1 if none is active, while one of several has yet to report, or while the
 * only one may be down. */
static int32_t draft_choose_unclean(struct draft *d, const struct elect_rules *r)
{
    const struct image_partition *p = &d->p;
    const int32_t named = optional_id_decode(p->conflict_holder);
    const int32_t holder = first_active(d, &named, 1, r);
    int32_t id = holder >= 0 ? holder : first_active(d, p->replicas, p->replica_count, r);
    const struct replica_tail *best = rules_find_tail(r, id);
    bool lacks_report = false;
    size_t active = 0;

    for (size_t i = 0; i < p->replica_count; i++) {
        const struct replica_tail *tail = rules_find_tail(r, p->replicas[i]);
        bool is_better;

        if (!is_active(r, p->replicas[i]))
            continue;
        active++;
        lacks_report |= rules_await_tail(r, p->replicas[i]);
        if (tail == NULL)
            continue;
        if (best == NULL) /* an older release, or too many partitions to report */
            is_better = holder < 0 && tail->end > 0;
        else
            is_better =
                holder < 0 ? tail_goes_further(tail, best) : tail_continues(tail, best);
        if (is_better) {
            best = tail;
            id = tail->node_id;
        }
    }
    d->awaits_tails =
        lacks_report && (active > 1 || image_has(r->overdue, r->overdue_count, id));
    return d->awaits_tails ? -1 : id;
}

static const struct doubt *doubt_about(const struct elect_rules *r, int32_t id)
{
    for (size_t i = 0; i < r->doubt_count; i++)
        if (r->doubts[i].node_id == id)
            return &r->doubts[i];
    return NULL;
}

static bool goes_further(const struct doubt *a, const struct doubt *b,
                         const struct image_partition *p)
{
    const bool has_epochs = a->last_epoch >= 0 && b->last_epoch >= 0;

    if (a->last_epoch != b->last_epoch &&
        (has_epochs || epoch_follows_unclean(a->last_epoch, p) ||
         epoch_follows_unclean(b->last_epoch, p)))
        return a->last_epoch > b->last_epoch;
    return a->end != b->end ? a->end > b->end : a->is_restart && !b->is_restart;
}

/* Somebody who has everything, perhaps, may still come back, or its log may still open.
 * One whose log is damaged is not eligible beside others (draft_fail). */
static bool is_awaited(const struct draft *d, const struct elect_rules *r)
{
    const struct image_partition *p = &d->p;

    for (size_t i = 0; i < p->replica_count; i++) {
        int32_t id = p->replicas[i];

        if ((image_has(p->in_sync, p->in_sync_count, id) ||
             image_has(p->eligible, p->eligible_count, id)) &&
            !is_active(r, id))
            return true;
    }
    return false;
}

/* More than min_in_sync are eligible only if they failed together (draft_leave). A single
 * one that has restarted may be an old copy. */
static bool draft_needs_two_logs(const struct draft *d, const struct elect_rules *r)
{
    return (int32_t)d->p.eligible_count > r->min_in_sync && is_awaited(d, r);
}

/* It was restarted, and lacks records that another replica knows to be committed. */
static bool doubt_is_old_copy(const struct doubt *doubt, const struct elect_rules *r)
{
    for (size_t i = 0; doubt->is_restart && i < r->tail_count; i++)
        if (r->tails[i].committed > doubt->end)
            return true;
    return false;
}

/* The first eligible one without a doubt. Else the one whose log goes furthest: a single
 * disk that lost its newest write does not overwrite what the others have. `*wait`: there
 * is somebody, but better ones may come, or a new controller has yet to hear who is in
 * doubt. */
static int32_t choose_eligible(const struct draft *d, const struct elect_rules *r,
                               bool *wait)
{
    const struct image_partition *p = &d->p;
    const struct replica_tail *recent;
    const struct doubt *best = NULL;
    bool unheard = false, has_restart = false, has_old_copy = false;
    size_t compared = 0;
    int32_t id;

    for (size_t i = 0; i < p->replica_count; i++) {
        const struct doubt *doubt = doubt_about(r, p->replicas[i]);

        if (!image_has(p->eligible, p->eligible_count, p->replicas[i]) ||
            !is_active(r, p->replicas[i]))
            continue;
        if (image_has(r->unheard, r->unheard_count, p->replicas[i]) && !PLANT(23)) {
            unheard = true;
            continue;
        }
        if (doubt == NULL || PLANT(23) || (doubt->is_restart && PLANT(30)))
            return p->replicas[i];
        compared++;
        has_restart |= doubt->is_restart;
        has_old_copy |= doubt_is_old_copy(doubt, r);
        if (best == NULL || goes_further(doubt, best, p))
            best = doubt;
    }
    recent = rules_find_tail(r, r->recently_in_sync);
    if (best != NULL && recent != NULL && (recent->end > 0 || best->end == 0))
        compared++;
    /* Two logs reveal one old copy, unless both were torn. If they do, its vote may have
     * removed the metadata by which only the absent replica is complete. */
    *wait = unheard || (best != NULL && r->patient && is_awaited(d, r) &&
                        (compared < 2 || !has_restart || has_old_copy));
    id =
        best == NULL || (compared < 2 && draft_needs_two_logs(d, r)) ? -1 : best->node_id;
    if (id >= 0 && !*wait && !PLANT(30))
        id = draft_choose_continuation(d, r, id, wait);
    if (unheard)
        MARK("nobody leads until all were heard who could");
    if (!unheard && *wait)
        MARK("nobody leads until a doubt is settled");
    if (!*wait && id >= 0)
        MARK("the best of the doubtful leads");
    return *wait ? -1 : id;
}

/* `id` is about to lead, and serves what it knows to be committed at once. A replica that
 * lacks some of that is not eligible any more. */
static void draft_drop_incomplete(struct draft *d, int32_t id,
                                  const struct elect_rules *r)
{
    const struct replica_tail *leader = rules_find_tail(r, id);

    for (size_t i = 0; leader != NULL && i < r->tail_count; i++) {
        const struct replica_tail *tail = &r->tails[i];

        if (tail->end < leader->committed && tail_replaces(leader, tail, &d->p, r))
            set_remove(d->p.eligible, &d->p.eligible_count, tail->node_id);
    }
}

/* The log of `id` is the partition's history from now on. */
static void draft_accept_loss(struct draft *d, int32_t id, const struct elect_rules *r)
{
    const struct replica_tail *tail = rules_find_tail(r, id);

    CHECK(r->unclean);
    MARK("elected uncleanly");
    set_in_sync(d, &id, 1, r);
    d->p.eligible_count = 0;
    d->p.recovering = true;
    d->p.unclean_end =
        tail != NULL && r->image->level >= LEVEL_OF_UNCLEAN_END ? tail->end : 0;
}

void draft_elect(struct draft *d, const struct elect_rules *r)
{
    struct image_partition *p = &d->p;
    bool wait = false;
    int32_t id;

    if (p->leader >= 0 && image_has(p->in_sync, p->in_sync_count, p->leader) &&
        is_active(r, p->leader))
        return;
    id = draft_best_in_sync(d, -1, r);
    if (id < 0) {
        id = choose_eligible(d, r, &wait);
        if (id >= 0) {
            MARK("elected one that was not in sync but eligible");
            draft_drop_incomplete(d, id, r);
            set_in_sync(d, &id, 1, r);
        }
    }
    if (id < 0 && r->unclean && !wait) {
        id = draft_choose_unclean(d, r);
        if (id >= 0)
            draft_accept_loss(d, id, r);
    }
    if (id < 0)
        MARK("partition without a leader");
    if (id >= 0)
        lead(d, id);
    else
        draft_clear_leader(d);
}

bool draft_hand_over(struct draft *d, const struct elect_rules *r)
{
    const int32_t id = draft_best_in_sync(d, d->p.leader, r);

    if (id == d->p.leader)
        return false;
    MARK("a full or unreachable leader hands over");
    lead(d, id);
    return true;
}

bool draft_prefer(struct draft *d, const struct elect_rules *r)
{
    int32_t preferred = d->p.replicas[0];

    if (d->p.leader == preferred || !is_active(r, preferred) ||
        image_has(r->full, r->full_count, preferred) ||
        rules_unreachable_for(r, preferred) > 0 ||
        !image_has(d->p.in_sync, d->p.in_sync_count, preferred))
        return false;
    MARK("preferred leader is back");
    lead(d, preferred);
    return true;
}

/* ---- epochs --------------------------------------------------------------------------
 */

static bool is_same(const struct image_partition *a, const struct image_partition *b)
{
    return a->leader == b->leader && a->recovering == b->recovering &&
           a->move_rate == b->move_rate &&
           a->former_directory_count == b->former_directory_count &&
           set_equal(a->replicas, a->replica_count, b->replicas, b->replica_count) &&
           set_equal(a->in_sync, a->in_sync_count, b->in_sync, b->in_sync_count) &&
           set_equal(a->eligible, a->eligible_count, b->eligible, b->eligible_count) &&
           set_equal(a->adding, a->adding_count, b->adding, b->adding_count) &&
           set_equal(a->removing, a->removing_count, b->removing, b->removing_count);
}

bool draft_finish(struct draft *d, const struct image_partition *before)
{
    struct image_partition *p = &d->p;

    if (p->adding_count == 0)
        p->move_rate = 0; /* it was the move's */
    draft_prune_directories(d);
    if (is_same(p, before) && !d->new_epoch && !d->touched)
        return false;
    p->partition_epoch = before->partition_epoch + 1;
    if (p->leader != before->leader || d->new_epoch ||
        !set_covers(p->replicas, p->replica_count, before->replicas,
                    before->replica_count))
        p->leader_epoch = before->leader_epoch + 1;
    CHECK_INVARIANT(election_invariant, before, p);
    return true;
}
