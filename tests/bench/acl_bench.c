/* SPDX-License-Identifier: Apache-2.0
 *
 * What one check of access costs, with many rules: every request pays it for each topic
 * that it names. A thousand clients with topics of their own take turns. Processor time,
 * the median of many rounds.
 *
 *     acl_bench [RULES] */
#include "broker/core/security/acl_table.h"
#include "proto/base/prng.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { ROUNDS = 99, CHECKS = 1 << 10, USER_RULES = 10, USERS_MAX = 1 << 20 };

struct question {
    struct acl_client client;
    char user[32], topic[48];
    struct bytes name;
    enum acl_operation operation;
};

static struct question questions[CHECKS];

static double now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

static void add(struct acl_table *t, enum acl_permission permission,
                enum acl_pattern pattern, const char *principal, const char *topic,
                enum acl_operation operation)
{
    const struct acl acl = {ACL_TOPIC, pattern,   topic,     principal,
                            "*",       operation, permission};

    acl_table_add(t, &acl);
}

/* Of each user's ten rules eight name a topic, one a prefix of 8 to 16 letters, and one
 * denies something; besides there are some for everybody. */
static void fill(struct acl_table *t, unsigned users)
{
    char user[32], topic[48];

    for (unsigned u = 0; u < users; u++) {
        snprintf(user, sizeof user, "User:service-%u", u);
        for (unsigned i = 0; i < USER_RULES - 2; i++) {
            snprintf(topic, sizeof topic, "team-%u.orders.%u", u, i);
            add(t, ACL_ALLOW, ACL_LITERAL, user, topic, i % 2 ? ACL_READ : ACL_WRITE);
        }
        snprintf(topic, sizeof topic, "team-%u.logs", u);
        add(t, ACL_ALLOW, ACL_PREFIXED, user, topic, ACL_ALL);
        snprintf(topic, sizeof topic, "team-%u.audit", u);
        add(t, ACL_DENY, ACL_LITERAL, user, topic, ACL_WRITE);
    }
    add(t, ACL_ALLOW, ACL_PREFIXED, ACL_EVERYBODY, "public-", ACL_READ);
    add(t, ACL_DENY, ACL_PREFIXED, ACL_EVERYBODY, "__", ACL_WRITE);
    add(t, ACL_ALLOW, ACL_LITERAL, ACL_EVERYBODY, ACL_EVERY_NAME, ACL_DESCRIBE);
}

static void ask_about(const char *format, unsigned users, enum acl_operation operation)
{
    struct prng chance;
    struct origin from;

    prng_init(&chance, 1);
    if (!origin_parse("10.1.2.3", &from))
        abort();
    for (size_t i = 0; i < CHECKS; i++) {
        struct question *q = &questions[i];
        const unsigned u = (unsigned)prng_below(&chance, users);

        snprintf(q->user, sizeof q->user, "User:service-%u", u);
        snprintf(q->topic, sizeof q->topic, format, u,
                 (unsigned)prng_below(&chance, 4) * 2);
        q->client = acl_client(q->user, from, "User:admin");
        q->name = bytes_of(q->topic);
        q->operation = operation;
    }
}

static int compare_times(const void *a, const void *b)
{
    const double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

static void measure(const char *what, const struct acl_table *t)
{
    double took[ROUNDS];
    unsigned allowed = 0;

    for (int round = 0; round < ROUNDS; round++) {
        const double start = now_ns();

        allowed = 0;
        for (size_t i = 0; i < CHECKS; i++)
            allowed += acl_check(t, &questions[i].client, questions[i].operation,
                                 ACL_TOPIC, questions[i].name)
                           .is_allowed;
        took[round] = (now_ns() - start) / (double)CHECKS;
    }
    qsort(took, ROUNDS, sizeof *took, compare_times);
    printf("%-28s %6.1f ns   %3.0f %% allowed\n", what, took[ROUNDS / 2],
           100.0 * allowed / (double)CHECKS);
}

int main(int argc, char **argv)
{
    const unsigned long rules = argc > 1 ? strtoul(argv[1], NULL, 10) : 10000;
    const unsigned users = (unsigned)(rules / USER_RULES);
    struct acl_table t;
    double start = now_ns();

    if (users == 0 || users > USERS_MAX) {
        fprintf(stderr, "acl_bench: from %d to %d rules, please\n", USER_RULES,
                USERS_MAX * USER_RULES);
        return 2;
    }
    acl_table_init(&t);
    fill(&t, users);
    printf("%zu rules, added in %.0f ns each\n", t.count,
           (now_ns() - start) / (double)t.count);
    ask_about("team-%u.orders.%u", users, ACL_WRITE);
    measure("a rule names the topic", &t);
    ask_about("team-%u.logs.web.%u", users, ACL_WRITE);
    measure("a rule names its prefix", &t);
    ask_about("public-%u.%u", users, ACL_READ);
    measure("a prefix for everybody", &t);
    ask_about("other-%u.%u", users, ACL_WRITE);
    measure("no rule", &t);
    t.open = true;
    measure("no rule, open", &t);
    acl_table_release(&t);
    return 0;
}
