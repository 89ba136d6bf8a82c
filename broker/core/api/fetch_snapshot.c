/* SPDX-License-Identifier: Apache-2.0
 *
 * A piece of a state machine's snapshot, for a replica that is too far behind for the
 * log. Any snapshot holds only what was committed, so whoever has one may give it. */
#include "broker/core/api/api.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/quorum/quorum.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

THRESHOLD(PIECE_MAX, 4 * 1024 * 1024, 64);

struct piece {
    struct machine_read read;
    struct request *request;
    Leat__FetchSnapshotResponse answer;
};

static void on_read(struct machine_read *read)
{
    struct piece *p = container_of(read, struct piece, read);
    struct request *r = p->request;

    if (read->status) {
        slice_release(&read->data);
        if (read->status == STATUS_NOT_FOUND)
            request_refuse(r, STATUS_OFFSET_OUT_OF_RANGE,
                           "there is no such snapshot here any more");
        else if (read->status == STATUS_NO_MEMORY)
            request_refuse_memory(r);
        else
            request_refuse(r, STATUS_STORAGE_FAILED, "the snapshot cannot be read: %s",
                           status_text(read->status));
        return;
    }
    p->answer.offset = read->offset;
    p->answer.epoch = read->epoch;
    p->answer.size = read->size;
    r->slices = &read->data;
    r->slice_count = read->data.len > 0;
    request_answer(r, &p->answer.base);
}

static void fetch_snapshot_of_groups(struct node *n, struct request *r)
{
    const Leat__FetchSnapshotRequest *q = REQUEST_AS(Leat__FetchSnapshotRequest, r);
    struct piece *p = request_alloc(r, sizeof *p);

    if (n->coordinators[q->partition] == NULL) {
        request_refuse(r, STATUS_STORAGE_FAILED, "this replica is damaged");
        return;
    }
    if (p == NULL) {
        request_refuse_memory(r);
        return;
    }
    leat__fetch_snapshot_response__init(&p->answer);
    p->request = r;
    p->read.offset = q->offset;
    p->read.position = q->position;
    p->read.max_bytes = q->max_bytes < PIECE_MAX ? q->max_bytes : PIECE_MAX;
    p->read.done = on_read;
    machine_read_snapshot(coordinator_machine(n->coordinators[q->partition]), &p->read);
}

static void fetch_snapshot_of_metadata(struct node *n, struct request *r)
{
    quorum_request(n->quorum, r, n->now);
}

void handle_fetch_snapshot(struct node *n, struct request *r)
{
    const Leat__FetchSnapshotRequest *q = REQUEST_AS(Leat__FetchSnapshotRequest, r);
    struct uuid id;
    const bool has_id = uuid_from((struct bytes){q->topic_id.data, q->topic_id.len}, &id);
    const bool is_groups = has_id && uuid_equal(id, groups_topic_id);

    if (!has_id || q->partition < 0 ||
        q->partition >= (is_groups ? INTERNAL_PARTITIONS : 1))
        request_refuse(r, STATUS_INVALID_REQUEST, "this partition has no snapshots");
    else if (is_groups)
        request_travel_to(n, node_shard_of(&id, q->partition, n->o.shards), r,
                          fetch_snapshot_of_groups);
    else
        request_travel(n, r, fetch_snapshot_of_metadata);
}
