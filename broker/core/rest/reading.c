/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/reading.h"

#include "broker/core/gateway/open_batch.h"
#include "broker/core/gateway/shared_fetch.h"
#include "broker/core/metadata/image.h"
#include "broker/core/rest/reading_share.h"
#include "broker/core/shard/lease.h"
#include "proto/base/amount.h"
#include "proto/base/json_string.h"
#include "proto/base/mark.h"
#include "proto/reader/partition_reader.h"
#include "proto/record/marker.h"

#include <inttypes.h>

enum {
    DECODED_BYTES_MAX = 8 * 1024 * 1024, /* no further batch of a fetch is opened */
    LARGE_RECORD_BYTES = 256 * 1024,     /* it comes first in its output */
    RECORD_FRAMING_BYTES = 7,            /* at least, in a batch */
    OUTPUT_BYTES_MIN = READING_BYTES / 16,
    RELAY_MARGIN_MS = 3000,
    HEADER_OUTPUT_BYTES = 32, /* {"name":"","value":null} */
    EPOCH_WAIT_MS = 3000,     /* for metadata with a position's leader epoch */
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

struct partition_share {
    int64_t records;
    size_t until_bytes; /* of the output */
};

static bool reading_has_room(const struct reading *r, const struct partition_share *share)
{
    return r->records_left > 0 && share->records > 0 &&
           reading_output_bytes(r) < share->until_bytes &&
           reading_output_bytes(r) < r->output_max;
}

static void reading_advance(struct reading_partition *p, int64_t next, int32_t epoch)
{
    struct read_position at = cursor_place_load(&p->at);

    read_position_advance(&at, next, epoch);
    cursor_place_store(&p->at, &at);
}

/* AGAIN: there was no room for all of it. */
static enum status reading_take_batch(struct reading *r, struct reading_partition *p,
                                      struct bytes data, struct partition_share *share)
{
    struct iterate it;
    struct record record;
    enum status status = gateway_open_batch(r->call->gateway.node, &it, data);
    enum status stop = STATUS_OK;
    size_t decoded;

    if (status)
        return status == STATUS_RECORD_LIST_TOO_LARGE ? STATUS_MESSAGE_TOO_LARGE : status;
    decoded = reader_left(&it.reader) + BATCH_HEADER;
    r->decoded_bytes += decoded;
    while (!(status = iterate_next(&it, &record))) {
        const struct held_record held = {record, p->partition,
                                         batch_is_transactional(&it.batch), p->at,
                                         r->records_left};

        if (record.offset < p->at.offset)
            continue;
        stop = reading_has_room(r, share) ? reading_admit_record(r, p, &record, decoded)
                                          : STATUS_AGAIN;
        if (stop)
            break;
        reading_advance(p, record.offset + 1, it.batch.leader_epoch);
        share->records--;
        r->records_left--;
        /* Quotas count stored bytes, as for other consumers. */
        r->call->gateway.carrier->used.fetched +=
            reading_record_bytes(&record) * data.len / decoded + 1;
        reading_deliver(r, &held);
    }
    if (status == STATUS_AGAIN) /* compaction may have left a gap at the end */
        reading_advance(p, batch_next_offset(&it.batch), it.batch.leader_epoch);
    gateway_close_batch(r->call->gateway.node, &it);
    return status == STATUS_AGAIN ? STATUS_OK : status ? status : stop;
}

static enum status reading_take_batches(struct reading *r, struct reading_partition *p,
                                        const Leat__FetchResult *result,
                                        struct bytes data)
{
    struct partition_share share = {(int64_t)r->share_count,
                                    reading_output_bytes(r) + r->share_bytes};
    struct partition_reader reader = partition_reader_of(result, data, p->at.offset);
    enum status status = STATUS_OK;
    struct read_batch b;

    while (!status && reading_has_room(r, &share) &&
           r->decoded_bytes < DECODED_BYTES_MAX &&
           !(status = partition_reader_next(&reader, &b))) {
        if (batch_role_of(&b.header) != BATCH_SKIPPED)
            r->batch_bytes = b.data.len;
        if (!batch_checksum_ok(&b.header, b.data)) {
            status = STATUS_CORRUPT_MESSAGE;
        } else if (b.role == BATCH_DELIVERED) {
            status = reading_take_batch(r, p, b.data, &share);
        } else if (p->at.offset < reader.offset) {
            reading_advance(p, reader.offset, b.header.leader_epoch);
            r->call->gateway.carrier->used.fetched += b.data.len;
        }
    }
    partition_reader_release(&reader);
    return status == STATUS_AGAIN ? STATUS_OK : status;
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

/* NULL if the topic has been deleted. */
static const struct image_partition *reading_metadata(const struct reading *r,
                                                      const struct reading_partition *p)
{
    const struct topic *topic =
        image_topic_by_id(r->call->gateway.node->image, r->topic_id);

    return topic != NULL && p->partition < topic->partition_count
               ? &topic->partitions[p->partition]
               : NULL;
}

static void reading_rewind(const struct reading *r, struct reading_partition *p,
                           const Leat__FetchResult *result)
{
    const struct image_partition *known = reading_metadata(r, p);
    const int64_t before = p->at.offset;
    const bool is_commit = p->at.unverified > 0;
    struct read_position at = cursor_place_load(&p->at);

    /* A commit may name an epoch without records, or another cluster's. So unless there
     * was an unclean election, it goes back no further than the leader says. */
    if (is_commit && known != NULL && known->unclean_epoch == 0)
        at.origin = before;
    read_position_rewind(&at, result->diverging_epoch, result->diverging_end,
                         result->log_start);
    if (is_commit)
        at.origin = 0; /* where the group began is unknown */
    cursor_place_store(&p->at, &at);
    reading_extend_range(&p->rewound, p->at.offset, before);
}

static enum status reading_take_result(struct reading *r, struct reading_partition *p,
                                       const Leat__FetchResult *result, struct bytes data)
{
    const int64_t before = p->at.offset;
    enum status status = (enum status)result->error;

    switch (read_verdict_of(result, before)) {
    case READ_DELETED:
        reading_extend_range(&p->skipped, before, result->log_start);
        p->at = (struct cursor_place){.offset = result->log_start};
        status = STATUS_OK;
        break;
    case READ_FAILED:
        if (status == STATUS_UNKNOWN_LEADER_EPOCH ||
            status == STATUS_FENCED_LEADER_EPOCH) {
            status = STATUS_NOT_LEADER;
            p->epoch_retries += lease_may_answer(r->call->gateway.node) &&
                                !node_image_is_behind(r->call->gateway.node);
        }
        break;
    case READ_DIVERGED: reading_rewind(r, p, result); break;
    case READ_BATCHES:
        if (p->at.epoch == 0 && result->previous_epoch > 0)
            p->at.epoch = result->previous_epoch;
        p->epoch_retries = 0;
        p->at.unverified = 0;
        status = reading_take_batches(r, p, result, data);
        break;
    }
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
    const Leat__FetchResponse *answer = GATEWAY_ANSWER(Leat__FetchResponse, s);
    const Leat__FetchTopicResult *topic =
        !s->request.status && answer->n_topics == 1 ? answer->topics[0] : NULL;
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

/* The epoch that the leader must have. A deposed one lacks the records of later epochs,
 * and would report a divergence. If the position's epoch stays unknown to a broker that
 * the controller hears, as after a restore of the volumes, the divergence is real. */
static int32_t reading_leader_epoch(const struct reading *r,
                                    const struct reading_partition *p)
{
    const struct image_partition *known = reading_metadata(r, p);

    if (known == NULL || p->at.epoch == 0)
        return 0;
    return p->at.epoch > known->leader_epoch &&
                   p->epoch_retries < EPOCH_WAIT_MS / ROUTE_RETRY_MS
               ? p->at.epoch
               : known->leader_epoch;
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

/* A leader serves partitions in the order of the request, from some place on. In a fixed
 * order, the first one behind many idle ones would get most of every fetch. */
static void reading_shuffle(struct prng *random, Leat__FetchTopic *topic)
{
    for (size_t left = topic->n_partitions; left > 1; left--) {
        const size_t at = (size_t)prng_below(random, left);
        Leat__FetchPartition *chosen = topic->partitions[at];

        topic->partitions[at] = topic->partitions[left - 1];
        topic->partitions[left - 1] = chosen;
    }
}

/* A fetch of the partitions of one leader that are due. */
struct reading_request {
    Leat__FetchRequest header;
    Leat__FetchTopic topic, *topics;
    bool is_permitted; /* by the leader, under the present metadata */
    struct writer key; /* empty: it is not shared */
    struct arena scratch;
};

static void reading_prepare(struct reading *r, struct reading_request *q, int32_t leader,
                            bool only_with_more)
{
    *q = (struct reading_request){.header = LEAT__FETCH_REQUEST__INIT,
                                  .topic = LEAT__FETCH_TOPIC__INIT,
                                  .topics = &q->topic,
                                  .is_permitted = true,
                                  .key = writer_growing()};
    q->topic.name = answer_constant(r->call->names[0]);
    q->topic.topic_id = (ProtobufCBinaryData){UUID_BYTES, r->topic_id.id};
    q->topic.partitions =
        gateway_messages(&q->scratch, &leat__fetch_partition__descriptor, r->count);
    for (const struct reading_partition *p = r->partitions; p < r->partitions + r->count;
         p++) {
        Leat__FetchPartition *partition = q->topic.partitions[q->topic.n_partitions];

        if (!reading_is_due(r, p, only_with_more) || reading_leader(r, p) != leader)
            continue;
        partition->partition = p->partition;
        partition->offset = p->at.offset;
        partition->last_epoch = PLANT(57) ? 0 : p->at.epoch;
        partition->leader_epoch = reading_leader_epoch(r, p);
        q->is_permitted &= p->permitted_at == reading_metadata_version(r);
        q->topic.n_partitions++;
    }
    q->header.min_bytes = 1;
    q->header.wants_previous_epoch = true;
    q->header.read_committed = r->read_committed;
    q->header.topics = &q->topics;
    q->header.n_topics = 1;
    if (q->is_permitted && reading_may_share(r)) {
        write_bytes(&q->key, &leader, sizeof leader);
        rpc_pack(&q->header.base, &q->key);
        CHECK(!q->key.failed);
    }
}

/* Without `may_start` it only joins a fetch that is under way. A stream's fetch of its
 * own does not wait, so that the next one can be shared. */
static void reading_send(struct reading *r, int32_t leader, int64_t wait_ms,
                         bool only_with_more, bool may_start)
{
    struct gateway_call *g = &r->call->gateway;
    struct reading_request q;
    struct gateway_step *s = NULL;
    struct bytes key;

    reading_prepare(r, &q, leader, only_with_more);
    key = (struct bytes){q.key.data, q.key.len};
    if (key.len > 0)
        s = shared_fetch_join(g, key, reading_on_fetched);
    if (s == NULL && may_start) {
        const struct gateway_message m = {.to = leader,
                                          .api = RPC_FETCH,
                                          .header = &q.header.base,
                                          .timeout_ms = wait_ms + RELAY_MARGIN_MS};

        for (size_t i = 0; i < q.topic.n_partitions; i++)
            q.topic.partitions[i]->max_bytes = (uint32_t)r->share_bytes;
        reading_shuffle(&g->node->random, &q.topic);
        q.header.max_wait_ms =
            r->shares_fetches && !q.is_permitted ? 0 : (int32_t)wait_ms;
        q.header.max_bytes = (uint32_t)r->budget;
        s = key.len > 0 ? shared_fetch_start(g, key, &m, reading_on_fetched)
                        : gateway_send(g, &m, reading_on_fetched);
    }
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
    writer_release(&q.key);
    arena_release(&q.scratch);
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
