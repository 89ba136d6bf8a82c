/* SPDX-License-Identifier: Apache-2.0
 *
 * A partition of __groups whose log or snapshot is too damaged to open. The shard runs
 * without its coordinator, and the replica has no log, as in faults.c, which tells the
 * controller. The files are kept until another broker leads and this replica is neither
 * in sync nor eligible, or until the operator accepts the loss. Then they go to the
 * quarantine, and the coordinator opens empty. */
#pragma once

#include <stdint.h>

struct node;

/* At the start: the coordinator did not open, for the reason in `why`. */
void groups_damage_begin(struct node *n, int32_t partition, const char *why);
/* Waits for disk operations that are under way, and frees all of this shard's. */
void groups_damage_release(struct node *n);
