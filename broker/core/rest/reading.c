/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/reading.h"

#include "broker/core/gateway/partition_fetch.h"
#include "broker/core/rest/reading_share.h"
#include "proto/base/amount.h"
#include "proto/base/json_string.h"
#include "proto/record/marker.h"

#include <inttypes.h>

enum {
    DECODED_BYTES_MAX = 8 * 1024 * 1024, /* no further batch of a fetch is opened */
    LARGE_RECORD_BYTES = 256 * 1024,     /* it comes first in its output */
    RECORD_FRAMING_BYTES = 7,            /* at least, in a batch */
    OUTPUT_BYTES_MIN = READING_BYTES / 16,
    HEADER_OUTPUT_BYTES = 32, /* {"name":"","value":null} */
    SHARES_MIN = 16,          /* of a fetch, unless fewer partitions have records */
};

/* ---- memory and quota ---- */

static void reading_on_delay(struct gateway_call *g, struct gateway_step *s)
{
    struct reading *r = s->ctx;

    r->is_delayed = false;
    if (!r->is_blocked)
        r->mode->resume(r);
}

void reading_resume_later(struct reading *r)
{
    if (!r->is_delayed)
        gateway_delay(&r->call->gateway, ROUTE_RETRY_MS, reading_on_delay)->ctx = r;
    r->is_delayed = true;
}

static void reading_on_allowed(struct gateway_call *g, struct gateway_step *s)
{
    struct reading *r = s->ctx;

    r->is_blocked = false;
    if (r->allowance.bytes > 0 && !g->node->stopping) {
        r->mode->resume(r);
        return;
    }
    r->mode->fetched(r,
                     g->node->stopping ? STATUS_SHUTTING_DOWN
                     : g->node->now.mono_ms - s->request.arrived.mono_ms >= MEMORY_WAIT_MS
                         ? STATUS_REQUEST_TIMED_OUT
                         : STATUS_THROTTLED);
}

static void reading_on_allowance_ready(struct allowance *a)
{
    gateway_wake(container_of(a, struct reading, allowance)->allowance_wait);
}

/* False: the reading is blocked until r->allowance is given. */
static bool reading_ask(struct reading *r)
{
    struct gateway_call *g = &r->call->gateway;
    struct wire *wire = g->node->o.wire;

    if (wire->allow == NULL || wire->allow(wire, &r->allowance))
        return true;
    r->is_blocked = true;
    r->allowance_wait = gateway_wait(g, reading_on_allowed);
    r->allowance_wait->ctx = r;
    r->allowance_wait->request.arrived = g->node->now;
    return false;
}

/* Asks the connection for room for `least` to `most` bytes, and for the client's quota.
 * False: the reading is blocked. */
static bool reading_allow(struct reading *r, size_t least, size_t most,
                          struct delivery delivery)
{
    struct gateway_call *g = &r->call->gateway;

    CHECK(!r->is_blocked);
    r->allowance = (struct allowance){.request = g->carrier,
                                      .least = least,
                                      .delivery = delivery,
                                      .most = most,
                                      .bytes = most,
                                      .ready = reading_on_allowance_ready};
    return reading_ask(r);
}

/* Gives the room back, unless records are being fetched again for it. */
static void reading_release(struct reading *r)
{
    CHECK(!r->is_blocked);
    if (!r->has_dropped || r->partitions[r->dropped].fetch == NULL)
        reading_allow(r, 0, 0, (struct delivery){0});
}

static size_t reading_record_bytes(const struct record *record)
{
    return record->key.len + record->value.len + record->headers.len +
           RECORD_FRAMING_BYTES;
}

static size_t reading_field_bound(struct bytes field)
{
    return json_string_bound(field) +
           (bytes_are_text(field) ? 0 : (field.len + 2) / 3 * 4);
}

static size_t reading_output_bound(const struct record *record)
{
    return reading_field_bound(record->key) + reading_field_bound(record->value) +
           reading_field_bound(record->headers) +
           (size_t)record->header_count * HEADER_OUTPUT_BYTES;
}

/* A fetch claims memory only for what it brings, which may be compressed. A large record
 * comes first in its output, and is fetched again once there is memory for it: AGAIN. */
static enum status reading_admit_record(struct reading *r,
                                        const struct reading_partition *p,
                                        const struct record *record, size_t batch_bytes)
{
    size_t output;

    if (reading_record_bytes(record) < amount_min(r->output_max, LARGE_RECORD_BYTES))
        return STATUS_OK;
    if (reading_output_bytes(r) >= LARGE_RECORD_BYTES)
        return STATUS_AGAIN;
    output = reading_output_bound(record);
    if (!gateway_admit_item(r->call->gateway.node, output + batch_bytes))
        return STATUS_RECORD_LIST_TOO_LARGE;
    r->allowance.least = r->allowance.most = output;
    r->allowance.is_unmetered = true;
    if (reading_ask(r))
        return STATUS_OK;
    r->has_dropped = true;
    r->dropped = (size_t)(p - r->partitions);
    return STATUS_AGAIN;
}

/* ---- fetching ---- */

/* One partition's result. */
struct partition_share {
    struct fetch_reader reader;
    struct reading *reading;
    struct reading_partition *partition;
    int64_t records;
    size_t until_bytes;                 /* of the output */
    size_t stored_bytes, decoded_bytes; /* of the present batch */
};

static struct partition_share *reading_share_of(struct fetch_reader *reader)
{
    return container_of(reader, struct partition_share, reader);
}

static bool reading_has_room(const struct reading *r, const struct partition_share *share)
{
    return r->records_left > 0 && share->records > 0 &&
           reading_output_bytes(r) < share->until_bytes &&
           reading_output_bytes(r) < r->output_max;
}

static bool reading_wants_batch(struct fetch_reader *reader)
{
    const struct partition_share *share = reading_share_of(reader);

    return reading_has_room(share->reading, share) &&
           share->reading->decoded_bytes < DECODED_BYTES_MAX;
}

static void reading_on_batch(struct fetch_reader *reader, const struct read_batch *b,
                             size_t decoded_bytes)
{
    struct partition_share *share = reading_share_of(reader);
    struct reading *r = share->reading;

    if (batch_role_of(&b->header) != BATCH_SKIPPED)
        r->batch_bytes = b->data.len;
    if (decoded_bytes == 0)
        r->call->gateway.carrier->used.fetched += b->data.len;
    r->decoded_bytes += decoded_bytes;
    share->stored_bytes = b->data.len;
    share->decoded_bytes = decoded_bytes;
}

/* AGAIN: there is no room for it. */
static enum status reading_on_record(struct fetch_reader *reader, const struct batch *b,
                                     const struct record *record)
{
    struct partition_share *share = reading_share_of(reader);
    struct reading_partition *p = share->partition;
    struct reading *r = share->reading;
    const struct held_record held = {*record, p->partition, batch_is_transactional(b),
                                     p->at, r->records_left};
    const enum status status =
        reading_has_room(r, share)
            ? reading_admit_record(r, p, record, share->decoded_bytes)
            : STATUS_AGAIN;

    if (status)
        return status;
    read_place_advance(&p->at, record->offset + 1, b->leader_epoch);
    share->records--;
    r->records_left--;
    /* Quotas count stored bytes, as for other consumers. */
    r->call->gateway.carrier->used.fetched +=
        reading_record_bytes(record) * share->stored_bytes / share->decoded_bytes + 1;
    reading_deliver(r, &held);
    return STATUS_OK;
}

static enum status reading_on_unreadable(struct fetch_reader *reader,
                                         const struct batch *b, enum status status)
{
    return status == STATUS_RECORD_LIST_TOO_LARGE ? STATUS_MESSAGE_TOO_LARGE : status;
}

static void reading_extend_range(struct reading_range *range, int64_t from, int64_t to)
{
    if (from == to)
        return;
    if (range->to == 0 || from < range->from)
        range->from = from;
    if (to > range->to)
        range->to = to;
}

static enum status reading_take_result(struct reading *r, struct reading_partition *p,
                                       const Leat__FetchResult *result, struct bytes data)
{
    static const struct fetch_reader_ops ops = {reading_wants_batch, reading_on_batch,
                                                reading_on_record, reading_on_unreadable};
    struct partition_share share = {.reader = {&ops, r->call->gateway.node, r->topic_id,
                                               &p->at, &p->epoch_retries, true},
                                    .reading = r,
                                    .partition = p,
                                    .records = (int64_t)r->share_count,
                                    .until_bytes =
                                        reading_output_bytes(r) + r->share_bytes};
    const int64_t before = p->at.offset;
    const enum read_verdict verdict = read_verdict_of(result, before);
    const enum status status = fetch_take_result(&share.reader, result, data);

    if (verdict == READ_DELETED)
        reading_extend_range(&p->skipped, before, p->at.offset);
    if (verdict == READ_DIVERGED)
        reading_extend_range(&p->rewound, p->at.offset, before);
    if (p->at.offset != before || result->diverging_epoch != 0)
        p->advanced_at = ++r->advances;
    p->has_more = !status && p->at.offset < read_end_of(result, r->read_committed);
    return status;
}

static bool reading_is_final(const struct reading *r, enum status status)
{
    const struct node *n = r->call->gateway.node;

    if (status == STATUS_UNKNOWN_TOPIC_OR_PARTITION)
        return image_topic_by_id(n->image, r->topic_id) == NULL;
    return status != STATUS_OK && !status_is_retriable(status);
}

static void reading_fail(struct reading *r, const struct reading_partition *p,
                         enum status status)
{
    struct gateway_call *g = &r->call->gateway;
    const char *why =
        status == STATUS_RECORD_LIST_TOO_LARGE
            ? "as JSON, the record is too large for memory.limit"
        : status == STATUS_MESSAGE_TOO_LARGE
            ? "a batch decompresses to more than 64 MiB, or than memory.limit allows"
            : status_text(status);
    struct rest_error e = rest_error_of(
        status, gateway_format(g, "%s/%d at offset %" PRId64 ": %s", r->call->names[0],
                               p->partition, p->at.offset, why));

    if (status == STATUS_MESSAGE_TOO_LARGE || status == STATUS_RECORD_LIST_TOO_LARGE)
        e.hint = "read it with 'leat consume' or a Kafka client, or raise memory.limit "
                 "if it is named";
    r->mode->fail(r, &e);
}

/* Counts for each partition at least one record, and at most its share of the limit. A
 * record is taken to be as large as the mean of the partition's first batch. */
static struct delivery reading_estimate(const struct reading *r,
                                        const Leat__FetchTopicResult *topic,
                                        struct bytes payload)
{
    struct delivery d = {0};
    struct batch batch;

    for (size_t i = 0; i < topic->n_partitions; i++) {
        const struct bytes data = {payload.data, topic->partitions[i]->batch_bytes};
        size_t record;

        if (data.len == 0 || data.len > payload.len)
            continue;
        payload = (struct bytes){payload.data + data.len, payload.len - data.len};
        record = !batch_parse(data, &batch) && batch.count > 0
                     ? batch.size / (size_t)batch.count + 1
                     : data.len;
        d.least += record;
        d.most +=
            r->share_count <= data.len / record ? r->share_count * record : data.len;
    }
    return d;
}

/* NULL if it is not read. */
static struct reading_partition *reading_find(const struct reading *r, int32_t partition)
{
    const size_t at = (size_t)partition - (size_t)r->partitions[0].partition;

    return at < r->count ? &r->partitions[at] : NULL;
}

static void reading_note_dropped(struct reading *r, const Leat__FetchTopicResult *topic)
{
    for (size_t i = 0; i < topic->n_partitions; i++) {
        struct reading_partition *p = reading_find(r, topic->partitions[i]->partition);

        if (p == NULL || topic->partitions[i]->batch_bytes == 0)
            continue;
        p->has_more = true;
        if (!r->has_dropped || p->advanced_at < r->partitions[r->dropped].advanced_at)
            r->dropped = (size_t)(p - r->partitions);
        r->has_dropped = true;
    }
}

static void reading_note_errors(struct reading *r, const Leat__FetchTopicResult *topic)
{
    for (size_t i = 0; i < topic->n_partitions; i++) {
        struct reading_partition *p = reading_find(r, topic->partitions[i]->partition);

        if (p != NULL && topic->partitions[i]->error)
            p->permitted_at = 0;
    }
}

/* With large batches an answer has records of few partitions. These get the whole budget,
 * or each batch would be read again for every few records. */
static void reading_divide_budget(struct reading *r, const Leat__FetchTopicResult *topic)
{
    size_t count = 0;

    for (size_t i = 0; i < topic->n_partitions; i++)
        count += topic->partitions[i]->batch_bytes > 0;
    if (count > 0)
        r->share_bytes = r->budget / count + 1;
}

/* False: the call has failed. `*status` becomes the error of a partition, if one has. */
static bool reading_take_answer(struct reading *r, const struct gateway_step *s,
                                const Leat__FetchTopicResult *topic, struct bytes payload,
                                enum status *status)
{
    if (r->is_stream)
        reading_divide_budget(r, topic);
    for (size_t i = 0; !r->is_blocked && i < topic->n_partitions; i++) {
        const Leat__FetchResult *result = topic->partitions[i];
        struct reading_partition *p = reading_find(r, result->partition);
        const struct bytes data = {payload.data, result->batch_bytes};
        enum status taken;

        if (p == NULL || data.len > payload.len)
            break;
        if (data.len > 0)
            payload = (struct bytes){payload.data + data.len, payload.len - data.len};
        taken = reading_take_result(r, p, result, data);
        if (reading_is_final(r, taken) && s->shared == NULL) {
            reading_fail(r, p, taken);
            return false;
        }
        if (taken)
            p->permitted_at = 0;
        *status = taken ? taken : *status;
    }
    return true;
}

static void reading_take_shared_answer(struct reading *r, const struct gateway_step *s,
                                       const Leat__FetchTopicResult *topic,
                                       struct bytes payload, enum status *status)
{
    const uint64_t *fetched = &r->call->gateway.carrier->used.fetched;
    const uint64_t before = *fetched;
    const bool is_comparable = payload.len > 0 && r->call->out.len == 0;
    struct writer state = writer_growing();
    struct bytes key;

    if (is_comparable)
        reading_share_put_key(r, &state);
    CHECK(!state.failed);
    key = (struct bytes){state.data, state.len};
    if (!is_comparable || !reading_share_reuse(r, s, key)) {
        reading_take_answer(r, s, topic, payload, status);
        /* A reservation has charged a part of the output to the quota already. */
        if (is_comparable && !r->is_blocked && !*status)
            reading_share_offer(
                r, s, key, r->allowance.is_unmetered ? payload.len : *fetched - before);
    }
    writer_release(&state);
}

static void reading_on_fetched(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__FetchTopicResult *topic = fetch_topic_result(s);
    struct reading *r = s->ctx;
    const struct bytes payload = topic != NULL ? gateway_payload(s) : (struct bytes){0};
    /* A larger record reserves for itself, once it is known to fit beside its batch. */
    const size_t bytes = amount_min(payload.len, READING_BYTES);
    const bool is_taken =
        !r->is_paused && !r->is_blocked && !reading_awaits_job(r) &&
        (payload.len == 0 ||
         reading_allow(r, bytes, bytes, reading_estimate(r, topic, payload)));
    enum status status = s->request.status;

    r->fetches--;
    r->fetch_took_ms = g->node->now.mono_ms - s->request.arrived.mono_ms;
    r->decoded_bytes = 0;
    /* Compressed records grow beyond the reservation, but only up to the share. */
    r->output_max =
        amount_min(amount_max(payload.len + OUTPUT_BYTES_MIN,
                              memory_share(node_memory(g->node), MEMORY_OUTPUT)),
                   2 * (size_t)READING_BYTES);
    r->has_dropped &= r->partitions[r->dropped].fetch != s;
    if (topic != NULL)
        reading_note_errors(r, topic);
    if (!is_taken && topic != NULL)
        reading_note_dropped(r, topic);
    for (struct reading_partition *p = r->partitions; p < r->partitions + r->count; p++) {
        if (p->fetch != s)
            continue;
        p->fetch = NULL;
        if (status)
            p->permitted_at = 0;
    }
    /* After an error of a shared fetch, a fetch of its own tells whether it is final. */
    if (reading_is_final(r, status) && s->shared == NULL) {
        const struct rest_error e = rest_error_of(status, s->request.message);

        r->mode->fail(r, &e);
        return;
    }
    if (is_taken && topic != NULL && s->shared != NULL)
        reading_take_shared_answer(r, s, topic, payload, &status);
    else if (is_taken && topic != NULL &&
             !reading_take_answer(r, s, topic, payload, &status))
        return;
    if (!r->is_blocked) {
        reading_release(r);
        r->mode->fetched(r, status);
    }
}

static int32_t reading_leader(const struct reading *r, const struct reading_partition *p)
{
    const struct node *n = r->call->gateway.node;

    return route_leader_of(n, image_topic_by_id(n->image, r->topic_id), p->partition);
}

static bool reading_is_due(const struct reading *r, const struct reading_partition *p,
                           bool only_with_more)
{
    if (p->fetch != NULL || (only_with_more && !p->has_more))
        return false;
    return r->asks == ASK_ALL ||
           (r->asks == ASK_FIRST) ==
               (reading_leader(r, p) == reading_leader(r, &r->partitions[r->first]));
}

/* Fetches the partitions of one leader that are due. Without `may_start` it only joins a
 * fetch that is under way. A stream's fetch of its own does not wait, so that the next
 * one can be shared. */
static void reading_send(struct reading *r, int32_t leader, int64_t wait_ms,
                         bool only_with_more, bool may_start)
{
    struct gateway_step *s = NULL;
    bool is_permitted = true; /* by the leader, under the present metadata */
    struct fetch_request q;

    fetch_request_init(&q, &r->call->gateway, leader, r->call->names[0], &r->topic_id,
                       r->count, r->read_committed);
    for (const struct reading_partition *p = r->partitions; p < r->partitions + r->count;
         p++) {
        if (!reading_is_due(r, p, only_with_more) || reading_leader(r, p) != leader)
            continue;
        fetch_request_add(&q, p->partition, &p->at, p->epoch_retries);
        is_permitted &= p->permitted_at == reading_metadata_version(r);
    }
    if (is_permitted && reading_may_share(r))
        s = fetch_request_share(&q, reading_on_fetched);
    if (s == NULL && may_start)
        s = fetch_request_send(&q, r->shares_fetches && !is_permitted ? 0 : wait_ms,
                               r->budget, r->share_bytes, reading_on_fetched);
    if (s != NULL) {
        s->ctx = r;
        r->fetches++;
        for (size_t i = 0; i < q.topic.n_partitions; i++) {
            struct reading_partition *p =
                reading_find(r, q.topic.partitions[i]->partition);

            p->fetch = s;
            p->permitted_at = reading_metadata_version(r); /* until it fails */
        }
    }
    fetch_request_release(&q);
}

/* Joining needs no memory. A partition that is still due afterwards had no fetch to join.
 */
static void reading_join_fetches(struct reading *r, bool only_with_more)
{
    int32_t tried = -1;

    /* Each leader once, in ascending order. */
    for (;;) {
        int32_t next = INT32_MAX;
        bool is_found = false;

        for (const struct reading_partition *p = r->partitions;
             p < r->partitions + r->count; p++) {
            const int32_t leader =
                reading_is_due(r, p, only_with_more) ? reading_leader(r, p) : -1;

            if (leader > tried && leader <= next) {
                next = leader;
                is_found = true;
            }
        }
        if (!is_found)
            return;
        reading_send(r, next, 0, only_with_more, false);
        tried = next;
    }
}

/* A share that is smaller than a batch brings nothing, so a fetch of many partitions is
 * divided among only as many as it can serve. */
static size_t reading_count_shares(const struct reading *r, size_t active)
{
    const size_t batches = r->batch_bytes > 0 ? r->budget / (2 * r->batch_bytes) : active;
    const size_t most = batches > SHARES_MIN ? batches : SHARES_MIN;

    return active < most ? active : most;
}

void reading_fetch(struct reading *r, int64_t wait_ms, bool only_with_more)
{
    const bool has_waited = r->allowance_wait != NULL;
    size_t due = 0, active = 0;
    bool is_immediate = wait_ms == 0;

    if (r->is_blocked)
        return;
    /* After a wait for memory or quota, a reading stays within its own allowance. */
    if (r->shares_fetches && !has_waited && r->budget > 0)
        reading_join_fetches(r, only_with_more);
    for (const struct reading_partition *p = r->partitions; p < r->partitions + r->count;
         p++) {
        if (reading_is_due(r, p, only_with_more)) {
            due++;
            is_immediate |= p->has_more;
        }
        active += p->has_more;
    }
    if (due == 0)
        return;
    r->allowance_wait = NULL;
    if (!reading_allow(r, OUTPUT_BYTES_MIN, READING_BYTES, (struct delivery){0}))
        return;
    r->budget = amount_min(r->allowance.bytes, READING_BYTES);
    /* A fetch may wait for long. Room that was hard to get is kept all the same. */
    if (!has_waited && !is_immediate)
        reading_release(r);
    active = reading_count_shares(r, active > 0 ? active : r->count);
    r->share_bytes = r->budget / active + 1;
    r->share_count = ((size_t)r->records_left - 1) / active + 1;
    for (const struct reading_partition *p = r->partitions; p < r->partitions + r->count;
         p++)
        if (reading_is_due(r, p, only_with_more))
            reading_send(r, reading_leader(r, p), wait_ms, only_with_more, true);
}
