/* SPDX-License-Identifier: Apache-2.0
 *
 * What an operator should know of the disk, looked at once a second: that it is full,
 * slow, or does not keep up. What comes and goes is said once it has lasted, and is over
 * once it has stayed away for a while. A broker whose disk hangs or is full also hands
 * over its leaderships (cluster/member.c) and the controller's role. */
#include "broker/core/cluster/controller.h"
#include "broker/core/node/inner.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/config.h"
#include "proto/base/mark.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SLOW_MS = 100,    /* a healthy disk writes a group in less, spinning ones too */
    SLOW_SECONDS = 4, /* a hiccup is no news */
    CROWDED_SECONDS = 3,
    CALM_SECONDS = 30,
    MEMORY_CALM_SECONDS = 300, /* longer than a scrape interval or a client's backoff */
    HUNG_SECONDS = 5,
    FULL_SECONDS = 3, /* until it hands over, and with room until it takes part again */
};

/* Note whether it is `there` in this second; true while it counts as a problem. */
static bool lasts_for(struct spell *s, bool there, unsigned seconds,
                      unsigned calm_seconds)
{
    s->there = there ? s->there + 1 : 0;
    s->away = there ? 0 : s->away + 1;
    if (s->there >= seconds)
        s->counts = true;
    if (s->away >= calm_seconds)
        s->counts = false;
    return s->counts;
}

static bool pressure_has_lasted(struct spell *s, bool there, unsigned seconds)
{
    return lasts_for(s, there, seconds, CALM_SECONDS);
}

bool node_is_full(void *node)
{
    return inner(node)->pressure.unwritable.counts;
}

bool node_disk_hangs(const struct node *n)
{
    return inner(n)->pressure.stalled_seconds >= HUNG_SECONDS;
}

/* Counts ticks, not time: a process that was suspended has no disk to blame.
 * A frozen file system completes syncs and no writes. So while a journal write is under
 * way, a second with only a sync does not count as stalled, and does not end a stall. */
static void pressure_watch_hang(struct node *n, const struct store_stats *now)
{
    const uint64_t written = now->durable + now->segment_bytes_written;
    const bool has_synced = now->segment_syncs != inner(n)->pressure.synced;
    const bool is_stalled =
        written == inner(n)->pressure.written && (!has_synced || now->journal.writing) &&
        store_awaits_disk(n->store) && store_admit(n->store) != STATUS_DISK_FULL &&
        !inner(n)->pressure.was_full;

    inner(n)->pressure.written = written;
    inner(n)->pressure.synced = now->segment_syncs;
    inner(n)->pressure.stalled_seconds =
        is_stalled ? inner(n)->pressure.stalled_seconds + !has_synced : 0;
    if (!node_disk_hangs(n)) {
        problem_end(n, PROBLEM_DISK_HUNG, "");
        return;
    }
    MARK("a disk hangs");
    problem_begin(n, PROBLEM_DISK_HUNG, "", NULL);
}

static void watch_space(struct node *n, const struct store_stats *now)
{
    const bool full = store_admit(n->store) == STATUS_DISK_FULL || node_has_full_shard(n);

    lasts_for(&inner(n)->pressure.full, full, 1, FULL_SECONDS);
    lasts_for(&inner(n)->pressure.unwritable, full, FULL_SECONDS, FULL_SECONDS);
    if (inner(n)->pressure.full.counts)
        problem_begin(n, PROBLEM_DISK_FULL, "",
                      "%" PRIu64 " MiB are free, disk.reserve is %" PRId64 " MiB",
                      now->free_bytes >> 20,
                      config_number(n->o.config, CONFIG_DISK_RESERVE) >> 20);
    else
        problem_end(n, PROBLEM_DISK_FULL, "");
}

/* A write that takes longer than from one look to the next counts, too. */
static void watch_writes(struct node *n, const struct store_stats *now)
{
    const struct journal_stats *was = &inner(n)->pressure.journal, *is = &now->journal;
    const uint64_t writes = is->writes - was->writes;
    const uint64_t ms =
        writes > 0 ? (is->write_us - was->write_us) / writes / 1000 : 1000;
    const bool slow = writes > 0 ? ms >= SLOW_MS : was->writing && is->writing;

    if (!pressure_has_lasted(&inner(n)->pressure.slow, slow, SLOW_SECONDS))
        problem_end(n, PROBLEM_DISK_SLOW, "");
    else if (slow)
        problem_begin(n, PROBLEM_DISK_SLOW, "", "a journal write takes %" PRIu64 " ms",
                      ms);
    inner(n)->pressure.journal = *is;
}

/* Each shard has a journal of its own. */
static void watch_room(struct node *n)
{
    char place[24] = "";

    if (n->o.shards > 1)
        snprintf(place, sizeof place, "shard %u", n->o.shard);
    if (pressure_has_lasted(&inner(n)->pressure.crowded, records_were_crowded(n),
                            CROWDED_SECONDS))
        problem_begin(n, PROBLEM_JOURNAL_FULL, place, NULL);
    else
        problem_end(n, PROBLEM_JOURNAL_FULL, place);
}

static void watch_files(struct node *n)
{
    static const char place[] = "data directory";

    if (pressure_has_lasted(&inner(n)->pressure.short_of, disk_is_short(n->o.disk),
                            CROWDED_SECONDS))
        problem_begin(n, PROBLEM_FILES_SHORT, place,
                      "files of the data directory cannot be opened");
    else
        problem_end(n, PROBLEM_FILES_SHORT, place);
}

static const char *const memory_remedies[MEMORY_PARTS] = {
    [MEMORY_CONNECTIONS] = "close idle clients",
    [MEMORY_TLS] = "close idle clients",
    [MEMORY_PRODUCERS] = "reuse producers",
    [MEMORY_GROUPS] = "delete unused groups, and reuse ids",
    [MEMORY_MEMBERS] = "stop unused consumers",
    [MEMORY_MQTT] = "delete unused ones",
    [MEMORY_PARTITIONS] = "delete unused topics",
    [MEMORY_READERS] = "close unused subscribers",
};

static void pressure_watch_memory(struct node *n)
{
    struct memory_account *a = n->o.memory;
    const bool has_large_item = memory_take_refusal(a, MEMORY_REQUESTS);
    enum memory_part largest = MEMORY_CONNECTIONS;
    const char *refused = NULL;
    bool is_full;

    for (enum memory_part part = 0; part < MEMORY_PARTS; part++) {
        if (memory_take_refusal(a, part))
            refused = memory_part_row(part)->text;
        if (memory_remedies[part] != NULL &&
            memory_used(a, part) > memory_used(a, largest))
            largest = part;
    }
    is_full = memory_room(a, largest) == 0; /* no other part has less room */
    if (is_full && refused == NULL && !inner(n)->pressure.memory_full.counts)
        refused = memory_part_row(largest)->text;
    if (!lasts_for(&inner(n)->pressure.memory_full,
                   is_full || refused != NULL || has_large_item, 1, MEMORY_CALM_SECONDS))
        problem_end(n, PROBLEM_MEMORY_FULL, "");
    else if (has_large_item)
        problem_begin(n, PROBLEM_MEMORY_FULL, "",
                      "a request or a stored batch is too large for a limit of %" PRIu64
                      " MiB, of which %s take %" PRIu64
                      ": raise it, or produce less at once",
                      memory_account_plan(a)->limit >> 20, memory_part_row(largest)->text,
                      memory_used(a, largest) >> 20);
    else if (refused != NULL)
        problem_begin(n, PROBLEM_MEMORY_FULL, "",
                      "new %s are refused; %s take %" PRIu64 " of %" PRIu64 " MiB: %s",
                      refused, memory_part_row(largest)->text,
                      memory_used(a, largest) >> 20, memory_account_plan(a)->limit >> 20,
                      memory_remedies[largest]);
}

void node_watch_disk(struct node *n, const struct store_stats *now)
{
    watch_room(n);
    watch_files(n);
    pressure_watch_hang(n, now);
    /* All shards have the same disk. */
    if (n->o.shard != 0)
        return;
    watch_space(n, now);
    pressure_watch_memory(n);
    watch_writes(n, now);
    if (node_yields_for_hung_disk(n))
        quorum_step_down(n->quorum, -1, n->now);
    else if (node_is_full(n))
        controller_yield_for_full_disk(n->controller, n->now);
}
