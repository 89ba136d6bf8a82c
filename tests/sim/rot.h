/* SPDX-License-Identifier: Apache-2.0
 *
 * Bits that turn on a disk whose broker is down: in its journals, its checkpoints or the
 * files of its logs, where what is there was synced and can be known to have been. In a
 * journal that is every group of which a later one tells that it was durable; the newest
 * ones have no such witness, and damage to them cannot be told from a write that the
 * power cut tore.
 *
 * What the broker owes to such a disk: it finds everything, or it refuses the damaged
 * journal or machine and says so. Records that a segment has lost it gets from the other
 * replicas, as in the end each log must be read whole (oracle_is_settled). Nothing may
 * come back shorter than it was. */
#pragma once

#include "storage/store/store.h"
#include "tests/sim/broker.h"

/* `what` chooses the place. False if nothing there could rot. */
bool rot_disk(struct sim_broker *b, int64_t what);
/* The same in a segment only. Its broker may be running. */
bool rot_segment(struct sim_broker *b, int64_t what);
/* Turns a bit of the batch that begins at `offset`, if a segment file has it. */
bool rot_batch(struct sim_broker *b, const struct log_id *id, int64_t offset);

/* Reports each partition of which the last power cut ruined a sector in its newest
 * segment. Recovery cannot tell that from a torn write, and may cut the segment there. */
void rot_each_ruined_tail(struct sim_broker *b,
                          void (*lost)(void *ctx, const struct log_id *id), void *ctx);

/* Damage the very newest group of a shard's journal, for which there is no witness: it
 * will look torn, and be cut. `lost` hears of each log that had records in it. False if
 * there was something in it that only a majority can make good: the metadata, or a cut.
 */
bool rot_newest(struct sim_broker *b, unsigned shard,
                void (*lost)(void *ctx, const struct log_id *id), void *ctx);
