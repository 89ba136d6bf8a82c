/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes a group's offsets: commit and reset. Both are refused while it has members. */
#include "broker/core/rest/cursor.h"
#include "broker/core/rest/document.h"

#include <string.h>

void rest_fail_partition(struct rest_call *c, const char *topic, int32_t partition,
                         int32_t error)
{
    const char *place = gateway_format(
        &c->gateway, partition >= 0 ? "%.249s/%d" : "%.249s", topic, partition);

    rest_fail_status(c, (enum status)error,
                     gateway_format(&c->gateway, "%s: %s", place, status_text(error)));
}

static void commit_on_answer(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__OffsetCommitResponse *answer =
        GATEWAY_ANSWER(Leat__OffsetCommitResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    for (size_t t = 0; t < answer->n_topics; t++) {
        for (size_t i = 0; i < answer->topics[t]->n_partitions; i++) {
            const Leat__OffsetCommitResult *result = answer->topics[t]->partitions[i];

            if (result->error) {
                rest_fail_partition(c, answer->topics[t]->name, result->partition,
                                    result->error);
                return;
            }
        }
    }
    rest_respond(c, 204);
}

static Leat__OffsetCommitRequest *commit_new(struct rest_call *c, size_t count)
{
    struct arena *arena = &c->gateway.carrier->arena;
    Leat__OffsetCommitRequest *header = gateway_alloc(&c->gateway, sizeof *header);
    Leat__OffsetPartition **partitions =
        gateway_messages(arena, &leat__offset_partition__descriptor, count);

    leat__offset_commit_request__init(header);
    header->group = answer_constant(c->names[0]);
    header->member_epoch = -1;
    header->topics = gateway_messages(arena, &leat__offset_topic__descriptor, count);
    for (; header->n_topics < count; header->n_topics++) {
        partitions[header->n_topics]->leader_epoch = -1;
        header->topics[header->n_topics]->partitions = &partitions[header->n_topics];
        header->topics[header->n_topics]->n_partitions = 1;
    }
    return header;
}

static bool commit_read_offset(struct rest_call *c, json_t *row, Leat__OffsetTopic *topic)
{
    json_int_t partition, offset, epoch = -1;
    const char *name, *id_text = NULL;
    struct uuid *id;

    if (!document_unpack(c, row, "{s:s, s:I, s:I, s?s, s?I}", "topic", &name, "partition",
                         &partition, "offset", &offset, "topic_id", &id_text,
                         "leader_epoch", &epoch) ||
        !document_check_range(c, "partition", partition, 0, INT32_MAX) ||
        !document_check_range(c, "offset", offset, 0, INT64_MAX) ||
        !document_check_range(c, "leader_epoch", epoch, -1, INT32_MAX))
        return false;
    topic->name = gateway_text(&c->gateway, bytes_of(name));
    topic->partitions[0]->partition = (int32_t)partition;
    topic->partitions[0]->offset = offset;
    topic->partitions[0]->leader_epoch = (int32_t)epoch;
    if (id_text == NULL || name[0] == '\0') /* the id must not replace the name */
        return true;
    id = gateway_alloc(&c->gateway, sizeof *id);
    topic->topic_id = (ProtobufCBinaryData){UUID_BYTES, id->id};
    if (uuid_parse(id_text, strlen(id_text), id))
        return true;
    rest_fail_invalid(c, "'topic_id' is not one that Leat has sent");
    return false;
}

/* NULL: the call has failed. */
static Leat__OffsetCommitRequest *commit_read_list(struct rest_call *c, json_t *list)
{
    Leat__OffsetCommitRequest *header = commit_new(c, json_array_size(list));

    if (header->n_topics == 0) {
        rest_fail_invalid(c, "'offsets' must be an array with at least one element");
        return NULL;
    }
    for (size_t i = 0; i < header->n_topics; i++)
        if (!commit_read_offset(c, json_array_get(list, i), header->topics[i]))
            return NULL;
    return header;
}

/* The commit names the topic's id, so that it cannot apply to a new one of the same name.
 */
static void commit_on_topic(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const struct cursor *cursor = c->work;
    const Leat__TopicInfo *topic = rest_answered_topic(c, s);
    Leat__OffsetCommitRequest *header;

    if (topic == NULL)
        return;
    if (load_u32(topic->topic_id.data) != cursor->topic) {
        rest_fail(c, &cursor_is_stale);
        return;
    }
    header = commit_new(c, cursor->count);
    for (size_t i = 0; i < cursor->count; i++) {
        header->topics[i]->name = topic->name;
        header->topics[i]->topic_id = topic->topic_id;
        header->topics[i]->partitions[0]->partition = cursor->positions[i].partition;
        header->topics[i]->partitions[0]->offset = cursor->positions[i].at.offset;
        if (cursor->positions[i].at.epoch > 0)
            header->topics[i]->partitions[0]->leader_epoch =
                cursor->positions[i].at.epoch;
    }
    gateway_request(g, RPC_OFFSET_COMMIT, &header->base, commit_on_answer);
}

static void commit_cursor(struct rest_call *c, const char *topic, const char *text)
{
    struct cursor *cursor = gateway_alloc(&c->gateway, sizeof *cursor);

    if (!cursor_parse(bytes_of(text), cursor)) {
        rest_fail_invalid(c, "the cursor is not one that Leat has sent");
        return;
    }
    c->work = cursor;
    rest_request_topic(c, topic, commit_on_topic);
}

void rest_commit_offsets(struct rest_call *c)
{
    json_t *document = document_load(c), *list;
    const Leat__OffsetCommitRequest *header;
    const char *topic, *cursor;

    if (document == NULL)
        return;
    if (json_object_get(document, "cursor") == NULL) {
        if (document_unpack(c, document, "{s:o}", "offsets", &list) &&
            (header = commit_read_list(c, list)) != NULL)
            gateway_request(&c->gateway, RPC_OFFSET_COMMIT, &header->base,
                            commit_on_answer);
    } else if (document_unpack(c, document, "{s:s, s:s}", "topic", &topic, "cursor",
                               &cursor)) {
        commit_cursor(c, topic, cursor);
    }
    json_decref(document);
}

/* ---- reset ---- */

/* A reset is tried without effect first, so that a wrong topic moves no other one. */
struct reset {
    Leat__GroupResetRequest header;
    int is_dry_run;
};

static void reset_write_row(struct writer *out, const Leat__GroupResetTopic *topic,
                            const Leat__GroupResetResult *result)
{
    char id_text[UUID_TEXT];
    struct uuid id;

    json_put_open(out, NULL, '{');
    json_put_text(out, "topic", topic->name);
    json_put_number(out, "partition", result->partition);
    json_put_optional(out, "before", result->before);
    json_put_number(out, "offset", result->after);
    if (uuid_from((struct bytes){topic->topic_id.data, topic->topic_id.len}, &id)) {
        uuid_format(id, id_text);
        json_put_text(out, "topic_id", id_text);
    }
    if (result->leader_epoch > 0)
        json_put_number(out, "leader_epoch", result->leader_epoch);
    json_put_close(out, '}');
}

static void reset_on_answer(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__GroupResetResponse *answer = GATEWAY_ANSWER(Leat__GroupResetResponse, s);
    struct rest_call *c = rest_of(g);
    struct writer *out = &c->out;
    struct reset *reset = c->work;

    if (rest_step_failed(c, s))
        return;
    json_put_open(out, NULL, '{');
    json_put_open(out, "offsets", '[');
    for (size_t t = 0; t < answer->n_topics; t++) {
        for (size_t i = 0; i < answer->topics[t]->n_partitions; i++) {
            const Leat__GroupResetResult *result = answer->topics[t]->partitions[i];

            if (result->error) {
                rest_fail_partition(c, answer->topics[t]->name, result->partition,
                                    result->error);
                return;
            }
            reset_write_row(out, answer->topics[t], result);
        }
    }
    write_text(out, "]}");
    if (reset->is_dry_run || !reset->header.validate_only) {
        rest_respond(c, 200);
        return;
    }
    out->len = 0;
    reset->header.validate_only = false;
    gateway_request(g, RPC_GROUP_RESET, &reset->header.base, reset_on_answer);
}

static bool reset_read_target(struct rest_call *c, json_t *offset, json_t *time,
                              Leat__GroupResetRequest *header)
{
    const char *word = json_is_string(offset) ? json_string_value(offset) : "";
    const json_t *number = offset != NULL ? offset : time;

    header->value = json_integer_value(number);
    header->target =
        time != NULL                    ? LEAT__GROUP_RESET_REQUEST__TARGET__TIMESTAMP
        : strcmp(word, "earliest") == 0 ? LEAT__GROUP_RESET_REQUEST__TARGET__EARLIEST
        : strcmp(word, "latest") == 0   ? LEAT__GROUP_RESET_REQUEST__TARGET__LATEST
                                        : LEAT__GROUP_RESET_REQUEST__TARGET__OFFSET;
    if ((offset == NULL) != (time == NULL) &&
        (header->target <= LEAT__GROUP_RESET_REQUEST__TARGET__LATEST ||
         (json_is_integer(number) && header->value >= 0)))
        return true;
    rest_fail_invalid(
        c, "give either 'offset' (earliest, latest or a number) or 'timestamp_ms'");
    return false;
}

static bool reset_read_topics(struct rest_call *c, json_t *list,
                              Leat__GroupResetRequest *header)
{
    json_t *seen = json_object();
    bool is_valid = true;
    const char *name;

    header->topics =
        gateway_messages(&c->gateway.carrier->arena, &leat__topic_partitions__descriptor,
                         json_array_size(list));
    for (size_t i = 0; is_valid && i < json_array_size(list); i++) {
        is_valid = document_unpack(c, json_array_get(list, i), "s", &name);
        if (!is_valid || json_object_get(seen, name) != NULL)
            continue;
        json_object_set_new(seen, name, json_true());
        header->topics[header->n_topics++]->topic =
            gateway_text(&c->gateway, bytes_of(name));
    }
    json_decref(seen);
    if (!is_valid)
        return false;
    if (list != NULL && header->n_topics == 0)
        rest_fail_invalid(c, "'topics' must be an array with at least one name");
    return list == NULL || header->n_topics > 0;
}

/* The offsets of a plan, so that exactly what was shown is done. */
static bool reset_read_offsets(struct rest_call *c, json_t *document, struct reset *reset)
{
    const Leat__OffsetCommitRequest *commit;
    json_t *list;

    if (!document_unpack(c, document, "{s:o, s?b}", "offsets", &list, "dry_run",
                         &reset->is_dry_run) ||
        (commit = commit_read_list(c, list)) == NULL)
        return false;
    reset->header.target = LEAT__GROUP_RESET_REQUEST__TARGET__EXPLICIT;
    reset->header.offsets = commit->topics;
    reset->header.n_offsets = commit->n_topics;
    return true;
}

static bool reset_read(struct rest_call *c, json_t *document, struct reset *reset)
{
    json_t *offset = NULL, *time = NULL, *topics = NULL;

    if (json_object_get(document, "offsets") != NULL)
        return reset_read_offsets(c, document, reset);
    return document_unpack(c, document, "{s?o, s?o, s?o, s?b}", "offset", &offset,
                           "timestamp_ms", &time, "topics", &topics, "dry_run",
                           &reset->is_dry_run) &&
           reset_read_target(c, offset, time, &reset->header) &&
           reset_read_topics(c, topics, &reset->header);
}

void rest_reset_offsets(struct rest_call *c)
{
    struct reset *reset = c->work = gateway_alloc(&c->gateway, sizeof *reset);
    Leat__GroupResetRequest *header = &reset->header;
    json_t *document = document_load(c);

    leat__group_reset_request__init(header);
    header->group = answer_constant(c->names[0]);
    header->validate_only = true;
    if (document != NULL && reset_read(c, document, reset))
        gateway_request(&c->gateway, RPC_GROUP_RESET, &header->base, reset_on_answer);
    json_decref(document);
}

/* ---- deleting ---- */

static void offsets_on_deleted(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__OffsetDeleteResponse *answer =
        GATEWAY_ANSWER(Leat__OffsetDeleteResponse, s);

    if (rest_step_failed(rest_of(g), s))
        return;
    for (size_t i = 0; answer->n_topics > 0 && i < answer->topics[0]->n_partitions; i++) {
        const Leat__OffsetCommitResult *result = answer->topics[0]->partitions[i];

        if (result->error) {
            rest_fail_partition(rest_of(g), answer->topics[0]->name, result->partition,
                                result->error);
            return;
        }
    }
    rest_respond(rest_of(g), 204);
}

static void offsets_on_topic_to_delete(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__TopicInfo *info = rest_answered_topic(rest_of(g), s);
    Leat__OffsetDeleteRequest header = LEAT__OFFSET_DELETE_REQUEST__INIT;
    Leat__TopicPartitions topic = LEAT__TOPIC_PARTITIONS__INIT, *topics = &topic;

    if (info == NULL)
        return;
    topic.topic = info->name;
    topic.partitions = gateway_alloc(g, info->n_partitions * sizeof *topic.partitions);
    for (; topic.n_partitions < info->n_partitions; topic.n_partitions++)
        topic.partitions[topic.n_partitions] = (int32_t)topic.n_partitions;
    header.group = answer_constant(rest_of(g)->names[0]);
    header.topics = &topics;
    header.n_topics = 1;
    gateway_request(g, RPC_OFFSET_DELETE, &header.base, offsets_on_deleted);
}

void rest_delete_offsets(struct rest_call *c)
{
    const struct bytes topic = rest_parameter(c, "topic");

    if (topic.len == 0 || !bytes_are_text(topic))
        rest_fail_invalid(c, "'topic' must name the topic whose offsets are deleted");
    else
        rest_request_topic(c, (const char *)topic.data, offsets_on_topic_to_delete);
}
