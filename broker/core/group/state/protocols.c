/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/protocols.h"

#include <string.h>

const struct protocol *protocols_find(const struct protocols *p, const char *name)
{
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->items[i].name, name) == 0)
            return &p->items[i];
    return NULL;
}

bool protocols_equal(const struct protocols *a, const struct protocols *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->items[i].name, b->items[i].name) != 0 ||
            !bytes_equal(a->items[i].metadata, b->items[i].metadata))
            return false;
    return true;
}

size_t protocols_bytes(const struct protocols *p)
{
    size_t bytes = 0;

    for (size_t i = 0; i < p->count; i++)
        bytes += strlen(p->items[i].name) + p->items[i].metadata.len;
    return bytes;
}

static bool is_common(const struct protocols *const *members, size_t count,
                      const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (protocols_find(members[i], name) == NULL)
            return false;
    return true;
}

/* How many members want it more than any other one that is common. */
static size_t votes(const struct protocols *const *members, size_t count,
                    const struct protocols *common, const char *name)
{
    size_t votes = 0;

    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < members[i]->count; k++)
            if (protocols_find(common, members[i]->items[k].name) != NULL) {
                votes += strcmp(members[i]->items[k].name, name) == 0;
                break;
            }
    return votes;
}

const char *protocols_choose(const struct protocols *const *members, size_t count)
{
    struct protocol items[PROTOCOLS_MAX];
    struct protocols common = {.items = items};
    const char *best = NULL;
    size_t most = 0;

    for (size_t i = 0; count > 0 && i < members[0]->count; i++)
        if (is_common(members, count, members[0]->items[i].name))
            items[common.count++] = members[0]->items[i];
    for (size_t i = 0; i < common.count; i++) {
        size_t n = votes(members, count, &common, items[i].name);

        if (n > most) {
            most = n;
            best = items[i].name;
        }
    }
    return best;
}
