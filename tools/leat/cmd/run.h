/* SPDX-License-Identifier: Apache-2.0
 *
 * This folder's commands, for the command table. They return an enum exit_code and print
 * their own errors. */
#pragma once

#include "leat/leat.h"

struct invocation;
struct output;

/* broker.c: the table of brokers, or of one of them; `only` is -1 for all. */
void brokers_print(const struct output *o, const leat_reply *reply, int32_t only);

/* cluster.c: the table of the metadata quorum. */
void quorum_print(const struct output *o, const leat_reply *reply);

/* group.c: all groups. */
int groups_ask(struct invocation *i, leat_reply **reply);
/* group.c: "orders:0,1,2 returns:0". */
struct table;
void partitions_fill_cell(struct table *t, const leat_partition *list_of, size_t count);

/* strangers.c: a line if the broker that answers serves other machines without a login.
 */
void strangers_tell(struct invocation *i);
/* cluster_upgrade.c: the feature level, and whether it can be raised. */
void levels_print(struct invocation *i);

int run_produce(struct invocation *i);
int run_consume(struct invocation *i);
int run_topic_list(struct invocation *i);
int run_topic_describe(struct invocation *i);
int run_topic_create(struct invocation *i);
int run_topic_set(struct invocation *i);
int run_topic_unset(struct invocation *i);
int run_topic_grow(struct invocation *i);
int run_topic_replicate(struct invocation *i);
int run_topic_delete(struct invocation *i);
int run_topic_trim(struct invocation *i);
int run_topic_options(struct invocation *i);
int run_group_list(struct invocation *i);
int run_group_describe(struct invocation *i);
int run_group_lag(struct invocation *i);
int run_group_reset(struct invocation *i);
int run_group_delete(struct invocation *i);

int run_transaction_list(struct invocation *i);
int run_transaction_describe(struct invocation *i);
int run_transaction_abort(struct invocation *i);

int run_mqtt_list(struct invocation *i);
int run_mqtt_describe(struct invocation *i);
int run_mqtt_delete(struct invocation *i);
int run_user_list(struct invocation *i);
int run_user_add(struct invocation *i);
int run_user_password(struct invocation *i);
int run_user_remove(struct invocation *i);
int run_acl_list(struct invocation *i);
int run_acl_add(struct invocation *i);
int run_acl_remove(struct invocation *i);
int run_acl_check(struct invocation *i);
int run_quota_list(struct invocation *i);
int run_quota_set(struct invocation *i);
int run_quota_unset(struct invocation *i);
int run_cluster_status(struct invocation *i);
int run_cluster_problems(struct invocation *i);
int run_cluster_check(struct invocation *i);
int run_cluster_report(struct invocation *i);
int run_cluster_wait(struct invocation *i);
int run_cluster_quorum(struct invocation *i);
int run_cluster_recover(struct invocation *i);
int run_cluster_upgrade(struct invocation *i);
int run_cluster_balance(struct invocation *i);
int run_broker_add(struct invocation *i);
int run_broker_list(struct invocation *i);
int run_broker_describe(struct invocation *i);
int run_broker_drain(struct invocation *i);
int run_broker_undrain(struct invocation *i);
int run_broker_remove(struct invocation *i);
int run_partition_list(struct invocation *i);
int run_partition_move(struct invocation *i);
int run_partition_moves(struct invocation *i);
int run_partition_cancel(struct invocation *i);
int run_partition_elect(struct invocation *i);
int run_config_list(struct invocation *i);
int run_config_get(struct invocation *i);
int run_config_set(struct invocation *i);
int run_config_unset(struct invocation *i);
int run_top(struct invocation *i);
int run_dev(struct invocation *i);
int run_log_dump(struct invocation *i);
int run_log_salvage(struct invocation *i);
int run_log_verify(struct invocation *i);
int run_explain_topic(struct invocation *i);
int run_explain_group(struct invocation *i);
