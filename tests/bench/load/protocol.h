/* SPDX-License-Identifier: Apache-2.0
 *
 * What differs between the brokers: how a request looks, and where an answer ends. */
#pragma once

#include "tests/bench/load/load.h"
#include "proto/base/bytes.h"

/* A connection, and what came over it that nobody has looked at yet. */
struct wire {
    int fd;
    int number; /* among those of this process */
    struct writer in;
};

void wire_open(struct wire *w, const struct load *l, int number);
void wire_close(struct wire *w);
void wire_send(struct wire *w, const struct writer *out); /* all of it */
/* Take what has come; false if nothing is there, by `flags` or by the wire's patience. */
bool wire_receive(struct wire *w, int flags);
void wire_drop(struct wire *w, size_t len); /* the first `len` bytes are done with */
void wire_be_patient(struct wire *w, int64_t ms);

/* The records of one request. */
struct cargo {
    int64_t partition; /* the first of `spread` */
    int64_t records;   /* for each */
    uint64_t due_us;   /* when the first had to leave; 0: nobody asks */
    double step_us;    /* until the next */
};

/* The value of record `n` of it, with the time that it was due. */
struct bytes cargo_value(const struct cargo *c, const struct load *l, int64_t n);

struct answer {
    size_t len;      /* 0: it is not all there */
    bool counts;     /* it acknowledges something, or refuses it */
    int64_t refused; /* records */
};

struct consumer {
    const struct load *load;
    struct wire wire;
    bool is_ready;
    int64_t partition;
    int64_t offset; /* Kafka's place */
    char place[64]; /* Redis' */
    int64_t records, bytes;
    uint64_t first_us, last_us; /* when they came */
    bool watches;               /* how late they are */
    uint64_t since_us;          /* but not of those that were due before */
    struct histogram late;
};

/* These have come. Returns how many they are, for protocols that do not say it; 0 if the
 * consumer does not watch. */
int64_t consumer_see(struct consumer *c, struct bytes records);

struct protocol {
    const char *name;
    bool answers_each; /* record, unless the load is atomic; else each request */
    bool asks;         /* a consumer asks for each piece; else they come */
    void (*greet)(struct wire *w);
    void (*create)(const struct load *l, struct wire *w);
    void (*produce)(const struct load *l, const struct wire *w, const struct cargo *c,
                    struct writer *out);
    struct answer (*answer)(const struct load *l, struct wire *w, struct bytes in);
    /* Ask for the next piece; or, where they come by themselves, for all to come. */
    void (*ask)(const struct consumer *c, struct writer *out);
    /* The length of the first whole answer, of which the consumer has seen everything. */
    size_t (*take)(struct consumer *c, struct bytes in);
};

extern const struct protocol protocol_kafka, protocol_redis, protocol_nats;
