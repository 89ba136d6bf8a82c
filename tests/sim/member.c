/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/member_inner.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct world *member_world(const struct member *m)
{
    return m->client.town->world;
}

void member_speak_in(struct member *m, moment in)
{
    world_set(member_world(m), &m->speak, member_world(m)->now + in);
}

void member_write_in(struct member *m, moment in)
{
    world_set(member_world(m), &m->write, member_world(m)->now + in);
}

moment member_soon(struct member *m)
{
    return chance_range(&m->client.random, 10, 200) * MILLISECOND;
}

void member_tell(const struct member *m, const char *what, int64_t a, int64_t b)
{
    note(member_world(m), m->client.party + 95, what, a, b, m->coordinator + 1);
}

void member_ask(struct member *m, struct ask *a, enum rpc_api api, int to,
                const ProtobufCMessage *q, void (*done)(struct ask *a))
{
    a->api = api;
    a->timeout_ms = 1500;
    a->done = done;
    client_ask(&m->client, to, a == &m->voice ? HEARTBEATS : OFFSETS, a, q,
               (struct bytes){0});
}

bool member_is_still(struct member *m, struct event *e)
{
    if (member_world(m)->now < m->silent_until) {
        world_set(member_world(m), e, m->silent_until);
        return true;
    }
    return !m->threaded && m->out != NULL; /* the next poll wakes it */
}

/* ---- taking and letting go -----------------------------------------------------------
 */

void member_let_go(struct member *m, struct portion *p)
{
    page_end(&p->page);
    crew_let_go(m->crew, p->page.topic, p->page.partition, &p->hold);
    p->told = p->taken = p->begun = p->leaving = false;
}

void member_let_go_of_all(struct member *m)
{
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        member_let_go(m, p);
}

/* Classic members are the rule at first, so that there is a live group to convert. */
static enum speaks member_draw_protocol(struct member *m)
{
    const struct town *t = m->client.town;
    const bool is_early = t->world->now < t->swarm->seconds * SECOND / 3;

    if (t->swarm->protocols == 0)
        return SPEAKS_NATIVE;
    if (t->swarm->protocols == 1 || t->resting || t->settled)
        return chance_one_in(&m->client.random, 3) ? SPEAKS_NATIVE : SPEAKS_CONSUMER;
    return is_early || chance_one_in(&m->client.random, 2) ? SPEAKS_CLASSIC
                                                           : SPEAKS_CONSUMER;
}

static void name_anew(struct member *m)
{
    m->life = crew_new_life(m->crew);
    m->epoch = -1;
    snprintf(m->id, sizeof m->id, "m%d.%u", m->number, m->life);
    m->session_ms = (int32_t)chance_range(&m->client.random, 1000, 3000);
    m->patience_ms = (int32_t)chance_log(&m->client.random, 2000, 300000);
    m->threaded = !chance_one_in(&m->client.random, 4);
    m->steady = chance_one_in(&m->client.random, 3);
    for (int t = 0; t < TOPICS_MAX; t++)
        m->wants[t] = t < m->client.town->swarm->topics &&
                      t != swarm_unclean_topic(m->client.town->swarm) &&
                      (t == 0 || !chance_one_in(&m->client.random, 3));
    m->speaks = member_draw_protocol(m);
    m->client.speaks_kafka =
        m->client.town->swarm->kafka > 0 && m->speaks != SPEAKS_NATIVE;
    m->is_released = m->speaks == SPEAKS_NATIVE && m->life % 2 == 0;
    m->is_eager = m->instance[0] != '\0' || m->life % 2 == 0;
    if (m->speaks == SPEAKS_CLASSIC)
        m->id[0] = '\0';
}

static void be_out(struct member *m)
{
    member_let_go_of_all(m);
    m->stage = STAGE_OUT;
    name_anew(m);
}

/* The program hears of it when it polls; what it never heard of it does not work on. */
static void take_share(struct member *m, const struct partition_flags *told)
{
    const uint32_t instance = m->speaks == SPEAKS_CLASSIC && m->instance[0] != '\0'
                                  ? (uint32_t)m->number + 1
                                  : 0;

    for (int t = 0; t < TOPICS_MAX; t++)
        for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
            struct portion *p = &m->portions[t][i];

            p->told = told->has[t][i] && !p->leaving;
            if (p->told)
                crew_told(m->crew, t, i, &p->hold, m->life, instance, m->epoch);
            else if (p->hold.on && !p->taken)
                member_let_go(m, p);
        }
}

void member_take_assignment(struct member *m, int32_t epoch, int32_t interval_ms,
                            const struct partition_flags *told)
{
    int64_t count = 0;

    for (int i = 0; i < TOPICS_MAX * PARTITIONS_MAX; i++)
        count += told->has[i / PARTITIONS_MAX][i % PARTITIONS_MAX];
    if (epoch != m->epoch || m->speaks == SPEAKS_CLASSIC)
        member_tell(m, "was told", epoch, count);
    m->epoch = epoch;
    m->stage = STAGE_IN;
    m->assigned = *told;
    take_share(m, told);
    member_speak_in(m, interval_ms * MILLISECOND);
}

static void was_told(struct member *m, int32_t epoch, int32_t interval_ms,
                     Leat__TopicPartitions **assigned, size_t n)
{
    struct partition_flags told = {0};

    for (size_t i = 0; i < n; i++)
        for (size_t j = 0; j < assigned[i]->n_partitions; j++) {
            struct page *g =
                &member_portion(m, assigned[i]->topic, assigned[i]->partitions[j])->page;

            told.has[g->topic][g->partition] = true;
        }
    m->must_confirm = true;
    member_take_assignment(m, epoch, interval_ms, &told);
}

/* ---- heartbeats ----------------------------------------------------------------------
 */

void member_stumble(struct member *m, enum status st)
{
    m->last = st;
    m->must_repeat = true;
    m->coordinator = -1;
    member_speak_in(m, member_soon(m));
}

static void on_found(struct ask *a)
{
    struct member *m = container_of(a, struct member, voice);
    const Leat__FindCoordinatorResponse *r;
    struct arena arena;

    if (a->status) {
        member_stumble(m, a->status);
        return;
    }
    r = answer_unpack(a, &arena);
    m->coordinator = sim_number(r->node_id);
    arena_release(&arena);
    member_speak_in(m, chance_range(&m->client.random, 1, 50) * MILLISECOND);
}

static void find(struct member *m)
{
    Leat__FindCoordinatorRequest q = LEAT__FIND_COORDINATOR_REQUEST__INIT;

    q.group = m->is_released ? GROUP_OF_PARTITION_0 : CREW;
    member_ask(m, &m->voice, RPC_FIND_COORDINATOR, client_any(&m->client), &q.base,
               on_found);
}

static void on_joined(struct ask *a)
{
    struct member *m = container_of(a, struct member, voice);
    const Leat__GroupJoinResponse *r;
    struct arena arena;

    if (a->status == STATUS_UNSUPPORTED_VERSION) /* not before the upgrade */
        name_anew(m);
    if (a->status) {
        member_stumble(m, a->status);
        return;
    }
    r = answer_unpack(a, &arena);
    m->must_repeat = false;
    crew_heard(m->crew, m->life, r->member_epoch, m->joined_at);
    was_told(m, r->member_epoch, r->heartbeat_interval_ms, r->assigned, r->n_assigned);
    arena_release(&arena);
}

static void join(struct member *m)
{
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;
    char names[TOPICS_MAX][8], *topics[TOPICS_MAX], pattern[16];

    if (m->speaks == SPEAKS_CLASSIC &&
        (m->client.town->resting || m->client.town->settled))
        name_anew(m);
    if (m->speaks == SPEAKS_CLASSIC) {
        member_classic_join(m);
        return;
    }
    q.group = CREW;
    q.member_id = m->id;
    q.consumer_protocol = m->speaks == SPEAKS_CONSUMER;
    q.topics = topics;
    for (int t = 0; t < TOPICS_MAX; t++)
        if (m->wants[t]) {
            topic_name(t, names[t]);
            topics[q.n_topics++] = names[t];
        }
    if (q.consumer_protocol && m->life % 3 == 0) { /* the same topics by a pattern */
        snprintf(pattern, sizeof pattern, "t[0%s%s]", m->wants[1] ? "1" : "",
                 m->wants[2] ? "2" : "");
        q.pattern = pattern;
        q.n_topics = 0;
    }
    q.session_timeout_ms = m->session_ms;
    q.rebalance_timeout_ms = m->patience_ms;
    q.instance_id = m->instance;
    m->joined_at = crew_epoch(m->crew);
    member_ask(m, &m->voice, RPC_GROUP_JOIN, m->coordinator, &q.base, on_joined);
}

/* What it held on to although another one had been told of it. */
void member_judge_defiance(struct member *m)
{
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        if (m->defied[p->page.topic][p->page.partition])
            crew_contested(m->crew, p->page.topic, p->page.partition, &p->hold);
}

void member_lose_place(struct member *m, enum status st)
{
    member_tell(m, "is out", m->epoch, (int64_t)st);
    be_out(m);
    m->lost = true;
}

static void on_beaten(struct ask *a)
{
    struct member *m = container_of(a, struct member, voice);
    const Leat__GroupHeartbeatResponse *r;
    struct arena arena;

    if (a->status == STATUS_UNKNOWN_MEMBER || a->status == STATUS_FENCED_MEMBER_EPOCH ||
        a->status == STATUS_FENCED_INSTANCE) {
        member_lose_place(m, a->status);
        return;
    }
    if (a->status) {
        member_stumble(m, a->status);
        return;
    }
    member_judge_defiance(m);
    r = answer_unpack(a, &arena);
    if (r->member_epoch < m->epoch)
        oracle_violation(m->client.town->oracle, crew_invariant(m->crew, "S20"),
                         "member %s said epoch %d and was answered with %d", m->id,
                         (int)m->epoch, (int)r->member_epoch);
    crew_heard(m->crew, m->life, r->member_epoch, -1);
    m->must_confirm &= !m->is_confirming;
    m->must_repeat = false;
    if (r->is_unchanged)
        member_take_assignment(m, r->member_epoch, r->heartbeat_interval_ms,
                               &m->assigned);
    else
        was_told(m, r->member_epoch, r->heartbeat_interval_ms, r->assigned,
                 r->n_assigned);
    arena_release(&arena);
}

void member_note_defiance(struct member *m)
{
    struct portion *p;

    memset(m->defied, 0, sizeof m->defied);
    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        m->defied[p->page.topic][p->page.partition] = p->hold.contested;
}

/* With the consumer protocol it says what it owns only once it has reconciled a new
 * assignment, or after a failure, as Kafka's clients do. */
static void beat(struct member *m)
{
    Leat__GroupHeartbeatRequest q = LEAT__GROUP_HEARTBEAT_REQUEST__INIT;
    Leat__MemberUpdate update = LEAT__MEMBER_UPDATE__INIT;
    struct owned_list owned = {.count = 0};
    struct portion *p;

    member_note_defiance(m);
    m->is_confirming = m->must_confirm;
    for (int i = 0; (p = member_next_held(m, &i)) != NULL;) {
        if (p->taken)
            owned_add(&owned, p->page.topic, p->page.partition);
        m->is_confirming &= p->told;
    }
    if (m->speaks == SPEAKS_CONSUMER) {
        q.update = &update;
        update.instance_id = m->instance;
        update.has_owned = m->is_confirming || m->must_repeat;
        update.has_topics = m->must_repeat && m->life % 3 == 0;
        update.has_pattern = m->must_repeat && m->life % 3 != 0;
        owned.count = update.has_owned ? owned.count : 0;
    }
    q.group = CREW;
    q.member_id = m->id;
    q.member_epoch = m->epoch;
    q.owned = owned.topics;
    q.n_owned = owned.count;
    member_ask(m, &m->voice, RPC_GROUP_HEARTBEAT, m->coordinator, &q.base, on_beaten);
}

/* ---- ways out ------------------------------------------------------------------------
 */

/* Told or not: the process is gone for a while, or the program still works. */
static void on_left(struct ask *a)
{
    struct member *m = container_of(a, struct member, voice);

    member_tell(m, "has left", m->epoch, (int64_t)a->status);
    m->stage = STAGE_OUT;
    m->quits = m->stays = false;
    name_anew(m);
    member_speak_in(m, chance_log(&m->client.random, 10, 3000) * MILLISECOND);
}

static void say_farewell(struct member *m)
{
    Leat__GroupLeaveRequest q = LEAT__GROUP_LEAVE_REQUEST__INIT;

    q.group = CREW;
    q.member_id = m->id;
    q.instance_id = m->instance;
    q.stay = m->stays;
    if (m->speaks == SPEAKS_CLASSIC)
        member_classic_leave(m, on_left);
    else
        member_ask(m, &m->voice, RPC_GROUP_LEAVE, m->coordinator, &q.base, on_left);
}

void member_leave(struct member *m)
{
    member_let_go_of_all(m);
    m->stage = STAGE_LEAVING;
    net_forget(m->client.town->net, &m->voice);
    member_speak_in(m, 0);
}

/* What it has sent is on its way all the same. */
static void die(struct member *m)
{
    struct town *t = m->client.town;

    member_tell(m, "dies", m->epoch, 0);
    net_forget(t->net, &m->voice);
    net_forget(t->net, &m->book);
    for (int i = 0; i < TOPICS_MAX * PARTITIONS_MAX; i++)
        m->portions[i / PARTITIONS_MAX][i % PARTITIONS_MAX].committing = false;
    be_out(m);
    m->out = NULL;
    m->lost = m->quits = m->stays = false;
    world_unset(t->world, &m->idle);
    if (chance_one_in(&m->client.random, 2))
        net_break(t->net, m->client.party, false);
    m->coordinator = -1;
    member_speak_in(m, chance_log(&m->client.random, 10, 3000) * MILLISECOND);
    member_write_in(m, SECOND);
}

static void on_fate(struct event *e)
{
    struct member *m = container_of(e, struct member, fate);
    const struct town *t = m->client.town;

    world_set(t->world, e,
              t->world->now + chance_log(&m->client.random, 500, 8000) * MILLISECOND);
    if (m->stage != STAGE_IN || t->resting || t->settled || t->swarm->calm ||
        (m->steady && !chance_one_in(&m->client.random, 30)))
        return;
    switch (prng_below(&m->client.random, 6)) {
    case 0:
        m->quits = true;
        m->stays = m->instance[0] != '\0' && chance_one_in(&m->client.random, 2);
        break;
    case 1: die(m); break;
    case 2:
        m->silent_until =
            t->world->now + chance_log(&m->client.random, 200, 4000) * MILLISECOND;
        member_tell(m, "stands still", m->epoch, m->silent_until / MILLISECOND);
        break;
    default: break;
    }
}

static void on_speak(struct event *e)
{
    struct member *m = container_of(e, struct member, speak);

    if (ask_is_pending(&m->voice) || member_is_still(m, e) ||
        (m->stage == STAGE_OUT && m->lost))
        return;
    if (m->coordinator < 0) {
        find(m);
        return;
    }
    switch (m->stage) {
    case STAGE_OUT: join(m); break;
    case STAGE_IN: m->speaks == SPEAKS_CLASSIC ? member_classic_speak(m) : beat(m); break;
    case STAGE_LEAVING: say_farewell(m); break;
    }
}

/* ---- beginning and end ---------------------------------------------------------------
 */

struct member *member_new(struct town *town, struct crew *crew, int number, uint64_t seed)
{
    struct member *m = must_zalloc(sizeof *m);

    client_init(&m->client, town, number, seed);
    m->crew = crew;
    m->number = number;
    m->coordinator = -1;
    for (int i = 0; i < TOPICS_MAX * PARTITIONS_MAX; i++) {
        const int t = i / PARTITIONS_MAX, partition = i % PARTITIONS_MAX;

        page_init(&m->portions[t][partition].page, &m->client, t, partition);
    }
    if (chance_one_in(&m->client.random, 2))
        snprintf(m->instance, sizeof m->instance, "i%d", number);
    name_anew(m);
    m->speak.run = on_speak;
    m->write.run = member_write;
    m->fate.run = on_fate;
    member_speak_in(m, chance_log(&m->client.random, 100, 5000) * MILLISECOND);
    member_write_in(m, SECOND);
    member_begin_work(m);
    world_set(town->world, &m->fate, town->world->now + 2 * SECOND);
    return m;
}
