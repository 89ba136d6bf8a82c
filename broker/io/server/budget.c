/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/budget.h"

#include "broker/io/sys/processors.h"
#include "proto/base/check.h"
#include "storage/journal/hot_buffer.h"

#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    SOCKET_BYTES = 4096, /* the kernel's socket, inode, file and epoll entry */
    STACK_BYTES = 1024 * 1024,
    PROGRAM_BYTES = 32 * 1024 * 1024, /* of the address space: code and libraries */
    TRIM_MS = 1000,
    TRIM_BYTES_PER_MS = 1024 * 1024, /* of the limit, while it is exhausted */
};

/* ---- the limit ---- */

static uint64_t budget_resource_limit(bool of_address_space)
{
    struct rlimit limit;

    return getrlimit(of_address_space ? RLIMIT_AS : RLIMIT_DATA, &limit) == 0 &&
                   limit.rlim_cur != RLIM_INFINITY
               ? limit.rlim_cur
               : UINT64_MAX;
}

/* These limits also count what is mapped and not resident: stacks, the alignment of huge
 * pages, the unused ends of buffers. */
static uint64_t budget_limit_of_process(void)
{
    const uint64_t data = budget_resource_limit(false);
    const uint64_t space = budget_resource_limit(true);
    const uint64_t mapped = space > PROGRAM_BYTES ? space - PROGRAM_BYTES : 0;

    return (data < mapped ? data : mapped) / 3 * 2;
}

uint64_t budget_limit(const struct config *c)
{
    uint64_t limit = (uint64_t)config_number(c, CONFIG_MEMORY_LIMIT);

    if (limit == 0) {
        const uint64_t usable = memory_usable(), process = budget_limit_of_process();

        limit = usable < process ? usable : process;
    }
    return limit > BUDGET_LIMIT_MIN ? limit : BUDGET_LIMIT_MIN;
}

static bool budget_is_default(const struct config *c, enum config_key key)
{
    return c->values[key].origin == CONFIG_FROM_DEFAULT;
}

static void budget_set_bytes(struct config *c, enum config_key key, uint64_t bytes)
{
    char text[32], why[160];

    snprintf(text, sizeof text, "%" PRIu64, bytes);
    CHECK(config_set(c, bytes_of(config_row(key)->name), text, c->values[key].origin,
                     why) == STATUS_OK);
}

static void budget_lower_default(struct config *c, enum config_key key, uint64_t bytes)
{
    if (budget_is_default(c, key) && bytes < (uint64_t)config_number(c, key))
        budget_set_bytes(c, key, bytes);
}

struct memory_plan budget_fit(struct config *c, unsigned shards, uint64_t limit)
{
    const uint64_t hot = budget_is_default(c, CONFIG_HOT_BYTES)
                             ? 0
                             : (uint64_t)config_number(c, CONFIG_HOT_BYTES);
    struct memory_plan plan = memory_plan_make(limit, shards, hot);
    const uint64_t share = plan.pool / shards;
    const uint64_t frame = (uint64_t)config_number(c, CONFIG_FRAME_BYTES_MAX);
    const uint64_t body = (uint64_t)config_number(c, CONFIG_HTTP_BODY_BYTES);

    if (config_number(c, CONFIG_MEMORY_LIMIT) != (int64_t)limit)
        budget_set_bytes(c, CONFIG_MEMORY_LIMIT, limit);
    budget_lower_default(c, CONFIG_HOT_BYTES, plan.hot);
    budget_lower_default(c, CONFIG_COMPACT_BYTES, plan.compaction);
    budget_lower_default(c, CONFIG_MEMORY_REQUESTS,
                         share > plan.batches + plan.requests_min ? share - plan.batches
                                                                  : plan.requests_min);
    budget_lower_default(c, CONFIG_HTTP_BODY_BYTES, plan.body_max);
    if (!budget_is_default(c, CONFIG_FRAME_BYTES_MAX) && plan.request_max < frame)
        plan.request_max = frame;
    if (!budget_is_default(c, CONFIG_HTTP_BODY_BYTES) && plan.request_max < 4 * body)
        plan.request_max = 4 * body;
    return plan;
}

/* ---- OpenSSL's memory ---- */

static atomic_size_t tls_bytes;

static void *budget_tls_realloc(void *old, size_t size, const char *file, int line)
{
    const size_t before = malloc_usable_size(old);
    void *memory = NULL;

    if (size == 0)
        free(old);
    else if ((memory = realloc(old, size)) == NULL)
        return NULL;
    atomic_fetch_add_explicit(&tls_bytes, malloc_usable_size(memory) - before,
                              memory_order_relaxed);
    return memory;
}

static void *budget_tls_malloc(size_t size, const char *file, int line)
{
    return budget_tls_realloc(NULL, size, file, line);
}

static void budget_tls_free(void *memory, const char *file, int line)
{
    if (memory != NULL)
        budget_tls_realloc(memory, 0, file, line);
}

/* By default each thread maps 8 MiB for its stack, and 64 MiB for its heap. */
static void budget_map_less(void)
{
    pthread_attr_t attributes;

    CHECK(pthread_attr_init(&attributes) == 0);
    CHECK(pthread_attr_setstacksize(&attributes, STACK_BYTES) == 0);
    CHECK(pthread_setattr_default_np(&attributes) == 0);
    pthread_attr_destroy(&attributes);
    if (budget_resource_limit(true) != UINT64_MAX)
        mallopt(M_ARENA_MAX, 1);
}

void budget_prepare_process(void)
{
    /* If that is too late, TLS counts as MEMORY_OTHER. */
    (void)CRYPTO_set_mem_functions(budget_tls_malloc, budget_tls_realloc,
                                   budget_tls_free);
    if (budget_limit_of_process() < memory_usable())
        budget_map_less();
}

/* ---- samples ---- */

void budget_open(struct budget *b, struct memory_plan plan, unsigned shards,
                 const atomic_uint *sockets)
{
    *b = (struct budget){.sockets = sockets,
                         .statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC)};
    memory_budget_init(&b->memory, plan, shards);
    hot_buffers_limit_cache(plan.batches * shards);
}

void budget_close(struct budget *b)
{
    if (b->statm_fd >= 0)
        close(b->statm_fd);
    memory_budget_release(&b->memory);
}

/* The line begins with the pages that are mapped, resident, and resident of files. */
static uint64_t budget_anonymous_bytes(const struct budget *b)
{
    char line[128] = "", *at;
    uint64_t resident;

    if (b->statm_fd < 0 || pread(b->statm_fd, line, sizeof line - 1, 0) <= 0)
        return 0;
    resident = strtoull(line + strcspn(line, " "), &at, 10);
    return (resident - strtoull(at, NULL, 10)) * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* True for one caller in each interval. */
static bool budget_is_due(_Atomic int64_t *last_ms, int64_t now_ms, int64_t interval_ms)
{
    int64_t last = atomic_load_explicit(last_ms, memory_order_relaxed);

    return now_ms - last >= interval_ms &&
           atomic_compare_exchange_strong(last_ms, &last, now_ms);
}

/* A trim takes longer for a larger heap. */
static int64_t budget_trim_interval_ms(const struct budget *b)
{
    const int64_t ms = (int64_t)(b->memory.plan.limit / TRIM_BYTES_PER_MS);

    return ms < TRIM_MS && memory_budget_is_exhausted(&b->memory, true) ? ms : TRIM_MS;
}

int64_t budget_sample(struct budget *b, int64_t now_ms)
{
    if (!budget_is_due(&b->begun_ms, now_ms, BUDGET_SAMPLE_MS))
        return atomic_load(&b->sampled_ms);
    /* The C library keeps free pages, which count against the limit like any others. */
    if (memory_budget_part(&b->memory, MEMORY_OTHER) > b->memory.plan.limit / 16 &&
        budget_is_due(&b->trimmed_ms, now_ms, budget_trim_interval_ms(b)))
        malloc_trim(0);
    memory_budget_update(
        &b->memory,
        (struct memory_sample){.process = budget_anonymous_bytes(b),
                               .kernel = (uint64_t)atomic_load(b->sockets) * SOCKET_BYTES,
                               .records = hot_buffers_allocated(),
                               .tls = atomic_load(&tls_bytes)});
    atomic_store(&b->sampled_ms, now_ms);
    return now_ms;
}
