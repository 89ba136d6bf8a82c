/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/progress.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/partition.h"
#include "broker/core/settings/choices.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/store/log/log_inner.h"
#include "tests/sim/client.h"
#include "tests/support/thresholds.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    /* A run waits for the next checkpoint and for the next journal file. */
    COMPACTION_SECONDS = 30,
    INDEX_ENTRIES_UNSAVED = 16,
    INDEX_INTERVAL_DEFAULT = 65536,
};

/* A log that is due for compaction. */
struct due_log {
    bool is_due;
    moment since;
    int64_t clean_end;
    /* Whose counters `stats` are: a topic that is created again may be on another shard.
     */
    unsigned life, shard;
    struct store_stats stats; /* of its store, at `since` */
};

struct broker_progress {
    struct progress *progress;
    struct sim_broker *broker;
    uint64_t errors; /* of its disk, before this life */
    struct due_log logs[PARTITIONS_MAX];
    char scanned[2 * PATH_BYTES]; /* the segment file that is being read */
    uint64_t scanned_from;
};

struct progress {
    struct event look;
    struct world *world;
    struct oracle *oracle;
    const struct swarm *swarm;
    struct broker_progress brokers[BROKERS_MAX];
    bool awaits_compaction;
};

/* Damage can spread: a follower reports the bad batch that its leader sent. */
static bool progress_has_damage(const struct progress *p)
{
    for (int64_t i = 0; i < p->swarm->brokers; i++)
        if (p->brokers[i].broker->was_damaged)
            return true;
    return false;
}

static bool progress_had_errors(const struct broker_progress *bp)
{
    return simdisk_counts(bp->broker->disk)->errors != bp->errors ||
           simdisk_is_dead(bp->broker->disk) || bp->broker->was_full;
}

/* ---- compaction ---- */

/* Whether enough of its sealed, committed segments is dirty. */
static bool progress_is_due(const struct log *log)
{
    uint64_t all = 0, dirty = 0;

    for (uint32_t i = 0; i + 1 < log->segment_count; i++) {
        const struct segment *s = log->segments[i];

        if (s->next > log_stable_end(log))
            break;
        all += s->size;
        dirty += s->next > log->compacted.clean_end ? s->size : 0;
    }
    return (double)dirty * 1e6 > (double)all * (double)log->config.dirty_ppm_min;
}

/* The wait may grow by the time that the shard's work in between takes, at its rate limit
 * and on its disk. That work is bounded by the number of runs. */
static void progress_judge_wait(const struct broker_progress *bp, const struct due_log *d,
                                const struct store_stats *now, int32_t partition)
{
    const struct progress *p = bp->progress;
    const uint64_t runs = now->compactions - d->stats.compactions;
    const uint64_t read = now->compaction_bytes_read - d->stats.compaction_bytes_read;
    const uint64_t piece =
        thresholds_get("storage/store/compaction/compactor.c", "PIECE");
    const uint64_t cold = thresholds_get("storage/store/read/log_read.c", "COLD_MAX");
    const uint64_t reads = read / (piece < cold ? piece : cold);
    const uint64_t rate =
        thresholds_get("storage/store/compaction/compactor.c", "BYTES_PER_TICK");
    const moment op = p->swarm->disk_us * p->swarm->patience * MICROSECOND;
    const moment waited = p->world->now - d->since;
    /* A run waits for a checkpoint, which an idle store with many logs puts off. */
    const moment idle = 5 * ((moment)now->logs /
                             thresholds_get("storage/store/flush/cycle.c", "CYCLE_LOGS"));
    const moment most =
        (COMPACTION_SECONDS + idle + (moment)(3 * read / rate + runs)) * SECOND +
        (moment)(8 * reads + 100 * runs) * op;

    if (waited > most || runs > 2 * now->logs)
        oracle_violation(
            p->oracle, "L6",
            "t0/%d on broker %d has been due for compaction for %" PRId64
            " s, while its shard made %" PRIu64 " runs and read %" PRIu64 " bytes",
            (int)partition, bp->broker->number + 1, waited / SECOND, runs, read);
}

static void progress_look_at_log(struct broker_progress *bp, const struct node *n,
                                 const struct log *log, int32_t partition)
{
    struct due_log *d = &bp->logs[partition];
    struct store_stats stats;

    store_stats(node_store(n), &stats);
    if (!d->is_due || d->clean_end != log->compacted.clean_end ||
        d->life != bp->broker->lives || d->shard != n->o.shard)
        *d = (struct due_log){.is_due = true,
                              .since = bp->progress->world->now,
                              .clean_end = log->compacted.clean_end,
                              .life = bp->broker->lives,
                              .shard = n->o.shard,
                              .stats = stats};
    bp->progress->awaits_compaction = true;
    progress_judge_wait(bp, d, &stats, partition);
}

/* After a disk error or damage, compaction rightly waits for minutes. */
static bool progress_can_compact(const struct broker_progress *bp)
{
    const struct sim_broker *b = bp->broker;

    return b->life == BROKER_UP && b->disk_slow == 0 && simdisk_held(b->disk) == 0 &&
           !b->was_damaged && !progress_had_errors(bp);
}

static void progress_look_at_broker(struct broker_progress *bp)
{
    const int64_t shards = progress_can_compact(bp) ? bp->progress->swarm->shards : 0;
    bool is_due[PARTITIONS_MAX] = {false};

    for (int64_t shard = 0; shard < shards; shard++) {
        const struct node *n = bp->broker->shards[shard].node;
        const struct topic *t =
            image_topic(node_image(n), (struct bytes){(const uint8_t *)"t0", 2});

        if (!lease_may_delete(n)) /* it must not compact */
            continue;
        for (int32_t i = 0; t != NULL && i < t->partition_count; i++) {
            const struct partition *local = t->partitions[i].local;

            if (local == NULL || local->log == NULL || !progress_is_due(local->log))
                continue;
            is_due[i] = true;
            progress_look_at_log(bp, n, local->log, i);
        }
    }
    for (int i = 0; i < PARTITIONS_MAX; i++)
        bp->logs[i].is_due &= is_due[i];
}

static void progress_on_look(struct event *e)
{
    struct progress *p = container_of(e, struct progress, look);

    p->awaits_compaction = false;
    for (int64_t i = 0; i < p->swarm->brokers; i++)
        progress_look_at_broker(&p->brokers[i]);
    world_set(p->world, e, p->world->now + SECOND);
}

bool progress_awaits_compaction(const struct progress *p)
{
    return p->awaits_compaction;
}

/* ---- starts ---- */

/* Of the segment's topic. Only the topics t<n> are created with the drawn interval. */
static uint64_t progress_index_interval(const struct progress *p, const char *path)
{
    const char *dir = path + strlen(PATH_LOGS "/");
    char name[PATH_BYTES];
    struct log_id id;
    struct uuid topic;

    snprintf(name, sizeof name, "%.*s", (int)strcspn(dir, "/"), dir);
    CHECK(path_parse_log(name, &id));
    memcpy(topic.id, id.topic, sizeof topic.id);
    return p->swarm->index_bytes > 0 && oracle_topic_number(p->oracle, topic) >= 0
               ? (uint64_t)p->swarm->index_bytes
               : INDEX_INTERVAL_DEFAULT;
}

/* How much of a segment with `bytes` its index file may leave uncovered: entries are
 * saved some at a time, and lie further apart once the index has been thinned. */
static uint64_t progress_unindexed_max(const struct swarm *s, uint64_t interval,
                                       uint64_t bytes)
{
    const uint64_t batch = (uint64_t)swarm_batch_bytes(s);
    const uint64_t thinned =
        4 * bytes / thresholds_get("storage/segment/index.c", "INDEX_ENTRIES_MAX");

    return thresholds_get("storage/store/log/log_load.c", "UNINDEXED_MAX") + 2 * batch +
           INDEX_ENTRIES_UNSAVED * (thinned > interval ? thinned : interval);
}

static bool progress_is_topic_segment(const char *path)
{
    static const char internal[] = PATH_LOGS "/0000000000000000";
    const size_t len = strlen(path);

    return len > 4 && strcmp(path + len - 4, ".log") == 0 &&
           strncmp(path, PATH_LOGS, strlen(PATH_LOGS)) == 0 &&
           strncmp(path, internal, strlen(internal)) != 0;
}

/* A log is opened by reading each segment from its last index entry on. After an orderly
 * stop, nothing else opens a segment read-only. */
static void progress_on_read(void *ctx, const char *path, unsigned flags,
                             const struct disk_op *op)
{
    struct broker_progress *bp = ctx;
    const struct sim_broker *b = bp->broker;
    const uint64_t end = op->offset + op->bytes;
    uint64_t most;

    if (flags != (DISK_READ_ONLY | DISK_DIRECT) || b->orderly_stops < 2 ||
        b->was_damaged || b->was_full || !progress_is_topic_segment(path))
        return;
    if (strcmp(bp->scanned, path) != 0 || op->offset < bp->scanned_from) {
        snprintf(bp->scanned, sizeof bp->scanned, "%s", path);
        bp->scanned_from = op->offset;
    }
    if (!b->is_starting)
        return;
    most = progress_unindexed_max(bp->progress->swarm,
                                  progress_index_interval(bp->progress, path), end) +
           2 * (uint64_t)DISK_ALIGN;
    if (end - bp->scanned_from > most)
        oracle_violation(bp->progress->oracle, "S25",
                         "broker %d reads bytes %" PRIu64 " to %" PRIu64
                         " of %s after two orderly stops; %" PRIu64 " are the most",
                         b->number + 1, bp->scanned_from, end, path, most);
}

void progress_starting(struct progress *p, struct sim_broker *b)
{
    struct broker_progress *bp = &p->brokers[b->number];

    *bp = (struct broker_progress){
        .progress = p, .broker = b, .errors = simdisk_counts(b->disk)->errors};
    simdisk_observe(b->disk, progress_on_read, bp);
}

/* ---- warnings ---- */

void progress_logged(struct progress *p, const struct sim_broker *b, int level,
                     const char *event, const char *text)
{
    static const char *const words[] = {"damage", "corrupt", "bad_batch",
                                        "records_missing"};
    bool is_false =
        strcmp(event, "log_not_compacted") == 0 &&
        (level == LOG_LEVEL_ERROR || !progress_had_errors(&p->brokers[b->number]));

    if ((level != LOG_LEVEL_WARN && level != LOG_LEVEL_ERROR) || progress_has_damage(p) ||
        simdisk_is_dead(b->disk))
        return;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        is_false |= strstr(event, words[i]) != NULL;
    if (is_false)
        oracle_violation(p->oracle, "S24",
                         "broker %d warns, and no disk is damaged: %s: %s", b->number + 1,
                         event, text);
}

struct progress *progress_new(struct world *w, struct oracle *o,
                              struct sim_broker *brokers, const struct swarm *s)
{
    struct progress *p = must_zalloc(sizeof *p);

    *p = (struct progress){
        .look.run = progress_on_look, .world = w, .oracle = o, .swarm = s};
    for (int i = 0; i < BROKERS_MAX; i++)
        p->brokers[i] = (struct broker_progress){.progress = p, .broker = &brokers[i]};
    if (s->compacted && s->progress)
        world_set(w, &p->look, w->now + SECOND);
    return p;
}
