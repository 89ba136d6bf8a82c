/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/partition_fetch.h"

#include "broker/core/gateway/open_batch.h"
#include "broker/core/gateway/shared_fetch.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

enum {
    RELAY_MARGIN_MS = 3000,
    EPOCH_WAIT_MS = 3000, /* for metadata with a position's leader epoch */
};

/* NULL if the topic has been deleted. */
static const struct image_partition *fetch_metadata(const struct topic *known,
                                                    int32_t partition)
{
    return known != NULL && partition < known->partition_count
               ? &known->partitions[partition]
               : NULL;
}

/* ---- the request ---- */

void fetch_request_init(struct fetch_request *q, struct gateway_call *c, int32_t leader,
                        const char *name, struct uuid *id, size_t most,
                        bool read_committed)
{
    *q = (struct fetch_request){.header = LEAT__FETCH_REQUEST__INIT,
                                .topic = LEAT__FETCH_TOPIC__INIT,
                                .call = c,
                                .known = image_topic_by_id(c->node->image, *id),
                                .leader = leader,
                                .topics = &q->topic,
                                .key = writer_growing()};
    q->topic.name = answer_constant(name);
    q->topic.topic_id = (ProtobufCBinaryData){UUID_BYTES, id->id};
    q->topic.partitions =
        gateway_messages(&q->scratch, &leat__fetch_partition__descriptor, most);
    q->header.min_bytes = 1;
    q->header.wants_previous_epoch = true;
    q->header.read_committed = read_committed;
    q->header.topics = &q->topics;
    q->header.n_topics = 1;
}

/* The leader must have the position's epoch. A deposed one lacks the records of later
 * epochs, and would report a divergence. If that epoch stays unknown to a broker that the
 * controller hears, as after a restore of the volumes, the divergence is real. */
void fetch_request_add(struct fetch_request *q, int32_t partition,
                       const struct read_place *at, unsigned epoch_retries)
{
    const struct image_partition *known = fetch_metadata(q->known, partition);
    Leat__FetchPartition *p = q->topic.partitions[q->topic.n_partitions++];

    p->partition = partition;
    p->offset = at->offset;
    p->last_epoch = PLANT(57) ? 0 : at->epoch;
    if (known != NULL && at->epoch != 0)
        p->leader_epoch = at->epoch > known->leader_epoch &&
                                  epoch_retries < EPOCH_WAIT_MS / ROUTE_RETRY_MS
                              ? at->epoch
                              : known->leader_epoch;
}

struct gateway_step *fetch_request_share(struct fetch_request *q, gateway_then *then)
{
    CHECK(q->key.len == 0);
    write_bytes(&q->key, &q->leader, sizeof q->leader);
    rpc_pack(&q->header.base, &q->key);
    CHECK(!q->key.failed);
    return shared_fetch_join(q->call, (struct bytes){q->key.data, q->key.len}, then);
}

/* A leader serves partitions in the order of the request, from some place on. In a fixed
 * order, the first one behind many idle ones would get most of every fetch. */
static void fetch_request_shuffle(struct prng *random, Leat__FetchTopic *topic)
{
    for (size_t left = topic->n_partitions; left > 1; left--) {
        const size_t at = (size_t)prng_below(random, left);
        Leat__FetchPartition *chosen = topic->partitions[at];

        topic->partitions[at] = topic->partitions[left - 1];
        topic->partitions[left - 1] = chosen;
    }
}

struct gateway_step *fetch_request_send(struct fetch_request *q, int64_t wait_ms,
                                        size_t bytes_max, size_t partition_bytes_max,
                                        gateway_then *then)
{
    const struct gateway_message m = {.to = q->leader,
                                      .api = RPC_FETCH,
                                      .header = &q->header.base,
                                      .timeout_ms = wait_ms + RELAY_MARGIN_MS};

    for (size_t i = 0; i < q->topic.n_partitions; i++)
        q->topic.partitions[i]->max_bytes = (uint32_t)partition_bytes_max;
    fetch_request_shuffle(&q->call->node->random, &q->topic);
    q->header.max_wait_ms = (int32_t)wait_ms;
    q->header.max_bytes = (uint32_t)bytes_max;
    return q->key.len > 0
               ? shared_fetch_start(q->call, (struct bytes){q->key.data, q->key.len}, &m,
                                    then)
               : gateway_send(q->call, &m, then);
}

void fetch_request_release(struct fetch_request *q)
{
    writer_release(&q->key);
    arena_release(&q->scratch);
}

const Leat__FetchTopicResult *fetch_topic_result(const struct gateway_step *s)
{
    const Leat__FetchResponse *answer = GATEWAY_ANSWER(Leat__FetchResponse, s);

    return !s->request.status && answer->n_topics == 1 ? answer->topics[0] : NULL;
}

/* ---- results ---- */

static enum status fetch_take_records(struct fetch_reader *r, const struct read_batch *b)
{
    struct iterate it;
    struct record record;
    enum status status = gateway_open_batch(r->node, &it, b->data), stop = STATUS_OK;

    if (status) {
        if (!(status = r->ops->unreadable(r, &b->header, status)))
            r->ops->batch(r, b, 0);
        return status;
    }
    r->ops->batch(r, b, reader_left(&it.reader) + BATCH_HEADER);
    while (!stop && !(status = iterate_next(&it, &record)))
        if (record.offset >= r->at->offset)
            stop = r->ops->record(r, &it.batch, &record);
    gateway_close_batch(r->node, &it);
    return stop || status == STATUS_AGAIN ? stop
                                          : r->ops->unreadable(r, &b->header, status);
}

static enum status fetch_take_batches(struct fetch_reader *r,
                                      const Leat__FetchResult *result, struct bytes data)
{
    struct partition_reader reader = partition_reader_of(result, data, r->at->offset);
    enum status status = STATUS_OK;
    struct read_batch b;

    while (!status && r->ops->has_room(r) &&
           !(status = partition_reader_next(&reader, &b))) {
        if (!batch_checksum_ok(&b.header, b.data))
            status = STATUS_CORRUPT_MESSAGE;
        else if (b.role == BATCH_DELIVERED)
            status = fetch_take_records(r, &b);
        else if (r->at->offset < reader.offset)
            r->ops->batch(r, &b, 0);
        if (!status) /* compaction may have left a gap at its end */
            read_place_advance(r->at, reader.offset, b.header.leader_epoch);
    }
    partition_reader_release(&reader);
    return status == STATUS_AGAIN ? STATUS_OK : status;
}

void fetch_rewind(const struct node *n, struct uuid topic_id,
                  const Leat__FetchResult *result, bool to_start,
                  struct read_place *place)
{
    const struct image_partition *known =
        fetch_metadata(image_topic_by_id(n->image, topic_id), result->partition);
    const bool is_commit = place->unverified > 0;
    struct read_position at = read_place_load(place);

    if (!to_start)
        at.origin = place->older_end;
    /* A commit may name an epoch without records, or another cluster's. So unless there
     * was an unclean election, it goes back no further than the leader says. */
    if (is_commit && known != NULL && known->unclean_epoch == 0)
        at.origin = at.offset;
    read_position_rewind(&at, result->diverging_epoch, result->diverging_end,
                         result->log_start);
    if (is_commit)
        at.origin = 0; /* where the group began is unknown */
    read_place_store(place, &at);
}

enum status fetch_take_result(struct fetch_reader *r, const Leat__FetchResult *result,
                              struct bytes data)
{
    const enum status error = (enum status)result->error;

    switch (read_verdict_of(result, r->at->offset)) {
    case READ_DELETED: *r->at = (struct read_place){.offset = result->log_start}; break;
    case READ_DIVERGED:
        fetch_rewind(r->node, r->topic_id, result, r->rewinds_to_start, r->at);
        break;
    case READ_FAILED:
        if (error != STATUS_UNKNOWN_LEADER_EPOCH && error != STATUS_FENCED_LEADER_EPOCH)
            return error;
        *r->epoch_retries += lease_may_answer(r->node) && !node_image_is_behind(r->node);
        return STATUS_NOT_LEADER;
    case READ_BATCHES:
        if (r->at->epoch == 0 && result->previous_epoch > 0)
            r->at->epoch = result->previous_epoch;
        *r->epoch_retries = 0;
        r->at->unverified = 0;
        return fetch_take_batches(r, result, data);
    }
    return STATUS_OK;
}
