/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/wishes.h"

#include "broker/core/api/acls.h"
#include "broker/core/shard/permit.h"

#include <stdio.h>

enum { TEXT = 200, REMOVALS_TOLD = 1000 /* of one request */ };

static void tell_user(struct request *r, const Leat__UserChange *c)
{
    char text[TEXT];

    snprintf(text, sizeof text, "%s user %.64s",
             c->keys != NULL ? "set a password of"
             : c->remove < 0 ? "remove"
                             : "remove a password of",
             c->user);
    permit_tell_wish(r, text);
}

static void tell_rule(struct request *r, const Leat__Acl *from)
{
    const struct acl acl = acl_from(from);
    char rule[160], text[TEXT];

    if (acl_judge(&acl, rule))
        return;
    acl_format(&acl, rule, sizeof rule);
    snprintf(text, sizeof text, "add the rule: %s", rule);
    permit_tell_wish(r, text);
}

/* Those that it matches here; the controller may know newer ones. */
static void tell_filter(struct request *r, const Leat__Acl *from, size_t *told)
{
    const struct acl filter = acl_filter_from(from), *acl = NULL;
    char rule[160], text[TEXT];

    if (acl_judge_filter(&filter, rule))
        return;
    while (*told <= REMOVALS_TOLD &&
           (acl = acl_table_next(permit_rules(r->node), &filter, acl)) != NULL) {
        acl_format(acl, rule, sizeof rule);
        snprintf(text, sizeof text, "remove the rule: %s", rule);
        permit_tell_wish(r, ++*told <= REMOVALS_TOLD ? text : "remove still more rules");
    }
}

static void tell_quota(struct request *r, const Leat__QuotaInfo *q)
{
    char whom[100] = "", text[TEXT];
    size_t len = 0;

    for (size_t i = 0; i < q->n_entity && len < sizeof whom; i++)
        len +=
            (size_t)snprintf(whom + len, sizeof whom - len, " %s %s", q->entity[i]->type,
                             q->entity[i]->name[0] ? q->entity[i]->name : "*");
    for (size_t i = 0; i < q->n_values; i++) {
        const Leat__QuotaValue *v = q->values[i];

        if (v->remove)
            snprintf(text, sizeof text, "remove the quota %.40s of%s", v->key, whom);
        else
            snprintf(text, sizeof text, "set the quota %.40s of%s to %.15g", v->key, whom,
                     v->value);
        permit_tell_wish(r, text);
    }
}

static void tell_users(struct request *r, const Leat__AlterUsersRequest *q)
{
    for (size_t i = 0; i < q->n_changes; i++)
        tell_user(r, q->changes[i]);
}

static void tell_rules(struct request *r, const Leat__AlterAclsRequest *q)
{
    size_t told = 0;

    for (size_t i = 0; i < q->n_add && !q->validate_only; i++)
        tell_rule(r, q->add[i]);
    for (size_t i = 0; i < q->n_remove && !q->validate_only; i++)
        tell_filter(r, q->remove[i], &told);
}

static void tell_quotas(struct request *r, const Leat__AlterQuotasRequest *q)
{
    for (size_t i = 0; i < q->n_changes && !q->validate_only; i++)
        tell_quota(r, q->changes[i]);
}

void wishes_tell(struct request *r)
{
    if (r->who == NULL)
        return;
    if (r->row->api == RPC_ALTER_USERS)
        tell_users(r, REQUEST_AS(Leat__AlterUsersRequest, r));
    else if (r->row->api == RPC_ALTER_ACLS)
        tell_rules(r, REQUEST_AS(Leat__AlterAclsRequest, r));
    else if (r->row->api == RPC_ALTER_QUOTAS)
        tell_quotas(r, REQUEST_AS(Leat__AlterQuotasRequest, r));
}
