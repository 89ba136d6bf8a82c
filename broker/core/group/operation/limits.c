/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/limits.h"

#include "broker/core/group/operation/lobby.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/choices.h"
#include "broker/core/settings/config.h"
#include "proto/base/threshold.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { ANSWER_ROW_BYTES = 192 }; /* a message, pointers to it, and short texts */

SHARED_THRESHOLD(GROUP_BATCH_BYTES, 2 * 1024 * 1024, 256);

/* The setting may have been lowered below what exists. It does not count the brokers' own
 * topics and their partitions, of which there are `internal`. */
static size_t limits_of_cluster(size_t internal, int64_t setting, size_t existing,
                                size_t min)
{
    const size_t max =
        ((size_t)setting > existing ? (size_t)setting : existing) + internal;

    return max > min ? max : min;
}

size_t limits_topics_max(const struct coordinator *c)
{
    const struct image *image = c->o.image;

    return limits_of_cluster(
        image->internal_count, config_number(c->o.config, CONFIG_TOPICS_MAX),
        image->by_name.count - image->internal_count, LIMITS_TOPICS_MIN);
}

size_t limits_partitions_max(const struct coordinator *c, const char *writer)
{
    const size_t len = writer != NULL ? strlen(writer) : 0;
    const size_t max =
        limits_of_cluster(c->o.image->internal_count * (size_t)internal_partition_count(
                                                           &internal_groups, c->o.image),
                          config_number(c->o.config, CONFIG_PARTITIONS_MAX),
                          (size_t)c->o.image->partition_count, LIMITS_PARTITIONS_MIN);

    return len <= GROUP_NAME_FIRST ? max : max * GROUP_NAME_FIRST / len;
}

bool limits_admit_partitions(const struct coordinator *c, struct request *r,
                             const char *writer, size_t count)
{
    const size_t max = limits_partitions_max(c, writer);

    if (count <= max)
        return true;
    if (count > limits_partitions_max(c, NULL))
        request_refuse(r, STATUS_TOO_MANY,
                       "the request names %zu partitions, more than the cluster can hold "
                       "(partitions.max); name at most %zu",
                       count, max);
    else
        request_refuse(r, STATUS_TOO_MANY,
                       "the request names %zu partitions, but the limit for a group name "
                       "of %zu bytes is %zu; split the request, or use a shorter name",
                       count, strlen(writer), max);
    return false;
}

/* Kafka's responses have no place for the sentence, so it is logged too. */
static bool limits_refuse_group(struct operation *op, size_t count, const char *state)
{
    struct coordinator *c = op->c;
    char text[200];

    snprintf(text, sizeof text,
             "a new consumer group is refused: %zu groups %s, and groups.max is %" PRId64
             "; raise groups.max, or see 'leat group list' and 'leat group delete'",
             count, state, config_number(c->o.config, CONFIG_GROUPS_MAX));
    if (c->replica.now.mono_ms >= c->next_refusal_log_ms) {
        c->next_refusal_log_ms = c->replica.now.mono_ms + GROUP_SWEEP_MS;
        c->o.on_log(c->o.ctx, LOG_LEVEL_WARN, "group_refused", text);
    }
    operation_refuse(op, STATUS_TOO_MANY, "%s", text);
    return false;
}

bool limits_admit_group(struct operation *op)
{
    struct coordinator *c = op->c;
    const size_t max = (size_t)config_number(c->o.config, CONFIG_GROUPS_MAX);
    const struct group_usage total = usage_total(c);

    if (total.used_groups >= max)
        return limits_refuse_group(op, total.used_groups,
                                   "have members or committed offsets");
    /* A classic group has only a lobby until its first generation begins. */
    if (lobby_find(c, op->line->key) != NULL)
        return true; /* room was made for its first member */
    if (op->request->row->api == RPC_CLASSIC_JOIN && c->lobbies.count >= max)
        return limits_refuse_group(op, c->lobbies.count, "are forming or rebalancing");
    if (total.groups >= max && c->groups.unused_count > 0)
        idle_evict_unused(c);
    return true;
}

bool limits_admit_classic(struct operation *op, const char *what, size_t bytes,
                          enum status refusal)
{
    if (bytes <= LIMITS_CLASSIC_SMALL_BYTES)
        return true;
    if (bytes > LIMITS_CLASSIC_GROUP_BYTES)
        operation_refuse(op, refusal,
                         "the %s of the group's members would take %zu bytes, but the "
                         "limit is %d; use fewer members or topics",
                         what, bytes, LIMITS_CLASSIC_GROUP_BYTES);
    else if (usage_total(op->c).classic_bytes > LIMITS_CLASSIC_TOTAL_BYTES)
        operation_refuse(op, refusal,
                         "the %s of the group's members may take only %d bytes while the "
                         "members of all groups take more than %d; stop some of them",
                         what, LIMITS_CLASSIC_SMALL_BYTES, LIMITS_CLASSIC_TOTAL_BYTES);
    else
        return operation_admit(op, 1, bytes, GROWTH_NONE);
    return false;
}

bool limits_admit_timeouts(const struct coordinator *c, struct request *r,
                           int32_t session_ms, int32_t rebalance_ms)
{
    const int64_t min_ms = config_number(c->o.config, CONFIG_GROUP_SESSION_MIN);
    const int64_t max_ms = config_number(c->o.config, CONFIG_GROUP_SESSION_MAX);
    const bool is_short = session_ms < min_ms;

    if (is_short || session_ms > max_ms)
        request_refuse(r, STATUS_INVALID_SESSION_TIMEOUT,
                       "the session timeout of %d ms is %s, which is %" PRId64 " ms",
                       session_ms,
                       is_short ? "below group.min.session.timeout.ms"
                                : "above group.max.session.timeout.ms",
                       is_short ? min_ms : max_ms);
    else if (rebalance_ms < 0)
        request_refuse(r, STATUS_INVALID_REQUEST,
                       "the rebalance timeout must not be negative");
    else
        return true;
    return false;
}

bool limits_admit_text(struct request *r, const char *field, const char *text,
                       size_t bytes_max)
{
    const size_t len = strlen(text);

    if (len > bytes_max)
        request_refuse(r, STATUS_INVALID_REQUEST,
                       "the %s has %zu bytes, but the limit is %zu", field, len,
                       bytes_max);
    return len <= bytes_max;
}

void limits_reserve_rows(struct request *r, size_t rows)
{
    if (r->arena.limit > 0)
        r->arena.limit += rows * ANSWER_ROW_BYTES;
}

void limits_refuse_answer(struct request *r, const char *advice)
{
    const size_t limit = r->arena.limit;

    if (r->arena.dry) {
        request_refuse(r, STATUS_THROTTLED, NULL);
        return;
    }
    arena_lift(&r->arena); /* for the message */
    request_refuse(r, STATUS_TOO_MANY,
                   "the response would take more than %zu MiB of memory; %s", limit >> 20,
                   advice);
}
