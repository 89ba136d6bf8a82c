/* SPDX-License-Identifier: Apache-2.0
 *
 * A node's life: what it is made of, in which order it opens and closes, and what happens
 * in a turn. */
#include "broker/core/mqtt/shard.h"
#include "broker/core/node/inner.h"

#include "broker/core/group/coordinator.h"
#include "broker/core/node/housekeeping.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replication/fetcher.h"
#include "broker/core/replication/isr_link.h"
#include "broker/core/replication/repair_link.h"
#include "broker/core/replication/snapshot_link.h"
#include "broker/core/settings/dynamic.h"
#include "broker/core/shard/addresses.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/segment/producers.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void on_durable(void *ctx, struct log *log)
{
    struct node *n = ctx;
    struct partition *p = log_owner(log);

    if (n->failed)
        return;
    if (log == inner(n)->metadata_log) {
        quorum_durable(n->quorum, n->now);
        return;
    }
    if (p != NULL && p->machine != NULL)
        coordinator_clock(n->coordinators[p->number], node_stamp_time(n));
    if (p != NULL)
        partition_durable(p, n->now);
}

static void on_failed(void *ctx, enum status status, const char *what)
{
    struct node *n = ctx;

    n->failed = true;
    n->o.on_failed(n->o.ctx, status, what);
}

static const char *topic_name(const struct node *n, const struct partition *p)
{
    const struct topic *topic = image_topic_by_id(n->image, p->topic_id);

    return topic != NULL ? topic->name : "?";
}

static void node_on_cleanup(void *ctx, const struct cleanup *c)
{
    char text[CLEANUP_TEXT];

    cleanup_format(c, text);
    node_log(ctx, cleanup_warns(c) ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "log_cleanup", "%s",
             text);
}

static void on_compacted(void *ctx, struct log *log, const struct store_compaction *c)
{
    struct node *n = ctx;
    const struct partition *p = log_owner(log);

    if (p == NULL)
        return;
    if (c->unverified != NULL)
        node_log(n, LOG_LEVEL_ERROR, "log_not_compacted",
                 "%s/%d could not be compacted: the new file failed verification near "
                 "offset %" PRId64 " (%s). The old files are kept; trying again in ten "
                 "minutes. Please report this",
                 topic_name(n, p), (int)p->number, c->unverified_offset, c->unverified);
    else if (c->status)
        node_log(
            n, LOG_LEVEL_WARN, "log_not_compacted",
            "%s/%d could not be compacted (%s): trying again in ten minutes%s",
            topic_name(n, p), (int)p->number,
            c->status == STATUS_MESSAGE_TOO_LARGE
                ? "a batch decompresses to more than 64 MiB, or an eighth of memory.limit"
                : status_text(c->status),
            c->status == STATUS_NO_SPACE ? ", or when there is room" : "");
    else
        node_log(n, LOG_LEVEL_INFO, "log_compacted",
                 "%s/%d is compacted up to offset %" PRId64 ": %" PRIu64
                 " bytes became %" PRIu64 " in %" PRId64 " ms; %" PRIu64
                 " superseded, deleted, aborted or keyless records were removed",
                 topic_name(n, p), (int)p->number, c->clean_end, c->bytes_before,
                 c->bytes_after, c->took_ms, c->records_removed);
}

static void node_on_producers_evicted(void *ctx, size_t count, size_t max,
                                      int64_t silent_ms)
{
    const bool may_retry = silent_ms < PRODUCER_RETRY_MS;

    node_log(
        ctx, may_retry ? LOG_LEVEL_WARN : LOG_LEVEL_DEBUG, "producers_evicted",
        "a shard has memory for %zu pairs of idempotent producer and partition, and has "
        "evicted %zu that were idle for %" PRId64 " s or more%s",
        max, count, silent_ms / 1000,
        may_retry ? ": their retries would be stored twice; use fewer, longer-lived "
                    "producers, or raise memory.limit"
                  : "");
}

static enum status open_store(struct node *n)
{
    const struct config *c = n->o.config;
    const struct store_options options = {
        .shard = n->o.shard,
        .shards = n->o.shards,
        .journal_file_bytes = (uint64_t)config_number(c, CONFIG_JOURNAL_FILE_BYTES),
        .journal_files_max = (unsigned)config_number(c, CONFIG_JOURNAL_FILES),
        .hot_bytes = (uint64_t)config_number(c, CONFIG_HOT_BYTES),
        .batch_bytes = memory_account_plan(n->o.memory)->batches,
        .decompressed_bytes = memory_account_plan(n->o.memory)->limit / 8,
        .index_bytes = memory_account_plan(n->o.memory)->cache,
        .producer_bytes = memory_account_plan(n->o.memory)->producers,
        .reserve_bytes = (uint64_t)config_number(c, CONFIG_DISK_RESERVE),
        .format = n->o.format > 0 ? n->o.format : STORE_FORMAT_OLDEST,
        .journal_seed = n->o.journal_seed,
        .bulk_bytes = n->o.bulk_bytes,
        .compact_bytes = (size_t)config_number(c, CONFIG_COMPACT_BYTES),
        .compact_secret = {n->o.hash_secret[0], n->o.hash_secret[1]},
        .quarantine_ms = config_number(c, CONFIG_QUARANTINE_MS),
        .is_foreign = node_log_is_foreign,
        .on_durable = on_durable,
        .on_deletion = node_on_deletion,
        .on_compacted = on_compacted,
        .on_cleanup = node_on_cleanup,
        .on_damaged = node_on_damaged,
        .on_producers_evicted = node_on_producers_evicted,
        .on_failed = on_failed,
        .ctx = n,
    };

    return store_open(&n->store, n->o.disk, &options);
}

static enum status failed(const struct node *n, enum status st, const char *what,
                          char why[static 256])
{
    snprintf(why, 256, "the %s cannot be opened: %s", what, disk_why(n->o.disk, st));
    return st;
}

/* What only shard 0 has: the cluster's metadata. */
static enum status open_first(struct node *n, char why[static 256])
{
    enum status st = dynamic_open(&n->dynamic, n->o.disk, n->o.config, why);

    if (st)
        return st;
    addresses_settle(n);
    st = node_open_doubts(n);
    st = st ? failed(n, st, "list of logs", why) : node_cluster_open(n, why);
    if (st)
        goto fail_dynamic;
    return STATUS_OK;

fail_dynamic:
    dynamic_close(n->dynamic);
    return st;
}

static void node_abandon_first(struct node *n)
{
    node_cluster_stop(n);
    node_cluster_close(n);
    dynamic_close(n->dynamic);
}

static void copy_record(void *to, struct bytes record)
{
    CHECK(!image_apply(to, -1, record, NULL));
}

static void on_wants_change(void *ctx, struct partition *p)
{
    isr_link_look(inner(ctx)->isr_link, p);
}

static void on_lags(void *ctx, struct partition *p)
{
    isr_link_watch(inner(ctx)->isr_link, p);
}

static void on_ends(void *ctx, struct partition *p)
{
    isr_link_forget(inner(ctx)->isr_link, p);
}

static void on_follows(void *ctx, struct partition *p)
{
    fetchers_follow(inner(ctx)->fetchers, p);
}

static void on_follower_durable(void *ctx, struct partition *p)
{
    fetchers_durable(inner(ctx)->fetchers, p);
}

static struct node *node_new(const struct node_options *o, struct instant now)
{
    struct inner *in = must_zalloc(sizeof *in);
    struct node *n = &in->node;

    n->o = *o;
    n->opened = n->now = now;
    n->serve = node_request;
    n->settings_changed = node_spread_settings;
    n->image = must_alloc(sizeof *n->image);
    image_init(n->image);
    inner(n)->watcher = (struct image_watcher){node_watch_image, n};
    heap_init(&n->timers);
    n->errands_last = &n->errands;
    inner(n)->host = (struct partition_host){
        on_wants_change,          on_lags, on_ends, on_follows, on_follower_durable,
        node_on_conflict_changed, n};
    n->view.controller = -1;
    n->view.broker_epoch = -1;
    slices_init(&n->slices);
    TAILQ_INIT(&in->early);
    n->records = records_new();
    prng_init(&n->random, o->seed);
    n->random = prng_split(&n->random, o->shard);
    inner(n)->news = writer_growing();
    inner(n)->fetchers = fetchers_new(n);
    inner(n)->isr_link = isr_link_new(n);
    inner(n)->repair_link = repair_link_new(n, node_on_repair_ended);
    if (o->shard == 0) {
        inner(n)->shard_faults = must_zalloc(o->shards * sizeof *inner(n)->shard_faults);
        inner(n)->tail_reports.of_shard =
            must_zalloc(o->shards * sizeof(struct log_faults));
        inner(n)->shard_problems =
            must_zalloc(o->shards * sizeof *inner(n)->shard_problems);
    }
    return n;
}

static void node_free(struct node *n)
{
    mqtt_release(n);
    isr_link_free(inner(n)->isr_link);
    repair_link_free(inner(n)->repair_link);
    fetchers_free(inner(n)->fetchers);
    snapshot_links_free(n);
    node_release_faults(n);
    node_release_doubts(n);
    node_release_tails(n);
    node_release_problems(n);
    housekeeping_release(n);
    records_free(n->records);
    if (n->fetch_sessions != NULL)
        n->free_fetch_sessions(n->fetch_sessions);
    writer_release(&inner(n)->news);
    free(inner(n)->missed_beats);
    free(inner(n)->shard_disks);
    memory_cancel(&n->batch_wait);
    map_release(&n->shared_fetches);
    heap_release(&n->timers);
    free(n->lease_waits);
    image_release(n->image);
    free(n->image);
    free(inner(n));
}

enum status node_open(struct node **out, const struct node_options *o,
                      const struct image *source, struct instant now,
                      char why[static 256])
{
    struct node *n = node_new(o, now);
    enum status st = open_store(n);

    CHECK((source == NULL) == (o->shard == 0));
    if (st) {
        failed(n, st, "store", why);
        goto fail_node;
    }
    if (source != NULL) {
        addresses_settle(n);
        image_snapshot(source, copy_record, n->image);
        n->image->applied = source->applied;
    } else {
        st = open_first(n, why);
        if (st)
            goto fail_store;
    }
    st = node_open_groups(n, why);
    if (st)
        goto fail_first;
    node_open_partitions(n);
    housekeeping_start(n);
    node_start_pulse(n);
    *out = n;
    return STATUS_OK;

fail_first:
    if (source == NULL)
        node_abandon_first(n);
fail_store:
    if (store_close(n->store))
        node_log(n, LOG_LEVEL_ERROR, "store",
                 "the logs were not closed cleanly; the next start replays the journal");
fail_node:
    node_free(n);
    return st;
}

void node_stop(struct node *n, struct instant now)
{
    n->now = now;
    n->stopping = true;
    records_stop(n);
    node_early_turn(n);
    node_stop_partitions(n);
    fetchers_stop(inner(n)->fetchers);
    if (n->quorum != NULL) {
        dynamic_stop(n->dynamic);
        node_cluster_stop(n);
        forwards_turn(n);
    }
    node_stop_groups(n);
    mqtt_stop(n);
}

enum status node_close(struct node *n)
{
    enum status st;

    CHECK(n->stopping);
    slices_finish(n);
    node_run_errands(n);
    node_close_partitions(n);
    node_close_groups(n);
    if (n->quorum != NULL) {
        node_cluster_close(n);
        dynamic_close(n->dynamic);
    }
    st = store_close(n->store);
    node_free(n);
    return st;
}

const struct image *node_image(const struct node *n)
{
    return n->image;
}

struct store *node_store(const struct node *n)
{
    return n->store;
}

void node_clock(struct node *n, struct instant now)
{
    n->now = now;
}

bool node_has_backlog(const struct node *n)
{
    return store_has_backlog(n->store);
}

int64_t node_hold(struct node *n, struct commit_hold *h, int64_t now_us)
{
    const int64_t until_us = n->stopping
                                 ? 0
                                 : hold_until_us(h, store_patience_us(n->store),
                                                 store_take_gap_us(n->store), now_us);

    store_hold(n->store, until_us > 0);
    return until_us;
}

void node_turn_end(struct node *n, struct instant now)
{
    n->now = now;
    node_run_errands(n);
    slices_turn(n);
    node_run_errands(n);
    records_turn(n);
    node_early_turn(n);
    if (n->quorum != NULL) {
        node_cluster_turn(n);
        dynamic_turn(n->dynamic);
    }
    node_redirect_turn(n);
    node_tell_groups(n);
    node_groups_turn(n);
    node_remove_orphans(n);
    node_faults_turn(n);
    node_tails_turn(n);
    node_problems_turn(n);
    snapshot_links_turn(n);
    fetchers_turn(inner(n)->fetchers, now);
    isr_link_turn(inner(n)->isr_link, now);
    store_turn_end(n->store);
    metric_add(n->o.metrics, METRIC_LOOP_TURNS, 1);
}

void node_tick(struct node *n, struct instant now)
{
    struct heap_node *first;

    n->now = now;
    while ((first = heap_first(&n->timers)) != NULL && first->at_ms <= now.mono_ms) {
        struct timer *t = container_of(first, struct timer, at);

        heap_remove(&n->timers, first);
        t->fire(n, t);
    }
    if (n->quorum != NULL)
        node_cluster_tick(n);
    node_groups_tick(n);
}

int64_t node_deadline(const struct node *n)
{
    const struct heap_node *first = heap_first(&n->timers);
    int64_t deadline = first ? first->at_ms : INT64_MAX;
    const int64_t groups_ms = node_groups_deadline(n);

    if (groups_ms < deadline)
        deadline = groups_ms;
    if (n->quorum != NULL && node_cluster_deadline(n) < deadline)
        deadline = node_cluster_deadline(n);
    if (n->errands != NULL || slices_are_pending(&n->slices) || records_are_ready(n))
        return n->now.mono_ms;
    return deadline;
}
