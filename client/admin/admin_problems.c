/* SPDX-License-Identifier: Apache-2.0
 *
 * The list of problems: the whole cluster's from the controller, or one broker's own. */
#include "client/admin/admin.h"

#include "proto/base/check.h"
#include "proto/rpc/optional_id.h"

#include <string.h>

/* Releases up to 0.8.0 send no severity. */
static const char *problem_severity(const Leat__Problem *p)
{
    static const char *const degrading[] = {"log_damaged", "records_missing",
                                            "log_offline", "disk_full", "shard_stalled"};

    if (p->severity[0] != '\0')
        return p->severity;
    for (size_t i = 0; i < sizeof degrading / sizeof degrading[0]; i++)
        if (strcmp(p->kind, degrading[i]) == 0)
            return "degraded";
    return "warning";
}

STATIC_CHECK((int)LEAT_BROKER_ZERO == (int)OPTIONAL_ID_ZERO);

static size_t problems_count(const Leat__Problems *problems)
{
    return problems != NULL ? problems->n_list : 0;
}

/* Adds what is not listed to `*unlisted`. False without memory. */
static bool problems_take_list(struct leat_reply *r, const Leat__Problems *problems,
                               int32_t reporter, bool of_cluster, uint64_t *unlisted)
{
    for (size_t i = 0; i < problems_count(problems); i++) {
        const Leat__Problem *p = problems->list[i];
        const int32_t named = optional_id_decode(p->node_id);
        leat_problem_row *row = reply_row(r);

        *row = (leat_problem_row){.node_id = named >= 0 ? named : reporter,
                                  .kind = reply_text(r, p->kind),
                                  .place = reply_text(r, p->place),
                                  .since_ms = p->since_ms,
                                  .text = reply_text(r, p->text),
                                  .advice = reply_text(r, p->advice),
                                  .severity = reply_text(r, problem_severity(p)),
                                  .of_cluster = of_cluster};
        if (!row->kind || !row->place || !row->text || !row->advice || !row->severity)
            return false;
    }
    *unlisted += problems != NULL ? problems->unlisted : 0;
    return true;
}

static enum status problems_take(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__DescribeClusterResponse *m = (const void *)message;
    uint64_t *unlisted = a->fill[0], more = 0;
    int32_t *node_id = a->fill[1];
    size_t count =
        problems_count(m->cluster_problems) + problems_count(m->local_problems);
    bool has_memory;

    for (size_t i = 0; i < m->n_brokers; i++)
        count += problems_count(m->brokers[i]->problems);
    has_memory =
        reply_reserve(a->reply, count) &&
        problems_take_list(a->reply, m->cluster_problems, m->node_id, true, &more) &&
        problems_take_list(a->reply, m->local_problems, m->node_id, false, &more);
    for (size_t i = 0; has_memory && i < m->n_brokers; i++)
        has_memory = problems_take_list(a->reply, m->brokers[i]->problems,
                                        m->brokers[i]->node_id, false, &more);
    if (!has_memory)
        return STATUS_NO_MEMORY;
    if (unlisted != NULL)
        *unlisted = more;
    if (node_id != NULL)
        *node_id = m->local_problems != NULL ? optional_id_encode(m->node_id) : 0;
    return STATUS_OK;
}

static int problems_ask(leat_client *client, const Leat__DescribeClusterRequest *m,
                        leat_reply **reply, uint64_t *unlisted, int32_t *node_id,
                        int timeout_ms, leat_error *error)
{
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_PROBLEMS)) == NULL;
        a.fill[0] = unlisted;
        a.fill[1] = node_id;
        a.call.repeat = true;
        a.call.once = m->local;
        code = admin_ask(&a, RPC_DESCRIBE_CLUSTER, &m->base, problems_take, timeout_ms,
                         error, "describe problems");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

int leat_problems_describe(leat_client *client, leat_reply **reply, uint64_t *unlisted,
                           int timeout_ms, leat_error *error)
{
    const Leat__DescribeClusterRequest m = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    return problems_ask(client, &m, reply, unlisted, NULL, timeout_ms, error);
}

int leat_problems_describe_local(leat_client *client, leat_reply **reply,
                                 uint64_t *unlisted, int32_t *node_id, int timeout_ms,
                                 leat_error *error)
{
    Leat__DescribeClusterRequest m = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    m.local = true;
    return problems_ask(client, &m, reply, unlisted, node_id, timeout_ms, error);
}

int leat_unreachable_report(leat_client *client, const int32_t *node_ids, size_t count,
                            int timeout_ms, leat_error *error)
{
    Leat__DescribeClusterRequest m = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code && count > 0 && node_ids == NULL)
        code =
            error_set(error, LEAT_E_INVALID_ARGUMENT, NULL, "report unreachable brokers");
    if (!code) {
        m.has_probed = true;
        m.unreachable = (int32_t *)(uintptr_t)node_ids;
        m.n_unreachable = count;
        a.call.repeat = true;
        code = admin_ask(&a, RPC_DESCRIBE_CLUSTER, &m.base, NULL, timeout_ms, error,
                         "report unreachable brokers");
    }
    return admin_end(&a, code);
}
