/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/pending_offsets.h"

#include "leat/raw_request.h"
#include "proto/base/murmur2.h"
#include "proto/rpc/codec.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/output/screen.h"

#include <string.h>

enum { GROUPS_PARTITIONS = 16, ROWS_PER_REQUEST = 256, DIAGNOSIS_MS = 5000 };

struct pending_search {
    leat_client *client;
    const char *group;
    int64_t deadline_ms;
};

static struct pending_search pending_search_begin(struct invocation *i, const char *group)
{
    const int timeout_ms = session_timeout_ms(i->session);

    return (struct pending_search){
        session_client(i->session), group,
        monotonic_ms() + (timeout_ms < DIAGNOSIS_MS ? timeout_ms : DIAGNOSIS_MS)};
}

static int pending_left_ms(const struct pending_search *s)
{
    const int64_t left_ms = s->deadline_ms - monotonic_ms();

    return left_ms > 0 ? (int)left_ms : 0;
}

/* The index of the response's first topic with a pending offset; -1: none. */
static int pending_find_in_response(leat_bytes header)
{
    ProtobufCMessage *m;
    struct arena arena;
    int found = -1;

    arena_init(&arena, 0);
    if (!rpc_unpack(rpc_api_row(RPC_OFFSET_FETCH)->response,
                    (struct bytes){header.data, header.len}, &arena, &m)) {
        const Leat__OffsetFetchResponse *a = (const void *)m;

        for (size_t t = 0; t < a->n_topics && found < 0; t++)
            if (a->topics[t]->n_partitions == 1 &&
                a->topics[t]->partitions[0]->error == STATUS_UNSTABLE_OFFSET_COMMIT)
                found = (int)t;
    }
    arena_release(&arena);
    return found;
}

/* The first of at most ROWS_PER_REQUEST partitions with a pending offset, or NULL. */
static const leat_partition *pending_find(const struct pending_search *s,
                                          leat_partition *partitions, size_t count)
{
    Leat__TopicPartitions rows[ROWS_PER_REQUEST], *topics[ROWS_PER_REQUEST];
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;
    leat_raw_spec spec = {.api = RPC_OFFSET_FETCH,
                          .target = LEAT_RAW_COORDINATOR,
                          .timeout_ms = pending_left_ms(s)};
    struct writer header = writer_growing();
    const leat_raw_result *result = NULL;
    leat_raw_request *request;
    int found = -1;

    for (size_t n = 0; n < count; n++) {
        topics[n] = &rows[n];
        rows[n] = (Leat__TopicPartitions)LEAT__TOPIC_PARTITIONS__INIT;
        rows[n].topic = (char *)partitions[n].topic;
        rows[n].partitions = &partitions[n].partition;
        rows[n].n_partitions = 1;
    }
    q.group = (char *)s->group;
    q.topics = topics;
    q.n_topics = count;
    q.require_stable = true;
    rpc_pack(&q.base, &header);
    spec.header = (leat_bytes){header.data, header.len};
    request = writer_status(&header) ? NULL : leat_raw_request_start(s->client, &spec);
    if (request != NULL) {
        leat_raw_request_wait(s->client, &request, 1, spec.timeout_ms);
        result = leat_raw_request_result(request);
    }
    if (result != NULL && result->code == LEAT_OK)
        found = pending_find_in_response(result->header);
    leat_raw_request_free(request);
    writer_release(&header);
    return found >= 0 && (size_t)found < count ? &partitions[found] : NULL;
}

bool pending_offset_exists(struct invocation *i, const char *group, const char *topic,
                           int32_t partition)
{
    const struct pending_search s = pending_search_begin(i, group);

    return pending_find(&s, &(leat_partition){.topic = topic, .partition = partition},
                        1) != NULL;
}

/* All topics are searched: the pending offset may be the group's first in its topic. */
static bool pending_print_partition(const struct pending_search *s)
{
    leat_partition page[ROWS_PER_REQUEST];
    const leat_partition *found = NULL;
    leat_reply *reply;
    size_t at = 0;

    if (leat_topics_describe(s->client, NULL, 0, false, false, &reply, pending_left_ms(s),
                             NULL) != LEAT_OK)
        return false;
    while (found == NULL && at < leat_reply_len(reply) && pending_left_ms(s) > 0) {
        size_t count = 0;

        for (; count < ROWS_PER_REQUEST && at < leat_reply_len(reply); count++) {
            const leat_partition_row *row = leat_reply_partition(reply, at++);

            page[count] =
                (leat_partition){.topic = row->topic, .partition = row->partition};
        }
        found = pending_find(s, page, count);
    }
    if (found != NULL)
        print("  a member that starts to read %s/%d waits for a transaction's offsets: "
              "see 'leat transaction list'\n",
              found->topic, found->partition);
    leat_reply_free(reply);
    return found != NULL;
}

/* A transaction lists only the partition of __groups, which other groups share. */
static void pending_print_candidate(const struct pending_search *s, const char *id)
{
    const int32_t partition =
        murmur2_partition(s->group, strlen(s->group), GROUPS_PARTITIONS);
    const leat_transaction_row *t;
    char started[32], timeout[32];
    leat_reply *reply;

    if (leat_transaction_describe(s->client, id, 0, &reply, pending_left_ms(s), NULL) !=
        LEAT_OK)
        return;
    t = leat_reply_transaction(reply, 0);
    for (size_t n = 0; n < t->pending_count; n++)
        if (t->pending[n].partition == partition &&
            strcmp(t->pending[n].topic, "__groups") == 0)
            print("    candidate: %s (%s, began at %s, timeout %s)\n", id, t->state,
                  time_text(t->started_ms, started),
                  duration_text(t->timeout_ms, timeout));
    leat_reply_free(reply);
}

void pending_offsets_explain(struct invocation *i, const char *group)
{
    const struct pending_search s = pending_search_begin(i, group);
    leat_reply *reply;

    if (!pending_print_partition(&s) ||
        leat_transactions_list(s.client, true, &reply, pending_left_ms(&s), NULL) !=
            LEAT_OK)
        return;
    for (size_t at = 0; at < leat_reply_len(reply) && pending_left_ms(&s) > 0; at++)
        pending_print_candidate(&s, leat_reply_transaction(reply, at)->transactional_id);
    leat_reply_free(reply);
}
