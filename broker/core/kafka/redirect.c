/* SPDX-License-Identifier: Apache-2.0
 *
 * After an error code, librdkafka asks the same broker for metadata, a coordinator or a
 * producer id again. It asks another broker only once the connection is closed. */
#include "broker/core/kafka/fetch_sessions.h"
#include "broker/core/kafka/kafka.h"
#include "broker/core/shard/lease.h"

#define HAS_PARTITION_ERROR(stem, answer)                               \
    ({                                                                  \
        const struct kafka_##stem##_response *a_ = (answer);            \
        bool found_ = false;                                            \
        for (size_t t_ = 0; t_ < a_->n_topics; t_++)                    \
            for (size_t i_ = 0; i_ < a_->topics[t_].n_partitions; i_++) \
                found_ |= a_->topics[t_].partitions[i_].error != 0;     \
        found_;                                                         \
    })

/* They may have been created since. Any other metadata may let a consumer read. */
static bool redirect_lacks_all_topics(const struct kafka_metadata_response *a)
{
    for (size_t i = 0; i < a->n_topics; i++)
        if (!status_is_retriable((enum status)a->topics[i].error))
            return false;
    return a->n_topics > 0;
}

/* Coordinators' errors are sent: clients follow them with FindCoordinator. */
static bool redirect_replaces_answer(const struct kafka_call *c, const void *answer)
{
    const bool is_late = lease_must_redirect_after(c->node, GRACE_CLIENT);

    switch (c->api->key) {
    case KAFKA_METADATA: return redirect_lacks_all_topics(answer);
    case KAFKA_PRODUCE: return is_late && HAS_PARTITION_ERROR(produce, answer);
    case KAFKA_FETCH: return is_late && HAS_PARTITION_ERROR(fetch, answer);
    case KAFKA_LIST_OFFSETS: return is_late && HAS_PARTITION_ERROR(list_offsets, answer);
    case KAFKA_OFFSET_FOR_LEADER_EPOCH:
        return is_late && HAS_PARTITION_ERROR(offset_for_leader_epoch, answer);
    case KAFKA_INIT_PRODUCER_ID:
        return ((const struct kafka_init_producer_id_response *)answer)->error != 0;
    default: return c->api->key == KAFKA_FIND_COORDINATOR;
    }
}

bool kafka_redirect(struct kafka_call *c, const void *answer)
{
    const struct kafka_ask *a = STAILQ_FIRST(&c->asks);

    if (!lease_must_redirect(c->node) || !redirect_replaces_answer(c, answer) ||
        (a != NULL && a->request.slice_count > 0))
        return false;
    if (c->api->key == KAFKA_FETCH)
        fetch_session_end(fetch_sessions_of(c->node),
                          ((const struct kafka_fetch_response *)answer)->session_id);
    kafka_hang_up(c, "this broker has no controller, so the client must ask another one");
    return true;
}
