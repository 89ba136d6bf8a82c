/* SPDX-License-Identifier: Apache-2.0
 *
 * Which rules there are, and what they mean for somebody. Every broker knows all. */
#include "broker/core/api/acls.h"

#include "broker/core/api/api.h"
#include "broker/core/metadata/image.h"
#include "broker/core/security/needs.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/permit.h"

struct acl acl_from(const Leat__Acl *from)
{
    return (struct acl){(enum acl_resource)from->resource,
                        (enum acl_pattern)from->pattern,
                        from->name,
                        from->principal,
                        from->host,
                        (enum acl_operation)from->operation,
                        (enum acl_permission)from->permission};
}

struct acl acl_filter_from(const Leat__Acl *from)
{
    struct acl filter = {.resource = ACL_ANY_RESOURCE,
                         .pattern = ACL_ANY_PATTERN,
                         .operation = ACL_ANY_OPERATION,
                         .permission = ACL_ANY_PERMISSION};

    if (from == NULL)
        return filter;
    filter = acl_from(from);
    filter.name = from->name[0] != '\0' ? from->name : NULL;
    filter.principal = from->principal[0] != '\0' ? from->principal : NULL;
    filter.host = from->host[0] != '\0' ? from->host : NULL;
    return filter;
}

Leat__Acl *acl_tell(struct request *r, const struct acl *acl)
{
    Leat__Acl *out = ANSWER_NEW(Leat__Acl, leat__acl, r);

    if (out == NULL)
        return NULL;
    out->resource = (int32_t)acl->resource;
    out->pattern = (int32_t)acl->pattern;
    out->name = answer_text(r, acl->name);
    out->principal = answer_text(r, acl->principal);
    out->host = answer_text(r, acl->host);
    out->operation = (int32_t)acl->operation;
    out->permission = (int32_t)acl->permission;
    return out->name && out->principal && out->host ? out : NULL;
}

/* ---- which there are -----------------------------------------------------------------
 */

static bool tell_rules(struct request *r, const struct acl_table *t,
                       const struct acl *filter, Leat__DescribeAclsResponse *a)
{
    const struct acl *acl = NULL;
    size_t count = 0;

    while ((acl = acl_table_next(t, filter, acl)) != NULL)
        count++;
    a->acls = request_alloc(r, (count + 1) * sizeof(Leat__Acl *));
    while (a->acls != NULL && (acl = acl_table_next(t, filter, acl)) != NULL) {
        a->acls[a->n_acls] = acl_tell(r, acl);
        if (a->acls[a->n_acls++] == NULL)
            return false;
    }
    return a->acls != NULL;
}

void handle_describe_acls(struct node *n, struct request *r)
{
    const char *const *modes = config_row(CONFIG_ACL)->quantity.choices;
    const struct acl filter =
        acl_filter_from(REQUEST_AS(Leat__DescribeAclsRequest, r)->filter);
    Leat__DescribeAclsResponse *a;
    char why[160];

    if (acl_judge_filter(&filter, why)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "%s", why);
        return;
    }
    a = ANSWER_NEW(Leat__DescribeAclsResponse, leat__describe_acls_response, r);
    if (a == NULL || !tell_rules(r, &n->image->security.acls, &filter, a)) {
        request_refuse_memory(r);
        return;
    }
    a->mode = answer_constant(modes[config_number(n->o.config, CONFIG_ACL)]);
    request_answer(r, &a->base);
}

/* ---- what they mean ------------------------------------------------------------------
 */

static const char *name_in(const Leat__CheckAclRequest *q)
{
    return q->resource == ACL_CLUSTER && q->name[0] == '\0' ? ACL_CLUSTER_NAME : q->name;
}

/* A question has the same parts as a rule. */
static enum status judge(const Leat__CheckAclRequest *q, char why[static 160])
{
    const struct acl like = {
        (enum acl_resource)q->resource,   ACL_LITERAL, name_in(q), q->principal, "*",
        (enum acl_operation)q->operation, ACL_ALLOW};

    return acl_judge(&like, why);
}

void handle_check_acl(struct node *n, struct request *r)
{
    const Leat__CheckAclRequest *q = REQUEST_AS(Leat__CheckAclRequest, r);
    Leat__CheckAclResponse *a;
    struct acl_client client;
    struct acl_answer answer;
    struct origin from = {0};
    char why[160];

    if (judge(q, why)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "%s", why);
        return;
    }
    if (q->host[0] != '\0' && !origin_parse(q->host, &from)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "'%.64s' is not an IP address",
                       q->host);
        return;
    }
    client = acl_client(q->principal, from, config_text(n->o.config, CONFIG_SUPER_USERS));
    answer = needs_check(permit_rules(n), &client, (enum acl_operation)q->operation,
                         (enum acl_resource)q->resource, bytes_of(name_in(q)));
    acl_answer_format(&answer, why, sizeof why);
    a = ANSWER_NEW(Leat__CheckAclResponse, leat__check_acl_response, r);
    if (a != NULL)
        a->reason = answer_text(r, why);
    if (a == NULL || a->reason == NULL) {
        request_refuse_memory(r);
        return;
    }
    a->allowed = answer.is_allowed;
    request_answer(r, &a->base);
}
