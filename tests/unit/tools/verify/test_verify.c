/* SPDX-License-Identifier: Apache-2.0
 *
 * leat verify as a whole, against a broker that keeps its promises, and against one that
 * does not. LEAT is the path of the tool. */
#include "client/mock/fake_broker.h"
#include "tests/support/suite.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { PARTITIONS = 4, MEMBERS = 6, MEMBERS_MAX = 64, GROUPS = 2, SESSION_MS = 3000 };

/* Groups, as simple as they can be: who came first has all partitions, until it leaves or
 * falls silent. */
struct toy {
    pthread_mutex_t lock;
    bool generous; /* everybody has all */
    int32_t epoch;
    int64_t leaves;
    struct toy_group {
        char name[128];
        struct toy_member {
            char id[64]; /* "": gone */
            int32_t epoch;
            int64_t heard_ms;
        } members[MEMBERS_MAX]; /* in the order in which they came */
        size_t count;
        int64_t committed[PARTITIONS];
    } groups[GROUPS];
};

static struct fake_broker *broker;
static struct toy toy;

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- the coordinator -----------------------------------------------------------------
 */

static struct toy_group *group_of(const char *name)
{
    struct toy_group *g = toy.groups;

    while (g->name[0] != '\0' && strcmp(g->name, name) != 0)
        ck_assert(++g < toy.groups + GROUPS);
    snprintf(g->name, sizeof g->name, "%s", name);
    for (size_t n = 0; n < g->count; n++)
        if (now_ms() > g->members[n].heard_ms + SESSION_MS)
            g->members[n].id[0] = '\0';
    return g;
}

static struct toy_member *member_of(struct toy_group *g, const char *id)
{
    for (size_t n = 0; n < g->count; n++)
        if (id[0] != '\0' && strcmp(g->members[n].id, id) == 0)
            return &g->members[n];
    return NULL;
}

static bool has_all(const struct toy_group *g, const struct toy_member *m)
{
    const struct toy_member *first = g->members;

    while (first->id[0] == '\0')
        first++;
    return first == m || toy.generous;
}

static bool on_join(struct fake_request *r, void *arg)
{
    const Leat__GroupJoinRequest *q = (const void *)r->message;
    Leat__GroupJoinResponse a = LEAT__GROUP_JOIN_RESPONSE__INIT;
    Leat__TopicPartitions topic = LEAT__TOPIC_PARTITIONS__INIT, *topics[] = {&topic};
    int32_t all[PARTITIONS] = {0, 1, 2, 3};
    struct toy_group *g;
    struct toy_member *m;

    pthread_mutex_lock(&toy.lock);
    g = group_of(q->group);
    m = member_of(g, q->member_id);
    if (m == NULL) {
        ck_assert_uint_lt(g->count, MEMBERS_MAX);
        m = &g->members[g->count++];
        snprintf(m->id, sizeof m->id, "%s", q->member_id);
        m->epoch = ++toy.epoch;
    }
    m->heard_ms = now_ms();
    topic.topic = q->topics[0];
    topic.partitions = all;
    topic.n_partitions = PARTITIONS;
    a.member_id = m->id;
    a.member_epoch = m->epoch;
    a.heartbeat_interval_ms = SESSION_MS / 10;
    a.assigned = topics;
    a.n_assigned = has_all(g, m);
    fake_answer(r, &a.base, (struct bytes){0});
    pthread_mutex_unlock(&toy.lock);
    return true;
}

static bool on_heartbeat(struct fake_request *r, void *arg)
{
    const Leat__GroupHeartbeatRequest *q = (const void *)r->message;
    Leat__GroupHeartbeatResponse a = LEAT__GROUP_HEARTBEAT_RESPONSE__INIT;
    Leat__TopicPartitions topic = LEAT__TOPIC_PARTITIONS__INIT, *topics[] = {&topic};
    int32_t all[PARTITIONS] = {0, 1, 2, 3};
    struct toy_group *g;
    struct toy_member *m;

    pthread_mutex_lock(&toy.lock);
    g = group_of(q->group);
    m = member_of(g, q->member_id);
    if (m == NULL) {
        fake_refuse(r, STATUS_UNKNOWN_MEMBER, "");
    } else {
        m->heard_ms = now_ms();
        topic.topic = (char *)"t";
        topic.partitions = all;
        topic.n_partitions = PARTITIONS;
        a.member_epoch = m->epoch;
        a.heartbeat_interval_ms = SESSION_MS / 10;
        a.assigned = topics;
        a.n_assigned = has_all(g, m);
        fake_answer(r, &a.base, (struct bytes){0});
    }
    pthread_mutex_unlock(&toy.lock);
    return true;
}

static bool on_leave(struct fake_request *r, void *arg)
{
    const Leat__GroupLeaveRequest *q = (const void *)r->message;
    const Leat__GroupLeaveResponse a = LEAT__GROUP_LEAVE_RESPONSE__INIT;
    struct toy_member *m;

    pthread_mutex_lock(&toy.lock);
    m = member_of(group_of(q->group), q->member_id);
    if (m != NULL)
        m->id[0] = '\0';
    toy.leaves++;
    fake_answer(r, &a.base, (struct bytes){0});
    pthread_mutex_unlock(&toy.lock);
    return true;
}

/* Whom it knows may commit; the broker does the rest. */
static bool on_commit(struct fake_request *r, void *arg)
{
    const Leat__OffsetCommitRequest *q = (const void *)r->message;
    struct toy_group *g;
    bool refused;

    pthread_mutex_lock(&toy.lock);
    g = group_of(q->group);
    refused = q->member_id[0] != '\0' && member_of(g, q->member_id) == NULL;
    for (size_t n = 0; !refused && n < q->topics[0]->n_partitions; n++)
        g->committed[q->topics[0]->partitions[n]->partition] =
            q->topics[0]->partitions[n]->offset;
    pthread_mutex_unlock(&toy.lock);
    if (refused)
        fake_refuse(r, STATUS_UNKNOWN_MEMBER, "");
    return refused;
}

/* Who names no topic asks for all that is committed; the broker knows the others. */
static bool on_offsets(struct fake_request *r, void *arg)
{
    const Leat__OffsetFetchRequest *q = (const void *)r->message;
    Leat__OffsetFetchResponse a = LEAT__OFFSET_FETCH_RESPONSE__INIT;
    Leat__OffsetFetchTopic topic = LEAT__OFFSET_FETCH_TOPIC__INIT, *topics[] = {&topic};
    Leat__OffsetFetchResult results[PARTITIONS], *list[PARTITIONS];

    if (q->n_topics > 0)
        return false;
    pthread_mutex_lock(&toy.lock);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        leat__offset_fetch_result__init(&results[p]);
        results[p].partition = p;
        results[p].offset = group_of(q->group)->committed[p];
        list[p] = &results[p];
    }
    topic.name = (char *)"t";
    topic.partitions = list;
    topic.n_partitions = PARTITIONS;
    a.topics = topics;
    a.n_topics = 1;
    fake_answer(r, &a.base, (struct bytes){0});
    pthread_mutex_unlock(&toy.lock);
    return true;
}

static bool on_delete(struct fake_request *r, void *arg)
{
    const Leat__GroupDeleteRequest *q = (const void *)r->message;
    const Leat__GroupDeleteResponse a = LEAT__GROUP_DELETE_RESPONSE__INIT;
    struct toy_group *g;
    bool any = false;

    pthread_mutex_lock(&toy.lock);
    g = group_of(q->group);
    for (size_t n = 0; n < g->count; n++)
        any |= g->members[n].id[0] != '\0';
    pthread_mutex_unlock(&toy.lock);
    if (any)
        fake_refuse(r, STATUS_NON_EMPTY_GROUP, "");
    else
        fake_answer(r, &a.base, (struct bytes){0});
    return true;
}

static void set_up(void)
{
    toy = (struct toy){0};
    pthread_mutex_init(&toy.lock, NULL);
    broker = fake_broker_start();
    fake_broker_topic(broker, "t", PARTITIONS);
    fake_broker_handle(broker, RPC_GROUP_JOIN, on_join, NULL);
    fake_broker_handle(broker, RPC_GROUP_HEARTBEAT, on_heartbeat, NULL);
    fake_broker_handle(broker, RPC_GROUP_LEAVE, on_leave, NULL);
    fake_broker_handle(broker, RPC_OFFSET_COMMIT, on_commit, NULL);
    fake_broker_handle(broker, RPC_OFFSET_FETCH, on_offsets, NULL);
    fake_broker_handle(broker, RPC_GROUP_DELETE, on_delete, NULL);
}

static void tear_down(void)
{
    fake_broker_stop(broker);
    pthread_mutex_destroy(&toy.lock);
}

/* ---- running it ----------------------------------------------------------------------
 */

struct run {
    pid_t pid;
    FILE *out;
    int code;
    char text[16384]; /* what it printed */
};

/* It writes until `bytes` are acknowledged, so holding produce requests prolongs it. */
static void start(struct run *r, const char *bytes, const char *more)
{
    char session[64];
    int ends[2];

    snprintf(session, sizeof session, "session.timeout.ms=%d", SESSION_MS);
    ck_assert_int_eq(pipe(ends), 0);
    r->pid = fork();
    ck_assert_int_ge(r->pid, 0);
    if (r->pid == 0) {
        dup2(ends[1], STDOUT_FILENO);
        close(ends[0]);
        close(ends[1]);
        execl(LEAT, LEAT, "verify", "-b", fake_broker_servers(broker), "--topic", "t",
              "-o", "tsv", "--rate", "500", "--every", "2s", "--slow", "500ms", "-X",
              session, "--bytes", bytes, more, (char *)NULL);
        _exit(127);
    }
    close(ends[1]);
    r->out = fdopen(ends[0], "r");
}

static void finish(struct run *r)
{
    size_t len = fread(r->text, 1, sizeof r->text - 1, r->out);
    int status;

    r->text[len] = '\0';
    fclose(r->out);
    ck_assert_int_eq(waitpid(r->pid, &status, 0), r->pid);
    ck_assert(WIFEXITED(status));
    r->code = WEXITSTATUS(status);
}

/* The count in the row of this name. */
static long count(const struct run *r, const char *name)
{
    char wanted[64];
    const char *row;

    snprintf(wanted, sizeof wanted, "\n%s\t", name);
    row = strstr(r->text, wanted);
    ck_assert_msg(row != NULL, "%s is not in: %s", name, r->text);
    return strtol(row + strlen(wanted), NULL, 10);
}

static int64_t first_partition_end(void)
{
    return fake_broker_end(broker, "t", 0);
}

static int64_t toy_leaves(void)
{
    int64_t leaves;

    pthread_mutex_lock(&toy.lock);
    leaves = toy.leaves;
    pthread_mutex_unlock(&toy.lock);
    return leaves;
}

static int64_t toy_joins(void)
{
    int64_t joins;

    pthread_mutex_lock(&toy.lock);
    joins = toy.epoch;
    pthread_mutex_unlock(&toy.lock);
    return joins;
}

static void wait_for_count(int64_t (*counter)(void), int64_t least)
{
    const int64_t deadline = now_ms() + 120000;

    while (counter() < least) {
        ck_assert_int_lt(now_ms(), deadline);
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
}

START_TEST(promises_hold_whatever_happens_to_members)
{
    static struct run r;

    start(&r, "250K", "-q");
    wait_for_count(first_partition_end, 300);
    fake_broker_hold(broker, RPC_PRODUCE, true);
    wait_for_count(toy_leaves, 1);
    fake_broker_hold(broker, RPC_PRODUCE, false);
    finish(&r);
    ck_assert_msg(r.code == 0, "%s", r.text);
    ck_assert_int_gt(count(&r, "acknowledged"), 1000);
    ck_assert_int_gt(count(&r, "members_killed"), 0);
    ck_assert_int_gt(count(&r, "members_stopped"), 0);
    ck_assert_int_gt(count(&r, "members_left"), 0);
}
END_TEST

START_TEST(lost_records_are_found)
{
    static struct run r;

    fake_broker_hold(broker, RPC_FETCH, true);
    start(&r, "40K", "--calm");
    wait_for_count(first_partition_end, 20);
    fake_broker_trim(broker, "t", 0, fake_broker_end(broker, "t", 0));
    fake_broker_hold(broker, RPC_FETCH, false);
    finish(&r);
    ck_assert_int_eq(r.code, 1);
    ck_assert_int_gt(count(&r, "lost"), 0);
    ck_assert_int_eq(count(&r, "two_hands"), 0);
}
END_TEST

START_TEST(partitions_in_two_hands_are_found)
{
    static struct run r;

    toy.generous = true;
    fake_broker_hold(broker, RPC_PRODUCE, true);
    start(&r, "40K", "--calm");
    wait_for_count(toy_joins, MEMBERS);
    fake_broker_hold(broker, RPC_PRODUCE, false);
    finish(&r);
    ck_assert_int_eq(r.code, 1);
    ck_assert_int_gt(count(&r, "two_hands"), 0);
    ck_assert_int_eq(count(&r, "lost"), 0);
}
END_TEST

START_TEST(an_interrupted_run_says_what_it_knows)
{
    static struct run r;

    start(&r, "1G", "--calm");
    wait_for_count(first_partition_end, 50);
    kill(r.pid, SIGINT);
    finish(&r);
    ck_assert_int_eq(r.code, 130);
    ck_assert_int_gt(count(&r, "acknowledged"), 0);
    ck_assert_int_eq(count(&r, "lost"), 0);
}
END_TEST

/* A case of its own for each, so that CK_RUN_CASE=NAME runs it alone. */
static void add(TCase *tc, const TTest *test)
{
    tcase_add_checked_fixture(tc, set_up, tear_down);
    tcase_add_test(tc, test);
}

void add_tests(TCase *tc)
{
    add(tc, promises_hold_whatever_happens_to_members);
    add(another_case("lost"), lost_records_are_found);
    add(another_case("hands"), partitions_in_two_hands_are_found);
    add(another_case("interrupted"), an_interrupted_run_says_what_it_knows);
}
