/* SPDX-License-Identifier: Apache-2.0
 *
 * When the journal writes, and when it wants to be relieved. A small write takes the disk
 * hardly less time than one that also carries what comes meanwhile, so little waits until
 * the write before has arrived. Much goes beside it: the disk does more at a time, and
 * nobody waits for others. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The most writes at a time. */
enum { JOURNAL_WRITES_MAX = 4 };

/* Whether to write the bytes that wait now, while so many writes are under way. */
bool journal_write_pays(unsigned under_way, uint64_t waiting);

/* Whether more appends are likely to come at once than these: so many waited when the
 * last write arrived, for it or for the next, and mostly who is answered goes on. One in
 * eight may stay away. */
bool journal_expects(uint64_t gathered, uint64_t waited);

/* For how long at most it pays to wait for them, where a write takes `write_us`: the
 * fewer they are, the less is won. */
int64_t journal_patience(uint64_t gathered, uint64_t waited, int64_t write_us);

/* How long a write usually takes, when it was `usual_us` and another has taken `took_us`.
 * Up and down by equal steps finds about the median, whatever the rare long ones are. */
int64_t journal_usual(int64_t usual_us, int64_t took_us);

/* How long a small write takes that has the disk to itself, when it was `small_us` (0:
 * unknown) and another has taken `took_us`. Most may have waited behind large ones, so it
 * falls at once and rises slowly. */
int64_t journal_quickest(int64_t small_us, int64_t took_us);

/* Whether it pays to write much at once and only once, when that took `took_us` and a
 * small write takes `small_us`. A disk that needs hardly longer for much than for little
 * is waited for, not worked to its limit: then several writes at a time are sooner done,
 * also if each byte is written twice. */
bool journal_once_pays(int64_t took_us, int64_t small_us);

/* Whether blocks should be written once, with zeros, before such a write comes to them. A
 * small one is much quicker then. A large one hardly is, and the zeros would take its
 * part of the disk. */
bool journal_zeros_pay(uint64_t write_bytes);

/* Whether segments should catch up, so that journal files can be used again: `used` of at
 * most `most` files hold something. A checkpoint costs the same however much it releases,
 * and a recovery the more, the more it has to repeat: a quarter of the journal is full
 * first. Where many logs have a little each, `patience` files are, but never more than
 * half of them. */
bool journal_files_press(unsigned used, unsigned most, uint64_t patience);

/* A volume with a quota of operations lets small writes through quickly, and then stalls
 * until its next period. So does a virtual machine whose disk counts against its quota of
 * processor time. Gaps between the writes avoid that. Zero is a new one. */
struct journal_gap {
    int64_t gap_ns;    /* from the end of one write to the start of the next */
    int64_t worked_us; /* since the last stall, with the gaps */
};

/* A small write has taken `took_us`. The gap grows with each stall while they are
 * frequent enough to decide the p99, and shrinks by half in some 90,000 writes. */
void journal_gap_update(struct journal_gap *g, int64_t took_us, int64_t usual_us);
