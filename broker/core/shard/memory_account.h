/* SPDX-License-Identifier: Apache-2.0
 *
 * The memory of a broker, in one account for all shards. The rules:
 *
 * 1. Reserve, then allocate. The account has 7/8 of the limit. What cannot be known in
 *    advance is charged afterwards: socket buffers, the store, responses without records,
 *    other brokers' requests, and whatever else a sample of the process shows.
 * 2. Clients and stored state do not free themselves, so together they get at most 3/8 of
 *    the limit, and each part at least 1/16. Beyond that they are refused. Their owners
 *    first drop what is idle or can be rebuilt.
 * 3. Buffers wait instead. Each class has four FIFO lanes, by the size of items. A lane
 *    holds at most as much as remains free (work: a quarter of that), and all together
 *    memory.requests. Small and medium lanes have a guaranteed part, which needs no lock.
 * 4. An empty lane gets its first item. A huge one has to fit, and until it does, other
 *    lanes treat its size as taken; except in replication, for which the memory may be
 *    waiting. There is one maximum size: memory_item_max.
 * 5. A client that holds buffers and makes no progress is closed only while their memory
 *    is wanted, the longest stalled first. A wait ends after MEMORY_WAIT_MS.
 * 6. Emergency stop: while the process is above 7/8 of the limit, only small input is
 *    granted. Above 15/16, with socket buffers, the newest waiting senders are closed.
 *
 * To avoid deadlock, wait only for a later class than those that you hold.
 *
 * Ownership: the account outlives its shards; holds and waits are the caller's. Any
 * thread may use the account, but only its own thread a memory_shard. NULL for either
 * means no limit. */
#pragma once

#include "broker/core/shard/memory_plan.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>

#define MEMORY_REFUSAL "the broker's memory budget (memory.limit) is used up"

enum {
    MEMORY_WAIT_MS = 20000, /* below the request timeout of Kafka's clients */
    MEMORY_SHARES = 32,     /* of what a class has left: memory_share */
};

struct memory_account;
struct memory_shard;

/* Locks or unlocks a mutex; NULL if there is one thread. */
typedef void memory_lock(bool is_locked);

struct memory_account *memory_account_new(struct memory_plan plan, memory_lock *lock);
void memory_account_free(struct memory_account *a);
const struct memory_plan *memory_account_plan(const struct memory_account *a);
struct memory_shard *memory_account_shard(struct memory_account *a, unsigned shard);

/* ---- parts ---- */

enum memory_part {
#define MEMORY_PART(name, label, is_persistent, text) MEMORY_##name,
#include "broker/core/shard/memory_parts.def"
#undef MEMORY_PART
    MEMORY_PARTS
};

struct memory_part_row {
    const char *label, *text;
    bool is_persistent;
};

const struct memory_part_row *memory_part_row(enum memory_part part);
uint64_t memory_used(struct memory_account *a, enum memory_part part);
/* How much a persistent part may grow now. */
uint64_t memory_room(struct memory_account *a, enum memory_part part);
/* Sets an owner's bytes in a part. `*counted` begins at 0, and must end there. */
void memory_charge(struct memory_account *a, enum memory_part part, size_t *counted,
                   size_t bytes);
/* The same if the part has room for the growth. Otherwise the refusal is noted. */
bool memory_admit(struct memory_account *a, enum memory_part part, size_t *counted,
                  size_t bytes);
/* For the problem memory_full. With MEMORY_REQUESTS: an item was above the maximum. */
void memory_note_refusal(struct memory_account *a, enum memory_part part);
/* Whether there was one since the last call. */
bool memory_take_refusal(struct memory_account *a, enum memory_part part);

/* `bytes`: what the process has, without socket buffers. */
void memory_sample(struct memory_account *a, uint64_t bytes);
bool memory_is_exhausted(const struct memory_account *a);

/* ---- buffers ---- */

enum memory_class {
    MEMORY_INPUT,       /* requests */
    MEMORY_OUTPUT,      /* freed when a client reads */
    MEMORY_WORK,        /* freed without any client: internal reads, decompression */
    MEMORY_REPLICATION, /* large batches that a follower receives */
    MEMORY_CLASSES
};

enum memory_lane {
    MEMORY_SMALL,
    MEMORY_MEDIUM,
    MEMORY_LARGE,
    MEMORY_HUGE,
    MEMORY_UNQUEUED, /* is only charged, and fills no other lane */
    MEMORY_LANES
};

/* The buffers of one owner, who sets `kind`, and may set `lane` to MEMORY_UNQUEUED. A
 * hold is small or medium by its total, and larger only by a single item. */
struct memory_hold {
    size_t bytes;
    enum memory_class kind;
    enum memory_lane lane;
};

struct memory_wait {
    struct memory_hold *hold;
    size_t least, most; /* above `least` it gets at most memory_share */
    void (*ready)(struct memory_wait *w);
    size_t bytes; /* the result, which was added to the hold; 0: the wait has expired */
    enum memory_lane lane; /* in which it has waited */
    /* Private. */
    struct memory_shard *shard; /* NULL: it does not wait */
    bool is_decided;
    int64_t since_ms;
    TAILQ_ENTRY(memory_wait) link;
};

/* What fits once other buffers have drained. Larger input must be refused. A larger
 * stored record must stay readable, so it is granted like one of this size. */
size_t memory_item_max(struct memory_account *a);
/* The same without a lock, as the shard saw it last. */
size_t memory_seen_item_max(const struct memory_shard *s);

/* True: granted. False: `ready` runs once in a later memory_run, unless it is cancelled.
 * `least` is above 0, and `w` does not wait yet. */
bool memory_reserve(struct memory_shard *s, struct memory_wait *w, int64_t now_ms);
/* The same, but false leaves it at that. */
bool memory_reserve_now(struct memory_shard *s, struct memory_wait *w);
/* Adds `bytes` to the hold if that needs no wait. */
bool memory_try_reserve(struct memory_shard *s, struct memory_hold *h, size_t bytes);
void memory_cancel(struct memory_wait *w); /* whether it waits or not */
/* Returns memory, or charges it. A hold must end at 0. */
void memory_hold_set(struct memory_shard *s, struct memory_hold *h, size_t bytes);

static inline bool memory_is_waiting(const struct memory_wait *w)
{
    return w->shard != NULL;
}

/* What one owner may take beyond its need. It falls to 0 as the class fills. */
size_t memory_share(const struct memory_shard *s, enum memory_class kind);
/* What is left of the account, as the shard saw it last. */
size_t memory_free(const struct memory_shard *s);
/* How much of this class others wait for (rule 5); all of it if nothing is left. */
size_t memory_wanted(struct memory_account *a, enum memory_class kind);

/* ---- for the event loop ---- */

/* Any thread may call `wake`, when the shard needs a memory_run. It must not use the
 * account. */
void memory_set_wake(struct memory_shard *s, void (*wake)(void *ctx), void *ctx);
/* Once in each turn: grants and expires waits, and runs the callbacks of this shard. */
void memory_run(struct memory_shard *s, int64_t now_ms);
/* When it is due at the latest; INT64_MAX if nothing waits. */
int64_t memory_deadline(const struct memory_shard *s, int64_t now_ms);
/* For a stop: all waits expire now, and later ones in the next memory_run. */
void memory_stop(struct memory_shard *s, int64_t now_ms);
/* Bytes of the shard's holds in a class. */
size_t memory_held(const struct memory_shard *s, enum memory_class kind);
/* When the oldest wait of any shard began; INT64_MAX if there is none. */
int64_t memory_oldest_wait_ms(struct memory_account *a);
