/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/bounds.h"

#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "storage/store/store.h"
#include "tests/sim/client.h"

#include <inttypes.h>
#include <string.h>

/* Requests that a broker has at a time from each party besides batches: long polls,
 * heartbeats, and those that somebody gave up and it does not know of yet. */
enum { REQUESTS_MAX = 16 };
enum { WAITING_BUFFERS = 4, REST_WAIT_MS = 1000 };
/* How often a batch is sent again while a broker stands still, to arrive all at once. */
enum { TRIES_MAX = 16 };
/* More than a lease and an election, also by a slow clock; more than any client's long
 * poll. */
enum { ISOLATED_MS = 3200, ISOLATED_WAIT_MS = 1500 };

static void judge(struct oracle *o, const struct sim_broker *b, const char *what,
                  uint64_t has, uint64_t most)
{
    if (has > most)
        oracle_violation(o, "S18",
                         "broker %d has %" PRIu64 " %s, and %" PRIu64 " are the most",
                         b->number + 1, has, what, most);
}

/* Only the account knows the node's own waits. */
static void bounds_judge_waits(struct oracle *o, const struct sim_broker *b,
                               int64_t most_ms)
{
    const struct reservation *first = TAILQ_FIRST(&b->memory->waits);
    const int64_t now_ms = sim_broker_now(b).mono_ms;
    int64_t since_ms = memory_oldest_wait_ms(b->memory->account);

    if (first != NULL && first->since_ms < since_ms)
        since_ms = first->since_ms;
    if (since_ms < now_ms - most_ms)
        oracle_violation(o, "L8",
                         "broker %d: a wait for memory has lasted %" PRId64 " ms",
                         b->number + 1, now_ms - since_ms);
}

static void bounds_judge_memory(struct oracle *o, const struct sim_broker *b)
{
    struct sim_memory *m = b->memory;
    const uint64_t limit = memory_account_plan(m->account)->limit;
    size_t total = 0;

    for (enum memory_class kind = 0; kind < MEMORY_CLASSES; kind++) {
        const size_t held = sim_memory_held(m, kind);

        if (held < m->held[kind])
            oracle_violation(o, "S26", "broker %d has granted %zu bytes, and counts %zu",
                             b->number + 1, m->held[kind], held);
        if (held == m->held[kind])
            m->idle_ms[kind] = sim_broker_now(b).mono_ms;
        total += held;
    }
    if (total - m->unqueued > limit)
        oracle_violation(o, "S26", "broker %d has reserved %zu bytes of %" PRIu64,
                         b->number + 1, total - m->unqueued, limit);
    if (m->excess_response > 0)
        oracle_violation(o, "S27",
                         "broker %d sends %zu bytes of records, and reserved %zu",
                         b->number + 1, m->excess_response, m->excess_reservation);
    bounds_judge_waits(o, b, b->stopping ? 0 : MEMORY_WAIT_MS);
}

/* The node's own holds. Those of hogs outlast a stop. */
static void bounds_expect_returned(struct oracle *o, const struct sim_broker *b,
                                   enum memory_class kind, const char *when)
{
    const size_t bytes = sim_memory_held(b->memory, kind) - b->memory->held[kind];

    if (bytes > 0)
        oracle_violation(o, "S28", "broker %d holds %zu bytes of class %d %s",
                         b->number + 1, bytes, (int)kind, when);
}

void bounds_judge_rest(struct oracle *o, const struct sim_broker *b, int64_t rest_ms)
{
    bounds_judge_waits(o, b, REST_WAIT_MS);
    for (enum memory_class kind = 0; kind < MEMORY_CLASSES; kind++)
        if (b->memory->idle_ms[kind] < sim_broker_now(b).mono_ms - rest_ms)
            bounds_expect_returned(o, b, kind, "at rest");
}

void bounds_judge_closed(struct oracle *o, const struct sim_broker *b)
{
    struct memory_account *a = b->memory->account;

    for (enum memory_class kind = 0; kind < MEMORY_CLASSES; kind++)
        bounds_expect_returned(o, b, kind, "after its stop");
    for (enum memory_part part = 0; part < MEMORY_PARTS; part++)
        if (part != MEMORY_REQUESTS && part != MEMORY_OTHER && memory_used(a, part) > 0)
            oracle_violation(
                o, "S28", "broker %d counts %" PRIu64 " bytes for %s after its stop",
                b->number + 1, memory_used(a, part), memory_part_row(part)->text);
}

/* What the segments have not taken yet stays in memory as well as in the journal, so the
 * budget may be exceeded by that, by what waits to be written, and not by more. A full
 * journal grows until the word that makes room is in it, and that may wait behind all
 * that may be in memory: files for that, half empty perhaps. */
static void judge_shard(struct oracle *o, const struct sim_broker *b,
                        const struct node *n)
{
    const struct config *c = b->config;
    const uint64_t files = (uint64_t)config_number(c, CONFIG_JOURNAL_FILES);
    const uint64_t file_bytes = (uint64_t)config_number(c, CONFIG_JOURNAL_FILE_BYTES);
    const uint64_t bytes = (uint64_t)config_number(c, CONFIG_HOT_BYTES) +
                           files * file_bytes + 2 * WAITING_BUFFERS * JOURNAL_BUFFER;
    struct store_stats stats;

    store_stats(node_store(n), &stats);
    judge(o, b, "bytes of new records in memory", stats.journal.hot_bytes, bytes);
    judge(o, b, "journal files", stats.journal.files, files + 2 * bytes / file_bytes);
}

/* A request may still wait for the disk or for memory, and for the broker to join. An
 * only voter needs no other broker. */
static void bounds_judge_isolated(struct oracle *o, const struct sim_broker *b)
{
    const struct node *first = b->shards[0].node;

    if (b->world->now - b->contact_at < ISOLATED_MS * MILLISECOND ||
        quorum_is_alone(first->quorum) || !lease_has_joined(first) ||
        simdisk_pending(b->disk) + simdisk_held(b->disk) > 0 ||
        disk_is_short(simdisk_disk(b->disk)) ||
        memory_oldest_wait_ms(b->memory->account) != INT64_MAX)
        return;
    for (int64_t i = 0; i < b->swarm->shards; i++) {
        struct request *r = door_request_older_than(
            &b->shards[i].door, sim_broker_now(b).mono_ms - ISOLATED_WAIT_MS);

        /* The gateway retries during the grace period. */
        if (r != NULL &&
            (strcmp(net_name_of(r), "GET") == 0 || strcmp(net_name_of(r), "POST") == 0) &&
            b->world->now - b->contact_at <
                (ISOLATED_MS + GRACE_CLIENT + 2 * ISOLATED_WAIT_MS) * MILLISECOND)
            continue;
        /* A page asks one leader, and then the others. */
        if (r != NULL && strcmp(net_name_of(r), "GET") == 0)
            r = door_request_older_than(&b->shards[i].door, sim_broker_now(b).mono_ms -
                                                                2LL * ISOLATED_WAIT_MS);
        if (r != NULL)
            oracle_violation(
                o, "L10",
                "broker %d is isolated, and has held a client's %s for %" PRId64 " ms",
                b->number + 1, net_name_of(r),
                sim_broker_now(b).mono_ms - r->arrived.mono_ms);
    }
}

void bounds_judge(struct oracle *o, const struct sim_broker *b)
{
    const struct swarm *s = b->swarm;
    const int64_t parties = s->brokers + s->producers + s->careless + s->readers +
                            s->keepers + s->members + s->laggard + s->http +
                            3 * swarm_transactional_ids(s) + 1;
    const int64_t batches =
        (s->producers + s->careless) * TOPICS_MAX * swarm_lanes(s) * s->window;
    unsigned requests = b->in_server;

    bounds_judge_memory(o, b);
    bounds_judge_isolated(o, b);
    if (b->world->event_count % 16 != 0) /* the rest changes slowly */
        return;
    for (int64_t i = 0; i < s->shards; i++) {
        judge_shard(o, b, b->shards[i].node);
        requests -= door_waiting_responses(&b->shards[i].door);
    }
    judge(o, b, "requests", requests,
          (uint64_t)(parties * REQUESTS_MAX + batches * TRIES_MAX));
}
