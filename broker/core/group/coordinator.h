/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinator looks after consumer groups: who is a member, which partitions each
 * member works on, and which offsets are committed. All of that is a state machine over
 * the group log (leat.group.Record): a request is checked against the state, becomes
 * records, and is answered when these are committed and applied; so what a client was
 * told survives a crash and the loss of the broker. Sessions are soft state: after a
 * restart or a change of leader every member has its full session time again.
 *
 * The group log is a partition of the internal topic `__groups`, replicated like any
 * other, and there is a coordinator for each (coordinator/replica.h). It runs on the
 * shard that owns the partition. Deciding is done by pure functions (group.h, assign.h);
 * this is the part that writes the log and answers requests. */
#pragma once

#include "broker/core/coordinator/replica.h"
#include "broker/core/shard/request.h"
#include "broker/core/group/operation/coordinator_options.h"
#include "proto/record/marker.h"

struct coordinator;
struct epochs;
struct groups;
struct topic;

STATUS_MUST_CHECK enum status coordinator_open(struct coordinator **out,
                                               const struct coordinator_options *o,
                                               struct instant now, char why[static 256]);
void coordinator_close(struct coordinator *c);

enum {
    COORDINATOR_NONE = -1,    /* it names a partition that this image does not have */
    COORDINATOR_SEVERAL = -2, /* it lists or describes groups of several partitions */
};

/* The partition that a request of handle_group (api.def) is for, or one of the above. */
int32_t coordinator_partition_for(const struct image *image, const struct request *r);
/* Such a request, for this coordinator's partition. NOT_COORDINATOR while this broker
 * does not lead, COORDINATOR_LOADING while it is not ready. */
void coordinator_request(struct coordinator *c, struct request *r, struct instant now);

/* Whether such a request needs the feature level of transactions. */
bool coordinator_is_transactional(const struct request *r);
/* While it serves: appends the record that commits or drops the pending offsets of the
 * transaction whose batches have the marker's epoch. */
void coordinator_append_marker(struct coordinator *c, struct marker marker,
                               struct instant now);

const struct groups *coordinator_groups(const struct coordinator *c);
struct coordinator_replica *coordinator_replica(struct coordinator *c);
/* The machine over the group log; whoever keeps the partition tells it what is committed.
 */
struct machine *coordinator_machine(const struct coordinator *c);
/* The newest leader epochs of the log that the snapshot covers; none below feature level
 * 3. The address is valid until coordinator_close. */
const struct epochs *coordinator_snapshot_epochs(const struct coordinator *c);

/* This broker leads the group log under `leader_epoch` from now on; and: everything that
 * the log held then is committed. That is repeated at each turn while a migration keeps
 * it from serving. */
void coordinator_lead(struct coordinator *c, int32_t leader_epoch, struct instant now);
void coordinator_ready(struct coordinator *c, struct instant now);
/* It does not lead any more: what waits is answered NOT_COORDINATOR. No harm if it did
 * not. */
void coordinator_resign(struct coordinator *c, struct instant now);
/* The epoch under which it leads, -1 if it does not; and whether it is ready. */
int32_t coordinator_epoch(const struct coordinator *c);
bool coordinator_is_ready(const struct coordinator *c);
/* It serves groups that the metadata now places elsewhere: suspend it at once. */
bool coordinator_must_migrate(const struct coordinator *c);
/* Records are about to be committed: the time is now. */
void coordinator_clock(struct coordinator *c, struct instant now);

/* Topics came, went or grew: groups that subscribe to them get a new target; offsets of
 * removed topics go. */
void coordinator_topic_changed(struct coordinator *c, const struct topic *topic,
                               bool removed, struct instant now);

/* A topic came or went, or a snapshot has replaced the image: patterns are matched again.
 */
void coordinator_topic_names_changed(struct coordinator *c, bool is_new_image);

/* Sessions and rebalance deadlines, expiry of idle groups' offsets, snapshots. */
void coordinator_tick(struct coordinator *c, struct instant now);
int64_t coordinator_deadline(const struct coordinator *c);
/* At the end of each turn, and once a second. */
void coordinator_turn(struct coordinator *c, struct instant now);
void coordinator_housekeep(struct coordinator *c);

/* Answer everything that waits with SHUTTING_DOWN. */
void coordinator_stop(struct coordinator *c);

struct coordinator_stats {
    uint64_t groups, members, offsets, rebalances;
};

void coordinator_stats(const struct coordinator *c, struct coordinator_stats *out);
