/* SPDX-License-Identifier: Apache-2.0 */
#include "client/admin/admin.h"

#include <string.h>

#define OLDER "the broker runs an older release, which does not support quotas"

enum { PARTS = 3 };

static const char *const types[PARTS] = {"user", "client-id", "ip"};

/* ---- what there is ---- */

static enum status take_quota(struct leat_reply *r, const Leat__QuotaInfo *q)
{
    const char *names[PARTS] = {0};

    for (size_t i = 0; i < q->n_entity; i++)
        for (int p = 0; p < PARTS; p++)
            if (strcmp(q->entity[i]->type, types[p]) == 0 &&
                (names[p] = reply_text(r, q->entity[i]->name)) == NULL)
                return STATUS_NO_MEMORY;
    for (size_t i = 0; i < q->n_values; i++) {
        leat_quota *row = reply_row(r);

        *row = (leat_quota){names[0], names[1], names[2],
                            reply_text(r, q->values[i]->key), q->values[i]->value};
        if (row->key == NULL)
            return STATUS_NO_MEMORY;
    }
    return STATUS_OK;
}

static enum status take_quotas(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__DescribeQuotasResponse *m = (const void *)message;
    enum status st = STATUS_OK;
    size_t count = 0;

    for (size_t i = 0; i < m->n_quotas; i++)
        count += m->quotas[i]->n_values;
    if (!reply_reserve(a->reply, count))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_quotas && !st; i++)
        st = take_quota(a->reply, m->quotas[i]);
    return st;
}

int leat_quotas_describe(leat_client *client, leat_reply **reply, int timeout_ms,
                         leat_error *error)
{
    Leat__DescribeQuotasRequest m = LEAT__DESCRIBE_QUOTAS_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_QUOTAS)) == NULL;
        a.call.repeat = true;
        a.older = OLDER;
        code = admin_ask(&a, RPC_DESCRIBE_QUOTAS, &m.base, take_quotas, timeout_ms, error,
                         "describe quotas");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- changes ---- */

/* One quota with all that it is made of. */
struct change {
    Leat__QuotaInfo info;
    Leat__QuotaPart parts[PARTS], *entity[PARTS];
    Leat__QuotaValue value, *values[1];
};

static void fill(struct change *c, const leat_quota *q)
{
    const char *const names[PARTS] = {q->user, q->client_id, q->address};

    leat__quota_info__init(&c->info);
    leat__quota_value__init(&c->value);
    c->value.key = (char *)(uintptr_t)q->key;
    c->value.remove = q->value < 0;
    c->value.value = q->value < 0 ? 0 : q->value;
    c->values[0] = &c->value;
    c->info.values = c->values;
    c->info.n_values = 1;
    c->info.entity = c->entity;
    for (int p = 0; p < PARTS; p++) {
        Leat__QuotaPart *part = &c->parts[c->info.n_entity];

        if (names[p] == NULL)
            continue;
        leat__quota_part__init(part);
        part->type = (char *)(uintptr_t)types[p];
        part->name = (char *)(uintptr_t)names[p];
        c->entity[c->info.n_entity++] = part;
    }
}

static enum status take_changes(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__AlterQuotasResponse *m = (const void *)message;

    return admin_take_outcomes(a, m->outcomes, m->n_outcomes);
}

int leat_quotas_alter(leat_client *client, const leat_quota *quotas, size_t count,
                      bool validate_only, int timeout_ms, leat_error *error)
{
    Leat__AlterQuotasRequest m = LEAT__ALTER_QUOTAS_REQUEST__INIT;
    struct change *changes;
    struct admin a;
    int code = admin_begin(&a, client, error);

    for (size_t i = 0; i < count && !code; i++)
        if (quotas[i].key == NULL)
            code = error_set(error, LEAT_E_INVALID_ARGUMENT, "a key is missing",
                             "alter quotas");
    if (!code) {
        changes = admin_alloc(&a, count, sizeof *changes);
        m.changes = admin_alloc(&a, count, sizeof(Leat__QuotaInfo *));
        for (size_t i = 0; i < count && !a.out_of_memory; i++) {
            fill(&changes[i], &quotas[i]);
            m.changes[m.n_changes++] = &changes[i].info;
        }
        m.validate_only = validate_only;
        a.call.target = CALL_CONTROLLER;
        a.call.repeat = true;
        a.older = OLDER;
        code = admin_ask(&a, RPC_ALTER_QUOTAS, &m.base, take_changes, timeout_ms, error,
                         "alter quotas");
    }
    return admin_end(&a, code);
}
