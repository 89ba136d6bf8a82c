/* SPDX-License-Identifier: Apache-2.0
 *
 * Which replicas the controller replaces by itself. Pure.
 *
 * - Every replica on a draining broker. During a move only those that are not in sync,
 *   because the move may be waiting for them; the others follow when it has ended.
 * - A new replica whose broker is fenced before it is in sync, if the move is the
 *   controller's own: one of a drain, or of the groups' topic.
 *
 * An operator's move to a fenced broker waits, since a restart looks the same as a loss.
 * Draining that broker ends the wait. */
#pragma once

#include "broker/core/metadata/elect.h"

/* Writes the target of the partition's next move, or a better one for the move under way,
 * and returns its length; 0 if there is nothing to do or no broker to move to. The target
 * fits (draft_move_fits), and keeps each new replica that is in sync. `more` is as in
 * placement_choose. */
size_t drain_target(const struct image *image, const struct tally *more,
                    const struct topic *topic, const struct image_partition *p,
                    int32_t target[static PARTITION_REPLICAS_MAX]);

/* Whether the partition is being moved off a draining broker and can copy records now.
 * Only such moves count against a drain's limit, so stalled ones do not hold it up. */
bool drain_is_copying(const struct image *image, const struct image_partition *p);
