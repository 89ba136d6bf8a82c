/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/broker.h"

#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>

static void set_number(struct config *c, enum config_key key, int64_t v)
{
    c->values[key].number = c->base[key].number = v;
}

static void set_topic_default(struct config *c, const char *key, const char *value)
{
    char why[160];

    CHECK(!config_set(c, bytes_of(key), value, CONFIG_FROM_FILE, why));
}

/* Replicas get other segment boundaries, and compact at other times. */
static void configure_differences(const struct sim_broker *b, struct config *c)
{
    static const char *const ratios[] = {"0.1", "0.95", "0.5"};
    static const char *const roll_times[] = {"2000", "1000", "4500", "3000"};
    char bytes[24];

    snprintf(bytes, sizeof bytes, "%lld",
             (long long)b->swarm->segment_kb * 1024 + b->number * 24000LL);
    set_topic_default(c, "segment.bytes", bytes);
    set_topic_default(c, "min.cleanable.dirty.ratio", ratios[b->number % 3]);
    if (b->swarm->compacted || b->swarm->brief)
        set_topic_default(c, "segment.ms", roll_times[b->number % 4]);
}

static void configure_mqtt(const struct swarm *s, struct config *c)
{
    static char *const rules[TOPICS_MAX + 1] = {("+/1/#=" SIM_MQTT_SECOND_TOPIC),
                                                "+/1/#=t0", "+/1/#=t1", "+/1/#=t2"};

    set_number(c, CONFIG_AUTO_CREATE_TOPICS, 0); /* a will would create a deleted topic */
    set_number(c, CONFIG_MQTT_SUBSCRIPTIONS, 1);
    set_number(c, CONFIG_MQTT_WILL_GRACE, 3000);
    c->values[CONFIG_MQTT_RULES].text = c->base[CONFIG_MQTT_RULES].text =
        rules[swarm_mqtt_topic(s) + 1];
}

/* The journal's buffers cannot be scaled down, so the store's share lies outside a small
 * limit. It is then the smallest with which appends work. */
static struct memory_plan configure_memory(const struct swarm *s, const struct config *c)
{
    const uint64_t limit = (uint64_t)(s->memory_kb > 0 ? s->memory_kb : 4 << 20) << 10;
    struct memory_plan plan = memory_plan_make(
        limit, (unsigned)s->shards, (uint64_t)config_number(c, CONFIG_HOT_BYTES));

    if (s->memory_kb == 0)
        return plan;
    plan.pool += plan.batches * plan.shards;
    if (s->small_bytes > 0) {
        plan.small = (uint64_t)s->small_bytes;
        plan.cache = 32 * plan.small;
        plan.medium = plan.small * MEMORY_MEDIUM_BYTES / MEMORY_SMALL_BYTES;
        plan.large = 2 * plan.medium;
    }
    if (s->requests_kb > 0)
        plan.requests = (uint64_t)s->requests_kb << 10;
    return plan;
}

void sim_broker_configure(struct sim_broker *b)
{
    const struct swarm *s = b->swarm;
    struct config *c = must_zalloc(sizeof *c);

    config_init(c);
    set_number(c, CONFIG_NODE_ID, sim_id(b->number));
    set_number(c, CONFIG_JOURNAL_FILE_BYTES,
               (s->journal_kb > 0 ? s->journal_kb : 1024) << 10);
    set_number(c, CONFIG_JOURNAL_FILES, s->journal_files > 0 ? s->journal_files : 4);
    set_number(c, CONFIG_HOT_BYTES, (s->hot_kb > 0 ? s->hot_kb : 4096) << 10);
    if (s->map_bytes > 0)
        set_number(c, CONFIG_COMPACT_BYTES, s->map_bytes);
    set_number(c, CONFIG_FRAME_BYTES_MAX, 1 << 20);
    set_number(c, CONFIG_DISK_RESERVE, 1 << 20);
    /* The groups' topic wants two in sync, even where a broker is absent or a disk lost.
     */
    set_number(c, CONFIG_INTERNAL_REPLICATION,
               (b->swarm->absent || b->swarm->min_in_sync > 1) && b->swarm->brokers > 2
                   ? 3
                   : b->swarm->replication);
    set_number(c, CONFIG_LEADER_BALANCE, b->swarm->calm ? 3600000 : 7000);
    set_number(c, CONFIG_GROUP_SESSION_MIN, 100);
    set_number(c, CONFIG_GROUP_SESSION_DEFAULT, 2000); /* of the consumer protocol */
    if (s->transactions > 0 && s->brief)
        set_number(c, CONFIG_TRANSACTION_ID_EXPIRATION, 1000);
    c->values[CONFIG_SUPER_USERS].text = c->base[CONFIG_SUPER_USERS].text =
        "User:ANONYMOUS;User:device";
    if (s->guest == GUEST_ACL_IN_FILES)
        set_number(c, CONFIG_ACL, ACL_MODE_ENFORCE);
    if (s->mqtt > 0)
        configure_mqtt(s, c);
    if (s->differ)
        configure_differences(b, c);
    if (b->has_forgotten_retention)
        set_topic_default(c, "retention.ms", "1000");
    b->config = c;
    b->memory = sim_memory_new(configure_memory(s, c));
}
