/* SPDX-License-Identifier: Apache-2.0
 *
 * A machine that counts, on a simulated disk: its records are numbers, its state their
 * sum. */
#pragma once

#include "storage/machine/machine.h"
#include "tests/support/simdisk.h"

#include <check.h>
#include <string.h>

struct counter {
    struct simdisk *sim;
    struct disk *disk;
    struct store *store;
    struct machine *machine;
    uint64_t sum;
    int64_t next; /* the offset that must come next */
    unsigned done;
    unsigned applied;
    uint64_t snapshot_bytes;
    bool follows; /* what is committed is told it by its leader */
    struct instant now;
    bool ticks_by_hand;
    bool is_huge; /* no memory holds its snapshot */
    bool skips_contradictions, may_diverge;
    uint64_t refused;    /* a number that `apply` refuses, */
    enum status refusal; /* unless this is OK */
    unsigned padding;    /* records of 0 that a snapshot has besides the sum */
    uint64_t slip;       /* a snapshot's sum is wrong by so much */
    enum status failure;
    char why[256];
    char reports[4096]; /* "severity event: text" in a line each, as many as fit */
};

struct addition {
    struct machine_entry entry;
    struct counter *counter;
    enum status status;
    bool done;
};

#define assert_contains(text, part) \
    ck_assert_msg(strstr(text, part) != NULL, "no '%s' in '%.1500s'", part, text)

enum status counter_open(struct counter *c);
void counter_begin(struct counter *c, uint64_t seed, uint64_t snapshot_bytes);
void counter_close(struct counter *c);
void counter_end(struct counter *c);
void turn(struct counter *c);
void turns(struct counter *c, int n);
/* Add `count` numbers as one proposal. */
void propose(struct counter *c, struct addition *a, uint64_t first, size_t count);
void add(struct counter *c, uint64_t first, size_t count);
enum status install(struct counter *c, struct bytes data);
void forget(struct counter *c);
void on_piece(struct machine_read *r);
