/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/housekeeping.h"

#include "broker/core/metadata/image_deletion.h"
#include "broker/core/node/health.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/group/lag_monitor.h"
#include "broker/core/group/state/unrest.h"
#include "broker/core/records/leader.h"
#include "broker/core/records/replica_start.h"
#include "broker/core/node/inner.h"
#include "broker/core/node/security_checks.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "broker/core/node/transactions.h"

#include <inttypes.h>
#include <stdio.h>

enum { EVERY_MS = 1000, TOLD_MS = 3600 * 1000, FILLING_MARGIN_GIB = 20 };

/* Warns when less than a tenth of the disk, and at most FILLING_MARGIN_GIB, is left above
 * disk.reserve. The warning ends a tenth of that margin higher. */
static void housekeeping_check_free_space(struct node *n, const struct store_stats *s)
{
    const uint64_t reserve = (uint64_t)config_number(n->o.config, CONFIG_DISK_RESERVE);
    const uint64_t most = (uint64_t)FILLING_MARGIN_GIB << 30;
    uint64_t margin = s->disk_bytes / 10 < most ? s->disk_bytes / 10 : most;

    if (inner(n)->is_disk_filling)
        margin += margin / 10;
    inner(n)->is_disk_filling =
        s->free_bytes >= reserve && s->free_bytes - reserve < margin;
    if (inner(n)->is_disk_filling)
        problem_begin(n, PROBLEM_DISK_FILLING, "",
                      "%" PRIu64 " of %" PRIu64 " MiB are free; produce requests are "
                      "refused below %" PRIu64 " MiB",
                      s->free_bytes >> 20, s->disk_bytes >> 20, reserve >> 20);
    else
        problem_end(n, PROBLEM_DISK_FILLING, "");
}

static void housekeeping_publish_writes(struct histogram *h,
                                        const struct journal_stats *s)
{
    for (unsigned i = 0; i < LATENCY_BUCKETS; i++)
        atomic_store_explicit(&h->buckets[i], s->write_buckets[i], memory_order_relaxed);
    atomic_store_explicit(&h->sum_us, s->write_us, memory_order_relaxed);
}

static void housekeeping_report_memory(struct node *n, const struct store_stats *s)
{
    struct memory_account *b = n->o.memory;

    memory_charge(b, MEMORY_PARTITIONS, &n->charged[MEMORY_PARTITIONS],
                  s->segment_memory_bytes);
    memory_charge(b, MEMORY_PRODUCERS, &n->charged[MEMORY_PRODUCERS], s->producer_bytes);
    memory_charge(b, MEMORY_COMPACTION, &n->charged[MEMORY_COMPACTION], s->key_map_bytes);
}

static void look_at_store(struct node *n)
{
    struct metrics *m = n->o.metrics;
    struct store_stats s;

    store_stats(n->store, &s);
    metric_set(m, METRIC_LOG_BYTES, s.log_bytes);
    metric_set(m, METRIC_SEGMENTS, s.segments);
    metric_set(m, METRIC_SEGMENTS_DELETED, s.segments_deleted);
    metric_set(m, METRIC_JOURNAL_GROUPS, s.journal.groups);
    metric_set(m, METRIC_JOURNAL_FRAMES, s.journal.frames);
    metric_set(m, METRIC_JOURNAL_BYTES, s.journal.bytes_written);
    metric_set(m, METRIC_JOURNAL_WRITES, s.journal.writes);
    metric_set(m, METRIC_JOURNAL_WRITE_US, s.journal.write_us);
    housekeeping_publish_writes(&m->histograms[HISTOGRAM_JOURNAL_WRITE], &s.journal);
    metric_set(m, METRIC_SEGMENT_BYTES, s.segment_bytes_written);
    metric_set(m, METRIC_COMPACTIONS, s.compactions);
    metric_set(m, METRIC_COMPACTION_READ, s.compaction_bytes_read);
    metric_set(m, METRIC_COMPACTION_FREED, s.compaction_bytes_freed);
    metric_set(m, METRIC_COLD_READS, s.cold_reads);
    metric_set(m, METRIC_HOT_READS, s.hot_reads);
    metric_set(m, METRIC_SCRUBBED, s.scrubbed_bytes);
    metric_set(m, METRIC_SCRUB_AGE, (uint64_t)(n->now.mono_ms - s.scrub_pass_ms) / 1000);
    /* Facts of the whole process are told by one shard, for the reader adds them up. */
    if (n->o.shard == 0) {
        metric_set(m, METRIC_DISK_SIZE, s.disk_bytes);
        metric_set(m, METRIC_DISK_FREE, s.free_bytes);
        metric_set(m, METRIC_TOPICS, image_topic_count(n->image));
        metric_set(m, METRIC_PARTITIONS, (uint64_t)n->image->partition_count);
        housekeeping_check_free_space(n, &s);
    }
    node_watch_disk(n, &s);
    housekeeping_report_memory(n, &s);
}

/* How long the leader keeps tombstones for a replica that has stopped fetching. */
static int64_t housekeeping_away_ms(const struct node *n, const struct topic *topic)
{
    const int64_t lag_ms = config_number(n->o.config, CONFIG_REPLICA_LAG_MAX);
    const int64_t kept_ms = image_topic_value(n->image, n->o.config, n->o.node_id, topic,
                                              TOPIC_KEY_DELETE_RETENTION_MS);

    return kept_ms > lag_ms ? kept_ms : lag_ms;
}

static void look_at_topic(struct node *n, const struct topic *topic,
                          struct replica_look *l)
{
    const int64_t away_ms = housekeeping_away_ms(n, topic);

    for (int32_t k = 0; k < topic->partition_count; k++) {
        const struct image_partition *ip = &topic->partitions[k];
        struct partition *p = ip->local;

        if (p == NULL)
            continue;
        replica_start_advance(n, p);
        if (p->log != NULL)
            node_report_replica_problems(n, topic, p);
        if (p->role == ROLE_LEADER)
            log_set_horizon(
                p->log, horizon_merge(log_own_horizon(p->log),
                                      leader_horizon(p->leader, ip, away_ms, n->now)));
        if (p->role == ROLE_LEADER && inner(n)->probes_transactions)
            transaction_watch_partition(n, p);
        l->leaders += p->role == ROLE_LEADER;
        l->under += p->role == ROLE_LEADER &&
                    ip->in_sync_count < ip->replica_count - ip->adding_count;
        if (p->role == ROLE_FOLLOWER && p->told_watermark > log_end(p->log))
            l->lag += (uint64_t)(p->told_watermark - log_end(p->log));
    }
}

/* What this shard's replicas are like, and what leaders know of the others. */
static bool look_on(struct node *n, struct work *w, int64_t *bytes)
{
    enum { COST = 256 }; /* of a partition, in bytes that could be unfolded meanwhile */
    struct replica_look *l = container_of(w, struct replica_look, work);
    const struct topic *topic;

    while (!n->stopping && (topic = map_next(&n->image->by_name, &l->at)) != NULL) {
        look_at_topic(n, topic, l);
        *bytes -= COST * (int64_t)topic->partition_count;
        if (*bytes <= 0)
            return true;
    }
    metric_set(n->o.metrics, METRIC_LEADERS, l->leaders);
    metric_set(n->o.metrics, METRIC_LEADERS_UNDER_REPLICATED, l->under);
    metric_set(n->o.metrics, METRIC_REPLICA_LAG, l->lag);
    l->is_on = false;
    return false;
}

static void look_at_replicas(struct node *n)
{
    if (inner(n)->replica_look.is_on)
        return;
    inner(n)->replica_look =
        (struct replica_look){.work = {.run = look_on}, .is_on = true};
    inner(n)->probes_transactions = inner(n)->transaction_probes == 0;
    work_start(n, &inner(n)->replica_look.work);
}

/* The setting is for the broker, and each shard has a part of its logs. */
static int64_t scrub_rate(const struct node *n)
{
    int64_t rate = config_number(n->o.config, CONFIG_SCRUB_RATE);

    return rate > 0 && rate < n->o.shards ? 1 : rate / n->o.shards;
}

/* It is over when the broker starts, but worth a look at the disk. */
static void tell_recovery(struct node *n)
{
    if (!n->o.checkpoint_damaged)
        return;
    if (inner(n)->recovered_ms == 0) {
        inner(n)->recovered_ms = n->now.mono_ms + 1;
        problem_begin(
            n, PROBLEM_CHECKPOINT_DAMAGED, "", "%s",
            n->o.checkpoint_lost
                ? "the second copy was damaged too: the log files were read instead"
                : "the second copy was used");
    } else if (n->now.mono_ms - inner(n)->recovered_ms >= TOLD_MS) {
        problem_end(n, PROBLEM_CHECKPOINT_DAMAGED, "");
    }
}

static void housekeeping_report_lag(struct node *n, const char *group, const char *detail)
{
    char place[PROBLEM_PLACE];

    snprintf(place, sizeof place, "group %s", group);
    if (detail == NULL)
        problem_end(n, PROBLEM_GROUP_LAGGING, place);
    else
        problem_begin(n, PROBLEM_GROUP_LAGGING, place, "%s", detail);
}

/* Right after an upgrade, a broker does not know the defaults of the others. */
static enum settings_state housekeeping_settings_state(const struct node *n)
{
    if (!lease_may_delete(n))
        return SETTINGS_STALE;
    if (n->image->level >= LEVEL_OF_DELETION_SETTINGS)
        for (size_t i = 0; i < n->image->broker_count; i++)
            if (!n->image->brokers[i].has_settings)
                return SETTINGS_PARTIAL;
    return SETTINGS_CURRENT;
}

static void housekeeping_report_mqtt(struct node *n, enum problem_kind kind,
                                     const char *topic, bool is_over)
{
    if (is_over)
        problem_end(n, kind, topic);
    else
        problem_begin(n, kind, topic, NULL);
}

static void fire(struct node *n, struct timer *t)
{
    store_scrub(n->store, scrub_rate(n));
    store_set_clock(n->store, node_clock_is_suspect(n), &n->clock.steps);
    store_set_settings_state(n->store, housekeeping_settings_state(n));
    inner(n)->pressure.was_full = store_admit(n->store) == STATUS_DISK_FULL;
    store_tick(n->store, n->now);
    if (inner(n)->offline > 0)
        node_retry_partitions(n);
    node_damage_tick(n);
    if (n->quorum != NULL) {
        node_look_behind(n);
        tell_recovery(n);
        node_report_deletion_settings(n);
        security_checks_tick(n);
        health_tick(inner(n)->health);
    }
    for (size_t i = 0; i < NODE_COORDINATORS; i++)
        if (n->coordinators[i] != NULL) {
            if (inner(n)->lag_monitors[i] == NULL)
                inner(n)->lag_monitors[i] =
                    lag_monitor_new(n, n->coordinators[i], housekeeping_report_lag);
            coordinator_housekeep(n->coordinators[i]);
            transaction_watch_coordinator(n, (int32_t)i);
            lag_monitor_tick(inner(n)->lag_monitors[i]);
        }
    mqtt_report_problems(n, housekeeping_report_mqtt);
    look_at_store(n);
    look_at_replicas(n);
    timer_set(n, t, n->now.mono_ms + EVERY_MS);
}

void housekeeping_start(struct node *n)
{
    if (n->quorum != NULL) {
        inner(n)->log_may_enforce_acls = security_checks_log_may_enforce(n);
        inner(n)->health = health_new(n);
    }
    inner(n)->housekeeping.fire = fire;
    fire(n, &inner(n)->housekeeping);
}

void housekeeping_release(struct node *n)
{
    housekeeping_report_memory(n, &(struct store_stats){0});
    if (inner(n)->health != NULL)
        health_free(inner(n)->health);
    for (size_t i = 0; i < NODE_COORDINATORS; i++)
        if (inner(n)->lag_monitors[i] != NULL)
            lag_monitor_free(inner(n)->lag_monitors[i]);
}
