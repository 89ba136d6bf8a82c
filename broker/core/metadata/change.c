/* SPDX-License-Identifier: Apache-2.0
 *
 * What may be changed, and what becomes of it: topics and their settings. */
#include "broker/core/metadata/change_inner.h"

#include "broker/core/metadata/elect.h"
#include "broker/core/metadata/election_invariant.h"
#include "broker/core/metadata/placement.h"
#include "proto/base/check.h"
#include "proto/base/name.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum status change_refuse(struct change *c, enum status status, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(c->why, sizeof c->why, format, args);
    va_end(args);
    return status;
}

static enum status finished(struct change *c)
{
    return c->failed ? change_refuse(c, STATUS_THROTTLED,
                                     "the change is too large for the request's memory")
                     : STATUS_OK;
}

/* A new partition begins with everybody in sync who is up: they are all empty. */
static void add_partition(struct change *c, const struct image *image,
                          const struct uuid *id, int32_t number, int32_t *replicas,
                          size_t count)
{
    static const struct topic fresh;
    int32_t in_sync[PARTITION_REPLICAS_MAX];
    struct image_partition p = {.replicas = replicas,
                                .replica_count = count,
                                .in_sync = in_sync,
                                .leader = -1,
                                .leader_epoch = 1};

    CHECK(count <= PARTITION_REPLICAS_MAX);
    for (size_t i = 0; i < count; i++)
        if (image->broker_count == 0 || image_is_active(image, replicas[i]))
            in_sync[p.in_sync_count++] = replicas[i];
    if (p.in_sync_count > 0) {
        p.leader = in_sync[0];
    } else { /* nobody is up: they hold all of the nothing */
        p.eligible = replicas;
        p.eligible_count = count;
    }
    DEBUG_INVARIANT(election_invariant, NULL, &p);
    change_partition(c, *id, number, &p);
    if (c->round != NULL) {
        c->round->partitions++;
        tally_put(&c->round->loads, &fresh, &p);
    }
}

/* Partitions to come: how many, of how many replicas, and where if somebody said so. */
struct plan {
    int32_t partitions;
    int32_t replication;
    Leat__Replicas *const *given; /* `partitions` of them, or NULL */
};

static enum status check_given(struct change *c, const struct image *image,
                               const struct change_rules *rules, const struct plan *plan)
{
    if (plan->replication < 1 || plan->replication > PARTITION_REPLICAS_MAX)
        return change_refuse(c, STATUS_INVALID_REPLICA_ASSIGNMENT,
                             "a partition has 1 to %d replicas, not %d",
                             PARTITION_REPLICAS_MAX, plan->replication);
    for (int32_t i = 0; i < plan->partitions; i++) {
        const Leat__Replicas *r = plan->given[i];

        if (r->n_brokers != (size_t)plan->replication)
            return change_refuse(c, STATUS_INVALID_REPLICA_ASSIGNMENT,
                                 "all partitions of a topic must have the same number of "
                                 "replicas, not %d and %zu",
                                 plan->replication, r->n_brokers);
        for (size_t k = 0; k < r->n_brokers; k++) {
            int32_t broker = r->brokers[k];

            if (image->broker_count == 0 ? broker != rules->node_id
                                         : image_broker(image, broker) == NULL)
                return change_refuse(c, STATUS_INVALID_REPLICA_ASSIGNMENT,
                                     "there is no broker %d", broker);
            if (image_has(r->brokers, k, broker))
                return change_refuse(c, STATUS_INVALID_REPLICA_ASSIGNMENT,
                                     "broker %d is named twice for one partition",
                                     broker);
        }
    }
    return STATUS_OK;
}

static enum status choose(struct change *c, const struct image *image,
                          const struct change_rules *rules, const struct plan *plan,
                          int32_t *replicas)
{
    const size_t count = (size_t)plan->partitions, each = (size_t)plan->replication;

    for (size_t i = 0; i < count && plan->given != NULL; i++)
        memcpy(replicas + i * each, plan->given[i]->brokers, each * sizeof *replicas);
    for (size_t i = 0; i < count && plan->given == NULL && image->broker_count == 0; i++)
        replicas[i] = rules->node_id;
    if (plan->given != NULL || image->broker_count == 0 ||
        !placement_choose(image, c->round ? &c->round->loads : NULL, plan->partitions,
                          plan->replication, replicas))
        return STATUS_OK;
    return change_refuse(c, STATUS_INVALID_REPLICATION_FACTOR,
                         "replication factor %d is not possible: the cluster has %zu "
                         "broker%s",
                         plan->replication, image->broker_count,
                         image->broker_count == 1 ? "" : "s");
}

static enum status add_partitions(struct change *c, const struct image *image,
                                  const struct change_rules *rules, const struct uuid *id,
                                  int32_t from, const struct plan *plan)
{
    const size_t count = (size_t)plan->partitions, each = (size_t)plan->replication;
    int32_t *replicas = arena_alloc(c->arena, count * each * sizeof *replicas + 1);
    enum status st;

    if (replicas == NULL) {
        c->failed = true;
        return STATUS_OK; /* `finished` says it */
    }
    c->is_optional = c->grows = c->adds_partitions = true;
    st = choose(c, image, rules, plan, replicas);
    if (!st && plan->given == NULL)
        placement_spread_over_shards(replicas, from, plan->partitions, plan->replication,
                                     rules->shards);
    for (size_t i = 0; i < count && !c->failed && !st; i++)
        add_partition(c, image, id, from + (int32_t)i, replicas + i * each, each);
    return st;
}

static enum status check_partitions(struct change *c, const struct image *image,
                                    const struct change_rules *rules, int64_t more)
{
    const int64_t count = image->partition_count + (c->round ? c->round->partitions : 0);

    if (count + more <= rules->partitions_max)
        return STATUS_OK;
    return change_refuse(c, STATUS_TOO_MANY,
                         "%" PRId64 " partitions exist and %" PRId64
                         " more would exceed partitions.max, which is %" PRId64,
                         count, more, rules->partitions_max);
}

static enum status check_new(struct change *c, const struct image *image,
                             const struct change_rules *rules, const char *name)
{
    const int64_t count =
        (int64_t)image_topic_count(image) + (c->round ? c->round->topics : 0);

    if (!topic_name_is_valid(name))
        return change_refuse(c, STATUS_INVALID_TOPIC, "%s",
                             status_text(STATUS_INVALID_TOPIC));
    if (strcmp(name, GROUPS_TOPIC) == 0)
        return change_refuse(c, STATUS_INVALID_TOPIC,
                             "'" GROUPS_TOPIC "' is an internal topic");
    if (image_topic(image, bytes_of(name)) != NULL)
        return change_refuse(c, STATUS_TOPIC_EXISTS, "topic '%s' exists already", name);
    if (count >= rules->topics_max)
        return change_refuse(c, STATUS_TOO_MANY,
                             "there are %" PRId64 " topics and topics.max is %" PRId64,
                             count, rules->topics_max);
    return STATUS_OK;
}

static int32_t brokers_of(const struct image *image)
{
    return image->broker_count > 0 ? (int32_t)image->broker_count : 1;
}

static enum status check_replication(struct change *c, const struct image *image,
                                     int32_t replication)
{
    int32_t brokers = brokers_of(image);

    if (replication > PARTITION_REPLICAS_MAX)
        return change_refuse(c, STATUS_INVALID_REPLICATION_FACTOR,
                             "a partition has %d replicas at most, not %d",
                             PARTITION_REPLICAS_MAX, replication);
    if (replication >= 1 && replication <= brokers)
        return STATUS_OK;
    return change_refuse(
        c, STATUS_INVALID_REPLICATION_FACTOR,
        "replication factor %d is not possible: the cluster has %d broker%s", replication,
        brokers, brokers == 1 ? "" : "s");
}

static struct plan plan_of(const Leat__CreateTopicRequest *wish,
                           const struct change_rules *rules)
{
    if (wish->n_assignments > 0)
        return (struct plan){(int32_t)wish->n_assignments,
                             (int32_t)wish->assignments[0]->n_brokers, wish->assignments};
    return (struct plan){
        wish->partitions ? wish->partitions : rules->default_partitions,
        wish->replication ? wish->replication : rules->default_replication, NULL};
}

static enum status check_plan(struct change *c, const struct image *image,
                              const struct change_rules *rules, const struct plan *plan)
{
    enum status st = STATUS_OK;

    if (plan->partitions < 1)
        return change_refuse(c, STATUS_INVALID_PARTITIONS,
                             "a topic has at least one partition, not %d",
                             plan->partitions);
    st = check_partitions(c, image, rules, plan->partitions);
    if (st)
        return st;
    return plan->given != NULL ? check_given(c, image, rules, plan)
                               : check_replication(c, image, plan->replication);
}

enum status change_create(struct change *c, const struct image *image,
                          const struct change_rules *rules,
                          const Leat__CreateTopicRequest *wish, struct uuid id,
                          int64_t wall_ms, int32_t *partitions, int32_t *replication)
{
    const struct plan plan = plan_of(wish, rules);
    struct settings settings = settings_of(image, NULL, rules, id);
    enum status st = check_new(c, image, rules, wish->name);

    if (!st)
        st = check_plan(c, image, rules, &plan);
    if (st)
        return st;
    change_new_topic(c, id, wish->name, wall_ms);
    st = settings_set(c, &settings, wish->n_config, wish->config);
    if (!st)
        st = settings_finish(c, &settings, plan.replication);
    if (!st)
        st = add_partitions(c, image, rules, &id, 0, &plan);
    if (st)
        return st;
    *partitions = plan.partitions;
    *replication = plan.replication;
    if (c->round != NULL)
        c->round->topics++;
    return finished(c);
}

static enum status find(struct change *c, const struct image *image, const char *name,
                        ProtobufCBinaryData id, struct topic **topic)
{
    if (image_find(image, bytes_of(name), (struct bytes){id.data, id.len}, topic))
        return change_refuse(c, STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                             "there is no topic '%.64s'", name);
    return STATUS_OK;
}

/* Kafka's clients know INVALID_TOPIC for what is not theirs. */
static enum status refuse_internal(struct change *c, const struct topic *topic,
                                   const char *what)
{
    return change_refuse(
        c, STATUS_INVALID_TOPIC,
        "'%s' is the internal topic of consumer groups and their offsets: it cannot %s",
        topic->name, what);
}

enum status change_delete(struct change *c, const struct image *image,
                          const Leat__DeleteTopicRequest *wish,
                          const struct topic **deleted)
{
    const struct bytes id = {wish->topic_id.data, wish->topic_id.len};
    struct topic *topic = NULL;
    struct uuid alone;

    if (wish->name[0] == '\0' && uuid_from(id, &alone)) {
        topic = image_topic_by_id(image, alone);
        if (topic == NULL)
            return change_refuse(c, STATUS_UNKNOWN_TOPIC_ID, "%s",
                                 status_text(STATUS_UNKNOWN_TOPIC_ID));
    } else if (image_find(image, bytes_of(wish->name), id, &topic))
        topic = NULL;
    if (topic == NULL)
        return change_refuse(c, STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                             "there is no topic '%.64s'", wish->name);
    if (topic_is_internal(topic))
        return refuse_internal(c, topic, "be deleted");
    *deleted = topic;
    change_remove_topic(c, topic->id);
    return finished(c);
}

static enum status grow(struct change *c, const struct image *image,
                        const struct change_rules *rules, const struct topic *topic,
                        const Leat__AlterTopicRequest *wish)
{
    /* During a move the replicas are the target's and those that are being removed. */
    const struct image_partition *first = &topic->partitions[0];
    struct plan plan = {0, (int32_t)(first->replica_count - first->removing_count),
                        wish->n_assignments > 0 ? wish->assignments : NULL};
    enum status st;

    if (topic_is_internal(topic) && wish->partitions != topic->partition_count)
        return refuse_internal(c, topic, "change its number of partitions");
    if (wish->partitions < topic->partition_count)
        return change_refuse(
            c, STATUS_INVALID_PARTITIONS,
            "topic '%.64s' has %d partitions; their number can only grow, not "
            "become %d",
            topic->name, topic->partition_count, wish->partitions);
    plan.partitions = wish->partitions - topic->partition_count;
    if (plan.given != NULL && plan.partitions == 0)
        return change_refuse(c, STATUS_INVALID_PARTITIONS,
                             "topic '%.64s' has %d partitions already", topic->name,
                             topic->partition_count);
    st = check_partitions(c, image, rules, plan.partitions);
    if (!st && plan.given != NULL && wish->n_assignments != (size_t)plan.partitions)
        return change_refuse(c, STATUS_INVALID_REPLICA_ASSIGNMENT,
                             "the number of new partitions is %d, but %zu are assigned",
                             plan.partitions, wish->n_assignments);
    if (!st && plan.given != NULL)
        st = check_given(c, image, rules, &plan);
    if (!st)
        st = add_partitions(c, image, rules, &topic->id, topic->partition_count, &plan);
    return st;
}

static enum status alter_settings(struct change *c, const struct image *image,
                                  const struct topic *topic,
                                  const struct change_rules *rules,
                                  const Leat__AlterTopicRequest *wish)
{
    struct settings settings = settings_of(image, topic, rules, topic->id);
    enum status st = settings_set(c, &settings, wish->n_set, wish->set);

    if (!st)
        st = settings_unset(c, &settings, wish->n_unset, wish->unset);
    if (!st)
        st = settings_edit(c, &settings, wish->n_append, wish->append, true);
    if (!st)
        st = settings_edit(c, &settings, wish->n_subtract, wish->subtract, false);
    if (!st && wish->replace)
        st = settings_replace(c, &settings);
    if (!st)
        st = settings_finish(c, &settings, (int32_t)topic->partitions[0].replica_count);
    return st;
}

enum status change_alter(struct change *c, const struct image *image,
                         const struct change_rules *rules,
                         const Leat__AlterTopicRequest *wish, int32_t *partitions)
{
    struct topic *topic;
    enum status st = find(c, image, wish->name, wish->topic_id, &topic);

    if (st)
        return st;
    st = alter_settings(c, image, topic, rules, wish);
    if (!st && wish->partitions != 0)
        st = grow(c, image, rules, topic, wish);
    if (st)
        return st;
    *partitions = wish->partitions ? wish->partitions : topic->partition_count;
    return finished(c);
}

enum status change_trim(struct change *c, const struct image *image, struct uuid id,
                        int32_t partition, int64_t offset)
{
    const struct topic *topic = image_topic_by_id(image, id);

    if (topic == NULL || partition < 0 || partition >= topic->partition_count)
        return change_refuse(c, STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                             "the topic has been deleted");
    change_log_start(c, id, partition, offset);
    return finished(c);
}
