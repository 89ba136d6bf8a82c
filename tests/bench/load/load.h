/* SPDX-License-Identifier: Apache-2.0
 *
 * One thin client for brokers of three kinds, so that whoever compares them compares
 * brokers: requests are made before the clock starts, and nothing is parsed that need not
 * be. Everything is on this machine.
 *
 *     load kafka|redis|nats WHAT PORT [NAME=VALUE...]
 *
 * create   a topic, stream or subject
 * produce  `connections` with `in-flight` requests each, for `ms` or `total`; at `rate`
 *          records a second, or as fast as they are answered
 * tail     one producer, `rate` records a second or as many as `in-flight` requests
 *          carry, while `consumers` read what comes; how late is each record?
 * read     from the beginning, as fast as it comes (kafka)
 * again    `consumers` read the first `total` records again and again (kafka)
 * idle     `connections` that say nothing
 *
 * Each prints one line of JSON. main.c has the names with their defaults. */
#pragma once

#include "tools/leat/bench/histogram.h"

#include <stddef.h>
#include <stdint.h>

struct protocol;

struct load {
    const struct protocol *protocol;
    const char *topic;
    uint8_t *value; /* `size` bytes */
    int64_t port;
    int64_t broker; /* its process, to tell what it costs; 0: nobody asks */
    int64_t partitions;
    int64_t spread;  /* partitions of one request */
    int64_t own;     /* that each connection produces to; 0: all */
    int64_t first;   /* the partition of the first connection */
    int64_t records; /* for each of them */
    int64_t size;    /* bytes of a value */
    int64_t connections;
    int64_t in_flight;
    int64_t consumers;
    int64_t rate;
    int64_t total; /* records; 0: as many as fit into `ms` */
    int64_t ms;
    int64_t fetch_bytes;
    int64_t atomic; /* NATS: the records of a request are one atomic batch */
};

void load_create(struct load *l);
void load_produce(struct load *l);
void load_tail(struct load *l);
void load_read(struct load *l);
void load_again(struct load *l);
void load_idle(struct load *l);

/* There is nothing to measure: say why, and end. */
_Noreturn void load_die(const char *what, const char *why);

/* What broker and client have used since; in microseconds of processor time. */
struct cost {
    int64_t broker;
    int64_t client;
};
struct cost load_cost(const struct load *l);

/* `,"NAME_histogram": {"MICROSECONDS": COUNT, ...}` into the line of JSON; nothing if
 * it is empty. */
void load_print_times(const char *name, const struct histogram *h);
/* The rest of the line: how many records and bytes, in which time, at which cost. */
void load_print_sums(const struct load *l, int64_t records, int64_t bytes,
                     uint64_t took_us, struct cost since);
