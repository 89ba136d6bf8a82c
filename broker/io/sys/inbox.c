/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/inbox.h"

#include "proto/base/check.h"

#include <sys/eventfd.h>

void inbox_init(struct inbox *inbox, int wake_fd)
{
    inbox->wake_fd = wake_fd;
    pthread_mutex_init(&inbox->lock, NULL);
    STAILQ_INIT(&inbox->items);
    atomic_init(&inbox->has_items, false);
}

void inbox_release(struct inbox *inbox)
{
    CHECK(STAILQ_EMPTY(&inbox->items));
    pthread_mutex_destroy(&inbox->lock);
}

void inbox_post(struct inbox *inbox, struct inbox_item *item)
{
    pthread_mutex_lock(&inbox->lock);
    STAILQ_INSERT_TAIL(&inbox->items, item, link);
    atomic_store(&inbox->has_items, true);
    if (inbox->wake_fd >= 0)
        CHECK(eventfd_write(inbox->wake_fd, 1) == 0);
    pthread_mutex_unlock(&inbox->lock);
}

void inbox_run(struct inbox *inbox)
{
    while (atomic_load_explicit(&inbox->has_items, memory_order_relaxed)) {
        struct inbox_item *item;

        pthread_mutex_lock(&inbox->lock);
        item = STAILQ_FIRST(&inbox->items);
        STAILQ_REMOVE_HEAD(&inbox->items, link);
        atomic_store(&inbox->has_items, !STAILQ_EMPTY(&inbox->items));
        pthread_mutex_unlock(&inbox->lock);
        item->run(item);
    }
}
