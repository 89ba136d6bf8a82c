/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/guest.h"

#include "broker/core/security/acl_table.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <string.h>

enum { ATTEMPTS_PER_ROUND = 6 };

enum guest_step {
    GUEST_ENFORCE = 1, /* sets acl on all brokers, where their files do not */
    GUEST_AWAIT,       /* until each of them has applied that */
    GUEST_ALLOW,       /* the guest's only lasting rule */
    GUEST_CREATE,
    GUEST_GRANT,
    GUEST_REVOKE,
    GUEST_ATTEMPT,
    GUEST_DELETE,
    GUEST_DONE,
};

struct guest {
    struct client client;
    struct acl_client who;
    struct ask ask;
    struct event next;
    enum guest_step step;
    int round, attempts, awaited;
    char topic[24];
    struct uuid topic_id;
};

static void guest_send(struct guest *g, int broker, enum rpc_api api, const void *q)
{
    g->ask.api = api;
    g->ask.who = g->step == GUEST_ATTEMPT ? &g->who : NULL;
    net_ask(g->client.town->net, g->client.party, broker,
            (unsigned)prng_below(&g->client.random, 2), &g->ask, q, (struct bytes){0});
}

static void guest_send_rule(struct guest *g, const char *topic,
                            enum acl_operation operation)
{
    Leat__AlterAclsRequest q = LEAT__ALTER_ACLS_REQUEST__INIT;
    Leat__Acl acl = LEAT__ACL__INIT, *list = &acl;

    acl.resource = ACL_TOPIC;
    acl.pattern = ACL_LITERAL;
    acl.name = (char *)topic;
    acl.principal = (char *)"User:guest";
    acl.host = (char *)"*";
    acl.operation = (int32_t)operation;
    acl.permission = ACL_ALLOW;
    q.add = q.remove = &list;
    q.n_remove = g->step == GUEST_REVOKE;
    q.n_add = !q.n_remove;
    guest_send(g, client_any(&g->client), RPC_ALTER_ACLS, &q);
}

static void guest_send_mode(struct guest *g, const char *mode)
{
    Leat__AlterClusterConfigRequest q = LEAT__ALTER_CLUSTER_CONFIG_REQUEST__INIT;
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *list = &entry;

    entry.key = (char *)"acl";
    entry.value = (char *)mode;
    q.set = &list;
    q.n_set = 1;
    guest_send(g, client_any(&g->client), RPC_ALTER_CLUSTER_CONFIG, &q);
}

static void guest_send_describe(struct guest *g, int broker)
{
    Leat__DescribeConfigRequest q = LEAT__DESCRIBE_CONFIG_REQUEST__INIT;
    char *key = (char *)"acl";

    q.resource = LEAT__DESCRIBE_CONFIG_REQUEST__RESOURCE__BROKER;
    q.keys = &key;
    q.n_keys = 1;
    guest_send(g, broker, RPC_DESCRIBE_CONFIG, &q);
}

static void guest_send_fetch(struct guest *g, char *name, ProtobufCBinaryData id)
{
    Leat__FetchPartition partition = LEAT__FETCH_PARTITION__INIT,
                         *partitions = &partition;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;

    partition.max_bytes = q.max_bytes = 1024;
    topic.name = name;
    topic.topic_id = id;
    topic.partitions = &partitions;
    topic.n_partitions = 1;
    q.topics = &topics;
    q.n_topics = 1;
    guest_send(g, client_any(&g->client), RPC_FETCH, &q);
}

static void guest_attempt(struct guest *g)
{
    Leat__DeleteTopicRequest deletion = LEAT__DELETE_TOPIC_REQUEST__INIT;
    Leat__AlterTopicRequest growth = LEAT__ALTER_TOPIC_REQUEST__INIT;
    Leat__TrimRequest trim = LEAT__TRIM_REQUEST__INIT;
    Leat__OffsetFetchRequest offsets = LEAT__OFFSET_FETCH_REQUEST__INIT;
    const Leat__DescribeClusterRequest cluster = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;
    const bool is_by_id = !chance_one_in(&g->client.random, 3);
    const ProtobufCBinaryData id = {is_by_id ? UUID_BYTES : 0, g->topic_id.id};
    const int broker = client_any(&g->client);

    deletion.name = growth.name = trim.topic = is_by_id ? (char *)"" : g->topic;
    deletion.topic_id = growth.topic_id = trim.topic_id = id;
    growth.partitions = 2;
    offsets.group = (char *)"g0";
    switch (prng_below(&g->client.random, g->attempts == 0 ? 3 : 9)) {
    case 0: guest_send(g, broker, RPC_DELETE_TOPIC, &deletion); break;
    case 1: guest_send(g, broker, RPC_ALTER_TOPIC, &growth); break;
    case 2: guest_send(g, broker, RPC_TRIM, &trim); break;
    case 3: guest_send_fetch(g, deletion.name, id); break;
    case 4: guest_send(g, broker, RPC_OFFSET_FETCH, &offsets); break;
    case 5: guest_send(g, broker, RPC_DESCRIBE_CLUSTER, &cluster); break;
    case 6: guest_send_describe(g, broker); break;
    case 7: guest_send_rule(g, g->topic, ACL_ALL); break;
    default: guest_send_mode(g, "off"); break;
    }
}

static void guest_send_topic(struct guest *g)
{
    Leat__CreateTopicRequest creation = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__DeleteTopicRequest deletion = LEAT__DELETE_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *entries[] = {&entry};
    char min[8];

    /* As for all topics: with fewer, a wipe may take the only in-sync replica. */
    snprintf(min, sizeof min, "%d", (int)g->client.town->swarm->min_in_sync);
    entry.key = (char *)"min.insync.replicas";
    entry.value = min;
    creation.config = entries;
    creation.n_config = 1;
    creation.name = deletion.name = g->topic;
    creation.partitions = 1;
    creation.replication = (int32_t)g->client.town->swarm->replication;
    if (g->step == GUEST_CREATE)
        guest_send(g, client_any(&g->client), RPC_CREATE_TOPIC, &creation);
    else
        guest_send(g, client_any(&g->client), RPC_DELETE_TOPIC, &deletion);
}

static void guest_on_next(struct event *e)
{
    struct guest *g = container_of(e, struct guest, next);

    if ((g->client.town->resting || g->client.town->settled) && g->step <= GUEST_CREATE)
        g->step = GUEST_DONE;
    switch (g->step) {
    case GUEST_ENFORCE: guest_send_mode(g, "enforce"); break;
    case GUEST_AWAIT: guest_send_describe(g, g->awaited); break;
    case GUEST_ALLOW: guest_send_rule(g, "*", ACL_DESCRIBE); break;
    case GUEST_CREATE:
        snprintf(g->topic, sizeof g->topic, "private-%d", ++g->round);
        guest_send_topic(g);
        break;
    case GUEST_GRANT:
    case GUEST_REVOKE: guest_send_rule(g, g->topic, ACL_DELETE); break;
    case GUEST_ATTEMPT: guest_attempt(g); break;
    case GUEST_DELETE: guest_send_topic(g); break;
    case GUEST_DONE: break;
    }
}

static void guest_check_refusal(const struct guest *g, const void *answer)
{
    const Leat__FetchResponse *fetched = answer;

    if (g->ask.api == RPC_FETCH && fetched->topics[0]->partitions[0]->error != 0)
        return;
    oracle_violation(g->client.town->oracle, "A1",
                     "a principal without the right succeeds with %s (topic %s)",
                     rpc_api_row((uint16_t)g->ask.api)->name, g->topic);
}

static enum guest_step guest_after_success(struct guest *g, const void *answer)
{
    const Leat__DescribeConfigResponse *config = answer;
    const Leat__CreateTopicResponse *created = answer;

    switch (g->step) {
    case GUEST_AWAIT:
        g->awaited += strcmp(config->entries[0]->value, "enforce") == 0;
        return g->awaited < g->client.town->swarm->brokers ? GUEST_AWAIT : GUEST_ALLOW;
    case GUEST_CREATE:
        CHECK(uuid_from((struct bytes){created->topic_id.data, created->topic_id.len},
                        &g->topic_id));
        g->attempts = 0;
        return chance_one_in(&g->client.random, 2) ? GUEST_GRANT : GUEST_ATTEMPT;
    case GUEST_ATTEMPT: guest_check_refusal(g, answer); return GUEST_ATTEMPT;
    case GUEST_DELETE: return GUEST_CREATE;
    case GUEST_ENFORCE:
    case GUEST_ALLOW:
    case GUEST_GRANT:
    case GUEST_REVOKE:
    case GUEST_DONE: break;
    }
    return g->step + 1;
}

/* A grant or revocation that failed may still take effect, so that round proves nothing.
 */
static enum guest_step guest_after_failure(const struct guest *g)
{
    if (g->step == GUEST_DELETE && g->ask.status == STATUS_UNKNOWN_TOPIC_OR_PARTITION)
        return GUEST_CREATE;
    if (g->step == GUEST_ALLOW && g->ask.status == STATUS_UNSUPPORTED_VERSION)
        return GUEST_CREATE; /* level 1 has no rules */
    return g->step >= GUEST_CREATE && g->step <= GUEST_REVOKE ? GUEST_DELETE : g->step;
}

static void guest_on_done(struct ask *a)
{
    struct guest *g = container_of(a, struct guest, ask);
    struct world *w = g->client.town->world;
    const bool was_attempt = g->step == GUEST_ATTEMPT;
    moment pause = 0;
    struct arena arena;

    note(w, g->client.party + 95, "guest", g->step, a->api, a->status);
    if (a->status) {
        g->step = guest_after_failure(g);
    } else {
        g->step = guest_after_success(g, answer_unpack(a, &arena));
        arena_release(&arena);
    }
    if (was_attempt && ++g->attempts == ATTEMPTS_PER_ROUND)
        g->step = GUEST_DELETE;
    if (g->step != GUEST_ATTEMPT || g->attempts > 1)
        pause = chance_log(&g->client.random, 5, 300) * MILLISECOND;
    world_set(w, &g->next, w->now + pause);
}

struct guest *guest_new(struct town *town, int number, uint64_t seed)
{
    struct guest *g = must_zalloc(sizeof *g);

    client_init(&g->client, town, number, seed);
    g->who = acl_client("User:guest", origin_of_host("10.0.0.9:9"), "");
    g->step = town->swarm->guest == GUEST_ACL_IN_FILES ? GUEST_ALLOW : GUEST_ENFORCE;
    g->ask.timeout_ms = 3000;
    g->ask.done = guest_on_done;
    g->next.run = guest_on_next;
    world_set(town->world, &g->next, town->world->now + SECOND);
    return g;
}

bool guest_is_done(const struct guest *g, char why[static 200])
{
    snprintf(why, 200, "L3 the guest's administrator is at step %d (%s)", (int)g->step,
             status_name(g->ask.status));
    return g->step == GUEST_DONE;
}
