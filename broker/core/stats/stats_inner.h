/* SPDX-License-Identifier: Apache-2.0
 *
 * The stages of a collection. Each ends by calling stats_advance. Listing groups and
 * asking about logs alternate in rounds, so that few questions are in memory at a time.
 */
#pragma once

#include "broker/core/stats/stats.h"

/* One row of a LOG_STATS request: about a committed offset, a log, or else traffic. */
struct stats_question {
    struct stats_topic *topic;
    struct stats_partition *partition;
    struct stats_group_topic *group_topic;
    struct stats_offset *offset;
    STAILQ_ENTRY(stats_question) link;
};

/* Calls stats_begin, at once or later, with `is_admitted` or `failure` set. */
void stats_queue_enter(struct stats *s);
void stats_queue_leave(struct stats *s);
void stats_begin(struct stats *s);
/* Waits for the memory of so many partitions, once in a collection. False if there is no
 * need to; else `then` follows. */
bool stats_reserve(struct stats *s, size_t partitions, gateway_then *then);

/* Zeroed, never NULL. `memory` is one of the collection's two arenas. */
void *stats_alloc(struct arena *memory, size_t size);
const char *stats_text(struct stats *s, const char *text);

void stats_read_topics(struct stats *s);
void stats_list_groups(struct stats *s);
void stats_ask_logs(struct stats *s);
void stats_advance(struct stats *s);

/* NULL if it is not part of the result. */
struct stats_topic *stats_find_topic(struct stats *s, struct bytes id);

/* Queues a copy. `b` may be NULL: then the answer stays unknown. */
void stats_add_question(struct stats_broker *b, struct stats_question q);
/* Whether the filter and the ACLs let the name into the result. */
bool stats_shows(const struct stats *s, enum acl_resource type, const char *name);

/* Sends a request, unless the broker has failed at one before or time is up: then false.
 * If the answer is late, the stage's `_give_up` function runs, and `then` is told so
 * later. */
bool stats_send(struct stats_broker *b, enum rpc_api api, const ProtobufCMessage *header,
                gateway_then *then);
/* First in `then`. False if the request has been given up. */
bool stats_receive(struct stats_broker *b, const struct gateway_step *step);
void stats_groups_give_up(struct stats *s);
void stats_logs_give_up(struct stats *s);
