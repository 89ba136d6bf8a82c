/* SPDX-License-Identifier: Apache-2.0
 *
 * Many members, many requests under way at once, some that arrive once more much later, a
 * disk that makes durable what and when it likes, and crashes: whatever the order, every
 * request has one answer, nobody works on what is another's, what was acknowledged is
 * there, and when it is quiet again everybody is in and has its share. */
#include "broker/core/group/operation/operation.h"
#include "broker/core/metadata/image.h"
#include "tests/unit/broker/core/group/fold.h"
#include "tests/unit/broker/core/group/scene.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum { WORKERS = 5, PARTITIONS = 6, COMMITS = 32 };

struct commit_call {
    struct call *call;
    int32_t partition;
    int64_t offset;
};

/* What a worker said once, and what arrives again much later. */
struct echo {
    struct worker w;
    int32_t partition;
    int64_t offset;
};

struct storm {
    struct scene s;
    struct prng random;
    struct worker workers[WORKERS];
    struct call *pending[WORKERS]; /* one join or heartbeat at a time, as a client does */
    struct commit_call commits[COMMITS];
    size_t commit_count;
    struct echo echoes[WORKERS];
    int64_t next_offset;
    int64_t acknowledged[PARTITIONS];
    unsigned accepted;
};

static struct storm storm;

static void forget(struct worker *w)
{
    w->id[0] = '\0';
    w->epoch = 0;
    w->owned_count = 0;
}

static void hear(struct storm *t, size_t i)
{
    struct call *call = t->pending[i];

    t->pending[i] = NULL;
    if (call->r.status == STATUS_UNKNOWN_MEMBER ||
        call->r.status == STATUS_FENCED_MEMBER_EPOCH)
        forget(&t->workers[i]);
    scene_hear(&t->workers[i], call);
}

static void report_or_join(struct storm *t, size_t i)
{
    struct worker *w = &t->workers[i];

    if (t->pending[i] != NULL && t->pending[i]->answered)
        hear(t, i);
    else if (t->pending[i] == NULL && w->id[0] == '\0')
        t->pending[i] = scene_send_join(&t->s, w, "g", "orders");
    else if (t->pending[i] == NULL)
        t->pending[i] = scene_send_beat(&t->s, w);
}

/* An instance stops, and says that it will be back. */
static void stop(struct storm *t, size_t i)
{
    Leat__GroupLeaveRequest q = LEAT__GROUP_LEAVE_REQUEST__INIT;
    struct worker *w = &t->workers[i];

    if (w->instance == NULL || w->id[0] == '\0')
        return;
    q.group = (char *)"g";
    q.member_id = w->id;
    q.stay = true;
    scene_send(&t->s, RPC_GROUP_LEAVE, &q);
    t->pending[i] = NULL;
    forget(w);
}

/* Offsets only grow, so what is committed is never less than what was acknowledged. */
static void send_commit(struct storm *t, size_t i)
{
    struct worker *w = &t->workers[i];
    struct commit_call *c;

    if (w->owned_count == 0 || t->commit_count == COMMITS)
        return;
    c = &t->commits[t->commit_count++];
    c->partition = w->owned[prng_below(&t->random, w->owned_count)];
    c->offset = w->sequence = ++t->next_offset;
    c->call = scene_send_commit(&t->s, w, "g", "orders", c->partition, c->offset);
    if (prng_below(&t->random, 4) == 0)
        t->echoes[i] = (struct echo){*w, c->partition, c->offset};
}

/* Nobody hears the answer. */
static void send_echo(struct storm *t, size_t i)
{
    const struct echo *e = &t->echoes[i];

    if (e->offset > 0)
        scene_send_commit(&t->s, &e->w, "g", "orders", e->partition, e->offset);
}

static void collect_commits(struct storm *t)
{
    size_t kept = 0;

    for (size_t i = 0; i < t->commit_count; i++) {
        const struct commit_call *c = &t->commits[i];

        if (!c->call->answered) {
            t->commits[kept++] = *c;
            continue;
        }
        /* Under its own epoch an honest member is never refused its own partition. */
        ck_assert_str_ne(c->call->text, "");
        if (strcmp(c->call->text, "OK") == 0) {
            t->acknowledged[c->partition] = c->offset;
            t->accepted++;
        }
    }
    t->commit_count = kept;
}

static void check_owners(const struct storm *t)
{
    const struct topic *topic = image_topic(&t->s.image, bytes_of("orders"));
    const struct group *g = groups_find(&t->s.c->groups, "g");

    for (size_t i = 0; g != NULL && i < WORKERS; i++) {
        const struct worker *w = &t->workers[i];
        const struct member *m = group_member(g, w->id);

        for (size_t k = 0; m != NULL && k < w->owned_count; k++) {
            struct topic_partition at = {topic->id, w->owned[k]};

            ck_assert(member_may_commit(m, CLAIM_CURRENT, &at));
            ck_assert(!fold_holds(g, m, &at));
        }
    }
}

static void check_committed(const struct storm *t)
{
    const struct topic *topic = image_topic(&t->s.image, bytes_of("orders"));
    const struct group *g = groups_find(&t->s.c->groups, "g");

    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct topic_partition at = {topic->id, p};
        const struct committed *o = g != NULL ? group_offset(g, &at) : NULL;

        if (t->acknowledged[p] > 0) {
            ck_assert_ptr_nonnull(o);
            ck_assert_int_ge(o->offset, t->acknowledged[p]);
        }
    }
}

/* Nobody hears of it: answers on their way are lost with the process. */
static void crash(struct storm *t)
{
    collect_commits(t);
    scene_crash(&t->s);
    t->commit_count = 0;
    memset(t->pending, 0, sizeof t->pending);
    check_committed(t);
    fold_check_snapshot(&t->s.c->groups);
}

static void something_happens(struct storm *t)
{
    size_t i = prng_below(&t->random, WORKERS);

    switch (prng_below(&t->random, 60)) {
    case 0: forget(&t->workers[i]), t->pending[i] = NULL; break; /* dies */
    case 1: scene_pass_ms(&t->s, (int64_t)prng_below(&t->random, 30000)); break;
    case 2: scene_durable(&t->s); break;
    case 3: stop(t, i); break;
    case 4:
    case 5: send_echo(t, i); break;
    case 6: scene_stand_still_ms(&t->s, (int64_t)prng_below(&t->random, 100000)); break;
    default:
        if (prng_below(&t->random, 2) == 0)
            report_or_join(t, i);
        else if (prng_below(&t->random, 2) == 0)
            send_commit(t, i);
        else
            scene_durable_one(&t->s);
        break;
    }
    collect_commits(t);
}

/* The dead are out after their session, everybody else is in, and has its share. */
static void becomes_quiet(struct storm *t)
{
    for (int second = 0; second < 60; second++) {
        for (size_t i = 0; i < 2 * WORKERS; i++) {
            report_or_join(t, i % WORKERS);
            scene_durable(&t->s);
        }
        scene_pass_ms(&t->s, 1000);
        check_owners(t);
    }
    ck_assert_uint_eq(groups_find(&t->s.c->groups, "g")->members.count, WORKERS);
    ck_assert_str_eq(group_state(groups_find(&t->s.c->groups, "g")), "stable");
}

START_TEST(storm_loses_nothing_that_was_acknowledged)
{
    unsigned accepted = 0;

    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct storm *t = &storm;

        *t = (struct storm){0};
        prng_init(&t->random, seed);
        scene_open(&t->s);
        scene_topic(&t->s, "orders", PARTITIONS);
        for (size_t i = 0; i < WORKERS; i++)
            t->workers[i].name = "worker";
        t->workers[3].instance = "three";
        t->workers[4].instance = "four";
        for (int life = 0; life < 5; life++) {
            for (int i = 0; i < 240; i++) {
                something_happens(t);
                check_owners(t);
            }
            crash(t);
        }
        becomes_quiet(t);
        accepted += t->accepted;
        scene_close(&t->s);
    }
    ck_assert_uint_gt(accepted, 5000);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, storm_loses_nothing_that_was_acknowledged);
}
