/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/mqtt_topics.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/sim/oracle_mqtt.h"

#include <stdio.h>

struct mqtt_topics {
    struct client *client;
    struct sim_broker *brokers;
    struct prng random; /* for additions */
    struct ask ask;
    struct event step;
    int created, additions;
    int32_t partitions[DEVICE_TOPICS]; /* as requested last */
    void (*ready)(void *ctx);
    void *ctx;
};

static const char *const topic_names[DEVICE_TOPICS] = {SIM_MQTT_FIRST_TOPIC,
                                                       SIM_MQTT_SECOND_TOPIC};

static void topics_prepare_later(struct mqtt_topics *t)
{
    world_set(t->client->town->world, &t->step,
              t->client->town->world->now + 100 * MILLISECOND);
}

static void topics_on_created(struct ask *a)
{
    struct mqtt_topics *t = container_of(a, struct mqtt_topics, ask);

    t->created += !a->status || a->status == STATUS_TOPIC_EXISTS;
    topics_prepare_later(t);
}

static void topics_create(struct mqtt_topics *t)
{
    const struct swarm *s = t->client->town->swarm;
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry e[3], *list[] = {&e[0], &e[1], &e[2]};
    char min_in_sync[] = {(char)('0' + s->min_in_sync), '\0'};
    char *const settings[][2] = {{"min.insync.replicas", min_in_sync},
                                 {"retention.ms", "-1"},
                                 {"segment.bytes", "65536"}};

    for (; q.n_config < sizeof e / sizeof e[0]; q.n_config++) {
        leat__config_entry__init(&e[q.n_config]);
        e[q.n_config].key = settings[q.n_config][0];
        e[q.n_config].value = settings[q.n_config][1];
    }
    q.config = list;
    q.name = answer_constant(topic_names[t->created]);
    q.partitions = (int32_t)chance_range(&t->client->random, 1, 3);
    t->partitions[t->created] = q.partitions;
    q.replication = (int32_t)s->replication;
    t->ask = (struct ask){
        .api = RPC_CREATE_TOPIC, .timeout_ms = 3000, .done = topics_on_created};
    net_ask(t->client->town->net, t->client->party, client_any(t->client), 0, &t->ask,
            &q.base, (struct bytes){0});
}

static bool topics_are_ready(const struct mqtt_topics *t)
{
    const int shared = swarm_mqtt_topic(t->client->town->swarm);
    char name[8] = "";

    if (shared >= 0)
        topic_name(shared, name);
    for (int64_t i = 0; i < t->client->town->swarm->brokers; i++) {
        const struct sim_broker *b = &t->brokers[i];
        const struct image *image =
            b->life == BROKER_UP ? node_image(b->shards[0].node) : NULL;

        if (image == NULL || image->level < LEVEL_OF_MQTT_SESSIONS ||
            internal_partition_count(&internal_groups, image) <= 1 ||
            image_topic(image, bytes_of(shared >= 0 ? name : SIM_MQTT_SECOND_TOPIC)) ==
                NULL)
            return false;
    }
    return !t->client->town->resting;
}

static void topics_grow_later(struct mqtt_topics *t)
{
    const struct town *town = t->client->town;
    const int64_t share_ms = town->swarm->seconds * 1000 / (town->swarm->mqtt_growth + 1);

    if (t->additions < town->swarm->mqtt_growth)
        world_set(town->world, &t->step,
                  town->world->now +
                      chance_range(&t->random, share_ms / 2, share_ms) * MILLISECOND);
}

static void topics_on_grown(struct ask *a)
{
    struct mqtt_topics *t = container_of(a, struct mqtt_topics, ask);

    t->additions += a->status == STATUS_OK;
    topics_grow_later(t);
}

/* The operator of the other clients adds partitions to a shared topic. */
static void topics_grow(struct event *e)
{
    struct mqtt_topics *t = container_of(e, struct mqtt_topics, step);
    const struct town *town = t->client->town;
    const int topic = swarm_mqtt_topic(town->swarm) >= 0
                          ? 0
                          : (int)prng_below(&t->random, DEVICE_TOPICS);
    Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;

    if (town->resting || town->settled || t->partitions[topic] + 2 > PARTITIONS_MAX)
        return;
    t->partitions[topic] += (int32_t)chance_range(&t->random, 1, 2);
    q.name = answer_constant(topic_names[topic]);
    q.partitions = t->partitions[topic];
    note(town->world, 0, "partitions are added to an MQTT topic", topic, q.partitions, 0);
    t->ask =
        (struct ask){.api = RPC_ALTER_TOPIC, .timeout_ms = 3000, .done = topics_on_grown};
    net_ask(town->net, t->client->party, client_any(t->client), 0, &t->ask, &q.base,
            (struct bytes){0});
}

static void topics_prepare(struct event *e)
{
    struct mqtt_topics *t = container_of(e, struct mqtt_topics, step);

    if (t->created < DEVICE_TOPICS) {
        topics_create(t);
    } else if (!topics_are_ready(t)) {
        topics_prepare_later(t);
    } else {
        t->ready(t->ctx);
        t->step.run = topics_grow;
        topics_grow_later(t);
    }
}

struct mqtt_topics *mqtt_topics_new(struct client *client, struct sim_broker *brokers,
                                    uint64_t seed, void (*ready)(void *ctx), void *ctx)
{
    struct mqtt_topics *t = must_alloc(sizeof *t);

    *t = (struct mqtt_topics){.client = client,
                              .brokers = brokers,
                              .random = world_stream(seed, "mqtt topics", 0),
                              .step.run = topics_prepare,
                              .ready = ready,
                              .ctx = ctx};
    topics_prepare_later(t);
    return t;
}

bool mqtt_topics_are_created(const struct mqtt_topics *t, char why[static 200])
{
    if (t->created < DEVICE_TOPICS)
        return snprintf(why, 200, "L4 the MQTT topics cannot be made: %s",
                        status_name(t->ask.status)) < 0;
    return true;
}
