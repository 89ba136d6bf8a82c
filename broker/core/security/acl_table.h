/* SPDX-License-Identifier: Apache-2.0
 *
 * All rules of a cluster, and the answer to: may this client do that?
 *
 * The table belongs to the metadata: each shard has its own and changes it as records of
 * the metadata log say, at the cost of the one rule. Every request asks it about each
 * thing that it names, so an answer must not depend on how many rules there are: it takes
 * two looks for the name, one for each length that prefixes have, and this for the
 * client's own rules and for those of User:*. Only rules that differ in nothing but
 * operation and host are gone through one by one. */
#pragma once

#include "broker/core/security/acl.h"
#include "broker/core/security/acl_index.h"
#include "broker/core/security/origin.h"

#include <sys/queue.h>

/* Filters look rules up by these fields. */
enum acl_field { ACL_FIELD_PRINCIPAL, ACL_FIELD_NAME, ACL_FIELD_HOST, ACL_FIELDS };

struct acl_table {
    /* The setting allow.everyone.if.no.acl.found: what no rule at all covers is allowed.
     */
    bool open;
    size_t count;
    /* private */
    /* In the order in which they were added; NULL before the first. Nothing may point
     * into the table itself: it is moved by assignment when a snapshot replaces the
     * image. */
    TAILQ_HEAD(acl_rules, acl_rule) * rules;
    struct acl_index holders;
    struct acl_index scopes;
    struct acl_index groups[ACL_FIELDS]; /* rules that have the same value in a field */
    struct acl_holder *everybody[ACL_RESOURCE_COUNT]; /* User:* */
    struct acl_holder *anybody[ACL_RESOURCE_COUNT];   /* all principals together */
};

void acl_table_init(struct acl_table *t);
void acl_table_release(struct acl_table *t);

/* Of a rule that acl_judge has passed; its texts are copied. False if it is there
 * already, or, for the second, if it is not. */
bool acl_table_add(struct acl_table *t, const struct acl *acl);
bool acl_table_remove(struct acl_table *t, const struct acl *acl);

/* The first rule that `filter` means, or the next one after `after`; NULL at the end:
 *     for (a = NULL; (a = acl_table_next(t, &filter, a)) != NULL;) ... */
const struct acl *acl_table_next(const struct acl_table *t, const struct acl *filter,
                                 const struct acl *after);
/* How many rules that loop examines: those with the filter's principal, name or host,
 * whichever are fewest; all if the filter has none of these. The name of a MATCH filter
 * does not count. */
size_t acl_table_candidates(const struct acl_table *t, const struct acl *filter);

/* The principal of a client without a login or a certificate. */
#define ACL_ANONYMOUS "User:ANONYMOUS"

/* Who asks: made once for a connection, when it is known whose it is. A plain value;
 * both names are borrowed. */
struct acl_client {
    struct bytes principal; /* "User:alice" */
    const char *alias;      /* another spelling of the principal, or NULL */
    struct origin from;
    bool is_super;
    uint64_t hash; /* private */
};

/* `super_users` is the setting: "User:admin;User:CN=ops,O=x". */
struct acl_client acl_client(const char *principal, struct origin from,
                             const char *super_users);
/* A client whose certificate subject has two spellings (proto/tls/subject.h). Rules and
 * super users of either name apply, so a rule that denies one name denies the client.
 * `alias` may be NULL or "". */
struct acl_client acl_client_with_alias(const char *principal, const char *alias,
                                        struct origin from, const char *super_users);

/* The answer, and what it rests on. `rule` lives until the table changes. */
struct acl_answer {
    bool is_allowed;
    enum acl_reason {
        ACL_BY_RULE,
        ACL_BY_SUPER_USER,
        ACL_BY_DEFAULT, /* no rule says anything about it */
    } reason;
    const struct acl *rule; /* NULL unless BY_RULE */
};

/* A rule that denies beats all that allow. Of several that say the same, the answer names
 * one of the client's own rather than of everybody's, and then the closest to the name.
 */
struct acl_answer acl_check(const struct acl_table *t, const struct acl_client *client,
                            enum acl_operation operation, enum acl_resource resource,
                            struct bytes name);

/* The same for at least one thing of this type, whatever its name: a producer that has
 * not said yet where it will write. */
struct acl_answer acl_check_any(const struct acl_table *t,
                                const struct acl_client *client,
                                enum acl_operation operation, enum acl_resource resource);

/* All that the client may do to it, a bit for each operation: Kafka's "authorized
 * operations". */
uint32_t acl_operations(const struct acl_table *t, const struct acl_client *client,
                        enum acl_resource resource, struct bytes name);

/* For the log and for people: "deny User:bob all on topic *", "super user", "no rule". */
void acl_answer_format(const struct acl_answer *answer, char *out, size_t size);
