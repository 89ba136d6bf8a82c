/* SPDX-License-Identifier: Apache-2.0
 *
 * Members that agree among themselves, while they die, come back, are silent and repeat
 * themselves, leaders of the log change, and the broker crashes: whatever the order, a
 * generation has one leader, everybody gets what that one gave it, and when it is quiet
 * again, all are in. */
#include "broker/core/group/operation/lobby.h"
#include "broker/core/metadata/image.h"
#include "tests/unit/broker/core/group/fold.h"
#include "tests/unit/broker/core/group/scene_classic.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

enum { ACTORS = 5, GENERATIONS = 4096 };

enum stage { STAGE_OUT, STAGE_JOINING, STAGE_SYNCING, STAGE_IN };

struct actor {
    struct fellow f, past; /* what it was once, and still sends for */
    enum stage stage;
    struct call *pending; /* one at a time, as a client does */
    char wants[16];
    int64_t next_offset, sent, acknowledged;
    int32_t highest; /* generation that it was told of */
};

static struct storm {
    struct scene s;
    struct prng random;
    struct actor actors[ACTORS];
    char leaders[GENERATIONS][16]; /* by generation: who was said to lead it */
    unsigned joined, given;
} storm;

static uint64_t chance(struct storm *t, uint64_t below)
{
    return prng_below(&t->random, below);
}

static void wish(struct storm *t, struct actor *a)
{
    snprintf(a->wants, sizeof a->wants, "%s%u", a->f.name, (unsigned)chance(t, 3));
}

/* A new process, which knows nothing. */
static void start_anew(struct storm *t, struct actor *a)
{
    a->past = a->f;
    a->f.id[0] = '\0';
    a->pending = NULL;
    a->stage = STAGE_OUT;
    /* With an instance id it would get what it wanted before it went. */
    if (a->f.instance == NULL && chance(t, 2) == 0)
        wish(t, a);
}

static void check_leader(struct storm *t, struct actor *a, const char *leader)
{
    int32_t g = a->f.generation;
    char name[16];

    ck_assert_int_lt(g, GENERATIONS);
    ck_assert_int_ge(g, a->highest);
    a->highest = g;
    snprintf(name, sizeof name, "%.*s", (int)strcspn(leader, "-"), leader);
    if (t->leaders[g][0] == '\0')
        snprintf(t->leaders[g], sizeof t->leaders[g], "%s", name);
    ck_assert_str_eq(t->leaders[g], name);
}

static void hear_join(struct storm *t, struct actor *a)
{
    const Leat__ClassicJoinResponse *r = (const void *)a->pending->r.answer;

    fellow_hear(&a->f, a->pending);
    if (r->error == STATUS_MEMBER_ID_REQUIRED) { /* under which it joins again */
        a->pending = NULL;
        a->stage = STAGE_OUT;
        return;
    }
    check_leader(t, a, r->leader);
    t->joined++;
    a->pending = fellow_sync(&t->s, &a->f);
    a->stage = STAGE_SYNCING;
}

/* Everybody gets what it wanted when the generation began. */
static void hear_share(struct storm *t, struct actor *a)
{
    char expected[64];

    snprintf(expected, sizeof expected, "[%s@%d]", a->wants, a->f.generation);
    ck_assert_str_eq(a->pending->text, expected);
    t->given++;
    a->pending = NULL;
    a->stage = STAGE_IN;
}

static void hear(struct storm *t, struct actor *a)
{
    enum status st = a->pending->r.status;

    if (st == STATUS_OK && a->stage == STAGE_JOINING) {
        hear_join(t, a);
    } else if (st == STATUS_OK && a->stage == STAGE_SYNCING) {
        hear_share(t, a);
    } else {
        if (st == STATUS_OK && a->sent > a->acknowledged)
            a->acknowledged = a->sent;
        if (st == STATUS_UNKNOWN_MEMBER || st == STATUS_FENCED_INSTANCE)
            a->f.id[0] = '\0';
        if (st != STATUS_OK)
            a->stage = STAGE_OUT;
        a->pending = NULL;
    }
}

static void act(struct storm *t, size_t i)
{
    struct actor *a = &t->actors[i];

    if (a->pending != NULL && a->pending->answered) {
        hear(t, a);
    } else if (a->pending != NULL) {
        return;
    } else if (a->stage == STAGE_OUT) {
        a->sent = 0;
        a->f.wants = a->wants;
        a->pending = fellow_join(&t->s, &a->f, "g");
        a->stage = STAGE_JOINING;
    } else if (chance(t, 2) == 0) {
        a->sent = 0;
        a->pending = fellow_beat(&t->s, &a->f);
    } else {
        a->sent = ++a->next_offset;
        a->pending = fellow_commit(&t->s, &a->f, (int32_t)i, a->sent);
    }
}

/* A message of long ago arrives; nobody hears its answer. */
static void late_message(struct storm *t, const struct actor *a)
{
    if (a->past.id[0] == '\0')
        return;
    switch (chance(t, 3)) {
    case 0: fellow_beat(&t->s, &a->past); break;
    case 1: fellow_commit(&t->s, &a->past, ACTORS, 1); break;
    default: fellow_sync(&t->s, &a->past); break;
    }
}

static void check_committed(const struct storm *t)
{
    const struct topic *topic = image_topic(&t->s.image, bytes_of("orders"));
    const struct group *g = groups_find(&t->s.c->groups, "g");

    for (int32_t p = 0; p < ACTORS; p++) {
        const struct committed *o =
            g != NULL ? group_offset(g, &(struct topic_partition){topic->id, p}) : NULL;

        if (t->actors[p].acknowledged > 0) {
            ck_assert_ptr_nonnull(o);
            ck_assert_int_ge(o->offset, t->actors[p].acknowledged);
        }
    }
}

/* Connections break with the broker; what the members know they keep. */
static void crash(struct storm *t)
{
    for (size_t i = 0; i < ACTORS; i++) {
        struct actor *a = &t->actors[i];

        if (a->pending != NULL && a->pending->answered)
            hear(t, a);
        if (a->pending != NULL && a->stage != STAGE_IN)
            a->stage = STAGE_OUT;
        a->pending = NULL;
    }
    scene_crash(&t->s);
    check_committed(t);
    fold_check_snapshot(&t->s.c->groups);
}

static void another_leads(struct storm *t)
{
    int32_t epoch = coordinator_epoch(t->s.c);

    coordinator_resign(t->s.c, t->s.now);
    scene_durable(&t->s);
    coordinator_lead(t->s.c, epoch + 1, t->s.now);
    coordinator_ready(t->s.c, t->s.now);
}

static void something_happens(struct storm *t)
{
    size_t i = chance(t, ACTORS);
    struct actor *a = &t->actors[i];

    switch (chance(t, 80)) {
    case 0: start_anew(t, a); break;
    case 1:
        fellow_leave(&t->s, &a->f);
        start_anew(t, a);
        break;
    case 2: scene_pass_ms(&t->s, (int64_t)chance(t, 12000)); break;
    case 3: scene_pass_ms(&t->s, (int64_t)chance(t, 70000)); break;
    case 4: another_leads(t); break;
    case 5: late_message(t, a); break;
    case 6: /* its connection breaks */
        if (a->pending != NULL && a->stage != STAGE_IN)
            a->stage = STAGE_OUT;
        a->pending = NULL;
        break;
    case 7:
    case 8:
    case 9:
    case 10: scene_pass_ms(&t->s, 1000); break;
    case 11: scene_stand_still_ms(&t->s, (int64_t)chance(t, 100000)); break;
    default:
        if (chance(t, 3) == 0)
            scene_durable_one(&t->s);
        else
            act(t, i);
        break;
    }
}

/* Everybody is in the same generation, and knows what it was given. */
static bool all_are_in(const struct storm *t)
{
    const struct group *g = groups_find(&t->s.c->groups, "g");

    for (size_t i = 0; i < ACTORS; i++)
        if (t->actors[i].stage != STAGE_IN ||
            t->actors[i].f.generation != g->generation.number)
            return false;
    return g->members.count == ACTORS && classic_phase(g, false) == PHASE_STABLE &&
           !lobby_gathers(lobby_find(t->s.c, "g"));
}

static void becomes_quiet(struct storm *t)
{
    for (int second = 0; second < 150; second++) {
        for (size_t i = 0; i < ACTORS; i++) {
            act(t, i);
            scene_durable(&t->s);
        }
        scene_pass_ms(&t->s, 1000);
    }
    ck_assert_msg(all_are_in(t), "not everybody is in: %s", scene_describe(&t->s, "g"));
}

static void raise_curtain(struct storm *t, uint64_t seed)
{
    static const char *const names[ACTORS] = {"a", "b", "c", "d", "e"};

    *t = (struct storm){0};
    prng_init(&t->random, seed);
    scene_open(&t->s);
    scene_topic(&t->s, "orders", ACTORS + 1);
    for (size_t i = 0; i < ACTORS; i++) {
        struct actor *a = &t->actors[i];

        a->f.name = names[i];
        a->f.old = i == 2;
        a->f.instance = i >= 3 ? names[i] : NULL;
        a->f.skips = i == 4;
        wish(t, a);
    }
}

START_TEST(storm_ends_in_agreement)
{
    unsigned joined = 0, given = 0;

    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct storm *t = &storm;

        raise_curtain(t, seed);
        for (int life = 0; life < 5; life++) {
            for (int i = 0; i < 480; i++)
                something_happens(t);
            crash(t);
        }
        becomes_quiet(t);
        joined += t->joined;
        given += t->given;
        scene_close(&t->s);
    }
    ck_assert_uint_gt(joined, 10000);
    ck_assert_uint_gt(given, 8000);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, storm_ends_in_agreement);
}
