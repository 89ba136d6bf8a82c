/* SPDX-License-Identifier: Apache-2.0
 *
 * POST /v1/topics/TOPIC/trim. */
#include "broker/core/rest/document.h"

#include <string.h>

static void trim_on_answer(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__TrimResponse *answer = GATEWAY_ANSWER(Leat__TrimResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "partitions", '[');
    for (size_t i = 0; i < answer->n_partitions; i++) {
        const Leat__TrimResult *result = answer->partitions[i];

        json_put_open(&c->out, NULL, '{');
        json_put_number(&c->out, "partition", result->partition);
        json_put_optional(&c->out, "start_offset",
                          result->error ? -1 : result->log_start);
        json_put_text(&c->out, "error",
                      result->error ? status_text((enum status)result->error) : NULL);
        json_put_close(&c->out, '}');
    }
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

static bool trim_read_partitions(struct rest_call *c, json_t *list,
                                 Leat__TrimRequest *header)
{
    json_int_t partition, before;

    if (json_array_size(list) == 0) {
        rest_fail_invalid(c, "'partitions' must be an array with at least one object");
        return false;
    }
    header->partitions =
        gateway_messages(&c->gateway.carrier->arena, &leat__trim_partition__descriptor,
                         json_array_size(list));
    for (; header->n_partitions < json_array_size(list); header->n_partitions++) {
        if (!document_unpack(c, json_array_get(list, header->n_partitions), "{s:I, s:I}",
                             "partition", &partition, "before", &before) ||
            !document_check_range(c, "partition", partition, 0, INT32_MAX) ||
            !document_check_range(c, "before", before, 0, INT64_MAX))
            return false;
        header->partitions[header->n_partitions]->partition = (int32_t)partition;
        header->partitions[header->n_partitions]->before_offset = before;
    }
    return true;
}

void rest_trim_topic(struct rest_call *c)
{
    Leat__TrimRequest header = LEAT__TRIM_REQUEST__INIT;
    json_t *document = document_load(c), *list;
    const char *id_text = NULL;
    struct uuid id;

    if (document != NULL &&
        document_unpack(c, document, "{s:o, s?s}", "partitions", &list, "topic_id",
                        &id_text) &&
        trim_read_partitions(c, list, &header)) {
        header.topic = answer_constant(c->names[0]);
        header.topic_id = (ProtobufCBinaryData){id_text != NULL ? UUID_BYTES : 0, id.id};
        if (id_text == NULL || uuid_parse(id_text, strlen(id_text), &id))
            gateway_request(&c->gateway, RPC_TRIM, &header.base, trim_on_answer);
        else
            rest_fail_invalid(c, "'topic_id' must have 32 hexadecimal digits");
    }
    json_decref(document);
}
