/* SPDX-License-Identifier: Apache-2.0
 *
 * One handler per request, each in a file of its own; dispatch.c knows them all. A
 * handler answers or refuses its request exactly once, inside the call or later. */
#pragma once

#include "broker/core/shard/node_state.h"
#include "broker/core/shard/request.h"

#define HANDLER(stem) void handle_##stem(struct node *n, struct request *r)

HANDLER(hello);
HANDLER(metadata);
HANDLER(create_topic);
HANDLER(delete_topic);
HANDLER(alter_topic);
HANDLER(trim);
HANDLER(describe_logs);
HANDLER(describe_diagnostics);
HANDLER(log_stats);
HANDLER(describe_config);
HANDLER(alter_config);
HANDLER(alter_cluster_config);
HANDLER(alter_group_config);
HANDLER(init_producer);
HANDLER(describe_producers);
HANDLER(find_coordinator);
HANDLER(fetch_snapshot);
HANDLER(describe_users);
HANDLER(export_users);
HANDLER(alter_users);
HANDLER(describe_acls);
HANDLER(alter_acls);
HANDLER(check_acl);
HANDLER(describe_quotas);
HANDLER(alter_quotas);

/* Whether a request for a change of settings gives this one a value (alter_config.c). */
bool api_sets(Leat__ConfigEntry *const *set, size_t count, const char *key);
