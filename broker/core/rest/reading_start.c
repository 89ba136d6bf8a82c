/* SPDX-License-Identifier: Apache-2.0
 *
 * Where a reading starts: at a cursor, else at the group's committed offsets, else at an
 * offset or a time. */
#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/rest/cursor.h"
#include "broker/core/rest/reading.h"

#include <string.h>

enum { PARTITION_BYTES = 600 }; /* its position, its lookup and its part of a fetch */
enum { WAIT_BYTES = 8192 };     /* the call and the steps of a stream or long poll */

struct start {
    struct reading *reading;
    int64_t partition;    /* -1: all */
    int64_t timestamp_ms; /* of the lookup */
    int64_t offset; /* if it is not absolute, it is added to the one that is found */
    bool is_absolute;
    struct bytes cursor;
    struct offset_lookup lookup;
};

static void start_on_offsets(struct offset_lookup *l)
{
    const struct start *start = l->ctx;
    struct reading *r = start->reading;
    const struct lookup_row *row = l->rows;

    for (struct reading_partition *p = r->partitions; p < r->partitions + r->count; p++) {
        if (p->at.offset >= 0)
            continue;
        if (row->status) {
            rest_fail_status(r->call, row->status,
                             gateway_format(l->call, "%s/%d: %s", row->topic,
                                            row->partition, status_text(row->status)));
            return;
        }
        p->at.offset = row->offset + start->offset;
        if (p->at.offset > row->log_start) {
            p->at.epoch = row->previous_epoch;
            p->at.older_end = p->at.offset;
        } else {
            p->at.offset = row->log_start;
        }
        row++;
    }
    r->mode->resume(r);
}

/* For the partitions that have no position yet. */
static void start_look_up(struct start *start)
{
    const struct reading *r = start->reading;
    struct gateway_call *g = &r->call->gateway;
    struct offset_lookup *l = &start->lookup;

    *l = (struct offset_lookup){.call = g,
                                .rows = gateway_alloc(g, r->count * sizeof *l->rows),
                                .deadline_ms = g->node->now.mono_ms + GATEWAY_TIMEOUT_MS,
                                .read_committed = r->read_committed,
                                .after_last_record = start->offset < 0,
                                .then = start_on_offsets,
                                .ctx = start};
    for (struct reading_partition *p = r->partitions; p < r->partitions + r->count; p++) {
        if (p->at.offset < 0 && start->is_absolute)
            p->at.offset = p->at.older_end = start->offset;
        else if (p->at.offset < 0)
            l->rows[l->count++] =
                (struct lookup_row){.topic = r->call->names[0],
                                    .partition = p->partition,
                                    .timestamp_ms = start->timestamp_ms};
    }
    offset_lookup_start(l);
}

/* NULL if that partition is not read. */
static struct reading_partition *start_partition(const struct reading *r,
                                                 int32_t partition)
{
    const int64_t at = (int64_t)partition - r->partitions[0].partition;

    return at >= 0 && at < (int64_t)r->count ? &r->partitions[at] : NULL;
}

static void start_on_committed(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__OffsetFetchResponse *answer =
        GATEWAY_ANSWER(Leat__OffsetFetchResponse, s);
    struct start *start = s->ctx;

    if (rest_step_failed(rest_of(g), s))
        return;
    for (size_t i = 0; answer->n_topics > 0 && i < answer->topics[0]->n_partitions; i++) {
        const Leat__OffsetFetchResult *result = answer->topics[0]->partitions[i];
        struct reading_partition *p = start_partition(start->reading, result->partition);

        if (result->error) {
            rest_fail_status(rest_of(g), (enum status)result->error, NULL);
            return;
        }
        if (p == NULL || result->offset < 0)
            continue;
        p->at.offset = result->offset;
        if (result->leader_epoch > 0 && reading_stores_epochs(start->reading))
            p->at.epoch = result->leader_epoch;
        p->at.unverified = p->at.epoch > 0;
    }
    start_look_up(start);
}

static void start_request_committed(struct start *start, const char *group)
{
    const struct reading *r = start->reading;
    struct gateway_call *g = &r->call->gateway;
    Leat__OffsetFetchRequest header = LEAT__OFFSET_FETCH_REQUEST__INIT;
    Leat__TopicPartitions topic = LEAT__TOPIC_PARTITIONS__INIT, *topics = &topic;

    topic.topic = answer_constant(r->call->names[0]);
    topic.partitions = gateway_alloc(g, r->count * sizeof *topic.partitions);
    for (; topic.n_partitions < r->count; topic.n_partitions++)
        topic.partitions[topic.n_partitions] =
            r->partitions[topic.n_partitions].partition;
    header.group = answer_constant(group);
    header.topics = &topics;
    header.n_topics = 1;
    gateway_request(g, RPC_OFFSET_FETCH, &header.base, start_on_committed)->ctx = start;
}

static void start_keep_unknown_positions(struct reading *r, const struct cursor *cursor)
{
    for (size_t i = 0; r->has_all_partitions && i < cursor->count; i++) {
        const size_t partition = (size_t)cursor->positions[i].partition;

        if (partition < r->count || partition >= CURSOR_PARTITIONS_MAX)
            continue;
        if (r->unknown == NULL)
            r->unknown = gateway_alloc(&r->call->gateway,
                                       (cursor->count - i) * sizeof *r->unknown);
        r->unknown[r->unknown_count++] = cursor->positions[i];
    }
}

/* A partition that the cursor lacks has been added since, so all of it is new. */
static void start_at_cursor(struct start *start)
{
    const struct reading *r = start->reading;
    struct cursor cursor;

    if (!cursor_parse(start->cursor, &cursor)) {
        rest_fail_invalid(r->call,
                          "the cursor or Last-Event-ID is not one that Leat has sent");
        return;
    }
    if (cursor.topic != cursor_topic(&r->topic_id)) {
        rest_fail(r->call, &cursor_is_stale);
        return;
    }
    for (size_t i = 0; i < cursor.count; i++) {
        struct reading_partition *p = start_partition(r, cursor.positions[i].partition);

        if (p != NULL)
            p->at = cursor.positions[i].at;
        start->reading->cursor_had_epochs |= cursor.positions[i].at.epoch > 0;
    }
    start_keep_unknown_positions(start->reading, &cursor);
    start->is_absolute = false;
    start->offset = 0;
    start->timestamp_ms = LOOKUP_EARLIEST;
    start_look_up(start);
}

bool reading_admit(struct reading *r, size_t count, bool waits)
{
    struct gateway_call *g = &r->call->gateway;

    if (gateway_admit_reader(g->node, &g->reader_bytes,
                             count * PARTITION_BYTES + (waits ? WAIT_BYTES : 0)))
        return true;
    r->mode->fail(r, &(struct rest_error){
                         503, "THROTTLED", MEMORY_REFUSAL,
                         "try again later, at another broker, or with 'partition'"});
    return false;
}

static void start_on_topic(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    struct start *start = c->work;
    struct reading *r = start->reading;
    const Leat__TopicInfo *topic = rest_answered_topic(c, s);
    const struct bytes group = rest_parameter(c, "group");

    if (topic == NULL)
        return;
    r->has_all_partitions = start->partition < 0;
    r->count = r->has_all_partitions ? topic->n_partitions : 1;
    if (start->partition >= (int64_t)topic->n_partitions) {
        rest_fail_status(c, STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                         gateway_format(g, "topic %s has only %zu partitions",
                                        topic->name, topic->n_partitions));
        return;
    }
    if (r->count > CURSOR_PARTITIONS_MAX) {
        rest_fail_invalid(c,
                          "a topic with more than %d partitions is read with 'partition'",
                          CURSOR_PARTITIONS_MAX);
        return;
    }
    if (!reading_admit(r, r->count, r->is_stream))
        return;
    CHECK(r->count > 0 && topic->topic_id.len == UUID_BYTES);
    memcpy(r->topic_id.id, topic->topic_id.data, UUID_BYTES);
    r->partitions = gateway_alloc(g, r->count * sizeof *r->partitions);
    for (size_t i = 0; i < r->count; i++)
        r->partitions[i] = (struct reading_partition){
            .partition = r->has_all_partitions ? (int32_t)i : (int32_t)start->partition,
            .at.offset = -1};
    if (start->cursor.len > 0)
        start_at_cursor(start);
    else if (group.data != NULL)
        start_request_committed(start, (const char *)group.data);
    else
        start_look_up(start);
}

static bool start_parse_offset(struct start *start, struct bytes text)
{
    start->timestamp_ms =
        bytes_equal(text, bytes_of("earliest")) ? LOOKUP_EARLIEST : LOOKUP_LATEST;
    if (start->timestamp_ms == LOOKUP_EARLIEST || bytes_equal(text, bytes_of("latest")))
        return true;
    if (!rest_parse_number(text, -INT64_MAX, INT64_MAX, &start->offset))
        return false;
    start->is_absolute = start->offset >= 0;
    return true;
}

void reading_start(struct reading *r)
{
    struct rest_call *c = r->call;
    struct start *start = gateway_alloc(&c->gateway, sizeof *start);
    const struct bytes offset = rest_parameter(c, "offset");
    const struct bytes format = rest_parameter(c, "format");
    const struct bytes group = rest_parameter(c, "group");
    const bool has_time = rest_parameter(c, "timestamp_ms").data != NULL;

    c->work = start;
    start->reading = r;
    start->partition = -1;
    start->cursor = c->request.last_event_id.len > 0 ? c->request.last_event_id
                                                     : rest_parameter(c, "cursor");
    r->embeds_json = bytes_equal(format, bytes_of("json"));
    if (!rest_isolation(c, &r->read_committed) ||
        !rest_number(c, "partition", 0, INT32_MAX, &start->partition) ||
        !rest_number(c, "timestamp_ms", 0, INT64_MAX, &start->timestamp_ms))
        return;
    if (has_time && offset.data != NULL)
        rest_fail_invalid(c, "give either 'offset' or 'timestamp_ms'");
    else if (!has_time &&
             !start_parse_offset(
                 start, offset.data != NULL ? offset : bytes_of(r->mode->default_offset)))
        rest_fail_invalid(c,
                          "'offset' must be earliest, latest, an offset, or -N for the "
                          "last N offsets of each partition");
    else if (format.data != NULL && !r->embeds_json &&
             !bytes_equal(format, bytes_of("text")))
        rest_fail_invalid(c, "'format' must be text or json");
    else if (group.data != NULL && (group.len == 0 || !bytes_are_text(group)))
        rest_fail_status(c, STATUS_INVALID_GROUP, NULL);
    else
        rest_request_topic(c, c->names[0], start_on_topic);
}
