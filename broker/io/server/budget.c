/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/budget.h"

#include "broker/io/sys/processors.h"
#include "proto/base/amount.h"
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
    CLIENT_BYTES = SOCKET_BYTES + 1024, /* with its struct connection */
    STACK_BYTES = 1024 * 1024,
    PROGRAM_BYTES = 32 * 1024 * 1024, /* of the address space: code and libraries */
    TRIM_MS = 1000,
    TRIM_BYTES_PER_MS = 1024 * 1024, /* of the limit */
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
    const uint64_t frame = (uint64_t)config_number(c, CONFIG_FRAME_BYTES_MAX);
    const uint64_t body = (uint64_t)config_number(c, CONFIG_HTTP_BODY_BYTES);

    if (config_number(c, CONFIG_MEMORY_LIMIT) != (int64_t)limit)
        budget_set_bytes(c, CONFIG_MEMORY_LIMIT, limit);
    budget_lower_default(c, CONFIG_HOT_BYTES, plan.hot);
    budget_lower_default(c, CONFIG_COMPACT_BYTES, plan.compaction);
    plan.requests = (uint64_t)config_number(c, CONFIG_MEMORY_REQUESTS);
    if (!budget_is_default(c, CONFIG_FRAME_BYTES_MAX))
        plan.configured_item = frame;
    if (!budget_is_default(c, CONFIG_HTTP_BODY_BYTES) && plan.configured_item < 4 * body)
        plan.configured_item = 4 * body;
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

static void budget_lock(bool is_locked)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

    CHECK((is_locked ? pthread_mutex_lock : pthread_mutex_unlock)(&mutex) == 0);
}

void budget_open(struct budget *b, struct memory_plan plan, const atomic_uint *sockets)
{
    *b = (struct budget){.sockets = sockets,
                         .statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC)};
    b->memory = memory_account_new(plan, budget_lock);
    hot_buffers_limit_cache(plan.batches * plan.shards);
}

void budget_close(struct budget *b)
{
    if (b->statm_fd >= 0)
        close(b->statm_fd);
    memory_account_free(b->memory);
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

/* The C library keeps free pages, which count against the limit like any others. A trim
 * takes longer for a larger heap. */
static void budget_trim_heap(struct budget *b, int64_t now_ms)
{
    const uint64_t limit = memory_account_plan(b->memory)->limit;

    if (memory_used(b->memory, MEMORY_OTHER) <= limit / 16 ||
        now_ms - b->trimmed_ms < (int64_t)amount_min(limit / TRIM_BYTES_PER_MS, TRIM_MS))
        return;
    b->trimmed_ms = now_ms;
    malloc_trim(0);
}

void budget_sample(struct budget *b, int64_t now_ms)
{
    if (now_ms - b->sampled_ms < BUDGET_SAMPLE_MS ||
        atomic_exchange(&b->is_sampling, true))
        return;
    b->sampled_ms = now_ms;
    memory_charge(b->memory, MEMORY_RECORDS, &b->record_bytes, hot_buffers_allocated());
    memory_charge(b->memory, MEMORY_TLS, &b->tls_bytes, atomic_load(&tls_bytes));
    /* Also those that no shard has taken over yet. */
    memory_charge(b->memory, MEMORY_CONNECTIONS, &b->client_bytes,
                  (size_t)*b->sockets * CLIENT_BYTES);
    b->process = budget_anonymous_bytes(b) + (uint64_t)*b->sockets * SOCKET_BYTES;
    memory_sample(b->memory, b->process);
    b->is_sampling = false;
    budget_trim_heap(b, now_ms);
}

bool budget_admit_connection(struct budget *b)
{
    if (memory_room(b->memory, MEMORY_CONNECTIONS) > 0)
        return true;
    memory_note_refusal(b->memory, MEMORY_CONNECTIONS);
    return false;
}
