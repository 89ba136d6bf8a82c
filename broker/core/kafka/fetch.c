/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetch: waiting, watermarks and limits are the native request's. What a session asks for
 * is made one question again (fetch_sessions.h), and of the answer only the news are
 * told. */
#include "broker/core/kafka/fetch_sessions.h"
#include "broker/core/kafka/leaders.h"
#include "broker/core/metadata/image.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/rpc/optional_id.h"

enum {
    SESSIONS = 7,     /* from this version on there may be some */
    FINAL_EPOCH = -1, /* the client wants none */
    TELLS_LEADER = 16 /* from this one on clients know what a leader's address is for */
};

struct fetching {
    const struct kafka_fetch_request *question; /* all that is asked for */
    struct fetch_session *session;              /* that goes on, or NULL */
    struct fetch_asked **asked;                 /* its partitions */
};

/* The slices of the native answer that no partition has yet. */
struct loot {
    struct slice *slices;
    size_t count;
};

/* No slice belongs to two partitions. */
static void take(struct loot *loot, size_t bytes, struct kafka_records *out)
{
    out->slices = loot->slices;
    while (bytes > 0) {
        CHECK(loot->count > 0 && loot->slices->len <= bytes);
        bytes -= loot->slices->len;
        out->slice_count++;
        loot->slices++;
        loot->count--;
    }
}

static void fetch_copy_aborted(struct kafka_call *c, const Leat__FetchResult *in,
                               struct kafka_fetch_partition_result *out)
{
    out->n_aborted_transactions = in->n_aborted_producers;
    out->aborted_transactions =
        KAFKA_ANSWER(fetch_aborted_transaction, c, in->n_aborted_producers);
    for (size_t i = 0; i < in->n_aborted_producers; i++)
        out->aborted_transactions[i] = (struct kafka_fetch_aborted_transaction){
            in->aborted_producers[i], in->aborted_offsets[i]};
}

static void tell(struct kafka_call *c, const Leat__FetchResult *in, struct loot *loot,
                 struct kafka_fetch_partition_result *out)
{
    const struct kafka_fetch_request *q = KAFKA_BODY(fetch_request, c);

    out->error = kafka_record_error(in->error, c->version >= 6);
    out->aborted_transactions_is_null = (q->isolation_level == 0 || out->error) &&
                                        out->error != STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    out->high_watermark = -1; /* who has an error hears nothing else */
    if (out->error)
        return;
    out->high_watermark = in->high_watermark;
    out->last_stable_offset = in->high_watermark - in->unstable;
    out->log_start_offset = in->log_start;
    if (in->preferred_replica != 0)
        out->preferred_read_replica = optional_id_decode(in->preferred_replica);
    if (in->diverging_epoch != 0) {
        out->diverging_epoch = KAFKA_ANSWER(fetch_epoch_end, c, 1);
        out->diverging_epoch->epoch = in->diverging_epoch;
        out->diverging_epoch->end_offset = in->diverging_end;
    }
    if (in->n_aborted_producers > 0)
        fetch_copy_aborted(c, in, out);
    take(loot, in->batch_bytes, &out->records);
}

/* Without a native answer all were refused alike. */
static void tell_topic(struct kafka_call *c, const struct kafka_ask *a, size_t topic,
                       struct loot *loot, struct kafka_leaders *leaders,
                       struct kafka_fetch_topic_result *out)
{
    const struct kafka_fetch_topic *q =
        &((const struct fetching *)c->work)->question->topics[topic];
    Leat__FetchResult refused = LEAT__FETCH_RESULT__INIT;

    refused.error = a->request.status;
    refused.high_watermark = refused.log_start = -1;
    out->name = q->name;
    out->topic_id = q->topic_id;
    out->partitions = KAFKA_ANSWER(fetch_partition_result, c, q->n_partitions);
    for (size_t i = 0; i < q->n_partitions; i++) {
        out->partitions[i].partition = q->partitions[i].partition;
        tell(c,
             a->request.status
                 ? &refused
                 : KAFKA_TOLD(Leat__FetchResponse, a)->topics[topic]->partitions[i],
             loot, &out->partitions[i]);
        if (c->version >= KAFKA_FETCH_BY_ID)
            out->partitions[i].error =
                kafka_topic_id_error(c, out->partitions[i].error, q->topic_id);
        if (c->version >= TELLS_LEADER)
            out->partitions[i].current_leader =
                kafka_leaders_tell(c, leaders, out->partitions[i].error, q->name,
                                   &q->topic_id, q->partitions[i].partition);
    }
    out->n_partitions = q->n_partitions;
}

/* Only what the session's client does not know yet is told. */
static void leave_news(const struct fetching *f, struct kafka_fetch_response *out)
{
    struct fetch_asked *const *asked = f->asked;
    size_t topics = 0;

    for (size_t t = 0; t < out->n_topics; t++) {
        struct kafka_fetch_topic_result *topic = &out->topics[t];
        size_t count = 0;

        for (size_t i = 0; i < topic->n_partitions; i++)
            if (fetch_asked_tell(*asked++, &topic->partitions[i]))
                topic->partitions[count++] = topic->partitions[i];
        topic->n_partitions = count;
        if (count > 0)
            out->topics[topics++] = *topic;
    }
    out->n_topics = topics;
}

/* The answer to a whole question begins a session, if that is wanted. */
static void tell_session(struct kafka_call *c, struct kafka_fetch_response *out)
{
    const struct fetching *f = c->work;
    struct fetch_session *s = f->session;

    if (s != NULL) {
        leave_news(f, out);
        out->session_id = s->id;
        fetch_session_rest(fetch_sessions_of(c->node), s);
    } else if (c->version >= SESSIONS &&
               KAFKA_BODY(fetch_request, c)->session_epoch == 0) {
        s = fetch_session_begin(fetch_sessions_of(c->node), c, out);
        out->session_id = s != NULL ? s->id : 0;
    }
}

static void on_fetched(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_fetch_request *q = ((const struct fetching *)c->work)->question;
    struct kafka_fetch_response *out = KAFKA_ANSWER(fetch_response, c, 1);
    struct loot loot = {a->request.slices, a->request.slice_count};
    struct kafka_leaders leaders = {0};

    out->topics = KAFKA_ANSWER(fetch_topic_result, c, q->n_topics);
    for (; out->n_topics < q->n_topics; out->n_topics++)
        tell_topic(c, a, out->n_topics, &loot, &leaders, &out->topics[out->n_topics]);
    out->endpoints = leaders.endpoints;
    out->n_endpoints = leaders.count;
    tell_session(c, out);
    kafka_answer(c, out);
}

/* ---- the question --------------------------------------------------------------------
 */

static void ask_topic(struct kafka_call *c, const struct kafka_fetch_topic *in,
                      Leat__FetchTopic *out)
{
    out->name = (char *)(uintptr_t)in->name;
    if (c->version >= KAFKA_FETCH_BY_ID)
        out->topic_id = kafka_topic_id(&in->topic_id);
    out->partitions =
        KAFKA_NATIVES(Leat__FetchPartition, leat__fetch_partition, c, in->n_partitions);
    for (size_t i = 0; i < in->n_partitions; i++) {
        const struct kafka_fetch_partition *p = &in->partitions[i];

        out->partitions[i]->partition = p->partition;
        out->partitions[i]->offset = p->fetch_offset;
        out->partitions[i]->max_bytes = (uint32_t)kafka_positive(p->max_bytes);
        out->partitions[i]->leader_epoch = kafka_positive(p->current_leader_epoch);
        out->partitions[i]->last_epoch = kafka_positive(p->last_fetched_epoch);
    }
    out->n_partitions = in->n_partitions;
}

static void answer_session_error(struct kafka_call *c, int16_t error)
{
    struct kafka_fetch_response *out = KAFKA_ANSWER(fetch_response, c, 1);

    out->error = error;
    kafka_answer(c, out);
}

/* Find out what is asked for. False: the answer is there already. */
static bool read_question(struct kafka_call *c, struct fetching *f)
{
    const struct kafka_fetch_request *in = KAFKA_BODY(fetch_request, c);
    const bool continues = in->session_epoch != 0 && in->session_epoch != FINAL_EPOCH;
    int16_t error;

    f->question = in;
    if (c->version < SESSIONS)
        return true;
    if (!continues) {
        fetch_session_end(fetch_sessions_of(c->node), in->session_id);
        return true;
    }
    error = fetch_session_continue(fetch_sessions_of(c->node), c, &f->session);
    if (f->session != NULL) {
        f->question = fetch_session_question(f->session, c, &f->asked);
        return true;
    }
    answer_session_error(c, error);
    return false;
}

KAFKA_HANDLER(fetch)
{
    const struct kafka_fetch_request *in;
    struct fetching *f = kafka_alloc(c, sizeof *f);
    Leat__FetchRequest *q;

    c->work = f;
    if (!read_question(c, f))
        return;
    in = f->question;
    q = KAFKA_NATIVE(Leat__FetchRequest, leat__fetch_request, c);
    q->read_committed = in->isolation_level != 0;
    q->max_wait_ms = in->max_wait_ms;
    q->min_bytes = (uint32_t)kafka_positive(in->min_bytes);
    q->max_bytes = (uint32_t)kafka_positive(in->max_bytes);
    q->rack = (char *)(uintptr_t)in->rack_id;
    q->topics = KAFKA_NATIVES(Leat__FetchTopic, leat__fetch_topic, c, in->n_topics);
    for (; q->n_topics < in->n_topics; q->n_topics++)
        ask_topic(c, &in->topics[q->n_topics], q->topics[q->n_topics]);
    kafka_ask(c, RPC_FETCH, &q->base, on_fetched);
}

void kafka_fetch_end_wait(struct kafka_call *c)
{
    if (!STAILQ_EMPTY(&c->asks))
        fetch_end_wait(&STAILQ_FIRST(&c->asks)->request);
}
