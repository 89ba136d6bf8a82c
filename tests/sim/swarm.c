/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/swarm.h"

#include "tests/sim/world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BATCH_BYTES_MAX = 256 * 1024, RECORD_OVERHEAD = 128, LIFE_BATCHES = 4000 };

static const struct row {
    const char *name;
    int64_t min, max;
    const char *text;
} rows[] = {
#define SWARM(name, min, max, text) {#name, min, max, text},
#include "tests/sim/swarm.def"
#undef SWARM
};

static int64_t *value_of(struct swarm *s, size_t row)
{
    return (int64_t *)(void *)s + row;
}

static int64_t min_of(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static void draw_cluster(struct swarm *s, struct prng *p)
{
    static const int8_t sizes[] = {1, 3, 3, 3, 3, 4, 5};

    s->brokers = sizes[prng_below(p, sizeof sizes)];
    s->voters = s->brokers < 3 ? 1 : s->brokers < 5 ? 3 : 3 + 2 * chance_range(p, 0, 1);
    if (s->brokers == 3 && chance_one_in(p, 12))
        s->voters = 1;
    s->shards = INT64_C(1) << chance_range(p, 0, 2);
    s->topics = chance_range(p, 1, 3);
    s->partitions = chance_range(p, 1, 4);
    s->replication = min_of(chance_one_in(p, 8) ? chance_range(p, 1, 3) : 3, s->brokers);
    s->min_in_sync = min_of(chance_one_in(p, 4) ? 1 : 2, s->replication);
    s->segment_kb = chance_one_in(p, 2) ? 64 : chance_log(p, 64, 1024);
}

static void draw_clients(struct swarm *s, struct prng *p)
{
    s->producers = chance_range(p, 1, 3);
    s->careless = chance_one_in(p, 3);
    s->readers = chance_range(p, 0, 2);
    s->keepers = chance_one_in(p, 2) ? 0 : chance_range(p, 1, 3);
    s->admins = chance_one_in(p, 2);
    s->think_us = chance_log(p, 8000, 200000);
    s->window = chance_range(p, 1, 5);
    s->value_bytes = chance_log(p, 16, 1500);
}

static void draw_machines(struct swarm *s, struct prng *p)
{
    s->latency_us = chance_log(p, 50, 5000);
    s->loss_ppm = chance_one_in(p, 2) ? 0 : chance_log(p, 10, 3000);
    s->disk_us = chance_log(p, 40, 4000);
    s->patience = chance_range(p, 1, 4);
    s->chaotic = chance_one_in(p, 2);
    s->drift_ppm = chance_one_in(p, 2) ? 0 : chance_log(p, 100, 50000);
}

void swarm_draw(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "swarm", 0);

    memset(s, 0, sizeof *s);
    draw_cluster(s, &p);
    draw_clients(s, &p);
    draw_machines(s, &p);
    s->seconds = chance_range(&p, 15, 40);
    s->calm = chance_one_in(&p, 20);
    s->fault_ms = chance_log(&p, 300, 6000);
    for (size_t i = SWARM_kill; i < SWARM_rot; i++)
        *value_of(s, i) = chance_one_in(&p, 2) ? 0 : chance_log(&p, 1, 8);
    s->absent = chance_one_in(&p, 3);
    if (s->absent && s->brokers >= 3 && chance_one_in(&p, 2)) {
        s->replication = 2; /* then who is left leads alone */
        s->min_in_sync = 1;
    }
    s->dark_end = chance_one_in(&p, 2);
    s->members = chance_one_in(&p, 2) ? 0 : chance_range(&p, 1, 4);
    /* Last, so that a seed without it lives as ever. */
    s->rot = chance_one_in(&p, 2) ? 0 : chance_log(&p, 1, 8);
    s->tear = chance_one_in(&p, 2) ? 0 : chance_log(&p, 1, 8);
    s->unclean = s->brokers > 1 && chance_one_in(&p, 6);
    if (s->unclean && s->topics == 1)
        s->topics = 2;
    s->compacted = chance_one_in(&p, 3);
    s->link_kb = chance_one_in(&p, 4) ? chance_log(&p, 200, 10000) : 0;
    s->dark_end |= s->compacted; /* its logs are read again, after that */
    s->hogs = chance_one_in(&p, 3) ? chance_log(&p, 1, 40) : 0;
    s->old = chance_one_in(&p, 2);
    s->hasty = chance_one_in(&p, 3);
    s->brief = chance_one_in(&p, 3);
    if (s->calm) {
        s->loss_ppm = 0;
        s->admins = 0;
        s->drift_ppm = 0;
    }
}

static int64_t swarm_maybe(struct prng *p, uint64_t one_in, int64_t low, int64_t high)
{
    return chance_one_in(p, one_in) ? chance_log(p, low, high) : 0;
}

/* Larger batches come less often, so that a life costs about the same. */
static void swarm_draw_batches(struct swarm *s, struct prng *p)
{
    if (!chance_one_in(p, 5))
        return;
    s->records = chance_log(p, 1, 256);
    s->value_bytes = chance_log(p, 16, BATCH_BYTES_MAX / s->records);
    if (s->think_us < s->records * s->value_bytes * 8)
        s->think_us = min_of(s->records * s->value_bytes * 8, 1000000);
    if (s->segment_kb * 1024 < swarm_batch_bytes(s))
        s->segment_kb = swarm_batch_bytes(s) / 1024 + 1;
    if (s->records * s->value_bytes > 32768) {
        s->link_kb = 0;
        s->producers = 1;
        s->partitions = min_of(s->partitions, 2);
    }
}

static void swarm_draw_sizes(struct swarm *s, struct prng *p)
{
    if (chance_one_in(p, 16)) { /* all as in production */
        s->journal_kb = 32768;
        s->journal_files = 8;
        s->hot_kb = 16384;
        s->bulk_bytes = 131072;
        s->segment_kb = 1048576;
        return;
    }
    s->thresholds = chance_one_in(p, 16) ? 0 : chance_range(p, 1, 1000000);
    s->journal_kb = swarm_maybe(p, 3, 1, 32) * 1024;
    s->journal_files = chance_range(p, 3, 8);
    s->hot_kb = swarm_maybe(p, 2, 1, 16) * 1024;
    s->bulk_bytes = swarm_maybe(p, 2, 1, 131072);
    s->map_bytes = swarm_maybe(p, 2, 256, 8192);
    /* Level 1 refuses less, and a new cluster stays there if it loses its first leader.
     */
    s->index_bytes = swarm_maybe(p, 2, s->old || s->brokers > 1 ? 4096 : 1, 65536);
    if (chance_one_in(p, 8))
        s->segment_kb = chance_log(p, 1024, 1048576);
}

static void swarm_draw_disks(struct swarm *s, struct prng *p)
{
    s->straggle = s->calm ? 0 : swarm_maybe(p, 2, 300, 5000);
    s->short_io = swarm_maybe(p, 2, 2, 32);
    s->list_errors = s->calm ? 0 : swarm_maybe(p, 4, 8, 100);
    s->page_cache = chance_one_in(p, 4) ? 0 : chance_log(p, 40, 10000);
    s->ruin = chance_one_in(p, 2);
    s->stall = swarm_maybe(p, 2, 1, 8);
    s->files = swarm_maybe(p, 3, 1, 8);
    s->scorch = swarm_maybe(p, 3, 1, 8);
    s->decay = swarm_maybe(p, 3, 1, 8);
    s->leap = swarm_maybe(p, 4, 1, 8);
}

/* The busiest worlds cost ten times the mean, and lowered thresholds make light loads
 * reach the same paths. One world in 32 keeps its load. */
static void swarm_limit_load(struct swarm *s, struct prng *p)
{
    const int64_t lanes = (s->producers + s->careless) * s->topics * s->partitions;
    const int64_t think_us = lanes * s->seconds * 1000000 / LIFE_BATCHES;

    if (s->think_us < think_us && !chance_one_in(p, 32))
        s->think_us = min_of(think_us, 1000000);
}

static void swarm_draw_protocols(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "protocols", 0);

    s->kafka = 1;
    s->http = s->unclean || chance_one_in(&p, 3);
}

static void swarm_draw_groups(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "groups", 0);

    s->protocols = chance_range(&p, 0, 2);
    s->upgrade = s->old && chance_one_in(&p, 2)
                     ? chance_range(&p, 1000, s->seconds * 1000 + 1000)
                     : 0;
}

/* A third of all seeds: a quarter may never reach the feature level. No other word
 * depends on these, so transactions=0 leaves the rest of a seed as it is. */
static void swarm_draw_transactions(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "transactions", 0);

    s->rivals = swarm_maybe(&p, 2, 1, 3);
    s->txn_version = chance_range(&p, 0, 2);
    s->late = chance_one_in(&p, 4) ? 0 : chance_log(&p, 8, 200);
    if ((!s->old || s->upgrade > 0) && prng_below(&p, 9) < 4)
        s->transactions = chance_range(&p, 1, 3);
    s->pipeline = chance_one_in(&p, 2);
    s->txn_members = chance_range(&p, 1, 2);
}

static void swarm_draw_differences(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "differences", 0);

    s->differ = s->brokers > 1 && chance_one_in(&p, 2);
    s->forget = swarm_maybe(&p, 4, 1, 4);
    s->unreadable = swarm_maybe(&p, 4, 1, 4);
    s->late_write = swarm_maybe(&p, 4, 1, 4);
    s->purges = chance_one_in(&p, 4);
}

/* No other word depends on these, so mqtt=0 leaves the rest of a seed as it is. */
static void swarm_draw_devices(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "devices", 0);

    if ((!s->old || s->upgrade > 0) && chance_one_in(&p, 3))
        s->mqtt = chance_range(&p, 2, 4);
    s->mqtt_shared = chance_one_in(&p, 2);
    s->mqtt_fleet = !chance_one_in(&p, 4);
    s->mqtt_growth = swarm_maybe(&p, 2, 1, 3);
    s->mqtt_heartbeats = chance_one_in(&p, 2);
    s->mqtt_users = chance_one_in(&p, 2);
}

/* No other word depends on it, so volume=0 leaves the rest of a seed as it is. */
static void swarm_draw_volume(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "volume", 0);

    s->volume = swarm_maybe(&p, 4, 1, 2);
}

/* Half of all seeds. No other word depends on these. The limit has room for the state,
 * and for a batch as JSON. */
static void swarm_draw_memory(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "memory", 0);

    s->small_bytes = chance_log(&p, 128, 2048);
    s->requests_kb = chance_one_in(&p, 4) ? 0 : chance_log(&p, 8, 1024);
    if (s->hogs > 0 || chance_one_in(&p, 4))
        s->memory_kb = chance_log(&p, 8192, 32768);
}

static void swarm_draw_reachability(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "reachability", 0);

    if (s->brokers == 1)
        return;
    s->refuse = swarm_maybe(&p, 2, 2, 8);
    s->no_connect = swarm_maybe(&p, 3, 1, 8);
    s->stale_name = swarm_maybe(&p, 3, 1, 8);
}

void swarm_vary(struct swarm *s, uint64_t seed)
{
    struct prng p = world_stream(seed, "variation", 0);

    swarm_draw_sizes(s, &p);
    swarm_draw_batches(s, &p);
    swarm_draw_disks(s, &p);
    s->laggard = chance_one_in(&p, 2);
    s->restarts = chance_one_in(&p, 4);
    s->progress = 1;
    s->scatter = s->replication > 1 && chance_one_in(&p, 6);
    s->dark_end |= s->scatter; /* its logs are read again, after that */
    if (s->compacted && s->records == 0 && chance_one_in(&p, 6)) {
        s->partitions = chance_range(&p, 12, PARTITIONS_MAX);
        s->topics = s->producers = 1;
        s->readers = s->members = 0;
        s->think_us = chance_range(&p, 200000, 600000);
    }
    swarm_limit_load(s, &p);
    swarm_draw_protocols(s, seed);
    swarm_draw_groups(s, seed);
    swarm_draw_transactions(s, seed);
    swarm_draw_differences(s, seed);
    swarm_draw_devices(s, seed);
    swarm_draw_volume(s, seed);
    swarm_draw_memory(s, seed);
    swarm_draw_reachability(s, seed);
    if (chance_one_in(
            &p, 5)) /* a broker with an empty disk cannot know a cluster's setting */
        s->guest = s->old || s->wipe + s->rot + s->tear + s->scorch > 0
                       ? GUEST_ACL_IN_FILES
                       : GUEST_ACL_IN_CLUSTER;
}

int64_t swarm_records(const struct swarm *s)
{
    return s->records > 0 ? s->records : 4;
}

int64_t swarm_batch_bytes(const struct swarm *s)
{
    return swarm_records(s) * (s->value_bytes + RECORD_OVERHEAD);
}

int64_t swarm_transactional_members(const struct swarm *s)
{
    return s->transactions > 0 ? min_of(s->txn_members, s->members) : 0;
}

int64_t swarm_transactional_ids(const struct swarm *s)
{
    return s->transactions + swarm_transactional_members(s);
}

int32_t swarm_lanes(const struct swarm *s)
{
    return s->partitions > 8 ? (int32_t)s->partitions : 8;
}

int swarm_unclean_topic(const struct swarm *s)
{
    return s->unclean && s->topics > 1 ? (int)s->topics - 1 : -1;
}

int swarm_mqtt_topic(const struct swarm *s)
{
    const int last = (int)s->topics - 1;

    return s->mqtt > 0 && s->mqtt_shared && !swarm_compacts(s, last) ? last : -1;
}

bool swarm_compacts(const struct swarm *s, int topic)
{
    return s->compacted && topic == 0;
}

bool swarm_expires(const struct swarm *s, int topic)
{
    return s->brief && topic == 1 && topic != swarm_unclean_topic(s);
}

bool swarm_set(struct swarm *s, const char *text)
{
    const char *equals = strchr(text, '=');
    char *end;
    int64_t v;

    if (equals == NULL)
        return false;
    if (strcmp(text, "faults=0") == 0) {
        for (size_t i = SWARM_kill; i < SWARM_COUNT; i++)
            *value_of(s, i) = 0;
        return true;
    }
    v = strtoll(equals + 1, &end, 10);
    for (size_t i = 0; i < SWARM_COUNT; i++)
        if (strlen(rows[i].name) == (size_t)(equals - text) &&
            strncmp(rows[i].name, text, (size_t)(equals - text)) == 0) {
            *value_of(s, i) = v;
            return *end == '\0' && v >= rows[i].min && v <= rows[i].max;
        }
    return false;
}

void swarm_format(const struct swarm *s, char *out, size_t size)
{
    size_t len = 0;

    out[0] = '\0';
    for (size_t i = 0; i < SWARM_COUNT && len < size; i++)
        len += (size_t)snprintf(out + len, size - len, "%s%s=%" PRId64, i ? " " : "",
                                rows[i].name, *((const int64_t *)(const void *)s + i));
}

void swarm_help(void)
{
    for (size_t i = 0; i < SWARM_COUNT; i++)
        printf("  %-12s %6" PRId64 " .. %-8" PRId64 " %s\n", rows[i].name, rows[i].min,
               rows[i].max, rows[i].text);
}

const char *swarm_name(size_t row)
{
    return rows[row].name;
}

int64_t swarm_get(const struct swarm *s, size_t row)
{
    return *((const int64_t *)(const void *)s + row);
}
