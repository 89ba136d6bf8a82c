/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/security/needs.h"

#include "proto/base/check.h"
#include "proto/kafka/messages.h"
#include "proto/rpc/codec.h"

enum { NEEDS_MAX = 4 }; /* of one request, its NEED_END included */

#define NEED(operation, resource)                  \
    {                                              \
        NEED_THIS, ACL_##operation, ACL_##resource \
    }
#define OR(operation, resource)                       \
    {                                                 \
        NEED_OR_NEXT, ACL_##operation, ACL_##resource \
    }
#define ANY_OR(operation, resource)                       \
    {                                                     \
        NEED_ANY_OR_NEXT, ACL_##operation, ACL_##resource \
    }
#define NOTHING                                           \
    {                                                     \
        NEED_NOTHING, ACL_ANY_OPERATION, ACL_ANY_RESOURCE \
    }
#define BROKERS                                      \
    {                                                \
        NEED_BROKER, ACL_CLUSTER_ACTION, ACL_CLUSTER \
    }

static const struct need of_kafka[][NEEDS_MAX] = {
#define KAFKA_NEEDS(request, ...) [KAFKA_##request] = {__VA_ARGS__},
#include "broker/core/security/needs.def"
#undef KAFKA_NEEDS
};

static const struct need of_leat[][NEEDS_MAX] = {
#define API(name, number, stem, senders, route, handler, metadata, quota, subject, \
            effect, audit, need, ...)                                              \
    [RPC_##name] = {need, __VA_ARGS__},
#include "proto/rpc/api.def"
#undef API
};

static const struct need *row(const struct need (*rows)[NEEDS_MAX], size_t count,
                              size_t at)
{
    return at < count && rows[at]->kind != NEED_END ? rows[at] : NULL;
}

const struct need *needs_of_kafka(int key)
{
    return key < 0 ? NULL
                   : row(of_kafka, sizeof of_kafka / sizeof *of_kafka, (size_t)key);
}

const struct need *needs_of_leat(unsigned api)
{
    return row(of_leat, sizeof of_leat / sizeof *of_leat, api);
}

static struct acl_answer ask(const struct need *need, const struct acl_table *table,
                             const struct acl_client *client, struct bytes name)
{
    const struct acl_answer no = {.reason = ACL_BY_DEFAULT};
    const struct acl_answer yes = {.is_allowed = true, .reason = ACL_BY_DEFAULT};

    switch (need->kind) {
    case NEED_THIS:
    case NEED_OR_NEXT:
        if (need->resource == ACL_CLUSTER)
            name = bytes_of(ACL_CLUSTER_NAME);
        return acl_check(table, client, need->operation, need->resource, name);
    case NEED_ANY_OR_NEXT:
        return acl_check_any(table, client, need->operation, need->resource);
    case NEED_NOTHING: return yes;
    case NEED_BROKER:
    case NEED_END: break;
    }
    return no;
}

static bool is_alternative(const struct need *need)
{
    return need->kind == NEED_OR_NEXT || need->kind == NEED_ANY_OR_NEXT;
}

struct needs_answer needs_ask(const struct need *needs, const struct acl_table *table,
                              const struct acl_client *client, enum acl_operation part,
                              enum acl_resource resource, struct bytes name)
{
    struct needs_answer out = {0};

    for (const struct need *need = needs, *last; need->kind != NEED_END;
         need = last + 1) {
        for (last = need; is_alternative(last);)
            last++;
        if (last->kind != NEED_NOTHING &&
            (last->resource != resource ||
             (part != ACL_ANY_OPERATION && part != last->operation)))
            continue;
        for (out.need = need;; out.need++) {
            out.answer = ask(out.need, table, client, name);
            if (out.answer.is_allowed || out.need == last)
                break;
        }
        if (!out.answer.is_allowed) {
            out.error = acl_refusal(resource);
            return out;
        }
    }
    CHECK(out.need != NULL);
    return out;
}

struct acl_answer needs_check(const struct acl_table *table,
                              const struct acl_client *client,
                              enum acl_operation operation, enum acl_resource resource,
                              struct bytes name)
{
    for (size_t api = 0; api < sizeof of_leat / sizeof *of_leat; api++)
        for (const struct need *need = of_leat[api]; need->kind != NEED_END; need++)
            if (need->kind == NEED_THIS && need->operation == operation &&
                need->resource == resource)
                return needs_ask(of_leat[api], table, client, operation, resource, name)
                    .answer;
    return acl_check(table, client, operation, resource, name);
}
