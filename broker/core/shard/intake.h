/* SPDX-License-Identifier: Apache-2.0
 *
 * Load slows senders down; it never stops or refuses anybody. An intake keeps the books
 * of the memory that one shard has for requests, and says who may be read now, and how
 * much.
 *
 * Each connection has a seat there: what it holds in memory (a message that has begun to
 * arrive, requests at the node, answers that it has not taken). Whatever is large and of
 * known size is claimed before it comes in: the rest of a message, an answer that is to
 * be read from disk. What the claims of a shard may bring and what it holds together stay
 * within `limit`, so whoever was let in can be read to the end. The others wait in line,
 * with their bytes in the kernel, and go on as soon as there is room.
 *
 * - Who holds little always gets through: an eighth is kept for small requests, and what
 * there is of large ones does not count as little. When memory is short, so little is
 * read first of a message that its size is known, and any number may begin.
 * - Who has finished large things before gets the rest. Who has not may use only part of
 *   it: nobody knows yet whether he will.
 * - One claim at a time may pass these limits, so that nobody waits for ever and any size
 *   is possible: by turns the newest, whose sender is surely there, and the one who has
 *   waited longest. So memory is exceeded by one message at most.
 * - What is held may itself wait behind an answer that waits for memory, as requests of
 *   a connection are carried out in order. So one answer at a time that has waited for
 *   long is let in whatever is used, and does not count until it was taken.
 * - A sender who stops half way keeps what has arrived, and loses the room for the rest
 * to those who wait. It can always have it again: finishing gives back more than it
 * takes.
 * - Of the requests above `large_request`, a broker has one at a time: the shard holds
 * the overdraft until that seat is small again.
 * - Fetched records take at most half of the limit. New readers get none above 3/8, and
 * those with unread output none above a quarter, so stalled readers leave room for the
 * others. Grants are small before that.
 * - The limit can fall below what waiting requests hold already. Then producers still
 * have `reserve`, and known readers their half. Fetches that wait for memory in such
 * numbers that they keep small requests out are given 0 bytes after a while.
 * - While memory is exhausted only other brokers are served, and a few small
 * requests, which may free memory. Fetches are given 0 bytes after a while, as their
 * readers may be what holds it.
 * - Other brokers, and those who still say who they are, never wait: what fills the
 * memory may be waiting for them.
 *
 * No clock, no sockets, no memory of its own: seats and claims are the caller's. */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

enum {
    SEAT_SMALL = 96 * 1024,  /* who has no more than this holds little */
    SEAT_FIRST = 4 * 1024,   /* so much of a message tells how large it is */
    CLAIM_PATIENCE_MS = 50,  /* with a sender who stops, while others wait */
    CLAIM_COPY_MS = 16,      /* more, for each MiB that it holds */
    CLAIM_BYTES_PER_MS = 64, /* who is slower has stopped */
    CLAIM_LOOK_MS = 25,      /* intake_next is to be asked so often while they do */
    CLAIM_LONG_MS = 1000,    /* for an answer */
    CLAIM_FETCH_MS = 250,    /* for a fetch that keeps others out */
    CLAIM_PASS_MS = 100,     /* between two claims that pass a lowered limit by far */
};

/* What a seat holds of something large that does not come on. */
enum part {
    PART_NONE,
    PART_FIRST,   /* its beginning, while it waits in line for the rest */
    PART_STOPPED, /* it had room for all of it, and its sender stopped */
};

struct seat {
    size_t holds;    /* bytes */
    size_t expects;  /* for which its claims were given room, still to come */
    size_t output;   /* of `holds`: answers that its peer has not taken */
    size_t finished; /* the largest thing that it has sent or read to the end */
    bool first;      /* a broker, or somebody who greets */
    bool is_broker;
    enum part part;
};

enum claim_state { CLAIM_NONE, CLAIM_WAITS, CLAIM_GIVEN };

struct claim {
    struct seat *seat;
    bool by_peer : 1;   /* what comes is sent by the peer: it may stop */
    bool begun : 1;     /* part of it is in memory: what the seat holds includes that */
    bool again : 1;     /* it had room before, for the same thing */
    bool is_fetch : 1;  /* for records that are to be read */
    bool is_behind : 1; /* a fetch whose peer has not read earlier answers yet */
    enum claim_state state;
    size_t bytes;     /* still to come; while it waits: how many at least */
    size_t bytes_max; /* how many it can use; once given, no more than its share */
    int64_t since_ms; /* it waits; or its peer has sent nothing worth mentioning */
    TAILQ_ENTRY(claim) link;
};

TAILQ_HEAD(claim_list, claim);

struct intake {
    size_t limit;              /* bytes */
    size_t limit_max;          /* as it began: intake_set_limit stays below */
    size_t frame_max;          /* the largest message */
    size_t small;              /* bytes of those who hold little, */
    size_t begun;              /* of beginnings that wait for the rest, */
    size_t begun_count;        /* which are so many, */
    size_t large;              /* and of all others, with what they expect */
    struct claim_list waiting; /* the longest first */
    struct claim_list given;
    const struct claim *beyond; /* the one that was let in past the limits, or NULL */
    const struct seat *apart;   /* has an answer that does not count, or NULL */
    size_t apart_bytes;         /* all that it holds and expects */
    bool oldest_next;           /* whose turn that is next */
    bool freed;                 /* something, since intake_next last said NULL */
    int64_t looked_ms;          /* for those who stopped half way */
    int64_t passed_ms;          /* when `beyond` was last set */
    size_t stopped;             /* bytes that seats with PART_STOPPED hold */
    size_t fetched;             /* bytes of output, and of fetches' claims */
    bool is_exhausted;          /* intake_set_limit */
    bool pauses_fetches;        /* intake_pause_fetches */
    /* Set by the owner, if shards share an overdraft. */
    atomic_bool *overdraft;
    size_t large_request;
    size_t overdraft_max; /* bytes that it allows now */
    size_t reserve;
    const struct seat *overdrawn; /* for which this shard has it, or NULL */
    int64_t overdraft_after_ms;   /* it does not take it again before */
};

void intake_init(struct intake *i, size_t limit, size_t frame_max);
/* What is given stays. `is_exhausted`: clients must wait for lack of memory. */
void intake_set_limit(struct intake *i, size_t limit, bool is_exhausted);
/* While it is set, clients' fetches wait. */
void intake_pause_fetches(struct intake *i, bool pauses);
/* Bytes that all hold, or may still get. */
size_t intake_used(const struct intake *i);

/* A seat holds so much now. */
void intake_hold(struct intake *i, struct seat *s, size_t bytes);
/* So much of it is output. */
void intake_hold_output(struct intake *i, struct seat *s, size_t bytes);
/* It has sent, or read, something of this size to the end. */
void intake_finished(struct seat *s, size_t bytes);
/* Its peer has taken all answers that there were. */
void intake_taken(struct intake *i, const struct seat *s);

/* `c->seat`, `c->by_peer` and `c->begun` are set. May at least `least` bytes more come
 * in? Then c->bytes says how many: up to `most`, fewer if memory is short. Else the claim
 * waits in line, and intake_next will return it. Asking again changes nothing. */
bool intake_claim(struct intake *i, struct claim *c, size_t least, size_t most,
                  int64_t now_ms);
/* Whether a request that is in memory already may go to the node at once: its answer will
 * take memory, too. Else it needs a claim. */
bool intake_may_answer(const struct intake *i, const struct seat *s);
/* So much is fetched that `is_behind` matters. */
bool intake_has_many_readers(const struct intake *i);
/* The peer of a waiting fetch that `is_behind` has read its earlier answers. */
void intake_caught_up(struct intake *i, struct claim *c);
/* Somebody may read some more than was claimed, which saves him a turn. */
bool intake_has_plenty(const struct intake *i);
/* So many of its bytes are still to come; the others are in what the seat holds. */
void intake_arrived(struct intake *i, struct claim *c, size_t left, int64_t now_ms);
/* All of it has come, or nothing more will. */
void intake_drop(struct intake *i, struct claim *c);

/* The next of those who wait that may go on, now with its room; NULL: nobody. */
struct claim *intake_next(struct intake *i, int64_t now_ms);
/* Somebody waits, and intake_next may know more than last time. */
bool intake_has_news(const struct intake *i);
bool intake_is_short(const struct intake *i);        /* a claim is queued */
bool intake_wants_overdraft(const struct intake *i); /* a queued claim needs it */

/* Pure: since when a peer has kept us waiting, which was `since_ms` before it moved these
 * bytes. Whoever is as quick as `per_ms` owes nothing; a byte now and then buys no time.
 */
int64_t intake_pace(int64_t since_ms, size_t bytes, size_t per_ms, int64_t now_ms);
