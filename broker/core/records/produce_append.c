/* SPDX-License-Identifier: Apache-2.0
 *
 * What a leader demands of a batch, in Kafka's order, then the append, then the wait
 * until it is as safe as the producer asked for. */
#include "broker/core/records/produce.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/produce_restore.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/settings/topic_config.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/mark.h"
#include "storage/segment/producers.h"

/* The broker's clock instead of the producer's: the attribute says so, the checksum
 * covers it. */
static void stamp_append_time(struct produce_part *part, struct batch *b, int64_t wall_ms)
{
    b->attributes |= BATCH_LOG_APPEND_TIME;
    b->max_timestamp = wall_ms;
    part->append_ms = wall_ms;
    store_u16(part->batch + BATCH_AT_ATTRIBUTES, b->attributes);
    store_u64(part->batch + BATCH_AT_MAX_TIMESTAMP, (uint64_t)wall_ms);
    b->crc = crc32c(0, part->batch + BATCH_AT_ATTRIBUTES,
                    part->batch_bytes - BATCH_AT_ATTRIBUTES);
    store_u32(part->batch + BATCH_AT_CRC, b->crc);
}

static bool stamps_append_time(const struct topic *topic,
                               const struct topic_config *defaults)
{
    return topic_config_get(&topic->config, defaults, TOPIC_KEY_MESSAGE_TIMESTAMP_TYPE) ==
           TIMESTAMP_LOG_APPEND_TIME;
}

/* Brokers of the first release end when they copy a batch that fits into none of their
 * journal's files: its usual size less two blocks. */
static bool is_too_large_to_copy(const struct node *n, struct produce_part *part)
{
    if (node_level(n) > LEVEL_OLDEST)
        return false;
    part->limit = config_number(n->o.config, CONFIG_JOURNAL_FILE_BYTES) - 8192;
    part->needs_level = (int64_t)part->batch_bytes > part->limit;
    return part->needs_level;
}

static enum status admit(const struct node *n, struct produce_part *part,
                         const struct topic *topic)
{
    const struct topic_config *defaults = &n->o.config->topic_defaults;
    const int64_t size = (int64_t)part->batch_bytes;
    enum status st;

    part->limit = topic_batch_bytes_max(&topic->config, defaults);
    if (size > part->limit)
        return STATUS_MESSAGE_TOO_LARGE;
    part->limit = topic_config_get(&topic->config, defaults, TOPIC_KEY_SEGMENT_BYTES);
    if (size > part->limit)
        return STATUS_RECORD_LIST_TOO_LARGE;
    st = produce_verify(part);
    if (!st)
        st = produce_apply_rules(part, topic, defaults, node_stamp_time(n).wall_ms);
    return st ? st : is_too_large_to_copy(n, part) ? STATUS_MESSAGE_TOO_LARGE : STATUS_OK;
}

static void count(struct node *n, struct topic *topic, const struct batch *b)
{
    topic->traffic.produced_records += (uint64_t)b->count;
    topic->traffic.produced_bytes += b->size;
    metric_add(n->o.metrics, METRIC_BATCHES_IN, 1);
    metric_add(n->o.metrics, METRIC_RECORDS_IN, (uint64_t)b->count);
    metric_add(n->o.metrics, METRIC_RECORD_BYTES_IN, b->size);
}

/* What the header says of the records' times decides when they are found and when they
 * expire: it is the truth. */
static void store(struct node *n, struct partition *p, struct produce_part *part,
                  struct topic *topic)
{
    struct batch *b = &part->head;

    restore_mark(part, topic);
    if (part->group->produce->is_restore)
        restore_prepare_append(part, log_end(p->log));
    else if (stamps_append_time(topic, &n->o.config->topic_defaults))
        stamp_append_time(part, b, node_stamp_time(n).wall_ms);
    else if (b->max_timestamp != part->records.latest)
        batch_stamp_latest(part->batch, b, part->records.latest);
    log_append(p->log, b, part->batch, p->leader_epoch, n->now.wall_ms);
    if (p->strangers.count > 0)
        strangers_taken(&p->strangers, b);
    partition_appended(p);
    count(n, topic, b);
    part->base_offset = b->base_offset;
}

static void produce_end_wait(struct produce_group *g)
{
    struct node *n = g->node;

    if (g->awaits_replicas)
        metric_observe(n->o.metrics, HISTOGRAM_REPLICATION,
                       node_metrics_time_us(n) - g->appended_us);
    metric_set(n->o.metrics, METRIC_PRODUCES_WAITING, --n->records->producing);
    produce_group_done(g);
}

static void on_safe(struct ack_waiter *w, enum status status)
{
    struct produce_part *part = container_of(w, struct produce_part, waiter);
    struct produce_group *g = part->group;

    part->status = status;
    CHECK(g->waiting > 0);
    if (--g->waiting > 0 || g->appended < g->count)
        return;
    timer_stop(g->node, &g->deadline);
    produce_end_wait(g);
}

static void on_deadline(struct node *n, struct timer *t)
{
    struct produce_group *g = container_of(t, struct produce_group, deadline);

    MARK("produce timed out in wait for the watermark");
    for (size_t i = 0; i < g->count; i++) {
        struct produce_part *part = g->parts[i];

        if (part->waiter.partition == NULL)
            continue;
        partition_forget(part->waiter.partition, g->produce->ack, &part->waiter);
        part->status = STATUS_REQUEST_TIMED_OUT;
    }
    g->waiting = 0;
    produce_end_wait(g);
}

/* The part is answered when everything before `upto` is as safe as the producer asked
 * for. */
static void await_safety(struct produce_group *g, struct produce_part *part,
                         struct partition *p, int64_t upto)
{
    int64_t safe = g->produce->ack == ACK_ALL ? p->high_watermark : log_durable(p->log);

    if (upto <= safe)
        return;
    part->waiter.upto = upto;
    part->waiter.done = on_safe;
    partition_await(p, g->produce->ack, &part->waiter);
    g->waiting++;
    g->awaits_replicas |= g->produce->ack == ACK_ALL && p->in_sync_count > 1;
}

/* A topic may prefer speed to the leader's disk, but never to what acks=all promises. */
static bool has_to_wait(const struct produce *p, const struct topic *topic,
                        const struct topic_config *defaults)
{
    return p->wait &&
           (p->ack == ACK_ALL ||
            topic_config_get(&topic->config, defaults, TOPIC_KEY_FLUSH_MESSAGES) == 1);
}

/* May it follow what its producer has sent before? */
static enum status check_order(const struct node *n, struct partition *p,
                               const struct batch *b, int64_t *base, int64_t *next)
{
    const enum status st = log_check_producer(p->log, b, base, next);
    const bool is_doubtful = n->now.mono_ms - p->elected_ms < STRANGERS_DOUBT_MS;

    return st == STATUS_UNKNOWN_PRODUCER
               ? strangers_check(&p->strangers, b, is_doubtful, n->now.mono_ms)
               : st;
}

/* If the log does not know its producer, what follows the batch must not overtake it. */
static void note_refused(struct node *n, struct produce_part *part)
{
    struct partition *p = node_partition(n, part->topic_id, part->partition);
    int64_t base, next;
    enum status st;
    struct batch b;

    metric_add(n->o.metrics, METRIC_BATCHES_REFUSED, 1);
    if (p == NULL || partition_ready(p))
        return;
    part->log_start = log_start(p->log);
    if (batch_parse((struct bytes){part->batch, part->batch_bytes}, &b) ||
        b.producer_id < 0 || b.base_sequence < 0 ||
        produce_transaction_is_denied(part->group))
        return;
    st = log_check_producer(p->log, &b, &base, &next);
    if (st == STATUS_UNKNOWN_PRODUCER || (st == STATUS_OK && b.base_sequence == 0))
        strangers_refused(&p->strangers, &b, n->now.mono_ms);
}

static enum status append(struct node *n, struct produce_group *g,
                          struct produce_part *part)
{
    const struct topic_config *defaults = &n->o.config->topic_defaults;
    struct topic *topic = image_topic_by_id(n->image, part->topic_id);
    struct partition *p = node_partition(n, part->topic_id, part->partition);
    const bool is_restore = g->produce->is_restore;
    int64_t next;
    enum status st;

    if (p == NULL)
        return node_absent(n, part->topic_id, part->partition);
    if (!lease_may_answer_for(n, p->topic_id, p->number)) {
        MARK("a leader that is not heard refuses produce");
        return STATUS_NOT_LEADER;
    }
    st = partition_ready(p);
    if (!st)
        st = restore_check_topic(part, topic);
    if (!st)
        st = is_restore ? produce_verify(part) : admit(n, part, topic);
    if (!st && g->produce->ack == ACK_ALL && p->in_sync_count < p->min_in_sync) {
        MARK("produce refused: too few in sync");
        st = STATUS_NOT_ENOUGH_REPLICAS;
    }
    if (!st && ((part->head.attributes & BATCH_TRANSACTIONAL) != 0 ||
                producer_is_transactional(part->head.producer_id)))
        st = produce_transaction_admit(n, p, part);
    if (!st)
        st = is_restore ? restore_check_offset(part, log_end(p->log), &next)
                        : check_order(n, p, &part->head, &part->base_offset, &next);
    if (!st && !is_restore && part->head.producer_id >= PRODUCER_SINGLE_USE &&
        !store_admit_single_use(n->store))
        st = STATUS_THROTTLED;
    /* Sent once more: it is answered as the first one was, or would have been. */
    if (st && st != STATUS_DUPLICATE_SEQUENCE)
        return st;
    if (!st) {
        store(n, p, part, topic);
        next = batch_next_offset(&part->head);
    }
    if (st && next > p->high_watermark)
        MARK("duplicate while the first one is not committed");
    else if (st)
        MARK("duplicate of what is committed");
    part->log_start = log_start(p->log);
    if (st && PLANT(53) && batch_is_transactional(&part->head))
        part->base_offset = 0;
    if (st && PLANT(8))
        return STATUS_OK;
    if (has_to_wait(g->produce, topic, defaults))
        await_safety(g, part, p, next);
    return STATUS_OK;
}

/* A request may carry several batches of one partition: they are stored in its order or
 * not at all, so what stands behind a refused one is refused as well. */
static bool follows_refused(const struct produce_group *g, size_t i)
{
    const struct produce_part *part = g->parts[i], *before;

    if (i == 0)
        return false;
    before = g->parts[i - 1];
    return before->status && before->partition == part->partition &&
           uuid_equal(before->topic_id, part->topic_id);
}

/* A broker with a full disk hands its partitions over. Clients look for the new leader
 * after NOT_LEADER, but retry DISK_FULL at the same broker. */
static enum status part_refusal(struct node *n, const struct produce_part *part,
                                enum status refused)
{
    const struct partition *p = node_partition(n, part->topic_id, part->partition);

    if (refused != STATUS_DISK_FULL)
        return refused;
    if (p == NULL)
        return node_absent(n, part->topic_id, part->partition);
    return p->role == ROLE_LEADER && lease_may_answer_for(n, p->topic_id, p->number)
               ? refused
               : STATUS_NOT_LEADER;
}

bool produce_append(struct node *n, struct produce_group *g, size_t end,
                    enum status refused)
{
    CHECK(g->appended < end && end <= g->count);
    for (size_t i = g->appended; i < end; i++) {
        struct produce_part *part = g->parts[i];

        part->status = refused                 ? part_refusal(n, part, refused)
                       : follows_refused(g, i) ? STATUS_AFTER_REFUSED
                                               : append(n, g, part);
        if (part->status)
            note_refused(n, part);
    }
    g->appended = end;
    if (end < g->count)
        return false;
    /* The copy outlives the request until it is in its segment. */
    if (g->look.hold.bytes > 0 && n->records->large_batch.bytes == 0 && !n->stopping)
        n->records->large_batch = g->look.hold;
    else if (g->look.hold.bytes > 0)
        memory_hold_set(node_memory(n), &g->look.hold, 0);
    if (g->waiting == 0)
        return true;
    if (g->awaits_replicas)
        g->appended_us = node_metrics_time_us(n);
    g->deadline.fire = on_deadline;
    timer_set(n, &g->deadline, g->until_ms);
    metric_set(n->o.metrics, METRIC_PRODUCES_WAITING, ++n->records->producing);
    return false;
}
