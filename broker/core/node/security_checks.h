/* SPDX-License-Identifier: Apache-2.0
 *
 * Shard 0 finds settings that protect less than they seem to, or that lock operators out,
 * and lists them as problems. */
#pragma once

#include <stdbool.h>

struct node;

/* Every second. */
void security_checks_tick(struct node *n);

/* After the quorum was opened: whether the part of the metadata log that is not applied
 * yet may enforce ACLs on all brokers. */
bool security_checks_log_may_enforce(const struct node *n);
