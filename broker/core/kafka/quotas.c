/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeClientQuotas, AlterClientQuotas. Where Kafka names nobody, for everybody
 * without a quota of their own, we have an empty name. */
#include "broker/core/kafka/groups.h"

/* ---- DescribeClientQuotas ------------------------------------------------------------
 */

enum { EXACT, DEFAULT, ANY };

static struct kafka_quota_part *parts_of(struct kafka_call *c, const Leat__QuotaInfo *in)
{
    struct kafka_quota_part *out = KAFKA_ANSWER(quota_part, c, in->n_entity);

    for (size_t i = 0; i < in->n_entity; i++)
        out[i] = (struct kafka_quota_part){in->entity[i]->type,
                                           kafka_or_null(in->entity[i]->name)};
    return out;
}

static void tell(struct kafka_call *c, const Leat__DescribeQuotasResponse *in,
                 struct kafka_describe_client_quotas_response *out)
{
    out->entries = KAFKA_ANSWER(quota_entry, c, in->n_quotas);
    for (; out->n_entries < in->n_quotas; out->n_entries++) {
        const Leat__QuotaInfo *from = in->quotas[out->n_entries];
        struct kafka_quota_entry *to = &out->entries[out->n_entries];

        to->entity = parts_of(c, from);
        to->n_entity = from->n_entity;
        to->values = KAFKA_ANSWER(quota_value, c, from->n_values);
        for (; to->n_values < from->n_values; to->n_values++)
            to->values[to->n_values] = (struct kafka_quota_value){
                from->values[to->n_values]->key, from->values[to->n_values]->value};
    }
}

static void on_described(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_describe_client_quotas_response *out =
        KAFKA_ANSWER(describe_client_quotas_response, c, 1);

    out->error = kafka_change_error(a, &out->error_message);
    out->entries_is_null = out->error != 0;
    if (!out->error)
        tell(c, KAFKA_TOLD(Leat__DescribeQuotasResponse, a), out);
    kafka_answer(c, out);
}

static void refuse(struct kafka_call *c)
{
    struct kafka_describe_client_quotas_response *out =
        KAFKA_ANSWER(describe_client_quotas_response, c, 1);

    out->error = STATUS_INVALID_REQUEST;
    out->error_message =
        "the match type must be 0 (this name), 1 (the default) or 2 (any)";
    out->entries_is_null = true;
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_client_quotas)
{
    const struct kafka_describe_client_quotas_request *in =
        KAFKA_BODY(describe_client_quotas_request, c);
    Leat__DescribeQuotasRequest *q =
        KAFKA_NATIVE(Leat__DescribeQuotasRequest, leat__describe_quotas_request, c);

    q->strict = in->strict;
    q->filters =
        KAFKA_NATIVES(Leat__QuotaFilter, leat__quota_filter, c, in->n_components);
    for (; q->n_filters < in->n_components; q->n_filters++) {
        const struct kafka_quota_filter *from = &in->components[q->n_filters];
        Leat__QuotaFilter *to = q->filters[q->n_filters];

        if (from->match_type < EXACT || from->match_type > ANY) {
            refuse(c);
            return;
        }
        to->type = kafka_text(from->entity_type);
        to->match = (Leat__QuotaFilter__Match)(uint8_t)from->match_type;
        to->name = kafka_text(from->match);
    }
    kafka_ask(c, RPC_DESCRIBE_QUOTAS, &q->base, on_described);
}

/* ---- AlterClientQuotas ---------------------------------------------------------------
 */

/* What was refused as a whole was refused for each. */
static void on_altered(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_alter_client_quotas_request *q =
        KAFKA_BODY(alter_client_quotas_request, c);
    struct kafka_alter_client_quotas_response *out =
        KAFKA_ANSWER(alter_client_quotas_response, c, 1);
    const char *message = NULL;
    const int16_t error = kafka_change_error(a, &message);

    out->entries = KAFKA_ANSWER(quota_result, c, q->n_entries);
    for (; out->n_entries < q->n_entries; out->n_entries++) {
        struct kafka_quota_result *to = &out->entries[out->n_entries];

        to->entity = q->entries[out->n_entries].entity;
        to->n_entity = q->entries[out->n_entries].n_entity;
        to->error = error;
        to->error_message = message;
        if (!error) {
            const Leat__SecurityOutcome *o =
                KAFKA_TOLD(Leat__AlterQuotasResponse, a)->outcomes[out->n_entries];

            to->error = kafka_error(o->error);
            to->error_message = o->error ? o->error_message : NULL;
        }
    }
    kafka_answer(c, out);
}

static void ask_change(struct kafka_call *c, const struct kafka_quota_change *from,
                       Leat__QuotaInfo *to)
{
    to->entity = KAFKA_NATIVES(Leat__QuotaPart, leat__quota_part, c, from->n_entity);
    for (; to->n_entity < from->n_entity; to->n_entity++) {
        to->entity[to->n_entity]->type =
            kafka_text(from->entity[to->n_entity].entity_type);
        to->entity[to->n_entity]->name =
            kafka_text(from->entity[to->n_entity].entity_name);
    }
    to->values = KAFKA_NATIVES(Leat__QuotaValue, leat__quota_value, c, from->n_ops);
    for (; to->n_values < from->n_ops; to->n_values++) {
        to->values[to->n_values]->key = kafka_text(from->ops[to->n_values].key);
        to->values[to->n_values]->value = from->ops[to->n_values].value;
        to->values[to->n_values]->remove = from->ops[to->n_values].remove;
    }
}

KAFKA_HANDLER(alter_client_quotas)
{
    const struct kafka_alter_client_quotas_request *in =
        KAFKA_BODY(alter_client_quotas_request, c);
    Leat__AlterQuotasRequest *q =
        KAFKA_NATIVE(Leat__AlterQuotasRequest, leat__alter_quotas_request, c);

    q->validate_only = in->validate_only;
    q->changes = KAFKA_NATIVES(Leat__QuotaInfo, leat__quota_info, c, in->n_entries);
    for (; q->n_changes < in->n_entries; q->n_changes++)
        ask_change(c, &in->entries[q->n_changes], q->changes[q->n_changes]);
    kafka_ask(c, RPC_ALTER_QUOTAS, &q->base, on_altered);
}
