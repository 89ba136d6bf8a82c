/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/decide.h"
#include "tests/unit/broker/core/group/fold.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/prng.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CLIENTS = 6, TOPICS = 3, WIRE = 64 };

/* A client believes; it works on what it was told, sooner or later. */
struct client {
    char id[16]; /* empty: not a member */
    unsigned
        life; /* grows with each join: it knows which answers are to its former self */
    int32_t epoch;
    struct share told;
    struct share owned;
};

/* On its way: a report of a client, or an answer to it. Either may be lost, late, or
 * arrive twice. */
struct letter {
    bool answer;
    size_t client;
    unsigned life;
    char id[16];
    int32_t epoch;
    struct share share;
};

struct world {
    struct groups groups;
    struct writer log; /* length, record; for replay */
    struct prng random;
    struct client clients[CLIENTS];
    struct letter wire[WIRE];
    size_t letters;
    int32_t partitions[TOPICS]; /* 0: the topic is not there */
    uint8_t generation[TOPICS];
    unsigned names; /* members so far */
    unsigned steps;
};

static char *const topic_names[TOPICS] = {(char *)"a", (char *)"b", (char *)"c"};

static bool find_topic(const void *from, const char *name, struct uuid *id,
                       int32_t *partitions)
{
    const struct world *w = from;
    size_t t = (size_t)(name[0] - 'a');

    *id = (struct uuid){{(uint8_t)(t + 1), w->generation[t]}};
    *partitions = w->partitions[t];
    return w->partitions[t] > 0;
}

static void settle(struct world *w)
{
    struct catalog catalog = {find_topic, w};
    struct group *g = groups_find(&w->groups, "g");

    if (g != NULL)
        group_settle(g, &catalog);
}

static void carry_out(struct world *w, struct records *r)
{
    for (size_t i = 0; i < r->count; i++) {
        ck_assert_int_eq(groups_apply(&w->groups, r->items[i]), STATUS_OK);
        write_u32(&w->log, (uint32_t)r->items[i].len);
        write_bytes(&w->log, r->items[i].data, r->items[i].len);
    }
    records_release(r);
    settle(w);
}

static void world_init(struct world *w, uint64_t seed)
{
    *w = (struct world){.partitions = {4, 2, 0}, .log = writer_growing()};
    groups_init(&w->groups);
    prng_init(&w->random, seed);
}

static void letter_drop(struct world *w, size_t i)
{
    share_release(&w->wire[i].share);
    w->wire[i] = w->wire[--w->letters];
}

static void world_release(struct world *w)
{
    while (w->letters > 0)
        letter_drop(w, 0);
    for (size_t i = 0; i < CLIENTS; i++) {
        share_release(&w->clients[i].told);
        share_release(&w->clients[i].owned);
    }
    groups_release(&w->groups);
    writer_release(&w->log);
}

static struct member *member_of(struct world *w, const char *id)
{
    struct group *g = groups_find(&w->groups, "g");

    return g != NULL && id[0] != '\0' ? group_member(g, id) : NULL;
}

static void post(struct world *w, const struct letter *l)
{
    if (w->letters == WIRE)
        return; /* lost */
    w->wire[w->letters] = *l;
    w->wire[w->letters++].share = share_copy(&l->share);
}

/* ---- what clients do -------------------------------------------------------------- */

static void client_forget(struct client *c)
{
    share_release(&c->told);
    share_release(&c->owned);
    c->id[0] = '\0';
    c->epoch = 0;
}

static void client_report(struct world *w, size_t i)
{
    struct client *c = &w->clients[i];
    struct letter l = {
        .client = i, .life = c->life, .epoch = c->epoch, .share = c->owned};

    memcpy(l.id, c->id, sizeof l.id);
    if (c->id[0] != '\0' && c->epoch > 0)
        post(w, &l);
}

static void client_hear(struct world *w, const struct letter *l)
{
    struct client *c = &w->clients[l->client];

    if (strcmp(c->id, l->id) != 0 || c->life != l->life)
        return;
    if (l->epoch < 0) {
        client_forget(c); /* fenced */
        return;
    }
    if (l->epoch < c->epoch)
        return;
    c->epoch = l->epoch;
    share_replace(&c->told, share_copy(&l->share));
}

/* Stop one partition that it lost, or begin one that it got. */
static void client_work(struct world *w, struct client *c, bool everything)
{
    struct share lost = share_without(&c->owned, &c->told);
    struct share got = share_without(&c->told, &c->owned);

    if (everything) {
        share_replace(&c->owned, share_copy(&c->told));
    } else if (lost.count > 0) {
        struct share one = share_of(&lost.items[prng_below(&w->random, lost.count)], 1);

        share_replace(&c->owned, share_without(&c->owned, &one));
        share_release(&one);
    } else if (got.count > 0) {
        struct share one = share_of(&got.items[prng_below(&w->random, got.count)], 1);

        share_replace(&c->owned, share_either(&c->owned, &one));
        share_release(&one);
    }
    share_release(&lost);
    share_release(&got);
}

/* ---- what the coordinator does ---------------------------------------------------- */

static void answer(struct world *w, size_t client, unsigned life, const struct member *m)
{
    struct letter l = {.answer = true,
                       .client = client,
                       .life = life,
                       .epoch = m->epoch,
                       .share = m->assigned};

    memcpy(l.id, w->clients[client].id, sizeof l.id);
    post(w, &l);
}

static void join(struct world *w, size_t i, bool again)
{
    struct client *c = &w->clients[i];
    struct join j = {.group = "g", .client_id = "", .host = "", .assignor = "sticky"};
    char *topics[TOPICS];
    struct records r;

    c->life++;
    if (!again) {
        client_forget(c);
        snprintf(c->id, sizeof c->id, "m%u", ++w->names);
    } else {
        share_release(&c->owned);
        share_release(&c->told);
        c->epoch = 0;
    }
    for (size_t t = 0; t < TOPICS; t++)
        if (prng_below(&w->random, 4) > 0)
            topics[j.topic_count++] = topic_names[t];
    j.topics = topics;
    j.member_id = c->id;
    records_init(&r);
    decide_join(groups_find(&w->groups, "g"), &j, 0, &r);
    carry_out(w, &r);
    records_init(&r);
    if (decide_step(member_of(w, c->id), NULL, &r))
        carry_out(w, &r);
    else
        records_release(&r);
    answer(w, i, c->life, member_of(w, c->id));
}

static void put_out(struct world *w, const char *id)
{
    struct member *m = member_of(w, id);
    struct records r;

    if (m == NULL)
        return;
    records_init(&r);
    decide_leave(m, "left", 0, &r);
    carry_out(w, &r);
}

static void heartbeat(struct world *w, const struct letter *l)
{
    struct member *m = member_of(w, l->id);
    struct letter fenced = {
        .answer = true, .client = l->client, .life = l->life, .epoch = -1};
    struct records r;

    memcpy(fenced.id, l->id, sizeof fenced.id);
    if (m == NULL || member_claim(m, l->epoch) == CLAIM_FENCED) {
        /* To a client that has heard of a later epoch this is an old answer. */
        if (m == NULL)
            post(w, &fenced);
        return;
    }
    records_init(&r);
    if (member_claim(m, l->epoch) == CLAIM_CURRENT && decide_step(m, &l->share, &r)) {
        int32_t before = m->epoch;
        struct share had = share_copy(&m->assigned);

        carry_out(w, &r);
        ck_assert_int_eq(m->epoch > before, !share_equal(&had, &m->assigned));
        ck_assert_int_ge(m->epoch, before);
        share_release(&had);
    } else {
        records_release(&r);
    }
    answer(w, l->client, l->life, m);
}

static void topic_change(struct world *w)
{
    size_t t = prng_below(&w->random, TOPICS);
    struct group *g = groups_find(&w->groups, "g");
    struct uuid id = {{(uint8_t)(t + 1), w->generation[t]}};
    struct records r;

    if (prng_below(&w->random, 3) > 0) {
        w->partitions[t] += w->partitions[t] < 12;
    } else if (w->partitions[t] > 0) {
        w->partitions[t] = 0;
        w->generation[t]++;
        records_init(&r);
        records_remove_topic(&r, id);
        carry_out(w, &r);
    }
    if (g != NULL)
        g->stale = true;
    settle(w);
}

/* ---- what must hold --------------------------------------------------------------- */

/* Partitions of topics that were removed are nobody's business. */
static bool exists(const struct world *w, const struct topic_partition *p)
{
    size_t t = p->topic.id[0] - 1u;

    return w->partitions[t] > 0 && w->generation[t] == p->topic.id[1];
}

static void check_safe(struct world *w)
{
    struct group *g = groups_find(&w->groups, "g");

    for (size_t i = 0; g != NULL && i < CLIENTS; i++) {
        const struct client *c = &w->clients[i];
        const struct member *m = member_of(w, c->id);

        for (size_t k = 0; m != NULL && k < c->owned.count; k++) {
            const struct topic_partition *p = &c->owned.items[k];

            if (!exists(w, p))
                continue;
            ck_assert_msg(member_may_commit(m, CLAIM_CURRENT, p),
                          "works on what it does not have");
            ck_assert_msg(!fold_holds(g, m, p), "two members have one partition");
        }
    }
}

/* What the log says and what a snapshot says are what is. */
static void check_durable(struct world *w)
{
    struct groups folded;

    groups_init(&folded);
    fold_apply(&folded, (struct bytes){w->log.data, w->log.len});
    fold_check_same(&w->groups, &folded);
    groups_release(&folded);
    fold_check_snapshot(&w->groups);
}

static void deliver(struct world *w, size_t i)
{
    struct letter l = w->wire[i];

    l.share = share_copy(&l.share);
    if (prng_below(&w->random, 8) > 0)
        letter_drop(w, i); /* otherwise it will arrive once more */
    if (l.answer)
        client_hear(w, &l);
    else
        heartbeat(w, &l);
    share_release(&l.share);
}

static void something_happens(struct world *w)
{
    size_t i = prng_below(&w->random, CLIENTS);
    struct client *c = &w->clients[i];

    switch (prng_below(&w->random, 40)) {
    case 0: join(w, i, false); break;
    case 1:
        if (c->id[0] != '\0')
            join(w, i, true);
        break;
    case 2:
        put_out(w, c->id); /* leaves */
        client_forget(c);
        break;
    case 3: put_out(w, c->id); break; /* was too silent, and does not know */
    case 4: client_forget(c); break;  /* crashes; the coordinator does not know */
    case 5: topic_change(w); break;
    case 6:
        if (w->letters > 0)
            letter_drop(w, prng_below(&w->random, w->letters));
        break;
    default:
        if (prng_below(&w->random, 3) == 0)
            client_report(w, i);
        else if (prng_below(&w->random, 2) == 0)
            client_work(w, c, false);
        else if (w->letters > 0)
            deliver(w, prng_below(&w->random, w->letters));
        break;
    }
}

static bool all_settled(struct world *w)
{
    struct group *g = groups_find(&w->groups, "g");

    return g == NULL || strcmp(group_state(g), "reconciling") != 0;
}

/* Quiet: sessions of the dead run out, everybody reports and hears the answer. */
static unsigned rounds_to_settle(struct world *w)
{
    struct group *g = groups_find(&w->groups, "g");
    struct member *m;
    unsigned rounds = 0;

    while (w->letters > 0)
        letter_drop(w, 0);
    for (size_t i = 0; g != NULL && (m = map_next(&g->members, &i)) != NULL;) {
        bool alive = false;

        for (size_t k = 0; k < CLIENTS; k++)
            alive |= strcmp(w->clients[k].id, m->id) == 0 && w->clients[k].epoch > 0 &&
                     member_claim(m, w->clients[k].epoch) != CLAIM_FENCED;
        if (!alive)
            put_out(w, m->id);
    }
    for (; !all_settled(w); rounds++)
        for (size_t i = 0; i < CLIENTS; i++) {
            client_report(w, i);
            while (w->letters > 0)
                deliver(w, 0);
            client_work(w, &w->clients[i], true);
            check_safe(w);
            ck_assert_uint_lt(rounds, 10);
        }
    return rounds;
}

/* Joins, leaves, crashes, expiries, topics that come and go, letters lost, late and
 * repeated: never do two members work on one partition, and the log tells it all. */
START_TEST(no_partition_ever_has_two_owners)
{
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct world w;

        world_init(&w, seed);
        for (int i = 0; i < 1000; i++) {
            something_happens(&w);
            check_safe(&w);
        }
        check_durable(&w);
        world_release(&w);
    }
}
END_TEST

/* Once nothing more happens everybody has its target after a handful of heartbeats: hear
 * of the smaller share, confirm, hear of the larger one, whoever was first. */
START_TEST(quiet_group_settles_in_five_rounds)
{
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct world w;

        world_init(&w, seed);
        for (int i = 0; i < 300; i++)
            something_happens(&w);
        ck_assert_uint_le(rounds_to_settle(&w), 5);
        world_release(&w);
    }
}
END_TEST

/* ---- single records --------------------------------------------------------------- */

static void commit(struct world *w, uint8_t topic, int32_t partition, int64_t offset)
{
    Leat__Group__Offset o = LEAT__GROUP__OFFSET__INIT;
    struct records r;

    o.group = (char *)"g";
    o.partition = partition;
    o.offset = offset;
    o.metadata = records_bytes(bytes_of("here"));
    o.committed_ms = 7;
    records_init(&r);
    if (groups_find(&w->groups, "g") == NULL)
        decide_group("g", "", 5, &r);
    records_offset(&r, &o, (struct uuid){{topic}});
    carry_out(w, &r);
}

/* Offsets belong to the topic's id: when it is removed they go, others stay. */
START_TEST(removed_topic_takes_its_offsets_along)
{
    struct topic_partition gone = {{{1}}, 0}, stays = {{{2}}, 1};
    const struct group *g;
    struct records r;
    struct world w;

    world_init(&w, 1);
    commit(&w, 1, 0, 10);
    commit(&w, 1, 0, 12);
    commit(&w, 2, 1, 20);
    g = groups_find(&w.groups, "g");
    ck_assert_int_eq(group_offset(g, &gone)->offset, 12);
    ck_assert_uint_eq(w.groups.offset_count, 2);
    records_init(&r);
    records_remove_topic(&r, gone.topic);
    carry_out(&w, &r);
    ck_assert_ptr_null(group_offset(g, &gone));
    ck_assert(bytes_equal(group_offset(g, &stays)->metadata, bytes_of("here")));
    ck_assert_int_eq(g->active_ms, 7);
    check_durable(&w);
    world_release(&w);
}
END_TEST

/* A log that contradicts itself is damage, not a reason to guess. */
START_TEST(records_that_cannot_follow_are_corrupt)
{
    Leat__Group__Assignment a = LEAT__GROUP__ASSIGNMENT__INIT;
    struct topic_partition p = {{{1}}, 0};
    struct share one = share_of(&p, 1), none = {0};
    struct bytes garbage = {(const uint8_t *)"\xff\xff\xff", 3};
    struct records r;
    struct world w;

    world_init(&w, 1);
    w.partitions[0] = w.partitions[1] = 0;
    join(&w, 0, false);
    join(&w, 1, false);
    a.group = (char *)"g";
    a.epoch = 100;
    records_init(&r);
    a.member_id = (char *)"m1";
    records_assignment(&r, &a, &one, &none);
    a.member_id = (char *)"m2";
    records_assignment(&r, &a, &none, &one);
    records_remove_group(&r, "nobody");
    ck_assert_int_eq(groups_apply(&w.groups, garbage), STATUS_INVALID_RECORD);
    ck_assert_int_eq(groups_apply(&w.groups, (struct bytes){0}), STATUS_INVALID_RECORD);
    ck_assert_int_eq(groups_apply(&w.groups, r.items[0]), STATUS_OK);
    ck_assert_int_eq(groups_apply(&w.groups, r.items[1]), STATUS_CORRUPT);
    ck_assert_int_eq(groups_apply(&w.groups, r.items[2]), STATUS_CORRUPT);
    records_release(&r);
    share_release(&one);
    world_release(&w);
}
END_TEST

/* Words for records that make sense now and then. */
static char *pick(struct world *w, const char *const *words)
{
    return (char *)words[prng_below(&w->random, 3)];
}

static struct share some(struct world *w)
{
    struct topic_partition items[3];

    for (size_t i = 0; i < 3; i++)
        items[i] = (struct topic_partition){{{(uint8_t)prng_below(&w->random, 2)}},
                                            (int32_t)prng_below(&w->random, 2)};
    return share_of(items, prng_below(&w->random, 4));
}

static void random_member(struct world *w, struct records *r)
{
    static const char *const ids[] = {"m1", "m2", "m3"}, *const formers[] = {"", "",
                                                                             "m1"};
    static struct protocol protocol = {(char *)"range", {(const uint8_t *)"x", 1}};
    Leat__Group__Member m = LEAT__GROUP__MEMBER__INIT;

    m.group = (char *)"g";
    m.member_id = pick(w, ids);
    m.former_id = pick(w, formers);
    m.epoch = (int32_t)prng_below(&w->random, 5);
    records_protocols(r, &m, &(struct protocols){&protocol, prng_below(&w->random, 2)});
    records_member(r, &m);
}

static void random_assignment(struct world *w, struct records *r)
{
    static const char *const ids[] = {"m1", "m2", "m3"};
    Leat__Group__Assignment a = LEAT__GROUP__ASSIGNMENT__INIT;
    struct share assigned = some(w), revoking = some(w);

    a.group = (char *)"g";
    a.member_id = pick(w, ids);
    a.epoch = (int32_t)prng_below(&w->random, 8);
    a.previous_epoch = (int32_t)prng_below(&w->random, 8);
    records_assignment(r, &a, &assigned, &revoking);
    share_release(&assigned);
    share_release(&revoking);
}

static void random_generation(struct world *w, struct records *r)
{
    static const char *const leaders[] = {"", "m1", "m2"};
    Leat__Group__Generation g = LEAT__GROUP__GENERATION__INIT;
    struct given given = {pick(w, leaders), {(const uint8_t *)"y", 1}};

    g.group = (char *)"g";
    g.generation = (int32_t)prng_below(&w->random, 5);
    g.protocol_type = (char *)"test";
    g.leader = pick(w, leaders);
    if (prng_below(&w->random, 2) == 0)
        records_generation(r, &g);
    else
        records_shares(r, "g", g.generation, &given, 1);
}

static void random_removal(struct world *w, struct records *r)
{
    static const char *const ids[] = {"m1", "m2", "m3"};
    Leat__Group__RemoveMember m = LEAT__GROUP__REMOVE_MEMBER__INIT;

    m.group = (char *)"g";
    m.member_id = pick(w, ids);
    if (prng_below(&w->random, 2) == 0)
        records_remove_member(r, &m);
    else
        records_remove_topic(r, (struct uuid){{(uint8_t)prng_below(&w->random, 2)}});
}

/* Records in any order. What can be applied can be told by a snapshot, whether a
 * coordinator would ever have written it or not. */
START_TEST(whatever_was_applied_can_be_told)
{
    static void (*const kinds[])(struct world *, struct records *) = {
        random_member,     random_member,     random_assignment, random_assignment,
        random_assignment, random_generation, random_removal};

    for (uint64_t seed = 1; seed <= 20000; seed++) {
        struct records r;
        struct world w;

        world_init(&w, seed);
        records_init(&r);
        decide_group("g", "", 0, &r);
        while (r.count < 12)
            kinds[prng_below(&w.random, 7)](&w, &r);
        for (size_t i = 0; i < r.count; i++)
            (void)!groups_apply(&w.groups, r.items[i]);
        fold_check_snapshot(&w.groups);
        records_release(&r);
        world_release(&w);
    }
}
END_TEST

START_TEST(a_partition_that_returns_to_its_member_comes_with_a_later_step)
{
    Leat__Group__Member is = LEAT__GROUP__MEMBER__INIT;
    Leat__Group__Assignment has = LEAT__GROUP__ASSIGNMENT__INIT;
    struct topic_partition p = {{{1}}, 0};
    struct share one = share_of(&p, 1), none = {0};
    struct member *m;
    struct records r;
    struct world w;

    world_init(&w, 1);
    is.group = has.group = (char *)"g";
    is.member_id = has.member_id = (char *)"m1";
    is.epoch = has.epoch = has.previous_epoch = 5;
    records_init(&r);
    decide_group("g", "sticky", 0, &r);
    records_member(&r, &is);
    records_assignment(&r, &has, &none, &one);
    carry_out(&w, &r);
    m = member_of(&w, "m1");
    for (size_t step = 0; step < 2; step++) {
        m->group->has_targets = true;
        share_replace(&m->target, share_of(&p, 1));
        records_init(&r);
        ck_assert(decide_step(m, &none, &r));
        carry_out(&w, &r);
        ck_assert_uint_eq(m->assigned.count, step);
    }
    ck_assert(member_may_commit(m, CLAIM_CURRENT, &p));
    ck_assert(!member_may_commit(m, CLAIM_PREVIOUS, &p));
    share_release(&one);
    world_release(&w);
}
END_TEST

/* A snapshot of the first release does not tell what came with a member's newest epoch.
 * Then all of it may have, and what is committed under the one before counts for none. */
START_TEST(old_snapshot_leaves_no_room_for_late_commits)
{
    Leat__Group__Member is = LEAT__GROUP__MEMBER__INIT;
    Leat__Group__Assignment has = LEAT__GROUP__ASSIGNMENT__INIT;
    struct topic_partition p = {{{1}}, 0};
    struct share one = share_of(&p, 1), none = {0};
    const struct member *m;
    struct records r;
    struct world w;

    world_init(&w, 1);
    is.group = has.group = (char *)"g";
    is.member_id = has.member_id = (char *)"m1";
    is.epoch = has.epoch = 5;
    has.previous_epoch = 4;
    records_init(&r);
    decide_group("g", "sticky", 0, &r);
    records_member(&r, &is);
    records_assignment(&r, &has, &one, &none);
    carry_out(&w, &r);
    m = member_of(&w, "m1");
    ck_assert(member_may_commit(m, CLAIM_CURRENT, &p));
    ck_assert(!member_may_commit(m, CLAIM_PREVIOUS, &p));
    ck_assert(!member_may_commit(m, CLAIM_FENCED, &p));
    check_durable(&w);
    share_release(&one);
    world_release(&w);
}
END_TEST

static enum status apply_message(struct groups *gs, Leat__Group__Record__KindCase kind,
                                 void *message)
{
    Leat__Group__Record record = LEAT__GROUP__RECORD__INIT;
    uint8_t packed[128];

    record.kind_case = kind;
    record.group = message; /* the kinds share a union */
    return groups_apply(
        gs, (struct bytes){packed, leat__group__record__pack(&record, packed)});
}

#define APPLY(kind, message) \
    apply_message(&gs, LEAT__GROUP__RECORD__KIND_##kind, &(message))

START_TEST(records_with_a_short_topic_id_are_corrupt)
{
    static uint8_t id[UUID_BYTES] = {1};
    const enum status expected = _i == 0 ? STATUS_OK : STATUS_CORRUPT;
    Leat__Group__Group group = LEAT__GROUP__GROUP__INIT;
    Leat__Group__Member member = LEAT__GROUP__MEMBER__INIT;
    Leat__Group__Assignment assignment = LEAT__GROUP__ASSIGNMENT__INIT;
    Leat__Group__Partitions partitions = LEAT__GROUP__PARTITIONS__INIT,
                            *list = &partitions;
    Leat__Group__RemoveOffset offset = LEAT__GROUP__REMOVE_OFFSET__INIT;
    Leat__Group__RemoveTopic topic = LEAT__GROUP__REMOVE_TOPIC__INIT;
    struct groups gs;

    group.name = member.group = assignment.group = offset.group = "g";
    group.assignor = "range";
    member.member_id = assignment.member_id = "m";
    member.epoch = assignment.previous_epoch = 1;
    assignment.epoch = 2;
    assignment.assigned = &list;
    assignment.n_assigned = 1;
    partitions.topic_id = offset.topic_id = topic.topic_id =
        (ProtobufCBinaryData){sizeof id - (size_t)_i, id};
    groups_init(&gs);
    ck_assert(!APPLY(GROUP, group) && !APPLY(MEMBER, member));
    ck_assert_int_eq(APPLY(ASSIGNMENT, assignment), expected);
    ck_assert_int_eq(APPLY(REMOVE_OFFSET, offset), expected);
    ck_assert_int_eq(APPLY(REMOVE_TOPIC, topic), expected);
    groups_release(&gs);
}
END_TEST

START_TEST(leader_epoch_that_begins_before_the_previous_one_is_corrupt)
{
    Leat__Group__LeaderEpoch epoch = LEAT__GROUP__LEADER_EPOCH__INIT;
    struct groups gs;

    groups_init(&gs);
    epoch.epoch = 1;
    epoch.offset = 10;
    ck_assert_int_eq(APPLY(LEADER_EPOCH, epoch), STATUS_OK);
    epoch.epoch = 2;
    epoch.offset = 9;
    ck_assert_int_eq(APPLY(LEADER_EPOCH, epoch), STATUS_CORRUPT);
    groups_release(&gs);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, no_partition_ever_has_two_owners);
    tcase_add_test(tc, quiet_group_settles_in_five_rounds);
    tcase_add_test(tc, removed_topic_takes_its_offsets_along);
    tcase_add_test(tc, records_that_cannot_follow_are_corrupt);
    tcase_add_test(tc, whatever_was_applied_can_be_told);
    tcase_add_test(tc, old_snapshot_leaves_no_room_for_late_commits);
    tcase_add_loop_test(tc, records_with_a_short_topic_id_are_corrupt, 0, 2);
    tcase_add_test(tc, leader_epoch_that_begins_before_the_previous_one_is_corrupt);
    tcase_add_test(tc, a_partition_that_returns_to_its_member_comes_with_a_later_step);
}
