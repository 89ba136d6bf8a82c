/* SPDX-License-Identifier: Apache-2.0
 *
 * The memory account (core/shard/memory_account.h) in a real process: its limit, the
 * defaults that follow from it, and the samples that keep it up to date. */
#pragma once

#include "broker/core/settings/config.h"
#include "broker/core/shard/memory_account.h"

#include <stdatomic.h>

enum {
    BUDGET_LIMIT_MIN = 32 * 1024 * 1024, /* and as much for each shard by default */
    BUDGET_SAMPLE_MS = 10,
};

struct budget {
    struct memory_account *memory;
    const atomic_uint *sockets;
    int statm_fd; /* -1: there is no /proc */
    _Atomic int64_t sampled_ms, trimmed_ms;
    atomic_bool is_sampling;
    _Atomic uint64_t process;                     /* the newest sample */
    size_t record_bytes, tls_bytes, client_bytes; /* as charged */
};

/* memory.limit, or else what the machine, the control group and the process' limits
 * allow. */
uint64_t budget_limit(const struct config *c);

/* Sets memory.limit, and lowers the defaults of the other memory settings to what it
 * allows. Values that somebody has set stay. */
struct memory_plan budget_fit(struct config *c, unsigned shards, uint64_t limit);

/* Before any thread starts, and before OpenSSL is used. */
void budget_prepare_process(void);

/* `sockets`: the number of accepted ones; it outlives the budget. */
void budget_open(struct budget *b, struct memory_plan plan, const atomic_uint *sockets);
void budget_close(struct budget *b);
/* From any thread: updates the budget, unless that was done within BUDGET_SAMPLE_MS. */
void budget_sample(struct budget *b, int64_t now_ms);
/* False if there is no room for another, which is noted. */
bool budget_admit_connection(struct budget *b);
