/* SPDX-License-Identifier: Apache-2.0
 *
 * Where a shard finds the work that another thread has finished for it. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/queue.h>

struct inbox_item {
    void (*run)(struct inbox_item *item); /* on the shard */
    STAILQ_ENTRY(inbox_item) link;
};

struct inbox {
    int wake_fd; /* eventfd: written for each item; -1: nobody sleeps */
    pthread_mutex_t lock;
    STAILQ_HEAD(, inbox_item) items;
    atomic_bool has_items;
};

void inbox_init(struct inbox *inbox, int wake_fd);
/* No item is in it or on its way. */
void inbox_release(struct inbox *inbox);
/* From any thread. The item and the inbox may be gone when it returns. */
void inbox_post(struct inbox *inbox, struct inbox_item *item);
/* On the shard. */
void inbox_run(struct inbox *inbox);
