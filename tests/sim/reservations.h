/* SPDX-License-Identifier: Apache-2.0
 *
 * The real memory account of a broker's process, and the simulator's own count of what
 * its connections hold there. bounds.h compares them. */
#pragma once

#include "broker/core/shard/memory_account.h"

struct reservation;

/* Each process has a new one. It is never freed. */
struct sim_memory {
    struct memory_account *account;
    TAILQ_HEAD(, reservation) waits; /* oldest first */
    size_t held[MEMORY_CLASSES];
    size_t unqueued; /* of those bytes */
    /* When the node last had no hold of its own. */
    int64_t idle_ms[MEMORY_CLASSES];
    /* A response that was larger than its reservation, or 0. */
    size_t excess_response, excess_reservation;
};

struct reservation {
    struct sim_memory *memory;
    struct memory_shard *shard;
    void (*ready)(struct reservation *r); /* or NULL; without `bytes` it has expired */
    size_t bytes;
    bool is_waiting;
    int64_t since_ms;
    struct memory_hold hold;
    struct memory_wait wait;
    TAILQ_ENTRY(reservation) link;
};

struct sim_memory *sim_memory_new(struct memory_plan plan);
/* By the account, with the node's own holds. */
size_t sim_memory_held(const struct sim_memory *m, enum memory_class kind);

struct reservation reservation_of(struct sim_memory *m, unsigned shard,
                                  enum memory_class kind,
                                  void (*ready)(struct reservation *r));
/* These three first end what it holds or waits for. False: it waits. */
bool reservation_ask(struct reservation *r, size_t least, size_t most, int64_t now_ms);
void reservation_charge(struct reservation *r, size_t bytes); /* as MEMORY_UNQUEUED */
void reservation_return(struct reservation *r);
