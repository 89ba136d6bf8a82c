/* SPDX-License-Identifier: Apache-2.0
 *
 * Redis' streams. Like the other brokers, it deletes nothing. */
#include "tests/bench/load/protocol.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { AT_ONCE = 1000 };

static void produce(const struct load *l, const struct wire *w, const struct cargo *c,
                    struct writer *out)
{
    for (int64_t n = 0; n < c->records; n++) {
        struct bytes value = cargo_value(c, l, n);

        write_format(out,
                     "*5\r\n$4\r\nXADD\r\n$%zu\r\n%s\r\n$1\r\n*\r\n$1\r\nf\r\n$%zu\r\n",
                     strlen(l->topic), l->topic, value.len);
        write_bytes(out, value.data, value.len);
        write_text(out, "\r\n");
    }
}

/* The length of the first reply; 0 if it is not all there. `id` becomes the last word
 * that looks like an entry's: 1700000000000-0. */
static size_t reply(struct bytes in, struct bytes *id)
{
    const uint8_t *end = in.len > 0 ? memchr(in.data, '\n', in.len) : NULL;
    size_t len = end ? (size_t)(end - in.data) + 1 : 0;
    long number = len > 1 ? strtol((const char *)in.data + 1, NULL, 10) : 0;

    if (len == 0 || (in.data[0] != '$' && in.data[0] != '*') || number < 0)
        return len;
    if (in.data[0] == '$') {
        if (in.len - len < (size_t)number + 2)
            return 0;
        if (number < 40 && isdigit(in.data[len]) &&
            memchr(in.data + len, '-', (size_t)number))
            *id = (struct bytes){in.data + len, (size_t)number};
        return len + (size_t)number + 2;
    }
    while (number-- > 0) {
        size_t next = reply((struct bytes){in.data + len, in.len - len}, id);

        if (next == 0)
            return 0;
        len += next;
    }
    return len;
}

static struct answer answer(const struct load *l, struct wire *w, struct bytes in)
{
    struct bytes id = {0};
    struct answer a = {.len = reply(in, &id), .counts = true};

    a.refused = a.len > 0 && in.data[0] == '-';
    return a;
}

static void ask(const struct consumer *c, struct writer *out)
{
    const char *place = c->place[0] ? c->place : "0-0";

    write_format(
        out,
        "*8\r\n$5\r\nXREAD\r\n$5\r\nCOUNT\r\n$4\r\n%d\r\n$5\r\nBLOCK\r\n$3\r\n500\r\n"
        "$7\r\nSTREAMS\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n",
        AT_ONCE, strlen(c->load->topic), c->load->topic, strlen(place), place);
}

static size_t take(struct consumer *c, struct bytes in)
{
    struct bytes id = {0};
    size_t len;

    /* A large reply is only looked at when it may be whole. */
    if (in.len == 0 || in.data[in.len - 1] != '\n')
        return 0;
    len = reply(in, &id);
    if (len > 0 && in.data[0] == '-')
        load_die(c->load->topic, "cannot be read");
    if (len > 0 && id.len > 0) {
        snprintf(c->place, sizeof c->place, "%.*s", (int)id.len, (const char *)id.data);
        c->records += consumer_see(c, (struct bytes){in.data, len});
    }
    return len;
}

const struct protocol protocol_redis = {
    .name = "redis",
    .answers_each = true,
    .asks = true,
    .produce = produce,
    .answer = answer,
    .ask = ask,
    .take = take,
};
