/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/past_reads.h"

#include <stdlib.h>
#include <string.h>

struct past_entry {
    struct past_read read;
    struct bytes key;
    uint8_t key_bytes[];
};

void past_reads_put(struct map *reads, struct bytes key, struct past_read read)
{
    struct past_entry *e;
    size_t first = 0;

    free(map_remove(reads, key));
    if (reads->count == PAST_READS_MAX) {
        e = map_next(reads, &first);
        free(map_remove(reads, e->key));
    }
    e = malloc(sizeof *e + key.len);
    if (!e)
        return;
    e->read = read;
    e->key = (struct bytes){memcpy(e->key_bytes, key.data, key.len), key.len};
    if (!map_put(reads, e->key, e))
        free(e);
}

const struct past_read *past_reads_get(const struct map *reads, struct bytes key)
{
    const struct past_entry *e = map_get(reads, key);

    return e ? &e->read : NULL;
}

void past_reads_release(struct map *reads)
{
    struct past_entry *e;

    for (size_t i = 0; (e = map_next(reads, &i));)
        free(e);
    map_release(reads);
}
