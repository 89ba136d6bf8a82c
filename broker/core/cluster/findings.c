/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/cluster/findings.h"

#include "broker/core/metadata/elect.h"
#include "broker/core/metadata/image_deletion.h"
#include "broker/core/metadata/placement.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/rpc/optional_id.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

THRESHOLD(TOPICS_NAMED, 5, 1); /* for each kind */

void findings_release(struct findings *f)
{
    free(f->rows);
    *f = (struct findings){0};
}

static struct problem *findings_append(struct findings *f, enum problem_kind kind,
                                       int32_t node_id)
{
    if (f->count == f->capacity) {
        f->capacity = 2 * f->capacity + 4;
        f->rows = must_realloc(f->rows, f->capacity * sizeof *f->rows);
    }
    f->rows[f->count] =
        (struct problem){.kind = kind, .node_id = optional_id_encode(node_id)};
    return &f->rows[f->count++];
}

void findings_add(struct findings *f, enum problem_kind kind, int32_t node_id,
                  const char *place, const char *format, ...)
{
    struct problem *p = findings_append(f, kind, node_id);
    va_list args;

    snprintf(p->place, sizeof p->place, "%s", place);
    va_start(args, format);
    vsnprintf(p->detail, sizeof p->detail, format, args);
    va_end(args);
}

void findings_add_broker(struct findings *f, enum problem_kind kind, int32_t node_id,
                         const char *format, ...)
{
    struct problem *p = findings_append(f, kind, node_id);
    va_list args;

    snprintf(p->place, sizeof p->place, "broker %d", node_id);
    va_start(args, format);
    vsnprintf(p->detail, sizeof p->detail, format, args);
    va_end(args);
}

/* ---- brokers -------------------------------------------------------------------------
 */

/* Names the first broker with settings, and the first that differs from it. */
static void findings_add_setting(struct findings *f, const struct image *image,
                                 enum deletion_key key)
{
    const struct image_broker *named[2] = {NULL, NULL};
    int64_t values[3] = {0}; /* theirs, and the one in force */
    char texts[3][48];

    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        const int64_t value = image_broker_deletion_value(image, b, key);

        if (!b->has_settings)
            continue;
        if (named[0] == NULL) {
            named[0] = b;
            values[0] = values[2] = value;
        } else if (named[1] == NULL && value != values[0]) {
            named[1] = b;
            values[1] = value;
        }
        values[2] = deletion_key_keep_more(key, values[2], value);
    }
    if (named[1] == NULL)
        return;
    for (size_t i = 0; i < 3; i++)
        quantity_format(deletion_key_quantity(key), values[i], texts[i], sizeof texts[i]);
    findings_add(f, PROBLEM_SETTINGS_DIFFER, -1, deletion_key_name(key),
                 "broker %d has '%s' and broker %d has '%s'; '%s' applies",
                 named[0]->node_id, texts[0], named[1]->node_id, texts[1], texts[2]);
}

void findings_add_brokers(struct findings *f, const struct image *image)
{
    for (enum deletion_key key = 0; key < DELETION_KEYS; key++)
        findings_add_setting(f, image, key);
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        const struct broker_load load = tally_load(&image->tally, b->node_id);

        if (b->state == BROKER_ACTIVE) {
            if (load.behind > 0)
                findings_add_broker(f, PROBLEM_REPLICAS_BEHIND, b->node_id,
                                    "%" PRId64 " of %" PRId64, load.behind,
                                    load.replicas);
        } else if (load.replicas == 0) {
            findings_add_broker(f, PROBLEM_BROKER_UNUSED, b->node_id, "%s",
                                b->draining ? "the drain has finished" : "");
        } else {
            findings_add_broker(f,
                                b->state == BROKER_STOPPING ? PROBLEM_BROKER_STOPPING
                                : b->draining               ? PROBLEM_BROKER_DOWN_DRAINING
                                                            : PROBLEM_BROKER_DOWN,
                                b->node_id, "replicas on it: %" PRId64, load.replicas);
        }
    }
}

/* ---- voters --------------------------------------------------------------------------
 */

static bool voter_has_other_directory(const struct image *image, const struct voter *v)
{
    const struct image_broker *b = image_broker(image, v->node_id);

    return b != NULL && !uuid_is_zero(v->directory) &&
           !uuid_equal(v->directory, b->directory);
}

/* The first active broker that could become a voter; -1 if there is none. */
static int32_t voter_candidate(const struct image *image, const struct voter *voters,
                               size_t count)
{
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        bool is_free = b->state == BROKER_ACTIVE && !b->draining;

        for (size_t k = 0; k < count; k++)
            is_free = is_free && voters[k].node_id != b->node_id;
        if (is_free)
            return b->node_id;
    }
    return -1;
}

/* Three brokers that stay, and a user's topic with several replicas. The groups' log is
 * replicated without anybody asking for it. */
static bool image_promises_failover(const struct image *image)
{
    const struct topic *topic;
    size_t staying = 0;

    for (size_t i = 0; i < image->broker_count; i++)
        staying += !image->brokers[i].draining;
    for (size_t i = 0; staying >= 3 && (topic = map_next(&image->by_name, &i)) != NULL;)
        for (int32_t k = 0; !topic_is_internal(topic) && k < topic->partition_count; k++)
            if (topic->partitions[k].replica_count - topic->partitions[k].adding_count >
                1)
                return true;
    return false;
}

/* Two brokers cannot survive the loss of a voter. Two voters beside a third broker are a
 * change that was not finished. */
static void findings_add_voter_count(struct findings *f, const struct image *image,
                                     const struct voter *voters, size_t count)
{
    const int32_t candidate = voter_candidate(image, voters, count);
    const bool could_be_better =
        count == 2 || (candidate >= 0 && (count == 1 || count == 4));

    if (count == 1 && image_promises_failover(image))
        findings_add(f, PROBLEM_VOTER_SINGLE, candidate, "metadata quorum", "broker %d",
                     voters[0].node_id);
    else if (could_be_better)
        findings_add(
            f, count == 2 && candidate >= 0 ? PROBLEM_VOTER_MISSING : PROBLEM_VOTERS_FEW,
            candidate, "metadata quorum", "%zu of %zu must be up%s", count / 2 + 1, count,
            candidate >= 0 ? "" : "; there is no other broker to add yet");
}

/* With fewer than three racks, one of them must have the majority. */
static bool image_has_two_other_racks(const struct image *image, const char *rack)
{
    const char *first = NULL;

    for (size_t i = 0; i < image->broker_count; i++) {
        const char *other = image->brokers[i].rack;

        if (other[0] == '\0' || strcmp(other, rack) == 0)
            continue;
        if (first != NULL && strcmp(other, first) != 0)
            return true;
        first = other;
    }
    return false;
}

static const char *voter_rack(const struct image *image, const struct voter *v)
{
    const struct image_broker *b = image_broker(image, v->node_id);

    return b != NULL ? b->rack : "";
}

static void findings_add_voter_racks(struct findings *f, const struct image *image,
                                     const struct voter *voters, size_t count)
{
    for (size_t i = 0; count > 2 && i < count; i++) {
        const char *rack = voter_rack(image, &voters[i]);
        size_t together = 0;

        for (size_t k = 0; k < count; k++)
            together += strcmp(voter_rack(image, &voters[k]), rack) == 0;
        if (rack[0] != '\0' && 2 * together > count &&
            image_has_two_other_racks(image, rack)) {
            findings_add(f, PROBLEM_VOTERS_IN_ONE_RACK, voters[i].node_id,
                         "metadata quorum", "%zu of %zu", together, count);
            return;
        }
    }
}

void findings_add_voters(struct findings *f, const struct image *image,
                         const struct voter *voters, size_t count)
{
    size_t voting = 0;

    for (size_t i = 0; i < count; i++)
        voting += image_is_active(image, voters[i].node_id) &&
                  !voter_has_other_directory(image, &voters[i]);
    for (size_t i = 0; i < count; i++) {
        const bool is_replaced = voter_has_other_directory(image, &voters[i]);

        if (is_replaced || !image_is_active(image, voters[i].node_id))
            findings_add_broker(
                f, is_replaced ? PROBLEM_VOTER_DIRECTORY_CHANGED : PROBLEM_VOTER_DOWN,
                voters[i].node_id, "%zu of %zu voters are left, %zu are needed", voting,
                count, count / 2 + 1);
    }
    findings_add_voter_count(f, image, voters, count);
    findings_add_voter_racks(f, image, voters, count);
}

/* ---- partitions ----------------------------------------------------------------------
 */

typedef bool partition_test(const struct topic *topic, const struct image_partition *p);

static bool partition_is_leaderless(const struct topic *topic,
                                    const struct image_partition *p)
{
    (void)topic;
    return p->leader < 0;
}

static bool partition_is_under_min_in_sync(const struct topic *topic,
                                           const struct image_partition *p)
{
    return p->leader >= 0 && (int32_t)p->in_sync_count < partition_min_in_sync(topic, p);
}

static bool partition_is_under_replicated(const struct topic *topic,
                                          const struct image_partition *p)
{
    (void)topic;
    return p->in_sync_count < p->replica_count - p->adding_count;
}

static bool partition_is_restoring(const struct topic *topic,
                                   const struct image_partition *p)
{
    (void)p;
    return topic_is_restoring(topic);
}

static bool image_has_restore(const struct image *image)
{
    const struct topic *topic;

    for (size_t i = 0; (topic = map_next(&image->by_name, &i)) != NULL;)
        if (topic_is_restoring(topic))
            return true;
    return false;
}

static void findings_add_topics(struct findings *f, const struct image *image,
                                enum problem_kind kind, partition_test *is_affected)
{
    uint64_t topics = 0, other_partitions = 0;
    const struct topic *topic;
    char place[PROBLEM_PLACE];

    for (size_t i = 0; (topic = map_next(&image->by_name, &i)) != NULL;) {
        int32_t count = 0, first = 0;

        for (int32_t k = 0; k < topic->partition_count; k++)
            if (is_affected(topic, &topic->partitions[k]) && count++ == 0)
                first = k;
        if (count == 0)
            continue;
        if (++topics > TOPICS_NAMED) {
            other_partitions += (uint64_t)count;
            continue;
        }
        snprintf(place, sizeof place, "topic %s", topic->name);
        findings_add(f, kind, -1, place, "%d of %d, first partition %d%s", count,
                     topic->partition_count, first,
                     topic_is_internal(topic) ? "; it stores the groups' offsets" : "");
    }
    if (topics > TOPICS_NAMED)
        findings_add(f, kind, -1, "other topics", "%" PRIu64 " in %" PRIu64 " topics",
                     other_partitions, topics - TOPICS_NAMED);
}

bool partition_has_no_drain_target(const struct image *image,
                                   const struct image_partition *p)
{
    return p->adding_count == 0 && p->removing_count == 0 &&
           (p->replica_count >= PARTITION_REPLICAS_MAX ||
            !placement_has_home(image, p->replicas, p->replica_count));
}

static void findings_add_drain(struct findings *f, const struct image *image,
                               int32_t node_id)
{
    const struct topic *topic;
    uint64_t blocked = 0;

    for (size_t i = 0; (topic = map_next(&image->by_name, &i)) != NULL;)
        for (int32_t k = 0; k < topic->partition_count; k++) {
            const struct image_partition *p = &topic->partitions[k];

            blocked += image_has(p->replicas, p->replica_count, node_id) &&
                       partition_has_no_drain_target(image, p);
        }
    if (blocked > 0)
        findings_add_broker(f, PROBLEM_DRAIN_BLOCKED, node_id,
                            "%" PRIu64 " of its replicas", blocked);
}

void findings_add_partitions(struct findings *f, const struct image *image)
{
    const struct tally *t = &image->tally;

    if (t->leaderless > 0)
        findings_add_topics(f, image, PROBLEM_PARTITIONS_LEADERLESS,
                            partition_is_leaderless);
    if (t->under_min_in_sync > 0)
        findings_add_topics(f, image, PROBLEM_PARTITIONS_UNDER_MIN_IN_SYNC,
                            partition_is_under_min_in_sync);
    if (t->under_replicated > 0)
        findings_add_topics(f, image, PROBLEM_PARTITIONS_UNDER_REPLICATED,
                            partition_is_under_replicated);
    if (image_has_restore(image))
        findings_add_topics(f, image, PROBLEM_RESTORE_INCOMPLETE, partition_is_restoring);
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];

        if (b->draining && tally_load(t, b->node_id).replicas > 0)
            findings_add_drain(f, image, b->node_id);
    }
}
