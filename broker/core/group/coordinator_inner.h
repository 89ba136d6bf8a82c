/* SPDX-License-Identifier: Apache-2.0
 *
 * What the coordinator's own files share. */
#pragma once

#include "broker/core/group/coordinator.h"
#include "broker/core/group/operation/operation.h"

/* The time is now, whatever comes (standstill.c). */
void coordinator_wake(struct coordinator *c, struct instant now);

void request_group_list(struct coordinator *c, struct request *r);
void request_group_describe(struct coordinator *c, struct request *r);
void request_group_stats(struct coordinator *c, struct request *r);
/* As in GroupSummary; a constant. The group has been settled. */
const char *coordinator_group_state(const struct coordinator *c, const struct group *g);

/* Reports groups whose members keep leaving (state/unrest.h); while it leads. */
void unrest_sweep(struct coordinator *c);
/* It leads no more: others report from now on. */
void unrest_end(struct coordinator *c);
