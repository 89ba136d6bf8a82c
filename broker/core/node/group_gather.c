/* SPDX-License-Identifier: Apache-2.0
 *
 * GROUP_LIST and GROUP_DESCRIBE over all partitions of __groups. The request itself is
 * sent to one partition after the other, each time with another header, so that one
 * memory limit holds for the whole answer.
 *
 * A native request fails as a whole if one partition does, as libleat then retries it. A
 * direct one lists what this broker coordinates, and has an error for each group that it
 * cannot describe. */
#include "broker/core/node/group_route.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"

#include <string.h>

struct group_gather {
    struct request_part part;
    const ProtobufCMessage *header; /* the request's own */
    int32_t partition;              /* that is being asked */

    /* GROUP_LIST */
    Leat__GroupListRequest list;
    const Leat__GroupListResponse *lists[INTERNAL_PARTITIONS];

    /* GROUP_DESCRIBE */
    Leat__GroupDescribeRequest describe;
    Leat__GroupDescribeResponse described;
    size_t *rows; /* for each name in `describe`, its place in the request */
};

/* Makes the header for the current partition; false if there is nothing to ask it. */
static bool gather_prepare(struct request *r, struct group_gather *g)
{
    const Leat__GroupDescribeRequest *q = (const void *)g->header;
    const struct image_broker *leader;

    if (r->row->api == RPC_GROUP_LIST) {
        leader = internal_leader(&internal_groups, r->node->image, g->partition);
        r->header = &g->list.base;
        return !r->is_direct || leader == NULL || leader->node_id == r->node->o.node_id;
    }
    g->describe.n_groups = 0;
    for (size_t i = 0; i < q->n_groups; i++)
        if (internal_partition_after_split(q->groups[i]) == g->partition) {
            g->rows[g->describe.n_groups] = i;
            g->describe.groups[g->describe.n_groups++] = q->groups[i];
        }
    r->header = &g->describe.base;
    return g->describe.n_groups > 0;
}

static void gather_answer_list(struct request *r, const struct group_gather *g)
{
    Leat__GroupListResponse *a;
    size_t count = 0;

    for (size_t i = 0; i < INTERNAL_PARTITIONS; i++)
        count += g->lists[i] != NULL ? g->lists[i]->n_groups : 0;
    arena_lift(&r->arena);
    a = ANSWER_NEW(Leat__GroupListResponse, leat__group_list_response, r);
    if (a != NULL)
        a->groups = (Leat__GroupSummary **)request_alloc(r, (count + 1) * sizeof(void *));
    if (a == NULL || a->groups == NULL) {
        request_refuse_memory(r);
        return;
    }
    for (size_t i = 0; i < INTERNAL_PARTITIONS; i++)
        for (size_t k = 0; g->lists[i] != NULL && k < g->lists[i]->n_groups; k++)
            a->groups[a->n_groups++] = g->lists[i]->groups[k];
    request_answer(r, &a->base);
}

static void gather_next(struct request *r, struct group_gather *g)
{
    for (; g->partition < INTERNAL_PARTITIONS; g->partition++)
        if (gather_prepare(r, g)) {
            r->part = &g->part;
            handle_group(r->node, r);
            return;
        }
    r->header = g->header;
    if (r->row->api == RPC_GROUP_LIST)
        gather_answer_list(r, g);
    else
        request_answer(r, &g->described.base);
}

/* False: the request fails as a whole, with its status. */
static bool gather_take_descriptions(struct request *r, struct group_gather *g)
{
    const Leat__GroupDescribeResponse *a = (const void *)r->answer;

    if (!r->status && a->n_groups != g->describe.n_groups)
        r->status = STATUS_UNKNOWN;
    if (r->status && (!r->is_direct || !status_is_retriable(r->status)))
        return false;
    for (size_t i = 0; i < g->describe.n_groups; i++) {
        Leat__GroupInfo *info =
            r->status ? ANSWER_NEW(Leat__GroupInfo, leat__group_info, r) : a->groups[i];

        if (info == NULL)
            return false;
        if (r->status) {
            info->name = g->describe.groups[i];
            info->error = r->status;
        }
        g->described.groups[g->rows[i]] = info;
    }
    return true;
}

static void gather_on_part(struct request *r, struct request_part *part)
{
    struct group_gather *g = container_of(part, struct group_gather, part);
    const bool is_list = r->row->api == RPC_GROUP_LIST;

    if (is_list ? r->status != STATUS_OK : !gather_take_descriptions(r, g)) {
        r->header = g->header;
        request_finish(r);
        return;
    }
    if (is_list)
        g->lists[g->partition] = (const void *)r->answer;
    r->message = NULL;
    g->partition++;
    gather_next(r, g);
}

static bool gather_begin_describe(struct request *r, struct group_gather *g)
{
    const size_t count = REQUEST_AS(Leat__GroupDescribeRequest, r)->n_groups;

    leat__group_describe_request__init(&g->describe);
    leat__group_describe_response__init(&g->described);
    g->describe.omits_subscriptions =
        REQUEST_AS(Leat__GroupDescribeRequest, r)->omits_subscriptions;
    g->describe.groups = (char **)request_alloc(r, count * sizeof(char *));
    g->described.groups = (Leat__GroupInfo **)request_alloc(r, count * sizeof(void *));
    g->described.n_groups = count;
    g->rows = request_alloc(r, count * sizeof *g->rows);
    return g->describe.groups != NULL && g->described.groups != NULL && g->rows != NULL;
}

void group_gather(struct node *n, struct request *r)
{
    struct group_gather *g = request_alloc(r, sizeof *g);

    CHECK(r->node == n && r->part == NULL);
    if (g == NULL ||
        (r->row->api == RPC_GROUP_DESCRIBE && !gather_begin_describe(r, g))) {
        request_refuse_memory(r);
        return;
    }
    g->part.done = gather_on_part;
    g->header = r->header;
    leat__group_list_request__init(&g->list);
    g->list.partitions = &g->partition;
    g->list.n_partitions = 1;
    gather_next(r, g);
}
