/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/topic_names.h"

#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

static int topic_names_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

size_t topic_names_sort(char **names, size_t count)
{
    size_t kept = 0;

    if (count == 0)
        return 0;
    qsort((void *)names, count, sizeof *names, topic_names_compare);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || strcmp(names[kept - 1], names[i]) != 0)
            names[kept++] = names[i];
    return kept;
}

bool topic_names_equal(struct topic_names a, struct topic_names b)
{
    bool is_equal = a.count == b.count;

    for (size_t i = 0; is_equal && i < a.count; i++)
        is_equal = strcmp(a.items[i], b.items[i]) == 0;
    return is_equal;
}

bool topic_names_have(struct topic_names list, const char *name)
{
    return list.count > 0 && bsearch((const void *)&name, (const void *)list.items,
                                     list.count, sizeof(char *), topic_names_compare);
}

struct topic_names topic_names_copy(struct topic_names from)
{
    struct topic_names copy = {NULL, from.count};

    if (from.count > 0)
        copy.items = (char **)must_alloc(from.count * sizeof(char *));
    for (size_t i = 0; i < from.count; i++)
        copy.items[i] = must_text(from.items[i]);
    return copy;
}

void topic_names_release(struct topic_names *list)
{
    for (size_t i = 0; i < list->count; i++)
        free(list->items[i]);
    free((void *)list->items);
    *list = (struct topic_names){0};
}
