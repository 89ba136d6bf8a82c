/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/bench/load/load.h"

#include <stdio.h>

void load_print_times(const char *name, const struct histogram *h)
{
    uint64_t below = 0;

    if (h->count == 0)
        return;
    printf(", \"%s_histogram\": {", name);
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; below += h->buckets[i++])
        if (h->buckets[i] > 0)
            printf(
                "%s\"%llu\": %llu", below > 0 ? ", " : "",
                (unsigned long long)histogram_at(
                    h, 100 * (double)(below + h->buckets[i]) / (double)h->count - 1e-9),
                (unsigned long long)h->buckets[i]);
    printf("}");
}
