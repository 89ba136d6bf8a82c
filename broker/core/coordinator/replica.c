/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/coordinator/replica.h"

#include "broker/core/coordinator/queue.h"

#include <string.h>

enum status replica_open(struct coordinator_replica *r, struct store *store,
                         struct disk *disk, const struct machine_verbs *verbs,
                         char why[static 256])
{
    /* The releases skip a contradiction, each replica alike, so their logs may hold some.
     */
    struct machine_options options = {.id.partition = r->partition,
                                      .name = r->name,
                                      .verbs = verbs,
                                      .ctx = r->owner,
                                      .snapshot_bytes = r->snapshot_bytes,
                                      .skips_contradictions = true,
                                      .may_diverge = true};

    memcpy(options.id.topic, r->topic->id->id, sizeof options.id.topic);
    internal_machine_name(r->topic, r->partition, r->name);
    r->leader_epoch = -1;
    map_init(&r->lines);
    TAILQ_INIT(&r->operations);
    return machine_open(&r->machine, store, disk, &options, why);
}

void replica_close(struct coordinator_replica *r)
{
    machine_close(r->machine);
    operations_release(r);
}

enum status replica_status(const struct coordinator_replica *r)
{
    if (r->stopped)
        return STATUS_SHUTTING_DOWN;
    if (r->ready)
        return STATUS_OK;
    return r->leader_epoch < 0 ? STATUS_NOT_COORDINATOR : STATUS_COORDINATOR_LOADING;
}
