/* SPDX-License-Identifier: Apache-2.0
 *
 * Pure: what a recovery may lose, and the metadata that it writes. */
#include "broker/core/recovery/recovery_inner.h"

#include "broker/core/metadata/id_set.h"
#include "broker/core/metadata/image_topic.h"
#include "broker/core/quorum/records.h"
#include "proto/base/mark.h"
#include "storage/segment/paths.h"
#include "storage/machine/snapshot.h"
#include "storage/recovery/store_recover.h"

/* The lost metadata may have handed out epochs and ids above the known ones. This gap
 * and RECOVERY_EPOCH_GAP exceed any plausible number of them, and leave room for 2,000
 * recoveries. A broker's epoch is the offset of its registration. */
#define ID_GAP INT64_C(1000000000000)

const struct endpoint *recovery_endpoint(const struct recovery *r)
{
    const struct image_broker *b = image_broker(&r->image, r->dir.node_id);

    return b != NULL ? &b->at : NULL;
}

/* ---- partitions ---- */

/* If this broker is registered with another directory, its replicas were in that one. */
static bool plan_survives(const struct recovery *r, struct recovery_survivors survivors,
                          int32_t node_id)
{
    if (node_id != r->dir.node_id)
        return image_has(survivors.ids, survivors.count, node_id);
    return uuid_equal(image_broker(&r->image, node_id)->directory, r->dir.id);
}

struct plan_replicas {
    int32_t ids[PARTITION_REPLICAS_MAX];
    size_t count;
};

static struct plan_replicas plan_surviving_replicas(const struct recovery *r,
                                                    struct recovery_survivors survivors,
                                                    const struct image_partition *p)
{
    struct plan_replicas left = {0};

    for (size_t i = 0; i < p->replica_count; i++)
        if (plan_survives(r, survivors, p->replicas[i]))
            set_add(left.ids, &left.count, p->replicas[i]);
    return left;
}

/* One of `left` has every committed record. */
static bool plan_is_complete(const struct image_partition *p,
                             const struct plan_replicas *left)
{
    for (size_t i = 0; i < left->count; i++)
        if (image_has(p->in_sync, p->in_sync_count, left->ids[i]) ||
            image_has(p->eligible, p->eligible_count, left->ids[i]))
            return true;
    return false;
}

/* All brokers are fenced, so nobody leads or is in sync. Elections follow at the start.
 */
static void plan_rewrite_partition(struct draft *d, const struct plan_replicas *left,
                                   bool is_internal)
{
    struct image_partition *p = &d->p;
    const bool is_complete = plan_is_complete(p, left);
    struct plan_replicas order = *left;

    draft_clear_leader(d);
    for (size_t i = 0; i < p->in_sync_count; i++)
        set_add(p->eligible, &p->eligible_count, p->in_sync[i]);
    p->in_sync_count = 0;
    if (is_internal && is_complete) {
        /* Fewer replicas lower the minimum in sync, so that groups work at once. The
         * controller adds replicas again as brokers join. */
        set_copy(p->replicas, &p->replica_count, left->ids, left->count);
        set_keep(p->eligible, &p->eligible_count, left->ids, left->count);
        p->adding_count = p->removing_count = 0;
        p->move_rate = 0;
    } else if (is_complete) {
        set_keep(p->eligible, &p->eligible_count, left->ids, left->count);
    } else {
        /* Lost replicas stay eligible in case they return. An unclean election takes the
         * first active replica, which must be a survivor and not an empty replacement. */
        for (size_t i = 0; i < p->replica_count; i++)
            if (!image_has(left->ids, left->count, p->replicas[i]))
                set_add(order.ids, &order.count, p->replicas[i]);
        set_copy(p->replicas, &p->replica_count, order.ids, order.count);
    }
}

/* ---- findings ---- */

static const struct topic *plan_topic_of(const struct recovery *r,
                                         const struct log_id *id, struct uuid *topic_id)
{
    memcpy(topic_id->id, id->topic, sizeof topic_id->id);
    return image_topic_by_id(&r->image, *topic_id);
}

bool recovery_is_unknown_log(const struct recovery *r, const struct log_id *id)
{
    struct uuid topic_id;
    const struct topic *topic = plan_topic_of(r, id, &topic_id);

    if (log_id_is_internal(id))
        return false;
    return topic == NULL || id->partition < 0 ||
           id->partition >= topic->partition_count ||
           !image_has(topic->partitions[id->partition].replicas,
                      topic->partitions[id->partition].replica_count, r->dir.node_id);
}

static void plan_report_partition(
    const struct topic *topic, int32_t number, const struct plan_replicas *left,
    void (*each)(void *ctx, const struct recovery_finding *f), void *ctx)
{
    const struct image_partition *p = &topic->partitions[number];
    struct recovery_finding f = {.topic = topic->name,
                                 .topic_id = topic->id,
                                 .partition = number,
                                 .survivors = left->ids,
                                 .survivor_count = left->count};

    f.risk = left->count == 0 ? RECOVERY_NO_REPLICA : RECOVERY_OUT_OF_SYNC;
    if (!plan_is_complete(p, left))
        each(ctx, &f);
    f.risk = RECOVERY_BELOW_MIN_INSYNC;
    if (left->count > 0 && !topic_is_internal(topic) &&
        (int32_t)left->count < partition_min_in_sync(topic, p))
        each(ctx, &f);
}

void recovery_each_finding(const struct recovery *r, struct recovery_survivors survivors,
                           void (*each)(void *ctx, const struct recovery_finding *f),
                           void *ctx)
{
    const struct topic *topic;

    for (size_t i = 0; (topic = map_next(&r->image.by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++) {
            const struct plan_replicas left =
                plan_surviving_replicas(r, survivors, &topic->partitions[n]);

            plan_report_partition(topic, n, &left, each, ctx);
        }
    for (size_t i = 0; i < r->tail_count; i++) {
        const struct log_tail *tail = &r->tails[i];
        struct recovery_finding f = {.risk = RECOVERY_UNKNOWN_LOG,
                                     .partition = tail->id.partition,
                                     .end = tail->end};

        if (tail->end == 0 || !recovery_is_unknown_log(r, &tail->id))
            continue;
        topic = plan_topic_of(r, &tail->id, &f.topic_id);
        f.topic = topic != NULL ? topic->name : NULL;
        each(ctx, &f);
    }
}

/* ---- the new metadata ---- */

struct plan_snapshot {
    const struct recovery *recovery;
    struct recovery_survivors survivors;
    struct image_emission out;
    bool has_overflowed;
};

static int32_t plan_raise_epoch(struct plan_snapshot *s, int32_t known, int32_t seen)
{
    const int32_t epoch = known > seen ? known : seen;

    s->has_overflowed |= epoch > INT32_MAX - 2 * RECOVERY_EPOCH_GAP;
    return s->has_overflowed ? epoch : epoch + RECOVERY_EPOCH_GAP;
}

static int64_t plan_raise_id(struct plan_snapshot *s, int64_t id)
{
    s->has_overflowed |= id > INT64_MAX - 2 * ID_GAP;
    return s->has_overflowed ? id : id + ID_GAP;
}

static void plan_emit_partition(struct plan_snapshot *s, Leat__Metadata__Record record)
{
    Leat__Metadata__Partition out = *record.partition;
    struct log_id id = {.partition = out.partition};
    struct uuid topic_id;
    struct draft d;

    memcpy(id.topic, out.topic_id.data, sizeof id.topic);
    const struct topic *topic = plan_topic_of(s->recovery, &id, &topic_id);
    const struct log_tail *tail = map_get(&s->recovery->tail_of, log_id_key(&id));

    draft_init(&d, &topic->partitions[id.partition]);
    const struct plan_replicas left =
        plan_surviving_replicas(s->recovery, s->survivors, &d.p);

    plan_rewrite_partition(&d, &left, topic_is_internal(topic));
    out.replicas = d.p.replicas;
    out.n_replicas = d.p.replica_count;
    out.n_in_sync = d.p.in_sync_count;
    out.eligible = d.p.eligible;
    out.n_eligible = d.p.eligible_count;
    out.n_former_directories = 0; /* the lost metadata may have elected a leader */
    out.n_adding = d.p.adding_count;
    out.n_removing = d.p.removing_count;
    out.move_rate = d.p.move_rate;
    out.leader = d.p.leader;
    out.last_leader = d.p.last_leader;
    out.leader_epoch = plan_raise_epoch(s, out.leader_epoch, tail ? tail->epoch : 0);
    out.partition_epoch = plan_raise_epoch(s, out.partition_epoch, 0);
    record.partition = &out;
    image_emit(&s->out, &record);
}

/* Without a complete survivor the groups' topic keeps its lost replicas, which may return
 * with the offsets. Its minimum is unset instead, so that groups work after an election;
 * the controller sets it again when two are in sync. Other values are an operator's. */
static bool plan_drops_setting(const struct plan_snapshot *s,
                               const Leat__Metadata__TopicConfig *c)
{
    struct uuid id;

    memcpy(id.id, c->topic_id.data, sizeof id.id);
    const struct topic *topic = image_topic_by_id(&s->recovery->image, id);

    if (!topic_is_internal(topic) || strcmp(c->key, "min.insync.replicas") != 0 ||
        strcmp(c->value, "2") != 0)
        return false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct plan_replicas left =
            plan_surviving_replicas(s->recovery, s->survivors, &topic->partitions[i]);

        if (!plan_is_complete(&topic->partitions[i], &left))
            return true;
    }
    return false;
}

/* Takes one record of the old metadata's snapshot. */
static void plan_rewrite_record(void *to, struct bytes packed)
{
    struct plan_snapshot *s = to;
    Leat__Metadata__Record *r =
        leat__metadata__record__unpack(NULL, packed.len, packed.data);

    CHECK(r != NULL);
    if (r->kind_case == LEAT__METADATA__RECORD__KIND_BROKER_STATE)
        r->broker_state->state = LEAT__METADATA__BROKER_STATE__STATE__FENCED;
    if (r->kind_case == LEAT__METADATA__RECORD__KIND_PARTITION)
        plan_emit_partition(s, *r);
    else if (r->kind_case != LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG ||
             !plan_drops_setting(s, r->topic_config))
        image_emit(&s->out, r);
    leat__metadata__record__free_unpacked(r, NULL);
}

static void plan_add_record(void *to, struct bytes record)
{
    snapshot_add(to, record);
}

/* The new term begins where the old log ended. A broker with committed records beyond
 * that reports a conflict; any other fetches the snapshot. */
static void plan_emit_term(struct plan_snapshot *s, int32_t epoch)
{
    Leat__Metadata__Record record = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__LeaderChange change = LEAT__METADATA__LEADER_CHANGE__INIT;
    struct prng random;

    prng_init(&random, s->recovery->dir.seed);
    change.leader_id = s->recovery->dir.node_id;
    change.epoch = epoch;
    change.token = 1 + prng_below(&random, UINT64_MAX);
    change.next_offset = s->recovery->position.end + 1;
    record.kind_case = LEAT__METADATA__RECORD__KIND_LEADER_CHANGE;
    record.leader_change = &change;
    image_emit(&s->out, &record);
}

/* These records follow the old ones of their kinds, and so replace them. */
static void plan_emit_voters_and_ids(struct plan_snapshot *s)
{
    const struct recovery *r = s->recovery;
    const struct voter self = {r->dir.node_id, r->dir.id, *recovery_endpoint(r)};
    Leat__Metadata__Record record = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__ProducerIds ids = LEAT__METADATA__PRODUCER_IDS__INIT;
    struct writer packed = writer_growing();

    voters_pack(&packed, &self, 1);
    CHECK(!writer_status(&packed));
    if (!PLANT(34))
        s->out.emit(s->out.to, (struct bytes){packed.data, packed.len});
    writer_release(&packed);
    ids.next = plan_raise_id(s, r->image.next_producer_id);
    record.kind_case = LEAT__METADATA__RECORD__KIND_PRODUCER_IDS;
    record.producer_ids = &ids;
    image_emit(&s->out, &record);
}

enum status recovery_make_snapshot(const struct recovery *r,
                                   struct recovery_survivors survivors,
                                   struct writer *out)
{
    struct plan_snapshot s = {.recovery = r,
                              .survivors = survivors,
                              .out = {writer_growing(), plan_add_record, out}};
    const int32_t epoch = plan_raise_epoch(&s, r->position.epoch, r->voted_epoch);

    *out = writer_growing();
    snapshot_begin(out, plan_raise_id(&s, r->position.end), epoch);
    image_snapshot(&r->image, plan_rewrite_record, &s);
    plan_emit_term(&s, epoch);
    plan_emit_voters_and_ids(&s);
    snapshot_finish(out);
    writer_release(&s.out.packed);
    return s.has_overflowed ? STATUS_TOO_MANY : writer_status(out);
}
