/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/assignment.h"

#include <stdlib.h>
#include <string.h>

static int partition_compare(const leat_partition *item, const char *topic,
                             int32_t partition)
{
    const int names = strcmp(item->topic, topic);

    if (names)
        return names;
    return (item->partition > partition) - (item->partition < partition);
}

/* The first item that is not before the partition. */
static size_t lower_bound(const struct assignment *a, const char *topic,
                          int32_t partition)
{
    size_t low = 0, high = a->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (partition_compare(&a->items[middle], topic, partition) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_at(const struct assignment *a, size_t at, const char *topic,
                  int32_t partition)
{
    return at < a->count && partition_compare(&a->items[at], topic, partition) == 0;
}

void assignment_init(struct assignment *a)
{
    *a = (struct assignment){0};
    arena_init(&a->names, 0);
}

void assignment_release(struct assignment *a)
{
    free(a->items);
    arena_release(&a->names);
    assignment_init(a);
}

enum status assignment_add(struct assignment *a, const char *topic, int32_t partition)
{
    const char *name = a->count > 0 ? a->items[a->count - 1].topic : NULL;

    if (a->count == a->capacity) {
        const size_t capacity = a->capacity ? 2 * a->capacity : 8;
        leat_partition *grown = realloc(a->items, capacity * sizeof *grown);

        if (!grown)
            return STATUS_NO_MEMORY;
        a->items = grown;
        a->capacity = capacity;
    }
    if (!name || strcmp(name, topic) != 0)
        name = arena_text(&a->names, topic, strlen(topic));
    if (!name)
        return STATUS_NO_MEMORY;
    a->items[a->count++] = (leat_partition){.topic = name, .partition = partition};
    return STATUS_OK;
}

static int assignment_order(const void *a, const void *b)
{
    const leat_partition *other = b;

    return partition_compare(a, other->topic, other->partition);
}

void assignment_sort(struct assignment *a)
{
    size_t kept = 1;

    if (a->count == 0)
        return;
    qsort(a->items, a->count, sizeof *a->items, assignment_order);
    for (size_t i = 1; i < a->count; i++)
        if (assignment_order(&a->items[kept - 1], &a->items[i]) != 0)
            a->items[kept++] = a->items[i];
    a->count = kept;
}

bool assignment_contains(const struct assignment *a, const char *topic, int32_t partition)
{
    return is_at(a, lower_bound(a, topic, partition), topic, partition);
}
