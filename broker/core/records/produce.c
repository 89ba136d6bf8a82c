/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/produce.h"

#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "storage/segment/producers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { TIMEOUT_DEFAULT_MS = 30000 };

/* The first record to blame for what the batch was refused for, and how many are. */
static char *explain_blame(struct arena *arena, const struct produce_part *part)
{
    const struct produce_blame *first = part->blames;
    char others[64] = "";

    while ((first->status == STATUS_INVALID_TIMESTAMP) !=
               (part->status == STATUS_INVALID_TIMESTAMP) &&
           first < part->blames + part->blame_count - 1)
        first++;
    if (part->blame_count > 1)
        snprintf(others, sizeof others, " (of %zu records that are refused)",
                 part->blame_count);
    if (first->status == STATUS_INVALID_RECORD)
        return arena_format(
            arena,
            "record %d of the batch%s has no key; the topic is compacted, "
            "which keeps the newest record of each key",
            (int)first->record, others);
    if (first->status == STATUS_MESSAGE_TOO_LARGE)
        return arena_format(arena,
                            "record %d of the batch%s decompresses to more than the "
                            "topic's max.decompressed.message.bytes",
                            (int)first->record, others);
    return arena_format(arena,
                        "record %d of the batch%s has timestamp %" PRId64
                        ", which is further from the broker's clock than the topic's "
                        "message.timestamp.before.max.ms and after.max.ms allow",
                        (int)first->record, others, first->timestamp);
}

static char *explain(struct arena *arena, const struct produce_part *part)
{
    if (part->reason != NULL)
        return answer_constant(part->reason);
    if (part->status == STATUS_MESSAGE_TOO_LARGE && part->verified == part->status)
        return answer_constant(
            "the broker's memory.limit is too low to decompress or store "
            "the batch; send smaller batches, or raise it");
    if (part->status == STATUS_THROTTLED && part->head.producer_id >= PRODUCER_SINGLE_USE)
        return answer_constant("the idempotency keys of the last five minutes fill their "
                               "part of the broker's memory.limit");
    if (part->needs_level)
        return arena_format(
            arena,
            "the batch has %zu bytes; more than %" PRId64
            ", the limit set by journal.file.bytes, is possible once " LEVEL_WAY,
            part->batch_bytes, part->limit);
    if (part->status == STATUS_MESSAGE_TOO_LARGE)
        return arena_format(arena,
                            "the batch has %zu bytes; the topic accepts at most %" PRId64
                            " (max.message.bytes)",
                            part->batch_bytes, part->limit);
    if (part->status == STATUS_RECORD_LIST_TOO_LARGE)
        return arena_format(
            arena, "the batch has %zu bytes; the topic's segment.bytes is %" PRId64,
            part->batch_bytes, part->limit);
    if (part->status == STATUS_INVALID_TOPIC)
        return answer_constant("this is an internal topic: only brokers write to it");
    if (part->blame_count > 0)
        return explain_blame(arena, part);
    return (char *)"";
}

static bool add_blames(struct request *r, const struct produce_part *part,
                       Leat__ProduceResult *out)
{
    out->blamed = part->blames[0].record + 1;
    out->all_blamed =
        ANSWER_ARRAY(Leat__BlamedRecord, leat__blamed_record, r, part->blame_count);
    if (out->all_blamed == NULL)
        return false;
    for (; out->n_all_blamed < part->blame_count; out->n_all_blamed++) {
        out->all_blamed[out->n_all_blamed]->record =
            part->blames[out->n_all_blamed].record;
        out->all_blamed[out->n_all_blamed]->error =
            part->blames[out->n_all_blamed].status;
    }
    return true;
}

static bool add_result(struct request *r, const struct produce_part *part,
                       Leat__ProduceResult *out)
{
    char *message = explain(&r->arena, part);

    out->partition = part->partition;
    out->error = part->status;
    out->base_offset = part->status ? -1 : part->base_offset;
    out->log_start = part->log_start;
    out->append_ms = part->append_ms;
    if (message != NULL)
        out->error_message = message;
    return message != NULL && (part->blame_count == 0 || add_blames(r, part, out));
}

static bool add_topic(struct produce *p, uint32_t topic, size_t *at,
                      Leat__ProduceTopicResult *out)
{
    size_t first = *at;

    while (*at < p->count && p->parts[*at].topic == topic)
        ++*at;
    out->name = REQUEST_AS(Leat__ProduceRequest, p->request)->topics[topic]->name;
    out->n_partitions = *at - first;
    out->partitions = ANSWER_ARRAY(Leat__ProduceResult, leat__produce_result, p->request,
                                   out->n_partitions);
    for (size_t i = 0; out->partitions != NULL && i < out->n_partitions; i++)
        if (!add_result(p->request, &p->parts[first + i], out->partitions[i]))
            return false;
    return out->partitions != NULL;
}

/* The answer keeps the request's order of topics and partitions. NULL without memory. */
static Leat__ProduceResponse *make_answer(struct produce *p)
{
    struct request *r = p->request;
    size_t topics = REQUEST_AS(Leat__ProduceRequest, r)->n_topics;
    Leat__ProduceResponse *a =
        ANSWER_NEW(Leat__ProduceResponse, leat__produce_response, r);
    size_t at = 0;

    if (a == NULL)
        return NULL;
    a->topics =
        ANSWER_ARRAY(Leat__ProduceTopicResult, leat__produce_topic_result, r, topics);
    if (a->topics == NULL)
        return NULL;
    for (; a->n_topics < topics; a->n_topics++)
        if (!add_topic(p, (uint32_t)a->n_topics, &at, a->topics[a->n_topics]))
            return NULL;
    return a;
}

static void answer(struct produce *p)
{
    Leat__ProduceResponse *a = make_answer(p);

    for (size_t i = 0; i < p->count; i++)
        free(p->parts[i].blames);
    request_used(p->request, (struct request_use){.produced = p->bytes});
    for (size_t i = 0; i < p->group_count; i++)
        request_used_shard(p->request, p->groups[i].shard, p->groups[i].count);
    if (a != NULL)
        request_answer(p->request, &a->base);
    else
        request_refuse_memory(p->request);
}

static void one_done(struct produce *p)
{
    CHECK(p->away > 0);
    if (--p->away == 0)
        answer(p);
}

static void run_away(struct node *n, struct errand *e)
{
    struct produce_group *g = container_of(e, struct produce_group, errand);

    if (produce_begin(n, g))
        errand_return(n, e);
}

static void come_home(struct node *n, struct errand *e)
{
    one_done(container_of(e, struct produce_group, errand)->produce);
}

void produce_group_done(struct produce_group *g)
{
    if (g->errand.run != NULL)
        errand_return(g->node, &g->errand);
    else
        one_done(g->produce);
}

static void start(struct node *n, struct produce *p)
{
    p->away = p->group_count + 1; /* so that the last one is the end of this loop */
    for (size_t i = 0; i < p->group_count; i++) {
        struct produce_group *g = &p->groups[i];

        if (g->shard != n->o.shard) {
            g->errand.run = run_away;
            g->errand.back = come_home;
            errand_send(n, g->shard, &g->errand);
        } else if (produce_begin(n, g)) {
            one_done(p);
        }
    }
    one_done(p);
}

void handle_produce(struct node *n, struct request *r)
{
    const Leat__ProduceRequest *q = REQUEST_AS(Leat__ProduceRequest, r);
    struct produce *p = request_alloc(r, sizeof *p);
    const char *why = NULL;
    enum status st;

    if (p == NULL) {
        request_refuse_memory(r);
        return;
    }
    if (q->acks < -1 || q->acks > 1) {
        request_refuse(r, STATUS_INVALID_REQUIRED_ACKS, "acks must be -1, 0 or 1, not %d",
                       q->acks);
        return;
    }
    p->request = r;
    p->is_restore = q->restore;
    p->wait = q->acks != 0 && !r->one_way;
    p->ack = q->acks == -1 ? ACK_ALL : ACK_LEADER;
    p->timeout_ms = q->timeout_ms > 0 ? q->timeout_ms : TIMEOUT_DEFAULT_MS;
    st = produce_plan(n, p, &why);
    if (st == STATUS_THROTTLED)
        request_refuse_memory(r);
    else if (st)
        request_refuse(r, st, "%s", why);
    else
        start(n, p);
}
