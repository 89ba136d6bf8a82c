/* SPDX-License-Identifier: Apache-2.0
 *
 * What the room of the records keeps between calls, for its own files. */
#pragma once

#include "broker/core/records/record_time.h"
#include "broker/core/records/records.h"
#include "broker/core/records/send_throttle.h"
#include "broker/core/shard/room.h"
#include "proto/record/build.h"
#include "storage/store/store.h"

struct fetch;
struct produce_group;

struct records {
    struct room room;   /* in the journal, for producers */
    bool crowded;       /* somebody had to wait for it since the last look */
    uint64_t producing; /* requests that wait for the disk */
    TAILQ_HEAD(, produce_group) looked_into;
    struct memory_hold large_batch; /* for a batch that exceeds the store's memory */
    struct build build;             /* for batches of plain records */
    uint64_t sticky;                /* rotates the partition of keyless records */

    TAILQ_HEAD(, fetch) ready;  /* woken: look again at the end of the turn */
    TAILQ_HEAD(, fetch) parked; /* all that wait, woken or not */
    size_t parked_count;
    uint64_t fetches;               /* rotates who is served first */
    struct map registration_queues; /* registration.c; by producer id */
    struct send_throttle send_throttle;
    struct record_time_reader time_reader;
};

/* produce_wait.c: let go on what has waited for room in the journal. */
void produces_run(struct node *n);
/* fetch.c */
void fetches_run(struct node *n);
void fetches_stop(struct node *n);
