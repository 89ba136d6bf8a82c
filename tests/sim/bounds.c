/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/bounds.h"

#include "broker/core/settings/config.h"
#include "storage/store/store.h"
#include "tests/sim/client.h"

#include <inttypes.h>

/* Requests that a broker has at a time from each party besides batches: long polls,
 * heartbeats, and those that somebody gave up and it does not know of yet. */
enum { REQUESTS_MAX = 16 };
enum { WAITING_BUFFERS = 4, DOOR_MS_MAX = 3000 };
/* How often a batch is sent again while a broker stands still, to arrive all at once. */
enum { TRIES_MAX = 16 };

static void judge(struct oracle *o, const struct sim_broker *b, const char *what,
                  uint64_t has, uint64_t most)
{
    if (has > most)
        oracle_violation(o, "S18",
                         "broker %d has %" PRIu64 " %s, and %" PRIu64 " are the most",
                         b->number + 1, has, what, most);
}

/* Whoever holds memory, requests come in, and what clients hold stays within one message
 * of what they may, besides the first bytes of those that wait for the rest, and one
 * answer that has waited for long. */
static void judge_door(struct oracle *o, const struct sim_broker *b, const struct door *d)
{
    judge(o, b, "bytes of requests and answers", door_clients_hold(d),
          d->intake.limit + d->intake.frame_max + d->intake.begun_count * SEAT_FIRST +
              d->intake.apart_bytes);
    judge(o, b, "ms that a request waited at the door",
          (uint64_t)door_longest_wait(d, sim_broker_now(b).mono_ms), DOOR_MS_MAX);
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

void bounds_judge(struct oracle *o, const struct sim_broker *b)
{
    const struct swarm *s = b->swarm;
    const int64_t parties = s->brokers + s->producers + s->careless + s->readers +
                            s->keepers + s->members + s->laggard + s->http +
                            3 * swarm_transactional_ids(s) + 1;
    const int64_t batches =
        (s->producers + s->careless) * TOPICS_MAX * swarm_lanes(s) * s->window;

    if (b->world->event_count % 16 != 0)
        return;
    for (int64_t i = 0; i < s->shards; i++) {
        judge_shard(o, b, b->shards[i].node);
        judge_door(o, b, &b->shards[i].door);
    }
    judge(o, b, "requests", b->in_server,
          (uint64_t)(parties * REQUESTS_MAX + batches * TRIES_MAX));
}
