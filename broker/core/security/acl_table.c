/* SPDX-License-Identifier: Apache-2.0
 *
 *     holder  a principal and a type of things   ("User:alice", topics)
 *     scope   a pattern on which it has rules    (prefix "orders-")
 *     rule    what they say                      (allow read, from everywhere)
 *
 * A holder knows which lengths its prefixes have, so that only these beginnings of a name
 * are looked up. The holder without a name stands for all principals together. It has
 * scopes, but no rules, and knows whether any rule covers a thing.
 *
 * For filters, each rule is also in three groups: the rules with the same principal, with
 * the same name, and with the same host. */
#include "broker/core/security/acl_table.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct acl_rule {
    struct acl_rule *next;
    uint32_t operations; /* bits: all that it allows or denies */
    bool is_deny;
    struct network from;
    struct acl acl;
    TAILQ_ENTRY(acl_rule) order;
    TAILQ_ENTRY(acl_rule) in_group[ACL_FIELDS];
};

/* Never empty: its first rule has the value that all share. */
struct group {
    struct acl_link link;
    size_t count;
    TAILQ_HEAD(, acl_rule) rules; /* in the order in which they were added */
};

struct scope {
    LIST_ENTRY(scope) of_holder;
    size_t uses; /* rules, also those that are not in `rules` */
    /* What checks look at lies together. */
    struct acl_link link;
    struct acl_holder *holder;
    struct acl_rule *rules;
    enum acl_pattern pattern;
    uint32_t operations; /* of all its rules: most checks need no look at them */
    size_t name_len;
    uint8_t name[];
};

struct prefix_length {
    size_t len;
    size_t scopes;
};

struct acl_holder {
    struct acl_link link;
    enum acl_resource resource;
    struct scope *every;           /* that of "*" */
    size_t literals;               /* scopes, that one included */
    struct prefix_length *lengths; /* the longest first */
    size_t length_count;
    LIST_HEAD(, scope) scopes;
    size_t principal_len;
    uint8_t principal[];
};

static const struct bytes nobody; /* in particular: the name of all together */

static bool is_every(const struct acl *acl)
{
    return acl->pattern == ACL_LITERAL && strcmp(acl->name, ACL_EVERY_NAME) == 0;
}

static uint64_t hash_principal(struct bytes principal)
{
    return acl_hash(0, principal);
}

static struct acl_holder *find_holder(const struct acl_table *t, uint64_t principal_hash,
                                      struct bytes principal, enum acl_resource resource)
{
    struct acl_link *link = acl_index_first(&t->holders, principal_hash + resource);

    for (; link != NULL; link = acl_index_next(link)) {
        struct acl_holder *h = container_of(link, struct acl_holder, link);

        if (h->resource == resource &&
            bytes_equal((struct bytes){h->principal, h->principal_len}, principal))
            return h;
    }
    return NULL;
}

static uint64_t hash_scope(const struct acl_holder *h, enum acl_pattern pattern,
                           struct bytes name)
{
    return acl_hash(h->link.hash + pattern, name);
}

static struct scope *find_scope(const struct acl_table *t, const struct acl_holder *h,
                                enum acl_pattern pattern, struct bytes name)
{
    struct acl_link *link = acl_index_first(&t->scopes, hash_scope(h, pattern, name));

    for (; link != NULL; link = acl_index_next(link)) {
        struct scope *s = container_of(link, struct scope, link);

        if (s->holder == h && s->pattern == pattern &&
            bytes_equal((struct bytes){s->name, s->name_len}, name))
            return s;
    }
    return NULL;
}

/* One more scope of this length, or one less. */
static void count_length(struct acl_holder *h, size_t len, bool more)
{
    size_t i = 0;

    while (i < h->length_count && h->lengths[i].len > len)
        i++;
    if (i == h->length_count || h->lengths[i].len != len) {
        CHECK(more);
        h->lengths = must_realloc(h->lengths, (h->length_count + 1) * sizeof *h->lengths);
        memmove(h->lengths + i + 1, h->lengths + i,
                (h->length_count++ - i) * sizeof *h->lengths);
        h->lengths[i] = (struct prefix_length){len, 0};
    }
    h->lengths[i].scopes += more ? 1 : (size_t)-1;
    if (h->lengths[i].scopes == 0)
        memmove(h->lengths + i, h->lengths + i + 1,
                (--h->length_count - i) * sizeof *h->lengths);
}

/* Two of each type are asked with every check, so they are at hand. */
static void note_holder(struct acl_table *t, struct bytes principal,
                        enum acl_resource resource, struct acl_holder *h)
{
    if (principal.len == 0)
        t->anybody[resource] = h;
    else if (bytes_equal(principal, bytes_of(ACL_EVERYBODY)))
        t->everybody[resource] = h;
}

static struct acl_holder *need_holder(struct acl_table *t, struct bytes principal,
                                      enum acl_resource resource)
{
    const uint64_t hash = hash_principal(principal);
    struct acl_holder *h = find_holder(t, hash, principal, resource);

    if (h != NULL)
        return h;
    h = must_zalloc(sizeof *h + principal.len);
    h->resource = resource;
    h->principal_len = principal.len;
    if (principal.len > 0)
        memcpy(h->principal, principal.data, principal.len);
    LIST_INIT(&h->scopes);
    acl_index_add(&t->holders, &h->link, hash + resource);
    note_holder(t, principal, resource, h);
    return h;
}

static struct scope *need_scope(struct acl_table *t, struct bytes principal,
                                const struct acl *acl)
{
    const struct bytes name = bytes_of(acl->name);
    struct acl_holder *h = need_holder(t, principal, acl->resource);
    struct scope *s = find_scope(t, h, acl->pattern, name);

    if (s != NULL)
        return s;
    s = must_zalloc(sizeof *s + name.len);
    s->holder = h;
    s->pattern = acl->pattern;
    s->name_len = name.len;
    memcpy(s->name, name.data, name.len);
    acl_index_add(&t->scopes, &s->link, hash_scope(h, acl->pattern, name));
    LIST_INSERT_HEAD(&h->scopes, s, of_holder);
    if (is_every(acl))
        h->every = s;
    if (acl->pattern == ACL_PREFIXED)
        count_length(h, name.len, true);
    else
        h->literals++;
    return s;
}

/* One rule less; the scope goes with its last one, and the holder with its last scope. */
static void drop_scope(struct acl_table *t, struct scope *s)
{
    struct acl_holder *h = s->holder;

    if (--s->uses > 0)
        return;
    CHECK(s->rules == NULL);
    if (s->pattern == ACL_PREFIXED)
        count_length(h, s->name_len, false);
    else
        h->literals--;
    if (h->every == s)
        h->every = NULL;
    LIST_REMOVE(s, of_holder);
    acl_index_remove(&t->scopes, &s->link);
    free(s);
    if (!LIST_EMPTY(&h->scopes))
        return;
    acl_index_remove(&t->holders, &h->link);
    note_holder(t, (struct bytes){h->principal, h->principal_len}, h->resource, NULL);
    free(h->lengths);
    free(h);
}

static struct bytes group_key(enum acl_field field, const struct acl *acl,
                              const struct network *from)
{
    if (field == ACL_FIELD_HOST)
        return (struct bytes){(const uint8_t *)from, sizeof *from};
    return bytes_of(field == ACL_FIELD_NAME ? acl->name : acl->principal);
}

static struct group *group_find(const struct acl_table *t, enum acl_field field,
                                struct bytes key)
{
    struct acl_link *link = acl_index_first(&t->groups[field], acl_hash(0, key));

    for (; link != NULL; link = acl_index_next(link)) {
        struct group *g = container_of(link, struct group, link);
        const struct acl_rule *first = TAILQ_FIRST(&g->rules);

        if (bytes_equal(group_key(field, &first->acl, &first->from), key))
            return g;
    }
    return NULL;
}

static void group_add(struct acl_table *t, enum acl_field field, struct acl_rule *rule)
{
    const struct bytes key = group_key(field, &rule->acl, &rule->from);
    struct group *g = group_find(t, field, key);

    if (g == NULL) {
        g = must_zalloc(sizeof *g);
        TAILQ_INIT(&g->rules);
        acl_index_add(&t->groups[field], &g->link, acl_hash(0, key));
    }
    TAILQ_INSERT_TAIL(&g->rules, rule, in_group[field]);
    g->count++;
}

static void group_remove(struct acl_table *t, enum acl_field field, struct acl_rule *rule)
{
    struct group *g = group_find(t, field, group_key(field, &rule->acl, &rule->from));

    TAILQ_REMOVE(&g->rules, rule, in_group[field]);
    if (--g->count > 0)
        return;
    acl_index_remove(&t->groups[field], &g->link);
    free(g);
}

void acl_table_init(struct acl_table *t)
{
    *t = (struct acl_table){0};
}

static struct acl_rule *acl_table_first(const struct acl_table *t)
{
    return t->rules != NULL ? TAILQ_FIRST(t->rules) : NULL;
}

void acl_table_release(struct acl_table *t)
{
    struct acl_rule *rule;

    while ((rule = acl_table_first(t)) != NULL)
        acl_table_remove(t, &rule->acl);
    free(t->rules);
    t->rules = NULL;
    acl_index_release(&t->holders);
    acl_index_release(&t->scopes);
    for (enum acl_field field = 0; field < ACL_FIELDS; field++)
        acl_index_release(&t->groups[field]);
}

/* The rule and its texts are one piece of memory. */
static struct acl_rule *new_rule(const struct acl *acl, const struct network *from)
{
    const size_t name = strlen(acl->name) + 1;
    const size_t principal = strlen(acl->principal) + 1;
    const size_t host = strlen(acl->host) + 1;
    struct acl_rule *rule = must_zalloc(sizeof *rule + name + principal + host);
    char *texts = (char *)(rule + 1);

    rule->acl = *acl;
    rule->acl.name = memcpy(texts, acl->name, name);
    rule->acl.principal = memcpy(texts + name, acl->principal, principal);
    rule->acl.host = memcpy(texts + name + principal, acl->host, host);
    rule->from = *from;
    rule->is_deny = acl->permission == ACL_DENY;
    rule->operations = !rule->is_deny || acl->operation == ACL_ALL
                           ? acl_implied(acl->operation)
                           : 1u << acl->operation;
    return rule;
}

/* Where `scope` has the rule, or where it would be added. */
static struct acl_rule **place_of(struct scope *scope, const struct acl *acl,
                                  const struct network *from)
{
    struct acl_rule **at = &scope->rules;

    while (*at != NULL && ((*at)->acl.operation != acl->operation ||
                           (*at)->acl.permission != acl->permission ||
                           !network_equal(&(*at)->from, from)))
        at = &(*at)->next;
    return at;
}

static struct network network_of(const struct acl *acl)
{
    struct network from;

    CHECK(network_parse(acl->host, &from));
    return from;
}

bool acl_table_add(struct acl_table *t, const struct acl *acl)
{
    const struct network from = network_of(acl);
    struct scope *s = need_scope(t, bytes_of(acl->principal), acl);
    struct acl_rule **at = place_of(s, acl, &from);

    if (*at != NULL)
        return false;
    *at = new_rule(acl, &from);
    s->operations |= (*at)->operations;
    s->uses++;
    need_scope(t, nobody, acl)->uses++;
    if (t->rules == NULL) {
        t->rules = must_alloc(sizeof *t->rules);
        TAILQ_INIT(t->rules);
    }
    TAILQ_INSERT_TAIL(t->rules, *at, order);
    for (enum acl_field field = 0; field < ACL_FIELDS; field++)
        group_add(t, field, *at);
    t->count++;
    return true;
}

/* After a rule was removed. The operations cannot grow, so the search ends once all of
 * them were found again. */
static void scope_update_operations(struct scope *s)
{
    const uint32_t before = s->operations;

    s->operations = 0;
    for (const struct acl_rule *r = s->rules; r != NULL && s->operations != before;
         r = r->next)
        s->operations |= r->operations;
}

bool acl_table_remove(struct acl_table *t, const struct acl *acl)
{
    const struct network from = network_of(acl);
    const struct bytes principal = bytes_of(acl->principal), name = bytes_of(acl->name);
    struct acl_holder *h =
        find_holder(t, hash_principal(principal), principal, acl->resource);
    struct scope *s = h != NULL ? find_scope(t, h, acl->pattern, name) : NULL;
    struct acl_rule **at = s != NULL ? place_of(s, acl, &from) : NULL;
    struct acl_rule *rule;

    if (at == NULL || *at == NULL)
        return false;
    drop_scope(t, find_scope(t, t->anybody[acl->resource], acl->pattern, name));
    rule = *at;
    *at = rule->next;
    scope_update_operations(s);
    drop_scope(t, s);
    TAILQ_REMOVE(t->rules, rule, order);
    for (enum acl_field field = 0; field < ACL_FIELDS; field++)
        group_remove(t, field, rule);
    t->count--;
    free(rule); /* last: `acl` may be its own */
    return true;
}

/* The shortest list that has all rules that a filter matches. Every list is in the order
 * in which its rules were added. */
struct candidates {
    enum { IN_TABLE = 1, IN_GROUP, IN_SCOPE } list;
    enum acl_field field; /* IN_GROUP */
    const struct acl_rule *first;
    size_t count;
};

static void candidates_try_group(struct candidates *c, const struct acl_table *t,
                                 enum acl_field field, struct bytes key)
{
    const struct group *g = group_find(t, field, key);

    if (g == NULL)
        *c = (struct candidates){IN_GROUP, field, NULL, 0};
    else if (g->count < c->count)
        *c = (struct candidates){IN_GROUP, field, TAILQ_FIRST(&g->rules), g->count};
}

static void candidates_try_scope(struct candidates *c, const struct acl_table *t,
                                 const struct acl *filter)
{
    const struct bytes principal = bytes_of(filter->principal);
    const struct acl_holder *h =
        find_holder(t, hash_principal(principal), principal, filter->resource);
    const struct scope *s =
        h != NULL ? find_scope(t, h, filter->pattern, bytes_of(filter->name)) : NULL;

    if (s == NULL)
        *c = (struct candidates){.list = IN_SCOPE};
    else if (s->uses < c->count)
        *c = (struct candidates){.list = IN_SCOPE, .first = s->rules, .count = s->uses};
}

static struct candidates candidates_of(const struct acl_table *t,
                                       const struct acl *filter)
{
    struct candidates c = {
        .list = IN_TABLE, .first = acl_table_first(t), .count = t->count};
    struct network from;

    if (filter->principal != NULL)
        candidates_try_group(&c, t, ACL_FIELD_PRINCIPAL, bytes_of(filter->principal));
    if (filter->name != NULL && filter->pattern != ACL_MATCH)
        candidates_try_group(&c, t, ACL_FIELD_NAME, bytes_of(filter->name));
    if (filter->host != NULL && !network_parse(filter->host, &from))
        return (struct candidates){.list = IN_TABLE};
    if (filter->host != NULL)
        candidates_try_group(&c, t, ACL_FIELD_HOST,
                             group_key(ACL_FIELD_HOST, filter, &from));
    if (filter->principal != NULL && filter->name != NULL &&
        filter->resource != ACL_ANY_RESOURCE &&
        (filter->pattern == ACL_LITERAL || filter->pattern == ACL_PREFIXED))
        candidates_try_scope(&c, t, filter);
    return c;
}

static const struct acl_rule *candidates_next(const struct candidates *c,
                                              const struct acl_rule *rule)
{
    switch (c->list) {
    case IN_GROUP: return TAILQ_NEXT(rule, in_group[c->field]);
    case IN_SCOPE: return rule->next;
    case IN_TABLE: break;
    }
    return TAILQ_NEXT(rule, order);
}

const struct acl *acl_table_next(const struct acl_table *t, const struct acl *filter,
                                 const struct acl *after)
{
    const struct candidates c = candidates_of(t, filter);
    const struct acl_rule *rule =
        after != NULL ? candidates_next(&c, container_of(after, struct acl_rule, acl))
                      : c.first;

    while (rule != NULL && !acl_matches(filter, &rule->acl))
        rule = candidates_next(&c, rule);
    return rule != NULL ? &rule->acl : NULL;
}

size_t acl_table_candidates(const struct acl_table *t, const struct acl *filter)
{
    return candidates_of(t, filter).count;
}

static bool acl_is_super_user(struct bytes who, const char *super_users)
{
    /* Names may have blanks within: "User:CN=Night Shift,O=x". */
    for (const char *at = super_users + strspn(super_users, "; "); *at != '\0';) {
        const size_t next = strcspn(at, ";");
        size_t len = next;

        while (len > 0 && at[len - 1] == ' ')
            len--;
        if (bytes_equal((struct bytes){(const uint8_t *)at, len}, who))
            return true;
        at += next;
        at += strspn(at, "; ");
    }
    return false;
}

struct acl_client acl_client_with_alias(const char *principal, const char *alias,
                                        struct origin from, const char *super_users)
{
    struct acl_client c = {.principal = bytes_of(principal), .from = from};

    c.hash = hash_principal(c.principal);
    c.is_super = acl_is_super_user(c.principal, super_users);
    if (alias != NULL && alias[0] != '\0') {
        c.alias = alias;
        c.is_super |= acl_is_super_user(bytes_of(alias), super_users);
    }
    return c;
}

struct acl_client acl_client(const char *principal, struct origin from,
                             const char *super_users)
{
    return acl_client_with_alias(principal, NULL, from, super_users);
}

/* Through a holder's scopes that cover a name: the name itself, prefixes from the longest
 * to the shortest, everything. */
struct walk {
    const struct acl_table *t;
    const struct acl_holder *h; /* NULL: has none */
    struct bytes name;
    size_t step;
};

static const struct scope *walk_next(struct walk *w)
{
    const struct scope *s = NULL;

    while (s == NULL && w->h != NULL && w->step <= w->h->length_count + 1) {
        const size_t step = w->step++;

        if (step == 0)
            s = w->h->literals > (w->h->every != NULL)
                    ? find_scope(w->t, w->h, ACL_LITERAL, w->name)
                    : NULL;
        else if (step > w->h->length_count)
            s = w->h->every;
        else if (w->h->lengths[step - 1].len <= w->name.len)
            s = find_scope(w->t, w->h, ACL_PREFIXED,
                           (struct bytes){w->name.data, w->h->lengths[step - 1].len});
    }
    return s;
}

/* Whose rules count for a client: its own, its alias's, and everybody's. */
struct holders {
    const struct acl_holder *of[3];
    size_t count;
};

static struct holders holders_of(const struct acl_table *t,
                                 const struct acl_client *client,
                                 enum acl_resource resource, struct bytes name)
{
    struct holders h = {.count = 0};

    /* Most of the time goes into waiting for memory, so this comes meanwhile. */
    acl_index_expect(&t->scopes, acl_hash(client->hash + resource + ACL_LITERAL, name));
    h.of[h.count++] = find_holder(t, client->hash, client->principal, resource);
    if (client->alias != NULL)
        h.of[h.count++] = find_holder(t, hash_principal(bytes_of(client->alias)),
                                      bytes_of(client->alias), resource);
    h.of[h.count++] = t->everybody[resource];
    return h;
}

/* Does any rule, whoever it is about, cover the name? */
static bool is_covered(const struct acl_table *t, enum acl_resource resource,
                       struct bytes name)
{
    struct walk w = {t, t->anybody[resource], name, 0};

    return walk_next(&w) != NULL;
}

static struct acl_answer by_rule(const struct acl_rule *rule)
{
    return (struct acl_answer){!rule->is_deny, ACL_BY_RULE, &rule->acl};
}

struct acl_answer acl_check(const struct acl_table *t, const struct acl_client *client,
                            enum acl_operation operation, enum acl_resource resource,
                            struct bytes name)
{
    const uint32_t wanted = 1u << operation;
    const struct acl_rule *allows = NULL;
    struct holders holders;

    if (client->is_super)
        return (struct acl_answer){true, ACL_BY_SUPER_USER, NULL};
    holders = holders_of(t, client, resource, name);
    for (size_t i = 0; i < holders.count; i++) {
        struct walk w = {t, holders.of[i], name, 0};
        const struct scope *s;

        while ((s = walk_next(&w)) != NULL)
            for (const struct acl_rule *r = s->operations & wanted ? s->rules : NULL;
                 r != NULL; r = r->next) {
                if (!(r->operations & wanted) || !network_has(&r->from, &client->from))
                    continue;
                if (r->is_deny)
                    return by_rule(r);
                if (allows == NULL)
                    allows = r;
            }
    }
    if (allows != NULL)
        return by_rule(allows);
    return (struct acl_answer){t->open && !is_covered(t, resource, name), ACL_BY_DEFAULT,
                               NULL};
}

uint32_t acl_operations(const struct acl_table *t, const struct acl_client *client,
                        enum acl_resource resource, struct bytes name)
{
    const struct holders holders = holders_of(t, client, resource, name);
    uint32_t allowed = t->open && !is_covered(t, resource, name) ? UINT32_MAX : 0;
    uint32_t denied = 0;

    if (client->is_super)
        return acl_possible(resource);
    for (size_t i = 0; i < holders.count; i++) {
        struct walk w = {t, holders.of[i], name, 0};
        const struct scope *s;

        while ((s = walk_next(&w)) != NULL)
            for (const struct acl_rule *r = s->rules; r != NULL; r = r->next)
                if (network_has(&r->from, &client->from))
                    *(r->is_deny ? &denied : &allowed) |= r->operations;
    }
    return allowed & ~denied & acl_possible(resource);
}

/* Is all that a scope covers denied by one rule? */
static bool is_denied_whole(const struct acl_table *t, const struct holders *holders,
                            const struct acl_client *client, uint32_t wanted,
                            const struct scope *scope)
{
    const bool is_all = scope->holder->every == scope;
    const struct bytes name = {scope->name, is_all ? 0 : scope->name_len};

    for (size_t i = 0; i < holders->count; i++) {
        /* A literal denies one name of those that a prefix allows. */
        struct walk w = {t, holders->of[i], name, scope->pattern == ACL_PREFIXED};
        const struct scope *s;

        while ((s = walk_next(&w)) != NULL)
            for (const struct acl_rule *r = s->rules; r != NULL; r = r->next)
                if (r->is_deny && (r->operations & wanted) &&
                    network_has(&r->from, &client->from))
                    return true;
    }
    return false;
}

struct acl_answer acl_check_any(const struct acl_table *t,
                                const struct acl_client *client,
                                enum acl_operation operation, enum acl_resource resource)
{
    const uint32_t wanted = 1u << operation;
    const struct acl_holder *all = t->anybody[resource];
    struct holders holders;

    if (client->is_super)
        return (struct acl_answer){true, ACL_BY_SUPER_USER, NULL};
    holders = holders_of(t, client, resource, nobody);
    for (size_t i = 0; i < holders.count; i++) {
        const struct scope *s =
            holders.of[i] != NULL ? LIST_FIRST(&holders.of[i]->scopes) : NULL;

        for (; s != NULL; s = LIST_NEXT(s, of_holder))
            for (const struct acl_rule *r = s->rules; r != NULL; r = r->next)
                if (!r->is_deny && (r->operations & wanted) &&
                    network_has(&r->from, &client->from) &&
                    !is_denied_whole(t, &holders, client, wanted, s))
                    return by_rule(r);
    }
    /* Unless a rule covers everything there are names that none covers. */
    return (struct acl_answer){t->open && (all == NULL || all->every == NULL),
                               ACL_BY_DEFAULT, NULL};
}

void acl_answer_format(const struct acl_answer *answer, char *out, size_t size)
{
    switch (answer->reason) {
    case ACL_BY_RULE: acl_format(answer->rule, out, size); break;
    case ACL_BY_SUPER_USER: snprintf(out, size, "super user"); break;
    case ACL_BY_DEFAULT: snprintf(out, size, "no rule"); break;
    }
}
