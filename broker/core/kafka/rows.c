/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's requests name many things where ours name one. */
#include "broker/core/kafka/kafka.h"

#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/threshold.h"

/* A request may have very many rows, and each question takes memory and a place in the
 * queues behind it. */
THRESHOLD(AT_A_TIME, 64, 1);

void kafka_rows_go_on(struct kafka_call *c, struct kafka_rows *rows)
{
    while (c->away < AT_A_TIME && rows->next < rows->count)
        rows->begin(c, rows->next++);
    if (c->away == 0)
        kafka_answer(c, rows->answer);
}

struct kafka_named *kafka_rows_named(struct kafka_call *c, const char *const *names,
                                     size_t *count)
{
    struct kafka_named *named = kafka_alloc(c, *count * sizeof *named);
    struct map first;
    size_t n = 0;

    map_init(&first);
    for (size_t i = 0; i < *count; i++) {
        const struct bytes key = bytes_of(names[i]);
        struct kafka_named *before = map_get(&first, key);

        if (before != NULL) {
            before->twice = true;
            continue;
        }
        named[n].at = i;
        CHECK(map_put(&first, key, &named[n++])); /* as must_alloc */
    }
    map_release(&first);
    *count = n;
    return named;
}
