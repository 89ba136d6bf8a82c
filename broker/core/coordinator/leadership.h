/* SPDX-License-Identifier: Apache-2.0
 *
 * A replica follows the role of its partition on this node. */
#pragma once

#include "broker/core/coordinator/replica.h"

struct node;

/* The partition's role or leader epoch may have changed. */
void leadership_follow(struct node *n, struct coordinator_replica *r);
/* Waiting requests hear NOT_COORDINATOR. After the next leadership_follow it serves again
 * once all that it has appended is applied, as after an election. */
void leadership_suspend(struct node *n, struct coordinator_replica *r);
/* At the end of each turn. */
void leadership_turn(struct node *n, struct coordinator_replica *r);
/* Tells the partition of what the replica has appended. */
void leadership_appended(struct node *n, const struct coordinator_replica *r);
