/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/record_decoder.h"

#include "proto/json/json_out.h"
#include "proto/json/json_text.h"

#include <stdio.h>
#include <string.h>

bool local_schema_choose(struct local_schema *local, const char *message,
                         const char *framing, char why[static SCHEMA_WHY])
{
    local->is_message_named = message != NULL;
    local->framing = framing == NULL                ? FRAMING_AUTO
                     : strcmp(framing, "none") == 0 ? FRAMING_NONE
                                                    : FRAMING_CONFLUENT;
    if (local->framing == FRAMING_CONFLUENT && strcmp(framing, "confluent") != 0) {
        (void)snprintf(why, SCHEMA_WHY, "the framing is confluent or none, not '%.60s'",
                       framing);
        return false;
    }
    return schema_find_message(local->schema, message, &local->message, why);
}

const char *record_decoder_header_name(bool is_key)
{
    return is_key ? "__key_schema_id" : "__value_schema_id";
}

/* `frame` is what follows the id, in a header or else before the data; `chosen` may be
 * NULL. */
static bool record_decode_framed(const struct record_decoder *d,
                                 const struct schema *schema, struct bytes frame,
                                 const struct bytes *unframed,
                                 const struct message_path *chosen, struct decoded *out)
{
    struct message_path path;

    if (schema->format == SCHEMA_PROTOBUF && !schema_frame_take_path(&frame, &path)) {
        (void)snprintf(out->why, sizeof out->why, "the path of its message is not valid");
        return false;
    }
    return schema_decode(schema, chosen != NULL ? chosen : &path,
                         unframed != NULL ? *unframed : frame, d->bytes_max, &out->buffer,
                         out->why);
}

/* Avro without a prefix can begin with a zero too, so both readings are tried. */
static bool record_decode_locally(const struct record_decoder *d,
                                  const struct local_schema *local, struct bytes data,
                                  struct bytes header, struct decoded *out)
{
    const struct message_path *named = local->is_message_named ? &local->message : NULL;
    struct bytes frame = data;
    struct schema_id id;
    char why[SCHEMA_WHY];
    size_t framed_len;

    if (schema_frame_take_id(&header, true, &id))
        return record_decode_framed(d, local->schema, header, &data, named, out);
    if (local->framing == FRAMING_NONE || !schema_frame_take_id(&frame, false, &id)) {
        (void)snprintf(out->why, sizeof out->why, "it does not begin with a schema's id");
        return local->framing != FRAMING_CONFLUENT &&
               schema_decode(local->schema, &local->message, data, d->bytes_max,
                             &out->buffer, out->why);
    }
    record_decode_framed(d, local->schema, frame, NULL, named, out);
    framed_len = out->buffer.len;
    if (local->framing == FRAMING_CONFLUENT ||
        !schema_decode(local->schema, &local->message, data, d->bytes_max, &out->buffer,
                       why))
        return framed_len > 0;
    (void)snprintf(
        out->why, sizeof out->why,
        "it can be read with a schema's id before it, and without: choose the framing");
    return framed_len == 0;
}

/* Without a registry, JSON is recognized by its text. */
static bool record_decode_unlisted(struct bytes data, struct decoded *out)
{
    const struct bytes json = json_text_check(data);

    if (json_text_kind(json) != JSON_KIND_OBJECT &&
        json_text_kind(json) != JSON_KIND_ARRAY) {
        (void)snprintf(out->why, sizeof out->why,
                       "it seems to name a schema, but schema.registry.url is not set");
        return false;
    }
    out->format = SCHEMA_JSON;
    write_bytes(&out->buffer, json.data, json.len);
    return !out->buffer.failed;
}

static bool record_decode_by_registry(const struct record_decoder *d, const char *topic,
                                      bool is_key, struct bytes data, struct bytes header,
                                      struct decoded *out)
{
    const bool has_header = schema_frame_take_id(&header, true, &out->id);
    struct registry_result found;

    if (!has_header && !schema_frame_take_id(&data, false, &out->id))
        return false;
    if (d->registry == NULL)
        return record_decode_unlisted(data, out);
    found = registry_find(d->registry, &out->id, topic, is_key);
    out->lookup = found.outcome;
    if (found.outcome != REGISTRY_FOUND) {
        (void)snprintf(out->why, sizeof out->why, "%s", found.why);
        return false;
    }
    out->format = found.schema->format;
    return record_decode_framed(d, found.schema, has_header ? header : data,
                                has_header ? &data : NULL, NULL, out);
}

void record_decode_part(const struct record_decoder *d, const char *topic, bool is_key,
                        struct bytes data, struct bytes header, struct decoded *out)
{
    const struct local_schema *local = &d->local[is_key];

    out->json = (struct bytes){0};
    out->id = (struct schema_id){0};
    out->format = 0;
    out->lookup = REGISTRY_FOUND;
    out->why[0] = '\0';
    out->buffer.len = 0;
    if (data.data == NULL)
        return;
    if (local->error[0] != '\0') {
        memcpy(out->why, local->error, sizeof out->why);
        return;
    }
    if (local->schema != NULL)
        out->format = local->schema->format;
    if (local->schema != NULL
            ? record_decode_locally(d, local, data, header, out)
            : record_decode_by_registry(d, topic, is_key, data, header, out)) {
        out->json = (struct bytes){out->buffer.data, out->buffer.len};
        out->why[0] = '\0';
    } else if (is_key && local->schema == NULL && out->format == 0 &&
               out->lookup <= REGISTRY_POSTPONED &&
               (data.len == sizeof(int64_t) || data.len == UUID_BYTES)) {
        out->why[0] = '\0'; /* an integer or a UUID that only looks like a prefix */
    }
}

void decoded_put_status(struct writer *out, const struct decoded *part, bool is_key)
{
    char guid[UUID_TEXT];

    if (part->why[0] != '\0')
        json_put_text(out, is_key ? "key_error" : "value_error", part->why);
    if (part->json.data == NULL)
        return;
    json_put_open(out, is_key ? "key_schema" : "value_schema", '{');
    json_put_text(out, "format", schema_format_name(part->format));
    if (part->id.number > 0) {
        json_put_number(out, "id", part->id.number);
    } else if (!uuid_is_zero(part->id.guid)) {
        uuid_format(part->id.guid, guid);
        json_put_text(out, "guid", guid);
    }
    json_put_close(out, '}');
}
