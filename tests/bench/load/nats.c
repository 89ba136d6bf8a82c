/* SPDX-License-Identifier: Apache-2.0
 *
 * NATS' JetStream: a stream of files with one replica. Each record, or each atomic
 * batch, is acknowledged by a message to the inbox of its connection. */
#include "tests/bench/load/protocol.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATIENCE_MS = 10000 };

/* Wait for a line that begins so. */
static void expect(struct wire *w, const char *word)
{
    wire_be_patient(w, PATIENCE_MS);
    while (w->in.len == 0 || memmem(w->in.data, w->in.len, word, strlen(word)) == NULL)
        if (!wire_receive(w, 0))
            load_die("nats", "does not answer");
    w->in.len = 0;
    wire_be_patient(w, 0);
}

static void greet(struct wire *w)
{
    struct writer out = writer_growing();

    expect(w, "INFO");
    write_format(
        &out,
        "CONNECT {\"verbose\":false,\"pedantic\":false,\"headers\":true,\"lang\":\"c\","
        "\"version\":\"1\"}\r\nSUB _IN.%d.%d 1\r\nPING\r\n",
        (int)getpid(), w->number);
    wire_send(w, &out);
    expect(w, "PONG");
    writer_release(&out);
}

/* A question to JetStream, answered to this connection's inbox. */
static void question(struct writer *out, const struct wire *w, const char *what,
                     const char *name, const char *json)
{
    write_format(out, "PUB $JS.API.%s.CREATE.%s _IN.%d.%d %zu\r\n%s\r\n", what, name,
                 (int)getpid(), w->number, strlen(json), json);
}

static void create(const struct load *l, struct wire *w)
{
    struct writer out = writer_growing(), json = writer_growing();

    write_format(
        &json,
        "{\"name\":\"%s\",\"subjects\":[\"%s\"],\"storage\":\"file\",\"retention\":"
        "\"limits\",\"discard\":\"old\",\"num_replicas\":1,%s}",
        l->topic, l->topic,
        l->atomic ? "\"allow_atomic\":true" : "\"persist_mode\":\"async\"");
    write_u8(&json, 0);
    question(&out, w, "STREAM", l->topic, (const char *)json.data);
    wire_send(w, &out);
    expect(w, "\"created\"");
    writer_release(&json);
    writer_release(&out);
}

/* Only the last record asks for an answer. */
static void nats_write_batch_head(const struct load *l, const struct wire *w, int64_t n,
                                  bool is_last, struct writer *out)
{
    char headers[128];
    const int len = snprintf(
        headers, sizeof headers,
        "NATS/1.0\r\nNats-Batch-Id:%d-%d\r\nNats-Batch-Sequence:%d\r\n%s\r\n",
        (int)getpid(), w->number, (int)n + 1, is_last ? "Nats-Batch-Commit:1\r\n" : "");

    write_format(out, "HPUB %s ", l->topic);
    if (is_last)
        write_format(out, "_IN.%d.%d ", (int)getpid(), w->number);
    write_format(out, "%d %d\r\n%s", len, len + (int)l->size, headers);
}

static void produce(const struct load *l, const struct wire *w, const struct cargo *c,
                    struct writer *out)
{
    for (int64_t n = 0; n < c->records; n++) {
        struct bytes value = cargo_value(c, l, n);

        if (l->atomic && c->records > 1)
            nats_write_batch_head(l, w, n, n == c->records - 1, out);
        else
            write_format(out, "PUB %s _IN.%d.%d %zu\r\n", l->topic, (int)getpid(),
                         w->number, value.len);
        write_bytes(out, value.data, value.len);
        write_text(out, "\r\n");
    }
}

/* The first whole line, and for a message what it carries: `MSG subject sid [inbox] LEN`.
 */
static size_t line(struct wire *w, struct bytes in, struct bytes *carried)
{
    static const struct writer pong = {.data = (uint8_t *)"PONG\r\n", .len = 6};
    const uint8_t *end = in.len > 0 ? memchr(in.data, '\n', in.len) : NULL, *number = end;
    size_t len = end ? (size_t)(end - in.data) + 1 : 0;

    *carried = (struct bytes){0};
    if (len == 0)
        return 0;
    if (len >= 6 && memcmp(in.data, "PING", 4) == 0)
        wire_send(w, &pong);
    if (in.data[0] == '-')
        load_die("nats", (const char *)in.data);
    if (len < 6 || memcmp(in.data + (in.data[0] == 'H'), "MSG ", 4) != 0)
        return len;
    while (number[-1] != ' ')
        number--;
    *carried = (struct bytes){end + 1, strtoul((const char *)number, NULL, 10)};
    return in.len - len < carried->len + 2 ? 0 : len + carried->len + 2;
}

static struct answer answer(const struct load *l, struct wire *w, struct bytes in)
{
    struct bytes carried;
    struct answer a = {.len = line(w, in, &carried)};

    a.counts = a.len > 0 && carried.len > 0;
    a.refused = a.counts && memmem(carried.data, carried.len, "\"error\"", 7) != NULL;
    return a;
}

/* Everything comes to a subject of the consumer's own. */
static void ask(const struct consumer *c, struct writer *out)
{
    struct writer json = writer_growing();

    write_format(out, "SUB _TO.%d.%d 2\r\n", (int)getpid(), c->wire.number);
    write_format(&json,
                 "{\"stream_name\":\"%s\",\"config\":{\"deliver_subject\":\"_TO.%d.%d\","
                 "\"deliver_policy\":\"all\",\"ack_policy\":\"none\",\"replay_policy\":"
                 "\"instant\",\"mem_storage\":true,\"num_replicas\":1}}",
                 c->load->topic, (int)getpid(), c->wire.number);
    write_u8(&json, 0);
    question(out, &c->wire, "CONSUMER", c->load->topic, (const char *)json.data);
    writer_release(&json);
}

static size_t take(struct consumer *c, struct bytes in)
{
    struct bytes carried;
    size_t all = 0, len;

    /* As many as have come, for they are small. */
    while ((len = line(&c->wire, (struct bytes){in.data + all, in.len - all}, &carried)) >
           0)
        all += len;
    if (all > 0)
        c->records += consumer_see(c, (struct bytes){in.data, all});
    return all;
}

const struct protocol protocol_nats = {
    .name = "nats",
    .answers_each = true,
    .greet = greet,
    .create = create,
    .produce = produce,
    .answer = answer,
    .ask = ask,
    .take = take,
};
