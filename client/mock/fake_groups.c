/* SPDX-License-Identifier: Apache-2.0 */
#include "client/mock/fake_groups.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <time.h>

enum { AWAIT_S = 20, SESSION_MS = 45000, MISSED_BEATS = 3 };

struct member {
    TAILQ_ENTRY(member) link;
    char id[64];
    char *instance; /* "" if it has none */
    bool away;      /* it left for a while */
    int32_t epoch;
    int64_t heard_ms;
    int64_t session_ms;
    char **topics;
    size_t topic_count;
};

struct place {
    struct member *owner;  /* was told to work on it; NULL: nobody */
    struct member *target; /* shall */
    bool worked_on;        /* its owner has said so */
};

/* A topic, as one group shares it. */
struct shared {
    TAILQ_ENTRY(shared) link;
    char *name;
    int32_t partitions;
    struct place *places;
};

TAILQ_HEAD(shares, shared);

struct group {
    TAILQ_ENTRY(group) link;
    char *name;
    int32_t epoch;
    TAILQ_HEAD(, member) members;
    struct shares topics;
};

struct fake_groups {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int heartbeat_ms;
    int named;
    int conflicts;
    struct shares topics; /* without places: what there is */
    TAILQ_HEAD(, group) groups;
};

static int64_t now_ms(void)
{
    struct timespec t;

    CHECK(clock_gettime(CLOCK_MONOTONIC, &t) == 0);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- who has what ---- */

static void add_topic(struct shares *to, const char *name, int32_t partitions)
{
    struct shared *s = must_zalloc(sizeof *s);

    s->name = must_text(name);
    s->partitions = partitions;
    s->places = must_zalloc(((size_t)partitions + 1) * sizeof s->places[0]);
    TAILQ_INSERT_TAIL(to, s, link);
}

static void free_topics(struct shares *list)
{
    struct shared *s;

    while ((s = TAILQ_FIRST(list)) != NULL) {
        TAILQ_REMOVE(list, s, link);
        free(s->name);
        free(s->places);
        free(s);
    }
}

static struct group *group_of(struct fake_groups *g, const char *name)
{
    const struct shared *s;
    struct group *x;

    TAILQ_FOREACH (x, &g->groups, link)
        if (strcmp(x->name, name) == 0)
            return x;
    x = must_zalloc(sizeof *x);
    x->name = must_text(name);
    TAILQ_INIT(&x->members);
    TAILQ_INIT(&x->topics);
    TAILQ_FOREACH (s, &g->topics, link)
        add_topic(&x->topics, s->name, s->partitions);
    TAILQ_INSERT_TAIL(&g->groups, x, link);
    return x;
}

static bool wants(const struct member *m, const char *topic)
{
    for (size_t i = 0; i < m->topic_count; i++)
        if (strcmp(m->topics[i], topic) == 0)
            return true;
    return false;
}

/* The next member after `last` that wants the topic, in turn; NULL if nobody does. */
static struct member *next_in_turn(const struct group *x, const char *topic,
                                   struct member *last)
{
    struct member *m;

    for (m = last != NULL ? TAILQ_NEXT(last, link) : NULL; m != NULL;
         m = TAILQ_NEXT(m, link))
        if (wants(m, topic))
            return m;
    TAILQ_FOREACH (m, &x->members, link)
        if (wants(m, topic))
            return m;
    return NULL;
}

static void share_out(struct group *x)
{
    struct shared *s;

    x->epoch++;
    TAILQ_FOREACH (s, &x->topics, link) {
        struct member *m = NULL;

        for (int32_t p = 0; p < s->partitions; p++)
            s->places[p].target = m = next_in_turn(x, s->name, m);
    }
}

/* ---- members ---- */

static struct member *find_member(const struct group *x, const char *id)
{
    struct member *m;

    TAILQ_FOREACH (m, &x->members, link)
        if (id[0] != '\0' && strcmp(m->id, id) == 0)
            return m;
    return NULL;
}

static struct member *find_instance(const struct group *x, const char *instance)
{
    struct member *m;

    TAILQ_FOREACH (m, &x->members, link)
        if (instance[0] != '\0' && strcmp(m->instance, instance) == 0)
            return m;
    return NULL;
}

static void forget_wishes(struct member *m)
{
    for (size_t i = 0; i < m->topic_count; i++)
        free(m->topics[i]);
    free(m->topics);
}

static void remove_member(struct group *x, struct member *m)
{
    struct shared *s;

    TAILQ_FOREACH (s, &x->topics, link)
        for (int32_t p = 0; p < s->partitions; p++) {
            if (s->places[p].target == m)
                s->places[p].target = NULL;
            if (s->places[p].owner == m)
                s->places[p] = (struct place){.target = s->places[p].target};
        }
    TAILQ_REMOVE(&x->members, m, link);
    forget_wishes(m);
    free(m->instance);
    free(m);
}

static void remove_silent(struct group *x)
{
    const int64_t now = now_ms();
    struct member *m, *next;
    bool any = false;

    for (m = TAILQ_FIRST(&x->members); m != NULL; m = next) {
        next = TAILQ_NEXT(m, link);
        if (now < m->heard_ms + m->session_ms)
            continue;
        remove_member(x, m);
        any = true;
    }
    if (any)
        share_out(x);
}

static struct member *add_member(struct fake_groups *g, struct group *x,
                                 const Leat__GroupJoinRequest *q)
{
    struct member *m = must_zalloc(sizeof *m);

    m->instance = must_text(q->instance_id);
    TAILQ_INSERT_TAIL(&x->members, m, link);
    g->named++;
    return m;
}

/* Who it is from now on, and what it wants. */
static void name_member(const struct fake_groups *g, struct member *m,
                        const Leat__GroupJoinRequest *q)
{
    if (q->member_id[0] != '\0')
        snprintf(m->id, sizeof m->id, "%s", q->member_id);
    else
        snprintf(m->id, sizeof m->id, "member-%d", g->named);
    m->away = false;
    m->heard_ms = now_ms();
    m->session_ms = q->session_timeout_ms > 0 ? q->session_timeout_ms : SESSION_MS;
    forget_wishes(m);
    m->topics = must_zalloc((q->n_topics + 1) * sizeof m->topics[0]);
    m->topic_count = q->n_topics;
    for (size_t i = 0; i < q->n_topics; i++)
        m->topics[i] = must_text(q->topics[i]);
}

/* ---- answers ---- */

/* What the member may work on; what it gets now is its own from here on. */
static size_t assign(const struct group *x, struct member *m, struct arena *a,
                     Leat__TopicPartitions ***out)
{
    struct shared *s;
    size_t n = 0;

    TAILQ_FOREACH (s, &x->topics, link)
        n++;
    *out = arena_alloc(a, (n + 1) * sizeof(void *));
    CHECK(*out != NULL);
    n = 0;
    TAILQ_FOREACH (s, &x->topics, link) {
        Leat__TopicPartitions *t = arena_alloc(a, sizeof *t);

        CHECK(t != NULL);
        leat__topic_partitions__init(t);
        t->topic = s->name;
        t->partitions =
            arena_alloc(a, ((size_t)s->partitions + 1) * sizeof t->partitions[0]);
        CHECK(t->partitions != NULL);
        for (int32_t p = 0; p < s->partitions; p++) {
            struct place *place = &s->places[p];

            if (place->target != m || (place->owner != NULL && place->owner != m))
                continue;
            place->owner = m;
            t->partitions[t->n_partitions++] = p;
        }
        if (t->n_partitions > 0)
            (*out)[n++] = t;
    }
    return n;
}

static void answer_join(const struct fake_groups *g, const struct group *x,
                        struct member *m, struct fake_request *r)
{
    Leat__GroupJoinResponse a = LEAT__GROUP_JOIN_RESPONSE__INIT;
    struct arena arena;

    arena_init(&arena, 0);
    m->epoch = x->epoch;
    a.member_id = m->id;
    a.member_epoch = x->epoch;
    a.heartbeat_interval_ms = g->heartbeat_ms;
    a.n_assigned = assign(x, m, &arena, &a.assigned);
    fake_answer(r, &a.base, (struct bytes){0});
    arena_release(&arena);
}

static bool on_join(struct fake_request *r, void *arg)
{
    const Leat__GroupJoinRequest *q = (const void *)r->message;
    struct fake_groups *g = arg;
    struct member *m, *former;
    struct group *x;

    pthread_mutex_lock(&g->lock);
    x = group_of(g, q->group);
    remove_silent(x);
    m = find_member(x, q->member_id);
    former = m == NULL ? find_instance(x, q->instance_id) : NULL;
    if (m == NULL && q->renews) {
        fake_refuse(r, STATUS_UNKNOWN_MEMBER, "");
    } else if (former != NULL && !former->away &&
               now_ms() < former->heard_ms + (int64_t)MISSED_BEATS * g->heartbeat_ms) {
        fake_refuse(r, STATUS_UNRELEASED_INSTANCE, "");
    } else {
        if (m == NULL)
            m = former != NULL ? former : add_member(g, x, q);
        name_member(g, m, q);
        if (former == NULL)
            share_out(x);
        answer_join(g, x, m, r);
    }
    pthread_cond_broadcast(&g->changed);
    pthread_mutex_unlock(&g->lock);
    return true;
}

static bool is_owned(const Leat__GroupHeartbeatRequest *q, const char *topic, int32_t p)
{
    for (size_t i = 0; i < q->n_owned; i++)
        for (size_t k = 0; k < q->owned[i]->n_partitions; k++)
            if (strcmp(q->owned[i]->topic, topic) == 0 && q->owned[i]->partitions[k] == p)
                return true;
    return false;
}

/* What the member says it works on settles what it has taken and what it has given up.
 * Before it has heard of the newest epoch it may still take what it was told before. */
static void confirm(struct fake_groups *g, const struct group *x, const struct member *m,
                    const Leat__GroupHeartbeatRequest *q)
{
    struct shared *s;

    TAILQ_FOREACH (s, &x->topics, link)
        for (int32_t p = 0; p < s->partitions; p++) {
            struct place *place = &s->places[p];
            const bool owned = is_owned(q, s->name, p);

            g->conflicts += owned && place->owner != m;
            if (place->owner != m)
                continue;
            place->worked_on = owned;
            if (!owned && place->target != m && q->member_epoch == x->epoch)
                place->owner = NULL;
        }
}

static bool on_heartbeat(struct fake_request *r, void *arg)
{
    const Leat__GroupHeartbeatRequest *q = (const void *)r->message;
    Leat__GroupHeartbeatResponse a = LEAT__GROUP_HEARTBEAT_RESPONSE__INIT;
    struct fake_groups *g = arg;
    struct arena arena;
    struct member *m;
    struct group *x;

    pthread_mutex_lock(&g->lock);
    x = group_of(g, q->group);
    m = find_member(x, q->member_id);
    if (m != NULL)
        m->heard_ms = now_ms();
    remove_silent(x);
    if (m == NULL) {
        fake_refuse(r, STATUS_UNKNOWN_MEMBER, "");
    } else {
        arena_init(&arena, 0);
        confirm(g, x, m, q);
        m->epoch = a.member_epoch = x->epoch;
        a.heartbeat_interval_ms = g->heartbeat_ms;
        a.n_assigned = assign(x, m, &arena, &a.assigned);
        fake_answer(r, &a.base, (struct bytes){0});
        arena_release(&arena);
    }
    pthread_cond_broadcast(&g->changed);
    pthread_mutex_unlock(&g->lock);
    return true;
}

static bool on_leave(struct fake_request *r, void *arg)
{
    const Leat__GroupLeaveRequest *q = (const void *)r->message;
    const Leat__GroupLeaveResponse a = LEAT__GROUP_LEAVE_RESPONSE__INIT;
    struct fake_groups *g = arg;
    struct member *m;
    struct group *x;

    pthread_mutex_lock(&g->lock);
    x = group_of(g, q->group);
    m = find_member(x, q->member_id);
    if (m == NULL) {
        fake_refuse(r, STATUS_UNKNOWN_MEMBER, "");
    } else {
        m->away = q->stay;
        if (!q->stay) {
            remove_member(x, m);
            share_out(x);
        }
        fake_answer(r, &a.base, (struct bytes){0});
    }
    pthread_cond_broadcast(&g->changed);
    pthread_mutex_unlock(&g->lock);
    return true;
}

static bool on_commit(struct fake_request *r, void *arg)
{
    const Leat__OffsetCommitRequest *q = (const void *)r->message;
    struct fake_groups *g = arg;
    const struct member *m;
    const struct group *x;
    int error = 0;

    pthread_mutex_lock(&g->lock);
    x = group_of(g, q->group);
    m = find_member(x, q->member_id);
    if (m == NULL)
        error = q->member_id[0] || !TAILQ_EMPTY(&x->members) ? STATUS_UNKNOWN_MEMBER : 0;
    else if (q->member_epoch != m->epoch)
        error = STATUS_FENCED_MEMBER_EPOCH;
    pthread_mutex_unlock(&g->lock);
    if (error)
        fake_refuse(r, error, "");
    return error != 0;
}

/* ---- from the test's thread ---- */

struct fake_groups *fake_groups_start(struct fake_broker *b, int heartbeat_ms)
{
    struct fake_groups *g = must_zalloc(sizeof *g);

    pthread_mutex_init(&g->lock, NULL);
    pthread_cond_init(&g->changed, NULL);
    TAILQ_INIT(&g->topics);
    TAILQ_INIT(&g->groups);
    g->heartbeat_ms = heartbeat_ms;
    fake_broker_handle(b, RPC_GROUP_JOIN, on_join, g);
    fake_broker_handle(b, RPC_GROUP_HEARTBEAT, on_heartbeat, g);
    fake_broker_handle(b, RPC_GROUP_LEAVE, on_leave, g);
    fake_broker_handle(b, RPC_OFFSET_COMMIT, on_commit, g);
    return g;
}

static void remove_members(struct group *x)
{
    while (!TAILQ_EMPTY(&x->members))
        remove_member(x, TAILQ_FIRST(&x->members));
}

void fake_groups_free(struct fake_groups *g)
{
    struct group *x;

    while ((x = TAILQ_FIRST(&g->groups)) != NULL) {
        TAILQ_REMOVE(&g->groups, x, link);
        remove_members(x);
        free_topics(&x->topics);
        free(x->name);
        free(x);
    }
    free_topics(&g->topics);
    pthread_cond_destroy(&g->changed);
    pthread_mutex_destroy(&g->lock);
    free(g);
}

void fake_groups_topic(struct fake_groups *g, const char *name, int32_t partitions)
{
    struct group *x;

    pthread_mutex_lock(&g->lock);
    add_topic(&g->topics, name, partitions);
    TAILQ_FOREACH (x, &g->groups, link) {
        add_topic(&x->topics, name, partitions);
        share_out(x);
    }
    pthread_mutex_unlock(&g->lock);
}

void fake_groups_expel(struct fake_groups *g)
{
    struct group *x;

    pthread_mutex_lock(&g->lock);
    TAILQ_FOREACH (x, &g->groups, link) {
        remove_members(x);
        share_out(x);
    }
    pthread_mutex_unlock(&g->lock);
}

static bool is_settled(const struct group *x, int *members)
{
    const struct member *m;
    const struct shared *s;

    TAILQ_FOREACH (m, &x->members, link)
        ++*members;
    TAILQ_FOREACH (s, &x->topics, link)
        for (int32_t p = 0; p < s->partitions; p++)
            if (s->places[p].owner != s->places[p].target ||
                (s->places[p].target != NULL && !s->places[p].worked_on))
                return false;
    return true;
}

static bool are_settled(const struct fake_groups *g, int count)
{
    const struct group *x;
    int members = 0;

    TAILQ_FOREACH (x, &g->groups, link)
        if (!is_settled(x, &members))
            return false;
    return members == count;
}

void fake_groups_await(struct fake_groups *g, int count)
{
    struct timespec until;

    CHECK(clock_gettime(CLOCK_REALTIME, &until) == 0);
    until.tv_sec += AWAIT_S;
    pthread_mutex_lock(&g->lock);
    while (!are_settled(g, count))
        CHECK(pthread_cond_timedwait(&g->changed, &g->lock, &until) == 0);
    pthread_mutex_unlock(&g->lock);
}

int fake_groups_conflicts(struct fake_groups *g)
{
    int n;

    pthread_mutex_lock(&g->lock);
    n = g->conflicts;
    pthread_mutex_unlock(&g->lock);
    return n;
}
