/* SPDX-License-Identifier: Apache-2.0
 *
 * What producers wrote, laid beside what groups found in the partitions. The ledger is
 * told of both, has no clock and no socket, and notes in the tally whatever should not
 * be.
 *
 * Causes come first: a record is told as written before anybody can have read it, and
 * what one member finished before another member of its group can go on behind it.
 * Answers to producers may come late.
 *
 * Each writer numbers its records from 0. Of each partition the ledger remembers a window
 * of offsets, beginning where not all groups have been yet. An offset is judged once,
 * when the last group has passed it, and then forgotten; so the memory is the same after
 * an hour and after a month. ledger_limit says how far a writer may go on without leaving
 * the window. */
#pragma once

#include "tools/leat/verify/verify_tally.h"

#include <stddef.h>

enum { PARTITIONS_MAX = 64, GROUPS_MAX = 4, LANES_MAX = 64 };

struct ledger_writer {
    const char *name;
    bool numbered;    /* the broker stores each record once */
    bool leader_only; /* acknowledged by the leader's disk alone */
    /* Record n is in one partition with n + lanes and so on; 0: anywhere. */
    unsigned lanes;
};

struct ledger_plan {
    const struct ledger_writer *writers;
    unsigned writer_count; /* up to 255 */
    const char *const *groups;
    unsigned group_count;
    int32_t partitions;
    int64_t places; /* offsets that are remembered, of all partitions together */
};

/* Somebody has finished a record that he found at this offset. */
struct ledger_find {
    int64_t offset;
    uint64_t number;
    uint32_t writer; /* LEDGER_NOBODY: it is not one of ours */
};

enum { LEDGER_NOBODY = UINT32_MAX };

struct ledger;

/* `plan` is copied, what it points to is borrowed. NULL without memory. */
struct ledger *ledger_new(const struct ledger_plan *plan, struct tally *tally);
void ledger_free(struct ledger *l);

/* What lies before `offset` is none of our business. Before anything is written. */
void ledger_begin(struct ledger *l, int32_t partition, int64_t offset);

/* The writer may send the numbers below this one. */
uint64_t ledger_limit(const struct ledger *l, unsigned writer);
/* It is about to send the numbers below `end`. */
void ledger_written(struct ledger *l, unsigned writer, uint64_t end);
void ledger_acknowledged(struct ledger *l, unsigned writer, uint64_t number,
                         int32_t partition, int64_t offset);
/* `surely`: it was refused and is not stored; else nobody knows. */
void ledger_failed(struct ledger *l, unsigned writer, uint64_t number, bool surely);

/* A member of the group has finished these records, in the order of their offsets, and
 * all before `next`. Returns how many of them the group had finished before. */
uint64_t ledger_finished(struct ledger *l, unsigned group, const char *member,
                         int32_t partition, const struct ledger_find *finds, size_t count,
                         int64_t next);

/* The partition has got another leader, while it had more than one replica. */
void ledger_led_anew(struct ledger *l, int32_t partition);

/* All groups have come to `ends`, one per partition, and to all that more than a leader
 * has acknowledged. */
bool ledger_is_read(const struct ledger *l, const int64_t *ends);
/* The last word. `ends` NULL: the end was not waited for, so what is unread is nobody's
 * fault. */
void ledger_close(struct ledger *l, const int64_t *ends);
