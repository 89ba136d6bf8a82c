/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/large.h"

#include <malloc.h>
#include <stdbool.h>
#include <stdlib.h>

/* Stands in the memory that is kept. */
struct piece {
    struct piece *next;
    size_t size;
    bool is_idle; /* nobody has wanted it since the last trim */
};

static _Thread_local struct {
    struct piece *first; /* the one freed last */
    size_t bytes, bytes_max;
} kept;

/* The smallest that is large enough, but none much larger: another request wants that. */
static struct piece **find(size_t size)
{
    struct piece **best = NULL;

    for (struct piece **at = &kept.first; *at != NULL; at = &(*at)->next)
        if ((*at)->size >= size && (*at)->size / 2 <= size &&
            (best == NULL || (*at)->size < (*best)->size))
            best = at;
    return best;
}

static struct piece *take(struct piece **at)
{
    struct piece *p = *at;

    *at = p->next;
    kept.bytes -= p->size;
    return p;
}

void *large_alloc(size_t size)
{
    struct piece **at = find(size);

    return at != NULL ? take(at) : malloc(size);
}

void large_free(void *memory)
{
    struct piece *p = memory;
    const size_t size = malloc_usable_size(memory);

    if (size < sizeof *p || size > kept.bytes_max - kept.bytes) {
        free(memory);
        return;
    }
    *p = (struct piece){.next = kept.first, .size = size};
    kept.first = p;
    kept.bytes += size;
}

size_t large_trim(void)
{
    struct piece **at = &kept.first;

    while (*at != NULL) {
        if ((*at)->is_idle) {
            free(take(at));
        } else {
            (*at)->is_idle = true;
            at = &(*at)->next;
        }
    }
    return kept.bytes;
}

void large_keep(size_t bytes_max)
{
    while (kept.first != NULL)
        free(take(&kept.first));
    kept.bytes_max = bytes_max;
}
