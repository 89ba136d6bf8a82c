/* SPDX-License-Identifier: Apache-2.0
 *
 * Which partition a request is for, and which handler takes it there. */
#include "broker/core/group/classic/requests.h"
#include "broker/core/group/consumer/requests.h"
#include "broker/core/group/coordinator_inner.h"
#include "broker/core/group/migration.h"
#include "broker/core/group/offsets/requests.h"
#include "proto/base/check.h"
#include "broker/core/group/offsets/transactional.h"

#include <string.h>

static int32_t dispatch_list_partition(const Leat__GroupListRequest *q, int32_t count)
{
    if (q->n_partitions == 0)
        return count > 1 ? COORDINATOR_SEVERAL : 0;
    return q->n_partitions == 1 && count > 1 && q->partitions[0] >= 0 &&
                   q->partitions[0] < count
               ? q->partitions[0]
               : COORDINATOR_NONE;
}

static int32_t dispatch_describe_partition(const Leat__GroupDescribeRequest *q,
                                           int32_t count)
{
    int32_t first;

    if (count == 1 || q->n_groups == 0)
        return 0;
    first = internal_partition_after_split(q->groups[0]);
    for (size_t i = 1; i < q->n_groups; i++)
        if (internal_partition_after_split(q->groups[i]) != first)
            return COORDINATOR_SEVERAL;
    return first;
}

static int32_t dispatch_stats_partition(const Leat__GroupStatsRequest *q, int32_t count)
{
    return q->is_split == (count > 1) && q->partition >= 0 && q->partition < count
               ? q->partition
               : COORDINATOR_NONE;
}

static int32_t dispatch_partition(const struct request *r, int32_t count)
{
    const void *q = r->header;
    int32_t partition;

    if (transaction_partition_for(r, &partition) || mqtt_partition_for(r, &partition))
        return count > 1 && partition >= 0 ? partition : COORDINATOR_NONE;

    switch ((int)r->row->api) {
    case RPC_GROUP_LIST: return dispatch_list_partition(q, count);
    case RPC_GROUP_DESCRIBE: return dispatch_describe_partition(q, count);
    case RPC_GROUP_STATS: return dispatch_stats_partition(q, count);
    case RPC_GROUP_EXPORT:
    case RPC_GROUP_USAGE: return 0;
    default:
        return count > 1 ? internal_partition_after_split(rpc_subject_name(r->header))
                         : 0;
    }
}

int32_t coordinator_partition_for(const struct image *image, const struct request *r)
{
    return dispatch_partition(r, internal_partition_count(&internal_groups, image));
}

static void dispatch_usage(struct coordinator *c, struct request *r)
{
    const int32_t partition = REQUEST_AS(Leat__GroupUsageRequest, r)->partition;

    if (partition <= 0 || partition >= INTERNAL_PARTITIONS) {
        request_refuse(r, STATUS_INVALID_REQUEST, "there is no such partition");
    } else if (!c->groups.split.is_frozen) {
        request_refuse(r, STATUS_COORDINATOR_LOADING, NULL);
    } else {
        migration_release(c, partition);
        request_group_usage(c, r);
    }
}

/* The log knows of the split even if the metadata, after a recovery, does not. */
static enum status dispatch_refusal(const struct coordinator *c, const struct request *r)
{
    const enum status st = replica_status(&c->replica);

    if (st == STATUS_COORDINATOR_LOADING && r->row->api == RPC_GROUP_EXPORT)
        return STATUS_OK;
    if (!st && c->groups.split.is_frozen &&
        dispatch_partition(r, INTERNAL_PARTITIONS) != 0)
        return STATUS_NOT_COORDINATOR;
    return st;
}

bool coordinator_is_transactional(const struct request *r)
{
    return r->row->api == RPC_OFFSET_COMMIT
               ? REQUEST_AS(Leat__OffsetCommitRequest, r)->transaction != NULL
               : transaction_partition_for(r, &(int32_t){0});
}

void coordinator_request(struct coordinator *c, struct request *r, struct instant now)
{
    const enum rpc_api api = (enum rpc_api)r->row->api;
    const enum status refusal = dispatch_refusal(c, r);

    coordinator_wake(c, now);
    if (refusal) {
        request_refuse(r, refusal, NULL);
        return;
    }
    if (mqtt_partition_for(r, &(int32_t){0})) {
        mqtt_coordinator_request(&c->mqtt, r);
        return;
    }
    if (coordinator_is_transactional(r) && r->work == NULL) {
        if (api == RPC_OFFSET_COMMIT)
            transactional_commit_register(c, r, coordinator_request);
        else
            transaction_request(&c->transactions, r);
        return;
    }
    if (api == RPC_GROUP_JOIN || api == RPC_CLASSIC_JOIN || api == RPC_OFFSET_COMMIT ||
        api == RPC_GROUP_RESET)
        usage_refresh_for(c, rpc_subject_name(r->header));
    switch ((int)api) {
    case RPC_GROUP_JOIN: request_join(c, r); return;
    case RPC_GROUP_HEARTBEAT: request_heartbeat(c, r); return;
    case RPC_GROUP_LEAVE: request_leave(c, r); return;
    case RPC_OFFSET_COMMIT: request_commit(c, r); return;
    case RPC_OFFSET_FETCH: request_offsets(c, r); return;
    case RPC_GROUP_LIST: request_group_list(c, r); return;
    case RPC_GROUP_DESCRIBE: request_group_describe(c, r); return;
    case RPC_GROUP_STATS: request_group_stats(c, r); return;
    case RPC_GROUP_DELETE: request_group_delete(c, r); return;
    case RPC_GROUP_RESET: request_reset(c, r); return;
    case RPC_OFFSET_DELETE: request_offset_delete(c, r); return;
    case RPC_CLASSIC_JOIN: request_classic_join(c, r); return;
    case RPC_CLASSIC_SYNC: request_classic_sync(c, r); return;
    case RPC_CLASSIC_HEARTBEAT: request_classic_heartbeat(c, r); return;
    case RPC_CLASSIC_LEAVE: request_classic_leave(c, r); return;
    case RPC_GROUP_EXPORT: request_group_export(c, r); return;
    case RPC_GROUP_USAGE: dispatch_usage(c, r); return;
    }
    request_refuse(r, STATUS_UNKNOWN_API, NULL);
}
