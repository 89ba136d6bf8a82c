/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/consumer_protocol.h"

#include "proto/base/memory.h"

#include <stdlib.h>

static struct consumer_list list_of(struct bytes from, bool has_partitions)
{
    struct consumer_list l = {.in = reader_of(from.data, from.len),
                              .has_partitions = has_partitions};

    read_i16(&l.in); /* later versions only add to the end */
    l.left = read_u32(&l.in);
    return l;
}

struct consumer_list consumer_subscription(struct bytes metadata)
{
    return list_of(metadata, false);
}

struct consumer_list consumer_assignment(struct bytes given)
{
    return list_of(given, true);
}

bool consumer_next(struct consumer_list *l, struct consumer_topic *out)
{
    if (l->left == 0)
        return false;
    l->left--;
    out->name = read_bytes(&l->in, read_u16(&l->in));
    out->partitions = (struct bytes){0};
    if (l->has_partitions)
        out->partitions = read_bytes(&l->in, (size_t)read_u32(&l->in) * 4);
    return reader_status(&l->in) == STATUS_OK;
}

/* Reads the rest of a list, and the user data behind it. */
static struct bytes consumer_user_data(struct consumer_list *l)
{
    struct consumer_topic t;
    int32_t len;

    while (consumer_next(l, &t))
        continue;
    len = read_i32(&l->in);
    return read_bytes(&l->in, len > 0 ? (size_t)len : 0);
}

struct consumer_list consumer_owned(struct bytes metadata)
{
    struct consumer_list l = consumer_subscription(metadata);

    if (metadata.len < sizeof(int16_t) || load_u16(metadata.data) == 0)
        return (struct consumer_list){0};
    consumer_user_data(&l);
    l.left = read_u32(&l.in);
    l.has_partitions = true;
    return l;
}

bool consumer_has_user_data(struct bytes given)
{
    struct consumer_list l = consumer_assignment(given);

    return consumer_user_data(&l).len > 0;
}

static int compare(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Sorted; the caller frees it. All protocols of a consumer name the same topics. */
static struct bytes *topics_of(const struct protocols *p, size_t *count)
{
    struct consumer_list l = {0};
    struct consumer_topic t;
    struct bytes *names;

    if (p->count > 0)
        l = consumer_subscription(p->items[0].metadata);
    names = must_alloc((reader_left(&l.in) / 2 + 1) * sizeof *names);
    for (*count = 0; consumer_next(&l, &t);)
        names[(*count)++] = t.name;
    qsort(names, *count, sizeof *names, compare);
    return names;
}

bool consumer_wants_same(const struct protocols *a, const struct protocols *b)
{
    size_t count_a, count_b;
    struct bytes *of_a = topics_of(a, &count_a), *of_b = topics_of(b, &count_b);
    bool same = count_a == count_b;

    for (size_t i = 0; same && i < count_a; i++)
        same = bytes_equal(of_a[i], of_b[i]);
    free(of_a);
    free(of_b);
    return same;
}
