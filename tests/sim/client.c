/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/client.h"

#include "proto/base/check.h"
#include "tests/sim/kafka_link.h"

#include <stdio.h>
#include <string.h>

enum { HURRY_MS = 50 }; /* longest pause when all shall come to an end */

void topic_name(int topic, char out[static 8])
{
    snprintf(out, 8, "t%d", topic);
}

void *answer_unpack(const struct ask *a, struct arena *arena)
{
    ProtobufCMessage *m;

    arena_init(arena, 16 << 20);
    CHECK(!rpc_unpack(rpc_api_row((uint16_t)a->api)->response, a->answer, arena, &m));
    return m;
}

void client_ask(struct client *c, int broker, unsigned way, struct ask *a,
                const ProtobufCMessage *header, struct bytes payload)
{
    broker = net_resolve(c->town->net, c->party, broker, (int)c->town->swarm->brokers);
    if (!c->speaks_kafka || !kafka_link_ask(c->kafka, broker, way, a, header, payload))
        net_ask(c->town->net, c->party, broker, way, a, header, payload);
}

int client_any(struct client *c)
{
    return (int)prng_below(&c->random, (uint64_t)c->town->swarm->brokers);
}

int client_leader(const struct client *c, int topic, int32_t partition)
{
    if (!c->topics[topic].known || partition >= c->topics[topic].count)
        return -1;
    return sim_number(c->topics[topic].leader[partition]);
}

moment client_think(struct client *c)
{
    moment think = c->town->swarm->think_us * MICROSECOND;

    if (c->town->resting && think > HURRY_MS * MILLISECOND)
        think = HURRY_MS * MILLISECOND;
    return think / 2 + chance_range(&c->random, 0, think);
}

/* A broker that lags does not undo what a better one has said (KIP-320). */
static void learn(struct client *c, const Leat__TopicInfo *t)
{
    int number = t->name[0] == 't' ? t->name[1] - '0' : -1;
    struct uuid id = {0};

    if (number < 0 || number >= TOPICS_MAX || t->name[2] != '\0')
        return;
    c->topics[number].known =
        t->error == 0 &&
        uuid_from((struct bytes){t->topic_id.data, t->topic_id.len}, &id);
    if (!uuid_equal(c->topics[number].id, id))
        memset(c->topics[number].epoch, 0, sizeof c->topics[number].epoch);
    c->topics[number].id = id;
    c->topics[number].count =
        t->n_partitions < PARTITIONS_MAX ? (int32_t)t->n_partitions : PARTITIONS_MAX;
    for (int32_t i = 0; i < c->topics[number].count; i++) {
        if (t->partitions[i]->leader_epoch < c->topics[number].epoch[i])
            continue;
        c->topics[number].leader[i] = t->partitions[i]->leader;
        c->topics[number].epoch[i] = t->partitions[i]->leader_epoch;
    }
}

static void ask_again(struct client *c, moment in)
{
    if (!world_is_set(&c->again) && !ask_is_pending(&c->metadata))
        world_set(c->town->world, &c->again, c->town->world->now + in);
}

static void on_metadata(struct ask *a)
{
    struct client *c = container_of(a, struct client, metadata);
    struct arena arena;
    const Leat__MetadataResponse *r;

    if (a->status) {
        ask_again(c, chance_range(&c->random, 10, 100) * MILLISECOND);
        return;
    }
    r = answer_unpack(a, &arena);
    for (int i = 0; i < TOPICS_MAX; i++)
        c->topics[i].known = false;
    for (size_t i = 0; i < r->n_topics; i++)
        learn(c, r->topics[i]);
    c->refreshed++;
    arena_release(&arena);
}

static void on_again(struct event *e)
{
    struct client *c = container_of(e, struct client, again);
    Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;

    q.all_topics = true;
    c->metadata.api = RPC_METADATA;
    c->metadata.timeout_ms = 1000;
    c->metadata.done = on_metadata;
    client_ask(c, client_any(c), 0, &c->metadata, &q.base, (struct bytes){0});
}

void client_refresh(struct client *c)
{
    ask_again(c, chance_range(&c->random, 1, 60) * MILLISECOND);
}

void client_init(struct client *c, struct town *town, int number, uint64_t seed)
{
    c->town = town;
    c->party = BROKERS_MAX + number;
    c->random = world_stream(seed, "client", number);
    c->kafka = kafka_link_new(c, seed);
    c->speaks_kafka = (int64_t)((seed + (uint64_t)number) % 2) < town->swarm->kafka;
    c->again.run = on_again;
    CHECK(c->party < PARTIES);
    client_refresh(c);
}
