/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/offset_lookup.h"

#include "broker/core/metadata/image.h"
#include "proto/base/check.h"

static int32_t lookup_leader(const struct node *n, const struct lookup_row *row)
{
    return route_leader_of(n, image_topic(n->image, bytes_of(row->topic)),
                           row->partition);
}

static void lookup_on_backoff(struct gateway_call *c, struct gateway_step *s)
{
    offset_lookup_start(s->ctx);
}

static void lookup_on_answer(struct gateway_call *c, struct gateway_step *s)
{
    const Leat__ListOffsetsResponse *answer =
        GATEWAY_ANSWER(Leat__ListOffsetsResponse, s);
    struct offset_lookup *l = s->ctx;
    bool is_complete = true;
    size_t at = 0;

    for (struct lookup_row *row = l->rows; row < l->rows + l->count; row++) {
        if (row->step == s) {
            row->step = NULL;
            row->status = s->request.status ? s->request.status : STATUS_UNKNOWN;
            if (!s->request.status && at < answer->n_topics &&
                answer->topics[at]->n_partitions == 1) {
                const Leat__ListOffsetsResult *result = answer->topics[at]->partitions[0];

                row->status = (enum status)result->error;
                row->offset = result->offset;
                row->log_start = result->log_start;
                row->high_watermark = result->high_watermark;
                row->previous_epoch = result->previous_epoch;
            }
            at++;
            row->is_settled = !route_may_retry(c->carrier, row->status, l->deadline_ms);
        }
        is_complete &= row->is_settled;
    }
    if (--l->requests > 0)
        return;
    if (is_complete)
        l->then(l);
    else
        gateway_delay(c, ROUTE_RETRY_MS, lookup_on_backoff)->ctx = l;
}

static bool lookup_is_due(const struct node *n, const struct lookup_row *row,
                          int32_t leader)
{
    return !row->is_settled && row->step == NULL && lookup_leader(n, row) == leader;
}

static void lookup_send(struct offset_lookup *l, struct lookup_row *first)
{
    const struct node *n = l->call->node;
    const struct lookup_row *end = l->rows + l->count;
    const int32_t leader = lookup_leader(n, first);
    Leat__ListOffsetsRequest header = LEAT__LIST_OFFSETS_REQUEST__INIT;
    Leat__ListOffsetsPartition **partitions;
    struct arena scratch = {0};
    struct gateway_step *s;
    size_t count = 0;

    for (const struct lookup_row *row = first; row < end; row++)
        count += lookup_is_due(n, row, leader);
    header.topics =
        gateway_messages(&scratch, &leat__list_offsets_topic__descriptor, count);
    partitions =
        gateway_messages(&scratch, &leat__list_offsets_partition__descriptor, count);
    for (const struct lookup_row *row = first; row < end; row++) {
        const size_t at = header.n_topics;

        if (!lookup_is_due(n, row, leader))
            continue;
        partitions[at]->partition = row->partition;
        partitions[at]->timestamp_ms = row->timestamp_ms;
        header.topics[at]->name = answer_constant(row->topic);
        header.topics[at]->partitions = &partitions[at];
        header.topics[at]->n_partitions = 1;
        header.n_topics++;
    }
    header.read_committed = l->read_committed;
    header.after_last_record = l->after_last_record;
    s = gateway_send(l->call,
                     &(struct gateway_message){.to = leader,
                                               .api = RPC_LIST_OFFSETS,
                                               .header = &header.base,
                                               .timeout_ms = GATEWAY_TIMEOUT_MS / 2},
                     lookup_on_answer);
    arena_release(&scratch);
    s->ctx = l;
    l->requests++;
    for (struct lookup_row *row = first; row < end; row++)
        if (lookup_is_due(n, row, leader))
            row->step = s;
}

void offset_lookup_start(struct offset_lookup *l)
{
    CHECK(l->requests == 0);
    for (struct lookup_row *row = l->rows; row < l->rows + l->count; row++)
        if (!row->is_settled && row->step == NULL)
            lookup_send(l, row);
    if (l->requests == 0)
        l->then(l);
}
