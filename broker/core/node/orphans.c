/* SPDX-License-Identifier: Apache-2.0
 *
 * A metadata snapshot skips the records that deleted a topic or moved a replica. If this
 * process never opened that log, nothing else would remove it. */
#include "broker/core/node/inner.h"

#include "proto/base/mark.h"
#include "storage/segment/paths.h"
#include "storage/store/deletion/quarantine.h"

#include <stdlib.h>
#include <string.h>

bool node_log_is_foreign(void *ctx, const struct log_id *id)
{
    const struct node *n = ctx;
    struct uuid topic_id;

    memcpy(topic_id.id, id->topic, sizeof topic_id.id);
    return !log_id_is_internal(id) &&
           node_shard_of(&topic_id, id->partition, n->o.shards) != n->o.shard;
}

/* DELETION_NONE: the log is needed, or it is another shard's. */
static enum deletion_reason orphan_reason(struct node *n, const struct log_id *id)
{
    const struct image_partition *p;
    const struct topic *topic;
    struct uuid topic_id;

    memcpy(topic_id.id, id->topic, sizeof topic_id.id);
    if (log_id_is_internal(id) || node_log_is_foreign(n, id))
        return DELETION_NONE;
    topic = image_topic_by_id(n->image, topic_id);
    if (topic == NULL || id->partition >= topic->partition_count)
        return DELETION_UNKNOWN_TOPIC;
    p = &topic->partitions[id->partition];
    return p->local != NULL || image_has(p->replicas, p->replica_count, n->o.node_id)
               ? DELETION_NONE
               : DELETION_REPLICA_MOVED;
}

void node_remove_orphans(struct node *n)
{
    struct log_id *ids;
    size_t count;

    if (!inner(n)->may_have_orphans || !node_is_known(n) || n->stopping)
        return;
    inner(n)->may_have_orphans = false;
    count = store_list_unopened(n->store, &ids);
    for (size_t i = 0; i < count; i++) {
        const enum deletion_reason reason = orphan_reason(n, &ids[i]);
        char path[PATH_BYTES];

        if (reason == DELETION_NONE)
            continue;
        MARK("a log that a snapshot has passed over is removed");
        path_log(path, &ids[i]);
        node_log(n, LOG_LEVEL_WARN, "records_deleted", "%s is quarantined: %s", path,
                 deletion_row(reason)->sentence);
        quarantine_unopened_log(n->store, ids[i], reason);
    }
    free(ids);
}
