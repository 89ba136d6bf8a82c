/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/kafka_client.h"

#include "broker/core/kafka/kafka.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/support/kafka_text.h"

#include <stdlib.h>
#include <string.h>

struct question {
    struct kafka_call call;
    struct request carrier;
    struct kafka_client *client;
    unsigned number;
};

struct kafka_client {
    struct fake_wire *wire;
    struct arena arena;  /* what is asked */
    struct arena newest; /* and the newest answer */
    const void *answer;
    unsigned asked, answered;
    unsigned shard;
    bool is_encrypted;
    struct writer heard;
};

struct kafka_client *kafka_client_new(struct fake_wire *w)
{
    struct kafka_client *k = must_zalloc(sizeof *k);

    k->wire = w;
    k->heard = writer_growing();
    return k;
}

void kafka_client_free(struct kafka_client *k)
{
    CHECK(k->asked == k->answered);
    arena_release(&k->arena);
    arena_release(&k->newest);
    writer_release(&k->heard);
    free(k);
}

void kafka_client_encrypt(struct kafka_client *k)
{
    k->is_encrypted = true;
}

void kafka_client_use_shard(struct kafka_client *k, unsigned shard)
{
    k->shard = shard;
}

struct arena *kafka_client_arena(struct kafka_client *k)
{
    return &k->arena;
}

/* As it goes over the wire, in one piece of `to`. */
static struct bytes encode(const struct kafka_message *type, int16_t version,
                           const void *from, struct arena *to)
{
    struct kafka_writer w = {.out = writer_growing(), .arena = to};
    struct writer whole;
    size_t at = 0;

    kafka_encode(type, version, from, &w);
    CHECK(!w.out.failed);
    whole = writer_fixed(arena_alloc(to, w.out.len + w.spliced), w.out.len + w.spliced);
    for (size_t i = 0; i < w.splice_count; i++) {
        const struct kafka_splice *s = &w.splices[i];

        write_bytes(&whole, w.out.data + at, s->at - at);
        at = s->at;
        for (size_t j = 0; j < s->records->slice_count; j++)
            write_bytes(&whole, s->records->slices[j].data, s->records->slices[j].len);
    }
    write_bytes(&whole, w.out.data + at, w.out.len - at);
    CHECK(!whole.failed && whole.len == whole.capacity);
    writer_release(&w.out);
    return (struct bytes){whole.data, whole.len};
}

static void hear(struct kafka_client *k, const struct kafka_call *c)
{
    struct bytes frame;
    void *seen;

    arena_release(&k->newest);
    frame = encode(c->api->response, c->version, c->answer, &k->newest);
    CHECK(!kafka_decode(c->api->response, c->version, frame, &k->newest, &seen));
    kafka_text(c->api->response, seen, &k->heard);
    k->answer = seen;
}

static void on_done(struct kafka_call *c)
{
    struct question *q = container_of(c, struct question, call);
    struct kafka_client *k = q->client;

    k->answered++;
    k->answer = NULL;
    write_format(&k->heard, "%s#%u: ", c->api->name, q->number);
    if (c->hang_up != NULL)
        write_format(&k->heard, "closed, %s", c->hang_up);
    else if (c->silent)
        write_text(&k->heard, "silence");
    else
        hear(k, c);
    write_text(&k->heard, "\n");
    kafka_release(c);
    arena_release(&q->carrier.arena);
    free(q);
}

void kafka_client_ask(struct kafka_client *k, enum kafka_key key, int16_t version,
                      const void *body)
{
    struct question *q = must_zalloc(sizeof *q);
    struct request *r = &q->carrier;
    const struct kafka_api *api = kafka_api((int16_t)key);
    struct bytes frame;
    void *decoded;

    q->client = k;
    q->number = ++k->asked;
    frame = encode(api->request, version, body, &r->arena);
    CHECK(!kafka_decode(api->request, version, frame, &r->arena, &decoded));
    r->client_id = "tester";
    r->host = "127.0.0.1:1";
    r->peer = -1;
    r->is_encrypted = k->is_encrypted;
    r->who = fake_wire_asker(k->wire);
    r->arrived = fake_wire_now(k->wire);
    q->call = (struct kafka_call){
        .carrier = r, .api = api, .version = version, .body = decoded, .done = on_done};
    kafka_request(fake_wire_node(k->wire, k->shard), &q->call, r->arrived);
}

const char *kafka_client_heard(struct kafka_client *k)
{
    write_u8(&k->heard, '\0');
    CHECK(!k->heard.failed);
    k->heard.len = 0;
    return (const char *)k->heard.data;
}

const void *kafka_client_answer(const struct kafka_client *k)
{
    return k->answer;
}
