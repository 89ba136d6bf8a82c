/* SPDX-License-Identifier: Apache-2.0
 *
 * Rules come and go. To add one that is there, or to remove none, is no error: the rules
 * are as somebody wants them. */
#include "broker/core/api/acls.h"
#include "broker/core/api/security_change.h"
#include "broker/core/metadata/change_inner.h"

#include "proto/base/check.h"
#include "proto/base/threshold.h"

THRESHOLD(RULES_MAX, 100000, 1000); /* in a cluster */

/* A request is decided in one piece, so the rules that its filters examine are limited.
 * Filters with at most FILTER_RULES_FREE candidates do not count: their work is
 * proportional to the size of the request. */
enum { EXAMINED_MAX = 2000000, FILTER_RULES_FREE = 32 };

struct acl_change {
    struct security_change security;
    size_t examined; /* by the filters so far */
    Leat__AlterAclsResponse answer;
};

static enum status add(struct change *c, const struct acl_table *t, const struct acl *acl)
{
    char why[160];

    if (acl_judge(acl, why))
        return change_refuse(c, STATUS_INVALID_REQUEST, "%s", why);
    if (t->count + c->count >= RULES_MAX)
        return change_refuse(c, STATUS_TOO_MANY, "a cluster has at most %u ACLs",
                             RULES_MAX);
    change_acl(c, acl, false);
    return STATUS_OK;
}

static enum status remove_all(struct acl_change *a, struct change *c,
                              const struct acl_table *t, const struct acl *filter,
                              Leat__SecurityOutcome *out)
{
    struct request *r = a->security.change.request;
    const struct acl *acl = NULL;
    size_t count = 0, candidates;
    char why[160];

    if (acl_judge_filter(filter, why))
        return change_refuse(c, STATUS_INVALID_REQUEST, "%s", why);
    candidates = acl_table_candidates(t, filter);
    if (candidates > FILTER_RULES_FREE) {
        if (a->examined + candidates > EXAMINED_MAX)
            return change_refuse(c, STATUS_INVALID_REQUEST,
                                 "the filters of one request may search %d ACLs in "
                                 "total: send this filter in another request",
                                 EXAMINED_MAX);
        a->examined += candidates;
    }
    while ((acl = acl_table_next(t, filter, acl)) != NULL)
        count++;
    out->removed = request_alloc(r, (count + 1) * sizeof(Leat__Acl *));
    while (out->removed != NULL && (acl = acl_table_next(t, filter, acl)) != NULL) {
        out->removed[out->n_removed] = acl_tell(r, acl);
        if (out->removed[out->n_removed] == NULL)
            break;
        out->n_removed++;
        change_acl(c, acl, true);
    }
    c->failed |= out->removed == NULL || out->n_removed < count;
    return STATUS_OK;
}

static enum status judge(struct security_change *s, struct change *c, size_t i,
                         Leat__SecurityOutcome *out)
{
    struct acl_change *a = container_of(s, struct acl_change, security);
    struct request *r = s->change.request;
    const Leat__AlterAclsRequest *q = REQUEST_AS(Leat__AlterAclsRequest, r);
    const struct acl_table *t = &r->node->image->security.acls;
    struct acl acl;

    if (i == 0) /* the request may be decided more than once */
        a->examined = 0;
    if (i < q->n_add) {
        acl = acl_from(q->add[i]);
        return add(c, t, &acl);
    }
    acl = acl_filter_from(q->remove[i - q->n_add]);
    return remove_all(a, c, t, &acl, out);
}

void handle_alter_acls(struct node *n, struct request *r)
{
    const Leat__AlterAclsRequest *q = REQUEST_AS(Leat__AlterAclsRequest, r);
    struct acl_change *a = request_alloc(r, sizeof *a);

    if (a == NULL) {
        request_refuse_memory(r);
        return;
    }
    leat__alter_acls_response__init(&a->answer);
    a->security.change.metadata_offset = &a->answer.metadata_offset;
    a->security.count = q->n_add + q->n_remove;
    a->security.validate_only = q->validate_only;
    a->security.judge = judge;
    a->security.outcomes = &a->answer.outcomes;
    a->security.n_outcomes = &a->answer.n_outcomes;
    security_change_start(n, r, &a->security, &a->answer.base);
}
