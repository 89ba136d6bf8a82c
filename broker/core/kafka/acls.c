/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeAcls, CreateAcls, DeleteAcls: Kafka's numbers are ours. While rules do not
 * count (acl = off) Kafka's clients are told so, as by a broker without an authorizer. */
#include "broker/core/kafka/groups.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"

#include <stdlib.h>
#include <string.h>

static bool is_off(const struct kafka_call *c)
{
    return config_number(c->node->o.config, CONFIG_ACL) == ACL_MODE_OFF;
}

/* Three of Kafka's structures have the same fields. */
#define TO_NATIVE(from, to)                              \
    do {                                                 \
        (to)->resource = (uint8_t)(from)->resource_type; \
        (to)->pattern = (uint8_t)(from)->pattern_type;   \
        (to)->name = kafka_text((from)->resource_name);  \
        (to)->principal = kafka_text((from)->principal); \
        (to)->host = kafka_text((from)->host);           \
        (to)->operation = (uint8_t)(from)->operation;    \
        (to)->permission = (uint8_t)(from)->permission;  \
    } while (0)

/* ---- DescribeAcls --------------------------------------------------------------------
 */

static int by_thing(const void *a, const void *b)
{
    const Leat__Acl *x = *(Leat__Acl *const *)a, *y = *(Leat__Acl *const *)b;

    if (x->resource != y->resource)
        return x->resource - y->resource;
    if (x->pattern != y->pattern)
        return x->pattern - y->pattern;
    return strcmp(x->name, y->name);
}

/* Rules about one thing stand together. */
static void tell_things(struct kafka_call *c, const Leat__DescribeAclsResponse *in,
                        struct kafka_describe_acls_response *out)
{
    struct kafka_acl *rules = KAFKA_ANSWER(acl, c, in->n_acls);

    qsort(in->acls, in->n_acls, sizeof(Leat__Acl *), by_thing);
    out->resources = KAFKA_ANSWER(acl_resource, c, in->n_acls);
    for (size_t i = 0; i < in->n_acls; i++) {
        const Leat__Acl *a = in->acls[i];

        if (i == 0 || by_thing(&in->acls[i - 1], &in->acls[i]) != 0)
            out->resources[out->n_resources++] =
                (struct kafka_acl_resource){.type = (int8_t)a->resource,
                                            .name = a->name,
                                            .pattern_type = (int8_t)a->pattern,
                                            .acls = &rules[i]};
        rules[i] = (struct kafka_acl){a->principal, a->host, (int8_t)a->operation,
                                      (int8_t)a->permission};
        out->resources[out->n_resources - 1].n_acls++;
    }
}

static void on_described(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_describe_acls_response *out = KAFKA_ANSWER(describe_acls_response, c, 1);

    out->error = kafka_error(a->request.status);
    if (out->error)
        out->error_message = kafka_refusal_message(a);
    else
        tell_things(c, KAFKA_TOLD(Leat__DescribeAclsResponse, a), out);
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_acls)
{
    const struct kafka_describe_acls_request *in = KAFKA_BODY(describe_acls_request, c);
    struct kafka_describe_acls_response *out;
    Leat__DescribeAclsRequest *q;

    if (is_off(c)) {
        out = KAFKA_ANSWER(describe_acls_response, c, 1);
        out->error = STATUS_SECURITY_DISABLED;
        out->error_message = status_text(STATUS_SECURITY_DISABLED);
        kafka_answer(c, out);
        return;
    }
    q = KAFKA_NATIVE(Leat__DescribeAclsRequest, leat__describe_acls_request, c);
    q->filter = KAFKA_NATIVE(Leat__Acl, leat__acl, c);
    TO_NATIVE(in, q->filter);
    kafka_ask(c, RPC_DESCRIBE_ACLS, &q->base, on_described);
}

/* ---- CreateAcls ----------------------------------------------------------------------
 */

/* What became of wish `i`; what was refused as a whole was refused for each. */
static Leat__SecurityOutcome outcome(const struct kafka_ask *a, size_t i)
{
    Leat__SecurityOutcome refused = LEAT__SECURITY_OUTCOME__INIT;
    const char *message = NULL;

    if (a->request.status == STATUS_OK)
        return *KAFKA_TOLD(Leat__AlterAclsResponse, a)->outcomes[i];
    refused.error = kafka_change_error(a, &message);
    refused.error_message = kafka_text(message);
    return refused;
}

static const char *message_of(const Leat__SecurityOutcome *o)
{
    return o->error ? o->error_message : NULL;
}

static void on_created(struct kafka_call *c, struct kafka_ask *a)
{
    const size_t count = KAFKA_BODY(create_acls_request, c)->n_acls;
    struct kafka_create_acls_response *out = KAFKA_ANSWER(create_acls_response, c, 1);

    out->results = KAFKA_ANSWER(create_acl_result, c, count);
    for (; out->n_results < count; out->n_results++) {
        const Leat__SecurityOutcome o = outcome(a, out->n_results);

        out->results[out->n_results] =
            (struct kafka_create_acl_result){kafka_error(o.error), message_of(&o)};
    }
    kafka_answer(c, out);
}

static void refuse_creation(struct kafka_call *c, size_t count)
{
    struct kafka_create_acls_response *out = KAFKA_ANSWER(create_acls_response, c, 1);

    out->results = KAFKA_ANSWER(create_acl_result, c, count);
    for (; out->n_results < count; out->n_results++)
        out->results[out->n_results] = (struct kafka_create_acl_result){
            STATUS_SECURITY_DISABLED, status_text(STATUS_SECURITY_DISABLED)};
    kafka_answer(c, out);
}

KAFKA_HANDLER(create_acls)
{
    const struct kafka_create_acls_request *in = KAFKA_BODY(create_acls_request, c);
    Leat__AlterAclsRequest *q;

    if (is_off(c)) {
        refuse_creation(c, in->n_acls);
        return;
    }
    q = KAFKA_NATIVE(Leat__AlterAclsRequest, leat__alter_acls_request, c);
    q->add = KAFKA_NATIVES(Leat__Acl, leat__acl, c, in->n_acls);
    for (; q->n_add < in->n_acls; q->n_add++)
        TO_NATIVE(&in->acls[q->n_add], q->add[q->n_add]);
    kafka_ask(c, RPC_ALTER_ACLS, &q->base, on_created);
}

/* ---- DeleteAcls ----------------------------------------------------------------------
 */

static void tell_deleted(struct kafka_call *c, const Leat__SecurityOutcome *o,
                         struct kafka_delete_acls_result *out)
{
    out->error = kafka_error(o->error);
    out->error_message = message_of(o);
    out->deleted = KAFKA_ANSWER(deleted_acl, c, o->n_removed);
    for (; out->n_deleted < o->n_removed; out->n_deleted++) {
        const Leat__Acl *from = o->removed[out->n_deleted];
        struct kafka_deleted_acl *to = &out->deleted[out->n_deleted];

        to->resource_type = (int8_t)from->resource;
        to->pattern_type = (int8_t)from->pattern;
        to->resource_name = from->name;
        to->principal = from->principal;
        to->host = from->host;
        to->operation = (int8_t)from->operation;
        to->permission = (int8_t)from->permission;
    }
}

static void on_deleted(struct kafka_call *c, struct kafka_ask *a)
{
    const size_t count = KAFKA_BODY(delete_acls_request, c)->n_filters;
    struct kafka_delete_acls_response *out = KAFKA_ANSWER(delete_acls_response, c, 1);

    out->results = KAFKA_ANSWER(delete_acls_result, c, count);
    for (; out->n_results < count; out->n_results++) {
        const Leat__SecurityOutcome o = outcome(a, out->n_results);

        tell_deleted(c, &o, &out->results[out->n_results]);
    }
    kafka_answer(c, out);
}

static void refuse_deletion(struct kafka_call *c, size_t count)
{
    struct kafka_delete_acls_response *out = KAFKA_ANSWER(delete_acls_response, c, 1);

    out->results = KAFKA_ANSWER(delete_acls_result, c, count);
    for (; out->n_results < count; out->n_results++) {
        out->results[out->n_results].error = STATUS_SECURITY_DISABLED;
        out->results[out->n_results].error_message =
            status_text(STATUS_SECURITY_DISABLED);
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(delete_acls)
{
    const struct kafka_delete_acls_request *in = KAFKA_BODY(delete_acls_request, c);
    Leat__AlterAclsRequest *q;

    if (is_off(c)) {
        refuse_deletion(c, in->n_filters);
        return;
    }
    q = KAFKA_NATIVE(Leat__AlterAclsRequest, leat__alter_acls_request, c);
    q->remove = KAFKA_NATIVES(Leat__Acl, leat__acl, c, in->n_filters);
    for (; q->n_remove < in->n_filters; q->n_remove++)
        TO_NATIVE(&in->filters[q->n_remove], q->remove[q->n_remove]);
    kafka_ask(c, RPC_ALTER_ACLS, &q->base, on_deleted);
}
