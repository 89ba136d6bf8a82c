/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves groups from partition 0 to the others when __groups is split (state/split.h).
 *
 * The leader of partition 0 stops serving as soon as its metadata shows the split, and
 * serves again when Frozen is applied. The leader of each other partition copies its
 * export page by page; a change of either leader restarts the copy. It serves once
 * Imported is applied, and its first usage report (operation/usage.h) releases the
 * export.
 *
 * After a recovery from metadata older than the split, a frozen partition 0 waits for the
 * next split. If it served, its exports would later replace newer commits.
 *
 * An importing leader knows every topic that the export names: partition 0 accepts
 * nothing for these groups once it knows of the split, and the importer knows of it. */
#pragma once

#include "broker/core/group/operation/operation.h"

/* False: the partition must not serve before it has frozen or imported. */
bool migration_is_complete(const struct coordinator *c);
/* Takes the next step, if one is due. It leads, and all of its log is applied. */
void migration_advance(struct coordinator *c);
/* The leadership has ended. */
void migration_end(struct coordinator *c);

/* GROUP_EXPORT, at partition 0. */
void request_group_export(struct coordinator *c, struct request *r);
/* At partition 0, which serves: that partition has committed Imported. */
void migration_release(struct coordinator *c, int32_t partition);
