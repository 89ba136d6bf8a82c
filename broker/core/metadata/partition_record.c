/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/partition_record.h"

#include "proto/base/check.h"

static void partition_record_add_directories(struct partition_record *r,
                                             const struct image_partition *p)
{
    CHECK(p->former_directory_count <= PARTITION_REPLICAS_MAX);
    for (size_t i = 0; i < p->former_directory_count; i++) {
        struct former_directory *former = &p->former_directories[i];
        Leat__Metadata__FormerDirectory *out = &r->directories[i];

        leat__metadata__former_directory__init(out);
        out->node_id = former->node_id;
        out->directory_id = (ProtobufCBinaryData){UUID_BYTES, former->directory.id};
        out->served_epoch = former->served_epoch;
        r->directory_pointers[i] = out;
    }
    r->partition.former_directories = r->directory_pointers;
    r->partition.n_former_directories = p->former_directory_count;
}

void partition_record_init(struct partition_record *r, const struct uuid *topic,
                           int32_t number, const struct image_partition *p)
{
    Leat__Metadata__Partition *out = &r->partition;

    leat__metadata__partition__init(out);
    out->topic_id = (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)(uintptr_t)topic->id};
    out->partition = number;
    out->replicas = p->replicas;
    out->n_replicas = p->replica_count;
    out->in_sync = p->in_sync;
    out->n_in_sync = p->in_sync_count;
    out->leader = p->leader;
    out->leader_epoch = p->leader_epoch;
    out->partition_epoch = p->partition_epoch;
    out->eligible = p->eligible;
    out->n_eligible = p->eligible_count;
    out->adding = p->adding;
    out->n_adding = p->adding_count;
    out->removing = p->removing;
    out->n_removing = p->removing_count;
    out->move_rate = p->move_rate;
    out->recovering = p->recovering;
    out->last_leader = p->last_leader;
    out->conflict_holder = p->conflict_holder;
    out->unclean_end = p->unclean_end;
    partition_record_add_directories(r, p);
    leat__metadata__record__init(&r->record);
    r->record.kind_case = LEAT__METADATA__RECORD__KIND_PARTITION;
    r->record.partition = out;
}

bool partition_record_read_directories(
    const Leat__Metadata__Partition *r,
    struct former_directory out[static PARTITION_REPLICAS_MAX])
{
    int32_t ids[PARTITION_REPLICAS_MAX];

    if (r->n_former_directories > (r->leader < 0 ? PARTITION_REPLICAS_MAX : 0))
        return false;
    for (size_t i = 0; i < r->n_former_directories; i++) {
        const Leat__Metadata__FormerDirectory *in = r->former_directories[i];

        out[i].node_id = ids[i] = in->node_id;
        out[i].served_epoch = in->served_epoch;
        if (!image_has(r->replicas, r->n_replicas, ids[i]) || image_has(ids, i, ids[i]) ||
            image_has(r->in_sync, r->n_in_sync, ids[i]) ||
            image_has(r->eligible, r->n_eligible, ids[i]) ||
            !uuid_from((struct bytes){in->directory_id.data, in->directory_id.len},
                       &out[i].directory))
            return false;
    }
    return true;
}
