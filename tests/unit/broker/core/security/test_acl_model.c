/* SPDX-License-Identifier: Apache-2.0
 *
 * Rules come and go at random, over few and similar names. After each change the table
 * answers as somebody does who reads the whole list. */
#include "broker/core/security/acl_table.h"

#include "proto/base/prng.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum { SEEDS = 60, STEPS = 300, RULES_MAX = 200, ASKED = 12 };

static const char *const names[] = {"a", "aa",           "ab",       "aab",       "b",
                                    "*", "aabbccddeeff", "aabbccdd", "aabbccddee"};
static const char *const principals[] = {"User:x", "User:y", "User:*", "Role:x"};
static const char *const hosts[] = {"*", "10.0.0.1", "10.0.0.0/8", "fd00::/8"};
static const char *const addresses[] = {"10.0.0.1", "10.0.0.2", "192.0.2.1", "fd00::1"};

#define ONE_OF(chance, list) ((list)[prng_below((chance), sizeof(list) / sizeof *(list))])

struct model {
    struct acl rules[RULES_MAX];
    size_t count;
    bool open;
};

static struct acl any_rule(struct prng *chance)
{
    return (struct acl){
        .resource = prng_below(chance, 2) ? ACL_TOPIC : ACL_GROUP,
        .pattern = prng_below(chance, 2) ? ACL_LITERAL : ACL_PREFIXED,
        .name = ONE_OF(chance, names),
        .principal = ONE_OF(chance, principals),
        .host = ONE_OF(chance, hosts),
        .operation = (enum acl_operation)(ACL_ALL + prng_below(chance, 10)),
        .permission = prng_below(chance, 4) ? ACL_ALLOW : ACL_DENY,
    };
}

static bool is_same(const struct acl *a, const struct acl *b)
{
    return a->resource == b->resource && a->pattern == b->pattern &&
           a->operation == b->operation && a->permission == b->permission &&
           strcmp(a->name, b->name) == 0 && strcmp(a->principal, b->principal) == 0 &&
           strcmp(a->host, b->host) == 0;
}

/* Kafka's rules, as its documentation has them. */
static bool covers(const struct acl *r, enum acl_resource resource, const char *name)
{
    if (r->resource != resource)
        return false;
    if (r->pattern == ACL_PREFIXED)
        return strncmp(name, r->name, strlen(r->name)) == 0;
    return strcmp(r->name, "*") == 0 || strcmp(r->name, name) == 0;
}

static bool is_about(const struct acl *r, const char *principal, const char *address)
{
    struct network n;
    struct origin a;

    ck_assert(network_parse(r->host, &n) && origin_parse(address, &a));
    return (strcmp(r->principal, "User:*") == 0 ||
            strcmp(r->principal, principal) == 0) &&
           network_has(&n, &a);
}

static bool says(const struct acl *r, enum acl_operation wanted)
{
    const enum acl_operation o = r->operation;

    if (o == wanted || o == ACL_ALL)
        return true;
    if (r->permission == ACL_DENY)
        return false;
    return (wanted == ACL_DESCRIBE &&
            (o == ACL_READ || o == ACL_WRITE || o == ACL_DELETE || o == ACL_ALTER)) ||
           (wanted == ACL_DESCRIBE_CONFIGS && o == ACL_ALTER_CONFIGS);
}

static bool is_allowed(const struct model *m, const char *principal, const char *address,
                       enum acl_operation wanted, enum acl_resource resource,
                       const char *name)
{
    bool allowed = false, covered = false;

    for (size_t i = 0; i < m->count; i++) {
        const struct acl *r = &m->rules[i];

        if (!covers(r, resource, name))
            continue;
        covered = true;
        if (!is_about(r, principal, address) || !says(r, wanted))
            continue;
        if (r->permission == ACL_DENY)
            return false;
        allowed = true;
    }
    return allowed || (!covered && m->open);
}

static void change(struct model *m, struct acl_table *t, struct prng *chance)
{
    const bool is_more = m->count < RULES_MAX && prng_below(chance, 5) > 1;
    struct acl acl = any_rule(chance);
    size_t i = 0;

    if (!is_more && m->count > 0)
        acl = m->rules[prng_below(chance, m->count)];
    while (i < m->count && !is_same(&m->rules[i], &acl))
        i++;
    if (is_more) {
        ck_assert(acl_table_add(t, &acl) == (i == m->count));
        if (i == m->count)
            m->rules[m->count++] = acl;
    } else {
        ck_assert(acl_table_remove(t, &acl) == (i < m->count));
        if (i < m->count)
            memmove(&m->rules[i], &m->rules[i + 1], (--m->count - i) * sizeof acl);
    }
    ck_assert_uint_eq(t->count, m->count);
}

static void compare(const struct model *m, const struct acl_table *t, struct prng *chance,
                    uint64_t seed)
{
    const char *principal = ONE_OF(chance, principals), *from = ONE_OF(chance, addresses);
    const char *name = ONE_OF(chance, names);
    const enum acl_resource resource = prng_below(chance, 2) ? ACL_TOPIC : ACL_GROUP;
    struct origin address;
    struct acl_client who;
    uint32_t may = 0;

    ck_assert(origin_parse(from, &address));
    who = acl_client(principal, address, "");
    for (unsigned o = ACL_READ; o <= ACL_ALTER_CONFIGS; o++) {
        const enum acl_operation wanted = (enum acl_operation)o;
        const bool expected = is_allowed(m, principal, from, wanted, resource, name);
        const struct acl_answer a = acl_check(t, &who, wanted, resource, bytes_of(name));

        ck_assert_msg(a.is_allowed == expected, "SEED=%lu: %s from %s, %s on %s %s",
                      (unsigned long)seed, principal, from, acl_operation_name(wanted),
                      acl_resource_name(resource), name);
        if (a.reason == ACL_BY_RULE) /* it says so, and it is about this */
            ck_assert(a.is_allowed == (a.rule->permission == ACL_ALLOW) &&
                      covers(a.rule, resource, name) &&
                      is_about(a.rule, principal, from) && says(a.rule, wanted));
        may |= (uint32_t)expected << o;
    }
    ck_assert_uint_eq(acl_operations(t, &who, resource, bytes_of(name)),
                      may & acl_possible(resource));
}

/* A filter finds the same rules as a search of the whole list, in the same order. */
static void compare_filter(const struct model *m, const struct acl_table *t,
                           struct prng *chance, uint64_t seed)
{
    struct acl f =
        m->count > 0 ? m->rules[prng_below(chance, m->count)] : any_rule(chance);
    const struct acl *found = NULL;

    if (prng_below(chance, 2))
        f.pattern = (enum acl_pattern)(ACL_ANY + prng_below(chance, 4));
    f.resource = prng_below(chance, 4) ? f.resource : ACL_ANY_RESOURCE;
    f.name = prng_below(chance, 4) ? f.name : NULL;
    f.principal = prng_below(chance, 4) ? f.principal : NULL;
    f.host = prng_below(chance, 2) ? f.host : NULL;
    f.operation = prng_below(chance, 4) ? ACL_ANY_OPERATION : f.operation;
    for (size_t i = 0; i < m->count; i++) {
        if (!acl_matches(&f, &m->rules[i]))
            continue;
        found = acl_table_next(t, &f, found);
        ck_assert_msg(found != NULL && is_same(found, &m->rules[i]), "SEED=%lu",
                      (unsigned long)seed);
    }
    ck_assert_msg(acl_table_next(t, &f, found) == NULL, "SEED=%lu", (unsigned long)seed);
}

START_TEST(the_table_answers_as_the_whole_list)
{
    const char *one = getenv("SEED");
    const uint64_t first = one != NULL ? strtoull(one, NULL, 10) : 1;

    for (uint64_t seed = first; seed < (one != NULL ? first + 1 : first + SEEDS);
         seed++) {
        struct prng chance;
        struct model m = {.count = 0};
        struct acl_table t;

        prng_init(&chance, seed);
        acl_table_init(&t);
        t.open = m.open = prng_below(&chance, 2);
        for (int step = 0; step < STEPS; step++) {
            change(&m, &t, &chance);
            compare_filter(&m, &t, &chance, seed);
            for (int i = 0; i < ASKED; i++)
                compare(&m, &t, &chance, seed);
        }
        acl_table_release(&t);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_table_answers_as_the_whole_list);
}
