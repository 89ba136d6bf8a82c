/* SPDX-License-Identifier: Apache-2.0
 *
 * Quotas: which there are, and changes to them. A limit is for a user, a client id, both,
 * or an address: in messages a list of parts, here a struct quota_who. */
#include "broker/core/api/security_change.h"
#include "broker/core/metadata/change_inner.h"

#include "proto/base/check.h"

#include <string.h>

enum { PARTS = 3 };

static const char *const types[PARTS] = {"user", "client-id", "ip"};

/* PARTS if there is no such type. */
static size_t part_of(const char *type)
{
    size_t i = 0;

    while (i < PARTS && strcmp(types[i], type) != 0)
        i++;
    return i;
}

/* ---- which there are -----------------------------------------------------------------
 */

struct filter {
    const Leat__QuotaFilter *parts[PARTS]; /* NULL: nothing was said about it */
    bool strict;
};

static enum status filter_from(const Leat__DescribeQuotasRequest *q, struct filter *out,
                               const char **why)
{
    *out = (struct filter){.strict = q->strict};
    for (size_t i = 0; i < q->n_filters; i++) {
        const size_t part = part_of(q->filters[i]->type);

        *why = part == PARTS ? "quotas are for a user, a client-id or an ip"
                             : "the filter names one type twice";
        if (part == PARTS || out->parts[part] != NULL)
            return STATUS_INVALID_REQUEST;
        out->parts[part] = q->filters[i];
    }
    return STATUS_OK;
}

static bool part_matches(const struct filter *f, size_t part, const char *name)
{
    const Leat__QuotaFilter *wanted = f->parts[part];

    if (wanted == NULL)
        return name == NULL || !f->strict;
    if (name == NULL)
        return false;
    switch ((int)wanted->match) {
    case LEAT__QUOTA_FILTER__MATCH__EXACT:
        return strcmp(name, wanted->name) == 0 && name[0] != '\0';
    case LEAT__QUOTA_FILTER__MATCH__DEFAULT: return strcmp(name, QUOTA_DEFAULT) == 0;
    default: return true;
    }
}

static bool matches(const struct filter *f, const struct quota_who *who)
{
    return part_matches(f, 0, who->user) && part_matches(f, 1, who->client_id) &&
           part_matches(f, 2, who->address);
}

static Leat__QuotaInfo *tell_who(struct request *r, const struct quota_who *who)
{
    const char *const names[PARTS] = {who->user, who->client_id, who->address};
    Leat__QuotaInfo *out = ANSWER_NEW(Leat__QuotaInfo, leat__quota_info, r);

    if (out == NULL)
        return NULL;
    out->entity = ANSWER_ARRAY(Leat__QuotaPart, leat__quota_part, r, PARTS);
    out->values = ANSWER_ARRAY(Leat__QuotaValue, leat__quota_value, r, QUOTA_KEYS);
    for (size_t i = 0; i < PARTS && out->entity != NULL; i++) {
        Leat__QuotaPart *part = out->entity[out->n_entity];

        if (names[i] == NULL)
            continue;
        part->type = answer_constant(types[i]);
        part->name = answer_text(r, names[i]);
        if (part->name == NULL)
            return NULL;
        out->n_entity++;
    }
    return out->entity != NULL && out->values != NULL ? out : NULL;
}

/* All limits of one who stand together, and point at the same texts. */
static bool is_same(const struct quota_who *a, const struct quota_who *b)
{
    return a->user == b->user && a->client_id == b->client_id && a->address == b->address;
}

static bool tell_all(struct request *r, const struct quota_table *t,
                     const struct filter *f, Leat__DescribeQuotasResponse *a)
{
    struct quota_limit limit = {0};
    struct quota_who last = {0};

    a->quotas = request_alloc(r, (t->entries.count + 1) * sizeof(Leat__QuotaInfo *));
    while (a->quotas != NULL && quota_next(t, &limit)) {
        Leat__QuotaInfo *info;

        if (!matches(f, &limit.who))
            continue;
        if (a->n_quotas == 0 || !is_same(&last, &limit.who)) {
            a->quotas[a->n_quotas] = tell_who(r, &limit.who);
            if (a->quotas[a->n_quotas++] == NULL)
                return false;
            last = limit.who;
        }
        info = a->quotas[a->n_quotas - 1];
        info->values[info->n_values]->key = answer_constant(quota_name(limit.key));
        info->values[info->n_values++]->value = limit.rate;
    }
    return a->quotas != NULL;
}

void handle_describe_quotas(struct node *n, struct request *r)
{
    const Leat__DescribeQuotasRequest *q = REQUEST_AS(Leat__DescribeQuotasRequest, r);
    Leat__DescribeQuotasResponse *a;
    struct filter filter;
    const char *why;

    if (filter_from(q, &filter, &why)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "%s", why);
        return;
    }
    a = ANSWER_NEW(Leat__DescribeQuotasResponse, leat__describe_quotas_response, r);
    if (a != NULL && tell_all(r, &n->image->security.quotas, &filter, a))
        request_answer(r, &a->base);
    else
        request_refuse_memory(r);
}

/* ---- changes -------------------------------------------------------------------------
 */

struct quota_change {
    struct security_change security;
    Leat__AlterQuotasResponse answer;
};

static enum status who_from(struct change *c, const Leat__QuotaInfo *q,
                            struct quota_who *out)
{
    const char *names[PARTS] = {0};

    for (size_t i = 0; i < q->n_entity; i++) {
        const size_t part = part_of(q->entity[i]->type);

        if (part == PARTS)
            return change_refuse(
                c, STATUS_INVALID_REQUEST,
                "quotas are for a user, a client-id or an ip, not '%.32s'",
                q->entity[i]->type);
        if (names[part] != NULL)
            return change_refuse(c, STATUS_INVALID_REQUEST, "%s is named twice",
                                 types[part]);
        names[part] = q->entity[i]->name;
    }
    *out = (struct quota_who){names[0], names[1], names[2]};
    return STATUS_OK;
}

static enum status judge(struct security_change *s, struct change *c, size_t i,
                         Leat__SecurityOutcome *out)
{
    const Leat__QuotaInfo *q =
        REQUEST_AS(Leat__AlterQuotasRequest, s->change.request)->changes[i];
    struct quota_who who;
    enum status st = who_from(c, q, &who);

    (void)out;
    for (size_t k = 0; k < q->n_values && !st; k++) {
        const Leat__QuotaValue *v = q->values[k];
        const double rate = v->remove ? 0 : v->value;
        enum quota_key key;
        char why[160];

        if (!quota_key_of(v->key, &key))
            return change_refuse(c, STATUS_INVALID_REQUEST, "unknown quota '%.48s'",
                                 v->key);
        st = quota_judge(&who, key, rate, why);
        if (st)
            return change_refuse(c, st, "%s", why);
        change_quota(c, &who, key, rate, v->remove);
    }
    return st;
}

void handle_alter_quotas(struct node *n, struct request *r)
{
    const Leat__AlterQuotasRequest *q = REQUEST_AS(Leat__AlterQuotasRequest, r);
    struct quota_change *a = request_alloc(r, sizeof *a);

    if (a == NULL) {
        request_refuse_memory(r);
        return;
    }
    leat__alter_quotas_response__init(&a->answer);
    a->security.change.metadata_offset = &a->answer.metadata_offset;
    a->security.count = q->n_changes;
    a->security.validate_only = q->validate_only;
    a->security.judge = judge;
    a->security.outcomes = &a->answer.outcomes;
    a->security.n_outcomes = &a->answer.n_outcomes;
    security_change_start(n, r, &a->security, &a->answer.base);
}
